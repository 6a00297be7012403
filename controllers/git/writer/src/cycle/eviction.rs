//! Search for the commit of an evicted target that makes the host refuse a push.
//!
//! A refusal does not say which commit caused it, so the push is halved until a single commit is refused. Everything
//! that the host accepts on the way is published.

use super::order::Cycle;

impl Cycle<'_> {
    /// Prepares the next push after a refused one. Returns `false` if no evicted write can be the cause.
    pub(super) fn isolate_refusal(&mut self) -> bool {
        let evicted = &self.request.evicted;
        if !self.pending.iter().any(|write| evicted.contains(&write.id)) {
            return false;
        }
        let [refused] = self.pending.as_slice() else {
            self.halve_batch();
            return true;
        };
        // The target's later commits build on the refused one, and trying each would delay the other targets.
        let target = refused.target.key.clone();
        self.pending.append(&mut self.deferred);
        let dropped = self.pending.extract_if(.., |write| {
            write.target.key == target && evicted.contains(&write.id)
        });
        self.outcome.dropped.extend(dropped.map(|write| write.id));
        self.batch_limit = None;
        true
    }
}
