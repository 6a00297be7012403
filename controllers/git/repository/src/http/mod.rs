//! HTTP(S), for Git and for the APIs of Git hosts.
//!
//! - Git: `exchange` has the [`HttpRemote`] and its sessions, `body` the response reader, and `gix_backend` the
//!   adapter for gix's fetch.
//! - APIs: `json`.
//! - Both: `client`, `tls`, `redirect`, `retry_after` and `authenticator`.
//! - GitHub Apps: `app_token` and `token_cache`.

mod app_token;
mod authenticator;
mod body;
mod client;
mod exchange;
mod gix_backend;
pub(crate) mod json;
mod redirect;
mod retry_after;
mod tls;
mod token_cache;

pub(crate) use app_token::Purpose;
pub(crate) use authenticator::Authenticator;
pub(crate) use client::build_client;
pub use exchange::HttpRemote;
