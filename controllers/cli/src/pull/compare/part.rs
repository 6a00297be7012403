//! Adds up plans, and turns the sum into a report.

use std::collections::BTreeSet;

use manifests::plan::{Counts, ObjectDecision, Omission};
use manifests::{Decision, Folder, FolderVerdict, Mode, Outcome, redacted_diff};
use model::{FileTree, Files, FolderPath, RepoPath, ResourceId};
use planning::{HelmReport, Planner};

use super::Comparison;
use crate::Problem;
use crate::arguments::ComparisonOutput;
use crate::charts::{add_releases, title};
use crate::checkout::Checkout;
use crate::disk::unread;
use crate::plan::{plan_live_objects, report};
use crate::pull::Run;
use crate::pull::builds::LOCKED;
use crate::pull::live::Live;
use crate::pull::output::{Gaps, listed};
use crate::pull::releases::Released;
use crate::pull::sharing::Appliers;
use crate::report::{ChangeReport, ComparedBuild, DiffReport, ObjectReport};

/// The plan of one build, or of several.
pub(super) struct Part {
    pub(super) outcome: Outcome,
    pub(super) live: Live,
    pub(super) changes: Vec<ChangeReport>,
    pub(super) notes: Vec<String>,
    pub(super) appliers: Appliers,
    pub(super) released: Released,
    pub(super) helm: Vec<HelmReport>,
    /// The files that git-crypt has encrypted.
    pub(super) locked: Vec<RepoPath>,
    pub(super) is_complete: bool,
}

impl Part {
    pub(super) fn empty(run: &Run<'_>) -> Result<Self, Problem> {
        let nothing = FileTree {
            files: &Files::default(),
            ..run.tree
        };
        let mut folder = Folder::new(run.policy.folder.clone());
        let planner = Planner {
            mode: |_| Mode::Inspect,
            ..Planner::new(&mut folder, nothing)
        };
        Ok(Self {
            outcome: plan_live_objects(planner, &[], &run.policy, None)?.outcome,
            live: Live::default(),
            changes: Vec::new(),
            notes: Vec::new(),
            appliers: Appliers::default(),
            released: Released::default(),
            helm: Vec::new(),
            locked: Vec::new(),
            is_complete: true,
        })
    }

    /// Adds what the report shows of another plan.
    pub(super) fn add(&mut self, part: Self) {
        let (all, one) = (&mut self.outcome, part.outcome);
        if let (FolderVerdict::Accepted(all), FolderVerdict::Accepted(one)) =
            (&mut all.folder, one.folder)
        {
            all.documents += one.documents;
            all.files += one.files;
            all.encrypted_identities += one.encrypted_identities;
        }
        all.edits.extend(one.edits);
        all.decisions.extend(one.decisions);
        all.retained.extend(one.retained);
        all.encrypted.extend(one.encrypted);
        all.scaled.extend(one.scaled);
        all.partly_refused.extend(one.partly_refused);
        all.differences.omitted.extend(one.differences.omitted);
        all.differences.passwords.extend(one.differences.passwords);
        all.differences.opaque.extend(one.differences.opaque);
        all.differences
            .autoscaler_conflicts
            .extend(one.differences.autoscaler_conflicts);
        all.differences
            .missing_references
            .extend(one.differences.missing_references);
        all.affected_builds.extend(one.affected_builds);
        all.renames.extend(one.renames);
        all.differences
            .overwritten
            .extend(one.differences.overwritten);
        all.explanations.objects.extend(one.explanations.objects);
        self.live.unlisted.extend(part.live.unlisted);
        self.live.left_out.extend(part.live.left_out);
        self.live.undocumented.extend(part.live.undocumented);
        self.changes.extend(part.changes);
        self.notes.extend(part.notes);
        self.appliers.extend(part.appliers);
        self.released.extend(part.released);
        self.helm.extend(part.helm);
        self.locked.extend(part.locked);

        self.live.without_key += part.live.without_key;
        self.is_complete &= part.is_complete;
    }

    pub(super) fn finish(
        self,
        run: &Run<'_>,
        folder: FolderPath,
        builds: Vec<ComparedBuild>,
    ) -> Result<Comparison, Problem> {
        let Self {
            mut outcome,
            mut live,
            changes,
            notes,
            appliers,
            released,
            helm,
            locked,
            is_complete,
        } = self;

        if let FolderVerdict::Accepted(facts) = &mut outcome.folder {
            // The selection's notes name these kinds, and only undeployed documents still lack a namespace.
            (facts.unknown_kinds, facts.without_namespace) = (0, 0);
        }
        let mut plan = report(&run.policy, run.types, run.tree, &outcome)?;
        plan.folder.path = folder.to_string();
        for (reported, edit) in plan.edits.iter_mut().zip(&outcome.edits) {
            if let Some(diff) =
                redacted_diff::diff_file(run.tree, edit, &run.policy.catalog).map_err(unread)?
            {
                reported.diff = diff;
            }
        }

        plan.diagnostics.extend([notes, appliers.notes()].concat());
        plan.diagnostics.extend(released.notes());
        plan.diagnostics.extend(overwritten_commits(&outcome));
        plan.diagnostics.extend(
            (!locked.is_empty()).then(|| format!("not compared: {}: {LOCKED}", listed(&locked))),
        );
        if helm.iter().any(|report| {
            !report.values.is_empty() && released.server_side.contains(&title(&report.release))
        }) {
            plan.diagnostics.push("Helm no longer owns the edited fields alone, so run helm upgrade with --force-conflicts".to_owned());
        }

        add_releases(&mut plan, helm);
        keep_first(&mut plan.diagnostics, Clone::clone);
        keep_first(&mut live.unlisted, |unlisted| unlisted.message.clone());
        keep_first(&mut live.left_out, |report| {
            (
                report.object.clone(),
                report.kind.clone(),
                report.name.clone(),
            )
        });

        let generated = outcome.decisions.iter().filter(|decided| {
            is_other_generation(decided) && !outcome.differences.omitted.contains_key(&decided.id)
        });
        let generated: BTreeSet<_> = generated
            .map(|decided| Some(ObjectReport::of(&decided.id)))
            .collect();
        live.undocumented.extend(
            plan.left_out
                .extract_if(.., |report| generated.contains(&report.object)),
        );
        plan.left_out.extend(live.left_out);

        let counts = Counts {
            left_out: plan.left_out.len(),
            ..outcome.counts()
        };
        plan.counts = counts.into();
        if run.flags.output == ComparisonOutput::Json {
            plan.left_out.extend(live.undocumented);
        }

        Ok(Comparison {
            checkout: Checkout {
                folder,
                ..run.checkout.clone()
            },
            files: run.tree.files.clone(),
            has_omissions: !outcome.differences.omitted.is_empty()
                || counts.retained > 0
                || counts.unchanged == 0,
            has_paused: !outcome.differences.paused.is_empty(),
            edits: outcome.edits,
            gaps: Gaps {
                releases: released.skipped_count(),
                encrypted: live.without_key
                    + outcome
                        .decisions
                        .iter()
                        .filter(|one| lacks_key(one))
                        .count(),
                unverified_appliers: appliers.unverified_count(),
            },
            counts,
            is_complete,
            report: DiffReport {
                plan,
                appliers: appliers.names(),
                unlisted: live.unlisted,
                builds,
                changes,
            },
        })
    }
}

pub(super) fn keep_first<T, K: Ord>(list: &mut Vec<T>, key: impl Fn(&T) -> K) {
    let mut seen = BTreeSet::new();
    list.retain(|item| seen.insert(key(item)));
}

/// Names the commits that the cluster may lack, and whose values the live ones replace.
fn overwritten_commits(outcome: &Outcome) -> impl Iterator<Item = String> {
    let is_written = |id: &ResourceId| {
        let mut decisions = outcome.decisions.iter();
        decisions.any(|one| one.id == *id && matches!(one.decision, Decision::Edited { .. }))
    };
    let written = outcome
        .differences
        .overwritten
        .iter()
        .filter(move |(id, _)| is_written(id));
    written.map(|(id, commit)| {
        format!(
            "{id}: a live value replaces that of commit {}, which may not be applied",
            commit.short()
        )
    })
}

pub(super) fn is_other_generation(one: &ObjectDecision) -> bool {
    matches!(
        one.decision,
        Decision::LeftOut {
            why: Omission::OtherGeneration { .. }
        }
    )
}

fn lacks_key(one: &ObjectDecision) -> bool {
    matches!(
        one.decision,
        Decision::LeftOut {
            why: Omission::KeyUnavailable(_)
        }
    )
}
