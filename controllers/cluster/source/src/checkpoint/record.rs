//! One collection's checkpoint, and how it advances. Pure. The serialized names are a stored format.

use std::collections::{BTreeMap, BTreeSet};

use model::{Collection, CommitId, Gap, Millis, Scope};
use serde::{Deserialize, Serialize};
use status_store::UnpublishedEdits;

use crate::sink::Published;
use crate::watch::cursor::Cursor;

/// The checkpoints of one target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetCheckpoints {
    /// Identifies the cluster that the resourceVersions belong to.
    pub(super) cluster: String,
    /// By [`key_of`].
    pub(super) collections: BTreeMap<String, Checkpoint>,
}

/// The point from which a later watch reads the history of a collection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checkpoint {
    /// Every deletion up to this resourceVersion is in Git. Absent once the checkpoint is discarded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) published: Option<u64>,
    /// Every deletion and edit up to this one is in the journal. Absent while it equals `published`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) accepted: Option<u64>,
    /// When the watch was at `published`, in wall time.
    pub(crate) at: Millis,
    /// The branch's commit at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) commit: Option<CommitId>,
    /// The last commit that the collection matched, if the cluster may lack later ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) matched: Option<CommitId>,
    /// A gap that has to be reported again after a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) gap: Option<Gap>,
    /// A digest of the objects' UIDs, if the watch ended with every deletion in Git. A snapshot with the same digest
    /// needs no history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) objects: Option<u64>,
    /// Behind the oldest edit that is not in Git. Without one, edits are read from `published`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) edits: Option<Position>,
    /// The resourceVersions of later changes that have their outcome, and must not be replayed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) settled: BTreeSet<u64>,
    /// Whether earlier edits wait for a snapshot that writes them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) needs_snapshot: bool,
}

/// A resourceVersion, with the wall time and the branch's commit when a watch was there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) version: u64,
    pub(crate) at: Millis,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) commit: Option<CommitId>,
}

/// Returns the stored name of a collection: type, namespace and selector, separated by spaces.
pub(super) fn key_of(collection: &Collection) -> String {
    let scope = match &collection.scope {
        Scope::Cluster | Scope::AllNamespaces => "*",
        Scope::Namespace(namespace) => namespace.as_str(),
    };
    let key = format!(
        "{} {scope} {}",
        collection.type_id,
        collection.selector.as_str()
    );
    key.trim_end().to_owned()
}

/// Returns the type that a stored name begins with.
pub(super) fn type_of(key: &str) -> model::TypeId {
    let name = key.split(' ').next().unwrap_or_default();
    let (resource, group) = name.split_once('.').unwrap_or((name, ""));
    model::TypeId::new(group, resource)
}

/// Returns the collection of a stored name, if it has the type of `like`.
pub(super) fn collection_of(key: &str, like: &Collection) -> Option<Collection> {
    let type_id = Some(type_of(key)).filter(|it| *it == like.type_id)?;
    let mut parts = key.splitn(3, ' ').skip(1);
    let scope = match parts.next()? {
        "*" if like.scope == Scope::Cluster => Scope::Cluster,
        "*" => Scope::AllNamespaces,
        name => Scope::Namespace(model::Namespace::new(name).ok()?),
    };
    let selector = serde_json::from_value(parts.next().unwrap_or_default().into()).ok()?;
    Some(Collection {
        type_id,
        scope,
        selector,
    })
}

impl Checkpoint {
    /// Returns a checkpoint that says only since when deletions are unknown.
    pub(super) fn lost_since(at: Millis) -> Self {
        Self {
            at,
            ..Self::default()
        }
    }

    /// Returns the position from which a later watch reads edits.
    pub(crate) fn edit_position(&self) -> Option<Position> {
        let published = Position {
            version: self.published?,
            at: self.at,
            commit: self.commit.clone(),
        };
        Some(self.edits.clone().unwrap_or(published))
    }

    /// Holds the position for edits behind the oldest one that is not in Git.
    fn behind_edits(
        mut self,
        before: Option<&Self>,
        version: u64,
        edits: UnpublishedEdits,
    ) -> Self {
        let earlier = before.unwrap_or(&self);
        self.edits = edits.oldest.map(|oldest| {
            let version = oldest.saturating_sub(1).min(version);
            let unmoved = earlier.edits.clone().filter(|it| it.version == version);
            unmoved.unwrap_or_else(|| Position {
                version,
                at: earlier.at,
                commit: earlier.commit.clone().or_else(|| self.commit.clone()),
            })
        });
        let mut settled = edits.settled;
        settled.extend(before.into_iter().flat_map(|it| &it.settled));
        let after = self.edit_position().map_or(version, |it| it.version);
        let after = after.min(self.published.unwrap_or(after));
        self.settled = settled
            .into_iter()
            .filter(|it| *it > after)
            .rev()
            .take(UnpublishedEdits::MAX_SETTLED)
            .collect();
        self
    }

    /// Has a removal withheld if it may be among the settled changes for which there was no room.
    pub(crate) fn object_if_forgotten(&self, delivery: &mut model::Delivery) {
        let version = delivery.change.resource_version().parse().ok();
        if self.settled.len() >= UnpublishedEdits::MAX_SETTLED
            && version.as_ref() < self.settled.first()
        {
            delivery
                .objection
                .get_or_insert_with(|| "it may have been refused before the restart".to_owned());
        }
    }

    /// Returns the checkpoint that follows `before`, or `None` if there can be none yet. `published` must have been
    /// read after `cursor`, and is absent while the branch writer does not have the target.
    pub(super) fn advanced(
        before: Option<&Self>,
        cursor: &Cursor,
        has_ended: bool,
        published: Option<Published>,
    ) -> Option<Self> {
        let version = cursor.version?;
        let Some(published) = published else {
            let before = before?;
            return Some(Self {
                accepted: Some(version).filter(|version| Some(*version) != before.published),
                gap: Gap::covering(
                    before
                        .gap
                        .into_iter()
                        .chain(cursor.gap.filter(|_| !has_ended)),
                ),
                objects: None,
                ..before.clone()
            });
        };
        let held_at = published
            .oldest_deletion
            .map(|deletion| deletion.saturating_sub(1).min(version));
        let held = before.filter(|_| held_at.is_some());
        let commit = before.and_then(|before| before.commit.clone());
        // A branch writer forgets the gaps of a target that left, which resolves none of them.
        let earlier_gap = before.and_then(|before| before.gap).filter(|_| has_ended);
        let next = Self {
            published: held_at.or(Some(version)),
            accepted: held_at
                .filter(|held_at| *held_at != version)
                .map(|_| version),
            at: held.map_or(cursor.at, |before| before.at),
            commit: match held {
                Some(_) => commit.or(published.commit),
                None => published.commit.or(commit),
            },
            matched: published.matched,
            needs_snapshot: published.edits.needs_snapshot,
            gap: Gap::covering(earlier_gap.into_iter().chain(published.gap)),
            objects: cursor.objects.filter(|_| held_at.is_none()),
            ..Self::default()
        };
        Some(next.behind_edits(before, version, published.edits))
    }

    /// Drops the resourceVersions, and keeps the time from which deletions are unknown.
    pub(super) fn discard(&mut self) {
        (self.published, self.accepted, self.objects) = (None, None, None);
        self.at = self.edits.take().map_or(self.at, |it| it.at.min(self.at));
        self.settled.clear();
    }
}

#[cfg(test)]
mod tests {
    use model::{Namespace, Selector, TypeId};

    use super::*;

    fn commit(digit: &str) -> Option<CommitId> {
        CommitId::new(digit.repeat(40)).ok()
    }

    fn cursor(version: u64) -> Cursor {
        Cursor {
            version: Some(version),
            at: version * 1000,
            objects: Some(7),
            ..Cursor::default()
        }
    }

    fn published(digit: &str, oldest_deletion: Option<u64>) -> Option<Published> {
        Some(Published {
            commit: commit(digit),
            oldest_deletion,
            ..Published::default()
        })
    }

    #[test]
    fn a_checkpoint_stays_behind_an_unpublished_deletion() {
        assert_eq!(
            Checkpoint::advanced(None, &Cursor::default(), false, published("a", None)),
            None
        );
        let first = Checkpoint::advanced(None, &cursor(10), false, published("a", None)).unwrap();
        assert_eq!(
            (first.published, first.accepted, first.objects),
            (Some(10), None, Some(7))
        );

        let held = Checkpoint::advanced(Some(&first), &cursor(20), false, published("b", Some(15)))
            .unwrap();
        let expected = Checkpoint {
            published: Some(14),
            accepted: Some(20),
            objects: None,
            ..first.clone()
        };
        assert_eq!(held, expected);

        let without_target = Checkpoint::advanced(Some(&held), &cursor(30), false, None).unwrap();
        assert_eq!(
            without_target,
            Checkpoint {
                accepted: Some(30),
                ..expected
            }
        );

        let pushed =
            Checkpoint::advanced(Some(&held), &cursor(30), false, published("c", None)).unwrap();
        assert_eq!(
            (pushed.published, pushed.accepted, pushed.at, pushed.commit),
            (Some(30), None, 30_000, commit("c"))
        );
    }

    #[test]
    fn an_unpublished_edit_holds_only_its_own_position() {
        let mut checkpoint =
            Checkpoint::advanced(None, &cursor(10), false, published("a", None)).unwrap();
        for (version, settled) in [(20, [12, 17]), (30, [12, 25])] {
            let mut published = published("b", None).unwrap();
            (published.edits.oldest, published.edits.settled) = (Some(15), settled.into());
            checkpoint =
                Checkpoint::advanced(Some(&checkpoint), &cursor(version), false, Some(published))
                    .unwrap();
        }
        assert_eq!(
            checkpoint.edit_position(),
            Some(Position {
                version: 14,
                at: 10_000,
                commit: commit("a")
            })
        );
        assert_eq!(
            (checkpoint.published, &checkpoint.settled),
            (Some(30), &[17, 25].into())
        );

        let pushed =
            Checkpoint::advanced(Some(&checkpoint), &cursor(30), false, published("c", None))
                .unwrap();
        assert_eq!((pushed.edits, pushed.settled.len()), (None, 0));
    }

    #[test]
    fn only_a_running_watch_resolves_a_gap() {
        let gap = Some(Gap::new(1, 2));
        let before = Checkpoint {
            gap,
            ..Checkpoint::default()
        };
        let after = |has_ended| {
            Checkpoint::advanced(Some(&before), &cursor(10), has_ended, published("a", None))
        };
        assert_eq!(
            (after(true).unwrap().gap, after(false).unwrap().gap),
            (gap, None)
        );
    }

    #[test]
    fn a_key_names_the_type_and_the_namespace() {
        let collection = Collection {
            type_id: TypeId::new("networking.k8s.io", "ingresses"),
            scope: Scope::Namespace(Namespace::new("shop").unwrap()),
            selector: Selector::everything(),
        };
        assert_eq!(key_of(&collection), "ingresses.networking.k8s.io shop");
        assert_eq!(type_of(&key_of(&collection)), collection.type_id);
        let key = "ingresses.networking.k8s.io * app in (a,b)";
        assert_eq!(key_of(&collection_of(key, &collection).unwrap()), key);
    }
}
