//! Private temporary directories that an interrupted command can still remove.

use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{fs, io};

use helm::Failure;
use tempfile::TempDir;

static DIRECTORIES: Mutex<Vec<TempDir>> = Mutex::new(Vec::new());

/// Removes the temporary directories of all runners, for a process that exits without dropping them.
pub fn clean_up() {
    directories().clear();
}

pub(crate) struct Scratch(PathBuf);

impl Scratch {
    pub(crate) fn new() -> Result<Self, Failure> {
        let mut builder = tempfile::Builder::new();
        #[cfg(unix)]
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        let directory = builder
            .prefix("reverser-helm-")
            .tempdir()
            .map_err(failure)?;
        let path = directory.path().to_owned();
        directories().push(directory);
        Ok(Self(path))
    }

    pub(crate) fn path(&self, below: &str) -> PathBuf {
        self.0.join(below)
    }

    pub(crate) fn write(&self, below: &str, bytes: &[u8]) -> Result<(), Failure> {
        // A write during or after `clean_up` must not bring the directory back.
        let _held = directories();
        let path = self.path(below);
        fs::metadata(&self.0)
            .and_then(|_| fs::create_dir_all(path.parent().unwrap_or(&self.0)))
            .and_then(|()| fs::write(&path, bytes))
            .map_err(failure)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        directories().retain(|directory| directory.path() != self.0);
    }
}

pub(crate) fn failure(error: io::Error) -> Failure {
    crate::render_failed(
        format!("cannot use a temporary directory for the chart: {error}"),
        "set TMPDIR to a writable directory with free space",
    )
}

fn directories() -> MutexGuard<'static, Vec<TempDir>> {
    DIRECTORIES.lock().unwrap_or_else(PoisonError::into_inner)
}
