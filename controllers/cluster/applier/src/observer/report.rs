//! Answers the branch writer's requests for a read, and follows a running apply to its end.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::observation::{Attempt, Observation, Reading};
use model::{ApplierOwner, CommitId, TargetKey};
use status_store::{BranchView, ReadRequest, Reader};
use tokio::time::Instant;
use writer::{BranchHandle, BranchMessage};

use super::Observer;
use super::read::Unread;

/// The least time between two rounds, so that an apply of many objects causes few reads.
const PAUSE: Duration = Duration::from_millis(100);
/// How often a shared folder's branch writer is looked for while none runs.
const CONNECT_INTERVAL: Duration = Duration::from_millis(250);
/// After this long an apply counts as ended, so that removals do not wait for one that is stuck.
const APPLY_TIMEOUT: Duration = Duration::from_secs(300);
/// The bounds of the interval at which appliers are read while they lack our last push. It grows with that push's age.
const ROLLOUT_INTERVAL: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(8));
/// After this long, the polls find the rollout. An applier that is suspended or synced by hand may take days.
const ROLLOUT_TIMEOUT: Duration = Duration::from_mins(15);

/// One running branch writer that knows the folder as shared.
pub(super) struct Link {
    target: TargetKey,
    handle: BranchHandle,
    pub(super) view: Reader<BranchView>,
    answered: u64,
    reported_at: Option<Instant>,
    /// The last ended attempt of each applier that it was told of.
    ended: BTreeMap<ApplierOwner, Attempt>,
    /// Likewise, the last applied commit.
    applied: BTreeMap<ApplierOwner, CommitId>,
    /// Our last push, and when it was first seen.
    pushed: Option<(CommitId, Instant)>,
    all_read_at: Option<Instant>,
}

impl Link {
    pub(super) fn is_git_ahead(&self) -> bool {
        let view = self.view.now();
        view.targets
            .get(&self.target)
            .and_then(|it| it.shared.as_ref())
            .is_some_and(|it| it.is_git_ahead)
    }

    /// Returns when to read the appliers because one lacks our last push. Applying a field that was kept live changes
    /// nothing, so no event would cause that read.
    fn next_rollout_read(&mut self, margin: Duration) -> Option<Instant> {
        let view = self.view.now();
        // What is only proposed is not applied.
        let push = view
            .last_push
            .as_ref()
            .filter(|_| view.pull_request.is_none())?;
        self.pushed.take_if(|(commit, _)| *commit != push.commit);
        let (_, pushed_at) = self
            .pushed
            .get_or_insert_with(|| (push.commit.clone(), Instant::now()));

        let shared = view.targets.get(&self.target)?.shared.as_ref()?;
        let is_behind = *shared.applied_commit.as_ref()? != *view.base.as_ref()?.commit.as_ref()?;
        let read = rollout_read_after(*pushed_at, self.all_read_at?);
        read.filter(|_| is_behind).map(|at| at + margin)
    }

    pub(super) fn tip(&self) -> Option<CommitId> {
        self.view.now().base.as_ref()?.commit.clone()
    }

    /// Returns `None` once the writer has stopped, or does not know the folder as shared.
    fn request(&self) -> Option<ReadRequest> {
        let view = self.view.now();
        let target = view
            .targets
            .get(&self.target)
            .filter(|it| it.shared.is_some() && self.view.is_live())?;
        Some(target.read_request.clone())
    }
}

impl Observer {
    pub(super) async fn connect(&mut self) {
        if self
            .link
            .as_ref()
            .is_some_and(|link| link.request().is_some())
        {
            return;
        }
        let target = &self.subject.target;
        let entry = self
            .host
            .directory()
            .branches
            .get(&self.subject.git_branch)
            .cloned();
        let link = entry
            .zip(self.host.writer_of(target).await)
            .map(|(entry, handle)| Link {
                target: target.clone(),
                handle,
                view: entry.view,
                answered: 0,
                reported_at: None,
                ended: BTreeMap::new(),
                applied: BTreeMap::new(),
                pushed: None,
                all_read_at: None,
            });
        self.link = link.filter(|link| link.request().is_some());
    }

    /// Returns when the branch writer is to get its next report.
    pub(super) fn next_report(&mut self, is_owned: bool) -> Option<Instant> {
        let Some(link) = self.link.take().filter(|_| is_owned) else {
            return is_owned.then(|| Instant::now() + CONNECT_INTERVAL);
        };
        let link = self.link.insert(link);
        let Some(last) = link.reported_at else {
            return Some(Instant::now());
        };
        if link
            .request()
            .is_some_and(|request| request.number > link.answered)
        {
            return Some(last + PAUSE);
        }
        let rollout = self.next_rollout_read();
        let running = self
            .running
            .values()
            .filter(|since| **since + APPLY_TIMEOUT > last);
        running
            .map(|since| {
                last + (last.saturating_duration_since(*since) / 4)
                    .clamp(PAUSE, Duration::from_secs(5))
            })
            .chain(rollout)
            .min()
    }

    fn next_rollout_read(&mut self) -> Option<Instant> {
        let margin = super::margin_for(self.applier_requests());
        self.link.as_mut()?.next_rollout_read(margin)
    }

    /// Reads what is requested or running, or every applier for a poll.
    pub(super) async fn report(&mut self, is_poll: bool) -> Result<(), Unread> {
        let request = self
            .link
            .as_ref()
            .and_then(Link::request)
            .unwrap_or_default();
        let is_first = self
            .link
            .as_ref()
            .is_some_and(|link| link.reported_at.is_none());
        let awaits_rollout = self
            .next_rollout_read()
            .is_some_and(|at| at <= Instant::now());
        let is_all = is_poll || is_first || awaits_rollout || request.appliers.contains(&None);
        let mut owners: BTreeSet<ApplierOwner> = request.appliers.into_iter().flatten().collect();
        owners.extend(self.running.keys().cloned());
        let mut readings = match self.subject.roots {
            Some(_) => self.read_applications(&owners, is_all, is_poll).await?,
            None => self.read_known(&owners, is_all).await?,
        };
        self.note_running(&mut readings);
        let Some(link) = &mut self.link else {
            return Ok(());
        };
        let mut has_ended = false;
        for (owner, reading) in readings
            .iter()
            .filter(|(_, it)| !it.is_running && !it.attempt.commits.is_empty())
        {
            has_ended |= link
                .ended
                .insert(owner.clone(), reading.attempt.clone())
                .as_ref()
                != Some(&reading.attempt);
        }
        // A commit can count as applied without a sync, or while the next one runs.
        for (owner, reading) in &readings {
            if let Some(applied) = &reading.applied {
                let before = link.applied.insert(owner.clone(), applied.clone());
                has_ended |= before.as_ref() != Some(applied);
            }
        }
        let fences = match has_ended {
            true => self.host.fences(&link.target).await,
            false => Vec::new(),
        };
        let observation = Observation {
            request: request.number,
            readings,
            fences: fences
                .into_iter()
                .map(|(_, collection, at)| (collection, at))
                .collect(),
        };
        (link.answered, link.reported_at) = (request.number, Some(Instant::now()));
        if is_all {
            link.all_read_at = link.reported_at;
        }
        // The successor of a writer that has ended gets a new link.
        let _ended = link
            .handle
            .notify(BranchMessage::Observed(
                link.target.clone(),
                Box::new(observation),
            ))
            .await;
        Ok(())
    }

    async fn read_known(
        &mut self,
        wanted: &BTreeSet<ApplierOwner>,
        is_all: bool,
    ) -> Result<Vec<(ApplierOwner, Reading)>, Unread> {
        let mut known = Vec::from_iter(self.state.borrow().findings.appliers.keys().cloned());
        known.retain(|owner| is_all || wanted.contains(owner));

        let mut readings = Vec::new();
        if self.subject.claimed.is_none() {
            for owner in known {
                readings.extend(self.refresh(&owner).await?.map(|reading| (owner, reading)));
            }
        } else if is_all || !known.is_empty() {
            readings.extend(self.refresh_claimed().await?);
        }
        Ok(readings)
    }

    fn note_running(&mut self, readings: &mut [(ApplierOwner, Reading)]) {
        let before = std::mem::take(&mut self.running);
        for (owner, reading) in readings
            .iter_mut()
            .filter(|(_, reading)| reading.is_running)
        {
            let since = before.get(owner).copied().unwrap_or_else(Instant::now);
            reading.is_running = since.elapsed() < APPLY_TIMEOUT;
            self.running.insert(owner.clone(), since);
        }
    }
}

fn rollout_read_after(pushed_at: Instant, read_at: Instant) -> Option<Instant> {
    let (shortest, longest) = ROLLOUT_INTERVAL;
    let age = read_at.saturating_duration_since(pushed_at);
    let interval = (age / 4).clamp(shortest, longest);
    (age < ROLLOUT_TIMEOUT).then(|| read_at.max(pushed_at) + interval)
}

#[test]
fn a_rollout_is_looked_for_less_often_and_then_left_to_the_polls() {
    let pushed_at = Instant::now() + Duration::from_mins(1);
    let next =
        |read_at| rollout_read_after(pushed_at, read_at).map(|at| (at - pushed_at).as_secs());
    let after = |seconds| next(pushed_at + Duration::from_secs(seconds));

    assert_eq!(next(Instant::now()), Some(3));
    assert_eq!(
        [3, 20, 180, 900].map(after),
        [Some(6), Some(25), Some(188), None]
    );
}
