//! What may be asked of a remote, and how a push can end.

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

/// A Git repository elsewhere. Every call is one conversation: it blocks, it is bounded in time, and it
/// leaves nothing behind.
pub trait Remote: Send {
    /// Reads the branches and `HEAD` as a reader sees them.
    ///
    /// # Errors
    /// Fails when the remote cannot be read.
    fn ls_remote(&mut self) -> Result<Advertisement, RemoteError>;

    /// Opens a push session and closes it again, which proves that the credential may push.
    ///
    /// # Errors
    /// Fails when the session cannot be opened.
    fn prove_push(&mut self) -> Result<Advertisement, RemoteError>;

    /// Brings `tip` into the store. `known` is a commit that the store already has and that the remote
    /// probably has too: then only what lies between is fetched. Otherwise, and where that is more than
    /// [`max_history_bytes`](crate::Limits::max_history_bytes), `tip` comes without its history.
    ///
    /// # Errors
    /// Fails when the commit cannot be fetched; the store is then as it was.
    fn fetch(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        known: Option<&CommitId>,
    ) -> Result<(), RemoteError>;

    /// Brings the history of `tip`, which the store has, to `depth` generations. Brings nothing where that is more than
    /// 256 MiB.
    ///
    /// # Errors
    /// Fails as [`fetch`](Self::fetch) does.
    fn deepen(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        depth: NonZeroU32,
    ) -> Result<(), RemoteError>;

    /// Moves one branch to a new commit if it is where we believe it to be.
    fn push(&mut self, request: &PushRequest) -> PushOutcome;

    /// Has later calls end by a moment as well, but each with at least ten seconds of its own; `None` takes that back. A
    /// fetch that has nothing to build on has its own time. A remote without limits takes no notice.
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

/// One branch, from where to where. The same request may be sent again: the comparison makes that harmless.
#[derive(Debug, Clone)]
pub struct PushRequest {
    /// The branch to move or create.
    pub branch: BranchName,
    /// Where the branch must be now; `None` creates it.
    pub expected: Option<CommitId>,
    /// Where it shall be.
    pub new: CommitId,
    /// The objects that the remote does not have.
    pub pack: Pack,
    /// Another branch that must still be where it was: the parent of a new branch.
    pub parent_check: Option<(BranchName, CommitId)>,
    /// Whether the repository must have no refs at all: a first commit without a parent.
    pub must_be_empty: bool,
}

/// How a push ended.
#[derive(Debug)]
pub enum PushOutcome {
    /// The branch is at our commit.
    Landed {
        /// Our commit.
        tip: CommitId,
    },
    /// The branch, its parent or the emptiness of the repository is not what the request expects. Our
    /// commit did not land.
    Moved {
        /// Where the branch is.
        now: Option<CommitId>,
        /// Everything the server said.
        advertisement: Advertisement,
    },
    /// The server does not let this branch be moved (a hook, a protected branch). It is where it was.
    Refused {
        /// The server's words.
        text: String,
    },
    /// Our commit did not land, and the same request may be sent again later.
    Transient(RemoteError),
    /// The commit was sent, and what became of it is not known: only looking can tell.
    Ambiguous {
        /// The commit that was sent.
        sent: CommitId,
        /// Why the answer is missing.
        cause: RemoteError,
    },
    /// No session could be opened, or the server turned the whole request away. Our commit did not land.
    Failed(RemoteError),
}
