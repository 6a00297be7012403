//! Decodes stored objects one by one, so that an unreadable object fails no list and no watch.
//!
//! The API server can hold what our types cannot: an object of another release, or a number that is too large.

use std::borrow::Cow;

use kube::Resource;
use kube::core::ObjectMeta;
use serde::de::{DeserializeOwned, Error, IgnoredAny};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value, json};

/// Carries the error through caches of the plain type. No API server stores a key with a space.
const ERROR_ANNOTATION: &str = "decode error";

/// An object that always decodes, without its `managedFields`.
///
/// If it has an [`error`], it lacks the fields of `spec` and `status` that did not decode whole. It then still shows
/// what the object refers to and owns, but nothing may be run with it.
#[derive(Debug, Clone)]
pub struct Lenient<K>(pub K);

/// Returns the first field of a [`Lenient`] object that did not decode, and why.
pub fn error(metadata: &ObjectMeta) -> Option<&str> {
    let annotations = metadata.annotations.as_ref()?;
    annotations.get(ERROR_ANNOTATION).map(String::as_str)
}

/// Returns whether all of a [`Lenient`] object was decoded.
pub fn is_readable(object: &impl Resource) -> bool {
    error(object.meta()).is_none()
}

#[derive(Deserialize)]
struct Stored {
    metadata: Metadata,
    #[serde(default)]
    spec: Value,
    #[serde(default)]
    status: Value,
}

#[derive(Deserialize)]
struct Metadata {
    /// Skipped, because a client can nest them deeper than the parser follows.
    #[serde(default, rename = "managedFields")]
    _managed_fields: IgnoredAny,
    #[serde(flatten)]
    fields: Map<String, Value>,
}

impl<'de, K: Resource<DynamicType = ()> + DeserializeOwned> Deserialize<'de> for Lenient<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = Stored::deserialize(deserializer)?;
        let stored = Value::from_iter([
            ("metadata", Value::Object(stored.metadata.fields)),
            ("spec", stored.spec),
            ("status", stored.status),
        ]);
        let decode = |object: &Value| serde_path_to_error::deserialize::<_, K>(object);
        let message = match decode(&stored) {
            Ok(object) => return Ok(Self(object)),
            Err(error) => describe(&error),
        };

        let part = readable_part(&K::kind(&()), &stored, &|part| decode(part).is_ok());
        let mut object = decode(&part).map_err(D::Error::custom)?;
        let annotations = object.meta_mut().annotations.get_or_insert_default();
        annotations.insert(ERROR_ANNOTATION.to_owned(), message);
        Ok(Self(object))
    }
}

/// Takes each field whole or not at all: a grant without its selector would admit more.
fn readable_part(kind: &str, stored: &Value, decodes: &dyn Fn(&Value) -> bool) -> Value {
    let mut part = json!({"metadata": {}, "spec": required_fields(kind)});
    for section in ["metadata", "spec", "status"] {
        for (name, value) in stored[section].as_object().into_iter().flatten() {
            let mut extended = part.clone();
            extended[section][name] = value.clone();
            if decodes(&extended) {
                part = extended;
            }
        }
    }
    part
}

/// Returns the smallest spec of a kind. Its names and paths are invalid, so it refers to nothing.
fn required_fields(kind: &str) -> Value {
    let nothing = json!({"name": "", "namespace": ""});
    match kind {
        "GitProvider" => json!({"url": ""}),
        "GitBranch" => json!({"gitProviderRef": nothing, "branch": ""}),
        "GitTarget" => json!({"gitBranchRef": nothing, "kubeProviderRef": nothing, "path": ".."}),
        "WatchRule" | "ClusterWatchRule" => json!({"gitTargetRef": nothing, "rules": []}),
        "GitReceiver" => json!({"secretRef": nothing, "type": "generic-hmac"}),
        "CommitRequest" => json!({"gitTargetRef": nothing}),
        "FluxClaim" => json!({"kubeProviderRef": nothing, "kustomizationRef": nothing}),
        "ArgoCDClaim" => json!({"kubeProviderRef": nothing, "applicationRef": nothing}),
        _ => json!({}),
    }
}

/// Leaves out the value that serde quotes, because the message reaches Events and the log.
fn describe(error: &serde_path_to_error::Error<serde_json::Error>) -> String {
    let (path, cause) = (error.path(), error.inner().to_string());
    if let Some(field) = cause.strip_prefix("missing field ") {
        return format!("{path}.{} is missing", field.trim_matches('`'));
    }
    let is_from_serde = ["invalid type", "invalid value", "unknown variant"]
        .iter()
        .any(|prefix| cause.starts_with(prefix));
    match cause.rsplit_once(", expected ").filter(|_| is_from_serde) {
        Some((_, "i32")) => format!("{path} must be an integer of at most {}", i32::MAX),
        Some((_, "u32")) => format!("{path} must be an integer from 0 to {}", u32::MAX),
        Some((_, expected)) if expected.starts_with("struct ") => {
            format!("{path} must be an object")
        }
        Some((_, expected)) => format!("{path} must be {expected}"),
        None => format!("{path} is invalid"),
    }
}

impl<K: Resource> Resource for Lenient<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(type_: &Self::DynamicType) -> Cow<'_, str> {
        K::kind(type_)
    }

    fn group(type_: &Self::DynamicType) -> Cow<'_, str> {
        K::group(type_)
    }

    fn version(type_: &Self::DynamicType) -> Cow<'_, str> {
        K::version(type_)
    }

    fn plural(type_: &Self::DynamicType) -> Cow<'_, str> {
        K::plural(type_)
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.meta_mut()
    }
}
