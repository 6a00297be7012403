//! Reads the nesting of YAML lines from their indentation. Unlike a parser, it sees into a string that has values or a
//! patch. It knows only the block style, which is the one that can have a comment for each key.

use std::ops::RangeInclusive;

use kustomize::change::record::extent;

/// The fields that hold a release's values as a map.
pub(super) const VALUES_FIELDS: [&str; 3] = ["values", "valuesObject", "valuesInline"];

/// The lines of a file.
pub struct Outline<'t> {
    text: &'t str,
    lines: Vec<&'t str>,
}

impl<'t> Outline<'t> {
    pub fn new(text: &'t str) -> Self {
        let text = text.trim_start_matches('\u{feff}');
        Self {
            text,
            lines: text.lines().collect(),
        }
    }

    /// Returns the index of each line that starts a value of a release.
    pub fn lines_of(&self, keys: &[String]) -> Vec<usize> {
        let is_match = |at: &usize| {
            let mut line = Some(*at);
            for key in keys.iter().rev() {
                match line {
                    Some(at) if self.entry(at).is_some_and(|(own, _)| own == key) => {
                        line = self.parent(at);
                    }
                    _ => return false,
                }
            }
            line.is_none_or(|above| self.holds_values(above))
        };
        (0..self.lines.len()).filter(is_match).collect()
    }

    /// Returns the lines of a key, and of the maps above it that have nothing else. Left behind, each would be a null.
    pub(super) fn removable(&self, mut first: usize) -> RangeInclusive<usize> {
        let last = self.end_of(first);
        while let Some(parent) = self.parent(first) {
            let is_only_child = self.end_of(parent) == last
                && (parent + 1..first).all(|between| self.is_blank(between));
            if !is_only_child
                || self
                    .entry(parent)
                    .is_none_or(|(_, value)| !value.is_empty())
            {
                break;
            }
            first = parent;
        }
        first..=last
    }

    /// Widens ranges that together would empty a map to the lines of that map.
    pub(crate) fn widen(&self, ranges: &mut [RangeInclusive<usize>]) {
        let emptied_parent = |range: &RangeInclusive<usize>, all: &[RangeInclusive<usize>]| {
            let parent = self.parent(*range.start())?;
            self.entry(parent).filter(|(_, value)| value.is_empty())?;
            let mut others = (parent + 1..=self.end_of(parent))
                .filter(|at| !self.is_blank(*at) && !range.contains(at))
                .peekable();
            others.peek()?;
            others
                .all(|at| all.iter().any(|other| other.contains(&at)))
                .then(|| self.removable(parent))
        };
        for at in 0..ranges.len() {
            while let Some(wider) = emptied_parent(&ranges[at], ranges) {
                ranges[at] = wider;
            }
        }
    }

    fn holds_values(&self, at: usize) -> bool {
        self.entry(at)
            .is_some_and(|(key, value)| VALUES_FIELDS.contains(&key) || value.starts_with('|'))
    }

    /// Returns the key of a line, and what follows it without a comment.
    fn entry(&self, at: usize) -> Option<(&'t str, &'t str)> {
        let content = self.lines[at].split(" #").next()?.trim();
        let (key, value) = content
            .split_once(": ")
            .or_else(|| Some((content.strip_suffix(':')?, "")))?;
        let key = key.trim_matches(['"', '\'']);
        (!key.starts_with(['-', '#'])).then_some((key, value.trim()))
    }

    fn is_blank(&self, at: usize) -> bool {
        let content = self.lines[at].trim();
        content.is_empty() || content.starts_with('#')
    }

    /// The items of a list may start in the column of its key, so they count as indented by half a step.
    fn depth(&self, at: usize) -> usize {
        let content = self.lines[at].trim_start();
        let is_item = content == "-" || content.starts_with("- ");
        2 * (self.lines[at].len() - content.len()) + usize::from(is_item)
    }

    fn parent(&self, at: usize) -> Option<usize> {
        (0..at).rfind(|above| !self.is_blank(*above) && self.depth(*above) < self.depth(at))
    }

    fn end_of(&self, at: usize) -> usize {
        *extent(self.text, at).end()
    }
}
