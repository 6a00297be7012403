//! `status.lastPushNoticeAt`: the first notice is published at once, later ones at most once a minute.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crds::git_branch::GitBranchStatus;
use model::{GitBranchKey, Millis, RepositoryId};

use super::decide::Decision;
use crate::context::Context;
use crate::convert::times;
use crate::object_key::NamespacedName;
use crate::routes::Wake;
use crate::throttled::Throttled;

/// The push notices of each GitBranch.
#[derive(Debug, Default)]
pub(crate) struct PushNotices(Mutex<HashMap<GitBranchKey, Notices>>);

#[derive(Debug)]
struct Notices {
    repository: RepositoryId,
    /// When the latest notice arrived.
    time: Throttled<Millis>,
}

impl PushNotices {
    pub(super) fn forget(&self, branch: &GitBranchKey) {
        self.lock().remove(branch);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<GitBranchKey, Notices>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Records a notice and schedules the status update.
pub(crate) async fn record(context: &Context, branch: &GitBranchKey, repository: &RepositoryId) {
    let now = context.wall();
    let delay = {
        let mut all = context.push_notices.lock();
        let before = all.remove(branch);
        let before = before.filter(|before| before.repository == *repository);
        let mut notices = before.unwrap_or_else(|| Notices {
            repository: repository.clone(),
            time: Throttled::new(now),
        });
        notices.time.latest = now;
        let delay = notices.time.delay(now);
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
    let (shown, due) = notices.time.show(context.wall());
    status.last_push_notice_at = Some(times::time(shown));
    decision.next = due.map_or(decision.next, |due| due.min(decision.next));
}
