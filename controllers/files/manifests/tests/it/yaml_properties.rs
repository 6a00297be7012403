//! Random edits of randomly styled YAML, with `serde_yaml` as the oracle.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "helpers of a test fail the test"
)]

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Map, Value};

/// Strings that need quoting or escaping.
const AWKWARD: [&str; 36] = [
    "on",
    "no",
    "y",
    "0644",
    "1e3",
    "12:30:45",
    "2024-01-01",
    "~",
    "",
    "null",
    "<<",
    "=",
    "a: b",
    "b #c",
    "b#c",
    " x",
    "x ",
    "- a",
    "it's",
    "say \"hi\"",
    "[x]",
    "{y}",
    "*z",
    "&z",
    "!t",
    "%d",
    "@at",
    "|",
    ">",
    "a\tb",
    "one\ntwo\n",
    "one\ntwo",
    "a\n\n",
    "  lead\nx\n",
    "trail \nx\n",
    "\u{1F600} ok\nline\n",
];

fn scalar() -> impl Strategy<Value = Value> {
    prop_oneof![
        4 => "[a-z][a-z0-9.-]{0,8}".prop_map(Value::String),
        3 => proptest::sample::select(&AWKWARD[..]).prop_map(|text| Value::String(text.to_owned())),
        1 => "\\PC{0,12}".prop_map(Value::String),
        2 => any::<i32>().prop_map(|number| Value::Number(number.into())),
        1 => any::<bool>().prop_map(Value::Bool),
        1 => Just(Value::Null),
    ]
}

fn value() -> impl Strategy<Value = Value> {
    scalar().prop_recursive(4, 40, 5, |inner| {
        prop_oneof![
            3 => proptest::collection::btree_map("[a-z]{1,5}", inner.clone(), 0..5)
                .prop_map(|map| Value::Object(map.into_iter().collect())),
            1 => proptest::collection::vec(inner.clone(), 0..4).prop_map(Value::Array),
            1 => proptest::collection::btree_map("[a-z]{1,4}", inner, 0..4).prop_map(named_items),
        ]
    })
}

/// Makes a list whose items are keyed by `name`.
fn named_items(map: std::collections::BTreeMap<String, Value>) -> Value {
    let item = |(name, value): (String, Value)| serde_json::json!({"name": name, "value": value, "kept": 1});
    Value::Array(map.into_iter().map(item).collect())
}

fn object() -> impl Strategy<Value = Map<String, Value>> {
    proptest::collection::btree_map("[a-z]{1,6}", value(), 1..6)
        .prop_map(|map| map.into_iter().collect())
}

/// Writes YAML with random comments, blank lines, quotes, flow collections and indentation.
struct YamlWriter {
    choices: Vec<u8>,
    at: usize,
    step: usize,
    flush: bool,
}

impl YamlWriter {
    fn new(choices: Vec<u8>) -> Self {
        let first = choices.first().copied().unwrap_or_default();
        Self {
            at: 0,
            step: 2 + usize::from(first % 3),
            flush: first % 2 == 0,
            choices,
        }
    }

    /// Draws one of `of` choices.
    fn draw(&mut self, of: u8) -> u8 {
        self.at += 1;
        let index = self.at % self.choices.len().max(1);
        (self
            .choices
            .get(index)
            .copied()
            .unwrap_or_default()
            .wrapping_add(u8::try_from(self.at % 251).unwrap()))
            % of
    }

    fn scalar(&mut self, value: &Value) -> String {
        match value {
            Value::String(text) => {
                let simple = text.len() > 1
                    && text.bytes().all(|byte| byte.is_ascii_lowercase())
                    && !["on", "no", "off", "yes", "null", "true", "false"]
                        .contains(&text.as_str());
                match self.draw(3) {
                    0 if simple => text.clone(),
                    1 if text.chars().all(|c| {
                        !c.is_control() && c != '\u{feff}' && c != '\u{2028}' && c != '\u{2029}'
                    }) =>
                    {
                        format!("'{}'", text.replace('\'', "''"))
                    }
                    _ => escaped(text),
                }
            }
            other => other.to_string(),
        }
    }

    fn flow(&mut self, value: &Value) -> String {
        match value {
            Value::Array(items) => format!(
                "[{}]",
                items
                    .iter()
                    .map(|item| self.flow(item))
                    .collect::<Vec<_>>()
                    .join(", ")
            ),
            Value::Object(map) => format!(
                "{{{}}}",
                map.iter()
                    .map(|(key, value)| format!("\"{key}\": {}", self.flow(value)))
                    .collect::<Vec<_>>()
                    .join(", ")
            ),
            Value::String(text) => escaped(text),
            other => other.to_string(),
        }
    }

    fn is_inline(&mut self, value: &Value) -> bool {
        match value {
            Value::Object(map) => map.is_empty() || self.draw(6) == 0,
            Value::Array(items) => items.is_empty() || self.draw(6) == 0,
            _ => true,
        }
    }

    fn inline(&mut self, value: &Value) -> String {
        match value {
            Value::Array(_) | Value::Object(_) => self.flow(value),
            scalar => self.scalar(scalar),
        }
    }

    fn lines(&mut self, value: &Value, column: usize, out: &mut String) {
        match value {
            Value::Object(map) => {
                for (key, value) in map {
                    self.trivia(column, out);
                    let key = escaped(key);
                    out.push_str(&format!("{:column$}{key}:", ""));
                    self.below(value, column, out);
                }
            }
            Value::Array(items) => {
                for item in items {
                    self.trivia(column, out);
                    let mut text = String::new();
                    if self.is_inline(item) {
                        text = format!("{:column$}- {}", "", self.inline(item));
                        text.push_str(self.comment());
                    } else {
                        self.lines(item, column + 2, &mut text);
                        let skipped = text
                            .find(|c: char| c != ' ' && c != '\n')
                            .unwrap_or_default();
                        // The item starts on the line of the dash, unless a comment precedes it.
                        if text[skipped..].starts_with('#') || skipped != column + 2 {
                            text = format!("{:column$}-\n{text}", "");
                        } else {
                            text.replace_range(column..=column, "-");
                        }
                    }
                    out.push_str(text.trim_end_matches('\n'));
                    out.push('\n');
                }
            }
            _ => unreachable!("scalars are inline"),
        }
    }

    fn below(&mut self, value: &Value, column: usize, out: &mut String) {
        if self.is_inline(value) {
            let text = self.inline(value);
            let comment = self.comment();
            out.push_str(&format!(" {text}{comment}\n"));
            return;
        }
        let comment = self.comment();
        out.push_str(&format!("{comment}\n"));
        let offset = if self.flush && value.is_array() {
            0
        } else {
            self.step
        };
        self.lines(value, column + offset, out);
    }

    fn comment(&mut self) -> &'static str {
        if self.draw(4) == 0 { " # because" } else { "" }
    }

    fn trivia(&mut self, column: usize, out: &mut String) {
        match self.draw(7) {
            0 => out.push('\n'),
            1 => out.push_str(&format!("{:column$}# a remark\n", "")),
            _ => {}
        }
    }
}

fn escaped(text: &str) -> String {
    let mut out = serde_json::to_string(text).unwrap();
    for c in [
        '\u{85}', '\u{a0}', '\u{feff}', '\u{2028}', '\u{2029}', '\u{7f}',
    ] {
        out = out.replace(c, &format!("\\u{:04x}", u32::from(c)));
    }
    out
}

fn oracle(text: &str) -> Option<Value> {
    serde_yaml::from_str(text).ok()
}

fn write(object: &Map<String, Value>, choices: Vec<u8>) -> String {
    let mut out = String::new();
    YamlWriter::new(choices).lines(&Value::Object(object.clone()), 0, &mut out);
    out
}

/// Changes some of a value, by the choices given.
fn mutate(value: &mut Value, with: &[Value], choices: &mut impl Iterator<Item = u8>) {
    let choice = choices.next().unwrap_or_default();
    match value {
        Value::Object(map) => {
            let keys: Vec<String> = map.keys().cloned().collect();
            let pick = keys.get(usize::from(choice) % keys.len().max(1)).cloned();
            match (choice % 5, pick) {
                (0, Some(key)) => {
                    map.remove(&key);
                }
                (1, _) | (_, None) => {
                    map.insert(format!("new{choice}"), with[0].clone());
                }
                (_, Some(key)) => mutate(&mut map[&key], with, choices),
            }
        }
        Value::Array(items) => match choice % 6 {
            0 if !items.is_empty() => {
                items.remove(usize::from(choice / 6) % items.len());
            }
            1 => items.insert(usize::from(choice / 6) % (items.len() + 1), with[0].clone()),
            2 => items.reverse(),
            _ if items.is_empty() => items.push(with[1].clone()),
            _ => {
                let index = usize::from(choice / 6) % items.len();
                mutate(&mut items[index], with, choices);
            }
        },
        scalar => *scalar = with[usize::from(choice) % with.len()].clone(),
    }
}

/// The same cases in every run; `PROPTEST_CASES` and `PROPTEST_RNG_SEED` ask for more and for others.
fn config() -> ProptestConfig {
    let asked = ProptestConfig::default();
    ProptestConfig {
        cases: asked.cases.max(1500),
        rng_seed: match asked.rng_seed {
            RngSeed::Random => RngSeed::Fixed(1),
            fixed @ RngSeed::Fixed(_) => fixed,
        },
        failure_persistence: None,
        ..asked
    }
}

/// Collects every scalar of a value.
fn leaves<'a>(value: &'a mut Value, found: &mut Vec<&'a mut Value>) {
    match value {
        Value::Object(map) => map.values_mut().for_each(|value| leaves(value, found)),
        Value::Array(items) => items.iter_mut().for_each(|item| leaves(item, found)),
        scalar => found.push(scalar),
    }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn a_random_change_reads_back_under_another_parser(
        object in object(),
        choices in proptest::collection::vec(any::<u8>(), 8..64),
        changes in proptest::collection::vec(any::<u8>(), 4..24),
        with in proptest::collection::vec(value(), 3),
        variant in 0_u8..4,
    ) {
        let plain = write(&object, choices);
        let text = match variant {
            1 => plain.replace('\n', "\r\n"),
            2 => format!("\u{feff}{plain}"),
            3 => plain.trim_end().to_owned(),
            _ => plain.clone(),
        };
        let before = Value::Object(object);
        prop_assert_eq!(yaml::values(&text).unwrap(), vec![before.clone()], "{}", text);
        prop_assert_eq!(&yaml::edit(&text, &[(0, &before)]).unwrap(), &text);
        let mut wanted = before.clone();
        let mut changes = changes.into_iter();
        for _ in 0..3 {
            mutate(&mut wanted, &with, &mut changes);
        }
        let edited = yaml::edit(&text, &[(0, &wanted)]);
        prop_assert!(edited.is_ok(), "{:?}\nwanted {}\n{}", edited, wanted, text);
        let edited = edited.unwrap();
        let parsed = oracle(edited.trim_start_matches('\u{feff}'));
        prop_assert_eq!(parsed.as_ref(), Some(&wanted), "{}\n-- became\n{}", text, edited);
        prop_assert_eq!(yaml::edit(&edited, &[(0, &wanted)]).unwrap(), edited);
    }

    #[test]
    fn one_changed_value_changes_one_line(
        object in object(),
        choices in proptest::collection::vec(any::<u8>(), 8..64),
        pick in any::<prop::sample::Index>(),
        text in "[a-z]{3,9}( [a-z#:]{1,4})?",
    ) {
        let before = write(&object, choices);
        let mut wanted = Value::Object(object);
        let mut found = Vec::new();
        leaves(&mut wanted, &mut found);
        if !found.is_empty() {
            let index = pick.index(found.len());
            *found[index] = Value::String(text);
        }
        let after = yaml::edit(&before, &[(0, &wanted)]).unwrap();
        prop_assert_eq!(oracle(&after), Some(wanted));
        let changed = before.lines().zip(after.lines()).filter(|(old, new)| old != new).count();
        prop_assert_eq!(before.lines().count(), after.lines().count());
        prop_assert!(changed <= 1, "{}\n-- became\n{}", before, after);
    }

    #[test]
    fn a_new_document_reads_back_under_another_parser(object in object()) {
        let text = yaml::canonical(&object);
        prop_assert_eq!(oracle(&text), Some(Value::Object(object.clone())), "{}", text);
        prop_assert_eq!(yaml::values(&text).unwrap(), vec![Value::Object(object)]);
    }

    #[test]
    fn no_text_makes_the_reader_panic(text in "[ \\n\\t:\\-#&*!|>'\"%@`{}\\[\\],?a-c0-9~.]{0,60}") {
        if let Ok(values) = yaml::values(&text) {
            for (index, value) in values.iter().enumerate() {
                let edited = yaml::edit(&text, &[(index, value)]);
                if let Ok(edited) = edited {
                    prop_assert_eq!(edited, text.clone());
                }
                if let Ok(edited) = yaml::edit(&text, &[(index, &serde_json::json!({"a": "b"}))]) {
                    prop_assert_eq!(&yaml::values(&edited).unwrap()[index], &serde_json::json!({"a": "b"}));
                }
            }
        }
    }
}
