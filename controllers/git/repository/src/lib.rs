//! Git access: remotes over HTTP(S) and SSH, and a local object store without a worktree.
//!
//! Each branch uses a [`Store`] (a bare cache that can be deleted at any time), a [`Remote`] (which opens all
//! connections) and, while writes are pending, an [`Attempt`] (in-memory commits). All calls block.
//!
//! The caller decides when to fetch, what to write and when to retry, using the typed outcomes and errors. The
//! crate starts no other program and reads no Git or SSH configuration from the machine.
//!
//! - Connection settings: [`endpoint`], [`credential`], [`host_keys`].
//! - Remote operations: [`remote`] and [`advertisement`], implemented by `ls_remote`, `fetch` and `push`.
//! - Requests to a host's JSON API, the only asynchronous calls: [`api`].
//! - Protocol and transports: `wire`, `session`, `http`, `ssh`.
//! - Sanitizing server messages: `text`, `redactor`.
//! - Local objects: [`store`], [`snapshot`], [`attempt`], [`sign`].

pub mod advertisement;
pub mod api;
pub mod attempt;
pub mod credential;
pub mod endpoint;
pub mod error;
pub mod host_keys;
pub mod remote;
pub mod sign;
pub mod snapshot;
pub mod store;

mod fetch;
mod http;
mod ls_remote;
mod private_key;
mod push;
mod redactor;
mod session;
mod ssh;
mod text;
mod wire;

pub use advertisement::{Advertisement, DefaultBranch, Head, ObjectFormat};
pub use attempt::{Attempt, CommitText, Pack, TreeEdit};
pub use credential::{Credential, CredentialError, KeysFound, SecretData, SshKey, TlsTrust, check};
pub use endpoint::{Endpoint, Limits, ProxyPolicy};
pub use error::{EditRefusal, RemoteError, Retry, StoreError};
pub use host_keys::{HostKeyError, HostKeyTrust, KnownHosts, KnownHostsError};
pub use http::HttpRemote;
pub use remote::{PushOutcome, PushRequest, Remote};
pub use sign::{NewSigningKey, SigningFailed, SigningKey, SigningKeyError};
pub use snapshot::TreeSnapshot;
pub use ssh::SshRemote;
pub use store::{
    CommitHeader, Divergence, History, HistoryEnd, Merge, MergedTree, Resolver, Store,
};

#[cfg(test)]
mod tests {
    use super::*;

    /// Each of these is handed to a blocking thread and back.
    #[test]
    fn types_used_by_git_jobs_are_send() {
        fn movable<T: Send + 'static>() {}
        movable::<Store>();
        movable::<Attempt>();
        movable::<HttpRemote>();
        movable::<SshRemote>();
        movable::<PushOutcome>();
        movable::<TreeSnapshot>();
    }
}
