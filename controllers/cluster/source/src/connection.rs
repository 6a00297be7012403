//! The connection to a source cluster's API server.

use attribution::Resolver;
use kube::Client;
use model::{Collection, ServedType};

use crate::watch::author::AuthorResolver;

/// An authenticated client of a source cluster, opaque so that callers need not depend on the Kubernetes client.
#[derive(Clone)]
pub struct Connection(pub(crate) Client, Location, pub(crate) Authors);

#[derive(Clone, PartialEq, Eq)]
enum Location {
    OwnCluster,
    /// With the host and port of its API server, if they are known.
    Remote(String),
}

/// The cluster's resolver and audit route; empty when attribution is off.
#[derive(Clone, Default)]
pub(crate) struct Authors(Option<(Resolver, String)>);

impl Authors {
    /// Returns the source of authors for one watch.
    pub(crate) fn for_watch(&self, served: &ServedType, collection: &Collection) -> AuthorResolver {
        match &self.0 {
            Some((resolver, route)) => {
                AuthorResolver::Attributed(resolver.for_watch(route, served, collection))
            }
            None => AuthorResolver::Operator,
        }
    }
}

impl Connection {
    /// Wraps a client of the cluster.
    pub fn new(client: Client) -> Self {
        Self(client, Location::Remote(String::new()), Authors::default())
    }

    /// Wraps a client of the cluster whose API server is at `url`.
    pub fn to_server(client: Client, url: &str) -> Self {
        let url: http::Uri = url.parse().unwrap_or_default();
        // Without the user information, because it is stored in checkpoints.
        let (host, port) = (
            url.host().unwrap_or_default(),
            url.port_u16().unwrap_or(443),
        );
        let address = format!("{host}:{port}{}", url.path().trim_end_matches('/'));
        Self(client, Location::Remote(address), Authors::default())
    }

    /// Returns what identifies the cluster if its UID cannot be read.
    pub(crate) fn address(&self) -> &str {
        match &self.1 {
            Location::OwnCluster => "in-cluster",
            Location::Remote(address) => address,
        }
    }

    /// Wraps the operator's own client.
    pub fn of_own_cluster(client: Client) -> Self {
        Self(client, Location::OwnCluster, Authors::default())
    }

    pub fn client(&self) -> Client {
        self.0.clone()
    }

    /// Returns whether this is the cluster that the operator runs in, reached with its own identity.
    pub fn is_own_cluster(&self) -> bool {
        self.1 == Location::OwnCluster
    }

    /// Names authors from those sources of the resolver that know about this cluster.
    #[must_use]
    pub fn with_authors(self, resolver: Option<Resolver>, route: String) -> Self {
        let resolver = resolver.and_then(|it| it.for_cluster(self.is_own_cluster()));
        Self(
            self.0,
            self.1,
            Authors(resolver.map(|resolver| (resolver, route))),
        )
    }
}

impl std::fmt::Debug for Connection {
    /// Prints no part of the client.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Connection")
    }
}
