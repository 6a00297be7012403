//! Single histories that neither the table nor a seed plays.

use std::collections::BTreeMap;

use model::{Leftover, ResourceId};
use writer::BranchMessage;
use writer::message::RecordRequest;

use super::run::Run;
use super::step::Step::{Apply, Begin, Flush, Kill, Notice, Push, Start};
use super::step::{Fault, HIDDEN_ITEM, NEW, NOTE, Recovery, SECRET, Step, changes};
use crate::journal::Disk;
use crate::layout::Layout;
use crate::objects::{APP, WEB};
use crate::simulation::Setup;
use crate::target;

fn edit(user: &'static str, object: &'static str, text: &str) -> Step {
    Step::Edit(user, object, changes(text))
}

fn play(setup: Setup, steps: &[Step]) -> Run {
    let mut run = Run::new(setup);
    for step in steps {
        run.take(step);
    }
    run
}

/// The writer of 2182abf4, which encodes as that of ba733c36 does, left this file after these steps. Never edit it.
#[test]
fn an_earlier_journal_with_held_waiting_and_deferred_edits_is_published_whole() {
    #[rustfmt::skip]
    let steps = [
        Begin(Fault::RefusedCommit("held")), edit("ann", NOTE, "x=held"), edit("cy", "marker", "x=one"), Flush, Flush,
        Begin(Fault::UnavailableChart), edit("ben", APP, "x=waiting; text#a=waiting"), Flush,
        Push(APP, changes("text#g=theirs")),
        Begin(Fault::RefusedFolder), Notice, Flush, edit("cy", NEW, "x=deferred"), edit("cy", WEB, "env.A=deferred"), Flush,
        Kill { after_push: false },
    ];
    let setup = Setup {
        layout: Layout::Helm,
        ..Setup::default()
    };
    let mut run = play(setup, &steps);

    run.sim.disk = Disk::with_file(include_bytes!("waiting-edits.journal"));
    run.take(&Start(Recovery::Journal));
    assert_eq!(run.sim.process.outcomes.open.len(), 4);
    run.drain();

    let commits = &run.recorder.record.commits;
    let author_of = |object: &str, value: &str| {
        let commit = commits.iter().find(|commit| {
            let mut changes = commit.changes.iter();
            changes.any(|(key, new)| key.object == object && new.as_deref() == Some(value))
        });
        commit.map(|commit| commit.author.as_str())
    };
    let written = [
        (NOTE, "held"),
        (APP, "waiting"),
        (NEW, "deferred"),
        (WEB, "deferred"),
    ];
    let authors = written.map(|(object, value)| author_of(object, value));
    assert_eq!(authors, ["ann", "ben", "cy", "cy"].map(Some));

    let text = &run.sim.git.objects(run.sim.git.tip())[APP]["text"];
    assert!(
        text.contains("a=waiting") && text.contains("g=theirs"),
        "{text}"
    );
}

/// A writer that encodes as that of f52f06ea does left these files after these steps. Never edit them.
#[test]
fn earlier_old_values_and_pause_marks_keep_their_effect() {
    #[rustfmt::skip]
    let steps = [
        Step::Pause(WEB), edit("ann", WEB, "args=--level=temporary --mode=one"), Step::Resume(WEB), Flush,
        Begin(Fault::Outage), edit("ben", APP, "x=mine; text#a=mine"), Flush,
        Push(APP, changes("x=theirs; text#g=theirs")),
        Kill { after_push: false },
    ];
    let mut run = play(Setup::default(), &steps);

    run.sim.disk = Disk::with_file(include_bytes!("old-values.journal"));
    let marks: Vec<BTreeMap<String, String>> =
        serde_json::from_str(include_str!("pause-marks.json")).unwrap();
    let mark = |stored: &BTreeMap<String, String>| {
        assert_eq!(stored["manager"], model::pause::FIELD_MANAGER);
        Leftover::from_pause(
            &ResourceId::parse(&stored["object"]).unwrap(),
            stored["field"].clone(),
        )
    };
    run.sim.status.refused_fields = marks.iter().map(mark).collect();

    for step in [
        Step::End(Fault::Outage),
        Start(Recovery::Journal),
        Flush,
        edit("cy", WEB, "args=--level=temporary --mode=two"),
        Flush,
    ] {
        run.take(&step);
    }

    let objects = run.sim.git.objects(run.sim.git.tip());
    let (x, text) = (&objects[APP]["x"], &objects[APP]["text"]);
    assert!(
        x == "theirs" && text.contains("a=mine") && text.contains("g=theirs"),
        "{x} {text}"
    );
    assert!(!objects[WEB]["args"].contains("temporary"), "{objects:?}");
}

#[test]
fn a_hidden_item_that_is_removed_and_added_after_a_restart_stays_out_of_git() {
    let setup = Setup {
        hidden: Some(HIDDEN_ITEM),
        ..Setup::default()
    };
    let mut run = Run::new(setup);
    // The applier's build is unknown, so only the mark shows where the item came from.
    run.sim.sharing.builds.clear();
    run.sim.configure();

    #[rustfmt::skip]
    let steps = [
        edit("ann", WEB, "env.TOKEN"), Flush, Kill { after_push: false }, Start(Recovery::Journal), Flush,
        edit("ann", WEB, &format!("env.TOKEN={SECRET}")), Flush, Kill { after_push: false }, Start(Recovery::Journal), Flush,
    ];
    for step in &steps {
        run.take(step);
    }
    assert_eq!(run.sim.git.tip(), 0, "{}", run.recorder.record);
    assert_eq!(run.sim.shared_view().refused_fields.len(), 1);

    // An edit that removes the item makes the applier write it again.
    for step in [edit("ann", WEB, "env.TOKEN"), Flush, Apply, Flush] {
        run.take(&step);
    }
    assert_eq!(run.sim.shared_view().refused_fields, []);
    assert_eq!(run.sim.git.tip(), 0);
}

#[test]
fn a_removal_that_is_refused_for_its_author_is_refused_again_after_a_kill() {
    let setup = Setup {
        has_pipeline: true,
        ..Setup::default()
    };
    let removal = edit("system:serviceaccount:tools:tuner", APP, "z");
    let mut run = play(setup, &[removal, Flush, Kill { after_push: false }]);

    run.take(&Start(Recovery::Journal));
    run.take(&Flush);
    let reports = run.recorder.record.reports.iter();
    let reasons = Vec::from_iter(reports.map(|report| report.reason.as_str()));
    assert_eq!(reasons, ["UnknownEditor", "UnknownEditor"]);
    assert_eq!(run.sim.git.tip(), 0);
}

#[test]
fn a_refused_field_that_is_excluded_afterwards_is_not_sent_again() {
    let ban = Fault::RefusedCommit("token");
    #[rustfmt::skip]
    let steps = [
        Begin(ban), edit("ann", APP, "y=token"), edit("ann", APP, "x=mine"), edit("cy", "marker", "x=one"), Flush, Flush,
        // The end of the fault requests a retry, which meets the same rule.
        Step::Exclude, Step::End(ban), Begin(ban), Flush, Flush,
    ];
    let run = play(Setup::default(), &steps);

    let data = &run.sim.git.objects(run.sim.git.tip())[APP];
    assert_eq!([&data["x"], &data["y"]], ["mine", "one"]);
}

#[test]
fn a_late_edit_that_takes_back_a_removal_yields_to_the_commit_of_that_removal() {
    #[rustfmt::skip]
    let steps = [
        Begin(Fault::Outage), edit("ann", APP, "z"), edit("ben", APP, "z=one"), Notice, Flush, Flush, Flush,
        Push(APP, changes("z")),
    ];
    let mut run = play(Setup::default(), &steps);

    assert_eq!(run.finish(), [""; 0]);
    assert!(!run.sim.git.objects(run.sim.git.tip())[APP].contains_key("z"));
}

#[test]
fn a_hidden_value_that_is_put_back_after_a_pause_stays_out_of_git() {
    let restart = [Kill { after_push: false }, Start(Recovery::History), Flush];
    for between in [&[][..], &restart] {
        let mut run = Run::new(Setup {
            hidden: Some(HIDDEN_ITEM),
            ..Setup::default()
        });
        run.sim.sharing.builds.clear();
        run.sim.configure();

        #[rustfmt::skip]
        let pause = [
            Step::Pause(WEB), edit("ann", WEB, "env.TOKEN=temporary; env.A=temporary"), Step::Resume(WEB), Flush, Step::Pass(80_000), Flush,
        ];
        #[rustfmt::skip]
        let afterwards = [
            edit("ann", WEB, &format!("env.TOKEN={SECRET}")), Flush, Flush, Kill { after_push: false }, Start(Recovery::Snapshot), Flush,
        ];
        for step in pause.iter().chain(between).chain(&afterwards) {
            run.take(step);
        }
        assert_eq!(run.sim.git.tip(), 0);

        run.take(&edit("ann", WEB, "env.A=lasting"));
        run.take(&Flush);
        let data = &run.sim.git.objects(run.sim.git.tip())[WEB];
        assert!(
            data["env.A"] == "lasting" && !data.contains_key("env.TOKEN"),
            "{data:?}"
        );
    }
}

#[test]
fn pushed_edits_are_not_committed_again_after_the_journal_is_lost() {
    for layout in [Layout::Plain, Layout::Helm] {
        #[rustfmt::skip]
        let steps = [
            Begin(Fault::PushOutage), edit("ann", APP, "x=two"), Flush, edit("ben", APP, "x=three"), Flush, Flush,
            Step::End(Fault::PushOutage), Kill { after_push: true },
        ];
        let mut run = play(
            Setup {
                layout,
                ..Setup::default()
            },
            &steps,
        );
        assert_eq!(run.sim.git.tip(), 2);

        run.take(&Start(Recovery::History));
        run.drain();
        assert_eq!(run.sim.git.tip(), 2);
    }
}

#[test]
fn a_value_that_is_written_after_a_wait_is_not_reported_with_a_refused_field() {
    let setup = Setup {
        layout: Layout::Helm,
        ..Setup::default()
    };
    #[rustfmt::skip]
    let steps = [Begin(Fault::UnavailableChart), edit("ann", WEB, "image=web:two; workingDir=/srv"), Flush];
    let mut run = play(setup, &steps);
    run.drain();

    assert_eq!(
        run.sim.git.objects(run.sim.git.tip())[WEB]["image"],
        "web:two"
    );
    let unwritten = run.sim.target_view().unwritten;
    let fields = Vec::from_iter(unwritten.entries.iter().flat_map(|entry| &entry.fields));
    assert!(
        matches!(fields[..], [field] if field.as_str().ends_with("workingDir")),
        "{fields:?}"
    );
}

/// Commits an edit, and has the applier skip a colleague's later commit of the same field. Also returns that commit.
fn skip_a_release(setup: Setup, object: &'static str, field: &str) -> (Run, usize) {
    let mut run = play(
        setup,
        &[
            edit("ann", object, &format!("{field}=hotfix")),
            Flush,
            Push(object, changes(&format!("{field}=release"))),
            Notice,
            Flush,
        ],
    );
    let release = run.sim.git.tip();
    run.sim.apply_without_effect(release);
    run.sim.observe_now();
    run.drain();
    (run, release)
}

#[test]
fn a_commit_that_the_applier_skips_outlasts_the_retry_of_another_field() {
    let setup = Setup {
        hidden: Some(HIDDEN_ITEM),
        ..Setup::default()
    };
    let (mut run, release) = skip_a_release(setup, WEB, "env.A");
    for step in [
        edit("ben", WEB, "env.TOKEN=refused"),
        Flush,
        Push(APP, changes("x=unrelated")),
    ] {
        run.take(&step);
    }
    run.drain();
    assert_eq!(run.sim.git.tip(), release + 1);
    let marks = run.sim.shared_view().refused_fields;
    assert!(
        marks
            .iter()
            .any(|mark| mark.field.as_str().contains("TOKEN"))
    );
}

#[test]
fn a_commit_that_the_applier_skips_outlasts_a_password_that_was_withheld_beside_the_field() {
    let mut run = Run::new(Setup::default());
    run.sim.capture.withholds_passwords = true;
    run.sim.configure();
    run.sim.list();
    #[rustfmt::skip]
    let steps = [
        Flush, edit("ann", WEB, "image=hotfix; env.SMTP_PASSWORD=q7Lm2-example-Vx9"), Flush,
        Push(WEB, changes("image=release")), Notice, Flush,
    ];
    for step in &steps {
        run.take(step);
    }
    let release = run.sim.git.tip();
    run.sim.apply_without_effect(release);
    run.sim.observe_now();
    for step in [
        Flush,
        Push(APP, changes("x=unrelated")),
        Notice,
        Flush,
        Step::Pass(80_000),
        Flush,
    ] {
        run.take(&step);
    }

    assert_eq!(
        run.sim.git.objects(run.sim.git.tip())[WEB]["image"],
        "release"
    );
    let unwritten = run.sim.target_view().unwritten;
    let reasons = Vec::from_iter(
        unwritten
            .entries
            .iter()
            .map(|entry| entry.refusal.code.as_str()),
    );
    assert_eq!(reasons, ["PasswordWithheld", "GitMayBeAhead"]);
}

#[test]
fn no_snapshot_or_later_edit_writes_the_host_of_a_withheld_password() {
    let mut run = Run::new(Setup::default());
    run.sim.capture.withholds_passwords = true;
    run.sim.configure();
    run.sim.list();
    #[rustfmt::skip]
    let steps = [
        Flush, edit("ann", WEB, "env.A=standby; env.DB_PASSWORD=q7Lm2-example-Vx9"), Flush,
        Push(APP, changes("x=unrelated")), Notice, Flush, Step::Pass(80_000), Flush,
        Kill { after_push: false }, Start(Recovery::History), Flush,
        edit("ben", WEB, "env.B=later"), Flush,
    ];
    for step in &steps {
        run.take(step);
    }

    let web = &run.sim.git.objects(run.sim.git.tip())[WEB];
    assert_eq!(web["env.B"], "later");
    assert_ne!(web["env.A"], "standby");
}

#[test]
fn a_commit_that_the_applier_skips_outlasts_a_restart() {
    let (mut run, release) = skip_a_release(Setup::default(), APP, "x");
    for recovery in [Recovery::Journal, Recovery::History] {
        run.take(&Kill { after_push: false });
        run.take(&Start(recovery));
        run.drain();
        assert_eq!(run.sim.git.tip(), release);

        let view = run.sim.process.state.view();
        let reports = view.targets[&target::key()].unwritten.entries.iter();
        let reports = Vec::from_iter(reports.map(|entry| {
            (
                entry.refusal.code.as_str(),
                Vec::from_iter(entry.fields.iter().map(model::FieldName::as_str)).join(" "),
            )
        }));
        assert_eq!(reports, [("GitMayBeAhead", ".data.x".to_owned())]);
    }

    run.take(&Step::Exclude);
    run.drain();
    assert_eq!(run.sim.git.tip(), release);

    // Nor does a resync decide the conflict.
    run.sim.send(BranchMessage::Record(
        target::key(),
        RecordRequest::WriteSnapshots,
    ));
    run.sim.list_with_history(true);
    run.drain();
    assert_eq!(run.sim.git.tip(), release);
}

#[test]
fn an_edit_that_only_a_snapshot_has_seen_outlasts_a_kill_before_its_push() {
    #[rustfmt::skip]
    let steps = [
        Kill { after_push: false }, edit("ann", APP, "x=unseen"), Begin(Fault::PushOutage), Start(Recovery::Snapshot), Flush,
        Kill { after_push: false },
    ];
    let mut run = play(Setup::default(), &steps);
    run.drain();
    assert_eq!(run.sim.git.objects(run.sim.git.tip())[APP]["x"], "unseen");
}
