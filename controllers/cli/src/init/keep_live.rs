//! Decides whether the target gets `spec.keepLive`, and says what that does.

use serde_json::{Value, json};

use super::Arguments;
use super::configuration::Configuration;
use super::script::Script;
use crate::Problem;

/// Long enough for a review, or for an outage of the Git host.
const TIMEOUT: &str = "1h";

/// Sets the field. An `existing` target keeps what it has, unless a flag says otherwise.
pub(super) fn choose(
    arguments: &Arguments,
    existing: Option<&Value>,
    configuration: &mut Configuration,
    script: &mut Script,
) -> Result<(), Problem> {
    let spec = &mut configuration.target.spec;
    let is_default = !spec["appliers"].is_null();
    let stored = existing.and_then(|target| target["spec"].get("keepLive"));
    if arguments.no_keep_live || !(arguments.keep_live || is_default || stored.is_some()) {
        return Ok(());
    }
    if let Some(stored) = stored {
        spec["keepLive"] = stored.clone();
        return Ok(());
    }
    if existing.is_some() && !arguments.keep_live {
        script.note("Flux or Argo CD can revert an edit until it has fetched the commit; --keep-live prevents that.");
        return Ok(());
    }
    if spec["capture"] != "Edits" || configuration.applier_namespaces.is_empty() {
        return Err("--keep-live needs a folder that a Kustomization or an Application deploys, and the right to list them".to_owned().into());
    }

    let can_protect = configuration.hub.as_ref().is_none_or(|hub| hub.has_argocd);
    let timeout = if can_protect { TIMEOUT } else { "0s" };
    spec["keepLive"] = json!({"timeout": timeout});
    script.note("After a commit, Flux or Argo CD is asked to fetch it.");
    if !can_protect {
        script.comment("Flux in a management cluster can revert an edit until then.");
    } else {
        script.comment(&format!(
            "Until then a mutating webhook keeps the edited field in its writes, so an unreviewed value can outlast Git by {timeout}."
        ));
        script.comment("Whoever controls the operator could change other fields that way, also beside a protected branch.");
        if configuration.pull_requests.is_some() {
            script.note("With Argo CD, turn on ServerSideDiff=true. Otherwise an Application with an unmerged edit is OutOfSync, and each commit runs its hooks.");
        }
    }
    script.comment("This sets spec.keepLive, and adds a grant to the KubeProvider. Pass --no-keep-live to skip both.");
    Ok(())
}
