//! Lists that are separated by commas.

use std::collections::BTreeSet;

use manifests::folder::built_in_types;
use model::{KubeProviderKey, Namespace, ObjectName, Sensitivity, TypeId};

use super::Disallowed;

/// The `KubeProvider` objects that may use the operator's own identity.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KubeProviderList(pub BTreeSet<KubeProviderKey>);

/// Reads exact `namespace/name` entries; there are no wildcards.
///
/// # Errors
/// Returns every entry that has another form.
pub fn kube_provider_list(text: &str) -> Result<KubeProviderList, Disallowed> {
    let mut keys = BTreeSet::new();
    let mut bad = Vec::new();
    for entry in entries(text) {
        match kube_provider(entry) {
            Some(key) => {
                keys.insert(key);
            }
            None => bad.push(entry),
        }
    }
    if bad.is_empty() {
        Ok(KubeProviderList(keys))
    } else {
        Err(Disallowed::but(format!(
            "exact NAMESPACE/NAME entries separated by commas, without wildcards; invalid: {}",
            bad.join(", ")
        )))
    }
}

/// The URL prefixes from which charts may be downloaded.
#[derive(Debug, Clone)]
pub struct ChartSourceList(pub Vec<supervisor::ChartPrefix>);

/// Reads URL prefixes.
///
/// # Errors
/// Returns what is wrong with the first invalid one.
pub fn chart_source_list(text: &str) -> Result<ChartSourceList, Disallowed> {
    let prefixes: Result<_, String> = entries(text).map(str::parse).collect();
    prefixes.map(ChartSourceList).map_err(|problem| {
        Disallowed::but(format!("URL prefixes separated by commas, each {problem}"))
    })
}

/// Reads `resource` (core group) and `group/resource` entries.
///
/// # Errors
/// Returns every entry that has another form, or names a kind of Kubernetes where its resource is meant: taken as it
/// is, it would protect nothing.
pub fn sensitive_types(text: &str) -> Result<Sensitivity, Disallowed> {
    let disallowed = |bad: Vec<String>| {
        Disallowed::but(format!(
            "RESOURCE or GROUP/RESOURCE entries separated by commas; invalid: {}",
            bad.join(", ")
        ))
    };
    let sensitivity = Sensitivity::parse(entries(text)).map_err(disallowed)?;
    let built_in = built_in_types(&Sensitivity::default());
    let misnamed = sensitivity.misnamed(&built_in).into_iter();
    let misnamed: Vec<String> = misnamed
        .map(|(written, meant)| {
            let [written, meant] = [written, meant].map(|type_id| as_entry(&type_id));
            format!("{written} (the resource is called {meant})")
        })
        .collect();
    if misnamed.is_empty() {
        Ok(sensitivity)
    } else {
        Err(disallowed(misnamed))
    }
}

/// Spells a type as an entry of the list.
fn as_entry(type_id: &TypeId) -> String {
    if type_id.group.is_empty() {
        type_id.resource.to_string()
    } else {
        format!("{}/{}", type_id.group, type_id.resource)
    }
}

/// Splits at commas. Empty entries are dropped, because templates leave trailing commas behind.
fn entries(text: &str) -> impl Iterator<Item = &str> {
    text.split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty())
}

fn kube_provider(entry: &str) -> Option<KubeProviderKey> {
    let (namespace, name) = entry.split_once('/')?;
    if name.contains('*') {
        return None;
    }
    Some(KubeProviderKey::new(
        Namespace::new(namespace).ok()?,
        ObjectName::new(name).ok()?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn providers_are_listed_by_their_exact_names() {
        let list = kube_provider_list("gitops-reverser/local, team-a/own,").unwrap();
        let names: Vec<_> = list.0.iter().map(ToString::to_string).collect();
        assert_eq!(names, ["gitops-reverser/local", "team-a/own"]);
        assert!(kube_provider_list("").unwrap().0.is_empty());
        let refused = kube_provider_list("a/b,*/local,team-a/*,local").unwrap_err();
        assert!(
            refused
                .allowed
                .ends_with("invalid: */local, team-a/*, local"),
            "{refused}"
        );
    }

    #[test]
    fn sensitive_types_are_listed_with_their_group() {
        let sensitivity = sensitive_types("core.cozystack.io/tenantsecrets,tokens").unwrap();
        assert!(sensitivity.is_sensitive(&TypeId::new("core.cozystack.io", "tenantsecrets")));
        assert!(sensitivity.is_sensitive(&TypeId::new("", "tokens")));
        let refused = sensitive_types("a/b/c,ok,/x").unwrap_err();
        assert!(refused.allowed.ends_with("invalid: a/b/c, /x"), "{refused}");
        let refused = sensitive_types("ConfigMap,apps/deployment").unwrap_err();
        assert!(
            refused.allowed.ends_with(
                "invalid: configmap (the resource is called configmaps), apps/deployment (the resource is called apps/deployments)"
            ),
            "{refused}"
        );
    }
}
