//! Paths of local stores and journals in the directory of a term, and removal of unused ones.
//!
//! A journal is a file outside its store's directory, because a damaged store is dropped and fetched again. The journal
//! is removed when its writer is retired, since the branch may then have another owner. A store is a cache, so losing
//! one costs a fetch. It is renamed before removal, so that a writer for the same `GitBranch` that starts meanwhile
//! finds an empty directory rather than a partly deleted one.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use model::Uid;
use writer::journal::FileStore;

use crate::term::Term;

/// Name prefix of a directory that is being removed. No UID starts with it.
const REMOVED: &str = ".removed-";

/// Returns the directory of all stores.
pub(crate) fn all(term_dir: &Path) -> PathBuf {
    term_dir.join("branches")
}

/// Returns the store directory for a `GitBranch` UID.
pub(crate) fn of(term_dir: &Path, uid: &Uid) -> PathBuf {
    all(term_dir).join(uid.as_str())
}

/// Returns the directory of all journals.
pub(crate) fn journals(term_dir: &Path) -> PathBuf {
    term_dir.join("journals")
}

/// Returns the journal file for a `GitBranch` UID.
pub(crate) fn journal_of(term_dir: &Path, uid: &Uid) -> PathBuf {
    journals(term_dir).join(uid.as_str())
}

/// Renames a retired writer's journal, and its unread journal if there is one. Returns the new paths.
pub(crate) fn set_journal_aside(
    term_dir: &Path,
    uid: &Uid,
    incarnation: u64,
) -> io::Result<Vec<PathBuf>> {
    let mut aside = Vec::new();
    for kind in ["", ".unread"] {
        let name = format!("{}{kind}", uid.as_str());
        let to = journals(term_dir).join(format!("{REMOVED}{incarnation}-{name}"));
        match std::fs::rename(journals(term_dir).join(name), &to) {
            Ok(()) => aside.push(to),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(aside)
}

/// Returns whether a leftover is a journal that may contain changes, rather than a store, lock or partial rewrite.
pub(crate) fn is_journal(term_dir: &Path, path: &Path) -> bool {
    let is_beside = path
        .extension()
        .is_some_and(|kind| kind == "lock" || kind == "new");
    path.parent() == Some(&journals(term_dir)) && !is_beside
}

/// Lists the journals of a term.
pub(crate) fn journal_files(term_dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = leftovers_in(&journals(term_dir), &BTreeSet::new())?;
    files.retain(|path| is_journal(term_dir, path));
    Ok(files)
}

/// Removes every journal that the next term would take over. Returns how many changes were not settled.
///
/// # Errors
/// Fails if a journal cannot be listed or removed.
pub fn discard_journals(data_dir: &Path) -> io::Result<u64> {
    let mut unsettled = 0;
    for path in journal_files(&Term::newest(data_dir)?.directory)? {
        unsettled += FileStore::summary(&path).map_or(0, |summary| summary.unsettled);
        std::fs::remove_file(path)?;
    }
    Ok(unsettled)
}

/// Renames a store and returns its new path; `None` if it does not exist.
pub(crate) fn set_aside(
    term_dir: &Path,
    uid: &Uid,
    incarnation: u64,
) -> io::Result<Option<PathBuf>> {
    let aside = all(term_dir).join(format!("{REMOVED}{incarnation}-{}", uid.as_str()));
    match std::fs::rename(of(term_dir, uid), &aside) {
        Ok(()) => Ok(Some(aside)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Removes an unused directory or file. Slow for a large directory.
pub(crate) fn remove(path: &Path) {
    let removed = if path.is_dir() {
        std::fs::remove_dir_all(path)
    } else {
        std::fs::remove_file(path)
    };
    if let Err(error) = removed {
        let path = path.display();
        tracing::warn!(%path, %error, "cannot remove an unused local store or journal");
    }
}

/// Lists the stores and journals that do not belong to `kept`, including remains of earlier removals. The list is taken
/// before removal starts, so it excludes any that are created meanwhile.
pub(crate) fn leftovers(term_dir: &Path, kept: &BTreeSet<Uid>) -> io::Result<Vec<PathBuf>> {
    let mut leftovers = leftovers_in(&all(term_dir), kept)?;
    leftovers.extend(leftovers_in(&journals(term_dir), kept)?);
    Ok(leftovers)
}

fn leftovers_in(folder: &Path, kept: &BTreeSet<Uid>) -> io::Result<Vec<PathBuf>> {
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let unneeded = unneeded(names, kept);
    Ok(unneeded.iter().map(|name| folder.join(name)).collect())
}

/// Selects the unused names among the entries of one directory.
fn unneeded(names: impl Iterator<Item = String>, kept: &BTreeSet<Uid>) -> Vec<String> {
    let needed = |name: &String| {
        // A journal has companion files: its lock, which must never be replaced, its replacement during a rewrite, and
        // an unread journal that may be restored.
        let beside = [".lock", ".new", ".unread"];
        let uid = beside.iter().find_map(|kind| name.strip_suffix(kind));
        let uid = uid.unwrap_or(name);
        kept.iter().any(|kept| kept.as_str() == uid)
    };
    names.filter(|name| !needed(name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn uid(text: &str) -> Uid {
        Uid::new(text).unwrap()
    }

    fn stores(names: &[&str]) -> tempfile::TempDir {
        let data = tempfile::tempdir().unwrap();
        for name in names {
            let store = all(data.path()).join(name).join("objects");
            std::fs::create_dir_all(&store).unwrap();
            std::fs::write(store.join("pack"), "bytes").unwrap();
        }
        data
    }

    fn left(data: &Path) -> Vec<String> {
        let entries = std::fs::read_dir(all(data)).unwrap();
        let mut names: Vec<String> = entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn only_stores_of_existing_branches_are_needed() {
        let names = [
            "a",
            "a.lock",
            "a.unread",
            "b",
            "b.lock",
            "ab",
            ".removed-1-a",
        ]
        .map(str::to_owned);
        let kept = BTreeSet::from([uid("a"), uid("c")]);
        assert_eq!(
            unneeded(names.into_iter(), &kept),
            ["b", "b.lock", "ab", ".removed-1-a"]
        );
    }

    #[test]
    fn only_stray_stores_are_listed_and_a_missing_directory_has_none() {
        let data = stores(&["a", "b", ".removed-1-a"]);
        let kept = BTreeSet::from([uid("a")]);
        for folder in leftovers(data.path(), &kept).unwrap() {
            remove(&folder);
        }
        assert_eq!(left(data.path()), ["a"]);
        assert!(of(data.path(), &uid("a")).join("objects/pack").exists());
        let empty = tempfile::tempdir().unwrap();
        assert!(leftovers(empty.path(), &kept).unwrap().is_empty());
    }

    #[test]
    fn only_the_journal_of_a_deleted_branch_is_removed() {
        let data = tempfile::tempdir().unwrap();
        std::fs::create_dir(journals(data.path())).unwrap();
        for name in ["a", "b", "c"] {
            std::fs::write(journal_of(data.path(), &uid(name)), "records").unwrap();
        }
        let aside = set_journal_aside(data.path(), &uid("a"), 7).unwrap();
        aside.iter().for_each(|path| remove(path));
        assert_eq!(aside.len(), 1);
        let aside = set_journal_aside(data.path(), &uid("a"), 8).unwrap();
        assert!(aside.is_empty(), "{aside:?}");
        let kept = BTreeSet::from([uid("b")]);
        for file in leftovers(data.path(), &kept).unwrap() {
            remove(&file);
        }
        let there = |name| journal_of(data.path(), &uid(name)).exists();
        assert_eq!(["a", "b", "c"].map(there), [false, true, false]);
    }

    #[test]
    fn a_store_is_renamed_before_it_is_removed() {
        let data = stores(&["a", "b"]);
        let aside = set_aside(data.path(), &uid("a"), 7).unwrap().unwrap();
        assert_eq!(left(data.path()), [".removed-7-a", "b"]);
        remove(&aside);
        assert_eq!(left(data.path()), ["b"]);
        assert_eq!(set_aside(data.path(), &uid("a"), 8).unwrap(), None);
    }
}
