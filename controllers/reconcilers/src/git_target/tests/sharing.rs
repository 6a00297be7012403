use applier::observer::Found;
use crds::git_target::DetectedApplier;
use model::observation::ApplierState;
use model::{Applier, ApplierOwner};

use super::*;
use crate::git_target::sharing::{recorded_findings, warnings};

fn finding(state: ApplierState) -> Observed {
    let owner = ApplierOwner::ArgoCd {
        instance: "team_web".to_owned(),
    };
    let found = Found {
        applier: Applier::parse("Application/team/web").ok(),
        state,
        ..Found::default()
    };
    let mut observed = running();
    observed.findings.appliers.insert(owner, found);
    observed
}

/// Returns the target with the status that this reconcile writes, and these settings.
fn next(observed: &Observed, spec: Value) -> Arc<GitTarget> {
    let mut object = GitTarget::clone(&target("team-a/apps", "apps", json!({"spec": spec})));
    object.status = Some(decision(observed).status);
    Arc::new(object)
}

fn is_shared(observed: &Observed) -> bool {
    matches!(decision(observed).mirror, Mirror::Start(order) if order.config.coordination.is_some())
}

#[test]
fn a_folder_stays_shared_without_its_applier_until_the_spec_says_none() {
    let detected = finding(ApplierState::Applying);
    assert!(is_shared(&detected));
    assert_eq!(
        decision(&detected).status.applied_by,
        Some(DetectedApplier::ArgoCd)
    );
    let restarted = with_subject(new(), |it| it.object = next(&detected, json!({})));
    assert!(is_shared(&restarted));
    let gone = with_subject(finding(ApplierState::Gone), |it| {
        it.object = next(&detected, json!({}));
    });
    assert_eq!(shown(&gone, "AppliersObserved"), "False FolderNotApplied");
    let ignored = with_subject(new(), |it| {
        it.object = next(&detected, json!({"appliedBy": "None"}));
    });
    assert!(!is_shared(&ignored));
    assert_eq!(recorded_findings(&ignored).appliers.len(), 0);
}

#[test]
fn a_target_that_captures_edits_needs_no_applier_and_still_finds_one() {
    for (observed, applied_by, has_no_applier) in [
        (new(), "None", true),
        (finding(ApplierState::Unreadable), "Auto", true),
        (finding(ApplierState::Applying), "Auto", false),
    ] {
        let spec = json!({"spec": {"capture": "Edits", "appliedBy": applied_by}});
        let observed = with_subject(observed, |it| {
            it.object = target("team-a/apps", "apps", spec);
        });
        let config = crate::git_target::coordination::config(&observed, &[]).unwrap();
        assert_eq!(config.sharing.has_no_applier, has_no_applier);
        assert!(decision(&observed).status.sharing.is_some());
    }
}

#[test]
fn an_applier_that_cannot_be_read_is_reported_once_and_changes_nothing() {
    let unreadable = finding(ApplierState::Unreadable);
    assert_eq!(decision(&unreadable).mirror, Mirror::Unchanged);
    assert_eq!(shown(&unreadable, "Ready"), "True Succeeded");
    assert!(message(&unreadable).contains("set spec.appliedBy"));
    assert_eq!(
        warnings(&unreadable, &decision(&unreadable).status).len(),
        1
    );
    let object = next(&unreadable, json!({}));
    let again = with_subject(unreadable, |it| it.object = object);
    assert_eq!(warnings(&again, &decision(&again).status), []);
}

#[test]
fn a_failing_applier_is_reported_once_and_until_it_recovers() {
    let mut failing = finding(ApplierState::Applying);
    for found in failing.findings.appliers.values_mut() {
        found.is_failing = Some(true);
    }
    let healthy = finding(ApplierState::Applying);
    assert_eq!(shown(&failing, "Applied"), "False ApplyFailed");
    assert_eq!(shown(&failing, "Ready"), shown(&healthy, "Ready"));
    assert_eq!(warnings(&failing, &decision(&failing).status).len(), 1);
    let object = next(&failing, json!({}));
    let again = with_subject(failing, |it| it.object = Arc::clone(&object));
    assert_eq!(warnings(&again, &decision(&again).status), []);
    let recovered = decision(&with_subject(healthy, |it| it.object = object)).status;
    assert!(recovered.conditions.iter().all(|it| it.type_ != "Applied"));
}

#[test]
fn a_target_is_not_ready_while_reads_of_an_applier_fail() {
    let mut observed = running();
    observed.findings.failure = Some("timeout".to_owned());
    assert_eq!(shown(&observed, "Ready"), "False ApplierReadFailed");
}

#[test]
fn a_target_with_a_claim_and_failing_pull_requests_reports_both_and_is_mirrored() {
    let observed = with_subject(new(), |it| {
        let spec = json!({"applierClaimRef": {"kind": "FluxClaim", "name": "apps"}});
        it.object = target("team-a/apps", "apps", json!({"spec": spec}));
        let spec = json!({
            "gitProviderRef": {"name": "p"}, "branch": "live", "pullRequest": {},
            "allowedGitTargets": [{"consumerNamespaces": {"from": "All"}}],
        });
        let status = ready("False", "HostUnauthorized");
        it.branch = Some(Arc::new(object("GitBranch", "team-a/live", spec, status)));
    });
    assert_eq!(
        shown(&observed, "ApplierClaimReady"),
        "False ClaimWithPullRequest"
    );
    assert_eq!(
        shown(&observed, "GitBranchReady"),
        "False GitBranchNotReady"
    );
    assert!(is_shared(&observed));
}

#[test]
fn the_stored_base_waits_for_every_first_snapshot() {
    for (progress, expected) in [
        (CollectionProgress::Queued, "a"),
        (CollectionProgress::Decided, "b"),
    ] {
        let mut view = mirrored(progress);
        view.shared.get_or_insert_default().base_commit = model::CommitId::new("b".repeat(40)).ok();
        let mut observed = Observed {
            branch_view: Some(branch_view(view, Publication::Healthy)),
            source_view: Some(source_view(StreamState::Streaming, 1)),
            ..running()
        };
        let target = std::sync::Arc::make_mut(&mut observed.subject.object);
        target.spec.capture = Some(crds::git_target::Capture::Edits);
        target
            .status
            .get_or_insert_default()
            .sharing
            .get_or_insert_default()
            .base_commit = Some("a".repeat(40));
        assert_eq!(
            decision(&observed).status.sharing.unwrap().base_commit,
            Some(expected.repeat(40))
        );
    }
}
