//! Smaller pushes after a lost race.
//!
//! A push wins only if nobody else pushes between our fetch and our push, and rebuilding the backlog falls into that
//! time. So after a lost race only the oldest commits are rebuilt and pushed; the others follow in the same cycle. A
//! commit is never split.

use super::order::Cycle;

/// Maximum number of objects in the first retry.
const FIRST_RETRY_OBJECTS: usize = 32;
/// Factor by which each further lost race shrinks the batch.
const SHRINK_FACTOR: usize = 4;

impl Cycle<'_> {
    /// Defers all but the oldest writes.
    pub(super) fn shrink_batch(&mut self) {
        let limit = self.batch_limit;
        self.batch_limit =
            Some(limit.map_or(FIRST_RETRY_OBJECTS, |limit| (limit / SHRINK_FACTOR).max(1)));
        self.cut_batch();
    }

    /// Defers the newer half of the objects, and so at least one of several writes.
    pub(super) fn halve_batch(&mut self) {
        let objects = self.pending.iter().map(|write| write.objects.len().max(1));
        self.batch_limit = Some(objects.sum::<usize>() / 2);
        self.cut_batch();
    }

    /// Takes up the next deferred writes, twice as many as before. Returns `false` if there are none.
    pub(super) fn next_batch(&mut self) -> bool {
        if self.deferred.is_empty() {
            return false;
        }
        self.batch_limit = self.batch_limit.map(|limit| limit.saturating_mul(2));
        self.cut_batch();
        true
    }

    fn cut_batch(&mut self) {
        self.pending.append(&mut self.deferred);
        let limit = self.batch_limit.unwrap_or(usize::MAX);
        let mut objects = 0;
        let fitting = self.pending.iter().take_while(|write| {
            objects += write.objects.len().max(1);
            objects <= limit
        });
        let length = fitting.count().max(1).min(self.pending.len());
        self.deferred = self.pending.split_off(length);
    }
}
