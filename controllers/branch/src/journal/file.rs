//! An append-only journal file. It is truncated when all records are settled, and rewritten when most are.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use board::{Publisher, Reader};
use model::{BranchName, RepositoryId, Uid};
use serde::{Deserialize, Serialize};

use super::entry::{self, Record};
use super::frame::{self, Frame};
use super::{
    Appended, DeliveryNumber, Durability, Entry, Journal, JournalError, JournalKey, Numbers,
    Recovered, Sent,
};

/// A file is compacted when it exceeds this size and four times its unsettled records, so that each record is copied
/// less than once on average.
const MIN_COMPACTION_BYTES: u64 = 1 << 20;

/// `ENOLCK`, which Linux returns on a network file system without a lock service.
const NO_LOCKS: i32 = 37;

/// The owner of a journal. Writes of another branch or another provider's repository are never replayed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// UID of the `GitBranch`.
    pub uid: Uid,
    /// UID of its `GitProvider`.
    pub provider_uid: Uid,
    pub repository: RepositoryId,
    pub branch: BranchName,
}

/// Summary of a journal that no longer has a writer.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Left {
    /// How many accepted changes are not settled.
    pub unsettled: u64,
    /// The owner, if the header is readable.
    pub owner: Option<Owner>,
}

impl Left {
    /// Reads a journal without a key and without modifying it. A missing file counts as empty.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn read(path: &Path) -> io::Result<Self> {
        let bytes = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            read => read?,
        };
        let mut owner = None;
        let (mut accepted, mut settled) = (BTreeSet::new(), BTreeSet::new());
        for frame in frame::read(&bytes).frames {
            match entry::decode(frame.kind, &bytes[frame.body], None) {
                Record::Header(header) => owner = Some(header.owner.into_owned()),
                Record::Accepted(delivery) => {
                    accepted.insert(delivery.number);
                }
                Record::Locked(number) => {
                    accepted.insert(number);
                }
                Record::Settled(record) => settled.extend(record.numbers.iter()),
                Record::Save(_) | Record::Sent(_) | Record::Unreadable => {}
            }
        }
        let unsettled = accepted.difference(&settled).count();
        Ok(Self {
            unsettled: as_u64(unsettled),
            owner,
        })
    }
}

/// A journal in one file.
pub struct FileJournal {
    path: PathBuf,
    owner: Owner,
    /// The current key; without one, sensitive content is not journaled.
    key: Reader<Option<JournalKey>>,
    /// The open file; `None` before it was recovered and after a failure to make it.
    file: Option<File>,
    /// Held throughout, so that neither a previous writer's job stuck on the disk nor another process with the same
    /// data directory replaces the file. Acquired again if its directory was removed.
    lock: Option<File>,
    /// Offset of the first record after the header.
    begin: u64,
    /// Offset of the next record.
    end: u64,
    /// Whether an append or compaction failed, leaving the end of the file in an unknown state.
    broken: bool,
    /// Whether an existing file could not be read.
    unread: bool,
    /// Byte ranges of the unsettled writes.
    live: BTreeMap<DeliveryNumber, Range<u64>>,
    /// Total size of the unsettled writes.
    alive: u64,
    /// Commits that were sent with some of them.
    sent: Vec<Sent>,
}

impl FileJournal {
    /// Creates a journal with a fixed key. No I/O happens before [`recover`](Journal::recover).
    pub fn new(path: &Path, owner: Owner, key: Option<JournalKey>) -> Self {
        Self::with_key_of(path, owner, Publisher::new(key).reader())
    }

    /// Like [`new`](Self::new), but encrypts each record with the most recently published key.
    pub fn with_key_of(path: &Path, owner: Owner, key: Reader<Option<JournalKey>>) -> Self {
        Self {
            path: path.to_owned(),
            owner,
            key,
            file: None,
            lock: None,
            begin: 0,
            end: 0,
            broken: false,
            unread: false,
            live: BTreeMap::new(),
            alive: 0,
            sent: Vec::new(),
        }
    }

    /// Waits for the exclusive lock on the journal.
    fn lock(&mut self) -> Result<(), JournalError> {
        loop {
            let file = self.open_lock()?;
            match file.lock() {
                Err(error) if has_no_locks(&error) => {}
                locked => locked.map_err(self.failed("locking"))?,
            }
            // The directory may have been removed during the wait, and another process may hold the lock in the new
            // one.
            if is_linked(&file) {
                self.lock = Some(file);
                return Ok(());
            }
        }
    }

    /// Acquires the lock again if its file was removed. A journal that another process wrote meanwhile must not be
    /// replaced.
    fn lock_again(&mut self) -> Result<(), JournalError> {
        if self.lock.as_ref().is_some_and(is_linked) {
            return Ok(());
        }
        let file = self.open_lock()?;
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => {
                let path = self.path.clone();
                return Err(JournalError::Taken { path });
            }
            Err(TryLockError::Error(error)) if !has_no_locks(&error) => {
                return Err(self.failed("locking")(error));
            }
            Ok(()) | Err(TryLockError::Error(_)) => {}
        }
        self.lock = Some(file);
        self.unread |= self.is_foreign();
        Ok(())
    }

    fn open_lock(&self) -> Result<File, JournalError> {
        self.make_folder()?;
        OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(self.path.with_extension("lock"))
            .map_err(self.failed("creating the lock file of"))
    }

    /// Returns whether a file is there that is not the open one.
    fn is_foreign(&self) -> bool {
        let place = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
        let there = fs::metadata(&self.path).ok().map(place);
        let ours = self.file.as_ref().and_then(|file| file.metadata().ok());
        there.is_some() && there != ours.map(place)
    }

    fn make_folder(&self) -> Result<(), JournalError> {
        let made = fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(self.folder());
        made.map_err(self.failed("creating the directory of"))
    }

    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("."))
    }

    /// Reads the file's records into `recovered`.
    pub(super) fn read(&mut self, recovered: &mut Recovered) -> Result<(), JournalError> {
        let bytes = match fs::read(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            read => read.map_err(self.failed("reading"))?,
        };
        let reading = frame::read(&bytes);
        let mut frames = reading.frames.into_iter();
        if let Err(why) = self.check_header(frames.next(), &bytes) {
            recovered.losses.push(why);
            return Ok(());
        }
        for damage in &reading.damaged {
            recovered.losses.push(format!(
                "{} bytes at {} of {} are damaged; the records in them are lost",
                damage.len(),
                damage.start,
                self.path.display()
            ));
        }
        if reading.torn > 0 {
            tracing::info!(journal = %self.path.display(), bytes = reading.torn, "truncated an incomplete journal record");
        }
        for frame in frames {
            self.take(&frame, &bytes, recovered);
        }
        recovered
            .deliveries
            .retain(|one| self.live.contains_key(&one.number));
        // A file that was being truncated during a system crash may have older records after newer ones.
        recovered.deliveries.sort_by_key(|one| one.number);
        recovered
            .saves
            .retain(|one| self.live.contains_key(&one.number));
        recovered.saves.sort_by_key(|one| one.number);
        self.forget_sent();
        recovered.sent.clone_from(&self.sent);
        // Allows truncation on a disk that has no room for a replacement file.
        let writable = OpenOptions::new().read(true).write(true).open(&self.path);
        let file = writable.or_else(|_| File::open(&self.path));
        self.file = Some(file.map_err(self.failed("opening"))?);
        Ok(())
    }

    fn check_header(&self, first: Option<Frame>, bytes: &[u8]) -> Result<(), String> {
        let path = self.path.display();
        let header = first.map(|frame| entry::decode(frame.kind, &bytes[frame.body], None));
        let Some(Record::Header(header)) = header else {
            return if bytes.is_empty() {
                Ok(())
            } else {
                Err(format!(
                    "the header of {path} is damaged, so its owner is unknown; all of it is dropped"
                ))
            };
        };
        if header.version != entry::VERSION {
            return Err(format!(
                "{path} has format {}, which this version does not read; all of it is dropped",
                header.version
            ));
        }
        if *header.owner != self.owner {
            return Err(format!(
                "{path} belongs to branch {:?} of {}, which this writer does not write; all of it is dropped",
                header.owner.branch.as_str(),
                header.owner.repository
            ));
        }
        Ok(())
    }

    fn take(&mut self, frame: &Frame, bytes: &[u8], recovered: &mut Recovered) {
        let key = self.key.now();
        let record = entry::decode(
            frame.kind,
            &bytes[frame.body.clone()],
            key.as_ref().as_ref(),
        );
        match record {
            Record::Accepted(delivery) => {
                let span = as_u64(frame.span.start)..as_u64(frame.span.end);
                recovered.next = recovered.next.max(delivery.number.next());
                if !self.live.contains_key(&delivery.number) {
                    self.keep(delivery.number, span);
                    recovered.deliveries.push(*delivery);
                }
            }
            Record::Save(save) => {
                recovered.next = recovered.next.max(save.number.next());
                if !self.live.contains_key(&save.number) {
                    self.keep(
                        save.number,
                        as_u64(frame.span.start)..as_u64(frame.span.end),
                    );
                    recovered.saves.push(save);
                }
            }
            // A sent or settled write may never have been journaled, and its number must not be reused.
            Record::Sent(sent) => {
                recovered.next = recovered.next.max(sent.numbers.after_last());
                self.sent.push(sent);
            }
            Record::Settled(settled) => {
                recovered.next = recovered.next.max(settled.numbers.after_last());
                self.settle(&settled.numbers);
            }
            Record::Locked(number) => {
                recovered.next = recovered.next.max(number.next());
                recovered.losses.push(format!(
                    "write {} of a sensitive object cannot be decrypted; a resync restores its state without its author",
                    number.0
                ));
            }
            Record::Header(_) | Record::Unreadable => recovered.losses.push(format!(
                "a record at offset {} of {} cannot be decoded",
                frame.span.start,
                self.path.display()
            )),
        }
    }

    fn keep(&mut self, number: DeliveryNumber, span: Range<u64>) {
        self.alive += span.end - span.start;
        self.live.insert(number, span);
    }

    fn settle(&mut self, numbers: &Numbers) {
        for number in numbers.iter() {
            if let Some(span) = self.live.remove(&number) {
                self.alive -= span.end - span.start;
            }
        }
    }

    /// Applies the pushes and settlements among the entries.
    fn follow(&mut self, entries: &[Entry<'_>]) {
        for entry in entries {
            match entry {
                Entry::Accepted { .. } | Entry::Save(_) => {}
                Entry::Sent(sent) => self.sent.push(Sent::clone(sent)),
                Entry::Settled(settled) => self.settle(&settled.numbers),
            }
        }
        self.forget_sent();
    }

    /// Forgets the commits whose writes are all settled.
    fn forget_sent(&mut self) {
        let live = &self.live;
        self.sent
            .retain(|sent| sent.numbers.iter().any(|number| live.contains_key(&number)));
    }

    /// Renames an unread file so that it is not overwritten.
    fn put_aside(&mut self) -> Result<(), JournalError> {
        let aside = self.path.with_extension("unread");
        match fs::rename(&self.path, &aside) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            renamed => {
                renamed.map_err(self.failed("renaming the unread journal"))?;
                tracing::error!(
                    journal = %aside.display(),
                    "an unread journal was renamed; the authors of its changes are lost unless it is restored before the next start"
                );
            }
        }
        self.unread = false;
        Ok(())
    }

    /// Writes the unsettled records to a new file that replaces the old one.
    fn rewrite(&mut self) -> Result<(), JournalError> {
        let mut bytes = Vec::new();
        let (kind, header) = entry::header(&self.owner);
        frame::put(&mut bytes, kind, &header);
        let begin = as_u64(bytes.len());
        let mut live = BTreeMap::new();
        for (number, span) in &self.live {
            match self.read_span(span) {
                Ok(record) => {
                    let start = as_u64(bytes.len());
                    bytes.extend_from_slice(&record);
                    live.insert(*number, start..as_u64(bytes.len()));
                }
                Err(error) => {
                    tracing::warn!(number = number.0, %error, "a write is missing from the journal");
                }
            }
        }
        for sent in &self.sent {
            if let Some((kind, body)) = entry::encode(&Entry::Sent(sent), None) {
                frame::put(&mut bytes, kind, &body);
            }
        }
        let file = self.replace(&bytes)?;
        self.alive = live.values().map(|span| span.end - span.start).sum();
        (self.file, self.live) = (Some(file), live);
        (self.begin, self.end) = (begin, as_u64(bytes.len()));
        self.broken = false;
        Ok(())
    }

    /// Truncates all records without syncing. If records reappear after a system crash, the remote shows whether the
    /// sent ones landed; the rest are planned again, and a snapshot follows.
    fn cut(&mut self) -> Result<(), JournalError> {
        let cut = self.usable()?.set_len(self.begin);
        cut.map_err(self.failed("truncating"))?;
        self.end = self.begin;
        self.sent.clear();
        Ok(())
    }

    fn read_span(&self, span: &Range<u64>) -> io::Result<Vec<u8>> {
        let file = self.file.as_ref().ok_or(io::ErrorKind::NotFound)?;
        let length = usize::try_from(span.end - span.start).unwrap_or(usize::MAX);
        let mut record = vec![0; length];
        file.read_exact_at(&mut record, span.start)?;
        Ok(record)
    }

    fn replace(&self, bytes: &[u8]) -> Result<File, JournalError> {
        self.make_folder()?;
        let new = self.path.with_extension("new");
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&new)
            .map_err(self.failed("creating the replacement for"))?;
        file.write_all_at(bytes, 0)
            .and_then(|()| file.sync_all())
            .map_err(self.failed("writing the replacement for"))?;
        fs::rename(&new, &self.path).map_err(self.failed("replacing"))?;
        // Without this, the name may still refer to the old file after a system crash.
        File::open(self.folder())
            .and_then(|folder| folder.sync_all())
            .map_err(self.failed("syncing the directory of"))?;
        Ok(file)
    }

    /// Returns the open file, unless it is no longer at its path.
    fn usable(&self) -> Result<&File, JournalError> {
        let path = self.path.clone();
        let file = self.file.as_ref().filter(|_| !self.broken);
        let file = file.ok_or(JournalError::Closed { path })?;
        let metadata = file
            .metadata()
            .map_err(self.failed("reading the metadata of"))?;
        if metadata.nlink() == 0 {
            let path = self.path.clone();
            return Err(JournalError::Vanished { path });
        }
        Ok(file)
    }

    fn failed(&self, action: &'static str) -> impl FnOnce(io::Error) -> JournalError + use<> {
        let path = self.path.clone();
        move |source| JournalError::Disk {
            action,
            path,
            source,
        }
    }

    fn write(&self, bytes: &[u8], durability: Durability) -> Result<(), JournalError> {
        let file = self.usable()?;
        file.write_all_at(bytes, self.end)
            .map_err(self.failed("appending to"))?;
        match durability {
            Durability::Synced => file.sync_data().map_err(self.failed("syncing")),
            Durability::Written => Ok(()),
        }
    }
}

impl Journal for FileJournal {
    fn recover(&mut self) -> Recovered {
        let mut recovered = Recovered {
            next: DeliveryNumber(1),
            ..Recovered::default()
        };
        let locked = self.lock();
        let read = locked.and_then(|()| self.read(&mut recovered));
        self.unread = read.is_err();
        let opened = read.and_then(|()| self.rewrite());
        self.broken = opened.is_err();
        recovered.trouble = opened.err();
        recovered
    }

    fn append(
        &mut self,
        entries: &[Entry<'_>],
        durability: Durability,
    ) -> Result<Appended, JournalError> {
        let key = self.key.now();
        let mut bytes = Vec::new();
        let mut appended = Appended::default();
        let mut written = Vec::new();
        for entry in entries {
            let start = self.end + as_u64(bytes.len());
            match entry::encode(entry, key.as_ref().as_ref()) {
                Some((kind, body)) => frame::put(&mut bytes, kind, &body),
                None => appended.unkeyed += 1,
            }
            let end = self.end + as_u64(bytes.len());
            if let Entry::Save(save) = entry {
                written.push((save.number, start..end));
            }
            if let (Entry::Accepted { number, .. }, true) = (entry, start < end) {
                appended.kept += 1;
                written.push((*number, start..end));
            }
        }
        let result = self.write(&bytes, durability);
        self.broken |= result.is_err();
        result?;
        self.end += as_u64(bytes.len());
        for (number, span) in written {
            self.keep(number, span);
        }
        self.follow(entries);
        Ok(appended)
    }

    fn note_unwritten(&mut self, entries: &[Entry<'_>]) {
        self.follow(entries);
        self.broken = true;
        if let Some(file) = self.file.as_ref().filter(|_| self.live.is_empty())
            && let Err(error) = file.set_len(self.begin)
        {
            tracing::warn!(journal = %self.path.display(), %error, "cannot remove settled writes from the journal");
        }
    }

    fn repair(&mut self) -> Result<(), JournalError> {
        match self.usable() {
            Ok(_) => return Ok(()),
            Err(error @ JournalError::Vanished { .. }) => {
                tracing::warn!("{error}; rewriting the journal");
            }
            Err(_) => {}
        }
        self.lock_again()?;
        if self.unread {
            self.put_aside()?;
        }
        self.rewrite()
    }

    fn tidy(&mut self) -> Result<(), JournalError> {
        let result = if self.live.is_empty() && self.end > self.begin {
            self.cut()
        } else if self.end > MIN_COMPACTION_BYTES && self.end > self.alive.saturating_mul(4) {
            self.usable().map(drop).and_then(|()| self.rewrite())
        } else {
            Ok(())
        };
        self.broken |= result.is_err();
        result
    }
}

/// Some network file systems have no locks; most still have only one writer.
fn has_no_locks(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::Unsupported || error.raw_os_error() == Some(NO_LOCKS)
}

/// Returns whether an open file still has a name.
fn is_linked(file: &File) -> bool {
    file.metadata().is_ok_and(|metadata| metadata.nlink() > 0)
}

fn as_u64(length: usize) -> u64 {
    u64::try_from(length).unwrap_or(u64::MAX)
}
