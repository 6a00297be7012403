//! Ctrl-C handling: the signal takes effect at the next step, so that cleanup always completes.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};

const PAUSE: Duration = Duration::from_millis(50);

/// A flag that SIGINT or SIGTERM sets.
#[derive(Clone, Debug)]
pub(super) struct Interrupt {
    requested: Arc<AtomicBool>,
}

/// The error of an interrupted run.
#[derive(Debug)]
pub(super) struct Interrupted;

impl Display for Interrupted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("interrupted")
    }
}

impl std::error::Error for Interrupted {}

impl Interrupt {
    /// Listens for SIGINT and SIGTERM from now on.
    pub(super) fn listen() -> Result<Self> {
        let failed = "cannot listen for Ctrl-C";
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .context(failed)?;
        let (mut interrupt, mut terminate) = {
            let _inside = runtime.enter();
            (
                signal(SignalKind::interrupt()).context(failed)?,
                signal(SignalKind::terminate()).context(failed)?,
            )
        };
        let requested = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&requested);
        thread::spawn(move || {
            runtime.block_on(async move {
                loop {
                    tokio::select! {
                        _ = interrupt.recv() => {}
                        _ = terminate.recv() => {}
                    }
                    if flag.swap(true, Ordering::Relaxed) {
                        eprintln!("Still cleaning up; nothing is left behind after that.");
                    }
                }
            });
        });
        Ok(Self { requested })
    }

    fn requested(&self) -> bool {
        self.requested.load(Ordering::Relaxed)
    }

    /// Returns whether an interrupt caused a failure. Children get the signal too, and may exit before we see it.
    pub(super) fn explains_failure(&self) -> bool {
        thread::sleep(2 * PAUSE);
        self.requested()
    }

    /// Fails if interrupted.
    pub(super) fn check(&self) -> Result<()> {
        if self.requested() {
            return Err(Interrupted.into());
        }
        Ok(())
    }

    /// Sleeps briefly, or fails if interrupted.
    pub(super) fn pause(&self) -> Result<()> {
        self.check()?;
        thread::sleep(PAUSE);
        Ok(())
    }

    /// Calls `probe` until it returns a value; fails when it fails, when the deadline passes, or when a
    /// person interrupts.
    ///
    /// `what` completes the sentence "gave up waiting for ...".
    pub(super) fn until<T>(
        &self,
        what: impl Display,
        deadline: Duration,
        mut probe: impl FnMut() -> Result<Option<T>>,
    ) -> Result<T> {
        let started = Instant::now();
        loop {
            if let Some(value) = probe()? {
                return Ok(value);
            }
            if started.elapsed() >= deadline {
                bail!("gave up after {} s waiting for {what}", deadline.as_secs());
            }
            self.pause()?;
        }
    }
}
