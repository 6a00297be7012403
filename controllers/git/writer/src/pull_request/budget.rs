//! Shares a host's hourly limit among the branches that keep calling it.
//!
//! There is one budget for each kind of host in the process, because its GitProviders may all use one token.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::time::Duration;

use pull_requests::HostKind;

/// The time between two polls of a kind of host. Each [`Share`] holds a clone.
static SPACINGS: LazyLock<Mutex<HashMap<HostKind, Arc<Duration>>>> = LazyLock::new(Mutex::default);

/// One branch's part of a budget, until it is dropped.
pub(super) struct Share(Arc<Duration>);

impl Share {
    pub(super) fn of(kind: HostKind) -> Self {
        // Bitbucket allows 1,000 requests an hour, and GitHub 5,000.
        let polls = if kind == HostKind::BitbucketCloud {
            400
        } else {
            1500
        };
        let mut spacings = SPACINGS.lock().unwrap_or_else(PoisonError::into_inner);
        let spacing = spacings
            .entry(kind)
            .or_insert_with(|| Arc::new(Duration::from_secs(3600) / polls));
        Self(Arc::clone(spacing))
    }

    /// Returns the shortest interval at which all holders can poll.
    pub(super) fn interval(&self) -> Duration {
        *self.0 * u32::try_from(Arc::strong_count(&self.0) - 1).unwrap_or(u32::MAX)
    }
}
