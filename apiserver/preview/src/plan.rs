//! Plans on the last known commit, with the policy and the keys that a write uses.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use manifests::object_diff::DiffBase;
use manifests::{EncryptionContext, Folder, Mode};
use model::access::{Access, LookupError};
use model::applier::SubstitutedSecrets;
use model::{ApplierOwner, DesiredObject, FileTree, Namespace, ServedType};
use planning::{Live, Planner};
use rand::Rng as _;
use supervisor::RunningTarget;
use views::plan_source::{Plan, PlanError};
use writer::cycle::{Charts, Past, Unreadable, policy_of};

use crate::input::Input;
use crate::{answer, unavailable};

pub(crate) fn run(
    mirror: &RunningTarget,
    input: &Input,
    folder: &mut Folder,
) -> Result<Plan, PlanError> {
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
    policy.now = Some(now());
    mirror.branch.complete(&mut policy, config);
    let mut random = |bytes: &mut [u8]| rand::rng().fill_bytes(bytes);
    let keys = mirror.encryption.as_deref();
    let mut lookups = Lookups { mirror, input };
    let mut charts = Charts::new(&*mirror.catalogs, &config.key, &policy, &mirror.branch);
    let past = Past::new(&base);
    let live = Live {
        deleted: input.deleted.clone(),
        is_submitted: input.is_submitted,
        ..Live::new(&past)
    };
    let planner = Planner {
        helm: charts.as_mut().map(Charts::helm),
        live: Some(&live),
        input: match input.is_submitted {
            true => planning::Input::Changes,
            false => planning::Input::Snapshot,
        },
        mode: match input.is_single {
            true => |_| Mode::Explain,
            false => |_| Mode::Preview,
        },
        encryption: keys.map(|encryption| EncryptionContext {
            encryption,
            random: &mut random,
            now: now(),
        }),
        cluster: Some(&mut lookups),
        prune_limit: config.prune_limit,
        ..Planner::new(folder, tree)
    };
    let plan = planner
        .plan(&input.intents, &policy)
        .map_err(|error| match error {
            planning::Error::Read(error) => unreadable(mirror, &error.source),
            planning::Error::Unanswered(message) => unavailable(message),
        })?;
    let base = DiffBase {
        tree,
        folder,
        policy: &plan.policy,
    };
    let objects = answer::objects(input, &plan.outcome, base);
    let objects = objects.map_err(|error| unreadable(mirror, &error.source))?;
    Ok(Plan { commit, objects })
}

/// Answers the planner's questions from the target's source cluster.
struct Lookups<'a> {
    mirror: &'a RunningTarget,
    input: &'a Input,
}

impl planning::Cluster for Lookups<'_> {
    fn list(
        &mut self,
        served: &ServedType,
        namespace: Option<&Namespace>,
        name: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        let target = &self.mirror.config.key;
        self.mirror.catalogs.list(target, served, namespace, name)
    }

    fn substituted_secrets(&mut self, owner: &ApplierOwner) -> Result<SubstitutedSecrets, String> {
        // The answer about a submitted manifest would confirm a guessed secret.
        if self.input.is_submitted {
            return Ok(SubstitutedSecrets::default());
        }
        self.mirror
            .catalogs
            .substituted_secrets(&self.mirror.config.key, owner, now())
    }

    fn secret(
        &mut self,
        namespace: &Namespace,
        name: &str,
    ) -> Result<BTreeMap<String, model::Secret<String>>, String> {
        if self.input.is_submitted {
            return Err("the answer would confirm a guessed secret".to_owned());
        }
        self.mirror
            .catalogs
            .secret(&self.mirror.config.key, namespace, name)
    }

    fn object(
        &mut self,
        served: &ServedType,
        id: &model::ResourceId,
    ) -> Result<Option<model::LiveObject>, LookupError> {
        if self.input.is_submitted {
            let reason = "the answer would confirm a guessed value of another object";
            return Err(LookupError::Permanent(reason.to_owned()));
        }
        self.mirror
            .catalogs
            .object(&self.mirror.config.key, served, id)
    }

    /// A preview has no editor. It shows what is written for one who has the rights.
    fn editor_may(&mut self, _: &Access) -> Result<planning::Permission, LookupError> {
        Ok(planning::Permission::Granted)
    }

    fn convert(
        &mut self,
        object: &DesiredObject,
        version: &str,
    ) -> Result<Option<DesiredObject>, String> {
        // Only the API server can convert, and it has never seen a submitted manifest.
        if self.input.is_submitted {
            return Ok(None);
        }
        let target = &self.mirror.config.key;
        self.mirror.catalogs.read_as(target, object, version)
    }
}

/// The error names local paths, so it goes to the log and not to the caller.
fn unreadable(mirror: &RunningTarget, error: &dyn std::fmt::Display) -> PlanError {
    tracing::warn!(target = %mirror.config.key, "cannot read the local store for a preview: {error}");
    unavailable("the local copy of its branch cannot be read at the moment; try again")
}

fn now() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    u64::try_from(now.unwrap_or_default().as_millis()).unwrap_or_default()
}
