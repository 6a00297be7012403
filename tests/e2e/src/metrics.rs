//! Scrapes the operator's metrics, and waits until the running process is in sync.
//!
//! A stored status may come from the previous process; metrics and views always come from the running one.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use testkit::wait;

use crate::cluster::Cluster;
use crate::env::{TEAM, TestEnv};

const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The samples of one scrape, by series.
#[derive(Debug)]
pub struct Scrape(BTreeMap<String, f64>);

impl Scrape {
    /// Scrapes `/metrics` on that loopback port.
    pub fn of(port: u16) -> Result<Self> {
        let mut stream =
            TcpStream::connect(("127.0.0.1", port)).context("no metrics are served")?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        stream
            .write_all(b"GET /metrics HTTP/1.0\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        ensure!(
            response
                .lines()
                .next()
                .is_some_and(|line| line.contains(" 200 ")),
            "{response}"
        );
        let sample = |line: &str| {
            let (series, value) = line.rsplit_once(' ')?;
            Some((series.to_owned(), value.trim().parse().ok()?))
        };
        let samples = response
            .lines()
            .filter(|line| line.starts_with("gitopsreverser_"));
        Ok(Self(samples.filter_map(sample).collect()))
    }

    /// Adds up all series of a family whose labels contain each of these texts.
    pub fn sum(&self, family: &str, labels: &[&str]) -> f64 {
        let prefix = format!("gitopsreverser_{family}{{");
        let wanted = |series: &str| {
            series.starts_with(&prefix) && labels.iter().all(|label| series.contains(label))
        };
        // A sum over nothing would be the negative zero.
        self.0
            .iter()
            .filter(|(series, _)| wanted(series))
            .fold(0.0, |sum, (_, value)| sum + value)
    }
}

impl<C: Cluster> TestEnv<C> {
    /// Waits until the running operator has relisted the target's collections, verified the branch tip, published every
    /// change, and reports the target as Ready.
    pub fn wait_synced(&self, target: &str) -> Result<()> {
        wait::until_ok(format!("{target} to be current"), wait::GENEROUS, || {
            self.check_synced(TEAM, target)
        })
        .with_context(|| self.explain(target))?;
        self.wait_ready(target)
    }

    /// Fails until the running process has planned and pushed the snapshots of a target.
    pub fn check_synced(&self, namespace: &str, target: &str) -> Result<()> {
        let of_namespace = format!("gittarget_namespace=\"{namespace}\"");
        let name = format!("gittarget_name=\"{target}\"");
        let of_target = [of_namespace.as_str(), name.as_str()];
        let object = self
            .admin
            .json(&["get", "gittarget", target, "-n", namespace])?;
        let total = object["status"]["streams"]["total"].as_f64().unwrap_or(0.0);
        let first = Scrape::of(self.metrics_port)?;
        let replays = first.sum("watch_replay_duration_seconds_count", &of_target);
        let open = first.sum("watch_streams_open", &of_target);
        ensure!(
            total >= 1.0 && replays >= total && open >= total,
            "{replays} replays handed over and {open} streams of {total} collections"
        );
        // Scrape again, so that the writes caused by the replays are included.
        let waiting = Scrape::of(self.metrics_port)?.sum("git_retained_writes", &[]);
        ensure!(waiting == 0.0, "{waiting} writes wait");
        let branch = object["spec"]["gitBranchRef"]["name"]
            .as_str()
            .context("the target has no gitBranchRef")?;
        let view = self
            .admin
            .json(&["get", "branchstatus", branch, "-n", namespace])?;
        let status = &view["status"];
        let verified: Timestamp = status["verifiedAt"]
            .as_str()
            .context("the tip is not verified yet")?
            .parse()?;
        // `verifiedAt` has a resolution of one second.
        let started = self.started_at().as_second();
        ensure!(
            verified.as_second() >= started,
            "the tip was seen at {verified}, before the start"
        );
        ensure!(
            status["ready"] == true
                && status["pendingObjects"] == 0
                && status["pendingWrites"] == 0,
            "{status}"
        );
        Ok(())
    }
}
