//! Stories about one ConfigMap that break each rule, and their neighbours that do not.

use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::record::{
    Action, Commit, Fields, Key, Receipt, Record, Report, Role, Timing, changes, fields,
};

/// Plays steps of the form `VERB KEY=VALUE...`. A key without a value is removed, and `gone` removes the object.
///
/// Ann makes the edits, and `late`, `fresh` and `ends` describe her last one; `both end` settles all.
/// A report is `report REASON KEY`.
fn play(story: &str) -> Record {
    let first = fields(
        &json!({"metadata": {"name": "web"}, "data": {"x": "old", "y": "old", "text": "a=a\nb=b\n"}}),
    );
    let (mut live, mut git) = (first.clone(), first.clone());
    let mut record = Record {
        secrets: vec!["hunter2".to_owned()],
        ..Record::default()
    };

    for (second, step) in (0..).zip(["push"].into_iter().chain(story.split(", "))) {
        let at = Timestamp::from_second(second * 10).unwrap();
        let (verb, words) = step.split_once(' ').unwrap_or((step, ""));
        let (tip, actions) = (record.commits.len().saturating_sub(1), record.actions.len());
        match verb {
            "keep-live" => record.keeps_live = true,
            "heal" => live.clone_from(&first),
            "apply" => live.clone_from(&git),
            "rollback" => record.held.extend([("web".to_owned(), at)]),
            "event" => record.overwritten.extend(words.parse::<usize>()),
            "exclude" => record.excluded.extend([(key(words), tip)]),
            "supply" => record.supplied.extend([key(words)]),
            "late" => record.actions[actions - 1].timing = Timing::LateAfter(tip),
            "fresh" => record.actions[actions - 1].timing = Timing::Fresh,
            "ends" => {
                record.actions[actions - 1].receipt = Some(Receipt {
                    earliest: tip,
                    tip,
                    actions,
                });
            }
            "both" => {
                for action in &mut record.actions {
                    action.receipt = Some(Receipt {
                        earliest: tip,
                        tip,
                        actions,
                    });
                }
            }
            "push" | "commit" | "reformat" | "ben" | "snapshot" | "blab" => {
                change(&mut git, &first, words);
                record.add_commit(commit(verb, at, &git));
            }
            "report" | "refuse" | "gap" => {
                let (reason, field) = words.split_once(' ').unwrap_or(("HistoryUnavailable", ""));
                record.reports.push(Report {
                    reason: reason.to_owned(),
                    object: "web".to_owned(),
                    fields: vec![format!(".data.{field}")],
                    period: (verb == "gap").then(|| [at - SignedDuration::from_secs(10), at]),
                    first_seen: at,
                    until: at,
                    is_current: verb == "refuse",
                    ..Report::default()
                });
            }
            _ => {
                let role = match verb {
                    "edit" => Role::Editor,
                    "unknown" => Role::Unknown,
                    "controller" => Role::Other,
                    _ => panic!("no such step: {step}"),
                };
                let before = live.clone();
                change(&mut live, &first, words);
                record.actions.push(Action {
                    at,
                    tip,
                    base: tip,
                    oldest_base: tip,
                    role,
                    author: if role == Role::Editor { "ann" } else { "ben" }.to_owned(),
                    writes: changes(&before, &live),
                    before,
                    ..Action::default()
                });
            }
        }
    }
    record
}

fn key(name: &str) -> Key {
    Key::new("web", &format!("data.{name}"))
}

fn change(object: &mut Fields, first: &Fields, words: &str) {
    if object.is_empty() {
        object.clone_from(first);
    }
    for word in words.split_whitespace() {
        match word.split_once('=') {
            Some((name, value)) => object.extend([(key(name), value.to_owned())]),
            None if word == "gone" => object.clear(),
            None => drop(object.remove(&key(word))),
        }
    }
}

fn commit(verb: &str, seen: Timestamp, fields: &Fields) -> Commit {
    let comment = if verb == "reformat" { "##\n" } else { "#\n" };
    let lines = fields
        .iter()
        .map(|(key, value)| format!("{}: {value}\n", key.field));
    let file = (
        "web.yaml".to_owned(),
        comment.to_owned() + &lines.collect::<String>(),
    );
    Commit {
        author: match verb {
            "push" | "ben" | "snapshot" => verb,
            _ => "ann",
        }
        .to_owned(),
        message: if verb == "blab" { "Set hunter2" } else { "" }.to_owned(),
        is_ours: verb != "push",
        seen,
        files: (!fields.is_empty()).then_some(file).into_iter().collect(),
        fields: fields.clone(),
        ..Commit::default()
    }
}

fn check(rule: fn(&Record) -> Vec<String>, passing: &[&str], failing: &[&str]) {
    for story in passing {
        assert_eq!(rule(&play(story)), [""; 0], "{story}");
    }
    for story in failing {
        assert_eq!(rule(&play(story)).len(), 1, "{story}");
    }
}

#[test]
fn a_changed_line_needs_an_edit() {
    let passing = [
        "edit x=1, heal, edit y, commit x=1 y",
        "edit gone, heal, commit gone",
        "push gone, edit x=1, commit x=1",
        "push text#a=1 text#b=2, edit text#a=3, commit text#a=3 text#b=b",
    ];
    let failing = [
        "controller y=1, edit x=2, commit x=2 y=1",
        "unknown x=1, commit x=1",
        "commit x, edit x",
        "edit x, commit gone",
        "push gone, commit",
        "edit x=1, commit x=1, heal, commit x=old",
        "edit x=1, commit x=1, push x=old, commit x=1",
        "edit x=1, edit x=2, commit x=2, commit x=1",
        "edit text#a=1, commit text#a=1, heal, edit text#b=2, commit text#a=a text#b=2",
    ];
    check(super::traced, &passing, &failing);
    check(super::tidy, &passing, &["edit x=1, reformat x=1"]);
}

#[test]
fn an_edit_needs_an_outcome() {
    let passing = [
        "edit x=1, edit x=2, commit x=2",
        "edit x=1, edit gone, commit gone",
        "edit gone, heal, edit x=1, commit x=1",
        "edit x=1, push x=2",
        "edit x=1, gap",
        "edit x=1, exclude x, ends",
        "push x=2, edit x=1, edit x=old, both end",
    ];
    let failing = [
        "edit x=1, heal",
        "push x=1, edit x=2",
        "edit gone, push x=1",
        "edit z=1, edit z, commit z=1",
        "edit x=1, push y=1, report DocumentChanged y",
        "report DocumentChanged x, edit x=1",
        "edit x=1, heal, gap",
        "edit x=1, push x=2, ends",
        "edit x=1, ends, edit x=2, commit x=2",
    ];
    check(super::accounted, &passing, &failing);
}

#[test]
fn a_report_excuses_an_edit_only_if_its_cause_occurred() {
    let passing = [
        "edit x=1, late, push x=2, ends, report DocumentChanged x",
        "edit x=1, late, push x=1, push x=old, ends, report DocumentChanged x",
        "edit gone, late, push y=2, ends, report DocumentChanged name",
        "keep-live, edit x=1, fresh, push x=2, ends, report DocumentChanged x",
        "supply x, edit x=1, ends, report SuppliedByApplier x",
    ];
    let failing = [
        "edit x=1, report DocumentChanged x",
        "edit x=1, report SuppliedByApplier x",
        "edit x=1, report UnsupportedContent x",
        "edit x=1, fresh, push x=2, ends, report DocumentChanged x",
        "edit x=1, late, push y=2, ends, report DocumentChanged x",
        "keep-live, edit x=1, fresh, push y=2, ends, report DocumentChanged x",
        "push x=2, edit x=1, late, ends, report DocumentChanged x",
        "edit text#a=1, late, push text#b=2, ends, report DocumentChanged text",
    ];
    check(super::accounted, &passing, &failing);
}

#[test]
fn only_a_fresh_edit_overwrites_a_commit_and_an_event_names_that() {
    let passing = [
        "edit x=1, push x=2, commit x=1, event 1",
        "edit x=1, late, push y=2, commit x=1",
        "edit x=1, late, push x=2, push x=old, commit x=1",
        "push x=2, edit x=1, late, commit x=1",
        "keep-live, edit x=1, push y=2, commit x=1",
        "keep-live, edit x=1, push x=2, push x=old, commit x=1",
        "edit text#a=1, late, push text#b=2, commit text#a=1",
    ];
    let failing = [
        "edit x=1, push x=2, commit x=1",
        "keep-live, edit x=1, push x=2, commit x=1, event 1",
        "edit x=1, push x=2, push y=2, commit x=1, event 2",
        "edit x=1, late, push x=2, commit x=1, event 1",
        "edit x=1, late, push x=1, push x=old, commit x=1",
        "edit gone, late, push y=2, commit gone",
        "edit x=1, late, push gone, commit x=1",
    ];
    check(super::yielding, &passing, &failing);
}

#[test]
fn a_commit_names_its_editor_unless_a_snapshot_made_it() {
    let passing = ["edit x=1, commit x=1, ends", "edit x=1, snapshot x=1"];
    let failing = [
        "controller y=1, edit x=1, ben x=1",
        "edit x=1, snapshot x=1, ends",
    ];
    check(super::authors, &passing, &failing);
}

#[test]
fn hidden_values_and_excluded_fields_stay_out_of_git() {
    let failing = ["commit x=a-hunter2", "blab x=1", "exclude x, commit x=1"];
    check(
        super::hidden,
        &["commit x=1, exclude x, push x=2"],
        &failing,
    );
}

#[test]
fn a_calm_run_commits_every_edit_and_reports_none() {
    let passing = [
        "edit x=1, commit x=1",
        "unknown x=1, report UnknownEditor x",
        "rollback, report GitMayBeAhead x",
    ];
    let failing = [
        "rollback, edit x=1, report GitMayBeAhead x",
        "controller x=1, report UnknownEditor x",
        "unknown x=1, report UnknownEditor y",
        "report GitMayBeAhead x, rollback",
    ];
    check(super::calm, &passing, &failing);
}

#[test]
fn a_quiet_time_has_no_commit_and_no_rollout() {
    let record = play("edit x=1, commit x=1");
    assert_eq!(super::quiet(&record, 1, ["1", "1"]).len(), 0);
    assert_eq!(super::quiet(&record, 0, ["1", "1"]).len(), 1);
    assert_eq!(super::quiet(&record, 1, ["1", "2"]).len(), 1);
}

#[test]
fn the_status_names_each_differing_field_of_a_person_and_no_other() {
    for (story, live_x, listed, failures) in [
        ("edit x=1", "1", Some("x"), 0),
        ("edit x=1, heal", "old", None, 0),
        ("controller x=1", "1", None, 0),
        ("edit x=1", "1", None, 1),
        ("edit x=1, heal", "old", Some("x"), 1),
        ("edit x=1", "1", Some("y"), 2),
    ] {
        let record = play(story);
        let key = record.actions[0].writes.keys().next().unwrap();
        let listed = Vec::from_iter(listed.map(|field| super::Listed {
            object: key.object.clone(),
            reason: "GitMayBeAhead".to_owned(),
            fields: vec![format!(".data.{field}")],
        }));
        let mut rest = super::Rest {
            live: record.git().clone(),
            deployed: record.git().clone(),
            applied: record.tip(),
            in_sync: Some(listed.is_empty()),
            listed,
            results: None,
        };
        rest.live.insert(key.clone(), live_x.to_owned());
        assert_eq!(
            super::compared(&record, &rest).len(),
            failures,
            "{story}: {rest}"
        );
    }
}
