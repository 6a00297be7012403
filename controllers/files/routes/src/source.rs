//! Reads a file as documents, and edits one value in it.
//!
//! The actions of a template are masked, so that its literal text reads as YAML. If it still does not, each line is a
//! document of its own.

use std::ops::Range;

use kustomize::change::marker;
use model::{Content, FileEntry, FileTree, ReadError, RepoPath};
use serde_json::Value;
use yaml::{self, FieldLines, NodePath, encoding};

use crate::evaluated::gains_action;
use crate::path::{Step, get, set};

/// Surrounds the number of a masked action.
const MASK: [&str; 2] = ["zqzq", "qzqz"];

pub(crate) struct Source {
    pub(crate) file: RepoPath,
    pub(crate) documents: Vec<Document>,
    pub(crate) is_template: bool,
    bytes: std::sync::Arc<[u8]>,
    text: String,
    masked: String,
    /// Each mask with the text that it stands for.
    masks: Vec<(String, String)>,
}

pub(crate) struct Document {
    pub(crate) value: Value,
    /// Whether it is one line of a template that does not parse.
    pub(crate) is_line: bool,
    /// The part of the masked text that has it, and its index there.
    range: Range<usize>,
    index: usize,
}

/// Whether a text of a source has an action or a token, and so may render as anything.
pub(crate) fn is_pattern(text: &str) -> bool {
    text.contains(MASK[0]) || text.contains("{{") || text.contains("${")
}

impl Source {
    /// Returns `None` for a file that is not text, or is encrypted.
    pub(crate) fn read(
        tree: FileTree<'_>,
        file: &RepoPath,
        is_template: bool,
    ) -> Result<Option<Self>, ReadError> {
        let Some(FileEntry::Regular { content, .. }) = tree.files.get(file) else {
            return Ok(None);
        };
        let Content::Bytes(bytes) = tree.contents.read(content)? else {
            return Ok(None);
        };
        let text = encoding::manifest_text(file.file_name(), &bytes).map(String::from);
        let Some(text) = text.filter(|it| !it.contains("ENC[") && !it.contains(MASK[0])) else {
            return Ok(None);
        };

        let (masked, masks) = match is_template {
            true => mask(&text),
            false => (text.clone(), Vec::new()),
        };
        let whole = yaml::read(&masked).ok();
        let whole = whole.filter(|all| !is_template || all.iter().all(|it| it.problem.is_none()));
        let documents = match whole {
            Some(all) => Vec::from_iter(all.into_iter().enumerate().map(|(index, it)| Document {
                value: it.value,
                is_line: false,
                range: 0..masked.len(),
                index,
            })),
            None if is_template => lines(&masked),
            None => Vec::new(),
        };
        Ok(Some(Self {
            file: file.clone(),
            documents,
            is_template,
            bytes,
            text,
            masked,
            masks,
        }))
    }

    pub(crate) fn contains(&self, text: &str) -> bool {
        self.text.contains(text)
    }

    /// Returns the line of a value, or of the nearest map above it.
    pub(crate) fn line(&self, document: usize, path: &[Step]) -> Option<u32> {
        let Document { range, index, .. } = self.documents.get(document)?;
        let lines = FieldLines::read(&self.masked[range.clone()]).ok()?;
        let line = lines.line_of(*index, &NodePath::of_steps(yaml_steps(path).collect()))?;
        let before = self.masked[..range.start].matches('\n').count();
        // A mask of several lines has moved those after it.
        let has_moved = self.masks.iter().any(|(_, it)| it.contains('\n'));
        (!has_moved).then_some(line + u32::try_from(before).ok()?)
    }

    /// Returns the file with another value. With `marks`, a new key gets our comment. `None` if the edit is not
    /// possible, or would change an action.
    pub(crate) fn edit(
        &self,
        (document, path): (usize, &[Step]),
        new: Option<&Value>,
        marks: bool,
    ) -> Option<Vec<u8>> {
        let Document {
            value,
            range,
            index,
            ..
        } = self.documents.get(document)?;
        let (before, mut value) = (&self.masked[range.clone()], value.clone());
        set(&mut value, path, new)?;
        if new.is_none() {
            self.remove_emptied(&mut value, document, path);
        }

        let mut edited = yaml::edit(before, &[(*index, &value)]).ok()?;
        if marks && self.masks.is_empty() {
            edited = marker::mark_keys(before, edited);
        }
        let mut text = [
            &self.masked[..range.start],
            &edited,
            &self.masked[range.end..],
        ]
        .concat();
        for (mask, action) in &self.masks {
            if text.matches(mask).count() != 1 {
                return None;
            }
            text = text.replace(mask, action);
        }

        let text = encoding::file_text(self.file.file_name(), &self.text, text)?;
        if text == self.text || gains_action(&self.text, &text) {
            return None;
        }
        Some(encoding::encode_like(&self.bytes, &text).unwrap_or_else(|| text.into_bytes()))
    }

    /// Whether a value has our comment, or is in a map that has it.
    pub(crate) fn is_own(&self, document: usize, path: &[Step]) -> bool {
        let steps = [yaml::Step::Item(self.documents[document].index)]
            .into_iter()
            .chain(yaml_steps(path));
        let steps = Vec::from_iter(steps);
        marker::marked(&self.file, &self.masked)
            .iter()
            .any(|mark| steps.starts_with(mark))
    }

    /// Removes the maps of ours that a removal leaves empty.
    fn remove_emptied(&self, value: &mut Value, document: usize, path: &[Step]) {
        for depth in (1..path.len()).rev() {
            let outer = &path[..depth];
            let is_empty = get(value, outer).is_some_and(|it| *it == serde_json::json!({}));
            if is_empty && self.is_own(document, outer) {
                set(value, outer, None);
            }
        }
    }
}

/// Returns the part of a path that is outside of any nested text.
fn yaml_steps(path: &[Step]) -> impl Iterator<Item = yaml::Step> {
    path.iter().map_while(|step| match step {
        Step::Key(key) => Some(yaml::Step::Key(key.clone())),
        Step::Item(at) => Some(yaml::Step::Item(*at)),
        Step::Text => None,
    })
}

fn lines(text: &str) -> Vec<Document> {
    let (mut documents, mut start) = (Vec::new(), 0);
    for line in text.split_inclusive('\n') {
        let range = start + line.len() - line.trim_start().len()..start + line.len();
        start += line.len();
        if let Ok([value]) =
            <[Value; 1]>::try_from(yaml::values(&text[range.clone()]).unwrap_or_default())
        {
            documents.push(Document {
                value,
                is_line: true,
                range,
                index: 0,
            });
        }
    }
    documents
}

/// Replaces each action by a word, and each line of nothing but actions by a comment.
fn mask(template: &str) -> (String, Vec<(String, String)>) {
    let (mut text, mut masks, mut rest) = (String::new(), Vec::new(), template);
    while let Some(start) = rest.find("{{") {
        let end = start + action_length(&rest[start..]);
        let word = format!("{}{}{}", MASK[0], masks.len(), MASK[1]);
        text += &rest[..start];
        text += &word;
        masks.push((word, rest[start..end].to_owned()));
        rest = &rest[end..];
    }
    text += rest;

    // From the end, because such a line belongs to the same block as the text after it.
    let (mut lines, mut indent) = (Vec::new(), "");
    for line in text.split_inclusive('\n').rev() {
        let content = line.trim();
        let is_only_actions = content.starts_with(MASK[0])
            && content.split(MASK[1]).all(|part| {
                let number = part.trim_start().trim_start_matches(MASK[0]);
                number.chars().all(|it| it.is_ascii_digit())
            });
        if is_only_actions {
            let original = line.trim_end();
            let comment = format!("{indent}# {content}");
            lines.push(line.replacen(original, &comment, 1));
            masks.insert(0, (comment, original.to_owned()));
        } else {
            if !content.is_empty() {
                indent = &line[..line.len() - line.trim_start().len()];
            }
            lines.push(line.to_owned());
        }
    }
    (lines.into_iter().rev().collect(), masks)
}

/// Returns the length of the action at the start of a text. A string or a comment in it may have braces.
fn action_length(text: &str) -> usize {
    let mut at = "{{".len();
    while let Some(letter) = text[at..].chars().next() {
        let rest = &text[at..];
        let until = |end: &str| {
            rest[1..]
                .find(end)
                .map_or(rest.len(), |it| 1 + it + end.len())
        };
        at += match letter {
            _ if rest.starts_with("}}") => return at + "}}".len(),
            _ if rest.starts_with("/*") => until("*/"),
            '`' => until("`"),
            '"' => {
                let unescaped = rest.replace("\\\\", "  ").replace("\\\"", "  ");
                unescaped[1..].find('"').map_or(rest.len(), |it| it + 2)
            }
            _ => letter.len_utf8(),
        };
    }
    text.len()
}
