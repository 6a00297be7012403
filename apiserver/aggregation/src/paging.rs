//! List pagination and `continue` tokens.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

use crate::list_options::{Freshness, ListOptions};
use crate::snapshot::{Object, Snapshot, Versioned};
use crate::status::Status;

/// The content of a `continue` token. Callers can forge one, so it must never grant anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Continue {
    /// The version of the first page; `None` continues on the newest state.
    #[serde(rename = "rv")]
    pub revision: Option<u64>,
    /// Where the previous page ended, in a form that the resource chooses.
    pub position: String,
}

impl Continue {
    /// Reads a token.
    pub fn decode(token: &str) -> Result<Self, Status> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(token).ok();
        bytes
            .and_then(|bytes| serde_json::from_slice(&bytes).ok())
            .ok_or_else(invalid_token)
    }

    /// Returns the token.
    pub fn encode(&self) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(serde_json::to_vec(self).unwrap_or_default())
    }

    /// Returns the error for an expired list, with a token that continues on the latest state.
    pub fn expired(&self) -> Status {
        let newest = Self {
            revision: None,
            position: self.position.clone(),
        };
        Status::continue_expired(newest.encode())
    }
}

/// Returns the error for a token that this server did not issue.
pub fn invalid_token() -> Status {
    Status::bad_request("continue key is not valid; start the list again without it")
}

/// A request for one page.
#[derive(Clone, Copy)]
pub struct ListQuery<'a> {
    /// The namespace, unless all.
    pub namespace: Option<&'a str>,
    /// The query, with the limit and the token.
    pub options: &'a ListOptions,
    /// Whether the selectors of the query match an object.
    pub selects: &'a (dyn Fn(&Object) -> bool + Sync),
}

/// One page of a list.
#[derive(Debug, Default)]
pub struct Page {
    /// The selected objects.
    pub entries: Vec<Arc<Versioned>>,
    /// The version of the list.
    pub revision: u64,
    /// The position for the next page, if there is one.
    pub next: Option<String>,
    /// How many objects follow, if that is known.
    pub remaining: Option<usize>,
    /// Warnings to return with this page.
    pub warnings: Vec<String>,
}

/// Cuts a page from a snapshot. Later pages show the state of the first for as long as the history reaches.
pub fn page_of(newest: Arc<Snapshot>, query: ListQuery<'_>) -> Result<Page, Status> {
    let options = query.options;
    let wanted = match (&options.after, options.freshness) {
        (Some(after), _) => after.revision,
        (None, Freshness::Exact(revision)) => Some(revision),
        (None, Freshness::Any | Freshness::NotOlderThan(_)) => None,
    };
    let snapshot = match (wanted, &options.after) {
        (Some(revision), after) if revision < newest.revision() => {
            Arc::new(newest.at(revision).ok_or_else(|| match after {
                Some(after) => after.expired(),
                None => Status::expired(revision),
            })?)
        }
        (Some(revision), Some(after)) if revision > newest.revision() => {
            return Err(after.expired());
        }
        _ => newest,
    };
    let last = match &options.after {
        Some(after) => Some(after.position.split_once('/').ok_or_else(invalid_token)?),
        None => None,
    };
    let mut selected = snapshot
        .in_namespace(query.namespace)
        .filter(|entry| last.is_none_or(|last| position(entry) > last))
        .filter(|entry| (query.selects)(&entry.object));
    let limit = options.limit.unwrap_or(usize::MAX);
    let entries: Vec<_> = selected.by_ref().take(limit).cloned().collect();
    let remaining = selected.count();
    let next = entries.last().filter(|_| remaining > 0).map(|entry| {
        let (namespace, name) = position(entry);
        format!("{namespace}/{name}")
    });
    let has_selectors = !options.labels.0.is_empty() || !options.fields.0.is_empty();
    Ok(Page {
        entries,
        revision: snapshot.revision(),
        next,
        remaining: (remaining > 0 && !has_selectors).then_some(remaining),
        warnings: Vec::new(),
    })
}

fn position(entry: &Versioned) -> (&str, &str) {
    let key = &entry.object.key;
    (key.namespace.as_deref().unwrap_or_default(), &key.name)
}
