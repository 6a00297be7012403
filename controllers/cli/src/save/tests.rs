use serde_json::{Value, from_value, json};

use super::changes::Earlier;
use super::outcome::Outcome;
use crate::Exit::{Fine, NothingPending, Refused, Unconfirmed};
use crate::test_changes::{committed, json_of_edit, partly, refused};

const NOW: &str = "2026-01-01T12:00:00Z";

fn conditions(type_: &str, text: &str) -> Value {
    let condition = |(status, reason)| json!({"type": type_, "status": status, "reason": reason, "message": "why", "lastTransitionTime": NOW});
    text.split_once(' ').map(condition).into_iter().collect()
}

/// Ann's `save --all` at noon. Conditions are `STATUS REASON`, and the changes of one object `HH:MM AUTHOR STATE`.
fn outcome(ready: &str, in_sync: &str, changes: &[&str]) -> Outcome {
    let request = json!({
        "metadata": {"name": "save-x", "namespace": "shop", "creationTimestamp": NOW},
        "spec": {"gitTargetRef": {"name": "apps"}},
        "status": {
            "author": "ann", "conditions": conditions("Ready", ready), "branch": "main",
            "commit": ready.ends_with("Committed").then_some("abc"),
        },
    });
    let items = changes.iter().map(|change| {
        let words = Vec::from_iter(change.split(' '));
        json!({
            "metadata": {"name": words[0], "creationTimestamp": format!("2026-01-01T{}:00Z", words[0])},
            "spec": {"gitTarget": "shop", "operation": "Update", "resourceVersion": "1", "object": {"apiVersion": "v1", "kind": "ConfigMap", "name": "web"}, "author": (words[1] != "-").then_some(words[1])},
            "status": {"state": words[2], "commit": words.get(3), "issue": words.get(4)},
        })
    });
    Outcome {
        request: from_value(request).unwrap(),
        target: from_value(conditions("InSync", in_sync)).unwrap(),
        changes: from_value(json!({"items": Vec::from_iter(items)})).unwrap(),
        has_only_copies: false,
        earlier: None,
        waits_for_rollout: false,
    }
}

#[test]
#[rustfmt::skip]
fn a_save_of_all_succeeds_only_if_it_saved_edits_and_nothing_is_known_to_be_missing() {
    let (saved, late, synced) = ("True Committed", "True NoWindow", "True Succeeded");
    for (ready, in_sync, changes, verdict, words) in [
        (saved, synced, &[][..], Fine, "pushed abc to main"),
        (saved, "Unknown GitAhead", &[], Fine, "InSync=Unknown"),
        (saved, "", &[], Fine, "earlier edits may be missing"),
        (saved, "False ChangesNotWritten", &[], Refused, "InSync=False: why"),
        (saved, synced, &["11:59 ann NotWritten"], Refused, "web by ann: not committed"),
        (saved, synced, &["11:59 - NotWritten"], Fine, "web: not committed"),
        (saved, synced, &["11:58 ann NotWritten", "11:59 ann Pushed abc"], Fine, "committed as abc"),
        (late, synced, &["11:59 ann Pushed def"], NothingPending, "committed as def"),
        (late, synced, &["11:00 ann Pushed def", "11:59 bob Pushed def"], NothingPending, "no change of yours"),
        (late, synced, &["11:59 - NotWritten"], Refused, "no commit"),
        (late, "", &["11:00 ann Pending - helm-release-failed"], Refused, "web by ann: waits"),
        (saved, "", &["11:59 bob Pending - helm-release-failed"], Fine, "pushed abc"),
        (late, "Unknown Progressing", &[], Unconfirmed, "InSync=Unknown"),
        ("True WindowMismatch", synced, &["11:59 - Pending"], Unconfirmed, "waits for its push"),
        ("False FinalizeFailed", synced, &[], Refused, "no commit: why"),
        ("Unknown Saving", "", &[], Unconfirmed, "timed out: why"),
        ("", "", &[], Unconfirmed, "no operator has answered"),
    ] {
        let outcome = outcome(ready, in_sync, changes);
        let report = outcome.report().join("\n");
        assert_eq!(outcome.verdict().unwrap(), verdict, "{report}");
        assert!(report.contains(words), "{report}");
    }
    for rejected in ["True AuthorUnresolved", "False NotAllowed", "True FromALaterVersion"] {
        assert!(outcome(rejected, synced, &[]).verdict().is_err(), "{rejected}");
    }
}

/// Ann's plain save beside a colleague's unwritten change. Each edit has its seconds before noon, its field, its status,
/// and whether it was pending.
fn own_outcome(ready: &str, edits: &[(i64, &str, &Value, bool)]) -> Outcome {
    let noon = NOW.parse::<jiff::Timestamp>().unwrap().as_second();
    let items = edits
        .iter()
        .map(|(age, field, status, _)| json_of_edit(noon - age, &[*field], status));
    let names = |was_pending: bool| {
        let matching = edits.iter().filter(|edit| edit.3 == was_pending);
        matching.map(|(age, ..)| (noon - age).to_string()).collect()
    };
    Outcome {
        changes: from_value(json!({"items": Vec::from_iter(items)})).unwrap(),
        earlier: Some(Earlier {
            pending: names(true),
            ended: names(false),
        }),
        ..outcome(ready, "False ChangesNotWritten", &[])
    }
}

#[test]
#[rustfmt::skip]
fn a_plain_save_fails_only_for_its_own_edits() {
    let (saved, late) = ("True Committed", "True NoWindow");
    let (pushed, refusal, unwatched) = (&committed("abc"), &refused("Autoscaled"), &refused("NotWatched"));
    for (ready, edits, verdict) in [
        (saved, [(9, ".a", refusal, false), (5, ".b", pushed, true)], Fine),
        (saved, [(9, ".a", refusal, true), (5, ".b", pushed, true)], Refused),
        (saved, [(9, ".a", refusal, true), (5, ".a", pushed, true)], Fine),
        (saved, [(9, ".a", pushed, true), (5, ".b", refusal, false)], Refused),
        (saved, [(9, ".a", unwatched, false), (5, ".b", pushed, true)], Refused),
        (saved, [(60, ".a", unwatched, false), (5, ".b", pushed, true)], Fine),
        (late, [(60, ".a", pushed, false), (30, ".b", refusal, false)], Refused),
        (late, [(60, ".a", refusal, false), (30, ".b", pushed, false)], NothingPending),
    ] {
        let outcome = own_outcome(ready, &edits);
        assert_eq!(outcome.verdict().unwrap(), verdict, "{:#?}", outcome.report());
    }
}

#[test]
fn an_edit_that_was_just_refused_on_arrival_fails_the_save_unless_it_was_paused() {
    for (reason, verdict) in [
        ("AppliedElsewhere", Refused),
        ("UnknownEditor", Refused),
        ("WrittenAsApplier", Refused),
        ("Paused", Fine),
    ] {
        let (refusal, pushed) = (&refused(reason), &committed("abc"));
        let edits = [(9, ".a", refusal, false), (5, ".b", pushed, true)];
        let outcome = own_outcome("True Committed", &edits);
        assert_eq!(outcome.verdict().unwrap(), verdict, "{reason}");
    }
}

#[test]
fn an_edit_of_an_unwatched_object_fails_the_save_although_it_has_no_author() {
    for (reason, verdict) in [("NotWatched", Refused), ("UnknownEditor", Fine)] {
        let (refusal, pushed) = (&refused(reason), &committed("abc"));
        let edits = [(9, ".a", refusal, false), (5, ".b", pushed, true)];
        let mut outcome = own_outcome("True Committed", &edits);
        outcome.changes.as_mut().unwrap().items[0].spec.author = None;
        assert_eq!(outcome.verdict().unwrap(), verdict, "{reason}");
    }
}

#[test]
fn an_edit_that_was_pending_counts_at_any_age() {
    let (refusal, pushed) = (&refused("Autoscaled"), &committed("abc"));
    let edits = [(900, ".a", refusal, true), (5, ".b", pushed, true)];
    let outcome = own_outcome("True Committed", &edits);
    assert_eq!(outcome.verdict().unwrap(), Refused);
    assert!(outcome.report().concat().contains("because of Autoscaled"));
}

#[test]
fn without_the_changes_a_plain_save_goes_by_the_target() {
    for (in_sync, verdict) in [
        ("False ChangesNotWritten", Refused),
        ("True Succeeded", Fine),
    ] {
        let outcome = Outcome {
            changes: None,
            earlier: Some(Earlier::default()),
            ..outcome("True Committed", in_sync, &[])
        };
        assert_eq!(outcome.verdict().unwrap(), verdict, "{in_sync}");
    }
}

#[test]
fn each_field_is_listed_with_its_own_result() {
    let status = partly(&[
        (".memory", committed("abc")),
        (".cpu", committed("abc")),
        (".replicas", refused("Autoscaled")),
    ]);
    let outcome = own_outcome("True Committed", &[(5, ".memory", &status, true)]);
    assert_eq!(
        outcome.report()[2..4],
        [
            "  11:59:55Z deployment/web in shop by ann: not committed (replicas); because of Autoscaled; do this",
            "  11:59:55Z deployment/web in shop by ann: committed as abc (memory, cpu)",
        ]
    );
}

#[test]
fn a_proposed_commit_waits_for_its_pull_request() {
    let mut outcome = outcome(
        "True Committed",
        "True Succeeded",
        &["11:59 ann Proposed abc"],
    );
    assert!(!outcome.is_settled());
    outcome.request.status.as_mut().unwrap().pull_request_url = Some("url".to_owned());
    assert!(outcome.is_settled());
    assert_eq!(outcome.output(), "abc\nurl\n");
}
