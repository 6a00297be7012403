//! A concurrency limit of which each client gets only a share.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A limit on permits in total and for each client. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Shares {
    total: usize,
    per_client: usize,
    taken: Arc<Mutex<Taken>>,
}

#[derive(Debug, Default)]
struct Taken {
    total: usize,
    by_client: HashMap<String, usize>,
}

/// One unit of [`Shares`], which is returned when it is dropped.
#[derive(Debug)]
pub struct Permit {
    shares: Shares,
    client: String,
}

impl Shares {
    /// Creates the limit.
    pub fn new(total: usize, per_client: usize) -> Self {
        Self {
            total,
            per_client,
            taken: Arc::default(),
        }
    }

    /// Returns a permit, unless all are taken or the client has its share.
    pub fn try_acquire(&self, client: &str) -> Option<Permit> {
        let mut taken = self.taken();
        let own = taken.by_client.get(client).copied().unwrap_or(0);
        if taken.total >= self.total || own >= self.per_client {
            return None;
        }
        taken.total += 1;
        taken.by_client.insert(client.to_owned(), own + 1);
        Some(Permit {
            shares: self.clone(),
            client: client.to_owned(),
        })
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut taken = self.shares.taken();
        taken.total -= 1;
        match taken.by_client.get_mut(&self.client) {
            Some(own) if *own > 1 => *own -= 1,
            _ => drop(taken.by_client.remove(&self.client)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn per_client_and_total_limits_are_enforced() {
        let shares = Shares::new(3, 2);
        let permits = ["a", "a", "a", "b", "c"].map(|client| shares.try_acquire(client));
        let granted = permits.each_ref().map(Option::is_some);
        assert_eq!(granted, [true, true, false, true, false]);
        drop(permits);
        assert!(shares.taken().by_client.is_empty());
        assert!(shares.try_acquire("c").is_some());
    }
}
