//! Chooses where a chart comes from: Flux's artifact, else Git or a repository.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use helm::{Chart, ChartSource, Failure, GitChart, ReleaseName};
use helm_runner::{Remote, application, is_pinned};
use model::{ApplierOwner, CommitId, FileTree, FolderPath};

use super::{BY_HAND, DOWNLOAD_TIME, History, Session, busy};
use crate::artifact::Artifact;
use crate::repository::Download;
use crate::{Archive, git, permanent, transient};

impl Session {
    pub(super) fn chart(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        match self.artifact(release, source, tree) {
            Ok(Some(archive)) => self.in_turn(release, |renderer| {
                renderer.load_archive(&archive, matches!(source, ChartSource::GitTemplates(_)))
            }),
            Ok(None) => self.load_source(release, source, tree),
            Err(first) => self
                .load_source(release, source, tree)
                .map_err(|second| Failure {
                    message: format!("{}; {}", first.message, second.message),
                    is_transient: first.is_transient || second.is_transient,
                    ..first
                }),
        }
    }

    fn download(
        &mut self,
        name: &ReleaseName,
        server: &str,
        key: String,
        get: impl FnOnce(Download<'_>) -> Result<Vec<u8>, Failure>,
    ) -> Result<Archive, Failure> {
        if let Some(failure) = self
            .failed_downloads
            .get(&key)
            .or(self.failed_downloads.get(server))
        {
            return Err(failure.clone());
        }

        let started = Instant::now();
        let download = Download {
            deadline: self
                .deadline()?
                .min(started + self.time_left(name)?.min(DOWNLOAD_TIME)),
            sources: &self.service.sources,
            follows_sources: self.service.follows_sources,
            source: None,
            login: self.login.as_ref(),
        };
        let archive = self.service.archive(
            (self.target.clone(), self.login.clone(), key.clone()),
            || get(download),
        );
        *self.spent.entry(name.clone()).or_default() += started.elapsed();

        // A server that hangs costs a plan one wait, however many charts it has.
        let key = if started.elapsed() >= crate::http::CONNECT_TIMEOUT
            && archive.as_ref().is_err_and(|failure| failure.is_transient)
        {
            server.to_owned()
        } else {
            key
        };
        archive.inspect_err(|failure| drop(self.failed_downloads.insert(key, failure.clone())))
    }

    fn pull(&mut self, name: &ReleaseName, remote: &Remote<'_>) -> Result<Archive, Failure> {
        let key = format!("{:?}", (remote.repository, remote.name, remote.version));
        self.download(name, remote.repository, key, |download| {
            download.pull(remote)
        })
    }

    fn deployed_version(
        &mut self,
        name: &ReleaseName,
        chart: &str,
    ) -> Result<Option<String>, Failure> {
        let Some(release) = self.selected.clone() else {
            return Ok(None);
        };
        Ok(match self.history(&release, name)? {
            History::Secrets(mut all) => Some(all.take_current()?.version_of(&release).to_owned()),
            History::Application(live) => {
                application::chart_version(&live, chart).map(str::to_owned)
            }
            History::None => None,
        })
    }

    /// Returns `None` unless Flux installs the release in the operator's cluster.
    fn artifact(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Option<Archive>, Failure> {
        let owner = self
            .selected
            .as_ref()
            .and_then(|selected| self.owner(selected, release));
        let Some(ApplierOwner::HelmRelease { namespace, name }) =
            owner.filter(|_| self.cluster.is_own)
        else {
            return Ok(None);
        };
        let artifact = Artifact::of(&self.cluster.chart_of(&namespace, &name)?, source, tree)?;
        self.download(
            release,
            "source-controller",
            artifact.digest.clone(),
            |download| artifact.download(download.deadline),
        )
        .map(Some)
    }

    pub(super) fn load_source(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        match source {
            ChartSource::Git(folder) => self.load_folder(release, tree, folder, false),
            ChartSource::GitTemplates(folder) => self.load_folder(release, tree, folder, true),
            ChartSource::Remote {
                repository,
                name,
                version,
            } => {
                let version = match version {
                    Some(pinned) if is_pinned(pinned) => version.clone(),
                    _ => self.deployed_version(release, name)?,
                };
                let archive = self.pull(
                    release,
                    &Remote {
                        repository,
                        name,
                        version: version.as_deref(),
                    },
                )?;
                let owner = self.selected.as_ref().and_then(|it| it.owner.as_ref());
                let is_of_argo_cd = matches!(owner, Some(ApplierOwner::ArgoCd { .. }));
                self.in_turn(release, |renderer| match is_of_argo_cd {
                    true => renderer.load_extracted(&archive),
                    false => renderer.load_archive(&archive, false),
                })
            }
            ChartSource::OtherRepository(chart) => self.load_from_git(release, chart),
            ChartSource::Unknown(reason) => Err(permanent(
                format!(
                    "the chart of release {} is not known: {reason}",
                    release.name
                ),
                BY_HAND,
            )),
        }
    }

    /// Loads a chart at the commit that its source names, or else that its Application has deployed.
    fn load_from_git(
        &mut self,
        name: &ReleaseName,
        chart: &GitChart,
    ) -> Result<Arc<Chart>, Failure> {
        let (Some(own), Some(release)) = (self.cluster.git.clone(), self.selected.clone()) else {
            return Err(permanent(
                format!(
                    "the chart of release {} is not known: it is on {}",
                    name.name, chart.place
                ),
                "set spec.appliers.routes to All, or make the change in Git",
            ));
        };
        let url = git::admit(chart, &self.service.sources)?;
        let commit = match CommitId::new(&*chart.revision) {
            Ok(commit) => Some(commit),
            Err(_) => match self.history(&release, name)? {
                History::Application(live) => application::chart_commit(&live, chart),
                History::Secrets(_) | History::None => None,
            },
        };
        let commit = commit.ok_or_else(|| {
            let message = format!(
                "its Application has not deployed the chart on {}",
                chart.place
            );
            transient(message, "sync the Application")
        })?;

        let key = format!("{:?}", (&chart.url, &commit, &chart.path));
        let archive = self.download(name, url.host(), key, |download| {
            git::package(chart, &commit, &own, &download)
        })?;
        self.in_turn(name, |renderer| renderer.load_archive(&archive, false))
    }

    /// Leaves its turn for each dependency that has to be downloaded.
    fn load_folder(
        &mut self,
        release: &ReleaseName,
        tree: FileTree<'_>,
        folder: &FolderPath,
        lacks_defaults: bool,
    ) -> Result<Arc<Chart>, Failure> {
        let mut pulled = BTreeMap::<_, Archive>::new();
        loop {
            let missing = Cell::new(None);
            let pull = |repository: &str, name: &str, version: Option<&str>| {
                let key = (
                    repository.to_owned(),
                    name.to_owned(),
                    version.map(str::to_owned),
                );
                pulled
                    .get(&key)
                    .map(|archive| archive.to_vec())
                    .ok_or_else(|| {
                        missing.set(Some(key));
                        busy()
                    })
            };
            let chart = self.in_turn(release, |renderer| {
                renderer.load_folder(tree, folder, &pull, lacks_defaults)
            });
            let Some(key) = missing.take() else {
                return chart;
            };

            let (repository, name, version) = &key;
            let archive = self.pull(
                release,
                &Remote {
                    repository,
                    name,
                    version: version.as_deref(),
                },
            )?;
            pulled.insert(key, archive);
        }
    }
}
