//! The trait and definition of a served resource, and the API group that contains it.
//!
//! Discovery, OpenAPI, routing, tables and reads all follow from a [`Definition`]; there is no HTTP code per resource.

use std::sync::Arc;

use futures::future::BoxFuture;
use jiff::Timestamp;
use serde_json::{Map, Value};

use crate::paging::{ListQuery, Page, page_of};
use crate::snapshot::{Object, ObjectKey, Snapshot, Versioned};
use crate::status::Status;

/// The future that a resource's methods return.
pub type Answer<'a, T> = BoxFuture<'a, Result<T, Status>>;

/// What [`Resource::reserve`] acquired for one request.
pub type Permits = Vec<tokio::sync::OwnedSemaphorePermit>;

/// One kind of computed object.
///
/// A resource either publishes snapshots ([`Self::snapshot`], and [`Self::newer_than`] to be watched)
/// or computes each answer on request ([`Self::get`], [`Self::list`], [`Self::create`]).
pub trait Resource: Send + Sync {
    /// Returns the static description; it must not change while the server runs.
    fn definition(&self) -> &Definition;

    /// Is awaited before a request reads the snapshot, for a resource that publishes only when somebody reads it.
    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }

    /// Returns what was last published. The machinery filters, sorts and renders it.
    fn snapshot(&self) -> Arc<Snapshot> {
        Arc::default()
    }

    /// Waits until the snapshot has a version above the given one.
    fn newer_than(&self, _revision: u64) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }

    /// Returns one object, if it exists, and the version of the state that it was looked for in.
    fn get<'a>(&'a self, key: &'a ObjectKey) -> Answer<'a, (Option<Arc<Versioned>>, u64)> {
        Box::pin(async move {
            self.refresh().await;
            let snapshot = self.snapshot();
            Ok((snapshot.get(key).cloned(), snapshot.revision()))
        })
    }

    /// Returns one page of a list.
    fn list<'a>(&'a self, query: ListQuery<'a>) -> Answer<'a, Page> {
        Box::pin(async move {
            self.refresh().await;
            page_of(self.snapshot(), query)
        })
    }

    /// Is awaited before a submitted object is parsed, for a resource that limits how many it handles at once.
    fn reserve(&self) -> Answer<'_, Permits> {
        Box::pin(std::future::ready(Ok(Permits::new())))
    }

    /// Answers a submitted object whose body fits the schema. Must not store or change anything.
    fn create<'a>(
        &'a self,
        _namespace: Option<&'a str>,
        _name: Option<&'a str>,
        _body: Map<String, Value>,
        _permits: Permits,
    ) -> Answer<'a, Object> {
        Box::pin(std::future::ready(Err(Status::method_not_allowed("GET"))))
    }

    /// Returns one table row: a cell for each of [`Definition::columns`], in order. The name column
    /// is added by the machinery. `now` is for ages.
    fn cells(&self, object: &Object, now: Timestamp) -> Vec<Value>;

    /// Returns the value of one of [`Definition::selectable_fields`].
    fn field(&self, _object: &Object, _label: &str) -> Option<String> {
        None
    }

    /// Returns the selectable fields that only a restricted body has, for a resource that publishes snapshots.
    fn restricted_fields(&self) -> &[&str] {
        &[]
    }

    /// Tells whether cells show a part of the restricted body, so that a table needs access reviews.
    fn has_restricted_cells(&self) -> bool {
        false
    }

    /// Returns warnings to send with the data, such as its age.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

/// The static description of a resource.
#[derive(Debug, Clone)]
pub struct Definition {
    /// The kind, in upper camel case.
    pub kind: &'static str,
    /// The plural name, which is the path segment.
    pub plural: &'static str,
    /// The singular name.
    pub singular: &'static str,
    /// Abbreviations that command-line users may type.
    pub short_names: &'static [&'static str],
    /// Names that stand for several resources at once.
    pub categories: &'static [&'static str],
    /// Whether objects live in namespaces.
    pub scope: Scope,
    /// The verbs served; discovery advertises exactly these.
    pub verbs: &'static [Verb],
    /// The description shown by `kubectl explain`.
    pub description: &'static str,
    /// The columns after the name.
    pub columns: &'static [Column],
    /// Field selectors beyond `metadata.name` and `metadata.namespace`.
    pub selectable_fields: &'static [&'static str],
    /// The schema of the object without `apiVersion`, `kind` and `metadata`, which are added; see
    /// [`crate::openapi::schema_of`].
    pub schema: Value,
}

impl Definition {
    /// Tells whether the verb is served.
    pub fn serves(&self, verb: Verb) -> bool {
        self.verbs.contains(&verb)
    }
}

/// Whether objects of a resource live in namespaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Each object has a namespace.
    Namespaced,
    /// No object has one.
    Cluster,
}

/// A verb that this server can serve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Verb {
    /// Read one object.
    Get,
    /// Read a collection.
    List,
    /// Follow the changes of a collection.
    Watch,
    /// Submit an object and get an answer; nothing is stored.
    Create,
}

impl Verb {
    /// Returns the verb as discovery and access reviews spell it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::List => "list",
            Self::Watch => "watch",
            Self::Create => "create",
        }
    }
}

/// One table column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Column {
    /// The heading; clients print it in capitals.
    pub name: &'static str,
    /// The type of the cells.
    pub column_type: ColumnType,
    /// The description of the column.
    pub description: &'static str,
    /// `0` is always shown, anything above only in wide output.
    pub priority: u8,
}

/// The type of a column's cells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnType {
    /// Strings, including preformatted values such as ages.
    String,
    /// Integers.
    Integer,
    /// Booleans.
    Boolean,
}

impl ColumnType {
    /// Returns the type as table column definitions spell it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Integer => "integer",
            Self::Boolean => "boolean",
        }
    }
}

/// The resources of one group and version.
#[derive(Clone)]
pub struct ApiGroup {
    name: &'static str,
    version: &'static str,
    resources: Vec<Arc<dyn Resource>>,
}

impl ApiGroup {
    /// Gathers the resources. The list is served from the first request on and never changes: an
    /// empty or growing resource list would make unrelated commands of the whole cluster complain.
    pub fn new(
        name: &'static str,
        version: &'static str,
        resources: Vec<Arc<dyn Resource>>,
    ) -> Self {
        debug_assert!(
            !resources.is_empty(),
            "an empty resource list breaks discovery for everyone"
        );
        Self {
            name,
            version,
            resources,
        }
    }

    /// Returns the group's name.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Returns the version served.
    pub fn version(&self) -> &'static str {
        self.version
    }

    /// Returns `group/version`.
    pub fn group_version(&self) -> String {
        format!("{}/{}", self.name, self.version)
    }

    /// Returns the resources in the order given.
    pub fn resources(&self) -> impl Iterator<Item = &dyn Resource> {
        self.resources.iter().map(AsRef::as_ref)
    }

    /// Finds a resource for a request that outlives its handler.
    pub fn shared_resource(&self, plural: &str) -> Option<Arc<dyn Resource>> {
        let is_it = |resource: &&Arc<dyn Resource>| resource.definition().plural == plural;
        self.resources.iter().find(is_it).cloned()
    }

    /// Finds a resource by its plural name.
    pub fn resource(&self, plural: &str) -> Option<&dyn Resource> {
        self.resources()
            .find(|resource| resource.definition().plural == plural)
    }
}
