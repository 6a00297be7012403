//! Tracks the growth of a store. Every fetch adds a pack, and every object lookup searches all packs.

use std::fs;
use std::path::Path;

/// The number of packs above which the store is replaced.
const MANY_PACKS: u32 = 100;
/// The allowed total size, as a multiple of the largest pack (that of the first fetch).
const MAX_GROWTH_FACTOR: u64 = 8;
/// Below this size, the growth factor does not apply.
const SMALL: u64 = 64 << 20;

/// The packs of a store: how many, and how large.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct PackStats {
    packs: u32,
    bytes: u64,
    largest: u64,
}

impl PackStats {
    /// Counts the packs in a directory. Errors are ignored; a damaged store is detected elsewhere.
    pub(super) fn of(packs: &Path) -> Self {
        let mut pack_stats = Self::default();
        for entry in fs::read_dir(packs).into_iter().flatten().flatten() {
            let is_pack = entry.path().extension().is_some_and(|it| it == "pack");
            if let (true, Ok(metadata)) = (is_pack, entry.metadata()) {
                pack_stats.note_pack(metadata.len());
            }
        }
        pack_stats
    }

    /// Counts one more pack.
    pub(super) fn note_pack(&mut self, bytes: u64) {
        self.packs += 1;
        self.bytes += bytes;
        self.largest = self.largest.max(bytes);
    }

    /// Returns whether the store has no pack.
    pub(super) fn is_empty(self) -> bool {
        self.packs == 0
    }

    /// Returns whether the store should be replaced.
    pub(super) fn is_much(self) -> bool {
        let large = SMALL.max(self.largest.saturating_mul(MAX_GROWTH_FACTOR));
        self.packs > MANY_PACKS || self.bytes > large
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pack_stats(packs: &[(u32, u64)]) -> PackStats {
        let mut pack_stats = PackStats::default();
        for (count, bytes) in packs {
            (0..*count).for_each(|_| pack_stats.note_pack(*bytes));
        }
        pack_stats
    }

    #[test]
    fn too_many_packs_or_bytes_trigger_store_renewal() {
        assert!(!PackStats::default().is_much());
        assert!(!pack_stats(&[(1, 1000), (99, 10)]).is_much());
        assert!(pack_stats(&[(1, 1000), (100, 10)]).is_much());
        assert!(
            !pack_stats(&[(1, 1 << 20), (60, 1 << 20)]).is_much(),
            "small"
        );
        assert!(!pack_stats(&[(1, 50 << 20), (30, 10 << 20)]).is_much());
        assert!(pack_stats(&[(1, 50 << 20), (40, 10 << 20)]).is_much());
        assert!(!pack_stats(&[(1, 4 << 30)]).is_much(), "the first fetch");
    }

    #[test]
    fn pack_stats_survive_reopening_the_store() {
        let dir = tempfile::tempdir().unwrap();
        for (name, bytes) in [("a.pack", 5), ("a.idx", 100), ("b.pack", 7)] {
            fs::write(dir.path().join(name), vec![0; bytes]).unwrap();
        }
        assert_eq!(PackStats::of(dir.path()), pack_stats(&[(1, 5), (1, 7)]));
        assert_eq!(
            PackStats::of(&dir.path().join("none")),
            PackStats::default()
        );
    }
}
