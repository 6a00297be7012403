//! Reads the credentials that an editor is likely to paste into an object: those of the Secrets that it refers to.

use std::collections::{BTreeMap, BTreeSet};

use manifests::text_check::{TextCheck, all_text, passwords};
use model::fields::{MIN_SECRET_LENGTH, diff_by_name};
use model::{Edit, Namespace, ObjectName, Secret};
use serde_json::Value;

use crate::Cluster;
use crate::references::{self, Kind};

/// The Secrets that one plan has read.
#[derive(Default)]
pub(crate) struct ReferencedSecrets {
    read: BTreeMap<(Namespace, ObjectName), BTreeMap<String, Secret<String>>>,
    /// The namespaces in which a read has failed. More reads would only delay the branch.
    unreadable: BTreeSet<Namespace>,
}

impl ReferencedSecrets {
    /// Adds the values of the Secrets that an object refers to in Git, or before or after its edit.
    pub(crate) fn add_to(
        &mut self,
        check: &mut TextCheck,
        cluster: &mut dyn Cluster,
        edit: &Edit,
        in_git: &Value,
    ) {
        let Some(namespace) = &edit.id().namespace else {
            return;
        };
        let states =
            [in_git, &edit.before().value().into(), &edit.value().into()].map(references::of);
        let named = states.into_iter().flatten();

        for name in named.filter(|it| it.kind == Kind::Secret).map(|it| it.name) {
            let key = (namespace.clone(), name);
            if !self.read.contains_key(&key) && !self.unreadable.contains(namespace) {
                match cluster.secret(namespace, key.1.as_str()) {
                    Ok(entries) => drop(self.read.insert(key.clone(), entries)),
                    Err(_) => drop(self.unreadable.insert(namespace.clone())),
                }
            }
            for (entry, text) in self.read.get(&key).into_iter().flatten() {
                if !passwords::is_public_entry(entry, text.expose()) {
                    check.add_credential(text.expose());
                }
            }
        }
        self.add_inlined(check, namespace, edit, in_git);
    }

    /// Adds the new literals of an edit that drops a reference to a Secret which cannot be read. One of them is most
    /// likely its value.
    fn add_inlined(
        &self,
        check: &mut TextCheck,
        namespace: &Namespace,
        edit: &Edit,
        in_git: &Value,
    ) {
        let [before, after]: [Value; 2] = [edit.before().value().into(), edit.value().into()];
        let [known, old, new] = [in_git, &before, &after].map(settings);
        let is_unread = |reference: references::Reference| {
            let entries = self.read.get(&(namespace.clone(), reference.name));
            reference.kind == Kind::Secret && entries.is_none_or(BTreeMap::is_empty)
        };
        let dropped = known
            .iter()
            .chain(&old)
            .filter(|setting| !new.contains(setting));
        if !dropped.flat_map(|it| references::of(it)).any(is_unread) {
            return;
        }

        for variable in new.iter().filter(|setting| !known.contains(setting)) {
            if let (Some(name), Some(literal)) =
                (variable["name"].as_str(), variable["value"].as_str())
                && !passwords::is_public_entry(name, literal)
            {
                check.add_credential(literal);
            }
        }
    }
}

/// Returns the items of every `env` and `envFrom`.
fn settings(value: &Value) -> Vec<&Value> {
    match value {
        Value::Array(items) => items.iter().flat_map(settings).collect(),
        Value::Object(fields) => {
            let lists = ["env", "envFrom"].map(|key| value[key].as_array());
            let own = lists.into_iter().flatten().flatten();
            own.chain(fields.values().flat_map(settings)).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns whether a change has a text that could hold a secret. Others, such as a new image, cause no request.
pub(crate) fn adds_text(edit: &Edit, before: &Value, after: &Value) -> bool {
    let is_long = |value: &Value| {
        let text = all_text(value);
        text.split('\0').any(|part| part.len() >= MIN_SECRET_LENGTH)
    };
    let changed = match edit.changed_fields() {
        Some(fields) if !edit.is_whole() => fields.to_vec(),
        _ => diff_by_name(before, after),
    };
    changed
        .iter()
        .filter(|field| field.key() != Some("image"))
        .any(|field| field.get(after).is_some_and(is_long))
}
