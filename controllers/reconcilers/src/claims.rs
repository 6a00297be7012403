//! The actor that owns the registry of branch claims.

use std::time::Duration;

use model::GitBranchKey;
use policy::{BranchClaims, Candidate, ClaimState};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use crate::failure::Failure;
use crate::object_key::NamespacedName;
use crate::routes::{Wake, Wakes};

const INBOX_CAPACITY: usize = 32;

/// Handle to the claim registry. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct ClaimRegistry {
    questions: mpsc::Sender<(ClaimRequest, oneshot::Sender<ClaimState>)>,
}

/// A request about a GitBranch's claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ClaimRequest {
    /// The GitBranch is admitted and its credential verified: register or renew the claim.
    Offer(Box<Candidate>),
    /// The GitBranch is no longer admitted, or is being deleted.
    Withdraw(GitBranchKey),
    /// Its writer has drained.
    Released(GitBranchKey),
    /// Return the state of the claim without changing it.
    Show(GitBranchKey),
}

/// The receiving end of the registry's inbox.
#[derive(Debug)]
pub(crate) struct ClaimRequests(mpsc::Receiver<(ClaimRequest, oneshot::Sender<ClaimState>)>);

/// Creates the handle and the inbox of the registry.
pub(crate) fn registry() -> (ClaimRegistry, ClaimRequests) {
    let (questions, receiver) = mpsc::channel(INBOX_CAPACITY);
    (ClaimRegistry { questions }, ClaimRequests(receiver))
}

impl ClaimRegistry {
    /// Sends a request and returns the resulting state of the claim.
    pub(crate) async fn ask(&self, question: ClaimRequest) -> Result<ClaimState, Failure> {
        let stopped = || Failure::Stopped("the claim registry");
        let (answer, answered) = oneshot::channel();
        self.questions
            .send((question, answer))
            .await
            .map_err(|_| stopped())?;
        answered.await.map_err(|_| stopped())
    }
}

/// Serves requests until cancelled, and wakes the other GitBranches that a result affects.
pub(crate) async fn serve(mut questions: ClaimRequests, wakes: Wakes, shutdown: CancellationToken) {
    let mut claims = BranchClaims::default();
    loop {
        let question = tokio::select! { biased;
            () = shutdown.cancelled() => return,
            question = questions.0.recv() => question,
        };
        let Some((question, answer)) = question else {
            return;
        };
        let key = question.key().clone();
        let before = claims.state_of(&key);
        let mut concerned = claims.rivals_of(&key);
        let state = decide(&mut claims, question);
        concerned.extend(claims.rivals_of(&key));
        // The decision applies even if the caller is gone.
        let _gone = answer.send(state.clone());
        if state != before {
            for rival in &concerned {
                wakes
                    .send(Wake::GitBranch(NamespacedName::from(rival)), Duration::ZERO)
                    .await;
            }
        }
    }
}

fn decide(claims: &mut BranchClaims, question: ClaimRequest) -> ClaimState {
    match question {
        ClaimRequest::Offer(candidate) => claims.offer(&candidate),
        ClaimRequest::Withdraw(key) => claims.withdraw(&key),
        ClaimRequest::Released(key) => {
            claims.released(&key);
            claims.state_of(&key)
        }
        ClaimRequest::Show(key) => claims.state_of(&key),
    }
}

impl ClaimRequest {
    fn key(&self) -> &GitBranchKey {
        match self {
            Self::Offer(candidate) => &candidate.key,
            Self::Withdraw(key) | Self::Released(key) | Self::Show(key) => key,
        }
    }
}

#[cfg(test)]
mod tests {
    use model::{BranchName, RepositoryUrl, Uid};
    use tokio::task::JoinSet;

    use super::*;

    fn candidate(name: &str, created_at: u64) -> Candidate {
        Candidate {
            key: GitBranchKey::from(&NamespacedName::named("team-a", name).unwrap()),
            uid: Uid::new(name).unwrap(),
            created_at,
            repository: RepositoryUrl::new("https://git.example.com/repo")
                .unwrap()
                .id(),
            branch: BranchName::new("main").unwrap(),
        }
    }

    #[tokio::test]
    async fn an_older_claim_wakes_the_holder_and_the_freed_branch_wakes_the_older_one() {
        let (wakes, mut inboxes) = Wakes::channels();
        let (registry, questions) = registry();
        let shutdown = CancellationToken::new();
        let mut tasks = JoinSet::new();
        tasks.spawn(serve(questions, wakes, shutdown.clone()));
        let (old, young) = (candidate("old", 1), candidate("young", 2));
        let offer = |candidate: &Candidate| ClaimRequest::Offer(Box::new(candidate.clone()));
        assert_eq!(
            registry.ask(offer(&young)).await.unwrap(),
            ClaimState::Holds
        );
        let behind = ClaimState::Waits {
            behind: Some(young.key.clone()),
        };
        assert_eq!(registry.ask(offer(&old)).await.unwrap(), behind);
        assert_eq!(
            inboxes.git_branch.recv().await.unwrap().object_key,
            NamespacedName::from(&young.key)
        );
        registry
            .ask(ClaimRequest::Released(young.key.clone()))
            .await
            .unwrap();
        assert_eq!(
            inboxes.git_branch.recv().await.unwrap().object_key,
            NamespacedName::from(&old.key)
        );
        assert_eq!(registry.ask(offer(&old)).await.unwrap(), ClaimState::Holds);
        shutdown.cancel();
        tasks.join_next().await.unwrap().unwrap();
    }
}
