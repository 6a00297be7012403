//! What the endpoint needs from the rest of the operator.

use crate::payload::Push;
use crate::rejection::Rejection;
use crate::signature::{Sender, Token};

/// The GitReceivers and branch writers behind the endpoint.
pub trait Backend: Send + Sync + 'static {
    /// Returns the GitReceiver that has, or recently had, a path. Must not wait.
    fn receiver_of(&self, path: &str) -> Option<ReceiverName>;

    /// Returns the sender and the current token of the GitReceiver that serves a path.
    fn endpoint(&self, path: &str) -> impl Future<Output = Result<Endpoint, Rejection>> + Send;

    /// Wakes the branch writers that the push concerns.
    fn notify(&self, push: &Push) -> impl Future<Output = Routed> + Send;

    /// Records a rejected delivery. Anybody who knows the path can cause this call at any rate.
    fn rejected(&self, path: &str, rejection: Rejection) -> impl Future<Output = ()> + Send;
}

/// The name of a GitReceiver.
#[derive(Debug, Clone)]
pub struct ReceiverName {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// What a GitReceiver verifies deliveries with.
pub struct Endpoint {
    /// The kind of host that it expects.
    pub sender: Sender,
    /// Its token.
    pub token: Token,
}

/// The result of routing a push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Routed {
    /// At least one branch writer was woken.
    Woken,
    /// No GitProvider names the repository.
    UnknownRepository,
    /// A GitProvider names the repository, but no branch writer writes any of the branches.
    UnknownBranch,
}

impl std::fmt::Display for ReceiverName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}
