//! Refusals for changes that cannot be written to a build's inputs.

use model::{Actor, FolderPath, IssueKind, Location, Refusal, RefusalCode, RefusalScope, RepoPath};

use crate::PatchMode;

/// Names in a remedy the setting that would lift the refusal, unless the target has it already.
pub(super) fn suggest(refusal: &mut Refusal, needed: PatchMode, current: PatchMode) {
    const SETTING: &str = "spec.kustomize.patches";
    if current < needed && !refusal.remedy.contains(SETTING) {
        refusal.remedy = format!("{}, or set {SETTING}: {needed:?}", refusal.remedy);
    }
}

/// Refuses an object that no build produces.
pub(super) fn not_rendered(kustomization: &RepoPath) -> Refusal {
    refusal(
        IssueKind::KustomizeRenderRefused,
        Location {
            path: kustomization.clone(),
            line: None,
            field: None,
        },
        Actor::Author,
        "the build does not produce the object, or produces it in another namespace".to_owned(),
        "list its file in resources, or remove the file from the folder",
    )
}

/// Refuses a value that the files have already, and that the build changes.
pub(super) fn overridden(kustomization: &RepoPath, field: Option<String>) -> Refusal {
    let at = Location {
        path: kustomization.clone(),
        line: None,
        field,
    };
    let problem = "the build gives this field another value, such as the final name of an object that it refers to";
    not_verified(at, problem.to_owned())
}

/// Refuses a value supplied from outside the folder.
pub(super) fn read_only(at: Location, writable: &FolderPath) -> Refusal {
    let field = at.field.clone().unwrap_or_default();
    refusal(
        IssueKind::WriteEscapesScope,
        at,
        Actor::Platform,
        format!("{field} is supplied by a read-only file outside of {writable}"),
        "change that file, or patch the field in the folder",
    )
}

/// Refuses a value whose supplier is never edited.
pub fn supplied(at: Location, by: &str) -> Refusal {
    let field = at.field.clone().unwrap_or_default();
    refusal(
        IssueKind::KustomizeRenderRefused,
        at,
        Actor::Author,
        format!("{field} is supplied by {by}, which is not edited automatically"),
        "make the change there by hand",
    )
}

/// Refuses a value that its supplier cannot express.
pub(super) fn not_sayable(at: Location, by: &str) -> Refusal {
    let field = at.field.clone().unwrap_or_default();
    refusal(
        IssueKind::KustomizeRenderRefused,
        at,
        Actor::Author,
        format!("{field} is supplied by {by}, which cannot express the new value"),
        "change the input by hand",
    )
}

/// Refuses a new key that no single input of a generator would get.
pub(super) fn no_input(at: Location) -> Refusal {
    refusal(
        IssueKind::UnplaceableEdit,
        at,
        Actor::Author,
        "the generator has no single input that takes a new key".to_owned(),
        "add the key to one of its inputs by hand",
    )
}

/// Refuses a value whose source location is ambiguous.
pub(super) fn unplaceable(at: Location) -> Refusal {
    let field = at.field.clone().unwrap_or_default();
    refusal(
        IssueKind::UnplaceableEdit,
        at,
        Actor::Nobody,
        format!("cannot determine where {field} is defined"),
        "write the object as a document of its own, without aliases",
    )
}

/// Refuses conflicting values for one input.
pub(super) fn disagreement(at: Location) -> Refusal {
    refusal(
        IssueKind::WriteFanIn,
        at,
        Actor::Nobody,
        "one input supplies several values that now have to differ".to_owned(),
        "make the values agree, or give each its own input",
    )
}

/// Refuses an object whose document is encrypted and can only be edited with its keys.
pub(super) fn encrypted(at: Location) -> Refusal {
    refusal(
        IssueKind::PlaintextSensitive,
        at,
        Actor::Nobody,
        "the document is encrypted, and the build sees only its ciphertext".to_owned(),
        "change the document with sops",
    )
}

/// Refuses edits that cannot be applied to the file.
pub(super) fn not_editable(at: Location, problem: &str) -> Refusal {
    refusal(
        IssueKind::NonEditableDocument,
        at,
        Actor::Author,
        problem.to_owned(),
        "change the file by hand",
    )
}

/// Refuses edits that fail verification by a rebuild.
pub(super) fn not_verified(at: Location, problem: String) -> Refusal {
    refusal(
        IssueKind::KustomizeRenderRefused,
        at,
        Actor::Nobody,
        problem,
        "change the files by hand",
    )
}

fn refusal(issue: IssueKind, at: Location, actor: Actor, message: String, remedy: &str) -> Refusal {
    Refusal {
        code: RefusalCode::WriteBoundaryRefused,
        issue: Some(issue),
        scope: RefusalScope::Object,
        object: None,
        at: Some(at),
        actor,
        message,
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Says in a refusal why no patch could take the change either.
pub(super) fn add_obstacle(refusal: &mut Refusal, obstacle: &str) {
    if obstacle == super::moves::BREAKS_REFERENCE {
        refusal.issue = Some(IssueKind::KustomizeRenderRefused);
        obstacle.clone_into(&mut refusal.message);
        "patch it by hand, together with the variables that refer to it"
            .clone_into(&mut refusal.remedy);
    } else if refusal.message != obstacle {
        refusal.message = format!("{}, and {obstacle}", refusal.message);
    }
}
