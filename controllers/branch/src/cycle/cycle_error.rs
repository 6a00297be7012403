//! From what Git reports to what the machine waits out.

use board::PublicationErrorKind;
use model::{
    Actor, FolderPath, IssueKind, Location, ReadError, Refusal, RefusalCode, RefusalScope,
};
use repository::{RemoteError, StoreError};

use super::CycleError;

/// The longest wait that a server can ask for (D35).
const LONGEST_ASKED_WAIT: u64 = 60 * 60 * 1000;

/// Says what a failure of the remote means for the branch. The text is the error's own, which is safe to
/// show.
pub(super) fn from_remote(error: &RemoteError) -> CycleError {
    let kind = match error {
        RemoteError::Unauthorized
        | RemoteError::Forbidden { .. }
        | RemoteError::SshKeyRefused { .. } => PublicationErrorKind::Credential,
        RemoteError::Store(_) | RemoteError::HistoryMissing => PublicationErrorKind::Store,
        // A lock that somebody holds goes away as a race does.
        RemoteError::NotUpdated { .. } => PublicationErrorKind::Contended,
        _ => PublicationErrorKind::Unreachable,
    };
    let not_before = error
        .asked_wait()
        .and_then(|wait| u64::try_from(wait.as_millis()).ok())
        .map(|wait| wait.min(LONGEST_ASKED_WAIT));
    CycleError {
        kind,
        message: error.to_string(),
        not_before,
        unanswered: None,
    }
}

/// Says what a failure of the local store means: it is dropped and fetched again.
pub(super) fn from_store(error: &StoreError) -> CycleError {
    store_error(error.to_string())
}

/// Says what content that cannot be read means: the store is damaged, is dropped and fetched again.
pub(super) fn from_read(error: &ReadError) -> CycleError {
    store_error(error.source.to_string())
}

pub(super) fn store_is_closed() -> CycleError {
    store_error("the local store is not open".to_owned())
}

/// Says what a commit means that is to be signed and cannot be: it waits, because an unsigned one may be refused or
/// trusted less.
pub(super) fn unsigned(message: String) -> CycleError {
    CycleError {
        kind: PublicationErrorKind::Signing,
        message,
        not_before: None,
        unanswered: None,
    }
}

pub(super) fn store_error(message: String) -> CycleError {
    CycleError {
        kind: PublicationErrorKind::Store,
        message,
        not_before: None,
        unanswered: None,
    }
}

/// Says whether a failure is about what the commit holds at the folder's path, and not about the store. Then
/// it refuses this one folder and nothing else on the branch.
pub(super) fn folder_refusal(error: &StoreError, folder: &FolderPath) -> Option<Refusal> {
    let (issue, remedy) = match error {
        StoreError::NotAFolder { .. } => (
            IssueKind::ForeignFile,
            "make the path a folder again, or give the target another path",
        ),
        StoreError::Edit(_) => (
            IssueKind::WriteEscapesScope,
            "remove what stands in the way, or give the target another path",
        ),
        StoreError::Damaged { .. }
        | StoreError::UnknownCommit { .. }
        | StoreError::Signing(_)
        | StoreError::Io { .. } => {
            return None;
        }
    };
    Some(Refusal {
        code: RefusalCode::UnsupportedContent,
        issue: Some(issue),
        scope: RefusalScope::Folder,
        object: None,
        at: folder.as_repo_path().map(|path| Location {
            path: path.clone(),
            line: None,
            field: None,
        }),
        actor: Actor::Author,
        message: error.to_string(),
        remedy: remedy.to_owned(),
    })
}
