//! Keeps the previews of a target briefly, so that the pages of one list show one state.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use model::{CommitId, TargetKey};

use crate::names;
use crate::plan_source::{Plan, Planned};

/// How long a listing is kept after it was last used.
const KEPT_FOR: Duration = Duration::from_secs(60);
/// About how much memory all listings may take. The newest is kept whatever its size.
const MAX_BYTES: usize = 32 << 20;

/// The previews of one target at one moment.
pub(crate) struct Listing {
    /// A version from just before the cluster was read.
    pub(crate) revision: u64,
    target: TargetKey,
    pub(crate) commit: Option<CommitId>,
    /// Sorted by name.
    pub(crate) rows: Vec<(String, Planned)>,
    bytes: usize,
}

impl Listing {
    pub(crate) fn new(target: &TargetKey, revision: u64, plan: Plan) -> Self {
        let named = |planned: Planned| (names::of_object(target, &planned.id), planned);
        let mut rows: Vec<_> = plan.objects.into_iter().map(named).collect();
        rows.sort_by(|a, b| a.0.cmp(&b.0));
        let bytes = rows.iter().map(|(name, planned)| {
            let message = planned.why.as_ref().map_or(0, |(_, message)| message.len());
            // The identity and the paths repeat the name.
            size_of::<(String, Planned)>() + 5 * name.len() + message
        });
        Self {
            revision,
            target: target.clone(),
            commit: plan.commit,
            bytes: bytes.sum::<usize>() + 1024,
            rows,
        }
    }
}

/// The listings, with the least recently used first.
#[derive(Default)]
pub(crate) struct Listings(Mutex<VecDeque<(Arc<Listing>, Instant)>>);

impl Listings {
    pub(crate) fn keep(&self, listing: Listing) -> Arc<Listing> {
        let listing = Arc::new(listing);
        let mut kept = self.lock();
        let mut bytes = listing.bytes + kept.iter().map(|(one, _)| one.bytes).sum::<usize>();
        while bytes > MAX_BYTES
            && let Some((oldest, _)) = kept.pop_front()
        {
            bytes -= oldest.bytes;
        }
        kept.push_back((Arc::clone(&listing), Instant::now()));
        listing
    }

    /// Finds a listing of a target by its version.
    pub(crate) fn find(
        &self,
        target: &TargetKey,
        wanted: impl Fn(u64) -> bool,
    ) -> Option<Arc<Listing>> {
        let mut kept = self.lock();
        let is_it = |(one, _): &(Arc<Listing>, _)| one.target == *target && wanted(one.revision);
        let index = kept.iter().rposition(is_it)?;
        let (listing, _) = kept.remove(index)?;
        kept.push_back((Arc::clone(&listing), Instant::now()));
        Some(listing)
    }

    pub(crate) fn expire(&self, now: Instant) {
        self.lock().retain(|(_, used)| now < *used + KEPT_FOR);
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<(Arc<Listing>, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
