//! `PlacementPreview`: what a target would write for one live object.
//!
//! It has no watch: tools that watch every kind would keep all previews computed for ever.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aggregation::openapi::schema_of;
use aggregation::paging::{Continue, ListQuery, Page, invalid_token};
use aggregation::resource::Answer;
use aggregation::snapshot::Versioned;
use aggregation::status::Status;
use aggregation::{Column, Definition, Object, ObjectKey, Resource, Scope, Verb};
use crds::views::Subject;
use crds::views::placement::PlacementStatus;
use jiff::Timestamp;
use model::{CommitId, ResourceId, TargetKey};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::fields::{Content, column, object_ref, placement_status, subject_name, text_at};
use crate::listings::Listing;
use crate::plan_source::{PlanError, PlanRequest, Planned};
use crate::queue::failure;
use crate::{Views, access, names};

const KIND: &str = "PlacementPreview";
/// After this time a page ends at the next target, so that slow clusters do not fail the whole list.
const PAGE_TIME: Duration = Duration::from_secs(20);

const COLUMNS: &[Column] = &[
    column("Target", "The GitTarget.", 0),
    column("Kind", "The kind of the object.", 0),
    column("Object", "The namespace and name of the object.", 0),
    column("Action", "What happens to its document.", 0),
    column("Path", "The main file.", 0),
    column("Reason", "Why nothing is written.", 1),
    column("Commit", "The commit that the preview is based on.", 1),
];

/// The `PlacementPreview` resource.
pub struct PlacementPreviews {
    definition: Definition,
    views: Views,
}

#[derive(Serialize, JsonSchema)]
struct Body {
    /// The target and the object.
    spec: Subject,
    /// What the target would do for the object.
    status: PlacementStatus,
}

/// Where a page begins.
#[derive(Serialize, Deserialize)]
struct Position {
    target: TargetKey,
    /// The version of the target's listing and the last name that was sent from it.
    within: Option<(u64, String)>,
}

impl PlacementPreviews {
    /// Serves what the planner computes.
    pub fn new(views: Views) -> Self {
        let definition = Definition {
            kind: KIND,
            plural: "placementpreviews",
            singular: "placementpreview",
            short_names: &["pp"],
            categories: &["gitops"],
            scope: Scope::Namespaced,
            verbs: &[Verb::Get, Verb::List],
            description: "PlacementPreview shows what a GitTarget would write to Git for one object, also while \
                          the target is suspended. It is computed on request; get one by name to see its diff.",
            columns: COLUMNS,
            selectable_fields: &[
                "spec.gitTarget",
                "spec.object.kind",
                "spec.object.namespace",
                "spec.object.name",
                "status.action",
            ],
            schema: schema_of::<Body>(),
        };
        Self { definition, views }
    }

    /// Returns a preview, which counts as created when it is read.
    fn view(&self, target: &TargetKey, name: String, body: &Body) -> Object {
        let mut object = names::view(KIND, target, name, body);
        object.created = Some((self.views.now)());
        object
    }

    /// Returns the sorted targets that can have previews in that namespace with that name.
    fn targets(&self, namespace: Option<&str>, name: Option<&str>) -> Vec<TargetKey> {
        let mut targets = self.views.planner.targets();
        targets.retain(|target| {
            namespace.is_none_or(|namespace| target.namespace.as_str() == namespace)
                && name.is_none_or(|name| names::may_belong_to(name, target))
        });
        targets.sort_by_cached_key(order);
        targets
    }

    /// Returns a listing that was begun after this call. Callers who wait at the same time share one.
    async fn listing(&self, target: &TargetKey) -> Result<Result<Arc<Listing>, PlanError>, Status> {
        let views = &self.views;
        let asked = views.next_revision();
        let slot = views.queue.slot().await?;
        if let Some(listing) = views.listings.find(target, |begun| begun > asked) {
            return Ok(Ok(listing));
        }
        let begun = views.next_revision();
        let plan = slot.plan(&views.planner, target, PlanRequest::All).await;
        Ok(plan.map(|plan| views.listings.keep(Listing::new(target, begun, plan))))
    }

    async fn page(&self, query: ListQuery<'_>) -> Result<Page, Status> {
        let (options, started) = (query.options, Instant::now());
        let mut targets = self.targets(query.namespace, options.fields.required("metadata.name"));
        let only = options.fields.required("spec.gitTarget");
        targets.retain(|target| {
            only.is_none_or(|name| target.name.as_str() == name)
                && options.labels.matches(&names::labels(target))
        });
        let token = options.after.as_ref();
        let from = token.map(position_in).transpose()?;
        if let Some(from) = &from {
            targets.retain(|target| order(target) >= order(&from.target));
        }
        let revision = token.and_then(|token| token.revision);
        let mut page = Page {
            revision: revision.unwrap_or_else(|| self.views.next_revision()),
            ..Page::default()
        };
        let limit = options.limit.unwrap_or(usize::MAX);
        let ending_at = |page: Page, target: TargetKey, within| {
            let next = serde_json::to_string(&Position { target, within }).ok();
            Ok(Page { next, ..page })
        };
        for target in targets {
            let is_late = options.limit.is_some() && started.elapsed() > PAGE_TIME;
            if page.entries.len() == limit || is_late {
                return ending_at(page, target, None);
            }
            let from = from.as_ref().filter(|from| from.target == target);
            let within = from.and_then(|from| from.within.as_ref());
            let listing = match (token, within) {
                (Some(token), Some((wanted, _))) if token.revision.is_some() => {
                    let kept = self.views.listings.find(&target, |one| one == *wanted);
                    kept.ok_or_else(|| token.expired())?
                }
                _ => match self.listing(&target).await? {
                    Ok(listing) => listing,
                    Err(error) => {
                        page.warnings.push(failure(&target, &error));
                        continue;
                    }
                },
            };
            let omissions = self.views.planner.omissions(&target).join("; ");
            if within.is_none() && !omissions.is_empty() {
                page.warnings.push(format!(
                    "incomplete preview for GitTarget {target}: {omissions}"
                ));
            }
            let rows = &listing.rows;
            let first = within.map_or(0, |(_, last)| rows.partition_point(|row| row.0 <= *last));
            for (name, planned) in &rows[first..] {
                let body = body(&target, planned, listing.commit.as_ref(), Content::Hidden);
                let object = self.view(&target, name.clone(), &body);
                if !(query.selects)(&object) {
                    continue;
                }
                if page.entries.len() == limit {
                    let last = page.entries.last().map(|last| last.object.key.name.clone());
                    return ending_at(page, target, last.map(|last| (listing.revision, last)));
                }
                let revision = page.revision;
                page.entries.push(Arc::new(Versioned { object, revision }));
            }
        }
        Ok(page)
    }

    /// Returns the objects of a target that a name can stand for. Names hold dots, so there may be several.
    async fn candidates(&self, target: &TargetKey, name: &str) -> Result<Vec<ResourceId>, Status> {
        let collections = self.views.planner.collections(target).unwrap_or_default();
        // Without collections, the listing tells a target that is not ready from one that selects nothing.
        if collections.is_empty() || names::may_be_shortened(name) {
            let listing = self.listing(target).await?;
            let listing = listing.map_err(|error| Status::unavailable(failure(target, &error)))?;
            let rows = listing.rows.iter().filter(|row| row.0 == name);
            return Ok(rows.map(|(_, planned)| planned.id.clone()).collect());
        }
        let object_in = |collection| names::object_in(name, target, collection);
        Ok(collections.iter().filter_map(object_in).collect())
    }

    async fn find(&self, key: &ObjectKey) -> Result<Option<Object>, Status> {
        let Views { planner, queue, .. } = &self.views;
        let mut not_found = Ok(None);
        for target in self.targets(key.namespace.as_deref(), Some(&key.name)) {
            // The name may also belong to a later target.
            let candidates = self.candidates(&target, &key.name).await;
            let candidates = candidates.unwrap_or_else(|status| {
                not_found = Err(status);
                Vec::new()
            });
            for id in candidates {
                let slot = queue.slot().await?;
                let plan = slot.plan(planner, &target, PlanRequest::Live(id)).await;
                let plan = plan.map_err(|error| Status::unavailable(failure(&target, &error)))?;
                let Some(planned) = plan.objects.first() else {
                    continue;
                };
                let body = |content| body(&target, planned, plan.commit.as_ref(), content);
                let name = key.name.clone();
                let mut object = self.view(&target, name, &body(Content::Hidden));
                let requires = access::to_content(planner.as_ref(), &target, Some(&planned.id));
                names::restrict(&mut object, requires, &body(Content::Shown));
                return Ok(Some(object));
            }
        }
        not_found
    }
}

impl Resource for PlacementPreviews {
    fn definition(&self) -> &Definition {
        &self.definition
    }

    fn get<'a>(&'a self, key: &'a ObjectKey) -> Answer<'a, (Option<Arc<Versioned>>, u64)> {
        Box::pin(async move {
            let revision = self.views.next_revision();
            let versioned = |object| Arc::new(Versioned { object, revision });
            Ok((self.find(key).await?.map(versioned), revision))
        })
    }

    fn list<'a>(&'a self, query: ListQuery<'a>) -> Answer<'a, Page> {
        Box::pin(self.page(query))
    }

    fn cells(&self, object: &Object, _: Timestamp) -> Vec<Value> {
        let commit: String = text_at(object, "status.commit").chars().take(12).collect();
        vec![
            json!(text_at(object, "spec.gitTarget")),
            json!(text_at(object, "spec.object.kind")),
            json!(subject_name(object)),
            json!(text_at(object, "status.action")),
            json!(text_at(object, "status.path")),
            json!(text_at(object, "status.reason")),
            json!(commit),
        ]
    }

    fn field(&self, object: &Object, label: &str) -> Option<String> {
        Some(text_at(object, label).to_owned())
    }
}

fn body(
    target: &TargetKey,
    planned: &Planned,
    commit: Option<&CommitId>,
    content: Content,
) -> Body {
    Body {
        spec: Subject {
            git_target: target.name.to_string(),
            object: Some(object_ref(&planned.id, Some(&planned.served))),
        },
        status: placement_status(planned, commit, content),
    }
}

/// Sorts targets as the names of their previews sort.
fn order(target: &TargetKey) -> (String, String) {
    (target.namespace.to_string(), format!("{}.", target.name))
}

fn position_in(token: &Continue) -> Result<Position, Status> {
    serde_json::from_str(&token.position).map_err(|_| invalid_token())
}
