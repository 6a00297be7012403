//! Git over HTTP(S).
//!
//! `exchange` has the [`HttpRemote`] and its sessions, `redirect` the redirect policy, `body` the response reader,
//! and `gix_backend` the adapter for gix's fetch.

mod body;
mod exchange;
mod gix_backend;
mod redirect;
mod tls;

pub use exchange::HttpRemote;
