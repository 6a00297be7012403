//! GitTarget: checks the preconditions for mirroring a cluster into a folder, and reports progress.

mod admission;
mod applications;
mod applied_build;
mod apply;
pub(crate) mod controller_owned;
mod coordination;
mod decide;
pub(crate) mod deletions;
pub(crate) mod edit_records;
mod encryption;
mod gates;
mod helm;
mod in_sync;
mod inventory;
mod keep_live;
mod last_known;
mod layout;
mod observe;
pub(crate) mod observers;
mod own_secrets;
pub(crate) mod refusal_hint;
mod sharing;
mod stale_overrides;
#[cfg(test)]
mod tests;
mod unwatched;
mod unwritten;
pub(crate) mod watches;

pub(crate) use admission::{admitted, is_revoked};

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::unreadable;
use model::{Collection, Millis, TargetKey, Uid};
use supervisor::MirrorOrder;

use self::encryption::Prepared;
use crate::context::Context;
use crate::failure::Failure;
use crate::first_status::FirstStatus;
use crate::kind::{Kind, Next};
use crate::object_key::{self, NamespacedName};

/// Reconciles GitTargets.
pub(crate) struct GitTargets(pub(crate) Arc<Context>);

/// In-memory state kept between reconciles of one object.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// The UID of the object that this state belongs to.
    uid: Option<Uid>,
    /// The last order sent to the supervisor; `None` before the first one and after a stop.
    order: Option<MirrorOrder>,
    /// Counts the orders.
    generation: u64,
    /// When a fresh snapshot of a collection was last asked for, in wall time.
    resynced: BTreeMap<Collection, Millis>,
    /// When the reminder was last logged, in wall time.
    reminded: Option<Millis>,
    first_status: FirstStatus,
    /// Whether the supervisor was told to stop the watches.
    is_paused: bool,
    /// Whether a user changed the spec or asked for a resync while the target was not running.
    has_missed_request: bool,
    unwatched: unwatched::Watches,
}

impl Kind for GitTargets {
    const NAME: &'static str = "GitTarget";
    type Memory = Memory;

    async fn reconcile(
        &self,
        object_key: &NamespacedName,
        memory: &mut Memory,
    ) -> Result<Next, Failure> {
        let Some(object) = object_key.find(&self.0.stores.git_targets) else {
            apply::drain(&self.0, object_key, memory).await?;
            self.0.supervisor.forget_target(&object_key.into()).await?;
            self.0.observers.stop(&TargetKey::from(object_key));
            self.0.keep_live.remove(&object_key.into());
            return Ok(Next::Forget);
        };
        let uid = object_key::uid(object.as_ref());
        if memory.uid != uid {
            self.begin_anew(object_key, uid, memory).await?;
        }
        let encryption = match (
            encryption::prepare(&self.0, object_key, &object).await,
            &memory.order,
        ) {
            (Ok(prepared), _) => prepared,
            // A running mirror can be stopped even if its keys cannot be read.
            (Err(failure), Some(order)) => {
                tracing::warn!(target = %object_key, "cannot read the keys of spec.encryption: {failure}");
                Prepared::as_before(order.encryption.as_ref())
            }
            (Err(failure), None) => return Err(failure),
        };
        self.remind(object_key, &encryption, memory);
        let object = helm::as_allowed(object, &self.0.settings);
        let helm = helm::access(&self.0, object_key, &object, memory.order.as_ref()).await?;
        let mut observed = observe::observe(&self.0, object_key, object, encryption, helm, memory);
        if observed.subject.object.spec.appliers.is_some() {
            let mirror = self.0.supervisor.mirror_of(&observed.key).await;
            observed.types = mirror.map(|mirror| mirror.types.now());
        }
        if memory.order.is_none()
            && let Some(findings) = self
                .0
                .observers
                .with_overrides(&observed.key, || observe::clients(&self.0, &observed))
                .await
        {
            observed.findings = findings;
        }

        // The stores may have changed during the requests above.
        unreadable::target(&self.0.stores, object_key)?;
        let decision = decide::decide(&observed, &self.0.settings);
        if let (None, decide::Mirror::Start(_)) = (&memory.order, &decision.mirror)
            && let Some(restore) = unwritten::restore_first(&observed)
        {
            self.0
                .supervisor
                .restore_first(&observed.key, restore)
                .await?;
        }
        let next = apply::apply(&self.0, &observed, decision, memory).await;
        memory
            .unwatched
            .keep(&self.0, &observed, memory.order.as_ref());
        next
    }

    async fn pause(&self, object_key: &NamespacedName, memory: &mut Memory) -> Result<(), Failure> {
        if !memory.is_paused {
            memory.unwatched = unwatched::Watches::default();
            self.0.keep_live.remove(&object_key.into());
            self.0.supervisor.note_target(&object_key.into()).await?;
            self.0.supervisor.pause(&object_key.into()).await?;
            memory.is_paused = memory.order.is_some();
        }
        Ok(())
    }
}

impl GitTargets {
    /// Periodically logs the reminder about the keys.
    fn remind(&self, object_key: &NamespacedName, encryption: &Prepared, memory: &mut Memory) {
        let Some(reminder) = &encryption.reminder else {
            return;
        };
        let now = self.0.wall();
        let steady = u64::try_from(self.0.settings.steady.as_millis()).unwrap_or(u64::MAX);
        if memory.reminded.is_none_or(|last| now >= last + steady) {
            tracing::warn!(target = %object_key, "{reminder}");
            memory.reminded = Some(now);
        }
    }

    /// A recreated object inherits neither the watches nor the folder state of its predecessor.
    async fn begin_anew(
        &self,
        object_key: &NamespacedName,
        uid: Option<Uid>,
        memory: &mut Memory,
    ) -> Result<(), Failure> {
        if memory.uid.is_some() {
            self.0.supervisor.forget_target(&object_key.into()).await?;
        }
        self.0.supervisor.note_target(&object_key.into()).await?;
        self.0.observers.stop(&TargetKey::from(object_key));
        self.0.keep_live.remove(&object_key.into());
        let generation = memory.generation;
        *memory = Memory {
            uid,
            generation,
            ..Memory::default()
        };
        Ok(())
    }
}
