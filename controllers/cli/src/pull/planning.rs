//! Runs the planner as a resync does, with the same follow-up questions to the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Result;
use manifests::plan::{
    EncryptReason, RenderedFolder, in_other_versions, with_live_generations, with_manual_scaling,
};
use manifests::{Encryption, Folder, Intent, Outcome, Policy};
use model::{FileTree, IssueKind, Namespace, ObjectName, RefusalCode, ServedType, TargetKey};
use writer_state::compare::{distrust_lists, users_changes};

use super::live::{Live, left_out};
use super::sharing::Appliers;
use crate::cluster::Cluster;
use crate::disk::unread;
use crate::plan::explained_plan;

/// The inputs of a plan, apart from the objects.
pub(super) struct Planning<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) tree: FileTree<'a>,
    pub(super) folder: Folder,
    pub(super) policy: Policy,
    pub(super) encryption: Encryption,
}

impl Planning<'_> {
    pub(super) fn run(&mut self, live: &mut Live, appliers: &Appliers) -> Result<Outcome> {
        self.policy.sharing = appliers.sharing();
        live.leave_out(|object| appliers.exclusion(object));
        self.reduce(live, appliers)?;
        if let Some(mut folder) =
            RenderedFolder::read(&mut self.folder, self.tree, &self.policy).map_err(unread)?
        {
            live.leave_out(|object| {
                let reason = "it repeats a value that an applier substitutes from a Secret";
                appliers
                    .reveals_secret(object, &mut folder)
                    .then(|| reason.to_owned())
            });
        }
        self.skip_secrets_without_keys(live)?;
        let mut outcome = self.plan_all(live, appliers)?;
        if self.keep_unapplied(&outcome, live, appliers) {
            outcome = self.plan_all(live, appliers)?;
        }

        // An explanation shows the live value, which may be a substituted secret.
        let withheld = outcome.refusals().filter(|it| {
            appliers.may_inject() || it.issue == Some(IssueKind::RenderDoesNotMatchLive)
        });
        let withheld: Vec<_> = withheld.filter_map(|it| it.object.clone()).collect();
        for id in &withheld {
            outcome.explanations.objects.remove(id);
        }
        Ok(outcome)
    }

    fn plan(&mut self, intents: &[Intent]) -> Result<Outcome> {
        explained_plan(
            &mut self.folder,
            self.tree,
            intents,
            &self.policy,
            Some(&self.encryption),
        )
    }

    /// Restricts the objects of a shared folder to the fields that users changed.
    fn reduce(&mut self, live: &mut Live, appliers: &Appliers) -> Result<()> {
        if self.policy.sharing.is_none() {
            return Ok(());
        }
        let target = TargetKey::new(Namespace::new("local")?, ObjectName::new("pull")?);
        let mut reduced = users_changes(
            &live.upserts(),
            &target,
            &mut self.folder,
            self.tree,
            &self.policy,
            |owner| appliers.is_verified(owner),
        )
        .map_err(unread)?;
        live.objects.clear();
        for object in reduced.iter_mut().flat_map(Intent::objects_mut) {
            if appliers.may_inject() && object.applier().is_some_and(|it| !appliers.is_verified(it))
            {
                distrust_lists(object);
            }
            live.objects.push(Arc::clone(object));
        }
        Ok(())
    }

    /// Leaves out the sensitive objects that cannot be encrypted, and those that every run would encrypt again.
    fn skip_secrets_without_keys(&mut self, live: &mut Live) -> Result<()> {
        let sensitive = live.objects.iter().filter(|object| object.is_sensitive());
        let intents: Vec<_> = sensitive.cloned().map(Intent::Upsert).collect();
        let outcome = self.plan(&intents)?;
        let mut reasons = BTreeMap::new();
        let unproven = outcome
            .encrypted
            .iter()
            .filter(|it| it.reason == EncryptReason::Unproven);
        for one in unproven {
            reasons.insert(
                one.id.clone(),
                "its file cannot be compared without the private key; pass --age-identity"
                    .to_owned(),
            );
        }
        for refusal in outcome.refusals() {
            if let Some(id) = &refusal.object
                && refusal.code == RefusalCode::EncryptionNotConfigured
                && self.encryption.recipients.is_empty()
            {
                let remedy = match refusal.at {
                    Some(_) => refusal.remedy.as_str(),
                    None => "add a rule to .sops.yaml, or pass --age-recipient",
                };
                reasons.insert(id.clone(), format!("{}; {remedy}", refusal.message));
            }
        }
        live.leave_out(|object| reasons.remove(object.id()));
        Ok(())
    }

    fn plan_all(&mut self, live: &Live, appliers: &Appliers) -> Result<Outcome> {
        let cluster = self.cluster;
        let Cluster {
            connection,
            settings,
            ..
        } = cluster;
        let mut list = |served: &ServedType, namespace: Option<&Namespace>, name: Option<&str>| {
            let mut objects =
                cluster.block_on(connection.look_up(served, namespace, name, settings))?;
            // An autoscaler counts whoever applied it.
            objects.retain(|object| {
                &*served.type_id.group == "autoscaling" || !appliers.is_of_other(object)
            });
            Ok::<_, String>(objects)
        };
        let mut intents = [live.upserts(), live.sweeps()].concat();
        let mut outcome = self.plan(&intents)?;
        if let Some(scaled) = with_manual_scaling(&intents, &outcome, &mut list) {
            intents = scaled;
            outcome = self.plan(&intents)?;
        }
        if let Some(policy) = with_live_generations(&self.folder, &self.policy, &outcome, &mut list)
        {
            self.policy = policy;
            outcome = self.plan(&intents)?;
        }
        let mut others = in_other_versions(&self.folder, &intents, &outcome);
        // A converted object is written whole, which would include the applier's values.
        others.retain(|(object, _)| object.changed_fields().is_none());
        if others.is_empty() {
            return Ok(outcome);
        }
        for (object, version) in others {
            let read = cluster.block_on(connection.read_as(&object, &version, settings));
            intents.extend(
                read.map_err(anyhow::Error::msg)?
                    .map(Arc::new)
                    .map(Intent::Upsert),
            );
        }
        self.plan(&intents)
    }

    /// Protects the pruned documents whose objects no user deleted. Returns whether there are any.
    fn keep_unapplied(&self, outcome: &Outcome, live: &mut Live, appliers: &Appliers) -> bool {
        let (cluster, before) = (self.cluster, live.documented.len());
        let types = cluster.discovery.catalog.view().types;
        let removals = outcome.decided.removals.iter();
        let mut gone: BTreeSet<&Namespace> =
            removals.filter_map(|it| it.id.namespace.as_ref()).collect();
        gone.retain(|namespace| {
            cluster.block_on(cluster.connection.is_terminating(namespace)) != Ok(false)
        });
        for id in outcome.decided.removals.iter().map(|removal| &removal.id) {
            let served = types.iter().find(|it| it.type_id == id.type_id);
            let kind = served.map_or("", |it| it.kind.as_str());
            let reason = if self.policy.sharing.is_some() && !appliers.has_applied(id, kind) {
                "its document stays, because it is not known to have been applied"
            } else if id.namespace.as_ref().is_some_and(|it| gone.contains(it)) {
                "its document stays, because its whole namespace is missing or being deleted"
            } else {
                continue;
            };
            live.left_out.push(left_out(id, kind, reason.to_owned()));
            live.documented.insert(id.clone());
        }
        live.documented.len() > before
    }
}
