//! Support for differential tests against kustomize's library.
//!
//! [`oracle`] builds folders with the library and [`ours`] with our renderer; [`tally`] compares and [`shrink`]
//! minimizes. Folders are fixed ([`cases`]), exhaustive ([`matrix`], [`unusual`]) or random ([`patched`],
//! [`generated`], [`folders`]). [`mutation`] changes inputs, [`live`] changes objects and [`removed`] removes them.

pub mod archive;
pub mod cases;
pub mod effort;
pub mod folders;
pub mod generated;
pub mod kinds;
pub mod live;
pub mod matrix;
pub mod mutation;
pub mod oracle;
pub mod ours;
pub mod patched;
pub mod removed;
pub mod shrink;
pub mod tally;
pub mod unusual;
pub mod written;
