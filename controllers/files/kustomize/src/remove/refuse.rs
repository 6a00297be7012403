//! Refusals for objects that cannot be deleted or restored.

use model::{Actor, FolderPath, IssueKind, Location, Refusal, RefusalCode, RefusalScope, RepoPath};

use super::entries::CONFIG_MAPS;
use crate::register::Unlistable;

/// Refuses to delete an object that no generator of the build produces.
pub(super) fn not_generated(kustomization: Option<&RepoPath>) -> Refusal {
    refusal(
        Some(IssueKind::KustomizeRenderRefused),
        kustomization.map(|path| place(path, None, Some(CONFIG_MAPS))),
        Actor::Author,
        "no entry of configMapGenerator generates the object".to_owned(),
        "remove its source by hand",
    )
}

/// Refuses to change an entry outside the folder.
pub(super) fn outside(at: Location, writable: &FolderPath) -> Refusal {
    let field = at.field.clone().unwrap_or_default();
    refusal(
        Some(IssueKind::WriteEscapesScope),
        Some(at),
        Actor::Platform,
        format!("the entry of {field} is in a read-only file outside of {writable}"),
        "remove the entry there, or delete the object with a patch in the folder",
    )
}

/// Refuses to patch a folder without a kustomization.
pub(super) fn not_built(kustomization: RepoPath) -> Refusal {
    refusal(
        Some(IssueKind::KustomizeRenderRefused),
        Some(place(&kustomization, None, None)),
        Actor::Author,
        "the folder has no kustomization".to_owned(),
        "add one there",
    )
}

/// Refuses to patch an object that no patch can name.
pub(super) fn not_nameable(kustomization: &RepoPath) -> Refusal {
    refusal(
        Some(IssueKind::KustomizeRenderRefused),
        Some(place(kustomization, None, Some("patches"))),
        Actor::Author,
        "another object of the build has or had the same identity, so no patch can select only this one"
            .to_owned(),
        "give the two objects different names in their bases",
    )
}

/// Refuses a file name that is too long.
pub(super) fn too_long(kustomization: &RepoPath) -> Refusal {
    refusal(
        None,
        Some(place(kustomization, None, Some("patches"))),
        Actor::Author,
        "the name of the object is too long for a patch file name".to_owned(),
        "delete the object with a patch file of another name",
    )
}

/// Refuses to overwrite a file that we did not write.
pub(super) fn taken(path: &RepoPath) -> Refusal {
    refusal(
        None,
        Some(place(path, None, None)),
        Actor::Author,
        "the path for the object's delete patch is already in use".to_owned(),
        "move or remove the file",
    )
}

/// Refuses to remove a patch that was edited.
pub(super) fn foreign(path: &RepoPath) -> Refusal {
    refusal(
        None,
        Some(place(path, None, None)),
        Actor::Author,
        "the patch deletes the object and differs from what GitOps Reverser would have written"
            .to_owned(),
        "remove the patch and its entry by hand",
    )
}

/// Refuses edits that cannot be applied to a kustomization.
pub(super) fn not_editable(path: &RepoPath, field: &str, problem: &Unlistable) -> Refusal {
    refusal(
        Some(IssueKind::NonEditableDocument),
        Some(place(path, None, Some(field))),
        Actor::Author,
        problem.to_string(),
        "change the kustomization by hand",
    )
}

/// Refuses to leave a patch without anything to patch.
pub(super) fn orphaned_patch(at: Location, patch: &RepoPath) -> Refusal {
    refusal(
        Some(IssueKind::OrphansBuildEntry),
        Some(at),
        Actor::Author,
        format!(
            "the patch {patch} would have nothing left to patch, which fails the kustomize build"
        ),
        "remove the patch and its entry, so that the object can be deleted",
    )
}

/// Refuses to orphan a read-only `replicas:` entry.
pub(super) fn orphaned_count(at: Location, name: &str, writable: &FolderPath) -> Refusal {
    refusal(
        Some(IssueKind::OrphansBuildEntry),
        Some(at),
        Actor::Platform,
        format!(
            "the entry {name:?} of replicas would match no workload, and is in a read-only file outside of {writable}"
        ),
        "remove the entry there, so that the object can be deleted",
    )
}

pub(super) fn place(path: &RepoPath, line: Option<u32>, field: Option<&str>) -> Location {
    Location {
        path: path.clone(),
        line,
        field: field.map(str::to_owned),
    }
}

fn refusal(
    issue: Option<IssueKind>,
    at: Option<Location>,
    actor: Actor,
    message: String,
    remedy: &str,
) -> Refusal {
    Refusal {
        code: RefusalCode::WriteBoundaryRefused,
        issue,
        scope: RefusalScope::Object,
        object: None,
        at,
        actor,
        message,
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}
