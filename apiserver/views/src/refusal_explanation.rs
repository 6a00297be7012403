//! `RefusalExplanation`: one current refusal, with its cause and fix.

use std::sync::Arc;

use aggregation::openapi::schema_of;
use aggregation::table::age;
use aggregation::{Column, Definition, Object, Resource, Scope, Snapshot, Verb};
use futures::future::BoxFuture;
use jiff::Timestamp;
use model::{Refusal, RefusalScope, TargetKey};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use status_store::{Explanation, Explanations, FolderState, MAX_EXPLAINED, TargetView};

use crate::fields::{
    Content, ObjectRef, RefusalStatus, Subject, at, column, subject_name, text_at,
};
use crate::time::{text, timestamp};
use crate::{Planner, Views, access, names};

const KIND: &str = "RefusalExplanation";

const COLUMNS: &[Column] = &[
    column("Target", "The GitTarget.", 0),
    column("Object", "The object that is not written.", 0),
    column("Reason", "Why it is refused.", 0),
    column("Location", "The file and line of the cause.", 0),
    column("Age", "How long it has been refused.", 0),
    column("Message", "What happened.", 1),
];

/// The `RefusalExplanation` resource.
pub struct RefusalExplanations {
    definition: Definition,
    views: Views,
}

#[derive(Serialize, JsonSchema)]
struct Body {
    /// The target, and the object if the refusal is about one.
    spec: Subject,
    /// Why it is refused, and what to do.
    status: Status,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Status {
    #[serde(flatten)]
    refusal: RefusalStatus,
    /// The commit that it was last refused on.
    #[serde(skip_serializing_if = "Option::is_none")]
    commit: Option<String>,
    /// When the running operator first refused it.
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<String>,
    /// True if fields are left out because you may not see the content of the object or folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    content_hidden: Option<bool>,
}

impl RefusalExplanations {
    /// Serves what the projector publishes.
    pub fn new(views: Views) -> Self {
        let definition = Definition {
            kind: KIND,
            plural: "refusalexplanations",
            singular: "refusalexplanation",
            short_names: &["refusal", "refusals"],
            categories: &["gitops"],
            scope: Scope::Namespaced,
            verbs: &[Verb::Get, Verb::List, Verb::Watch],
            description: "RefusalExplanation says why a GitTarget does not write a folder or an object, and how \
                          to fix that. It disappears when the cause is gone.",
            columns: COLUMNS,
            selectable_fields: &[
                "spec.gitTarget",
                "spec.object.kind",
                "spec.object.namespace",
                "spec.object.name",
                "status.reason",
                "status.scope",
            ],
            schema: schema_of::<Body>(),
        };
        Self { definition, views }
    }
}

impl Resource for RefusalExplanations {
    fn definition(&self) -> &Definition {
        &self.definition
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.views.refresh())
    }

    fn snapshot(&self) -> Arc<Snapshot> {
        self.views.refusals.now()
    }

    fn newer_than(&self, revision: u64) -> BoxFuture<'_, ()> {
        Box::pin(self.views.follow(&self.views.refusals, revision))
    }

    fn cells(&self, object: &Object, now: Timestamp) -> Vec<Value> {
        let subject = match text_at(object, "spec.object.kind") {
            "" => "(folder)".to_owned(),
            kind => format!("{kind} {}", subject_name(object)),
        };
        let mut location = text_at(object, "status.file").to_owned();
        if let Some(line) = at(object, "status.line").as_u64() {
            location = format!("{location}:{line}");
        }
        vec![
            json!(text_at(object, "spec.gitTarget")),
            json!(subject),
            json!(text_at(object, "status.reason")),
            json!(location),
            json!(object.created.map(|created| age(created, now))),
            json!(text_at(object, "status.message")),
        ]
    }

    fn field(&self, object: &Object, label: &str) -> Option<String> {
        Some(text_at(object, label).to_owned())
    }
}

/// Projects the first refusals of a target. The status store lists the current ones; the explanations add details.
pub(crate) fn project(
    planner: &dyn Planner,
    target: &TargetKey,
    view: &TargetView,
    explanations: Option<&Explanations>,
) -> Vec<Object> {
    let issues = match &view.folder {
        FolderState::Refused(issues) => issues.as_slice(),
        FolderState::NotChecked | FolderState::Accepted => &[],
    };
    let refusals = issues.iter().chain(&view.refused).take(MAX_EXPLAINED);
    let project_one = |refusal: &Refusal| match explanations.and_then(|all| all.of(refusal)) {
        Some(explanation) => object_of(planner, target, explanation),
        None => object_of(planner, target, &Explanation::bare(refusal.clone())),
    };
    refusals.map(project_one).collect()
}

fn object_of(planner: &dyn Planner, target: &TargetKey, explanation: &Explanation) -> Object {
    let refusal = &explanation.refusal;
    let id = refusal.object.as_ref();
    let id = id.filter(|_| refusal.scope != RefusalScope::Folder);
    let spec = Subject {
        git_target: target.name.to_string(),
        object: id.map(|id| ObjectRef::new(id, planner.served(target, &id.type_id).as_ref())),
    };
    let body = |content| Body {
        spec: spec.clone(),
        status: Status {
            refusal: RefusalStatus::new(explanation, content),
            commit: explanation.commit.as_ref().map(ToString::to_string),
            since: explanation.since.map(text),
            content_hidden: None,
        },
    };
    let name = match (id, refusal.issue) {
        (Some(id), _) => names::of_object(target, id),
        (None, issue) => {
            let issue = issue.map_or(refusal.code.as_str(), |issue| issue.as_str());
            names::of_issue(target, issue, &refusal.to_string())
        }
    };
    let mut object = names::view(KIND, target, name, &body(Content::Hidden));
    object.created = explanation.since.map(timestamp);
    let requires = access::to_content(planner, target, id);
    names::restrict(&mut object, requires, &body(Content::Shown));
    object
}
