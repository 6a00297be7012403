//! Git over SSH, in process.
//!
//! `client` has the [`SshRemote`], which reuses a `connection` for 30 seconds. `command` builds the remote command,
//! `channel` runs it, and `ssh_session` implements the session on top. No proxy, agent or local file is used.

mod channel;
mod client;
mod command;
mod connection;
mod ssh_session;

pub use client::SshRemote;
