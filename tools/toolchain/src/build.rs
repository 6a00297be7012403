//! Builds a tool under a per-module lock, and moves it into the cache atomically.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::Tool;
use super::module::Recipe;
use crate::{cache_folder, lock, tail};

const HEARTBEAT: Duration = Duration::from_secs(15);

/// Returns the path of the tool in the cache, after building it where it is missing.
pub(super) fn ensure(tool: Tool) -> Result<PathBuf> {
    let recipe = Recipe::of(tool)?;
    let folder = cache_folder()?.join(&recipe.cache_name);
    let program = folder.join(tool.file_name());
    if program.exists() {
        return Ok(program);
    }
    fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
    log_progress(&format!("{tool} is being built"));
    let _lock = lock(&folder)?;
    if !program.exists() {
        build(tool, &recipe, &program)?;
    }
    Ok(program)
}

pub(super) fn is_cached(tool: Tool) -> bool {
    let folder = Recipe::of(tool).and_then(|recipe| Ok(cache_folder()?.join(recipe.cache_name)));
    folder.is_ok_and(|folder| folder.join(tool.file_name()).exists())
}

fn build(tool: Tool, recipe: &Recipe, program: &Path) -> Result<()> {
    let started = Instant::now();
    let unfinished = program.with_extension("unfinished");
    let log_path = program.with_extension("log");
    let log =
        File::create(&log_path).with_context(|| format!("cannot create {}", log_path.display()))?;
    let child = recipe
        .go("build")
        .arg("-o")
        .arg(&unfinished)
        .args(["-ldflags", &recipe.link_flags, recipe.package])
        .stdout(log.try_clone().context("cannot share a log file")?)
        .stderr(log)
        .spawn()
        .context("cannot run go")?;
    let status = wait_with_heartbeat(tool, child, started)?;
    if !status.success() {
        let output = fs::read_to_string(&log_path).unwrap_or_default();
        bail!(
            "building {tool} failed ({status}); go said:\n{}",
            tail(&output, 30)
        );
    }
    fs::rename(&unfinished, program)
        .with_context(|| format!("cannot rename {}", unfinished.display()))?;
    log_progress(&format!(
        "{tool} was built in {} s",
        started.elapsed().as_secs()
    ));
    Ok(())
}

/// Prints a line at once, so that it stays whole when two processes write to one terminal.
pub(super) fn log_progress(text: &str) {
    let line = format!("controlplane: {text}\n");
    io::stderr().write_all(line.as_bytes()).ok();
}

fn wait_with_heartbeat(tool: Tool, mut child: Child, started: Instant) -> Result<ExitStatus> {
    let mut next_heartbeat = HEARTBEAT;
    loop {
        if let Some(status) = child.try_wait().context("cannot wait for go")? {
            return Ok(status);
        }
        if started.elapsed() >= next_heartbeat {
            log_progress(&format!(
                "{tool} is being built, {} s",
                started.elapsed().as_secs()
            ));
            next_heartbeat += HEARTBEAT;
        }
        thread::sleep(Duration::from_millis(100));
    }
}
