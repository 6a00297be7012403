//! An in-memory file tree, without a Git store.

use std::collections::BTreeMap;
use std::sync::Arc;

use sha2::{Digest, Sha256};

use super::{Content, ContentId, Contents, FileEntry, FileTree, Files, ReadError};
use crate::path::RepoPath;

/// A set of files with their content, held in memory.
#[derive(Debug, Clone, Default)]
pub struct FilesInMemory {
    /// The entries.
    pub files: Files,
    contents: BTreeMap<ContentId, Arc<[u8]>>,
}

impl FilesInMemory {
    /// Returns the files as a tree to read from.
    pub fn tree(&self) -> FileTree<'_> {
        FileTree {
            files: &self.files,
            contents: self,
        }
    }

    /// Puts a regular file.
    pub fn put(&mut self, path: &RepoPath, bytes: impl Into<Arc<[u8]>>) {
        self.put_file(path, bytes, false);
    }

    /// Puts a regular file, executable or not.
    pub fn put_file(&mut self, path: &RepoPath, bytes: impl Into<Arc<[u8]>>, executable: bool) {
        let bytes = bytes.into();
        let content = ContentId::new(&Sha256::digest(&bytes));
        self.contents.insert(content, bytes);
        self.put_entry(
            path,
            FileEntry::Regular {
                content,
                executable,
            },
        );
    }

    /// Puts an entry without content.
    pub fn put_entry(&mut self, path: &RepoPath, entry: FileEntry) {
        self.files.put(path, entry);
    }

    /// Removes an entry and any folders that become empty.
    pub fn remove(&mut self, path: &RepoPath) {
        self.files.remove(path);
    }

    /// Returns the bytes of a regular file.
    pub fn bytes(&self, path: &RepoPath) -> Option<&Arc<[u8]>> {
        match self.files.get(path)? {
            FileEntry::Regular { content, .. } => self.contents.get(content),
            FileEntry::Symlink | FileEntry::Submodule => None,
        }
    }
}

impl Contents for FilesInMemory {
    fn read(&self, id: &ContentId) -> Result<Content, ReadError> {
        match self.contents.get(id) {
            Some(bytes) => Ok(Content::Bytes(Arc::clone(bytes))),
            None => Err(ReadError {
                id: *id,
                source: "content not found in memory".into(),
            }),
        }
    }
}
