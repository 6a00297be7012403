//! The way to the API server of a source cluster.

use kube::Client;

/// The way to the API server of a source cluster, with the credential. Whoever passes it on need not know its
/// protocol.
#[derive(Clone)]
pub struct Connection(pub(crate) Client, Location);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Location {
    OwnCluster,
    Remote,
}

impl Connection {
    /// Wraps a client of the cluster.
    pub fn new(client: Client) -> Self {
        Self(client, Location::Remote)
    }

    /// Wraps the operator's own client.
    pub fn of_own_cluster(client: Client) -> Self {
        Self(client, Location::OwnCluster)
    }

    /// Returns whether this is the cluster that the operator runs in, reached with its own identity.
    pub fn is_own_cluster(&self) -> bool {
        self.1 == Location::OwnCluster
    }
}

impl std::fmt::Debug for Connection {
    /// Prints no part of the client.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Connection")
    }
}
