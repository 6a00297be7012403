//! Parsers for the Git protocol over bounded input, without network or clock.
//!
//! [`packet`] reads pkt-lines, [`refs`] advertisements, and [`report`] the status report of a push.

pub(crate) mod packet;
pub(crate) mod refs;
pub(crate) mod report;

#[cfg(test)]
mod hostile_tests;
