//! How the journal and attribution reach Redis: address, login, TLS and errors, and a pool for blocking callers.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use model::Secret;
use redis::{
    Client, Connection, ConnectionAddr, IntoConnectionInfo, RedisConnectionInfo, RedisError,
    RedisResult, TlsCertificates,
};

const MAX_IDLE_CONNECTIONS: usize = 8;

/// Redis connection settings.
#[derive(Debug, Clone)]
pub struct RedisSettings {
    /// `HOST:PORT`.
    pub address: String,
    /// Empty for the default user.
    pub username: String,
    /// The password, if one is required.
    pub password: Option<Secret<String>>,
    /// The logical database.
    pub database: u16,
    /// The first part of the key.
    pub key_prefix: String,
    /// Whether to use TLS.
    pub tls: bool,
    /// PEM certificates to trust instead of the system's.
    pub ca: Option<Vec<u8>>,
}

impl RedisSettings {
    /// Returns a client that has not connected yet.
    ///
    /// # Errors
    /// Fails on an invalid address or CA.
    pub fn client(&self) -> Result<Client, Error> {
        let address = &self.address;
        let invalid = || Error(format!("{address:?} is not HOST:PORT"));
        let (host, port) = address.rsplit_once(':').ok_or_else(invalid)?;
        let host = host.trim_matches(['[', ']']).to_owned();
        let port = port.parse().map_err(|_| invalid())?;
        client(host, port, self).map_err(|error| failure(address, &error))
    }
}

/// Invalid settings or a failed command, with the server's address.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Error(pub String);

/// Blocking connections. One is dropped after any error.
pub struct Pool {
    client: Client,
    address: String,
    timeout: Duration,
    idle: Mutex<Vec<Connection>>,
}

impl Pool {
    /// Prepares a pool without connecting. The timeout applies to connecting, and to each read and write.
    ///
    /// # Errors
    /// Fails on an invalid address or CA.
    pub fn new(settings: &RedisSettings, timeout: Duration) -> Result<Self, Error> {
        Ok(Self {
            client: settings.client()?,
            address: settings.address.clone(),
            timeout,
            idle: Mutex::default(),
        })
    }

    /// Runs commands that are safe to repeat: on an idle connection, and on a new one if that fails, since the server
    /// may have closed it.
    ///
    /// # Errors
    /// Fails if the commands fail on a new connection.
    pub fn run<T>(
        &self,
        mut commands: impl FnMut(&mut Connection) -> RedisResult<T>,
    ) -> Result<T, Error> {
        let mut run_on = |mut connection: Connection| {
            let value = commands(&mut connection)?;
            let mut idle = self.idle();
            if idle.len() < MAX_IDLE_CONNECTIONS {
                idle.push(connection);
            }
            Ok(value)
        };
        let idle = self.idle().pop();
        if let Some(Ok(value)) = idle.map(&mut run_on) {
            return Ok(value);
        }
        let result = self.connect().and_then(&mut run_on);
        result.map_err(|error| failure(&self.address, &error))
    }

    fn connect(&self) -> RedisResult<Connection> {
        let connection = self.client.get_connection_with_timeout(self.timeout)?;
        connection.set_read_timeout(Some(self.timeout))?;
        connection.set_write_timeout(Some(self.timeout))?;
        Ok(connection)
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn client(host: String, port: u16, settings: &RedisSettings) -> RedisResult<Client> {
    let address = if settings.tls {
        ConnectionAddr::TcpTls {
            host,
            port,
            insecure: false,
            tls_params: None,
        }
    } else {
        ConnectionAddr::Tcp(host, port)
    };
    let mut login = RedisConnectionInfo::default().set_db(settings.database.into());
    if !settings.username.is_empty() {
        login = login.set_username(&settings.username);
    }
    if let Some(password) = &settings.password {
        login = login.set_password(password.expose());
    }
    let info = address.into_connection_info()?.set_redis_settings(login);
    match &settings.ca {
        Some(ca) if settings.tls => {
            let certificates = TlsCertificates {
                client_tls: None,
                root_cert: Some(ca.clone()),
            };
            Client::build_with_tls(info, certificates)
        }
        _ => Client::open(info),
    }
}

/// Adds the address of the server to an error.
pub fn failure(address: &str, error: &RedisError) -> Error {
    // A socket reports its timeout as "Resource temporarily unavailable".
    match error.is_timeout() {
        true => Error(format!("Redis at {address}: timed out")),
        false => Error(format!("Redis at {address}: {error}")),
    }
}
