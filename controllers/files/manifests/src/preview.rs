//! Human-readable diffs of a plan's edits.

use model::{Content, FileEntry, FileTree, ReadError, RepoPath};
use similar::TextDiff;

use crate::plan::{FileContent, FileEdit};

/// Returns the unified diff of the edits against the tree they were planned on, in the form that Git prints.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn diff(tree: FileTree<'_>, edits: &[FileEdit]) -> Result<String, ReadError> {
    edits.iter().map(|edit| diff_file(tree, edit)).collect()
}

/// Returns the unified diff of one file. What is encrypted, or should be, is not shown, only that it changes.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn diff_file(tree: FileTree<'_>, edit: &FileEdit) -> Result<String, ReadError> {
    let content = match tree.files.get(&edit.path) {
        Some(FileEntry::Regular { content, .. }) => Some(tree.contents.read(content)?),
        Some(FileEntry::Symlink | FileEntry::Submodule) | None => None,
    };
    let before = match &content {
        Some(Content::Bytes(bytes)) => Some(bytes),
        Some(Content::TooLarge { .. }) | None => None,
    };
    let after = match &edit.content {
        FileContent::Plain(bytes) => Some(bytes.as_slice()),
        FileContent::Encrypted(_) | FileContent::Removed => None,
    };
    let old = before.map_or_else(String::new, |bytes| {
        String::from_utf8_lossy(&yaml::encoding::as_utf8(bytes)).into_owned()
    });
    let new = after.map_or_else(String::new, |bytes| {
        String::from_utf8_lossy(&yaml::encoding::as_utf8(bytes)).into_owned()
    });
    let name = |side: char, present: bool, path: &RepoPath| {
        if present {
            format!("{side}/{path}")
        } else {
            "/dev/null".to_owned()
        }
    };
    let hidden = match edit.content {
        FileContent::Encrypted(_) => Some("Encrypted content differs"),
        FileContent::Plain(_) | FileContent::Removed if edit.held_secret => {
            Some("Content with a secret differs")
        }
        FileContent::Plain(_) | FileContent::Removed => None,
    };
    if let Some(hidden) = hidden {
        let old = name('a', before.is_some(), &edit.path);
        let is_there = edit.content != FileContent::Removed;
        let new = name('b', is_there, &edit.path);
        return Ok(format!("--- {old}\n+++ {new}\n{hidden}\n"));
    }
    let hunks = hunks(&old, &new);
    if hunks.is_empty() {
        return Ok(hunks);
    }
    let old = name('a', before.is_some(), &edit.path);
    let new = name('b', after.is_some(), &edit.path);
    Ok(format!("--- {old}\n+++ {new}\n{hunks}"))
}

/// A line ends where Git ends it: a carriage return alone is part of one, which `similar` neither splits nor prints so.
fn hunks(old: &str, new: &str) -> String {
    let [old, new] = [old, new].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
    let diff = TextDiff::from_slices(&old, &new);
    let mut text = String::new();
    for hunk in diff.unified_diff().context_radius(3).iter_hunks() {
        text.push_str(&format!("{}\n", hunk.header()));
        for change in hunk.iter_changes() {
            text.push_str(&format!("{}{}", change.tag(), change.value()));
            if !text.ends_with('\n') {
                text.push_str("\n\\ No newline at end of file\n");
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use model::FilesInMemory;

    use super::*;

    fn path(text: &str) -> RepoPath {
        RepoPath::new(text).unwrap()
    }

    #[test]
    fn a_carriage_return_alone_ends_no_line() {
        let files = FilesInMemory::from_iter([(path("a.env"), *b"A=1\nB=2\n")]);
        let edit = FileEdit {
            path: path("a.env"),
            content: FileContent::Plain(b"A=x\ry\nB=2\n".to_vec()),
            held_secret: false,
        };
        assert_eq!(
            diff_file(files.tree(), &edit).unwrap(),
            "--- a/a.env\n+++ b/a.env\n@@ -1,2 +1,2 @@\n-A=1\n+A=x\ry\n B=2\n"
        );
    }

    #[test]
    fn a_file_that_ends_in_a_carriage_return_has_no_last_line_break() {
        assert_eq!(
            hunks("a: 1\r", "a: 2\n"),
            "@@ -1 +1 @@\n-a: 1\r\n\\ No newline at end of file\n+a: 2\n"
        );
    }

    #[test]
    fn a_preview_shows_created_and_deleted_files() {
        let files = FilesInMemory::from_iter([(path("old.yaml"), *b"a: 1\n")]);
        let edits = [
            FileEdit {
                path: path("new.yaml"),
                content: FileContent::Plain(b"b: 2".to_vec()),
                held_secret: false,
            },
            FileEdit {
                path: path("old.yaml"),
                content: FileContent::Removed,
                held_secret: false,
            },
        ];
        assert_eq!(
            diff(files.tree(), &edits).unwrap(),
            "--- /dev/null\n+++ b/new.yaml\n@@ -0,0 +1 @@\n+b: 2\n\\ No newline at end of file\n--- a/old.yaml\n+++ /dev/null\n@@ -1 +0,0 @@\n-a: 1\n"
        );
    }
}
