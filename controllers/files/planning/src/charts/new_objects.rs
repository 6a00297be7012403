//! Finds out what the releases of a namespace have to do with the objects that editors create and delete there.
//!
//! Their output decides which application a new object belongs to. An Application that is only a chart takes it as an
//! item of a list in its values.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use helm::carrier::Release;
use helm::search::{Manifest, Purpose, listed_item, manifests};
use helm::{Program, RecentRevisions};
use manifests::plan::{Affinity, RemovalCause, RenderedFolder};
use manifests::{Intent, Outcome, Policy};
use model::{ApplierOwner, Edit, FieldPath, FileTree, LiveObject, ResourceId, ServedType};
use serde_json::Value;

use super::Live;
use super::select::{Group, Latest, is_installed, is_manifest_of};

/// The objects of a plan that have no document, and may be items in the values of an Application.
#[derive(Default)]
pub(crate) struct NewObjects {
    /// Those that no applier has marked, and the deleted ones.
    candidates: Latest,
    /// The Applications that may list each.
    owners: BTreeMap<ResourceId, Vec<ApplierOwner>>,
    /// The releases of those Applications.
    releases: Vec<Release>,
    pub(crate) affinities: BTreeMap<ResourceId, Vec<(ApplierOwner, Affinity)>>,
}

impl NewObjects {
    pub(super) fn among(
        latest: &Latest,
        intents: &[Intent],
        folder: &RenderedFolder<'_>,
        live: Option<&Live<'_>>,
        policy: &Policy,
    ) -> Self {
        let mut found = Self::default();
        let Some(applications) = policy.applications() else {
            return found;
        };
        let replayed = intents.iter().flat_map(|intent| match intent {
            Intent::Replay(actions) => &actions.removals[..],
            _ => &[],
        });
        let replayed = replayed.filter(|it| {
            it.cause == RemovalCause::Event && !policy.rejected.objects.contains_key(&it.id)
        });
        let all = replayed.map(|it| (&it.id, &None)).chain(latest);

        for (id, object) in all.filter(|(id, _)| id.namespace.is_some() && !folder.contains(id)) {
            let mark = match object {
                Some(object) if !is_editors(object, policy) => continue,
                Some(_) => None,
                None => live.and_then(|live| live.deleted.get(id)),
            };
            let may_list = |owner: &&ApplierOwner| {
                policy.takes_all_routes()
                    && matches!(owner, ApplierOwner::ArgoCd { .. })
                    && !applications.with_plain_sources.contains(*owner)
                    && applications.could_deploy(owner, id, mark)
            };
            let owners = applications.neighbours_of(id).iter().filter(may_list);
            let owners = Vec::from_iter(owners.cloned());
            if object.is_some() || !owners.is_empty() {
                found.candidates.insert(id.clone(), object.clone());
                found.owners.insert(id.clone(), owners);
            }
        }
        found
    }

    pub(super) fn is_empty(&self) -> bool {
        self.candidates.is_empty()
    }

    /// Returns the Applications that have to be read.
    pub(super) fn applications(&self) -> impl Iterator<Item = ApplierOwner> {
        self.owners.values().flatten().cloned()
    }

    /// Returns the objects that may belong to those.
    pub(super) fn beside_charts(&self) -> impl Iterator<Item = &ResourceId> {
        let all = self.owners.iter();
        all.filter(|(_, owners)| !owners.is_empty())
            .map(|(id, _)| id)
    }

    fn may_list(&self, release: &Release, id: &ResourceId) -> bool {
        let mut owners = self.owners.get(id).into_iter().flatten();
        release.owner.is_some() && owners.any(|owner| release.may_be_of(owner))
    }

    /// Returns a group for each object that is an item already, and compares the others with the output of the releases.
    pub(super) fn sort(
        &mut self,
        releases: &[Release],
        (program, tree): (&mut dyn Program, FileTree<'_>),
        live: Option<&Live<'_>>,
        policy: &Policy,
    ) -> Vec<Group> {
        let (mut groups, mut outputs) = (Vec::new(), BTreeMap::new());
        for (id, object) in &self.candidates {
            let mut charts = releases.iter().filter(|it| self.may_list(it, id));
            let listed = charts.find_map(|release| Some((release, item_in(release, id, policy)?)));
            let object = match (listed, object) {
                (Some((release, _)), Some(object)) => {
                    Group::add(
                        &mut groups,
                        release,
                        Arc::clone(object),
                        Purpose::WriteItems,
                    );
                    continue;
                }
                (Some((release, item)), None) => {
                    if let Some(deleted) = deleted(id, item, release, policy) {
                        Group::add(&mut groups, release, deleted, Purpose::RemoveItems);
                    }
                    continue;
                }
                (None, None) => continue,
                (None, Some(object)) => Value::Object(object.new_document()),
            };

            let namespace = id.namespace.as_ref().map_or("", |it| it.as_str());
            for (at, release) in releases.iter().enumerate() {
                let owner = match &release.owner {
                    Some(owner @ ApplierOwner::HelmRelease { .. })
                        if release.name.namespace == namespace =>
                    {
                        owner
                    }
                    Some(owner) if self.may_list(release, id) => owner,
                    _ => continue,
                };
                let output = outputs
                    .entry(at)
                    .or_insert_with(|| output_of(release, program, tree, live));
                let beside = output.iter().filter(|manifest| {
                    let own = manifest.value["metadata"]["namespace"].as_str();
                    !manifest.is_hook() && own.unwrap_or(&release.name.namespace) == namespace
                });
                let affinity = Affinity::of(&object, beside.map(|manifest| &manifest.value));
                let all = self.affinities.entry(id.clone()).or_default();
                all.push((owner.clone(), affinity));
            }
        }

        let is_needed =
            |release: &&Release| self.candidates.keys().any(|id| self.may_list(release, id));
        self.releases = releases.iter().filter(is_needed).cloned().collect();
        groups
    }

    /// Takes the objects whose application is only a chart out of an outcome, which has refused them, and groups them.
    pub(super) fn take_from(&self, outcome: &mut Outcome) -> Vec<Group> {
        let (mut groups, mut taken) = (Vec::new(), BTreeSet::new());
        for (id, owner) in std::mem::take(&mut outcome.differences.beside_charts) {
            let mut releases = self.releases.iter();
            let release =
                releases.find(|it| it.owner.as_ref() == Some(&owner) && self.may_list(it, &id));
            if let (Some(release), Some(Some(object))) = (release, self.candidates.get(&id)) {
                Group::add(
                    &mut groups,
                    release,
                    Arc::clone(object),
                    Purpose::WriteItems,
                );
                outcome.explanations.objects.remove(&id);
                taken.insert(id);
            }
        }
        outcome.decisions.retain(|one| !taken.contains(&one.id));
        groups
    }
}

impl Group {
    fn add(groups: &mut Vec<Self>, release: &Release, object: Arc<Edit>, purpose: Purpose) {
        let name = release.name_for(&object);
        let is_it =
            |it: &&mut Self| it.release.is(release) && it.name == name && it.purpose == purpose;
        match groups.iter_mut().find(is_it) {
            Some(group) => group.objects.push(object),
            None => groups.push(Self::new(release, name, vec![object], purpose)),
        }
    }
}

/// Whether an object would get a document, as far as its marks and its creator show.
fn is_editors(object: &Edit, policy: &Policy) -> bool {
    object.applier().is_none()
        && !is_installed(object)
        && policy.capture.no_document_reason(object).is_none()
}

/// Returns the item of an object in the values of a release.
pub(super) fn item_in(release: &Release, id: &ResourceId, policy: &Policy) -> Option<Value> {
    let is_it = |item: &Value| {
        let namespace = item["metadata"]["namespace"].as_str();
        let own = id.namespace.as_ref().map(|it| it.as_str());
        is_manifest_of(release, item, id, policy) && (namespace.is_none() || namespace == own)
    };
    let values = release.values_in_git();
    listed_item(&values, &is_it).map(|(_, _, item)| item)
}

/// Returns a deleted object as its item has it.
fn deleted(
    id: &ResourceId,
    mut item: Value,
    release: &Release,
    policy: &Policy,
) -> Option<Arc<Edit>> {
    let (api_version, kind) = (item["apiVersion"].as_str()?, item["kind"].as_str()?);
    let known = policy.catalog.find(&id.type_id.group, kind)?;
    let served = ServedType {
        type_id: id.type_id.clone(),
        version: api_version.rsplit('/').next()?.to_owned(),
        kind: kind.to_owned(),
        namespaced: known.namespaced,
        sensitive: known.sensitive,
    };
    item["metadata"]["namespace"] = id.namespace.as_ref()?.as_str().into();
    let live = LiveObject {
        served: served.into(),
        value: item.as_object()?.clone(),
    };
    let object = model::sanitize::sanitize(&live).ok()?;
    let object = object.with_applier(release.owner.clone());
    Some(Arc::new(Edit::of(
        &object,
        Some(vec![FieldPath::default()]),
    )))
}

/// Returns what a release has deployed, or else what it renders. One that cannot be read is evidence for nothing.
fn output_of(
    release: &Release,
    program: &mut dyn Program,
    tree: FileTree<'_>,
    live: Option<&Live<'_>>,
) -> Vec<Manifest> {
    let deployed = live.and_then(|live| {
        let mut past =
            |commit: &_, visit: &mut dyn FnMut(FileTree<'_>)| live.commits.read(commit, visit);
        match program.deployed_since(release, &release.name, None, tree, &mut past) {
            Ok(RecentRevisions::Manifests(all)) => all.into_iter().next(),
            Ok(RecentRevisions::Uninstalled) | Err(_) => None,
        }
    });
    let text = deployed.or_else(|| release.render(program, tree).ok());
    text.and_then(|text| manifests(&text).ok())
        .unwrap_or_default()
}
