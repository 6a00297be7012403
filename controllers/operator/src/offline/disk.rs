//! A repository on disk as the files of a commit.
//!
//! What is there is listed at once and read when it is asked for. Links are not followed, a repository inside of
//! another one is not looked into, and `.git` is left out.

use std::ffi::OsStr;
use std::fs::{self, DirEntry, File, FileType};
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use model::{
    Content, ContentId, Contents, Directory, FileEntry, FileTree, Files, FolderPath, LARGEST_FILE,
    Node, ReadError, RepoPath, Unusable,
};

/// Room for most files, so that they are read at once.
const TYPICAL_FILE: usize = 8 << 10;
/// The deepest nesting that is looked into.
const DEEPEST: usize = 128;

/// Checks that a folder is there and lies in no `.git`, whose files are Git's own.
pub(super) fn check_folder(folder: &Path) -> Result<(), String> {
    let shown = folder.display();
    if !folder.is_dir() {
        return Err(format!("{shown}: there is no such folder"));
    }
    let Ok(whole) = folder.canonicalize() else {
        return Ok(());
    };
    for above in whole.ancestors() {
        if above.file_name().is_some_and(|name| name == ".git") {
            return Err(format!(
                "{shown}: this folder belongs to Git itself; name the one that holds .git, or one below it"
            ));
        }
        if above.join(".git").exists() {
            break;
        }
    }
    Ok(())
}

/// Files on disk.
pub(super) struct Disk {
    files: Files,
    paths: Vec<PathBuf>,
}

impl Disk {
    /// Lists everything below the root of a repository.
    pub(super) fn read(root: &Path) -> Result<Self> {
        let mut listing = Listing { paths: Vec::new() };
        let directory = listing.directory(root, "", DEEPEST)?;
        Ok(Self {
            files: Files::new(&FolderPath::root(), Arc::new(directory)),
            paths: listing.paths,
        })
    }

    pub(super) fn tree(&self) -> FileTree<'_> {
        FileTree {
            files: &self.files,
            contents: self,
        }
    }
}

struct Listing {
    paths: Vec<PathBuf>,
}

impl Listing {
    fn directory(&mut self, place: &Path, prefix: &str, depth: usize) -> Result<Directory> {
        let mut found = Directory::default();
        let mut nodes = Vec::new();
        let failed = || cannot_read(place);
        for entry in fs::read_dir(place).with_context(failed)? {
            let entry = entry.with_context(failed)?;
            if entry.file_name() == ".git" {
                continue;
            }
            match self.node(&entry, prefix, depth, &mut found.unusable)? {
                Some((name, node)) => {
                    if let Node::Folder(folder) = &node {
                        found.left_out += folder.left_out;
                    }
                    nodes.push((name, node));
                }
                None => found.left_out += 1,
            }
        }
        found.nodes = nodes.into();
        Ok(found)
    }

    /// Returns an entry, or `None` where no path of ours can hold it or nothing can be read there.
    fn node(
        &mut self,
        entry: &DirEntry,
        prefix: &str,
        depth: usize,
        unusable: &mut Vec<Unusable>,
    ) -> Result<Option<(Arc<str>, Node)>> {
        let place = entry.path();
        let file_name = entry.file_name();
        let path = match joined(prefix, &file_name) {
            Ok(path) => path,
            Err(rule) => {
                note_unusable(&place, file_name.as_bytes(), rule, depth, unusable)?;
                return Ok(None);
            }
        };
        if depth == 0 {
            return Ok(None);
        }
        let name = path.file_name().into();
        let kind = entry.file_type().with_context(|| cannot_read(&place))?;
        let node = if kind.is_file() || kind.is_symlink() {
            Node::Entry(self.entry(place, kind))
        } else if !kind.is_dir() {
            let rule = "it must be a file, a link or a folder";
            note_unusable(&place, file_name.as_bytes(), rule, depth, unusable)?;
            return Ok(None);
        } else if place.join(".git").exists() {
            Node::Entry(FileEntry::Submodule)
        } else {
            Node::Folder(Arc::new(self.directory(
                &place,
                path.as_str(),
                depth - 1,
            )?))
        };
        Ok(Some((name, node)))
    }

    fn entry(&mut self, place: PathBuf, kind: FileType) -> FileEntry {
        if !kind.is_file() {
            return FileEntry::Symlink;
        }
        let number = self.paths.len() as u64;
        self.paths.push(place);
        FileEntry::Regular {
            content: ContentId::new(&number.to_be_bytes()),
            // Not asked of every file: no plan depends on it, and a file that is written keeps its permissions.
            executable: false,
        }
    }
}

impl Contents for Disk {
    fn read(&self, id: &ContentId) -> Result<Content, ReadError> {
        let number = id.as_bytes().try_into().map(u64::from_be_bytes);
        let path = number
            .ok()
            .and_then(|number| self.paths.get(usize::try_from(number).ok()?));
        let read = || -> io::Result<Content> {
            let path = path.ok_or(io::ErrorKind::NotFound)?;
            let file = File::open(path)?;
            let mut bytes = Vec::with_capacity(TYPICAL_FILE);
            // One byte more than may be, to tell a file that is too large, or grows while it is read.
            (&file).take(LARGEST_FILE + 1).read_to_end(&mut bytes)?;
            if bytes.len() as u64 > LARGEST_FILE {
                let size = file.metadata()?.len();
                return Ok(Content::TooLarge { size });
            }
            Ok(Content::Bytes(bytes.into()))
        };
        read().map_err(|error| ReadError {
            id: *id,
            source: match path {
                Some(path) => format!("{}: {error}", path.display()).into(),
                None => error.into(),
            },
        })
    }
}

/// Makes the path of a name in a folder.
fn joined(prefix: &str, name: &OsStr) -> Result<RepoPath, &'static str> {
    let name = name.to_str().ok_or("it must be UTF-8")?;
    let path = if prefix.is_empty() {
        name.to_owned()
    } else {
        [prefix, "/", name].concat()
    };
    RepoPath::new(path).map_err(|invalid| invalid.rule)
}

/// Notes an entry that no path of ours can hold, or what lies below it.
fn note_unusable(
    place: &Path,
    name: &[u8],
    rule: &'static str,
    depth: usize,
    unusable: &mut Vec<Unusable>,
) -> Result<()> {
    let metadata = fs::symlink_metadata(place).with_context(|| cannot_read(place))?;
    if !metadata.is_dir() {
        let name = name.into();
        unusable.push(Unusable { name, rule });
        return Ok(());
    }
    // What lies in another repository, or deeper than is looked into, is not ours.
    if depth == 0 || place.join(".git").exists() {
        return Ok(());
    }
    for entry in fs::read_dir(place).with_context(|| cannot_read(place))? {
        let entry = entry.with_context(|| cannot_read(place))?;
        let below = [name, b"/", entry.file_name().as_bytes()].concat();
        note_unusable(&entry.path(), &below, rule, depth - 1, unusable)?;
    }
    Ok(())
}

/// Turns a content that could not be read into a failure that names the file.
pub(super) fn unread(error: ReadError) -> anyhow::Error {
    anyhow::Error::msg(format!("cannot read {}", error.source))
}

fn cannot_read(place: &Path) -> String {
    format!("cannot read {}", place.display())
}
