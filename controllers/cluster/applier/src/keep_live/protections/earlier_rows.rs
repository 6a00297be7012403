//! Migrates the rows that earlier releases kept with the protections: those of proposed edits, whose records expired.

use std::sync::Arc;

use model::{Author, FieldName, Millis, Operation};
use serde::Deserialize;
use status_store::ledger::{ChangeSubject, Commit, EditId, EditReport, Entry, FieldEdit, InGit};

use super::Protections;
use super::edit::Stage;

/// What such a row says beyond its object and its commit. It is only read.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub(super) struct EarlierRow {
    operation: Operation,
    author: Author,
    fields: Vec<FieldName>,
    at: Millis,
}

impl Protections {
    pub(in crate::keep_live) fn earlier_rows(&self) -> Vec<Entry> {
        let mut entries = Vec::new();
        let targets = self.targets.iter();
        let objects = targets.flat_map(|(key, it)| it.objects.iter().map(move |one| (key, one)));
        for (target, (id, object)) in objects {
            for edit in &object.edits {
                let (Stage::Proposed(commit, proposal), Some(row)) =
                    (&edit.stage, &edit.earlier_row)
                else {
                    continue;
                };
                let id = EditId {
                    target: target.clone(),
                    subject: ChangeSubject::Object(id.clone(), row.operation),
                    resource_version: edit.version,
                };
                let mut entry = Entry {
                    author: row.author.clone(),
                    applier: object.applier.clone(),
                    values_file: commit.values_file.clone(),
                    edit: Some(EditReport {
                        uid: object.uid.clone(),
                        ..EditReport::default()
                    }),
                    ..Entry::new(id, Arc::clone(&object.served), row.at)
                };
                if row.operation == Operation::Update && !row.fields.is_empty() {
                    entry.fields = row.fields.iter().cloned().map(FieldEdit::new).collect();
                }
                for field in &mut entry.fields {
                    field.git = InGit::Committed(Commit {
                        id: commit.id.clone(),
                        proposal: Some(proposal.clone()),
                        rollout: None,
                        tip: None,
                    });
                }
                entries.push(entry);
            }
        }
        entries
    }
}
