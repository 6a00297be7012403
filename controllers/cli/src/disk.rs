//! Presents a directory on disk as the file tree of a commit.
//!
//! Entries are listed eagerly and read on demand. Symbolic links are not followed; nested repositories and `.git` are
//! skipped.

use std::ffi::OsStr;
use std::fs::{self, DirEntry, File, FileType};
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use anyhow::{Context as _, Result};
use model::{
    Content, ContentId, Contents, Directory, FileEntry, FileTree, Files, FolderPath, LARGEST_FILE,
    Node, ReadError, RepoPath, Unusable,
};
use rustix::fs::{Mode, OFlags, openat};

/// Initial buffer size, enough for most files in one read.
const TYPICAL_FILE: usize = 8 << 10;
/// Maximum directory depth.
const DEEPEST: usize = 128;
/// Number of entries from which a directory's handle is kept open.
const LARGE_FOLDER: usize = 64;
/// Maximum number of open handles: some systems limit a process to 256 files.
const MOST_OPEN_FOLDERS: usize = 128;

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
                "{shown}: this folder belongs to Git itself; name the one that contains .git, or one below it"
            ));
        }
        if above.join(".git").exists() {
            break;
        }
    }
    Ok(())
}

/// Files on disk.
#[derive(Default)]
pub(super) struct Disk {
    files: Files,
    listing: Listing,
}

impl Disk {
    /// Lists everything below the root of a repository.
    pub(super) fn read(root: &Path) -> Result<Self> {
        Self::read_around(root, &FolderPath::root())
    }

    /// Like [`Self::read`], but leaves out unreadable directories beside `folder`, such as a container's volume.
    pub(super) fn read_around(root: &Path, folder: &FolderPath) -> Result<Self> {
        let mut listing = Listing {
            required: root.join(folder.as_str()),
            ..Listing::default()
        };
        let directory = listing.directory(root, "", DEEPEST)?;
        Ok(Self {
            files: Files::new(&FolderPath::root(), Arc::new(directory)),
            listing,
        })
    }

    pub(super) fn tree(&self) -> FileTree<'_> {
        FileTree {
            files: &self.files,
            contents: self,
        }
    }
}

/// Where the files are.
#[derive(Default)]
struct Listing {
    /// Each with its folder and its name. Its position here is the id of its content.
    files: Vec<(Arc<Parent>, Arc<str>)>,
    open_folders: usize,
    /// The directory that must be listed completely.
    required: PathBuf,
}

/// A folder with files in it.
struct Parent {
    place: PathBuf,
    /// A large folder is kept open, so that the kernel does not walk the way to it again for each file.
    open: OnceLock<File>,
}

impl Parent {
    fn open_file(&self, name: &str) -> io::Result<File> {
        let Some(folder) = self.open.get() else {
            return File::open(self.place.join(name));
        };
        let flags = OFlags::RDONLY | OFlags::CLOEXEC;
        Ok(openat(folder, name, flags, Mode::empty())?.into())
    }
}

impl Listing {
    fn directory(&mut self, place: &Path, prefix: &str, depth: usize) -> Result<Directory> {
        let mut found = Directory::default();
        let mut nodes = Vec::new();
        let failed = || cannot_read(place);
        let parent = Arc::new(Parent {
            place: place.to_owned(),
            open: OnceLock::new(),
        });
        for entry in fs::read_dir(place).with_context(failed)? {
            let entry = entry.with_context(failed)?;
            if entry.file_name() == ".git" {
                continue;
            }
            match self.node(&parent, &entry, prefix, depth, &mut found.unusable)? {
                Some((name, node)) => {
                    if let Node::Folder(folder) = &node {
                        found.left_out += folder.left_out;
                    }
                    nodes.push((name, node));
                }
                None => found.left_out += 1,
            }
        }
        if nodes.len() >= LARGE_FOLDER && self.open_folders < MOST_OPEN_FOLDERS {
            let folder = File::open(place).with_context(failed)?;
            parent.open.get_or_init(|| folder);
            self.open_folders += 1;
        }
        found.nodes = nodes.into();
        Ok(found)
    }

    /// Returns an entry, or `None` if its path is not representable or it cannot be read.
    fn node(
        &mut self,
        parent: &Arc<Parent>,
        entry: &DirEntry,
        prefix: &str,
        depth: usize,
        unusable: &mut Vec<Unusable>,
    ) -> Result<Option<(Arc<str>, Node)>> {
        let place = || entry.path();
        let file_name = entry.file_name();
        let path = match joined(prefix, &file_name) {
            Ok(path) => path,
            Err(rule) => {
                note_unusable(&place(), file_name.as_bytes(), rule, depth, unusable)?;
                return Ok(None);
            }
        };
        if depth == 0 {
            return Ok(None);
        }
        let name = path.file_name().into();
        let kind = entry.file_type().with_context(|| cannot_read(&place()))?;
        let node = if kind.is_file() || kind.is_symlink() {
            Node::Entry(self.entry(parent, &name, kind))
        } else if !kind.is_dir() {
            let rule = "it must be a file, a link or a folder";
            note_unusable(&place(), file_name.as_bytes(), rule, depth, unusable)?;
            return Ok(None);
        } else if place().join(".git").exists() {
            Node::Entry(FileEntry::Submodule)
        } else {
            let place = place();
            let is_required =
                place.starts_with(&self.required) || self.required.starts_with(&place);
            match self.directory(&place, path.as_str(), depth - 1) {
                Ok(directory) => Node::Folder(Arc::new(directory)),
                Err(error) if is_required => return Err(error),
                Err(_) => return Ok(None),
            }
        };
        Ok(Some((name, node)))
    }

    fn entry(&mut self, parent: &Arc<Parent>, name: &Arc<str>, kind: FileType) -> FileEntry {
        if !kind.is_file() {
            return FileEntry::Symlink;
        }
        let number = self.files.len() as u64;
        self.files.push((Arc::clone(parent), Arc::clone(name)));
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
        let listed = number
            .ok()
            .and_then(|number| self.listing.files.get(usize::try_from(number).ok()?));
        let read = || -> io::Result<Content> {
            let (parent, name) = listed.ok_or(io::ErrorKind::NotFound)?;
            let file = parent.open_file(name)?;
            let mut bytes = Vec::with_capacity(TYPICAL_FILE);
            // Read one byte over the limit, to detect a file that is too large or grows while it is read.
            (&file).take(LARGEST_FILE + 1).read_to_end(&mut bytes)?;
            if bytes.len() as u64 > LARGEST_FILE {
                let size = file.metadata()?.len();
                return Ok(Content::TooLarge { size });
            }
            Ok(Content::Bytes(bytes.into()))
        };
        read().map_err(|error| ReadError {
            id: *id,
            source: match listed {
                Some((parent, name)) => {
                    format!("{}: {error}", parent.place.join(&**name).display()).into()
                }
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

/// Records an entry whose path is not representable.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_file_is_read_from_its_own_folder_however_many_are_large() {
        let root = tempfile::tempdir().unwrap();
        for folder in 0..=MOST_OPEN_FOLDERS {
            fs::create_dir(root.path().join(folder.to_string())).unwrap();
            for path in (0..LARGE_FOLDER).map(|file| format!("{folder}/{file}")) {
                fs::write(root.path().join(&path), &path).unwrap();
            }
        }
        let disk = Disk::read(root.path()).unwrap();
        assert_eq!(disk.listing.open_folders, MOST_OPEN_FOLDERS);
        assert_eq!(disk.files.len(), (MOST_OPEN_FOLDERS + 1) * LARGE_FOLDER);
        disk.files.visit(|path, entry| {
            let FileEntry::Regular { content, .. } = entry else {
                panic!("{path} is a file");
            };
            let read = disk.read(content).unwrap();
            assert!(matches!(read, Content::Bytes(bytes) if *bytes == *path.as_str().as_bytes()));
        });
    }

    #[test]
    fn an_unreadable_directory_matters_only_in_the_folder() {
        let root = tempfile::tempdir().unwrap();
        let [data, outer] = ["data", "outer"].map(|name| root.path().join(name));
        // Permissions do not stop the superuser, but a path that is too long does.
        fs::create_dir(&data).unwrap();
        for _ in 0..20 {
            fs::create_dir(&outer).unwrap();
            fs::rename(&data, outer.join("x".repeat(250))).unwrap();
            fs::rename(&outer, &data).unwrap();
        }
        let around =
            |folder: &str| Disk::read_around(root.path(), &FolderPath::new(folder).unwrap());
        assert!(around("apps").is_ok());
        assert!(around("data").is_err());
        assert!(Disk::read(root.path()).is_err());
    }
}
