//! Constructors for per-object refusals.

mod builds;
mod omitted;

use std::collections::BTreeSet;

use model::{
    Actor, ApplierOwner, DesiredObject, Edit, FolderPath, IssueKind, Location, Namespace, Refusal,
    RefusalCode, RefusalScope, RepoPath, ResourceId,
};

use crate::folder::{AcceptedFolder, Document, Shadow, most};
pub(crate) use builds::*;
use kustomize::fidelity::Divergence;
pub(crate) use omitted::*;
use yaml::{EditError, NodePath};

/// The object has no document, unless it is in the file of this report.
pub(crate) fn unreadable_file(id: &ResourceId, file: Refusal) -> Refusal {
    Refusal {
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        message: format!("the document of {id} may be in a file that cannot be read"),
        ..file
    }
}

/// The object must be encrypted, and nothing can encrypt it.
pub(crate) fn sensitive(id: &ResourceId, document: Option<&Document>) -> Refusal {
    Refusal {
        code: RefusalCode::EncryptionNotConfigured,
        issue: Some(IssueKind::PlaintextSensitive),
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: document.map(at_document),
        actor: Actor::Platform,
        message: format!("{id} is sensitive and no encryption is configured, so it is not written"),
        remedy: "configure encryption for the target, or remove the type from its rules".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// The object cannot be encrypted as things are.
pub(crate) fn not_encrypted(
    id: &ResourceId,
    at: Option<Location>,
    message: String,
    remedy: &str,
) -> Refusal {
    Refusal {
        code: RefusalCode::EncryptionNotConfigured,
        issue: Some(IssueKind::PlaintextSensitive),
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at,
        actor: Actor::Platform,
        message,
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// The document holds something that makes an edit unsafe.
pub(crate) fn not_editable(
    id: &ResourceId,
    document: &Document,
    (line, field): (u32, Option<NodePath>),
    problem: &str,
) -> Refusal {
    Refusal {
        at: Some(Location {
            path: document.path.clone(),
            line: Some(line),
            field: field.map(|field| field.to_string()),
        }),
        message: format!("the document of {id} cannot be edited safely: {problem}"),
        remedy: "rewrite that part of the document by hand".to_owned(),
        ..edit_refusal(id, at_document(document))
    }
}

/// The document contains a token that the applier substitutes.
pub(crate) fn token(
    id: &ResourceId,
    document: &Document,
    line: Option<u32>,
    divergence: &Divergence<'_>,
) -> Refusal {
    let at = Location {
        path: document.path.clone(),
        line,
        field: Some(divergence.field.to_string()),
    };
    token_at(id, at, divergence)
}

/// A build input contains such a token.
pub(crate) fn token_at(id: &ResourceId, at: Location, divergence: &Divergence<'_>) -> Refusal {
    token_in(id, at, &divergence.field, divergence.live.is_some())
}

/// A field holds such a token. No value is named, so it may be a secret one.
pub(crate) fn token_in(
    id: &ResourceId,
    at: Location,
    field: &NodePath,
    has_live_value: bool,
) -> Refusal {
    let (live, action) = if has_live_value {
        ("the live value differs", "write the value out in Git")
    } else {
        ("the live object has no value there", "remove it in Git")
    };
    Refusal {
        code: RefusalCode::RenderDoesNotMatchLive,
        issue: Some(IssueKind::RenderDoesNotMatchLive),
        actor: Actor::Platform,
        message: format!("{field} of {id} contains a substitution token, and {live}"),
        remedy: format!("set spec.substitutions: Keep if the applier substitutes it, or {action}"),
        ..edit_refusal(id, at)
    }
}

/// A write would add a token, which the applier would replace.
pub(crate) fn new_token(id: &ResourceId, at: Location, field: &NodePath) -> Refusal {
    let at = Location {
        field: Some(field.to_string()),
        ..at
    };
    Refusal {
        issue: Some(IssueKind::RenderDoesNotMatchLive),
        message: format!(
            "{field} of {id} would get a new substitution token or escape, which the applier would replace"
        ),
        remedy: "make this change in Git, and write $${…} for a token that is meant literally"
            .to_owned(),
        ..edit_refusal(id, at)
    }
}

/// A user changed an object that its applier does not take from a document of the folder.
pub(crate) fn applied_elsewhere(object: &Edit, owner: &ApplierOwner) -> Refusal {
    let id = object.id();
    let cause = match object.other_applier() {
        Some(_) => "which does not apply this folder",
        None => "and the folder has no document for it",
    };
    let remedy = if object.changed_fields() == Some(&[model::FieldPath::default()]) {
        "if it is a copy of an applied object, create it without that applier's labels and annotations; otherwise change it where the applier gets it from"
    } else if object.other_applier().is_none() {
        "change it where that applier gets it from, or undo the change in the cluster; if a commit has removed its document, restore and change it in Git"
    } else {
        "change it where that applier gets it from, or undo the change in the cluster"
    };
    let (owner, remedy) = match object.resource_set() {
        Some(set) => (
            format!("ResourceSet {set}"),
            "change the templates or inputs of that ResourceSet, or undo the change in the cluster",
        ),
        None => (owner.to_string(), remedy),
    };
    Refusal {
        code: RefusalCode::AppliedElsewhere,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Author,
        message: format!("{id} is applied by {owner}, {cause}, so the change is not written"),
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// A commit has removed a folder that people own.
pub(crate) fn removed_folder(folder: &model::FolderPath) -> Refusal {
    Refusal {
        code: RefusalCode::FolderRemoved,
        issue: None,
        scope: RefusalScope::Target,
        object: None,
        at: None,
        actor: Actor::Author,
        message: format!("the folder {folder} was removed in Git, and is not created again"),
        remedy: "delete the GitTarget, replace it with one for the new path, or commit a file to the folder".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// No applier would deploy a new document as this object.
pub(crate) fn unapplied(id: &ResourceId, path: &model::RepoPath, cause: &str) -> Refusal {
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
        actor: Actor::Author,
        message: format!("{id} would be written to {path}, but {cause}"),
        remedy: "add its document in Git where an applier reads it, or change the applier"
            .to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// A user changed fields whose values the applier does not take from the folder.
pub(crate) fn supplied(
    id: &ResourceId,
    at: Option<Location>,
    fields: &[String],
    applier: &str,
) -> Refusal {
    let names = listed(fields);
    Refusal {
        code: RefusalCode::SuppliedByApplier,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: at.map(|at| Location {
            field: fields.first().cloned(),
            ..at
        }),
        actor: Actor::Author,
        message: format!(
            "the change of {names} of {id} is not written, because {applier} does not take that part of the object from the folder"
        ),
        remedy: "change what supplies it, such as the applier's images, patches or substitution variables, or undo the change in the cluster".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Annotations of a sensitive object repeat its values. The rest of the object is written.
pub(crate) fn revealing_annotations(object: &DesiredObject) -> Refusal {
    let name = |key: &String| match key.is_empty() {
        true => "(name withheld)".to_owned(),
        false => key.clone(),
    };
    let keys: Vec<_> = object.revealing_annotations().iter().map(name).collect();
    let (id, keys) = (object.id(), listed(&keys));
    Refusal {
        code: RefusalCode::SecretInAnnotation,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Author,
        message: format!(
            "{id} is written without the annotation {keys}, which has or had a value of the object and would show it unencrypted"
        ),
        remedy: "remove the annotation, and once that is committed add it again without the value; if the document in Git already has it, remove it there and rotate the value".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

fn listed(names: &[String]) -> String {
    /// The most names that a message lists.
    const MAX_NAMED: usize = 5;
    let listed = names[..names.len().min(MAX_NAMED)].join(", ");
    match names.len().saturating_sub(MAX_NAMED) {
        0 => listed,
        more => format!("{listed} and {more} more"),
    }
}

/// The SOPS configuration for a new document cannot be read, so its recipients are unknown.
pub(crate) fn unreadable_config(id: &ResourceId, config: &RepoPath) -> Refusal {
    let at = Location {
        path: config.clone(),
        line: None,
        field: None,
    };
    let message =
        format!("{id} cannot be encrypted: {config} is not text, or exceeds the file size limit");
    not_encrypted(id, Some(at), message, "repair the file")
}

/// The document is encrypted although the type of its object is not a sensitive one.
pub(crate) fn encrypted(id: &ResourceId, document: &Document) -> Refusal {
    Refusal {
        code: RefusalCode::EncryptionNotConfigured,
        actor: Actor::Platform,
        message: format!(
            "the document of {id} is encrypted, and its type is not declared sensitive"
        ),
        remedy: "declare the type with --additional-sensitive-resources (--sensitive on the command line), or decrypt the document"
            .to_owned(),
        ..edit_refusal(id, at_document(document))
    }
}

/// The file mixes encrypted and plain documents. sops reads a file as a whole, so any change invalidates its MAC.
pub(crate) fn mixed_file(id: &ResourceId, document: &Document) -> Refusal {
    Refusal {
        message: format!(
            "the document of {id} is in a file that mixes encrypted and plain documents, which sops cannot decrypt"
        ),
        remedy: "give each document a file of its own".to_owned(),
        ..edit_refusal(id, at_document(document))
    }
}

/// The file has several encrypted documents under one MAC, so the remaining ones could no longer be decrypted.
pub(crate) fn encrypted_file_of_several_documents(id: &ResourceId, document: &Document) -> Refusal {
    Refusal {
        message: format!(
            "the document of {id} is encrypted together with others, which sops could not decrypt without it"
        ),
        remedy: "remove it with sops, or give each document a file of its own".to_owned(),
        ..edit_refusal(id, at_document(document))
    }
}

/// The document has another API version than the live object.
pub(crate) fn other_version(
    id: &ResourceId,
    document: &Document,
    line: Option<u32>,
    desired: &DesiredObject,
) -> Refusal {
    let at = Location {
        path: document.path.clone(),
        line,
        field: Some("apiVersion".to_owned()),
    };
    other_version_at(id, at, &document.api_version, desired)
}

/// The source document of a built object has another API version.
pub(crate) fn other_version_at(
    id: &ResourceId,
    at: Location,
    written: &str,
    desired: &DesiredObject,
) -> Refusal {
    let read = desired.served().api_version();
    Refusal {
        actor: Actor::Nobody,
        message: format!(
            "the document of {id} is written as {written} and the object was read as {read}, so an edit would mix two versions"
        ),
        remedy: format!("write the document as {read}"),
        ..edit_refusal(id, at)
    }
}

/// No change of the text reads back as wanted.
pub(crate) fn not_expressible(id: &ResourceId, document: &Document, error: &EditError) -> Refusal {
    match error {
        EditError::NotEditable { line, problem } => {
            not_editable(id, document, (*line, None), problem)
        }
        EditError::Syntax(_) | EditError::NoDocument(_) | EditError::NotExpressible => Refusal {
            message: format!("no edit of the document of {id} reads back as the live object"),
            remedy: "simplify the document's YAML, or remove the document so that it is recreated"
                .to_owned(),
            ..edit_refusal(id, at_document(document))
        },
    }
}

/// The file would exceed the size limit, and the next plan would refuse it.
pub(crate) fn too_large(id: &ResourceId, at: Location) -> Refusal {
    let path = &at.path;
    Refusal {
        message: format!(
            "with {id}, {path} would be larger than {}, the size limit for one file",
            most()
        ),
        remedy: "split the file, or place the object in a file of its own".to_owned(),
        ..edit_refusal(id, at)
    }
}

/// The ignore rules hide the file that would be written, so the next scan would not see it.
pub(crate) fn shadowed(id: &ResourceId, path: &RepoPath, hidden: &Shadow) -> Refusal {
    Refusal {
        code: RefusalCode::IgnoreShadowsManagedPath,
        issue: Some(IssueKind::IgnoreShadowsManaged),
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: Some(Location {
            path: path.clone(),
            line: None,
            field: None,
        }),
        actor: Actor::Author,
        message: format!(
            "{id} would be written to {path}, which the pattern {:?} in line {} of {} hides",
            hidden.pattern, hidden.line, hidden.rules
        ),
        remedy: "remove the pattern, or place the object at another path".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// The folder holds documents without a namespace and is fed from several; `None` represents every namespace.
pub(crate) fn several_namespaces(
    id: &ResourceId,
    namespaces: &BTreeSet<Option<Namespace>>,
) -> Refusal {
    /// The most namespaces that the message lists.
    const NAMED: usize = 5;
    let mut names: Vec<&str> = namespaces
        .iter()
        .take(NAMED)
        .map(|one| one.as_ref().map_or("every namespace", Namespace::as_str))
        .collect();
    let more = format!("{} more", namespaces.len().saturating_sub(NAMED));
    if namespaces.len() > NAMED {
        names.push(&more);
    }
    Refusal {
        code: RefusalCode::MultipleSourceNamespaces,
        issue: None,
        scope: RefusalScope::Target,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Platform,
        message: format!(
            "documents without a namespace can come from one namespace only, and the folder is fed from {}",
            names.join(", ")
        ),
        remedy: "unset spec.serializeNamespace, or use one target for each namespace".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// A document has the object's kind and name, and its namespace is left to the applier. A second document would be
/// overwritten by the first whenever the folder is applied.
pub(crate) fn unresolved_namespace(id: &ResourceId, at: Location, is_missing: bool) -> Refusal {
    let (problem, remedy) = if is_missing {
        (
            "without a namespace",
            "add metadata.namespace to the document, or set spec.serializeNamespace: false on a GitTarget of that folder alone if it is applied to this one namespace",
        )
    } else {
        (
            "with a placeholder as its namespace",
            "write the namespace out in Git",
        )
    };
    Refusal {
        issue: Some(IssueKind::DuplicateIdentity),
        message: format!(
            "{} has a document of this kind and name {problem}, so writing {id} could duplicate it",
            at.path
        ),
        remedy: remedy.to_owned(),
        ..edit_refusal(id, at)
    }
}

/// The folder is not accepted, so the object is not written.
pub(crate) fn folder(id: &ResourceId, issues: &[Refusal]) -> Refusal {
    let first = issues.first();
    let others = match issues.len() {
        0 | 1 => String::new(),
        many => format!(" (and {} more)", many - 1),
    };
    let cause = first.map_or_else(String::new, |issue| format!(": {issue}{others}"));
    Refusal {
        code: first.map_or(RefusalCode::UnsupportedContent, |issue| issue.code),
        issue: first.and_then(|issue| issue.issue),
        scope: RefusalScope::Folder,
        object: Some(id.clone()),
        at: first.and_then(|issue| issue.at.clone()),
        actor: first.map_or(Actor::Author, |issue| issue.actor),
        message: format!("the folder is not accepted{cause}"),
        remedy: "resolve the issues of the folder".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Adds the object's identity to a refusal and its message.
pub(crate) fn of_object(id: &ResourceId, mut refusal: Refusal) -> Refusal {
    let name = id.to_string();
    if !refusal.message.contains(&name) {
        refusal.message = format!("{name}: {}", refusal.message);
    }
    refusal.object = Some(id.clone());
    refusal
}

/// A new document would be inside a Helm chart.
pub(crate) fn inside_chart(id: &ResourceId, path: &RepoPath, chart: &FolderPath) -> Refusal {
    let message = format!(
        "{id} would be written to {path}, inside the Helm chart {chart}, which does not read it as a plain manifest"
    );
    let remedy = "point spec.path or spec.placement at a directory outside of the chart";
    of_object(id, of_build(IssueKind::HelmChart, path, message, remedy))
}

/// Refuses to change a document that is a chart's template or another build's patch.
pub(crate) fn read_only(
    folder: AcceptedFolder<'_>,
    id: &ResourceId,
    document: &Document,
) -> Option<Refusal> {
    if folder.is_chart_template(&document.path) {
        return Some(chart_template(id, document));
    }
    let reader = folder.outside_reader(&document.path)?;
    Some(Refusal {
        at: Some(at_document(document)),
        ..foreign_patch(id, &document.path, reader)
    })
}

/// The object's file is also a patch or transformer of a build outside of the folder.
pub(crate) fn foreign_patch(id: &ResourceId, path: &RepoPath, reader: &RepoPath) -> Refusal {
    let message = format!(
        "another build, {reader}, reads {path} as a patch or transformer, so the file is not changed"
    );
    let remedy = "move the patch out of the target's folder, or give that build its own copy";
    of_object(id, of_build(IssueKind::WriteFanIn, path, message, remedy))
}

/// The object's document is a template of a Helm chart.
fn chart_template(id: &ResourceId, document: &Document) -> Refusal {
    Refusal {
        issue: Some(IssueKind::HelmChart),
        message: format!("{id} comes from a template of a Helm chart, which is never written"),
        remedy: "change the chart or its values in Git".to_owned(),
        ..edit_refusal(id, at_document(document))
    }
}

/// Two files that no kustomization lists have the object.
pub(crate) fn duplicate(id: &ResourceId, document: &Document, other: &Document) -> Refusal {
    Refusal {
        issue: Some(IssueKind::DuplicateIdentity),
        message: format!(
            "duplicate {id}: also in {} line {}",
            other.path, other.name_line
        ),
        remedy: "keep one of the two documents".to_owned(),
        ..edit_refusal(id, at_document(document))
    }
}

fn edit_refusal(id: &ResourceId, at: Location) -> Refusal {
    Refusal {
        code: RefusalCode::WriteBoundaryRefused,
        issue: Some(IssueKind::NonEditableDocument),
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: Some(at),
        actor: Actor::Author,
        message: String::new(),
        remedy: String::new(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

pub(crate) fn at_document(document: &Document) -> Location {
    Location {
        path: document.path.clone(),
        line: Some(document.line),
        field: None,
    }
}
