//! Encodes the rows of edits for the next process. This is a stored format: one JSON object for each.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{
    ApplierOwner, Author, CommitId, FieldPath, Millis, Operation, RepoPath, ResourceId, ServedType,
    TargetKey,
};
use serde::{Deserialize, Serialize};

use super::rows::KEPT_FOR;
use super::{Liveness, ProposedCommit, Rollout, Row};
use crate::{Cause, ChangeReport, ChangeState, ChangeSubject, EditReport, Standing};

const VERSION: u32 = 1;
/// The budget of all namespaces, before compression. Each gets at least an equal share.
const MAX_BYTES: usize = 1 << 20;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    version: u32,
    target: TargetKey,
    object: ResourceId,
    served: Arc<ServedType>,
    operation: Operation,
    resource_version: String,
    author: Author,
    applier: Option<ApplierOwner>,
    at: Millis,
    fields: Vec<String>,
    edit: EditReport,
    commit: Option<CommitId>,
    values_file: Option<RepoPath>,
    /// Why some or all of it is not written.
    cause: Option<Cause>,
    proposal: Option<ProposedCommit>,
    rollout: Option<Rollout>,
    is_reverted: bool,
    standings: Vec<(FieldPath, Standing)>,
}

/// Returns the records of the last day that fit the budget, the ones to keep first.
pub(super) fn encode(rows: &[Arc<Row>], now: Millis) -> Vec<Vec<u8>> {
    let recent = rows
        .iter()
        .filter(|row| now <= row.report.at.saturating_add(KEPT_FOR));
    let mut records = Vec::from_iter(recent.filter_map(|row| Record::of(row)));
    // An edit that Git lacks comes before any other of its namespace.
    records.sort_by_key(|it| (it.cause.is_none(), std::cmp::Reverse(it.at)));

    let (mut used, mut ranked) = (BTreeMap::<_, usize>::new(), Vec::new());
    for record in records {
        let text = serde_json::json!(record).to_string().into_bytes();
        let share = used.entry(record.object.namespace).or_default();
        *share += text.len();
        ranked.push((*share, text));
    }
    ranked.sort_by_key(|(share, _)| *share);

    let mut total = 0;
    let fitting = ranked.into_iter().map(|(_, text)| text).take_while(|text| {
        total += text.len();
        total <= MAX_BYTES
    });
    fitting.collect()
}

/// Returns `None` for a record that is damaged, or from a newer release.
pub(super) fn decode(text: &[u8]) -> Option<Row> {
    let record = serde_json::from_slice::<Record>(text).ok();
    let record = record.filter(|it| it.version == VERSION)?;
    let state = match (record.cause, record.commit) {
        (Some(cause), commit) => ChangeState::NotWritten {
            cause: Arc::new(cause),
            commit,
        },
        (None, Some(commit)) => ChangeState::Pushed(commit),
        (None, None) => ChangeState::Unchanged,
    };
    let report = ChangeReport {
        id: record.resource_version.parse().ok()?,
        target: record.target,
        subject: ChangeSubject::Object(record.object, record.operation),
        served: record.served,
        resource_version: record.resource_version,
        author: record.author,
        applier: record.applier,
        values_file: record.values_file,
        fields: record.fields,
        at: record.at,
        state,
        held_by: None,
        edit: Some(record.edit),
    };
    Some(Row {
        rollout: record.rollout,
        liveness: record.is_reverted.then_some(Liveness::Reverted),
        standings: record.standings,
        ..Row::of_earlier_process(report, record.proposal)
    })
}

impl Record {
    fn of(row: &Row) -> Option<Self> {
        let ChangeSubject::Object(object, operation) = &row.report.subject else {
            return None;
        };
        // It stays so unless the next writer finds it in the journal.
        let row = match row.report.state {
            ChangeState::Pending => row.clone().interrupted(),
            _ => row.clone(),
        };
        let (commit, cause) = (row.commit().cloned(), row.cause().cloned());
        let report = row.report;
        Some(Self {
            version: VERSION,
            edit: report.edit?,
            target: report.target,
            object: object.clone(),
            served: report.served,
            operation: *operation,
            resource_version: report.resource_version,
            author: report.author,
            applier: report.applier,
            at: report.at,
            fields: report.fields,
            commit,
            values_file: report.values_file,
            cause,
            proposal: row.proposal,
            rollout: row.rollout,
            is_reverted: row.liveness == Some(Liveness::Reverted),
            standings: row.standings,
        })
    }
}
