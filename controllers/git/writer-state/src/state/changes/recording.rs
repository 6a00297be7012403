//! Adds to the report of an edit what its editor needs: its values, whether a later commit has added its object, and
//! what its applier has made of its commit.

use model::{ApplierOwner, Edit, RefusalCode, TargetKey};
use status_store::change_log::{Progress, Rollout, Row};
use status_store::{AddedDocuments, ChangeReport, ChangeState, ChangeSubject, LaterWrite};

use super::changes::Report;
use super::edit_values::{Trust, Values};
use super::{BranchState, PendingWrite};
use crate::message::TargetConfig;

impl BranchState {
    /// Returns the reports about changes since the last call, in order.
    pub fn take_change_reports(&mut self) -> Vec<ChangeReport> {
        if let Some(outage) = self.retry.as_ref().filter(|retry| retry.is_outage()) {
            self.changes.note_failing_push(|| outage.cause());
        }

        // After a start during a Git outage, an unresolved push holds the settings back, and editors still need their rows.
        let config = |target: &TargetKey| {
            let configured = self.targets.get(target).map(|state| &*state.config);
            self.recovery.held_config(target).or(configured)
        };
        // `may_name_secrets` is a risk, not a permission: a field name may contain a secret. Such names are masked,
        // also if the target is gone.
        let taken = self
            .changes
            .take_reports(|target| config(target).is_none_or(|it| it.may_name_secrets()));

        taken.into_iter().map(|it| complete(it, config)).collect()
    }

    /// Returns the writes of everybody since the last call, in order, for the targets that report edits.
    pub fn take_writes(&mut self) -> Vec<LaterWrite> {
        let mut writes = self.changes.take_writes();
        let config = |it: &LaterWrite| self.targets.get(&it.target).map(|state| &state.config);
        writes.retain(|it| config(it).is_none_or(|config| config.capture.edits_only));
        writes
    }

    pub(super) fn note_added_documents(&mut self, pushed: &PendingWrite) {
        if !pushed.added.is_empty() {
            self.added_documents.push(AddedDocuments {
                target: pushed.target.key.clone(),
                commit: pushed.commit.clone(),
                objects: pushed.added.clone(),
            });
        }
    }

    /// Returns the new documents that were pushed since the last call.
    pub fn take_added_documents(&mut self) -> Vec<AddedDocuments> {
        std::mem::take(&mut self.added_documents)
    }

    /// Returns a number that grows whenever the branch or an applier may have moved.
    pub fn progress_count(&self) -> u64 {
        self.applies.progress_count()
    }
}

impl Progress for BranchState {
    fn tip_with(&self, row: &Row) -> Option<u64> {
        self.targets.get(&row.report.target)?;
        self.applies.tip_with(row.commit()?, row.proposal.is_some())
    }

    fn rollout(&self, row: &Row, tip: u64) -> Option<Rollout> {
        let report = &row.report;
        let ChangeSubject::Object(id, _) = &report.subject else {
            return None;
        };
        let owner = match &report.applier {
            Some(owner) => owner,
            None => self
                .applies
                .applier_with(&report.target, id, &report.served.kind)?,
        };
        self.applies.rollout(&report.target, owner, tip)
    }
}

/// Adds the values of an edit, so that its editor can undo or repeat it. A report keeps its `edit` part only with
/// `capture: Edits`.
fn complete<'a>(
    Report {
        mut report,
        edit,
        is_checked,
        may_restore,
    }: Report,
    config: impl Fn(&TargetKey) -> Option<&'a TargetConfig>,
) -> ChangeReport {
    let config = config(&report.target).filter(|config| config.capture.edits_only);
    let (Some(config), Some(details), ChangeSubject::Object(id, _)) =
        (config, &mut report.edit, &report.subject)
    else {
        report.edit = None;
        return report;
    };
    details.is_unrelated = config
        .applications()
        .is_some_and(|all| !all.concerns(id, report.applier.as_ref()));

    let secret_reasons = [
        RefusalCode::PasswordWithheld,
        RefusalCode::SubstitutedSecret,
    ];
    let has_no_values = match &report.state {
        ChangeState::NotWritten { cause, .. } => secret_reasons
            .iter()
            .any(|code| code.as_str() == cause.reason),
        ChangeState::Ignored => true,
        ChangeState::Pending | ChangeState::Pushed(_) | ChangeState::Unchanged => false,
    };
    let Some(edit) =
        edit.filter(|it| !it.is_sensitive() && !details.is_unrelated && !has_no_values)
    else {
        return report;
    };

    let is_pending = report.state == ChangeState::Pending;
    let trust = match (is_checked, may_have_secrets(config, &edit)) {
        (true, _) => Trust::All,
        // She may have pasted a secret, which only the plan finds.
        (false, _) if is_pending && config.may_name_secrets() => Trust::NoText,
        // The old object lacks a secret that an earlier edit has replaced, so it cannot show that this one repeats it.
        (false, true) if may_restore => Trust::NoText,
        (false, true) => Trust::NewText,
        (false, false) => Trust::All,
    };
    let values = Values::of(&edit, &report.fields, trust);
    (details.values, details.has_all_fields) = values.kept();
    if !is_pending {
        details.diff = values.diff();
    }
    report
}

/// Only an applier's mark shows that an object is neither a chart's output nor has substituted values.
fn may_have_secrets(config: &TargetConfig, edit: &Edit) -> bool {
    match (edit.applier(), config.applications()) {
        _ if edit.other_applier().is_some() => true,
        (Some(flux @ ApplierOwner::Flux { .. }), Some(all)) if all.are_known => {
            all.substituting.contains(flux)
        }
        // Only a plugin or a chart can bring a value that is not in Git.
        (Some(argocd @ ApplierOwner::ArgoCd { .. }), all) => {
            !all.is_some_and(|all| all.with_plain_sources.contains(argocd))
        }
        _ => config.may_name_secrets(),
    }
}
