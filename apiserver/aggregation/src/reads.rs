//! The get and list verbs: selection, resource version semantics and representations.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::caller::Caller;
use crate::list_options::{Freshness, IncludeObject, ListOptions};
use crate::negotiation::{MetaVersion, Representation};
use crate::paging::{Continue, ListQuery, Page, page_of};
use crate::resource::{ApiGroup, Definition, Resource};
use crate::snapshot::{Object, ObjectKey, Versioned};
use crate::status::Status;
use crate::table::{TableRequest, table};

/// The parameters of a get or list.
#[derive(Clone, Copy)]
pub struct ReadRequest<'a> {
    /// The query.
    pub options: &'a ListOptions,
    /// The negotiated representation.
    pub representation: Representation,
    /// The authenticated caller.
    pub caller: &'a Caller,
    /// The current time, for ages.
    pub now: Timestamp,
}

/// The body of an answer and its `Warning` headers.
#[derive(Debug)]
pub struct Reply {
    /// The body.
    pub value: Value,
    /// The warnings.
    pub warnings: Vec<String>,
}

impl ReadRequest<'_> {
    /// Reveals restricted content, unless the representation shows none of it.
    pub(crate) async fn reveal(
        &self,
        resource: &dyn Resource,
        entries: &mut [Arc<Versioned>],
    ) -> Option<String> {
        let has_bodies = match self.representation {
            Representation::Plain => true,
            Representation::Table(_) => {
                self.options.include_object == IncludeObject::Object
                    || resource.has_restricted_cells()
            }
            Representation::Partial(_) => false,
        };
        if has_bodies {
            self.caller.reveal(entries).await
        } else {
            None
        }
    }

    /// Renders one object.
    pub(crate) fn render(
        &self,
        group: &ApiGroup,
        resource: &dyn Resource,
        entry: &Versioned,
    ) -> Value {
        match self.representation {
            Representation::Plain => full_object(group, resource.definition(), entry),
            Representation::Partial(version) => partial_object(entry, version),
            Representation::Table(version) => {
                let request = self.as_table(version);
                table(group, resource, &[entry], entry.revision, request)
            }
        }
    }

    fn as_table(&self, version: MetaVersion) -> TableRequest {
        TableRequest {
            version,
            include_object: self.options.include_object,
            now: self.now,
        }
    }
}

/// Answers a list.
pub async fn list(
    group: &ApiGroup,
    resource: &dyn Resource,
    namespace: Option<&str>,
    request: ReadRequest<'_>,
) -> Result<Reply, Status> {
    let (definition, options) = (resource.definition(), request.options);
    check_fields(definition, options)?;
    let selects = |object: &Object| selects(resource, object, options);
    let query = ListQuery {
        namespace,
        options,
        selects: &selects,
    };
    let mut page = if selects_restricted(resource, options) {
        page_as_seen_by(request.caller, resource, query).await?
    } else {
        resource.list(query).await?
    };
    check_freshness(options.freshness, page.revision)?;
    page.warnings
        .extend(request.reveal(resource, &mut page.entries).await);
    page.warnings.dedup();
    let entries: Vec<&Versioned> = page.entries.iter().map(AsRef::as_ref).collect();
    let list_of = |kind: String, api_version: String, items: Vec<Value>| {
        let mut list = json!({"kind": kind, "apiVersion": api_version});
        list["items"] = Value::Array(items);
        list
    };
    let mut value = match request.representation {
        Representation::Plain => {
            let full = |entry: &&Versioned| full_object(group, definition, entry);
            let items = entries.iter().map(full).collect();
            let kind = format!("{}List", definition.kind);
            list_of(kind, group.group_version(), items)
        }
        Representation::Partial(version) => {
            let partial = |entry: &&Versioned| partial_object(entry, version);
            let items = entries.iter().map(partial).collect();
            let kind = "PartialObjectMetadataList".to_owned();
            list_of(kind, version.api_version().to_owned(), items)
        }
        Representation::Table(version) => {
            let request = request.as_table(version);
            table(group, resource, &entries, page.revision, request)
        }
    };
    value["metadata"] = json!({"resourceVersion": page.revision.to_string()});
    if let Some(position) = page.next {
        let revision = Some(page.revision);
        value["metadata"]["continue"] = json!(Continue { revision, position }.encode());
    }
    if let Some(remaining) = page.remaining {
        value["metadata"]["remainingItemCount"] = json!(remaining);
    }
    Ok(Reply {
        value,
        warnings: page.warnings,
    })
}

/// Selects among the bodies that the caller may see. That precedes paging, or a token would reveal a hidden match.
async fn page_as_seen_by(
    caller: &Caller,
    resource: &dyn Resource,
    query: ListQuery<'_>,
) -> Result<Page, Status> {
    resource.refresh().await;
    let snapshot = resource.snapshot();
    let mut public = query.options.clone();
    public
        .fields
        .0
        .retain(|term| !resource.restricted_fields().contains(&term.field.as_str()));
    let candidates: Vec<_> = snapshot
        .in_namespace(query.namespace)
        .filter(|entry| selects(resource, &entry.object, &public))
        .cloned()
        .collect();
    let granted = caller.review(&candidates).await;
    let selects =
        &|object: &Object| (query.selects)(granted.reveal(object).as_ref().unwrap_or(object));
    let mut page = page_of(snapshot, ListQuery { selects, ..query })?;
    page.warnings.extend(granted.warning);
    Ok(page)
}

/// Answers a get.
pub async fn get(
    group: &ApiGroup,
    resource: &dyn Resource,
    key: &ObjectKey,
    request: ReadRequest<'_>,
) -> Result<Reply, Status> {
    let (entry, revision) = resource.get(key).await?;
    check_freshness(request.options.freshness, revision)?;
    let plural = resource.definition().plural;
    let entry = entry.ok_or_else(|| Status::object_not_found(group.name(), plural, &key.name))?;
    let mut entries = [entry];
    let warning = request.reveal(resource, &mut entries).await;
    Ok(Reply {
        value: request.render(group, resource, &entries[0]),
        warnings: Vec::from_iter(warning),
    })
}

/// Returns the object as it is.
pub fn full_object(group: &ApiGroup, definition: &Definition, entry: &Versioned) -> Value {
    let mut object = json!({
        "apiVersion": group.group_version(),
        "kind": definition.kind,
        "metadata": entry.object.metadata(entry.revision),
    });
    if let Some(object) = object.as_object_mut() {
        for (key, value) in &entry.object.body {
            object.entry(key.clone()).or_insert_with(|| value.clone());
        }
    }
    object
}

/// Returns the object's metadata alone.
pub fn partial_object(entry: &Versioned, version: MetaVersion) -> Value {
    json!({
        "kind": "PartialObjectMetadata",
        "apiVersion": version.api_version(),
        "metadata": entry.object.metadata(entry.revision),
    })
}

fn check_freshness(freshness: Freshness, served: u64) -> Result<(), Status> {
    match freshness {
        Freshness::NotOlderThan(wanted) | Freshness::Exact(wanted) if wanted > served => {
            Err(Status::version_too_large(wanted, served))
        }
        Freshness::Exact(wanted) if wanted < served => Err(Status::expired(wanted)),
        Freshness::Any | Freshness::NotOlderThan(_) | Freshness::Exact(_) => Ok(()),
    }
}

pub(crate) fn check_fields(definition: &Definition, options: &ListOptions) -> Result<(), Status> {
    for term in &options.fields.0 {
        let field = term.field.as_str();
        let known = ["metadata.name", "metadata.namespace"].contains(&field)
            || definition.selectable_fields.contains(&field);
        if !known {
            return Err(Status::bad_request(format!(
                "field label not supported: {field}"
            )));
        }
    }
    Ok(())
}

/// Tells whether the selection depends on what the caller may see.
pub(crate) fn selects_restricted(resource: &dyn Resource, options: &ListOptions) -> bool {
    let mut terms = options.fields.0.iter();
    terms.any(|term| resource.restricted_fields().contains(&term.field.as_str()))
}

pub(crate) fn selects(resource: &dyn Resource, object: &Object, options: &ListOptions) -> bool {
    options.labels.matches(&object.labels)
        && options.fields.matches(|field| match field {
            "metadata.name" => object.key.name.clone(),
            "metadata.namespace" => object.key.namespace.clone().unwrap_or_default(),
            declared => resource.field(object, declared).unwrap_or_default(),
        })
}
