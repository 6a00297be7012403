//! `status.lastPushNoticeAt`: the first notice is published at once, later ones at most once a minute.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crds::git_branch::GitBranchStatus;
use model::{GitBranchKey, Millis, RepositoryId};
use policy::status_floor::FLOOR;

use super::decide::Decision;
use crate::context::Context;
use crate::convert::times;
use crate::place::NamespacedName;
use crate::routes::Wake;

/// The push notices of each GitBranch.
#[derive(Debug, Default)]
pub(crate) struct PushNotices(Mutex<HashMap<GitBranchKey, Notices>>);

#[derive(Debug)]
struct Notices {
    repository: RepositoryId,
    /// When the latest notice arrived.
    latest: Millis,
    /// The notice that the status shows, and since when.
    shown: Option<(Millis, Millis)>,
}

impl PushNotices {
    pub(super) fn forget(&self, branch: &GitBranchKey) {
        self.lock().remove(branch);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<GitBranchKey, Notices>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Notices {
    /// Returns how long the latest notice must wait before the status may show it.
    fn delay(&self, now: Millis) -> Duration {
        let due = self.shown.map_or(0, |(_, since)| since + FLOOR);
        Duration::from_millis(due.saturating_sub(now))
    }

    /// Returns the notice to show, and when a newer one is due.
    fn show(&mut self, now: Millis) -> (Millis, Option<Duration>) {
        match self.shown {
            Some((shown, _)) if shown == self.latest => (shown, None),
            Some((shown, _)) if !self.delay(now).is_zero() => (shown, Some(self.delay(now))),
            _ => {
                self.shown = Some((self.latest, now));
                (self.latest, None)
            }
        }
    }
}

/// Records a notice and schedules the status update.
pub(crate) async fn record(context: &Context, branch: &GitBranchKey, repository: &RepositoryId) {
    let now = context.wall();
    let delay = {
        let mut all = context.push_notices.lock();
        let before = all.remove(branch);
        let before = before.filter(|before| before.repository == *repository);
        let notices = Notices {
            repository: repository.clone(),
            latest: now,
            shown: before.and_then(|before| before.shown),
        };
        let delay = notices.delay(now);
        all.insert(branch.clone(), notices);
        delay
    };
    let wake = Wake::GitBranch(NamespacedName::from(branch));
    context.wakes.send(wake, delay).await;
}

/// Adds the notice to a decided status. A notice about another repository is dropped.
pub(super) fn publish(
    context: &Context,
    branch: &GitBranchKey,
    before: Option<&GitBranchStatus>,
    decision: &mut Decision,
) {
    let status = &mut decision.status;
    if before.is_some_and(|before| before.repository != status.repository) {
        status.last_push_notice_at = None;
    }
    let mut all = context.push_notices.lock();
    let notices = all.get_mut(branch);
    let Some(notices) =
        notices.filter(|notices| status.repository.as_deref() == Some(notices.repository.as_str()))
    else {
        return;
    };
    let (shown, due) = notices.show(context.wall());
    status.last_push_notice_at = Some(times::time(shown));
    decision.next = due.map_or(decision.next, |due| due.min(decision.next));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_notice_is_shown_at_once_and_a_later_one_after_a_minute() {
        let url = model::RepositoryUrl::new("https://git.test/a/b").unwrap();
        let mut notices = Notices {
            repository: url.id(),
            latest: 1_000,
            shown: None,
        };
        assert_eq!(notices.show(1_000), (1_000, None));
        notices.latest = 5_000;
        assert_eq!(notices.show(21_000), (1_000, Some(Duration::from_secs(40))));
        assert_eq!(notices.show(61_000), (5_000, None));
        assert_eq!(notices.show(500_000), (5_000, None));
    }
}
