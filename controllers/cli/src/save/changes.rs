//! The parts of the view `GitChange` that a save reports. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crds::CommitRequest;
use crds::references::NamespacedReference;
use kube::api::ObjectMeta;
use serde::Deserialize;

use crate::result::Whereabouts;
use crate::views::Object;

/// How long before a save a change counts as recent, in seconds.
const RECENT: i64 = 300;

#[derive(Deserialize)]
pub(super) struct ChangeList {
    pub(super) items: Vec<Change>,
}

#[derive(Deserialize)]
pub(super) struct Change {
    metadata: ObjectMeta,
    pub(super) spec: Spec,
    pub(super) status: Status,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    #[serde(default)]
    git_target: String,
    git_target_namespace: Option<String>,
    object: Option<Object>,
    pub(super) author: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Status {
    #[serde(flatten)]
    pub(super) at: Whereabouts,
    reason: Option<String>,
    issue: Option<String>,
    message: Option<String>,
    remedy: Option<String>,
}

impl ChangeList {
    /// Keeps the copies for the target of that namespace, or else the changes that are no copies.
    pub(super) fn of_target_in(mut self, namespace: Option<&str>) -> Self {
        self.items
            .retain(|change| change.spec.git_target_namespace.as_deref() == namespace);
        self
    }

    /// Returns the names of the changes that are no longer pending.
    pub(super) fn ended(&self) -> BTreeSet<String> {
        let ended = self
            .items
            .iter()
            .filter(|it| it.status.at.state != "Pending");
        ended.map(|it| it.name().to_owned()).collect()
    }

    /// Prefers a pending edit, since other targets list only what they leave out.
    pub(super) fn target_of_last_edit(&self) -> Option<NamespacedReference> {
        let last = self.items.iter().max_by_key(|it| {
            (
                it.status.at.state == "Pending",
                !it.is_missing(),
                created(&it.metadata),
            )
        })?;
        Some(NamespacedReference {
            name: last.spec.git_target.clone(),
            namespace: last.spec.git_target_namespace.clone(),
        })
    }

    /// Returns each object's last recent change that may be by the request's creator, missing ones first and then the
    /// newest.
    pub(super) fn before(&self, request: &CommitRequest) -> Vec<&Change> {
        let status = request.status.clone().unwrap_or_default();
        let mut changes = Vec::from_iter(self.items.iter().filter(|change| {
            let authors = status.author.as_ref().zip(change.spec.author.as_ref());
            // The operator receives an edit a moment after it was made.
            let is_recent =
                (-1..=RECENT).contains(&(created(&request.metadata) - created(&change.metadata)));
            let is_saved = status.commit.is_some() && change.status.at.commit == status.commit;
            let is_open = is_recent || change.waits_for_failed_release();
            is_saved || (is_open && authors.is_none_or(|(creator, author)| creator == author))
        }));
        // The names of a target's changes sort by time.
        changes.sort_by_key(|it| &it.metadata.name);
        let by_object = changes
            .into_iter()
            .filter_map(|it| Some((it.spec.object.as_ref()?, it)));
        let mut last = Vec::from_iter(BTreeMap::from_iter(by_object).into_values());
        last.sort_by_key(|it| std::cmp::Reverse((it.is_missing(), &it.metadata.name)));
        last
    }
}

impl Change {
    pub(super) fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    /// Unlike other waits, this one ends only when somebody acts.
    pub(super) fn waits_for_failed_release(&self) -> bool {
        self.status.at.state == "Pending"
            && self.status.issue.as_deref() == Some(model::IssueKind::HelmReleaseFailed.as_str())
    }

    pub(super) fn is_missing(&self) -> bool {
        let at = &self.status.at;
        matches!(at.state.as_str(), "NotWritten" | "Withdrawn") && !at.is("Undone")
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(at) = &self.metadata.creation_timestamp {
            write!(f, "{} ", at.0.strftime("%TZ"))?;
        }
        if let Some(object) = &self.spec.object {
            f.write_str(&object.operand())?;
            if !object.namespace.is_empty() {
                write!(f, " in {}", object.namespace)?;
            }
        }
        if let Some(author) = &self.spec.author {
            write!(f, " by {author}")?;
        }
        let status = &self.status;
        write!(f, ": {}", status.at.words(status.reason.as_deref()))?;
        let details = [&status.message, &status.remedy].into_iter().flatten();
        let mut details = details.filter(|_| status.at.needs_explanation(status.reason.as_deref()));
        details.try_for_each(|text| write!(f, "; {text}"))
    }
}

fn created(metadata: &ObjectMeta) -> i64 {
    metadata
        .creation_timestamp
        .as_ref()
        .map_or(0, |at| at.0.as_second())
}
