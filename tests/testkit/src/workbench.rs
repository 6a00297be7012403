//! A temporary directory and the processes that run in it.
//!
//! Dropping a [`Workbench`] removes its directory, and dropping a [`Process`] kills its process group. Neither happens if
//! this process is killed or the value is in a `static`, so a watchdog shell cleans up when its stdin closes.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{env, thread};

use anyhow::{Context, Result, anyhow, bail};
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;
use toolchain::tail;

use crate::wait;

/// The environment variable that keeps every directory, with the logs in it.
pub const KEEP: &str = "TESTKIT_KEEP";

/// When stdin closes, kills every registered process group and removes a directory.
const WATCHDOG: &str = r#"
groups=
while read -r verb group; do
    case $verb in
    watch) groups="$groups $group" ;;
    forget)
        rest=
        for known in $groups; do
            [ "$known" = "$group" ] || rest="$rest $known"
        done
        groups=$rest
        ;;
    esac
done
for group in $groups; do
    kill -KILL "-$group" 2>/dev/null
done
rm -rf -- "$1" || { sleep 1; rm -rf -- "$1"; }
"#;

/// A temporary directory with the processes that were started in it.
#[derive(Debug)]
pub struct Workbench {
    watchdog: Arc<Watchdog>,
    folder: Option<TempDir>,
    is_kept: bool,
}

impl Workbench {
    /// Creates the directory, named after `purpose`, and starts the watchdog.
    pub fn new(purpose: &str) -> Result<Self> {
        let folder = tempfile::Builder::new()
            .prefix(&format!("testkit-{purpose}-"))
            .tempdir()
            .context("cannot create a temporary folder")?;
        let watchdog = Arc::new(Watchdog::start(folder.path())?);
        Ok(Self {
            watchdog,
            folder: Some(folder),
            is_kept: false,
        })
    }

    /// Leaves the directory in place at the end, as a panic does.
    pub fn keep(&mut self) {
        self.is_kept = true;
    }

    /// Returns the directory, which exists as long as this value does.
    pub fn folder(&self) -> &Path {
        self.folder
            .as_ref()
            .expect("because only drop takes the folder away")
            .path()
    }

    /// Returns the path of a file or directory of that name in the directory.
    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.folder().join(name)
    }

    /// Atomically writes an owner-only file into the directory, and returns its path.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) -> Result<PathBuf> {
        let path = self.path(name);
        replace_file(&path, content.as_ref())?;
        Ok(path)
    }

    /// Starts a process whose output goes to `NAME.log` in the directory.
    ///
    /// The process gets a process group of its own: an interrupt at the terminal does not reach
    /// it, and stopping it stops what it started.
    pub fn start(&self, name: &str, command: &mut Command) -> Result<Process> {
        let log_path = self.path(format!("{name}.log"));
        let log = File::options()
            .create(true)
            .append(true)
            .open(&log_path)
            .with_context(|| format!("cannot open {}", log_path.display()))?;
        let child = command
            .stdin(Stdio::null())
            .stdout(log.try_clone().context("cannot share a log file")?)
            .stderr(log)
            .process_group(0)
            .spawn()
            .with_context(|| format!("cannot start {}", command.get_program().display()))?;
        self.watchdog.send("watch", child.id());
        Ok(Process {
            name: name.to_owned(),
            child,
            log_path,
            watchdog: Arc::clone(&self.watchdog),
            ended: None,
            killed: false,
        })
    }
}

impl Drop for Workbench {
    fn drop(&mut self) {
        self.watchdog.disarm();
        let Some(folder) = self.folder.take() else {
            return;
        };
        if self.is_kept || thread::panicking() || env::var_os(KEEP).is_some() {
            eprintln!("testkit: logs are kept in {}", folder.keep().display());
        }
    }
}

/// Replaces a file atomically.
pub(crate) fn replace_file(path: &Path, content: &[u8]) -> Result<()> {
    let failed = || format!("cannot write {}", path.display());
    let folder = path.parent().with_context(failed)?;
    fs::create_dir_all(folder).with_context(failed)?;
    // A NamedTempFile is readable by its owner only, which suits the keys among our files.
    let mut file = tempfile::NamedTempFile::new_in(folder).with_context(failed)?;
    file.write_all(content).with_context(failed)?;
    file.persist(path).with_context(failed)?;
    Ok(())
}

/// A process that runs until it is stopped or dropped.
#[derive(Debug)]
pub struct Process {
    name: String,
    child: Child,
    log_path: PathBuf,
    watchdog: Arc<Watchdog>,
    ended: Option<ExitStatus>,
    killed: bool,
}

impl Process {
    /// Returns the process id, which is also the id of its process group.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the path of the log file.
    pub fn log_path(&self) -> &Path {
        &self.log_path
    }

    /// Returns the output so far.
    pub fn log(&self) -> String {
        fs::read(&self.log_path)
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .unwrap_or_default()
    }

    /// Returns the exit status, or `None` while the process runs.
    pub fn ended(&mut self) -> Result<Option<ExitStatus>> {
        if self.ended.is_none() {
            self.ended = self
                .child
                .try_wait()
                .with_context(|| format!("cannot ask whether {} still runs", self.name))?;
        }
        Ok(self.ended)
    }

    /// Fails, with the end of the log, when the process no longer runs.
    pub fn check_running(&mut self) -> Result<()> {
        match self.ended()? {
            None => Ok(()),
            Some(status) => bail!("{} ended with {status}:\n{}", self.name, self.log_tail()),
        }
    }

    /// Sends SIGTERM, waits, and returns the exit status.
    pub fn terminate(&mut self, deadline: Duration) -> Result<ExitStatus> {
        self.signal(Signal::TERM);
        let name = self.name.clone();
        let ended = wait::until_ok(format!("{name} to end"), deadline, || {
            self.ended()?.ok_or_else(|| anyhow!("it still runs"))
        })
        .with_context(|| format!("the log ends with:\n{}", self.log_tail()))?;
        self.kill();
        Ok(ended)
    }

    /// Kills the process with everything in its process group, and waits until it is gone.
    pub fn kill(&mut self) {
        if self.killed {
            // The process id may have been reused.
            return;
        }
        self.killed = true;
        self.signal(Signal::KILL);
        if self.ended.is_none() {
            self.ended = self.child.wait().ok();
        }
        self.watchdog.send("forget", self.child.id());
    }

    fn signal(&self, signal: Signal) {
        let group = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw);
        if let Some(group) = group {
            // An error means that the group is already empty.
            kill_process_group(group, signal).ok();
        }
    }

    /// Returns the last lines of the output.
    pub fn log_tail(&self) -> String {
        tail(&self.log(), 25)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

#[derive(Debug)]
struct Watchdog {
    child: Mutex<Child>,
    input: Mutex<ChildStdin>,
}

impl Watchdog {
    fn start(folder: &Path) -> Result<Self> {
        let mut child = Command::new("sh")
            .args(["-c", WATCHDOG, "watchdog"])
            .arg(folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .context("cannot start sh")?;
        let input = child.stdin.take().context("the watchdog has no stdin")?;
        Ok(Self {
            child: Mutex::new(child),
            input: Mutex::new(input),
        })
    }

    fn send(&self, verb: &str, group: u32) {
        let mut input = self.input.lock().unwrap_or_else(PoisonError::into_inner);
        // If the watchdog is gone, only the cleanup after a kill is lost.
        writeln!(input, "{verb} {group}").ok();
    }

    /// Kills the watchdog before its stdin closes, so that it does not clean up.
    fn disarm(&self) {
        let mut child = self.child.lock().unwrap_or_else(PoisonError::into_inner);
        child.kill().ok();
        child.wait().ok();
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use super::*;

    fn sleep() -> Command {
        let mut command = Command::new("sleep");
        command.arg("1000");
        command
    }

    #[test]
    fn dropping_a_process_kills_it() {
        let workbench = Workbench::new("test").unwrap();
        let mut process = workbench.start("sleep", &mut sleep()).unwrap();
        process.check_running().unwrap();
        let id = process.id();
        drop(process);
        assert!(!Path::new(&format!("/proc/{id}")).exists());
    }

    #[test]
    fn check_running_reports_the_log_of_an_exited_process() {
        let workbench = Workbench::new("test").unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "echo no such flag; exit 3"]);
        let mut process = workbench.start("program", &mut command).unwrap();
        wait::until("the end", wait::GENEROUS, || process.ended().unwrap()).unwrap();
        let error = process.check_running().unwrap_err().to_string();
        assert!(error.contains("no such flag"), "{error}");
    }

    #[test]
    fn the_watchdog_cleans_up_when_its_stdin_closes() {
        let folder = tempfile::tempdir().unwrap();
        let watchdog = Watchdog::start(folder.path()).unwrap();
        let mut forgotten = sleep().process_group(0).spawn().unwrap();
        let mut watched = sleep().process_group(0).spawn().unwrap();
        watchdog.send("watch", forgotten.id());
        watchdog.send("watch", watched.id());
        watchdog.send("forget", forgotten.id());

        let Watchdog { child, input } = watchdog;
        drop(input);
        child.into_inner().unwrap().wait().unwrap();

        assert_eq!(watched.wait().unwrap().signal(), Some(9));
        assert!(forgotten.try_wait().unwrap().is_none());
        assert!(!folder.path().exists());
        forgotten.kill().unwrap();
        forgotten.wait().unwrap();
    }
}
