//! Resource usage of processes, as reported by the kernel.

use std::fmt;
use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};
use nix::time::ClockId;
use nix::unistd::Pid;

use crate::workbench::Process;

/// `USER_HZ`, the unit of CPU time in `/proc`; the same on all supported platforms.
const TICKS_PER_SECOND: u64 = 100;

/// A snapshot of a process's resource usage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// Resident memory, in KiB.
    pub resident: u64,
    /// Peak resident memory, in KiB.
    pub peak: u64,
    /// Open file descriptors.
    pub descriptors: u64,
    pub threads: u64,
    /// Total CPU time, including finished threads.
    pub cpu_time: Duration,
}

impl Process {
    /// Returns its CPU time with that of its ended children, in steps of 10 ms.
    pub fn cpu_time_with_children(&self) -> Result<Duration> {
        with_children(self.id())
    }

    /// Returns the current usage, excluding child processes.
    pub fn usage(&self) -> Result<Usage> {
        let folder = format!("/proc/{}", self.id());
        let read = |name: &str| {
            let path = format!("{folder}/{name}");
            fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))
        };
        let status = read("status")?;
        let descriptors = fs::read_dir(format!("{folder}/fd"))
            .with_context(|| format!("cannot list the open files of {folder}"))?
            .count();
        Ok(Usage {
            resident: field(&status, "VmRSS")?,
            peak: field(&status, "VmHWM")?,
            descriptors: descriptors as u64,
            threads: field(&status, "Threads")?,
            cpu_time: cpu_time(self.id())?,
        })
    }
}

/// Returns the number of a line of `/proc/PID/status`.
fn field(status: &str, name: &str) -> Result<u64> {
    status
        .lines()
        .filter_map(|line| line.split_once(':'))
        .find(|(key, _)| *key == name)
        .and_then(|(_, rest)| rest.split_whitespace().next()?.parse().ok())
        .with_context(|| format!("no number {name} in the status of a process"))
}

/// Reads the CPU clock of a process. `/proc` counts in steps of 10 ms, which is more than an edit costs.
fn cpu_time(id: u32) -> Result<Duration> {
    let clock = ClockId::pid_cpu_clock_id(Pid::from_raw(i32::try_from(id)?));
    let time = clock.and_then(ClockId::now);
    Ok(time
        .context("cannot read the processor clock of a process")?
        .into())
}

/// Returns the CPU time of a process and its reaped children.
pub(crate) fn with_children(id: u32) -> Result<Duration> {
    Ok(of_ticks(times(&read_stat(&id.to_string())?)?.iter().sum()))
}

/// Returns the CPU time of this process's reaped children.
pub(crate) fn of_ended_children() -> Result<Duration> {
    let [.., user, system] = times(&read_stat("self")?)?;
    Ok(of_ticks(user + system))
}

fn read_stat(process: &str) -> Result<String> {
    let path = format!("/proc/{process}/stat");
    fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))
}

/// Returns `utime`, `stime`, `cutime` and `cstime`.
fn times(stat: &str) -> Result<[u64; 4]> {
    // The command name is in parentheses, and may itself contain parentheses and spaces.
    let fields = stat.rsplit_once(") ").map(|(_, rest)| rest.split(' '));
    let ticks = fields.and_then(|fields| {
        let mut times = fields.skip(11).map(str::parse::<u64>);
        let mut next = || times.next()?.ok();
        Some([next()?, next()?, next()?, next()?])
    });
    ticks.context("no processor time in the stat of a process")
}

fn of_ticks(ticks: u64) -> Duration {
    Duration::from_millis(ticks * 1000 / TICKS_PER_SECOND)
}

/// The combined usage of several running processes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupUsage {
    pub processes: u64,
    /// Resident memory, in KiB; shared pages count once per process.
    pub resident: u64,
}

/// Returns the combined usage of the processes that have that environment variable.
pub(crate) fn started_with(name: &str, value: &str) -> GroupUsage {
    let wanted = format!("{name}={value}\0");
    let mut found = GroupUsage::default();
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        // Skip processes that have exited or belong to another user.
        let environment = fs::read(entry.path().join("environ")).unwrap_or_default();
        let is_wanted = environment
            .windows(wanted.len())
            .any(|window| window == wanted.as_bytes());
        let status = is_wanted.then(|| fs::read_to_string(entry.path().join("status")));
        if let Some(Ok(status)) = status {
            found.processes += 1;
            found.resident += field(&status, "VmRSS").unwrap_or_default();
        }
    }
    found
}

impl fmt::Display for Usage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{:.1} MiB, {} descriptors, {} threads, {:.2} s of CPU",
            self.resident as f64 / 1024.0,
            self.descriptors,
            self.threads,
            self.cpu_time.as_secs_f64()
        )
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::wait;
    use crate::workbench::Workbench;

    /// Returns the usage of a shell that opens some files and then sleeps.
    fn usage_after(workbench: &Workbench, name: &str, opening: &str) -> Usage {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{opening} echo ready; sleep 1000; exit")]);
        let process = workbench.start(name, &mut command).unwrap();
        wait::until("the shell", wait::GENEROUS, || {
            process.log().contains("ready").then_some(())
        })
        .unwrap();
        process.usage().unwrap()
    }

    #[test]
    fn usage_counts_descriptors_threads_cpu_and_memory() {
        let workbench = Workbench::new("test").unwrap();
        // Inherited descriptors are the same in both.
        let few = usage_after(&workbench, "few", "exec 7<&- 8<&-;");
        let more = usage_after(&workbench, "more", "exec 7</dev/null 8</dev/null;");
        assert_eq!(more.descriptors, few.descriptors + 2);
        assert_eq!(more.threads, 1);
        assert!(more.cpu_time > Duration::ZERO, "{more}");
        assert!(more.resident > 0, "{more}");
        assert!(more.peak >= more.resident, "{more}");
    }

    #[test]
    fn stat_is_parsed_when_the_command_name_has_spaces() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194304 98 0 0 0 12 30 0 0 20 0 1 0 5 6 7";
        assert_eq!(times(stat).unwrap(), [12, 30, 0, 0]);
        assert!(times("7 (a").is_err());
    }

    #[test]
    fn cpu_time_includes_reaped_children() {
        let stat = "7 (a) S 1 7 7 0 -1 4194304 98 0 0 0 12 30 5 3 20 0 1 0 5 6 7";
        assert_eq!(times(stat).unwrap(), [12, 30, 5, 3]);

        let before = of_ended_children().unwrap();
        let after = wait::until("a child to use a clock tick", wait::GENEROUS, || {
            let spin = "for i in $(seq 50000); do :; done";
            Command::new("sh").args(["-c", spin]).status().unwrap();
            of_ended_children().ok().filter(|after| *after > before)
        });
        assert!(with_children(std::process::id()).unwrap() >= after.unwrap());
    }

    #[test]
    fn processes_are_found_by_environment_variable() {
        let workbench = Workbench::new("test").unwrap();
        let folder = workbench.folder().display().to_string();
        assert_eq!(started_with("BENCH", &folder), GroupUsage::default());
        let mut command = Command::new("sleep");
        command.arg("1000").env("BENCH", &folder);
        let _process = workbench.start("sleep", &mut command).unwrap();
        wait::until("the program", wait::GENEROUS, || {
            let found = started_with("BENCH", &folder);
            (found.processes == 1 && found.resident > 0).then_some(())
        })
        .unwrap();
        assert_eq!(started_with("BENCH", "elsewhere"), GroupUsage::default());
    }
}
