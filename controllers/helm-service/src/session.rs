//! Serves one plan: chooses where a chart comes from, and keeps each release within its time.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use applier_api::describe::is_terminating;
use helm::carrier::{Deployed, Release};
use helm::{Chart, ChartSource, Failure, Installed, Past, Program, ReleaseName, RenderRequest};
use helm_runner::{Capabilities, Remote, Renderer, application, is_pinned};
use model::{ApplierOwner, FileTree, FolderPath, IssueKind, TargetKey};
use serde_json::Value;

use crate::artifact::Artifact;
use crate::releases::Revisions;
use crate::repository::Download;
use crate::{Archive, ChartLogin, Cluster, Service, lasting, passing, unless_passing};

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
    pub(crate) fn new(service: Arc<Service>, target: TargetKey, cluster: Cluster, login: Option<ChartLogin>) -> Self {
        Self { service, target, cluster, login, deadline: None, spent: BTreeMap::new(), selected: None, marks: BTreeSet::new(), capabilities: None, failed_downloads: BTreeMap::new() }
    }

    /// Returns the end of the plan's time, if the plan can go on.
    fn deadline(&mut self) -> Result<Instant, Failure> {
        if self.cluster.api.0.is_none() {
            return Err(passing("the target's source cluster is not connected", "check the target's status"));
        }
        let now = Instant::now();
        Some(*self.deadline.get_or_insert(now + PLAN_TIME)).filter(|it| *it > now).ok_or_else(busy)
    }

    fn time_left(&self, name: &ReleaseName) -> Result<Duration, Failure> {
        let spent = self.spent.get(name).copied().unwrap_or_default();
        RELEASE_TIME.checked_sub(spent).ok_or_else(|| Failure {
            issue: IssueKind::HelmRenderFailed,
            ..lasting(format!("release {} took more than {} seconds", name.name, RELEASE_TIME.as_secs()), BY_HAND)
        })
    }

    fn in_turn<T>(&mut self, name: &ReleaseName, work: impl FnOnce(&mut Renderer) -> Result<T, Failure>) -> Result<T, Failure> {
        self.time_left(name)?;
        let deadline = self.deadline()?;
        let turn = self.service.in_turn(&self.target.namespace, deadline, |it| (Instant::now(), work(it)));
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

    fn download(&mut self, name: &ReleaseName, key: String, get: impl FnOnce(Download<'_>) -> Result<Vec<u8>, Failure>) -> Result<Archive, Failure> {
        if let Some(failure) = self.failed_downloads.get(&key) {
            return Err(failure.clone());
        }
        let started = Instant::now();
        let download = Download {
            deadline: self.deadline()?.min(started + self.time_left(name)?.min(DOWNLOAD_TIME)),
            sources: &self.service.sources,
            login: self.login.as_ref(),
        };
        let archive = self.service.archive((self.target.clone(), self.login.clone(), key.clone()), || get(download));
        *self.spent.entry(name.clone()).or_default() += started.elapsed();
        archive.inspect_err(|it| drop(self.failed_downloads.insert(key, it.clone())))
    }

    fn pull(&mut self, name: &ReleaseName, remote: &Remote<'_>) -> Result<Archive, Failure> {
        let key = format!("{:?}", (remote.repository, remote.name, remote.version));
        self.download(name, key, |it| it.pull(remote))
    }

    /// Returns a release's applier. The files may lack its namespace, which the mark of an edited object has.
    fn owner(&self, release: &Release, name: &ReleaseName) -> Option<ApplierOwner> {
        let mut owner = release.owner.clone()?;
        let mut marks = self.marks.iter().filter(|mark| match (&owner, mark) {
            (ApplierOwner::HelmRelease { namespace, name }, ApplierOwner::HelmRelease { name: marked, .. }) => namespace.is_empty() && name == marked,
            (ApplierOwner::ArgoCd { .. }, _) => application::name(&owner) == application::name(mark),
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
        Ok(match (release.storage_namespace.as_deref(), self.owner(release, name)) {
            (Some(""), Some(ApplierOwner::HelmRelease { namespace, .. })) => History::Secrets(Revisions::list(&self.cluster, &namespace, name)?),
            (Some(storage), _) => History::Secrets(Revisions::list(&self.cluster, storage, name)?),
            (None, Some(owner)) => History::Application(self.cluster.application(&owner)?.unwrap_or_default()),
            (None, None) => History::None,
        })
    }

    fn deployed_version(&mut self, name: &ReleaseName, chart: &str) -> Result<Option<String>, Failure> {
        let Some(release) = self.selected.clone() else {
            return Ok(None);
        };
        Ok(match self.history(&release, name)? {
            History::Secrets(mut all) => Some(all.take_current()?.version_of(&release).to_owned()),
            History::Application(live) => application::chart_version(&live, chart).map(str::to_owned),
            History::None => None,
        })
    }

    /// Returns `None` unless Flux installs the release in the operator's cluster.
    fn artifact(&mut self, release: &ReleaseName, source: &ChartSource, tree: FileTree<'_>) -> Result<Option<Archive>, Failure> {
        let owner = self.selected.as_ref().and_then(|it| self.owner(it, release));
        let Some(ApplierOwner::HelmRelease { namespace, name }) = owner.filter(|_| self.cluster.is_own) else {
            return Ok(None);
        };
        let artifact = Artifact::of(&self.cluster.chart_of(&namespace, &name)?, source, tree)?;
        self.download(release, artifact.digest.clone(), |it| artifact.download(it.deadline)).map(Some)
    }

    fn load_source(&mut self, release: &ReleaseName, source: &ChartSource, tree: FileTree<'_>) -> Result<Arc<Chart>, Failure> {
        match source {
            ChartSource::Git(folder) => self.load_folder(release, tree, folder, false),
            ChartSource::GitTemplates(folder) => self.load_folder(release, tree, folder, true),
            ChartSource::Remote { repository, name, version } => {
                let version = match version {
                    Some(pinned) if is_pinned(pinned) => version.clone(),
                    _ => self.deployed_version(release, name)?,
                };
                let archive = self.pull(release, &Remote { repository, name, version: version.as_deref() })?;
                self.in_turn(release, |it| it.load_archive(&archive, false))
            }
            ChartSource::Unknown(reason) => Err(lasting(format!("the chart of release {} is not known: {reason}", release.name), BY_HAND)),
        }
    }

    /// Leaves its turn for each dependency that has to be downloaded.
    fn load_folder(&mut self, release: &ReleaseName, tree: FileTree<'_>, folder: &FolderPath, lacks_defaults: bool) -> Result<Arc<Chart>, Failure> {
        let mut pulled = BTreeMap::<_, Archive>::new();
        loop {
            let missing = Cell::new(None);
            let pull = |repository: &str, name: &str, version: Option<&str>| {
                let key = (repository.to_owned(), name.to_owned(), version.map(str::to_owned));
                pulled.get(&key).map(|it| it.to_vec()).ok_or_else(|| {
                    missing.set(Some(key));
                    busy()
                })
            };
            let chart = self.in_turn(release, |it| it.load_folder(tree, folder, &pull, lacks_defaults));
            let Some(key) = missing.take() else {
                return chart;
            };
            let archive = self.pull(release, &Remote { repository: &key.0, name: &key.1, version: key.2.as_deref() })?;
            pulled.insert(key, archive);
        }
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

    fn load(&mut self, release: &ReleaseName, source: &ChartSource, tree: FileTree<'_>) -> Result<Arc<Chart>, Failure> {
        self.deadline()?;
        match self.artifact(release, source, tree) {
            Ok(Some(archive)) => self.in_turn(release, |it| it.load_archive(&archive, matches!(source, ChartSource::GitTemplates(_)))),
            Ok(None) => self.load_source(release, source, tree),
            Err(first) => self.load_source(release, source, tree).map_err(|second| Failure {
                message: format!("{}; {}", first.message, second.message),
                is_passing: first.is_passing || second.is_passing,
                ..first
            }),
        }
    }

    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let capabilities = self.capabilities.take().map_or_else(|| self.cluster.capabilities(), Ok)?;
        let output = self.in_turn(request.release, |it| it.render(chart, request, &capabilities));
        self.capabilities = Some(capabilities);
        output
    }

    fn installed(&mut self, release: &Release, name: &ReleaseName, tree: FileTree<'_>, past: &mut Past<'_>) -> Result<Installed, Failure> {
        let only = |deployed| Installed { deployed: Some(deployed), values: None };
        let read = match self.history(release, name) {
            Ok(History::Secrets(all)) => all.installed(),
            Ok(History::Application(live)) => match application::applied(&live) {
                revision if revision.is_empty() => Err(never_synced()),
                revision => application::render(&live, &revision, release, self, tree, past).map(|current| only(Deployed::Known { current, older: Vec::new() })),
            },
            Ok(History::None) => Ok(Installed::default()),
            Err(failure) => Err(failure),
        };
        Ok(unless_passing(read)?.unwrap_or_else(|it| only(Deployed::Unreadable(it.message))))
    }

    fn deployed_since(&mut self, release: &Release, name: &ReleaseName, since: Option<&str>, tree: FileTree<'_>, past: &mut Past<'_>) -> Result<Vec<String>, Failure> {
        match self.history(release, name)? {
            History::Secrets(all) => all.since(since),
            History::Application(live) if live.is_null() || is_terminating(&live) => Ok(vec![String::new()]),
            History::Application(live) => match &application::revisions_since(&live, since)[..] {
                [] => Err(never_synced()),
                all => all.iter().map(|it| application::render(&live, it, release, self, tree, past)).collect(),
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
                Err(failure) if failure.is_passing && application::name(owner).is_some() => return Err(failure),
                found => objects.extend(found.unwrap_or_default()),
            }
        }
        Ok(objects)
    }
}

fn busy() -> Failure {
    passing("Helm is busy with other releases", "look for slow charts if this lasts")
}

fn never_synced() -> Failure {
    lasting("its Application has no applied revision", "sync the Application")
}
