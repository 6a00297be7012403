//! Real Git servers on loopback, backed by the installed `git` and `sshd` or by Gitea, and clones that push to them.

mod cgi;
mod clone;
mod gitea;
mod github_app;
mod http;
mod program;
mod repository;
mod ssh;

pub use self::cgi::BackendUsage;
pub use self::clone::GitClone;
pub use self::gitea::{Account, Gitea, Verification};
pub use self::github_app::GitHubAppStub;
pub use self::http::{Access, GitServer, GitServerBuilder, Request, ServerCertificate};
pub use self::repository::{ObjectFormat, Repository, Update};
pub use self::ssh::{SshKey, SshServer, SshSetup, find_sshd, hash_known_hosts};
