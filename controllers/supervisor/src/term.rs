//! The directory of one leadership term: `terms/NUMBER` in the data directory.
//!
//! Replicas may share the data directory, and a former leader may hang and wake up at any time. A new leader therefore
//! takes the journals of the newest term into a directory of its own, whose path no predecessor uses. The data
//! directory itself is term 0.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, symlink};
use std::path::{Path, PathBuf};

use writer::cycle::Fence;

use crate::stores;

const TERMS: &str = "terms";
const LOCK: &str = "lock";

/// The directory for this process's journals and local stores.
pub(crate) struct Term {
    pub(crate) directory: PathBuf,
    number: u64,
    /// Shows a successor that this process still runs.
    _lock: Option<File>,
}

/// Why a term cannot begin at the moment.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TermError {
    #[error("the leader election Lease is not held")]
    NotLeader,
    #[error("cannot list the terms in the data directory: {0}")]
    List(#[from] io::Error),
}

impl Term {
    /// Returns the newest term, which a process without leader election continues.
    pub(crate) fn newest(data_dir: &Path) -> io::Result<Self> {
        let names = entries(data_dir)?.into_iter();
        let newest = names.filter_map(|name| name.parse().ok()).max();
        Ok(Self::numbered(data_dir, newest.unwrap_or(0)))
    }

    /// Begins the next term. The fence is checked after the listing, and only one process can rename a directory to the
    /// next number. A former leader fails either step, or gets a number that is not the newest.
    pub(crate) fn begin(data_dir: &Path, fence: &dyn Fence) -> Result<Self, TermError> {
        loop {
            let previous = Self::newest(data_dir)?;
            if !fence.allows_push() {
                return Err(TermError::NotLeader);
            }
            let mut next = Self::numbered(data_dir, previous.number + 1);
            match next.take_over(&previous) {
                Ok(()) => {
                    if let Err(error) = next.finish_takeover(data_dir) {
                        tracing::warn!(directory = %next.directory.display(), %error, "cannot finish preparing the directory of this term");
                    }
                    return Ok(next);
                }
                Err(_) if Self::newest(data_dir)?.number != previous.number => {}
                // A full disk must not stop mirroring. Each journal still has its own lock.
                Err(error) => {
                    tracing::error!(directory = %next.directory.display(), %error, "cannot create the directory of this term; using the previous one");
                    return Ok(previous);
                }
            }
        }
    }

    /// Lists the remains of earlier terms and of unfinished takeovers.
    pub(crate) fn outdated(&self, data_dir: &Path) -> Vec<PathBuf> {
        let is_outdated = |name: &String| match name.split_once('.') {
            Some((unfinished, _)) => unfinished
                .parse()
                .is_ok_and(|number: u64| number <= self.number),
            None => name.parse().is_ok_and(|number: u64| number < self.number),
        };
        let names = entries(data_dir).into_iter().flatten().filter(is_outdated);
        let term_zero = Some(stores::all(data_dir)).filter(|path| self.number > 0 && path.exists());
        names
            .map(|name| data_dir.join(TERMS).join(name))
            .chain(term_zero)
            .collect()
    }

    fn numbered(data_dir: &Path, number: u64) -> Self {
        let directory = match number {
            0 => data_dir.to_owned(),
            _ => data_dir.join(TERMS).join(number.to_string()),
        };
        Self {
            directory,
            number,
            _lock: None,
        }
    }

    /// Moves the whole directory of a process that has ended. One that may still run has files open, so its journals
    /// are copied and the local stores fetched again.
    fn take_over(&self, previous: &Self) -> io::Result<()> {
        let lock = File::options()
            .write(true)
            .open(previous.directory.join(LOCK));
        if lock.is_ok_and(|lock| lock.try_lock().is_ok()) {
            return fs::rename(&previous.directory, &self.directory);
        }
        let unfinished = self
            .directory
            .with_extension(format!("{:016x}", rand::random::<u64>()));
        copy_journals(&previous.directory, &unfinished)
            .and_then(|()| fs::rename(&unfinished, &self.directory))
            .inspect_err(|_| stores::remove(&unfinished))
    }

    fn finish_takeover(&mut self, data_dir: &Path) -> io::Result<()> {
        File::open(data_dir.join(TERMS))?.sync_all()?;
        // After a rollback, a version without terms finds the current journals through this link.
        let link = stores::journals(data_dir);
        if link.symlink_metadata().is_ok() {
            fs::remove_dir_all(&link)?;
        }
        let relative = Self::numbered(Path::new(""), self.number).directory;
        let linked = symlink(stores::journals(&relative), link);
        let lock = File::create(self.directory.join(LOCK))?;
        lock.try_lock()?;
        self._lock = Some(lock);
        linked
    }
}

fn entries(data_dir: &Path) -> io::Result<Vec<String>> {
    use io::ErrorKind::{NotADirectory, NotFound};
    match fs::read_dir(data_dir.join(TERMS)) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(Vec::new()),
        entries => entries?
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect(),
    }
}

fn copy_journals(from: &Path, to: &Path) -> io::Result<()> {
    let journals = stores::journals(to);
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&journals)?;
    for journal in stores::journal_files(from)? {
        let copy = journals.join(journal.file_name().unwrap_or_default());
        fs::copy(&journal, &copy)?;
        File::open(copy)?.sync_all()?;
    }
    File::open(journals)?.sync_all()?;
    File::open(to)?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    struct Lease<F>(F);

    impl<F: Fn() -> bool + Send + Sync> Fence for Lease<F> {
        fn allows_push(&self) -> bool {
            (self.0)()
        }
    }

    fn begin(data: &Path) -> Term {
        let term = Term::begin(data, &Lease(|| true)).unwrap();
        term.outdated(data)
            .iter()
            .for_each(|path| stores::remove(path));
        term
    }

    fn write(directory: &Path, name: &str, text: &str) -> File {
        let path = directory.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let mut file = File::create(path).unwrap();
        file.write_all(text.as_bytes()).unwrap();
        file
    }

    fn read(directory: &Path, name: &str) -> Option<String> {
        fs::read_to_string(directory.join(name)).ok()
    }

    #[test]
    fn a_hung_leader_that_wakes_up_changes_nothing_for_its_successors() {
        let data = tempfile::tempdir().unwrap();
        let data = data.path();
        let hung = begin(data);
        let open = write(&hung.directory, "journals/a", "unpushed");
        write(&hung.directory, "branches/a/HEAD", "in use");
        let successor = begin(data);
        assert_eq!(entries(data).unwrap(), ["2"]);
        assert_eq!(read(&successor.directory, "branches/a/HEAD"), None);

        open.set_len(0).unwrap();
        write(&hung.directory, "journals/a", "stale");
        hung.outdated(data)
            .iter()
            .for_each(|path| stores::remove(path));
        assert_eq!(
            read(&successor.directory, "journals/a").unwrap(),
            "unpushed"
        );
        drop(successor);
        assert_eq!(
            read(&begin(data).directory, "journals/a").unwrap(),
            "unpushed"
        );
        assert_eq!(entries(data).unwrap(), ["3"]);
    }

    #[test]
    fn a_leader_that_hangs_before_its_takeover_cannot_take_over_from_its_successor() {
        let data = tempfile::tempdir().unwrap();
        let data = data.path();
        let successor = std::sync::OnceLock::new();
        // The first check passes, and the successor begins before the process goes on.
        let fence = Lease(|| successor.get().is_none() && successor.set(begin(data)).is_ok());
        assert!(Term::begin(data, &fence).is_err());
        assert_eq!(entries(data).unwrap(), ["1"]);
    }

    #[test]
    fn journals_survive_an_upgrade_and_a_rollback_and_local_stores_a_restart() {
        let data = tempfile::tempdir().unwrap();
        let data = data.path();
        write(data, "journals/a", "of an older version");
        write(data, "branches/a/HEAD", "of an older version");
        let first = begin(data);
        assert_eq!(
            read(&first.directory, "journals/a").unwrap(),
            "of an older version"
        );
        assert!(!data.join("branches").exists());
        write(&first.directory, "branches/a/HEAD", "fetched");
        drop(first);

        write(data, "journals/a", "after a rollback");
        let second = begin(data);
        assert_eq!(
            read(&second.directory, "journals/a").unwrap(),
            "after a rollback"
        );
        assert_eq!(
            read(&second.directory, "branches/a/HEAD").unwrap(),
            "fetched"
        );
        assert_eq!(Term::newest(data).unwrap().directory, second.directory);
    }

    #[test]
    fn the_previous_directory_is_used_if_no_new_one_can_be_created() {
        let data = tempfile::tempdir().unwrap();
        write(data.path(), TERMS, "in the way");
        assert_eq!(begin(data.path()).directory, data.path());
    }
}
