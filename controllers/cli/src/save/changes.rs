//! The parts of the view `GitChange` that a save reports. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Deref;

use crds::CommitRequest;
use crds::references::NamespacedReference;
use crds::views::GitChange;
use crds::views::change::{EditResult, State};
use kube::api::ObjectMeta;
use serde::Deserialize;

use crate::result::Whereabouts as _;

/// How long before a save a change counts as recent, in seconds.
const RECENT: i64 = 300;

#[derive(Deserialize)]
pub(super) struct ChangeList {
    pub(super) items: Vec<Change>,
}

#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct Change(GitChange);

impl Deref for Change {
    type Target = GitChange;

    fn deref(&self) -> &GitChange {
        &self.0
    }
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
            .filter(|it| it.status.state != State::Pending);
        ended.map(|it| it.name().to_owned()).collect()
    }

    /// Prefers a pending edit, since other targets list only what they leave out.
    pub(super) fn target_of_last_edit(&self) -> Option<NamespacedReference> {
        let last = self.items.iter().max_by_key(|it| {
            (
                it.status.state == State::Pending,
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
            let is_saved = status.commit.is_some() && change.status.commit == status.commit;
            let is_open = is_recent || change.status.waits_for_failed_release();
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

    pub(super) fn is_missing(&self) -> bool {
        let at = &self.status;
        matches!(at.state, State::NotWritten | State::Withdrawn) && !at.is(EditResult::Undone)
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(at) = &self.metadata.creation_timestamp {
            write!(f, "{} ", at.0.strftime("%TZ"))?;
        }
        if let Some(object) = &self.spec.object {
            f.write_str(&object.operand())?;
            if let Some(namespace) = &object.namespace {
                write!(f, " in {namespace}")?;
            }
        }
        if let Some(author) = &self.spec.author {
            write!(f, " by {author}")?;
        }
        let status = &self.status;
        write!(f, ": {}", status.words())?;
        let details = [&status.message, &status.remedy].into_iter().flatten();
        let mut details = details.filter(|_| status.needs_explanation());
        details.try_for_each(|text| write!(f, "; {text}"))
    }
}

fn created(metadata: &ObjectMeta) -> i64 {
    metadata
        .creation_timestamp
        .as_ref()
        .map_or(0, |at| at.0.as_second())
}
