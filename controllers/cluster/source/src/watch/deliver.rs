//! Hands the changes and snapshots of a watch to its sink, and tracks which are accepted.

use std::sync::Arc;
use std::time::Duration;

use attribution::Query;
use attribution::admission::Versions;
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use futures::{FutureExt, StreamExt};
use model::{Adoption, ApplierOwner, Author, Change, Delivery, Recovered, Snapshot, Writer};
use tokio::time::Instant;

use super::author::Held;
use super::connection::CollectionApi;
use super::cursor::{Ticket, Unaccepted};
use super::delivered::DeliveredReports;
use super::history::HistoryOutcome;
use super::replay::ObjectSet;
use super::run::{CollectionWatch, Ended, Flow, WatchEnd};
use super::session::{Receipt, Session};
use crate::checkpoint::ResumePoint;
use crate::metrics::EventOutcome;
use crate::sink::{Acceptance, Handover};

/// How often a blocked watch checks whether the branch has paused intake.
const INTAKE_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How many changes of one watch may wait to be accepted. A disk is synced once for all of them.
const MAX_IN_FLIGHT: usize = 64;
const WRITER: &str = "the branch writer";

/// The session and its deliveries that are not accepted yet.
pub(super) struct Pipeline {
    pub(super) session: Session,
    pub(super) in_flight: FuturesOrdered<BoxFuture<'static, (Handover, Ticket, EventOutcome)>>,
    /// Changes that wait for their author. The session counts them as delivered, so its cursor stays behind them.
    pub(super) held: Held,
    pub(super) versions: Versions,
    unaccepted: Unaccepted,
    pub(super) reports: DeliveredReports,
    /// Where to read the history before the first snapshot; empty afterwards.
    pub(super) resume: Vec<ResumePoint>,
    /// Whether the running replay only checks that the cluster still has what was delivered.
    pub(super) is_verifying: bool,
    pub(super) detecting: Option<crate::appliers::Detecting>,
}

impl Pipeline {
    pub(super) fn new(session: Session, resume: Vec<ResumePoint>) -> Self {
        Self {
            session,
            in_flight: FuturesOrdered::new(),
            held: Held::default(),
            versions: Versions::default(),
            unaccepted: Unaccepted::default(),
            reports: DeliveredReports::default(),
            resume,
            is_verifying: false,
            detecting: None,
        }
    }

    /// Returns when to report how far it has delivered, and that resourceVersion. A held change delays the report.
    pub(super) fn next_report(&self) -> Option<(Instant, u64)> {
        let is_empty = self.held.is_empty() && self.in_flight.is_empty();
        let due_at = self.reports.due_at().filter(|_| is_empty);
        due_at.zip(self.session.reached())
    }
}

impl<A: CollectionApi> CollectionWatch<A> {
    /// Delivers a change that the session has returned.
    pub(super) async fn deliver_received(
        &self,
        pipeline: &mut Pipeline,
        change: Change,
        query: Option<Query>,
        receipt: Receipt,
        created: Option<String>,
    ) -> Flow {
        let mut delivery = self.delivery(
            change,
            receipt.writer_at((self.clock)().wall),
            receipt.owner(),
            None,
        );
        if let Change::Remove { id, .. } = &delivery.change {
            delivery.objection = Box::pin(self.cascade(id, created.as_deref())).await?;
        }
        pipeline.session.mark_delivered(receipt);
        self.deliver(pipeline, delivery, query).await
    }

    pub(super) fn delivery(
        &self,
        change: Change,
        writer: Writer,
        owner: Option<ApplierOwner>,
        recovered: Option<Recovered>,
    ) -> Delivery {
        Delivery {
            target: self.target.clone(),
            collection: self.collection.clone(),
            change,
            author: Author::Operator,
            writer,
            owner,
            recovered,
            objection: None,
        }
    }

    /// Passes a change on, at once or when its author is known. Waits only while too much is held or in flight.
    pub(super) async fn deliver(
        &self,
        pipeline: &mut Pipeline,
        mut delivery: Delivery,
        query: Option<Query>,
    ) -> Flow {
        let ticket = pipeline.unaccepted.insert(&delivery.change, Instant::now());
        self.publish_cursor(pipeline);
        Box::pin(self.mark_other_applier(&mut delivery)).await?;
        let person = self.person_behind(&delivery, query.as_ref());
        // The applier's writes are not committed, so they wait for no author.
        let query = query.filter(|_| delivery.writer != Writer::Applier);
        let author = match person {
            Some(person) => Some(std::future::ready(person).boxed()),
            None => self.author.look_up(query, &self.cancel),
        };
        let Some(author) = author else {
            return self.send(pipeline, (delivery, ticket)).await;
        };
        pipeline.held.push(delivery, ticket, author);
        while pipeline.held.is_full() {
            self.advance(pipeline).await?;
        }
        Ok(())
    }

    /// Hands a change to the sink, and returns before it is accepted unless too many are in flight.
    pub(super) async fn send(
        &self,
        pipeline: &mut Pipeline,
        (mut delivery, ticket): (Delivery, Ticket),
    ) -> Flow {
        let id = delivery.object_id().clone();
        let is_admitted = self.admit(&mut delivery);
        let outcome = match &delivery.change {
            _ if !is_admitted => EventOutcome::ControllerWrite,
            Change::Upsert { object, .. } if object.other_applier().is_some() => {
                EventOutcome::OtherApplier
            }
            Change::Upsert { .. } | Change::Remove { .. } => EventOutcome::Routed,
        };
        let acceptance = match is_admitted {
            true => self.await_sink(self.sink.enqueue(delivery)).await?,
            false => Acceptance::of(std::future::ready(Handover::Accepted)),
        };
        pipeline.held.released(&id);
        pipeline.in_flight.push_back(
            self.waiting_for("the journal", acceptance.0)
                .map(move |result| (result, ticket, outcome))
                .boxed(),
        );
        Box::pin(self.report_state(pipeline, id)).await?;
        if pipeline.in_flight.len() >= MAX_IN_FLIGHT {
            self.oldest_accepted(pipeline).await?;
        }
        Ok(())
    }

    /// Tells the sink the state of an object, for the comparison with Git. That waits for its last held change, which
    /// would otherwise look like a difference that nobody is going to write.
    pub(super) async fn report_state(
        &self,
        pipeline: &mut Pipeline,
        id: model::ResourceId,
    ) -> Flow {
        if !self.appliers.is_owned || pipeline.held.contains(&id) {
            return Ok(());
        }
        let mut object = pipeline.session.memory().stored_state(&id).cloned();
        if let Some(object) = &mut object {
            self.mark_if_other(object).await?;
        }
        let state = model::ObjectState {
            target: self.target.clone(),
            collection: self.collection.clone(),
            id,
            object,
        };
        let sending = self.waiting_for(WRITER, self.sink.state(state));
        let result = self.cancel.run_until_cancelled(sending).await;
        self.check(result.ok_or(Ended::Terminal(WatchEnd::Stopped))?)
    }

    pub(super) async fn report_delivered(&self, pipeline: &mut Pipeline, version: u64) -> Flow {
        pipeline.reports.note_sent();
        let (target, collection) = (self.target.clone(), self.collection.clone());
        let sending = self.sink.delivered_up_to(target, collection, version);
        let sending = self.waiting_for(WRITER, sending);
        let result = self.cancel.run_until_cancelled(sending).await;
        self.check(result.ok_or(Ended::Terminal(WatchEnd::Stopped))?)
    }

    fn admit(&self, delivery: &mut Delivery) -> bool {
        self.appliers
            .capture
            .admit(delivery, self.appliers.is_owned)
    }

    /// Waits until everything that was held or delivered is accepted.
    pub(super) async fn all_accepted(&self, pipeline: &mut Pipeline) -> Flow {
        while !pipeline.in_flight.is_empty() || !pipeline.held.is_empty() {
            if let Err(ended) = self.advance(pipeline).await {
                self.flush(&mut pipeline.held);
                return Err(ended);
            }
        }
        Ok(())
    }

    /// Waits until one change is accepted or gets its author.
    async fn advance(&self, pipeline: &mut Pipeline) -> Flow {
        tokio::select! {
            biased;
            () = self.cancel.cancelled() => Err(Ended::Terminal(WatchEnd::Stopped)),
            Some(result) = pipeline.in_flight.next() => self.on_handover(pipeline, result),
            Some(held) = pipeline.held.next() => self.send(pipeline, held).await,
        }
    }

    /// Enqueues as many held changes as the sink takes without blocking. Waiting could put a change behind the snapshot
    /// of the next watch, which recovers the rest.
    fn flush(&self, held: &mut Held) {
        let all = async {
            while let Some((mut delivery, _)) = held.next().await {
                let id = delivery.object_id().clone();
                if self.admit(&mut delivery) {
                    drop(self.sink.enqueue(delivery).await);
                }
                held.released(&id);
            }
        };
        tokio::task::unconstrained(all).now_or_never();
    }

    async fn oldest_accepted(&self, pipeline: &mut Pipeline) -> Flow {
        tokio::select! {
            biased;
            () = self.cancel.cancelled() => Err(Ended::Terminal(WatchEnd::Stopped)),
            Some(result) = pipeline.in_flight.next() => self.on_handover(pipeline, result),
            else => Ok(()),
        }
    }

    pub(super) fn on_handover(
        &self,
        pipeline: &mut Pipeline,
        (result, ticket, outcome): (Handover, Ticket, EventOutcome),
    ) -> Flow {
        self.check(result)?;
        pipeline.session.accepted_one();
        pipeline.unaccepted.remove(ticket);
        self.publish_cursor(pipeline);
        self.metrics.event(outcome);
        Ok(())
    }

    pub(super) fn publish_cursor(&self, pipeline: &Pipeline) {
        let behind = pipeline
            .unaccepted
            .oldest_version()
            .map(|version| version.saturating_sub(1));
        let version = pipeline
            .session
            .reached()
            .map(|reached| behind.map_or(reached, |behind| behind.min(reached)));
        self.cursor.send_if_modified(|cursor| {
            if version.is_some() && version != cursor.version {
                (cursor.version, cursor.at) = (version, (self.clock)().wall);
            }
            // Only saves wait for a change; the checkpoints poll.
            let before =
                std::mem::replace(&mut cursor.oldest_unaccepted, pipeline.unaccepted.oldest());
            before != cursor.oldest_unaccepted
        });
    }

    /// Adds the digest of the objects, if they are those at the cursor.
    pub(super) fn publish_last_cursor(&self, pipeline: &Pipeline) {
        if pipeline.session.reached().is_some() && pipeline.unaccepted.oldest_version().is_none() {
            let objects = Some(pipeline.session.memory().digest());
            self.cursor.send_modify(|cursor| cursor.objects = objects);
        }
    }

    pub(super) async fn deliver_snapshot(
        &self,
        pipeline: &mut Pipeline,
        set: ObjectSet,
        resource_version: String,
        receipt: Receipt,
        history: HistoryOutcome,
    ) -> Flow {
        if let Some(count) = set.left_out.get("cluster_generated") {
            tracing::info!(
                git_target = %self.target, collection = %self.collection, count,
                "left out cluster-generated objects"
            );
        }
        let left_out = set.left_out;
        // A snapshot overwrites commits that are not applied yet, so none is delivered without need.
        if !(pipeline.is_verifying && history.is_delivered) {
            let snapshot = Snapshot {
                target: self.target.clone(),
                collection: self.collection.clone(),
                served: Arc::clone(&self.served),
                objects: set.objects,
                protected: set.protected,
                resource_version,
                gap: history.gap,
                has_complete_history: history.has_all_edits,
            };
            let result = self.await_sink(self.sink.snapshot(snapshot)).await?;
            self.check(result)?;
        }
        pipeline.session.accepted(receipt);
        pipeline.reports.note_news();
        pipeline.versions.accept_listed();
        (pipeline.resume, pipeline.is_verifying) = (Vec::new(), false);
        self.cursor.send_modify(|cursor| cursor.gap = history.gap);
        self.publish_cursor(pipeline);
        self.progress.snapshot(left_out);
        self.progress.streaming();
        self.report_adoption(pipeline).await
    }

    /// Reports news about controller-owned and malformed objects to the sink.
    pub(super) async fn report_adoption(&self, pipeline: &mut Pipeline) -> Flow {
        while let Some(adoption) = pipeline.session.take_adoption() {
            if matches!(adoption, Adoption::Adopted(_)) {
                // The object's creation may still wait for its author, and without it there is no document to report.
                Box::pin(self.all_accepted(pipeline)).await?;
            }
            let (target, collection) = (self.target.clone(), self.collection.clone());
            let sending =
                self.waiting_for(WRITER, self.sink.adoption(target, collection, adoption));
            let result = self.cancel.run_until_cancelled(sending).await;
            self.check(result.ok_or(Ended::Terminal(WatchEnd::Stopped))?)?;
        }
        Ok(())
    }

    /// Waits for a call to the sink, and reports the watch as blocked while intake is paused.
    async fn await_sink<T: Send>(&self, handover: BoxFuture<'_, T>) -> Flow<T> {
        let mut handover = self.waiting_for(WRITER, handover);
        let before = self.progress.state();
        let mut check = tokio::time::interval(INTAKE_POLL_INTERVAL);
        let result = loop {
            tokio::select! {
                biased;
                () = self.cancel.cancelled() => {
                    self.metrics.event(EventOutcome::Shutdown);
                    return Err(Ended::Terminal(WatchEnd::Stopped));
                }
                result = &mut handover => break result,
                _ = check.tick() => if self.sink.intake_paused() {
                    self.progress.paused((self.clock)().wall);
                },
            }
        };
        self.progress.set(before);
        Ok(result)
    }

    fn check(&self, result: Handover) -> Flow {
        match result {
            Handover::Accepted => Ok(()),
            Handover::Closed => {
                self.metrics.event(EventOutcome::RouteFailed);
                Err(Ended::Terminal(WatchEnd::BranchGone))
            }
        }
    }
}
