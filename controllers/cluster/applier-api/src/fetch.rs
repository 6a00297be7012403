//! Gets a pushed commit to an applier, with nothing but the annotations that request a reconcile or a refresh.
//!
//! A fetch that is requested after the push has the commit, or a later one. So no history is read, and a squashed merge
//! needs no special case.

use std::collections::BTreeSet;
use std::time::Duration;

use deployed::spec::argocd::Application;
use deployed::spec::flux::{GitRepository, Kustomization};
use deployed::spec::flux_helm::{ChartObject, HelmRelease};
use model::{ApplierOwner, CommitId, FolderPath, RepoPath, RepositoryId};
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until};

use crate::client::{
    APPLICATION, Api, ApiError, GIT_REPOSITORY, HELM_CHART, HELM_RELEASE, Reference, items, text,
};
use crate::deployments::source_of;
use crate::locate::candidates;
use crate::operation::commit_of;
use crate::{argocd, describe, flux};

const MIN_POLL_INTERVAL: Duration = Duration::from_millis(200);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// How long after the push Flux is left alone. A run that has started would revert the edit that follows a `save`.
const NEXT_EDIT_DELAY: Duration = Duration::from_secs(2);
/// How long the cache of Flux's Helm controller gets to see new values. Its runs do not say which they have.
const CACHE_DELAY: Duration = Duration::from_secs(1);

/// The delivery of one commit. Its methods wait without a limit, so the caller sets one.
pub struct Fetch {
    pub api: Api,
    /// Sources of other repositories are left alone.
    pub repository: RepositoryId,
    pub commit: CommitId,
    /// The files that got Helm values.
    pub values_files: BTreeSet<RepoPath>,
    pub started: Instant,
}

/// Reads the appliers that a mark names: several only if Applications of several installations share a name.
pub async fn find(api: &Api, owner: &ApplierOwner) -> Result<Vec<(Reference, Value)>, ApiError> {
    let references = match owner {
        ApplierOwner::HelmRelease { namespace, name } => vec![Reference {
            resource: HELM_RELEASE,
            namespace: namespace.clone(),
            name: name.clone(),
        }],
        _ => Vec::from_iter(
            candidates(api, owner)
                .await?
                .iter()
                .map(Reference::of_applier),
        ),
    };

    let mut found = Vec::new();
    for reference in references {
        let object = match api.get(&reference).await {
            Err(ApiError::NotFound(_)) => continue,
            read => read?,
        };
        if reference.resource != APPLICATION || Application::read(&object).owner() == *owner {
            found.push((reference, object));
        }
    }
    Ok(found)
}

/// Has Flux reconcile, or Argo CD compare. Returns once Argo CD has decided whether to sync.
pub async fn request_run(api: &Api, applier: &Reference) -> Result<(), ApiError> {
    if applier.resource == APPLICATION {
        return refresh(api, applier, Instant::now()).await.map(drop);
    }
    let token = jiff::Timestamp::now().to_string();
    api.patch(applier, flux::request_patch(&token))
        .await
        .map(drop)
}

impl Fetch {
    /// Returns once the next run of the applier has the commit, with the revisions that such a run names.
    pub async fn deliver(
        &self,
        applier: &Reference,
        object: &Value,
    ) -> Result<Vec<CommitId>, ApiError> {
        if applier.resource == HELM_RELEASE {
            self.deliver_to_release(&HelmRelease::read(object)).await?;
            return Ok(Vec::new());
        }
        if applier.resource == APPLICATION {
            return self
                .deliver_to_application(applier, &Application::read(object))
                .await;
        }
        match self.git_repository(object).await? {
            Some(source) => Ok(vec![self.fetch_source(&source).await?]),
            None => Ok(Vec::new()),
        }
    }

    async fn deliver_to_application(
        &self,
        applier: &Reference,
        application: &Application,
    ) -> Result<Vec<CommitId>, ApiError> {
        let has_inline_values = self
            .values_files
            .iter()
            .any(|file| !reads(application, file));
        if has_inline_values {
            self.apply_parent(application.applied_by.as_ref()).await?;
        }

        // After the parent, so that the comparison has the new spec.
        let sync = &self.refresh_until_compared(applier).await?["status"]["sync"];
        let revisions = items(&sync["revisions"]).chain([&sync["revision"]]);
        Ok(revisions.filter_map(text).filter_map(commit_of).collect())
    }

    async fn deliver_to_release(&self, release: &HelmRelease) -> Result<(), ApiError> {
        self.apply_parent(release.applied_by.as_ref()).await?;

        if let Some((chart, source)) = self.chart_in_git(release).await? {
            let mut good = BTreeSet::from([self.fetch_source(&source).await?]);
            loop {
                let status = &self.api.get(&chart).await?["status"];
                let observed = text(&status["observedSourceArtifactRevision"]).and_then(commit_of);
                good.extend(flux::artifact(&self.api.get(&source).await?));
                if observed.is_some_and(|observed| good.contains(&observed)) {
                    break;
                }
                pause(self.started).await;
            }
        }
        sleep(CACHE_DELAY).await;
        Ok(())
    }

    /// Returns once the applier of a HelmRelease or an Application has applied the commit.
    async fn apply_parent(&self, parent: Option<&ApplierOwner>) -> Result<(), ApiError> {
        let Some(parent) = parent.filter(|parent| parent.kind().is_some()) else {
            return Ok(());
        };
        for (parent, object) in find(&self.api, parent).await? {
            if parent.resource == APPLICATION {
                self.apply_application(&parent, object).await?;
            } else if let Some(source) = self.git_repository(&object).await? {
                self.apply_kustomization(&parent, &source).await?;
            }
        }
        Ok(())
    }

    async fn apply_application(&self, parent: &Reference, object: Value) -> Result<(), ApiError> {
        let deployments = Application::read(&object).deployments();
        let Some(own) = deployments.iter().find(|deployment| {
            let mut sources = deployment.source.iter();
            sources.any(|source| source.is_in(&self.repository))
        }) else {
            return Ok(());
        };

        let mut object = self.refresh_until_compared(parent).await?;
        while describe::reading(&object, own).applied.is_none() {
            pause(self.started).await;
            object = self.api.get(parent).await?;
        }
        Ok(())
    }

    async fn apply_kustomization(
        &self,
        parent: &Reference,
        source: &Reference,
    ) -> Result<(), ApiError> {
        let mut good = BTreeSet::from([self.fetch_source(source).await?]);
        loop {
            let reading = describe::flux_reading(&self.api.get(parent).await?);
            good.extend(flux::artifact(&self.api.get(source).await?));

            // Its health check may wait for the release that is held, so the end of the apply counts.
            let has_ended = !reading.is_running && !reading.is_incomplete;
            let attempted = reading.attempt.commits.iter().filter(|_| has_ended);
            if attempted
                .chain(&reading.applied)
                .any(|commit| good.contains(commit))
            {
                return Ok(());
            }
            pause(self.started).await;
        }
    }

    /// Returns the revision of a GitRepository once it has the commit.
    async fn fetch_source(&self, source: &Reference) -> Result<CommitId, ApiError> {
        sleep_until(self.started + NEXT_EDIT_DELAY).await;

        // With the commit as the token, the appliers of one source share one request.
        let token = format!("gitops-reverser-{}", self.commit);
        let mut repository = self.api.get(source).await?;
        if flux::artifact(&repository).as_ref() == Some(&self.commit) {
            return Ok(self.commit.clone());
        }
        if flux::requested(&repository) != Some(&token) {
            repository = self.api.patch(source, flux::request_patch(&token)).await?;
        }

        // Flux repeats a failed fetch by itself.
        loop {
            if let Some(Ok(revision)) = flux::fetched(&repository) {
                return Ok(revision);
            }
            pause(self.started).await;
            repository = self.api.get(source).await?;
        }
    }

    async fn refresh_until_compared(&self, application: &Reference) -> Result<Value, ApiError> {
        loop {
            let object = refresh(&self.api, application, self.started).await?;
            let has_failed =
                items(&object["status"]["conditions"]).any(|it| it["type"] == "ComparisonError");
            if !has_failed {
                return Ok(object);
            }
            sleep(self.started.elapsed().max(MAX_POLL_INTERVAL)).await;
        }
    }

    /// Returns the GitRepository of a Kustomization, if it reads our repository.
    async fn git_repository(&self, kustomization: &Value) -> Result<Option<Reference>, ApiError> {
        let source = source_of(&self.api, &Kustomization::read(kustomization)).await?;
        Ok(source
            .repository
            .and_then(|repository| self.if_own(repository)))
    }

    /// Returns the HelmChart of a release and its GitRepository, if the chart is in our repository.
    async fn chart_in_git(
        &self,
        release: &HelmRelease,
    ) -> Result<Option<(Reference, Reference)>, ApiError> {
        let generated = release
            .status
            .helm_chart
            .split_once('/')
            .map(|(namespace, name)| Reference {
                resource: HELM_CHART,
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            });
        let named = Reference::to(
            HELM_CHART,
            release.spec.source_ref(),
            &release.metadata.namespace,
        );
        let Some(chart) = named.or(generated) else {
            return Ok(None);
        };

        let spec = ChartObject::read(&self.api.get(&chart).await?).spec;
        let Some(source) = Reference::to(GIT_REPOSITORY, &spec.source_ref, &chart.namespace) else {
            return Ok(None);
        };
        let repository = GitRepository::read(&self.api.get(&source).await?);
        Ok(self.if_own(repository).map(|source| (chart, source)))
    }

    fn if_own(&self, repository: GitRepository) -> Option<Reference> {
        let is_own = repository.spec.source().is_in(&self.repository);
        is_own.then_some(Reference {
            resource: GIT_REPOSITORY,
            namespace: repository.metadata.namespace,
            name: repository.metadata.name,
        })
    }
}

/// Returns whether an Application reads a file by itself: as a values file, or as a part of its chart.
fn reads(application: &Application, file: &RepoPath) -> bool {
    let mut charts = application
        .sources()
        .filter_map(|(_, source)| FolderPath::root().resolve(source.path.as_deref()?));
    application
        .values_files()
        .any(|values| values.path == *file)
        || charts.any(|chart| chart == file.parent())
}

/// Returns an Application after a comparison that began after this call.
async fn refresh(api: &Api, application: &Reference, started: Instant) -> Result<Value, ApiError> {
    let refreshed = async |mut object: Value| {
        while argocd::is_refreshing(&object) {
            pause(started).await;
            object = api.get(application).await?;
        }
        Ok(object)
    };
    // A refresh that has begun would remove our annotation as its own.
    refreshed(api.get(application).await?).await?;
    refreshed(api.patch(application, argocd::refresh_patch(false)).await?).await
}

/// Waits for the next poll, which comes later the longer the wait has lasted.
async fn pause(started: Instant) {
    sleep((started.elapsed() / 8).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL)).await;
}
