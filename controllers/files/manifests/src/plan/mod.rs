//! The planner: a pure function from intents to file changes.
//!
//! [`plan`] reads and validates the folder, matches each intent to a document, a build or a new path, edits in memory,
//! verifies the result by parsing and building again, and returns the changed files. All encryption goes through
//! `sops`.
//!
//! Reading order: [`Intent`] and [`Policy`] are the input, [`Outcome`] the output. `desired_changes` reduces intents to
//! one change per object. `pass` turns the changes into work on files, using `place` (new documents), `builds` (built
//! objects), `encryption` (sensitive objects), `appliers` (shared folders) and `omission` (objects that are left out).
//!
//! `wanted` computes a document's desired content (with `settle`, `defaults`, `dependent`, `equivalent` and `lines`),
//! `edits` produces the text and `check` verifies it. `restore` decides whether a removed document may return, and
//! `prune` what the prune mode keeps.
//!
//! `refuse` constructs refusals, `explain` adds details, and `versions` finds those that reading another API version
//! resolves. `unwritten` records what differs.

mod appliers;
mod builds;
mod check;
pub mod defaults;
mod dependent;
mod desired_changes;
mod edits;
mod encryption;
mod equivalent;
mod explain;
mod fields;
mod images;
mod intent;
mod lines;
mod omission;
mod outcome;
mod parts;
mod pass;
mod place;
mod policy;
mod prune;
mod refuse;
mod rejected;
mod restore;
mod scaling;
mod sections;
mod settle;
#[cfg(test)]
pub(crate) mod tests;
mod texts;
mod units;
mod unseen_commits;
mod unwritten;
mod versions;
mod wanted;

use model::{FileTree, ReadError, Refusal, ResourceId};

use crate::folder::{Folder, Joining};
use desired_changes::DesiredChanges;
use explain::PlanContext;
use pass::Pass;
use place::new_objects::NewObjects;

pub use appliers::deployed::{DeployedBuilds, Part, Supply, comparable, differ};
pub use appliers::objects::DeployedObject;
pub use builds::generations::{ListLive, LiveGenerations, Rename, with_live_generations};
pub use builds::workloads::{RemovedWorkloads, removed_workloads};
pub use defaults::Defaults;
pub use encryption::decryption::with_applier_keys;
pub use encryption::encrypt::{Encryption, EncryptionContext};
pub use explain::{
    Change, Difference, Explanation, Explanations, Fix, ShownValue, Supplier, SupplierKind,
};
pub use fields::{Document, RenderedFolder};
pub use images::may_be_rewritten;
pub use intent::{DecidedActions, DecidedRemoval, Intent, RemovalCause};
pub use lines::merge_lines;
pub use omission::Omission;
pub use outcome::{
    Counts, Decision, EncryptReason, EncryptedObject, FileContent, FileEdit, FolderFacts,
    FolderVerdict, Listing, ObjectDecision, Outcome, PlacementSource, Retained, RetainedReason,
    Scaled,
};
pub use place::affinity::Affinity;
pub use policy::{Mode, Policy, PruneMode};
pub use rejected::Rejected;
pub use scaling::{
    accept_scaling_by, autoscaler_type, report_unknown_scaling, scales, with_manual_scaling,
};
pub use units::{dangling_references, units};
pub use unseen_commits::{UnseenCommit, UnseenCommits};
pub use unwritten::{Differences, OpaqueDigests, OpaqueValues, report_reset_accounts};
pub use versions::in_other_versions;
pub use wanted::{as_stored, wanted_whole, without_defaults};

/// Plans a batch of intents on the files of one commit. `folder` is the index of the policy's folder at an earlier
/// commit, or [`Folder::new`]; it is updated incrementally to this commit. Outside the folder, only SOPS configurations
/// above it, inputs of its kustomizations and kustomizations that use it are read. Without `sops`, every sensitive
/// object is refused.
///
/// # Errors
/// Fails if file content cannot be read; nothing is planned then.
pub fn plan(
    folder: &mut Folder,
    tree: FileTree<'_>,
    intents: &[Intent],
    policy: &Policy,
    mode: Mode,
    encryption_context: Option<EncryptionContext<'_>>,
) -> Result<Outcome, ReadError> {
    if *folder.path() != policy.folder {
        *folder = Folder::new(policy.folder.clone());
    }
    let mut desired_changes = match mode {
        Mode::Inspect => DesiredChanges::new(),
        Mode::Apply | Mode::Preview | Mode::Explain => desired_changes::named(intents),
    };
    let mut namespaces = desired_changes::source_namespaces(&desired_changes, intents);
    namespaces.extend(policy.source_namespaces.iter().cloned());
    let bare = policy.serialize_namespace == Some(false);
    let is_mixed = bare && (namespaces.len() > 1 || namespaces.contains(&None));
    let single = namespaces.iter().next().cloned().flatten();
    let joining = Joining {
        catalog: desired_changes::complete_catalog(&policy.catalog, &desired_changes),
        namespace: single
            .filter(|_| bare && !is_mixed)
            .or_else(|| policy.default_namespace.clone()),
    };
    folder.set_usage(policy.usage());
    folder.update(tree, &joining)?;
    let mut cache = folder.take_cache();
    let encryption = encryption_context.as_ref().map(|it| it.encryption);
    let is_planned = mode != Mode::Inspect;
    let mut generations = builds::generations::Resolved::default();
    let mut supplied = appliers::supplied::SuppliedFields::default();
    let verdict = folder.accept();
    let mut accepted = verdict.as_ref().ok().copied();
    let mut outcome = match verdict {
        Err(issues) => refused(issues, &desired_changes),
        Ok(folder) if is_planned && is_mixed => Outcome {
            folder: FolderVerdict::Accepted(folder.facts().clone()),
            decisions: decide_all(&desired_changes, |id| {
                refuse::several_namespaces(id, &namespaces)
            }),
            ..Outcome::nothing()
        },
        Ok(folder) => {
            if is_planned {
                desired_changes::add_swept(&mut desired_changes, intents, folder);
                generations =
                    builds::generations::resolve(&mut desired_changes, intents, folder, policy);
                encryption::annotations::omit_listed(&mut desired_changes, folder, tree)?;
            }
            let aliased = generations.with_aliases(policy);
            let rendered = RenderedFolder::of(folder, tree, &aliased);
            let (outcome, taken_out) = plan_accepted(
                rendered,
                &mut desired_changes,
                intents,
                encryption_context,
                &mut cache,
            )?;
            supplied = taken_out;
            outcome
        }
    };
    outcome.layout = folder.layout();
    if mode == Mode::Explain {
        folder.give_cache(cache);
        let ground = PlanContext {
            tree,
            folder,
            policy,
            encryption,
            namespaces: &namespaces,
        };
        outcome.explanations = explain::explain(&outcome, &desired_changes, ground)?;
        cache = folder.take_cache();
        accepted = folder.accept().ok();
        if let Some(folder) = accepted {
            outcome.renames =
                builds::generations::renames(tree, folder, &outcome.edits, &mut cache)?;
        }
    }
    generations.complete(&mut outcome);
    supplied.complete(&mut outcome, mode);
    encryption::annotations::report(&mut outcome, &desired_changes);
    if let Some(folder) = accepted {
        let mut rendered = RenderedFolder::of(folder, tree, policy);
        restore::prepare_replay(&mut outcome, &mut rendered)?;
        lines::note_conflicts(&mut outcome, &desired_changes, &mut rendered)?;
        unwritten::complete(&mut outcome, (intents, &desired_changes), tree, rendered)?;
    }
    folder.give_cache(cache);
    Ok(outcome)
}

/// Plans the changes without the fields that an applier supplies, and again while no file takes one of the rest.
fn plan_accepted(
    mut rendered: RenderedFolder<'_>,
    changes: &mut DesiredChanges,
    intents: &[Intent],
    mut encryption: Option<EncryptionContext<'_>>,
    cache: &mut kustomize::Cache,
) -> Result<(Outcome, appliers::supplied::SuppliedFields), ReadError> {
    let (folder, tree, policy) = (rendered.folder, rendered.texts.tree, rendered.policy);
    let mut new_objects = NewObjects::default();
    let mut plan = |changes: &DesiredChanges, new: &mut NewObjects| loop {
        let encryption = encryption.as_mut().map(EncryptionContext::reborrow);
        let planner = Pass::new(tree, folder, policy, encryption, cache, new);
        let outcome = planner.plan(changes, intents)?;
        if !new.leave_overlays(&outcome) {
            return Ok::<_, ReadError>(outcome);
        }
    };
    if policy.sharing.is_none() && folder.appliers().is_empty() {
        let outcome = plan(changes, &mut new_objects)?;
        return Ok((outcome, appliers::supplied::SuppliedFields::default()));
    }

    let (all, mut parts) = (changes.clone(), parts::RefusedParts::default());
    loop {
        let supplied = appliers::supplied::take_out(changes, &mut rendered)?;
        parts.take_out(changes);
        let mut outcome = plan(changes, &mut new_objects)?;

        let mut trial = |alone: &_| plan(alone, &mut NewObjects::default());
        if !parts.find((&outcome, changes), &mut rendered, &mut trial)? {
            parts.complete(&mut outcome);
            return Ok((outcome, supplied));
        }
        changes.clone_from(&all);
    }
}

/// Returns the outcome for a refused folder: its issues, and a refusal for each object.
fn refused(issues: Vec<Refusal>, desired_changes: &DesiredChanges) -> Outcome {
    let decisions = decide_all(desired_changes, |id| refuse::folder(id, &issues));
    Outcome {
        folder: FolderVerdict::Refused(issues),
        decisions,
        ..Outcome::nothing()
    }
}

fn decide_all(
    desired_changes: &DesiredChanges,
    refuse: impl Fn(&ResourceId) -> Refusal,
) -> Vec<ObjectDecision> {
    desired_changes
        .keys()
        .map(|id| ObjectDecision {
            id: id.clone(),
            decision: Decision::refused(refuse(id)),
        })
        .collect()
}
