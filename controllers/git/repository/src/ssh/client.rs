//! Opens SSH sessions and reuses the connection between them.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::channel::ServiceChannel;
use super::command::SshLocation;
use super::connection::{Access, Connection, names_a_proxy};
use super::ssh_session::SshSession;
use crate::credential::Credential;
use crate::endpoint::{Endpoint, Limits, ProxyPolicy};
use crate::error::RemoteError;
use crate::host_keys::HostAddress;
use crate::redactor::Redactor;
use crate::session::{Protocol, Service, Transport, Waiter};

/// The interval of the idle check. The connection is closed after several idle checks in a row.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
const MAX_IDLE_POLLS: u32 = 3;

/// A Git repository over SSH. Keep it for the life of an endpoint: it reuses its connection.
#[derive(Debug)]
pub struct SshRemote {
    access: Access,
    runtime: Handle,
    cancel: CancellationToken,
    end_by: Option<Instant>,
    kept: Option<Arc<Connection>>,
    /// Closes the kept connection when nobody uses it.
    watch: JoinSet<()>,
}

impl SshRemote {
    /// Creates a client without connecting. Its calls block on `runtime`, so they must not be made from an async
    /// worker. `cancel` aborts the running call and all later ones.
    ///
    /// # Errors
    /// Fails unless the URL is an SSH URL and the credential is a key.
    pub fn new(
        endpoint: &Endpoint,
        runtime: Handle,
        cancel: CancellationToken,
    ) -> Result<Self, RemoteError> {
        let place = SshLocation::of(&endpoint.url)?;
        let Credential::SshKey(key) = &endpoint.credential else {
            return Err(RemoteError::Unsupported {
                what: "an SSH session needs a private key",
            });
        };
        Ok(Self {
            access: Access {
                host: HostAddress::of(&endpoint.url),
                place,
                key: key.clone(),
                trust: endpoint.host_keys.clone(),
                limits: endpoint.limits,
                beside_a_proxy: endpoint.proxy == ProxyPolicy::FromEnvironment
                    && names_a_proxy(|name| {
                        std::env::var_os(name).is_some_and(|proxy| !proxy.is_empty())
                    }),
            },
            runtime,
            cancel,
            end_by: None,
            kept: None,
            watch: JoinSet::new(),
        })
    }

    /// Starts the service on the cached connection. That may be dead, so any failure just leads to a new
    /// connection; nothing has been sent yet.
    fn on_kept(
        &mut self,
        command: &str,
        protocol: Option<&str>,
        waiter: &Waiter,
    ) -> Option<ServiceChannel> {
        let kept = self.kept.take().filter(|kept| kept.is_open())?;
        let limit = self.access.limits.connect_timeout;
        let connection = Arc::clone(&kept);
        let started = ServiceChannel::start(connection, command, protocol, waiter.clone(), limit);
        let channel = started.ok()?;
        self.kept = Some(kept);
        Some(channel)
    }

    fn keep(&mut self, connection: &Arc<Connection>) {
        self.kept = Some(Arc::clone(connection));
        self.watch = JoinSet::new();
        let unused = close_when_unused(Arc::downgrade(connection));
        self.watch.spawn_on(unused, &self.runtime);
    }
}

impl Transport for SshRemote {
    type Session = SshSession;

    fn limits(&self) -> Limits {
        self.access.limits.ending_by(self.end_by, Instant::now())
    }

    fn end_by(&mut self, moment: Option<Instant>) {
        self.end_by = moment;
    }

    fn redactor(&self) -> Redactor {
        Redactor::default()
    }

    fn begin(
        &mut self,
        service: Service,
        protocol: Protocol,
        timeout: Duration,
    ) -> Result<SshSession, RemoteError> {
        let limits = self.access.limits;
        let (runtime, cancel) = (self.runtime.clone(), self.cancel.clone());
        let waiter = Waiter::new(runtime, cancel, timeout, limits.idle_timeout);
        let command = self.access.place.command(service);
        let protocol = match protocol {
            Protocol::Two => Some("version=2"),
            Protocol::Oldest => None,
        };
        let channel = match self.on_kept(&command, protocol, &waiter) {
            Some(channel) => channel,
            None => {
                let connection = Arc::new(Connection::open(&self.access, &waiter)?);
                self.keep(&connection);
                let limit = limits.idle_timeout;
                ServiceChannel::start(connection, &command, protocol, waiter, limit)?
            }
        };
        Ok(SshSession::new(channel, service, limits))
    }
}

/// Closes the connection after it has been idle for a while.
async fn close_when_unused(connection: Weak<Connection>) {
    let mut unused = 0;
    while unused < MAX_IDLE_POLLS {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(connection) = connection.upgrade() else {
            return;
        };
        let is_used = Arc::strong_count(&connection) > 2;
        unused = if is_used { 0 } else { unused + 1 };
    }
    if let Some(connection) = connection.upgrade() {
        connection.cut();
    }
}
