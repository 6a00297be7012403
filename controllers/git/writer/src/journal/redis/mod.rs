//! Redis as the store of the external journals: one hash per branch, changed by one script.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use model::Uid;
use redis::{Cmd, FromRedisValue};
use redis_client::{Pool, RedisSettings};

use super::external::{ExternalStore, ExternalUpdate, Records, StoreError};

/// The field with the token, which names the writer and its last update.
const WRITER: &str = "writer";
/// The timeout for connecting, and for each read and write.
const TIMEOUT: Duration = Duration::from_secs(3);
/// A journal expires a week after its last update, which removes those of GitBranches that were deleted unnoticed.
const TTL_SECONDS: u64 = 7 * 86_400;

/// Arguments: the expected token, the new one, whether to replace, the TTL, then pairs of a name and a record. An empty
/// record removes. The new token is accepted too, so that an update can be sent again. `HSET` comes first because Redis
/// checks `maxmemory` only for the first write of a script.
const UPDATE: &str = "
local writer = redis.call('HGET', KEYS[1], 'writer') or ''
if writer ~= ARGV[1] and writer ~= ARGV[2] then return 0 end
redis.call('HSET', KEYS[1], 'writer', ARGV[2])
if ARGV[3] == '1' then
  redis.call('DEL', KEYS[1])
  redis.call('HSET', KEYS[1], 'writer', ARGV[2])
end
for i = 5, #ARGV, 2 do
  if ARGV[i + 1] == '' then redis.call('HDEL', KEYS[1], ARGV[i])
  else redis.call('HSET', KEYS[1], ARGV[i], ARGV[i + 1]) end
end
redis.call('EXPIRE', KEYS[1], ARGV[4])
return 1
";

/// The journals of all branches in one Redis.
pub struct RedisStore {
    pool: Pool,
    key_prefix: String,
}

impl RedisStore {
    /// Prepares the store without connecting.
    ///
    /// # Errors
    /// Fails on an invalid address or CA.
    pub fn new(settings: &RedisSettings) -> Result<Self, redis_client::Error> {
        Ok(Self {
            pool: Pool::new(settings, TIMEOUT)?,
            key_prefix: settings.key_prefix.clone(),
        })
    }

    fn key(&self, branch: &Uid) -> String {
        format!("{}:journal:v1:{}", self.key_prefix, branch.as_str())
    }

    fn query<T: FromRedisValue>(&self, command: &Cmd) -> Result<T, StoreError> {
        let result = self.pool.run(|connection| command.query(connection));
        result.map_err(|error| StoreError(error.0))
    }
}

impl ExternalStore for RedisStore {
    fn writer(&self, branch: &Uid) -> Result<String, StoreError> {
        let writer: Option<String> =
            self.query(redis::cmd("HGET").arg(self.key(branch)).arg(WRITER))?;
        Ok(writer.unwrap_or_default())
    }

    fn records(&self, branch: &Uid) -> Result<Records, StoreError> {
        let mut fields: BTreeMap<String, Vec<u8>> =
            self.query(redis::cmd("HGETALL").arg(self.key(branch)))?;
        fields.remove(WRITER);
        Ok(fields
            .into_iter()
            .map(|(name, record)| (name, record.into()))
            .collect())
    }

    fn update(&self, branch: &Uid, update: &ExternalUpdate) -> Result<bool, StoreError> {
        let mut command = redis::cmd("EVAL");
        command.arg(UPDATE).arg(1).arg(self.key(branch));
        command.arg(&update.expected).arg(&update.writer);
        command.arg(u8::from(update.replace)).arg(TTL_SECONDS);
        for (name, record) in &update.put {
            command.arg(name).arg(&record[..]);
        }
        for name in &update.remove {
            command.arg(name).arg("");
        }
        self.query(&command)
    }

    fn delete(&self, branch: &Uid) -> Result<(), StoreError> {
        self.query(redis::cmd("DEL").arg(self.key(branch)))
    }
}
