//! Keeps the branch writer, the claim's status, the metrics and the reconciler current while a dispatcher waits.

use std::time::Duration;

use applier_api::operation::now;
use status_store::{ApplierView, Publication};
use tokio::time::{Instant, sleep};
use writer::applier::ApplierReport;

use super::link::{Link, Reported, watch_problem};
use super::{Dispatcher, Goal, Stage};
use crate::applied::Situation;

/// How often the status store is read while something is awaited that sends no signal, such as a writer or a watch.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);
const IDLE_INTERVAL: Duration = Duration::from_secs(2);

impl Dispatcher {
    /// Waits for a new order or a change of the branch's view, for at most `limit`.
    pub(super) async fn next_change(&mut self, limit: Duration) {
        let is_busy = self.link.is_none() || self.held_by.is_some() || self.record.is_dirty();
        let interval = if is_busy {
            BUSY_INTERVAL
        } else {
            IDLE_INTERVAL
        };
        let view = self.link.as_mut().map(|link| &mut link.view);
        let view_changed = async {
            match view {
                Some(view) => view.changed().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            Ok(()) = self.orders.changed() => self.has_new_order = true,
            _is_live = view_changed => {}
            () = sleep(interval.min(limit)) => {}
        }
        self.exchange().await;
    }

    /// Waits for the whole duration.
    pub(super) async fn pause(&mut self, duration: Duration) {
        let end = Instant::now() + duration;
        while Instant::now() < end {
            self.next_change(end.saturating_duration_since(Instant::now()))
                .await;
        }
    }

    pub(super) async fn exchange(&mut self) {
        let targets = self.targets();
        self.absorb_view();
        if let Some(link) = self.link.take_if(|link| !link.is_current(&targets)) {
            link.close().await;
        }
        if self.link.is_none() {
            self.link = Link::find(self.host.as_ref(), &self.hold.claim, &targets).await;
        }
        self.held_by = watch_problem(&self.host.directory(), &targets);
        self.report_state().await;
        self.report_triggers().await;
        self.record.write_if_due().await;
        self.publish().await;
    }

    /// Returns the claim's state in its branch writer.
    pub(super) fn view(&self) -> Option<ApplierView> {
        self.link.as_ref()?.applier()
    }

    pub(super) async fn report(&self, report: ApplierReport) {
        if let Some(link) = &self.link {
            link.send(report).await;
        }
    }

    /// Returns the writer's request for a read of the applier, unless it has been answered.
    pub(super) fn read_request(&self) -> Option<u64> {
        let link = self.link.as_ref()?;
        Some(link.applier()?.read_request).filter(|request| *request > link.reported.read)
    }

    /// Answers a request that was seen before the applier was read.
    pub(super) async fn answer_read(&mut self, request: Option<u64>) {
        // A writer that has restarted meanwhile counts from zero.
        let request = request.filter(|request| self.read_request() >= Some(*request));
        if let (Some(link), Some(request)) = (&mut self.link, request) {
            link.reported.read = request;
            link.send(ApplierReport::Read(request)).await;
        }
    }

    pub(super) async fn publish(&mut self) {
        if *self.published.borrow() != self.progress {
            self.published.send_replace(self.progress.clone());
            self.host.wake(&self.hold.claim).await;
        }
    }

    /// Sends the writer what it does not know yet. An operation goes first, so that no attempt starts beside it.
    async fn report_state(&mut self) {
        let control = match (self.goal(), self.progress.stage) {
            (Goal::HandBack { .. }, _) => ApplierReport::Release,
            (Goal::Hold { .. }, Stage::Held) => ApplierReport::InControl {
                held_by: match self.is_paused() {
                    true => Some("the claim is paused".to_owned()),
                    false => self.held_by.clone(),
                },
            },
            _ => ApplierReport::NotInControl,
        };
        let Some(link) = &mut self.link else {
            return;
        };
        if link.applier().is_none() {
            link.reported = Reported::default();
            return;
        }
        if let Some(running) = &self.running {
            if !std::mem::replace(&mut link.reported.operation, true) {
                link.send(ApplierReport::Discovered).await;
            }
            let unresolved = ApplierReport::Unresolved(running.facts.clone());
            if running.is_overdue && link.reported.unresolved.as_ref() != Some(&unresolved) {
                link.reported.unresolved = Some(unresolved.clone());
                link.send(unresolved).await;
            }
        }
        if link.reported.control.as_ref() != Some(&control) {
            link.reported.control = Some(control.clone());
            link.send(control).await;
        }
    }

    /// Copies the writer's state into the status and the metrics.
    pub(super) fn absorb_view(&mut self) {
        let (claim, view) = (&self.hold.claim, self.view());
        if let (Some(view), Some(link)) = (&view, &mut self.link) {
            let before = std::mem::replace(&mut link.counted, view.counts);
            self.metrics.add_withheld(
                claim,
                view.counts.echoes.saturating_sub(before.echoes),
                view.counts.overwrites.saturating_sub(before.overwrites),
            );
            if !matches!(
                self.progress.stage,
                Stage::HandingBack | Stage::AwaitingSuccessor
            ) {
                let failure = view.failure.as_ref();
                let failure = failure.filter(|it| !it.is_other_commit && self.dependency.is_none());
                self.progress.failure = failure.map(|last| last.message.clone());
            }
            for leftover in self.record.status.absorb(view) {
                self.warn("Leftover", crate::describe_leftover(&leftover));
            }
        }
        let due_since = view
            .as_ref()
            .and_then(|view| i64::try_from(view.due_since? / 1000).ok());
        let operation = self.record.status.in_flight();
        let running_since = operation.and_then(|it| Some(it.requested_at.as_ref()?.0.as_second()));
        let since = due_since.into_iter().chain(running_since).min();
        let pending = since.map_or(0, |since| (now().0.as_second() - since).max(0));
        let is_repair = self.record.status.repair_pending == Some(true);
        self.metrics.set_pending(claim, pending, is_repair);
        self.decide_applied(view.as_ref(), pending.unsigned_abs());
    }

    fn decide_applied(&mut self, view: Option<&ApplierView>, pending_seconds: u64) {
        if view.is_some() {
            self.linked_at = Instant::now();
        }
        let branch = self.link.as_ref().map(|link| link.view.now());
        let branch = branch.as_deref();
        let situation = Situation {
            view,
            tip: branch.and_then(|branch| branch.base.as_ref()?.commit.as_ref()),
            publication: branch.map_or(&Publication::Healthy, |branch| &branch.publication),
            is_paused: self.is_paused(),
            dependency: self.dependency.as_deref(),
            pending: pending_seconds.max(self.linked_at.elapsed().as_secs()) * 1000,
        };
        self.progress.applied = Some(situation.condition());
    }
}
