//! Ends the process on a signal, but never between the first and the last written file.

use std::io;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context as _, Result};
use tokio::signal::unix::{SignalKind, signal};

use crate::complain;

/// The state of the files, for the last message. Locked while they are written.
static STATE: Mutex<&str> = Mutex::new("no file was changed");

/// Handles SIGINT, SIGTERM and SIGHUP from now on.
pub(super) fn install() -> Result<()> {
    listen().context("cannot install the signal handlers")
}

fn listen() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .build()?;
    let (mut interrupt, mut terminate, mut hangup) = {
        let _entered = runtime.enter();
        (
            signal(SignalKind::interrupt())?,
            signal(SignalKind::terminate())?,
            signal(SignalKind::hangup())?,
        )
    };
    let wait = move || {
        let received = runtime.block_on(async {
            tokio::select! {
                _ = interrupt.recv() => SignalKind::interrupt(),
                _ = terminate.recv() => SignalKind::terminate(),
                _ = hangup.recv() => SignalKind::hangup(),
            }
        });
        let state = STATE.lock().unwrap_or_else(PoisonError::into_inner);
        complain(&format!("\ninterrupted; {state}"));
        crate::key_service::clean_up();
        helm_runner::clean_up();
        std::process::exit(128 + received.as_raw_value());
    };
    std::thread::Builder::new().spawn::<_, ()>(wait).map(drop)
}

/// Defers signals until `write` has returned.
pub(super) fn after_writing(write: impl FnOnce() -> Result<()>) -> Result<()> {
    let mut state = STATE.lock().unwrap_or_else(PoisonError::into_inner);
    let written = write();
    *state = match written {
        Ok(()) => "all files were written",
        Err(_) => "not all files could be written; see git status",
    };
    written
}
