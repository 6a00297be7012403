//! Holding an applier and handing it back: the switch that stops it, and the annotation that names the holder. Pure.
//!
//! Flux's switch is `spec.suspend`, and Argo CD's is `spec.syncPolicy.automated.enabled`.

use crds::conditions::Reason;
use model::applier::HELD_BY_ANNOTATION;
use model::{Applier, ApplierKind, ClaimKey};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::client::items;
use crate::flux;
use crate::inspection::Problem;

/// Managers that restore their fields although they do not use server-side apply.
const DECLARATIVE_MANAGERS: [&str; 2] = ["argocd-controller", "helm"];

/// The value of the annotation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldBy {
    claim: String,
    pub uid: String,
    /// The switch before the first hold; `None` if it was absent.
    previous: Option<bool>,
    /// The command that hands the applier back without the operator.
    resume: String,
}

impl HeldBy {
    pub fn of(object: &Value) -> Option<Self> {
        serde_json::from_str(object["metadata"]["annotations"][HELD_BY_ANNOTATION].as_str()?).ok()
    }
}

/// One claim's hold on one applier.
#[derive(Debug, Clone)]
pub struct Hold {
    pub claim: ClaimKey,
    pub uid: String,
    pub applier: Applier,
}

/// What a claim that should hold its applier has to do.
#[derive(Debug, Clone, PartialEq)]
pub enum HoldStep {
    /// The applier is held, although somebody may have resumed a Kustomization.
    Held,
    Patch(Value),
    Refused(Problem),
}

impl Hold {
    /// Returns whether the annotation names this claim.
    pub fn is_named_on(&self, object: &Value) -> bool {
        HeldBy::of(object).is_some_and(|held| held.uid == self.uid)
    }

    /// Decides how to hold the applier. `replaces` is the UID of a holder that may be succeeded.
    pub fn take(&self, object: &Value, replaces: Option<&str>, token: &str) -> HoldStep {
        if let Some(problem) = obstacle(&self.applier, object) {
            return HoldStep::Refused(problem);
        }
        let kind = self.applier.kind;
        let is_stopped = is_stopped(kind, object);
        let held = HeldBy::of(object);
        match &held {
            _ if application_set(object).is_some() => return HoldStep::Held,
            Some(held) if held.uid == self.uid => {
                if is_stopped || kind == ApplierKind::Flux {
                    return HoldStep::Held;
                }
            }
            Some(held) if Some(held.uid.as_str()) != replaces => {
                let message = format!("{} is held by {}", self.applier, held.claim);
                return HoldStep::Refused(Problem::new(Reason::HeldByAnotherClaim, message));
            }
            Some(_) | None => {}
        }
        let previous = match held {
            Some(held) if is_stopped => held.previous,
            _ => switch(kind, object),
        };
        let mut patch = match kind {
            ApplierKind::Flux => flux::suspend_patch(true, token),
            ApplierKind::ArgoCd if is_stopped => json!({}),
            ApplierKind::ArgoCd => switch_patch(kind, Some(false)),
        };
        let held = HeldBy {
            claim: self.claim.to_string(),
            uid: self.uid.clone(),
            previous,
            resume: format!(
                "kubectl patch {} {} -n {} --type=merge -p '{}'",
                self.resource(),
                self.applier.name,
                self.applier.namespace,
                self.restoring(object, previous)
            ),
        };
        patch["metadata"]["annotations"][HELD_BY_ANNOTATION] = json!(json!(held).to_string());
        HoldStep::Patch(patch)
    }

    /// Returns the patch that hands the applier back; `None` if this claim does not hold it.
    pub fn release(&self, object: &Value) -> Option<Value> {
        let held = HeldBy::of(object).filter(|held| held.uid == self.uid)?;
        Some(self.restoring(object, held.previous))
    }

    /// Returns the patch that ends the hold and leaves the applier stopped; `None` if this claim does not hold it.
    pub fn release_stopped(&self, object: &Value) -> Option<Value> {
        self.is_named_on(object)
            .then(|| json!({"metadata": {"annotations": {HELD_BY_ANNOTATION: null}}}))
    }

    /// Returns whether the applier applies on its own again after [`Self::release`].
    pub fn release_resumes(&self, object: &Value) -> bool {
        let patch = self.release(object).unwrap_or_default();
        !patch["spec"].is_null() && !is_stopped(self.applier.kind, &patch)
    }

    fn restoring(&self, object: &Value, previous: Option<bool>) -> Value {
        let kind = self.applier.kind;
        let has_switch = kind == ApplierKind::Flux || automated(object).is_object();
        let mut patch = match has_switch && foreign_owner(kind, object).is_none() {
            true => switch_patch(kind, previous),
            false => json!({}),
        };
        patch["metadata"]["annotations"][HELD_BY_ANNOTATION] = Value::Null;
        patch
    }

    fn resource(&self) -> &'static str {
        match self.applier.kind {
            ApplierKind::Flux => "kustomizations.kustomize.toolkit.fluxcd.io",
            ApplierKind::ArgoCd => "applications.argoproj.io",
        }
    }
}

/// Returns whether the applier waits for requests.
pub(crate) fn is_stopped(kind: ApplierKind, object: &Value) -> bool {
    match kind {
        ApplierKind::Flux => switch(kind, object) == Some(true),
        ApplierKind::ArgoCd => automated(object).is_null() || switch(kind, object) == Some(false),
    }
}

/// Returns why the switch must not be patched: its owner would set it back, or a person has stopped the applier.
pub fn obstacle(applier: &Applier, object: &Value) -> Option<Problem> {
    let owner = foreign_owner(applier.kind, object);
    let (reason, message) = match applier.kind {
        kind if owner.is_none() && is_stopped_by_person(kind, object) => {
            let remedy = match kind {
                ApplierKind::Flux => "run flux resume kustomization",
                ApplierKind::ArgoCd => "set spec.syncPolicy.automated.enabled to true",
            };
            (
                Reason::ApplierStopped,
                format!(
                    "{applier} was stopped before this claim held it, so nothing is applied; {remedy} to let the \
                     claim take over"
                ),
            )
        }
        ApplierKind::Flux => (
            Reason::SuspendOwnedElsewhere,
            format!(
                "field manager \"{}\" sets spec.suspend of {applier}; remove that line from its manifest",
                owner?
            ),
        ),
        ApplierKind::ArgoCd if is_stopped(applier.kind, object) => return None,
        ApplierKind::ArgoCd => match application_set(object) {
            Some(name) => (
                Reason::OwnedByApplicationSet,
                format!(
                    "ApplicationSet {name} generates {applier} with automated sync on; set \
                     spec.template.spec.syncPolicy.automated.enabled to false there"
                ),
            ),
            None => (
                Reason::AutomatedSyncOwnedElsewhere,
                format!(
                    "field manager \"{}\" keeps automated sync of {applier} on; set \
                     spec.syncPolicy.automated.enabled to false in its manifest",
                    owner?
                ),
            ),
        },
    };
    Some(Problem::new(reason, message))
}

/// Returns whether the switch is off although no claim holds the applier. An Application without `automated`, or one
/// whose template turns it off, was set up to wait for requests.
fn is_stopped_by_person(kind: ApplierKind, object: &Value) -> bool {
    switch(kind, object).is_some()
        && is_stopped(kind, object)
        && HeldBy::of(object).is_none()
        && application_set(object).is_none()
}

pub(crate) fn switch_patch(kind: ApplierKind, value: Option<bool>) -> Value {
    match kind {
        ApplierKind::Flux => json!({"spec": {"suspend": value}}),
        ApplierKind::ArgoCd => json!({"spec": {"syncPolicy": {"automated": {"enabled": value}}}}),
    }
}

fn automated(object: &Value) -> &Value {
    &object["spec"]["syncPolicy"]["automated"]
}

fn switch(kind: ApplierKind, object: &Value) -> Option<bool> {
    match kind {
        ApplierKind::Flux => object["spec"]["suspend"].as_bool(),
        ApplierKind::ArgoCd => automated(object)["enabled"].as_bool(),
    }
}

/// Returns the manager that declares the switch.
fn foreign_owner(kind: ApplierKind, object: &Value) -> Option<&str> {
    let path = match kind {
        ApplierKind::Flux => "/fieldsV1/f:spec/f:suspend",
        ApplierKind::ArgoCd => "/fieldsV1/f:spec/f:syncPolicy/f:automated/f:enabled",
    };
    items(&object["metadata"]["managedFields"]).find_map(|entry| {
        let manager = entry["manager"].as_str()?;
        let declares = entry["operation"] == "Apply" || DECLARATIVE_MANAGERS.contains(&manager);
        (declares && entry.pointer(path).is_some()).then_some(manager)
    })
}

fn application_set(object: &Value) -> Option<&str> {
    let mut owners = items(&object["metadata"]["ownerReferences"]);
    owners.find(|owner| owner["kind"] == "ApplicationSet")?["name"].as_str()
}

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName};

    use super::*;

    fn hold(applier: &str, uid: &str) -> Hold {
        let applier = Applier::parse(applier).unwrap();
        Hold {
            claim: ClaimKey {
                kind: applier.kind,
                namespace: Namespace::new("team-a").unwrap(),
                name: ObjectName::new(uid).unwrap(),
            },
            uid: uid.to_owned(),
            applier,
        }
    }

    fn merge(object: &mut Value, patch: &Value) {
        let Some(entries) = patch.as_object() else {
            return *object = patch.clone();
        };
        for (key, value) in entries {
            merge(&mut object[key], value);
        }
        if let Some(object) = object.as_object_mut() {
            object.retain(|_, value| !value.is_null());
        }
    }

    fn take(hold: &Hold, object: &mut Value, replaces: Option<&str>) {
        match hold.take(object, replaces, "t") {
            HoldStep::Patch(patch) => merge(object, &patch),
            other => panic!("{other:?}"),
        }
        assert_eq!(hold.take(object, None, "t"), HoldStep::Held);
        assert!(is_stopped(hold.applier.kind, object));
    }

    fn refusal(hold: &Hold, object: &Value) -> Option<Reason> {
        match hold.take(object, None, "t") {
            HoldStep::Refused(problem) => Some(problem.reason),
            HoldStep::Held | HoldStep::Patch(_) => None,
        }
    }

    #[test]
    fn a_successor_claim_restores_the_original_state_of_the_applier() {
        let (flux, argo) = ("Kustomization/f/a", "Application/a/a");
        let policy = |automated: Value| json!({"syncPolicy": {"automated": automated}});
        for (applier, spec, resumes) in [
            (flux, json!({"prune": true}), true),
            (flux, json!({"suspend": false}), true),
            (argo, json!({"project": "p"}), false),
            (argo, policy(json!({})), true),
            (argo, policy(json!({"enabled": true, "prune": true})), true),
        ] {
            let (first, second) = (hold(applier, "first"), hold(applier, "second"));
            let mut object = json!({"spec": spec});
            take(&first, &mut object, None);
            assert_eq!(refusal(&second, &object), Some(Reason::HeldByAnotherClaim));
            take(&second, &mut object, Some("first"));
            assert_eq!(first.release(&object), None);
            assert_eq!(second.release_resumes(&object), resumes, "{spec}");
            let patch = second.release(&object).unwrap();
            assert!(
                HeldBy::of(&object)
                    .unwrap()
                    .resume
                    .contains(&patch.to_string())
            );
            merge(&mut object, &patch);
            assert_eq!((&object["spec"], HeldBy::of(&object)), (&spec, None));
        }
    }

    #[test]
    fn an_applier_stopped_by_a_user_or_released_while_paused_is_not_held() {
        for applier in ["Kustomization/f/a", "Application/a/a"] {
            let hold = hold(applier, "c");
            let is_flux = hold.applier.kind == ApplierKind::Flux;
            let mut object = switch_patch(hold.applier.kind, Some(is_flux));
            assert_eq!(refusal(&hold, &object), Some(Reason::ApplierStopped));
            merge(
                &mut object,
                &switch_patch(hold.applier.kind, Some(!is_flux)),
            );
            take(&hold, &mut object, None);
            let patch = hold.release_stopped(&object).unwrap();
            merge(&mut object, &patch);
            assert_eq!(refusal(&hold, &object), Some(Reason::ApplierStopped));
        }
    }

    /// The fixture has appliers that were stopped before their claims, which the first release held all the same.
    #[test]
    fn a_hold_written_by_the_first_release_stays_valid() {
        let stored = include_str!("../tests/fixtures/holds-1.json");
        let stored: Vec<Value> = serde_json::from_str(stored).unwrap();
        for (applier, mut object) in ["Kustomization/f/a", "Application/a/a"]
            .into_iter()
            .zip(stored)
        {
            let hold = hold(applier, "c");
            assert_eq!(hold.take(&object, None, "t"), HoldStep::Held);
            let patch = hold.release(&object).unwrap();
            merge(&mut object, &patch);
            assert!(is_stopped(hold.applier.kind, &object) && HeldBy::of(&object).is_none());
        }
    }

    #[test]
    fn a_suspend_or_sync_setting_declared_in_a_manifest_is_never_patched() {
        let flux = hold("Kustomization/f/a", "c");
        let managed = |manager: &str, operation: &str| {
            let fields = json!({"f:spec": {
                "f:suspend": {}, "f:syncPolicy": {"f:automated": {"f:enabled": {}}},
            }});
            json!({
                "metadata": {"managedFields": [{"manager": manager, "operation": operation, "fieldsV1": fields}]},
                "spec": {"suspend": false, "syncPolicy": {"automated": {"enabled": true}}},
            })
        };
        let elsewhere = Some(Reason::SuspendOwnedElsewhere);
        assert_eq!(refusal(&flux, &managed("parent", "Apply")), elsewhere);
        assert_eq!(refusal(&flux, &managed("helm", "Update")), elsewhere);
        assert_eq!(refusal(&flux, &managed("flux", "Update")), None);

        let argo = hold("Application/a/a", "c");
        let mut application = managed("argocd-controller", "Update");
        assert_eq!(
            refusal(&argo, &application),
            Some(Reason::AutomatedSyncOwnedElsewhere)
        );
        merge(
            &mut application,
            &switch_patch(ApplierKind::ArgoCd, Some(false)),
        );
        take(&argo, &mut application, None);
        assert!(argo.release(&application).unwrap()["spec"].is_null());
    }

    #[test]
    fn a_generated_application_is_refused_or_held_without_a_patch() {
        let argo = hold("Application/a/a", "c");
        let mut application = json!({
            "metadata": {"ownerReferences": [{"kind": "ApplicationSet", "name": "all"}]},
            "spec": {"syncPolicy": {"automated": {}}},
        });
        assert_eq!(
            refusal(&argo, &application),
            Some(Reason::OwnedByApplicationSet)
        );
        application["spec"]["syncPolicy"]["automated"]["enabled"] = json!(false);
        assert_eq!(argo.take(&application, None, "t"), HoldStep::Held);
        assert_eq!(argo.release(&application), None);
    }
}
