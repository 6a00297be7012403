//! Gives each plan of the operator its [`helm::Program`].
//!
//! A `session` serves one plan of one target. It reads `releases` and Flux's `artifact` from the target's `cluster`, or
//! pulls from a `repository` among the allowed `sources`, over `http`. `index` reads its index, and `follow`
//! judges the other addresses that it names. `git` reads a chart in another Git repository.
//!
//! Sessions share the [`Service`]: its cache of
//! archives, and one renderer, at which they take turns in a `queue`. No request is made during a turn. `overruns` repeats
//! the renders that have exceeded their time limit.

mod artifact;
mod cluster;
mod follow;
mod git;
mod http;
mod index;
mod overruns;
mod queue;
mod releases;
mod repository;
mod session;
mod sources;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod time_limit_tests;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use helm::{Failure, Program};
use helm_runner::Renderer;
use model::{IssueKind, TargetKey};
use tokio::runtime::Handle;

pub use applier_api::client::Api;
pub use cluster::{Cluster, Hub};
pub use helm_runner::clean_up;
pub use policy::NamespaceUnion;
pub use sources::{ChartLogin, ChartPrefix};

const CACHE_BYTES: usize = 32 << 20;
const CACHE_ENTRIES: usize = 256;
/// A version can be published again, and a login revoked.
const CACHE_AGE: Duration = Duration::from_secs(600);
/// Parsed YAML can take 200 times the size of its text, and a search holds several renders.
const MAX_NODES: usize = 200_000;

/// What the administrator allows.
#[derive(Debug, Clone)]
pub struct HelmSettings {
    pub program: PathBuf,
    pub chart_sources: Vec<ChartPrefix>,
    /// Whether the addresses that such a source names are allowed too.
    pub follows_sources: bool,
}

/// What all plans share.
pub struct Service {
    sources: Vec<ChartPrefix>,
    follows_sources: bool,
    searches: session::search::Searches,
    queue: Arc<queue::Queue>,
    overruns: overruns::Overruns,
    /// Oldest first.
    archives: Mutex<VecDeque<(ArchiveKey, Instant, Archive)>>,
}

type Archive = Arc<[u8]>;
/// A target finds only what it has downloaded itself, with the same login.
type ArchiveKey = (TargetKey, Option<ChartLogin>, String);

impl Service {
    pub fn new(settings: HelmSettings) -> Self {
        Self {
            sources: settings.chart_sources,
            follows_sources: settings.follows_sources,
            searches: Default::default(),
            queue: queue::Queue::new(Renderer::confined(settings.program)).into(),
            overruns: Default::default(),
            archives: Mutex::default(),
        }
    }

    /// Returns the program for one plan. Use it on a thread of the runtime that may block.
    pub fn program(
        self: Arc<Self>,
        target: TargetKey,
        cluster: Cluster,
        login: Option<ChartLogin>,
    ) -> Box<dyn Program> {
        Box::new(session::Session::new(self, target, cluster, login))
    }

    fn archive(
        &self,
        key: ArchiveKey,
        download: impl FnOnce() -> Result<Vec<u8>, Failure>,
    ) -> Result<Archive, Failure> {
        lock(&self.archives).retain(|(_, stored_at, _)| stored_at.elapsed() < CACHE_AGE);
        if let Some((_, _, archive)) = lock(&self.archives)
            .iter()
            .find(|(known, _, _)| *known == key)
        {
            return Ok(Arc::clone(archive));
        }
        let archive = Archive::from(download()?);
        let mut all = lock(&self.archives);
        all.push_back((key, Instant::now(), Arc::clone(&archive)));
        while all.len() > CACHE_ENTRIES
            || all
                .iter()
                .map(|(_, _, archive)| archive.len())
                .sum::<usize>()
                > CACHE_BYTES
        {
            all.pop_front();
        }
        Ok(archive)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    Handle::current().block_on(future)
}

fn permanent(message: impl Into<String>, remedy: &str) -> Failure {
    Failure {
        issue: IssueKind::HelmChartUnavailable,
        message: message.into(),
        remedy: remedy.to_owned(),
        output: None,
        is_transient: false,
    }
}

fn transient(message: impl Into<String>, remedy: &str) -> Failure {
    Failure {
        is_transient: true,
        ..permanent(message, remedy)
    }
}

/// Passes on a text that the operator can afford to parse.
fn within_node_limit(subject: &str, text: String) -> Result<String, Failure> {
    if !yaml::has_more_nodes(&text, MAX_NODES) {
        return Ok(text);
    }
    Err(Failure {
        issue: IssueKind::HelmRenderFailed,
        ..permanent(
            format!("{subject} has more than {MAX_NODES} keys and values"),
            "use `kubectl reverser pull --helm`",
        )
    })
}

/// Turns a permanent failure into an answer.
fn unless_transient<T>(result: Result<T, Failure>) -> Result<Result<T, Failure>, Failure> {
    match result {
        Err(failure) if failure.is_transient => Err(failure),
        other => Ok(other),
    }
}

/// Returns a string, or the empty one for anything else.
fn text(value: &serde_json::Value) -> &str {
    value.as_str().unwrap_or_default()
}
