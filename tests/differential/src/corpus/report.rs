//! Results of a corpus run.

use std::collections::BTreeMap;
use std::fmt;

#[derive(Debug, Default)]
pub struct Report {
    pub name: String,
    pub texts: usize,
    /// Files that neither parser accepts.
    pub unreadable: usize,
    /// Files that only our parser rejects, by reason.
    pub not_taken: BTreeMap<String, usize>,
    pub documents: usize,
    pub edits: usize,
    /// Edits that the oracle confirmed.
    pub accepted: usize,
    /// The edits that were refused, by reason.
    pub refused: BTreeMap<String, Vec<String>>,
    /// Failure messages.
    pub wrong: Vec<String>,
}

impl Report {
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            ..Self::default()
        }
    }

    /// Returns how many edits were refused.
    pub fn refusals(&self) -> usize {
        self.refused.values().map(Vec::len).sum()
    }

    /// Panics with the first failures.
    pub fn assert_nothing_wrong(&self) {
        assert!(
            self.wrong.is_empty(),
            "{self}\n{} wrong, among them:\n{}",
            self.wrong.len(),
            self.wrong
                .iter()
                .take(5)
                .cloned()
                .collect::<Vec<_>>()
                .join("\n\n")
        );
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{}: {} texts ({} unreadable), {} documents, {} edits: {} accepted, {} refused, {} wrong",
            self.name,
            self.texts,
            self.unreadable,
            self.documents,
            self.edits,
            self.accepted,
            self.refusals(),
            self.wrong.len()
        )?;
        for (reason, edits) in &self.refused {
            let first = edits.first().map_or("", String::as_str);
            writeln!(f, "  {:>6} refused: {reason}, first {first}", edits.len())?;
        }
        for (reason, count) in &self.not_taken {
            writeln!(f, "  {count:>6} files rejected: {reason}")?;
        }
        Ok(())
    }
}
