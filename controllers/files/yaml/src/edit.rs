//! Edits documents in a text, and verifies the result by parsing it again.

use serde_json::Value;

use super::chomping::strip_final_block;
use super::compose;
use super::diff::Differ;
use super::event::SyntaxError;
use super::layout::Layout;
use super::splice::{self, Splice};
use super::text::Prepared;
use super::tree::Document;

/// The reason why a document cannot be edited.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// The text does not parse.
    #[error("the file does not parse")]
    Syntax(#[from] SyntaxError),
    /// There is no such document.
    #[error("the file has no document {0}")]
    NoDocument(usize),
    /// The document contains a construct that makes editing unsafe.
    #[error("the document cannot be edited safely: line {line}: {problem}")]
    NotEditable {
        /// The line, counted from 1.
        line: u32,
        /// A description of the construct.
        problem: String,
    },
    /// No edit gives the desired value while leaving everything else unchanged.
    #[error("no edit of the file parses back to the desired object")]
    NotExpressible,
}

/// The granularity of an edit.
#[derive(Debug, Clone, Copy)]
struct EditStrategy {
    blocks: bool,
    depth: usize,
}

/// The fallbacks: single values, the same without literal blocks, then whole values at depth two and one.
const STRATEGIES: [EditStrategy; 4] = [
    EditStrategy {
        blocks: true,
        depth: usize::MAX,
    },
    EditStrategy {
        blocks: false,
        depth: usize::MAX,
    },
    EditStrategy {
        blocks: true,
        depth: 2,
    },
    EditStrategy {
        blocks: true,
        depth: 1,
    },
];

/// Edits the documents at the given indexes to have the desired values. Other documents keep their bytes, and the
/// text is unchanged if nothing differs.
///
/// # Errors
/// Fails if no safe edit exists.
pub fn edit(text: &str, changes: &[(usize, &Value)]) -> Result<String, EditError> {
    let prepared = Prepared::new(text);
    let documents = compose::parse(&prepared.body, prepared.padded)?;
    let mut wanted = Vec::new();
    for (index, value) in changes {
        let document = documents.get(*index).ok_or(EditError::NoDocument(*index))?;
        if document.means(value) {
            continue;
        }
        if let Some(problem) = &document.problem {
            return Err(EditError::NotEditable {
                line: problem.line,
                problem: problem.kind.to_string(),
            });
        }
        wanted.push((*index, *value));
    }
    if wanted.is_empty() {
        return Ok(text.to_owned());
    }
    if let Some(edited) = try_strategies(&prepared, &documents, &wanted) {
        return Ok(edited);
    }
    let stripped = match documents.split_last() {
        Some((last, before)) if wanted.iter().any(|(index, _)| *index == before.len()) => {
            strip_final_block(&prepared, last)
        }
        _ => None,
    };
    let stripped = stripped.ok_or(EditError::NotExpressible)?;
    let prepared = Prepared::new(&stripped);
    let before = documents.iter().map(|document| document.root.to_value());
    let documents = compose::parse(&prepared.body, prepared.padded)?;
    let unchanged = before.eq(documents.iter().map(|document| document.root.to_value()));
    unchanged
        .then(|| try_strategies(&prepared, &documents, &wanted))
        .flatten()
        .ok_or(EditError::NotExpressible)
}

/// Tries the strategies in order and returns the first edit that verifies.
fn try_strategies(
    prepared: &Prepared<'_>,
    documents: &[Document],
    wanted: &[(usize, &Value)],
) -> Option<String> {
    let body: &str = &prepared.body;
    for strategy in STRATEGIES {
        let Some(splices) = splices(body, prepared.eol, documents, wanted, strategy) else {
            continue;
        };
        let Some(edited) = splice::apply(body, splices) else {
            continue;
        };
        let is_valid = |edited: &String| reads_back(body, edited, documents, wanted);
        if let Some(edited) = endings(prepared, edited).find(is_valid) {
            return Some(edited);
        }
    }
    None
}

/// Yields the text with its original ending, then with a final newline, which a new block scalar may need.
fn endings(prepared: &Prepared<'_>, edited: String) -> impl Iterator<Item = String> {
    let complete = prepared.padded.then(|| prepared.mark(edited.clone()));
    std::iter::once(prepared.restore(edited)).chain(complete)
}

fn splices(
    body: &str,
    eol: &'static str,
    documents: &[Document],
    wanted: &[(usize, &Value)],
    strategy: EditStrategy,
) -> Option<Vec<Splice>> {
    let mut splices = Vec::new();
    for (index, value) in wanted {
        let root = &documents[*index].root;
        let mut layout = Layout::of(body, eol, root);
        layout.blocks = strategy.blocks;
        let mut differ = Differ::new(body, layout, strategy.depth);
        differ.document(root, value).ok()?;
        splices.extend(differ.splices);
    }
    Some(splices)
}

/// Verifies that edited documents have the desired values and all others kept their bytes.
fn reads_back(
    before: &str,
    after: &str,
    documents: &[Document],
    wanted: &[(usize, &Value)],
) -> bool {
    let prepared = Prepared::new(after);
    let Ok(edited) = compose::parse(&prepared.body, prepared.padded) else {
        return false;
    };
    if edited.len() != documents.len() || gained_bare_newline(before, &prepared.body) {
        return false;
    }
    edited
        .iter()
        .zip(documents)
        .enumerate()
        .all(
            |(index, (new, old))| match wanted.iter().find(|(changed, _)| *changed == index) {
                Some((_, value)) => new.problem.is_none() && new.means(value),
                None => {
                    // Only the end of the text can change what the same bytes mean.
                    let is_last = index + 1 == documents.len();
                    new.bytes(&prepared.body) == old.bytes(before)
                        && (!is_last || new.root.to_value() == old.root.to_value())
                }
            },
        )
}

/// Returns whether the edit added a bare LF to a CRLF file.
fn gained_bare_newline(before: &str, after: &str) -> bool {
    let bare = |text: &str| text.matches('\n').count() - text.matches("\r\n").count();
    before.contains("\r\n") && bare(before) == 0 && bare(after) > 0
}
