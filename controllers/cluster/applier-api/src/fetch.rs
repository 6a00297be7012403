//! Gets a pushed commit to an applier, with nothing but the annotations that request a reconcile or a refresh.
//!
//! A fetch that is requested after the push has the commit, or a later one. So a squashed merge needs no special case.

use std::collections::BTreeSet;
use std::time::Duration;

use deployed::spec::argocd::Application;
use deployed::spec::flux::{GitRepository, Kustomization};
use deployed::spec::flux_helm::{ChartObject, HelmRelease};
use model::{ApplierOwner, CommitId, FolderPath, RepoPath, RepositoryId};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::client::{
    APPLICATION, APPLICATION_SET, Api, ApiError, GIT_REPOSITORY, HELM_CHART, HELM_RELEASE,
    Reference, items, text,
};
use crate::deployments::source_of;
use crate::locate::candidates;
use crate::operation::commit_of;
use crate::request_limit::{Permission, RequestLimit};
use crate::run::Run;
use crate::{argocd, describe, flux};

const MIN_POLL_INTERVAL: Duration = Duration::from_millis(200);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// How long the cache of Flux's Helm controller gets to see new values. Its runs do not say which they have.
const CACHE_DELAY: Duration = Duration::from_secs(1);

/// The delivery of one commit. Its methods wait without a limit, so the caller sets one.
pub struct Fetch {
    pub api: Api,
    /// Sources of other repositories are left alone.
    pub repository: RepositoryId,
    pub commit: CommitId,
    /// Commits that are known to lack it.
    pub earlier: BTreeSet<CommitId>,
    /// The files that got Helm values, or the settings of an applier.
    pub values_files: BTreeSet<RepoPath>,
    /// Whether one of them may give a Kustomization its settings.
    pub takes_all_routes: bool,
    /// Whether to wait for Argo CD's own poll if an Application may not be patched.
    pub may_await_poll: bool,
    /// A time after the push, on the wall clock and on the monotonic one.
    pub landed_at: model::Millis,
    pub started: Instant,
    pub limit: RequestLimit,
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

    let (mut found, mut denial, mut is_missing) = (Vec::new(), None, false);
    for reference in references {
        let object = match api.get(&reference).await {
            Err(ApiError::NotFound(_)) => {
                is_missing = true;
                continue;
            }
            // Without the right to list them everywhere, some of the namespaces are guesses.
            Err(error @ ApiError::Forbidden(..)) => {
                denial.get_or_insert(error);
                continue;
            }
            read => read?,
        };
        if reference.resource != APPLICATION || Application::read(&object).owner() == *owner {
            found.push((reference, object));
        }
    }
    denial
        .filter(|_| found.is_empty() && !is_missing)
        .map_or(Ok(found), Err)
}

/// Has Flux reconcile, or Argo CD compare. With `is_forced`, a HelmRelease is upgraded.
pub async fn request_run(api: &Api, applier: &Reference, is_forced: bool) -> Result<(), ApiError> {
    if applier.resource == APPLICATION {
        return refresh(api, applier, Instant::now()).await.map(drop);
    }
    let token = jiff::Timestamp::now().to_string();
    let patch = match is_forced {
        true => flux::force_patch(&token),
        false => flux::request_patch(&token),
    };
    api.patch(applier, patch).await.map(drop)
}

impl Fetch {
    /// Returns once the next run of the applier has the commit, or with `false` if its way there is unknown.
    pub async fn deliver(&self, applier: &Reference, object: &Value) -> Result<bool, ApiError> {
        if applier.resource == HELM_RELEASE {
            return self.deliver_to_release(&HelmRelease::read(object)).await;
        }
        if applier.resource == APPLICATION {
            return self.deliver_to_application(applier, object).await;
        }
        let Some(source) = self.git_repository(object).await? else {
            return Ok(false);
        };
        self.fetch_source(&source).await?;
        if !self.values_files.is_empty() {
            self.deliver_settings(applier, object).await?;
        }
        Ok(true)
    }

    /// Returns once a Kustomization has run with the document that its own parent has in the commit.
    async fn deliver_settings(&self, applier: &Reference, object: &Value) -> Result<(), ApiError> {
        let parent = Kustomization::read(object).applied_by;
        if !self.apply_parent(parent.as_ref()).await? {
            return Ok(());
        }
        let started = Instant::now();
        while !flux::has_run_with_spec(&self.api.get(applier).await?) {
            pause(started).await;
        }
        Ok(())
    }

    /// Returns once an Application has the spec that its ApplicationSet generates from the commit, or needs none. A
    /// generator polls by itself.
    async fn await_generated(&self, applier: &Reference, before: &Value) -> Result<(), ApiError> {
        let started = Instant::now();
        let mut object = self.refresh_until_compared(applier).await?;
        while object["spec"] == before["spec"] && object["status"]["sync"]["status"] != "Synced" {
            pause(started).await;
            object = self.api.get(applier).await?;
        }
        Ok(())
    }

    /// Returns the applier of an ApplicationSet, if that may be read.
    async fn parent_of_set(&self, applier: &Reference, name: &str) -> Option<ApplierOwner> {
        let parent = |set: &Value| {
            Application::read(set)
                .applied_by
                .filter(|_| set["metadata"]["name"] == name)
        };
        let listed = self
            .api
            .list_in(APPLICATION_SET, Some(&applier.namespace), parent);
        listed.await.ok()?.pop()
    }

    async fn deliver_to_application(
        &self,
        applier: &Reference,
        object: &Value,
    ) -> Result<bool, ApiError> {
        let run = Run::of(APPLICATION, object);
        let mut files = self.values_files.iter();
        let has_inline_values = files.any(|file| run.gets_through_parent(Some(file)));
        let mut owners = items(&object["metadata"]["ownerReferences"]);
        let set = owners.find(|it| it["kind"] == APPLICATION_SET.kind);
        if let Some(set) = set
            .and_then(|it| text(&it["name"]))
            .filter(|_| has_inline_values)
        {
            self.apply_parent(self.parent_of_set(applier, set).await.as_ref())
                .await?;
            self.await_generated(applier, object).await?;
            return self.refresh_until_compared(applier).await.map(|_| true);
        }
        let parent = Application::read(object).applied_by;
        let has_values = !has_inline_values || self.apply_parent(parent.as_ref()).await?;

        // After the parent, so that the comparison has the new spec.
        self.refresh_until_compared(applier).await?;
        Ok(has_values)
    }

    async fn deliver_to_release(&self, release: &HelmRelease) -> Result<bool, ApiError> {
        if let Some(owner @ ApplierOwner::Flux { .. }) = &release.applied_by {
            for (parent, object) in find(&self.api, owner).await? {
                // A file outside of its path may have its own settings.
                let path = FolderPath::root().resolve(&Kustomization::read(&object).spec.path);
                let is_outside = |file| path.as_ref().is_some_and(|it| !it.contains(file));
                if self.takes_all_routes && self.values_files.iter().any(is_outside) {
                    self.deliver_settings(&parent, &object).await?;
                }
            }
        }
        let has_parent = self.apply_parent(release.applied_by.as_ref()).await?;

        let chart_in_git = self.chart_in_git(release).await?;
        if let Some((chart, source)) = &chart_in_git {
            let mut good = BTreeSet::from([self.fetch_source(source).await?]);
            loop {
                let status = &self.api.get(chart).await?["status"];
                let observed = text(&status["observedSourceArtifactRevision"]).and_then(commit_of);
                good.extend(flux::artifact(&self.api.get(source).await?));
                if observed.is_some_and(|observed| good.contains(&observed)) {
                    break;
                }
                pause(self.started).await;
            }
        }
        sleep(CACHE_DELAY).await;
        Ok(has_parent || chart_in_git.is_some())
    }

    /// Returns once the applier of a HelmRelease or an Application has applied the commit, or with `false` if none
    /// reads our repository.
    async fn apply_parent(&self, parent: Option<&ApplierOwner>) -> Result<bool, ApiError> {
        let Some(parent) = parent.filter(|parent| parent.kind().is_some()) else {
            return Ok(false);
        };
        let mut is_applied = false;
        for (parent, object) in find(&self.api, parent).await? {
            if parent.resource == APPLICATION {
                is_applied |= self.apply_application(&parent, object).await?;
            } else if let Some(source) = self.git_repository(&object).await? {
                self.apply_kustomization(&parent, &source).await?;
                is_applied = true;
            }
        }
        Ok(is_applied)
    }

    async fn apply_application(&self, parent: &Reference, object: Value) -> Result<bool, ApiError> {
        let deployments = Application::read(&object).deployments();
        let Some(own) = deployments.iter().find(|deployment| {
            let mut sources = deployment.source.iter();
            sources.any(|source| source.is_in(&self.repository))
        }) else {
            return Ok(false);
        };

        let mut object = self.refresh_until_compared(parent).await?;
        while describe::reading(&object, own).applied.is_none() {
            pause(self.started).await;
            object = self.api.get(parent).await?;
        }
        Ok(true)
    }

    async fn apply_kustomization(
        &self,
        parent: &Reference,
        source: &Reference,
    ) -> Result<(), ApiError> {
        let mut good = BTreeSet::from([self.fetch_source(source).await?]);
        let fetched_at = Instant::now();
        loop {
            let reading = describe::flux_reading(&self.api.get(parent).await?);
            good.extend(flux::artifact(&self.api.get(source).await?));

            // Its health check may wait for the release, so the end of the apply counts.
            let has_ended = !reading.is_running && !reading.is_incomplete;
            let attempted = reading.attempt.commits.iter().filter(|_| has_ended);
            if attempted
                .chain(&reading.applied)
                .any(|commit| good.contains(commit))
            {
                return Ok(());
            }
            pause(fetched_at).await;
        }
    }

    /// Returns the revision of a GitRepository once it has the commit.
    async fn fetch_source(&self, source: &Reference) -> Result<CommitId, ApiError> {
        loop {
            // Asked before the read, so that the object has any request that the limit knows.
            let permission = self.limit.permission(source, self.started);
            let repository = self.api.get(source).await?;
            if let Some(artifact) = self.artifact_with_commit(&repository) {
                return Ok(artifact);
            }
            match (permission, flux::fetched(&repository)) {
                (Permission::Requested, Some(Ok(artifact))) => return Ok(artifact),
                (Permission::Granted(grant), _) => {
                    let token = format!("gitops-reverser-{}", jiff::Timestamp::now());
                    self.api.patch(source, flux::request_patch(&token)).await?;
                    grant.confirm();
                }
                // Flux repeats a failed fetch by itself.
                (Permission::Requested | Permission::Later, _) => {}
            }
            pause(self.started).await;
        }
    }

    /// Flux may have fetched by itself, and then needs no request.
    fn artifact_with_commit(&self, repository: &Value) -> Option<CommitId> {
        let artifact = flux::artifact(repository)?;
        let updated_at = text(&repository["status"]["artifact"]["lastUpdateTime"]);
        // Flux records whole seconds.
        let is_newer = updated_at
            .and_then(model::time::parse_timestamp)
            .is_some_and(|at| self.landed_at < at + 1000);
        (artifact == self.commit || (is_newer && !self.earlier.contains(&artifact)))
            .then_some(artifact)
    }

    async fn refresh_until_compared(&self, application: &Reference) -> Result<Value, ApiError> {
        loop {
            let object = match refresh(&self.api, application, self.started).await {
                Err(ApiError::Forbidden(..)) if self.may_await_poll => {
                    return self.await_poll(application).await;
                }
                refreshed => refreshed?,
            };
            let has_failed =
                items(&object["status"]["conditions"]).any(|it| it["type"] == "ComparisonError");
            if !has_failed {
                return Ok(object);
            }
            sleep(self.started.elapsed().max(MAX_POLL_INTERVAL)).await;
        }
    }

    /// Returns an Application once it has compared a revision that is not known to lack the commit, or has none of Git.
    async fn await_poll(&self, application: &Reference) -> Result<Value, ApiError> {
        loop {
            let object = self.api.get(application).await?;
            let sync = &object["status"]["sync"];
            let compared = items(&sync["revisions"]).chain([&sync["revision"]]);
            let commits = Vec::from_iter(compared.filter_map(text).filter_map(commit_of));

            if commits.is_empty() || commits.iter().any(|it| !self.earlier.contains(it)) {
                return Ok(object);
            }
            pause(self.started).await;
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
