//! One Kubernetes document of a folder, with its identity.

use std::sync::Arc;

use model::{Namespace, ObjectName, RepoPath, ResourceId};
use serde_json::Value;

use super::digest::Digest;
use super::open_text::OpenText;
use super::removal_mark::RemovalMark;
use super::texts::Texts;
use crate::folder::TypeCatalog;
use yaml::Reading;
use yaml::position::{Position, list_items};

/// A Kubernetes document: it has an `apiVersion`, a `kind` and a `metadata.name`. Only a digest of its content is kept.
#[derive(Clone, PartialEq)]
pub struct Document {
    /// Its file.
    pub path: RepoPath,
    /// Its position in the file (0-based).
    pub index: usize,
    /// Its position among the items, if the YAML document is a `List`.
    pub item: Option<usize>,
    /// The line where it starts (1-based).
    pub line: u32,
    /// The line of its name.
    pub name_line: u32,
    /// `apiVersion` as written.
    pub api_version: Arc<str>,
    /// The object that it represents.
    pub join: Join,
    /// The hash of its content.
    pub digest: Digest,
    /// Whether SOPS encrypted it.
    pub encrypted: bool,
    /// The line and reason that make it unsafe to edit. It still claims its identity.
    pub problem: Option<(u32, String)>,
    /// Set if it was added under `prune.mode: Created`, or copied from such a document.
    pub removal_mark: Option<Box<RemovalMark>>,
    pub(crate) open_text: Option<OpenText>,
    written: Written,
}

/// The result of matching a document with an object identity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Join {
    /// The document represents this object.
    Object(ResourceId),
    /// The kind is not in the catalog, so the document is never touched.
    UnknownKind,
    /// The kind is namespaced and the document has no namespace. None is inferred: the applier decides it, so the
    /// document may represent any number of objects and is never touched.
    NoNamespace,
    /// A name that no object can have, as in an encrypted or templated document.
    NoObject,
}

/// The identity of a document as written.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Written {
    kind: Arc<str>,
    namespace: Option<Arc<str>>,
    name: Arc<str>,
}

/// The key for duplicate detection. It has no version, so two versions of one object conflict.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Claim {
    /// A known object.
    Object(ResourceId),
    /// The identity as written, for a document that matches no known object.
    Written {
        group: Arc<str>,
        kind: Arc<str>,
        namespace: Option<Arc<str>>,
        name: Arc<str>,
    },
}

/// The context for matching documents with objects.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Joining {
    /// The kinds that are known.
    pub catalog: Arc<TypeCatalog>,
    /// The namespace that documents without one belong to; usually there is none, and they belong to no object.
    pub namespace: Option<Namespace>,
}

/// The classification of a YAML document.
#[derive(Clone, PartialEq)]
pub(crate) enum Content {
    Document(Box<Document>),
    /// Nothing, or comments only.
    Empty,
    /// A `List` of objects, with the line where they start.
    List {
        line: u32,
        reading: Box<Reading>,
    },
    /// An object with `generateName` and no name, such as a hook. It matches no live object and is left alone.
    Unnamed {
        group: String,
        kind: Arc<str>,
    },
    /// YAML of another kind.
    Other(MissingField),
}

/// The required fields that a non-Kubernetes document lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MissingField {
    /// The fields.
    pub(crate) fields: Vec<&'static str>,
    /// The line where the first of them belongs.
    pub(crate) line: u32,
    /// A field that is present but is not a string.
    pub(crate) no_text: Option<&'static str>,
    /// Whether it has a kind and a name, so that it is probably meant as an object.
    pub(crate) is_object: bool,
}

/// The fields whose lines a scan notes, for [`classify`].
pub(crate) const NOTED: [&[&str]; 3] = [
    &["metadata", "name"],
    &["items"],
    &["metadata", "namespace"],
];

/// Classifies a YAML document, without matching it to an object. Its reading must have the lines of the [`NOTED`]
/// fields.
pub(crate) fn classify(path: &RepoPath, index: usize, reading: Reading) -> Content {
    if reading.is_empty || reading.value.is_null() {
        return Content::Empty;
    }
    let text = |value: Option<&Value>| {
        value
            .and_then(Value::as_str)
            .filter(|text| !text.is_empty())
            .map(Arc::<str>::from)
    };
    let metadata = reading.value.get("metadata");
    let api_version = text(reading.value.get("apiVersion"));
    let kind = text(reading.value.get("kind"));
    let name = text(metadata.and_then(|metadata| metadata.get("name")));
    let is_no_text = |key: &str| {
        let value = metadata.and_then(|metadata| metadata.get(key));
        value.is_some_and(|value| value.is_boolean() || value.is_number())
    };
    let line_of = |noted: usize| reading.lines.get(noted).copied().unwrap_or(reading.line);
    let name_line = line_of(0);
    if list_items(&reading.value).is_some() {
        let line = line_of(1);
        let reading = Box::new(reading);
        return Content::List { line, reading };
    }
    let is_generated = text(metadata.and_then(|metadata| metadata.get("generateName"))).is_some();
    let is_object = kind.is_some() && (name.is_some() || is_no_text("name"));
    let (api_version, kind, name) = match (api_version, kind, name) {
        (Some(api_version), Some(kind), Some(name)) => (api_version, kind, name),
        (Some(api_version), Some(kind), None) if is_generated && !is_object => {
            let group = api_version.split_once('/').map_or("", |(group, _)| group);
            let group = group.to_owned();
            return Content::Unnamed { group, kind };
        }
        (api_version, kind, name) => {
            let known = [
                ("apiVersion", api_version.is_some()),
                ("kind", kind.is_some()),
                ("metadata.name", name.is_some()),
            ];
            let lacks = known.iter().filter(|(_, is_there)| !is_there);
            let fields: Vec<&str> = lacks.map(|(field, _)| *field).collect();
            let is_nameless = fields == ["metadata.name"];
            let line = if is_nameless { name_line } else { reading.line };
            let no_text = (is_nameless && is_no_text("name")).then_some("metadata.name");
            return Content::Other(MissingField {
                fields,
                line,
                no_text,
                is_object,
            });
        }
    };
    if is_no_text("namespace") {
        return Content::Other(MissingField {
            fields: vec!["metadata.namespace"],
            line: line_of(2),
            no_text: Some("metadata.namespace"),
            is_object,
        });
    }
    Content::Document(Box::new(Document {
        path: path.clone(),
        index,
        item: None,
        line: reading.line,
        name_line,
        written: Written {
            kind,
            namespace: text(metadata.and_then(|metadata| metadata.get("namespace"))),
            name,
        },
        api_version,
        join: Join::UnknownKind,
        digest: Digest::of(&reading.value),
        encrypted: is_encrypted(&reading.value),
        problem: reading.problem,
        removal_mark: None,
        open_text: None,
    }))
}

impl Joining {
    /// Joins a document with its object and returns what it claims.
    pub(crate) fn join(&self, document: &mut Document, naming: &model::Naming) -> Claim {
        let Written {
            kind,
            namespace,
            name,
        } = &document.written;
        let namespace = match naming.namespace_of(namespace.as_deref()) {
            applied if applied == namespace.as_deref() => namespace.clone(),
            applied => applied.map(Arc::from),
        };
        let name = match naming.name_of(document.group(), kind, name) {
            applied if applied == **name || is_ciphertext(name) => Arc::clone(name),
            applied => applied.into(),
        };

        let (join, namespace) = self.find(document.group(), kind, namespace, &name);
        document.join = join;
        match &document.join {
            Join::Object(id) => Claim::Object(id.clone()),
            Join::UnknownKind | Join::NoNamespace | Join::NoObject => Claim::Written {
                group: document.group().into(),
                kind: Arc::clone(&document.written.kind),
                namespace,
                name: Arc::clone(&document.written.name),
            },
        }
    }

    /// Whether the document's kind holds secrets.
    pub(crate) fn is_sensitive(&self, document: &Document) -> bool {
        self.catalog
            .find(document.group(), document.kind())
            .is_some_and(|known| known.sensitive)
    }

    /// Returns the object with this name, and its effective namespace.
    pub(crate) fn find(
        &self,
        group: &str,
        kind: &str,
        mut namespace: Option<Arc<str>>,
        name: &Arc<str>,
    ) -> (Join, Option<Arc<str>>) {
        if is_ciphertext(kind) {
            return (Join::NoObject, namespace);
        }
        let Some(known) = self.catalog.find(group, kind) else {
            return (Join::UnknownKind, namespace);
        };
        if !known.namespaced {
            namespace = None;
        } else if namespace.is_none() {
            namespace = self.namespace.as_ref().map(|one| one.as_str().into());
            if namespace.is_none() {
                return (Join::NoNamespace, None);
            }
        }
        // A name that SOPS encrypted is unusable: such a document is never touched.
        if is_ciphertext(name) || namespace.as_deref().is_some_and(is_ciphertext) {
            return (Join::NoObject, namespace);
        }
        let valid = namespace.as_ref().map(Namespace::from_arc).transpose();
        let join = match (valid, ObjectName::from_arc(name)) {
            (Ok(namespace), Ok(name)) => Join::Object(ResourceId {
                type_id: known.type_id.clone(),
                namespace,
                name,
            }),
            _ => Join::NoObject,
        };
        (join, namespace)
    }
}

/// Whether a document has a `sops` block with a MAC.
pub(crate) fn is_encrypted(value: &Value) -> bool {
    value
        .get("sops")
        .is_some_and(|sops| sops.get("mac").is_some())
}

/// Whether SOPS encrypted a string.
fn is_ciphertext(text: &str) -> bool {
    text.starts_with("ENC[")
}

impl Document {
    /// Returns its position in the file.
    pub(crate) fn position(&self) -> Position {
        Position {
            document: self.index,
            item: self.item,
        }
    }

    /// Returns `metadata.name` as written.
    pub(crate) fn name(&self) -> &Arc<str> {
        &self.written.name
    }

    /// Returns `metadata.namespace` as written.
    pub fn namespace(&self) -> Option<&str> {
        self.written.namespace.as_deref()
    }

    /// Whether SOPS encrypted the fields that identify the object.
    pub(crate) fn has_encrypted_identity(&self) -> bool {
        let Written {
            kind,
            namespace,
            name,
        } = &self.written;
        is_ciphertext(kind)
            || is_ciphertext(name)
            || namespace.as_deref().is_some_and(is_ciphertext)
    }

    /// Returns the object that the document represents, if it is known.
    pub fn id(&self) -> Option<&ResourceId> {
        match &self.join {
            Join::Object(id) => Some(id),
            Join::UnknownKind | Join::NoNamespace | Join::NoObject => None,
        }
    }

    /// Returns the document's name for messages: kind and name as they are written.
    pub fn title(&self) -> String {
        let Written {
            kind,
            namespace,
            name,
        } = &self.written;
        match namespace {
            Some(namespace) => format!("{kind} {namespace}/{name}"),
            None => format!("{kind} {name}"),
        }
    }

    /// Returns the API group as written.
    pub(crate) fn group(&self) -> &str {
        let version = self.api_version.split_once('/');
        version.map_or("", |(group, _)| group)
    }

    /// Interns the strings that most documents share.
    pub(crate) fn share(&mut self, texts: &mut Texts) {
        texts.share(&mut self.api_version);
        texts.share(&mut self.written.kind);
        if let Some(namespace) = &mut self.written.namespace {
            texts.share(namespace);
        }
    }

    /// Returns `kind` as written.
    pub fn kind(&self) -> &str {
        &self.written.kind
    }

    /// Whether the document names its namespace.
    pub fn has_namespace(&self) -> bool {
        self.written.namespace.is_some()
    }
}

impl std::fmt::Debug for Document {
    /// Shows the place and the identity only: a document may hold a secret in plain text.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "Document({} in {} line {})",
            self.title(),
            self.path,
            self.line
        )
    }
}
