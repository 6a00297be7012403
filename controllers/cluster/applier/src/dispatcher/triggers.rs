//! Tells the branch writer what a held applier would have reacted to on its own.

use applier_api::operation::now;
use writer::applier::{ApplierReport, Trigger};

use super::{Dispatcher, Goal, Stage};

impl Dispatcher {
    pub(super) async fn report_triggers(&mut self) {
        let is_held =
            self.progress.stage == Stage::Held && matches!(self.goal(), Goal::Hold { .. });
        let (inputs, is_paused) = (self.orders.borrow().inputs.clone(), self.is_paused());
        let (Some(view), Some(link), true) = (self.view(), &mut self.link, is_held) else {
            return;
        };
        let status = &mut self.record.status;
        if let Some(commit) = inputs.fetched
            && link.reported.fetched.replace(commit.clone()).as_ref() != Some(&commit)
        {
            link.send(ApplierReport::Fetched(commit)).await;
        }
        if let Some(digest) = inputs.digest {
            // A new hold starts with an apply anyway.
            let applied = status.applied_inputs.get_or_insert_with(|| digest.clone());
            if *link.reported.inputs.as_ref().unwrap_or(applied) != digest {
                link.reported.inputs = Some(digest);
                link.send(ApplierReport::Trigger(Trigger::Inputs)).await;
            }
        }
        let operation = status.operation.as_ref();
        let finished = operation.and_then(|it| Some(it.finished_at.as_ref()?.0.as_second()));
        if let (Some(interval), Some(finished)) = (inputs.interval, finished)
            && u64::try_from(now().0.as_second() - finished)
                .is_ok_and(|age| age >= interval.as_secs())
            && view.due.is_empty()
            && !is_paused
            && link.reported.interval_after.replace(finished) != Some(finished)
        {
            link.send(ApplierReport::Trigger(Trigger::Interval)).await;
        }
    }
}
