use std::future::ready;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use model::{BranchName, CommitId, GitBranchKey, GitProviderKey, Namespace, ObjectName};
use pull_requests::{Branches, Call, HostKind};
use status_store::PullRequestProgress::{Closed, Failing, Pending, Proposed};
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
    /// Every name in a request for reviews.
    asked: Mutex<Vec<String>>,
    kind: Option<HostKind>,
    /// What the reads would cost at a real host.
    requests: AtomicU32,
}

impl Stub {
    fn has_ended(&self) -> bool {
        self.pull
            .lock()
            .unwrap()
            .as_ref()
            .is_some_and(|it| it.state != PullRequestState::Open)
    }
}

fn refused() -> HostError {
    HostError {
        kind: HostErrorKind::Unauthorized,
        message: "no".to_owned(),
        retry_after: None,
        is_refusal: false,
    }
}

fn refuse(name: &str, is_refused: bool) -> Vec<RefusedName> {
    let (name, cause) = (name.to_owned(), "no".to_owned());
    Vec::from_iter(is_refused.then_some(RefusedName { name, cause }))
}

impl Host for Stub {
    fn kind(&self) -> HostKind {
        self.kind.unwrap_or(HostKind::Gitea)
    }

    fn is_closed<'a>(&'a self, _: &'a Branches, _: u64) -> Call<'a, bool> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        Box::pin(ready(Ok(self.has_ended())))
    }

    fn request_reviews<'a>(
        &'a self,
        _: u64,
        reviewers: &'a [String],
    ) -> Call<'a, Vec<RefusedName>> {
        self.asked.lock().unwrap().extend_from_slice(reviewers);
        Box::pin(ready(Ok(refuse(
            "nobody",
            reviewers.iter().any(|name| name == "nobody"),
        ))))
    }

    fn find<'a>(&'a self, _: &'a Branches, _: Option<u64>) -> Call<'a, Option<PullRequest>> {
        self.requests
            .fetch_add(if self.has_ended() { 4 } else { 1 }, Ordering::Relaxed);
        Box::pin(ready(Ok(self.pull.lock().unwrap().clone())))
    }

    fn open<'a>(&'a self, _: &'a Branches, new: &'a NewPullRequest) -> Call<'a, PullRequest> {
        let pull = PullRequest {
            number: 7,
            url: String::new(),
            title: new.title.clone(),
            state: PullRequestState::Open,
            description: new.description.clone(),
        };
        *self.pull.lock().unwrap() = Some(pull.clone());
        Box::pin(ready(Ok(pull)))
    }

    fn has_follow_up(&self) -> bool {
        true
    }

    fn label(&self, _: u64) -> Call<'_, Vec<RefusedName>> {
        let is_allowed = self.allows_labels.load(Ordering::Relaxed);
        Box::pin(ready(Ok(refuse("live", !is_allowed))))
    }

    fn update<'a>(&'a self, _: u64, _: Option<&'a str>, text: &'a str) -> Call<'a, ()> {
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
        title: None,
        is_draft: false,
        reviewers: Vec::new(),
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

#[tokio::test]
async fn a_refused_reviewer_fails_until_the_setting_is_corrected() {
    let host = Arc::new(Stub {
        allows_labels: true.into(),
        ..Stub::default()
    });
    let mut tracker = start(Arc::clone(&host));
    tracker.proposal.state().order.reviewers = vec!["nobody".to_owned()];
    assert!(matches!(after_round(&mut tracker).await, Failing(..)));
    tracker.proposal.configure(order(host));
    assert!(tracker.next_round().unwrap().0 <= Instant::now());
    assert_eq!(after_round(&mut tracker).await, Proposed);
}

#[tokio::test]
async fn the_others_are_asked_once_and_a_refused_reviewer_once_in_each_process() {
    let host = Arc::new(Stub::default());
    for _process in 0..2 {
        let mut tracker = start(Arc::clone(&host));
        tracker.proposal.state().order.reviewers = vec!["nobody".to_owned(), "ann".to_owned()];
        for _poll in 0..2 {
            let Failing(status_store::PullRequestFailure::LabelsOrReviewers, message) =
                after_round(&mut tracker).await
            else {
                panic!("the refusals are not reported");
            };
            assert!(
                message.contains("live") && message.contains("nobody"),
                "{message}"
            );
        }
    }
    assert_eq!(*host.asked.lock().unwrap(), ["nobody", "ann", "nobody"]);
}

/// Also a benchmark: `--nocapture` prints the counts.
#[tokio::test(start_paused = true)]
#[allow(clippy::print_stdout)]
async fn an_idle_hour_with_200_pull_requests_takes_under_half_of_the_limit() {
    const HOUR: Duration = Duration::from_secs(3600);
    let closed = PullRequestState::Closed(CommitId::new("b".repeat(40)).unwrap());
    for (kind, limit) in [(HostKind::GitHub, 5000), (HostKind::BitbucketCloud, 1000)] {
        for (progress, state) in [(Proposed, PullRequestState::Open), (Closed, closed.clone())] {
            let host = Arc::new(Stub {
                kind: Some(kind),
                allows_labels: true.into(),
                ..Stub::default()
            });
            let mut first = start(Arc::clone(&host));
            after_round(&mut first).await;
            first.share = None;
            host.pull.lock().unwrap().as_mut().unwrap().state = state;
            let decision = Decision {
                call: None,
                ..first.handled.clone().unwrap()
            };
            let (mut running, mut proposals) = (tokio::task::JoinSet::new(), Vec::new());
            for _ in 0..200 {
                let tracker = start(Arc::clone(&host));
                tracker
                    .proposal
                    .decide(progress.clone(), Some(decision.clone()));
                proposals.push(Arc::clone(&tracker.proposal));
                running.spawn(tracker.run());
            }
            sleep(Duration::from_millis(1)).await;
            host.requests.store(0, Ordering::Relaxed);
            sleep(HOUR).await;
            let requests = host.requests.load(Ordering::Relaxed);
            println!("{kind:?}, {progress:?}: {requests} requests of {limit}");
            assert!((200..limit / 2).contains(&requests), "{requests}");

            host.pull.lock().unwrap().as_mut().unwrap().state = PullRequestState::Open;
            sleep(HOUR).await;
            assert!(
                proposals.iter().all(|it| it.state().is_open()),
                "reopening is noticed"
            );
            running.shutdown().await;
        }
    }
}
