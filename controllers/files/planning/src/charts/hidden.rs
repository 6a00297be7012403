//! The one rule for hidden values: render with the values that were deployed. Those that Git does not give are a
//! read-only top layer, and their text is never written. If the deployed values are unknown, no text is written.

use helm::{DeployedValues, Failure};
use manifests::text_check::{TextCheck, all_text, scalars};
use model::{Edit, FieldPath, FileTree};
use serde_json::Value;

use super::select::Group;
use super::versions::Versions;
use crate::parents::Parents;

/// The length of a PIN.
const SHORTEST_RENAMED: usize = 4;

impl Group {
    /// Gives the release its hidden layer.
    pub(super) fn hide_values(
        &mut self,
        versions: Versions<'_>,
        tree: FileTree<'_>,
        parents: &mut Parents<'_>,
    ) {
        self.hide_deployed(versions, tree, parents);
        self.release.hide_parameters(&self.installed.parameters);
    }

    fn hide_deployed(
        &mut self,
        versions: Versions<'_>,
        tree: FileTree<'_>,
        parents: &mut Parents<'_>,
    ) {
        let Some(deployed) = self.installed.values.current() else {
            return;
        };
        let mut in_git = vec![self.release.values_in_git()];
        self.release.hide(deployed, &in_git);
        if self.release.hidden.is_null() || self.release.is_deployed_as_given(deployed, tree) {
            return;
        }

        // What a person removed before the deployed version may have moved into a Secret. Our own removals have not.
        let has_other_source = self.release.owner.is_none() || self.release.may_lack_values(None);
        if !has_other_source && versions.have_had(self, parents, deployed) {
            self.release.hidden = Value::Null;
            return;
        }
        let mut newer = &self.release;
        for version in versions.of(self, Some(parents)) {
            if newer.is_within(deployed) && !version.is_replaced_by_us {
                break;
            }
            newer = &version.release;
            in_git.push(newer.values_in_git());
        }
        self.release.hide(deployed, &in_git);
    }

    /// Adds the texts of every revision's values that the release's files have never had.
    pub(super) fn add_hidden_texts(
        &self,
        check: &mut TextCheck,
        versions: Versions<'_>,
        parents: &mut Parents<'_>,
    ) {
        self.deployed_texts()
            .for_each(|text| check.add_hidden(&text));
        check.allow_hidden_in(&self.release.text_in_git());
        check.allow_hidden_in(&format!("{}/{}", self.name.namespace, self.name.name));

        // A merge can give a text that is not live.
        let may_repeat = |edit: &Edit| {
            let live = Value::from(edit.value());
            // Each version of a generated Application costs renders of its parent.
            let changed = edit
                .changed_fields()
                .filter(|_| self.release.is_generated());
            let text = changed.map_or_else(
                || all_text(&live),
                |fields| {
                    fields
                        .iter()
                        .filter_map(|it| it.get(&live))
                        .map(all_text)
                        .collect()
                },
            );
            check.is_secret_in(&text)
                || (check.has_secrets() && edit.replaced_texts().next().is_some())
        };
        if self.versions.get().is_some() || self.objects.iter().any(|edit| may_repeat(edit)) {
            for version in versions.of(self, Some(parents)) {
                check.allow_hidden_in(&version.release.text_in_git());
            }
        }
    }

    fn deployed_texts(&self) -> impl Iterator<Item = String> {
        let revisions = match &self.installed.values {
            DeployedValues::Known { current, others } => {
                Vec::from_iter(others.iter().chain([current]))
            }
            DeployedValues::OfFiles | DeployedValues::Unknown(_) => Vec::new(),
        };
        revisions
            .into_iter()
            .chain([&self.release.hidden])
            .flat_map(|values| [scalars(values), random_keys(values)].concat())
    }

    /// Returns whether a new field that only a snapshot found may be a missing or hidden one renamed, also a short one.
    pub(super) fn may_be_renamed(&self, added: &Value, missing: &[&Value]) -> bool {
        let text = added.get("value").unwrap_or(added);
        // The chart may have encoded a hidden value.
        let mut lost = TextCheck::default();
        missing
            .iter()
            .flat_map(|old| scalars(old.get("value").unwrap_or(old)))
            .for_each(|old| lost.add_hidden(&old));
        let is_moved = missing
            .iter()
            .any(|old| old.get("value").unwrap_or(old) == text);
        if is_moved || (!self.release.hidden.is_null() && lost.is_secret_in(&all_text(text))) {
            return true;
        }

        let mut hidden = scalars(&self.release.hidden)
            .into_iter()
            .filter(|hidden| hidden.len() >= SHORTEST_RENAMED && hidden.parse::<bool>().is_err());
        hidden.any(|hidden| {
            *text == hidden || missing.iter().any(|old| all_text(old).contains(&hidden))
        })
    }

    /// Returns why the deployed values are not known.
    pub(super) fn unknown_values(&self) -> Option<Failure> {
        match &self.installed.values {
            DeployedValues::Known { .. } => None,
            DeployedValues::Unknown(failure) => Some(failure.clone()),
            DeployedValues::OfFiles => self.release.unread_source(),
        }
    }
}

/// Returns whether an edit has replaced a field with a number or a boolean.
pub(super) fn has_no_text(edit: &Edit, field: &FieldPath) -> bool {
    !edit.adds(field)
        && matches!(
            field.get(&edit.value_with_withheld()),
            Some(Value::Number(_) | Value::Bool(_))
        )
}

/// Returns the keys that look like tokens rather than names.
fn random_keys(values: &Value) -> Vec<String> {
    let is_random =
        |key: &str| key.contains(char::is_lowercase) && key.matches(char::is_numeric).count() > 1;
    let entries = values.as_object().into_iter().flatten();
    entries
        .flat_map(|(key, below)| {
            random_keys(below)
                .into_iter()
                .chain(is_random(key).then(|| key.clone()))
        })
        .collect()
}
