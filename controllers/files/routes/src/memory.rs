//! Gives documents the form of files, for a build that has none in Git.

use kustomize::overlay::Overlay;
use model::files::Content;
use model::{ContentId, Contents, FileTree, Files, ReadError, RepoPath};
use serde_json::Value;

struct NoContents;

impl Contents for NoContents {
    fn read(&self, id: &ContentId) -> Result<Content, ReadError> {
        Err(ReadError {
            id: *id,
            source: "there is no such file".into(),
        })
    }
}

/// Runs `work` on a tree that has one file for each document.
pub(crate) fn with_tree<T>(
    documents: impl IntoIterator<Item = (String, Value)>,
    work: impl FnOnce(FileTree<'_>) -> Option<T>,
) -> Option<T> {
    let file = |(path, document): (String, Value)| {
        let text = yaml::canonical(document.as_object()?);
        Some((RepoPath::new(&path).ok()?, Some(text.into_bytes())))
    };
    let files: Option<crate::Files> = documents.into_iter().map(file).collect();
    let empty = FileTree {
        files: &Files::default(),
        contents: &NoContents,
    };
    work(Overlay::new(empty, &files?).tree())
}
