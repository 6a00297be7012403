//! Finds what a render changes beyond the edits.

use std::sync::Arc;

use model::capture::SideEffects;
use model::image::Image;
use model::{FieldPath, ResourceId};
use serde_json::Value;

use super::Request;
use super::goal::Goal;
use super::render::{Key, Manifest, Random, Render, agree, ancestors, at};

/// A change of the release that nobody made in the cluster. Not `Debug`, because manifests may hold passwords.
#[derive(Clone)]
pub struct Effect {
    pub object: ChangedObject,
    /// The empty path if the object is added or removed.
    pub field: FieldPath,
    /// The manifest before and after, if a live object that has the change makes it harmless. An absent one is null.
    pub states: Option<Arc<[Value; 2]>>,
    /// Whether the whole object goes.
    pub is_removal: bool,
    /// Whether it is the new name of a hook Job.
    pub is_renamed_hook: bool,
}

/// An object of a release, as its manifest names it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChangedObject {
    pub kind: String,
    pub name: String,
    pub api_version: String,
    /// The release's if the manifest has none, also for a cluster-scoped kind.
    pub namespace: String,
}

#[derive(Default)]
pub(super) struct Effects {
    pub list: Vec<Effect>,
    /// Whether one is never allowed: it removes something, contradicts an edit or changes a selector.
    pub is_harmful: bool,
}

impl Effect {
    /// Returns whether the object is added or removed.
    pub fn is_whole(&self) -> bool {
        self.field.parent().is_none()
    }
}

impl ChangedObject {
    fn of(key: &Key, manifest: &Manifest, release_namespace: &str) -> Self {
        let text = |value: &Value| {
            value
                .as_str()
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
        };
        Self {
            kind: key.kind.clone(),
            name: key.name.clone(),
            api_version: text(&manifest.value["apiVersion"]).unwrap_or_default(),
            namespace: text(&manifest.value["metadata"]["namespace"])
                .unwrap_or_else(|| release_namespace.to_owned()),
        }
    }

    pub fn group(&self) -> &str {
        self.api_version.split_once('/').unwrap_or_default().0
    }

    /// Returns whether it is in the namespace of another object, provided that its kind has one.
    pub fn is_beside(&self, other: &ResourceId) -> bool {
        let namespace = other.namespace.as_ref();
        namespace.is_some_and(|namespace| namespace.as_str() == self.namespace)
    }
}

pub(super) fn between(
    request: &Request,
    (before, after): (&Render, &Render),
    goals: &[Goal<'_>],
    random: &Random,
) -> Effects {
    let mut effects = Effects::default();
    let selector = FieldPath::of_keys(&["spec", "selector"]);
    for (key, manifest, field) in before.changes(after) {
        let (old, new) = (before.value(key), after.value(key));
        let own = || goals.iter().filter(|goal| goal.key == *key);
        let is_edited = own().any(|goal| goal.field.overlaps(&field));
        let is_renamed_hook = is_renamed_hook(key, manifest, (before, after));
        let is_wanted = if is_edited {
            own().any(|goal| field.starts_with(&goal.field) && goal.is_met(after))
        } else {
            agree(old, new, &field)
                || random.explains(key, manifest, &field)
                || (manifest.is_hook()
                    && after.objects.get(key).is_some_and(|hook| hook.is_hook())
                    && old.is_object()
                    && (matches!(&*key.kind, "Job" | "Pod")
                        || !loses(at(old, &field), at(new, &field))))
                || (is_renamed_hook && hides_renamed_hook(request.side_effects, new))
                || follows(key, &field, (before, after), goals)
                || own()
                    .next()
                    .is_some_and(|goal| goal.is_respelled(old, new, &field))
        };
        if is_wanted {
            continue;
        }

        // A hook is absent most of the time, and Helm does not adopt an object that somebody else has created.
        let is_comparable = !is_edited && !manifest.is_hook() && old.is_object();
        let may_be_live = is_comparable && !takes_back_commit(request, key, old, &field, goals);
        let effect = Effect {
            object: ChangedObject::of(key, manifest, &request.release.namespace),
            states: may_be_live.then(|| Arc::new([old.clone(), new.clone()])),
            is_removal: new.is_null(),
            is_renamed_hook,
            field,
        };
        // A chart drops the budget that it has added for a second replica, so this takes back a scale.
        let drops_budget = request.side_effects == SideEffects::SameNamespace
            && effect.is_removal
            && key.kind == "PodDisruptionBudget";
        if !request.answers.is_live(&effect) {
            effects.is_harmful |= is_edited
                || (loses(at(old, &effect.field), at(new, &effect.field)) && !drops_budget)
                || effect.field.starts_with(&selector);
            effects.list.push(effect);
        }
    }
    effects
}

/// Returns what changes between two renders of a release that nobody has edited. Labels, annotations and hooks only
/// follow the rest.
///
/// # Errors
/// Fails if a render is not YAML.
pub fn of_other_release(
    renders: [&str; 2],
    namespace: &str,
) -> Result<Vec<Effect>, crate::Failure> {
    let [before, after] = renders.map(Render::parse);
    let (before, after) = (before?, after?);

    let mut changes = before.changes(&after);
    changes.retain(|(_, manifest, field)| {
        !manifest.is_hook() && !field.keys().any(|it| it == "labels" || it == "annotations")
    });
    let effects = changes.into_iter().map(|(key, manifest, field)| {
        let (old, new) = (before.value(key), after.value(key));
        Effect {
            object: ChangedObject::of(key, manifest, namespace),
            states: old
                .is_object()
                .then(|| Arc::new([old.clone(), new.clone()])),
            is_removal: new.is_null(),
            is_renamed_hook: false,
            field,
        }
    });
    Ok(effects.collect())
}

/// Under `SameNamespace`, the Job with the new name is an effect, so that the editor's rights are checked.
fn hides_renamed_hook(setting: SideEffects, new: &Value) -> bool {
    match setting {
        SideEffects::Refuse => false,
        SideEffects::SameNamespace => new.is_null(),
        SideEffects::Allow => true,
    }
}

/// Returns whether a hook Job comes or goes only because its name has changed, as one with the tag in it does.
fn is_renamed_hook(key: &Key, hook: &Manifest, (before, after): (&Render, &Render)) -> bool {
    let count = |render: &Render| {
        let alike = render.objects.iter().filter(|(other, manifest)| {
            other.kind == key.kind && manifest.template == hook.template && manifest.is_hook()
        });
        alike.count()
    };
    let comes_or_goes = before.objects.contains_key(key) != after.objects.contains_key(key);
    key.kind == "Job" && hook.is_hook() && comes_or_goes && count(before) == count(after)
}

/// Returns whether a field has a change in Git that is not deployed yet, while no edited field has one. The live object
/// would then agree with a value that drops that change.
fn takes_back_commit(
    request: &Request,
    key: &Key,
    rendered: &Value,
    field: &FieldPath,
    goals: &[Goal<'_>],
) -> bool {
    let mut all = request.applied.iter();
    let applied = all.find(|it| it["kind"] == key.kind && it["metadata"]["name"] == key.name);
    let is_git_ahead = match applied {
        Some(applied) => field.parent().is_some() && !agree(applied, rendered, field),
        None => !request.applied.is_empty(),
    };
    is_git_ahead && !goals.iter().any(|goal| goal.is_git_ahead)
}

fn loses(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), _) if new.is_object() => {
            old.iter().any(|(key, child)| loses(child, &new[key]))
        }
        (Value::Array(old), Value::Array(new)) => {
            new.len() < old.len()
                || old
                    .iter()
                    .any(|item| new.iter().all(|other| loses(item, other)))
        }
        _ => new.is_null(),
    }
}

/// Returns whether a field only repeats the edit: a hash, a version label, or the same image in the same object.
fn follows(
    key: &Key,
    field: &FieldPath,
    (before, after): (&Render, &Render),
    goals: &[Goal<'_>],
) -> bool {
    let texts = |key, field| {
        at(before.value(key), field)
            .as_str()
            .zip(at(after.value(key), field).as_str())
    };
    let Some((old, new)) = texts(key, field) else {
        return false;
    };
    let mut images = goals
        .iter()
        .filter(|goal| goal.field.key() == Some("image"))
        .filter_map(|goal| Some((&goal.key, texts(&goal.key, &goal.field)?)));
    let is_below = |map| ancestors(field).any(|ancestor| ancestor.key() == Some(map));
    let is_hash = |text: &str| {
        text.split(|letter: char| !letter.is_ascii_hexdigit())
            .any(|digits| digits.len() >= 32 && digits.len() + 8 >= text.len())
    };
    if is_below("labels") {
        let version = new.trim_start_matches('v');
        !version.is_empty()
            && images.any(|(_, (was, is))| {
                was != is
                    && Image::parse(is)
                        .tag
                        .trim_start_matches('v')
                        .starts_with(version)
            })
    } else {
        (is_below("annotations") && is_hash(old) && is_hash(new))
            || images.any(|image| image == (key, (old, new)))
    }
}
