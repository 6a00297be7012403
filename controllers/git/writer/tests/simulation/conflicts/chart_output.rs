//! The status of a chart's output between a commit and its upgrade.

use status_store::UncomparedCause::{self, NotApplied, NotRendered, RenderFails};

use super::run::Run;
use super::step::Step::{
    ApplyBeforeHelm, ApplyWithoutSync, Begin, Edit, End, Flush, HelmDeploys, Notice, Pass, Push,
};
use super::step::{Fault, NOTE, Step, changes};
use crate::chart::INVALID;
use crate::layout::Layout;
use crate::objects::{APP, WEB};
use crate::simulation::Setup;

/// Returns a run in which an edit is committed and deployed, and its editor still manages the field.
fn with_fix(fix: &str) -> Run {
    let mut run = Run::new(Setup {
        layout: Layout::Helm,
        ..Setup::default()
    });
    let edit = Edit("ann", WEB, changes(fix));
    let status = after(&mut run, &[edit, Flush, ApplyWithoutSync]);
    assert_eq!(status, (vec![], None));
    run
}

/// Returns the reasons of the reports, and why an object is not compared.
fn after(run: &mut Run, steps: &[Step]) -> (Vec<&'static str>, Option<UncomparedCause>) {
    for step in steps.iter().chain([&Flush, &Flush]) {
        run.take(step);
    }
    let view = run.sim.target_view();
    let reports = view.unwritten.entries.iter();
    (
        reports.map(|it| it.refusal.code.as_str()).collect(),
        view.uncompared.map(|it| it.cause),
    )
}

#[test]
fn a_newer_value_is_not_applied_until_helm_has_deployed_it() {
    let mut run = with_fix("image=web:fix");
    let release = [Push(WEB, changes("image=web:two")), Notice];
    assert_eq!(after(&mut run, &release), (vec![], Some(NotApplied)));
    assert_eq!(
        after(&mut run, &[ApplyBeforeHelm]),
        (vec![], Some(NotApplied))
    );
    assert_eq!(after(&mut run, &[HelmDeploys]), (vec![], None));
}

#[test]
fn output_is_uncompared_while_its_chart_is_unavailable() {
    let mut run = with_fix("image=web:fix");
    let outage = [
        Begin(Fault::UnavailableChart),
        Push(NOTE, changes("x=two")),
        Notice,
        Flush,
        ApplyBeforeHelm,
    ];
    assert_eq!(after(&mut run, &outage), (vec![], Some(NotRendered)));
    let repair = [End(Fault::UnavailableChart), Pass(60_000)];
    assert_eq!(after(&mut run, &repair), (vec![], None));
}

#[test]
fn output_is_uncompared_until_a_commit_repairs_its_chart() {
    let mut run = with_fix("image=web:fix");
    let mut push = |value: &str| {
        let steps = [
            Push(APP, changes(&format!("x={value}"))),
            Notice,
            Flush,
            ApplyBeforeHelm,
        ];
        after(&mut run, &steps)
    };
    assert_eq!(push(INVALID), (vec![], Some(RenderFails)));
    assert_eq!(push("one"), (vec![], None));
}

#[test]
fn a_variable_that_an_upgrade_leaves_is_reported_without_an_event_and_not_written_back() {
    let mut run = with_fix("env.C=two");
    let revert = [Push(WEB, changes("env.C")), Notice, Flush, ApplyBeforeHelm];
    assert_eq!(after(&mut run, &revert), (vec![], Some(NotApplied)));

    let tip = run.sim.git.tip();
    run.sim.api.helm.upgrade(&run.sim.deployed_by(tip));
    assert_eq!(after(&mut run, &[Pass(60_000)]), (vec!["Leftover"], None));

    let outage = [
        Begin(Fault::UnavailableChart),
        Push(NOTE, changes("x=two")),
        Notice,
    ];
    assert_eq!(after(&mut run, &outage).0, ["Leftover"]);
    after(&mut run, &[End(Fault::UnavailableChart)]);

    let tip = run.sim.git.tip();
    run.sim.list_with_history(false);
    let (reports, _) = after(&mut run, &[]);
    assert_eq!((reports.len(), run.sim.git.tip()), (1, tip));
}
