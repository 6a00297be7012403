//! Decides which watch events of a shared folder are edits.
//!
//! A user's change is written. The applier's is withheld; if it reverts an edit that its commit did not contain, a
//! repair is due. A change that may be either is [`parked`](super::parked) first.

use model::{Change, Delivery, FieldName, Millis, Operation, Writer};

use super::edits::fields_of;
use super::observed::Observed;
use super::parked::Item;
use super::replaced::Replaced;
use super::writers::{UNFENCED, is_doubtful};
use super::{Applier, Applies, Phase, orphans};
use crate::journal::DeliveryNumber;
use crate::message::{Accepted, TargetConfig};

/// The route of an arriving change.
#[must_use]
pub(in crate::state) enum Admission {
    /// Its folder is not shared, so it is written as it is.
    Unshared(Accepted),
    /// An applier's change that was on its way when the folder stopped being shared.
    Obsolete(DeliveryNumber),
    /// It waits until [`Applies::release_parked`] returns it.
    Parked,
    Classified(Classified),
}

/// A change of a shared folder whose writer is known.
pub(in crate::state) struct Classified {
    pub(in crate::state) accepted: Accepted,
    /// Whether it comes from the journal or the watch history.
    pub(in crate::state) is_recovered: bool,
    /// Why a removal that may be a user's is not written.
    pub(in crate::state) withheld: Option<String>,
    /// Whether a snapshot has left its object out while it waited.
    pub(in crate::state) is_overtaken: bool,
    /// Whether an applied commit explains it, and the tip does not.
    pub(in crate::state) differs_from_tip: bool,
    pub(super) writer: Writer,
}

/// The action for a classified change.
#[must_use]
pub(in crate::state) enum Decision {
    /// A user's change. Once a commit window has it, the edit goes to [`Applies::record_edit`].
    Write,
    /// The applier's change, which may have overwritten an edit.
    Withhold { is_overwrite: bool },
    /// The applier only took fields over, which has caused a read.
    Ignore,
}

impl Applies {
    /// Routes a change from a watch, or one that is replayed from the journal.
    pub(in crate::state) fn admit_change(
        &mut self,
        now: Millis,
        accepted: Accepted,
        is_replayed: bool,
    ) -> Admission {
        let delivery = &accepted.delivery;
        let is_recovered = is_replayed || delivery.recovered.is_some();
        self.reads += 1;
        let number = self.reads;
        let Some(applier) = self.of_target(&delivery.target) else {
            if delivery.writer == Writer::Applier {
                return Admission::Obsolete(accepted.number);
            }
            return Admission::Unshared(accepted);
        };
        let is_in_window = matches!(applier.phase, Phase::Applying { .. });
        if !matches!(delivery.writer, Writer::User | Writer::Paused) && !is_in_window {
            applier.read_request += 1;
        }
        let is_doubtful = is_doubtful(delivery);
        if let Some(observed) = applier.observed.get_mut(&delivery.target)
            && (is_doubtful
                || (applier.is_unclaimed
                    && delivery.writer == Writer::Applier
                    && delivery.applier().is_some_and(|it| it.kind().is_some())))
        {
            observed.want(number, delivery.applier());
        }
        if is_doubtful || orphans::drops_cascade(delivery) || !applier.parked.is_empty() {
            let observation = if is_doubtful { number } else { 0 };
            applier.park(now, Item::Change(accepted), observation, is_recovered);
            return Admission::Parked;
        }
        Admission::Classified(Classified {
            writer: delivery.writer,
            withheld: None,
            is_overtaken: false,
            differs_from_tip: false,
            accepted,
            is_recovered,
        })
    }

    /// Returns the fields of a shared folder's objects that were changed during a pause.
    pub(in crate::state) fn paused_fields(
        &mut self,
        target: &model::TargetKey,
    ) -> Option<&mut super::paused_fields::PausedFields> {
        Some(&mut self.of_target(target)?.observed.get_mut(target)?.paused)
    }

    /// Records that an object is left out, because its applier is not the target's.
    pub(in crate::state) fn note_other_applier(
        &mut self,
        delivery: &Delivery,
        owner: &model::ApplierOwner,
    ) {
        let applier = self.of_target(&delivery.target);
        if let Some(observed) =
            applier.and_then(|applier| applier.observed.get_mut(&delivery.target))
        {
            observed
                .left_out
                .insert(delivery.object_id().clone(), owner.clone());
        }
    }

    /// Takes the applier from an object that a user has created with its labels, as `kubectl expose` does.
    ///
    /// A copy of anything but a Service keeps it if it may have values that the applier has filled in.
    pub(in crate::state) fn disown_copy(&self, config: &TargetConfig, delivery: &mut Delivery) {
        let sharing = config
            .coordination
            .as_ref()
            .map(|coordination| &coordination.sharing);
        let fills_in = |build: &model::ApplierBuild| {
            Some(&build.owner) == delivery.applier()
                && (build.unmodelled.is_some() || !build.overrides.patches.is_empty())
        };
        let is_ignored = config
            .applications()
            .is_some_and(|applications| applications.ignores(delivery.object_id(), None));
        // It may be a copy of any object in its namespace, whatever applier it names.
        let substitutes = |sharing: &model::Sharing| {
            let id = delivery.object_id();
            sharing.substitutes_in(id, delivery.applier()) || sharing.substitutes_in(id, None)
        };
        if !is_ignored
            && delivery.change.served().kind != "Service"
            && sharing
                .is_some_and(|sharing| substitutes(sharing) || sharing.builds.iter().any(fills_in))
        {
            return;
        }

        let observed = self
            .get(&delivery.target)
            .and_then(|applier| applier.observed.get(&delivery.target));
        if let Change::Upsert { object, .. } = &mut delivery.change
            && observed.is_some_and(|observed| observed.is_copy(object))
        {
            *object = object.map_object(|copy| copy.with_applier(None)).into();
        }
    }

    /// Notes that no inventory has an object, so that it does not come from a remote file.
    pub(in crate::state) fn note_unlisted(&self, config: &TargetConfig, delivery: &mut Delivery) {
        let takes_all_routes = |it: &&model::applications::Applications| {
            it.live.as_ref().is_some_and(|it| it.takes_all_routes)
        };
        let applications = config.applications().filter(takes_all_routes);
        let observed = self
            .get(&delivery.target)
            .and_then(|applier| applier.observed.get(&delivery.target));
        let (Some(applications), Some(observed), Change::Upsert { object, .. }) =
            (applications, observed, &mut delivery.change)
        else {
            return;
        };
        let neighbours = applications.neighbours_of(object.id());
        if object.is_created_by_editor() && observed.is_in_no_inventory(object, neighbours) {
            *object = object
                .map_object(model::DesiredObject::new_to_appliers)
                .into();
        } else if observed.is_unlisted(object) {
            *object = object.map_object(model::DesiredObject::unlisted).into();
        }
    }

    /// Decides whether a change is written, and records what it shows about the cluster.
    pub(in crate::state) fn decide(&mut self, now: Millis, change: &Classified) -> Decision {
        let (delivery, writer) = (&change.accepted.delivery, change.writer);
        let key = (delivery.target.clone(), delivery.object_id().clone());
        if fields_of(&delivery.change).is_empty() {
            return Decision::Ignore;
        }
        let mut is_overwrite = false;
        if let Some(applier) = self.of_target(&delivery.target) {
            let replaced = Replaced::by(&delivery.change);
            if let Some(observed) = applier.observed.get_mut(&delivery.target) {
                observed.note_left_out(&delivery.change, writer);
                if writer == Writer::Applier {
                    observed.clear_marks(&delivery.change, &replaced);
                }
                if writer == Writer::Applier || delivery.change.operation() == Operation::Delete {
                    observed.paused.forget(delivery.object_id(), &replaced);
                }
            }
            if writer.is_user() {
                applier.forget_leftovers(delivery, &replaced);
            }
            if !writer.is_user() {
                is_overwrite = applier.withhold(&key, &replaced);
            } else if applier.window_of(delivery, now).is_some() {
                applier.exposed_until = now + UNFENCED;
            }
        }
        if !writer.is_user() {
            return Decision::Withhold { is_overwrite };
        }
        Decision::Write
    }
}

impl Observed {
    /// Forgets the refused fields that the applier has written again.
    fn clear_marks(&mut self, change: &Change, replaced: &Replaced) {
        let (Change::Upsert { object, .. }, false) = (change, self.refused_fields.is_empty())
        else {
            return;
        };
        if object.other_applier().is_some() || self.left_out.contains_key(object.id()) {
            return;
        }

        // What surrounds a written field may still have an editor's values.
        let is_written = |mark: &FieldName| replaced.ends(mark, FieldName::is_within);
        self.refused_fields.retain(|mark| {
            mark.object != *object.id() || mark.field.is_empty() || !is_written(&mark.field)
        });
    }

    fn note_left_out(&mut self, change: &Change, writer: Writer) {
        match change {
            Change::Remove { id, .. } => {
                self.left_out.remove(id);
                self.unchecked.remove(id);
                self.refused_fields.retain(|field| field.object != *id);
            }
            Change::Upsert { object, operation } => {
                let id = object.id();
                let may_differ = *operation == Operation::Create || self.left_out.contains_key(id);
                match (object.other_applier(), object.applier()) {
                    (Some(other), _) => drop(self.left_out.insert(id.clone(), other.clone())),
                    // Chart output is not left out if it has values.
                    (None, Some(own))
                        if self.capture.helm.is_some()
                            && !matches!(own, model::ApplierOwner::Flux { .. }) => {}
                    (None, Some(own)) if may_differ && writer == Writer::Applier => {
                        self.unchecked.insert(id.clone(), own.clone());
                    }
                    (None, _) => {}
                }
            }
        }
    }
}

impl Applier {
    /// Forgets the leftovers that a user has changed, so that the edit is not taken for one.
    fn forget_leftovers(&mut self, delivery: &Delivery, replaced: &Replaced) {
        if !self.leftovers.is_empty() {
            let object = delivery.object_id();
            self.leftovers.retain(|left| {
                left.object != *object || !replaced.ends(&left.field, FieldName::overlaps)
            });
        }
    }
}
