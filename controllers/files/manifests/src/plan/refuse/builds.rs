//! Refusals that concern a kustomize build.

use kustomize::Affixes;
use kustomize::register::{RESOURCES, Unlistable};
use model::{
    Actor, FolderPath, IssueKind, Location, Refusal, RefusalCode, RefusalScope, RepoPath,
    ResourceId,
};
use yaml::NodePath;

use super::of_object;

/// A build that worked fails with the batch's earlier changes.
pub(crate) fn not_built(kustomization: &RepoPath) -> Refusal {
    let problem = "it does not build with the other changes of the batch".to_owned();
    not_verified(kustomization, problem)
}

/// An object is built from a file of the folder that is not read as manifests: it is hidden, or not YAML by its name.
pub(crate) fn not_read(path: &RepoPath) -> Refusal {
    of_build(
        IssueKind::NonEditableDocument,
        path,
        "the object is built from a file that is ignored or has no YAML extension".to_owned(),
        "change the file by hand, or give it a .yaml name that is not ignored",
    )
}

/// A sensitive object comes from a base outside of the folder, which is never written.
pub(crate) fn sensitive_base(path: &RepoPath) -> Refusal {
    of_build(
        IssueKind::WriteEscapesScope,
        path,
        format!("it is supplied by {path}, a file outside of the folder, which is never written"),
        "change that file with sops",
    )
}

/// A generated ConfigMap differs, and ConfigMaps are declared sensitive.
pub(crate) fn generated_sensitive(kustomization: &RepoPath) -> Refusal {
    of_build(
        IssueKind::WriteEscapesScope,
        kustomization,
        format!("it is sensitive, and {kustomization} generates it from plain text"),
        "change the generator by hand, or replace it with a document that sops encrypts",
    )
}

/// A generated Secret differs or is gone. Its inputs are plaintext, or encrypted in a form that we do not write.
pub(crate) fn generated_secret(kustomization: &RepoPath) -> Refusal {
    of_build(
        IssueKind::NonEditableDocument,
        kustomization,
        format!(
            "it comes from a secretGenerator in {kustomization}, whose inputs are never written"
        ),
        "change the generator by hand, or replace it with a Secret that sops encrypts",
    )
}

/// It is not known which generation of a hashed object is the current one.
pub(crate) fn ambiguous_generation(
    id: &ResourceId,
    kustomization: &RepoPath,
    problem: &str,
    remedy: &str,
) -> Refusal {
    let message =
        format!("cannot tell which generation of this hashed object is current: {problem}");
    of_object(
        id,
        of_build(
            IssueKind::AmbiguousGeneration,
            kustomization,
            message,
            remedy,
        ),
    )
}

/// No document builds to the name of a new object.
pub(crate) fn name_not_buildable(
    id: &ResourceId,
    kustomization: &RepoPath,
    affixes: &Affixes,
) -> Refusal {
    let form = format!("{}NAME{}", affixes.prefix, affixes.suffix);
    let message = format!("{kustomization} builds only names of the form {form}");
    let remedy = "create the object with such a name, or mirror it into another folder";
    of_object(
        id,
        of_build(IssueKind::NameNotBuildable, kustomization, message, remedy),
    )
}

/// The build would not work any more.
pub(crate) fn broken(kustomization: &RepoPath, problem: &str) -> Refusal {
    not_verified(
        kustomization,
        format!("the folder would not build any more: {problem}"),
    )
}

/// The build would not render the desired result.
pub(crate) fn not_verified(kustomization: &RepoPath, problem: String) -> Refusal {
    of_build(
        IssueKind::KustomizeRenderRefused,
        kustomization,
        problem,
        "change the files by hand",
    )
}

/// A patch takes away a field that an object has.
pub(crate) fn erased(kustomization: &RepoPath, field: &NodePath) -> Refusal {
    let mut refusal = of_build(
        IssueKind::KustomizeRenderRefused,
        kustomization,
        format!(
            "{field} is removed or truncated by a patch, and patches are not edited to match live changes"
        ),
        "change the patch by hand",
    );
    if let Some(at) = &mut refusal.at {
        at.field = Some(field.to_string());
    }
    refusal
}

/// Another build would change with the edit.
pub(crate) fn fan_in(kustomization: &RepoPath) -> Refusal {
    of_build(
        IssueKind::WriteFanIn,
        kustomization,
        format!("another build, {kustomization}, reads the same file and would change too"),
        "give each build its own file for the values that differ",
    )
}

/// The edit would override a line with a marker of Flux's image automation.
pub(crate) fn automated(at: &Location) -> Refusal {
    let refusal = of_build(
        IssueKind::KustomizeRenderRefused,
        &at.path,
        "Flux's image automation updates this line, and an override would hide its later releases"
            .to_owned(),
        "change the ImagePolicy, or add an images entry with the $imagepolicy marker to this kustomization",
    );
    Refusal {
        at: Some(at.clone()),
        ..refusal
    }
}

/// A file with other readers would need an override, which has an `obstacle`. If that is one of the build, such as
/// image automation, its remedy is the right one: editing the file would change other deployments.
pub(crate) fn not_overridden(closed: Refusal, obstacle: Refusal) -> Refusal {
    if obstacle.issue != Some(IssueKind::KustomizeRenderRefused) {
        return closed;
    }
    Refusal {
        message: format!("{}; {}", closed.message, obstacle.message),
        remedy: format!("{}; or {}", obstacle.remedy, closed.remedy),
        ..closed
    }
}

/// Several builds outside the folder would change with the edit.
pub(crate) fn file_of_several_builds(kustomization: &RepoPath) -> Refusal {
    let mut refusal = fan_in(kustomization);
    refusal
        .remedy
        .push_str(", or set spec.kustomize.sharedFiles: Edit to change all of them");
    refusal
}

/// Other deployments read a file, or it is generated.
pub(crate) fn closed(obstacle: &deployed::Obstacle) -> Refusal {
    let message = format!("{} {}", obstacle.file, obstacle.cause);
    of_build(
        IssueKind::WriteFanIn,
        &obstacle.file,
        message,
        &obstacle.remedy,
    )
}

/// Who else reads a file is not known yet.
pub(crate) fn unknown_readers(reason: &str) -> Refusal {
    Refusal {
        code: RefusalCode::AppliersUnknown,
        issue: None,
        scope: RefusalScope::Object,
        object: None,
        at: None,
        actor: model::Actor::Platform,
        message: format!("other environments may read its files, and {reason}"),
        remedy: "the edit waits and is tried again".to_owned(),
        waits: true,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Another deployment would read a new encrypted file. `readers` says which.
pub(crate) fn key_unknown_to_readers(path: &RepoPath, readers: &str) -> Refusal {
    Refusal {
        message: format!("{readers}, which would fail if it has no key for the encrypted {path}"),
        remedy: "encrypt it in Git for the keys of all of them, or give this deployment an overlay of its own".to_owned(),
        ..fan_in(path)
    }
}

/// Encrypting the object would change a document that other deployments read in plain text.
pub(crate) fn plain_in_base_of_others(path: &RepoPath) -> Refusal {
    Refusal {
        message: format!(
            "{path} has it in plain text for other deployments too, which could lose it or fail if it moved to an encrypted file"
        ),
        remedy: "encrypt it in Git, or give each overlay a document of its own".to_owned(),
        ..fan_in(path)
    }
}

/// A nested build that cannot be rendered makes the object, or may.
pub(crate) fn closed_build(path: &RepoPath) -> Refusal {
    of_build(
        IssueKind::UnsupportedKustomize,
        path,
        format!(
            "{path} belongs to a nested build that cannot be rendered and may make this object"
        ),
        "run kubectl reverser analyze on that kustomization to see why, or add its folder to .gittargetignore if nothing applies it",
    )
}

/// A file cannot be added to its kustomization, so it would never be built.
pub(crate) fn unlistable(kustomization: &RepoPath, problem: &Unlistable) -> Refusal {
    let mut refusal = of_build(
        IssueKind::NonEditableDocument,
        kustomization,
        format!("the kustomization's resources list cannot be changed: {problem}"),
        "change resources by hand",
    );
    if let Some(at) = &mut refusal.at {
        at.field = Some(RESOURCES.to_owned());
    }
    refusal
}

pub(super) fn of_build(
    issue: IssueKind,
    kustomization: &RepoPath,
    message: String,
    remedy: &str,
) -> Refusal {
    Refusal {
        code: RefusalCode::WriteBoundaryRefused,
        issue: Some(issue),
        scope: RefusalScope::Object,
        object: None,
        at: Some(Location {
            path: kustomization.clone(),
            line: None,
            field: None,
        }),
        actor: Actor::Author,
        message,
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// The folder has several builds, and nothing says which of them gets a new object.
pub(crate) fn ambiguous(id: &ResourceId, roots: &[&FolderPath]) -> Refusal {
    let names: Vec<&str> = roots.iter().map(|root| root.as_str()).collect();
    Refusal {
        code: RefusalCode::AmbiguousLayout,
        issue: None,
        scope: RefusalScope::Placement,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Platform,
        message: format!(
            "cannot choose a file for {id}: the folder covers several builds, {}, and no single one fits the \
             object and its path",
            names.join(", ")
        ),
        remedy: "point spec.path at one of them, and give each of the others a target of its own"
            .to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Not exactly one of the applications with these paths fits a new object.
pub(crate) fn no_single_application(id: &ResourceId, names: &[&str]) -> Refusal {
    let named = names[..names.len().min(10)].join(", ");
    let message = match names {
        [] => format!("{id} is new, and no application in its namespace can take a document"),
        _ => format!(
            "{id} is new, and no single application fits it and its path; its namespace has {named}"
        ),
    };
    let remedy = match names {
        [] => "add it in Git, for a chart as a template or through its values",
        _ => {
            "give it the label app or app.kubernetes.io/name of one application, refer to it from there, or add its document in Git"
        }
    };
    Refusal {
        actor: Actor::Author,
        message,
        remedy: remedy.to_owned(),
        ..ambiguous(id, &[])
    }
}

/// The edit would change a file in the folder of another target.
pub(crate) fn held(file: &RepoPath, folder: &FolderPath) -> Refusal {
    let message = format!("another GitTarget writes {folder}");
    of_build(
        IssueKind::WriteFanIn,
        file,
        message,
        "make the change in Git",
    )
}

/// Several builds give the object, and nothing says which of them the cluster runs.
pub(crate) fn environments(id: &ResourceId, roots: &[&str]) -> Refusal {
    Refusal {
        scope: RefusalScope::Object,
        message: format!(
            "several builds give {id}, and it is not known which one this cluster runs: {}",
            roots.join(", ")
        ),
        ..ambiguous(id, &[])
    }
}

/// A folder that is to be built would get a file that nothing builds.
pub(crate) fn unrendered(id: &ResourceId, path: &RepoPath, root: &FolderPath) -> Refusal {
    Refusal {
        code: RefusalCode::UnrenderedPlacement,
        issue: None,
        scope: RefusalScope::Placement,
        object: Some(id.clone()),
        at: Some(Location {
            path: path.clone(),
            line: None,
            field: None,
        }),
        actor: Actor::Platform,
        message: format!(
            "{id} would be written to {path}, which the kustomization of {} does not govern",
            root.as_str()
        ),
        remedy: "keep the template inside of that folder, or point spec.path at it".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// The object may come from a remote input, and no patch takes its edit.
pub(crate) fn remote_object(id: &ResourceId, kustomization: &RepoPath, obstacle: &str) -> Refusal {
    let message =
        format!("{id} comes from a remote file or base and gets no patch, because {obstacle}");
    let remedy = "make the change in Git, or undo it in the cluster";
    Refusal {
        object: Some(id.clone()),
        ..of_build(
            IssueKind::KustomizeRenderRefused,
            kustomization,
            message,
            remedy,
        )
    }
}
