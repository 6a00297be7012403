//! The integration tests of this crate, in one binary so that it is linked once.

mod encrypted;
mod offline;
mod parity;
