//! The reports for changes that are not written although their object is not refused.

use model::{Actor, Location, Refusal, RefusalCode, RefusalScope, RepoPath, ResourceId};

use crate::plan::Omission;

pub(crate) fn left_out(
    id: &ResourceId,
    code: RefusalCode,
    path: &RepoPath,
    why: &Omission,
) -> Refusal {
    omitted(
        id,
        code,
        Some(at_file(path)),
        format!("{id} is not written: {why}"),
        &why.remedy(),
    )
}

pub(crate) fn no_document(id: &ResourceId, why: &Omission) -> Refusal {
    omitted(
        id,
        RefusalCode::NoDocument,
        None,
        format!("{id} is not written: {why}"),
        &why.remedy(),
    )
}

pub(crate) fn substituted(id: &ResourceId, path: &RepoPath) -> Refusal {
    omitted(
        id,
        RefusalCode::SubstitutedValue,
        Some(at_file(path)),
        format!(
            "a changed value of {id} is not written, because Git has a token, a reference to a secret or a copy from an unrendered object in its place"
        ),
        "change the variable, secret or object that supplies the value, or undo the change in the cluster",
    )
}

pub(crate) fn encrypted_patch(id: &ResourceId, kustomization: &RepoPath) -> Refusal {
    omitted(
        id,
        RefusalCode::EncryptedInput,
        Some(at_file(kustomization)),
        format!(
            "a changed value of {id} does not reach the build, because an encrypted patch overrides it"
        ),
        "change the patch with sops, or undo the change in the cluster",
    )
}

pub(crate) fn first_finalizer(id: &ResourceId, at: Option<Location>) -> Refusal {
    omitted(
        id,
        RefusalCode::FirstFinalizer,
        at,
        format!(
            "a finalizer of {id} is not written, because its document has no metadata.finalizers"
        ),
        "add the finalizer to the document, or remove it from the object",
    )
}

pub(crate) fn autoscalers_unknown(id: &ResourceId, path: &RepoPath) -> Refusal {
    let refusal = omitted(
        id,
        RefusalCode::AutoscalersUnknown,
        Some(at_file(path)),
        format!(
            "the replica count of {id} is not written, because it has no field manager and the autoscalers that may have set it cannot be listed"
        ),
        "set the count in Git, or use a cluster connection that may list horizontalpodautoscalers",
    );
    Refusal {
        actor: Actor::Platform,
        ..refusal
    }
}

pub(crate) fn reset_account(id: &ResourceId, at: Option<Location>) -> Refusal {
    omitted(
        id,
        RefusalCode::ClusterGenerated,
        at,
        format!(
            "{id} differs from its document, and a wildcard leaves it out because it is as the cluster generated it"
        ),
        "name serviceaccounts in a rule, or remove or apply the document",
    )
}

fn at_file(path: &RepoPath) -> Location {
    Location {
        path: path.clone(),
        line: None,
        field: None,
    }
}

fn omitted(
    id: &ResourceId,
    code: RefusalCode,
    at: Option<Location>,
    message: String,
    remedy: &str,
) -> Refusal {
    Refusal {
        code,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at,
        actor: Actor::Author,
        message,
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}
