//! The commit of a save: its message, and when it is empty.

use model::{Author, Uid};
use writer::commit_message::{MessageTemplates, Sources};
use writer::save::{AcceptedSave, Save, SaveResult, SaveWindow, SaveWrite};
use writer::state::PendingWrite;

use super::*;

const MESSAGE: &str = " {{.Author}} # not a comment";

fn save(target: &TargetConfig, commit_empty: bool) -> SaveWrite {
    let save = Save {
        uid: Uid::new("s").unwrap(),
        target: target.key.clone(),
        author: Author::Operator,
        message: Some(MESSAGE.to_owned()),
        window: SaveWindow {
            next: false,
            attach_timeout: 0,
            idle_timeout: None,
            max_duration: 0,
        },
        commit_empty,
        retries_failed_release: false,
        resume_only: false,
    };
    SaveWrite {
        write: WriteId(1),
        accepted: AcceptedSave {
            number: DeliveryNumber(9),
            arrived: 0,
            save: Arc::new(save),
        },
        had_window: true,
        saw_other_author: false,
        is_cut_short: false,
        failure: None,
    }
}

/// Saves `x = 2` on a trusted base, and returns the result and the write.
fn run(
    fixture: &mut Fixture,
    target: &Arc<TargetConfig>,
    commit_empty: bool,
) -> (SaveResult, Option<PendingWrite>) {
    let mut save = save(target, commit_empty);
    let outcome = fixture.run(CycleRequest {
        trusted: true,
        saves: vec![save.clone()],
        ..request(&[target], vec![draft(1, target, upsert("x", "2"))])
    });
    assert_eq!(outcome.cycle_error, None);
    save.note_refusals(&outcome);
    let write = match &outcome.drafts[0].result {
        DraftResult::Classified(verdict) => verdict.write.clone(),
        DraftResult::FolderRefused(_) | DraftResult::Suspended => None,
    };
    let pushed = outcome.published.map(|published| published.tip);
    assert_eq!(pushed, write.as_ref().map(|write| write.commit.clone()));
    (save.outcome(write.as_ref()).result, write)
}

#[test]
fn a_save_that_a_racing_push_made_redundant_is_empty_or_no_commit() {
    for commit_empty in [false, true] {
        let mut fixture = Fixture::with_document();
        let same = document("x", "2", "# note").leak();
        fixture.server(|server| server.next = Push::Loses("apps/team-a/configmaps/x.yaml", same));
        let (result, write) = run(&mut fixture, &target("apps"), commit_empty);
        assert_eq!(result, SaveResult::AlreadyPresent);
        let message = write.map(|write| write.message);
        assert_eq!(message.as_deref(), commit_empty.then_some(MESSAGE));
    }
}

#[test]
fn a_save_that_matches_only_the_cached_tip_is_committed() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    run(&mut fixture, &apps, true);
    let reverted = document("x", "1", "# note");
    fixture.server(|server| server.commit("apps/team-a/configmaps/x.yaml", &reverted));
    assert_eq!(run(&mut fixture, &apps, true).0, SaveResult::Committed);
}

#[test]
fn a_refused_save_fails_and_makes_no_empty_commit() {
    let mut fixture = Fixture::with_document();
    fixture.server(|server| server.commit("apps/values.yaml", "replicas: 1\n"));
    let (result, write) = run(&mut fixture, &target("apps"), true);
    assert!(
        matches!(&result, SaveResult::Failed(cause) if cause.contains("values.yaml")),
        "{result:?}"
    );
    assert_eq!(write, None);
}

#[test]
fn the_request_template_frames_the_message_and_never_drops_it() {
    let framed = format!("Save: {MESSAGE} (1)");
    for (template, message, fell_back) in [
        ("Save: {{.RequestMessage}} ({{.Count}})", &*framed, false),
        ("Save {{.Count}}", MESSAGE, true),
    ] {
        let sources = Sources {
            request: Some(template.to_owned()),
            ..Sources::default()
        };
        let apps = Arc::new(TargetConfig {
            wording: MessageTemplates::try_from(sources).unwrap(),
            ..TargetConfig::clone(&target("apps"))
        });
        let write = run(&mut Fixture::with_document(), &apps, false).1.unwrap();
        assert_eq!(
            (&*write.message, write.message_fell_back),
            (message, fell_back)
        );
    }
}
