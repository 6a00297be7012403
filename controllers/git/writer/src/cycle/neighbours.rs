//! Divides the objects of a namespace among the targets with `capture: Edits` that watch it.
//!
//! Each of them gets every change, and decides by the same rule. So one writes or reports it, and the others leave it.

use std::collections::BTreeMap;
use std::sync::Arc;

use manifests::plan::{Affinity, RenderedFolder};
use manifests::{Folder, Intent, Policy};
use model::{
    Actor, DesiredObject, FileTree, Files, ReadError, Refusal, RefusalCode, RefusalScope,
    ResourceId, TargetKey,
};
use status_store::Cause;
use writer_state::cycle::Details;
use writer_state::message::TargetConfig;
use writer_state::state::DraftKind;

use super::CycleError;
use super::cycle_error::from_read;
use super::decide::SetAside;
use super::order::Cycle;
use super::projection::no_projection;

/// The objects that were taken out of a draft.
#[derive(Default)]
pub(super) struct Division {
    left_to: BTreeMap<ResourceId, TargetKey>,
    /// Those of them that have no document yet.
    new: Vec<(TargetKey, ResourceId)>,
    refused: BTreeMap<ResourceId, Refusal>,
}

/// What one target that watches an object has to do with it. The strongest tie decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tie {
    /// It would give the object no document.
    None,
    New(Affinity),
    /// It may have the best claim, but cannot read its folder or does not watch the type.
    Unknown,
    /// It has the object's document or release.
    Holds,
}

/// A new object may belong to an application whose rules lack its type.
fn concerns(target: &TargetConfig, object: &DesiredObject) -> bool {
    target.watches(object)
        || (object.applier().is_none()
            && target
                .coverage()
                .is_some_and(|coverage| coverage.surrounds(object) && !coverage.selects(object)))
}

impl Cycle<'_> {
    /// Takes the objects that are not this target's out of the intents.
    pub(super) fn divide(
        &mut self,
        own: &Arc<TargetConfig>,
        files: &Files,
        intents: &mut Vec<Intent>,
    ) -> Result<Division, CycleError> {
        let mut division = Division::default();
        let mut neighbours = self.request.targets.clone();
        neighbours.retain(|other| other.is_neighbour_of(own));
        if neighbours.is_empty() {
            return Ok(division);
        }

        let mut open = Vec::new();
        for object in intents.iter_mut().flat_map(Intent::objects_mut) {
            let mut watchers = neighbours
                .iter()
                .filter(|other| concerns(other, object))
                .peekable();
            if watchers.peek().is_none() {
                continue;
            }
            match watchers.find(|other| other.takes_foreign(object)) {
                Some(other) => drop(
                    division
                        .left_to
                        .insert(object.id().clone(), other.key.clone()),
                ),
                None => open.push(Arc::clone(object)),
            }
        }

        let own_ties = self.ties(own, files, open.iter())?;
        open.retain(|object| {
            own_ties[object.id()] != Tie::Holds || object.other_applier().is_some()
        });
        let mut all = vec![(own, own_ties)];
        for other in &neighbours {
            all.push((
                other,
                self.ties(
                    other,
                    files,
                    open.iter().filter(|object| concerns(other, object)),
                )?,
            ));
        }

        all.sort_by_key(|(target, _)| (target.suspended, &target.key));
        for object in &open {
            let ties = |is_watcher: bool| {
                let chosen = all.iter().filter(move |(target, _)| {
                    (target.key == own.key || target.watches(object)) == is_watcher
                });
                chosen.filter_map(|(target, ties)| Some((&target.key, *ties.get(object.id())?)))
            };
            let strongest = ties(true)
                .map(|(_, tie)| tie)
                .max()
                .filter(|tie| matches!(tie, Tie::New(_)));
            let stronger = ties(false).filter(|(_, tie)| {
                *tie != Tie::Unknown && strongest.is_some_and(|strongest| *tie > strongest)
            });
            let ties = ties(true).chain(stronger.map(|(key, _)| (key, Tie::Unknown)));
            division.decide(&own.key, object.id(), &Vec::from_iter(ties));
        }

        planning::leave_out(
            intents,
            &division
                .left_to
                .keys()
                .chain(division.refused.keys())
                .collect(),
        );
        Ok(division)
    }

    fn ties<'o>(
        &mut self,
        target: &TargetConfig,
        files: &Files,
        objects: impl Iterator<Item = &'o Arc<model::Edit>>,
    ) -> Result<BTreeMap<ResourceId, Tie>, CycleError> {
        let objects = Vec::from_iter(objects.map(|edit| &**edit.object()));
        if objects.is_empty() {
            return Ok(BTreeMap::new());
        }

        let types = Vec::from_iter(objects.iter().map(|object| Arc::clone(object.served())));
        let (policy, git) = (
            self.git.policy(target, target.prune, &types),
            &mut *self.git,
        );
        let contents = &git.projection.as_ref().ok_or_else(no_projection)?.attempt;
        let helm = git.inspection.helm_settings(&policy);
        let folder = git.folders.known(policy.index_key());
        ties_in(
            folder,
            FileTree { files, contents },
            &policy,
            helm,
            &objects,
        )
        .map_err(|error| from_read(&error))
    }
}

fn ties_in(
    folder: &mut Folder,
    tree: FileTree<'_>,
    policy: &Policy,
    helm: Option<helm::carrier::Settings>,
    objects: &[&DesiredObject],
) -> Result<BTreeMap<ResourceId, Tie>, ReadError> {
    let takes_documents = policy
        .sharing
        .as_ref()
        .is_none_or(|sharing| !sharing.has_only_values);
    let mut rendered = RenderedFolder::read(folder, tree, policy)?;

    let (mut ties, mut new) = (BTreeMap::new(), Vec::new());
    for &object in objects {
        let tie = if rendered
            .as_ref()
            .is_some_and(|rendered| rendered.contains(object.id()))
        {
            Tie::Holds
        } else if takes_documents
            && object.applier().is_none()
            && policy.capture.no_document_reason(object).is_none()
            && policy
                .applications()
                .is_none_or(|applications| !applications.ignores(object.id(), None))
        {
            new.push(object);
            Tie::New(Affinity::default())
        } else {
            Tie::None
        };
        ties.insert(object.id().clone(), tie);
    }

    if let Some(mut rendered) = rendered.take().filter(|_| !new.is_empty()) {
        let affinities = rendered.affinities(&new)?.into_iter().map(Tie::New);
        ties.extend(new.iter().map(|object| object.id().clone()).zip(affinities));
    }
    drop(rendered);

    if !new.is_empty() && (folder.accept().is_err() || folder.unreadable_file().is_some()) {
        ties.extend(new.iter().map(|object| (object.id().clone(), Tie::Unknown)));
    }

    if let Some(settings) = helm.filter(|_| ties.values().any(|tie| *tie == Tie::None)) {
        let releases = helm::carrier::releases(folder, tree, &settings)?;
        let released = objects
            .iter()
            .filter(|object| releases.iter().any(|release| release.marks(object)));
        ties.extend(released.map(|object| (object.id().clone(), Tie::Holds)));
    }
    Ok(ties)
}

impl Division {
    fn decide(&mut self, own: &TargetKey, id: &ResourceId, ties: &[(&TargetKey, Tie)]) {
        let strongest = ties.iter().map(|(_, tie)| *tie).max().unwrap_or(Tie::None);
        let is_candidate =
            |tie: Tie| tie == strongest || (strongest == Tie::Unknown && tie != Tie::None);
        let candidates = Vec::from_iter(
            ties.iter()
                .filter(|(_, tie)| is_candidate(*tie))
                .map(|(key, _)| *key),
        );
        // Tenants cannot see each other's reports, and a refused folder makes none.
        let reporter = candidates
            .iter()
            .find(|key| key.namespace == own.namespace && !ties.contains(&(key, Tie::Unknown)));

        match (strongest, &candidates[..]) {
            (Tie::None, _) | (_, []) => {}
            (Tie::Holds, _) | (_, [_]) if candidates.contains(&own) => {}
            (Tie::Unknown, _) if ties.contains(&(own, Tie::Unknown)) => {}
            (Tie::New(_) | Tie::Unknown, _) if reporter == Some(&own) => {
                drop(self.refused.insert(id.clone(), ambiguous(id, &candidates)));
            }
            (_, &[other, ..]) => {
                self.left_to.insert(id.clone(), other.clone());
                self.new.extend(
                    (strongest != Tie::Holds && candidates.len() == 1)
                        .then(|| (other.clone(), id.clone())),
                );
            }
        }
    }

    /// The changes of a commit window get an outcome. The new objects of a snapshot are handed over instead, because
    /// their targets get no event for them.
    pub(super) fn set_aside(self, kind: &DraftKind) -> SetAside {
        let mut aside = SetAside {
            refused: self.refused,
            ..SetAside::default()
        };
        let cause = |other| Cause {
            reason: Details::OTHER_TARGET.to_owned(),
            message: format!("GitTarget {other} writes or reports it"),
            remedy: "see the changes of that target".to_owned(),
            ..Default::default()
        };
        match kind {
            DraftKind::Window { .. } => {
                let left = self.left_to.into_iter();
                aside.left_out = left.map(|(id, other)| (id, cause(other))).collect();
            }
            DraftKind::Resync(_) => aside.handed_over = self.new,
        }
        aside
    }
}

fn ambiguous(id: &ResourceId, candidates: &[&TargetKey]) -> Refusal {
    let names = Vec::from_iter(candidates.iter().map(ToString::to_string)).join(", ");
    Refusal {
        code: RefusalCode::AmbiguousTarget,
        issue: None,
        scope: RefusalScope::Placement,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Author,
        message: format!("{id} is new, and could belong to any of the GitTargets {names}"),
        remedy: "give it the label app or app.kubernetes.io/name of one application, refer to it from there, or add its document in Git; that target must watch its type, and each folder must be readable".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName, TypeId};

    use super::*;

    /// Returns what each target does, given its namespace and its tie.
    fn outcomes(targets: [(&str, Tie); 2]) -> [&'static str; 2] {
        let name = |text: String| ObjectName::new(text).unwrap();
        let id = ResourceId {
            type_id: TypeId::new("", "configmaps"),
            namespace: None,
            name: name("notes".to_owned()),
        };
        let keys = [0, 1].map(|at| TargetKey {
            namespace: Namespace::new(targets[at].0).unwrap(),
            name: name(format!("app-{at}")),
        });

        keys.each_ref().map(|own| {
            let mut division = Division::default();
            division.decide(own, &id, &[0, 1].map(|at| (&keys[at], targets[at].1)));
            match (division.refused.len(), division.left_to.len()) {
                (0, 0) => "plans",
                (0, _) => "leaves",
                _ => "reports",
            }
        })
    }

    #[test]
    fn one_target_plans_an_object_or_one_of_each_tenant_reports_it() {
        let new = Tie::New(Affinity::default());
        assert_eq!(
            outcomes([("a", new), ("a", Tie::Holds)]),
            ["leaves", "plans"]
        );
        assert_eq!(outcomes([("a", new), ("a", new)]), ["reports", "leaves"]);
        assert_eq!(outcomes([("a", new), ("b", new)]), ["reports", "reports"]);
        assert_eq!(
            outcomes([("a", Tie::Unknown), ("a", new)]),
            ["plans", "reports"]
        );
    }
}
