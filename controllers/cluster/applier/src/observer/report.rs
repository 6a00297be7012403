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
use super::rollouts::Rollouts;

/// The least time between two rounds, so that an apply of many objects causes few reads.
const PAUSE: Duration = Duration::from_millis(100);
/// How often a shared folder's branch writer is looked for while none runs.
const CONNECT_INTERVAL: Duration = Duration::from_millis(250);
/// After this long an apply counts as ended, so that removals do not wait for one that is stuck.
const APPLY_TIMEOUT: Duration = Duration::from_secs(300);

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
    rollouts: Rollouts,
}

impl Link {
    pub(super) fn is_git_ahead(&self) -> bool {
        let view = self.view.now();
        view.targets
            .get(&self.target)
            .and_then(|it| it.shared.as_ref())
            .is_some_and(|it| it.is_git_ahead)
    }

    pub(super) fn tip(&self) -> Option<CommitId> {
        self.view.now().base.as_ref()?.commit.clone()
    }

    /// Returns our last push while it is what appliers follow. Any other tip counts as Git being ahead.
    fn pushed_tip(&self) -> Option<CommitId> {
        let view = self.view.now();
        let pushed = &view.last_push.as_ref()?.commit;
        self.tip()
            .filter(|tip| tip == pushed && view.pull_request.is_none())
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
                rollouts: Rollouts::default(),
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
        let rollout = self.next_rollout_read().map(|(at, _)| at);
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

    fn next_rollout_read(&mut self) -> Option<(Instant, Vec<ApplierOwner>)> {
        let (link, is_listed) = (self.link.as_mut()?, self.subject.roots.is_some());
        let pushed = link.pushed_tip()?;
        link.rollouts.next_read(&pushed, is_listed, Instant::now())
    }

    /// Reads what is requested, running or awaited, or every applier for a poll.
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
        let is_all = is_poll || is_first || request.appliers.contains(&None);
        let mut owners: BTreeSet<ApplierOwner> = request.appliers.into_iter().flatten().collect();
        let due = self
            .next_rollout_read()
            .filter(|(at, _)| *at <= Instant::now());
        let awaited = due.map(|(_, owners)| owners).unwrap_or_default();
        owners.extend(self.running.keys().chain(&awaited).cloned());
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
        link.rollouts.note_read(&awaited, Instant::now());
        for (owner, reading) in &readings {
            link.rollouts.note_reading(owner, reading, Instant::now());
            // A commit can count as applied without a sync, or while the next one runs.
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
