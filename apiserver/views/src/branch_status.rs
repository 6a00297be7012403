//! `BranchStatus`: the live state of one `GitBranch`.

use std::sync::Arc;

use aggregation::openapi::schema_of;
use aggregation::table::age;
use aggregation::{
    Column, ColumnType, Definition, Object, ObjectKey, Resource, Scope, Snapshot, Verb,
};
use futures::future::BoxFuture;
use jiff::Timestamp;
use model::{Author, GitBranchKey, PullRequestState};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value, json};
use status_store::{
    BranchEntry, BranchView, FolderState, IntakeState, JournalState, ProvedBy, Publication,
    PublicationErrorKind, UnwrittenKind,
};

use crate::Views;
use crate::applier_status::Applier;
use crate::processed::Processed;
use crate::time::{text, timestamp};

/// The `BranchStatus` resource.
pub struct BranchStatuses {
    definition: Definition,
    views: Views,
}

/// The fields of a `BranchStatus` other than its metadata.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Body {
    /// The repository and branch.
    spec: Spec,
    /// The latest state of the branch writer.
    status: Status,
}

/// The repository and branch.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Spec {
    /// The GitProvider whose credential writes the branch, as namespace/name.
    git_provider: String,
    /// The repository, without scheme, user and .git.
    repository: String,
    /// The branch.
    branch: String,
}

/// The latest state of the branch writer. Times are absolute; kubectl shows some of them as ages.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Status {
    /// Ready says that publishing works, and Published that every accepted change has been pushed.
    conditions: Vec<Condition>,
    /// True when nothing blocks publishing.
    ready: bool,
    /// Why it is not ready: Unreachable, Credential, PushRefused, ParentMissing, Contended, Store, Signing, Waiting
    /// (queued by the concurrency limit for the host) or JournalUnread.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// A human-readable description of the state.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    /// When publishing started to fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    failing_since: Option<String>,
    /// How many attempts failed in a row.
    #[serde(skip_serializing_if = "Option::is_none")]
    failed_attempts: Option<u32>,
    /// When the next attempt is made.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_retry_at: Option<String>,
    /// The tip of the branch on the remote; absent until the remote has been read, empty if the branch does not exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    commit: Option<String>,
    /// When the tip was last verified.
    #[serde(skip_serializing_if = "Option::is_none")]
    verified_at: Option<String>,
    /// The operation that verified the tip: Push or Fetch.
    #[serde(skip_serializing_if = "Option::is_none")]
    verified_by: Option<String>,
    /// The oldest open commit window. The objects of the others count as queued.
    #[serde(skip_serializing_if = "Option::is_none")]
    window: Option<Window>,
    /// The number of writes that have not been pushed yet.
    pending_writes: usize,
    /// Objects that are accepted and not on the remote.
    pending_objects: usize,
    /// When the oldest pending write was queued.
    #[serde(skip_serializing_if = "Option::is_none")]
    oldest_pending_at: Option<String>,
    /// Bytes that count against the buffer.
    buffered_bytes: usize,
    /// Open, or Paused while the buffer is full and nothing can be published.
    intake: String,
    /// The last push that the server accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_push: Option<LastPush>,
    /// The open pull request, or else the last one; absent until the Git host has named one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pull_request: Option<PullRequest>,
    /// The targets that write the branch.
    targets: Vec<Target>,
    /// The applier claims that those targets name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    appliers: Vec<Applier>,
}

/// One condition, for kubectl wait.
#[derive(Debug, Serialize, JsonSchema)]
struct Condition {
    /// Ready or Published.
    #[serde(rename = "type")]
    type_: &'static str,
    /// True, False or Unknown.
    status: &'static str,
    /// The machine-readable reason.
    reason: String,
    /// The human-readable message.
    message: String,
}

/// The open commit window.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Window {
    /// The author of the changes; absent if unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<String>,
    /// The GitTarget that it collects for, as namespace/name.
    target: String,
    /// The number of objects in the window.
    entries: usize,
    /// When it was opened.
    opened_at: String,
    /// When it closes if nothing more arrives.
    closes_at: String,
}

/// The last push that the server accepted.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct LastPush {
    /// The tip that it produced.
    commit: String,
    /// When it was accepted.
    at: String,
}

/// A pull request from the branch to its parent.
#[derive(Debug, Serialize, JsonSchema)]
struct PullRequest {
    /// Its number at the Git host.
    number: u64,
    /// Its web page.
    url: String,
    /// Open, Merged or Closed.
    state: &'static str,
}

/// One target on the branch.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Target {
    /// The GitTarget, as namespace/name.
    name: String,
    /// NotChecked, Accepted or Refused.
    folder: String,
    /// Objects that are accepted and not on the remote.
    pending_objects: usize,
    /// Objects that could not be written, each with the reason; at most 20.
    refused: Vec<String>,
    /// How many objects could not be written.
    refused_count: usize,
    /// How far its changes have their results. It moves whenever the target has nothing left to do, unless it is suspended or its folder is refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    processed: Option<Processed>,
}

/// The columns after the name; those with priority 1 are shown with `-o wide`.
const COLUMNS: &[Column] = &[
    column(
        "Ready",
        ColumnType::String,
        "Whether publishing works, and why not.",
        0,
    ),
    column(
        "Commit",
        ColumnType::String,
        "The tip of the branch on the remote.",
        0,
    ),
    column(
        "Pending",
        ColumnType::Integer,
        "Objects that are not on the remote yet.",
        0,
    ),
    column(
        "Last Push",
        ColumnType::String,
        "How long ago the server accepted a push.",
        0,
    ),
    column(
        "Age",
        ColumnType::String,
        "How long ago the GitBranch was created.",
        0,
    ),
    column("Repository", ColumnType::String, "The repository.", 1),
    column("Branch", ColumnType::String, "The branch.", 1),
    column(
        "Writes",
        ColumnType::Integer,
        "Writes that are not on the remote yet.",
        1,
    ),
    column(
        "Next Retry",
        ColumnType::String,
        "When the next attempt is made.",
        1,
    ),
    column(
        "Intake",
        ColumnType::String,
        "Whether new changes are accepted.",
        1,
    ),
    column("Message", ColumnType::String, "What happened.", 1),
    column(
        "Pull Request",
        ColumnType::String,
        "The open pull request, or else the last one.",
        1,
    ),
];

const fn column(
    name: &'static str,
    column_type: ColumnType,
    description: &'static str,
    priority: u8,
) -> Column {
    Column {
        name,
        column_type,
        description,
        priority,
    }
}

/// The maximum number of refusals listed per target.
const SPELLED_OUT: usize = 20;

impl BranchStatuses {
    /// Serves what the projector publishes.
    pub fn new(views: Views) -> Self {
        Self {
            definition: definition(),
            views,
        }
    }
}

impl Resource for BranchStatuses {
    fn definition(&self) -> &Definition {
        &self.definition
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.views.refresh())
    }

    fn snapshot(&self) -> Arc<Snapshot> {
        self.views.branch_statuses.now()
    }

    fn newer_than(&self, revision: u64) -> BoxFuture<'_, ()> {
        Box::pin(self.views.follow(&self.views.branch_statuses, revision))
    }

    fn cells(&self, object: &Object, now: Timestamp) -> Vec<Value> {
        let status = object.body.get("status").unwrap_or(&Value::Null);
        let spec = object.body.get("spec").unwrap_or(&Value::Null);
        let short = |value: &Value| {
            value
                .as_str()
                .map(|id| id.chars().take(12).collect::<String>())
        };
        let ready = match (status["ready"].as_bool(), status["reason"].as_str()) {
            (Some(true), _) => "True".to_owned(),
            (_, Some(reason)) => format!("False ({reason})"),
            (_, None) => "False".to_owned(),
        };
        let ago = |value: &Value| {
            let at = value.as_str().and_then(|at| at.parse::<Timestamp>().ok());
            at.map(|at| age(at, now)).map_or(Value::Null, Value::from)
        };
        vec![
            json!(ready),
            json!(short(&status["commit"])),
            status["pendingObjects"].clone(),
            ago(&status["lastPush"]["at"]),
            object
                .created
                .map_or(Value::Null, |created| json!(age(created, now))),
            spec["repository"].clone(),
            spec["branch"].clone(),
            status["pendingWrites"].clone(),
            status["nextRetryAt"].clone(),
            status["intake"].clone(),
            status["message"].clone(),
            status["pullRequest"]["url"].clone(),
        ]
    }

    fn field(&self, object: &Object, label: &str) -> Option<String> {
        let value = match label {
            "spec.branch" => &object.body.get("spec")?["branch"],
            "spec.repository" => &object.body.get("spec")?["repository"],
            "status.reason" => &object.body.get("status")?["reason"],
            _ => return None,
        };
        Some(value.as_str().unwrap_or_default().to_owned())
    }
}

fn definition() -> Definition {
    Definition {
        kind: "BranchStatus",
        plural: "branchstatuses",
        singular: "branchstatus",
        short_names: &["brs"],
        categories: &["gitops"],
        scope: Scope::Namespaced,
        verbs: &[Verb::Get, Verb::List, Verb::Watch],
        description: "BranchStatus shows the live state of the writer of one GitBranch; it is computed, not stored.",
        columns: COLUMNS,
        selectable_fields: &["spec.branch", "spec.repository", "status.reason"],
        schema: schema_of::<Body>(),
    }
}

/// Projects what a branch writer published into an object.
pub(crate) fn project(key: &GitBranchKey, entry: &BranchEntry, view: &BranchView) -> Object {
    let body = Body {
        spec: Spec {
            git_provider: entry.provider.to_string(),
            repository: entry.repository.to_string(),
            branch: entry.branch.to_string(),
        },
        status: status(view),
    };
    let body: Map<String, Value> = match serde_json::to_value(&body) {
        Ok(Value::Object(map)) => map,
        Ok(_) | Err(_) => Map::new(),
    };
    let uid = uuid::Uuid::new_v5(
        &uuid::Uuid::NAMESPACE_OID,
        format!("BranchStatus/{}", entry.uid).as_bytes(),
    );
    let mut object = Object::new(key_of(key), uid.to_string(), body);
    object.created = Some(timestamp(entry.created_at));
    object.labels.insert(
        "velero.io/exclude-from-backup".to_owned(),
        "true".to_owned(),
    );
    object
}

pub(crate) fn key_of(key: &GitBranchKey) -> ObjectKey {
    ObjectKey::namespaced(key.namespace.as_str(), key.name.as_str())
}

fn conditions(view: &BranchView, status: &Status) -> Vec<Condition> {
    let condition = |type_, status, reason: &str, message: &str| Condition {
        type_,
        status,
        reason: reason.to_owned(),
        message: message.to_owned(),
    };
    let not_checked = |type_| {
        let message = "the branch has not been read yet";
        condition(type_, "Unknown", "NotChecked", message)
    };
    let ready = match &status.reason {
        Some(reason) => {
            let message = status.message.as_deref().unwrap_or_default();
            condition("Ready", "False", reason, message)
        }
        None if view.base.is_none() => not_checked("Ready"),
        None => condition("Ready", "True", "Succeeded", "the branch can be written"),
    };
    let is_writing = view.window.is_some() || !view.pending.is_empty() || view.queued > 0;
    let published = if is_writing || status.pending_objects > 0 {
        let message = "accepted changes have not been pushed yet";
        condition("Published", "False", "Pending", message)
    } else if view.base.is_none() {
        not_checked("Published")
    } else if status.targets.iter().any(|target| target.refused_count > 0) {
        let message =
            "no changes are pending, but some changes are refused; see kubectl get refusal";
        condition("Published", "True", "NothingPending", message)
    } else {
        let message = "no changes are pending";
        condition("Published", "True", "NothingPending", message)
    };
    vec![ready, published]
}

/// The targets also count edits that wait, as for a broken build. The branch also has the writes of deleted targets.
fn pending_objects(view: &BranchView) -> usize {
    let in_window = view.window.as_ref().map_or(0, |window| window.entries);
    let in_writes: usize = view.pending.iter().map(|write| write.objects).sum();
    let of_targets = view.targets.values().map(|target| target.pending_objects);
    (in_window + in_writes).max(of_targets.sum())
}

fn status(view: &BranchView) -> Status {
    let mut status = Status {
        conditions: Vec::new(),
        ready: true,
        reason: None,
        message: None,
        failing_since: None,
        failed_attempts: None,
        next_retry_at: None,
        commit: view.base.as_ref().map(|base| {
            base.commit
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default()
        }),
        verified_at: view.base.as_ref().map(|base| text(base.proved_at)),
        verified_by: view.base.as_ref().map(|base| match base.proved_by {
            ProvedBy::Push => "Push".to_owned(),
            ProvedBy::Fetch => "Fetch".to_owned(),
        }),
        window: view.window.as_ref().map(|window| Window {
            author: match &window.author {
                Author::Actor(identity) => Some(identity.username.clone()),
                Author::Operator | Author::Unresolved => None,
            },
            target: window.target.to_string(),
            entries: window.entries,
            opened_at: text(window.opened_at),
            closes_at: text(window.closes_at),
        }),
        pending_writes: view.pending.len(),
        pending_objects: pending_objects(view),
        oldest_pending_at: view.pending.iter().map(|write| write.since).min().map(text),
        buffered_bytes: view.buffered_bytes,
        intake: match view.intake {
            IntakeState::Open => "Open".to_owned(),
            IntakeState::Paused => "Paused".to_owned(),
        },
        last_push: view.last_push.as_ref().map(|push| LastPush {
            commit: push.commit.to_string(),
            at: text(push.at),
        }),
        pull_request: pull_request(view),
        appliers: view
            .appliers
            .iter()
            .map(|(claim, view)| Applier::of(claim, view))
            .collect(),
        targets: view
            .targets
            .iter()
            .map(|(key, target)| target_of(&key.to_string(), target, view.processed.get(key)))
            .collect(),
    };
    match &view.publication {
        Publication::Healthy => {}
        Publication::Waiting { since } => {
            status.ready = false;
            status.reason = Some("Waiting".to_owned());
            status.message = Some(view.queued_for_host(&text(*since)));
        }
        Publication::Failing {
            since,
            fault,
            message,
            attempts,
            retry_at,
        } => {
            status.ready = false;
            status.reason = Some(reason(*fault).to_owned());
            status.message = Some(message.clone());
            status.failing_since = Some(text(*since));
            status.failed_attempts = Some(*attempts);
            status.next_retry_at = Some(text(*retry_at));
        }
    }
    if let JournalState::Unread { since } = view.journal {
        status.ready = false;
        status.reason = Some("JournalUnread".to_owned());
        status.message = Some(format!(
            "the journal has been unread since {}; nothing is mirrored until it is read",
            text(since)
        ));
    }
    status.conditions = conditions(view, &status);
    status
}

fn pull_request(view: &BranchView) -> Option<PullRequest> {
    let latest = view.pull_request.as_ref()?.latest.as_ref()?;
    Some(PullRequest {
        number: latest.number,
        url: latest.url.clone(),
        state: match latest.state {
            PullRequestState::Open => "Open",
            PullRequestState::Merged(_) => "Merged",
            PullRequestState::Closed(_) => "Closed",
        },
    })
}

fn target_of(
    name: &str,
    target: &status_store::TargetView,
    processed: Option<&status_store::Processed>,
) -> Target {
    let (folder, issues) = match &target.folder {
        FolderState::NotChecked => ("NotChecked", &[][..]),
        FolderState::Accepted => ("Accepted", &[][..]),
        FolderState::Refused(issues) => ("Refused", issues.as_slice()),
    };
    let entries = target.unwritten.entries.iter();
    let refused = entries.filter(|entry| entry.kind == UnwrittenKind::Refused);
    let refusals = issues.iter().chain(refused.map(|entry| &entry.refusal));
    let counts = target.unwritten.counts.iter();
    let counts = counts.filter(|((kind, _), _)| *kind == UnwrittenKind::Refused);
    Target {
        name: name.to_owned(),
        folder: folder.to_owned(),
        pending_objects: target.pending_objects,
        refused: refusals
            .take(SPELLED_OUT)
            .map(ToString::to_string)
            .collect(),
        refused_count: issues.len() + counts.map(|(_, count)| count).sum::<usize>(),
        processed: processed.and_then(|processed| Processed::of(processed, target)),
    }
}

fn reason(fault: PublicationErrorKind) -> &'static str {
    match fault {
        PublicationErrorKind::Unreachable => "Unreachable",
        PublicationErrorKind::Credential => "Credential",
        PublicationErrorKind::PushRefused => "PushRefused",
        PublicationErrorKind::ParentMissing => "ParentMissing",
        PublicationErrorKind::Contended => "Contended",
        PublicationErrorKind::Store => "Store",
        PublicationErrorKind::Signing => "Signing",
        PublicationErrorKind::NotLeader => "NotLeader",
    }
}
