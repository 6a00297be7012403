//! The dispatcher of one claim: the only writer of its applier.
//!
//! It does one thing at a time: check the hold (this module), prepare and start an `attempt`, `follow` an operation, or
//! `hand_back`. Every wait goes through `exchange`, which keeps the branch writer, the status and the metrics current.
//! What a restart needs is in the claim's `status.operation` and on the applier, so every step can be repeated.

mod attempt;
mod exchange;
mod follow;
mod hand_back;
mod interface;
mod link;
mod record;
mod triggers;

use std::sync::Arc;
use std::time::Duration;

use applier_api::client::{Api, Reference};
use applier_api::hold::{Hold, HoldStep};
use applier_api::inspection::Problem;
use applier_api::operation::{new_operation, new_token};
use applier_api::{argocd, flux};
use crds::applier_claim::{Operation, OperationPhase};
use crds::conditions::Reason;
use model::{Applier, ApplierKind, ClaimKey};
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::follow::Running;
pub use self::interface::{Event, Goal, Handle, Host, Order, Progress, Stage, Target};
use self::link::Link;
use self::record::Record;
use crate::metrics::Metrics;

const HAND_BACK_TIMEOUT: Duration = Duration::from_secs(600);
/// The limit for each of the last writes of a dispatcher.
const FINAL_WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a failed request.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Holds one applier for one claim.
pub struct Dispatcher {
    hold: Hold,
    applier: Reference,
    host: Arc<dyn Host>,
    metrics: Metrics,
    orders: watch::Receiver<Order>,
    /// Whether an order arrived since the applier was last checked.
    has_new_order: bool,
    progress: Progress,
    published: watch::Sender<Progress>,
    record: Record,
    link: Option<Link>,
    /// Why the targets' watches allow no apply.
    held_by: Option<String>,
    running: Option<Running>,
    /// Argo CD only: identifies the last sync that needs no following.
    known_sync: Option<String>,
    /// The last failure to deliver that became an Event.
    undelivered: Option<String>,
    /// Flux only: what it says about a dependency, until an operation gets past it.
    dependency: Option<String>,
    /// When a branch writer last knew the claim.
    linked_at: Instant,
}

/// What a check of the hold found.
enum Checked {
    /// The applier is held and idle.
    Held(Value),
    Suspending,
    Discovered(Operation),
}

enum End {
    HandedBack,
    HandBackTimedOut,
    /// The reconciler dropped its handle.
    Dropped,
    Shutdown,
}

impl Dispatcher {
    /// Creates the dispatcher of the claim with this UID. `client` reaches the cluster of the claim.
    pub fn new(
        (claim, uid): (ClaimKey, String),
        applier: Applier,
        order: Order,
        client: kube::Client,
        host: Arc<dyn Host>,
        metrics: Metrics,
    ) -> (Self, Handle) {
        let (orders, received) = watch::channel(order);
        let (published, progress) = watch::channel(Progress::default());
        let dispatcher = Self {
            applier: Reference::of_applier(&applier),
            record: Record::new(client, &claim, &uid),
            hold: Hold {
                claim,
                uid,
                applier,
            },
            host,
            metrics,
            orders: received,
            has_new_order: false,
            progress: Progress::default(),
            published,
            link: None,
            held_by: None,
            running: None,
            known_sync: None,
            undelivered: None,
            dependency: None,
            linked_at: Instant::now(),
        };
        (dispatcher, Handle { orders, progress })
    }

    /// Runs until the applier is handed back or the handle is dropped. After `stopping`, it suspends a resumed
    /// Kustomization and keeps the status current until the branch writers have `drained`.
    pub async fn run(mut self, stopping: CancellationToken, drained: CancellationToken) {
        let orders = self.orders.clone();
        let end = tokio::select! { biased;
            () = stopping.cancelled() => End::Shutdown,
            end = deadline(orders) => end,
            () = self.serve() => End::HandedBack,
        };
        match end {
            End::Shutdown => self.shut_down(drained).await,
            End::Dropped => {
                if let Some(link) = self.link.take() {
                    link.close().await;
                }
                self.metrics.forget(&self.hold.claim);
            }
            End::HandedBack | End::HandBackTimedOut => {
                if matches!(end, End::HandBackTimedOut) {
                    self.abandon_hand_back().await;
                }
                self.metrics.forget(&self.hold.claim);
                self.progress.stage = Stage::Released;
                self.publish().await;
            }
        }
    }

    /// Returns once the applier is handed back.
    async fn serve(&mut self) {
        self.record.load().await;
        let operation = self.record.status.operation.as_ref();
        self.known_sync = operation.and_then(|operation| operation.token.clone());
        let mut suspending_since = None;
        loop {
            if self.record.status.in_flight().is_some() {
                self.follow().await;
            }
            self.has_new_order = false;
            let replaces = match self.goal() {
                Goal::Hold { replaces } => replaces,
                Goal::HandBack { .. } => return self.hand_back().await,
                Goal::Pause => {
                    self.lose_hold(None).await;
                    while !self.has_new_order {
                        self.next_change(Duration::MAX).await;
                    }
                    continue;
                }
            };
            let read_request = self.read_request();
            match self.check(replaces.as_deref()).await {
                Ok(Checked::Held(object)) => {
                    suspending_since = None;
                    self.set_stage(Stage::Held).await;
                    self.answer_read(read_request).await;
                    match self.due_attempt() {
                        Some(attempt) => self.attempt(attempt, &object).await,
                        None => self.wait_for_work().await,
                    }
                }
                Ok(Checked::Suspending) => {
                    self.set_stage(Stage::Suspending).await;
                    self.answer_read(read_request).await;
                    let since = *suspending_since.get_or_insert_with(Instant::now);
                    self.pause(poll_interval(since)).await;
                }
                Ok(Checked::Discovered(operation)) => self.discovered(operation),
                Err(problem) => {
                    self.lose_hold(Some(problem)).await;
                    self.pause(RETRY_INTERVAL).await;
                }
            }
        }
    }

    /// Takes or verifies the hold, and looks for an operation that this dispatcher did not start.
    async fn check(&mut self, replaces: Option<&str>) -> Result<Checked, Problem> {
        let (api, hold, token) = (self.api(), &self.hold, new_token());
        let patch = |object: &Value| match hold.take(object, replaces, &token) {
            HoldStep::Patch(patch) => Some(patch),
            HoldStep::Held | HoldStep::Refused(_) => None,
        };
        let (object, is_patched) = api.update(&self.applier, patch).await?;
        match hold.take(&object, replaces, &token) {
            HoldStep::Held => {}
            HoldStep::Refused(problem) => return Err(problem),
            HoldStep::Patch(_) => {
                let message = format!("the hold on {} was not persisted; retrying", self.applier);
                return Err(Problem::new(Reason::Unreachable, message));
            }
        }
        let was_held = self.progress.stage == Stage::Held;
        if is_patched {
            tracing::info!(claim = %hold.claim, applier = %self.applier, "holding the applier");
        }
        let operation = match hold.applier.kind {
            ApplierKind::Flux if !flux::is_suspended(&object) => {
                Some(new_operation(OperationPhase::Unresolved, None))
            }
            ApplierKind::Flux if !flux::is_handled(&object) && (is_patched || !was_held) => {
                return Ok(Checked::Suspending);
            }
            ApplierKind::Flux => None,
            ApplierKind::ArgoCd => {
                // Syncs that finished before the hold are none of the claim's business.
                if !was_held && (is_patched || self.record.status.operation.is_none()) {
                    self.known_sync = argocd::last_sync(&object).map(str::to_owned);
                }
                argocd::discover(&object, self.known_sync.as_deref())
            }
        };
        Ok(operation.map_or(Checked::Held(object), Checked::Discovered))
    }

    fn discovered(&mut self, operation: Operation) {
        let message = match self.hold.applier.kind {
            ApplierKind::Flux => "was resumed by somebody else; suspending it again",
            ApplierKind::ArgoCd => "has a sync that this claim did not request; following it",
        };
        self.warn("ApplyDiscovered", format!("{} {message}", self.applier));
        self.record.status.operation = Some(operation);
    }

    async fn set_stage(&mut self, stage: Stage) {
        self.progress.stage = stage;
        self.progress.problem = None;
        self.exchange().await;
    }

    /// Stops requesting applies. A request that merely failed says nothing about a hold that was verified before.
    async fn lose_hold(&mut self, problem: Option<Problem>) {
        let cause = problem.as_ref().map(|problem| problem.message.as_str());
        self.withdraw_attempt(cause.unwrap_or("the claim is not configured"))
            .await;
        let is_transient = |problem: &Problem| problem.reason == Reason::Unreachable;
        if self.progress.stage != Stage::Held || !problem.as_ref().is_some_and(is_transient) {
            self.progress.stage = Stage::NotHeld;
        }
        self.progress.problem = problem;
        self.exchange().await;
    }

    async fn wait_for_work(&mut self) {
        while !self.has_new_order && self.due_attempt().is_none() && self.read_request().is_none() {
            self.next_change(Duration::MAX).await;
        }
    }

    async fn shut_down(&mut self, drained: CancellationToken) {
        let suspend = self.interrupt("the operator shut down during the apply");
        if timeout(FINAL_WRITE_TIMEOUT, suspend).await.is_err() {
            tracing::warn!(applier = %self.applier, "shutting down before the suspend was confirmed");
        }
        let keep_current = async {
            loop {
                self.absorb_view();
                self.record.write_if_due().await;
                sleep(Duration::from_millis(250)).await;
            }
        };
        drained.run_until_cancelled(keep_current).await;
        self.absorb_view();
        let _timed_out = timeout(FINAL_WRITE_TIMEOUT, self.record.write_or_warn()).await;
    }

    fn goal(&self) -> Goal {
        self.orders.borrow().goal.clone()
    }

    fn is_paused(&self) -> bool {
        self.orders.borrow().is_paused
    }

    fn targets(&self) -> Vec<Target> {
        self.orders.borrow().targets.clone()
    }

    fn api(&self) -> Api {
        Api(self.orders.borrow().client.clone())
    }

    fn emit(
        &self,
        target: Option<&Target>,
        is_warning: bool,
        reason: &'static str,
        message: String,
    ) {
        let event = Event {
            target: target.map(|target| target.key.clone()),
            is_warning,
            reason,
            message,
        };
        self.host.emit(Some(&self.hold.claim), event);
    }

    /// Logs a warning and records it as an Event on the claim.
    fn warn(&self, reason: &'static str, message: String) {
        tracing::warn!(claim = %self.hold.claim, "{message}");
        self.emit(None, true, reason, message);
    }
}

/// Returns when the handle is dropped, or when a hand-back has taken too long.
async fn deadline(mut orders: watch::Receiver<Order>) -> End {
    let is_hand_back = |order: &Order| matches!(order.goal, Goal::HandBack { .. });
    if orders.wait_for(is_hand_back).await.is_err() {
        return End::Dropped;
    }
    let dropped = async { while orders.changed().await.is_ok() {} };
    match timeout(HAND_BACK_TIMEOUT, dropped).await {
        Ok(()) => End::Dropped,
        Err(_) => End::HandBackTimedOut,
    }
}

/// Returns the pause before the next read of something that has been awaited since `since`. Polling adds at most a
/// quarter to a short wait.
fn poll_interval(since: Instant) -> Duration {
    (since.elapsed() / 4).clamp(Duration::from_millis(40), Duration::from_secs(1))
}
