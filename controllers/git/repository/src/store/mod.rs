//! The local object store of one branch: a bare repository used only as a cache.
//!
//! `objects` reads objects and buffers new ones. `tree`, `tree_edit`, `merge` and `commit` build them, and `pack`,
//! `repack` and `delta` encode them for sending. `thin` completes fetched packs, `history` and `divergence` walk
//! commits, `diff` compares trees, and `pack_stats` decides when to replace the store. It contains no credential or
//! remote URL, and no outside configuration is read.

mod commit;
mod delta;
mod diff;
mod divergence;
mod history;
mod merge;
mod objects;
mod pack;
mod pack_stats;
mod repack;
mod thin;
mod tree;
mod tree_edit;

use std::cell::Cell;
use std::fs;
use std::io::{self, BufRead};
use std::path::{Path, PathBuf};

use gix::ObjectId;
use gix::error::{Class, ResourceExhaustionKind};
use gix::odb::store::init::Slots;
use gix::progress::{Discard, DynNestedProgress};
use gix::refs::transaction::PreviousValue;
use model::{CommitId, Content, ContentId, Contents, FolderPath, ReadError, RepoPath};

use crate::advertisement::ObjectFormat;
use crate::attempt::Attempt;
use crate::error::StoreError;
use crate::sign::SigningKey;
use crate::snapshot::{self, Snapshots, TreeSnapshot};
use crate::text;

pub use commit::CommitText;
pub use divergence::Divergence;
pub(crate) use history::header;
pub use history::{CommitHeader, History, HistoryEnd};
pub use merge::{Merge, MergedTree, Resolver};
use objects::NewObject;
pub(crate) use objects::{Derivation, Objects, object_id};
pub use pack::Pack;
pub(crate) use pack::Receiver;
use pack_stats::PackStats;
pub(crate) use repack::pack_with;
pub use tree_edit::TreeEdit;

/// The store's only ref: the base for the next process. It also keeps the output of `git fsck` clean.
const BASE_REF: &str = "refs/reverser/base";
/// How many packs can be open at once. Each incremental fetch adds one.
const PACK_SLOTS: u16 = 1024;
/// The memory limit for accepted objects that are not written yet. Batching keeps the number of packs low, but
/// every branch may hold this much at rest.
const MAX_WAITING: usize = 256 << 10;
/// The limit on their total encoded size. Versions of a large tree share memory, but each is assembled and hashed
/// when written, and they form one delta chain.
const LARGEST_WAITING: usize = 32 << 20;
/// The most memory that one object of a fetched pack may need.
const LARGEST_OBJECT: u64 = 64 << 20;
/// The most objects of a pack. Indexing reserves memory for as many as its header announces.
const MOST_OBJECTS: u32 = 1 << 20;
/// The error message for a pack that exceeds the allocation limit.
const OVER_ALLOCATION: &str = "a file of the commit is larger than 64 MiB, or the commit contains more than about a million files; keep such \
 files in another repository or in Git LFS";

/// The object store of one branch. It has one owner and needs no locks. Deleting it loses nothing that the remote
/// lacks.
pub struct Store {
    repository: gix::Repository,
    objects: Objects,
    snapshots: Snapshots,
    /// The last accepted commit, while it waits to be written.
    waiting: Option<CommitId>,
    pack_stats: Cell<PackStats>,
    /// Whether an incremental fetch timed out, so that the next fetch skips history.
    pub(crate) is_far_behind: bool,
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store").field("dir", &self.dir()).finish()
    }
}

impl Store {
    /// Creates an empty store, readable only by its owner. The directory must be missing or empty.
    ///
    /// # Errors
    /// Fails if the directory cannot be created.
    pub fn create(dir: &Path, format: ObjectFormat) -> Result<Self, StoreError> {
        let io_error = |what| {
            move |source| StoreError::Io {
                dir: dir.to_owned(),
                what,
                source,
            }
        };
        fs::create_dir_all(dir).map_err(io_error("creating the directory"))?;
        make_private(dir).map_err(io_error("making the directory private"))?;
        let options = gix::create::Options {
            object_hash: Some(hash_of(format)),
            ..gix::create::Options::default()
        };
        gix::create::into(dir, gix::create::Kind::Bare, options)
            .map_err(|error| io_error("creating the store")(io_cause(&error)))?;
        // The sample hooks are not needed.
        remove_if_there(&dir.join("hooks")).map_err(io_error("removing sample hooks"))?;
        Self::open(dir)
    }

    /// Opens a store.
    ///
    /// # Errors
    /// Fails with [`StoreError::Damaged`] if the directory is not a complete store.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        let options = gix::open::Options::isolated()
            .open_path_as_is(true)
            .object_store_slots(Slots::Limit(PACK_SLOTS));
        let mut repository = gix::open_opts(dir, options)
            .map_err(|error| damaged(dir, text::shown(error.to_string().as_bytes())))?;
        // By default, gix overlooks a pack that arrives within a second after a lookup has missed.
        repository.objects.refresh = gix::odb::store::RefreshMode::AfterAllIndicesLoaded;
        let objects = Objects::new(dir.into(), repository.objects.clone());
        let store = Self {
            repository,
            objects,
            snapshots: Snapshots::default(),
            waiting: None,
            is_far_behind: false,
            pack_stats: Cell::new(PackStats::of(&packs_of(dir))),
        };
        store.objects.check_present()?;
        // A store has one owner, so a lock is what a killed process left behind.
        for lock in ["shallow.lock", "refs/reverser/base.lock"] {
            match fs::remove_file(dir.join(lock)) {
                Err(source) if source.kind() != io::ErrorKind::NotFound => {
                    return Err(StoreError::Io {
                        dir: dir.to_owned(),
                        what: "removing a stale lock",
                        source,
                    });
                }
                Ok(()) | Err(_) => {}
            }
        }
        Ok(store)
    }

    /// Returns the store's directory.
    pub fn dir(&self) -> &Path {
        self.objects.dir()
    }

    /// Returns whether the store has grown enough to be replaced by a fresh fetch. There is no garbage collection.
    pub fn is_worn(&self) -> bool {
        self.pack_stats.get().is_much()
    }

    /// Returns the store's hash algorithm.
    pub fn object_format(&self) -> ObjectFormat {
        match self.repository.object_hash() {
            gix::hash::Kind::Sha256 => ObjectFormat::Sha256,
            _ => ObjectFormat::Sha1,
        }
    }

    /// Returns whether the store holds the commit.
    ///
    /// # Errors
    /// Fails when the store is damaged.
    pub fn has(&self, id: &CommitId) -> Result<bool, StoreError> {
        self.objects.has_commit(id)
    }

    /// Returns a snapshot of a commit for a folder. Unchanged trees are shared with earlier snapshots.
    ///
    /// # Errors
    /// Fails if the commit is missing, the path is not a directory, or the store is damaged.
    pub fn snapshot(
        &mut self,
        commit: &CommitId,
        folder: &FolderPath,
    ) -> Result<TreeSnapshot, StoreError> {
        self.snapshots.read(&self.objects, Some(commit), folder)
    }

    /// Lists the commits that `tip` has and `base` has not, at most `limit`.
    ///
    /// # Errors
    /// Fails when `tip` is not in the store or the store is damaged.
    pub fn history_between(
        &self,
        tip: &CommitId,
        base: Option<&CommitId>,
        limit: usize,
    ) -> Result<History, StoreError> {
        history::between(&self.objects, &self.shallow_file(), tip, base, limit)
    }

    /// Returns where `tip` diverged from `other`. The answer is exact; it is `None` if the commits are unrelated or
    /// the store has too little of their history.
    ///
    /// # Errors
    /// Fails when one of the commits is not in the store or the store is damaged.
    pub fn divergence(
        &self,
        tip: &CommitId,
        other: &CommitId,
    ) -> Result<Option<Divergence>, StoreError> {
        divergence::find(&self.objects, tip, other)
    }

    /// Lists the paths that differ between two commits, sorted. It is empty only if their trees are equal. Invalid
    /// names are percent-encoded.
    ///
    /// # Errors
    /// Fails when one of the commits is not in the store or the store is damaged.
    pub fn changed_paths(
        &self,
        from: &CommitId,
        to: &CommitId,
    ) -> Result<Vec<RepoPath>, StoreError> {
        diff::changed_paths(&self.objects, from, to)
    }

    /// Packs these commits for a receiver that has their other ancestors.
    ///
    /// # Errors
    /// Fails when one of the commits is not in the store or the store is damaged.
    pub fn pack_of(&self, commits: &[CommitId]) -> Result<Pack, StoreError> {
        pack_with(&self.objects, commits)
    }

    /// Returns the parents and the metadata of a commit.
    ///
    /// # Errors
    /// Fails when the commit is not in the store or the store is damaged.
    pub fn header(&self, id: &CommitId) -> Result<CommitHeader, StoreError> {
        history::header(&self.objects, id)
    }

    /// Imports a pack, as the receiver of a push does.
    ///
    /// # Errors
    /// Fails if the pack is invalid or cannot be written.
    pub fn take_pack(&mut self, pack: &Pack) -> Result<(), StoreError> {
        let bytes = pack.encode(Receiver::HasBases)?;
        let never = || false;
        // gix completes our own packs correctly, because they have no offset deltas.
        let bases = Some(self.repository.objects.clone());
        let written = self.write_pack(&mut bytes.as_slice(), bases, &mut Discard, &never);
        written.map_err(|error| self.write_error("storing a pack", &error))
    }

    /// Adds the commits of a successfully pushed attempt. They are written in batches, before the next fetch, or on
    /// drop. If the process is killed first, they are fetched again.
    ///
    /// # Errors
    /// Fails if they cannot be written. The remote has the commits regardless.
    pub fn accept(&mut self, attempt: Attempt) -> Result<(), StoreError> {
        self.objects.check_present()?;
        let (objects, snapshots, tip) = attempt.into_parts();
        self.objects.accept(objects);
        self.snapshots = snapshots;
        self.waiting = tip.or(self.waiting.take());
        let sum =
            |of: fn(&NewObject) -> usize| self.objects.accepted().values().map(of).sum::<usize>();
        if sum(NewObject::memory) > MAX_WAITING || sum(NewObject::size) > LARGEST_WAITING {
            self.write_accepted()?;
        }
        Ok(())
    }

    /// Writes the buffered accepted objects to disk.
    ///
    /// # Errors
    /// Fails if they cannot be written.
    pub fn write_accepted(&mut self) -> Result<(), StoreError> {
        let Some(tip) = self.waiting.clone() else {
            return Ok(());
        };
        let pack = Pack::of_accepted(&self.objects)?;
        self.take_pack(&pack)?;
        self.objects.forget_accepted();
        self.remember(&tip)?;
        self.waiting = None;
        Ok(())
    }

    /// Returns a view of the objects to which an attempt can add its own.
    pub(crate) fn fork(&self) -> (Objects, Snapshots) {
        (self.objects.fork(), self.snapshots.clone())
    }

    /// Returns the last commit that is known to be on disk with all that belongs to it.
    pub(crate) fn remembered(&self) -> Option<CommitId> {
        let mut base = self.repository.try_find_reference(BASE_REF).ok()??;
        let id = base.peel_to_id().ok()?;
        Some(commit_id(&id))
    }

    /// Points the store's one ref at a commit.
    pub(crate) fn remember(&self, tip: &CommitId) -> Result<(), StoreError> {
        self.objects.check_present()?;
        let id = object_id(tip)?;
        self.repository
            .reference(BASE_REF, id, PreviousValue::Any, "base")
            .map(drop)
            .map_err(|error| self.write_error("writing the base ref", &error))
    }

    /// Returns the file that lists the commits whose parents are left out.
    pub(crate) fn shallow_file(&self) -> PathBuf {
        self.dir().join("shallow")
    }

    /// Writes a pack that a server sends, with its index.
    pub(crate) fn write_fetched(
        &self,
        pack: &mut dyn BufRead,
        progress: &mut dyn DynNestedProgress,
        interrupt: &(dyn Fn() -> bool + Sync),
    ) -> gix::Result<()> {
        // An empty store has no bases to add, so the first and largest pack is not copied.
        if self.pack_stats.get().is_empty() {
            return self.write_pack(pack, None, progress, interrupt);
        }
        let mut complete = thin::complete(pack, &self.repository, &packs_of(self.dir()))?;
        self.write_pack(&mut complete, None, progress, interrupt)
    }

    /// Writes a pack with its index. Without `bases`, it must be self-contained.
    fn write_pack(
        &self,
        pack: &mut dyn BufRead,
        bases: Option<gix::OdbHandle>,
        progress: &mut dyn DynNestedProgress,
        interrupt: &(dyn Fn() -> bool + Sync),
    ) -> gix::Result<()> {
        let mut header = [0; gix_pack::data::header::SIZE];
        pack.read_exact(&mut header)
            .map_err(gix::Error::from_error)?;
        let (_, objects) = gix_pack::data::header::decode(&header)?;
        if objects > MOST_OBJECTS {
            return Err(gix::error::message(OVER_ALLOCATION).allocation_limit_error());
        }
        let written = gix_pack::Bundle::write_to_directory(
            &mut io::Read::chain(header.as_slice(), pack),
            Some(&packs_of(self.dir())),
            progress,
            interrupt,
            bases,
            self.repository.object_hash(),
            gix_pack::bundle::write::Options {
                thread_limit: Some(1),
                iteration_mode: gix_pack::data::input::Mode::Verify,
                decode_limits: gix_pack::data::DecodeLimits {
                    max_entry_bytes: Some(LARGEST_OBJECT),
                    // A delta needs its base, its instructions and its result.
                    max_decode_workspace_bytes: Some(3 * LARGEST_OBJECT),
                },
                ..Default::default()
            },
        )?;
        // A `.keep` file guards against garbage collection, which never runs here.
        if let Some(keep) = written.keep_path {
            fs::remove_file(keep).map_err(gix::Error::from_error)?;
        }
        if let Some(pack) = written.data_path {
            let bytes = fs::metadata(pack).map_err(gix::Error::from_error)?.len();
            let mut pack_stats = self.pack_stats.get();
            pack_stats.note_pack(bytes);
            self.pack_stats.set(pack_stats);
        }
        Ok(())
    }

    /// Converts a fetch error that the network did not cause.
    pub(crate) fn explain(&self, error: &gix::Error) -> crate::RemoteError {
        let disk = error
            .downcast_any_ref::<io::Error>()
            .is_some_and(|error| is_of_the_disk(error.kind()));
        if disk || self.objects.check_present().is_err() {
            return self.write_error("writing fetched objects", error).into();
        }
        // The response is valid but exceeds our limit.
        let over = Class::ResourceExhaustion(ResourceExhaustionKind::AllocationLimit);
        if error.classify().has(over) {
            return crate::RemoteError::TooLarge {
                what: OVER_ALLOCATION,
            };
        }
        crate::RemoteError::protocol(with_cause(error))
    }

    fn write_error(&self, what: &'static str, error: &gix::Error) -> StoreError {
        if let Err(damage) = self.objects.check_present() {
            return damage;
        }
        StoreError::Io {
            dir: self.dir().to_owned(),
            what,
            source: io_cause(error),
        }
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // Errors are ignored: missing objects are fetched again.
        if !std::thread::panicking() {
            self.write_accepted().ok();
        }
    }
}

impl Contents for Store {
    fn read(&self, id: &ContentId) -> Result<Content, ReadError> {
        snapshot::content(&self.objects, id)
    }
}

/// Returns the store's pack directory.
fn packs_of(dir: &Path) -> PathBuf {
    dir.join("objects").join("pack")
}

fn hash_of(format: ObjectFormat) -> gix::hash::Kind {
    match format {
        ObjectFormat::Sha1 => gix::hash::Kind::Sha1,
        ObjectFormat::Sha256 => gix::hash::Kind::Sha256,
    }
}

fn damaged(dir: &Path, what: impl Into<String>) -> StoreError {
    StoreError::Damaged {
        dir: dir.to_owned(),
        what: what.into(),
    }
}

fn commit_id(id: &gix::hash::oid) -> CommitId {
    CommitId::new(id.to_string()).expect("because an object id prints as 40 or 64 hex digits")
}

/// Finds the I/O error behind a gix error, which does not implement the standard trait.
fn io_cause(error: &gix::Error) -> io::Error {
    let text = with_cause(error);
    let kind = error
        .downcast_any_ref::<io::Error>()
        .map_or(io::ErrorKind::Other, io::Error::kind);
    io::Error::new(kind, text)
}

/// Joins what gix was doing with what went wrong below.
fn with_cause(error: &gix::Error) -> String {
    let (doing, cause) = (error.to_string(), error.probable_cause().to_string());
    if doing == cause {
        return text::shown(doing.as_bytes());
    }
    text::shown(format!("{doing}: {cause}").as_bytes())
}

fn is_of_the_disk(kind: io::ErrorKind) -> bool {
    matches!(
        kind,
        io::ErrorKind::StorageFull
            | io::ErrorKind::QuotaExceeded
            | io::ErrorKind::ReadOnlyFilesystem
            | io::ErrorKind::PermissionDenied
            | io::ErrorKind::NotFound
    )
}

fn make_private(dir: &Path) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    fs::set_permissions(dir, fs::Permissions::from_mode(0o700))
}

fn remove_if_there(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Parses an id of ours, which is valid by its type, for gix.
fn parse_id(id: &CommitId) -> Option<ObjectId> {
    ObjectId::from_hex(id.as_str().as_bytes()).ok()
}

/// Adds a commit on top of `parent`, signed if there is a key; `None` when the edits change nothing.
pub(crate) fn add_commit(
    objects: &mut Objects,
    parent: Option<&CommitId>,
    edits: &[TreeEdit],
    text: &CommitText,
    key: Option<&SigningKey>,
) -> Result<Option<CommitId>, StoreError> {
    objects.check_present()?;
    let root = objects.root(parent)?;
    let after = tree_edit::apply(objects, root, edits)?;
    if after == root {
        return Ok(None);
    }
    let tree = match after {
        Some(tree) => tree,
        None => tree_edit::add_empty(objects)?,
    };
    let parent = parent.map(object_id).transpose()?;
    commit::add(objects, tree, parent, text, key).map(|id| Some(commit_id(&id)))
}

/// Adds a commit with the tree of its parent.
pub(crate) fn add_empty_commit(
    objects: &mut Objects,
    parent: Option<&CommitId>,
    text: &CommitText,
    key: Option<&SigningKey>,
) -> Result<CommitId, StoreError> {
    objects.check_present()?;
    let tree = match parent {
        Some(parent) => objects.commit(parent)?.tree,
        None => tree_edit::add_empty(objects)?,
    };
    let parent = parent.map(object_id).transpose()?;
    commit::add(objects, tree, parent, text, key).map(|id| commit_id(&id))
}
