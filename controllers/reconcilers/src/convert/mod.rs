//! Conversions between the CRD types and the domain types.

pub(crate) mod conditions;
pub(crate) mod grants;
pub(crate) mod target;
pub(crate) mod times;
