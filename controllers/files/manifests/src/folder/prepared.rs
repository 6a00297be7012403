//! Files scanned before the folder index is built, so that a caller can scan on several threads.

use std::iter::Peekable;

use model::{Content, Contents, FileChange, FileEntry, FolderPath, ReadError, RepoPath};

use super::scan::{Read, ScannedFile, needs_content, scan};

/// Scanned files of one folder, in the order in which the index visits them.
#[derive(Debug, Default)]
pub struct Prepared(Vec<(RepoPath, ScannedFile)>);

/// The prepared files that the index has not consumed yet.
pub(super) struct PreparedQueue<'a>(
    Peekable<Box<dyn Iterator<Item = (RepoPath, ScannedFile)> + 'a>>,
);

impl Prepared {
    /// Scans some files of a folder. One that cannot be read is left out: it may be one that ignore rules hide.
    pub fn scan(folder: &FolderPath, files: &[FileChange], contents: &dyn Contents) -> Self {
        let scanned = files.iter().filter_map(|FileChange { path, entry }| {
            let below = folder.strip(path)?;
            let file = read_file(folder, path, below, entry.as_ref()?, contents);
            Some((path.clone(), file.ok()?))
        });
        Self(scanned.collect())
    }
}

impl<'a> PreparedQueue<'a> {
    pub(super) fn new(pieces: impl IntoIterator<Item = Prepared, IntoIter: 'a>) -> Self {
        let files: Box<dyn Iterator<Item = _>> =
            Box::new(pieces.into_iter().flat_map(|piece| piece.0));
        Self(files.peekable())
    }

    /// Takes the next file, if it is that one.
    pub(super) fn take(&mut self, path: &RepoPath) -> Option<ScannedFile> {
        self.0
            .next_if(|(next, _)| next == path)
            .map(|(_, file)| file)
    }
}

/// Reads and scans one file of a folder; `below` is its path in it.
pub(super) fn read_file(
    folder: &FolderPath,
    path: &RepoPath,
    below: &str,
    entry: &FileEntry,
    contents: &dyn Contents,
) -> Result<ScannedFile, ReadError> {
    let content = match entry {
        FileEntry::Regular { content, .. } if needs_content(below, entry) => {
            Some(contents.read(content)?)
        }
        FileEntry::Regular { .. } | FileEntry::Symlink | FileEntry::Submodule => None,
    };
    let read = match &content {
        Some(Content::Bytes(bytes)) => Read::Bytes(bytes),
        Some(Content::TooLarge { .. }) => Read::TooLarge,
        None => Read::Bytes(&[]),
    };
    Ok(scan(folder, path, below, entry, read))
}
