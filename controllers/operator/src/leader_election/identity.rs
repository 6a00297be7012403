//! The holder identity of this process.
//!
//! Two running processes must never share an identity, so it ends in a random number. It is kept in a locked file in
//! the data directory: a restarted container that gets the lock knows that its predecessor is dead, and takes the Lease
//! back without waiting for it to expire.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

const FILE_NAME: &str = "leader-identity";

pub(super) struct Identity {
    pub(super) name: String,
    /// Locked for as long as the identity is in use.
    _file: Option<File>,
}

impl Identity {
    /// Returns the identity of a dead predecessor in the same Pod, or a new one.
    pub(super) fn load(pod_name: &str, data_dir: &Path) -> Self {
        let new = format!("{pod_name}_{:016x}", rand::random::<u64>());
        Self::from_file(pod_name, data_dir, &new).unwrap_or_else(|error| {
            tracing::info!(%error, "cannot store the leader identity; a restart after a crash waits for the Lease");
            Self {
                name: new,
                _file: None,
            }
        })
    }

    fn from_file(pod_name: &str, data_dir: &Path, new: &str) -> io::Result<Self> {
        std::fs::create_dir_all(data_dir)?;
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let mut file = options.open(data_dir.join(FILE_NAME))?;
        file.try_lock()?;
        let mut name = String::new();
        file.read_to_string(&mut name)?;
        if name.len() != new.len() || !name.starts_with(&format!("{pod_name}_")) {
            new.clone_into(&mut name);
            file.set_len(0)?;
            file.write_all_at(name.as_bytes(), 0)?;
        }
        Ok(Self {
            name,
            _file: Some(file),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_is_reused_only_in_the_same_pod_after_its_process_has_ended() {
        let directory = tempfile::tempdir().unwrap();
        let load = |pod| Identity::load(pod, directory.path());
        let first = load("pod");
        let name = first.name.clone();
        assert_ne!(load("pod").name, name, "the first one still runs");
        drop(first);
        assert_eq!(load("pod").name, name);
        assert!(load("other").name.starts_with("other_"));
    }
}
