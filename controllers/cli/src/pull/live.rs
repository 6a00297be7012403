//! Lists and sanitizes the selected objects.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Result;
use futures::{StreamExt as _, stream};
use manifests::Intent;
use manifests::plan::RenderedFolder;
use model::fields::Ownership;
use model::sanitize::{identity, left_out_by_wildcard, sanitize};
use model::{
    ApplierOwner, Collection, DesiredObject, LeftOut, LiveObject, ResourceId, Scope, Selector,
};

use super::planning::Planning;
use super::progress::Progress;
use super::scope::Selection;
use crate::disk::unread;
use crate::init::CREDENTIAL_LABEL;
use crate::question::reason;
use crate::report::{LeftOutReport, ObjectReport, UnlistedReport};

const MAX_CONCURRENT_LISTS: usize = 8;
/// How many new objects a note names.
const MAX_NAMED: usize = 5;

/// The state of the cluster, as far as it is selected.
#[derive(Default)]
pub(super) struct Live {
    /// The objects to plan.
    pub(super) objects: Vec<Arc<DesiredObject>>,
    /// The objects that exist and have a document. No sweep removes it, even if they are not planned.
    pub(super) documented: BTreeSet<ResourceId>,
    /// The appliers of the objects that `-l` or a missing `--new` leaves out, and whether such an object has a document.
    pub(super) unselected_appliers: BTreeSet<(ApplierOwner, bool)>,
    /// The collections that were listed completely and without a selector.
    complete: Vec<Collection>,
    pub(super) unlisted: Vec<UnlistedReport>,
    pub(super) left_out: Vec<LeftOutReport>,
    /// Excluded objects, and generated and new ones without a document, which the text output only counts.
    pub(super) undocumented: Vec<LeftOutReport>,
    /// The names of the new ones.
    new: Vec<String>,
}

impl Live {
    /// Lists the selection, and adds the defaults of its custom kinds to the policy.
    pub(super) fn read(
        selection: Selection,
        planning: &mut Planning<'_>,
        progress: &Progress,
    ) -> Result<Self> {
        let Selection {
            collections,
            namespace,
            adds_new,
            undiscovered,
            ..
        } = selection;
        let (cluster, mut live) = (
            planning.cluster,
            Self {
                unlisted: undiscovered,
                ..Self::default()
            },
        );
        let folder = RenderedFolder::read(&mut planning.folder, planning.tree, &planning.policy);
        let Some(folder) = folder.map_err(unread)? else {
            return Ok(live);
        };
        let is_owned = !folder.objects().is_empty();
        let (documents, count) = (&folder, &Cell::new(0_usize));
        let lists = collections.iter().map(|(collection, served)| async move {
            progress.set(format!("listing {}", collection.type_id));
            let mut part = Self::default();
            let take = |object: LiveObject| {
                part.add(&object, collection, documents, adds_new, is_owned);
                count.set(count.get() + 1);
                if count.get().is_multiple_of(100) {
                    progress.set(format!("read {} objects", count.get()));
                }
                Ok(())
            };
            // Only the unselected objects may show whose secrets a selected one can repeat.
            let mut requested = collection.clone();
            requested.selector = Selector::everything();
            let listed = cluster
                .connection
                .list(&requested, served, None, &cluster.settings, take)
                .await;
            (collection, listed.map(|()| part))
        });
        let lists = stream::iter(lists).buffered(MAX_CONCURRENT_LISTS);
        for (collection, listed) in cluster.block_on(lists.collect::<Vec<_>>()) {
            live.merge(collection, listed);
        }
        drop(folder);
        for (kind, name) in planning.folder.unidentified(namespace.as_ref()) {
            live.left_out.push(LeftOutReport {
                object: None,
                kind: kind.to_owned(),
                name: name.to_owned(),
                reason: "the name or namespace in its document is a token, encrypted or invalid"
                    .to_owned(),
            });
        }

        let mut groups: Vec<&str> = live
            .objects
            .iter()
            .map(|it| &*it.id().type_id.group)
            .collect();
        groups.dedup();
        for kind in cluster.block_on(cluster.connection.schemas(
            &cluster.discovery,
            &groups,
            &cluster.settings,
        )) {
            planning
                .policy
                .defaults
                .add_schema(&kind.type_id, &kind.version, &kind.schema);
        }
        Ok(live)
    }

    fn add(
        &mut self,
        live: &LiveObject,
        collection: &Collection,
        folder: &RenderedFolder<'_>,
        adds_new: bool,
        is_owned: bool,
    ) {
        let Ok(id) = identity(live) else {
            return;
        };
        let (kind, has_document) = (&live.served.kind, folder.contains(&id));
        // One ClusterRole in a folder does not ask for all the others.
        if !has_document && id.namespace.is_none() && collection.selector.selects_all() {
            return;
        }
        if !collection.selector.matches(|key| label(live, key)) {
            let owner = sanitize(live).ok().and_then(|it| it.applier().cloned());
            self.unselected_appliers
                .extend(owner.map(|owner| (owner, has_document)));
            self.documented.extend(has_document.then_some(id));
            return;
        }
        if !has_document && label(live, CREDENTIAL_LABEL).is_some() {
            let reason = "it is the operator's Git credential".to_owned();
            self.undocumented.push(left_out(&id, kind, reason));
            return;
        }
        if !has_document
            && kind == "Service"
            && label(live, "component") == Some("apiserver")
            && id.name.as_str() == "kubernetes"
        {
            let reason = "the API server creates it".to_owned();
            self.undocumented.push(left_out(&id, kind, reason));
            return;
        }
        let generated = left_out_by_wildcard(live).filter(|_| !has_document);
        match generated.map_or_else(|| folder.policy().capture.sanitize(live, is_owned), Err) {
            Ok(mut object) if has_document || adds_new => {
                let ownership = Ownership::of(&live.value);
                if has_document || ownership.has_applier() {
                    object = object.with_ownership(&ownership);
                }
                self.objects.push(Arc::new(object));
                self.documented.extend(has_document.then_some(id));
            }
            Ok(object) => {
                self.unselected_appliers
                    .extend(object.applier().map(|owner| (owner.clone(), false)));
                let reason = match (
                    object.applier(),
                    folder.policy().capture.bars_document(&object),
                ) {
                    (None, Some(bar)) => format!("it has no document, and {bar}"),
                    (Some(owner), _) => format!("it has no document, and {owner} applies it"),
                    (None, None) => {
                        self.new.push(format!("{kind} {}", id.name));
                        "it has no document; --new adds one".to_owned()
                    }
                };
                self.undocumented.push(left_out(&id, kind, reason));
            }
            Err(why @ LeftOut::Excluded) => {
                self.undocumented.push(left_out(&id, kind, reason(&why)));
                self.documented.extend(has_document.then_some(id));
            }
            Err(why) if has_document => {
                self.left_out.push(left_out(&id, kind, reason(&why)));
                self.documented
                    .extend(why.protects_document().then_some(id));
            }
            Err(why) => self.undocumented.push(left_out(&id, kind, reason(&why))),
        }
    }

    fn merge(&mut self, collection: &Collection, listed: Result<Self, String>) {
        match listed {
            Ok(part) => {
                self.objects.extend(part.objects);
                self.documented.extend(part.documented);
                self.unselected_appliers.extend(part.unselected_appliers);
                self.left_out.extend(part.left_out);
                self.undocumented.extend(part.undocumented);
                self.new.extend(part.new);
                self.complete.extend(
                    collection
                        .selector
                        .selects_all()
                        .then(|| collection.clone()),
                );
            }
            Err(message) => self.unlisted.push(UnlistedReport {
                group: collection.type_id.group.to_string(),
                resource: Some(collection.type_id.resource.to_string()),
                namespace: match &collection.scope {
                    Scope::Namespace(namespace) => Some(namespace.to_string()),
                    Scope::Cluster | Scope::AllNamespaces => None,
                },
                message,
            }),
        }
    }

    /// Takes the objects for which there is a reason out of the plan.
    pub(super) fn leave_out(&mut self, mut reason: impl FnMut(&DesiredObject) -> Option<String>) {
        self.objects.retain(|object| {
            let Some(reason) = reason(object) else {
                return true;
            };
            self.left_out
                .push(left_out(object.id(), &object.served().kind, reason));
            false
        });
    }

    pub(super) fn upserts(&self) -> Vec<Intent> {
        self.objects.iter().cloned().map(Intent::Upsert).collect()
    }

    /// Returns the intents that find the documents without an object.
    pub(super) fn sweeps(&self) -> Vec<Intent> {
        let planned: BTreeSet<_> = self.objects.iter().map(|object| object.id()).collect();
        let unplanned: Vec<_> = self
            .documented
            .iter()
            .filter(|id| !planned.contains(id))
            .cloned()
            .collect();
        let sweep = |collection: &Collection| Intent::Sweep {
            collection: collection.clone(),
            objects: Vec::new(),
            protected: unplanned
                .iter()
                .filter(|id| collection.holds(id))
                .cloned()
                .collect(),
        };
        self.complete.iter().map(sweep).collect()
    }

    /// Names the objects that `--new` would add.
    pub(super) fn note(&self) -> Option<String> {
        let count = self.new.len();
        let named = self.new[..count.min(MAX_NAMED)].join(", ");
        let more = if count > MAX_NAMED { " and others" } else { "" };
        (count > 0)
            .then(|| format!("{count} object(s) have no document: {named}{more}; --new adds them"))
    }
}

fn label<'a>(live: &'a LiveObject, key: &str) -> Option<&'a str> {
    live.value.get("metadata")?["labels"][key].as_str()
}

pub(super) fn left_out(id: &ResourceId, kind: &str, reason: String) -> LeftOutReport {
    LeftOutReport {
        object: Some(ObjectReport::of(id)),
        kind: kind.to_owned(),
        name: id.name.to_string(),
        reason,
    }
}
