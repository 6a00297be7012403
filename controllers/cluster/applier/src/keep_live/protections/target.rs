//! Lets time pass for the objects of one target, and says what their rows show and which appliers are due to be read.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{ApplierOwner, Millis, Operation, ResourceId};
use status_store::change_log::Liveness;
use writer::effect::LiveReference;

use super::edit::Stage;
use super::object::Object;
use super::{Job, Notice, REFRESH_INTERVAL, Rows, Target};

/// How often an applier with protected objects is read, and how much each further one of a target adds at least.
const READ_INTERVAL: Millis = 5_000;

const READ_SPACING: Millis = 100;

impl Target {
    pub(super) fn objects_of(
        &mut self,
        applier: &ApplierOwner,
    ) -> std::vec::IntoIter<(&ResourceId, &mut Object)> {
        let objects = self.objects.iter_mut();
        Vec::from_iter(objects.filter(|(_, it)| it.applier.as_ref() == Some(applier))).into_iter()
    }

    pub(super) fn liveness_of(&self, object: &Object, now: Millis) -> Rows {
        // Until a write is kept the deadline moves, so the rows follow it in steps.
        let earliest = now - now % (self.timeout / 4).max(1);
        let until = object.first_kept_at.unwrap_or(earliest) + self.timeout;
        let reported = object.edits.iter().filter(|edit| !edit.is_reviewed());
        Rows::from_iter(reported.filter_map(|edit| {
            let is_kept = edit.is_protected() && object.applier.is_some() && !edit.is_reverted;
            let liveness = match is_kept {
                true => Liveness::KeptUntil(until),
                false => Liveness::Released(edit.landed()?.rollout?),
            };
            // Earlier releases have not stored the operation.
            let operation = edit.operation.unwrap_or(Operation::Update);
            Some(((edit.version, operation), liveness))
        }))
    }

    pub(super) fn advance(&mut self, now: Millis) -> Vec<Job> {
        let (mut jobs, mut commits) = (Vec::new(), BTreeSet::new());
        for (id, object) in &mut self.objects {
            let has_expired = object.advance(now, self.timeout);
            object
                .notices
                .extend(has_expired.then_some(Notice::Expired));
            for notice in std::mem::take(&mut object.notices) {
                let live = LiveReference {
                    served: Arc::clone(&object.served),
                    uid: object.uid.clone(),
                };
                jobs.push(Job::Notify(notice, id.clone(), live));
            }
            for edit in &mut object.edits {
                if let Stage::Pushed {
                    commit,
                    is_merged,
                    is_being_read: is_being_read @ false,
                } = &mut edit.stage
                {
                    *is_being_read = true;
                    if commits.insert(commit.id.clone()) {
                        jobs.push(Job::ReadHistory {
                            commit: commit.id.clone(),
                            is_merged: *is_merged,
                        });
                    }
                }
            }
        }
        self.objects.retain(|_, object| {
            !object.edits.is_empty() || (object.repair.is_some() && object.applier.is_some())
        });

        jobs.extend(self.due_reads(now).into_iter().map(Job::ReadApplier));
        if self.needs_refresh && self.next_refresh <= now {
            (self.needs_refresh, self.next_refresh) = (false, now + REFRESH_INTERVAL);
            jobs.push(Job::ReadPullRequest);
        }
        jobs
    }

    fn due_reads(&mut self, now: Millis) -> Vec<ApplierOwner> {
        let objects = self.objects.values();
        let followed =
            objects.filter(|it| it.is_unfinished() || it.awaits_release() || it.repair.is_some());
        let followed = BTreeSet::from_iter(followed.filter_map(|it| it.applier.as_ref()));
        self.reads.retain(|applier, _| followed.contains(applier));

        let interval = READ_INTERVAL.max(READ_SPACING * followed.len() as Millis);
        let is_due =
            |applier: &&ApplierOwner| self.reads.get(applier).is_none_or(|due| *due <= now);
        let due = Vec::from_iter(followed.into_iter().filter(is_due).cloned());
        self.reads
            .extend(due.iter().map(|it| (it.clone(), now + interval)));
        due
    }
}
