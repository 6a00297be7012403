//! The operations on a remote, and the outcomes of a push.

use std::num::NonZeroU32;
use std::time::Instant;

use model::{BranchName, CommitId};

use crate::advertisement::Advertisement;
use crate::attempt::Pack;
use crate::error::RemoteError;
use crate::push::{self, PushSession};
use crate::session::Transport;
use crate::store::Store;
use crate::{fetch, ls_remote};

/// A remote Git repository. Each call is one blocking session with a timeout.
pub trait Remote: Send {
    /// Reads the branches and `HEAD` through `upload-pack`.
    ///
    /// # Errors
    /// Fails if the remote cannot be read.
    fn ls_remote(&mut self) -> Result<Advertisement, RemoteError>;

    /// Opens a push session and closes it again, which proves that the credential may push.
    ///
    /// # Errors
    /// Fails when the session cannot be opened.
    fn prove_push(&mut self) -> Result<Advertisement, RemoteError>;

    /// Fetches `tip` into the store. `known` is a commit in the store that the remote probably has too; only the
    /// commits since then are fetched. Without it, or beyond
    /// [`max_history_bytes`](crate::Limits::max_history_bytes), `tip` is fetched without history.
    ///
    /// # Errors
    /// Fails if the commit cannot be fetched. The store is then unchanged.
    fn fetch(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        known: Option<&CommitId>,
    ) -> Result<(), RemoteError>;

    /// Deepens the history of `tip`, which is in the store, to `depth` commits. Does nothing if that exceeds 256
    /// MiB.
    ///
    /// # Errors
    /// Fails as [`fetch`](Self::fetch) does.
    fn deepen(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        depth: NonZeroU32,
    ) -> Result<(), RemoteError>;

    /// Updates or deletes one branch if it is at the expected commit.
    fn push(&mut self, request: &PushRequest) -> PushOutcome;

    /// Sets or clears a deadline for later calls. Each call still gets at least ten seconds, and a first fetch
    /// keeps its own timeout. A remote without limits ignores it.
    fn end_by(&mut self, moment: Option<Instant>) {
        let _ = moment;
    }
}

impl<T: Transport + Send> Remote for T {
    fn ls_remote(&mut self) -> Result<Advertisement, RemoteError> {
        ls_remote::ls_remote(self).map_err(|error| self.redactor().error(error))
    }

    fn prove_push(&mut self) -> Result<Advertisement, RemoteError> {
        let session = PushSession::open(self).map(PushSession::into_advertisement);
        session.map_err(|error| self.redactor().error(error))
    }

    fn fetch(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        known: Option<&CommitId>,
    ) -> Result<(), RemoteError> {
        let fetched = fetch::fetch(self, store, tip, known);
        fetched.map_err(|error| self.redactor().error(error))
    }

    fn deepen(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        depth: NonZeroU32,
    ) -> Result<(), RemoteError> {
        fetch::deepen(self, store, tip, depth).map_err(|error| self.redactor().error(error))
    }

    fn push(&mut self, request: &PushRequest) -> PushOutcome {
        let outcome = push::push(self, request);
        self.redactor().push(outcome)
    }

    fn end_by(&mut self, moment: Option<Instant>) {
        Transport::end_by(self, moment);
    }
}

/// A compare-and-swap update of one branch. It is safe to send twice.
#[derive(Debug, Clone)]
pub struct PushRequest {
    /// The branch to move, create or delete.
    pub branch: BranchName,
    /// The expected tip; `None` creates the branch.
    pub expected: Option<CommitId>,
    /// The new tip; all zeros deletes the branch.
    pub new: CommitId,
    /// The objects that the remote does not have.
    pub pack: Pack,
    /// The parent of a new branch, and the commit that it must still be at.
    pub parent_check: Option<(BranchName, CommitId)>,
    /// Whether the repository must have no refs at all: a first commit without a parent.
    pub must_be_empty: bool,
}

impl PushRequest {
    /// Returns a request to delete a branch if it is at `expected`. It also lands if the branch is already gone.
    pub fn deletion(branch: BranchName, expected: CommitId) -> Self {
        let zeros = "0".repeat(expected.as_str().len());
        Self {
            branch,
            expected: Some(expected),
            new: CommitId::new(zeros).expect("because it is as long as another commit id"),
            pack: Pack::empty(),
            parent_check: None,
            must_be_empty: false,
        }
    }

    /// Returns whether the request deletes the branch.
    pub fn is_deletion(&self) -> bool {
        self.new.as_str().bytes().all(|digit| digit == b'0')
    }

    /// Returns the tip of the branch once the request has landed.
    pub(crate) fn wanted_tip(&self) -> Option<&CommitId> {
        (!self.is_deletion()).then_some(&self.new)
    }
}

/// The outcome of a push.
#[derive(Debug)]
pub enum PushOutcome {
    /// The branch is at our commit, or is gone after a deletion.
    Landed {
        /// Our commit; all zeros after a deletion.
        tip: CommitId,
    },
    /// A precondition failed: the branch or its parent moved, or the repository is no longer empty. Our commit did
    /// not land.
    Moved {
        /// The current tip.
        now: Option<CommitId>,
        /// The server's advertisement.
        advertisement: Advertisement,
    },
    /// A hook or branch protection rejected the update. The branch is unchanged.
    Refused {
        /// The server's message.
        text: String,
    },
    /// Our commit did not land, and the same request may be sent again later.
    Transient(RemoteError),
    /// The commit was sent but the result is unknown. Only reading the remote can resolve it.
    Ambiguous {
        /// The commit that was sent.
        sent: CommitId,
        /// Why the answer is missing.
        cause: RemoteError,
    },
    /// No session could be opened, or the server rejected the whole request. Our commit did not land.
    Failed(RemoteError),
}
