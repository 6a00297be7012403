//! Loads the files of one commit for one build, and records which paths were accessed.

use std::cell::{Cell, OnceCell};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use model::files::{Content, ReadError};
use model::{ContentId, FileChange, FileEntry, FileTree, Files, FolderPath, RepoPath};

use super::cache::Cache;
use super::issue::Issue;
use super::lines::offset;
use super::manifest::{Manifests, too_large, unreadable_manifests};
use super::merge::Texts;
use super::node::{FileId, Site};
use super::outline::Outline;
use super::overlay::content_id;
use super::parse::{Inline, Kustomization, parse};

use super::read::{Purpose, manifests};
use yaml::encoding::{Utf16, as_utf8};

/// The paths that a build accessed and what it found there. Another commit with the same entries at these paths builds
/// to the same result.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reads(BTreeMap<RepoPath, Seen>);

/// The kind of entry at a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Seen {
    Nothing,
    Folder,
    File(ContentId),
    /// A symbolic link or a submodule, which is never followed.
    Opaque,
}

/// The paths at which a build would find something else in one tree than in another.
pub struct ChangedEntries(BTreeSet<RepoPath>);

impl ChangedEntries {
    pub fn between(before: &Files, after: &Files) -> Self {
        let mut paths = BTreeSet::new();
        for FileChange { path, .. } in after.changes_since(before) {
            // A folder exists only while it has a file.
            let folders = path.parent().ancestors();
            let folders = folders.filter_map(|it| it.as_repo_path().cloned());
            paths.extend(folders.take_while(|it| see(before, it) != see(after, it)));
            paths.insert(path);
        }
        Self(paths)
    }
}

impl Reads {
    /// Whether it still holds after some changes of a tree for which it held. For many builds and a small commit, that is
    /// much cheaper than [`hold_for`](Self::hold_for).
    pub fn outlast(&self, changed: &ChangedEntries) -> bool {
        match changed.0.len() < self.0.len() {
            true => !changed.0.iter().any(|it| self.has(it)),
            false => !self.paths().any(|it| changed.0.contains(it)),
        }
    }

    /// Whether this tree has the same entries at all recorded paths.
    pub fn hold_for(&self, files: &Files) -> bool {
        self.0.iter().all(|(path, seen)| see(files, path) == *seen)
    }

    /// Returns what a tree has at the recorded paths, and the files among them whose content differs. Returns `None` if
    /// anything but content differs.
    pub(super) fn compare(
        &self,
        tree: FileTree<'_>,
    ) -> Result<Option<(Self, Vec<RepoPath>)>, ReadError> {
        let (mut reads, mut changed) = (self.clone(), Vec::new());
        for (path, seen) in &mut reads.0 {
            match (*seen, see(tree.files, path)) {
                (before, now) if before == now => {}
                (Seen::File(before), Seen::File(now)) => {
                    *seen = Seen::File(now);
                    // Committing a file of an overlay changes its id, but not its content.
                    let content = tree.contents.read(&now)?;
                    if !matches!(content, Content::Bytes(it) if content_id(&it) == before) {
                        changed.push(path.clone());
                    }
                }
                _ => return Ok(None),
            }
        }
        Ok(Some((reads, changed)))
    }

    /// Whether a path was accessed, existing or not.
    pub fn has(&self, path: &RepoPath) -> bool {
        self.0.contains_key(path)
    }

    /// Returns every accessed path, including those that do not exist.
    pub fn paths(&self) -> impl Iterator<Item = &RepoPath> {
        self.0.keys()
    }

    /// Returns the files that were read.
    pub fn files(&self) -> impl Iterator<Item = &RepoPath> {
        let files = self.0.iter();
        files.filter_map(|(path, seen)| matches!(seen, Seen::File(_)).then_some(path))
    }
}

/// Starts every text that was converted from UTF-16, which is therefore not the content of its file.
const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";

/// Returns the bytes that sites count in: UTF-8, also where the file is UTF-16.
fn transcoded(bytes: Arc<[u8]>) -> Arc<[u8]> {
    match Utf16::of(&bytes) {
        Some(_) => as_utf8(&bytes).into(),
        None => bytes,
    }
}

fn see(files: &Files, path: &RepoPath) -> Seen {
    match files.get(path) {
        Some(FileEntry::Regular { content, .. }) => Seen::File(*content),
        Some(FileEntry::Symlink | FileEntry::Submodule) => Seen::Opaque,
        None if files.is_folder(path) => Seen::Folder,
        None => Seen::Nothing,
    }
}

/// Reads files and remembers which.
pub(crate) struct Loader<'a> {
    tree: FileTree<'a>,
    cache: &'a mut Cache,
    texts: HashMap<FileId, OnceCell<Arc<[u8]>>>,
    /// The inline patches whose text is not that of their file, by where they start.
    decoded: BTreeMap<Site, String>,
    reads: Reads,
    /// A read error deferred from a call that cannot fail.
    failure: Cell<Option<ReadError>>,
}

impl<'a> Loader<'a> {
    pub(crate) fn new(tree: FileTree<'a>, cache: &'a mut Cache) -> Self {
        Self {
            tree,
            cache,
            texts: HashMap::new(),
            decoded: BTreeMap::new(),
            reads: Reads::default(),
            failure: Cell::new(None),
        }
    }

    /// Returns the id of a file.
    pub(crate) fn id(&mut self, path: &RepoPath) -> FileId {
        let id = self.cache.id(path);
        self.texts.entry(id).or_default();
        id
    }

    pub(crate) fn path(&self, id: FileId) -> Option<&RepoPath> {
        self.cache.path(id)
    }

    pub(crate) fn additions(&self, folder: &FolderPath) -> Arc<crate::Additions> {
        self.cache
            .additions
            .get(folder)
            .cloned()
            .unwrap_or_default()
    }

    /// Returns what is at a path.
    pub(crate) fn see(&mut self, path: &RepoPath) -> Seen {
        if let Some(seen) = self.reads.0.get(path) {
            return *seen;
        }
        let seen = see(self.tree.files, path);
        self.reads.0.insert(path.clone(), seen);
        seen
    }

    /// Returns the first component of a path that is a symbolic link or a submodule, including the path itself.
    pub(crate) fn opaque(&mut self, path: &RepoPath) -> Option<RepoPath> {
        let text = path.as_str();
        let ends = text.match_indices('/').map(|(at, _)| at);
        let ways: Vec<RepoPath> = ends
            .chain([text.len()])
            .filter_map(|end| RepoPath::new(&text[..end]).ok())
            .collect();
        ways.into_iter().find(|way| self.see(way) == Seen::Opaque)
    }

    /// Returns the content of a file; `None` if it is not a file or exceeds the size limit.
    pub(crate) fn bytes(&mut self, path: &RepoPath) -> Result<Option<Arc<[u8]>>, ReadError> {
        let Seen::File(content) = self.see(path) else {
            return Ok(None);
        };
        let id = self.id(path);
        let text = self.texts.entry(id).or_default();
        if let Some(bytes) = text.get().filter(|bytes| !bytes.starts_with(UTF8_MARK)) {
            return Ok(Some(bytes.clone()));
        }
        Ok(match self.tree.contents.read(&content)? {
            Content::Bytes(bytes) => {
                text.get_or_init(|| transcoded(bytes.clone()));
                Some(bytes)
            }
            Content::TooLarge { .. } => None,
        })
    }

    /// Returns the parsed documents of a file.
    pub(crate) fn manifests(
        &mut self,
        path: &RepoPath,
        purpose: Purpose,
    ) -> Result<Result<Arc<Manifests>, Box<Issue>>, ReadError> {
        let file = self.id(path);
        let Seen::File(content) = self.see(path) else {
            return Ok(Err(too_large(path).into()));
        };
        if let Some(kept) = self.cache.manifests(file, content, purpose) {
            return Ok(Ok(kept));
        }
        let Some(bytes) = self.bytes(path)? else {
            return Ok(Err(too_large(path).into()));
        };
        Ok(match manifests(&bytes, file, purpose) {
            Ok(read) => {
                let read = Arc::new(read);
                self.cache
                    .keep_manifests(file, content, purpose, read.clone());
                Ok(read)
            }

            Err(problem) => Err(unreadable_manifests(path, problem).into()),
        })
    }

    /// Returns a parsed kustomization file; `None` if it cannot be read.
    pub(crate) fn kustomization(
        &mut self,
        path: &RepoPath,
    ) -> Result<Option<Arc<Kustomization>>, ReadError> {
        let file = self.id(path);
        let Seen::File(content) = self.see(path) else {
            return Ok(None);
        };
        if let Some(kept) = self.cache.kustomization(file, content) {
            return Ok(Some(kept));
        }
        let Some(bytes) = self.bytes(path)? else {
            return Ok(None);
        };
        let mut read = parse(path, &bytes);
        read.outline = Outline::of(&bytes, &read.images);
        let read = Arc::new(read);
        self.cache.keep_kustomization(file, content, read.clone());
        Ok(Some(read))
    }

    /// Makes the sites of an inline patch lead to its text.
    pub(crate) fn register_inline(&mut self, file: FileId, inline: &Inline) {
        if inline.is_decoded {
            self.decoded.insert(
                Site {
                    file,
                    at: inline.at,
                },
                inline.text.clone(),
            );
        }
    }

    /// Returns the line of a place in a file.
    pub(crate) fn line_of(&self, site: Site) -> u32 {
        let text = self.text(site.file);
        let end = text
            .len()
            .min(usize::try_from(site.at).unwrap_or(usize::MAX));
        let breaks = text[..end].iter().filter(|byte| **byte == b'\n').count();
        offset(breaks) + 1
    }

    /// Returns the text of a file, loading it if necessary; empty if that fails.
    fn text(&self, file: FileId) -> &[u8] {
        let Some(text) = self.texts.get(&file) else {
            return &[];
        };
        text.get_or_init(|| {
            let seen = self
                .cache
                .path(file)
                .and_then(|path| self.reads.0.get(path).copied());
            let Some(Seen::File(content)) = seen else {
                return Arc::default();
            };
            match self.tree.contents.read(&content) {
                Ok(Content::Bytes(bytes)) => transcoded(bytes),
                Ok(Content::TooLarge { .. }) => Arc::default(),
                Err(error) => {
                    self.failure.set(Some(error));
                    Arc::default()
                }
            }
        })
    }

    /// Returns the deferred read error, if any.
    pub(crate) fn check(&self) -> Result<(), ReadError> {
        self.failure.take().map_or(Ok(()), Err)
    }

    /// Returns the path of a file in a folder.
    pub(crate) fn in_folder(folder: &FolderPath, name: &str) -> Option<RepoPath> {
        folder.join(name).ok()
    }

    pub(crate) fn into_reads(self) -> Reads {
        self.reads
    }

    /// Consumes the loader and returns its files and recorded reads.
    pub(crate) fn finish(self) -> (Vec<RepoPath>, Reads) {
        (self.cache.paths().to_vec(), self.reads)
    }
}

impl Texts for Loader<'_> {
    fn text_from(&self, site: Site) -> &[u8] {
        if let Some((start, text)) = self.decoded.range(..=site).next_back()
            && start.file == site.file
            && let Some(rest @ [_, ..]) = text.as_bytes().get((site.at - start.at) as usize..)
        {
            return rest;
        }
        let from = usize::try_from(site.at).unwrap_or(usize::MAX);
        self.text(site.file).get(from..).unwrap_or_default()
    }
}
