//! The integration tests of this crate, in one binary so that it is linked once.

mod encrypted;
mod entry_point;
mod offline;
mod parity;
