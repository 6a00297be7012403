//! A lazy cache of the files that a plan touches.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use model::{Content, FileEntry, FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::sections::Sections;
use crate::folder::Document;
use yaml::encoding;

use yaml::{self, FieldLines, NodePath};

/// The maximum number of cached bytes.
const KEPT: usize = 32 << 20;

/// Reads files of a tree, and keeps some of them.
pub(crate) struct Texts<'a> {
    pub(super) tree: FileTree<'a>,
    open: BTreeMap<RepoPath, Arc<OpenFile>>,
    bytes: usize,
    /// Files that are planned to hold something else.
    replaced: BTreeMap<RepoPath, Arc<OpenFile>>,
}

/// A file as it was read.
#[derive(Default)]
pub(crate) struct OpenFile {
    /// The text, or `None` where there is no file.
    pub(crate) text: Option<String>,
    /// Its parsed documents, computed on demand.
    values: OnceLock<Vec<Value>>,
    pub(super) sections: Sections,
    /// The lines of their fields, computed on demand.
    places: OnceLock<Option<FieldLines>>,
}

impl OpenFile {
    fn of(path: &RepoPath, bytes: &[u8]) -> Self {
        let Some(text) = encoding::manifest_text(path.file_name(), bytes).map(Cow::into_owned)
        else {
            return Self::default();
        };
        Self {
            sections: Sections::of(&text),
            text: Some(text),
            ..Self::default()
        }
    }

    /// Returns the values of all documents.
    pub(crate) fn values(&self) -> &[Value] {
        let add = |values: &mut Vec<Value>, it: yaml::Reading| values.push(it.value);
        let parse = || yaml::fold(self.text.as_deref()?, &[], Vec::new, add).ok();
        self.values.get_or_init(|| parse().unwrap_or_default())
    }

    /// Returns the value of a document; null if the file does not have it.
    pub(crate) fn value(&self, document: &Document) -> Cow<'_, Value> {
        let text = self.text.as_deref().filter(|_| self.values.get().is_none());
        match text.and_then(|text| self.sections.find(text, document)) {
            Some((_, value)) => Cow::Owned(value),
            None => document.position().get(self.values()).unwrap_or_default(),
        }
    }

    /// Returns the line of a field of a document, or of the nearest thing above it that is written.
    pub(crate) fn line_of(&self, document: &Document, field: &NodePath) -> Option<u32> {
        let field = document.position().path_to(field.steps());
        self.places()?.line_of(document.index, &field)
    }

    /// Returns the first field of a document that begins in a line.
    pub(crate) fn field_in(&self, document: &Document, line: u32) -> Option<NodePath> {
        self.places()?.field_in(document.index, line)
    }

    fn places(&self) -> Option<&FieldLines> {
        let read = || FieldLines::read(self.text.as_deref()?).ok();
        self.places.get_or_init(read).as_ref()
    }
}

impl<'a> Texts<'a> {
    pub(crate) fn new(tree: FileTree<'a>) -> Self {
        Self {
            tree,
            open: BTreeMap::new(),
            bytes: 0,
            replaced: BTreeMap::new(),
        }
    }

    /// Reads a file of an accepted folder. What is no text, or no YAML, holds no value.
    pub(crate) fn open(&mut self, path: &RepoPath) -> Result<Arc<OpenFile>, ReadError> {
        let kept = self.replaced.get(path).or_else(|| self.open.get(path));
        if let Some(open) = kept {
            return Ok(Arc::clone(open));
        }
        let open = Arc::new(self.read(path)?);
        let bytes = open.text.as_ref().map_or(0, String::len);
        if self.bytes + bytes > KEPT {
            self.open.clear();
            self.bytes = 0;
        }
        self.bytes += bytes;
        self.open.insert(path.clone(), Arc::clone(&open));
        Ok(open)
    }

    /// Overrides a file's content for later reads; `None` deletes it.
    pub(crate) fn replace(&mut self, path: &RepoPath, bytes: Option<&[u8]>) {
        let open = bytes.map_or_else(OpenFile::default, |bytes| OpenFile::of(path, bytes));
        self.replaced.insert(path.clone(), Arc::new(open));
    }

    /// Drops the override of a file.
    pub(crate) fn restore(&mut self, path: &RepoPath) {
        self.replaced.remove(path);
    }

    fn read(&self, path: &RepoPath) -> Result<OpenFile, ReadError> {
        let Some(FileEntry::Regular { content, .. }) = self.tree.files.get(path) else {
            return Ok(OpenFile::default());
        };
        let Content::Bytes(bytes) = self.tree.contents.read(content)? else {
            return Ok(OpenFile::default());
        };
        Ok(OpenFile::of(path, &bytes))
    }

    /// Encodes a text as the commit stores a file. Returns `None` if that is UTF-8.
    pub(crate) fn encoded(
        &self,
        path: &RepoPath,
        text: &str,
    ) -> Result<Option<Vec<u8>>, ReadError> {
        let Some(FileEntry::Regular { content, .. }) = self.tree.files.get(path) else {
            return Ok(None);
        };
        Ok(match self.tree.contents.read(content)? {
            Content::Bytes(bytes) => encoding::encode_like(&bytes, text),
            Content::TooLarge { .. } => None,
        })
    }
}
