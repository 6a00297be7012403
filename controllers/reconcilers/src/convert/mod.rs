//! Conversions between the CRD types and the domain types.

pub(crate) mod conditions;
pub(crate) mod grants;
pub(crate) mod selectors;
pub(crate) mod times;
