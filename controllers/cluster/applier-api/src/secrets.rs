//! Reads what a Kustomization substitutes from Secrets.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use model::applier::SubstitutedSecrets;
use model::{ApplierOwner, Secret};
use serde_json::{Map, Value};

use crate::client::{Api, ApiError, Reference, SECRET};
use crate::inputs::variable_sources;
use crate::locate::candidates;
use crate::once::readable;

/// Returns the values of the applier that a mark names; none if it is missing or may not be read. A HelmRelease has
/// those of its Kustomization.
///
/// # Errors
/// Returns why a request failed for another reason.
pub async fn of_marked(api: &Api, owner: &ApplierOwner) -> Result<SubstitutedSecrets, String> {
    let ApplierOwner::HelmRelease { namespace, name } = owner else {
        return of_kustomization(api, owner).await;
    };
    let reference = Reference {
        resource: crate::client::HELM_RELEASE,
        namespace: namespace.clone(),
        name: name.clone(),
    };
    let object = readable(api.get(&reference).await)?.unwrap_or_default();
    let release = deployed::spec::flux_helm::HelmRelease::read(&object);
    let Some(parent @ ApplierOwner::Flux { .. }) = &release.applied_by else {
        return Ok(SubstitutedSecrets::default());
    };

    // Anybody can mark a HelmRelease of their own.
    let mut secrets = of_kustomization(api, parent).await?;
    if let Some(namespaces) = secrets
        .namespaces
        .as_mut()
        .filter(|all| all.contains(namespace))
    {
        namespaces.extend(inventory_namespaces(&object).into_iter().flatten());
        namespaces.extend([release.spec.target_namespace, String::new()]);
    }
    Ok(secrets)
}

fn inventory_namespaces(applier: &Value) -> Option<std::collections::BTreeSet<String>> {
    let namespace = |entry: &Value| Some(entry["id"].as_str()?.split_once('_')?.0.to_owned());
    Some(
        applier["status"]["inventory"]["entries"]
            .as_array()?
            .iter()
            .filter_map(namespace)
            .collect(),
    )
}

async fn of_kustomization(api: &Api, owner: &ApplierOwner) -> Result<SubstitutedSecrets, String> {
    let object = match readable(candidates(api, owner).await)?
        .unwrap_or_default()
        .first()
    {
        Some(applier) => readable(api.get(&Reference::of_applier(applier)).await)?,
        None => None,
    };
    of_applier(api, &object.unwrap_or_default()).await
}

pub(crate) async fn of_applier(api: &Api, applier: &Value) -> Result<SubstitutedSecrets, String> {
    let mut secrets = SubstitutedSecrets {
        namespaces: inventory_namespaces(applier),
        ..SubstitutedSecrets::default()
    };
    for (source, is_optional) in variable_sources(applier) {
        if source.resource == SECRET {
            match api.get(&source).await {
                Err(ApiError::Forbidden(name, _)) => secrets.unreadable.push(name),
                // Objects keep its values, because Flux applies nothing without it.
                Err(ApiError::NotFound(name)) if !is_optional => {
                    secrets.unreadable.push(name);
                }
                read => secrets
                    .values
                    .extend(values(&readable(read)?.unwrap_or_default())),
            }
        }
    }
    Ok(secrets)
}

fn values(secret: &Value) -> impl Iterator<Item = Secret<String>> {
    let decode =
        |value: &Value| String::from_utf8(BASE64_STANDARD.decode(value.as_str()?).ok()?).ok();
    let data = secret["data"].as_object().into_iter().flat_map(Map::values);
    // Flux removes the line breaks of a variable.
    let texts = data.filter_map(decode).map(|it| it.replace('\n', ""));
    texts
        .flat_map(|it| as_yaml(&it).into_iter().chain([it]))
        .map(Secret::new)
}

/// Returns the strings of a value once it is read as YAML, which takes off quotes, spaces and comments.
fn as_yaml(text: &str) -> Vec<String> {
    let mut open = yaml::values(&format!("value: {text}\n")).unwrap_or_default();
    let mut strings = vec![text.trim().to_owned()];
    while let Some(value) = open.pop() {
        match value {
            Value::String(it) => strings.push(it),
            Value::Array(items) => open.extend(items),
            Value::Object(map) => open.extend(map.into_values()),
            _ => {}
        }
    }
    strings.retain(|it| it != text);
    strings
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_value_is_also_known_as_yaml_reads_it() {
        for text in [
            "\"hunter22\"",
            "hunter22 ",
            "hunter22 #old",
            "[{a: hunter22}]",
        ] {
            assert_eq!(super::as_yaml(text).last().unwrap(), "hunter22");
        }
    }
}
