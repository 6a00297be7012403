//! One Redis stream that all replicas append to and read.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use attribution::Fact;
use futures::future::BoxFuture;
use redis::aio::MultiplexedConnection;
use redis::streams::{StreamRangeReply, StreamReadReply};
use redis::{AsyncConnectionConfig, Client, RedisError, RedisResult};
use redis_client::RedisSettings;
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

/// The transport over Redis Streams. Connects on first use, and again after an error.
pub struct RedisTransport {
    client: Client,
    address: String,
    key: String,
    retention_millis: u64,
    /// The time of the last entry that was appended, by Redis's clock.
    appended_at: AtomicU64,
    writer: Mutex<Option<MultiplexedConnection>>,
    reader: Mutex<Reader>,
}

/// The reader has its own connection, because a blocking read holds up every other command on it.
#[derive(Default)]
struct Reader {
    connection: Option<MultiplexedConnection>,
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
    pub fn new(settings: &RedisSettings, retention: Duration) -> Result<Self, redis_client::Error> {
        Ok(Self {
            client: settings.client()?,
            address: settings.address.clone(),
            key: format!("{}:author:v3:facts", settings.key_prefix),
            retention_millis: u64::try_from(retention.as_millis()).unwrap_or(u64::MAX),
            appended_at: AtomicU64::new(0),
            writer: Mutex::default(),
            reader: Mutex::default(),
        })
    }

    async fn connect(&self) -> RedisResult<MultiplexedConnection> {
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(READ_TIMEOUT))
            .set_response_timeout(Some(READ_TIMEOUT));
        self.client
            .get_multiplexed_async_connection_with_config(&config)
            .await
    }

    async fn send(&self, commands: &redis::Pipeline) -> RedisResult<()> {
        let mut writer = self.writer.lock().await;
        // The connection is put back only after a success. A kept one may have been closed meanwhile.
        let mut kept = writer.take();
        loop {
            let is_new = kept.is_none();
            let mut connection = match kept.take() {
                Some(connection) => connection,
                None => self.connect().await?,
            };
            match commands.query_async::<Vec<String>>(&mut connection).await {
                Ok(ids) => {
                    let (millis, _) = ids.last().map(|id| parse_id(id)).unwrap_or_default();
                    self.appended_at.store(millis, Ordering::Relaxed);
                    *writer = Some(connection);
                    return Ok(());
                }
                Err(error) if is_new => return Err(error),
                Err(_) => {}
            }
        }
    }

    /// Returns the id of the first (`XRANGE - +`) or last (`XREVRANGE + -`) entry.
    async fn edge(
        &self,
        connection: &mut MultiplexedConnection,
        [command, from, to]: [&str; 3],
    ) -> RedisResult<Option<(u64, u64)>> {
        let mut range = redis::cmd(command);
        range.arg(&self.key).arg(from).arg(to).arg("COUNT").arg(1);
        let reply: StreamRangeReply = range.query_async(connection).await?;
        Ok(reply.ids.first().map(|entry| parse_id(&entry.id)))
    }

    async fn next(&self, reader: &mut Reader) -> RedisResult<Batch> {
        let mut connection = match reader.connection.take() {
            Some(connection) => connection,
            None => {
                let mut connection = self.connect().await?;
                // A replacement server may have an earlier clock, and so lower ids.
                let last = self.edge(&mut connection, ["XREVRANGE", "+", "-"]).await?;
                if last.is_none_or(|last| last < reader.position) {
                    reader.position = (0, 0);
                    reader.behind = false;
                }
                connection
            }
        };
        let mut batch = Batch::default();
        if reader.behind {
            let first = self.edge(&mut connection, ["XRANGE", "-", "+"]).await?;
            batch.gap = first.is_some_and(|first| first > reader.position);
        }
        let (millis, sequence) = reader.position;
        let mut read = redis::cmd("XREAD");
        read.arg("COUNT").arg(ENTRIES_PER_READ);
        read.arg("BLOCK").arg(BLOCK_MILLIS);
        read.arg("STREAMS").arg(&self.key);
        read.arg(format!("{millis}-{sequence}"));
        let reply: Option<StreamReadReply> = read.query_async(&mut connection).await?;
        let streams = reply.into_iter().flat_map(|reply| reply.keys);
        let entries: Vec<_> = streams.flat_map(|stream| stream.ids).collect();
        reader.behind = entries.len() == ENTRIES_PER_READ;
        for entry in entries {
            reader.position = parse_id(&entry.id);
            let text: String = entry.get(FIELD).unwrap_or_default();
            match serde_json::from_str::<Vec<Fact>>(&text) {
                Ok(facts) => batch.facts.extend(facts),
                Err(_) => batch.undecodable += 1,
            }
        }
        reader.connection = Some(connection);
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
            match tokio::time::timeout(APPEND_TIMEOUT, self.send(&commands)).await {
                Ok(sent) => sent.map_err(|error| failure(&self.address, &error)),
                Err(_) => Err(TransportError(format!(
                    "Redis at {}: timed out",
                    self.address
                ))),
            }
        })
    }

    fn read(&self) -> BoxFuture<'_, Result<Batch, TransportError>> {
        Box::pin(async move {
            let mut reader = self.reader.lock().await;
            let batch = self.next(&mut reader).await;
            batch.map_err(|error| failure(&self.address, &error))
        })
    }
}

fn failure(address: &str, error: &RedisError) -> TransportError {
    TransportError(redis_client::failure(address, error).0)
}

fn parse_id(id: &str) -> (u64, u64) {
    let (millis, sequence) = id.split_once('-').unwrap_or_default();
    (millis.parse().unwrap_or(0), sequence.parse().unwrap_or(0))
}
