//! A full, failing or damaged store shows in a condition, and changes nothing else.

use applier::keep_live::Report;
use attribution::admission::WebhookStatus;
use supervisor::RecordProblems;

use super::*;

fn capturing_edits() -> Observed {
    with_subject(running(), |subject| {
        subject.object = target("team-a/apps", "apps", json!({"spec": {"capture": "Edits"}}));
    })
}

fn has_condition(observed: &Observed) -> bool {
    let conditions = decision(observed).status.conditions;
    conditions.iter().any(|it| it.type_ == "EditRecordsStored")
}

#[test]
fn each_problem_of_the_records_is_shown_on_a_target_that_captures_edits() {
    let healthy = capturing_edits();
    assert!(!has_condition(&healthy));

    for (failure, is_full, has_unreadable, expected) in [
        (Some("immutable"), true, true, "False RecordsNotStored"),
        (None, true, true, "False RecordStoreFull"),
        (None, false, true, "False RecordsNotRestored"),
    ] {
        let record_problems = Arc::new(RecordProblems {
            failure: failure.map(str::to_owned),
            is_full,
            has_unreadable,
        });
        let [observed, mirror] = [capturing_edits(), running()].map(|observed| Observed {
            record_problems: Arc::clone(&record_problems),
            ..observed
        });
        assert_eq!(shown(&observed, "EditRecordsStored"), expected);
        assert_eq!(shown(&observed, "Ready"), shown(&healthy, "Ready"));
        assert!(!has_condition(&mirror));
    }
}

#[test]
fn protections_that_could_not_be_read_are_shown() {
    let mut observed = capturing_edits();
    observed.keep_live = Some(crate::git_target::keep_live::Observed {
        has_hub: false,
        unreviewed_types: Vec::new(),
        report: Report {
            restore_error: Some("damaged".to_owned()),
            ..Report::default()
        },
        has_timeout: true,
        is_local: true,
        provider: object_key("platform/production"),
        namespaces: policy::NamespaceUnion::default(),
        webhook: Some(WebhookStatus::Received),
    });
    assert_eq!(
        shown(&observed, "KeepLiveReady"),
        "False ProtectionsNotRestored"
    );
    assert_eq!(
        shown(&observed, "Ready"),
        shown(&capturing_edits(), "Ready")
    );
}
