//! Repeats the change of a generated file in its source, so that the generator's next run keeps it.
//!
//! A pipeline runs the source, and no render shows its result. So only a word is replaced, in a line that both have.

use std::sync::LazyLock;

use model::RepoPath;
use model::live_appliers::GeneratedFile;
use regex::Regex;

use crate::evaluated::is_plain_word;
use crate::{Files, Obstacle, Site, Stop};

static LINE: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"^\s*((?:- +)?["']?[\w./-]+["']?: +|- +)(["']?)([^\s"']+)(["']?)(?:\s+#.*)?\s*$"#)
        .ok()
});

/// A line with one scalar.
struct Line<'t> {
    text: &'t str,
    key: &'t str,
    quote: &'t str,
    value: regex::Match<'t>,
}

impl<'t> Line<'t> {
    fn read(text: &'t str) -> Option<Self> {
        let found = LINE.as_ref()?.captures(text).filter(|it| it[2] == it[4])?;
        Some(Self {
            text,
            key: found
                .get(1)?
                .as_str()
                .trim_matches(['-', ' ', ':', '"', '\'']),
            quote: found.get(2)?.as_str(),
            value: found.get(3)?,
        })
    }

    /// Returns the lines of a text that say the same, each with its position.
    fn find_in<'o>(&self, text: &'o str) -> Vec<(usize, Line<'o>)> {
        let lines = text.split_inclusive('\n').enumerate();
        let lines = lines.filter_map(|(at, it)| Some((at, Line::read(it)?)));
        lines
            .filter(|(_, it)| it.key == self.key && it.value.as_str() == self.value.as_str())
            .collect()
    }

    /// Returns it with the value of another line. That may need quotes, so as not to read as a number.
    fn with_value_of(&self, new: &Line<'_>) -> String {
        let quote = if self.quote.is_empty() { new.quote } else { "" };
        let (before, after) = (
            &self.text[..self.value.start()],
            &self.text[self.value.end()..],
        );
        format!("{before}{quote}{}{quote}{after}", new.value.as_str())
    }
}

/// Returns the sources of the generated files among a proposal's, with the same changes.
///
/// # Errors
/// Fails with the reason if a source cannot take one.
pub fn changes_of_sources(site: Site<'_>, files: &Files) -> Result<Files, Stop> {
    let mut sources = Files::new();
    for generated in site.readers.generated_files() {
        let Some(content) = files.get(&generated.path) else {
            continue;
        };

        let source = match sources.get(&generated.source) {
            Some(changed) => changed.clone().and_then(|it| String::from_utf8(it).ok()),
            None => site.tree.utf8_text(&generated.source)?,
        };
        let pair = Pair {
            site,
            generated,
            before: site.tree.utf8_text(&generated.path)?.unwrap_or_default(),
            source: source.unwrap_or_default(),
        };
        let changed = pair.repeat(&String::from_utf8_lossy(
            content.as_deref().unwrap_or_default(),
        ))?;
        sources.insert(generated.source.clone(), Some(changed.into_bytes()));
    }
    Ok(sources)
}

struct Pair<'a> {
    site: Site<'a>,
    generated: &'a GeneratedFile,
    /// The texts of the generated file and of its source.
    before: String,
    source: String,
}

impl Pair<'_> {
    /// Returns the source that gives `after`.
    fn repeat(&self, after: &str) -> Result<String, Stop> {
        let GeneratedFile {
            source,
            edits_source,
            ..
        } = self.generated;
        if !edits_source {
            return Err(Stop::Refused(
                deployed::Obstacle::of_generated(self.generated).into(),
            ));
        }
        if let Some(obstacle) = self.site.obstacle_to(source) {
            return Err(self.refused(&obstacle.reason));
        }
        if self.site.readers.is_deployed(source) {
            return Err(self.refused("a deployment reads that file too"));
        }

        let [old, new] =
            [&self.before[..], after].map(|it| Vec::from_iter(it.split_inclusive('\n')));
        if old.len() != new.len() {
            return Err(self.refused("the edit adds or removes a line"));
        }

        let mut lines = Vec::from_iter(self.source.split_inclusive('\n').map(str::to_owned));
        for (old, new) in old.into_iter().zip(new).filter(|(old, new)| old != new) {
            let (position, line) = self.repeat_line(old, new)?;
            lines[position] = line;
        }
        Ok(lines.concat())
    }

    fn repeat_line(&self, old: &str, new: &str) -> Result<(usize, String), Stop> {
        let is_word = |(old, new): &(Line<'_>, Line<'_>)| {
            old.key == new.key && is_plain_word(new.value.as_str())
        };
        let Some((old, new)) = Line::read(old).zip(Line::read(new)).filter(is_word) else {
            return Err(
                self.refused("only a value of letters, digits and ._:/@+- is written there")
            );
        };

        // Of two equal lines, the source may spell out one and compute the other.
        let ([(position, own)], [_]) = (
            &old.find_in(&self.source)[..],
            &old.find_in(&self.before)[..],
        ) else {
            return Err(self.refused("the two do not have the changed line exactly once"));
        };
        let is_yaml = self
            .generated
            .source
            .file_name()
            .split('.')
            .any(|it| it == "yaml" || it == "yml");
        if own.quote.is_empty() && !new.quote.is_empty() && !is_yaml {
            return Err(self.refused("the value would need quotes there"));
        }
        if let Some(other) = self.other_with(&old)? {
            return Err(self.refused(&format!("{other} may have that line from there too")));
        }

        Ok((*position, own.with_value_of(&new)))
    }

    /// Returns another file that may be generated and has a line, unless it has a source of its own for that. The template
    /// of one environment often builds on that of another.
    fn other_with(&self, line: &Line<'_>) -> Result<Option<RepoPath>, Stop> {
        let has_line = |file: &RepoPath| {
            let text = self.site.tree.utf8_text(file)?.unwrap_or_default();
            Ok::<_, Stop>(!line.find_in(&text).is_empty())
        };

        for other in self
            .site
            .readers
            .generated_files()
            .filter(|it| it.path != self.generated.path)
        {
            let has_same_source = other.source == self.generated.source;
            if has_line(&other.path)? && (has_same_source || !has_line(&other.source)?) {
                return Ok(Some(other.path.clone()));
            }
        }

        // The history may not show that a namesake or a neighbour is generated too.
        let (own, mut alike) = (&self.generated.path, Vec::new());
        self.site.tree.files.visit(|file, _| {
            let is_alike = file.file_name() == own.file_name() || file.parent() == own.parent();
            alike.extend(is_alike.then(|| file.clone()));
        });
        alike.retain(|file| {
            !self
                .site
                .readers
                .generated_files()
                .any(|it| it.path == *file || it.source == *file)
        });
        for other in alike {
            if has_line(&other)? {
                return Ok(Some(other));
            }
        }
        Ok(None)
    }

    fn refused(&self, why: &str) -> Stop {
        let GeneratedFile { path, source, .. } = self.generated;
        Stop::Refused(Obstacle {
            file: Some(path.clone()),
            line: None,
            reason: format!("{path} is generated from {source}, and {why}"),
            remedy: format!("make the change in {source}"),
        })
    }
}
