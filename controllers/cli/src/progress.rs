//! Shows the current step of a long run on standard error.

use std::io::{self, IsTerminal as _, Write as _};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

const TERMINAL_INTERVAL: Duration = Duration::from_millis(500);
const LOG_INTERVAL: Duration = Duration::from_secs(10);
const ERASE_LINE: &str = "\r\x1b[K";

/// A status line that is erased on drop. Without a terminal, it is logged now and then.
pub(super) struct Progress(Option<(Sender<String>, JoinHandle<io::Result<()>>)>);

impl Progress {
    pub(super) fn start(step: String) -> Self {
        let (sender, steps) = mpsc::channel();
        Self(Some((sender, thread::spawn(move || show(step, &steps)))))
    }

    pub(super) fn set(&self, step: String) {
        if let Some((sender, _)) = &self.0 {
            drop(sender.send(step));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.0.take() {
            drop(sender);
            drop(thread.join());
        }
    }
}

fn show(mut step: String, steps: &Receiver<String>) -> io::Result<()> {
    let (interval, erase, end) = match io::stderr().is_terminal() {
        true => (TERMINAL_INTERVAL, ERASE_LINE, ""),
        false => (LOG_INTERVAL, "", "\n"),
    };
    let mut shown_at = Instant::now();
    loop {
        match steps.recv_timeout(interval.saturating_sub(shown_at.elapsed())) {
            Ok(next) => step = next,
            // sops may be asking for a passphrase.
            Err(RecvTimeoutError::Timeout) if crate::key_service::is_running() => {
                shown_at = Instant::now();
            }
            Err(RecvTimeoutError::Timeout) => {
                write!(io::stderr(), "{erase}{step}…{end}")?;
                shown_at = Instant::now();
            }
            Err(RecvTimeoutError::Disconnected) => return io::stderr().write_all(erase.as_bytes()),
        }
    }
}
