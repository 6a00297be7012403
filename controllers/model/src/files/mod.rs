//! The tree of a commit as plain values: entries by path, with content loaded on demand.
//!
//! [`Files`] shares unchanged folders between commits, so loading the next commit costs time proportional to the
//! change. File content is read through [`Contents`].

mod memory;
mod nodes;

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use crate::path::{FolderPath, RepoPath};
pub use memory::FilesInMemory;
pub use nodes::{Named, Nodes};

/// The hash of an object in the store. Equal ids mean equal content.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ContentId {
    length: u8,
    bytes: [u8; 32],
}

/// One entry of a commit's tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileEntry {
    /// A regular file.
    Regular {
        /// The id of its content.
        content: ContentId,
        /// Whether the mode is `100755`; an edit keeps it.
        executable: bool,
    },
    /// A symbolic link, which is never followed.
    Symlink,
    /// A submodule (gitlink), whose content is elsewhere.
    Submodule,
}

/// A folder of a commit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Directory {
    /// The folder's hash in the store, if known. Folders with the same id are equal.
    pub id: Option<ContentId>,
    /// The folder's children.
    pub nodes: Nodes,
    /// The number of entries, at any depth, whose name is not a valid path or that are nested too deeply. They stay in
    /// the commit and are never read.
    pub left_out: usize,
    /// The entries directly in this folder that have an invalid name, in any order.
    pub unusable: Vec<Unusable>,
}

/// A file whose name is not a valid path. The name is kept so that it can be reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unusable {
    /// The raw bytes of its name, or of its path if the invalid name is that of its folder.
    pub name: Arc<[u8]>,
    /// The rule that it breaks.
    pub rule: &'static str,
}

impl Unusable {
    /// Returns the name with invisible and unprintable characters escaped.
    pub fn escaped(&self) -> String {
        let mut shown = String::new();
        for part in self.name.utf8_chunks() {
            for character in part.valid().chars() {
                if character == '\\' || character.is_control() {
                    shown.extend(character.escape_default());
                } else {
                    shown.push(character);
                }
            }
            for byte in part.invalid() {
                shown.push_str(&format!("\\x{byte:02x}"));
            }
        }
        shown
    }
}

/// A child of a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Node {
    /// A file, a link or a submodule.
    Entry(FileEntry),
    /// A folder. Git has none without a file.
    Folder(Arc<Directory>),
}

/// The entries of one commit, by their path from the root of the repository.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Files {
    root: Arc<Directory>,
}

/// A change to a path between two commits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileChange {
    /// The path.
    pub path: RepoPath,
    /// The new entry; `None` if it was deleted.
    pub entry: Option<FileEntry>,
}

/// The maximum size of a file that is read or written. It fits several objects of the maximum size (1.5 MiB) in any
/// YAML style.
pub const LARGEST_FILE: u64 = 8 << 20;

/// The content of a file.
#[derive(Clone, PartialEq, Eq)]
pub enum Content {
    /// These bytes.
    Bytes(Arc<[u8]>),
    /// The file exceeds the size limit and was not read.
    TooLarge {
        /// The size in bytes.
        size: u64,
    },
}

/// An error reading file content. The write that needed it fails and is retried.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {id:?}")]
pub struct ReadError {
    /// The requested content.
    pub id: ContentId,
    /// The underlying error.
    #[source]
    pub source: Box<dyn std::error::Error + Send + Sync>,
}

/// Reads the content of files.
pub trait Contents {
    /// Reads the content of a file.
    ///
    /// # Errors
    /// Fails if the content cannot be read.
    fn read(&self, id: &ContentId) -> Result<Content, ReadError>;
}

/// The entries of a commit and a reader for their content.
#[derive(Clone, Copy)]
pub struct FileTree<'a> {
    /// The entries.
    pub files: &'a Files,
    /// The reader for their content.
    pub contents: &'a dyn Contents,
}

impl FileTree<'_> {
    /// Returns a regular file in UTF-8. The lines of one in another encoding cannot be rewritten one by one.
    ///
    /// # Errors
    /// Fails if its content cannot be read.
    pub fn utf8_text(self, file: &RepoPath) -> Result<Option<String>, ReadError> {
        let Some(FileEntry::Regular { content, .. }) = self.files.get(file) else {
            return Ok(None);
        };
        Ok(match self.contents.read(content)? {
            Content::Bytes(bytes) => String::from_utf8(bytes.to_vec()).ok(),
            Content::TooLarge { .. } => None,
        })
    }
}

impl ContentId {
    /// Wraps a hash of 1 to 32 bytes; a longer one is truncated.
    pub fn new(hash: &[u8]) -> Self {
        let mut bytes = [0; 32];
        let length = hash.len().min(bytes.len());
        bytes[..length].copy_from_slice(&hash[..length]);
        Self {
            length: u8::try_from(length).unwrap_or(32),
            bytes,
        }
    }

    /// Returns the hash.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.length)]
    }
}

impl Node {
    fn entry(&self) -> Option<&FileEntry> {
        match self {
            Self::Entry(entry) => Some(entry),
            Self::Folder(_) => None,
        }
    }

    /// Returns the folder, where it is one.
    pub fn folder(&self) -> Option<&Arc<Directory>> {
        match self {
            Self::Entry(_) => None,
            Self::Folder(folder) => Some(folder),
        }
    }
}

impl Directory {
    /// Returns the child with this name.
    pub fn get(&self, name: &str) -> Option<&Node> {
        self.nodes.get(name).map(|(_, node)| node)
    }

    /// Returns whether two folders are identical, without comparing their entries.
    fn is(self: &Arc<Self>, other: &Arc<Self>) -> bool {
        Arc::ptr_eq(self, other) || (self.id.is_some() && self.id == other.id)
    }

    /// Returns the entry or folder at a path below this folder.
    fn find(&self, below: &str) -> Option<&Node> {
        let mut at = self;
        let mut parts = below.split('/');
        let mut node = at.get(parts.next()?)?;
        for part in parts {
            let Node::Folder(folder) = node else {
                return None;
            };
            at = folder;
            node = at.get(part)?;
        }
        Some(node)
    }

    fn visit(&self, prefix: &str, visit: &mut impl FnMut(&RepoPath, &FileEntry)) {
        for (name, node) in self.nodes.iter() {
            let path = joined(prefix, name);
            match node {
                Node::Entry(entry) => visit(&RepoPath::trusted(path), entry),
                Node::Folder(folder) => folder.visit(&path, visit),
            }
        }
    }
}

impl Files {
    /// Creates a tree from a folder located at `path` in the repository.
    pub fn new(path: &FolderPath, directory: Arc<Directory>) -> Self {
        let mut root = directory;
        let parts: Vec<&str> = path
            .as_repo_path()
            .map(RepoPath::parts)
            .into_iter()
            .flatten()
            .collect();
        for part in parts.into_iter().rev() {
            root = Arc::new(Directory {
                id: None,
                left_out: root.left_out,
                unusable: Vec::new(),
                nodes: vec![(part.into(), Node::Folder(root))].into(),
            });
        }
        Self { root }
    }

    /// Returns what is at a path.
    pub fn get(&self, path: &RepoPath) -> Option<&FileEntry> {
        match self.root.find(path.as_str())? {
            Node::Entry(entry) => Some(entry),
            Node::Folder(_) => None,
        }
    }

    /// Returns the folder at a path.
    pub fn folder(&self, path: &FolderPath) -> Option<&Arc<Directory>> {
        let Some(path) = path.as_repo_path() else {
            return Some(&self.root);
        };
        match self.root.find(path.as_str())? {
            Node::Folder(folder) => Some(folder),
            Node::Entry(_) => None,
        }
    }

    /// Returns whether something lies below the path.
    pub fn is_folder(&self, path: &RepoPath) -> bool {
        matches!(self.root.find(path.as_str()), Some(Node::Folder(_)))
    }

    /// Returns whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Counts the entries. Visits all of them.
    pub fn len(&self) -> usize {
        let mut count = 0;
        self.visit(|_, _| count += 1);
        count
    }

    /// Puts an entry, and the folders above it.
    pub fn put(&mut self, path: &RepoPath, entry: FileEntry) {
        let parts: Vec<&str> = path.parts().collect();
        put(&mut self.root, &parts, entry);
    }

    /// Removes an entry and any folders that become empty.
    pub fn remove(&mut self, path: &RepoPath) {
        let parts: Vec<&str> = path.parts().collect();
        remove(&mut self.root, &parts);
    }

    /// Returns the paths of all entries.
    pub fn paths(&self) -> Vec<RepoPath> {
        let mut paths = Vec::new();
        self.visit(|path, _| paths.push(path.clone()));
        paths
    }

    /// Visits every entry, folder by folder, each in the order of its names.
    pub fn visit(&self, mut visit: impl FnMut(&RepoPath, &FileEntry)) {
        self.root.visit("", &mut visit);
    }

    /// Returns the changes since an earlier commit, skipping directories that both reuse.
    pub fn changes_since(&self, before: &Self) -> Vec<FileChange> {
        let mut changes = Vec::new();
        compare(Some(&before.root), Some(&self.root), "", &mut changes);
        changes
    }

    /// Returns the changes below one folder only.
    pub fn changes_since_below(&self, before: &Self, folder: &FolderPath) -> Vec<FileChange> {
        let mut changes = Vec::new();
        let prefix = folder.as_repo_path().map_or("", RepoPath::as_str);
        let (old, new) = (before.folder(folder), self.folder(folder));
        compare(old, new, prefix, &mut changes);
        changes
    }
}

fn compare(
    before: Option<&Arc<Directory>>,
    after: Option<&Arc<Directory>>,
    prefix: &str,
    changes: &mut Vec<FileChange>,
) {
    if let (Some(before), Some(after)) = (before, after)
        && before.is(after)
    {
        return;
    }
    let nothing = Nodes::default();
    let [before, after] = [before, after].map(|one| one.map_or(&nothing, |one| &one.nodes));
    let mut old = before.not_reused_from(after).peekable();
    let mut new = after.not_reused_from(before).peekable();
    loop {
        let order = match (old.peek(), new.peek()) {
            (None, None) => return,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some((old, _)), Some((new, _))) if Arc::ptr_eq(old, new) => Ordering::Equal,
            (Some((old, _)), Some((new, _))) => old.cmp(new),
        };
        let earlier = order.is_le().then(|| old.next()).flatten();
        let later = order.is_ge().then(|| new.next()).flatten();
        let Some((name, _)) = earlier.or(later) else {
            return;
        };
        let (earlier, later) = (earlier.map(|(_, node)| node), later.map(|(_, node)| node));
        let same = match (earlier, later) {
            (Some(Node::Entry(earlier)), Some(Node::Entry(later))) => earlier == later,
            (Some(Node::Folder(earlier)), Some(Node::Folder(later))) => earlier.is(later),
            _ => false,
        };
        if !same {
            compare_nodes(earlier, later, joined(prefix, name), changes);
        }
    }
}

fn compare_nodes(
    before: Option<&Node>,
    after: Option<&Node>,
    path: String,
    changes: &mut Vec<FileChange>,
) {
    let (old, new) = (before.and_then(Node::entry), after.and_then(Node::entry));
    let folders = (before.and_then(Node::folder), after.and_then(Node::folder));
    if folders.0.is_some() || folders.1.is_some() {
        compare(folders.0, folders.1, &path, changes);
    }
    if old != new {
        changes.push(FileChange {
            path: RepoPath::trusted(path),
            entry: new.cloned(),
        });
    }
}

fn joined(prefix: &str, name: &str) -> String {
    if prefix.is_empty() {
        name.to_owned()
    } else {
        [prefix, "/", name].concat()
    }
}

fn put(directory: &mut Arc<Directory>, parts: &[&str], entry: FileEntry) {
    let directory = Arc::make_mut(directory);
    directory.id = None;
    let Some((name, rest)) = parts.split_first() else {
        return;
    };
    if rest.is_empty() {
        return directory.nodes.insert((*name).into(), Node::Entry(entry));
    }
    // Removed temporarily, so that it is cloned only if another snapshot shares it.
    let (name, mut folder) = match directory.nodes.remove(name) {
        Some((name, Node::Folder(folder))) => (name, folder),
        Some((_, Node::Entry(_))) | None => ((*name).into(), Arc::default()),
    };
    put(&mut folder, rest, entry);
    directory.nodes.insert(name, Node::Folder(folder));
}

fn remove(directory: &mut Arc<Directory>, parts: &[&str]) {
    let directory = Arc::make_mut(directory);
    directory.id = None;
    let Some((name, rest)) = parts.split_first() else {
        return;
    };
    let Some((name, mut node)) = directory.nodes.remove(name) else {
        return;
    };
    let is_gone = match &mut node {
        Node::Folder(folder) if !rest.is_empty() => {
            remove(folder, rest);
            folder.nodes.is_empty()
        }
        Node::Entry(_) | Node::Folder(_) => rest.is_empty(),
    };
    if !is_gone {
        directory.nodes.insert(name, node);
    }
}

impl<B: Into<Arc<[u8]>>> FromIterator<(RepoPath, B)> for FilesInMemory {
    fn from_iter<I: IntoIterator<Item = (RepoPath, B)>>(files: I) -> Self {
        let mut made = Self::default();
        for (path, bytes) in files {
            made.put(&path, bytes);
        }
        made
    }
}

impl PartialEq for FilesInMemory {
    /// Compares the entries; equal entries have equal content.
    fn eq(&self, other: &Self) -> bool {
        self.files == other.files
    }
}

impl fmt::Debug for ContentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for byte in self.as_bytes() {
            write!(f, "{byte:02x}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for FileTree<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FileTree({} entries)", self.files.len())
    }
}

impl fmt::Debug for Content {
    /// Shows the size only: a file may hold a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bytes(bytes) => write!(f, "Bytes({})", bytes.len()),
            Self::TooLarge { size } => write!(f, "TooLarge({size})"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> RepoPath {
        RepoPath::new(text).unwrap()
    }

    fn changed(before: &FilesInMemory, after: &FilesInMemory) -> Vec<(String, bool)> {
        after
            .files
            .changes_since(&before.files)
            .into_iter()
            .map(|change| (change.path.to_string(), change.entry.is_some()))
            .collect()
    }

    #[test]
    fn entries_are_found_by_their_path() {
        let files = FilesInMemory::from_iter([(path("a/b.yaml"), *b"1"), (path("c"), *b"2")]);
        assert_eq!(files.files.len(), 2);
        assert_eq!(files.bytes(&path("a/b.yaml")).unwrap()[..], *b"1");
        assert_eq!(files.files.get(&path("a")), None);
        assert_eq!(files.files.get(&path("c/d")), None);
        let folder = files.files.folder(&FolderPath::new("a").unwrap()).unwrap();
        assert_eq!(folder.nodes.len(), 1);
        let moved = Files::new(&FolderPath::new("x/y").unwrap(), Arc::clone(folder));
        assert!(moved.get(&path("x/y/b.yaml")).is_some());
    }

    #[test]
    fn a_name_that_is_invalid_in_a_path_is_shown_escaped() {
        let shown = |name: &[u8]| {
            let rule = "";
            let name = name.into();
            Unusable { name, rule }.escaped()
        };
        assert_eq!(shown(b"a\\b.yaml"), "a\\\\b.yaml");
        assert_eq!(shown(b"a\tb\n.yaml"), "a\\tb\\n.yaml");
        assert_eq!(shown("gr\u{fc}n \u{7f}".as_bytes()), "gr\u{fc}n \\u{7f}");
        assert_eq!(shown(b"caf\xe9/x.yaml"), "caf\\xe9/x.yaml");
    }

    #[test]
    fn the_diff_of_a_folder_equals_the_full_diff_restricted_to_it() {
        let files = |files: &[(&str, &[u8])]| -> FilesInMemory {
            let files = files.iter().map(|(at, bytes)| (path(at), *bytes));
            files.collect()
        };
        let states = [
            files(&[]),
            files(&[("a/b/c", b"1"), ("a/d", b"1"), ("e", b"1")]),
            files(&[("a/b/c", b"2"), ("a/b/x/y", b"2"), ("a/bc", b"2")]),
            files(&[("a/b", b"3"), ("e/f", b"3")]),
        ];
        for folder in [".", "a", "a/b", "e", "nowhere"] {
            let folder = FolderPath::new(folder).unwrap();
            for (before, after) in states
                .iter()
                .flat_map(|a| states.iter().map(move |b| (a, b)))
            {
                let mut all = after.files.changes_since(&before.files);
                all.retain(|change| folder.contains(&change.path));
                let below = after.files.changes_since_below(&before.files, &folder);
                assert_eq!(below, all, "{folder}");
            }
        }
    }

    #[test]
    fn a_diff_contains_only_changed_entries() {
        let before = FilesInMemory::from_iter([
            (path("a/b.yaml"), *b"1"),
            (path("a/c.yaml"), *b"2"),
            (path("d"), *b"3"),
        ]);
        let mut after = before.clone();
        assert_eq!(changed(&before, &after), []);
        after.put(&path("a/b.yaml"), *b"9");
        after.put(&path("d/e"), *b"3");
        after.remove(&path("a/c.yaml"));
        let expected = [
            ("a/b.yaml", true),
            ("a/c.yaml", false),
            ("d/e", true),
            ("d", false),
        ];
        let expected = expected.map(|(path, there)| (path.to_owned(), there));
        assert_eq!(changed(&before, &after), expected);
        after.remove(&path("a/b.yaml"));
        assert_eq!(after.files.folder(&FolderPath::new("a").unwrap()), None);
    }
}
