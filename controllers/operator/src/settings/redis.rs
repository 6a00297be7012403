//! Settings of the Redis connection, which attribution and the journal share.

use std::path::PathBuf;

use anyhow::Context as _;
use redis_client::RedisSettings;

use crate::environment::Environment;
use crate::flags::Flags;

/// The connection settings, with a CA that has not been read yet.
#[derive(Debug, Clone)]
pub struct RedisAccess {
    settings: RedisSettings,
    ca_file: Option<PathBuf>,
}

impl RedisAccess {
    pub(super) fn new(flags: &Flags, environment: &Environment) -> Self {
        let redis = &flags.redis;
        Self {
            settings: RedisSettings {
                address: redis.redis_addr.clone(),
                username: redis.redis_username.clone(),
                password: environment.redis_password.clone(),
                database: redis.redis_db,
                key_prefix: redis.redis_key_prefix.clone(),
                tls: !redis.redis_insecure,
                ca: None,
            },
            ca_file: redis.redis_ca_file.clone(),
        }
    }

    /// Reads the CA and returns the complete settings.
    pub(crate) fn load(&self) -> anyhow::Result<RedisSettings> {
        let mut settings = self.settings.clone();
        if let Some(path) = &self.ca_file {
            let failed = || format!("cannot read --redis-ca-file {}", path.display());
            settings.ca = Some(std::fs::read(path).with_context(failed)?);
        }
        Ok(settings)
    }
}
