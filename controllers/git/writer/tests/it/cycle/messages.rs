//! The way of changed fields into commit messages.

use super::*;

#[test]
fn a_message_has_the_values_of_its_own_diff_also_after_a_replay() {
    let mut fixture = Fixture::with_document();
    let capture = model::Capture {
        edits_only: true,
        ..model::Capture::default()
    };
    let apps = Arc::new(TargetConfig {
        capture: capture.into(),
        ..TargetConfig::clone(&target("apps"))
    });
    let drafts = vec![draft(1, &apps, upsert("x", "2"))];
    let first = fixture.run(CycleRequest {
        publish: false,
        ..request(&[&apps], drafts)
    });
    let DraftResult::Classified(verdict) = &first.drafts[0].result else {
        panic!("{:?}", first.drafts);
    };
    let write = Arc::new(verdict.write.clone().unwrap());
    let message = "chore(team-a): set x's value to 2\n\n- [UPDATE] v1/configmaps/team-a/x\n  change data.value from 1 to 2";
    assert_eq!(write.message, message);
    let input = write.message_input.as_ref().unwrap();
    assert_eq!(
        input.subject_without_fields,
        "chore(team-a): update configmaps/x"
    );

    fixture.server(|it| it.commit("apps/team-a/configmaps/x.yaml", &document("x", "7", "")));
    let second = fixture.run(CycleRequest {
        pending: vec![write],
        ..request(&[&apps], Vec::new())
    });
    let replayed = second.replayed[0].write.as_ref().unwrap();
    assert_eq!(replayed.message, message.replace("from 1", "from 7"));
}
