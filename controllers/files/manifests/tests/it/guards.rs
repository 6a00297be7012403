//! YAML that must be rejected, must not be edited, or could exhaust the parser's resources.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use serde_json::json;
use yaml::{self, EditError};

#[test]
fn yaml_that_kubernetes_rejects_is_rejected() {
    for text in [
        "%YAML 1.2\n---\na: 1\n",
        "a: \"\\/\"\n",
        "a: 1\n\u{feff}b: 2\n",
        "a: \"\u{feff}\"\n",
        "a:\n\tb: 1\n",
        "- a\n-\tb: c\n d",
        "[!,",
        "a: [b?c]\n",
        "a: {b?: c}\n",
        "a: \u{1}\n",
        "a: |\n  ",
        "a: |\r  x",
    ] {
        assert!(yaml::read(text).is_err(), "{text:?}");
        assert!(
            matches!(yaml::edit(text, &[]), Err(EditError::Syntax(_))),
            "{text:?}"
        );
    }
}

#[test]
fn an_ambiguous_document_is_read_but_not_edited() {
    for (text, problem) in [
        (
            "a: 1\na: 2\n",
            "duplicate key \"a\" in a mapping, first in line 1",
        ),
        (
            "# one\non: 1\nb: 3\ntrue: 2\n",
            "duplicate key \"true\" in a mapping, first in line 2",
        ),
        ("~: 1\n", "a key is null"),
        (
            "18446744073709551615: 1\n",
            "a key is a number that is too large",
        ),
        ("[a]: 1\n", "a key is not a scalar"),
        ("? a\n: 1\n", "a key is written with '?'"),
        ("a: *b\n", "an alias has no anchor before it"),
        ("a: &b [*b]\n", "an alias has no anchor before it"),
        ("a: !mine 1\n", "a tag is not a standard YAML tag"),
        ("a: !!binary aGk=\n", "a value is binary"),
        ("a: !!int 1.5\n", "a value does not match its tag"),
        ("a: .inf\n", "a number cannot be written as JSON"),
        ("<<: 1\n", "a merge key has a value that cannot be merged"),
        (
            "x: &b {k: 1}\ny:\n  k: 2\n  <<: *b\n",
            "a merge key overrides a key before it",
        ),
    ] {
        let readings = yaml::read(text).unwrap();
        assert_eq!(readings[0].problem.as_ref().unwrap().1, problem, "{text:?}");
        let edited = yaml::edit(text, &[(0, &json!({"z": "z"}))]);
        assert!(
            matches!(edited, Err(EditError::NotEditable { .. })),
            "{text:?}: {edited:?}"
        );
        assert_eq!(yaml::edit(text, &[(0, &readings[0].value)]).unwrap(), text);
    }
}

#[test]
fn each_document_reports_the_line_of_its_problem() {
    let text = "a: 1\n---\n# two\nb: 1\nb: 2\n---\nc: *d\n";
    let lines: Vec<Option<u32>> = yaml::read(text)
        .unwrap()
        .into_iter()
        .map(|reading| Some(reading.problem?.0))
        .collect();
    assert_eq!(lines, [None, Some(5), Some(7)]);
}

#[test]
fn a_duplicate_key_with_equal_values_still_refuses_edits() {
    let text = "a: 1\na: 1\n";
    assert_eq!(yaml::edit(text, &[(0, &json!({"a": 1}))]).unwrap(), text);
    let wanted = json!({"a": 1, "b": 2});
    assert!(matches!(
        yaml::edit(text, &[(0, &wanted)]),
        Err(EditError::NotEditable { .. })
    ));
}

#[test]
fn nesting_deeper_than_200_levels_is_rejected() {
    for (open, close) in [("[", "]"), ("{a: ", "}")] {
        let nested = |depth: usize| format!("{}1{}\n", open.repeat(depth), close.repeat(depth));
        assert!(yaml::read(&nested(200)).is_ok());
        assert!(yaml::read(&nested(201)).is_err());
        assert!(yaml::read(&nested(100_000)).is_err());
    }
}

#[test]
fn exponential_alias_expansion_is_rejected() {
    let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..10 {
        let below = format!("*a{}, ", level - 1).repeat(10);
        text.push_str(&format!(
            "a{level}: &a{level} [{}]\n",
            below.trim_end_matches(", ")
        ));
    }
    assert!(yaml::read(&text).is_err());
}

#[test]
fn deeply_nested_anchors_around_a_large_list_are_rejected() {
    let open: String = (0..199).map(|level| format!("&a{level} [")).collect();
    let text = format!("{open}{}{}\n", "x, ".repeat(50_000), "]".repeat(199));
    assert!(yaml::read(&text).is_err());
}

#[test]
fn a_file_with_many_undefined_aliases_is_read() {
    let text = "--- *a\n".repeat(50_000);
    assert_eq!(yaml::read(&text).unwrap().len(), 50_000);
    let text = format!("a: [{}]\n", "*a, ".repeat(100_000));
    assert_eq!(yaml::read(&text).unwrap()[0].problem.as_ref().unwrap().0, 1);
}

#[test]
fn a_block_scalar_may_end_in_blanks_without_a_line_break() {
    for (text, value) in [
        ("a: |\n  x\n  ", "x\n"),
        ("a: |+\n  x\n ", "x\n"),
        ("a: |\n  x\n   ", "x\n "),
    ] {
        assert_eq!(
            yaml::values(text).unwrap(),
            [json!({"a": value})],
            "{text:?}"
        );
    }
}

#[test]
fn an_alias_as_a_key_stays_until_its_anchor_changes() {
    for (wanted, after) in [
        (json!({"a": "k", "b": {"k": 2}}), "a: &n k\nb:\n  *n : 2\n"),
        (json!({"a": "z", "b": {"k": 1}}), "a: &n z\nb:\n  k : 1\n"),
    ] {
        assert_eq!(
            yaml::edit("a: &n k\nb:\n  *n : 1\n", &[(0, &wanted)]).unwrap(),
            after
        );
    }
}
