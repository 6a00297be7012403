//! Everything this product knows about Git: remotes over HTTP(S) and SSH, and a local object store without
//! a worktree.
//!
//! One branch is served by one [`Store`] (a bare directory, a cache that may be dropped at any time), one
//! [`Remote`] (the only thing that opens connections) and, while writes wait for publication, one
//! [`Attempt`] (commits that exist in memory only). The calls block: run them where blocking is allowed.
//!
//! It deliberately does not decide when to fetch, what to write, or when to try again; outcomes and
//! errors are typed so that the caller can. It never starts another program, and it reads no
//! configuration file of the machine it runs on.
//!
//! Reading order: [`endpoint`], [`credential`] and [`host_keys`] (how a host is reached), [`advertisement`]
//! (what it says), [`remote`] (what may be asked of it and how that ends), `wire` (the protocol without
//! I/O), `session`, `http` and `ssh` (what carries it), `text` and `redactor` (what may be shown of a server's
//! words), `ls_remote`, `fetch` and `push` (the sessions), then [`store`], [`snapshot`], [`sign`] and [`attempt`].

pub mod advertisement;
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
pub use store::{History, HistoryEnd, Store};

#[cfg(test)]
mod tests {
    use super::*;

    /// Each of these is handed to a blocking thread and back.
    #[test]
    fn what_a_job_takes_along_can_move_between_threads() {
        fn movable<T: Send + 'static>() {}
        movable::<Store>();
        movable::<Attempt>();
        movable::<HttpRemote>();
        movable::<SshRemote>();
        movable::<PushOutcome>();
        movable::<TreeSnapshot>();
    }
}
