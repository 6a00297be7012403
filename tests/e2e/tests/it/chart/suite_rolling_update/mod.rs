//! Helm upgrades the chart, CRDs and operator of an earlier commit while that operator has unfinished work.

mod after_init;
mod folders;

use anyhow::{Result, ensure};
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::{Kubectl, wait};

use super::installed::NAME;

/// Returns the chart values of an installation with a volume, whose metrics the test can read.
fn values(metrics: u16) -> Value {
    json!({
        "persistence": {"enabled": true},
        "git": {"pushInterval": "1s"},
        "servers": {"metrics": {"bindAddress": format!("127.0.0.1:{metrics}"), "port": metrics}},
        "controllerManager": {"insecureAllowGitHTTP": true},
    })
}

/// Waits until this process has listed every collection of a target, has pushed, and receives admission reviews.
fn wait_working(admin: &Kubectl, metrics: u16, namespace: &str, target: &str) -> Result<()> {
    let kubectl = |line: &str| admin.run(&Vec::from_iter(line.split(' ')));
    let target = format!("gittarget/{target} -n {namespace}");
    kubectl(&format!("wait {target} --for=condition=Ready --timeout=2m"))?;

    let streams = kubectl(&format!(
        "get {target} -o jsonpath={{.status.streams.total}}"
    ))?;
    let streams: f64 = streams.parse()?;
    let label = format!("gittarget_namespace=\"{namespace}\"");
    wait::until_ok(&label, wait::GENEROUS, || {
        let scrape = Scrape::of(metrics)?;
        ensure!(scrape.sum("watch_replay_duration_seconds_count", &[&label]) >= streams);
        ensure!(scrape.sum("admission_reviews_total", &["outcome=\"probe\""]) > 0.0);
        ensure!(scrape.sum("git_retained_writes", &[]) == 0.0);
        Ok(())
    })?;

    let received = "--for=condition=AdmissionReviewsReceived --timeout=2m";
    kubectl(&format!("wait kubeprovider/local -n {NAME} {received}")).map(drop)
}

/// Makes an edit, and waits until the journal has it.
fn journaled(metrics: u16, edit: impl FnOnce() -> Result<String>) -> Result<()> {
    let writes =
        || anyhow::Ok(Scrape::of(metrics)?.sum("journal_writes_total", &["outcome=\"kept\""]));
    let before = writes()?;
    let printed = edit()?;
    wait::until_ok(
        format!("the journal after {printed:?}"),
        wait::GENEROUS,
        || {
            ensure!(writes()? > before);
            Ok(())
        },
    )
}
