//! Live objects from a watch, and their sanitized form for Git.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};

use crate::applier_owner::ApplierOwner;
use crate::capture::{Creation, Kept};
use crate::fields::{FieldPath, Ownership, copy_fields};
use crate::name::Uid;
use crate::resource::{ResourceId, Sensitivity, ServedType};

/// Annotations in which appliers and controllers keep a copy of what they handled, the values of a Secret included.
pub const LAST_APPLIED_ANNOTATIONS: &[&str] = &[
    "kubectl.kubernetes.io/last-applied-configuration",
    "kapp.k14s.io/original",
    "kapp.k14s.io/original-diff",
    "objectset.rio.cattle.io/applied",
    "banzaicloud.com/last-applied",
    "kopf.zalando.org/last-handled-configuration",
    "openshift.io/token-secret.value",
];

/// An object as the API server sent it, including server-managed fields.
#[derive(Clone)]
pub struct LiveObject {
    /// The type it was read as.
    pub served: Arc<ServedType>,
    /// The whole object.
    pub value: Map<String, Value>,
}

/// A live object without status and server-managed fields. [`sanitize`](crate::sanitize::sanitize) is the only
/// constructor, so unsanitized data cannot be planned.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct DesiredObject {
    pub(crate) served: Arc<ServedType>,
    pub(crate) id: ResourceId,
    pub(crate) uid: Option<Uid>,
    pub(crate) resource_version: String,
    pub(crate) generation: i64,
    /// The desired content as JSON text, which takes a fifth of the memory of the parsed value.
    #[serde(rename = "value", with = "as_value")]
    pub(crate) content: Arc<[u8]>,
    pub(crate) withheld: Vec<WithheldField>,
    /// The withheld finalizers that a user set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) user_finalizers: Vec<String>,
    #[serde(default)]
    pub(crate) filled: Vec<FilledField>,
    /// The keys of the annotations that were taken out because they repeat a sensitive value.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) revealing_annotations: Vec<String>,
    pub(crate) applier: Option<ApplierOwner>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) applied_at: Option<Box<str>>,
    pub(crate) digest: ObjectDigest,
    pub(crate) content_digest: ObjectDigest,
    pub(crate) size: usize,
    /// Whether its applier does not apply the target's folder, if that is shared with an applier.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_of_other_applier: bool,
    /// Whether it has the label of a [pause](crate::pause), in a folder that people own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_paused: bool,
    #[serde(default, skip_serializing_if = "Kept::is_empty")]
    pub(crate) kept: Kept,
    /// Who created it and when, in a folder that people own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) creation: Option<Box<Creation>>,
    /// Its [`Ownership`] as JSON text, in such a folder.
    #[serde(skip)]
    pub(crate) ownership: Option<Arc<str>>,
}

/// The first half of the SHA-256 of an object's content, serialized as hex. A withheld digest is all zeros and
/// serializes as an empty string.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct ObjectDigest([u8; 16]);

/// A field that sanitizing took out although a document may hold it, because a person may set it too: an allocated
/// port, a bound volume, a finalizer. It is never added to an existing document; where the document holds it, it is
/// compared and edited.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct WithheldField {
    /// The path from the root of the object; list items are written as their index.
    pub path: Vec<String>,
    /// The live value.
    pub value: Value,
}

/// A field that the cluster filled in. It is written to new documents, but never added to an existing one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilledField {
    /// The keys from the root of the object.
    pub path: Vec<String>,
    /// The component that set it.
    pub by: Filler,
}

/// The component that set a [`FilledField`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Filler {
    /// The API server, from the cluster's configuration. The field is compared if the document contains it.
    ApiServer,
    /// A controller through the `scale` subresource. A document that holds the field keeps its value.
    Autoscaler {
        /// The field manager name.
        manager: String,
    },
    /// An applier claim, to hold its applier. A document that has the field keeps its value.
    Claim,
}

/// Why an object is not mirrored although a rule selects it. Its document, if there is one, is neither edited nor
/// swept, except where [`LeftOut::protects_document`] says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeftOut {
    /// The cluster or a tool generates the object for itself.
    ClusterGenerated {
        /// A description, such as `root CA of the cluster`.
        what: String,
        /// Whether a copy in Git is kept by a sweep.
        protects_document: bool,
    },
    /// A controller derives the object from another one.
    ControllerOwned {
        /// The owner as `Kind/name`.
        owner: String,
    },
    /// The target excludes the object.
    Excluded,
    /// The object is being deleted, so it is no longer desired.
    Terminating,
    /// The object has no usable name, namespace or kind.
    Malformed {
        /// A description of the problem.
        problem: String,
    },
}

impl LeftOut {
    /// Returns whether the object's document is kept as it is, also by a sweep.
    pub fn protects_document(&self) -> bool {
        match self {
            Self::ClusterGenerated {
                protects_document, ..
            } => *protects_document,
            Self::ControllerOwned { .. } | Self::Excluded | Self::Malformed { .. } => true,
            Self::Terminating => false,
        }
    }
}

impl DesiredObject {
    /// Returns the type that the object was read as.
    pub fn served(&self) -> &Arc<ServedType> {
        &self.served
    }

    /// Returns the version-free identity.
    pub fn id(&self) -> &ResourceId {
        &self.id
    }

    /// Returns `metadata.uid`.
    pub fn uid(&self) -> Option<&Uid> {
        self.uid.as_ref()
    }

    /// Returns the resourceVersion that was observed.
    pub fn resource_version(&self) -> &str {
        &self.resource_version
    }

    /// Returns `metadata.generation`, 0 where the type has none.
    pub fn generation(&self) -> i64 {
        self.generation
    }

    /// Returns the desired content. It is stored as JSON text and parsed on each call.
    pub fn value(&self) -> Map<String, Value> {
        serde_json::from_slice(&self.content).unwrap_or_default()
    }

    /// Returns the content of a new document: the value without its kept fields, with the finalizers that a user set.
    /// A suspended object stays so, because applying the document would otherwise start it.
    pub fn new_document(&self) -> Map<String, Value> {
        let mut value = self.value();
        if let Some(Value::Object(metadata)) = value.get_mut("metadata")
            && !self.user_finalizers.is_empty()
        {
            metadata.insert("finalizers".to_owned(), self.user_finalizers.clone().into());
        }
        let is_suspension = |it: &WithheldField| it.path == ["spec", "suspend"] && it.value == true;
        if let Some(Value::Object(spec)) = value.get_mut("spec")
            && self.withheld.iter().any(is_suspension)
        {
            spec.insert("suspend".to_owned(), true.into());
        }
        self.without_kept(value)
    }

    /// Returns the finalizers that a user set, as opposed to a controller.
    pub fn user_finalizers(&self) -> &[String] {
        &self.user_finalizers
    }

    /// Returns the value with the withheld fields in their places, for comparing states. An annotation that was taken
    /// out has an empty text, so that adding it is a change. Excluded fields are absent.
    pub fn value_with_withheld(&self) -> Value {
        let mut value = Value::Object(self.value());
        for key in self
            .revealing_annotations
            .iter()
            .filter(|key| !key.is_empty())
        {
            value["metadata"]["annotations"][key] = Value::from("");
        }
        for field in &self.withheld {
            let place = field.path.iter().try_fold(&mut value, |at, key| {
                if at.is_null() {
                    *at = Value::Object(Map::new());
                }
                match at {
                    Value::Array(items) => items.get_mut(key.parse::<usize>().ok()?),
                    Value::Object(map) => Some(map.entry(key.as_str()).or_insert(Value::Null)),
                    _ => None,
                }
            });
            if let Some(place) = place {
                place.clone_from(&field.value);
            }
        }
        self.kept.restore_excluded(&Value::Null, &mut value);
        value
    }

    /// Returns a copy without field managers, which an edit does not need.
    pub(crate) fn without_ownership(&self) -> Self {
        Self {
            ownership: None,
            ..self.clone()
        }
    }

    /// Returns a copy with other content.
    pub(crate) fn with_value(&self, value: &Value) -> Self {
        Self {
            content: value.as_object().map(text_of).unwrap_or_default(),
            ..self.clone()
        }
        .finish()
    }

    /// Attaches the object's field managers. An applier among them is the object's owner, if it has no mark.
    #[must_use]
    pub fn with_ownership(mut self, ownership: &Ownership) -> Self {
        let manager = ownership.applier_manager().map(str::to_owned);
        self.applier = self
            .applier
            .or(manager.map(|name| ApplierOwner::Manager { name }));
        self.ownership = serde_json::to_string(ownership).ok().map(Arc::from);
        self
    }

    /// Returns whether a comparison with Git would find the same in an earlier state, as after a write of the status.
    pub fn compares_like(&self, earlier: &Self) -> bool {
        (self.digest, self.content_digest, self.is_paused)
            == (earlier.digest, earlier.content_digest, earlier.is_paused)
            && self.applier == earlier.applier
            && self.ownership == earlier.ownership
    }

    /// Uses the memory of an earlier state that [compares alike](Self::compares_like), which others may still hold.
    pub fn share_memory_with(&mut self, earlier: &Self) {
        debug_assert!(self.compares_like(earlier));
        self.content = Arc::clone(&earlier.content);
        self.ownership.clone_from(&earlier.ownership);
    }

    /// Returns whether field managers are attached.
    pub fn has_ownership(&self) -> bool {
        self.ownership.is_some()
    }

    /// Returns the attached field managers, if any. They are kept as text and read at each call.
    pub fn ownership(&self) -> Ownership {
        let parsed = self.ownership.as_deref().map(serde_json::from_str);
        parsed.and_then(Result::ok).unwrap_or_default()
    }

    /// Returns the fields that are compared only where a document holds them.
    pub fn withheld(&self) -> &[WithheldField] {
        &self.withheld
    }

    /// Returns the fields that the cluster filled in.
    pub fn filled(&self) -> &[FilledField] {
        &self.filled
    }

    /// Returns the keys of the annotations that were taken out because they repeat a sensitive value. A key that
    /// repeats one itself is empty.
    pub fn revealing_annotations(&self) -> &[String] {
        &self.revealing_annotations
    }

    /// Returns the applier that the object says it belongs to.
    pub fn applier(&self) -> Option<&ApplierOwner> {
        self.applier.as_ref()
    }

    /// Returns `NAMESPACE/NAME` of the ResourceSet that labels it, unless it has the mark of an applier too.
    pub fn resource_set(&self) -> Option<String> {
        if !matches!(self.applier, None | Some(ApplierOwner::Manager { .. })) {
            return None;
        }
        crate::resource_set_of(self.value().get("metadata")?)
    }

    /// Returns when Flux, Argo CD or Helm last changed the object, according to its managed fields.
    pub fn applied_at(&self) -> Option<&str> {
        self.applied_at.as_deref()
    }

    /// Replaces the applier. The planner gives an object without one a new document.
    #[must_use]
    pub fn with_applier(mut self, applier: Option<ApplierOwner>) -> Self {
        self.applier = applier;
        self
    }

    /// Records that its applier does not apply the target's folder.
    #[must_use]
    pub fn of_other_applier(mut self) -> Self {
        self.is_of_other_applier = true;
        self
    }

    /// Returns its applier, if that is known not to apply the target's folder.
    pub fn other_applier(&self) -> Option<&ApplierOwner> {
        self.applier.as_ref().filter(|_| self.is_of_other_applier)
    }

    pub fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Returns the object as if it were not paused.
    #[must_use]
    pub fn resumed(mut self) -> Self {
        self.is_paused = false;
        self
    }

    /// Returns the object with these fields as another state has them.
    #[must_use]
    pub fn with_fields_of(&self, other: &Value, fields: &[FieldPath]) -> Self {
        let mut value = Value::Object(self.value());
        copy_fields(&mut value, other, fields);
        self.with_value(&value)
    }

    /// Returns the digest of the desired content, with withheld and filled fields and without kept ones. States with
    /// equal digests need no write.
    pub fn digest(&self) -> ObjectDigest {
        self.digest
    }

    /// Returns the digest of the value alone: of its JSON text, whose keys are sorted.
    pub fn content_digest(&self) -> ObjectDigest {
        self.content_digest
    }

    /// Returns the size of the value as JSON, in bytes; buffers are charged by it.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Returns whether the object must be encrypted before it is written.
    pub fn is_sensitive(&self) -> bool {
        self.served.sensitive
    }

    /// Re-evaluates whether the object must be encrypted. A sensitive object stays sensitive.
    pub fn classify(&mut self, sensitivity: &Sensitivity) {
        if !self.is_sensitive() && sensitivity.is_sensitive(&self.served.type_id) {
            Arc::make_mut(&mut self.served).sensitive = true;
        }
        if !self.is_sensitive() {
            return;
        }
        // It may have been stored before its type was sensitive, or by a release that kept such annotations.
        let mut value = self.value();
        let revealing = crate::sanitize::copies::take_out(&self.served, &mut value);
        self.note_revealing(revealing, &value);
    }

    /// Takes out the named annotations, which repeated a sensitive value earlier.
    pub fn omit_annotations(&mut self, keys: &[&str]) {
        let mut value = self.value();
        let revealing = crate::sanitize::copies::take_out_named(&mut value, keys);
        self.note_revealing(revealing, &value);
    }

    fn note_revealing(&mut self, keys: Vec<String>, rest: &Map<String, Value>) {
        if !keys.is_empty() {
            self.revealing_annotations.extend(keys);
            self.revealing_annotations.sort();
            self.content = text_of(rest);
            *self = self.clone().finish();
        }
    }

    /// Returns a copy without content, for records that must hold no data of an object. Identity and size
    /// stay. The digest stays too, except of a sensitive object: a short secret could be guessed from it.
    pub fn without_content(&self) -> Self {
        let mut value = self.value();
        value.retain(|key, _| key == "apiVersion" || key == "kind");
        let mut copy = Self {
            content: text_of(&value),
            withheld: Vec::new(),
            user_finalizers: Vec::new(),
            filled: Vec::new(),
            kept: Kept::default(),

            ownership: None,
            ..self.clone()
        };
        if self.is_sensitive() {
            copy.digest = ObjectDigest::default();
            copy.content_digest = ObjectDigest::default();
        }
        copy
    }

    /// Computes digests and size once all other fields are set.
    pub(crate) fn finish(mut self) -> Self {
        let mut hasher = Sha256::new();
        hasher.update(&self.content);
        self.content_digest = ObjectDigest::of(hasher.clone());
        let scaled: Vec<_> = self.scaled_or_held().collect();
        if !self.kept.is_empty() || !scaled.is_empty() {
            let mut written = Value::Object(self.without_kept(self.value()));
            copy_fields(&mut written, &Value::Null, &scaled);
            hasher = Sha256::new_with_prefix(written.to_string());
        }
        for withheld in &self.withheld {
            hasher.update(withheld.path.join("\u{0}").as_bytes());
            hasher.update(withheld.value.to_string().as_bytes());
        }
        for filled in &self.filled {
            hasher.update(filled.path.join("\u{0}").as_bytes());
            let by_autoscaler = matches!(filled.by, Filler::Autoscaler { .. });
            hasher.update([u8::from(by_autoscaler)]);
        }
        for key in &self.revealing_annotations {
            hasher.update(key.as_bytes());
            hasher.update([0]);
        }
        self.digest = ObjectDigest::of(hasher);
        self.size = self.content.len();
        self
    }
}

impl ObjectDigest {
    fn of(hasher: Sha256) -> Self {
        let mut short = [0; 16];
        short.copy_from_slice(&hasher.finalize()[..16]);
        Self(short)
    }

    /// Returns the bytes.
    pub fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

impl From<ObjectDigest> for String {
    fn from(digest: ObjectDigest) -> Self {
        if digest == ObjectDigest::default() {
            return Self::new();
        }
        digest.0.iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

impl From<String> for ObjectDigest {
    /// Parses a recorded digest. Invalid input gives a digest that matches no object.
    fn from(text: String) -> Self {
        let number = u128::from_str_radix(&text, 16).unwrap_or_default();
        Self(number.to_be_bytes())
    }
}

/// Writes a value as JSON text, its keys sorted.
pub(crate) fn text_of(value: &Map<String, Value>) -> Arc<[u8]> {
    serde_json::to_vec(value).unwrap_or_default().into()
}

/// Serializes the stored JSON text as a JSON value.
mod as_value {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use serde_json::{Map, Value};

    pub(super) fn serialize<S: Serializer>(text: &[u8], to: S) -> Result<S::Ok, S::Error> {
        let value: Map<String, Value> =
            serde_json::from_slice(text).map_err(serde::ser::Error::custom)?;
        value.serialize(to)
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(
        from: D,
    ) -> Result<std::sync::Arc<[u8]>, D::Error> {
        Ok(super::text_of(&Map::deserialize(from)?))
    }
}

impl fmt::Debug for ObjectDigest {
    /// Shows nothing: the hash of a short secret would give it away.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ObjectDigest")
    }
}

impl fmt::Debug for DesiredObject {
    /// Shows the identity only, because the content may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "DesiredObject({} @ {}, {} bytes)",
            self.id, self.resource_version, self.size
        )
    }
}

impl fmt::Debug for LiveObject {
    /// Shows the type only, because the content may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LiveObject({})", self.served.type_id)
    }
}

impl fmt::Debug for WithheldField {
    /// Shows the path only, because the value may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WithheldField({})", self.path.join("."))
    }
}
