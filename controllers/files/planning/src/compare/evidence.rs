//! What one state of an object shows about each field in which it differs from its document.

use std::sync::Arc;

use manifests::plan::{RenderedFolder, as_stored};
use model::capture::{Origin, is_addition};
use model::fields::{Ownership, diff, may_replace};
use model::{Author, DesiredObject, FieldPath, ReadError, ResourceId};
use serde_json::{Value, json};

use crate::doubts::{Doubt, Reason};

/// What to do about a differing field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Evidence {
    /// It is written.
    Edit,
    /// It is reported.
    Doubt(Reason),
    /// An applier or a controller caused it.
    Automatic,
}

pub(crate) const MISSING: Evidence = Evidence::Doubt(Reason::Missing);
pub(crate) const MAY_BE_OLD: Evidence = Evidence::Doubt(Reason::GitMayBeAhead);

/// The fields in which an object differs from a document. Every encrypted value counts, until the planner compares it.
pub(crate) struct Differences {
    pub(crate) fields: Vec<(FieldPath, Evidence)>,
    pub(crate) document: Value,
    /// The object in the notation of the document.
    pub(crate) live: Value,
    pub(crate) is_opaque: bool,
}

impl Differences {
    pub(crate) fn of(
        folder: &RenderedFolder<'_>,
        rendered: &Value,
        object: &DesiredObject,
    ) -> Self {
        let owners = object.ownership();
        let mut document = as_stored(rendered, object.served());
        let is_encrypted = document
            .as_object_mut()
            .and_then(|it| it.remove("sops"))
            .is_some();
        let is_opaque = is_encrypted || object.is_sensitive();
        let mut live = folder.matching(&document, object);
        folder.keep_unapplied(object, &mut live);
        // The keys of list items may be encrypted too.
        let mut fields = diff(&document, &live, (!is_opaque).then_some(&owners).as_slice()).all();
        // Decryption removes the keys in which sops keeps its metadata.
        fields.retain(|it| !it.to_string().starts_with(".data.sops_"));
        let revealing = object.revealing_annotations().iter();
        fields.extend(revealing.map(|key| FieldPath::of_keys(&["metadata", "annotations", key])));

        let (value, applied) = (
            object.value_with_withheld(),
            as_stored(&owners.last_applied(), object.served()),
        );
        // The owner also shows the defaults and notation that the API server gave to that manifest.
        let is_last_applied = |field: &FieldPath| {
            !applied.is_null()
                && (field.get(&applied) == field.get(&value)
                    || owners.is_applied_client_side(field))
        };
        let is_skipped = object.applier().is_some() && is_skipped_by_flux(&value);
        let evidence = |field: &FieldPath| {
            if field.get(&live).or(field.get(&value)).is_none() {
                // A removal ends the applier's ownership, and a webhook that drops the field does not.
                return if is_skipped
                    || is_dropped_by_argo_cd(object, field.get(&document))
                    || owners.applier_lists(field)
                    || folder.may_skip(object, field)
                {
                    Evidence::Automatic
                } else {
                    MISSING
                };
            }
            match folder
                .policy()
                .capture
                .origin(&Author::Operator, object, &owners, field)
            {
                Origin::Applier | Origin::Controller => Evidence::Automatic,
                Origin::Unlisted(entry) if is_addition(field.get(&document), field.get(&live)) => {
                    Evidence::Doubt(Reason::Added(entry))
                }
                Origin::Unlisted(entry) => Evidence::Doubt(Reason::Unlisted(entry)),
                Origin::Editor if is_last_applied(field) => MAY_BE_OLD,
                Origin::Editor => Evidence::Edit,
            }
        };
        let mut fields: Vec<_> = fields.iter().map(|it| (it.clone(), evidence(it))).collect();

        let deployed = std::cell::LazyCell::new(|| folder.deployed(object));
        for (field, evidence) in &mut fields {
            // What the applier's settings give is no edit, whoever manages the field.
            if *evidence != Evidence::Automatic
                && deployed
                    .as_ref()
                    .is_some_and(|deployed| deployed.is_supplied(field))
            {
                *evidence = Evidence::Automatic;
            }
        }

        if document["apiVersion"] != *object.served().api_version() {
            // Another version has other paths, so absence shows nothing.
            fields.retain(|(field, _)| field.get(&live).is_some());
        }
        Self {
            fields,
            document,
            live,
            is_opaque,
        }
    }

    /// Adds the fields that equal the document, although the applier gives them another value.
    pub(crate) fn add_overridden(&mut self, folder: &RenderedFolder<'_>, object: &DesiredObject) {
        let Some(deployed) = folder.deployed(object) else {
            return;
        };

        let mut further = Self::of(folder, &deployed.value, object).fields;
        further.retain(|(field, evidence)| {
            let is_known = self
                .fields
                .iter()
                .any(|(known, evidence)| known.overlaps(field) && *evidence != Evidence::Automatic);
            [Evidence::Edit, MISSING].contains(evidence)
                && deployed.changes(field)
                && !is_known
                && !field.to_string().contains("${")
        });
        self.fields.append(&mut further);
    }

    /// Replaces one result with another, for the fields about which the caller knows more.
    pub(crate) fn revise(
        &mut self,
        from: &Evidence,
        to: &Evidence,
        matches: impl Fn(&FieldPath) -> bool,
    ) {
        for (field, evidence) in &mut self.fields {
            if evidence == from && matches(field) {
                evidence.clone_from(to);
            }
        }
    }

    pub(crate) fn edits(&self) -> Vec<FieldPath> {
        let edits = self
            .fields
            .iter()
            .filter(|(_, evidence)| *evidence == Evidence::Edit);
        edits.map(|(field, _)| field.clone()).collect()
    }

    pub(crate) fn are_all_edits(&self) -> bool {
        self.fields.iter().all(|(_, it)| *it == Evidence::Edit)
    }

    /// Returns the fields to write, and those to report.
    pub(crate) fn split(self, object: &DesiredObject) -> (Vec<FieldPath>, Option<Doubt>) {
        let unwritten = Vec::from_iter(self.fields.iter().filter(|(_, it)| *it != Evidence::Edit));
        // A reordered list is written whole, and so is an encrypted document without its key.
        let obstacle = |field: &FieldPath| {
            unwritten
                .iter()
                .find_map(|(other, evidence)| match evidence {
                    Evidence::Doubt(reason) if self.is_opaque || other.starts_with(field) => {
                        // It keeps an edit from being written, which is more than information.
                        Some(match reason {
                            Reason::Added(entry) => Reason::Unlisted(entry.clone()),
                            other => other.clone(),
                        })
                    }
                    _ => may_replace(&self.document, &self.live, field, other)
                        .then_some(Reason::Missing),
                })
        };
        let (mut edits, mut doubted, mut reasons) = (Vec::new(), Vec::new(), Vec::new());
        for (field, evidence) in &self.fields {
            let reason = match evidence {
                Evidence::Edit => obstacle(field),
                Evidence::Doubt(reason) => Some(reason.clone()),
                Evidence::Automatic => continue,
            };
            let list = if reason.is_some() {
                &mut doubted
            } else {
                &mut edits
            };
            list.push(field.clone());
            reasons.extend(reason);
        }
        let doubt = reasons.into_iter().min().map(|reason| Doubt {
            object: Arc::new(model::Edit::of(object, Some(doubted))),
            reason,
        });
        (edits, doubt)
    }
}

/// Whenever Argo CD writes an Application, it leaves out the fields with an empty value, such as `prune: false`.
fn is_dropped_by_argo_cd(object: &DesiredObject, in_git: Option<&Value>) -> bool {
    let empty = [json!(false), json!(0), json!(""), json!([]), json!({})];
    let served = object.served();
    (&*served.type_id.group, served.kind.as_str()) == deployed::spec::argocd::APPLICATION
        && in_git.is_some_and(|it| empty.contains(it))
}

/// Returns the edits that no comparison shows, such as that of a substituted value. The planner reports them.
pub(crate) fn hidden_edits(
    folder: &RenderedFolder<'_>,
    document: &Value,
    object: &DesiredObject,
) -> Vec<FieldPath> {
    if object.is_sensitive() || document.get("sops").is_some() {
        return Vec::new();
    }
    let (owners, capture) = (object.ownership(), &folder.policy().capture);
    let mut fields = folder.hidden_edits(document, object, &owners);
    fields.retain(|it| capture.origin(&Author::Operator, object, &owners, it) == Origin::Editor);
    fields
}

/// Returns the fields that only others than the applier own.
pub(crate) fn users_fields(object: &DesiredObject, owners: &Ownership) -> Vec<FieldPath> {
    let nothing = Value::Object(serde_json::Map::new());
    let mut fields = diff(&nothing, &object.value().into(), &[owners]).fields;
    fields.retain(|field| owners.other_owner(field).is_some());
    fields
}

/// Returns whether Kubernetes or Argo CD deletes the object of a document by itself.
pub(crate) fn expires(folder: &mut RenderedFolder<'_>, id: &ResourceId) -> Result<bool, ReadError> {
    Ok(folder.value(id)?.is_some_and(|document| {
        (&*id.type_id.group == "batch" && !document["spec"]["ttlSecondsAfterFinished"].is_null())
            || document["metadata"]["annotations"]["argocd.argoproj.io/hook"].is_string()
    }))
}

/// Returns whether Flux leaves the object as it is, so that it may lack what an applied commit has.
pub(crate) fn is_skipped_by_flux(live: &Value) -> bool {
    let settings = [
        ("ssa", "IfNotPresent"),
        ("ssa", "Ignore"),
        ("reconcile", "disabled"),
    ];
    settings.iter().any(|(key, value)| {
        let found = ["labels", "annotations"].map(|map| {
            live["metadata"][map][format!("kustomize.toolkit.fluxcd.io/{key}")].as_str()
        });
        found
            .iter()
            .flatten()
            .any(|found| found.eq_ignore_ascii_case(value))
    })
}
