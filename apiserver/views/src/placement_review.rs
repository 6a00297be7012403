//! `PlacementReview`: what a target would write for a manifest that the caller submits.

use std::collections::BTreeMap;
use std::sync::Arc;

use aggregation::openapi::schema_of;
use aggregation::resource::{Answer, Permits};
use aggregation::selector::LabelSelector;
use aggregation::status::{Cause, Status};
use aggregation::{Definition, Object, Resource, Scope, Verb};
use crds::views::placement::PlacementStatus;
use jiff::Timestamp;
use model::{Collection, CommitId, Namespace, ObjectName, TargetKey};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::fields::{Content, placement_status};
use crate::plan_source::{Action, PlanError, PlanRequest, Planned};
use crate::queue::{Slot, failure};
use crate::{GROUP, Views, access, names};

const KIND: &str = "PlacementReview";

/// The `PlacementReview` resource.
pub struct PlacementReviews {
    definition: Definition,
    views: Views,
}

#[derive(Serialize, JsonSchema)]
struct Body {
    /// The target and manifest to review.
    spec: Spec,
    /// The result of the review.
    status: Option<ReviewStatus>,
}

#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Spec {
    /// The GitTarget, in the namespace of the review.
    git_target_ref: TargetRef,
    /// Upsert (the default) asks what is written if the object looks like this, Delete what happens if it is deleted.
    #[serde(default)]
    operation: Operation,
    /// A manifest. The object need not exist, and no rule needs to select it. Its namespace defaults to that
    /// of the review. The answer repeats only its apiVersion, kind, namespace and name.
    #[schemars(extend("x-kubernetes-preserve-unknown-fields" = true))]
    object: Map<String, Value>,
}

#[derive(Clone, Serialize, Deserialize, JsonSchema)]
struct TargetRef {
    /// The name of the GitTarget.
    name: String,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
enum Operation {
    #[default]
    Upsert,
    Delete,
}

#[derive(Serialize, JsonSchema)]
struct ReviewStatus {
    /// Whether a rule of the target selects an object with this type, namespace and labels.
    selected: bool,
    #[serde(flatten)]
    placement: PlacementStatus,
}

impl PlacementReviews {
    /// Serves what the planner computes.
    pub fn new(views: Views) -> Self {
        let definition = Definition {
            kind: KIND,
            plural: "placementreviews",
            singular: "placementreview",
            short_names: &[],
            // `kubectl get` on a category fails for a kind that cannot be listed.
            categories: &[],
            scope: Scope::Namespaced,
            verbs: &[Verb::Create],
            description: "PlacementReview asks what a GitTarget would write to Git for a manifest. Create it with \
                          -o yaml to read the answer; nothing is stored or written.",
            columns: &[],
            selectable_fields: &[],
            schema: schema_of::<Body>(),
        };
        Self { definition, views }
    }

    async fn review(
        &self,
        namespace: &str,
        name: Option<&str>,
        mut body: Map<String, Value>,
        slot: Slot,
    ) -> Result<Object, Status> {
        let invalid = |field: &str, message: String| {
            let cause = Cause::new("FieldValueInvalid", field, message);
            Status::invalid(GROUP, KIND, name.unwrap_or_default(), vec![cause])
        };
        let spec = serde_json::from_value(body.remove("spec").unwrap_or_default());
        let mut spec: Spec = spec.map_err(|error| invalid("spec", error.to_string()))?;
        let planner = &self.views.planner;
        let target_name = &spec.git_target_ref.name;
        let found = target_key(namespace, target_name)
            .and_then(|target| Some((planner.collections(&target)?, target)));
        let (collections, target) = found.ok_or_else(|| {
            let message = format!(
                "GitTarget {target_name:?} does not exist or is not active; see kubectl get gittargets -n {namespace}"
            );
            invalid("spec.gitTargetRef.name", message)
        })?;

        let manifest = std::mem::take(&mut spec.object);
        let labels = labels_of(&manifest);
        let request = match spec.operation {
            Operation::Upsert => PlanRequest::Upsert(manifest),
            Operation::Delete => PlanRequest::Delete(manifest),
        };
        let plan = slot.plan(planner, &target, request).await;
        let plan = plan.map_err(|error| match error {
            PlanError::InvalidManifest(why) => invalid("spec.object", why),
            PlanError::Unavailable(_) => Status::unavailable(failure(&target, &error)),
        })?;
        let planned = plan.objects.first();
        let planned = planned.ok_or_else(|| Status::internal("the planner returned no result"))?;

        spec.object = identity_of(planned);
        let selects = |collection: &Collection| {
            let selector = LabelSelector::parse(collection.selector.as_str());
            collection.holds(&planned.id) && selector.is_ok_and(|one| one.matches(&labels))
        };
        let body = |placement| Body {
            spec: spec.clone(),
            status: Some(ReviewStatus {
                selected: collections.iter().any(selects),
                placement,
            }),
        };
        let commit = plan.commit.as_ref();
        let name = name.map_or_else(|| names::of_object(&target, &planned.id), str::to_owned);
        if !planner.is_granted(&target, &planned.id) {
            // The right to update the target must not open what other tenants have in the repository.
            let status = ungranted_status(planned, spec.operation, commit);
            return Ok(names::view(KIND, &target, name, &body(status)));
        }
        let mut object = names::view(KIND, &target, name, &body(public_status(planned, commit)));
        let requires = access::to_content(planner.as_ref(), &target, Some(&planned.id));
        let full = body(placement_status(planned, commit, Content::Shown));
        names::restrict(&mut object, requires, &full);
        Ok(object)
    }
}

impl Resource for PlacementReviews {
    fn definition(&self) -> &Definition {
        &self.definition
    }

    fn reserve(&self) -> Answer<'_, Permits> {
        Box::pin(async { Ok(self.views.queue.slot().await?.0) })
    }

    fn create<'a>(
        &'a self,
        namespace: Option<&'a str>,
        name: Option<&'a str>,
        body: Map<String, Value>,
        permits: Permits,
    ) -> Answer<'a, Object> {
        Box::pin(self.review(namespace.unwrap_or_default(), name, body, Slot(permits)))
    }

    fn cells(&self, _: &Object, _: Timestamp) -> Vec<Value> {
        Vec::new()
    }
}

/// Returns the answer for a caller who may not see the content. It must not say whether the manifest
/// matches the document, because that would confirm a guessed value.
fn public_status(planned: &Planned, commit: Option<&CommitId>) -> PlacementStatus {
    if !planned.compares_content {
        return placement_status(planned, commit, Content::Hidden);
    }
    let message = "the answer depends on the content of the object in Git, which you may not see";
    unknown_status(planned, ("ContentHidden", message), commit)
}

/// Returns the answer for an object that the target may not mirror. It has at most the path of a new document.
fn ungranted_status(
    planned: &Planned,
    operation: Operation,
    commit: Option<&CommitId>,
) -> PlacementStatus {
    let status = match operation {
        Operation::Upsert if !planned.compares_content && planned.action != Action::None => {
            placement_status(planned, commit, Content::Hidden)
        }
        Operation::Upsert | Operation::Delete => {
            let message = "the KubeProvider does not let this target mirror the object, so its document in Git is not \
                           shown";
            unknown_status(planned, ("NotGranted", message), commit)
        }
    };
    PlacementStatus {
        content_hidden: Some(true),
        ..status
    }
}

fn unknown_status(
    planned: &Planned,
    (reason, message): (&'static str, &str),
    commit: Option<&CommitId>,
) -> PlacementStatus {
    let unknown = Planned {
        why: Some((reason, message.to_owned())),
        ..Planned::new(
            planned.id.clone(),
            Arc::clone(&planned.served),
            Action::Unknown,
        )
    };
    placement_status(&unknown, commit, Content::Hidden)
}

fn target_key(namespace: &str, name: &str) -> Option<TargetKey> {
    Some(TargetKey {
        namespace: Namespace::new(namespace).ok()?,
        name: ObjectName::new(name).ok()?,
    })
}

fn labels_of(manifest: &Map<String, Value>) -> BTreeMap<String, String> {
    let labels = manifest.get("metadata").map(|metadata| &metadata["labels"]);
    let labels = labels.and_then(Value::as_object).into_iter().flatten();
    labels
        .filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
        .collect()
}

/// The answer never repeats the manifest, which may be a Secret.
fn identity_of(planned: &Planned) -> Map<String, Value> {
    let mut metadata = json!({"name": planned.id.name});
    if let Some(namespace) = &planned.id.namespace {
        metadata["namespace"] = json!(namespace);
    }
    Map::from_iter([
        ("apiVersion".to_owned(), json!(planned.served.api_version())),
        ("kind".to_owned(), json!(planned.served.kind)),
        ("metadata".to_owned(), metadata),
    ])
}
