//! `save`: creates a CommitRequest, waits for it, and reports what has reached Git.
//!
//! A request covers only the open commit window. For earlier edits, `session` also reads the target's `InSync` and its
//! GitChanges (`changes`). `outcome` decides what all that means.

mod changes;
mod outcome;
mod session;
#[cfg(test)]
mod tests;

use std::time::Duration;

use clap::Args;
use crds::commit_request::{CommitRequestSpec, WhenNothingToCommit, WhenReleaseFailed};
use crds::duration::GoDuration;
use crds::references::NamespacedReference;
use model::{Namespace, ObjectName};

use self::session::Session;
use crate::cluster::KubeconfigFlags;
use crate::{Exit, Problem, complain, print};

const CODES: &str =
    "Standard output has the commit id and, on a second line, the URL of its pull request.

Exit codes:
  0  your pending edits are in Git. With --all, also no change is known to be missing
  1  failed
  2  invalid input or kubeconfig
  3  one of them is not written, or your last edit if none was pending; the rest may be committed.
     With --all, also an earlier edit or anybody's. With --wait, also if the applier fails on the commit
  4  the result is not known yet, as after a timeout; the save is not cancelled
  5  no edit of yours was pending, so the message is not recorded";

/// Arguments of `save`.
#[derive(Debug, Clone, Args)]
#[command(after_help = CODES)]
pub struct Arguments {
    /// The GitTarget, as NAME or NAMESPACE/NAME. Defaults to the only one in the namespace, or else to that of its last edit.
    #[arg(value_name = "TARGET", value_parser = target)]
    target: Option<NamespacedReference>,
    /// The commit message; several become paragraphs. Defaults to the target's template.
    #[arg(short, long, value_name = "TEXT")]
    message: Vec<String>,
    /// Record the message in an empty commit if no edit is pending.
    #[arg(long, requires = "message")]
    allow_empty: bool,
    /// Also commit your edits of a Helm release that Flux has rolled back. Flux then tries the failed upgrade again.
    #[arg(long)]
    retry_failed_release: bool,
    /// Also wait until the applier has deployed the commit.
    #[arg(long)]
    wait: bool,
    /// Make the exit code about the edits that were pending, and not about earlier ones or those of others. That is the default.
    #[arg(long)]
    own: bool,
    /// Make the exit code also about your edits of the last five minutes, and the unwritten changes of anybody.
    #[arg(long, conflicts_with = "own")]
    all: bool,
    /// How long to wait for the result. Defaults to 1m, or to 10m with --wait.
    #[arg(long, value_name = "DURATION", value_parser = timeout)]
    timeout: Option<Duration>,
    #[command(flatten)]
    access: KubeconfigFlags,
    /// The namespace of the request. Defaults to that of the context.
    #[arg(short, long, value_name = "NAME", value_parser = |name: &str| Namespace::new(name))]
    namespace: Option<Namespace>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Problem> {
    let (runtime, user) = arguments.access.client()?;
    let outcome = runtime.block_on(async {
        let default = Duration::from_mins(if arguments.wait { 10 } else { 1 });
        let timeout = arguments.timeout.unwrap_or(default);
        let session = Session::new(user, arguments.namespace.as_ref(), timeout);
        let git_target_ref = match &arguments.target {
            Some(target) => target.clone(),
            None => session.only_target().await?,
        };
        let spec = CommitRequestSpec {
            git_target_ref,
            message: (!arguments.message.is_empty()).then(|| arguments.message.join("\n\n")),
            window: None,
            when_nothing_to_commit: arguments
                .allow_empty
                .then_some(WhenNothingToCommit::CommitEmpty),
            when_release_failed: arguments
                .retry_failed_release
                .then_some(WhenReleaseFailed::Retry),
            catch_up: None,
        };
        let is_only_own = arguments.own || !arguments.all;
        session.save(spec, is_only_own, arguments.wait).await
    })?;
    for line in outcome.report() {
        // Other users and the Git host choose parts of the text.
        complain(&line.replace(char::is_control, " "));
    }
    print(&outcome.output())?;
    outcome.verdict()
}

fn target(text: &str) -> Result<NamespacedReference, String> {
    let (namespace, name) = text.split_once('/').unzip();
    let name = ObjectName::new(name.unwrap_or(text)).map_err(|error| error.to_string())?;
    namespace
        .map(Namespace::new)
        .transpose()
        .map_err(|error| error.to_string())?;
    Ok(NamespacedReference {
        name: name.to_string(),
        namespace: namespace.map(str::to_owned),
    })
}

pub(crate) fn timeout(text: &str) -> Result<Duration, &'static str> {
    match GoDuration::new(text) {
        Ok(duration) if !duration.is_zero() => Ok(Duration::from_millis(duration.millis())),
        Ok(_) | Err(_) => Err("expected a duration above zero, such as 30s or 5m"),
    }
}
