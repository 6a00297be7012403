//! Plans on the last known commit, with the policy and the keys that a write uses.

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use manifests::object_diff::DiffBase;
use manifests::plan::{in_other_versions, with_live_generations, with_manual_scaling};
use manifests::{EncryptionContext, Folder, Intent, Mode, Outcome, Policy};
use model::FileTree;
use rand::Rng as _;
use supervisor::Mirror;
use views::planner::{Plan, PlanError};
use writer::cycle::{Unreadable, policy_of};
use writer_state::compare::without_applied_values;

use crate::input::Input;
use crate::{answer, unavailable};

pub(crate) fn plan(mirror: &Mirror, input: &Input, folder: &mut Folder) -> Result<Plan, PlanError> {
    let config = &mirror.config;
    let base = mirror.branch.base().ok_or_else(|| {
        unavailable("its branch has not been fetched; see kubectl get branchstatuses")
    })?;
    let commit = base.commit.clone();
    let files = match base.files(&config.folder) {
        Ok(files) => files,
        Err(Unreadable::Store(error)) => return Err(unreadable(mirror, &error)),
        Err(Unreadable::Refused(refusal)) => return Err(unavailable(refusal.to_string())),
    };
    let tree = FileTree {
        files: &files,
        contents: base.as_ref(),
    };
    let types: Vec<_> = input.types.values().cloned().collect();
    let mut policy = policy_of(mirror.catalogs.as_ref(), config, config.prune, &types);
    // The README of a new folder belongs to no object.
    policy.bootstrap = false;
    let mode = if input.is_single {
        Mode::Explain
    } else {
        Mode::Preview
    };
    let plan = |folder: &mut Folder, intents: &[Intent], policy: &Policy| {
        let mut random = |bytes: &mut [u8]| rand::rng().fill_bytes(bytes);
        let encrypting = mirror
            .encryption
            .as_deref()
            .map(|encryption| EncryptionContext {
                encryption,
                random: &mut random,
                now: now(),
            });
        manifests::plan(folder, tree, intents, policy, mode, encrypting)
            .map_err(|error| unreadable(mirror, &error.source))
    };
    let mut intents = input.intents.clone();
    if policy.sharing.is_some() && !input.is_submitted {
        intents = without_applied_values(&intents, &config.key, folder, tree, &policy)
            .map_err(|error| unreadable(mirror, &error.source))?;
    }
    let mut outcome = plan(folder, &intents, &policy)?;
    let scaled = with_manual_scaling(&intents, &outcome, &mut |served, namespace, name| {
        mirror.catalogs.list(&config.key, served, namespace, name)
    });
    if let Some(scaled) = scaled {
        intents = scaled;
        outcome = plan(folder, &intents, &policy)?;
    }
    let live = with_live_generations(folder, &policy, &outcome, &mut |served, namespace, name| {
        mirror.catalogs.list(&config.key, served, namespace, name)
    });
    if let Some(live) = live {
        policy = live;
        outcome = plan(folder, &intents, &policy)?;
    }
    let converted = converted(mirror, input, folder, &outcome)?;
    if !converted.is_empty() {
        outcome = plan(folder, &[intents.as_slice(), &converted].concat(), &policy)?;
    }
    let base = DiffBase {
        tree,
        folder,
        policy: &policy,
    };
    let objects = answer::objects(input, &outcome, base);
    let objects = objects.map_err(|error| unreadable(mirror, &error.source))?;
    Ok(Plan { commit, objects })
}

/// Reads objects again whose documents are written in another API version, as a write does.
fn converted(
    mirror: &Mirror,
    input: &Input,
    folder: &Folder,
    outcome: &Outcome,
) -> Result<Vec<Intent>, PlanError> {
    let mut converted = Vec::new();
    // Only the API server can convert, and it has never seen a submitted manifest.
    if !input.is_submitted {
        for (object, version) in in_other_versions(folder, &input.intents, outcome) {
            let target = &mirror.config.key;
            let read = mirror.catalogs.read_as(target, &object, &version);
            let read = read.map_err(unavailable)?;
            converted.extend(read.map(|read| Intent::Upsert(Arc::new(read))));
        }
    }
    Ok(converted)
}

/// The error names local paths, so it goes to the log and not to the caller.
fn unreadable(mirror: &Mirror, error: &dyn std::fmt::Display) -> PlanError {
    tracing::warn!(target = %mirror.config.key, "cannot read the local store for a preview: {error}");
    unavailable("the local copy of its branch cannot be read at the moment; try again")
}

fn now() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    u64::try_from(now.unwrap_or_default().as_millis()).unwrap_or_default()
}
