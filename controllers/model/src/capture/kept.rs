//! The fields at which a document keeps whatever it has: those that a controller wrote, and excluded ones.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::controllers::{CONTROLLERS, Controller, matches_any};
use super::creation::Creation;
use super::{Capture, ExcludedFields, Exclusions, FolderKind};
use crate::fields::{FieldPath, Ownership, copy_fields};
use crate::sanitize::CHANGE_CAUSE_ANNOTATION;
use crate::{DesiredObject, Filler, LeftOut, LiveObject, ResourceId};

const RESTARTED_AT: &str = "/template/metadata/annotations/kubectl.kubernetes.io~1restartedAt";
/// What the dashboards of Rancher, OpenShift and KubeSphere set to restart a workload.
const DASHBOARD_RESTARTS: &[&str] = &[
    "/template/metadata/annotations/cattle.io~1timestamp",
    "/template/metadata/annotations/openshift.openshift.io~1restartedAt",
    "/template/metadata/annotations/kubesphere.io~1restartedAt",
];

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Kept {
    /// Written only if an editor turns out to have changed them.
    pub(crate) controllers: Vec<FieldPath>,
    /// What a mutating webhook has added to the new parts of an edit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) injected: Vec<FieldPath>,
    /// Never written.
    excluded: Vec<ExcludedFields>,
    /// The annotation with the reason of a change. It is part of an edit, but goes into the message of its commit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    change_cause: Vec<FieldPath>,
    /// Lists without keys as they were before an edit, which may have had items of a program. Only set for a plan.
    #[serde(skip)]
    pub(crate) lists_before: Vec<(FieldPath, Vec<Value>)>,
}

impl Kept {
    /// Returns what no target writes.
    pub(crate) fn always(id: &ResourceId, value: &Map<String, Value>) -> Self {
        let mut kept = Self::default();
        let templates = value
            .get("spec")
            .and_then(|it| it["volumeClaimTemplates"].as_array());
        if templates.is_some_and(|all| all.iter().any(|it| it.get("status").is_some())) {
            kept.exclude(id, "/volumeClaimTemplates/*/status");
        }
        kept
    }

    fn exclude(&mut self, id: &ResourceId, in_spec: &str) {
        let mut one = Exclusions::default();
        if one.add(&[], &[], &[], &[format!("/spec{in_spec}")]).is_ok() {
            self.excluded.push(one.fields(id));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.controllers.is_empty()
            && self.injected.is_empty()
            && self.excluded.is_empty()
            && self.change_cause.is_empty()
            && self.lists_before.is_empty()
    }

    pub(crate) fn restore_excluded(&self, document: &Value, value: &mut Value) {
        if let Value::Object(value) = value {
            for fields in &self.excluded {
                fields.restore(document.as_object().unwrap_or(&Map::new()), value);
            }
        }
    }
}

impl Capture {
    /// Returns the desired state of a live object for this target.
    ///
    /// # Errors
    /// Returns the reason if the object is not mirrored.
    pub fn sanitize(
        &self,
        live: &LiveObject,
        folder: FolderKind,
    ) -> Result<DesiredObject, LeftOut> {
        let id = crate::sanitize::identity(live)?;
        if self.exclude.excludes_object(&id) {
            return Err(LeftOut::Excluded);
        }
        if self.is_published_state(&id, live) {
            return Err(LeftOut::ClusterGenerated {
                what: "state of a controller".to_owned(),
                protects_document: true,
            });
        }
        let is_owned = folder == FolderKind::Owned;
        let omits_triggers = is_owned && (self.edits_only || self.is_for_pull);
        let mut object = match is_owned {
            true => self.sanitize_owned(live)?,
            false => crate::sanitize::sanitize(live)?,
        };
        if omits_triggers {
            object = crate::sanitize::withhold_triggers(live, object);
        }
        if is_owned {
            object = crate::sanitize::withhold_flux_switch(live, object);
            object.creation = Some(Box::new(Creation::of(live)));
            object.is_paused = crate::pause::has_label(&live.value);
        }

        let kept = &mut object.kept;
        kept.controllers = self.controller_fields(live);
        kept.excluded
            .extend(Some(self.exclude.fields(&id)).filter(|it| !it.is_empty()));
        if is_owned && self.edits_only {
            kept.change_cause = FieldPath::find(
                &live.value,
                &["metadata", "annotations", CHANGE_CAUSE_ANNOTATION],
            );
        }
        let by_kubectl = is_owned.then_some(&RESTARTED_AT);
        let by_dashboards = DASHBOARD_RESTARTS.iter().filter(|_| omits_triggers);
        for restart in by_kubectl.into_iter().chain(by_dashboards) {
            let spec = live.value.get("spec");
            if spec.is_some_and(|spec| spec.pointer(restart).is_some()) {
                kept.exclude(&id, restart);
            }
        }
        let filled = object.filled.len();
        object
            .filled
            .retain(|it| !matches!(&it.by, Filler::Autoscaler { manager } if self.lists(manager)));
        let is_same = object.kept.is_empty() && object.filled.len() == filled;
        Ok(if is_same { object } else { object.finish() })
    }

    fn is_published_state(&self, id: &ResourceId, live: &LiveObject) -> bool {
        let is_its = |it: &Controller| {
            matches_any(it.config_maps, id.name.as_str())
                && managers(live).all(|name| matches_any(it.managers, name) && !self.lists(name))
        };
        id.type_id.group.is_empty()
            && live.served.kind == "ConfigMap"
            && CONTROLLERS.iter().any(is_its)
    }

    fn controller_fields(&self, live: &LiveObject) -> Vec<FieldPath> {
        let owners = std::cell::LazyCell::new(|| Ownership::of(&live.value));
        let find = |patterns: &[&[&str]]| -> Vec<FieldPath> {
            patterns
                .iter()
                .flat_map(|it| FieldPath::find(&live.value, it))
                .collect()
        };
        let mut found = Vec::new();
        for controller in CONTROLLERS {
            found.extend(find(controller.fields));
            // A library that created the object is some other program's.
            let is_its = |name: &str| {
                matches_any(controller.managers, name)
                    || (matches_any(controller.libraries, name) && owners.creator() != Some(name))
            };
            if managers(live).any(is_its) {
                found.extend(find(controller.managed_fields).into_iter().filter(|field| {
                    let names = owners.managers(field);
                    !names.is_empty() && names.into_iter().all(is_its)
                }));
            }
        }
        found.retain(|field| !owners.managers(field).iter().any(|name| self.lists(name)));
        found
    }
}

fn managers(live: &LiveObject) -> impl Iterator<Item = &str> {
    let entries = live
        .value
        .get("metadata")
        .and_then(|it| it["managedFields"].as_array());
    entries
        .into_iter()
        .flatten()
        .filter_map(|it| it["manager"].as_str())
}

impl DesiredObject {
    /// Gives `wanted` whatever the document has or lacks at the fields that a controller wrote or that are excluded.
    pub fn keep(&self, document: &Value, wanted: &mut Value) {
        self.keep_unedited(document, wanted);
        copy_fields(wanted, document, &self.kept.change_cause);
        for (list, before) in &self.kept.lists_before {
            super::lists::leave_out_added(list, before, document, wanted);
        }
    }

    /// Returns the field of `kubernetes.io/change-cause`, if the object has that and it stays out of the files.
    pub fn change_cause_field(&self) -> Option<&FieldPath> {
        self.kept.change_cause.first()
    }

    fn keep_unedited(&self, document: &Value, wanted: &mut Value) {
        copy_fields(wanted, document, &self.kept.controllers);
        copy_fields(wanted, document, &self.kept.injected);
        self.kept.restore_excluded(document, wanted);
    }

    /// Returns whether [`keep`](Self::keep) covers the whole field.
    pub fn keeps(&self, field: &FieldPath) -> bool {
        let is_excluded = || {
            let path = field.segments(&Value::Object(self.value()));
            self.kept.excluded.iter().any(|it| it.covers(&path))
        };
        let mut kept = self
            .kept
            .controllers
            .iter()
            .chain(&self.kept.injected)
            .chain(&self.kept.change_cause);
        kept.any(|path| field.starts_with(path))
            || (!self.kept.excluded.is_empty() && is_excluded())
    }

    /// Returns whether [`keep`](Self::keep) can change anything.
    pub fn has_kept_fields(&self) -> bool {
        !self.kept.is_empty()
    }

    /// Returns whether a controller wrote some fields. The digest does not show their changes.
    pub fn has_controller_fields(&self) -> bool {
        !self.kept.controllers.is_empty()
    }

    /// Adds the exclusions that a target has got since the object was read. Returns `None` if there are none.
    pub(crate) fn with_exclusions(&self, exclusions: &Exclusions) -> Option<Self> {
        let fields = exclusions.fields(self.id());
        if fields.is_empty() || self.kept.excluded.contains(&fields) {
            return None;
        }

        let mut object = self.clone();
        object.kept.excluded.push(fields);
        Some(object.finish())
    }

    /// Takes the kept fields and the creator from the same state in another API version.
    #[must_use]
    pub fn with_marks_of(mut self, other: &Self) -> Self {
        self.kept.clone_from(&other.kept);
        self.creation.clone_from(&other.creation);
        self.finish()
    }

    pub(crate) fn without_kept(&self, value: Map<String, Value>) -> Map<String, Value> {
        let mut value = Value::Object(value);
        self.keep_unedited(&Value::Null, &mut value);
        value
            .as_object_mut()
            .map(std::mem::take)
            .unwrap_or_default()
    }
}
