//! A bounded queue within one process.

use std::time::Duration;

use attribution::Fact;
use futures::future::BoxFuture;
use tokio::sync::{Mutex, mpsc};

use super::{Batch, Transport, TransportError};

/// How many batches may be unread.
const CAPACITY: usize = 64;
const FACTS_PER_BATCH: usize = 128;
const TIMEOUT: Duration = Duration::from_secs(1);

/// The transport for a single replica. Its facts are lost at a restart.
#[derive(Debug)]
pub struct MemoryTransport {
    sender: mpsc::Sender<Vec<Fact>>,
    receiver: Mutex<mpsc::Receiver<Vec<Fact>>>,
}

impl Default for MemoryTransport {
    fn default() -> Self {
        let (sender, receiver) = mpsc::channel(CAPACITY);
        Self {
            sender,
            receiver: Mutex::new(receiver),
        }
    }
}

impl Transport for MemoryTransport {
    fn name(&self) -> &'static str {
        "memory"
    }

    fn append<'a>(&'a self, facts: &'a [Fact]) -> BoxFuture<'a, Result<(), TransportError>> {
        Box::pin(async move {
            for batch in facts.chunks(FACTS_PER_BATCH) {
                let sent = self.sender.send_timeout(batch.to_vec(), TIMEOUT).await;
                sent.map_err(|_| TransportError("the in-memory fact queue is full".to_owned()))?;
            }
            Ok(())
        })
    }

    fn read(&self) -> BoxFuture<'_, Result<Batch, TransportError>> {
        Box::pin(async move {
            let mut receiver = self.receiver.lock().await;
            let facts = tokio::time::timeout(TIMEOUT, receiver.recv()).await;
            Ok(Batch {
                facts: facts.ok().flatten().unwrap_or_default(),
                ..Batch::default()
            })
        })
    }
}
