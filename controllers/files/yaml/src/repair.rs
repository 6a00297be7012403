//! Proposes equivalent, editable rewrites of a document that cannot be edited as it is.

use serde_json::Value;

use super::compose;
use super::emit::canonical;
use super::splice::{self, Splice};
use super::text::{Prepared, line_start, next_line, starts_line};
use super::tree::{Document, Entry, Kind, Node, ProblemKind};

/// An equivalent rewrite of a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Repair {
    /// The whole text.
    pub text: String,
    /// The kind of rewrite.
    pub how: RepairKind,
}

/// A kind of rewrite.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RepairKind {
    /// The overridden duplicate keys on these lines are removed.
    WithoutOverridden { lines: Vec<u32> },
    /// The document is rewritten in the canonical layout, without its comments.
    WrittenAnew,
}

/// Returns editable rewrites with the same value, smallest change first. An ambiguous document has none.
pub fn repairs(text: &str, index: usize) -> Vec<Repair> {
    let prepared = Prepared::new(text);
    let Ok(documents) = compose::parse(&prepared.body, prepared.padded) else {
        return Vec::new();
    };
    let Some(document) = documents.get(index) else {
        return Vec::new();
    };
    let is_unambiguous = document.problem.as_ref().is_none_or(|problem| {
        matches!(
            problem.kind,
            ProblemKind::DuplicateKey { .. } | ProblemKind::ExplicitKey
        )
    });
    if !is_unambiguous {
        return Vec::new();
    }
    let body: &str = &prepared.body;
    let candidates = [
        without_overridden(body, document),
        canonical_rewrite(body, document),
    ];
    let is_equivalent = |text: &String| has_same_values(text, &documents, index);
    candidates
        .into_iter()
        .flatten()
        .map(|(text, how)| (prepared.restore(text), how))
        .filter(|(text, _)| is_equivalent(text))
        .map(|(text, how)| Repair { text, how })
        .collect()
}

fn without_overridden(body: &str, document: &Document) -> Option<(String, RepairKind)> {
    let mut overridden = Vec::new();
    collect_overridden(&document.root, &mut overridden);
    if overridden.is_empty()
        || !overridden
            .iter()
            .all(|entry| starts_line(body, entry.start()))
    {
        return None;
    }
    overridden.sort_by_key(|entry| entry.start());
    let line = |entry: &&Entry| super::event::line_of(body, entry.start());
    let lines = overridden.iter().map(line).collect();
    let splices = overridden
        .iter()
        .map(|entry| Splice {
            range: line_start(body, entry.start())..next_line(body, entry.end()),
            text: String::new(),
        })
        .collect();
    let text = splice::apply(body, splices)?;
    Some((text, RepairKind::WithoutOverridden { lines }))
}

/// Collects the entries that a later duplicate key overrides.
fn collect_overridden<'a>(node: &'a Node, found: &mut Vec<&'a Entry>) {
    match &node.kind {
        Kind::Mapping { entries, .. } => {
            for (index, entry) in entries.iter().enumerate() {
                let same =
                    |other: &Entry| other.merge == entry.merge && other.name() == entry.name();
                if entries[index + 1..].iter().any(same) {
                    found.push(entry);
                } else {
                    collect_overridden(&entry.value, found);
                }
            }
        }
        Kind::Sequence { items, .. } => {
            for item in items {
                collect_overridden(item, found);
            }
        }
        Kind::Scalar { .. } | Kind::Alias { .. } => {}
    }
}

fn canonical_rewrite(body: &str, document: &Document) -> Option<(String, RepairKind)> {
    let Value::Object(value) = document.root.to_value() else {
        return None;
    };
    let splice = Splice {
        range: document.root.outer_start()..document.root.outer_end(),
        text: canonical(&value).trim_end_matches('\n').to_owned(),
    };
    let text = splice::apply(body, vec![splice])?;
    Some((text, RepairKind::WrittenAnew))
}

fn has_same_values(text: &str, before: &[Document], index: usize) -> bool {
    let prepared = Prepared::new(text);
    let Ok(after) = compose::parse(&prepared.body, prepared.padded) else {
        return false;
    };
    after.len() == before.len()
        && after[index].problem.is_none()
        && after
            .iter()
            .zip(before)
            .all(|(new, old)| new.root.to_value() == old.root.to_value())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repairs_are_ordered_by_size_and_skip_ambiguous_documents() {
        let text = "a: 1\n---\n# c\na:\n  x: 1\n  z: 2\n  x: 3 # counts\nb: 0\nb: 1";
        let found = repairs(text, 1);
        assert_eq!(
            found[0].text,
            "a: 1\n---\n# c\na:\n  z: 2\n  x: 3 # counts\nb: 1"
        );
        let lines = vec![5, 8];
        assert_eq!(found[0].how, RepairKind::WithoutOverridden { lines });
        assert_eq!(found[1].text, "a: 1\n---\n# c\na:\n  x: 3\n  z: 2\nb: 1");
        assert_eq!(repairs("? a\n: 1\n", 0)[0].text, "a: 1\n");
        for uncertain in ["a: !x 1\n", "a: *b\n", "a: !!binary aGk=\n", "~: 1\n"] {
            assert_eq!(repairs(uncertain, 0), [], "{uncertain}");
        }
    }
}
