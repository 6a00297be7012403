//! The steps that a failing seed needs, as `shrink` has printed them, and races that other suites have met.
//! A history stays here after its fault is fixed.

use testkit::tools::expected_failures::ExpectedFailures;

use super::shrink::failures;
use super::step::Step::{
    Apply, ApplyBeforeHelm, ApplyWithoutSync, Edit, Flush, HelmDeploys, Kill, List, Notice, Push,
    PushRemoval, Start,
};
use super::step::{NEW, NOTE, Recovery, Step, changes};
use crate::layout::Layout;
use crate::objects::{APP, WEB};
use crate::simulation::Setup;

pub(super) struct History {
    name: &'static str,
    /// The seed of `Draw::new` that found it, if one did.
    pub(super) seed: Option<u64>,
    layout: Layout,
    steps: Vec<Step>,
}

#[rustfmt::skip]
pub(super) fn histories() -> [History; 5] {
    [
        History { name: "conflict-of-a-chart-outlasts-its-cause", seed: Some(1148), layout: Layout::Helm, steps: vec![
            Edit("ben", APP, changes("text#g=one; text#a=two")),
            Kill { after_push: false }, Push(APP, changes("text#g=two")), Start(Recovery::Journal),
            Edit("ben", APP, changes("text#g=three; extra=three")), Edit("cy", APP, changes("text#g=two; text#a=two")),
            Kill { after_push: true }, Start(Recovery::Snapshot),
            Edit("ann", APP, changes("extra=three; text#a=three")),
        ] },
        History { name: "leftover-is-reported-one-apply-late", seed: Some(1213), layout: Layout::Plain, steps: vec![
            Edit("cy", NEW, changes("x=two")), Flush, PushRemoval(NEW), Apply, Push(WEB, changes("env.B=one")),
        ] },
        // In these three, the apply makes the writer ask for a snapshot. Helm deploys between its list and its plan.
        History { name: "chart-is-released-after-an-edit", seed: None, layout: Layout::Helm, steps: vec![
            Edit("ann", WEB, changes("image=web:fix")), Flush, ApplyWithoutSync,
            Push(WEB, changes("image=web:two")), Notice, Flush,
            ApplyBeforeHelm, Flush, Flush, List, HelmDeploys,
        ] },
        History { name: "chart-is-released-after-two-edits", seed: None, layout: Layout::Helm, steps: vec![
            Edit("ann", WEB, changes("image=web:fix")), Flush, ApplyWithoutSync,
            Edit("ann", WEB, changes("env.C=two")), Flush, ApplyWithoutSync,
            Push(WEB, changes("image=web:two")), Notice, Flush,
            ApplyBeforeHelm, Flush, Flush, List, HelmDeploys,
        ] },
        History { name: "chart-is-released-twice-after-an-edit", seed: None, layout: Layout::Helm, steps: vec![
            Push(NOTE, changes("x=two")), Notice, Flush, Apply,
            Edit("ann", WEB, changes("image=web:fix")), Flush, ApplyWithoutSync,
            Push(WEB, changes("image=web:two")), Notice, Flush, ApplyBeforeHelm,
            Push(WEB, changes("image=web:three")), Notice, Flush,
            ApplyBeforeHelm, Flush, Flush, List, HelmDeploys,
        ] },
    ]
}

impl History {
    fn case(&self) -> String {
        format!("simulation {}", self.name)
    }

    pub(super) fn is_listed(&self, list: &ExpectedFailures) -> bool {
        list.cases("simulation").any(|name| name == self.name)
    }
}

#[test]
fn each_stored_history_keeps_the_rules_unless_it_is_listed() {
    let (list, histories) = (ExpectedFailures::read().unwrap(), histories());
    // The scenarios of `applies` check their entries themselves.
    for name in list
        .cases("simulation")
        .filter(|name| !name.starts_with("applies::"))
    {
        assert!(
            histories.iter().any(|it| it.name == name),
            "no history is called {name}"
        );
    }

    for history in histories {
        let setup = Setup {
            layout: history.layout,
            ..Setup::default()
        };
        let broken = failures(&setup, &history.steps).expect("the steps can be played");
        list.check(&history.case(), broken.first().map(String::as_str))
            .unwrap();
    }
}
