//! Matches live objects with generated objects whose name has a content hash.
//!
//! An edit changes the hash, so until the next apply the cluster and the build disagree about the name. The live
//! objects that differ from a rendered one only in the hash are its generations. The current one is planned under the
//! rendered name. The others are left out, so that an old generation that was never pruned cannot overwrite Git.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{
    DesiredObject, Edit, FileTree, Namespace, ObjectName, ReadError, ResourceId, ServedType,
};
use serde_json::Value;

use super::built::Changes;
use crate::folder::{AcceptedFolder, Folder};
use crate::plan::desired_changes::{DesiredChange, DesiredChanges};
use crate::plan::encryption::encrypted::holds_ciphertext;
use crate::plan::intent::{Intent, RemovalCause};
use crate::plan::omission::Omission;
use crate::plan::outcome::{Decision, FileContent, FileEdit, ObjectDecision, Outcome};
use crate::plan::policy::Policy;
use crate::plan::refuse;
use crate::plan::wanted::comparable_built;
use kustomize::overlay::Overlay;
use kustomize::{BuildError, Cache, Rendered, build_with};

/// What the cluster has of some hashed objects, by their rendered identity.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LiveGenerations(BTreeMap<ResourceId, Result<Found, String>>);

#[derive(Debug, Clone, Default, PartialEq)]
struct Found {
    generations: BTreeSet<ResourceId>,
    /// Those that the live referrers name.
    in_use: BTreeSet<ResourceId>,
}

/// A hashed object that gets another name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rename {
    /// Its kind, namespace and name so far.
    pub object: String,
    /// Its new name.
    pub name: String,
    /// The kinds and names of the objects that refer to it. Their Pods restart at the next apply.
    pub referrers: Vec<String>,
}

/// Lists the live objects of a type in a namespace, or the one with a name.
pub type ListLive<'l> = dyn FnMut(&ServedType, Option<&Namespace>, Option<&str>) -> Result<Vec<DesiredObject>, String>
    + 'l;

/// Asks the cluster about the hashed objects that a plan decided anything about. If there are any, returns the policy
/// to plan again with.
pub fn with_live_generations(
    folder: &Folder,
    policy: &Policy,
    outcome: &Outcome,
    list: &mut ListLive<'_>,
) -> Option<Policy> {
    let folder = folder.accept().ok().filter(AcceptedFolder::has_families)?;
    let open = outcome
        .decisions
        .iter()
        .filter(|one| one.decision != Decision::NoChange);
    let asked: BTreeSet<&ResourceId> = open
        .filter_map(|one| folder.family(&one.id).first())
        .collect();
    let mut lists = BTreeMap::new();
    let mut live = LiveGenerations::default();
    for id in asked {
        let Some(rendered) = rendered(folder, id).filter(|it| !it.is_generated_secret()) else {
            continue;
        };
        let Some(served) = served(policy, &rendered.id) else {
            continue;
        };
        let all = lists
            .entry((&id.type_id, &id.namespace))
            .or_insert_with(|| {
                let objects = list(&served, id.namespace.as_ref(), None)?;
                let own = objects
                    .iter()
                    .filter(|object| object.other_applier().is_none());
                Ok::<Vec<ResourceId>, String>(own.map(|object| object.id().clone()).collect())
            });
        let found = all.as_ref().map_err(String::clone).map(|all| {
            let generations = all.iter().filter(|it| folder.family(it).contains(id));
            let generations: BTreeSet<ResourceId> = generations.cloned().collect();
            let mut in_use = BTreeSet::new();
            for (served, referrer) in
                referrers(policy, id, rendered).filter(|_| generations.len() > 1)
            {
                // A referrer that cannot be read names nothing, and the other rules decide.
                let objects = list(
                    &served,
                    referrer.namespace.as_ref(),
                    Some(referrer.name.as_str()),
                );
                for object in objects.iter().flatten() {
                    in_use.extend(named_by(object, &generations));
                }
            }
            Found {
                generations,
                in_use,
            }
        });
        live.0.insert(id.clone(), found);
    }
    (!live.0.is_empty()).then(|| Policy {
        live,
        ..policy.clone()
    })
}

/// The changes that were taken out of a batch, or put under another name.
#[derive(Default)]
pub(in crate::plan) struct Resolved {
    /// The live identity of each change that is planned under the rendered one.
    aliases: BTreeMap<ResourceId, ResourceId>,
    decisions: BTreeMap<ResourceId, Decision>,
}

/// Leaves at most one change for each hashed object, under its rendered name.
pub(in crate::plan) fn resolve(
    changes: &mut DesiredChanges,
    intents: &[Intent],
    folder: AcceptedFolder<'_>,
    policy: &Policy,
) -> Resolved {
    let mut resolved = Resolved::default();
    if !folder.has_families() {
        return resolved;
    }
    let is_generation = |id: &ResourceId, change: &mut DesiredChange| {
        let is_left_out =
            matches!(change, DesiredChange::Upsert(object) if object.other_applier().is_some());
        !is_left_out && !folder.family(id).is_empty()
    };
    let mut batches: BTreeMap<&ResourceId, Batch> = BTreeMap::new();
    for (id, change) in changes.extract_if(.., is_generation) {
        let batch = batches.entry(&folder.family(&id)[0]).or_default();
        match change {
            DesiredChange::Upsert(object) => drop(batch.upserts.insert(id, object)),
            DesiredChange::Remove(cause) => batch.removals.push((cause, id)),
        }
    }
    for intent in intents {
        if let Intent::Sweep { protected, .. } = intent {
            for id in protected {
                let batch = folder.family(id).first().and_then(|id| batches.get_mut(id));
                batch
                    .into_iter()
                    .for_each(|batch| batch.protected.push(id.clone()));
            }
        }
    }
    for (id, batch) in batches {
        let Some(rendered) = rendered(folder, id) else {
            continue;
        };
        let family = Family {
            id,
            rendered,
            folder,
            policy,
        };
        family.resolve(batch, changes, &mut resolved);
    }
    resolved
}

/// What a batch says about the generations of one object.
#[derive(Default)]
struct Batch {
    upserts: BTreeMap<ResourceId, Arc<Edit>>,
    removals: Vec<(RemovalCause, ResourceId)>,
    protected: Vec<ResourceId>,
}

/// One hashed object of a build.
struct Family<'a> {
    id: &'a ResourceId,
    rendered: &'a Rendered,
    folder: AcceptedFolder<'a>,
    policy: &'a Policy,
}

/// Why no generation is current, and the remedy.
type Doubt = (String, &'static str);

impl Family<'_> {
    fn resolve(&self, mut batch: Batch, changes: &mut DesiredChanges, resolved: &mut Resolved) {
        let found = self.policy.live.0.get(self.id);
        let mut live: BTreeSet<ResourceId> = batch
            .upserts
            .keys()
            .chain(&batch.protected)
            .cloned()
            .collect();
        if let Some(Ok(found)) = found {
            live.extend(found.generations.iter().cloned());
        }
        let current = self.current(&live, changes);
        batch.removals.sort();
        let mut may_remove = live.is_empty();
        for (cause, id) in batch.removals {
            let is_rendered = !self.folder.made(&id).is_empty();
            if may_remove && (is_rendered || !self.is_needed(changes)) {
                may_remove = false;
                match self.doubt() {
                    Some(doubt) => drop(
                        resolved
                            .decisions
                            .insert(id.clone(), self.refuse(&id, &doubt)),
                    ),
                    None => self.plan(id, DesiredChange::Remove(cause), changes, resolved),
                }
            } else if cause == RemovalCause::Event {
                resolved.decisions.insert(id, Decision::NoChange);
            } else if self.rendered.is_generated_secret() && !self.has_encrypted_input() {
                let why = Omission::NotApplied(self.kustomization());
                resolved.decisions.insert(id, Decision::LeftOut { why });
            }
        }
        for (id, object) in batch.upserts {
            let is_rendered = !self.folder.made(&id).is_empty();
            let decision = match &current {
                Ok(current) if *current == id => None,
                Ok(current) => Some(self.leave_out(current)),
                Err(_) if is_rendered => None,
                Err(_) if self.is_up_to_date(&object) => Some(Decision::NoChange),
                Err(doubt) => Some(self.refuse(&id, doubt)),
            };
            match decision {
                Some(decision) => drop(resolved.decisions.insert(id, decision)),
                None => self.plan(id, DesiredChange::Upsert(object), changes, resolved),
            }
        }
    }

    /// Chooses the only generation, else the one that the live referrers name, else the one with the rendered name.
    /// The referrers come first because an edit can restore the hash of an old generation that is still there.
    fn current(
        &self,
        live: &BTreeSet<ResourceId>,
        changes: &DesiredChanges,
    ) -> Result<ResourceId, Doubt> {
        if self.rendered.is_generated_secret() {
            // Its inputs are never written, so no edit changes its name.
            return Ok(self.id.clone());
        }
        if let Some(doubt) = self.doubt() {
            return Err(doubt);
        }
        let mut in_use = match self.policy.live.0.get(self.id) {
            Some(Ok(found)) => found.in_use.clone(),
            Some(Err(_)) | None => BTreeSet::new(),
        };
        if in_use.is_empty() {
            for (_, referrer) in referrers(self.policy, self.id, self.rendered) {
                if let Some(DesiredChange::Upsert(object)) = changes.get(&referrer) {
                    in_use.extend(named_by(object, live));
                }
            }
        }
        let only = |ids: &BTreeSet<ResourceId>| ids.first().filter(|_| ids.len() == 1).cloned();
        let current = only(live)
            .or_else(|| only(&in_use))
            .or_else(|| live.get(self.id).cloned());
        current.ok_or_else(|| {
            let problem = format!(
                "the cluster has {} of them, and its workloads do not name exactly one",
                live.len()
            );
            (problem, "apply the folder, or delete the old generations")
        })
    }

    /// Says why the generations cannot be told apart, whichever of them are live.
    fn doubt(&self) -> Option<Doubt> {
        if self.folder.family(self.id).len() > 1 {
            let problem = "several builds generate it with different content".to_owned();
            return Some((problem, "point spec.path at one of the builds"));
        }
        let why = self.policy.live.0.get(self.id)?.as_ref().err()?;
        Some((
            format!("listing them failed: {why}"),
            "check that the operator can list them, and repeat the change",
        ))
    }

    /// Whether the entry stays when a generation with another hash is deleted.
    fn is_needed(&self, changes: &DesiredChanges) -> bool {
        let referrers = referrers(self.policy, self.id, self.rendered);
        let removed =
            referrers.filter(|(_, id)| matches!(changes.get(id), Some(DesiredChange::Remove(_))));
        self.rendered.is_generated_secret() || removed.count() < self.rendered.referrers.len()
    }

    fn is_up_to_date(&self, object: &Edit) -> bool {
        let held = self.rendered.node.to_value();
        yaml::same(
            &held,
            &comparable_built(self.rendered, &held, object, self.policy),
        )
    }

    fn plan(
        &self,
        id: ResourceId,
        change: DesiredChange,
        changes: &mut DesiredChanges,
        resolved: &mut Resolved,
    ) {
        if self.folder.made(&id).is_empty() {
            resolved.aliases.insert(self.id.clone(), id);
            changes.insert(self.id.clone(), change);
        } else {
            changes.insert(id, change);
        }
    }

    /// Whether the applier decrypts the inputs, which gives the object another hash than our build.
    fn has_encrypted_input(&self) -> bool {
        self.rendered.is_generated_secret() && holds_ciphertext(&self.rendered.node.to_value())
    }

    fn leave_out(&self, current: &ResourceId) -> Decision {
        let why = if self.has_encrypted_input() {
            Omission::EncryptedInput(self.kustomization())
        } else {
            Omission::OtherGeneration {
                current: current.name.to_string(),
            }
        };
        Decision::LeftOut { why }
    }

    fn refuse(&self, id: &ResourceId, (problem, remedy): &Doubt) -> Decision {
        Decision::refused(refuse::ambiguous_generation(
            id,
            &self.kustomization(),
            problem,
            remedy,
        ))
    }

    fn kustomization(&self) -> model::RepoPath {
        let made = &self.folder.made(self.id)[0];
        let source = self
            .folder
            .object(made)
            .and_then(|(render, object)| render.source(object));
        source.map_or_else(|| self.folder.kustomization_of(&made.root), Clone::clone)
    }
}

impl Resolved {
    /// Returns the policy with each rejection also under the identity that its change is planned with.
    pub(in crate::plan) fn with_aliases<'p>(&self, policy: &'p Policy) -> Cow<'p, Policy> {
        let mut aliased = Cow::Borrowed(policy);
        for (rendered, live) in &self.aliases {
            if let Some(fields) = policy.rejected.fields.get(live) {
                let all = &mut aliased.to_mut().rejected.fields;
                all.insert(rendered.clone(), fields.clone());
            }
            if let Some(refusal) = policy.rejected.objects.get(live) {
                let all = &mut aliased.to_mut().rejected.objects;
                all.insert(rendered.clone(), refusal.clone());
            }
        }
        aliased
    }

    /// Gives the objects of an outcome their live names back, and adds the decisions about the other generations.
    pub(in crate::plan) fn complete(self, outcome: &mut Outcome) {
        if self.aliases.is_empty() && self.decisions.is_empty() {
            return;
        }
        for one in &mut outcome.decisions {
            if let (Some(live), Decision::Refused(refusal)) =
                (self.aliases.get(&one.id), &mut one.decision)
            {
                refusal.message = refusal
                    .message
                    .replace(one.id.name.as_str(), live.name.as_str());
                refusal.object = Some(live.clone());
            }
        }
        let decided = outcome.decisions.iter_mut().map(|one| &mut one.id);
        let removed = outcome.decided.removals.iter_mut().map(|one| &mut one.id);
        let retained = outcome.retained.iter_mut().map(|one| &mut one.id);
        for id in decided.chain(removed).chain(retained) {
            if let Some(live) = self.aliases.get(id) {
                id.clone_from(live);
            }
        }
        for (rendered, live) in self.aliases {
            let explanation = outcome.explanations.objects.remove(&rendered);
            outcome
                .explanations
                .objects
                .extend(explanation.map(|it| (live, it)));
        }
        let others = self.decisions.into_iter();
        outcome
            .decisions
            .extend(others.map(|(id, decision)| ObjectDecision { id, decision }));
        outcome
            .decisions
            .sort_by(|one, other| one.id.cmp(&other.id));
    }
}

/// Returns the hashed objects that edits rename.
pub(in crate::plan) fn renames(
    tree: FileTree<'_>,
    folder: AcceptedFolder<'_>,
    edits: &[FileEdit],
    cache: &mut Cache,
) -> Result<Vec<Rename>, ReadError> {
    let mut renames = Vec::new();
    if edits.is_empty() || !folder.has_families() {
        return Ok(renames);
    }
    let bytes = |edit: &FileEdit| match &edit.content {
        FileContent::Plain(bytes) => Some(bytes.clone()),
        FileContent::Encrypted(bytes) => Some(bytes.as_bytes().to_vec()),
        FileContent::Removed => None,
    };
    let changed: Changes = edits
        .iter()
        .map(|edit| (edit.path.clone(), bytes(edit)))
        .collect();
    let overlay = Overlay::new(tree, &changed);
    for (root, before) in folder.builds() {
        let after = match build_with(overlay.tree(), root, cache) {
            Ok(after) => after,
            Err(BuildError::Refused(_)) => continue,
            Err(BuildError::Unreadable(error)) => return Err(error),
        };
        let hashed = before.render.objects.iter().filter(|it| it.stem.is_some());
        let hashed: std::collections::HashMap<_, _> =
            hashed.map(|it| (it.stable_id(), it)).collect();
        for object in after.objects.iter().filter(|it| it.stem.is_some()) {
            let old = hashed
                .get(&object.stable_id())
                .filter(|old| old.id != object.id);
            renames.extend(old.map(|old| {
                Rename {
                    object: old.title(),
                    name: object.id.name.clone(),
                    referrers: object
                        .referrers
                        .iter()
                        .map(|it| format!("{} {}", it.kind, it.name))
                        .collect(),
                }
            }));
        }
    }
    Ok(renames)
}

fn rendered<'a>(folder: AcceptedFolder<'a>, id: &ResourceId) -> Option<&'a Rendered> {
    folder
        .made(id)
        .iter()
        .find_map(|made| Some(folder.object(made)?.1))
}

fn served(policy: &Policy, id: &kustomize::Id) -> Option<ServedType> {
    let known = policy.catalog.find(&id.group, &id.kind)?;
    Some(ServedType {
        type_id: known.type_id.clone(),
        version: id.version.clone(),
        kind: id.kind.clone(),
        namespaced: known.namespaced,
        sensitive: known.sensitive,
    })
}

/// Returns the objects that refer to a hashed one. A reference never leaves its namespace.
fn referrers<'a>(
    policy: &'a Policy,
    id: &'a ResourceId,
    rendered: &'a Rendered,
) -> impl Iterator<Item = (ServedType, ResourceId)> + 'a {
    rendered.referrers.iter().filter_map(move |referrer| {
        let served = served(policy, referrer)?;
        let id = ResourceId {
            type_id: served.type_id.clone(),
            namespace: id.namespace.clone().filter(|_| served.namespaced),
            name: ObjectName::new(referrer.name.as_str()).ok()?,
        };
        Some((served, id))
    })
}

/// Returns the generations whose name is a value of an object.
fn named_by(object: &DesiredObject, generations: &BTreeSet<ResourceId>) -> Vec<ResourceId> {
    fn has(value: &Value, name: &str) -> bool {
        match value {
            Value::Object(fields) => fields.values().any(|value| has(value, name)),
            Value::Array(items) => items.iter().any(|value| has(value, name)),
            _ => value == name,
        }
    }
    let value = Value::Object(object.value());
    generations
        .iter()
        .filter(|id| has(&value, id.name.as_str()))
        .cloned()
        .collect()
}
