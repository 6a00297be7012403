//! Serves one plan, and keeps each release within its time.

mod charts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use applier_api::describe::is_terminating;
use helm::carrier::{Deployed, Release};
use helm::{Chart, ChartSource, Failure, Installed, Past, Program, ReleaseName, RenderRequest};
use helm_runner::{Capabilities, Renderer, application};
use model::{ApplierOwner, FileTree, IssueKind, TargetKey};
use serde_json::Value;

use crate::releases::Revisions;
use crate::{ChartLogin, Cluster, Service, affordable, lasting, passing, unless_passing};

/// For the downloads and renders of one release. Waiting for a turn does not count.
const RELEASE_TIME: Duration = Duration::from_secs(30);
const DOWNLOAD_TIME: Duration = Duration::from_secs(15);
/// After this, the remaining releases wait for another plan, and the branch continues.
const PLAN_TIME: Duration = Duration::from_secs(60);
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
        }
    }

    /// Returns the end of the plan's time, if the plan can go on.
    fn deadline(&mut self) -> Result<Instant, Failure> {
        if self.cluster.api.0.is_none() {
            return Err(passing(
                "the target's source cluster is not connected",
                "check the target's status",
            ));
        }
        let now = Instant::now();
        Some(*self.deadline.get_or_insert(now + PLAN_TIME))
            .filter(|it| *it > now)
            .ok_or_else(busy)
    }

    fn time_left(&self, name: &ReleaseName) -> Result<Duration, Failure> {
        let spent = self.spent.get(name).copied().unwrap_or_default();
        RELEASE_TIME.checked_sub(spent).ok_or_else(|| Failure {
            issue: IssueKind::HelmRenderFailed,
            ..lasting(
                format!(
                    "release {} took more than {} seconds",
                    name.name,
                    RELEASE_TIME.as_secs()
                ),
                BY_HAND,
            )
        })
    }

    fn in_turn<T>(
        &mut self,
        name: &ReleaseName,
        work: impl FnOnce(&mut Renderer) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.time_left(name)?;
        let deadline = self.deadline()?;
        let turn = self
            .service
            .in_turn(&self.target.namespace, deadline, |it| {
                (Instant::now(), work(it))
            });
        let (started, result) = turn.ok_or_else(busy)?;
        *self.spent.entry(name.clone()).or_default() += started.elapsed();
        result.map_err(|mut failure| {
            // Helm's error may repeat a password. The search only needs to know that there was one.
            failure.output.iter_mut().for_each(String::clear);
            if failure.issue == IssueKind::HelmChartUnavailable {
                failure.remedy = "check the chart with `helm package`".to_owned();
            }
            failure
        })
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

    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let capabilities = self
            .capabilities
            .take()
            .map_or_else(|| self.cluster.capabilities(), Ok)?;
        let output = self.in_turn(request.release, |it| {
            affordable(
                "the chart's output",
                it.render(chart, request, &capabilities)?,
            )
        });
        self.capabilities = Some(capabilities);
        output
    }

    fn installed(
        &mut self,
        release: &Release,
        name: &ReleaseName,
        tree: FileTree<'_>,
        past: &mut Past<'_>,
    ) -> Result<Installed, Failure> {
        let only = |deployed| Installed {
            deployed: Some(deployed),
            values: None,
        };
        let read = match self.history(release, name) {
            Ok(History::Secrets(all)) => all.installed(),
            Ok(History::Application(live)) => match application::applied(&live) {
                revision if revision.is_empty() => Err(never_synced()),
                revision => application::render(&live, &revision, release, self, tree, past).map(
                    |current| {
                        only(Deployed::Known {
                            current,
                            older: Vec::new(),
                        })
                    },
                ),
            },
            Ok(History::None) => Ok(Installed::default()),
            Err(failure) => Err(failure),
        };
        Ok(unless_passing(read)?.unwrap_or_else(|it| only(Deployed::Unreadable(it.message))))
    }

    fn deployed_since(
        &mut self,
        release: &Release,
        name: &ReleaseName,
        since: Option<&str>,
        tree: FileTree<'_>,
        past: &mut Past<'_>,
    ) -> Result<Vec<String>, Failure> {
        match self.history(release, name)? {
            History::Secrets(all) => all.since(since),
            History::Application(live) if live.is_null() || is_terminating(&live) => {
                Ok(vec![String::new()])
            }
            History::Application(live) => match &application::revisions_since(&live, since)[..] {
                [] => Err(never_synced()),
                all => all
                    .iter()
                    .map(|it| application::render(&live, it, release, self, tree, past))
                    .collect(),
            },
            History::None => Ok(Vec::new()),
        }
    }

    fn cluster_objects(&mut self, owners: &BTreeSet<ApplierOwner>) -> Result<Vec<Value>, Failure> {
        self.marks.extend(owners.iter().cloned());
        let mut objects = Vec::new();
        for owner in owners {
            self.deadline()?;
            match self.cluster.objects_of(owner) {
                // The problem of a HelmRelease shows when its chart is loaded, and must not hold up other releases.
                Err(failure) if failure.is_passing && application::name(owner).is_some() => {
                    return Err(failure);
                }
                found => objects.extend(found.unwrap_or_default()),
            }
        }
        Ok(objects)
    }
}

fn busy() -> Failure {
    passing(
        "Helm is busy with other releases",
        "look for slow charts if this lasts",
    )
}

fn never_synced() -> Failure {
    lasting(
        "its Application has no applied revision",
        "sync the Application",
    )
}
