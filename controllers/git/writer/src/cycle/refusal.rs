//! Search for the commit that makes the host refuse a push.
//!
//! A refusal does not say which commit caused it, so the push is halved until a single commit is refused. Everything
//! that the host accepts on the way is published.

use std::collections::BTreeSet;

use serde_json::Value;
use writer_state::cycle::Backlog;

use super::CycleError;
use super::order::Cycle;

/// A shorter value would be found in the middle of words.
const SHORTEST_HIDDEN: usize = 6;
/// Longer runs of letters are no ordinary words.
const LONGEST_WORD: usize = 15;

impl Cycle<'_> {
    pub(super) fn is_trial(&self) -> bool {
        self.request.backlog == Backlog::Trial
    }

    /// Prepares the next push after a refused one, or ends the cycle.
    pub(super) fn isolate_refusal(&mut self, words: &str) -> Result<(), CycleError> {
        if self.pending.len() > 1 && !self.is_trial() {
            self.halve_batch();
            return Ok(());
        }
        let evicted = &self.request.evicted;
        let Some(refused) = self
            .pending
            .first()
            .filter(|it| evicted.contains(&it.id) && !self.is_trial())
        else {
            let objects = self.pending.iter().flat_map(|it| &it.actions.upserts);
            let words = without_values(words, objects.map(|it| it.value().into()));
            let error = self.refused_push(&words);
            self.outcome.refused = Some(words);
            return Err(error);
        };
        // The target's later commits build on the refused one, and trying each would delay the other targets.
        let target = refused.target.key.clone();
        self.pending.append(&mut self.deferred);
        let dropped = self.pending.extract_if(.., |write| {
            write.target.key == target && evicted.contains(&write.id)
        });
        self.outcome.dropped.extend(dropped.map(|write| write.id));
        self.batch_limit = None;
        Ok(())
    }
}

/// Hides what the host quotes of the objects: lines of their values, and parts that are no ordinary words.
fn without_values(text: &str, objects: impl Iterator<Item = Value>) -> String {
    let is_ordinary =
        |word: &str| word.len() <= LONGEST_WORD && word.chars().skip(1).all(char::is_lowercase);
    let words = text.split(|it: char| it.is_whitespace() || "\"'`=:,()[]<>".contains(it));
    let words = words.chain(text.split(|it: char| !it.is_alphanumeric()));
    let words = words.map(|it| it.trim_matches(|it: char| !it.is_alphanumeric()));
    let words =
        BTreeSet::from_iter(words.filter(|it| it.len() >= SHORTEST_HIDDEN && !is_ordinary(it)));
    let mut is_hidden = vec![false; text.len()];
    for object in objects {
        let names = [
            &object["metadata"]["name"],
            &object["metadata"]["namespace"],
            &object["kind"],
        ];
        let mut values = vec![&object];
        while let Some(value) = values.pop() {
            match value {
                Value::Object(map) => values.extend(map.values()),
                Value::Array(items) => values.extend(items),
                Value::String(string) if !names.contains(&value) => {
                    let lines = string
                        .lines()
                        .map(str::trim)
                        .filter(|it| (SHORTEST_HIDDEN..=text.len()).contains(&it.len()));
                    let quoted =
                        lines.chain(words.iter().copied().filter(|it| string.contains(it)));
                    for (at, found) in quoted.flat_map(|it| text.match_indices(it)) {
                        is_hidden[at..at + found.len()].fill(true);
                    }
                }
                _ => {}
            }
        }
    }
    let mut shown = String::new();
    for (at, letter) in text.char_indices() {
        if !is_hidden[at] {
            shown.push(letter);
        } else if at == 0 || !is_hidden[at - 1] {
            shown.push_str("***");
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_values_are_hidden_and_the_explanation_stays() {
        let object = serde_json::json!({
            "metadata": {"name": "web-shop"},
            "data": {"a": "swordfish", "b": "# no secrets here\nurl=db://me:x9Kq-77zz@host\npass: open sesame"},
        });
        for (said, shown) in [
            (
                "secrets in web-shop.yaml: +  a: swordfish",
                "secrets in web-shop.yaml: +  a: ***",
            ),
            ("found 'x9Kq-77z…'", "found '***…'"),
            ("line 3: pass: open sesame", "line 3: ***"),
        ] {
            assert_eq!(without_values(said, std::iter::once(object.clone())), shown);
        }
    }
}
