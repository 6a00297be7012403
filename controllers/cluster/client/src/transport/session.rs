//! Keeps the credential of a client current, together with the connections that were opened with it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::header::AUTHORIZATION;
use http::{Request, Response, StatusCode};
use kube::client::Body;
use kube::config::AuthInfo;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tower::BoxError;

use super::connector::Connector;
use super::credential::{self, Credential};
use super::plugin::Attendance;
use super::request_pool::RequestPool;
use super::watch_pool::{Sent, WatchPool};
use super::{ClientError, ResponseBody, WriteFence, is_watch};

/// The shortest time between two renewals, so that a plugin that fails or returns expired credentials is not run for
/// every request.
const MIN_RENEWAL_INTERVAL: Duration = Duration::from_secs(2);

/// One credential and its connections.
pub(super) struct Session {
    credential: Credential,
    pools: Arc<(RequestPool, WatchPool)>,
    loaded_at: Instant,
    /// Whether the API server has answered 401 Unauthorized.
    is_rejected: AtomicBool,
}

impl Session {
    /// A connection keeps the certificate of its handshake, so another certificate needs new pools. Running watches
    /// keep their connections.
    fn new(credential: Credential, connector: &Connector, previous: Option<&Self>) -> Self {
        let chain = |credential: &Credential| Some(credential.certificate.as_ref()?.cert.clone());
        let pools = match previous.filter(|old| chain(&old.credential) == chain(&credential)) {
            Some(previous) => Arc::clone(&previous.pools),
            None => {
                let connector = connector.with_certificate(credential.certificate.clone());
                Arc::new((RequestPool::new(&connector), WatchPool::new(&connector)))
            }
        };
        Self {
            credential,
            pools,
            loaded_at: Instant::now(),
            is_rejected: AtomicBool::new(false),
        }
    }

    fn needs_renewal(&self) -> bool {
        let is_due = |after| self.loaded_at.elapsed() >= after;
        self.credential.renew_after.is_some_and(is_due) || self.is_rejected.load(Ordering::Relaxed)
    }

    pub(super) async fn send(
        &self,
        mut request: Request<Body>,
        fence: &WriteFence,
    ) -> Result<Response<ResponseBody>, BoxError> {
        if let Some(value) = &self.credential.authorization {
            let header = request.headers_mut().entry(AUTHORIZATION);
            header.or_insert_with(|| value.clone());
        }
        let (requests, watches) = self.pools.as_ref();
        let response = if !request.method().is_safe() {
            fence.guard(requests.send(request)).await?
        } else if is_watch(&request) {
            match watches.send(request).await? {
                Sent::Answered(response) => response,
                Sent::NoHttp2(unsent) => requests.send(unsent).await?,
            }
        } else {
            requests.send(request).await?
        };
        if response.status() == StatusCode::UNAUTHORIZED {
            self.is_rejected.store(true, Ordering::Relaxed);
        }
        Ok(response)
    }
}

/// The source of a client's current session.
pub(super) struct Sessions {
    user: Arc<AuthInfo>,
    attendance: Attendance,
    connector: Connector,
    /// Stays locked during a renewal, so that concurrent requests share it.
    state: Mutex<State>,
}

struct State {
    session: Arc<Session>,
    /// A task of its own, so that it finishes even if every request gives up sooner than the plugin.
    renewal: JoinSet<Result<Credential, ClientError>>,
    /// When the last renewal ended, and its error.
    last_renewal: (Instant, Option<ClientError>),
}

impl Sessions {
    /// Loads the first credential. No connection is opened.
    pub(super) async fn new(
        user: &AuthInfo,
        connector: Connector,
        attendance: Attendance,
    ) -> Result<Self, ClientError> {
        let session = Session::new(credential::load(user, attendance).await?, &connector, None);
        Ok(Self {
            user: Arc::new(user.clone()),
            attendance,
            connector,
            state: Mutex::new(State {
                session: Arc::new(session),
                renewal: JoinSet::new(),
                last_renewal: (Instant::now(), None),
            }),
        })
    }

    /// Returns the session for a request, after renewing a credential that expires or was rejected.
    pub(super) async fn current(&self) -> Result<Arc<Session>, ClientError> {
        let mut state = self.state.lock().await;
        let may_renew = state.last_renewal.0.elapsed() >= MIN_RENEWAL_INTERVAL;
        if state.renewal.is_empty() && may_renew && state.session.needs_renewal() {
            let (user, attendance) = (Arc::clone(&self.user), self.attendance);
            (state.renewal).spawn(async move { credential::load(&user, attendance).await });
        }
        if let Some(ended) = state.renewal.join_next().await {
            let interrupted = ClientError::Config("the renewal of the credential was interrupted");
            let error = match ended.unwrap_or(Err(interrupted)) {
                Ok(credential) => {
                    let session = Session::new(credential, &self.connector, Some(&state.session));
                    state.session = Arc::new(session);
                    None
                }
                Err(error) => Some(error),
            };
            state.last_renewal = (Instant::now(), error);
        }
        let is_rejected = state.session.is_rejected.load(Ordering::Relaxed);
        match &state.last_renewal.1 {
            Some(error) if self.user.exec.is_some() || is_rejected => Err(error.clone()),
            // Files may be half written or removed on purpose, so their last content is used while it works.
            _ => Ok(Arc::clone(&state.session)),
        }
    }
}
