//! Detects journal files that another leader has overtaken.
//!
//! A replica that lost the Lease keeps its data directory. If it led again and published its old journals, older states
//! would land on newer ones. Each data directory therefore has a random id, and the Lease records the last leader's.

use std::fs::{self, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

const FILE_NAME: &str = "journals-id";
/// The id of journals that are not in a data directory.
const EXTERNAL: &str = "redis";

/// The place of this process's journals.
pub(super) struct Journals {
    pub(super) id: String,
    /// The data directory, unless it got its id from this process. Nothing is known then about who wrote its journals.
    used_before: Option<PathBuf>,
}

impl Journals {
    pub(super) fn external() -> Self {
        Self {
            id: EXTERNAL.to_owned(),
            used_before: None,
        }
    }

    pub(super) fn in_directory(data_dir: &Path) -> Self {
        let new = format!("{:032x}", rand::random::<u128>());
        let id = read_or_write(data_dir, &new).unwrap_or_else(|error| {
            tracing::info!(%error, "cannot store the id of the data directory");
            new.clone()
        });
        Self {
            used_before: (id != new).then(|| data_dir.to_owned()),
            id,
        }
    }

    /// Discards the journal files if the last leader used other ones. Call it before taking the Lease, which records
    /// our id.
    pub(super) fn discard_if_overtaken(&self, last_id: &str) {
        let Some(data_dir) = self.used_before.as_ref().filter(|_| last_id != self.id) else {
            return;
        };
        match supervisor::discard_journals(data_dir) {
            Ok(0) => {}
            Ok(changes) => tracing::warn!(
                changes,
                "discarded unpublished changes because another replica has been the leader in the meantime; it had \
                 them only with --journal=secrets"
            ),
            Err(error) => tracing::error!(%error, "cannot discard outdated journals"),
        }
    }
}

fn read_or_write(data_dir: &Path, new: &str) -> io::Result<String> {
    fs::create_dir_all(data_dir)?;
    let mut options = OpenOptions::new();
    options.read(true).append(true).create(true);
    let mut file = options.open(data_dir.join(FILE_NAME))?;
    if file.metadata()?.len() == 0 {
        file.write_all(new.as_bytes())?;
        file.sync_all()?;
    }
    // Replicas that share the directory may both have appended an id; the first one counts.
    let mut id = String::new();
    let length = u64::try_from(new.len()).unwrap_or(u64::MAX);
    fs::File::open(data_dir.join(FILE_NAME))?
        .take(length)
        .read_to_string(&mut id)?;
    Ok(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn journals_are_discarded_only_after_a_leader_with_another_directory() {
        let directory = tempfile::tempdir().unwrap();
        let journal = directory.path().join("journals/a-uid");
        fs::create_dir(journal.parent().unwrap()).unwrap();
        fs::write(&journal, "records").unwrap();
        let first = Journals::in_directory(directory.path());
        first.discard_if_overtaken("other");
        let restarted = Journals::in_directory(directory.path());
        restarted.discard_if_overtaken(&first.id);
        assert!(journal.exists());
        restarted.discard_if_overtaken("other");
        assert!(!journal.exists());
    }
}
