//! Conversion of Git errors into the errors that the state machine retries.

use model::{
    Actor, FolderPath, IssueKind, Location, ReadError, Refusal, RefusalCode, RefusalScope,
};
use repository::{RemoteError, StoreError};
use status_store::PublicationErrorKind;

use super::CycleError;

/// Upper limit on a retry delay that the server requests.
const MAX_RETRY_AFTER: u64 = 60 * 60 * 1000;

/// Classifies a remote error. Its message is kept, as it is safe to show.
pub(super) fn from_remote(error: &RemoteError) -> CycleError {
    let kind = match error {
        RemoteError::Unauthorized
        | RemoteError::Forbidden { .. }
        | RemoteError::AppRefused { .. }
        | RemoteError::SshKeyRefused { .. } => PublicationErrorKind::Credential,
        RemoteError::Store(_) | RemoteError::HistoryMissing => PublicationErrorKind::Store,
        // A held ref lock is transient, like a lost race.
        RemoteError::NotUpdated { .. } => PublicationErrorKind::Contended,
        _ => PublicationErrorKind::Unreachable,
    };
    let not_before = error
        .asked_wait()
        .and_then(|wait| u64::try_from(wait.as_millis()).ok())
        .map(|wait| wait.min(MAX_RETRY_AFTER));
    CycleError {
        kind,
        message: error.to_string(),
        not_before,
        unanswered: None,
    }
}

/// Converts a local store error. The store will be dropped and fetched again.
pub(super) fn from_store(error: &StoreError) -> CycleError {
    store_error(error.to_string())
}

/// Converts a read error. The store is damaged and will be dropped and fetched again.
pub(super) fn from_read(error: &ReadError) -> CycleError {
    store_error(error.source.to_string())
}

pub(super) fn store_is_closed() -> CycleError {
    store_error("the local store is not open".to_owned())
}

/// Builds the error for a commit that cannot be signed. The commit waits, because an unsigned one may be rejected or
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

/// Returns a refusal if the error concerns the commit's content at the folder's path rather than the store. It affects
/// only this folder, not the rest of the branch.
pub(super) fn folder_refusal(error: &StoreError, folder: &FolderPath) -> Option<Refusal> {
    let (issue, remedy) = match error {
        StoreError::NotAFolder { .. } => (
            IssueKind::ForeignFile,
            "make the path a folder again, or give the target another path",
        ),
        StoreError::Edit(_) => (
            IssueKind::WriteEscapesScope,
            "remove the conflicting entry, or give the target another path",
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
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    })
}

pub(super) fn from_plan(error: planning::Error) -> CycleError {
    match error {
        planning::Error::Read(error) => from_read(&error),
        // `Lookups` leaves such an object refused instead of failing.
        planning::Error::Unanswered(message) => store_error(message),
    }
}
