//! The observer of one target: finds the appliers of its folder, and reports what they do. It changes nothing.
//!
//! Watches ask it about each mark that they meet (`handle`). The branch writer of a shared folder asks it for a read
//! after every removal and snapshot (`report`). The reconciler turns its [`Findings`] into the order and the status.

mod applications;
mod clusters;
mod findings;
mod handle;
mod instances;
mod last_known;
mod read;
mod releases;
mod report;
mod rollouts;
mod secrets;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::observation::{ApplierState, Reading};
use model::{ApplierOwner, CommitId};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until, timeout_at};

pub use applier_api::coverage::{ClusterNames, Coverage, OptIn, Row, Watches};

pub use self::applications::Roots;
pub use self::findings::{Findings, Found};
use self::handle::State;
pub use self::handle::{Clients, Handle, Subject};
pub use self::instances::DeploymentList;
pub use self::last_known::LastKnownCoverage;
use self::read::Unread;
use self::report::Link;
pub use self::secrets::SecretReader;
use crate::Host;

/// How often the appliers are read without a request, at most.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// The same, while somebody else's commit waits to be applied, an applier fails, or a folder that is not shared has neighbours.
const AHEAD_INTERVAL: Duration = Duration::from_secs(10);
/// What each applier adds to those intervals.
const INTERVAL_PER_APPLIER: Duration = Duration::from_millis(200);
const FIRST_RETRY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(10);
/// How long reads fail before the status says so.
const FAILURE_GRACE: Duration = Duration::from_secs(3);
/// How long a deleted applier is remembered beside one that applies the folder.
const GONE_FOR: Duration = Duration::from_secs(3600);

/// Observes the appliers of one target.
pub struct Observer {
    subject: Subject,
    host: Arc<dyn Host>,
    state: watch::Sender<State>,
    lookups: mpsc::UnboundedReceiver<ApplierOwner>,
    /// The marks that watches wait for.
    asked: BTreeSet<ApplierOwner>,
    /// The appliers of other folders on the branch. One may be pointed at this folder without changing an object.
    neighbours: BTreeSet<ApplierOwner>,
    /// The revisions that may be tags, and how often the branches had been listed when each was first met.
    /// `None` for one that has been a branch.
    revisions: BTreeMap<String, Option<u64>>,
    link: Option<Link>,
    /// Whether each build reads the folder at a commit.
    builds: (Option<CommitId>, Vec<(model::ApplierBuild, bool)>),
    /// What each applier of the folder deploys.
    deployments: BTreeMap<ApplierOwner, deployed::Deployment>,
    instances: BTreeMap<ApplierOwner, instances::Instances>,
    /// Since when each applier has been applying.
    running: BTreeMap<ApplierOwner, Instant>,
    gone: BTreeMap<ApplierOwner, Instant>,
    /// With `spec.appliers`.
    listing: Option<applications::Listing>,
    /// The appliers that were covered, and that the branch writer still takes for its own.
    uncovered: BTreeSet<ApplierOwner>,
    /// When the current round began. Its lookups were asked for before.
    work_started: Instant,
    polled_at: Option<Instant>,
    failing_since: Option<Instant>,
}

impl Observer {
    /// Creates an observer that starts from what the target's status has recorded.
    pub fn new(subject: Subject, recorded: Findings, host: Arc<dyn Host>) -> (Self, Handle) {
        let state = watch::Sender::new(State {
            is_starting: !recorded.appliers.is_empty() || recorded.last_known.is_some(),
            ignores_appliers: subject.ignores_appliers,
            edits_helm_values: subject.edits_helm_values,
            has_roots: subject.roots.is_some(),
            findings: recorded,
            ..State::default()
        });
        let (sender, lookups) = mpsc::unbounded_channel();
        let secrets = Arc::new(SecretReader::new(
            state.subscribe(),
            subject.claimed.clone(),
        ));
        let observer = Self {
            subject,
            host,
            state: state.clone(),
            lookups,
            asked: BTreeSet::new(),
            neighbours: BTreeSet::new(),
            revisions: BTreeMap::new(),
            link: None,
            builds: Default::default(),
            deployments: BTreeMap::new(),
            instances: BTreeMap::new(),
            running: BTreeMap::new(),
            gone: BTreeMap::new(),
            listing: None,
            uncovered: BTreeSet::new(),
            work_started: Instant::now(),
            polled_at: None,
            failing_since: None,
        };
        (
            observer,
            Handle {
                state,
                lookups: sender,
                secrets,
            },
        )
    }

    /// Runs until the handle is dropped.
    pub async fn run(mut self) {
        // Boxed, because most targets never meet an applier.
        while self.wait().await {
            let result = Box::pin(self.work()).await;
            let failure = result.err().map(|unread| match unread {
                Unread::Failed(message) => message,
                Unread::NoCommit => {
                    "the branch has not been fetched, so the applier's build is unknown".to_owned()
                }
            });
            let since = failure
                .as_ref()
                .map(|_| self.failing_since.unwrap_or_else(Instant::now));
            self.failing_since = since;
            let shown =
                failure.filter(|_| since.is_some_and(|since| since.elapsed() >= FAILURE_GRACE));
            // Edits are accepted while Git is unreachable, so watches wait only briefly for the first read.
            if since.is_none() || shown.is_some() {
                self.state
                    .send_if_modified(|state| std::mem::take(&mut state.is_starting));
            }
            if self.state.send_if_modified(|state| {
                std::mem::replace(&mut state.findings.failure, shown.clone()) != shown
            }) {
                self.host.wake_target(&self.subject.target).await;
            }
            if let Some(since) = since {
                let delay = (since.elapsed() / 2).clamp(FIRST_RETRY, MAX_RETRY_DELAY);
                Box::pin(self.back_off(Instant::now() + delay)).await;
            }
        }
    }

    /// Waits for the next attempt. The last known coverage needs nothing from Git, so it answers the watches meanwhile.
    async fn back_off(&mut self, until: Instant) {
        while self.state.borrow().last_known().is_some() {
            // A mark that fails stays asked, and the next attempt reports it.
            let _failed = self.answer_lookups().await;
            match timeout_at(until, self.lookups.recv()).await {
                Ok(Some(owner)) => drop(self.asked.insert(owner)),
                Ok(None) | Err(_) => return,
            }
        }
        sleep_until(until).await;
    }

    /// Waits until something is to be read. Returns `false` once the handle is dropped.
    async fn wait(&mut self) -> bool {
        let mut state = self.state.subscribe();
        loop {
            while let Ok(owner) = self.lookups.try_recv() {
                self.asked.insert(owner);
            }
            if self.lookups.is_closed() {
                return false;
            }
            let is_owned = state.borrow_and_update().sharing.is_some();
            if is_owned {
                Box::pin(self.connect()).await;
            }
            let due = self
                .next_poll()
                .into_iter()
                .chain(self.next_report(is_owned))
                .min();
            let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= Instant::now());
            if !self.asked.is_empty() || self.failing_since.is_some() || is_due(due) {
                return true;
            }
            let changed = async {
                match &mut self.link {
                    Some(link) => drop(link.view.changed().await),
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                owner = self.lookups.recv() => self.asked.extend(owner),
                _ordered = state.changed() => {}
                () = changed => {}
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
            }
        }
    }

    fn next_poll(&self) -> Option<Instant> {
        let neighbours = self.watched_neighbours().len();
        // One list reads all applications.
        let count = match self.subject.roots {
            Some(_) => 1,
            None => self.state.borrow().findings.appliers.len() + neighbours,
        };
        if count == 0 && self.subject.claimed.is_none() {
            return None;
        }
        let is_followed =
            self.subject.claimed.is_none() && self.state.borrow().findings.detected().is_some();
        let is_ahead =
            neighbours > 0 || (is_followed && self.link.as_ref().is_some_and(Link::is_git_ahead));
        let interval = if is_ahead || self.state.borrow().findings.failing().is_some() {
            AHEAD_INTERVAL
        } else {
            IDLE_INTERVAL
        };
        let interval = interval + INTERVAL_PER_APPLIER * u32::try_from(count).unwrap_or(u32::MAX);
        let poll = self.polled_at.map_or_else(Instant::now, |at| at + interval);
        Some(
            self.next_listing()
                .map_or(poll, |listing| listing.min(poll)),
        )
    }

    /// Returns the neighbours while the folder has no applier. Afterwards, a deletion has their state read in time.
    fn watched_neighbours(&self) -> Vec<ApplierOwner> {
        let state = self.state.borrow();
        let is_plain = state.is_confirmed && !state.has_applier();
        let others = self
            .neighbours
            .iter()
            .filter(|owner| is_plain && state.others.contains_key(owner));
        others.cloned().collect()
    }

    async fn work(&mut self) -> Result<(), Unread> {
        self.work_started = Instant::now();
        let is_poll = self.next_poll().is_some_and(|at| at <= Instant::now());
        // One mark that cannot be looked up must not keep the branch writer waiting.
        let reported = self.report(is_poll).await;
        if is_poll && reported.is_ok() {
            self.polled_at = Some(Instant::now());
            self.forget_gone().await;
            self.find_other_clusters().await;
            for owner in self.watched_neighbours() {
                // No write waits for this read, so a failure is not reported.
                self.neighbours.remove(&owner);
                if self.refresh(&owner).await.is_err() {
                    self.neighbours.insert(owner);
                }
            }
        }
        self.answer_lookups().await.and(reported)
    }

    /// Answers the watches. A mark that cannot be looked up stays asked, and holds up no other.
    async fn answer_lookups(&mut self) -> Result<(), Unread> {
        let mut result = Ok(());
        for owner in self.asked.clone() {
            match self.look_up_if_outdated(&owner).await {
                Ok(()) => drop(self.asked.remove(&owner)),
                Err(unread) => result = Err(unread),
            }
            // This wakes the watch, whichever read has found its answer.
            self.state
                .send_modify(|state| state.is_overdue &= !self.asked.is_empty());
        }
        result
    }

    async fn look_up_if_outdated(&mut self, owner: &ApplierOwner) -> Result<(), Unread> {
        if !self.state.borrow().needs_read(owner, Instant::now()) {
            return Ok(());
        }
        if self.subject.edits_helm_values {
            self.look_up_release(owner).await?;
        }
        self.look_up(owner).await
    }

    async fn look_up(&mut self, owner: &ApplierOwner) -> Result<(), Unread> {
        match &self.subject.claimed {
            None if self.subject.roots.is_some() => return self.look_up_application(owner).await,
            None if owner.kind().is_some() => return self.refresh(owner).await.map(drop),
            Some(claimed) if claimed.owns(owner) => drop(self.refresh_claimed().await?),
            _ => {}
        }
        self.state.send_modify(|state| {
            if !state.findings.appliers.contains_key(owner) {
                state.others.insert(owner.clone(), Instant::now());
            }
        });
        Ok(())
    }

    /// Reads the applier that a mark names. Returns the reading unless it is another applier's.
    async fn refresh(&mut self, owner: &ApplierOwner) -> Result<Option<Reading>, Unread> {
        let (before, was_other, has_applier) = {
            let state = self.state.borrow();
            let before = state.findings.appliers.get(owner).cloned();
            (
                before,
                state.others.contains_key(owner),
                state.has_applier(),
            )
        };
        let own = before
            .as_ref()
            .filter(|before| before.state != ApplierState::Unreadable);
        let read = match self
            .read_marked(owner, own.and_then(|own| own.applier.clone()))
            .await
        {
            // Edits are accepted while Git is unreachable, so a watch must not wait for it.
            Err(Unread::NoCommit) if has_applier && before.is_none() => None,
            read => Some(read?),
        };
        let is_other = |(_, found, _): &read::Read| match found.state {
            ApplierState::Elsewhere => own.is_none(),
            ApplierState::Gone => was_other,
            _ => false,
        };
        let Some((_, mut found, mut reading)) = read.filter(|read| !is_other(read)) else {
            self.state.send_modify(|state| {
                state.findings.appliers.remove(owner);
                state.former.remove(owner);
                state.others.insert(owner.clone(), Instant::now());
            });
            if before.is_some() {
                self.host.wake_target(&self.subject.target).await;
            }
            return Ok(None);
        };
        // One that was never found may be in another cluster.
        if found.state == ApplierState::Gone && own.is_none() {
            (found.state, reading.state) = (ApplierState::Unreadable, ApplierState::Unreadable);
        }
        Ok(Some(self.record(owner, found, reading).await))
    }

    async fn refresh_claimed(&mut self) -> Result<Option<(ApplierOwner, Reading)>, Unread> {
        let Some(claimed) = self.subject.claimed.clone() else {
            return Ok(None);
        };
        let (mut owner, found, reading) = self.read_claimed(&claimed).await?;
        self.state.send_if_modified(|state| {
            let appliers = &mut state.findings.appliers;
            // Only the Application itself tells how it marks its objects.
            if let Some(known) = appliers.keys().next().filter(|_| found.problem.is_some()) {
                owner = known.clone();
            }
            appliers.retain(|known, _| *known == owner);
            state.former.retain(|known, _| *known == owner);
            false
        });
        let reading = self.record(&owner, found, reading).await;
        Ok(Some((owner, reading)))
    }

    async fn record(
        &mut self,
        owner: &ApplierOwner,
        mut found: Found,
        mut reading: Reading,
    ) -> Reading {
        let is_new = self.state.send_if_modified(|state| {
            let before = state.findings.appliers.get(owner);
            if let Some(before) = before.filter(|_| reading.state == ApplierState::Gone) {
                (found.state, found.substitutes) = (ApplierState::Gone, before.substitutes);
            }
            found.is_failing = found.is_failing.or(before.and_then(|it| it.is_failing));
            reading.is_failing = found.is_failing == Some(true);
            // Its objects keep the names that it gave them.
            if found.problem.is_some()
                && let Some(before) = before
            {
                (found.path, found.build) = (before.path.clone(), before.build.clone());
                if let Some(build) = found.build.as_mut().filter(|build| build.is_unread()) {
                    build.unmodelled = Some(model::ApplierBuild::UNREADABLE.to_owned());
                }
            }
            let is_new = before != Some(&found) || state.others.contains_key(owner);
            state.others.remove(owner);
            match found.state {
                ApplierState::Elsewhere => state.former.insert(owner.clone(), Instant::now()),
                _ => state.former.remove(owner),
            };
            state.findings.appliers.insert(owner.clone(), found);
            is_new
        });
        match reading.state {
            ApplierState::Gone => drop(self.gone.entry(owner.clone()).or_insert_with(Instant::now)),
            _ => drop(self.gone.remove(owner)),
        }
        if is_new {
            self.host.wake_target(&self.subject.target).await;
        }
        reading
    }

    async fn forget_gone(&mut self) {
        let has_forgotten = self.state.send_if_modified(|state| {
            // Only a new coverage would give a covered Application of a packaged chart its role again.
            let rows = state
                .findings
                .coverage
                .iter()
                .flat_map(|coverage| coverage.covered());
            let covered = BTreeSet::from_iter(rows.map(|row| &row.owner));
            state
                .others
                .retain(|owner, read_at| covered.contains(owner) || read_at.elapsed() < GONE_FOR);
            state.releases.retain(|it, _| state.others.contains_key(it));
            let has_other = state.findings.detected().is_some();
            let expired = self
                .gone
                .extract_if(.., |_, since| has_other && since.elapsed() >= GONE_FOR);
            expired
                .filter_map(|(owner, _)| state.findings.appliers.remove(&owner))
                .count()
                > 0
        });
        if has_forgotten {
            self.host.wake_target(&self.subject.target).await;
        }
    }
}
