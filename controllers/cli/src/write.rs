//! Writes planned edits to disk.

use std::fs;
use std::io::Write as _;
use std::path::Path;

use anyhow::{Context as _, Result};
use manifests::plan::{FileContent, FileEdit};

/// Writes the files one after the other. Where one fails, the error says which ones are written.
pub(super) fn write_all(root: &Path, edits: &[FileEdit]) -> Result<()> {
    for (index, edit) in edits.iter().enumerate() {
        write(root, edit).with_context(|| {
            let [done, left] = [&edits[..index], &edits[index + 1..]].map(|edits| {
                let paths = edits.iter().map(|edit| edit.path.as_str());
                paths.collect::<Vec<_>>().join(", ")
            });
            match (done.is_empty(), left.is_empty()) {
                (true, true) => "nothing is written".to_owned(),
                (true, false) => format!("nothing is written; also left to write: {left}"),
                (false, true) => format!("written already: {done}"),
                (false, false) => format!("written already: {done}; also left to write: {left}"),
            }
        })?;
    }
    Ok(())
}

/// Writes one file so that a reader sees the old content or the new one, and never a part of it.
fn write(root: &Path, edit: &FileEdit) -> Result<()> {
    let path = root.join(edit.path.as_str());
    let written = match &edit.content {
        FileContent::Removed => {
            fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
            remove_empty_parents(root, &path, &std::env::current_dir().unwrap_or_default());
            return Ok(());
        }
        FileContent::Plain(bytes) => replace(&path, bytes),
        FileContent::Encrypted(bytes) => replace(&path, bytes.as_bytes()),
    };
    written.with_context(|| format!("cannot write {}", path.display()))
}

fn replace(path: &Path, bytes: &[u8]) -> Result<()> {
    let parent = path.parent().context("the path has no folder")?;
    fs::create_dir_all(parent)?;
    // A name of its own, because the one of the file may be as long as a name can be.
    let beside = parent.join(format!(".gitops-reverser.{}.part", std::process::id()));
    let written = (|| -> Result<()> {
        let mut file = fs::OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(&beside)?;
        let replaced = fs::symlink_metadata(path).ok();
        if let Some(metadata) = &replaced {
            file.set_permissions(metadata.permissions())?;
        }
        file.write_all(bytes)?;
        // A new file has no content that a crash could lose, and an export has thousands.
        if replaced.is_some() {
            file.sync_all()?;
        }
        fs::rename(&beside, path)?;
        Ok(())
    })();
    if written.is_err() {
        drop(fs::remove_file(&beside));
    }
    written
}

/// Git has no folder without a file, so none is left behind, except for the one that the user's shell is in.
fn remove_empty_parents(root: &Path, path: &Path, current: &Path) {
    let mut parent = path.parent();
    while let Some(folder) = parent.filter(|folder| *folder != root) {
        if folder.canonicalize().is_ok_and(|it| it == current) || fs::remove_dir(folder).is_err() {
            return;
        }
        parent = folder.parent();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_write_lists_the_written_and_the_remaining_files() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("file"), "").unwrap();
        let edits = ["a.yaml", "b/c.yaml", "file/d.yaml", "e.yaml"].map(|path| FileEdit {
            path: model::RepoPath::new(path).unwrap(),
            content: FileContent::Plain(b"a: 1\n".to_vec()),
            held_secret: false,
        });
        let error = write_all(dir.path(), &edits).unwrap_err();
        let error_text = format!("{error:#}");
        assert!(
            error_text.starts_with(
                "written already: a.yaml, b/c.yaml; also left to write: e.yaml: cannot write "
            ),
            "{error_text}"
        );
        assert!(dir.path().join("b/c.yaml").exists());
        assert!(!dir.path().join("e.yaml").exists());
    }

    #[test]
    fn the_current_directory_stays_when_it_becomes_empty() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        let current = root.join("apps");
        fs::create_dir_all(current.join("shop")).unwrap();
        remove_empty_parents(&root, &current.join("shop/web.yaml"), &current);
        assert_eq!(fs::read_dir(current).unwrap().count(), 0);
    }
}
