//! Serves one plan, and keeps each release within its time.

mod charts;
pub(crate) mod search;
pub(crate) mod turns;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::task::Waker;
use std::time::{Duration, Instant};

use applier_api::describe::is_terminating;
use helm::carrier::{FailedUpgrade, Release};
use helm::{
    Chart, ChartSource, Failure, Installed, Past, Program, RecentRevisions, ReleaseName,
    RenderRequest,
};
use helm_runner::{Capabilities, Renderer, application};
use model::{ApplierOwner, FileTree, IssueKind, TargetKey};
use serde_json::Value;

use self::turns::Turns;
use crate::overruns::Render;
use crate::releases::Revisions;
use crate::{ChartLogin, Cluster, Service, permanent, transient};

/// How long one release may keep a plan for its downloads and renders, and again for its search. The next plan goes on
/// from the caches.
const RELEASE_TIME: Duration = Duration::from_secs(30);
const DOWNLOAD_TIME: Duration = Duration::from_secs(15);
/// After this, the remaining releases wait for another plan, and the branch continues.
const PLAN_TIME: Duration = Duration::from_secs(60);
const OUTPUT: &str = "the chart's output";
const SLOW_CHARTS: &str = "look for slow charts if this lasts";
const BY_HAND: &str = "make the change in Git";

pub(crate) struct Session {
    service: Arc<Service>,
    target: TargetKey,
    cluster: Cluster,
    login: Option<ChartLogin>,
    deadline: Option<Instant>,
    spent: BTreeMap<ReleaseName, Duration>,
    selected: Option<Release>,
    /// The marks of the edited objects.
    marks: BTreeSet<ApplierOwner>,
    capabilities: Option<Capabilities>,
    failed_downloads: BTreeMap<String, Failure>,
    waker: Option<Waker>,
}

impl Session {
    pub(crate) fn new(
        service: Arc<Service>,
        target: TargetKey,
        cluster: Cluster,
        login: Option<ChartLogin>,
    ) -> Self {
        Self {
            service,
            target,
            cluster,
            login,
            deadline: None,
            spent: BTreeMap::new(),
            selected: None,
            marks: BTreeSet::new(),
            capabilities: None,
            failed_downloads: BTreeMap::new(),
            waker: None,
        }
    }

    /// Returns the end of the plan's time, if the plan can go on.
    fn deadline(&mut self) -> Result<Instant, Failure> {
        if self.cluster.api.0.is_none() {
            return Err(transient(
                "the target's source cluster is not connected",
                "check the target's status",
            ));
        }
        let now = Instant::now();
        let deadline = *self.deadline.get_or_insert(now + PLAN_TIME);
        if deadline <= now {
            self.service.queue.wake_when_idle(self.waker.as_ref());
            return Err(busy());
        }
        Ok(deadline)
    }

    fn time_left(&self, name: &ReleaseName) -> Result<Duration, Failure> {
        let spent = self.spent.get(name).copied().unwrap_or_default();
        RELEASE_TIME.checked_sub(spent).ok_or_else(|| {
            let seconds = RELEASE_TIME.as_secs();
            let message = format!("release {} took more than {seconds} seconds", name.name);
            Failure {
                issue: IssueKind::HelmTimeLimit,
                ..transient(message, SLOW_CHARTS)
            }
        })
    }

    fn in_turn<T>(
        &mut self,
        name: &ReleaseName,
        work: impl FnOnce(&mut Renderer) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.with_turns(name, |turns| turns.take(work))
    }

    /// Counts the turns of some work against the time of a release.
    fn with_turns<T>(
        &mut self,
        name: &ReleaseName,
        work: impl FnOnce(&mut Turns) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.time_left(name)?;
        let deadline = self.deadline()?;
        let mut turns = self.turns_until(deadline);
        let result = work(&mut turns);
        *self.spent.entry(name.clone()).or_default() += turns.spent;
        result
    }

    fn turns_until(&self, deadline: Instant) -> Turns {
        Turns {
            service: Arc::clone(&self.service),
            tenant: self.target.namespace.clone(),
            deadline,
            waker: self.waker.clone(),
            spent: Duration::ZERO,
            overrun: None,
        }
    }

    fn capabilities(&mut self) -> Result<Capabilities, Failure> {
        let known = self
            .capabilities
            .take()
            .map_or_else(|| self.cluster.capabilities(), Ok)?;
        Ok(self.capabilities.insert(known).clone())
    }

    /// Returns a release's applier. The files may lack its namespace, which the mark of an edited object has.
    fn owner(&self, release: &Release, name: &ReleaseName) -> Option<ApplierOwner> {
        let mut owner = release.owner.clone()?;
        let mut marks = self.marks.iter().filter(|mark| match (&owner, mark) {
            (
                ApplierOwner::HelmRelease { namespace, name },
                ApplierOwner::HelmRelease { name: marked, .. },
            ) => namespace.is_empty() && name == marked,
            (ApplierOwner::ArgoCd { .. }, _) => {
                application::name(&owner) == application::name(mark)
            }
            _ => false,
        });
        if let (Some(only), None) = (marks.next(), marks.next()) {
            return Some(only.clone());
        }
        if let ApplierOwner::HelmRelease { namespace, .. } = &mut owner
            && namespace.is_empty()
        {
            namespace.clone_from(&name.namespace);
        }
        Some(owner)
    }

    fn history(&mut self, release: &Release, name: &ReleaseName) -> Result<History<'_>, Failure> {
        self.deadline()?;
        Ok(
            match (
                release.storage_namespace.as_deref(),
                self.owner(release, name),
            ) {
                (Some(""), Some(ApplierOwner::HelmRelease { namespace, .. })) => {
                    History::Secrets(Revisions::list(&self.cluster, &namespace, name)?)
                }
                (Some(storage), _) => {
                    History::Secrets(Revisions::list(&self.cluster, storage, name)?)
                }
                (None, Some(owner)) => {
                    History::Application(self.cluster.application(&owner)?.unwrap_or_default())
                }
                (None, None) => History::None,
            },
        )
    }
}

/// Where the deployed revisions of a release are.
enum History<'a> {
    Secrets(Revisions<'a>),
    /// Null if it is gone.
    Application(Value),
    /// An entry of `helmCharts`.
    None,
}

impl Program for Session {
    fn set_waker(&mut self, waker: Waker) {
        self.waker = Some(waker);
    }

    fn select(&mut self, release: &Release, _: &ReleaseName) {
        self.selected = Some(release.clone());
    }

    fn load(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        self.deadline()?;
        self.chart(release, source, tree)
    }

    fn load_from(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        self.deadline()?;
        self.load_source(release, source, tree)
    }

    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let (capabilities, target) = (self.capabilities()?, self.target.clone());
        self.with_turns(request.release, |turns| {
            turns.render(Render {
                target: &target,
                chart,
                request,
                capabilities: &capabilities,
            })
        })
    }

    fn installed(
        &mut self,
        release: &Release,
        name: &ReleaseName,
        tree: FileTree<'_>,
        past: &mut Past<'_>,
    ) -> Result<Installed, Failure> {
        let read = match self.history(release, name) {
            Ok(History::Secrets(all)) => all.installed(),
            Ok(History::Application(live)) => {
                application::installed(&live, release, self, tree, past)
            }
            Ok(History::None) => Ok(Installed::default()),
            Err(failure) => Err(failure),
        };
        match read {
            Err(failure)
                if !failure.is_transient || failure.issue == IssueKind::HelmValuesUnknown =>
            {
                Ok(Installed::unreadable(failure))
            }
            read => read,
        }
    }

    fn failed_upgrade(
        &mut self,
        release: &Release,
        name: &ReleaseName,
    ) -> Result<Option<FailedUpgrade>, Failure> {
        let Some(ApplierOwner::HelmRelease {
            namespace,
            name: owner,
        }) = self.owner(release, name)
        else {
            return Ok(None);
        };
        self.deadline()?;
        if self.cluster.is_ready(&namespace, &owner)? {
            return Ok(None);
        }
        let read = self
            .history(release, name)
            .and_then(|history| match history {
                History::Secrets(all) => all.failed_upgrade(),
                History::Application(_) | History::None => Ok(None),
            });
        match read {
            // The rule for unknown values decides what may be written without the history.
            Err(failure)
                if !failure.is_transient || failure.issue == IssueKind::HelmValuesUnknown =>
            {
                Ok(None)
            }
            read => read,
        }
    }

    fn search(
        &mut self,
        request: &helm::search::Request,
        is_in_the_way: &dyn Fn() -> bool,
    ) -> Result<helm::search::Found, Failure> {
        self.search_in_background(request, is_in_the_way)
    }

    fn step_aside(&self) -> Option<Failure> {
        search::overdue(self.deadline?.checked_sub(PLAN_TIME)?)
    }

    fn deployed_since(
        &mut self,
        release: &Release,
        name: &ReleaseName,
        since: Option<&str>,
        tree: FileTree<'_>,
        past: &mut Past<'_>,
    ) -> Result<RecentRevisions, Failure> {
        match self.history(release, name)? {
            History::Secrets(all) => all.since(since),
            History::Application(live) if live.is_null() || is_terminating(&live) => {
                Ok(RecentRevisions::Uninstalled)
            }
            History::Application(live) => match &application::revisions_since(&live, since)[..] {
                [] => Err(never_synced()),
                all => all
                    .iter()
                    .map(|revision| {
                        Ok(application::render(&live, revision, release, self, tree, past)?.1)
                    })
                    .collect::<Result<Vec<String>, Failure>>()
                    .map(RecentRevisions::Manifests),
            },
            History::None => Ok(RecentRevisions::default()),
        }
    }

    fn cluster_objects(&mut self, owners: &BTreeSet<ApplierOwner>) -> Result<Vec<Value>, Failure> {
        self.marks.extend(owners.iter().cloned());
        let mut objects = Vec::new();
        for owner in owners {
            self.deadline()?;
            match self.cluster.objects_of(owner) {
                // The problem of a HelmRelease shows when its chart is loaded, and must not hold up other releases.
                Err(failure) if failure.is_transient && application::name(owner).is_some() => {
                    return Err(failure);
                }
                found => objects.extend(found.unwrap_or_default()),
            }
        }
        Ok(objects)
    }
}

fn busy() -> Failure {
    Failure {
        issue: IssueKind::HelmBusy,
        ..transient("Helm is busy with other releases", SLOW_CHARTS)
    }
}

fn never_synced() -> Failure {
    permanent(
        "its Application has no applied revision",
        "sync the Application",
    )
}
