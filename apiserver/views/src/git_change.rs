//! `GitChange`: one recent change, and whether it has reached Git.

use std::sync::Arc;

use aggregation::openapi::schema_of;
use aggregation::table::age;
use aggregation::{Column, Definition, Object, Resource, Scope, Snapshot, Verb};
use crds::views::change::{self, FieldValues, Spec, State, Status};
use futures::future::BoxFuture;
use jiff::Timestamp;
use model::Operation;
use model::fields::Place;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use status_store::change_log::{EditResult, Liveness, ProposalState, Row};
use status_store::{ChangeState, ChangeSubject, EditedValue, Kept};

use crate::fields::{Content, at, column, object_ref, text_at};
use crate::time::timestamp;
use crate::{PlanSource, Views, access, names};

const KIND: &str = "GitChange";
/// How many fields a table cell names.
const FIELDS_IN_CELL: usize = 2;

const COLUMNS: &[Column] = &[
    column(
        "Object",
        "The object that changed, or the collection of a snapshot.",
        0,
    ),
    column("Author", "Who made the change.", 0),
    column("Fields", "The fields that changed.", 0),
    column("State", "Whether the change has reached Git.", 0),
    column("Commit", "The commit that has it.", 0),
    column("Age", "How long ago it was received.", 0),
    column("Target", "The GitTarget.", 1),
    column("Reason", "Why it is not written.", 1),
    column("URL", "Its pull request.", 1),
];

/// The `GitChange` resource.
pub struct GitChanges {
    definition: Definition,
    views: Views,
}

#[derive(Serialize, JsonSchema)]
struct Body {
    /// What changed, and who changed it.
    spec: Spec,
    /// Whether the change has reached Git.
    status: Status,
}

fn field_values(value: &EditedValue) -> FieldValues {
    let json = |kept: &Kept| match kept {
        Kept::Value(value) => Some(value.to_string()),
        Kept::Absent | Kept::Masked => None,
    };
    let (old_position, new_parents) = match value.place {
        Some(Place::Position(position)) => (Some(position), None),
        Some(Place::NewParents(count)) => (None, Some(count)),
        None => (None, None),
    };
    FieldValues {
        old_position,
        new_parents,
        field: value.field.to_string(),
        old: json(&value.old),
        new: json(&value.new),
        old_masked: (value.old == Kept::Masked).then_some(true),
        new_masked: (value.new == Kept::Masked).then_some(true),
    }
}

impl GitChanges {
    /// Serves what the projector publishes.
    pub fn new(views: Views) -> Self {
        let definition = Definition {
            kind: KIND,
            plural: "gitchanges",
            singular: "gitchange",
            short_names: &[],
            categories: &["gitops"],
            scope: Scope::Namespaced,
            verbs: &[Verb::Get, Verb::List, Verb::Watch],
            description: "GitChange says whether a change in the source cluster has reached Git, and in which \
                          commit. The last 200 changes of each GitTarget are kept until the operator restarts. With \
                          capture: Edits, each namespace has its own 200, and those of the last day outlast a restart.",
            columns: COLUMNS,
            selectable_fields: &[
                "spec.gitTarget",
                "spec.object.kind",
                "spec.object.namespace",
                "spec.object.name",
                "spec.author",
                "status.state",
            ],
            schema: schema_of::<Body>(),
        };
        Self { definition, views }
    }
}

impl Resource for GitChanges {
    fn definition(&self) -> &Definition {
        &self.definition
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.views.refresh_with_changes())
    }

    fn snapshot(&self) -> Arc<Snapshot> {
        self.views.changes.now()
    }

    fn newer_than(&self, revision: u64) -> BoxFuture<'_, ()> {
        Box::pin(self.views.follow(&self.views.changes, revision))
    }

    fn cells(&self, object: &Object, now: Timestamp) -> Vec<Value> {
        let commit: String = text_at(object, "status.commit").chars().take(7).collect();
        vec![
            json!(object_cell(object)),
            json!(text_at(object, "spec.author")),
            json!(fields_cell(object)),
            json!(text_at(object, "status.state")),
            json!(commit),
            json!(object.created.map(|created| age(created, now))),
            json!(text_at(object, "spec.gitTarget")),
            json!(text_at(object, "status.reason")),
            json!(text_at(object, "status.pullRequestURL")),
        ]
    }

    fn field(&self, object: &Object, label: &str) -> Option<String> {
        Some(text_at(object, label).to_owned())
    }

    fn restricted_fields(&self) -> &[&str] {
        &["spec.author"]
    }

    fn has_restricted_cells(&self) -> bool {
        true
    }
}

/// Returns the view of a row, and its copy if it has one.
pub(crate) fn project(planner: &dyn PlanSource, row: &Row, is_lost: bool) -> Vec<Object> {
    let (report, target) = (&row.report, &row.report.target);
    let (operation, id, collection) = match &report.subject {
        ChangeSubject::Object(id, Operation::Create) => ("Create", Some(id), None),
        ChangeSubject::Object(id, Operation::Update) => ("Update", Some(id), None),
        ChangeSubject::Object(id, Operation::Delete) => ("Delete", Some(id), None),
        ChangeSubject::Snapshot(collection) => ("Snapshot", None, Some(collection)),
    };
    let has_all_fields = report.edit.as_ref().is_some_and(|it| it.has_all_fields);
    let body = |content: Content, is_copy: bool| Body {
        spec: Spec {
            git_target: target.name.to_string(),
            git_target_namespace: is_copy.then(|| target.namespace.to_string()),
            operation: operation.to_owned(),
            object: id.map(|id| object_ref(id, Some(&report.served))),
            collection: collection.map(ToString::to_string),
            resource_version: report.resource_version.clone(),
            author: content.author(&report.author),
            fields: content.field_names(&report.fields, Some(&report.served)),
            values: match content {
                Content::Shown => row.values().iter().map(field_values).collect(),
                Content::Hidden => Vec::new(),
            },
            has_all_fields: (content == Content::Shown && has_all_fields).then_some(true),
        },
        status: Status {
            lost: is_lost.then_some(true),
            ..status(row, content, is_copy, is_lost)
        },
    };
    let view = |is_copy| {
        let name = names::of_change(target, report.at, report.id);
        let mut object = names::view(KIND, target, name, &body(Content::Hidden, is_copy));
        object.created = Some(timestamp(report.at));
        let requires = access::to_content(planner, target, id);
        names::restrict(&mut object, requires, &body(Content::Shown, is_copy));
        object
    };

    let namespace = names::editors_namespace(planner, target, id);
    let copy = namespace.map(|namespace| names::into_copy(view(true), target, namespace));
    std::iter::once(view(false)).chain(copy).collect()
}

fn status(row: &Row, content: Content, is_copy: bool, is_lost: bool) -> Status {
    let proposal = row.proposal.as_ref();
    let state = match &row.report.state {
        ChangeState::Pending => State::Pending,
        ChangeState::Pushed(_) => match proposal.map(|it| it.state) {
            None | Some(ProposalState::Merged) => State::Pushed,
            Some(ProposalState::Proposed) => State::Proposed,
            Some(ProposalState::Withdrawn) => State::Withdrawn,
        },
        ChangeState::Unchanged | ChangeState::Ignored => State::Unchanged,
        ChangeState::NotWritten { .. } => State::NotWritten,
    };
    let cause = match is_copy {
        true => row.cause_for_editor(),
        false => row.cause().cloned(),
    };
    let cause = cause.as_ref();
    let result = row.result_beside(is_lost);
    Status {
        result: row.report.edit.as_ref().map(|_| on_the_wire(result)),
        deployed: (row.result_in_git() == EditResult::Deployed).then_some(true),
        kept_until: match row.liveness {
            Some(Liveness::KeptUntil(until)) => Some(format!("{:.0}", timestamp(until))),
            Some(Liveness::Reverted | Liveness::Released(_)) | None => None,
        },
        reverted: row.is_reverted().then_some(true),
        lost: None,
        diff: match content {
            Content::Shown => row.diff().to_owned(),
            Content::Hidden => String::new(),
        },
        state,
        commit: row.commit().map(ToString::to_string),
        values_file: row
            .commit()
            .and(row.report.values_file.as_ref())
            .filter(|_| !is_copy)
            .map(ToString::to_string),
        side_effects: match content {
            Content::Shown => row.side_effects().to_vec(),
            Content::Hidden => Vec::new(),
        },
        pull_request_url: proposal.and_then(|it| it.url.as_deref()).map(str::to_owned),
        reason: cause.map(|it| it.reason.clone()),
        issue: cause
            .and_then(|cause| cause.issue)
            .map(|issue| issue.as_str().to_owned()),
        message: cause.map(|it| it.message.clone()),
        remedy: cause.map(|it| it.remedy.clone()),
        content_hidden: None,
    }
}

fn on_the_wire(result: EditResult) -> change::EditResult {
    match result {
        EditResult::Waits => change::EditResult::Waits,
        EditResult::WaitsForReview => change::EditResult::WaitsForReview,
        EditResult::Committed => change::EditResult::Committed,
        EditResult::NotDeployed => change::EditResult::NotDeployed,
        EditResult::Deployed => change::EditResult::Deployed,
        EditResult::Reverted => change::EditResult::Reverted,
        EditResult::Undone => change::EditResult::Undone,
        EditResult::Replaced => change::EditResult::Replaced,
        EditResult::NotCommitted => change::EditResult::NotCommitted,
        EditResult::PartlyCommitted => change::EditResult::PartlyCommitted,
    }
}

/// Names the object's namespace only if it is not the target's.
fn object_cell(object: &Object) -> String {
    let (kind, name) = (
        text_at(object, "spec.object.kind"),
        text_at(object, "spec.object.name"),
    );
    match at(object, "spec.object.namespace").as_str() {
        _ if kind.is_empty() => text_at(object, "spec.collection").to_owned(),
        Some(other) if Some(other) != object.key.namespace.as_deref() => {
            format!("{kind}/{name} in {other}")
        }
        _ => format!("{kind}/{name}"),
    }
}

fn fields_cell(object: &Object) -> String {
    let Some(fields) = at(object, "spec.fields").as_array() else {
        return format!("({})", text_at(object, "spec.operation").to_lowercase());
    };
    let first = fields.iter().filter_map(Value::as_str).take(FIELDS_IN_CELL);
    let more = (fields.len() > FIELDS_IN_CELL).then_some("...");
    Vec::from_iter(first.map(abbreviated).chain(more)).join(",")
}

/// Drops the path up to the last list item, which leaves `image` of a container's image. A variable keeps its name.
fn abbreviated(field: &str) -> &str {
    let variable = field.rfind("env[").map(|at| &field[at..]);
    variable.unwrap_or_else(|| field.rsplit_once("].").map_or(field, |(_, rest)| rest))
}
