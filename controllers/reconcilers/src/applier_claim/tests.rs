use std::sync::Arc;

use applier::{Goal, Inspection, Problem, Progress, Source, Stage, Target};
use crds::conditions::Reason;
use model::{BranchName, GitBranchKey, KubeProviderKey, RepositoryUrl, TargetKey};
use serde_json::{Value, json};

use super::Claim;
use super::decide::{Action, decide};
use super::observe::{Binding, Candidate, Observed};
use crate::fixtures::{NOW, object, object_key};

const URL: &str = "https://git.example.com/r";
const HOLD: Goal = Goal::Hold { replaces: None };
const HAND_BACK: Goal = Goal::HandBack {
    has_successor: false,
};

fn binding(name: &str, branch: &str) -> (TargetKey, Result<Binding, Problem>) {
    let key = TargetKey::from(&object_key(&format!("team-a/{name}")));
    let binding = Binding {
        target: Target {
            key: key.clone(),
            branch: GitBranchKey::from(&object_key("team-a/live")),
            source: KubeProviderKey::from(&object_key("team-a/local")),
            is_suspended: false,
        },
        repository: RepositoryUrl::new(URL).unwrap().id(),
        branch: BranchName::new(branch).unwrap(),
        is_applied: Some(true),
    };
    (key, Ok(binding))
}

/// An eligible claim without a finalizer. Its UID is `team-a/NAME`.
fn candidate(name: &str, more: Value) -> Candidate {
    let spec = json!({"kubeProviderRef": {"name": "local"}, "kustomizationRef": {"name": "apps"}});
    let claim = object("FluxClaim", &format!("team-a/{name}"), spec, more);
    Candidate {
        claim: Claim::flux(Arc::new(claim)).unwrap(),
        denial: None,
        is_reconciled: true,
        targets: vec![binding("apps", "main")],
        dispatcher: None,
    }
}

fn holder(name: &str, goal: Goal, stage: Stage, mut more: Value) -> Candidate {
    more["metadata"]["finalizers"] = json!([crds::FLUX_CLAIM_FINALIZER]);
    more["status"]["source"] = json!({"url": URL, "branch": "main"});
    let progress = Progress {
        stage,
        ..Progress::default()
    };
    Candidate {
        dispatcher: Some((goal, progress)),
        ..candidate(name, more)
    }
}

fn holding() -> Candidate {
    holder("b", HOLD, Stage::Held, json!({}))
}

fn observed(subject: Candidate, named_on_applier: Option<&str>) -> Observed {
    Observed {
        subject,
        rivals: Vec::new(),
        bystanders: Vec::new(),
        inspection: Some(Ok(Inspection {
            source: Source::new(URL, "main"),
            holder: named_on_applier.map(|name| format!("team-a/{name}")),
            obstacle: None,
            inputs: applier::Inputs::default(),
        })),
        other_appliers: None,
        client: None,
        now: NOW,
    }
}

/// `Ready`, `Configured` and `InControl`, each as `Status Reason`.
fn shown(observed: &Observed) -> [String; 3] {
    let conditions = decide(observed).status.unwrap().conditions;
    ["Ready", "Configured", "InControl"].map(|type_| {
        let found = conditions.iter().find(|one| one.type_ == type_).unwrap();
        format!("{} {}", found.status, found.reason)
    })
}

fn goal(observed: &Observed) -> Goal {
    match decide(observed).action {
        Action::Dispatch(goal, _) => goal,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_finalizer_comes_before_the_hold_and_ready_after_its_acknowledgement() {
    let new = observed(candidate("b", json!({})), None);
    assert_eq!(decide(&new).action, Action::AddFinalizer);
    let at = |stage| observed(holder("b", HOLD, stage, json!({})), None);
    assert_eq!(goal(&at(Stage::Starting)), HOLD);
    assert_eq!(decide(&at(Stage::Starting)).status, None);
    assert_eq!(
        shown(&at(Stage::Suspending)),
        ["False Suspending", "True Succeeded", "False Suspending"]
    );
    assert_eq!(
        shown(&at(Stage::Held)),
        ["True Succeeded", "True Succeeded", "True Suspended"]
    );
}

#[test]
fn an_operation_shows_in_the_conditions() {
    let during = |operation: Value| {
        let status = json!({"status": {"operation": operation}});
        shown(&observed(holder("b", HOLD, Stage::Held, status), Some("b")))
    };
    assert_eq!(
        during(json!({"phase": "Running", "reason": "Repair"})),
        ["True Succeeded", "True Succeeded", "True Applying"]
    );
    assert_eq!(
        during(json!({"phase": "Unresolved"})),
        [
            "False OperationUnresolved",
            "True Succeeded",
            "False Suspending"
        ]
    );
}

#[test]
fn an_unreferenced_claim_is_ready_once_it_has_handed_back() {
    let unreferenced = |mut subject: Candidate| {
        subject.targets.clear();
        Observed {
            inspection: None,
            bystanders: vec![
                binding("former", "main").1.unwrap(),
                binding("other", "dev").1.unwrap(),
            ],
            ..observed(subject, None)
        }
    };
    let idle = unreferenced(candidate("b", json!({})));
    assert_eq!(decide(&idle).action, Action::Nothing);
    assert_eq!(
        shown(&idle),
        [
            "True NotReferenced",
            "Unknown NotReferenced",
            "False NotReferenced"
        ]
    );
    let releasing = unreferenced(holding());
    let former = releasing.bystanders[0].target.clone();
    assert_eq!(
        decide(&releasing).action,
        Action::Dispatch(HAND_BACK, vec![former])
    );
    assert_eq!(shown(&releasing)[0], "False Releasing");
    let released = unreferenced(holder("b", HAND_BACK, Stage::Released, json!({})));
    assert_eq!(decide(&released).action, Action::RemoveFinalizer);
}

#[test]
fn a_denial_hands_back_and_a_regrant_does_not_interrupt_that() {
    let mut denied = observed(holding(), Some("b"));
    denied.subject.denial = Some(Problem::new(Reason::ApplierNamespaceNotAllowed, "no"));
    assert_eq!(goal(&denied), HAND_BACK);
    assert_eq!(
        shown(&denied)[1..],
        ["False ApplierNamespaceNotAllowed", "False Revoking"]
    );
    let regranted = holder("b", HAND_BACK, Stage::HandingBack, json!({}));
    assert_eq!(goal(&observed(regranted, Some("b"))), HAND_BACK);
}

#[test]
fn a_claim_hands_back_when_its_target_gets_pull_requests() {
    let mut proposed = observed(holding(), Some("b"));
    proposed.subject.targets[0].1 = Err(Problem::new(Reason::ClaimWithPullRequest, "no"));
    proposed.inspection = None;
    assert_eq!(goal(&proposed), HAND_BACK);
    assert_eq!(shown(&proposed)[0], "False ClaimWithPullRequest");
}

#[test]
fn a_read_error_never_starts_a_hand_back() {
    for (reason, expected) in [
        (Reason::Unreachable, HOLD),
        (Reason::Forbidden, Goal::Pause),
        (Reason::ApplierNotFound, Goal::Pause),
        (Reason::KubeProviderNotReady, Goal::Pause),
        (Reason::UnsupportedSource, HAND_BACK),
    ] {
        let failing = Observed {
            inspection: Some(Err(Problem::new(reason, "words"))),
            ..observed(holding(), None)
        };
        assert_eq!(goal(&failing), expected, "{reason}");
        assert_eq!(shown(&failing)[0], format!("False {reason}"));
    }
}

#[test]
fn one_matching_target_is_enough_and_a_shared_refusal_is_named() {
    let refused = |reason| (binding("z", "main").0, Err(Problem::new(reason, "words")));
    let configured = |targets: Vec<_>| {
        let subject = Candidate {
            targets,
            ..holding()
        };
        shown(&observed(subject, Some("b")))[1].clone()
    };
    let (matching, other) = (binding("a", "main"), binding("b", "dev"));
    assert_eq!(configured(vec![matching, other.clone()]), "True Succeeded");
    assert_eq!(configured(vec![other.clone()]), "False SourceMismatch");
    let mut elsewhere = other.clone();
    let binding = elsewhere.1.as_mut().unwrap();
    (binding.branch, binding.is_applied) = (BranchName::new("main").unwrap(), Some(false));
    assert_eq!(configured(vec![elsewhere]), "False SourceMismatch");
    let denied = refused(Reason::NamespaceNotAuthorized);
    assert_eq!(
        configured(vec![denied.clone()]),
        "False NamespaceNotAuthorized"
    );
    assert_eq!(configured(vec![other.clone(), denied]), "False NotBound");
    let missing = refused(Reason::GitBranchNotFound);
    assert_eq!(configured(vec![other, missing]), "Unknown NotBound");
}

#[test]
fn the_named_claim_keeps_the_applier_and_otherwise_the_oldest_wins() {
    let wins = |subject: Candidate, rival: Candidate, named| {
        let observed = Observed {
            rivals: vec![rival],
            ..observed(subject, named)
        };
        shown(&observed)[1] != "False HeldByAnotherClaim"
    };
    let plain = |name| candidate(name, json!({}));
    let older = || {
        candidate(
            "z",
            json!({"metadata": {"creationTimestamp": "2025-01-01T00:00:00Z"}}),
        )
    };
    assert!(wins(plain("a"), plain("b"), None) && !wins(plain("b"), plain("a"), None));
    assert!(wins(older(), plain("a"), None) && !wins(plain("a"), older(), None));
    assert!(wins(holding(), older(), Some("b")) && !wins(older(), holding(), Some("b")));
    let mut unreferenced = older();
    unreferenced.targets.clear();
    assert!(wins(plain("a"), unreferenced, None));
    let elsewhere = || json!({"spec": {"kubeProviderRef": {"name": "other"}}});
    let through_another = || holder("b", HOLD, Stage::Held, elsewhere());
    assert!(wins(older(), through_another(), None));
    assert!(!wins(older(), through_another(), Some("b")));
}

#[test]
fn a_successor_takes_over_once_the_holder_has_flushed() {
    let leaving = |stage| {
        let deleted = json!({"metadata": {"deletionTimestamp": "2026-01-02T00:00:00Z"}});
        holder("b", HAND_BACK, stage, deleted)
    };
    let with = |subject, rival| Observed {
        rivals: vec![rival],
        ..observed(subject, Some("b"))
    };
    let waiting = || candidate("c", json!({}));
    assert_eq!(
        goal(&with(leaving(Stage::HandingBack), waiting())),
        Goal::HandBack {
            has_successor: true
        }
    );
    let early = with(waiting(), leaving(Stage::HandingBack));
    assert_eq!(decide(&early).action, Action::Nothing);
    let due = with(waiting(), leaving(Stage::AwaitingSuccessor));
    assert_eq!(decide(&due).action, Action::AddFinalizer);
    let successor = holder("c", HOLD, Stage::Starting, json!({}));
    assert_eq!(
        goal(&with(successor, leaving(Stage::AwaitingSuccessor))),
        Goal::Hold {
            replaces: Some("team-a/b".to_owned())
        }
    );
    let stuck = json!({"status": {"conditions": [{
        "type": "Configured", "status": "False", "reason": "Forbidden", "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }]}});
    let abandoned = with(leaving(Stage::AwaitingSuccessor), candidate("c", stuck));
    assert_eq!(goal(&abandoned), HAND_BACK);
}

#[test]
fn a_restart_keeps_the_conditions_until_the_applier_can_be_read() {
    let restarted = Candidate {
        dispatcher: None,
        ..holding()
    };
    let decision = decide(&Observed {
        inspection: Some(Err(Problem::new(Reason::Checking, "words"))),
        ..observed(restarted, None)
    });
    assert_eq!((decision.action, decision.status), (Action::Nothing, None));
}

#[test]
fn applied_is_false_while_a_stopped_applier_cannot_be_asked_and_never_changes_ready() {
    let applied = |observed: &Observed| {
        let mut conditions = decide(observed).status.unwrap().conditions.into_iter();
        let found = conditions.find(|one| one.type_ == "Applied").unwrap();
        format!("{} {}: {}", found.status, found.reason, found.message)
    };
    let mut paused = holder("b", HOLD, Stage::Held, json!({"spec": {"paused": true}}));
    paused.dispatcher.as_mut().unwrap().1.applied = Some(applier::Applied {
        status: Some(false),
        reason: Reason::Paused,
        message: "words".to_owned(),
    });
    let mut paused = observed(paused, Some("b"));
    let read = paused.inspection.iter_mut().flatten().next().unwrap();
    read.inputs.forbidden = vec!["Secret f/vars".to_owned()];
    assert!(applied(&paused).starts_with("False Paused: words; changes of Secret f/vars"));
    assert_eq!(
        shown(&paused),
        ["True Succeeded", "True Succeeded", "True Paused"]
    );

    let forbidden = |subject| Observed {
        inspection: Some(Err(Problem::new(Reason::Forbidden, "words"))),
        ..observed(subject, None)
    };
    assert!(applied(&forbidden(holding())).starts_with("False NotConfigured"));
    assert!(applied(&forbidden(candidate("b", json!({})))).starts_with("Unknown"));

    let mut stopped = observed(candidate("b", json!({})), None);
    let read = stopped.inspection.iter_mut().flatten().next().unwrap();
    read.obstacle = Some(Problem::new(Reason::ApplierStopped, "words"));
    assert_eq!(decide(&stopped).action, Action::Nothing);
    assert_eq!(applied(&stopped), "False ApplierStopped: words");
}
