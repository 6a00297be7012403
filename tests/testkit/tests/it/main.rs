//! The integration tests of this crate, in one binary so that it is linked once.

mod control_plane;
mod git_server;
mod gitea;
mod ssh_server;
