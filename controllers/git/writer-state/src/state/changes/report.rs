//! Turns a change, its plan and its outcome into an entry of the ledger, with a result for each field.

use std::sync::Arc;

use manifests::text_check::mask_unchecked;
use model::{ApplierOwner, CommitId, Edit, FieldName, FieldPath, TargetKey};
use status_store::Cause;
use status_store::ledger::{Entry, FieldEdit, InGit, Ledger, Live, Mask, Tracking};

use super::values::{Trust, Values};
use super::{History, InFlight, Outcome, Replaced, replaced};
use crate::message::TargetConfig;
use crate::results::{FieldResult, retained};
use crate::state::unwritten::entries::named_fields;

/// How many fields of an edit get a result of their own. One more stands for the rest.
const MAX_FIELDS: usize = 100;

/// The state of a change at one moment.
#[derive(Debug, Clone)]
pub(in crate::state) struct Report {
    change: InFlight,
    end: End,
}

/// What holds for all fields of a change.
#[derive(Debug, Clone)]
pub(super) enum End {
    Pending,
    /// Each field has the result of its plan, and this is the commit of the accepted ones.
    Planned(Option<CommitId>),
    Refused(Arc<Cause>),
    /// It is no edit of this target.
    Ignored,
}

impl InFlight {
    pub(super) fn is_written(&self) -> bool {
        self.result.as_ref().is_some_and(|it| it.is_written)
    }

    /// Returns whether its plan has left nothing of it to push.
    pub(super) fn is_refused_whole(&self) -> bool {
        let is_refused = |path| matches!(self.result_of(path), FieldResult::Refused(_));
        self.paths().iter().all(is_refused)
    }

    fn result_of(&self, path: &FieldPath) -> FieldResult {
        let result = self.result.as_ref();
        result.map_or(FieldResult::Accepted, |result| result.of_field(path))
    }

    fn is_accepted(&self) -> bool {
        let is_accepted = |path| self.result_of(path) == FieldResult::Accepted;
        self.paths().iter().all(is_accepted)
    }

    pub(super) fn end(&self, outcome: &Outcome) -> End {
        let commit = match (outcome, &self.landed) {
            (Outcome::Pushed(commit), _) => Some(commit),
            (Outcome::PushedEarlier, Some(commit)) => commit.as_ref(),
            (Outcome::PushedEarlier | Outcome::NotAnEdit, _) => return End::Ignored,
            _ => None,
        };
        let commit = commit.filter(|_| self.is_written()).cloned();
        let (is_others, is_scaled) = self.result.as_ref().map_or((false, false), |result| {
            (result.is_left_to_other_target, result.is_scaled)
        });
        let is_replaced = match self.replaced {
            Replaced::Nothing => false,
            Replaced::Some => commit.is_none(),
            Replaced::All => true,
        };
        let only_scales = self.paths() == [FieldPath::of_keys(&["spec", "replicas"])];
        let is_autoscalers =
            is_scaled && !self.entry.author.is_person() && (commit.is_none() || only_scales);

        match outcome {
            _ if is_others && commit.is_none() => End::Ignored,
            Outcome::Refused(cause) => End::Refused(Arc::clone(cause)),
            Outcome::Dropped(why) => End::Refused(Arc::new(why.cause())),
            _ if is_replaced && self.is_accepted() => End::Refused(replaced()),
            _ if is_autoscalers && self.is_accepted() => End::Ignored,
            _ => End::Planned(commit),
        }
    }
}

impl Report {
    pub(super) fn new(change: InFlight, end: End) -> Self {
        Self { change, end }
    }

    pub(in crate::state) fn target(&self) -> &TargetKey {
        &self.change.entry.id.target
    }

    /// Returns whether some of the change was not written, unless the prune mode or a later change asked for that.
    pub(in crate::state) fn is_lost(&self) -> bool {
        let is_loss = |cause: &Cause| *cause != retained() && *cause != *replaced();
        let has_lost = |path: &FieldPath| match self.change.result_of(path) {
            FieldResult::Accepted => false,
            FieldResult::Partial(cause) | FieldResult::Refused(cause) => is_loss(&cause),
        };
        match &self.end {
            End::Pending | End::Ignored => false,
            End::Refused(cause) => is_loss(cause),
            End::Planned(_) => self.change.paths().iter().any(has_lost),
        }
    }

    /// `config` is `None` if the target is gone, or has not come yet.
    pub(super) fn record(self, ledger: &mut Ledger, config: Option<&TargetConfig>) {
        let mut entry = self.change.entry.clone();
        // An entry has its `edit` part only with `capture: Edits`.
        let with_edits = config.filter(|config| config.capture.edits_only);
        entry.edit = entry.edit.filter(|_| with_edits.is_some());
        if matches!(self.end, End::Ignored) {
            return ledger.ignore(entry);
        }

        let paths = self.change.paths();
        // `may_name_secrets` is a risk, not a permission: a field name may contain a secret.
        let may_name_secrets = config.is_none_or(TargetConfig::may_name_secrets);
        entry.fields = self.fields(&paths, may_name_secrets, ledger);
        if let Some(result) = &self.change.result {
            entry.values_file.clone_from(&result.values_file);
            if paths.iter().all(|path| path.parent().is_none()) {
                entry.differing.clone_from(&result.differing);
            }
            if let Some(details) = &mut entry.edit {
                details.side_effects.clone_from(&result.side_effects);
                details.image_policy.clone_from(&result.image_policy);
            }
        }
        self.add_values(&mut entry, &paths, config, ledger);
        ledger.record(entry);
    }

    fn fields(
        &self,
        paths: &[FieldPath],
        may_name_secrets: bool,
        ledger: &Ledger,
    ) -> Vec<FieldEdit> {
        let change = &self.change;
        let named = change.edit.as_deref().filter(|edit| !edit.is_whole());
        let (Some(edit), Some(object), false) = (named, change.entry.id.object(), paths.is_empty())
        else {
            return vec![self.field(
                FieldEdit::new(FieldName::default()),
                &FieldPath::default(),
                ledger,
            )];
        };

        let names = named_fields(edit, MAX_FIELDS).into_iter();
        let mut fields = Vec::from_iter(paths.iter().zip(names).map(|(path, mut name)| {
            let is_checked = change.result.as_ref().is_some_and(|result| {
                let mut checked = result.checked.iter();
                checked.any(|it| it.name == name)
                    || (result.checked.is_empty() && !may_name_secrets)
            });
            if !is_checked && (may_name_secrets || change.result.is_some()) {
                name.mask(mask_unchecked);
            }
            let mut field = FieldEdit::at(path, name, ledger.digests(object));
            // It goes into the commit's message, so the applier's removal of it takes nothing back.
            if Some(path) == edit.change_cause_field() {
                field.tracking = Tracking::Ignored;
            }
            self.field(field, path, ledger)
        }));

        let rest = &paths[fields.len()..];
        let is_refused = |path: &&FieldPath| change.result_of(path) != FieldResult::Accepted;
        if let Some(path) = rest.iter().find(is_refused).or(rest.first()) {
            let mut others = FieldEdit::new(format!("({} more)", rest.len()).into());
            others = self.field(others, path, ledger);
            (others.tracking, others.live) = (Tracking::Ignored, Live::Edited);
            fields.push(others);
        }
        fields
    }

    fn field(&self, mut field: FieldEdit, path: &FieldPath, ledger: &Ledger) -> FieldEdit {
        field.git = match &self.end {
            End::Pending | End::Ignored => InGit::Pending(self.change.held_by.clone()),
            End::Refused(cause) => InGit::Refused(Arc::clone(cause)),
            End::Planned(commit) => {
                let result = self.change.result.as_ref();
                let needs_none = result.is_some_and(|it| it.is_restored(path));
                let commit = commit
                    .clone()
                    .filter(|_| !needs_none)
                    .map(|id| ledger.commit(id));
                match (self.change.result_of(path), commit) {
                    (FieldResult::Accepted, None) => InGit::Unchanged,
                    (FieldResult::Accepted, Some(commit)) => InGit::Committed(commit),
                    (FieldResult::Partial(cause), Some(commit)) => {
                        InGit::PartlyCommitted(commit, cause.into())
                    }
                    (FieldResult::Partial(cause) | FieldResult::Refused(cause), _) => {
                        InGit::Refused(cause.into())
                    }
                }
            }
        };
        let is_superseded =
            matches!(self.end, End::Planned(_)) && self.change.superseded.contains(path);
        if is_superseded && field.tracking == Tracking::Followed {
            (field.tracking, field.live) = (Tracking::Superseded, Live::Replaced);
        }
        field
    }

    /// Adds the values of an edit, so that its editor can undo or repeat it. Those that may not be shown get digests.
    fn add_values(
        &self,
        entry: &mut Entry,
        paths: &[FieldPath],
        config: Option<&TargetConfig>,
        ledger: &Ledger,
    ) {
        let Some(object) = entry.id.object() else {
            return;
        };
        if let Some((details, config)) = entry.edit.as_mut().zip(config) {
            details.is_unrelated = config
                .applications()
                .is_some_and(|all| !all.concerns(object, entry.applier.as_ref()));
        }
        let Some(edit) = self.change.edit.as_deref().filter(|it| !it.is_whole()) else {
            return;
        };

        let mut causes = entry.fields.iter().filter_map(|field| field.git.cause());
        let may_show = entry.edit.as_ref().is_some_and(|it| !it.is_unrelated)
            && !edit.is_sensitive()
            && !edit.old_values().is_empty()
            && !causes.any(|cause| cause.is_about_secrets());
        let digests = ledger.digests(object);
        let (Some(config), Some(details)) = (config.filter(|_| may_show), &mut entry.edit) else {
            return super::values::conceal(edit, paths, &mut entry.fields, digests);
        };

        let trusts = paths
            .iter()
            .take(MAX_FIELDS)
            .map(|path| self.trust(path, edit, config));
        let values = Values::of(edit, trusts.collect());
        details.has_all_fields =
            values.keep(&mut entry.fields, digests) && paths.len() <= MAX_FIELDS;
        if !matches!(self.end, End::Pending) {
            details.diff = values.diff(&entry.fields);
        }
    }

    /// A value that its commit window has only passed through may be a pasted secret, and no plan has seen it.
    fn trust(&self, path: &FieldPath, edit: &Edit, config: &TargetConfig) -> Trust {
        let trust = self.trust_by_plan(path, edit, config);
        if !config.may_name_secrets() {
            return trust;
        }
        let neighbours = &self.change.neighbours;
        let is_old_unseen = neighbours.set_before.contains(path);
        let is_new_unseen = neighbours.set_after.contains(path);
        match (trust, is_old_unseen, is_new_unseen) {
            (Trust::All, true, false) => Trust::OnlyNew,
            (Trust::All, false, true) => Trust::OnlyOld,
            (Trust::All, true, true) => Trust::NoText(Mask::Intermediate),
            (Trust::NewText, _, true) => Trust::NoText(Mask::MayBeSecret),
            _ => trust,
        }
    }

    fn trust_by_plan(&self, path: &FieldPath, edit: &Edit, config: &TargetConfig) -> Trust {
        let (result, history) = (self.change.result.as_deref(), self.change.history);
        let is_checked = result.is_some_and(|result| result.has_checked_values(path));
        let is_pending = matches!(self.end, End::Pending);
        match may_have_secrets(config, edit) {
            _ if is_checked && history != History::Restored => Trust::All,
            // It may repeat what the plan has withheld from another edit.
            _ if result.is_some_and(crate::results::ObjectResult::withholds_secret) => {
                Trust::NoText(Mask::MayBeSecret)
            }
            // She may have pasted a secret, which only the plan finds.
            _ if is_pending && config.may_name_secrets() => Trust::NoText(Mask::NotChecked),
            true if is_pending && history != History::FromGit => Trust::NoText(Mask::NotChecked),
            // The old object lacks a secret that an earlier edit has replaced, so it cannot show that this one repeats it.
            true if history != History::FromGit => Trust::NoText(Mask::MayBeSecret),
            true => Trust::NewText,
            false => Trust::All,
        }
    }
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
