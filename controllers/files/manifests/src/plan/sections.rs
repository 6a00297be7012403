//! Reads and edits single documents of a large file, so that memory does not grow with the other documents.
//!
//! A section is the text between two `---` lines. It is used only if it parses to exactly the document that the index
//! knows. In every other case the caller parses the whole file.

use std::ops::Range;

use serde_json::Value;

use crate::folder::{Digest, Document};

/// Smaller files are parsed whole.
const LARGE: usize = 256 << 10;

/// The first line and the bytes of each section of a large file; none for a small one.
#[derive(Default)]
pub(super) struct Sections(Vec<(u32, Range<usize>)>);

impl Sections {
    pub(super) fn of(text: &str) -> Self {
        if text.len() < LARGE {
            return Self::default();
        }
        let mut sections = Vec::new();
        let (mut first_line, mut start, mut at) = (1, 0, 0);
        for (number, line) in (1..).zip(text.split_inclusive('\n')) {
            if matches!(line, "---\n" | "---\r\n") {
                sections.push((first_line, start..at));
                (first_line, start) = (number + 1, at + line.len());
            }
            at += line.len();
        }
        if !sections.is_empty() {
            sections.push((first_line, start..at));
        }
        Self(sections)
    }

    /// Returns the section of a document, and its value.
    pub(super) fn find(&self, text: &str, document: &Document) -> Option<(Range<usize>, Value)> {
        let after = self.0.partition_point(|(line, _)| *line <= document.line);
        let (_, range) = self
            .0
            .get(after.checked_sub(1)?)
            .filter(|_| document.item.is_none())?;
        let [value] = <[Value; 1]>::try_from(yaml::values(&text[range.clone()]).ok()?).ok()?;
        (Digest::of(&value) == document.digest).then(|| (range.clone(), value))
    }

    /// Returns the text with documents edited, which come in the order of the file.
    pub(super) fn edit<'e>(
        &self,
        text: &str,
        edits: impl Iterator<Item = (&'e Document, &'e Value)>,
    ) -> Option<String> {
        let mut after = String::new();
        let mut done = 0;
        for (document, wanted) in edits {
            let (range, _) = self.find(text, document)?;
            let edited = yaml::edit(&text[range.clone()], &[(0, wanted)]).ok()?;
            let is_closed = edited.ends_with('\n') || range.end == text.len();
            if !is_closed
                || !matches!(&yaml::values(&edited).ok()?[..], [value] if yaml::same(value, wanted))
            {
                return None;
            }
            after.reserve(text.len() - done + edited.len());
            after.push_str(text.get(done..range.start)?);
            after.push_str(&edited);
            done = range.end;
        }
        after.push_str(&text[done..]);
        Some(after)
    }
}
