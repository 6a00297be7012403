//! Faults and edge cases of the hosts' APIs, against scripted responses.
#![allow(clippy::unwrap_used)]

mod errors;
mod hosts;
mod search;
mod support;
