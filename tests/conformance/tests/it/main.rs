//! The integration tests of this crate, in one binary so that it is linked once.

mod aggregation;
mod architecture;
mod crd_schemas;
mod dependencies;
