//! Reconcile errors.

/// A reconcile error. The object is retried with backoff.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// A request to the control cluster's API server failed.
    #[error("API server error on {asked}")]
    Api {
        /// Description of the request.
        asked: &'static str,
        /// The client's error.
        #[source]
        source: Box<kube::Error>,
    },
    /// The supervisor has stopped because the process is shutting down.
    #[error(transparent)]
    SupervisorGone(#[from] supervisor::SupervisorGone),
    /// A status cannot be written as JSON.
    #[error("the status cannot be written as JSON")]
    Json(#[from] serde_json::Error),
    /// A task of this crate has stopped because the process is shutting down.
    #[error("{0} has stopped because the process is shutting down")]
    Stopped(&'static str),
    /// The reconcile panicked. The panic's message is dropped, because it may quote a secret.
    #[error("the reconcile panicked")]
    Panicked,
    /// The object is paused.
    #[error(transparent)]
    Unreadable(#[from] crate::unreadable::Unreadable),
}

impl Failure {
    /// Returns whether the API server answered Forbidden.
    pub(crate) fn is_forbidden(&self) -> bool {
        match self {
            Self::Api { source, .. } => {
                matches!(&**source, kube::Error::Api(status) if status.is_forbidden())
            }
            Self::SupervisorGone(_)
            | Self::Json(_)
            | Self::Stopped(_)
            | Self::Panicked
            | Self::Unreadable(_) => false,
        }
    }

    /// Wraps an error of the API server.
    pub(crate) fn api(asked: &'static str) -> impl FnOnce(kube::Error) -> Self {
        move |source| Self::Api {
            asked,
            source: Box::new(source),
        }
    }
}

/// Returns whether the API server answered with this status code.
pub(crate) fn has_code(error: &kube::Error, code: u16) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == code)
}
