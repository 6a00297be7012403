//! Decides which side effects a value may have.
//!
//! The search cannot ask the cluster. It assumes that the editor has the rights, and is repeated with [`Answers`] if she
//! lacks one, or if a live object has a change already.

use std::collections::BTreeMap;

use model::capture::SideEffects;
use model::{FieldPath, ResourceId};
use serde_json::Value;

use super::Request;
use super::effects::{ChangedObject, Effect};

/// By group and kind. A Job is missing because its template is immutable, so the upgrade would fail.
const WORKLOADS: [(&str, &str); 5] = [
    ("apps", "DaemonSet"),
    ("apps", "Deployment"),
    ("apps", "StatefulSet"),
    ("argoproj.io", "Rollout"),
    ("batch", "CronJob"),
];
/// These run no Pod and grant nothing, so they may also be added.
const ACCESSORIES: [(&str, &str); 5] = [
    ("", "ConfigMap"),
    ("autoscaling", "HorizontalPodAutoscaler"),
    ("autoscaling.k8s.io", "VerticalPodAutoscaler"),
    ("keda.sh", "ScaledObject"),
    ("policy", "PodDisruptionBudget"),
];

/// What the cluster has said about side effects.
#[derive(Clone, Default, Hash)]
pub struct Answers {
    /// The new value of each field that the live object has already.
    live: Vec<(ChangedObject, String, Value)>,
    denied: BTreeMap<ChangedObject, Denial>,
}

/// Why a side effect is not allowed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Denial {
    /// The setting allows none.
    Setting,
    OtherNamespace,
    Kind,
    Paused,
    /// The release would take over an object that somebody else has.
    Exists,
    UnknownEditor,
    /// The editor lacks the permission.
    Forbidden,
    /// Her permission cannot be checked, for this reason.
    Unchecked(String),
}

impl Answers {
    /// Records that the live object has a change. Returns whether that is new.
    pub fn add_live(&mut self, effect: &Effect) -> bool {
        let Some([_, after]) = effect.states.as_deref() else {
            return false;
        };
        let entry = live_entry(&effect.object, &effect.field, after);
        let is_new = !self.live.contains(&entry);
        self.live.extend(is_new.then_some(entry));
        is_new
    }

    /// Records that an object must not change. Returns whether that is new.
    pub fn deny(&mut self, object: &ChangedObject, denial: Denial) -> bool {
        self.denied.insert(object.clone(), denial).is_none()
    }

    pub(super) fn is_live(&self, effect: &Effect) -> bool {
        effect.states.as_deref().is_some_and(|[_, after]| {
            self.live
                .contains(&live_entry(&effect.object, &effect.field, after))
        })
    }
}

fn live_entry(
    object: &ChangedObject,
    field: &FieldPath,
    after: &Value,
) -> (ChangedObject, String, Value) {
    let value = field.get(after).cloned().unwrap_or_default();
    (object.clone(), field.to_string(), value)
}

/// Returns the first object that the edit of `edited` must not change, and why.
pub(super) fn first_denied(
    request: &Request,
    edited: &ResourceId,
    effects: &[Effect],
) -> Option<(ChangedObject, Denial)> {
    effects.iter().find_map(|effect| {
        let of_cluster = || {
            let denied = request.answers.denied.get(&effect.object).cloned();
            denied.filter(|_| request.side_effects == SideEffects::SameNamespace)
        };
        let denial = effect
            .denial(request.side_effects, edited)
            .or_else(of_cluster);
        Some((effect.object.clone(), denial?))
    })
}

impl Effect {
    /// Returns why a setting does not let the edit of `edited` cause it, whoever the editor is.
    pub fn denial(&self, setting: SideEffects, edited: &ResourceId) -> Option<Denial> {
        match setting {
            SideEffects::Refuse => Some(Denial::Setting),
            SideEffects::SameNamespace => denial_in_namespace(edited, self),
            SideEffects::Allow => None,
        }
    }
}

fn denial_in_namespace(edited: &ResourceId, effect: &Effect) -> Option<Denial> {
    let object = &effect.object;
    let kind = (object.group(), object.kind.as_str());
    let is_changed_workload = WORKLOADS.contains(&kind) && !effect.is_whole();
    if !(ACCESSORIES.contains(&kind) || is_changed_workload || effect.is_renamed_hook) {
        Some(Denial::Kind)
    } else if !object.is_beside(edited) {
        Some(Denial::OtherNamespace)
    } else {
        None
    }
}
