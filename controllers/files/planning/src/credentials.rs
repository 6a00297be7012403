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

    /// Adds each literal that replaces a reference to an entry which cannot be read. It is most likely that entry.
    fn add_inlined(
        &self,
        check: &mut TextCheck,
        namespace: &Namespace,
        edit: &Edit,
        in_git: &Value,
    ) {
        let [before, after]: [Value; 2] = [edit.before().value().into(), edit.value().into()];
        let now = variables(&after);
        for old in [in_git, &before].into_iter().flat_map(variables) {
            let reference = &old["valueFrom"]["secretKeyRef"];
            let name = reference["name"].as_str().map(ObjectName::new);
            let (Some(Ok(name)), Some(key)) = (name, reference["key"].as_str()) else {
                continue;
            };
            let entries = self.read.get(&(namespace.clone(), name));
            if entries.is_some_and(|entries| entries.contains_key(key)) {
                continue;
            }

            let same = now.iter().filter(|new| new["name"] == old["name"]);
            for literal in same.filter_map(|new| new["value"].as_str()) {
                if !passwords::is_public_entry(key, literal) {
                    check.add_credential(literal);
                }
            }
        }
    }
}

/// Returns the items of every `env`.
fn variables(value: &Value) -> Vec<&Value> {
    match value {
        Value::Array(items) => items.iter().flat_map(variables).collect(),
        Value::Object(fields) => {
            let own = value["env"].as_array().into_iter().flatten();
            own.chain(fields.values().flat_map(variables)).collect()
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
