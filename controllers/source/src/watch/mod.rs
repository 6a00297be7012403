//! The watch of one collection for one target.
//!
//! Start with [`session`], the pure state machine. [`memory`] records what was delivered, [`replay`] turns initial
//! events into a snapshot, and [`classify`] classifies one object. [`run`] is the I/O loop, [`connection`] the only
//! HTTP code, [`decode`] the reader of its responses, [`pace`] the reconnect backoff, [`progress`] the status for the
//! board, and [`author`] the attribution.

pub(crate) mod author;
mod classify;
pub(crate) mod connection;
mod decode;
mod initial_events;
mod memory;
mod pace;
pub(crate) mod progress;
mod replay;
pub(crate) mod run;
mod session;

#[cfg(test)]
mod run_tests;
#[cfg(test)]
mod session_properties;
#[cfg(test)]
mod session_tests;
