//! Writes proven values: objects through the planner, files and strings through the YAML editor.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kustomize::FILE_NAMES;
use kustomize::change::{PATCH_HEADER, marker};
use kustomize::overlay::Overlay;
use manifests::{FileContent, Folder, Intent, Mode, Outcome, Policy};
use model::{
    FileTree, FolderPath, LiveObject, Namespace, ReadError, Refusal, RepoPath, ServedType, TypeId,
};
use routes::{Helm, Siblings, lend, verify};
use serde_json::{Map, Value};
use yaml::{Step, encoding};

use super::check::changes;
use super::layer::{Field, ParameterPlace, Place};
use super::release::not_writable;
use super::repository::{Object, bytes, read};
use super::{Release, Settings, Target, text, values_text};
use crate::search::dotted;
use crate::{Failure, Values};

pub(super) const BY_HAND: &str = "make the change in Git";

/// Why nothing is written for a release.
pub enum Stop {
    Read(ReadError),
    Refused(Failure),
}

impl From<ReadError> for Stop {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Self {
        Self::Refused(failure)
    }
}

pub(super) fn stop(reason: impl Into<String>, remedy: &str) -> Stop {
    not_writable(reason.into(), remedy).into()
}

/// A folder that is up to date with a tree, and its releases.
#[derive(Clone, Copy)]
pub struct Workspace<'a> {
    pub folder: &'a Folder,
    pub tree: FileTree<'a>,
    pub policy: &'a Policy,
    pub settings: &'a Settings,
    pub releases: &'a [Release],
}

/// The result of writing a release's values.
#[derive(Default)]
pub struct Written {
    /// New content; `None` removes the file.
    pub files: BTreeMap<RepoPath, Option<Vec<u8>>>,
    /// The keys of each changed value, with its file.
    pub(super) values: Vec<(Vec<String>, RepoPath)>,
    /// The file of each changed parameter.
    pub(super) parameter_files: BTreeMap<String, RepoPath>,
    /// The builds outside the folder that change too.
    pub affected_builds: BTreeSet<FolderPath>,
    /// Says which other deployments read a written layer.
    pub other_readers: Option<String>,
    /// The release as the files give it. `None` if its values and post-renderers stay.
    pub release: Option<Release>,
}

impl Written {
    /// Returns the file that has taken a value.
    pub fn file_of(&self, keys: &[String]) -> Option<&RepoPath> {
        let overlaps = |changed: &[String]| changed.starts_with(keys) || keys.starts_with(changed);
        let in_layer = self.values.iter().rfind(|(changed, _)| overlaps(changed));
        let parameter = self.parameter_files.get(&dotted(keys));
        parameter.or(in_layer.or(self.values.first()).map(|(_, file)| file))
    }

    /// Gives the values from a position on the file in which their key has changed. Patches may each have a part of a layer.
    fn find_files(&mut self, first: usize, before: FileTree<'_>) -> Result<(), ReadError> {
        for (keys, file) in &mut self.values[first..] {
            let Some(key) = keys.last().map(|key| format!("{key}:")) else {
                continue;
            };
            let lines_with_key = |text: &str| {
                let lines = text
                    .lines()
                    .filter(|line| line.trim_start().starts_with(&key));
                Vec::from_iter(lines.map(|line| line.split(" #").take(1).collect::<String>()))
            };
            for (path, after) in &self.files {
                let after = after
                    .as_deref()
                    .and_then(encoding::decode)
                    .unwrap_or_default();
                if lines_with_key(&after)
                    != lines_with_key(&read(before, path)?.unwrap_or_default())
                {
                    file.clone_from(path);
                }
            }
        }
        Ok(())
    }

    fn add_values(&mut self, old: &Value, new: &Value, file: &RepoPath) {
        let mut changed = Vec::from_iter(changes(old, new, &[]).into_iter().map(|(keys, _)| keys));
        // A new null, which removes a default, compares like an absent key. It counts as a change of the whole layer.
        if changed.is_empty() {
            changed.push(Vec::new());
        }
        self.values
            .extend(changed.into_iter().map(|keys| (keys, file.clone())));
    }
}

/// The changes of one HelmRelease, Application or ConfigMap.
struct ObjectEdit<'r> {
    object: &'r Arc<Object>,
    value: Value,
    layers: Vec<usize>,
    parameters: Vec<String>,
}

/// Sets or removes a field, in the edit of its object.
fn change_field<'e, 'r>(
    edits: &'e mut Vec<ObjectEdit<'r>>,
    field: &'r Field,
    new: Option<Value>,
) -> &'e mut ObjectEdit<'r> {
    let known = edits
        .iter()
        .position(|edit| Arc::ptr_eq(edit.object, &field.object));
    let at = known.unwrap_or_else(|| {
        edits.push(ObjectEdit {
            object: &field.object,
            value: field.object.value.clone(),
            layers: Vec::new(),
            parameters: Vec::new(),
        });
        edits.len() - 1
    });
    put(&mut edits[at].value, &field.path, new);
    &mut edits[at]
}

impl Workspace<'_> {
    /// Returns the files that give a release exactly these values.
    ///
    /// # Errors
    /// Fails with the reason if they cannot or must not be written.
    pub fn write(
        &self,
        release: &Release,
        target: &Target,
        (values, siblings): (&Values, Siblings),
        mut helm: Helm<'_, '_>,
    ) -> Result<Written, Stop> {
        let mut written = Written::default();
        let mut edits = Vec::new();
        for (at, layer) in release.layers.iter().enumerate() {
            let (old, new) = (&target.values.layers[at], &values.layers[at]);
            let is_removed = target.is_ours[at] && is_empty(new);
            let inline = (!is_removed).then(|| new.clone());
            match &layer.place {
                _ if old == new => {}
                Place::File(file) | Place::Defaults { path: file, .. } => {
                    self.edit_file(file, &mut written, |value| value.clone_from(new))?;
                    written.add_values(old, new, file);
                }
                Place::Entry { file, path } => {
                    self.edit_file(file, &mut written, |document| put(document, path, inline))?;
                    written.add_values(old, new, file);
                }
                Place::Map(field) => change_field(&mut edits, field, inline).layers.push(at),
                Place::Text(field) => {
                    let edited =
                        values_text::edit(text(field.get()), false, |value| value.clone_from(new))
                            .map_err(|reason| stop(reason, BY_HAND))?;
                    change_field(&mut edits, field, Some(edited.into()))
                        .layers
                        .push(at);
                }
                // The search never changes one, and the check would find it.
                Place::Hidden(_) => {}
            }
        }

        for ((old, field), new) in release.parameters.iter().zip(&values.parameters) {
            match field {
                _ if old == new => {}
                Some(ParameterPlace::SourceFile { position }) if !new.value.contains('$') => {
                    self.edit_source_file(release, (*position, new), &mut written)?;
                }
                Some(ParameterPlace::Object(field)) if !new.value.contains('$') => {
                    change_field(&mut edits, field, Some(new.value.clone().into()))
                        .parameters
                        .push(old.name.clone());
                }
                _ => {
                    return Err(stop(
                        format!(
                            "{} is set by targetPath, or by a parameter that has a $ or is not in the folder",
                            old.name
                        ),
                        BY_HAND,
                    ));
                }
            }
        }

        // The HelmRelease goes first: an edit of a generated ConfigMap changes the name by which it refers to that.
        for edit in edits.into_iter().rev() {
            let overlay = Overlay::new(self.tree, &written.files);
            let workspace = Workspace {
                tree: overlay.tree(),
                ..*self
            };
            let known = written.values.len();
            let file = workspace
                .edit_object(
                    edit.object,
                    (edit.value, siblings),
                    lend(&mut helm),
                    &mut written,
                )
                .map_err(|stop| match release.is_generated() {
                    true => target.with_file_of_others(stop),
                    false => stop,
                })?;
            for at in edit.layers {
                written.add_values(&target.values.layers[at], &values.layers[at], &file);
            }
            written.find_files(known, workspace.tree)?;
            let parameters = edit.parameters.into_iter();
            written
                .parameter_files
                .extend(parameters.map(|name| (name, file.clone())));
        }

        self.check((release, target), values, helm, &mut written)?;
        Ok(written)
    }

    /// Writes the new form of a HelmRelease, an Application or a ConfigMap. Returns the file that takes it.
    pub(super) fn edit_object(
        &self,
        object: &Object,
        (value, siblings): (Value, Siblings),
        helm: Helm<'_, '_>,
        written: &mut Written,
    ) -> Result<RepoPath, Stop> {
        match &object.routed {
            Some(routed) => self.edit_routed((object, routed), (value, siblings), helm, written),
            None => {
                let planned = self.plan_object(object, &object.value, value)?;
                self.take_planned(object, planned, written)
            }
        }
    }

    pub(super) fn edit_file(
        &self,
        path: &RepoPath,
        written: &mut Written,
        change: impl FnOnce(&mut Value),
    ) -> Result<(), Stop> {
        let before = read(self.tree, path)?.unwrap_or_default();
        let after = values_text::edit(&before, encoding::is_json_name(path.file_name()), change)
            .map_err(|reason| stop(format!("{path}: {reason}"), BY_HAND))?;
        let after = encoding::file_text(path.file_name(), &before, after);
        let after =
            after.ok_or_else(|| stop(format!("{path} would no longer be JSON"), BY_HAND))?;
        let original = bytes(self.tree, path)?.unwrap_or_default();
        written
            .files
            .insert(path.clone(), Some(encoded(&original, after)));
        Ok(())
    }

    /// Plans a user's edit of an object.
    pub(super) fn plan_object(
        &self,
        object: &Object,
        old: &Value,
        mut value: Value,
    ) -> Result<Result<Outcome, Refusal>, Stop> {
        let fields = model::fields::diff(old, &value, &[]).all();
        let served = served(&value);

        let mut policy = self.policy.clone();
        if policy
            .catalog
            .find(&served.type_id.group, &served.kind)
            .is_some_and(|served| served.sensitive)
        {
            return Err(stop(
                format!("{} is a sensitive kind", served.kind),
                BY_HAND,
            ));
        }
        Arc::make_mut(&mut policy.catalog).insert(&served);
        policy.serialize_namespace = None;
        policy.rejected = manifests::plan::Rejected::default();
        if object.namespace().is_empty() {
            // Any namespace identifies the document, and none is written.
            policy.default_namespace = Namespace::new("of-the-applier").ok();
            value["metadata"]["namespace"] = policy
                .default_namespace
                .as_ref()
                .map(Namespace::as_str)
                .into();
        }

        let live = LiveObject {
            served: Arc::new(served),
            value: value.as_object().cloned().unwrap_or_default(),
        };
        let edit = model::sanitize::sanitize(&live).map_err(|_| cannot_edit(object))?;
        let intent = Intent::Upsert(Arc::new(model::Edit::of(
            &edit.with_applier(None),
            Some(fields),
        )));
        let (mut folder, intents) = (self.folder.clone(), [intent]);
        let outcome = verify::documents(
            (&mut folder, self.tree, &policy),
            &intents,
            |folder, policy| {
                manifests::plan(folder, self.tree, &intents, policy, Mode::Preview, None)
            },
        )?;

        let omitted = outcome.differences.omitted.values();
        let refusal = outcome.refusals().chain(omitted).next().cloned();
        Ok(refusal.map_or(Ok(outcome), Err))
    }

    /// Adds the files of such a plan. Returns the one that takes the edit.
    pub(super) fn take_planned(
        &self,
        object: &Object,
        planned: Result<Outcome, Refusal>,
        written: &mut Written,
    ) -> Result<RepoPath, Stop> {
        let outcome = planned.map_err(|refusal| {
            let at = refusal.at.map(|location| format!("{}: ", location.path));
            stop(at.unwrap_or_default() + &refusal.message, &refusal.remedy)
        })?;
        let cannot = || cannot_edit(object);

        let paths = outcome.edits.iter().map(|edit| &edit.path);
        let file = paths
            .min_by_key(|path| FILE_NAMES.contains(&path.file_name()))
            .ok_or_else(cannot)?
            .clone();
        for edit in outcome.edits {
            let content = match edit.content {
                FileContent::Plain(after) if object.inputs.contains(&edit.path) => {
                    Some(self.marked(&edit.path, after)?)
                }
                FileContent::Plain(after) => Some(after),
                FileContent::Removed => None,
                FileContent::Encrypted(_) => return Err(cannot()),
            };
            written.files.insert(edit.path, content);
        }
        written.affected_builds.extend(outcome.affected_builds);
        Ok(file)
    }

    /// Marks the keys that are new in a document. The planner does that for kustomizations.
    fn marked(&self, path: &RepoPath, after: Vec<u8>) -> Result<Vec<u8>, ReadError> {
        let before = read(self.tree, path)?;
        let before = before.filter(|text| {
            !FILE_NAMES.contains(&path.file_name()) && !text.starts_with(PATCH_HEADER.trim_end())
        });
        let marked = before
            .zip(encoding::decode(&after))
            .map(|(before, after)| marker::mark_keys(&before, after.into_owned()));
        Ok(marked.map(|text| encoded(&after, text)).unwrap_or(after))
    }
}

fn cannot_edit(object: &Object) -> Stop {
    let (kind, name) = (text(&object.value["kind"]), object.name());
    stop(
        format!("{kind} {name} cannot be edited to have that value"),
        BY_HAND,
    )
}

/// The plurals of HelmRelease, Application and ConfigMap are regular.
fn served(object: &Value) -> ServedType {
    let (api_version, kind) = (text(&object["apiVersion"]), text(&object["kind"]));
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    ServedType {
        type_id: TypeId::new(group, kind.to_lowercase() + "s"),
        version: version.to_owned(),
        kind: kind.to_owned(),
        namespaced: true,
        sensitive: false,
    }
}

pub(super) fn encoded(original: &[u8], text: String) -> Vec<u8> {
    encoding::encode_like(original, &text).unwrap_or_else(|| text.into_bytes())
}

fn is_empty(value: &Value) -> bool {
    value.as_object().is_some_and(Map::is_empty)
}

/// Sets a field, or removes it together with the maps that this leaves empty.
pub(super) fn put(value: &mut Value, path: &[Step], new: Option<Value>) {
    match path {
        [] => *value = new.unwrap_or(Map::new().into()),
        [Step::Item(at), rest @ ..] => {
            if let Some(item) = value.get_mut(*at) {
                put(item, rest, new);
            }
        }
        [Step::Key(key), rest @ ..] => {
            let mut map = value
                .as_object_mut()
                .map(std::mem::take)
                .unwrap_or_default();
            let is_removal = new.is_none();
            put(map.entry(key).or_insert(Value::Null), rest, new);
            map.retain(|name, child| !(is_removal && name == key && is_empty(child)));
            *value = map.into();
        }
    }
}
