//! One Redis stream that all replicas append to and read.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use attribution::Fact;
use futures::future::BoxFuture;
use redis::streams::{StreamRangeReply, StreamReadReply};
use redis::{Connection, RedisResult};
use redis_pool::{Pool, RedisSettings};
use tokio::sync::Mutex;

use super::{Batch, Transport, TransportError};

/// The only field of an entry: a JSON array of facts.
const FIELD: &str = "facts";
/// With [`MAX_ENTRIES`], bounds the memory that the stream takes in Redis.
const FACTS_PER_ENTRY: usize = 64;
const MAX_ENTRIES: usize = 4096;
const ENTRIES_PER_READ: usize = 64;
const BLOCK_MILLIS: u64 = 1000;
/// Well below the grace, so that facts are still in time for this replica when Redis hangs.
const APPEND_TIMEOUT: Duration = Duration::from_millis(1500);
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The transport over Redis Streams. It takes at most two blocking threads: one appends and one reads.
pub struct RedisTransport {
    address: String,
    key: String,
    retention_millis: u64,
    /// The time of the last entry that was appended, by Redis's clock.
    appended_at: AtomicU64,
    writer: Arc<Mutex<Pool>>,
    /// The reader has its own pool, because it must notice every new connection.
    reader: Arc<Mutex<(Pool, Cursor)>>,
}

/// How far a stream has been read.
struct Cursor {
    key: String,
    /// The id of the last entry that was read.
    position: (u64, u64),
    /// Whether the last read left entries behind.
    behind: bool,
}

impl RedisTransport {
    /// Prepares the transport without connecting. Facts are kept for `retention`.
    ///
    /// # Errors
    /// Fails on an invalid address or CA.
    pub fn new(settings: &RedisSettings, retention: Duration) -> Result<Self, redis_pool::Error> {
        let key = format!("{}:author:v3:facts", settings.key_prefix);
        let cursor = Cursor {
            key: key.clone(),
            position: (0, 0),
            behind: false,
        };
        Ok(Self {
            address: settings.address.clone(),
            key,
            retention_millis: u64::try_from(retention.as_millis()).unwrap_or(u64::MAX),
            appended_at: AtomicU64::new(0),
            writer: Arc::new(Mutex::new(Pool::new(settings, APPEND_TIMEOUT)?)),
            reader: Arc::new(Mutex::new((Pool::new(settings, READ_TIMEOUT)?, cursor))),
        })
    }

    async fn send(&self, commands: redis::Pipeline) -> Result<(), TransportError> {
        let pool = Arc::clone(&self.writer).lock_owned().await;
        let ids: Vec<String> =
            blocking(move || pool.run(|connection, _| commands.query(connection))).await?;
        let (millis, _) = ids.last().map(|id| parse_id(id)).unwrap_or_default();
        self.appended_at.store(millis, Ordering::Relaxed);
        Ok(())
    }
}

impl Cursor {
    /// Returns the id of the first (`XRANGE - +`) or last (`XREVRANGE + -`) entry.
    fn edge(
        &self,
        connection: &mut Connection,
        [command, from, to]: [&str; 3],
    ) -> RedisResult<Option<(u64, u64)>> {
        let mut range = redis::cmd(command);
        range.arg(&self.key).arg(from).arg(to).arg("COUNT").arg(1);
        let reply: StreamRangeReply = range.query(connection)?;
        Ok(reply.ids.first().map(|entry| parse_id(&entry.id)))
    }

    fn next(&mut self, connection: &mut Connection, is_new: bool) -> RedisResult<Batch> {
        if is_new {
            // A replacement server may have an earlier clock, and so lower ids.
            let last = self.edge(connection, ["XREVRANGE", "+", "-"])?;
            if last.is_none_or(|last| last < self.position) {
                self.position = (0, 0);
                self.behind = false;
            }
        }
        let mut batch = Batch::default();
        if self.behind {
            let first = self.edge(connection, ["XRANGE", "-", "+"])?;
            batch.gap = first.is_some_and(|first| first > self.position);
        }
        let (millis, sequence) = self.position;
        let mut read = redis::cmd("XREAD");
        read.arg("COUNT").arg(ENTRIES_PER_READ);
        read.arg("BLOCK").arg(BLOCK_MILLIS);
        read.arg("STREAMS").arg(&self.key);
        read.arg(format!("{millis}-{sequence}"));
        let reply: Option<StreamReadReply> = read.query(connection)?;
        let streams = reply.into_iter().flat_map(|reply| reply.keys);
        let entries: Vec<_> = streams.flat_map(|stream| stream.ids).collect();
        self.behind = entries.len() == ENTRIES_PER_READ;
        for entry in entries {
            self.position = parse_id(&entry.id);
            let text: String = entry.get(FIELD).unwrap_or_default();
            match serde_json::from_str::<Vec<Fact>>(&text) {
                Ok(facts) => batch.facts.extend(facts),
                Err(_) => batch.undecodable += 1,
            }
        }
        Ok(batch)
    }
}

impl Transport for RedisTransport {
    fn name(&self) -> &'static str {
        "redis"
    }

    fn append<'a>(&'a self, facts: &'a [Fact]) -> BoxFuture<'a, Result<(), TransportError>> {
        Box::pin(async move {
            let mut commands = redis::pipe();
            for facts in facts.chunks(FACTS_PER_ENTRY) {
                let text = serde_json::to_string(facts)
                    .map_err(|error| TransportError(error.to_string()))?;
                commands.cmd("XADD").arg(&self.key);
                commands.arg("MAXLEN").arg("~").arg(MAX_ENTRIES);
                commands.arg("*").arg(FIELD).arg(text);
            }
            let oldest = self.appended_at.load(Ordering::Relaxed);
            commands.cmd("XTRIM").arg(&self.key).arg("MINID");
            commands.arg(oldest.saturating_sub(self.retention_millis));
            commands.ignore();
            commands.cmd("PEXPIRE").arg(&self.key);
            commands.arg(self.retention_millis).ignore();
            match tokio::time::timeout(APPEND_TIMEOUT, self.send(commands)).await {
                Ok(sent) => sent,
                Err(_) => Err(TransportError(format!(
                    "Redis at {}: timed out",
                    self.address
                ))),
            }
        })
    }

    fn read(&self) -> BoxFuture<'_, Result<Batch, TransportError>> {
        Box::pin(async move {
            let mut reader = Arc::clone(&self.reader).lock_owned().await;
            blocking(move || {
                let (pool, cursor) = &mut *reader;
                pool.run(|connection, is_new| cursor.next(connection, is_new))
            })
            .await
        })
    }
}

async fn blocking<T: Send + 'static>(
    call: impl FnOnce() -> Result<T, redis_pool::Error> + Send + 'static,
) -> Result<T, TransportError> {
    match tokio::task::spawn_blocking(call).await {
        Ok(result) => result.map_err(|error| TransportError(error.0)),
        Err(_) => Err(TransportError("the Redis call was interrupted".to_owned())),
    }
}

fn parse_id(id: &str) -> (u64, u64) {
    let (millis, sequence) = id.split_once('-').unwrap_or_default();
    (millis.parse().unwrap_or(0), sequence.parse().unwrap_or(0))
}
