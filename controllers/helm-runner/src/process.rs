//! Runs Helm within limits of time, output and memory.
#![allow(clippy::disallowed_methods, reason = "only Helm can render a chart")]

use std::io::{self, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use helm::Failure;
use model::IssueKind;
use rustix::process::{Pid, Signal, kill_process_group};

use crate::{of_machine, render_failed};

pub(crate) const RENDER: Limits = Limits {
    seconds: 30,
    output_mib: 32,
    memory_mib: 1024,
};
/// For the templates of tenants.
pub(crate) const CONFINED: Limits = Limits {
    seconds: 10,
    output_mib: 32,
    memory_mib: 256,
};
/// The index of a large repository takes much memory.
pub(crate) const DOWNLOAD: Limits = Limits {
    seconds: 120,
    output_mib: 32,
    memory_mib: 4096,
};
const INSTALL: &str = "install Helm 3.16 or newer, or name it with --helm-program";
const CHECK: &str = "check the chart and its values with `helm template`";

/// The running process groups. A wrapper script may have Helm as its child.
static GROUPS: Mutex<Vec<Pid>> = Mutex::new(Vec::new());

pub(crate) struct Limits {
    seconds: u64,
    output_mib: u64,
    memory_mib: u64,
}

/// The program, whose version is checked at its first use.
pub(crate) struct Helm {
    program: PathBuf,
    pub(crate) is_confined: bool,
    checked: OnceLock<()>,
}

impl Helm {
    pub(crate) fn new(program: Option<PathBuf>, is_confined: bool) -> Self {
        Self {
            program: program.unwrap_or_else(|| "helm".into()),
            is_confined,
            checked: OnceLock::new(),
        }
    }

    pub(crate) fn command(&self) -> Result<Command, Failure> {
        if self.checked.get().is_none() {
            self.check().map_err(of_machine)?;
            self.checked.get_or_init(|| ());
        }
        Ok(self.unchecked())
    }

    pub(crate) fn limits(&self) -> &'static Limits {
        if self.is_confined { &CONFINED } else { &RENDER }
    }

    fn unchecked(&self) -> Command {
        let mut command = Command::new(&self.program);
        if self.is_confined {
            command
                .env_clear()
                .envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        }
        command
    }

    fn check(&self) -> Result<(), Failure> {
        let mut command = self.unchecked();
        command.args(["version", "--short"]);
        let problem =
            match run(command, String::new(), self.limits()).map(|output| version(&output)) {
                Ok(Some(found)) if found >= (3, 16) => return Ok(()),
                Ok(Some((major, minor))) => format!("has the version {major}.{minor}"),
                Err(failure) if failure.output.is_none() => return Err(failure),
                Ok(None) | Err(_) => "prints no version of Helm".to_owned(),
            };
        Err(render_failed(
            format!("{} {problem}", self.program.display()),
            INSTALL,
        ))
    }
}

/// Returns the standard output. A failure has an `output` only if the program ended by itself.
pub(crate) fn run(command: Command, input: String, limits: &Limits) -> Result<String, Failure> {
    run_until(command, input, limits, &|| false)
}

/// Like [`run`], but its time is also up as soon as `must_stop` says so.
pub(crate) fn run_until(
    mut command: Command,
    input: String,
    limits: &Limits,
    must_stop: &dyn Fn() -> bool,
) -> Result<String, Failure> {
    command
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut running = groups();
    let mut child = command.spawn().map_err(|error| {
        of_machine(render_failed(
            format!("cannot run {}: {error}", command.get_program().display()),
            INSTALL,
        ))
    })?;
    let group = Pid::from_child(&child);
    running.push(group);
    drop(running);
    #[cfg(target_os = "linux")]
    limit_processor_time(group, limits);
    if let Some(mut pipe) = child.stdin.take() {
        // If Helm stops reading, its exit status says why.
        thread::spawn(move || pipe.write_all(input.as_bytes()));
    }
    let result = supervise(&mut child, limits, must_stop).unwrap_or_else(|error| {
        let _ended = kill_process_group(group, Signal::KILL);
        drop(child.kill().and_then(|()| child.wait()));
        let failure = render_failed(format!("Helm was stopped: {error}"), CHECK);
        Err(match error.kind() {
            // A busy machine looks the same as an endless template.
            io::ErrorKind::TimedOut => Failure {
                issue: IssueKind::HelmTimeLimit,
                ..of_machine(failure)
            },
            _ => failure,
        })
    });
    groups().retain(|other| *other != group);
    result
}

/// Kills every Helm. From now on `run` blocks, so that nobody takes the kill for a fault of the chart.
pub(crate) fn kill_all() {
    let running = groups();
    for group in running.iter() {
        let _ended = kill_process_group(*group, Signal::KILL);
    }
    std::mem::forget(running);
}

fn groups() -> MutexGuard<'static, Vec<Pid>> {
    GROUPS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Ends an endless template even if we are killed. Go's collector uses all cores, and this limit must not
/// come before that of `supervise`.
#[cfg(target_os = "linux")]
fn limit_processor_time(process: Pid, limits: &Limits) {
    use rustix::process::{Resource, Rlimit, prlimit};
    let cores = thread::available_parallelism().map_or(1, |count| count.get() as u64);
    let seconds = Some(cores.max(4) * (limits.seconds + 1));
    let _ended = prlimit(
        Some(process),
        Resource::Cpu,
        Rlimit {
            current: seconds,
            maximum: seconds,
        },
    );
}

fn supervise(
    child: &mut Child,
    limits: &Limits,
    must_stop: &dyn Fn() -> bool,
) -> io::Result<Result<String, Failure>> {
    let readers = [
        read(child.stdout.take(), limits.output_mib),
        read(child.stderr.take(), limits.output_mib),
    ];

    let started = Instant::now();
    let status = loop {
        if readers.iter().all(JoinHandle::is_finished)
            && let Some(status) = child.try_wait()?
        {
            break status;
        }
        if started.elapsed().as_secs() >= limits.seconds || must_stop() {
            let message = format!("it ran for more than {} seconds", limits.seconds);
            return Err(io::Error::new(io::ErrorKind::TimedOut, message));
        }
        if resident_kib(child).is_some_and(|kib| kib > limits.memory_mib << 10) {
            return Err(io::Error::other(format!(
                "it used more than {} MiB of memory",
                limits.memory_mib
            )));
        }
        thread::sleep(Duration::from_millis(5));
    };

    let [output, errors] = readers.map(|reader| {
        reader
            .join()
            .map_err(|_| io::Error::other("its output was lost"))
    });
    let (output, errors) = (output??, errors??);
    // A wrapper script reports a signal as a code above 128.
    if status.code().is_none_or(|code| code > 128) {
        return Err(io::Error::other(status.to_string()));
    }
    if status.success() {
        return Ok(Ok(output));
    }
    Ok(Err(Failure {
        output: Some(errors.trim().chars().take(4000).collect()),
        ..render_failed("Helm reported an error".to_owned(), CHECK)
    }))
}

/// Reads a pipe. Closing it at the limit ends the writer.
fn read(pipe: Option<impl Read + Send + 'static>, mib: u64) -> JoinHandle<io::Result<String>> {
    thread::spawn(move || {
        let mut pipe = pipe.ok_or(io::ErrorKind::BrokenPipe)?.take((mib << 20) + 1);
        let mut bytes = Vec::new();
        pipe.read_to_end(&mut bytes)?;
        if pipe.limit() == 0 {
            return Err(io::Error::other(format!("it printed more than {mib} MiB")));
        }
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    })
}

/// Known only on Linux.
fn resident_kib(child: &Child) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).ok()?;
    status
        .split_once("VmRSS:")?
        .1
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

fn version(printed: &str) -> Option<(u32, u32)> {
    let mut numbers = printed
        .trim()
        .trim_start_matches('v')
        .split(['.', '+', '-']);
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_stopped_at_each_limit() {
        for (program, limits, expected) in [
            (
                "sleep",
                Limits {
                    seconds: 0,
                    ..RENDER
                },
                "0 seconds",
            ),
            (
                "sleep",
                Limits {
                    memory_mib: 0,
                    ..RENDER
                },
                "0 MiB of memory",
            ),
            (
                "yes",
                Limits {
                    output_mib: 1,
                    ..RENDER
                },
                "printed more than 1 MiB",
            ),
        ] {
            let mut command = Command::new(program);
            command.arg("600");
            let failure = run(command, String::new(), &limits).unwrap_err();
            assert!(failure.message.contains(expected), "{}", failure.message);
            assert_eq!(failure.output, None);
            assert_eq!(failure.is_transient, expected.ends_with("seconds"));
        }
    }
}
