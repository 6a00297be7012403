use std::future::ready;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use model::{BranchName, CommitId, GitBranchKey, GitProviderKey, Namespace, ObjectName};
use pull_requests::{Branches, Call};
use status_store::PullRequestProgress::{Failing, Pending, Proposed};
use status_store::metrics::Registrar;
use status_store::{BranchRecord, DirectoryWriter};
use writer_state::pull_request::Refs;

use super::*;
use crate::metrics::Metrics;
use crate::pull_request::PullRequestOrder;

/// A host that refuses labels until they are allowed.
#[derive(Default)]
struct Stub {
    pull: Mutex<Option<PullRequest>>,
    allows_labels: AtomicBool,
}

fn refused() -> HostError {
    HostError {
        kind: HostErrorKind::Unauthorized,
        message: "no".to_owned(),
        retry_after: None,
    }
}

impl Host for Stub {
    fn find<'a>(&'a self, _: &'a Branches, _: Option<u64>) -> Call<'a, Option<PullRequest>> {
        Box::pin(ready(Ok(self.pull.lock().unwrap().clone())))
    }

    fn open<'a>(&'a self, _: &'a Branches, new: &'a NewPullRequest) -> Call<'a, PullRequest> {
        let pull = PullRequest {
            number: 7,
            url: String::new(),
            state: PullRequestState::Open,
            description: new.description.clone(),
        };
        *self.pull.lock().unwrap() = Some(pull.clone());
        Box::pin(ready(Ok(pull)))
    }

    fn has_labels(&self) -> bool {
        true
    }

    fn label(&self, _: u64) -> Call<'_, ()> {
        let is_allowed = self.allows_labels.load(Ordering::Relaxed);
        Box::pin(ready(is_allowed.then_some(()).ok_or_else(refused)))
    }

    fn update<'a>(&'a self, _: u64, text: &'a str) -> Call<'a, ()> {
        self.pull.lock().unwrap().as_mut().unwrap().description = text.to_owned();
        Box::pin(ready(Ok(())))
    }

    fn close(&self, _: u64) -> Call<'_, ()> {
        Box::pin(ready(Err(refused())))
    }

    fn max_description(&self) -> usize {
        4000
    }
}

fn order(host: Arc<Stub>) -> PullRequestOrder {
    PullRequestOrder {
        host: Some(host),
        title: String::new(),
        is_draft: false,
        recorded_number: None,
        recorded_branch: BranchRecord::default(),
    }
}

fn start(host: Arc<Stub>) -> Tracker {
    let proposal = Proposal::new(order(host));
    let decision = Decision {
        branches: Branches {
            head: BranchName::new("live").unwrap(),
            base: BranchName::new("main").unwrap(),
        },
        refs: Refs {
            branch: BranchRecord::default(),
            exists: true,
            parent: CommitId::new("a".repeat(40)).unwrap(),
        },
        call: Some(HostCall::Open),
        seen: None,
        changes: None,
    };
    proposal.decide(Proposed, Some(decision));
    let (namespace, name) = (Namespace::new("a").unwrap(), ObjectName::new("a").unwrap());
    let branch = GitBranchKey::new(namespace.clone(), name.clone());
    let provider = GitProviderKey::new(namespace, name);
    let directory = DirectoryWriter::new().reader();
    let metrics = Metrics::register(&mut Registrar::new("test"), &directory).unwrap();
    Tracker::new(Arc::new(proposal), metrics.of(&branch, &provider), None)
}

async fn after_round(tracker: &mut Tracker) -> PullRequestProgress {
    let (_, host, decision) = tracker.next_round().unwrap();
    tracker.run_round(&host, decision).await;
    tracker.proposal.view().progress
}

#[tokio::test]
async fn labels_are_retried_across_restarts_until_they_were_set_once() {
    let host = Arc::new(Stub::default());
    for (is_allowed, is_ready) in [(false, false), (false, false), (true, true), (false, true)] {
        host.allows_labels.store(is_allowed, Ordering::Relaxed);
        let progress = after_round(&mut start(Arc::clone(&host))).await;
        assert!(
            matches!(
                (&progress, is_ready),
                (Proposed, true) | (Failing(..), false)
            ),
            "{progress:?}"
        );
    }
}

#[tokio::test]
async fn a_new_token_is_pending_until_the_host_has_answered_it() {
    let working = || {
        Arc::new(Stub {
            allows_labels: true.into(),
            ..Stub::default()
        })
    };
    let mut tracker = start(working());
    assert_eq!(after_round(&mut tracker).await, Proposed);
    let old = tracker.proposal.order().host.unwrap();
    tracker.proposal.state().end_round(&old, Some(refused()));
    tracker.proposal.configure(order(working()));
    assert_eq!(tracker.proposal.view().progress, Pending);
    // A call with the old token was still running.
    tracker.proposal.state().end_round(&old, Some(refused()));
    assert_eq!(tracker.proposal.view().progress, Pending);
    assert_eq!(after_round(&mut tracker).await, Proposed);
}
