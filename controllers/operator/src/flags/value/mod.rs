//! Parsers for flag values in Go and Kubernetes syntax.
//!
//! Each returns the value or a [`Disallowed`] that describes the valid input. Parsers do not know their flag;
//! combinations of flags are validated in [`super::check`].

mod duration;
mod list;
mod listen;
mod quantity;
mod word;

pub use duration::{duration, positive_duration};
pub use list::{
    ChartSourceList, KubeProviderList, chart_source_list, kube_provider_list, sensitive_types,
};
pub use listen::{Listen, ListenAddress, listen};
pub use quantity::{ByteSize, byte_size};
pub use word::{
    ServiceReference, database_number, go_bool, name_or_empty, positive_count, redis_address,
    redis_key_prefix, service_reference, trimmed,
};

/// A description of the values that a flag accepts. The caller reports the flag and the rejected value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{allowed}")]
pub struct Disallowed {
    /// The valid values, as the end of the sentence "allowed: ...".
    pub allowed: String,
}

impl Disallowed {
    fn but(allowed: impl Into<String>) -> Self {
        Self {
            allowed: allowed.into(),
        }
    }
}
