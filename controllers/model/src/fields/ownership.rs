//! Which fields of an object belong to the applier and which to others, from `metadata.managedFields`.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{FieldPath, ItemKey, Step};
use crate::applier_owner::TRACKING_ID;

/// The field managers of Flux and Argo CD.
pub(crate) const APPLIERS: [&str; 5] = [
    "kustomize-controller",
    "flux-operator",
    "helm-controller",
    "argocd-controller",
    "argocd-application-controller",
];
/// The field managers of the `helm` program.
pub(crate) const HELM: [&str; 2] = ["helm", "helm.exe"];
/// The manager of `kubectl apply`. Argo CD 3.1 and 3.2 use it too, before a server-side apply of an object that has it.
const CLIENT_SIDE_APPLY: &str = "kubectl-client-side-apply";

/// The field managers of one object, and kubectl's last-applied manifest. Not `Debug`, because the keys of list items are values.
#[derive(Default, Serialize, Deserialize)]
pub struct Ownership(Vec<Manager>, Option<String>);

#[derive(Serialize, Deserialize)]
struct Manager {
    name: String,
    is_applier: bool,
    /// Whether Argo CD may have written under this name.
    may_be_migration: bool,
    /// Whether it is that of `kubectl apply`, on the client or the server side.
    is_kubectl_apply: bool,
    /// Whether it also writes the object's `status` subresource.
    #[serde(default)]
    writes_status: bool,
    time: String,
    /// The API version in which `fields` are spelled.
    version: String,
    fields: Value,
}

impl Ownership {
    /// Reads the managers of a live object, except those of its status.
    pub fn of(object: &Map<String, Value>) -> Self {
        let metadata = object.get("metadata").unwrap_or(&Value::Null);
        let last_applied =
            metadata["annotations"]["kubectl.kubernetes.io/last-applied-configuration"].as_str();
        let is_tracked = last_applied.is_some_and(|manifest| manifest.contains(TRACKING_ID));
        let entries = metadata["managedFields"].as_array().into_iter().flatten();
        let (of_status, others): (Vec<_>, Vec<_>) =
            entries.partition(|entry| entry["subresource"] == "status");
        let managers = others.into_iter().map(|entry| {
            let text = |key: &str| entry[key].as_str().unwrap_or_default().to_owned();
            Manager {
                is_applier: APPLIERS.contains(&text("manager").as_str()),
                may_be_migration: is_tracked && entry["manager"] == CLIENT_SIDE_APPLY,
                is_kubectl_apply: entry["manager"] == CLIENT_SIDE_APPLY
                    || (entry["manager"] == "kubectl" && entry["operation"] == "Apply"),
                writes_status: of_status.iter().any(|it| it["manager"] == entry["manager"]),
                name: text("manager"),
                time: text("time"),
                version: text("apiVersion"),
                fields: entry["fieldsV1"].clone(),
            }
        });
        let managers: Vec<_> = managers.collect();
        // Argo CD writes the annotation too.
        let is_kubectls = managers.iter().all(|it| !it.is_applier)
            || managers.iter().any(|it| it.name == CLIENT_SIDE_APPLY);
        Self(
            managers,
            last_applied.filter(|_| is_kubectls).map(str::to_owned),
        )
    }

    /// Counts the `helm` program as an applier.
    #[must_use]
    pub fn with_helm(mut self) -> Self {
        for manager in &mut self.0 {
            manager.is_applier |= HELM.contains(&manager.name.as_str());
        }
        self
    }

    /// Returns whether a field manager writes the object's status besides other fields.
    pub(crate) fn writes_status(&self, manager: &str) -> bool {
        self.0
            .iter()
            .any(|it| it.writes_status && it.name == manager)
    }

    /// Returns the names of the managers that are no appliers.
    pub(crate) fn other_managers(&self) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(|it| !it.is_applier)
            .map(|it| it.name.as_str())
    }

    /// Returns the manifest of the last `kubectl apply`, or null.
    pub fn last_applied(&self) -> Value {
        let manifest = self
            .1
            .as_deref()
            .and_then(|it| serde_json::from_str(it).ok());
        manifest.map(Value::Object).unwrap_or_default()
    }

    /// Returns whether only `kubectl apply` has written the field.
    pub fn is_applied_client_side(&self, field: &FieldPath) -> bool {
        self.managers(field) == [CLIENT_SIDE_APPLY]
    }

    /// Returns whether `kubectl apply` has written the object.
    pub fn has_kubectl_apply(&self) -> bool {
        self.0.iter().any(|manager| manager.is_kubectl_apply)
    }

    /// Returns whether only `kubectl apply` has written the field, on either side.
    pub fn is_applied_by_kubectl(&self, field: &FieldPath) -> bool {
        let owners = self.owners(field);
        !owners.is_empty() && owners.iter().all(|manager| manager.is_kubectl_apply)
    }

    /// Returns whether `kubectl apply` has run since an earlier state, which also shows if it only removed fields.
    pub(crate) fn has_kubectl_apply_since(&self, earlier: &Self) -> bool {
        let time = |owners: &Self| {
            let applies = owners.0.iter().filter(|manager| manager.is_kubectl_apply);
            applies.map(|manager| manager.time.clone()).max()
        };
        self.has_kubectl_apply()
            && (time(self) > time(earlier) || (self.1.is_some() && self.1 != earlier.1))
    }

    /// Like [`applier_lists`](Self::applier_lists), for a name that may have a mask.
    pub fn applier_lists_named(&self, name: &super::FieldName) -> bool {
        let sets = self
            .appliers()
            .map(|manager| (FieldPath::default(), &manager.fields));
        let mut open = Vec::from_iter(sets);
        while let Some((path, set)) = open.pop() {
            if path.to_string().len() >= name.as_str().len() {
                return true;
            }
            for (member, below) in set.as_object().into_iter().flatten() {
                let inner = step_of(member).map(|step| FieldPath([&path.0[..], &[step]].concat()));
                open.extend(
                    inner
                        .filter(|inner| name.overlaps(inner))
                        .map(|inner| (inner, below)),
                );
            }
        }
        false
    }

    /// Returns whether the applier owns the field itself, as opposed to a value around it.
    pub fn applier_lists(&self, field: &FieldPath) -> bool {
        self.appliers()
            .any(|it| field.0.iter().try_fold(&it.fields, child).is_some())
    }

    pub(super) fn field_sets(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().map(|manager| &manager.fields)
    }

    /// Returns when the applier last changed the object. The timestamps are in UTC, so they sort as text.
    pub(super) fn applied_at(&self) -> Option<&str> {
        self.appliers().map(|manager| manager.time.as_str()).max()
    }

    pub(crate) fn applier_manager(&self) -> Option<&str> {
        self.appliers().next().map(|manager| manager.name.as_str())
    }

    fn appliers(&self) -> impl Iterator<Item = &Manager> {
        self.0.iter().filter(|manager| manager.is_applier)
    }

    /// Returns whether the applier has written since an earlier state. Nobody else moves its time or gives it a field.
    pub fn is_applied_since(&self, earlier: &Self) -> bool {
        let has_gained = |manager: &Manager| {
            earlier
                .appliers()
                .all(|old| !contains(&old.fields, &manager.fields))
        };
        self.applied_at() > earlier.applied_at() || self.appliers().any(has_gained)
    }

    /// Returns whether somebody other than the applier has gained a part of a field since an earlier state, such as an
    /// item of a set. The applier may still own its other parts.
    pub(super) fn user_has_added_to(&self, earlier: &Self, field: &FieldPath) -> bool {
        fn part<'a>(manager: &'a Manager, field: &FieldPath) -> Option<&'a Value> {
            field.0.iter().try_fold(&manager.fields, child)
        }
        let has_gained = |manager: &Manager| {
            let before = earlier.0.iter().filter(|old| old.name == manager.name);
            let mut before = before.filter_map(|old| part(old, field));
            part(manager, field)
                .is_some_and(|now| count(now) > 1 && before.all(|old| !contains(old, now)))
        };
        let mut users = self.0.iter().filter(|manager| !manager.is_applier);
        users.any(has_gained)
    }

    /// Returns whether Argo CD may have set these fields while it took the object over from `kubectl apply`.
    pub(super) fn may_be_migration(&self, earlier: &Self, set: &[&FieldPath]) -> bool {
        let before = earlier
            .0
            .iter()
            .find(|manager| manager.name == CLIENT_SIDE_APPLY);
        let now = self.0.iter().find(|manager| manager.may_be_migration);
        let is_owner = |field: &&FieldPath| {
            self.owners(field)
                .iter()
                .all(|manager| manager.may_be_migration)
        };
        now.zip(before).is_some_and(|(now, before)| match set {
            [] => now.time != before.time || !before.may_be_migration,
            set => set.iter().all(is_owner),
        })
    }

    /// Returns whether a user has applied `stringData` since an earlier state. That changes `data` and not its owners.
    pub(crate) fn has_new_string_data(&self, earlier: &Self) -> bool {
        let is_same = |now: &Manager, old: &Manager| {
            (&now.name, &now.time, &now.fields) == (&old.name, &old.time, &old.fields)
        };
        let mut users = self
            .0
            .iter()
            .filter(|it| !it.is_applier && it.fields.get("f:stringData").is_some());
        users.any(|now| !earlier.0.iter().any(|old| is_same(now, old)))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether there are managers, and all of them name their fields as this API version does.
    pub(super) fn are_all_in(&self, version: &str) -> bool {
        !self.is_empty() && self.0.iter().all(|manager| manager.version == version)
    }

    /// Returns whether somebody other than the applier is among the owners of the field.
    pub(super) fn user_owns(&self, field: &FieldPath) -> bool {
        self.owners(field).iter().any(|manager| !manager.is_applier)
    }

    /// Returns whether the applier has written the object.
    pub fn has_applier(&self) -> bool {
        self.applied_at().is_some()
    }

    /// Returns whether the applier owns the field or a part of it.
    pub fn applier_owns(&self, field: &FieldPath) -> bool {
        self.owners(field).iter().any(|manager| manager.is_applier)
    }

    pub(super) fn argo_cd_owns(&self, field: &FieldPath) -> bool {
        self.owners(field)
            .iter()
            .any(|it| it.is_applier && it.name.starts_with("argocd-"))
    }

    /// Returns a manager of the field, if it has one and the applier is not among them.
    pub fn other_owner(&self, field: &FieldPath) -> Option<&str> {
        let owners = self.owners(field);
        let is_others = owners.iter().all(|manager| !manager.is_applier);
        owners
            .first()
            .copied()
            .filter(|_| is_others)
            .map(|manager| manager.name.as_str())
    }

    /// Returns whether a list is owned as a whole, and not item by item.
    pub fn owns_as_one_value(&self, list: &FieldPath) -> bool {
        let mut sets = self
            .field_sets()
            .filter_map(|set| list.0.iter().try_fold(set, child));
        sets.all(|set| set.as_object().is_some_and(Map::is_empty))
    }

    /// Returns the names of the field's managers.
    pub fn managers(&self, field: &FieldPath) -> Vec<&str> {
        self.owners(field)
            .into_iter()
            .map(|it| it.name.as_str())
            .collect()
    }

    /// Returns the manager of a write that has just set these fields. Only a list or a map can have others too.
    pub(crate) fn last_writer(&self, set: &[FieldPath]) -> Option<&str> {
        let candidates = set.iter().flat_map(|field| {
            let owners = self.owners(field);
            let is_sole = owners.len() == 1;
            owners
                .into_iter()
                .filter(|it| !it.is_applier)
                .map(move |it| (&it.time, is_sole, it.name.as_str()))
        });
        candidates.max().map(|(.., name)| name)
    }

    /// Returns the manager that most likely created the object, which the API server does not record: an applier, or
    /// else the one that added a top-level field, or else the one with the most content.
    pub(crate) fn creator(&self) -> Option<&str> {
        let claims = self.0.iter().filter_map(|manager| {
            let sets = manager
                .fields
                .as_object()?
                .iter()
                .filter(|(key, _)| *key != "f:status");
            sets.clone().next()?;
            let content = sets
                .filter(|(key, _)| *key != "f:metadata")
                .map(|(_, set)| set);
            let has_added = content.clone().any(|set| set.get(".").is_some());
            let size: usize = content.map(count).sum();
            Some((
                manager.is_applier && size > 0,
                has_added,
                size,
                Reverse(&manager.time),
                manager.name.as_str(),
            ))
        });
        claims.max().map(|(.., name)| name)
    }

    /// Returns the managers that list the field. If none does, those that own an atomic value around it. Such a value
    /// is recorded like an empty map, so it cannot count while somebody lists the field itself.
    fn owners(&self, field: &FieldPath) -> Vec<&Manager> {
        let (mut exact, mut around) = (Vec::new(), Vec::new());
        for manager in &self.0 {
            let mut set = &manager.fields;
            let mut depth = 0;
            while let Some(below) = field.0.get(depth).and_then(|step| child(set, step)) {
                (set, depth) = (below, depth + 1);
            }
            if depth == field.0.len() {
                exact.push(manager);
            } else if depth > 0 && set.as_object().is_some_and(Map::is_empty) {
                around.push(manager);
            }
        }
        if exact.is_empty() { around } else { exact }
    }
}

fn count(set: &Value) -> usize {
    1 + set
        .as_object()
        .into_iter()
        .flat_map(Map::values)
        .map(count)
        .sum::<usize>()
}

/// Returns whether a field set has every member of another.
fn contains(set: &Value, other: &Value) -> bool {
    let mut members = other.as_object().into_iter().flatten();
    members.all(|(member, below)| {
        member == "." || set.get(member).is_some_and(|own| contains(own, below))
    })
}

/// Returns the part of a field set below one step.
pub(super) fn child<'a>(set: &'a Value, step: &Step) -> Option<&'a Value> {
    member(set, step).map(|(_, below)| below)
}

/// The same, with the name of its member.
pub(super) fn member<'a>(set: &'a Value, step: &Step) -> Option<(&'a String, &'a Value)> {
    let members = set.as_object()?;
    match step {
        Step::Key(key) => members.get_key_value(&format!("f:{key}")),
        Step::Item(key) => members.iter().find(|(member, _)| {
            let item = member.strip_prefix("k:").map(serde_json::from_str);
            item.is_some_and(|item| item.is_ok_and(|item| key.matches(&item)))
        }),
    }
}

/// Returns the step that a member of a field set stands for.
fn step_of(member: &str) -> Option<Step> {
    if let Some(key) = member.strip_prefix("f:") {
        return Some(Step::Key(key.to_owned()));
    }
    let item: Value = serde_json::from_str(member.strip_prefix("k:")?).ok()?;
    let names = Vec::from_iter(item.as_object()?.keys().cloned());
    ItemKey::of(&item, &names).map(Step::Item)
}
