//! Reduces audit events (`audit.k8s.io/v1`) to facts. Pure.

use std::collections::BTreeSet;

use model::{Identity, TypeId};

use crate::AuthorMapping;
use crate::fact::{Action, Fact, Micros, SECOND, micros, whole_second};
use crate::json::Json;
use crate::parameters::Parameters;
use crate::user::{self, MAX_STRING_BYTES, bounded};

const MAX_ROUTE_BYTES: usize = 253;

/// How the events of one request get their audit route.
#[derive(Debug, Clone, Copy)]
pub enum Routing<'a> {
    /// All belong to this route.
    Named(&'a str),
    /// Each names its route in this annotation.
    Annotation(&'a str),
}

/// A body that is not an audit `EventList`. Says nothing about the content, which may be secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the body is not an audit.k8s.io/v1 EventList in JSON")]
pub struct InvalidEventList;

/// Why an event yields no fact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dropped {
    /// It is about a subresource other than `scale`.
    Subresource,
    /// Its stage is not `ResponseComplete`.
    Stage,
    /// Its verb changes nothing.
    ReadOnly,
    /// The request failed.
    Failed,
    /// The request was a dry run.
    DryRun,
    /// The request left the object as it was.
    Unchanged,
    /// The route annotation is missing or invalid.
    MissingRoute,
    /// It names no user or no object, or it is a write to a terminating object.
    NoFact,
}

impl Dropped {
    /// Returns the value of the `outcome` metric label.
    pub fn label(self) -> &'static str {
        match self {
            Self::Subresource => "non_scale_subresource",
            Self::Stage => "stage",
            Self::ReadOnly => "read_only_or_unknown_verb",
            Self::Failed => "failed_request",
            Self::DryRun => "dry_run",
            Self::Unchanged => "unchanged_resource_version",
            Self::MissingRoute => "missing_cluster_annotation",
            Self::NoFact => "no_attribution_fact",
        }
    }
}

/// The metric labels of one event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Labels {
    /// The API group.
    pub group: String,
    /// The API version.
    pub version: String,
    /// The plural resource name.
    pub resource: String,
    /// The verb.
    pub verb: String,
}

/// The result of reading one event.
#[derive(Debug, Clone)]
pub struct Extracted {
    /// The metric labels.
    pub labels: Labels,
    /// The fact, or why there is none.
    pub fact: Result<Fact, Dropped>,
    /// Why the fact of a collection delete has no uid set: `uid_cap` or `no_uids`.
    pub without_uids: Option<&'static str>,
}

/// Reads the events of an `EventList` one by one. A collection fact keeps at most `uid_cap` uids.
///
/// # Errors
/// Fails when the body is not an `EventList`.
pub fn read_list<'a>(
    body: &'a str,
    routing: Routing<'a>,
    uid_cap: usize,
    mapping: &'a AuthorMapping,
) -> Result<impl Iterator<Item = Extracted> + 'a, InvalidEventList> {
    let [version, kind, items] = Json(body).pick(["apiVersion", "kind", "items"]);
    let has_items = items.0.starts_with('[') || items.0 == "null";
    if version.string() != "audit.k8s.io/v1" || kind.string() != "EventList" || !has_items {
        return Err(InvalidEventList);
    }
    Ok(items
        .elements()
        .map(move |event| extract(event, routing, uid_cap, mapping)))
}

/// Checks that a string can be an audit route: one URL path segment.
pub fn is_route(text: &str) -> bool {
    let legal = |byte: u8| byte.is_ascii_graphic() && byte != b'/';
    (1..=MAX_ROUTE_BYTES).contains(&text.len()) && text.bytes().all(legal)
}

/// The fields of `metadata` that are read.
struct Metadata {
    namespace: String,
    name: String,
    uid: String,
    resource_version: String,
    /// When the deletion of a terminating object was first requested.
    deletion_requested_at: Option<Micros>,
}

impl Metadata {
    fn read(metadata: Json<'_>) -> Self {
        let [namespace, name, uid, version, deletion, grace] = metadata.pick([
            "namespace",
            "name",
            "uid",
            "resourceVersion",
            "deletionTimestamp",
            "deletionGracePeriodSeconds",
        ]);
        let grace = grace.parse::<i64>().unwrap_or(0).saturating_mul(SECOND);
        Self {
            namespace: namespace.string(),
            name: name.string(),
            uid: uid.string(),
            resource_version: version.string(),
            deletion_requested_at: micros(&deletion.string()).map(|at| at.saturating_sub(grace)),
        }
    }
}

/// One event, split into its fields.
struct Event<'a> {
    labels: Labels,
    subresource: String,
    namespace: String,
    name: String,
    stage: String,
    code: u16,
    parameters: Parameters,
    user_agent: Json<'a>,
    user: Json<'a>,
    impersonated: Json<'a>,
    request: Json<'a>,
    response: Json<'a>,
    annotations: Json<'a>,
    started_at: Option<Micros>,
    finished_at: Option<Micros>,
}

fn extract(
    event: Json<'_>,
    routing: Routing<'_>,
    uid_cap: usize,
    mapping: &AuthorMapping,
) -> Extracted {
    let mut event = Event::read(event);
    if event.is_dry_run().is_none() {
        // Without its response, the request is weak evidence that any identified request overrules.
        event.response = Json::default();
    }
    let fact = event
        .admit()
        .and_then(|()| event.fact(routing, uid_cap, mapping));
    let without_uids = match fact.as_ref().map(|fact| &fact.action) {
        Ok(Action::DeleteCollection { uids: None, .. }) => {
            let items = event.response.get("items");
            let too_many = items.elements().nth(uid_cap).is_some();
            Some(if too_many { "uid_cap" } else { "no_uids" })
        }
        _ => None,
    };
    Extracted {
        labels: event.labels,
        fact,
        without_uids,
    }
}

impl<'a> Event<'a> {
    fn read(event: Json<'a>) -> Self {
        let [
            stage,
            verb,
            uri,
            reference,
            status,
            user_agent,
            user,
            impersonated,
            request,
            response,
            annotations,
            started_at,
            finished_at,
        ] = event.pick([
            "stage",
            "verb",
            "requestURI",
            "objectRef",
            "responseStatus",
            "userAgent",
            "user",
            "impersonatedUser",
            "requestObject",
            "responseObject",
            "annotations",
            "requestReceivedTimestamp",
            "stageTimestamp",
        ]);
        // The uid and resourceVersion of `objectRef` are copied from the request, so they are not read.
        let [group, version, resource, subresource, namespace, name] = reference
            .pick([
                "apiGroup",
                "apiVersion",
                "resource",
                "subresource",
                "namespace",
                "name",
            ])
            .map(Json::string);
        Self {
            labels: Labels {
                group,
                version,
                resource,
                verb: verb.string().to_ascii_lowercase(),
            },
            subresource,
            namespace,
            name,
            stage: stage.string(),
            code: status.get("code").parse().unwrap_or(200),
            parameters: Parameters::of(&uri.string()),
            user_agent,
            user,
            impersonated,
            request,
            response,
            annotations,
            started_at: micros(&started_at.string()),
            finished_at: micros(&finished_at.string()),
        }
    }

    fn deletes(&self) -> bool {
        matches!(self.labels.verb.as_str(), "delete" | "deletecollection")
    }

    /// Returns whether the API server took a successful request as a dry run; `None` if the event does not show it.
    ///
    /// A successful request has no `dryRun` value but `All`, so the presence of one decides.
    fn is_dry_run(&self) -> Option<bool> {
        let in_query = self.parameters.get("dryRun").is_some();
        if !self.deletes() {
            // A write that was a dry run after all returns no new resourceVersion, like one that changed nothing.
            Some(in_query)
        } else if self.request.is_present() {
            // With a body, even an empty object, the options in the query are ignored.
            Some(self.request.get("dryRun").elements().next().is_some())
        } else if self.response.is_present() && !self.parameters.exceeds_limit {
            Some(in_query)
        } else {
            // There may have been a body that the event omits.
            None
        }
    }

    /// Admits only requests that were persisted.
    fn admit(&self) -> Result<(), Dropped> {
        let verb = self.labels.verb.as_str();
        if !matches!(self.subresource.as_str(), "" | "scale") {
            Err(Dropped::Subresource)
        } else if self.stage != "ResponseComplete" {
            Err(Dropped::Stage)
        } else if !self.deletes() && !matches!(verb, "create" | "update" | "patch") {
            Err(Dropped::ReadOnly)
        } else if self.code >= 300 {
            Err(Dropped::Failed)
        } else if self.is_dry_run() == Some(true) {
            Err(Dropped::DryRun)
        } else {
            Ok(())
        }
    }

    fn fact(
        &self,
        routing: Routing<'_>,
        uid_cap: usize,
        mapping: &AuthorMapping,
    ) -> Result<Fact, Dropped> {
        let route = match routing {
            Routing::Named(route) => route.to_owned(),
            Routing::Annotation(key) => self.annotations.get(key).string(),
        };
        if !is_route(&route) {
            return Err(Dropped::MissingRoute);
        }
        let (Some(started_at), Some(finished_at), Some(author)) =
            (self.started_at, self.finished_at, self.author(mapping))
        else {
            return Err(Dropped::NoFact);
        };
        let [kind, metadata, details, items] =
            self.response.pick(["kind", "metadata", "details", "items"]);
        let mut object = Metadata::read(metadata);
        let is_collection = self.labels.verb == "deletecollection";
        let action = match self.labels.verb.as_str() {
            "deletecollection" => self.delete_collection(items, uid_cap)?,
            "delete" => match object.deletion_requested_at {
                // The object was terminating before this request.
                Some(at) if at < whole_second(started_at) => return Err(Dropped::Unchanged),
                Some(_) => Action::StartDeletion,
                None => {
                    if object.uid.is_empty() && kind.string() == "Status" {
                        object.uid = details.get("uid").string();
                    }
                    Action::Delete
                }
            },
            _ => self.write(&object)?,
        };
        let or = |first: &str, second: String| match first {
            "" => second,
            _ => first.to_owned(),
        };
        let name = or(&self.name, object.name);
        let Labels {
            group, resource, ..
        } = &self.labels;
        if resource.is_empty() || name.is_empty() != is_collection {
            return Err(Dropped::NoFact);
        }
        let keys = [
            group,
            resource,
            &self.namespace,
            &object.namespace,
            &name,
            &object.uid,
            &object.resource_version,
        ];
        if keys.iter().any(|key| key.len() > MAX_STRING_BYTES) {
            return Err(Dropped::NoFact);
        }
        // The API server reports a Namespace as if it were inside itself.
        let is_namespace = group.is_empty() && resource == "namespaces";
        Ok(Fact {
            started_at,
            finished_at,
            route,
            type_id: TypeId::new(group.as_str(), resource.as_str()),
            namespace: if is_namespace {
                String::new()
            } else {
                or(&self.namespace, object.namespace)
            },
            name,
            uid: object.uid,
            resource_version: object.resource_version,
            author,
            action,
        })
    }

    fn write(&self, response: &Metadata) -> Result<Action, Dropped> {
        // Removing the last finalizer can return the resourceVersion of the deletion, and must not be credited with it.
        if response.deletion_requested_at.is_some() {
            return Err(Dropped::NoFact);
        }
        // A server-side apply that creates the object has the verb `patch`.
        if self.labels.verb == "create" || self.code == 201 {
            return Ok(Action::Create);
        }
        let required = self.request.get("metadata").get("resourceVersion").string();
        // The API server reads it as a number.
        let required = required.trim_start_matches('0');
        if !required.is_empty() && !response.resource_version.is_empty() {
            return if required == response.resource_version {
                Err(Dropped::Unchanged)
            } else {
                Ok(Action::Update)
            };
        }
        let named = self.parameters.get("fieldManager");
        let manager = named
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .or_else(|| {
                let agent = self.user_agent.string();
                agent.split('/').next().map(str::to_owned)
            });
        Ok(Action::Patch {
            manager: manager.and_then(bounded).unwrap_or_default(),
            scale: self.subresource == "scale",
        })
    }

    fn delete_collection(&self, items: Json<'_>, uid_cap: usize) -> Result<Action, Dropped> {
        let mut uids = items.0.starts_with('[').then(BTreeSet::new);
        for (count, item) in items.elements().enumerate() {
            let item = Metadata::read(item.get("metadata"));
            if item.uid.is_empty() || count >= uid_cap {
                uids = None;
                break;
            }
            // Items are shown as they were listed, so a terminating one was deleted by an earlier request.
            if let (Some(uids), None) = (&mut uids, item.deletion_requested_at) {
                uids.insert(item.uid);
            }
        }
        if uids.as_ref().is_some_and(BTreeSet::is_empty) {
            return Err(Dropped::Unchanged);
        }
        let narrowed = ["fieldSelector", "limit", "continue"]
            .iter()
            .any(|key| self.parameters.get(key).is_some());
        let selector = self.parameters.get("labelSelector").map(str::to_owned);
        Ok(Action::DeleteCollection {
            uids,
            label_selector: bounded(selector.unwrap_or_default()).filter(|_| !narrowed),
        })
    }

    fn author(&self, mapping: &AuthorMapping) -> Option<Identity> {
        let authenticated = self.user.get("username").string();
        let (user, impersonated_by) = if self.impersonated.get("username").is_present() {
            (self.impersonated, Some(bounded(authenticated)?))
        } else {
            (self.user, None)
        };
        Some(Identity {
            impersonated_by,
            ..user::identity(user, mapping)?
        })
    }
}
