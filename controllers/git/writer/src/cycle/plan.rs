//! Calls the planner with a target's keys and source cluster.

use std::collections::{BTreeMap, BTreeSet};

use manifests::object_diff::DiffBase;
use manifests::{EncryptionContext, Intent, Mode, Outcome, Policy};
use model::access::{Access, LookupError};
use model::applier::SubstitutedSecrets;
use model::{
    ApplierOwner, Author, DesiredObject, FileTree, Files, Namespace, Now, ResourceId, ServedType,
    TargetKey, TypeId,
};
use planning::{Doubt, HelmReport, Live, Permission, Planner};
use rand::Rng as _;

use super::cycle_error::from_plan;
use super::order::Cycle;
use super::projection::no_projection;
use super::{Catalogs, Charts, CycleError};
use crate::state::Draft;

/// What to plan.
#[derive(Clone, Copy)]
pub(super) struct Task<'a> {
    pub(super) files: &'a Files,
    pub(super) doubts: &'a [Doubt],
    pub(super) policy: &'a Policy,
    pub(super) target: &'a TargetKey,
    /// Encrypted files record it as their last modification, and removal marks count their days from it.
    pub(super) at: Now,
    /// Side effects need this user's rights.
    pub(super) author: &'a Author,
    /// A replay has none.
    pub(super) draft: Option<&'a Draft>,
}

impl Cycle<'_> {
    /// Plans a write on the attempt's last commit.
    pub(super) fn plan(
        &mut self,
        task: Task<'_>,
        intents: &[Intent],
    ) -> Result<(Outcome, Vec<HelmReport>), CycleError> {
        let mut charts = Charts::new(
            &*self.git.catalogs,
            task.target,
            task.policy,
            &self.git.inspection,
        );
        // The planner reads earlier commits only for charts, and for the settings of appliers.
        if charts.is_none() && !task.policy.takes_all_routes() {
            return self.plan_once(task, intents, None, None);
        }
        if let Some(charts) = &mut charts {
            charts.wake_when_free(&self.git.inspection);
        }
        let moves = self.moves_for(intents)?;
        let planned = self.with_past(&moves, |cycle, past| {
            let live = cycle.live(past, task.target, task.draft);
            cycle.plan_once(task, intents, charts.as_mut(), Some(&live))
        })?;
        self.note_releases(task.target, intents, &planned.0);
        let unchanged = &planned.0.differences.unchanged;
        self.git.unchanged.extend(unchanged.iter().cloned());
        Ok(planned)
    }

    fn plan_once(
        &mut self,
        task: Task<'_>,
        intents: &[Intent],
        charts: Option<&mut Charts>,
        live: Option<&Live<'_>>,
    ) -> Result<(Outcome, Vec<HelmReport>), CycleError> {
        let Task {
            files,
            doubts,
            policy,
            target,
            at,
            author,
            ..
        } = task;
        let unseen_commits = self.unseen_commits(policy, intents)?;
        let git = &mut *self.git;
        let projection = git.projection.as_ref().ok_or_else(no_projection)?;
        let tree = FileTree {
            files,
            contents: &projection.attempt,
        };
        let folder = git.folders.known(policy.index_key());
        let keys = git.keyring.encryption(target);
        let mut random = |bytes: &mut [u8]| rand::rng().fill_bytes(bytes);
        let mut lookups = Lookups {
            catalogs: git.catalogs.as_ref(),
            target,
            at,
            author,
            unconvertible: &mut self.unconvertible,
        };
        let planner = Planner {
            // A refused folder was explained when it was scanned; that is not repeated for each object.
            mode: |folder| folder.accept().map_or(Mode::Apply, |_| Mode::Explain),
            encryption: keys.as_deref().map(|encryption| EncryptionContext {
                encryption,
                random: &mut random,
                now: at.wall,
            }),
            cluster: Some(&mut lookups),
            doubts: doubts.to_vec(),
            helm: charts.map(Charts::helm),
            live,
            ..Planner::new(folder, tree)
        };
        let mut policy = policy.clone();
        policy.now = Some(at.wall);
        policy.unseen_commits = unseen_commits;
        let plan = planner.plan(intents, &policy).map_err(from_plan)?;
        let base = DiffBase {
            tree,
            folder,
            policy: &plan.policy,
        };
        git.inspection
            .record(target, projection.root.as_ref(), &plan.outcome, base);
        Ok((plan.outcome, plan.helm))
    }
}

/// Answers the planner's questions. A cluster that fails holds up neither other objects nor the branch.
struct Lookups<'a> {
    catalogs: &'a dyn Catalogs,
    target: &'a TargetKey,
    at: Now,
    author: &'a Author,
    unconvertible: &'a mut BTreeSet<(TargetKey, TypeId)>,
}

impl planning::Cluster for Lookups<'_> {
    fn list(
        &mut self,
        served: &ServedType,
        namespace: Option<&Namespace>,
        name: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        self.catalogs.list(self.target, served, namespace, name)
    }

    fn autoscalers(
        &mut self,
        served: &ServedType,
        namespace: Option<&Namespace>,
    ) -> Result<Vec<DesiredObject>, String> {
        let target = self.target;
        self.list(served, namespace, None).inspect_err(|error| {
            tracing::warn!(%target, "cannot list HorizontalPodAutoscalers, so replica counts without a field manager are not written: {error}");
        })
    }

    fn substituted_secrets(&mut self, owner: &ApplierOwner) -> Result<SubstitutedSecrets, String> {
        self.catalogs
            .substituted_secrets(self.target, owner, self.at.wall)
    }

    fn secret(
        &mut self,
        namespace: &Namespace,
        name: &str,
    ) -> Result<BTreeMap<String, model::Secret<String>>, String> {
        self.catalogs.secret(self.target, namespace, name)
    }

    fn object(
        &mut self,
        served: &ServedType,
        id: &ResourceId,
    ) -> Result<Option<model::LiveObject>, LookupError> {
        self.catalogs.object(self.target, served, id)
    }

    fn editor_may(&mut self, access: &Access) -> Result<Permission, LookupError> {
        match self.author {
            Author::Actor(user) => self
                .catalogs
                .allows(self.target, user, access)
                .map(Permission::from),
            Author::Operator | Author::Unresolved => Ok(Permission::UnknownEditor),
        }
    }

    fn convert(
        &mut self,
        object: &DesiredObject,
        version: &str,
    ) -> Result<Option<DesiredObject>, String> {
        let target = self.target;
        let key = (target.clone(), object.id().type_id.clone());
        if self.unconvertible.contains(&key) {
            return Ok(None);
        }
        let converted = self.catalogs.read_as(target, object, version);
        Ok(converted.unwrap_or_else(|why| {
            tracing::warn!(%target, object = %object.id(), version, "cannot read the object in its document's API version: {why}");
            self.unconvertible.insert(key);
            None
        }))
    }
}
