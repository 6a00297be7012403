//! `GitChange`: one recent change, and whether it has reached Git.

use std::sync::Arc;

use aggregation::openapi::schema_of;
use aggregation::table::age;
use aggregation::{Column, Definition, Object, Resource, Scope, Snapshot, Verb};
use crds::views::change::{self, FieldStatus, FieldValues, Spec, State, Status};
use futures::future::BoxFuture;
use jiff::Timestamp;
use model::Operation;
use model::fields::Place;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use status_store::ledger::{
    ChangeSubject, Commit, EditResult, Entry, FieldEdit, Held, InGit, Kept, Live, ProposalState,
    Whereabouts,
};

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

fn field_values(field: &FieldEdit) -> FieldValues {
    let json = |held: &Held| match &held.shown {
        Kept::Value(value) => Some(value.to_string()),
        Kept::Absent | Kept::Masked(_) => None,
    };
    let [old_mask, new_mask] = [&field.old, &field.new].map(|held| match held.shown {
        Kept::Masked(why) => Some(why),
        Kept::Absent | Kept::Value(_) => None,
    });
    let (old_position, new_parents) = match field.place {
        Some(Place::Position(position)) => (Some(position), None),
        Some(Place::NewParents(count)) => (None, Some(count)),
        None => (None, None),
    };
    FieldValues {
        old_position,
        new_parents,
        field: field.name.to_string(),
        old: json(&field.old),
        new: json(&field.new),
        old_masked: old_mask.map(|_| true),
        new_masked: new_mask.map(|_| true),
        masked_because: new_mask.or(old_mask).map(|why| format!("{why:?}")),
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

/// Returns the view of an entry, and its copy if it has one. `is_lost` says that its target lists it as a lost edit.
pub(crate) fn project(planner: &dyn PlanSource, entry: &Entry, is_lost: bool) -> Vec<Object> {
    let lost = is_lost.then(|| entry.with_reverted_losses());
    let entry = lost.as_ref().unwrap_or(entry);
    let target = &entry.id.target;
    let (operation, id, collection) = match &entry.id.subject {
        ChangeSubject::Object(id, Operation::Create) => ("Create", Some(id), None),
        ChangeSubject::Object(id, Operation::Update) => ("Update", Some(id), None),
        ChangeSubject::Object(id, Operation::Delete) => ("Delete", Some(id), None),
        ChangeSubject::Snapshot(collection) => ("Snapshot", None, Some(collection)),
    };
    let has_all_fields = entry.edit.as_ref().is_some_and(|it| it.has_all_fields);
    let with_values = || entry.fields.iter().filter(|field| field.has_values);
    let body = |content: Content, is_copy: bool| Body {
        spec: Spec {
            git_target: target.name.to_string(),
            git_target_namespace: is_copy.then(|| target.namespace.to_string()),
            operation: operation.to_owned(),
            object: id.map(|id| object_ref(id, Some(&entry.served))),
            collection: collection.map(ToString::to_string),
            resource_version: entry.resource_version.clone(),
            author: content.author(&entry.author),
            fields: content.field_names(&entry.names(), Some(&entry.served)),
            values: match content {
                Content::Shown => with_values().map(field_values).collect(),
                Content::Hidden => Vec::new(),
            },
            has_all_fields: (content == Content::Shown && has_all_fields).then_some(true),
        },
        status: status(entry, content, is_copy, is_lost),
    };
    let view = |is_copy| {
        let name = names::of_change(&entry.id, entry.at);
        let mut object = names::view(KIND, target, name, &body(Content::Hidden, is_copy));
        object.created = Some(timestamp(entry.at));
        let requires = access::to_content(planner, target, id);
        names::restrict(&mut object, requires, &body(Content::Shown, is_copy));
        object
    };

    let namespace = names::editors_namespace(planner, target, id);
    let copy = namespace.map(|namespace| names::into_copy(view(true), target, namespace));
    std::iter::once(view(false)).chain(copy).collect()
}

/// Describes one field, or the sum of all. A copy has its cause in the editor's words.
fn field_status(entry: &Entry, at: &Whereabouts, is_copy: bool, is_lost: bool) -> FieldStatus {
    let commit = at.git.commit();
    let state = match (&at.git, commit.and_then(Commit::proposal_state)) {
        (InGit::Pending(_), _) => State::Pending,
        (InGit::Unchanged, _) => State::Unchanged,
        (InGit::Refused(_) | InGit::PartlyCommitted(..), _) => State::NotWritten,
        (InGit::Committed(_), None | Some(ProposalState::Merged)) => State::Pushed,
        (InGit::Committed(_), Some(ProposalState::Proposed)) => State::Proposed,
        (InGit::Committed(_), Some(ProposalState::Withdrawn)) => State::Withdrawn,
    };
    let cause = at.git.cause().map(|cause| match is_copy {
        true => cause.of_edit(entry.applier.as_ref(), at.git.is_pending()),
        false => status_store::Cause::clone(cause),
    });
    let cause = cause.as_ref();
    FieldStatus {
        field: String::new(),
        state,
        result: on_the_wire(at.result()),
        commit: commit.map(|commit| commit.id.to_string()),
        deployed: (at.result_in_git() == EditResult::Deployed).then_some(true),
        reverted: (at.live == Live::Reverted && entry.edit.is_some()).then_some(true),
        lost: is_lost.then_some(true),
        reason: cause.map(|it| it.reason.clone()),
        issue: cause
            .and_then(|cause| cause.issue)
            .map(|issue| issue.as_str().to_owned()),
        message: cause.map(|it| it.message.clone()),
        remedy: cause.map(|it| it.remedy.clone()),
    }
}

fn status(entry: &Entry, content: Content, is_copy: bool, is_lost: bool) -> Status {
    let of_field = |field: &FieldEdit| {
        let is_lost = is_lost && field.is_lost();
        FieldStatus {
            field: field.name.to_string(),
            ..field_status(entry, &entry.whereabouts_of(field), is_copy, is_lost)
        }
    };
    let sum = field_status(entry, &entry.whereabouts(), is_copy, is_lost);
    let (is_edit, is_shown) = (entry.edit.is_some(), content == Content::Shown);
    let proposal = entry.commit().and_then(|commit| commit.proposal.as_ref());
    Status {
        state: sum.state,
        result: is_edit.then_some(sum.result),
        fields: match is_edit && is_shown {
            true => entry.fields_with_results().map(of_field).collect(),
            false => Vec::new(),
        },
        commit: sum.commit,
        deployed: sum.deployed,
        kept_until: (entry.kept_until).map(|until| format!("{:.0}", timestamp(until))),
        reverted: sum.reverted,
        lost: sum.lost,
        diff: match is_shown {
            true => entry.diff().to_owned(),
            false => String::new(),
        },
        values_file: (entry.values_file.as_ref())
            .filter(|_| entry.commit().is_some() && !is_copy)
            .map(ToString::to_string),
        side_effects: match is_shown {
            true => entry.side_effects().to_vec(),
            false => Vec::new(),
        },
        image_policy: entry.image_policy().filter(|_| is_shown).map(str::to_owned),
        pull_request_url: proposal.and_then(|it| it.url.as_deref()).map(str::to_owned),
        reason: sum.reason,
        issue: sum.issue,
        message: sum.message,
        remedy: sum.remedy,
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
