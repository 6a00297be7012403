//! Diffs for a reader who may see one object and nothing else of the repository.
//!
//! Context lines come only from the object's own document, so a hunk may have none; `git apply` takes
//! such a diff with `--unidiff-zero`.

use std::ops::Range;

use model::{Content, FileEntry, FileTree, ReadError, ResourceId};
use similar::{ChangeTag, TextDiff};

use crate::folder::Folder;
use crate::plan::{FileContent, FileEdit, Policy};

/// How many unchanged lines are shown around a change, at most.
const CONTEXT: usize = 3;

/// What a plan was made on.
#[derive(Clone, Copy)]
pub struct DiffBase<'a> {
    /// The files of the commit.
    pub tree: FileTree<'a>,
    /// The folder, as the plan left it.
    pub folder: &'a Folder,
    /// The policy of the plan.
    pub policy: &'a Policy,
}

/// One line of a diff, with the number of old and new lines before it.
struct Line<'a> {
    tag: ChangeTag,
    text: &'a str,
    old: usize,
    new: usize,
}

impl DiffBase<'_> {
    /// Returns the unified diff of one edit that is made for an object, or for the folder.
    ///
    /// Of a sensitive object only added lines of plain files are shown, such as its entry in a
    /// kustomization: a removed line may be the literal of a generator.
    ///
    /// # Errors
    /// Returns the content that could not be read.
    pub fn diff(&self, object: Option<&ResourceId>, edit: &FileEdit) -> Result<String, ReadError> {
        let before = match self.tree.files.get(&edit.path) {
            Some(FileEntry::Regular { content, .. }) => Some(self.tree.contents.read(content)?),
            _ => None,
        };
        let old = match &before {
            Some(Content::Bytes(bytes)) => String::from_utf8_lossy(bytes),
            Some(Content::TooLarge { .. }) | None => "".into(),
        };
        let new = match &edit.content {
            FileContent::Plain(bytes) => String::from_utf8_lossy(bytes),
            FileContent::Encrypted(_) | FileContent::Removed => "".into(),
        };
        let name = |side: char, exists: bool| match exists {
            true => format!("{side}/{}", edit.path),
            false => "/dev/null".to_owned(),
        };
        let header = format!(
            "--- {}\n+++ {}\n",
            name('a', before.is_some()),
            name('b', edit.content != FileContent::Removed)
        );
        if matches!(edit.content, FileContent::Encrypted(_)) {
            return Ok(format!("{header}Encrypted content differs\n"));
        }
        let [old, new] = [&old, &new].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
        let lines = compare(&old, &new);
        let is_sensitive = object.is_some_and(|id| self.policy.catalog.is_sensitive(&id.type_id));
        let removes = lines.iter().any(|line| line.tag == ChangeTag::Delete);
        if edit.held_secret || (is_sensitive && removes) {
            return Ok(format!("{header}Content with a secret differs\n"));
        }
        let document = object.and_then(|id| self.folder.accept().ok()?.find(id));
        let own = match document.filter(|document| document.path == edit.path && !is_sensitive) {
            Some(document) => document_around(&old, document.name_line as usize),
            None => 0..0,
        };
        Ok(header + &hunks(&lines, &own))
    }
}

fn compare<'a>(old: &[&'a str], new: &[&'a str]) -> Vec<Line<'a>> {
    // Equal ends are paired first, so that they never show up as removed and added again.
    let is_equal = |(a, b): &(&&str, &&str)| a == b;
    let start = old.iter().zip(new).take_while(is_equal).count();
    let ends = old[start..].iter().rev().zip(new[start..].iter().rev());
    let end = ends.take_while(is_equal).count();
    let (old_middle, new_middle) = (&old[start..old.len() - end], &new[start..new.len() - end]);
    let middle = TextDiff::from_slices(old_middle, new_middle);
    let tags = std::iter::repeat_n(ChangeTag::Equal, start)
        .chain(middle.iter_all_changes().map(|change| change.tag()))
        .chain(std::iter::repeat_n(ChangeTag::Equal, end));
    let (mut at_old, mut at_new) = (0, 0);
    let line = |tag| {
        let line = Line {
            tag,
            text: match tag {
                ChangeTag::Insert => new[at_new],
                ChangeTag::Equal | ChangeTag::Delete => old[at_old],
            },
            old: at_old,
            new: at_new,
        };
        at_old += usize::from(tag != ChangeTag::Insert);
        at_new += usize::from(tag != ChangeTag::Delete);
        line
    };
    tags.map(line).collect()
}

/// Returns the indexes of the lines between the separators around a line, which is counted from 1.
fn document_around(lines: &[&str], line: usize) -> Range<usize> {
    // YAML also ends a line at a lone carriage return; then its line numbers are not ours.
    if lines.iter().any(|line| line.trim_end().contains('\r')) {
        return 0..0;
    }
    let is_separator = |line: &&str| line.starts_with("---") || line.starts_with("...");
    let (above, below) = lines.split_at(line.min(lines.len()));
    let start = above.iter().rposition(is_separator).map_or(0, |at| at + 1);
    let length = below.iter().position(is_separator).unwrap_or(below.len());
    start..above.len() + length
}

fn hunks(lines: &[Line<'_>], own: &Range<usize>) -> String {
    let is_changed = |line: &Line<'_>| line.tag != ChangeTag::Equal;
    let is_shown = |at: usize| {
        let near = &lines[at.saturating_sub(CONTEXT)..lines.len().min(at + CONTEXT + 1)];
        is_changed(&lines[at]) || (own.contains(&lines[at].old) && near.iter().any(is_changed))
    };
    let shown: Vec<usize> = (0..lines.len()).filter(|at| is_shown(*at)).collect();
    let mut text = String::new();
    for run in shown.chunk_by(|a, b| a + 1 == *b) {
        let hunk = &lines[run[0]..run[0] + run.len()];
        if !hunk.iter().any(is_changed) {
            continue;
        }
        let range = |before: usize, without: ChangeTag| {
            let count = hunk.iter().filter(|line| line.tag != without).count();
            format!("{},{count}", before + usize::from(count > 0))
        };
        let old = range(hunk[0].old, ChangeTag::Insert);
        let new = range(hunk[0].new, ChangeTag::Delete);
        text.push_str(&format!("@@ -{old} +{new} @@\n"));
        for line in hunk {
            text.push_str(&format!("{}{}", line.tag, line.text));
            if !line.text.ends_with('\n') {
                text.push_str("\n\\ No newline at end of file\n");
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn diff(old: &str, new: &str, line: Option<usize>) -> String {
        let [old, new] = [old, new].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
        let own = line.map_or(0..0, |line| document_around(&old, line));
        hunks(&compare(&old, &new), &own)
    }

    #[test]
    fn context_stays_inside_the_own_document() {
        let old = "first: 1\n---\nname: own\nkey: a\n---\nlast: 1\n";
        assert_eq!(
            diff(old, &old.replace("key: a", "key: b"), Some(3)),
            "@@ -3,2 +3,2 @@\n name: own\n-key: a\n+key: b\n"
        );
        assert_eq!(
            diff(old, &format!("{old}---\nname: new\n"), None),
            "@@ -6,0 +7,2 @@\n+---\n+name: new\n"
        );
        assert_eq!(
            diff(old, "first: 1\n---\nlast: 1\n", Some(3)),
            "@@ -3,3 +2,0 @@\n-name: own\n-key: a\n----\n"
        );
    }
}
