//! Detects values that the applier substitutes.
//!
//! If Git has a `${…}` that the live object does not contain literally, the applier substitutes it. Such a field is
//! never overwritten, because that would replace a shared template with one cluster's value.

mod tokens;

pub(crate) use tokens::{Divergence, divergences};
