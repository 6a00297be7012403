use applier::observer::Coverage;
use model::ApplierOwner;

use super::*;
use crate::git_target::sharing::{recorded_findings, settings};

fn flux(name: &str) -> ApplierOwner {
    ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: name.to_owned(),
    }
}

/// Returns a target with `spec.appliers` and this `status.sharing`, in a process that has no commit.
fn without_commit(sharing: &Value) -> Observed {
    let more = json!({
        "spec": {"capture": "Edits", "appliers": {"roots": ["flux-system/root"]}},
        "status": {"sharing": sharing},
    });
    let mut observed = with_subject(running(), |subject| {
        subject.object = target("team-a/apps", "apps", more);
    });
    observed.findings = recorded_findings(&observed);
    observed.findings.failure = Some("the branch has not been fetched".to_owned());
    observed.keep_live = Some(crate::git_target::keep_live::Observed {
        has_hub: false,
        unreviewed_types: Vec::new(),
        report: applier::keep_live::Report::default(),
        has_timeout: false,
        is_local: false,
        provider: object_key("platform/production"),
        namespaces: policy::NamespaceUnion::default(),
        webhook: None,
    });
    observed
}

fn recorded() -> Value {
    let applier = |kind: &str, name: &str, state: &str| json!({"kind": kind, "namespace": "flux-system", "name": name, "state": state});
    json!({"namespaces": ["shop"], "appliers": [
        applier("Kustomization", "web", "Applying"),
        applier("Kustomization", "foreign", "Elsewhere"),
        applier("ResourceSet", "set", "Elsewhere"),
    ]})
}

#[test]
fn a_process_without_a_commit_keeps_the_recorded_coverage_and_plans_nothing_with_it() {
    let observed = without_commit(&recorded());
    let last_known = observed.findings.last_known.as_deref().unwrap();
    assert_eq!(last_known.covered, [flux("web")].into());
    assert_eq!(last_known.uncovered, [flux("foreign")].into());

    let applications = settings(&observed).applications.unwrap();
    assert!(!applications.are_known);
    assert_eq!(applications.reached_namespaces, ["shop".to_owned()].into());
    let written = decision(&observed).status.sharing.unwrap();
    assert_eq!((written.appliers.len(), written.namespaces.len()), (3, 1));
}

#[test]
fn the_recorded_unwatched_kinds_get_their_metadata_watches() {
    let mut sharing = recorded();
    sharing["appliers"][0]["unwatchedTypes"] = json!(["Secret", "Role.rbac.authorization.k8s.io"]);
    let observed = without_commit(&sharing);
    assert_eq!(
        crate::git_target::last_known::unwatched_kinds(&observed),
        [("", "Secret"), ("rbac.authorization.k8s.io", "Role")].into()
    );
}

#[test]
fn the_real_coverage_replaces_the_recorded_namespaces() {
    let mut observed = without_commit(&recorded());
    observed.findings.coverage = Some(Arc::new(Coverage {
        reached_namespaces: ["data".to_owned()].into(),
        ..Coverage::default()
    }));
    let written = decision(&observed).status.sharing.unwrap();
    assert_eq!(written.namespaces, ["data"]);
}

#[test]
fn edits_count_as_protected_only_while_watches_run_with_a_coverage() {
    let condition = |observed: &Observed| shown(observed, "KeepLiveReady");
    assert_eq!(condition(&without_commit(&recorded())), "True Succeeded");

    let mut unrecorded = without_commit(&json!({}));
    assert_eq!(condition(&unrecorded), "False ApplierReadFailed");
    unrecorded.findings.failure = None;
    assert_eq!(condition(&unrecorded), "Unknown Checking");

    let waiting = Observed {
        source_view: Some(source_view(StreamState::Replaying { received: 0 }, 1)),
        ..without_commit(&recorded())
    };
    assert_eq!(condition(&waiting), "False ApplierReadFailed");
}
