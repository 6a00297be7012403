//! Holds a watch back until the applier of a marked object is known, and marks the objects of other appliers.

use std::collections::BTreeMap;
use std::sync::Arc;

use attribution::Query;
use model::{ApplierOwner, ApplierRole, Author, Change, Delivery, DesiredObject, Writer};

use super::connection::CollectionApi;
use super::replay::ObjectSet;
use super::run::{CollectionWatch, Ended, Flow, WatchEnd};

impl<A: CollectionApi> CollectionWatch<A> {
    /// A watch that is stopped meanwhile ends at once. Its checkpoint stays behind what it has not delivered.
    async fn role(&self, owner: Option<&ApplierOwner>) -> Flow<ApplierRole> {
        let (Some(lookup), Some(owner)) = (&self.appliers.lookup, owner) else {
            return Ok(ApplierRole::Own);
        };
        let is_owned = self.appliers.is_owned;
        let role = self.waiting_for(
            "the read of an object's applier",
            lookup.0.role(owner, is_owned),
        );
        tokio::select! {
            biased;
            role = role => Ok(if is_owned { role } else { ApplierRole::Own }),
            () = self.stop.cancelled() => Err(Ended::Terminal(WatchEnd::Stopped)),
        }
    }

    /// Looks up the applier of an unchanged object, which it may just have adopted.
    pub(super) async fn notice_applier(&self, owner: Option<ApplierOwner>) -> Flow {
        let lookup = self.appliers.lookup.as_ref();
        let is_new =
            |owner: &ApplierOwner| lookup.is_some_and(|it| it.0.known_role(owner).is_none());
        self.role(owner.filter(is_new).as_ref()).await.map(drop)
    }

    /// Marks a change of another applier's object. The branch writer refuses an edit, and notices when it is reverted.
    pub(super) async fn mark_other_applier(&self, delivery: &mut Delivery) -> Flow {
        let role = self.role(delivery.applier()).await?;
        match &mut delivery.change {
            Change::Upsert { object, .. } if role != ApplierRole::Own => {
                self.metrics.ownership_conflicts(1);
                *object = Arc::new(object.map_object(DesiredObject::of_other_applier));
            }
            // Its document, if there is one, is left alone.
            Change::Remove { .. } if role == ApplierRole::Other => {
                delivery.writer = Writer::Applier;
            }
            Change::Upsert { .. } | Change::Remove { .. } => {}
        }
        Ok(())
    }

    /// Returns the person behind a change that the field managers give to the applier, so that it is reported to her.
    pub(super) fn person_behind(
        &self,
        delivery: &Delivery,
        query: Option<&Query>,
    ) -> Option<Author> {
        if delivery.writer != Writer::Applier || matches!(delivery.change, Change::Remove { .. }) {
            return None;
        }
        let sender = self.author.sender(query?)?;
        let lookup = self.appliers.lookup.as_ref();
        let is_remote = lookup.is_some_and(|lookup| lookup.0.are_remote());
        sender
            .is_person(delivery.applier(), is_remote)
            .then_some(sender.author)
    }

    pub(super) async fn mark_if_other(&self, object: &mut Arc<DesiredObject>) -> Flow {
        if self.role(object.applier()).await? != ApplierRole::Own {
            mark(object);
        }
        Ok(())
    }

    pub(super) async fn mark_other_appliers(&self, set: &mut ObjectSet) -> Flow {
        let mut roles = BTreeMap::new();
        for object in &mut set.objects {
            let Some(owner) = object.applier() else {
                continue;
            };
            if !roles.contains_key(owner) {
                roles.insert(owner.clone(), self.role(Some(owner)).await?);
            }
            if roles[owner] != ApplierRole::Own {
                self.metrics.ownership_conflicts(1);
                mark(object);
            }
        }
        Ok(())
    }
}

fn mark(object: &mut Arc<DesiredObject>) {
    *object = Arc::new(DesiredObject::clone(object).of_other_applier());
}
