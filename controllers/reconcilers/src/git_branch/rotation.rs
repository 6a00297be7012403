//! A remote that reads its Secret again when the host rejects it.
//!
//! Secrets are not watched, so after a rotation the writer has the old credential or host key until the next reconcile.

use std::num::NonZeroU32;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use crds::GitProvider;
use model::CommitId;
use repository::{Advertisement, PushOutcome, PushRequest, Remote, RemoteError, Retry, Store};
use supervisor::RemoteFactory;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::context::Context;
use crate::object_key::NamespacedName;
use crate::remote_access::{self, Access};

/// How long a Git job waits for the Secret before it reports the host's error.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The GitProvider whose Secret is read.
#[derive(Clone)]
pub(super) struct Origin {
    /// Weak, because the context has a handle to the supervisor that owns the remote.
    pub(super) context: Weak<Context>,
    pub(super) object_key: NamespacedName,
    pub(super) provider: Arc<GitProvider>,
}

struct RotatingRemote {
    inner: Box<dyn Remote>,
    /// The stamp of the access that `inner` was built from.
    stamp: String,
    deadline: Option<Instant>,
    origin: Origin,
    runtime: Handle,
    cancel: CancellationToken,
}

pub(super) fn factory(access: Access, origin: Origin) -> RemoteFactory {
    let runtime = Handle::current();
    Arc::new(move |cancel| {
        let inner = access.endpoint.remote(runtime.clone(), cancel.clone());
        Ok(Box::new(RotatingRemote {
            inner: inner.map_err(|error| error.to_string())?,
            stamp: access.stamp.clone(),
            deadline: None,
            origin: origin.clone(),
            runtime: runtime.clone(),
            cancel,
        }))
    })
}

impl RotatingRemote {
    fn call<T>(
        &mut self,
        mut call: impl FnMut(&mut dyn Remote) -> Result<T, RemoteError>,
    ) -> Result<T, RemoteError> {
        match call(self.inner.as_mut()) {
            Err(error) if self.rotate_after(&error) => call(self.inner.as_mut()),
            result => result,
        }
    }

    /// Switches to the Secret's current content if that may fix the error. Returns whether it did.
    fn rotate_after(&mut self, error: &RemoteError) -> bool {
        if error.retry() != Retry::AfterChange || error.asked_wait().is_some() {
            return false;
        }
        let Some(access) = self.read().filter(|access| access.stamp != self.stamp) else {
            return false;
        };
        let (runtime, cancel) = (self.runtime.clone(), self.cancel.clone());
        let Ok(mut remote) = access.endpoint.remote(runtime, cancel) else {
            return false;
        };
        remote.end_by(self.deadline);
        (self.inner, self.stamp) = (remote, access.stamp);
        true
    }

    /// Errors are left to the GitProvider's reconciler, which reports them.
    fn read(&self) -> Option<Access> {
        let context = self.origin.context.upgrade()?;
        let reading = remote_access::read(&context, &self.origin.object_key, &self.origin.provider);
        self.runtime.block_on(async {
            let reading = tokio::time::timeout(READ_TIMEOUT, reading);
            self.cancel
                .run_until_cancelled(reading)
                .await?
                .ok()?
                .ok()?
                .ok()
        })
    }
}

impl Remote for RotatingRemote {
    fn ls_remote(&mut self) -> Result<Advertisement, RemoteError> {
        self.call(|remote| remote.ls_remote())
    }

    fn prove_push(&mut self) -> Result<Advertisement, RemoteError> {
        self.call(|remote| remote.prove_push())
    }

    fn fetch(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        known: Option<&CommitId>,
    ) -> Result<(), RemoteError> {
        self.call(|remote| remote.fetch(store, tip, known))
    }

    fn deepen(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        depth: NonZeroU32,
    ) -> Result<(), RemoteError> {
        self.call(|remote| remote.deepen(store, tip, depth))
    }

    fn push(&mut self, request: &PushRequest) -> PushOutcome {
        match self.inner.push(request) {
            PushOutcome::Failed(error) if self.rotate_after(&error) => self.inner.push(request),
            outcome => outcome,
        }
    }

    fn end_by(&mut self, moment: Option<Instant>) {
        self.deadline = moment;
        self.inner.end_by(moment);
    }
}
