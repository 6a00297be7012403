//! Crosses the rows of the rule with every way of an edit and every kind of folder.

use testkit::oracle;

use super::parallel::{Played, play_all};
use super::run::Run;
use super::step::Step::{
    Apply, Begin, Cycle, Delete, Exclude, Flush, Kill, Notice, Pass, PushRemoval, Start,
};
use super::step::{
    Fault, HIDDEN_ARGUMENT, HIDDEN_ITEM, NEW, NOTE, Recovery, SECRET, Step, changed, changes,
    first_objects,
};
use crate::layout::Layout;
use crate::objects::{APP, WEB};
use crate::simulation::Setup;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Way {
    Window,
    LostRace,
    /// Behind a cycle that takes minutes.
    SlowCycle,
    Outage,
    PushOutage,
    RefusedFolder,
    RefusedCommit,
    UnavailableChart,
    Journal,
    WatchHistory,
    Snapshot,
}

#[rustfmt::skip]
const WAYS: [Way; 11] = [
    Way::Window, Way::LostRace, Way::SlowCycle, Way::Outage, Way::PushOutage, Way::RefusedFolder, Way::RefusedCommit,
    Way::UnavailableChart, Way::Journal, Way::WatchHistory, Way::Snapshot,
];

/// The report that the user gets.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Report {
    Nothing,
    /// Nothing, or that a commit which was never applied is overwritten.
    NoRefusal,
    Overwritten,
    /// That the field was excluded while its edit waited. An edit that is first seen after that is no edit.
    Excluded,
    /// `DocumentChanged` or `GitMayBeAhead`.
    Yielded,
    NotGits,
    /// The same, or nothing.
    NotGitsOrUnchanged,
}

/// The object in Git afterwards, as changes of its first state or `None`, and the report.
type Expected = (Option<&'static str>, Report);

#[derive(Clone)]
struct Row {
    name: &'static str,
    object: &'static str,
    before: Vec<Step>,
    edit: Vec<Step>,
    /// What happens while the edit waits.
    meanwhile: Vec<Step>,
    fresh: Expected,
    /// Whether a fresh edit gets the late result with `spec.keepLive`.
    yields: bool,
    /// `None` if it is the same.
    late: Option<Expected>,
    /// What differs if only a snapshot shows the edit of a document. It writes no field that others have changed since its base.
    unseen: Option<Expected>,
    /// The ways on which this cannot happen.
    not_on: &'static [Way],
    /// A text that the edit adds, for the host to refuse.
    adds: &'static str,
    setup: Setup,
}

fn edit(object: &'static str, text: &str) -> Step {
    Step::Edit("ann", object, changes(text))
}

fn push(object: &'static str, text: &str) -> Step {
    Step::Push(object, changes(text))
}

#[rustfmt::skip]
fn rows() -> Vec<Row> {
    use Report::{Excluded, NoRefusal, NotGits, NotGitsOrUnchanged, Nothing, Overwritten, Yielded};

    let row = |name, object, edited: &str, pushed: &[&str], fresh, late| Row {
        name, object, fresh, late,
        yields: false,
        before: Vec::new(),
        edit: vec![edit(object, edited)],
        meanwhile: pushed.iter().map(|text| push(object, text)).collect(),
        unseen: None, not_on: &[],
        adds: "mine",
        setup: Setup::default(),
    };
    let yielding = |row: Row| Row { yields: true, ..row };
    let hiding = |hidden| Setup { hidden: Some(hidden), ..Setup::default() };
    // A snapshot does not show who removed something, and a removal adds no text for the host to refuse.
    let no_removal = &[Way::Snapshot, Way::RefusedCommit];

    vec![
        row("another field", APP, "x=mine", &["z=theirs"], (Some("x=mine; z=theirs"), Nothing), None),
        row("another item", WEB, "env.A=mine", &["env.B=theirs"], (Some("env.A=mine; env.B=theirs"), Nothing), None),
        Row { meanwhile: vec![Exclude], not_on: &[Way::SlowCycle], ..row("excluded", APP, "x=mine; y=mine", &[], (Some("x=mine"), Excluded), None) },
        Row {
            setup: hiding(HIDDEN_ARGUMENT), not_on: &[Way::RefusedCommit],
            ..row("a list with a secret", WEB, &format!("args=--level=mine --mode=one {}", HIDDEN_ARGUMENT.1), &[], (Some("image=web:one"), NotGits), None)
        },
        Row {
            setup: hiding(HIDDEN_ARGUMENT), not_on: &[Way::RefusedCommit, Way::Snapshot],
            ..row(
                "a list with a secret that a commit changes", WEB, &format!("args=--level=mine --mode=one {}", HIDDEN_ARGUMENT.1),
                &["args=--level=one --mode=theirs"], (Some("args=--level=one --mode=theirs"), NotGits), None,
            )
        },
        Row {
            setup: hiding(HIDDEN_ITEM), before: vec![edit(WEB, "env.TOKEN"), Flush], not_on: &[Way::RefusedCommit, Way::Snapshot],
            ..row("a secret that is added again", WEB, &format!("env.TOKEN={SECRET}"), &[], (Some("image=web:one"), NotGitsOrUnchanged), None)
        },
        row("the tip has new", APP, "x=mine", &["x=mine"], (Some("x=mine"), Nothing), None),
        Row {
            setup: Setup { has_pipeline: true, ..Setup::default() }, not_on: &[Way::RefusedCommit],
            before: vec![push(APP, "x=two"), push(APP, "x=three"), Notice, Flush], edit: vec![Apply],
            ..row("kubectl applies an earlier commit", APP, "", &[], (Some("x=three"), Yielded), None)
        },
        Row {
            // The commits from the break of a folder to its repair count as one.
            not_on: &[Way::RefusedFolder],
            ..row("reverted", APP, "z=mine", &["z=mine", "z=one"], (Some("z=mine"), NoRefusal), Some((Some("z=one"), Yielded)))
        },
        Row { unseen: Some((Some("z=one"), Yielded)), ..row("the tip has old again", APP, "z=mine", &["z=theirs", "z=one"], (Some("z=mine"), NoRefusal), None) },
        Row { before: vec![push(APP, "z=theirs"), Apply], unseen: Some((Some("z=theirs"), Yielded)), ..row("old is newly deployed", APP, "z=mine", &[], (Some("z=mine"), Nothing), None) },
        Row { before: vec![push(APP, "z=theirs"), Apply], adds: "z: one", unseen: Some((Some("z=theirs"), Yielded)), ..row("a rollback", APP, "z=one", &[], (Some("z=one"), Nothing), None) },
        Row { before: vec![push(APP, "z"), Apply], adds: "z: one", not_on: &[Way::Snapshot], ..row("a rollback of a removal", APP, "z=one", &[], (Some("z=one"), Nothing), None) },
        Row {
            // Where a cycle runs before the revert, the tip has the new value.
            before: vec![push(APP, "z=mine"), Notice, Flush], not_on: &[Way::PushOutage, Way::RefusedCommit],
            ..row("a commit that is deployed by hand, and reverted", APP, "z=mine", &["z=one"], (Some("z=mine"), NoRefusal), Some((Some("z=one"), Yielded)))
        },
        Row {
            before: vec![push(APP, "z=theirs"), Apply], edit: vec![edit(APP, "z=hot"), Step::Edit("ben", APP, changes("z=one"))],
            not_on: &[Way::RefusedCommit, Way::Snapshot], ..row("a hotfix and a rollback", APP, "", &[], (Some("z=one"), Nothing), None)
        },
        Row {
            setup: Setup { has_pipeline: true, ..Setup::default() }, before: vec![push(APP, "z=theirs"), Apply], adds: "z: one",
            not_on: &[Way::Snapshot], ..row("a rollback after a pipeline", APP, "z=one", &[], (Some("z=one"), Nothing), None)
        },
        Row {
            // The release is what the first edit tried, and the second must not take it back.
            edit: vec![edit(APP, "z=tried"), Step::Edit("ben", APP, changes("z=one"))], not_on: &[Way::RefusedCommit, Way::RefusedFolder, Way::WatchHistory, Way::Snapshot, Way::Window, Way::LostRace],
            ..row("an edit that is taken back", APP, "", &["z=tried"], (Some("z=tried"), Yielded), None)
        },
        Row {
            edit: vec![edit(APP, "z=mine-first"), Step::Edit("ben", APP, changes("z=mine"))],
            ..row("after our own edit", APP, "", &["x=theirs"], (Some("x=theirs; z=mine"), Nothing), None)
        },
        Row {
            // The base of a snapshot is the applied commit.
            before: vec![push(APP, "z=theirs"), Notice, Flush], not_on: &[Way::Snapshot],
            ..row("a commit before the base", APP, "z=mine", &[], (Some("z=mine"), Overwritten), None)
        },
        Row { unseen: Some((Some("text#g=theirs"), Yielded)), ..row("other lines", APP, "text#a=mine", &["text#g=theirs"], (Some("text#a=mine; text#g=theirs"), Nothing), None) },
        yielding(row("the same line", APP, "text#a=mine", &["text#a=theirs"], (Some("text#a=mine"), Overwritten), Some((Some("text#a=theirs"), Yielded)))),
        yielding(row("the same field", APP, "x=mine; z=mine", &["x=theirs"], (Some("x=mine; z=mine"), Overwritten), Some((Some("x=theirs; z=mine"), Yielded)))),
        yielding(row("the same image", WEB, "image=web:mine", &["image=web:theirs"], (Some("image=web:mine"), Overwritten), Some((Some("image=web:theirs"), Yielded)))),
        yielding(row("the same item", WEB, "env.A=mine", &["env.A=theirs"], (Some("env.A=mine"), Overwritten), Some((Some("env.A=theirs"), Yielded)))),
        yielding(row(
            "a list without keys", WEB, "args=--level=mine --mode=one", &["args=--level=one --mode=theirs"],
            (Some("args=--level=mine --mode=one"), Overwritten), Some((Some("args=--level=one --mode=theirs"), Yielded)),
        )),
        Row { not_on: no_removal, yields: true, ..row("a removal", APP, "z", &["z=theirs"], (Some("z"), Overwritten), Some((Some("z=theirs"), Yielded))) },
        Row { not_on: no_removal, edit: vec![Delete("ann", NOTE)], ..row("a deletion", NOTE, "", &[], (None, Nothing), None) },
        Row {
            not_on: no_removal, edit: vec![Delete("ann", NOTE)], yields: true,
            ..row("a deletion of a changed document", NOTE, "", &["x=theirs"], (None, Overwritten), Some((Some("x=theirs"), Yielded)))
        },
        yielding(row("a creation on both sides", NEW, "x=mine", &["x=theirs"], (Some("x=mine"), Overwritten), Some((Some("x=theirs"), Yielded)))),
        Row { meanwhile: vec![PushRemoval(NOTE)], yields: true, ..row("a removed document", NOTE, "x=mine", &[], (Some("x=mine"), NoRefusal), Some((None, Yielded))) },
    ]
}

#[test]
fn results_differ_only_by_whether_the_edit_is_late() {
    play_table(&WAYS, false);
}

#[test]
fn with_keep_live_a_fresh_edit_yields_too_and_its_report_names_the_commit() {
    play_table(&[Way::Window, Way::LostRace, Way::Outage], true);
}

fn play_table(ways: &[Way], keeps_live: bool) {
    let only = std::env::var("SIMULATION_CASE").unwrap_or_default();
    let (rows, mut cases) = (rows(), Vec::new());
    for row in &rows {
        for (layout, way) in Layout::ALL
            .into_iter()
            .chain([Layout::Settings])
            .flat_map(|layout| ways.iter().map(move |way| (layout, *way)))
        {
            let name = format!("{}/{layout:?}/{way:?}", row.name);
            let is_possible = applies(row, layout, way) && !(keeps_live && row.setup.has_pipeline);
            if is_possible && name.contains(&only) {
                cases.push((name, row, layout, way));
            }
        }
    }

    let (count, failed) = play_all(cases.into_iter(), |(name, row, layout, way)| {
        let run = Run::new(Setup {
            layout,
            keeps_live,
            ..row.setup.clone()
        });
        Played::new(name, run, |run| play(run, row, way))
    });
    assert!(count > 0, "no case is named {only}");
    assert_eq!(
        failed, 0,
        "of {count} cases; repeat one with SIMULATION_CASE"
    );
}

fn applies(row: &Row, layout: Layout, way: Way) -> bool {
    let is_chart_output = layout == Layout::Helm && [APP, WEB].contains(&row.object);
    // The settings take only edits that a watch has seen, and hold no hidden value.
    let fits_settings = [APP, WEB].contains(&row.object)
        && !row.setup.has_pipeline
        && row.setup.hidden.is_none()
        && way != Way::Snapshot;
    !row.not_on.contains(&way)
        && (layout != Layout::Settings || fits_settings)
        && (way != Way::UnavailableChart || is_chart_output)
        && !(row.setup.has_pipeline && layout == Layout::Helm)
        // A snapshot cannot tell this from a release whose upgrade is still to come, and reports it.
        && (row.name, layout, way) != ("a rollback", Layout::Helm, Way::Snapshot)
}

/// Returns the steps before the edit, those that make it wait, and those after the commits of others.
#[rustfmt::skip]
fn script(way: Way, adds: &'static str) -> [Vec<Step>; 3] {
    let kill = Kill { after_push: false };
    // An edit is set aside only if the host accepts another. Otherwise this is an outage.
    let accepted = Step::Edit("cy", "marker", changes("x=one"));
    match way {
        Way::Window => [vec![], vec![], vec![Notice]],
        Way::LostRace => [vec![], vec![], vec![Pass(6_000), Cycle]],
        Way::SlowCycle => [vec![Notice], vec![Pass(130_000)], vec![]],
        Way::Outage => [vec![Begin(Fault::Outage)], vec![Notice, Flush, Flush, Flush], vec![]],
        Way::PushOutage => [vec![Begin(Fault::PushOutage)], vec![Flush], vec![]],
        Way::RefusedFolder => [vec![Begin(Fault::RefusedFolder), Notice, Flush], vec![Flush], vec![]],
        Way::RefusedCommit => [vec![Begin(Fault::RefusedCommit(adds))], vec![accepted, Flush, Flush], vec![]],
        Way::UnavailableChart => [vec![Begin(Fault::UnavailableChart)], vec![Flush], vec![]],
        Way::Journal => [vec![], vec![kill], vec![Start(Recovery::Journal)]],
        Way::WatchHistory => [vec![kill], vec![], vec![Start(Recovery::History)]],
        Way::Snapshot => [vec![kill], vec![], vec![Start(Recovery::Snapshot)]],
    }
}

/// Returns how the result differs from the row, and what the oracle finds.
fn play(run: &mut Run, row: &Row, way: Way) -> Vec<String> {
    let [begin, wait, end] = script(way, row.adds);
    row.before
        .iter()
        .chain(&begin)
        .for_each(|step| run.take(step));
    let earlier_reports = run.recorder.record.reports.len();
    for step in [&row.edit, &wait, &row.meanwhile, &end]
        .into_iter()
        .flatten()
    {
        run.take(step);
    }
    run.drain();

    let is_late = !matches!(way, Way::Window | Way::LostRace);
    let yields = row.yields && run.sim.setup.keeps_live;
    let is_unseen = way == Way::Snapshot && run.sim.setup.layout != Layout::Helm;
    let (git, report) = (row.unseen.filter(|_| is_unseen))
        .or(row.late.filter(|_| is_late || yields))
        .unwrap_or(row.fresh);
    let first = first_objects().remove(row.object).unwrap_or_default();
    let expected = git.map(|text| changed(first, &changes(text)));
    let found = run.sim.git.objects(run.sim.git.tip()).remove(row.object);

    let mut failures = Vec::from_iter((found != expected).then(|| format!("Git has {found:?}")));
    failures.extend(check_report(run, report, way, earlier_reports));
    failures.extend(check_named_commit(run).filter(|_| yields));
    failures.extend(oracle::check(&run.recorder.record));
    failures
}

/// The colleague's commit is the last one of others.
fn check_named_commit(run: &Run) -> Option<String> {
    let record = &run.recorder.record;
    let theirs = record.commits.iter().rfind(|commit| !commit.is_ours)?;
    let name = format!("commit {:.7}", theirs.id);
    let is_named = record
        .reports
        .iter()
        .any(|report| report.text.contains(&name));
    (!is_named).then(|| format!("no report names {name}"))
}

fn check_report(run: &Run, expected: Report, way: Way, earlier_reports: usize) -> Option<String> {
    let record = &run.recorder.record;
    // What a snapshot finds is no change with a report of its own, so the target's status has it.
    let reasons: Vec<String> = match way {
        Way::Snapshot => run
            .sim
            .target_view()
            .unwritten
            .entries
            .iter()
            .map(|entry| entry.refusal.code.to_string())
            .collect(),
        _ => record.reports[earlier_reports..]
            .iter()
            .map(|report| report.reason.clone())
            .collect(),
    };
    let is_refused = |accepted: &[&str]| {
        !reasons.is_empty()
            && reasons
                .iter()
                .all(|reason| accepted.contains(&reason.as_str()))
    };
    let has_event = !record.overwritten.is_empty();

    let fits = match expected {
        Report::Nothing => reasons.is_empty() && !has_event,
        Report::NoRefusal => reasons.is_empty(),
        Report::Overwritten => reasons.is_empty() && has_event,
        Report::Excluded if matches!(way, Way::WatchHistory | Way::Snapshot) => {
            reasons.is_empty() && !has_event
        }
        Report::Excluded => is_refused(&["Excluded"]) && !has_event,
        // An object that outlives its document is also a leftover, and one with a reverted value is only outdated.
        Report::Yielded if way == Way::Snapshot => {
            let is_outdated = reasons.is_empty() && run.sim.target_view().uncompared.is_some();
            (is_outdated || is_refused(&["DocumentChanged", "GitMayBeAhead", "Leftover"]))
                && !has_event
        }
        Report::Yielded => is_refused(&["DocumentChanged", "GitMayBeAhead"]) && !has_event,
        Report::NotGitsOrUnchanged if reasons.is_empty() => true,
        Report::NotGits | Report::NotGitsOrUnchanged => {
            is_refused(&["SuppliedByApplier", "HelmValues"])
        }
    };
    (!fits).then(|| {
        format!(
            "expected {expected:?}, found {reasons:?} and the overwritten commits {:?}",
            record.overwritten
        )
    })
}
