//! Appends the steps of the state machine to the file of `--record-steps`.

use std::io::Write;
use std::sync::Arc;

pub use writer_state::record::{Line, effects_without_content, without_content};

/// Appends lines to a file that other branch writers may share.
#[derive(Clone)]
pub struct Recorder {
    sink: Arc<std::sync::Mutex<Box<dyn Write + Send>>>,
}

impl Recorder {
    /// Records into the sink.
    pub fn new(sink: Box<dyn Write + Send>) -> Self {
        // A lock, although state elsewhere has one owner: lines of several branch writers share one file,
        // and a line must not be torn.
        Self {
            sink: Arc::new(std::sync::Mutex::new(sink)),
        }
    }

    /// Appends one line. A failure is not fatal, because the record is only a debugging aid.
    pub fn append(&self, line: &Line) {
        let Ok(mut text) = serde_json::to_vec(line) else {
            return;
        };
        text.push(b'\n');
        if let Ok(mut sink) = self.sink.lock()
            && let Err(error) = sink.write_all(&text).and_then(|()| sink.flush())
        {
            tracing::warn!(%error, "cannot write the step record");
        }
    }
}
