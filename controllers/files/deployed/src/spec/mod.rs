//! The objects of Flux and Argo CD, as types.
//!
//! Each type gives every key of its schema a [`Class`], and a test compares them with the pinned CRDs. A value that is
//! missing or has the wrong type reads as empty, because documents may be patches, templates or encrypted.

use std::collections::BTreeMap;

use model::{ApplierOwner, Namespace, ObjectName, ResourceId, TypeId};
use serde_json::Value;

/// Declares structs with the keys that they read, those without effect, and those with an unknown effect.
macro_rules! fields {
    ($(
        $(#[$doc:meta])*
        $name:ident {
            $($key:literal => $field:ident: $type:ty,)*
            $(no_effect: [$($inert:literal),* $(,)?],)?
            $(unknown: [$($unknown:literal),* $(,)?],)?
        }
    )*) => {$(
        $(#[$doc])*
        #[derive(Clone, Default, PartialEq)]
        pub struct $name {
            $(pub $field: $type,)*
        }

        impl $crate::spec::Read for $name {
            fn read(value: &Value) -> Self {
                Self { $($field: <$type as $crate::spec::Read>::read(&value[$key]),)* }
            }

            fn class(path: &[&str]) -> Option<$crate::spec::Class> {
                match path {
                    [] => Some($crate::spec::Class::Modelled),
                    $([$key, rest @ ..] => <$type as $crate::spec::Read>::class(rest),)*
                    $([$($inert)|*, ..] => Some($crate::spec::Class::NoEffect),)?
                    $([$($unknown)|*, ..] => Some($crate::spec::Class::UnknownOutput),)?
                    _ => None,
                }
            }
        }
    )*};
}

pub mod argocd;
pub mod flux;
pub mod flux_helm;

/// What a field of a spec means for the objects that are deployed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Modelled,
    NoEffect,
    UnknownOutput,
}

/// A part of an object. None is `Debug`, because values and URLs may hold passwords.
pub trait Read: Sized {
    fn read(value: &Value) -> Self;

    /// Returns the class of the field at these keys; `None` if the type does not know it.
    fn class(_path: &[&str]) -> Option<Class> {
        Some(Class::Modelled)
    }
}

/// An object with a spec of type `S` and a status of type `T`.
#[derive(Clone, Default, PartialEq)]
pub struct Object<S, T = ()> {
    pub kind: String,
    pub metadata: Metadata,
    /// The applier of the object itself.
    pub applied_by: Option<ApplierOwner>,
    pub spec: S,
    /// A field of the spec that is set, and whose effect is not known.
    pub unmodelled: Option<String>,
    pub status: T,
}

pub type Pairs = BTreeMap<String, String>;

fields! {
    Metadata {
        "name" => name: String,
        "namespace" => namespace: String,
        "annotations" => annotations: Annotations,
        "generation" => generation: Value,
        "ownerReferences" => owners: Vec<()>,
    }

    /// The first lets a Stage of Kargo, as `PROJECT:STAGE`, update an Application. The second says whether that Stage
    /// writes all of its files, where its spec suggests the opposite.
    Annotations {
        "kargo.akuity.io/authorized-stage" => kargo_stage: Option<String>,
        "configbutler.ai/kargo-output" => is_kargo_output: String,
    }

    /// Names another object. An empty namespace is that of the referrer.
    ObjectRef {
        "kind" => kind: String,
        "namespace" => namespace: String,
        "name" => name: String,
        no_effect: ["apiVersion"],
    }
}

impl ObjectRef {
    pub fn namespace_from<'a>(&'a self, referrer: &'a str) -> &'a str {
        first(&[&self.namespace]).unwrap_or(referrer)
    }
}

impl<S: Read, T: Read> Object<S, T> {
    pub fn read(object: &Value) -> Self {
        let (kind, metadata) = (
            String::read(&object["kind"]),
            Metadata::read(&object["metadata"]),
        );
        let unmodelled = unmodelled::<S>(&object["spec"], &[]);
        Self {
            applied_by: applier_of(object, &metadata),
            spec: S::read(&object["spec"]),
            unmodelled: unmodelled.map(|path| format!("spec.{}", path.join("."))),
            status: T::read(&object["status"]),
            kind,
            metadata,
        }
    }
}

/// Returns the API group and the kind of an object.
pub fn type_of(object: &Value) -> (&str, &str) {
    let [api_version, kind] =
        ["apiVersion", "kind"].map(|key| object[key].as_str().unwrap_or_default());
    let (group, _) = api_version.split_once('/').unwrap_or_default();
    (group, kind)
}

/// Returns the first text that is not empty.
pub fn first<'a>(texts: &[&'a str]) -> Option<&'a str> {
    texts.iter().copied().find(|text| !text.is_empty())
}

fn applier_of(object: &Value, metadata: &Metadata) -> Option<ApplierOwner> {
    let (group, kind) = type_of(object);
    let id = ResourceId {
        // A tracking annotation names the kind instead of the resource.
        type_id: TypeId::new(group, ""),
        namespace: Namespace::new(&metadata.namespace).ok(),
        name: ObjectName::new(&metadata.name).ok()?,
    };
    ApplierOwner::of(object["metadata"].as_object()?, &id, kind)
}

fn unmodelled<'v, S: Read>(value: &'v Value, path: &[&'v str]) -> Option<Vec<&'v str>> {
    match (S::class(path), value) {
        (None | Some(Class::UnknownOutput), _) => is_set(value).then(|| path.to_vec()),
        (Some(Class::Modelled), Value::Array(items)) => {
            items.iter().find_map(|item| unmodelled::<S>(item, path))
        }
        (Some(Class::Modelled), Value::Object(map)) => map
            .iter()
            .find_map(|(key, below)| unmodelled::<S>(below, &[path, &[key]].concat())),
        _ => None,
    }
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(map) => map.values().any(is_set),
        Value::Bool(true) | Value::Number(_) => true,
    }
}

impl Read for () {
    fn read(_: &Value) -> Self {}
}

impl Read for Value {
    fn read(value: &Value) -> Self {
        value.clone()
    }
}

impl Read for bool {
    fn read(value: &Value) -> Self {
        *value == true
    }
}

impl Read for String {
    fn read(value: &Value) -> Self {
        value.as_str().unwrap_or_default().to_owned()
    }
}

impl Read for Pairs {
    fn read(value: &Value) -> Self {
        let pairs = value.as_object().into_iter().flatten();
        pairs
            .map(|(key, text)| (key.clone(), String::read(text)))
            .collect()
    }
}

impl<T: Read> Read for Option<T> {
    fn read(value: &Value) -> Self {
        (!value.is_null()).then(|| T::read(value))
    }

    fn class(path: &[&str]) -> Option<Class> {
        T::class(path)
    }
}

impl<T: Read> Read for Vec<T> {
    fn read(value: &Value) -> Self {
        value
            .as_array()
            .into_iter()
            .flatten()
            .map(T::read)
            .collect()
    }

    fn class(path: &[&str]) -> Option<Class> {
        T::class(path)
    }
}
