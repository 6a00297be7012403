//! `RefusalExplanation`: one current refusal, with its cause and fix.

use std::collections::BTreeSet;
use std::sync::Arc;

use aggregation::openapi::schema_of;
use aggregation::table::age;
use aggregation::{Column, Definition, Object, Resource, Scope, Snapshot, Verb};
use crds::views::Subject;
use crds::views::refusal::{Period, Spec, Status};
use futures::future::BoxFuture;
use jiff::Timestamp;
use model::{Refusal, RefusalScope, ResourceId, TargetKey};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use status_store::{
    Cause, Explanation, Explanations, FolderState, MAX_EXPLAINED, TargetView, Unwritten,
    UnwrittenKind,
};

use crate::fields::{Content, at, column, object_ref, refusal_status, subject_name, text_at};
use crate::time::{text, timestamp};
use crate::{PlanSource, Views, access, names};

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
    spec: Spec,
    /// Why it is refused, and what to do.
    status: Status,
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
                "spec.author",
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
            "" if at(object, "status.period").is_object() => "(period)".to_owned(),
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

    fn restricted_fields(&self) -> &[&str] {
        &["spec.author"]
    }

    fn field(&self, object: &Object, label: &str) -> Option<String> {
        Some(text_at(object, label).to_owned())
    }
}

/// Projects the first refusals of a target. The status store lists the current ones; the explanations add details.
pub(crate) fn project(
    planner: &dyn PlanSource,
    target: &TargetKey,
    view: &TargetView,
    explanations: Option<&Explanations>,
) -> Vec<Object> {
    let issues = match &view.folder {
        FolderState::Refused(issues) => issues.as_slice(),
        FolderState::NotChecked | FolderState::Accepted => &[],
    };
    let mut entries: Vec<&Unwritten> = view.unwritten.entries.iter().map(AsRef::as_ref).collect();
    entries.extend(view.lost.iter().filter(|entry| entry.period.is_some()));
    // Refused content comes first, and so has the plain name of its object.
    entries.sort_by_key(|entry| entry.kind);
    let entries = entries
        .into_iter()
        .map(|entry| (&entry.refusal, Some(entry)));
    let issues = issues.iter().take(MAX_EXPLAINED).map(|issue| (issue, None));
    let (mut taken, mut objects) = (BTreeSet::new(), Vec::new());
    for (refusal, entry) in issues.chain(entries) {
        let preferred = name_of(target, refusal, entry);
        let mut name = preferred.clone();
        while !taken.insert(name.clone()) {
            name = names::variant(&preferred, &name);
        }
        let bare = Explanation::bare(refusal.clone());
        let explanation = explanations
            .and_then(|all| all.of(refusal))
            .unwrap_or(&bare);
        if let Some(namespace) = names::editors_namespace(planner, target, subject_of(refusal)) {
            let copy = object_of(
                planner,
                target,
                name.clone(),
                &for_editor(refusal),
                entry,
                true,
            );
            objects.push(names::into_copy(copy, target, namespace));
        }
        objects.push(object_of(planner, target, name, explanation, entry, false));
    }
    objects
}

/// Leaves out the files and the planner's words, which may be about other namespaces.
fn for_editor(refusal: &Refusal) -> Explanation {
    let Cause {
        message, remedy, ..
    } = Cause::from(refusal).in_editors_words();
    Explanation::bare(Refusal {
        at: None,
        message,
        remedy,
        ..refusal.clone()
    })
}

fn subject_of(refusal: &Refusal) -> Option<&ResourceId> {
    refusal
        .object
        .as_ref()
        .filter(|_| refusal.scope != RefusalScope::Folder)
}

fn name_of(target: &TargetKey, refusal: &Refusal, entry: Option<&Unwritten>) -> String {
    let Some(id) = subject_of(refusal) else {
        let issue = refusal
            .issue
            .map_or(refusal.code.as_str(), |issue| issue.as_str());
        // A period keeps its name while it grows.
        let start = entry.and_then(|it| it.period).map(|it| it.from.to_string());
        return names::of_issue(target, issue, &start.unwrap_or_else(|| refusal.to_string()));
    };
    let name = names::of_object(target, id);
    match entry.map(|it| it.kind) {
        None | Some(UnwrittenKind::Refused | UnwrittenKind::Deletion) => name,
        Some(kind) => names::variant(&name, &format!("{kind:?}/{}", refusal.code)),
    }
}

fn object_of(
    planner: &dyn PlanSource,
    target: &TargetKey,
    name: String,
    explanation: &Explanation,
    entry: Option<&Unwritten>,
    is_copy: bool,
) -> Object {
    let id = subject_of(&explanation.refusal);
    let served = id.and_then(|id| planner.served(target, &id.type_id));
    let since = entry.map(|it| it.since).or(explanation.since);
    let fields = entry.map(|it| it.fields.as_slice()).unwrap_or_default();
    let body = |content: Content| Body {
        spec: Spec {
            subject: Subject {
                git_target: target.name.to_string(),
                object: id.map(|id| object_ref(id, served.as_ref())),
            },
            git_target_namespace: is_copy.then(|| target.namespace.to_string()),
            author: entry.and_then(|it| content.author(&it.author)),
        },
        status: Status {
            refusal: refusal_status(explanation, content),
            fields: content.field_names(fields, served.as_ref()),
            period: entry.and_then(|it| it.period).map(|it| Period {
                from: text(it.from),
                to: text(it.to),
            }),
            commit: explanation.commit.as_ref().map(ToString::to_string),
            since: since.map(text),
            content_hidden: None,
        },
    };
    let mut object = names::view(KIND, target, name, &body(Content::Hidden));
    object.created = since.map(timestamp);
    let requires = access::to_content(planner, target, id);
    names::restrict(&mut object, requires, &body(Content::Shown));
    object
}
