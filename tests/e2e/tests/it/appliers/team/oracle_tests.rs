//! Stories about one ConfigMap that break each rule, and their neighbours that do not.

use jiff::Timestamp;
use serde_json::{Value, json};

use super::record::{Action, Record, Report, Role, changes, fields};
use super::{oracle, shop};
use crate::appliers::folder::COLLEAGUE;

/// Plays steps of the form `VERB KEY=VALUE...`. A key without a value is removed, and `gone` removes the object.
fn play(story: &str) -> Record {
    let first = json!({"metadata": {"name": "web"}, "data": {"x": "old", "y": "old", "text": "a=a\nb=b\n"}});
    let (mut live, mut git) = (first.clone(), first.clone());
    let mut record = Record {
        in_sync: Some("True".to_owned()),
        ..Record::default()
    };
    for (second, step) in (0..).zip(["push"].into_iter().chain(story.split(", "))) {
        let at = Timestamp::from_second(second * 10).unwrap();
        let (verb, words) = step.split_once(' ').unwrap_or((step, ""));
        let change = |object: &mut Value| {
            if object.is_null() {
                object.clone_from(&first);
            }
            for word in words.split_whitespace() {
                match word.split_once('=') {
                    Some((key, value)) => shop::set(&mut object["data"], key, Some(value)),
                    None if word == "gone" => *object = Value::Null,
                    None => shop::set(&mut object["data"], word, None),
                }
            }
        };
        match verb {
            "heal" => live.clone_from(&first),
            "rollback" => record.held.extend([("web".to_owned(), at)]),
            "push" | "commit" | "reformat" => {
                change(&mut git);
                let text =
                    shop::file(&git).replace('#', if verb == "reformat" { "##" } else { "#" });
                let files = git.is_object().then(|| ("web.yaml".to_owned(), text));
                let author = if verb == "push" { COLLEAGUE } else { "ann" };
                record.add_commit(step, author, at, files.into_iter().collect());
            }
            "report" | "refuse" | "gap" => record.reports.push(Report {
                object: "web".to_owned(),
                fields: vec![format!(".data.{words}")],
                period: (verb == "gap").then(|| [at - jiff::SignedDuration::from_secs(10), at]),
                first_seen: at,
                until: at,
                is_current: verb == "refuse",
                ..Report::default()
            }),
            _ => {
                let role = match verb {
                    "edit" => Role::Editor,
                    "unknown" => Role::Unknown,
                    "controller" => Role::Other,
                    _ => panic!("no such step: {step}"),
                };
                let before = fields(&live);
                change(&mut live);
                let (writes, tip) = (changes(&before, &fields(&live)), record.tip());
                record.actions.push(Action {
                    at,
                    tip,
                    role,
                    what: step.to_owned(),
                    before,
                    writes,
                });
            }
        }
    }
    record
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
        "edit x=1, reformat x=1",
        "edit x=1, commit x=1, heal, commit x=old",
        "edit x=1, commit x=1, push x=old, commit x=1",
        "edit x=1, edit x=2, commit x=2, commit x=1",
        "edit text#a=1, commit text#a=1, heal, edit text#b=2, commit text#a=a text#b=2",
    ];
    check(oracle::traced, &passing, &failing);
}

#[test]
fn an_edit_needs_an_outcome() {
    let passing = [
        "edit x=1, edit x=2, commit x=2",
        "edit x=1, edit gone, commit gone",
        "edit gone, heal, edit x=1, commit x=1",
        "edit x=1, push x=2",
        "edit x=1, report x",
        "edit x=1, gap",
    ];
    let failing = [
        "edit x=1, heal",
        "push x=1, edit x=2",
        "edit gone, push x=1",
        "edit z=1, edit z, commit z=1",
        "edit x=1, report y",
        "report x, edit x=1",
        "edit x=1, heal, gap",
        "edit x=1, refuse x",
    ];
    check(oracle::accounted, &passing, &failing);
}

#[test]
fn a_calm_run_commits_every_edit_and_reports_none() {
    let passing = [
        "edit x=1, commit x=1",
        "unknown x=1, report x",
        "rollback, report x",
    ];
    let failing = [
        "rollback, edit x=1, report x",
        "controller x=1, report x",
        "unknown x=1, report y",
        "report x, rollback",
    ];
    check(oracle::calm, &passing, &failing);
}

#[test]
fn a_quiet_time_has_no_commit_and_no_rollout() {
    let record = play("edit x=1, commit x=1");
    assert_eq!(oracle::quiet(&record, 1, ["1", "1"]).len(), 0);
    assert_eq!(oracle::quiet(&record, 0, ["1", "1"]).len(), 1);
    assert_eq!(oracle::quiet(&record, 1, ["1", "2"]).len(), 1);
}
