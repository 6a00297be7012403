//! The integration tests of this crate, in one binary so that it is linked once.

mod decode;
mod docs;
mod generated;
mod samples;
