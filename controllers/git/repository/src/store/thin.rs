//! Completes a thin pack by appending the delta bases that it lacks, as `git index-pack --fix-thin` does.
//!
//! gix inserts each base before its first delta instead, and then corrects the offsets. gix-pack 0.77 and 0.78 skip that
//! correction while the insertions and the shortened headers cancel out, so they reject some valid packs on every
//! attempt. Appending moves no entry.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader, Seek as _};
use std::iter;
use std::path::Path;

use gix::objs::{Exists as _, FindExt as _};
use gix::zlib::Compression;
use gix_pack::data::entry::Header;
use gix_pack::data::input::{BytesToEntriesIter, EntriesToBytesIter, Entry, EntryDataMode, Mode};

/// Verifies the pack and returns a self-contained copy, in an unnamed file in `dir`.
pub(super) fn complete(
    pack: &mut dyn BufRead,
    repository: &gix::Repository,
    dir: &Path,
) -> gix::Result<BufReader<File>> {
    let (objects, hash) = (&repository.objects, repository.object_hash());
    let pack = BufReader::new(pack);
    let received =
        BytesToEntriesIter::new_from_header(pack, Mode::Verify, EntryDataMode::Keep, hash)?;
    let version = received.version();
    let bases = RefCell::new(BTreeSet::new());
    let received = received.map(|entry| {
        let entry = entry?;
        if let Header::RefDelta { base_id } = entry.header
            && objects.exists(&base_id)?
        {
            bases.borrow_mut().insert(base_id);
        }
        Ok(entry)
    });
    let mut buffer = Vec::new();
    let appended = iter::from_fn(|| bases.borrow_mut().pop_first()).map(|id| {
        let base = objects.find(&id, &mut buffer)?;
        Entry::from_data_obj(&base, 0, Compression::BEST_SPEED)
    });
    let mut file = tempfile::tempfile_in(dir).map_err(gix::Error::from_error)?;
    EntriesToBytesIter::new(received.chain(appended), &mut file, version, hash, || false)
        .try_for_each(|written| written.map(drop))?;
    file.rewind().map_err(gix::Error::from_error)?;
    Ok(BufReader::new(file))
}
