//! Warns an editor of a write that published state shows will not reach Git.

use std::sync::Arc;

use attribution::admission::Write;
use manifests::text_check::passwords;
use model::capture::{FolderKind, HelmValues, NoDocumentReason};
use model::{ApplierOwner, ApplierRole, Capture, DesiredObject, LiveObject, ResourceId};
use serde_json::Value;
use supervisor::{RunningTarget, RunningTargets};

use super::{is_by_editor, watched_as};

pub(super) const WILL_BE_RESTORED: &str = "GitOps Reverser will not commit this deletion, so Flux or Argo CD will restore the object; to delete it for good, remove it in Git";

const LOOKS_LIKE_A_CREDENTIAL: &str = "GitOps Reverser will not commit a value that looks like a credential; put it into a Secret, and refer to that";

const ONLY_AN_ORDER: &str = "GitOps Reverser: this changes only the order of a list; if it was meant to take an edit back, run kubectl reverser undo";

const HELM_IS_OVERRULED: &str = "GitOps Reverser will not commit what Helm changes here, and Flux will upgrade the release again; change or revert it in Git";

/// Returns a warning for a person who runs Helm on the release of a HelmRelease.
pub(super) fn for_helm(mirrors: &RunningTargets, write: &Write) -> Option<String> {
    let labels = &write.old_object.as_ref()?.get("metadata")?["labels"];
    let is_persons = write.manager == "helm" && !write.user.username.starts_with("system:");
    if !is_persons || !labels["helm.toolkit.fluxcd.io/name"].is_string() {
        return None;
    }
    let all = mirrors.now();
    let mut watchers = all.values().filter(|it| it.config.capture.edits_only);
    let is_watched = watchers.any(|it| watched_as(it, write).is_some());
    is_watched.then(|| HELM_IS_OVERRULED.to_owned())
}

/// Returns whether a Pod template differs only in the order of named items, as after a `rollout undo` that misses.
fn only_reorders(old: &DesiredObject, new: &DesiredObject) -> bool {
    fn sort(value: &mut Value) {
        match value {
            Value::Object(fields) => fields.values_mut().for_each(sort),
            Value::Array(items) => {
                items.iter_mut().for_each(sort);
                items.sort_by(|one, other| one["name"].as_str().cmp(&other["name"].as_str()));
            }
            _ => {}
        }
    }
    let [mut old, mut new] = [old, new].map(|it| Value::from(it.value())["spec"].clone());
    let differs = old["template"] != new["template"];
    sort(&mut old);
    sort(&mut new);
    differs && old == new
}

/// Returns a warning if the object is paused or gets a credential, or if a target with `capture: Edits` watches it and no target takes it
/// or writes its deletion.
pub(super) fn warning(mirrors: &RunningTargets, write: &Write) -> Option<String> {
    let written = write.object.as_ref().or(write.old_object.as_ref());
    let has_label = model::pause::has_label(written.filter(|_| write.sub_resource.is_empty())?);
    let all = mirrors.now();
    let is_paused = has_label && write.manager != model::pause::FIELD_MANAGER;
    let warns = |mirror: &RunningTarget| {
        let config = &mirror.config;
        (config.capture.edits_only || (is_paused && config.coordination.is_some()))
            && !config.suspended
            && is_by_editor(mirror, write)
    };
    if !all.values().any(|it| warns(it)) {
        return None;
    }
    let (mut watchers, mut served): (Vec<_>, Vec<_>) = all
        .values()
        .filter_map(|it| Some((&**it, watched_as(it, write)?)))
        .unzip();
    let is_deletion = write.object.is_none();
    let served = Arc::new(served.pop()?);
    let [old, new] = [&write.old_object, &write.object].map(|value| {
        let live = LiveObject {
            served: Arc::clone(&served),
            value: value.clone()?,
        };
        Capture::default().sanitize(&live, FolderKind::Owned).ok()
    });
    let object = if is_deletion {
        old.as_ref()
    } else {
        new.as_ref()
    }?;
    watchers.retain(|it| {
        let applications = it.config.applications();
        !it.config.capture.exclude.excludes_object(object.id())
            // An applier reverts the edit also where the target has no application.
            && (is_deployed(object)
                || applications.is_none_or(|all| all.concerns(object.id(), object.applier())))
    });
    if !watchers.iter().any(|it| warns(it)) {
        return None;
    }

    watchers.retain(|it| may_take(it, object));
    if !is_paused && !watchers.is_empty() {
        if !is_deletion
            && watchers
                .iter()
                .all(|it| it.config.capture.withholds_passwords)
            && adds_credential(old.as_ref(), object)
        {
            return Some(LOOKS_LIKE_A_CREDENTIAL.to_owned());
        }
        if !is_deletion && old.as_ref().is_some_and(|old| only_reorders(old, object)) {
            return Some(ONLY_AN_ORDER.to_owned());
        }
        let stays_in_git = |it: &&RunningTarget| keeps_document(it, &served.kind, object.id());
        let is_restored =
            is_deletion && object.applier().is_some() && watchers.iter().all(stays_in_git);
        return is_restored.then(|| WILL_BE_RESTORED.to_owned());
    }

    // Targets and appliers are not named, because they may be in namespaces that the user cannot read.
    let cause = match object.applier() {
        _ if is_paused => "the object is paused; see kubectl reverser resume",
        _ if object.resource_set().is_some() => {
            "a ResourceSet generates the object; change its templates or inputs instead"
        }
        None => {
            "Helm manages the object; change its values instead, unless Git has a copy of the object"
        }
        Some(ApplierOwner::HelmRelease { .. }) => {
            "a HelmRelease manages the object; change its values instead"
        }
        _ => {
            "the object is deployed from a chart or a source that no GitTarget writes; change it there"
        }
    };
    Some(format!(
        "GitOps Reverser will not commit this change: {cause}"
    ))
}

/// Returns whether Flux or Argo CD has marked an object as its own.
pub(super) fn is_deployed(object: &DesiredObject) -> bool {
    let is_mark = |applier: &ApplierOwner| !matches!(applier, ApplierOwner::Manager { .. });
    object.applier().is_some_and(is_mark) || object.resource_set().is_some()
}

/// Returns whether a target's prune mode keeps the document of an object that is deleted now.
fn keeps_document(mirror: &RunningTarget, kind: &str, id: &ResourceId) -> bool {
    let now = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or_default();
    mirror.branch.keeps_document(&mirror.config, kind, id, now)
}

pub(super) fn adds_credential(old: Option<&DesiredObject>, new: &DesiredObject) -> bool {
    let before = old.map(DesiredObject::value).unwrap_or_default();
    !new.is_sensitive() && passwords::is_added(&before.into(), &new.value().into())
}

/// A folder that is a plain mirror takes the objects of every applier.
fn may_take(mirror: &RunningTarget, object: &DesiredObject) -> bool {
    if mirror.config.applications().is_some() && object.resource_set().is_some() {
        return false;
    }
    if object.applier().is_none() {
        let capture = &mirror.config.capture;
        return capture.no_document_reason(object) != Some(NoDocumentReason::Helm)
            || capture
                .helm
                .as_ref()
                .is_some_and(|it| names_release_of(it, object));
    }
    let lookup = mirror
        .appliers
        .as_ref()
        .filter(|_| mirror.config.coordination.is_some());
    let role = lookup.and_then(|it| it.0.known_role(object.applier()?));
    role.is_none_or(|it| it == ApplierRole::Own)
}

fn names_release_of(helm: &HelmValues, object: &DesiredObject) -> bool {
    let value = object.value();
    let has = |key: &str, text: &str| {
        value
            .get("metadata")
            .is_some_and(|it| it["annotations"][key] == text)
    };
    helm.releases.iter().any(|it| {
        has("meta.helm.sh/release-name", &it.name)
            && has("meta.helm.sh/release-namespace", &it.namespace)
    })
}
