//! Reads Applications, builds sync requests and decides the next step of an Argo CD operation. Pure.
//!
//! An operation inherits nothing from the Application's sync policy, and setting one while another is set loses one of
//! the two. `status.sync` lags and health proves nothing, so only `status.operationState` gives a result.

use crds::applier_claim::{Operation, OperationPhase};
use crds::conditions::Reason;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use model::applier::FIELD_MANAGER;
use model::{BranchName, CommitId};
use serde_json::{Value, json};

use crate::client::{items, text};
use crate::inspection::Problem;
use crate::operation::{Outcome, commit_of, new_operation, shortened};
use crate::source::Source;

const REFRESH: &str = "argocd.argoproj.io/refresh";
/// The name of the `info` entry with our token.
const REQUEST_INFO: &str = "gitops-reverser request";
/// With server-side apply, Argo CD would first write Git's content under the field manager of `kubectl apply`, which
/// looks like a user's edit.
const NO_MIGRATION: &str = "ClientSideApplyMigration=false";

/// Returns the branch that an Application follows.
pub fn source(application: &Value) -> Result<Source, Problem> {
    let spec = deployed::spec::argocd::Application::read(application).spec;
    let source = spec.source.source();
    let branch = source.branch.as_str();
    let is_branch = BranchName::new(branch).is_ok()
        && CommitId::new(branch).is_err()
        && branch != "HEAD"
        && !branch.starts_with("refs/")
        && !branch.starts_with(['<', '>', '=']);
    let found = if !spec.sources.is_empty() {
        "has spec.sources".to_owned()
    } else if spec.hydrator.is_some() {
        "has spec.sourceHydrator".to_owned()
    } else if !spec.source.chart.is_empty() {
        "installs a chart".to_owned()
    } else if !is_branch {
        format!("follows {branch:?}")
    } else {
        return Ok(source.into());
    };
    let message =
        format!("the Application {found}; use one spec.source whose targetRevision names a branch");
    Err(Problem::new(Reason::UnsupportedSource, message))
}

fn state(application: &Value) -> &Value {
    &application["status"]["operationState"]
}

fn is_state_unfinished(application: &Value) -> bool {
    let phase = text(&state(application)["phase"]);
    phase.is_some_and(|phase| !["Succeeded", "Failed", "Error"].contains(&phase))
}

/// Returns whether an operation is set or unfinished.
pub fn is_busy(application: &Value) -> bool {
    !application["operation"].is_null() || is_state_unfinished(application)
}

/// Identifies the last sync that Argo CD started: by our token, or else by its start time.
pub fn last_sync(application: &Value) -> Option<&str> {
    let state = state(application);
    let mut info = items(&state["operation"]["info"]);
    let token = info.find(|entry| entry["name"] == REQUEST_INFO);
    text(token.map_or(&state["startedAt"], |entry| &entry["value"]))
}

/// Returns the record for a sync that runs, or that ran after the one that `known` identifies.
pub fn discover(application: &Value, known: Option<&str>) -> Option<Operation> {
    let last = last_sync(application);
    if !is_busy(application) && last.is_none_or(|last| Some(last) == known) {
        return None;
    }
    let mut operation = new_operation(OperationPhase::Running, None);
    if is_state_unfinished(application) || !is_busy(application) {
        operation.token = last.map(str::to_owned);
        let started = text(&state(application)["startedAt"]).and_then(|time| time.parse().ok());
        operation.requested_at = started.map(Time).or(operation.requested_at);
    }
    Some(operation)
}

/// Returns the patch for the refresh that has to precede a sync, if one has to. A restarted controller can keep a false
/// error until a hard refresh, and only a fresh comparison shows whether pruning would remove everything.
pub fn refresh_before_sync(application: &Value) -> Option<Value> {
    let is_hard = state(application)["phase"] == "Error";
    (is_hard || guards_pruning(application)).then(|| refresh_patch(is_hard))
}

pub fn refresh_patch(is_hard: bool) -> Value {
    json!({"metadata": {"annotations": {REFRESH: if is_hard { "hard" } else { "normal" }}}})
}

/// Argo CD removes the annotation in the patch that stores the comparison.
pub fn is_refreshing(application: &Value) -> bool {
    !application["metadata"]["annotations"][REFRESH].is_null()
}

fn prunes(application: &Value) -> bool {
    application["spec"]["syncPolicy"]["automated"]["prune"] == true
}

fn guards_pruning(application: &Value) -> bool {
    prunes(application) && application["spec"]["syncPolicy"]["automated"]["allowEmpty"] != true
}

/// Returns the commit of the last comparison. Argo CD keeps comparing while automated sync is off.
pub(crate) fn compared(application: &Value) -> Option<CommitId> {
    commit_of(text(&application["status"]["sync"]["revision"])?)
}

/// Returns the commit to sync, and whether to prune. The Application must have had [`refresh_before_sync`].
pub fn plan_sync(application: &Value, wanted: &CommitId) -> (CommitId, bool) {
    if !guards_pruning(application) {
        return (wanted.clone(), prunes(application));
    }
    let status = &application["status"];
    let has_failed = items(&status["conditions"]).any(|one| one["type"] == "ComparisonError");
    match compared(application) {
        Some(compared) if !has_failed => {
            let mut resources = items(&status["resources"]);
            (
                compared,
                resources.any(|one| one["requiresPruning"] != true),
            )
        }
        _ => (wanted.clone(), false),
    }
}

/// Returns the patch that starts a sync. The old state is removed, because Argo CD would merge it into the new one.
pub fn sync_patch(application: &Value, commit: &CommitId, prune: bool, token: &str) -> Value {
    let options = items(&application["spec"]["syncPolicy"]["syncOptions"]).filter_map(text);
    let options = options.filter(|option| !option.starts_with("ClientSideApplyMigration="));
    json!({
        "status": {"operationState": null},
        "operation": {
            "initiatedBy": {"username": FIELD_MANAGER},
            "info": [{"name": REQUEST_INFO, "value": token}],
            "sync": {
                "revision": commit,
                "prune": prune,
                "syncOptions": options.chain([NO_MIGRATION]).collect::<Vec<_>>(),
            },
        },
    })
}

/// Returns the request of the current sync, or else of the last one.
fn sync(application: &Value) -> &Value {
    match &application["operation"] {
        Value::Null => &state(application)["operation"]["sync"],
        operation => &operation["sync"],
    }
}

/// Returns the commits that the current or last sync attempts.
pub fn attempted(application: &Value) -> Vec<CommitId> {
    let is_started = application["operation"].is_null() || is_state_unfinished(application);
    let resolved = text(&state(application)["syncResult"]["revision"]).filter(|_| is_started);
    let revisions = text(&sync(application)["revision"]).into_iter();
    revisions.chain(resolved).filter_map(commit_of).collect()
}

/// Returns whether the current or last sync may delete and recreate any object.
pub fn is_forced(application: &Value) -> bool {
    let sync = sync(application);
    let strategy = &sync["syncStrategy"];
    items(&sync["syncOptions"]).any(|option| option == "Force=true")
        || strategy["hook"]["force"] == true
        || strategy["apply"]["force"] == true
}

pub fn message(application: &Value) -> Option<String> {
    text(&state(application)["message"]).map(shortened)
}

/// The next step of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Wait { is_running: bool },
    Done(Outcome),
}

pub fn next_step(operation: &Operation, application: &Value) -> Step {
    let is_last = operation.token.is_some() && operation.token.as_deref() == last_sync(application);
    let is_own = operation.reason.is_some();
    let is_running = is_state_unfinished(application);
    if is_running || (is_busy(application) && !(is_own && is_last)) {
        return Step::Wait { is_running };
    }
    Step::Done(match is_last || !is_own {
        true => outcome(application, is_own),
        false => Outcome::Failed("the requested sync was replaced or never stored".to_owned()),
    })
}

pub fn outcome(application: &Value, is_own: bool) -> Outcome {
    let state = state(application);
    let sync = &state["operation"]["sync"];
    let revision = text(&state["syncResult"]["revision"]);
    let (Some(revision), true) = (revision, state["phase"] == "Succeeded") else {
        let phase = text(&state["phase"]).unwrap_or("Removed");
        let message = message(application).unwrap_or_else(|| "the sync has no result".to_owned());
        return Outcome::Failed(format!("{phase}: {message}"));
    };
    let mut results = items(&state["syncResult"]["resources"]);
    let has_skipped_pruning = prunes(application)
        && sync["prune"] != true
        && results.any(|result| result["status"] == "PruneSkipped");
    let is_partial = sync["dryRun"] == true
        || items(&sync["resources"]).next().is_some()
        || items(&sync["manifests"]).next().is_some();
    match (is_own, has_skipped_pruning) {
        (true, true) => Outcome::Failed(
            "nothing was pruned, because the commit leaves the Application without objects or could not be \
             compared; set spec.syncPolicy.automated.allowEmpty to delete all of them"
                .to_owned(),
        ),
        (false, _) if is_partial || has_skipped_pruning => Outcome::Partial,
        _ => Outcome::Applied(revision.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use status_store::ApplyReason;

    use super::*;

    const STARTED: &str = "2026-01-01T00:00:00Z";

    fn commit(digit: &str) -> CommitId {
        CommitId::new(digit.repeat(40)).unwrap()
    }

    /// An Application whose last sync has this token and phase.
    fn synced(token: Option<&str>, phase: &str) -> Value {
        let info = token.map(|token| json!([{"name": REQUEST_INFO, "value": token}]));
        json!({"status": {"operationState": {
            "phase": phase, "message": "words", "startedAt": STARTED,
            "operation": {"info": info, "sync": {}}, "syncResult": {"revision": "r"},
        }}})
    }

    fn ours() -> Operation {
        Operation {
            token: Some("t".to_owned()),
            ..new_operation(OperationPhase::Requested, Some(ApplyReason::CatchUp))
        }
    }

    #[test]
    fn only_a_finished_state_with_our_token_is_our_result() {
        let step = |application: Value| next_step(&ours(), &application);
        let queued = sync_patch(&json!({}), &commit("a"), false, "t");
        assert_eq!(step(queued), Step::Wait { is_running: false });
        for token in [Some("t"), None] {
            assert_eq!(
                step(synced(token, "Running")),
                Step::Wait { is_running: true }
            );
        }
        let mut followed = synced(Some("t"), "Succeeded");
        followed["operation"] = json!({"sync": {}});
        assert_eq!(step(followed), Step::Done(Outcome::Applied("r".to_owned())));
        assert_eq!(
            step(synced(Some("t"), "Error")),
            Step::Done(Outcome::Failed("Error: words".to_owned()))
        );
        for other in [synced(None, "Succeeded"), json!({})] {
            assert!(matches!(step(other), Step::Done(Outcome::Failed(_))));
        }
    }

    #[test]
    fn another_sync_is_discovered_once_and_a_partial_one_applies_nothing() {
        assert_eq!(discover(&json!({}), None), None);
        assert_eq!(discover(&synced(Some("t"), "Failed"), Some("t")), None);
        assert!(discover(&json!({"operation": {}}), None).is_some());
        let mut finished = synced(None, "Succeeded");
        let found = discover(&finished, Some("t")).unwrap();
        assert_eq!(found.token.as_deref(), Some(STARTED));
        assert_eq!(discover(&finished, Some(STARTED)), None);
        finished["status"]["operationState"]["operation"]["sync"]["dryRun"] = json!(true);
        assert_eq!(next_step(&found, &finished), Step::Done(Outcome::Partial));
    }

    #[test]
    fn a_commit_without_objects_is_not_pruned_unless_that_is_allowed() {
        let mut application = synced(Some("t"), "Succeeded");
        assert_eq!(refresh_before_sync(&application), None);
        assert_eq!(plan_sync(&application, &commit("a")), (commit("a"), false));
        application["spec"] = json!({"syncPolicy": {"automated": {"prune": true}}});
        application["status"]["sync"] = json!({"revision": commit("b")});
        application["status"]["resources"] = json!([{"requiresPruning": true}, {}]);
        assert!(refresh_before_sync(&application).is_some());
        assert_eq!(plan_sync(&application, &commit("a")), (commit("b"), true));
        application["status"]["resources"] = json!([{"requiresPruning": true}]);
        assert_eq!(plan_sync(&application, &commit("a")), (commit("b"), false));
        application["status"]["operationState"]["syncResult"]["resources"] =
            json!([{"status": "PruneSkipped"}]);
        assert!(matches!(
            next_step(&ours(), &application),
            Step::Done(Outcome::Failed(message)) if message.contains("allowEmpty")
        ));
        application["spec"]["syncPolicy"]["automated"]["allowEmpty"] = json!(true);
        assert_eq!(plan_sync(&application, &commit("a")), (commit("a"), true));
    }

    #[test]
    fn only_one_source_on_a_branch_is_supported() {
        let following =
            |revision: &str| json!({"source": {"repoURL": "u", "targetRevision": revision}});
        let branch = |spec: Value| {
            source(&json!({"spec": spec}))
                .ok()
                .map(|found| found.branch)
        };
        for revision in ["main", "refs/heads/main"] {
            assert_eq!(branch(following(revision)).as_deref(), Some("main"));
        }
        for revision in [
            "",
            "HEAD",
            "refs/tags/v1",
            "1.*",
            ">=1.0",
            commit("a").as_str(),
        ] {
            assert_eq!(branch(following(revision)), None, "{revision}");
        }
        let mut several = following("main");
        several["sources"] = json!([{}]);
        assert_eq!(branch(several), None);
    }
}
