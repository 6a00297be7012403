//! A store in one append-only file. It is truncated when all records are settled, and rewritten when most are.
//!
//! The file has no update number. It is up to date if its path still names the open file, with the expected length.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::{EncodedRecord, JournalError, Numbers, Store, Summary, Update, entry, frame};

/// A file is compacted when it exceeds this size and four times its unsettled records, so that each record is copied
/// less than once on average.
const MIN_COMPACTION_BYTES: usize = 1 << 20;

/// `ENOLCK`, which Linux returns on a network file system without a lock service.
const NO_LOCKS: i32 = 37;

/// A journal file.
pub struct FileStore {
    path: PathBuf,
    file: Option<File>,
    /// Keeps out a previous writer's job that is stuck on the disk, and other processes with the same directory.
    lock: Option<File>,
    /// Offset of the first record after the header.
    begin: usize,
    /// Offset of the next record.
    end: usize,
    /// Whether the path may name a journal that was not loaded.
    is_unread: bool,
}

impl FileStore {
    /// Creates the store, without any I/O.
    pub fn new(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            file: None,
            lock: None,
            begin: 0,
            end: 0,
            is_unread: true,
        }
    }

    /// Summarizes a journal file without a key and without modifying it. A missing file counts as empty.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn summary(path: &Path) -> io::Result<Summary> {
        read(path, &mut Vec::new()).map(Summary::of)
    }

    /// Acquires the lock, again if its file was removed: another process may hold the one in a new directory.
    fn lock(&mut self, acquire: fn(&File) -> Result<(), TryLockError>) -> Result<(), JournalError> {
        while !self.lock.as_ref().is_some_and(is_linked) {
            // Held until the new one is, or a process that waits for it could take the new one first.
            let _removed = self.lock.take();
            let mut directory = fs::DirBuilder::new();
            let created = directory
                .recursive(true)
                .mode(0o700)
                .create(self.directory());
            created.map_err(self.failed("creating the directory of"))?;
            let lock = open(&self.path.with_extension("lock"), false);
            let lock = lock.map_err(self.failed("creating the lock file of"))?;
            match acquire(&lock) {
                Err(TryLockError::WouldBlock) => {
                    let path = self.path.clone();
                    return Err(JournalError::Taken { path });
                }
                Err(TryLockError::Error(error)) if !has_no_locks(&error) => {
                    return Err(self.failed("locking")(error));
                }
                Ok(()) | Err(TryLockError::Error(_)) => {}
            }
            self.lock = Some(lock);
            self.is_unread |= self.length_at_path().is_none();
        }
        Ok(())
    }

    /// Returns the length of the open file, unless the path names another file or none.
    fn length_at_path(&self) -> Option<u64> {
        let open = self.file.as_ref()?.metadata().ok()?;
        let named = fs::metadata(&self.path).ok()?;
        ((open.dev(), open.ino()) == (named.dev(), named.ino())).then_some(named.len())
    }

    /// Renames an unread file so that it is not overwritten.
    fn set_aside(&self) -> Result<(), JournalError> {
        let aside = self.path.with_extension("unread");
        match fs::rename(&self.path, &aside) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            renamed => renamed.map_err(self.failed("renaming the unread journal"))?,
        }
        tracing::error!(journal = %aside.display(), "an unread journal was renamed; the authors of its changes are lost unless it is restored before the next start");
        Ok(())
    }

    fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("."))
    }

    fn failed(&self, action: &'static str) -> impl FnOnce(io::Error) -> JournalError + use<> {
        let path = self.path.clone();
        move |source| JournalError::Disk {
            action,
            path,
            source,
        }
    }
}

impl Store for FileStore {
    fn load(&mut self, losses: &mut Vec<String>) -> Result<Vec<EncodedRecord>, JournalError> {
        self.lock(|file| file.lock().map_err(TryLockError::Error))?;
        let records = read(&self.path, losses).map_err(self.failed("reading"))?;
        self.is_unread = false;
        // For `clear`, on a disk that has no room for a replacement.
        self.file = OpenOptions::new().write(true).open(&self.path).ok();
        Ok(records)
    }

    fn append(&mut self, update: &Update) -> Result<bool, JournalError> {
        let is_current = self.length_at_path() == Some(self.end as u64);
        let Some(file) = self.file.as_ref().filter(|_| is_current) else {
            return Ok(false);
        };
        if update.live_bytes == 0 {
            // Not synced. If records reappear after a system crash, the remote shows whether the sent ones landed; the
            // rest are planned again, and a snapshot follows.
            if self.end > self.begin {
                file.set_len(self.begin as u64)
                    .map_err(self.failed("truncating"))?;
                self.end = self.begin;
            }
            return Ok(true);
        }
        if self.end > MIN_COMPACTION_BYTES.max(update.live_bytes.saturating_mul(4)) {
            return Ok(false);
        }
        let bytes = frames(update);
        file.write_all_at(&bytes, self.end as u64)
            .map_err(self.failed("appending to"))?;
        if !update.added.is_empty() {
            file.sync_data().map_err(self.failed("syncing"))?;
        }
        self.end += bytes.len();
        Ok(true)
    }

    fn rewrite(&mut self, update: &Update) -> Result<(), JournalError> {
        self.lock(File::try_lock)?;
        if self.is_unread {
            self.set_aside()?;
            self.is_unread = false;
        }
        let (bytes, new) = (frames(update), self.path.with_extension("new"));
        let file = open(&new, true).map_err(self.failed("creating the replacement for"))?;
        file.write_all_at(&bytes, 0)
            .and_then(|()| file.sync_all())
            .map_err(self.failed("writing the replacement for"))?;
        fs::rename(&new, &self.path).map_err(self.failed("replacing"))?;
        self.file = Some(file);
        self.begin = update
            .added
            .first()
            .map_or(0, |(_, header)| frame::HEAD + header.len());
        self.end = bytes.len();
        // Without this, the name may still refer to the old file after a system crash.
        File::open(self.directory())
            .and_then(|directory| directory.sync_all())
            .map_err(self.failed("syncing the directory of"))
    }

    fn clear(&mut self) {
        if let Some(Err(error)) = self.file.as_ref().map(|file| file.set_len(0)) {
            tracing::debug!(journal = %self.path.display(), %error, "cannot remove settled writes from the journal");
        }
    }
}

/// Encodes an update. The settlement comes first, so that a torn append never has a push without it.
fn frames(update: &Update) -> Vec<u8> {
    let mut bytes = Vec::new();
    let settled: Numbers = update.removed.iter().filter_map(|id| id.write()).collect();
    if !settled.is_empty() {
        frame::put(&mut bytes, &entry::settled(settled));
    }
    for (_, record) in &update.added {
        frame::put(&mut bytes, record);
    }
    bytes
}

pub(super) fn read(path: &Path, losses: &mut Vec<String>) -> io::Result<Vec<EncodedRecord>> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        read => read?,
    };
    let (mut reading, path) = (frame::read(&bytes), path.display());
    if reading.torn > 0 && reading.frames.is_empty() {
        reading.damaged.push(0..reading.torn);
    } else if reading.torn > 0 {
        tracing::info!(journal = %path, bytes = reading.torn, "ignored an incomplete journal record");
    }
    for damage in reading.damaged {
        let (length, offset) = (damage.len(), damage.start);
        losses.push(format!(
            "{length} bytes at {offset} of {path} are damaged; the records in them are lost"
        ));
    }
    let frames = reading.frames.into_iter();
    Ok(frames.map(|frame| bytes[frame.record].into()).collect())
}

/// Opens a file for writing. A new one is readable only by this user.
fn open(path: &Path, truncate: bool) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options
        .write(true)
        .create(true)
        .truncate(truncate)
        .mode(0o600)
        .open(path)
}

/// Some network file systems have no locks; most still have only one writer.
fn has_no_locks(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::Unsupported || error.raw_os_error() == Some(NO_LOCKS)
}

/// Returns whether an open file still has a name.
fn is_linked(file: &File) -> bool {
    file.metadata().is_ok_and(|metadata| metadata.nlink() > 0)
}
