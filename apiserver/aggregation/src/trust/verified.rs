//! Remembers verified certificate chains. The front proxy presents the same one with every request, and a user's write
//! waits for its signature check.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustls_pki_types::{CertificateDer, UnixTime};

const LIFETIME_SECONDS: u64 = 600;
/// Each API server of a cluster may have its own certificate.
const CAPACITY: usize = 8;

/// The chains that one set of authorities has accepted.
#[derive(Debug, Clone, Default)]
pub(super) struct VerifiedChains(Arc<Mutex<VecDeque<Entry>>>);

#[derive(Debug)]
struct Entry {
    chain: Vec<CertificateDer<'static>>,
    /// In Unix seconds. The chain was verified for both ends.
    valid: RangeInclusive<u64>,
}

impl VerifiedChains {
    /// Returns the result of `verify` at `now`, without a call if the chain is known to be valid then.
    pub(super) fn check<E>(
        &self,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
        verify: impl Fn(UnixTime) -> Result<(), E>,
    ) -> Result<(), E> {
        let entries = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let start = now.as_secs();
        if entries()
            .iter()
            .any(|it| it.chain == chain && it.valid.contains(&start))
        {
            return Ok(());
        }
        verify(now)?;
        let end = start.saturating_add(LIFETIME_SECONDS);
        if verify(UnixTime::since_unix_epoch(Duration::from_secs(end))).is_ok() {
            let mut entries = entries();
            entries.truncate(CAPACITY - 1);
            entries.push_front(Entry {
                chain: chain.iter().map(|it| it.clone().into_owned()).collect(),
                valid: start..=end,
            });
        }
        Ok(())
    }
}

/// The cache is no part of a configuration's identity.
impl PartialEq for VerifiedChains {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for VerifiedChains {}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn the_cache_saves_checks_and_never_changes_a_result() {
        let (cache, calls) = (VerifiedChains::default(), Cell::new(0));
        let is_valid = |leaf: u8, second: u64| leaf == 1 && (100..=1_000).contains(&second);
        let check = |leaf: u8, second: u64| {
            let now = UnixTime::since_unix_epoch(Duration::from_secs(second));
            let result = cache.check(&[vec![leaf].into()], now, |at| {
                calls.set(calls.get() + 1);
                is_valid(leaf, at.as_secs()).then_some(()).ok_or(())
            });
            assert_eq!(result.is_ok(), is_valid(leaf, second), "{leaf} at {second}");
        };
        (100..700).for_each(|second| check(1, second));
        assert_eq!(calls.get(), 2);
        for second in 0..2_000 {
            check(1, second);
            check(2, second);
        }
    }
}
