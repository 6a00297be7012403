//! Recent facts by route, type and object name, bounded in number and age.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use model::TypeId;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::fact::Fact;

/// A route and a type.
pub(crate) type PartitionKey = (String, TypeId);

/// A fact and when it was indexed.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) fact: Fact,
    pub(crate) indexed_at: Instant,
}

/// The facts of one type on one route.
#[derive(Debug, Default)]
pub(crate) struct Partition {
    /// By namespace and name, oldest first. Collection deletes have the empty name.
    by_name: HashMap<(String, String), VecDeque<Arc<Entry>>>,
    oldest_first: VecDeque<Arc<Entry>>,
    weight: usize,
    /// How many waits have expired; `None` once there has been a fact.
    misses: Option<u32>,
    /// Signals new facts.
    pub(crate) changed: watch::Sender<()>,
}

/// How many facts were evicted, by the cap that was reached.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Evicted {
    pub(crate) per_type: u64,
    pub(crate) total: u64,
}

#[derive(Debug)]
pub(crate) struct Index {
    partitions: HashMap<PartitionKey, Partition>,
    weight: usize,
    ttl: Duration,
    max_per_type: usize,
    max_total: usize,
}

impl Index {
    pub(crate) fn new(ttl: Duration, max_per_type: usize, max_total: usize) -> Self {
        Self {
            partitions: HashMap::new(),
            weight: 0,
            ttl,
            max_per_type,
            max_total,
        }
    }

    pub(crate) fn weight(&self) -> usize {
        self.weight
    }

    /// Returns a partition, which is created if needed. An empty one stays while somebody subscribes to it.
    pub(crate) fn partition(&mut self, key: &PartitionKey) -> &mut Partition {
        let new = || Partition {
            misses: Some(0),
            ..Partition::default()
        };
        self.partitions.entry(key.clone()).or_insert_with(new)
    }

    /// Adds a fact unless it is there already: the API server and the transport both deliver at least once.
    pub(crate) fn insert(&mut self, fact: Fact, now: Instant, evicted: &mut Evicted) {
        let max_per_type = self.max_per_type;
        let partition = self.partition(&(fact.route.clone(), fact.type_id.clone()));
        let name = (fact.namespace.clone(), fact.name.clone());
        let same_name = partition.by_name.entry(name).or_default();
        if same_name.iter().any(|entry| entry.fact == fact) {
            return;
        }
        let added = fact.weight();
        let entry = Arc::new(Entry {
            fact,
            indexed_at: now,
        });
        same_name.push_back(Arc::clone(&entry));
        partition.oldest_first.push_back(entry);
        partition.weight += added;
        partition.misses = None;
        partition.changed.send_replace(());
        let mut removed = 0;
        while partition.weight > max_per_type && partition.oldest_first.len() > 1 {
            removed += partition.remove_oldest();
            evicted.per_type += 1;
        }
        self.weight = self.weight + added - removed;
        while self.weight > self.max_total {
            let partitions = self.partitions.iter_mut();
            let Some((key, largest)) = partitions.max_by_key(|(_, one)| one.weight) else {
                break;
            };
            self.weight -= largest.remove_oldest();
            evicted.total += 1;
            if largest.is_unused() {
                let key = key.clone();
                self.partitions.remove(&key);
            }
        }
    }

    /// Removes expired facts and unused partitions.
    pub(crate) fn sweep(&mut self, now: Instant) {
        self.partitions.retain(|_, partition| {
            self.weight -= partition.expire(now, self.ttl);
            !partition.is_unused()
        });
    }

    /// Returns a partition without its expired facts.
    pub(crate) fn current(&mut self, key: &PartitionKey, now: Instant) -> &mut Partition {
        let ttl = self.ttl;
        self.weight -= self.partition(key).expire(now, ttl);
        self.partition(key)
    }

    /// Forgets the expired waits of a route.
    pub(crate) fn reset_misses(&mut self, route: &str) {
        for ((own_route, _), partition) in &mut self.partitions {
            if own_route == route {
                partition.misses = partition.misses.map(|_| 0);
            }
        }
    }
}

impl Partition {
    /// Returns the facts about a name, and the collection deletes that cover its namespace.
    pub(crate) fn about(&self, namespace: &str, name: &str) -> Vec<&Entry> {
        let mut keys = vec![(namespace, name), (namespace, ""), ("", "")];
        keys.dedup();
        keys.into_iter()
            .filter_map(|(namespace, name)| {
                self.by_name.get(&(namespace.to_owned(), name.to_owned()))
            })
            .flatten()
            .map(Arc::as_ref)
            .collect()
    }

    pub(crate) fn newest_first(&self) -> impl Iterator<Item = &Fact> {
        self.oldest_first.iter().rev().map(|entry| &entry.fact)
    }

    /// Returns how many waits expired while the type never had a fact.
    pub(crate) fn misses(&self) -> u32 {
        self.misses.unwrap_or(0)
    }

    pub(crate) fn count_miss(&mut self) {
        self.misses = self.misses.map(|misses| misses.saturating_add(1));
    }

    fn is_unused(&self) -> bool {
        self.oldest_first.is_empty() && self.changed.receiver_count() == 0
    }

    /// Returns the weight that was removed.
    fn expire(&mut self, now: Instant, ttl: Duration) -> usize {
        let expired = |entry: &Arc<Entry>| now.saturating_duration_since(entry.indexed_at) > ttl;
        let mut removed = 0;
        while self.oldest_first.front().is_some_and(expired) {
            removed += self.remove_oldest();
        }
        removed
    }

    /// Returns the weight that was removed.
    fn remove_oldest(&mut self) -> usize {
        let Some(entry) = self.oldest_first.pop_front() else {
            return 0;
        };
        let name = (entry.fact.namespace.clone(), entry.fact.name.clone());
        if let Some(same_name) = self.by_name.get_mut(&name) {
            same_name.pop_front();
            if same_name.is_empty() {
                self.by_name.remove(&name);
            }
        }
        self.weight -= entry.fact.weight();
        entry.fact.weight()
    }
}
