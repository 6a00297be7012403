//! Records what the comparison of an object with its document finds: the fields that differ, and the opaque values.

use std::collections::BTreeMap;

use model::fields::{cut_secrets, diff_by_name, masked_values};
use model::{Edit, FieldPath, Refusal};
use serde::Serialize;
use serde_json::Value;

use super::{Differences, OpaqueDigests, OpaqueValues};
use crate::field_changes::FieldChanges;
use crate::folder::Digest;
use crate::plan::encryption::sensitive::is_ciphertext;
use crate::plan::{Policy, as_stored};

/// The most fields that are named for one object.
const MAX_FIELDS: usize = 10;

/// The recorder for one object.
pub(in crate::plan) struct Comparison<'a> {
    differences: &'a mut Differences,
    object: &'a Edit,
    has_sharing: bool,
    /// Whether the keys of list items may be secret.
    pub(in crate::plan) is_secret: bool,
}

impl Differences {
    pub(in crate::plan) fn of<'a>(
        &'a mut self,
        object: &'a Edit,
        policy: &Policy,
    ) -> Comparison<'a> {
        Comparison {
            differences: self,
            object,
            has_sharing: policy.sharing.is_some(),
            is_secret: object.is_sensitive(),
        }
    }
}

impl OpaqueDigests {
    pub(super) fn of(object: &Edit, git: &impl Serialize, live: &impl Serialize) -> Self {
        Self {
            git: Digest::of(git).short(),
            apply: Digest::of(&object.applied_at()).short(),
            live: Digest::of(live).short(),
        }
    }
}

impl Comparison<'_> {
    /// Records the fields that are known to differ. Where a token is lost, a key that only the live object has may be
    /// the substituted value, and is not named.
    pub(in crate::plan) fn differs(&mut self, held: &Value, wanted: &Value, loses_token: bool) {
        let mut fields = diff_by_name(held, wanted);
        fields.retain(|field| match (field.get(held), field.get(wanted)) {
            (Some(held), Some(wanted)) => !is_ciphertext(held) && !yaml::same(held, wanted),
            (Some(_), None) => !field.overlaps(&FieldPath::of_keys(&["sops"])),
            (None, _) => !loses_token,
        });
        self.add_fields(fields, &[held, wanted]);
    }

    /// Records what an edit changes, for its commit message. Nothing is said of an object with a secret.
    pub(in crate::plan) fn changes(&mut self, held: &Value, wanted: &Value) {
        let changes = match self.is_secret {
            true => FieldChanges::default(),
            false => FieldChanges::between(held, wanted),
        };
        self.differences
            .changes
            .insert(self.object.id().clone(), changes);
    }

    /// Records fields, without the secrets of these states of the object.
    pub(in crate::plan) fn add_fields(&mut self, fields: Vec<FieldPath>, states: &[&Value]) {
        let names = self.names(fields, states);
        let known = self
            .differences
            .fields
            .entry(self.object.id().clone())
            .or_default();
        for name in names {
            if known.len() == MAX_FIELDS {
                break;
            }
            if !name.is_empty() && !known.contains(&name) {
                known.push(name);
            }
        }
    }

    /// Records a field that differs and is not written.
    pub(in crate::plan) fn omit(&mut self, field: FieldPath, mut refusal: Refusal) {
        let live = Value::Object(self.object.value());
        if let Some(at) = &mut refusal.at {
            let name = self.names(vec![field.clone()], &[&live]).next();
            at.field = name.map(|it| it.trim_start_matches('.').to_owned());
        }
        let refusal = refusal.of_fields([&field]);
        self.add_fields(vec![field], &[&live]);
        self.differences.of_fields.push(refusal.clone());
        self.differences
            .omitted
            .entry(self.object.id().clone())
            .or_insert(refusal);
    }

    /// Records the live values that count as unchanged only because `masked` has Git's placeholders for them.
    pub(in crate::plan) fn masks(
        &mut self,
        literal: &Value,
        masked: &Value,
        refusal: impl Fn() -> Refusal,
    ) {
        let values = masked_values(literal, masked);
        if values.is_empty() {
            return;
        }
        if self.has_sharing {
            for field in self.masked_edits(literal, masked) {
                self.omit(field, refusal());
            }
            return;
        }
        let fields = values.iter().map(|it| it.field.clone()).collect();
        let mut by_field: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
        for (name, one) in self.names(fields, &[literal]).zip(values) {
            let pair = (one.placeholder.to_string(), one.value.to_string());
            by_field.entry(name).or_default().push(pair);
        }
        let opaque = self.differences.opaque.entry(self.object.id().clone());
        let opaque = opaque.or_insert_with(|| OpaqueValues {
            refusal: refusal(),
            digests: BTreeMap::new(),
        });
        for (name, mut pairs) in by_field {
            pairs.sort();
            let (git, live): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
            opaque
                .digests
                .insert(name, OpaqueDigests::of(self.object, &git, &live));
        }
    }

    /// Returns the changed fields that are masked. A changed list proves nothing about one of its items.
    fn masked_edits(&self, literal: &Value, masked: &Value) -> Vec<FieldPath> {
        let [literal, masked] = [literal, masked].map(|it| as_stored(it, self.object.served()));
        let is_masked = |field: &&FieldPath| {
            let live = field.get(&literal);
            let is_undone = live.is_some() && self.object.old_value(field) == live;
            let mut both = live.zip(field.get(&masked)).into_iter();
            !is_undone && both.any(|(live, masked)| masked.is_string() && live != masked)
        };
        let changed = self.object.changed_fields().unwrap_or_default().iter();
        changed.filter(is_masked).cloned().collect()
    }

    fn names(
        &self,
        mut fields: Vec<FieldPath>,
        states: &[&Value],
    ) -> impl Iterator<Item = String> + use<> {
        for state in states.iter().filter(|_| self.object.is_sensitive()) {
            cut_secrets(&mut fields, self.object.served(), state);
        }
        let is_secret = self.is_secret;
        fields.into_iter().map(move |field| match is_secret {
            true => field.without_items().to_string(),
            false => field.to_string(),
        })
    }
}
