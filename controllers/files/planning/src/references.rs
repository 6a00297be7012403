//! The ConfigMaps, Secrets and ServiceAccounts that an object names, and the warning if Git lacks one.

use std::collections::BTreeSet;

use manifests::plan::RenderedFolder;
use manifests::{Outcome, Policy};
use model::{Namespace, ObjectName, ReadError, ResourceId, ServedType, TypeId};
use serde_json::Value;

use crate::Planner;
use crate::autoscalers::written;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    ConfigMap,
    Secret,
    ServiceAccount,
}

/// An object in the namespace of the one that names it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reference {
    pub(crate) kind: Kind,
    pub(crate) name: ObjectName,
    is_optional: bool,
}

impl Kind {
    pub(crate) fn served(self) -> ServedType {
        let (resource, kind) = match self {
            Self::ConfigMap => ("configmaps", "ConfigMap"),
            Self::Secret => ("secrets", "Secret"),
            Self::ServiceAccount => ("serviceaccounts", "ServiceAccount"),
        };
        ServedType {
            type_id: TypeId::new("", resource),
            version: "v1".to_owned(),
            kind: kind.to_owned(),
            namespaced: true,
            sensitive: self == Self::Secret,
        }
    }
}

/// Returns the references of a value, by the keys that Pods and most custom resources use.
pub(crate) fn of(value: &Value) -> BTreeSet<Reference> {
    let (mut open, mut found) = (vec![("", value)], BTreeSet::new());
    while let Some((key, value)) = open.pop() {
        match value {
            Value::Array(items) => open.extend(items.iter().map(|item| (key, item))),
            Value::Object(map) => open.extend(map.iter().map(|(key, below)| (&**key, below))),
            _ => continue,
        }

        let named = match key {
            "configMap" | "configMapKeyRef" | "configMapRef" => Some((Kind::ConfigMap, "name")),
            "secret" | "secretKeyRef" | "secretRef" | "imagePullSecrets" => {
                Some((Kind::Secret, "name"))
            }
            _ => None,
        };
        let anywhere = [
            (Kind::Secret, "secretName"),
            (Kind::ServiceAccount, "serviceAccountName"),
        ];
        found.extend(named.into_iter().chain(anywhere).filter_map(|(kind, key)| {
            Some(Reference {
                kind,
                name: ObjectName::new(value[key].as_str()?).ok()?,
                is_optional: value["optional"] == true,
            })
        }));
    }
    found
}

/// Warns of each written workload that now needs an object which Git does not have.
pub(crate) fn warn_of_missing(
    planner: &mut Planner<'_>,
    policy: &Policy,
    outcome: &mut Outcome,
) -> Result<(), ReadError> {
    let workloads = written(outcome).filter(|_| policy.is_owned());
    let workloads = Vec::from_iter(workloads.filter_map(|edit| {
        let needed = needed_by_pods(&edit.value().into());
        (!needed.is_empty()).then_some((edit, edit.id().namespace.as_ref()?, needed))
    }));
    if workloads.is_empty() {
        return Ok(());
    }
    let Some(mut folder) = RenderedFolder::read(planner.folder, planner.tree, policy)? else {
        return Ok(());
    };

    let created = BTreeSet::from_iter(written(outcome).map(|edit| edit.id()));
    let mut warnings = Vec::new();
    for (edit, namespace, needed) in workloads {
        // Chart output has no document.
        let before = match folder.value(edit.id())? {
            Some(document) => document,
            None if edit.is_whole() => Value::Null,
            None => edit.before().value().into(),
        };
        let mut after = before.clone();
        edit.copy_changes(&mut after, &edit.value().into());
        let added = &(&needed & &needed_by_pods(&after)) - &needed_by_pods(&before);

        for reference in added {
            let id = reference.id(namespace);
            if folder.contains(&id) || created.contains(&id) {
                continue;
            }
            let (served, name) = (reference.kind.served(), Some(id.name.as_str()));
            let cluster = planner.cluster.as_mut();
            let live =
                cluster.and_then(|cluster| cluster.list(&served, Some(namespace), name).ok());

            // The list leaves out what a controller owns, such as the Secret of an ExternalSecret.
            let is_made_by_others =
                live.is_some_and(|live| live.iter().all(|object| object.applier().is_some()));
            if !is_made_by_others {
                warnings.push(format!(
                    "{} now needs {id}, which Git does not have, so it would not start in a new cluster; add that to Git, unless something else creates it",
                    edit.id()
                ));
            }
        }
    }
    outcome.differences.missing_references = warnings;
    Ok(())
}

impl Reference {
    fn id(&self, namespace: &Namespace) -> ResourceId {
        ResourceId {
            type_id: self.kind.served().type_id,
            namespace: Some(namespace.clone()),
            name: self.name.clone(),
        }
    }
}

/// Returns the references without which the Pods of a workload do not start.
fn needed_by_pods(workload: &Value) -> BTreeSet<Reference> {
    let templates = ["/spec/template", "/spec/jobTemplate"];
    let all = templates
        .iter()
        .flat_map(|at| workload.pointer(at))
        .flat_map(of);
    let is_default =
        |it: &Reference| it.kind == Kind::ServiceAccount && it.name.as_str() == "default";
    all.filter(|it| !it.is_optional && !is_default(it))
        .collect()
}
