//! A connection on which a host has proved who it is, and we have too.

use std::fmt;
use std::net::Shutdown;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use russh::client::{self, AuthResult, GexParams, Handle, Msg};
use russh::keys::{HashAlg, PrivateKeyWithHashAlg, PublicKeyOrCertificate};
use russh::{AlgorithmKind, Channel, Disconnect, Preferred, SshId, kex};
use tokio::net::TcpStream;

use super::command::SshLocation;
use crate::credential::SshKey;
use crate::endpoint::Limits;
use crate::error::RemoteError;
use crate::host_keys::{HostAddress, HostKeyError, HostKeyTrust, Preference, PresentedKey};
use crate::session::Waiter;
use crate::text;

/// How we name ourselves.
const CLIENT: &str = concat!("SSH-2.0-gitops-reverser_", env!("CARGO_PKG_VERSION"));
/// What is waited for first.
const NO_CONNECTION: &str = "no connection";
/// The same where the environment names a proxy; ends as [`DIRECT`] does.
const NO_CONNECTION_BESIDE_A_PROXY: &str = "no connection; SSH ignores the proxy environment variables: allow direct access to the host, or use an \
 https URL";
/// What is said where the environment names a proxy.
const DIRECT: &str = "SSH ignores the proxy environment variables: allow direct access to the host, or use an https URL";
/// The variables that name a proxy, also in small letters.
const PROXIES: [&str; 3] = ["HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY"];
/// How long nothing has to come before we ask whether the host is still there.
const KEEPALIVE: Duration = Duration::from_secs(15);
/// How many such questions may stay unanswered.
const UNANSWERED_KEEPALIVES: usize = 3;

/// Everything that opens a connection.
#[derive(Debug, Clone)]
pub(super) struct Access {
    pub(super) host: HostAddress,
    pub(super) place: SshLocation,
    pub(super) key: SshKey,
    pub(super) trust: HostKeyTrust,
    pub(super) limits: Limits,
    /// Whether the environment names a proxy, which SSH does not go through.
    pub(super) beside_a_proxy: bool,
}

/// An open connection. Dropping it closes it.
pub(super) struct Connection {
    session: Handle<Checker>,
    /// The same socket. The session runs in a task that is not ours to end, and ends with its socket.
    socket: Socket,
}

/// A socket that is shut when it is dropped.
struct Socket(std::net::TcpStream);

impl Drop for Socket {
    fn drop(&mut self) {
        // It fails when the other side was faster, which is as good.
        drop(self.0.shutdown(Shutdown::Both));
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").finish_non_exhaustive()
    }
}

impl Connection {
    /// Connects, checks the host and logs in.
    pub(super) fn open(access: &Access, waiter: &Waiter) -> Result<Self, RemoteError> {
        let limit = access.limits.connect_timeout;
        let connected = waiter.wait_within(limit, NO_CONNECTION, connect(&access.host));
        let (stream, socket) = match connected {
            Err(error) if access.beside_a_proxy => return Err(without_the_proxy(error)),
            connected => connected?,
        };
        let checker = Checker {
            host: access.host.clone(),
            trust: access.trust.clone(),
        };
        let config = Arc::new(configuration(access));
        let greeting = async {
            let session = client::connect_stream(config, stream, checker).await?;
            Ok(session)
        };
        let greeting = async { greeting.await.map_err(HandshakeError::into_remote) };
        let session = waiter.wait_within(limit, "the SSH handshake", greeting)?;
        let mut connection = Self { session, socket };
        // A host may look us up slowly, or be told to wait before it refuses.
        waiter.wait("the SSH login", connection.log_in(access))?;
        Ok(connection)
    }

    /// Opens a channel for one service.
    pub(super) async fn channel(&self) -> Result<Channel<Msg>, RemoteError> {
        let channel = self.session.channel_open_session().await;
        channel.map_err(|error| from_russh(&error))
    }

    pub(super) fn is_open(&self) -> bool {
        !self.session.is_closed()
    }

    /// Hangs up.
    pub(super) fn cut(&self) {
        drop(self.socket.0.shutdown(Shutdown::Both));
    }

    async fn log_in(&mut self, access: &Access) -> Result<(), RemoteError> {
        let key = access.key.private();
        let hash = if key.algorithm().is_rsa() {
            Some(self.rsa_hash().await?)
        } else {
            None
        };
        let key = PrivateKeyWithHashAlg::new(key, hash);
        let user = access.place.user.as_str();
        let answer = self.session.authenticate_publickey(user, key).await;
        match answer.map_err(|error| from_russh(&error))? {
            AuthResult::Success => Ok(()),
            // A host that refuses a key names the ways that are left; silence is a broken connection.
            AuthResult::Failure {
                remaining_methods, ..
            } if remaining_methods.is_empty() => Err(RemoteError::Unreachable {
                detail: "the connection was lost during the login".to_owned(),
            }),
            AuthResult::Failure { .. } => {
                let bye = self.session.disconnect(Disconnect::ByApplication, "", "");
                drop(bye.await);
                Err(RemoteError::SshKeyRefused {
                    user: user.to_owned(),
                    fingerprint: access.key.fingerprint(),
                })
            }
        }
    }

    /// Chooses how an RSA key signs. A host that says nothing about it knows the newer ways too, if it is
    /// not very old, and SHA-1 is no choice.
    async fn rsa_hash(&self) -> Result<HashAlg, RemoteError> {
        let best = self.session.best_supported_rsa_hash().await;
        match best.map_err(|error| from_russh(&error))? {
            Some(Some(hash)) => Ok(hash),
            None => Ok(HashAlg::Sha512),
            Some(None) => Err(RemoteError::Unsupported {
                what: "the server accepts RSA keys only with SHA-1, which is insecure: use an ed25519 key",
            }),
        }
    }
}

/// Connects without waiting for more bytes than there are.
/// Says what may be the cause where everything else goes through a proxy.
fn without_the_proxy(error: RemoteError) -> RemoteError {
    match error {
        RemoteError::Unreachable { detail } => RemoteError::Unreachable {
            detail: format!("{detail}; {DIRECT}"),
        },
        RemoteError::TimedOut { .. } => RemoteError::TimedOut {
            phase: NO_CONNECTION_BESIDE_A_PROXY,
        },
        other => other,
    }
}

/// Says whether the environment names a proxy. `has` says whether a variable is there and not empty.
pub(super) fn names_a_proxy(has: impl Fn(&str) -> bool) -> bool {
    PROXIES
        .iter()
        .any(|name| has(name) || has(&name.to_lowercase()))
}

async fn connect(host: &HostAddress) -> Result<(TcpStream, Socket), RemoteError> {
    let stream = TcpStream::connect((host.host(), host.port())).await;
    let prepared = stream.and_then(|stream| {
        stream.set_nodelay(true)?;
        let stream = stream.into_std()?;
        let socket = Socket(stream.try_clone()?);
        Ok((TcpStream::from_std(stream)?, socket))
    });
    prepared.map_err(|error| from_russh(&russh::Error::IO(error)))
}

fn configuration(access: &Access) -> client::Config {
    let preference = match &access.trust {
        HostKeyTrust::Known(known) => known.preference(&access.host),
        HostKeyTrust::Nobody | HostKeyTrust::Anybody => Preference::any(),
    };
    let mut config = client::Config::default();
    config.client_id = SshId::Standard(CLIENT.into());
    config.preferred = Preferred {
        key: preference.keys.into(),
        host_key_certificates: preference.certificates.into(),
        kex: key_exchanges().into(),
        ..Preferred::DEFAULT
    };
    // The library asks for at least 3072 bits, OpenSSH for 2048, and some hosts have no larger group.
    config.gex =
        GexParams::new(2048, 3072, 8192).expect("because the sizes are in ascending order");
    config.keepalive_interval = Some(KEEPALIVE);
    config.keepalive_max = UNANSWERED_KEEPALIVES;
    config.nodelay = true;
    config
}

/// Returns the library's key exchanges with the NIST curves, which are all that a host in FIPS mode offers, ahead of
/// the slower finite-field groups.
fn key_exchanges() -> Vec<kex::Name> {
    let mut names = Preferred::DEFAULT.kex.into_owned();
    let first_group = names.iter().position(|name| *name == kex::DH_GEX_SHA256);
    let groups = names.split_off(first_group.unwrap_or(0));
    names.extend([
        kex::ECDH_SHA2_NISTP256,
        kex::ECDH_SHA2_NISTP384,
        kex::ECDH_SHA2_NISTP521,
    ]);
    names.extend(groups);
    names
}

/// Judges what the host shows.
struct Checker {
    host: HostAddress,
    trust: HostKeyTrust,
}

/// How a handshake can fail.
#[derive(Debug, thiserror::Error)]
enum HandshakeError {
    #[error(transparent)]
    HostKey(#[from] HostKeyError),
    #[error(transparent)]
    Ssh(#[from] russh::Error),
}

impl HandshakeError {
    fn into_remote(self) -> RemoteError {
        match self {
            Self::HostKey(fault) => RemoteError::HostKey(fault),
            Self::Ssh(error) => from_russh(&error),
        }
    }
}

impl client::Handler for Checker {
    type Error = HandshakeError;

    async fn check_server_key(
        &mut self,
        shown: &PublicKeyOrCertificate,
    ) -> Result<bool, HandshakeError> {
        let shown = match shown {
            PublicKeyOrCertificate::PublicKey { key, .. } => PresentedKey::Key(key),
            PublicKeyOrCertificate::Certificate(certificate) => {
                PresentedKey::Certificate(certificate)
            }
        };
        match &self.trust {
            HostKeyTrust::Anybody => {}
            HostKeyTrust::Known(known) => known.check(&self.host, &shown, seconds_since_1970())?,
            HostKeyTrust::Nobody => {
                let host = self.host.name();
                return Err(HostKeyError::NothingKnown { host }.into());
            }
        }
        Ok(true)
    }
}

fn seconds_since_1970() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs())
}

/// Turns the library's error into ours.
pub(super) fn from_russh(error: &russh::Error) -> RemoteError {
    match error {
        russh::Error::NoCommonAlgo { kind, .. } => RemoteError::Unsupported {
            what: match kind {
                AlgorithmKind::Key => "the server offers no secure host key algorithm",
                AlgorithmKind::Kex => "the server offers no secure key exchange algorithm",
                _ => "the server offers no secure cipher",
            },
        },
        russh::Error::Version => RemoteError::NotAGitServer {
            detail: "it does not speak SSH".to_owned(),
        },
        _ => RemoteError::Unreachable {
            detail: text::shown(error.to_string().as_bytes()),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connect_error_explains_that_ssh_ignores_the_proxy() {
        let only = |wanted: &'static str| names_a_proxy(move |name| name == wanted);
        assert!(only("HTTPS_PROXY") && only("http_proxy") && only("all_proxy"));
        assert!(!only("NO_PROXY"));
        let unreachable = RemoteError::Unreachable {
            detail: "refused".to_owned(),
        };
        let silent = RemoteError::TimedOut {
            phase: NO_CONNECTION,
        };
        for error in [unreachable, silent] {
            let text = without_the_proxy(error).to_string();
            assert!(text.ends_with(DIRECT), "{text}");
        }
    }
}
