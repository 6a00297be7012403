//! The events of a watch stream.

use std::fmt;

use serde_json::{Map, Value};

/// One event of a stream. Errors are not events; they end the stream.
#[derive(Clone)]
pub(crate) enum WatchEvent {
    Added(Map<String, Value>),
    Modified(Map<String, Value>),
    Deleted(Map<String, Value>),
    Bookmark {
        resource_version: String,
        /// Whether every initial event has been sent.
        ends_initial_events: bool,
    },
}

impl WatchEvent {
    /// Returns the event's resourceVersion, if it is a number.
    pub(in crate::watch) fn version(&self) -> Option<u64> {
        let text = match self {
            Self::Added(object) | Self::Modified(object) | Self::Deleted(object) => {
                object.get("metadata")?.get("resourceVersion")?.as_str()?
            }
            Self::Bookmark {
                resource_version, ..
            } => resource_version,
        };
        text.parse().ok()
    }
}

impl fmt::Debug for WatchEvent {
    /// Shows the kind of event only, because the object may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Added(_) => "Added",
            Self::Modified(_) => "Modified",
            Self::Deleted(_) => "Deleted",
            Self::Bookmark { .. } => "Bookmark",
        })
    }
}
