//! A protected branch on Gitea, and the reviewer who merges each pull request.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use e2e::env::REPOSITORY;
use testkit::git::Gitea;
use testkit::pull_requests::{Host, MergeMethod, State};
use testkit::wait;

use super::cluster::text;
use crate::applications::company::Remote;

/// How often the reviewer looks for pull requests.
const REVIEW_INTERVAL: Duration = Duration::from_secs(5);

/// Runs a test on a repository whose `main` takes no push of the operator.
pub(super) fn on_a_protected_branch(
    test: impl FnOnce(Remote, &dyn Host) -> Result<()>,
) -> Result<()> {
    let gitea = Gitea::start()?;
    let host = gitea.host(REPOSITORY, &[("README.md", "# Platform\n")])?;
    wait::until_ok("Gitea to notice the first commit", wait::GENEROUS, || {
        host.pull_requests()
    })?;

    let (bot, owner) = (host.credential(), gitea.owner());
    let remote = Remote {
        url: host.url(),
        repository: host.repository().clone(),
        user: text(&bot["username"]),
        token: text(&bot["password"]),
        colleague: (owner.name().to_owned(), owner.password().to_owned()),
    };
    test(remote, host.as_ref())
}

/// The same, while somebody merges each pull request.
pub(super) fn with_a_reviewer(test: impl FnOnce(Remote) -> Result<()> + Send) -> Result<()> {
    on_a_protected_branch(|remote, host| {
        thread::scope(|scope| {
            let running = scope.spawn(|| test(remote));
            let mut merged = 0;
            while !running.is_finished() {
                merged += merge_all(host).context("the reviewer cannot merge")?;
                thread::sleep(REVIEW_INTERVAL);
            }
            eprintln!("{merged} pull request(s) were merged");
            running.join().map_err(|_| anyhow!("the test panicked"))?
        })
    })
}

/// A merge commit keeps each edit's commit, and so lets the oracle check its author.
fn merge_all(host: &dyn Host) -> Result<usize> {
    let mut open = host.pull_requests()?;
    open.retain(|pull_request| pull_request.state == State::Open);
    for pull_request in &open {
        host.merge(pull_request.number, MergeMethod::Merge, false)?;
    }
    Ok(open.len())
}
