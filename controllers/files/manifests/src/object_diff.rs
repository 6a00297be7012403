//! Diffs for a reader who may see one object and nothing else of the repository.
//!
//! Context lines come only from the object's own document, so a hunk may have none; `git apply` takes
//! such a diff with `--unidiff-zero`.

use std::collections::HashSet;
use std::ops::Range;

use model::{Content, FileEntry, FileTree, ReadError, ResourceId};
use similar::{ChangeTag, TextDiff};

use crate::folder::Folder;
use crate::plan::{FileContent, FileEdit, Policy};
use yaml::encoding::as_utf8;

/// How many unchanged lines are shown around a change, at most.
const CONTEXT: usize = 3;

/// The inputs of the plan whose edits are diffed.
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
pub(crate) struct Line<'a> {
    pub(crate) tag: ChangeTag,
    text: &'a str,
    pub(crate) old: usize,
    pub(crate) new: usize,
}

impl DiffBase<'_> {
    /// Returns the unified diff of one edit that is made for an object, or for the folder.
    ///
    /// Of a sensitive object only added lines of plain files are shown, such as its entry in a kustomization: a removed
    /// line may be the literal of a generator.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn diff(&self, object: Option<&ResourceId>, edit: &FileEdit) -> Result<String, ReadError> {
        let before = match self.tree.files.get(&edit.path) {
            Some(FileEntry::Regular { content, .. }) => Some(self.tree.contents.read(content)?),
            _ => None,
        };
        let text = |bytes: &[u8]| String::from_utf8_lossy(&as_utf8(bytes)).into_owned();
        let old = match &before {
            Some(Content::Bytes(bytes)) => text(bytes),
            Some(Content::TooLarge { .. }) | None => String::new(),
        };
        let new = match &edit.content {
            FileContent::Plain(bytes) => text(bytes),
            FileContent::Encrypted(_) | FileContent::Removed => String::new(),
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
        let (Some(id), Ok(folder)) = (object, self.folder.accept()) else {
            return Ok(header + &hunks(&lines, &(0..0)));
        };
        let document = folder.find(id).filter(|one| one.path == edit.path);
        let others: Vec<usize> = (folder.documents_of(&edit.path).unwrap_or_default().iter())
            .filter(|one| document.is_none_or(|own| (own.index, own.item) != (one.index, one.item)))
            .map(|one| (one.line as usize).saturating_sub(1))
            .collect();
        let own = match document.filter(|_| !is_sensitive) {
            Some(one) => own_lines(&old, one.line as usize, one.name_line as usize, &others),
            None => 0..0,
        };
        // The values of chart output have no document of their own. A line with several may hold a password.
        let has_several = |line: &Line<'_>| {
            line.tag != ChangeTag::Equal && (line.text.contains(',') || line.text.contains("\\n"))
        };
        let has_other_objects = match self.policy.edits_helm_values && folder.find(id).is_none() {
            true => lines.iter().any(has_several),
            false => !others.is_empty(),
        };
        if removes_foreign_line(&lines, &old[own.clone()], has_other_objects) {
            return Ok(format!("{header}Lines shared with other objects differ\n"));
        }
        Ok(header + &hunks(&lines, &own))
    }
}

pub(crate) fn compare<'a>(old: &[&'a str], new: &[&'a str]) -> Vec<Line<'a>> {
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

/// Returns the indexes of the lines that belong to one document alone. `start` and `name` are its lines (1-based);
/// `others` are the indexes at which the other documents of the file start.
fn own_lines(lines: &[&str], start: usize, name: usize, others: &[usize]) -> Range<usize> {
    let around = document_around(lines, name);
    if !others.iter().any(|other| around.contains(other)) {
        return around;
    }
    // The items of a List and the values of a JSON stream have no separators, and may share a line.
    let start = start.saturating_sub(1);
    let end = others.iter().copied().filter(|other| *other >= start).min();
    let first = lines.get(start).copied().unwrap_or_default();
    let first = first.trim_start_matches([' ', '\t', '-']);
    if !around.contains(&start) || (first.contains('{') && !first.starts_with('{')) {
        return 0..0;
    }
    start..end.map_or(around.end, |end| end.min(around.end))
}

/// Whether a diff would show a line of another object as removed.
fn removes_foreign_line(lines: &[Line<'_>], own: &[&str], has_other_objects: bool) -> bool {
    let own: HashSet<&str> = own.iter().copied().collect();
    let with_tag = |tag| lines.iter().filter(move |line| line.tag == tag);
    let mut foreign = with_tag(ChangeTag::Delete)
        .filter(|line| !own.contains(line.text) && !["", "---"].contains(&line.text.trim()));
    // A last line without a line break is removed and added again when something is appended.
    let only_gets_a_break = |line: &Line<'_>| {
        !line.text.ends_with('\n')
            && with_tag(ChangeTag::Insert)
                .any(|added| added.text.trim_end() == line.text.trim_end())
    };
    foreign.any(|line| has_other_objects || only_gets_a_break(line))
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
    visible_hunks(lines, |line| {
        line.tag != ChangeTag::Equal || own.contains(&line.old)
    })
}

/// Prints the changes and their context, without the lines that are not visible.
pub(crate) fn visible_hunks(lines: &[Line<'_>], is_visible: impl Fn(&Line<'_>) -> bool) -> String {
    let is_changed = |line: &Line<'_>| line.tag != ChangeTag::Equal;
    let is_shown = |at: usize| {
        let near = &lines[at.saturating_sub(CONTEXT)..lines.len().min(at + CONTEXT + 1)];
        is_visible(&lines[at]) && near.iter().any(is_changed)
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

    #[test]
    fn items_of_a_list_own_only_the_lines_that_they_do_not_share() {
        let block = ["items:\n", "- name: a\n", "  key: 1\n", "- name: b\n"];
        assert_eq!(own_lines(&block, 2, 2, &[3]), 1..3);
        assert_eq!(own_lines(&block, 4, 4, &[1]), 3..4);
        let flow = ["items: [{name: a,\n", "  key: 1}, {name: b}]\n"];
        assert!(own_lines(&flow, 2, 2, &[0]).is_empty());
        assert!(own_lines(&["{name: a} {name: b}\n"], 1, 1, &[0]).is_empty());
    }

    #[test]
    fn a_line_of_another_object_is_never_shown_as_removed() {
        let appended = compare(&["key: a"], &["key: a\n", "---\n", "key: b\n"]);
        assert!(removes_foreign_line(&appended, &[], true));
        assert!(removes_foreign_line(&appended, &[], false));
        let old = ["kind: A\n", "name: a\n", "---\n", "kind: A\n", "name: b\n"];
        let removed = compare(&old, &old[3..]);
        assert!(!removes_foreign_line(&removed, &old[..2], true));
    }
}
