//! Appends the steps of the state machine to the file of `--record-steps`.

use std::io::Write;
use std::sync::Arc;

use serde_json::Value;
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
        let Ok(mut line) = serde_json::to_value(line) else {
            return;
        };
        remove_access_details(&mut line);
        let mut text = line.to_string().into_bytes();
        text.push(b'\n');
        if let Ok(mut sink) = self.sink.lock()
            && let Err(error) = sink.write_all(&text).and_then(|()| sink.flush())
        {
            tracing::warn!(%error, "cannot write the step record");
        }
    }
}

/// Authors occur in most events and effects, and no step depends on their details.
fn remove_access_details(value: &mut Value) {
    match value {
        Value::Object(entries) => {
            entries.remove(model::AccessDetails::KEY);
            entries.values_mut().for_each(remove_access_details);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_access_details),
        _ => {}
    }
}
