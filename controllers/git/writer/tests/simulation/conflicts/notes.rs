//! What becomes of the note of an unwritten edit when its field is written again, also in a later process.

use super::run::Run;
use super::step::Step::{Flush, Heal, Kill, Pause, Start};
use super::step::{HIDDEN_ITEM, Recovery, SECRET, Step, changes};
use crate::layout::Layout;
use crate::objects::{APP, WEB};
use crate::simulation::Setup;

const RESTART: [Step; 3] = [Kill { after_push: false }, Start(Recovery::Journal), Flush];

fn with_token() -> Run {
    Run::new(Setup {
        hidden: Some(HIDDEN_ITEM),
        takes_over: true,
        is_on_call: true,
        ..Setup::default()
    })
}

fn take(run: &mut Run, steps: &[Step]) {
    steps.iter().for_each(|step| run.take(step));
}

fn set_token(run: &mut Run, value: &str) {
    let edit = Step::Edit("ann", WEB, changes(&format!("env.TOKEN={value}")));
    take(run, &[edit, Flush]);
}

/// Returns the reasons of the unwritten edits and of the lost ones.
fn reasons(run: &Run) -> (Vec<&'static str>, Vec<&'static str>) {
    let view = run.sim.target_view();
    let unwritten = view.unwritten.entries.iter();
    (
        unwritten.map(|it| it.refusal.code.as_str()).collect(),
        view.lost
            .iter()
            .map(|it| it.refusal.code.as_str())
            .collect(),
    )
}

#[test]
fn only_the_first_value_ends_a_refusal_and_no_restart_brings_it_back() {
    let mut run = with_token();
    set_token(&mut run, "first");
    take(&mut run, &RESTART);
    for value in ["second", "first"] {
        set_token(&mut run, value);
        assert_eq!(
            reasons(&run),
            (vec!["SuppliedByApplier"], vec![]),
            "{value}"
        );
    }

    take(&mut run, &RESTART);
    set_token(&mut run, SECRET);
    assert_eq!(reasons(&run), (vec![], vec![]));
    for _ in 0..2 {
        take(&mut run, &RESTART);
        assert_eq!(reasons(&run), (vec![], vec![]));
    }
    assert_eq!(run.sim.git.tip(), 0, "the mark keeps the secret out of Git");
    assert_eq!(run.finish(), [""; 0]);
}

#[test]
fn a_refused_edit_that_is_reverted_while_no_process_runs_is_lost() {
    let mut run = with_token();
    set_token(&mut run, "mine");
    take(&mut run, &[Kill { after_push: false }, Heal]);
    take(&mut run, &RESTART[1..]);
    assert_eq!(reasons(&run), (vec![], vec!["SuppliedByApplier"]));

    let rows = run.sim.process.log.reader().now().into_values().flatten();
    let lost = run.sim.target_view().lost;
    assert_eq!(rows.filter(|row| row.has_loss(&lost[0])).count(), 1);
}

#[test]
fn a_paused_edit_that_is_taken_back_leaves_the_note_of_a_charts_output() {
    let mut run = Run::new(Setup {
        layout: Layout::Helm,
        ..Setup::default()
    });
    let edit = |text| Step::Edit("ann", APP, changes(text));
    take(
        &mut run,
        &[
            Pause(APP),
            edit("x=two; extra=two"),
            Flush,
            edit("extra"),
            Flush,
        ],
    );

    let unwritten = run.sim.target_view().unwritten;
    let fields = unwritten.entries.iter().flat_map(|entry| &entry.fields);
    assert_eq!(
        Vec::from_iter(fields.map(|name| name.as_str())),
        [".data.x"]
    );
}

#[test]
fn a_note_without_a_record_is_followed_beside_many_later_changes() {
    let mut run = Run::new(Setup {
        hidden: Some(HIDDEN_ITEM),
        ..Setup::default()
    });
    set_token(&mut run, "mine");
    for number in 0..210 {
        run.sim.cluster.edit(APP, "x", Some(number.to_string()));
    }
    run.sim.watch_all();
    take(&mut run, &[Flush, Heal, Flush]);
    assert_eq!(reasons(&run), (vec![], vec!["SuppliedByApplier"]));
}

#[test]
fn a_refused_value_that_a_colleague_commits_is_in_git() {
    let mut run = Run::new(Setup {
        is_on_call: true,
        ..Setup::default()
    });
    let edit = Step::Edit("ann", APP, changes("x=two"));
    take(&mut run, &[Pause(APP), edit, Flush]);
    take(
        &mut run,
        &[
            Step::Push(APP, changes("x=two")),
            Step::Notice,
            Flush,
            Flush,
        ],
    );

    assert_eq!(reasons(&run), (vec![], vec![]));
    let results = run.recorder.rest(&run.sim).results.unwrap();
    let edited = results.iter().filter(|it| it.field == "data.x");
    assert_eq!(
        Vec::from_iter(edited.map(|it| it.result.as_str())),
        ["Committed"]
    );
}
