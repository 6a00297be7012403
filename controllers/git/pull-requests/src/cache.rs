//! The responses that conditional requests refer to.

use std::collections::HashMap;
use std::sync::Arc;

const MAX_ENTRIES: usize = 2048;
const MAX_BYTES: usize = 16 << 20;

pub(crate) struct Cached {
    pub(crate) etag: String,
    pub(crate) body: Vec<u8>,
}

/// Responses by pull request number.
#[derive(Default)]
pub(crate) struct Cache(HashMap<u64, Arc<Cached>>);

impl Cache {
    pub(crate) fn get(&self, number: u64) -> Option<Arc<Cached>> {
        self.0.get(&number).cloned()
    }

    /// Evicts the oldest pull requests, which are the least likely to be open.
    pub(crate) fn insert(&mut self, number: u64, response: Cached) {
        self.0.insert(number, Arc::new(response));
        while (self.0.len() > MAX_ENTRIES || self.bytes() > MAX_BYTES)
            && let Some(oldest) = self.0.keys().copied().filter(|key| *key != number).min()
        {
            self.0.remove(&oldest);
        }
    }

    fn bytes(&self) -> usize {
        self.0
            .values()
            .map(|entry| entry.etag.len() + entry.body.len())
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_entries_are_evicted_by_count_and_by_size() {
        for (size, capacity) in [(1, MAX_ENTRIES), (MAX_BYTES / 4, 4)] {
            let mut cache = Cache::default();
            for number in 0..=capacity as u64 {
                let (etag, body) = (String::new(), vec![0; size]);
                cache.insert(number, Cached { etag, body });
            }
            assert_eq!(cache.0.len(), capacity);
            assert!(cache.get(0).is_none());
        }
    }
}
