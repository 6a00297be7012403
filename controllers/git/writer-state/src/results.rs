//! What a plan has done with each field of an object's change. It is a part of the journal's format.

use std::collections::BTreeMap;

use manifests::text_check::mask_unchecked;
use model::{Change, Delivery, FieldName, FieldPath, Refusal, RefusedField, RepoPath, ResourceId};
use serde::{Deserialize, Serialize};
use status_store::Cause;

use crate::cycle::{DraftPlan, Replay};
use crate::state::Draft;

/// What a plan says about single fields, beyond the one refusal that each object shows.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct OfFields {
    /// The first that names a field counts.
    pub refusals: Vec<Refusal>,
    /// The fields that the target has excluded since their edit.
    pub excluded: Vec<(ResourceId, FieldName)>,
}

/// An edited field after the text check of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedField {
    pub name: FieldName,
    /// Whether its name, its old value or its new one has a secret.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_secret: bool,
}

/// The results of a commit window.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowResults(
    #[serde(with = "crate::record::as_pairs")] pub BTreeMap<ResourceId, ObjectResult>,
);

/// The result of an object's changes in one commit window. It has no value of the object.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ObjectResult {
    /// Whether the commit changes its document or its values.
    pub is_written: bool,
    pub refused: Vec<Refusal>,
    pub omitted: Vec<Refusal>,
    pub of_fields: Vec<Refusal>,
    /// Why the rest is left out on purpose.
    pub left_out: Option<Cause>,
    pub excluded: Vec<FieldName>,
    pub checked: Vec<CheckedField>,
    /// Whether an autoscaler has changed its replica count.
    pub is_scaled: bool,
    /// Whether another target writes or reports it, and so has the only result.
    pub is_left_to_other_target: bool,
    /// The first fields in which it differs from its document.
    pub differing: Vec<FieldName>,
    pub values_file: Option<RepoPath>,
    pub side_effects: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_policy: Option<String>,
    /// The refused fields that have the values from before their first unwritten edits again.
    #[serde(skip)]
    pub restored: Vec<FieldPath>,
}

/// The result of one field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldResult {
    /// Git has it, with the commit or without.
    Accepted,
    /// The commit has some of the object, and the plan does not say which part it lacks.
    Partial(Cause),
    Refused(Cause),
}

impl DraftPlan {
    /// Returns the results of a commit window's entries.
    pub fn results(&self, entries: &[Delivery]) -> WindowResults {
        let written = self.write.iter().flat_map(|write| &write.objects);
        let written = std::collections::BTreeSet::from_iter(written);
        let result = |entry: &Delivery| {
            let (id, details) = (entry.object_id(), &self.details);
            let differing = details.fields.get(id).into_iter().flatten();
            let retained = self.retained.contains(id).then(retained);
            let mut result = ObjectResult {
                is_written: written.contains(id),
                refused: Vec::from_iter(self.refused.get(id).cloned()),
                omitted: Vec::from_iter(details.omitted.get(id).cloned()),
                left_out: details.left_out.get(id).cloned().or(retained),
                checked: details.checked.get(id).cloned().unwrap_or_default(),
                is_scaled: details.scaled.contains(id),
                is_left_to_other_target: details.is_left_to_other_target(id),
                differing: differing.map(|name| name.as_str().into()).collect(),
                values_file: details.values_files.get(id).cloned(),
                side_effects: details.side_effects.get(id).cloned().unwrap_or_default(),
                image_policy: details.image_policies.get(id).cloned(),
                ..ObjectResult::default()
            };
            result.add(&details.of_fields, entry);
            (id.clone(), result)
        };
        WindowResults(entries.iter().map(result).collect())
    }
}

impl WindowResults {
    /// Returns them for the journal, which has them in plain text. The text check has not seen every name: an edit that
    /// yields whole never reaches it.
    #[must_use]
    pub fn with_masked_names(&self, window: &Draft) -> Self {
        let mut masked = self.clone();
        for entry in window.entries() {
            let is_risky = window.target.may_name_secrets() || entry.change.served().sensitive;
            let Some(result) = masked.0.get_mut(entry.object_id()).filter(|_| is_risky) else {
                continue;
            };
            let is_plain_write =
                result.is_written && result.refusal_of(&FieldPath::default()).is_none();
            let refusals = [
                &mut result.refused,
                &mut result.omitted,
                &mut result.of_fields,
            ];
            let refused = refusals.into_iter().flatten().flat_map(|it| &mut it.fields);
            let checked = result.checked.iter_mut().filter(|_| !is_plain_write);
            let names = (refused.map(|field| &mut field.name))
                .chain(checked.map(|field| &mut field.name))
                .chain(&mut result.excluded);
            names.for_each(|name| name.mask(mask_unchecked));
        }
        masked
    }
}

impl Replay {
    /// Brings the results that its write carries up to date.
    pub fn update_results(&mut self) {
        let Some(write) = &self.write else {
            return;
        };
        let mut results = WindowResults::clone(&write.results);
        for entry in write.window.iter().flat_map(|window| window.entries()) {
            if let Some(result) = results.0.get_mut(entry.object_id()) {
                result.add_replay(self, entry);
            }
        }
        if let Some(write) = &mut self.write {
            write.results = results.into();
        }
    }
}

impl ObjectResult {
    /// Takes the plan of its write on a newer tip. That has no field which an earlier plan has refused.
    pub fn add_replay(&mut self, replay: &Replay, entry: &Delivery) {
        let id = entry.object_id();
        let mut written = replay.write.iter().flat_map(|write| &write.objects);
        self.is_written = written.any(|other| other == id);

        let own = |refusal: &&Refusal| refusal.object.as_ref() == Some(id);
        for refusal in replay.refusals.iter().filter(own) {
            match refusal.code.is_conflict() {
                true => self.omitted.insert(0, refusal.clone()),
                false => self.refused.insert(0, refusal.clone()),
            }
        }
        self.add(&replay.of_fields, entry);
    }

    fn add(&mut self, of_fields: &OfFields, entry: &Delivery) {
        let id = entry.object_id();
        let own = |refusal: &&Refusal| refusal.object.as_ref() == Some(id);
        self.of_fields
            .extend(of_fields.refusals.iter().filter(own).cloned());
        let excluded = of_fields.excluded.iter().filter(|(of, _)| of == id);
        self.excluded.extend(excluded.map(|(_, name)| name.clone()));

        // One that names no edited field must not make them all pass for written.
        let Change::Upsert { object, .. } = &entry.change else {
            return;
        };
        let edited = object.changed_fields().unwrap_or_default();
        let all = [&mut self.refused, &mut self.omitted, &mut self.of_fields];
        for refusal in all.into_iter().flatten() {
            if edited.iter().all(|path| naming(refusal, path).is_none()) {
                refusal.fields.clear();
            }
        }
    }

    /// Returns the refusal of a field. One that the plan does not name takes that of its object.
    pub fn refusal_of(&self, path: &FieldPath) -> Option<&Refusal> {
        let mut of_object = self.refused.iter().chain(&self.omitted);
        if path.parent().is_none() {
            return of_object.next();
        }
        let named = self.of_fields.iter().chain(of_object.clone());
        let mut named = named.filter(|refusal| naming(refusal, path).is_some());
        // The reason decides which values may be shown.
        let about_secrets = named.clone().find(|it| is_about_secrets(it));
        let mut all = of_object.chain(&self.of_fields);
        (about_secrets.or_else(|| named.next())).or_else(|| all.find(|it| it.fields.is_empty()))
    }

    pub fn of_field(&self, path: &FieldPath) -> FieldResult {
        let is_whole = path.parent().is_none();
        let is_excluded = |name: &FieldName| name.is_empty() || (!is_whole && name.overlaps(path));
        if self.excluded.iter().any(is_excluded) {
            return FieldResult::Refused(excluded());
        }
        let Some(refusal) = self.refusal_of(path) else {
            let cause = self.left_out.clone();
            return cause.map_or(FieldResult::Accepted, FieldResult::Refused);
        };

        if self.is_restored(path) {
            return FieldResult::Accepted;
        }

        let named = naming(refusal, path).filter(|_| !is_whole);
        let cause = Cause::of_field(refusal, named.and_then(|it| it.culprit.as_ref()));
        match self.is_written && named.is_none() {
            true => FieldResult::Partial(cause),
            false => FieldResult::Refused(cause),
        }
    }

    /// Returns whether a refused field has the value again that Git leads to, if only through an applier or an autoscaler.
    /// A further edit of it is still refused.
    pub(crate) fn is_restored(&self, path: &FieldPath) -> bool {
        use model::RefusalCode::{Autoscaled, SuppliedByApplier};
        let refusal = || self.refusal_of(path);
        self.restored.contains(path)
            && refusal().is_some_and(|it| matches!(it.code, Autoscaled | SuppliedByApplier))
    }

    /// Returns whether the plan has withheld a credential or a secret of the object.
    pub(crate) fn withholds_secret(&self) -> bool {
        let all = [&self.refused, &self.omitted, &self.of_fields];
        all.into_iter().flatten().any(is_about_secrets)
    }

    /// Returns whether the text check has seen the values of a field, and found no secret. A field that yields is checked
    /// like the written ones. Any other cause may be a secret, or keep one from being found.
    pub(crate) fn has_checked_values(&self, path: &FieldPath) -> bool {
        let is_planned = match self.of_field(path) {
            FieldResult::Accepted => true,
            FieldResult::Partial(cause) | FieldResult::Refused(cause) => cause.yields_to.is_some(),
        };
        let mut same = self.checked.iter().filter(|it| it.name.overlaps(path));
        self.is_written
            && is_planned
            && same.clone().next().is_some()
            && same.all(|it| !it.has_secret)
    }
}

fn naming<'r>(refusal: &'r Refusal, path: &FieldPath) -> Option<&'r RefusedField> {
    refusal.fields.iter().find(|it| it.name.may_name(path))
}

fn is_about_secrets(refusal: &Refusal) -> bool {
    use model::RefusalCode::{PasswordWithheld, SubstitutedSecret};
    matches!(refusal.code, PasswordWithheld | SubstitutedSecret)
}

/// Returns the cause of a change that its target has excluded after it was made.
pub fn excluded() -> Cause {
    Cause {
        reason: "Excluded".to_owned(),
        message: "the GitTarget has excluded it since the change was made".to_owned(),
        remedy: "change spec.exclude and repeat the edit, if it is wanted".to_owned(),
        ..Default::default()
    }
}

pub(crate) fn retained() -> Cause {
    Cause {
        reason: "PruneNever".to_owned(),
        message: "the prune mode keeps the document of the deleted object".to_owned(),
        remedy: "remove the document in Git".to_owned(),
        ..Default::default()
    }
}
