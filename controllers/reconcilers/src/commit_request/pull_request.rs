//! `status.pullRequestURL`: the pull request that contains a pushed save.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

use crds::CommitRequest;
use kube::ResourceExt;
use model::{CommitId, TargetKey};
use status_store::PullRequestView;
use tokio::time::{sleep, timeout};

use super::server::{RETRY_INTERVAL, Server, warn_retrying};
use crate::failure::has_code;

/// How long a request waits for its pull request. Hosts reset their rate limits within this time.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3600);

impl Server {
    /// Waits for the URL of the pull request that contains a commit which was just pushed.
    pub(super) async fn find_pull_request(
        &self,
        target: &TargetKey,
        commit: Option<&CommitId>,
    ) -> Option<String> {
        let mut tips = BTreeSet::from([commit?.clone()]);
        let mut reader = self.branch_view(target)?;
        let search = async {
            loop {
                let view = reader.now().pull_request.clone()?;
                if let ControlFlow::Break(url) = search_step(&mut tips, &view) {
                    return url;
                }
                if !reader.changed().await {
                    return None;
                }
            }
        };
        let search = timeout(SEARCH_TIMEOUT, search);
        self.stopping.run_until_cancelled(search).await?.ok()?
    }

    /// Writes the URL, retrying until it is stored or the request is gone.
    pub(super) async fn link_pull_request(&self, request: &mut CommitRequest, url: &str) {
        while let Err(error) = self.write_url(request, url).await {
            warn_retrying(request, &error);
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn write_url(&self, request: &mut CommitRequest, url: &str) -> kube::Result<()> {
        loop {
            let mut status = request.status.clone().unwrap_or_default();
            status.pull_request_url = Some(url.to_owned());
            match self.write_status(request, status).await {
                Err(error) if has_code(&error, 404) => return Ok(()),
                Err(error) if has_code(&error, 409) => {}
                result => return result,
            }
            let fresh = self.api(request).get_opt(&request.name_any()).await?;
            let Some(fresh) = fresh.filter(|fresh| fresh.uid() == request.uid()) else {
                return Ok(());
            };
            *request = fresh;
        }
    }
}

/// Takes the next view. `tips` are the saved commit and the tips since, which contain it until the branch is deleted.
fn search_step(
    tips: &mut BTreeSet<CommitId>,
    view: &PullRequestView,
) -> ControlFlow<Option<String>> {
    tips.extend(view.branch.tip.clone());
    match (&view.latest, &view.proposed) {
        (Some(latest), Some(proposed)) if tips.contains(proposed) => {
            ControlFlow::Break(Some(latest.url.clone()))
        }
        _ if view.branch.tip.is_none() => ControlFlow::Break(None),
        _ => ControlFlow::Continue(()),
    }
}

#[cfg(test)]
mod tests {
    use model::PullRequestState;
    use status_store::{BranchRecord, PullRequestLink};

    use super::*;

    #[test]
    fn a_save_is_linked_only_to_a_pull_request_that_has_its_commit_or_a_later_one() {
        let commit = |digit: u8| CommitId::new(digit.to_string().repeat(40)).unwrap();
        let mut tips = BTreeSet::from([commit(2)]);
        let mut step = |tip: Option<u8>, proposed: u8| {
            let view = PullRequestView {
                latest: Some(PullRequestLink {
                    number: 1,
                    url: "url".to_owned(),
                    state: PullRequestState::Open,
                }),
                proposed: Some(commit(proposed)),
                branch: BranchRecord {
                    is_created: true,
                    tip: tip.map(commit),
                    ..BranchRecord::default()
                },
                ..PullRequestView::default()
            };
            search_step(&mut tips, &view)
        };
        let linked = ControlFlow::Break(Some("url".to_owned()));
        assert_eq!(step(Some(3), 1), ControlFlow::Continue(()));
        assert_eq!(step(Some(4), 3), linked);
        assert_eq!(step(None, 2), linked);
        assert_eq!(step(None, 1), ControlFlow::Break(None));
    }
}
