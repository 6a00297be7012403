//! The watch of one collection for one target.
//!
//! Start with [`session`], the pure state machine. [`memory`] records what was delivered, [`replay`] turns initial
//! events into a snapshot, and [`classify`] classifies one object. [`run`] is the I/O loop, [`deliver`] its
//! side towards the sink, and [`history`] reads what happened before a snapshot. [`connection`] is the only HTTP code,
//! [`decode`] the reader of its responses, [`pace`] the reconnect backoff, [`progress`] the published status,
//! [`cursor`] the position for the checkpoint, and [`author`] the attribution. In a folder that people own, [`edits`]
//! recovers edits and [`cascade`] finds the deletions that are none.

mod appliers;
pub(crate) mod author;
mod cascade;
mod classify;
pub(crate) mod connection;
mod controller_owned;
pub(crate) mod cursor;
mod decode;
mod deliver;
mod delivered;
mod edits;
mod history;
mod initial_events;
mod last_edits;
mod memory;
mod omitted;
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
