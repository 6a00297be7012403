//! One writer, many readers, last value only.

use std::sync::Arc;

use tokio::sync::watch;

/// The writing side. Dropping it signals to readers that no more values will come.
#[derive(Debug)]
pub struct Publisher<T> {
    sender: watch::Sender<Arc<T>>,
}

/// The reading side. Cloning is cheap; a reader keeps working after the publisher is gone.
#[derive(Debug)]
pub struct Reader<T> {
    receiver: watch::Receiver<Arc<T>>,
}

impl<T: PartialEq> Publisher<T> {
    pub fn new(first: T) -> Self {
        Self {
            sender: watch::Sender::new(Arc::new(first)),
        }
    }

    /// Publishes the value unless it equals the last one, so that a wake-up always means a change.
    /// Returns whether it was published.
    pub fn set(&self, value: T) -> bool {
        self.sender.send_if_modified(|current| {
            let changed = **current != value;
            if changed {
                *current = Arc::new(value);
            }
            changed
        })
    }

    pub fn reader(&self) -> Reader<T> {
        Reader {
            receiver: self.sender.subscribe(),
        }
    }
}

impl<T> Reader<T> {
    /// Returns the latest value without keeping a borrow, which would block the publisher.
    pub fn now(&self) -> Arc<T> {
        self.receiver.borrow().clone()
    }

    /// Waits for a value that this reader has not seen. Returns `false` once the publisher is dropped.
    pub async fn changed(&mut self) -> bool {
        self.receiver.changed().await.is_ok()
    }

    /// Returns whether the publisher still exists.
    pub fn is_live(&self) -> bool {
        self.receiver.has_changed().is_ok()
    }
}

impl<T> Clone for Reader<T> {
    fn clone(&self) -> Self {
        Self {
            receiver: self.receiver.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn readers_are_notified_only_when_the_value_changes() {
        let publisher = Publisher::new(1);
        let mut reader = publisher.reader();
        assert!(!publisher.set(1));
        assert!(publisher.set(2));
        assert!(reader.changed().await);
        assert_eq!(*reader.now(), 2);
        drop(publisher);
        assert!(!reader.changed().await);
        assert_eq!(*reader.now(), 2, "the last value stays readable");
        assert!(!reader.is_live());
    }
}
