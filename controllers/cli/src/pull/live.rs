//! Selects and sanitizes the live objects of one build.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use anyhow::Result;
use manifests::Intent;
use manifests::plan::RenderedFolder;
use model::capture::FolderKind;
use model::fields::Ownership;
use model::sanitize::left_out_by_wildcard;
use model::{ApplierOwner, Collection, DesiredObject, LeftOut, ResourceId, Scope};

use super::Run;
use super::builds::{Build, Neighbours, stable};
use super::lists::Listed;
use super::output::listed;
use super::planning::Planning;
use super::scope::Selection;
use super::unwanted::{self, label};
use crate::disk::unread;
use crate::plan_inputs::reason;
use crate::report::{LeftOutReport, ObjectReport, UnlistedReport};

/// The state of the cluster, as far as it is selected.
#[derive(Default)]
pub(super) struct Live {
    /// The objects to plan.
    pub(super) objects: Vec<Arc<DesiredObject>>,
    /// The objects that exist and have a document. No sweep removes it, even if they are not planned.
    pub(super) documented: BTreeSet<ResourceId>,
    /// The appliers of the objects that `-l` or a missing `--new` leaves out, and whether such an object has a document.
    pub(super) unselected_appliers: BTreeSet<(ApplierOwner, bool)>,
    /// The applier of each release document, also of one that `-l` leaves out.
    pub(super) appliers: BTreeMap<ResourceId, ApplierOwner>,
    /// The collections that were listed completely and without a selector.
    complete: Vec<Collection>,
    pub(super) unlisted: Vec<UnlistedReport>,
    pub(super) left_out: Vec<LeftOutReport>,
    /// Excluded objects, and generated and new ones without a document, which the text output omits.
    pub(super) undocumented: Vec<LeftOutReport>,
    /// The objects that `--new` would add.
    pub(super) new: Vec<ResourceId>,
    /// The planned objects as the server sent them.
    pub(super) listed: BTreeMap<ResourceId, Rc<Listed>>,
    /// The folder's objects that are outside the path, or another build's.
    uncompared: Vec<ResourceId>,
    /// Whether a change is left out because several builds could take it.
    pub(super) is_ambiguous: bool,
    /// How many encrypted objects are left out for lack of a private key.
    pub(super) without_key: usize,
}

/// What decides about a listed object.
struct Filter<'a> {
    run: &'a Run<'a>,
    build: &'a Build,
    neighbours: &'a Neighbours,
    selection: &'a Selection,
    /// Whether the folder has objects.
    is_owned: bool,
}

impl Live {
    /// Lists the selection, and adds the defaults of its custom kinds to the policy.
    pub(super) fn read(
        mut selection: Selection,
        planning: &mut Planning<'_>,
        neighbours: &Neighbours,
    ) -> Result<Self> {
        let (run, build) = (planning.run, planning.build);
        let mut live = Self {
            unlisted: std::mem::take(&mut selection.undiscovered),
            ..Self::default()
        };
        let folder = RenderedFolder::read(&mut planning.folder, planning.tree, &planning.policy);
        let Some(folder) = folder.map_err(unread)? else {
            return Ok(live);
        };
        let Selection {
            collections,
            namespace,
            ..
        } = &selection;
        let objects = BTreeSet::from_iter(folder.objects());
        let filter = Filter {
            run,
            build,
            neighbours,
            selection: &selection,
            is_owned: !objects.is_empty(),
        };
        for id in objects {
            if !build.compares(&id) {
                live.uncompared.push(id);
            } else if namespace.is_some() && id.namespace.is_none() {
                let reason = "-n excludes cluster-scoped objects".to_owned();
                live.left_out.push(left_out(
                    &id,
                    run.types.kind(&id.type_id).unwrap_or_default(),
                    reason,
                ));
            }
        }
        let lists = run.lists.get(
            collections
                .iter()
                .map(|(collection, served)| (&**served, collection.scope.clone())),
        );
        for ((collection, _), list) in collections.iter().zip(lists) {
            for (id, object) in list.iter().flat_map(|objects| objects.iter()) {
                live.add(
                    id,
                    object,
                    collection,
                    folder.contains(id) || build.read_only.contains(id),
                    &filter,
                );
            }
            live.finish(collection, list.map(drop));
        }
        drop(folder);
        live.name_further(&filter);

        for (kind, name) in planning
            .folder
            .unidentified(namespace.as_ref())
            .into_iter()
            .filter(|_| run.objects.is_empty())
        {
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
            .map(|object| &*object.id().type_id.group)
            .collect();
        groups.dedup();
        planning.policy.defaults = run.lists.defaults(groups);
        Ok(live)
    }

    /// Names the objects that a person has created, and that `--new` skips for their kind.
    fn name_further(&mut self, filter: &Filter<'_>) {
        let Filter {
            run,
            neighbours,
            selection,
            ..
        } = *filter;
        let lists = run.lists.get(
            selection
                .further
                .iter()
                .map(|(scope, served)| (served, scope.clone())),
        );
        let listed = lists.iter().flatten().flat_map(|list| list.iter());

        for (id, entry) in listed.filter(|(id, _)| {
            !neighbours.has_kind_of(id) && !neighbours.documented.contains(&stable(id))
        }) {
            let (live, capture) = (entry.object(), &run.policy.capture);
            let is_wanted = unwanted::reason(&live, true, true).is_none()
                && left_out_by_wildcard(&live).is_none()
                && run
                    .flags
                    .cluster
                    .selector
                    .as_ref()
                    .is_none_or(|selector| selector.matches(|key| label(&live, key)))
                && capture
                    .sanitize(&live, FolderKind::Owned)
                    .is_ok_and(|object| {
                        object.applier().is_none() && capture.no_document_reason(&object).is_none()
                    });
            if is_wanted {
                let reason = "no document has its kind; --new adds it with -n".to_owned();
                self.left_out.push(left_out(id, &live.served.kind, reason));
            }
        }
    }

    fn add(
        &mut self,
        id: &ResourceId,
        entry: &Rc<Listed>,
        collection: &Collection,
        has_document: bool,
        filter: &Filter<'_>,
    ) {
        let Filter {
            run,
            build,
            neighbours,
            selection,
            is_owned,
        } = *filter;
        let Selection {
            adds_new,
            reads_cluster,
            ..
        } = *selection;

        // One ClusterRole in a folder does not ask for all the others.
        if !has_document
            && id.namespace.is_none()
            && collection.selector.selects_all()
            && !reads_cluster
        {
            return;
        }
        if has_document && super::scope::installs_charts(id) {
            self.appliers
                .extend(entry.applier().map(|owner| (id.clone(), owner.clone())));
        }

        let homes = || neighbours.homes(id).filter(|_| !has_document);
        let is_ours = match has_document {
            true => build.compares(id),
            // Of several builds that could take it, the first reports it.
            false => {
                !run.is_narrowed()
                    && !neighbours.documented.contains(&stable(id))
                    && homes().is_none_or(|folders| folders.first() == Some(&build.folder))
            }
        };
        let live = is_ours.then(|| entry.object());
        let Some(live) =
            &live.filter(|object| collection.selector.matches(|key| label(object, key)))
        else {
            self.unselected_appliers
                .extend(entry.applier().map(|owner| (owner.clone(), has_document)));
            self.documented.extend(has_document.then(|| id.clone()));
            return;
        };

        let (id, kind) = (id.clone(), &live.served.kind);
        let skips_helm =
            run.releases.is_some() || ((is_owned || run.flags.new) && !run.flags.ignore_appliers);
        if !has_document && let Some(reason) = unwanted::reason(live, skips_helm, reads_cluster) {
            self.undocumented
                .push(left_out(&id, kind, reason.to_owned()));
            return;
        }

        let rivals = homes().filter(|folders| adds_new && folders.len() > 1);
        let generated = left_out_by_wildcard(live).filter(|_| !has_document);
        match generated.map_or_else(|| run.sanitize(live, FolderKind::owned_if(is_owned)), Err) {
            Ok(mut object) if has_document || (adds_new && rivals.is_none()) => {
                self.listed.insert(id.clone(), Rc::clone(entry));
                let ownership = Ownership::of(&live.value);
                // Argo CD manages the status of every Application, which is no subresource.
                let spec = model::FieldPath::of_keys(&["spec", "project"]);
                let is_applied = ownership.has_applier()
                    && (kind != "Application" || ownership.applier_owns(&spec));
                if has_document || is_applied {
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
                    run.policy.capture.no_document_reason(&object),
                ) {
                    (None, Some(cause)) => format!("it has no document, and {cause}"),
                    (Some(owner), _) => format!("it has no document, and {owner} applies it"),
                    (None, None) => {
                        if let Some(rivals) = rivals {
                            self.is_ambiguous = true;
                            let reason = format!(
                                "it could go into any of {}; pass the path of one",
                                listed(rivals)
                            );
                            return self.left_out.push(left_out(&id, kind, reason));
                        }
                        self.new.push(id.clone());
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

    pub(super) fn finish(&mut self, collection: &Collection, listed: Result<(), String>) {
        match listed {
            Ok(()) => {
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
        self.objects.iter().cloned().map(Intent::whole).collect()
    }

    /// Returns the intents that find the documents without an object.
    pub(super) fn sweeps(&self) -> Vec<Intent> {
        let planned: BTreeSet<_> = self.objects.iter().map(|object| object.id()).collect();
        let unplanned: Vec<_> = self
            .documented
            .iter()
            .chain(&self.uncompared)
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
}

pub(super) fn left_out(id: &ResourceId, kind: &str, reason: String) -> LeftOutReport {
    LeftOutReport {
        object: Some(ObjectReport::of(id)),
        kind: kind.to_owned(),
        name: id.name.to_string(),
        reason,
    }
}
