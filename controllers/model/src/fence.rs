//! The check that keeps a former leader from writing.

/// Decides whether this process may write. Checked before every push and every write to a cluster.
pub trait Fence: Send + Sync {
    /// Returns whether the process is certain that no other one has taken its branches over.
    fn allows_push(&self) -> bool;
}
