//! Carries facts from the replica that received them to every replica's resolver.

mod memory;
mod redis;

use attribution::Fact;
use futures::future::BoxFuture;

pub use self::memory::MemoryTransport;
pub use self::redis::RedisTransport;

/// An ordered stream of facts with any number of writers. Each value has one reader and keeps its position.
pub trait Transport: Send + Sync + 'static {
    /// Returns the value of `--author-attribution-transport` that selects it.
    fn name(&self) -> &'static str;

    /// Appends facts. After an error some of them may have been appended.
    fn append<'a>(&'a self, facts: &'a [Fact]) -> BoxFuture<'a, Result<(), TransportError>>;

    /// Returns the next facts, or none after about a second. A fact may be returned more than once.
    fn read(&self) -> BoxFuture<'_, Result<Batch, TransportError>>;
}

/// The result of one read.
#[derive(Debug, Default)]
pub struct Batch {
    /// The facts, oldest first.
    pub facts: Vec<Fact>,
    /// How many entries were skipped because they could not be decoded.
    pub undecodable: u64,
    /// Whether entries may have been trimmed before they were read.
    pub gap: bool,
}

/// A failed append or read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TransportError(pub String);
