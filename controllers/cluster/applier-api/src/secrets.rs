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

/// Returns the values of the applier that a mark names; none if it is missing or may not be read.
///
/// # Errors
/// Returns why a request failed for another reason.
pub async fn of_marked(api: &Api, owner: &ApplierOwner) -> Result<SubstitutedSecrets, String> {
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
    let entries = applier["status"]["inventory"]["entries"].as_array();
    let namespace = |entry: &Value| Some(entry["id"].as_str()?.split_once('_')?.0.to_owned());
    let mut secrets = SubstitutedSecrets {
        namespaces: entries.map(|all| all.iter().filter_map(namespace).collect()),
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
