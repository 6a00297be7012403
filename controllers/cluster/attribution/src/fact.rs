//! The part of an audit event that is needed to name an author.

use std::collections::BTreeSet;

use model::{Identity, TypeId};
use serde::{Deserialize, Serialize};

/// Microseconds since 1970 UTC.
pub type Micros = i64;

pub(crate) const SECOND: Micros = 1_000_000;

/// One successful mutating request. Holds no object content. The serialized names are stored in Redis.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Fact {
    /// When the API server received the request, by its clock.
    pub started_at: Micros,
    /// When the API server finished the response, by its clock.
    pub finished_at: Micros,
    /// The audit route of the cluster.
    pub route: String,
    /// The type of the object; for `scale`, that of the parent.
    #[serde(rename = "type")]
    pub type_id: TypeId,
    /// Empty for a cluster-scoped object, and for a collection across namespaces.
    pub namespace: String,
    /// Empty for a collection.
    pub name: String,
    /// From the response; empty when the event has no response body.
    pub uid: String,
    /// From the response; empty when the event has no response body.
    pub resource_version: String,
    /// The requesting user, or the impersonated one.
    pub author: Identity,
    /// What the request did.
    pub action: Action,
}

/// The effect of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Action {
    /// Created the object.
    Create,
    /// Required one resourceVersion and got another one back, so it changed the object.
    Update,
    /// A patch or an unconditional update. It may have changed nothing, in which case the response carries the
    /// resourceVersion of somebody else's write.
    Patch {
        /// The field manager of the request.
        manager: String,
        /// Whether it went to the `scale` subresource.
        scale: bool,
    },
    /// Removed the object at once.
    Delete,
    /// Asked for the deletion of an object that then waited for finalizers or a grace period.
    StartDeletion,
    /// Deleted a collection.
    DeleteCollection {
        /// The objects in the response; `None` when it has no body or too many items.
        uids: Option<BTreeSet<String>>,
        /// The label selector; `None` when the request was also narrowed in another way.
        label_selector: Option<String>,
    },
}

impl Fact {
    pub(crate) fn is_write(&self) -> bool {
        matches!(
            self.action,
            Action::Create | Action::Update | Action::Patch { .. }
        )
    }

    /// Returns how many entries the fact counts for against the caps: a uid set or long strings take the memory of many
    /// facts.
    pub fn weight(&self) -> usize {
        let (uids, detail) = match &self.action {
            Action::DeleteCollection {
                uids,
                label_selector,
            } => (uids.as_ref(), label_selector.as_ref()),
            Action::Patch { manager, .. } => (None, Some(manager)),
            _ => (None, None),
        };
        let author = &self.author;
        let strings = [
            &self.route,
            &self.namespace,
            &self.name,
            &self.uid,
            &self.resource_version,
            &author.username,
        ]
        .into_iter()
        .chain(&author.display_name)
        .chain(&author.email)
        .chain(&author.impersonated_by)
        .chain(author.groups.names())
        .chain(detail)
        .chain(uids.into_iter().flatten());
        let bytes = strings.map(String::len).sum::<usize>() + author.access_details.bytes();
        1 + (uids.map_or(0, BTreeSet::len) / 16).max(bytes / 1024)
    }
}

/// Parses an RFC 3339 timestamp.
pub(crate) fn micros(text: &str) -> Option<Micros> {
    let time: jiff::Timestamp = text.parse().ok()?;
    Some(time.as_microsecond())
}

/// Rounds down to the precision of timestamps in object metadata.
pub(crate) fn whole_second(time: Micros) -> Micros {
    time - time.rem_euclid(SECOND)
}
