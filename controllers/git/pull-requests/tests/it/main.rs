//! Faults and edge cases of the hosts' APIs, against scripted responses.
#![allow(clippy::unwrap_used)]

mod errors;
mod hosts;
mod reviewers;
mod search;
mod support;
