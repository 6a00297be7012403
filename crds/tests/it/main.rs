//! The integration tests of this crate, in one binary so that it is linked once.

mod docs;
mod generated;
mod samples;
