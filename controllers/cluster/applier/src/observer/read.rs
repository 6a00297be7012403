//! Reads one applier, and decides whether it applies the folder.

use std::time::Duration;

use applier_api::client::{Api, ApiError, Reference};
use applier_api::locate::candidates;
use applier_api::{deployments_of, describe};
use deployed::spec::argocd::Application;
use deployed::{Deployment, Reach, Source};
use model::ApplierBuild;
use model::observation::{ApplierState, Reading};
use model::{Applier, ApplierOwner, FileTree, FolderPath};
use serde_json::Value;
use tokio::time::Instant;
use writer::BranchMessage;

use super::{Found, Observer};

/// How long a read waits for a new list of the branches.
const BRANCHES_WAIT: Duration = Duration::from_secs(5);
const BRANCHES_POLL: Duration = Duration::from_millis(50);

/// Why a read has no result.
pub(super) enum Unread {
    /// It may pass.
    Failed(String),
    /// The target's branch has not been fetched.
    NoCommit,
}

/// What an applier's objects are marked with, and what it is doing.
pub(super) type Read = (ApplierOwner, Found, Reading);

impl Observer {
    /// Reads the applier that a mark names. `known` is where it was found before.
    pub(super) async fn read_marked(
        &mut self,
        owner: &ApplierOwner,
        known: Option<Applier>,
    ) -> Result<Read, Unread> {
        let api = Api(self.state.borrow().clients.source.clone());
        let candidates = match known {
            Some(known) => Ok(vec![known]),
            None => candidates(&api, owner).await,
        };
        let mut best = unreadable(owner.clone(), None, ApiError::NotFound(owner.to_string()))?;
        for applier in candidates
            .or_else(|error| unreadable(owner.clone(), None, error).map(|_| Vec::new()))?
        {
            let read = self.read(&api, &applier).await?;
            // Several installations of Argo CD may each have an Application of this name.
            let is_named = read.0 == *owner || owner.to_string() == applier.to_string();
            let rank = |(_, found, _): &Read| match found.state {
                ApplierState::Applying => 4,
                ApplierState::OtherSource | ApplierState::Elsewhere => 3,
                ApplierState::Unreadable => 2,
                ApplierState::Gone => u8::from(found.applier.is_some()),
            };
            if is_named && rank(&read) > rank(&best) {
                best = (owner.clone(), read.1, read.2);
            }
        }
        Ok(best)
    }

    pub(super) async fn read_claimed(&mut self, applier: &Applier) -> Result<Read, Unread> {
        let clients = self.state.borrow().clients.clone();
        if clients.is_claim_denied {
            let denial = ApiError::Forbidden(
                applier.to_string(),
                "the claim's KubeProvider does not allow it".to_owned(),
            );
            return unreadable(describe::mark(applier, &Value::Null), Some(applier), denial);
        }
        self.read(&Api(clients.claimed), applier).await
    }

    async fn read(&mut self, api: &Api, applier: &Applier) -> Result<Read, Unread> {
        let object = match api.get(&Reference::of_applier(applier)).await {
            Ok(object) => object,
            Err(error) => {
                return unreadable(describe::mark(applier, &Value::Null), Some(applier), error);
            }
        };
        let owner = describe::mark(applier, &object);
        let deployments = match deployments_of(api, applier.kind, &object).await {
            Ok(deployments) => deployments,
            Err(error) => return unreadable(owner, Some(applier), error),
        };

        let lacks_revision = describe::lacks_revision(&object);
        let (mut state, own) = self.compare(&owner, &deployments, lacks_revision).await?;
        let mut followed = own;
        if self.subject.edits_helm_values && own.is_none() {
            for file in Vec::from_iter(Application::read(&object).values_files()) {
                if self.subject.folder.contains(&file.path)
                    && self
                        .is_own_source(&owner, &file.source, lacks_revision)
                        .await?
                {
                    self.neighbours.remove(&owner);
                    state = ApplierState::Applying;
                    followed = deployments
                        .iter()
                        .find(|deployment| deployment.index == file.index);
                }
            }
        }

        let mut build = own.and_then(|own| own.build.clone().ok());
        let other_instances = match own.zip(build.as_mut()) {
            Some((own, build)) => self.separate_instances(api, own, build).await?,
            None => Vec::new(),
        };
        match own {
            Some(own) => self.deployments.insert(owner.clone(), own.clone()),
            None => self.deployments.remove(&owner),
        };

        let mut reading = followed
            .or(deployments.first())
            .map(|deployment| describe::reading(&object, deployment))
            .unwrap_or_default();
        if state != ApplierState::Applying {
            (reading.applied, reading.attempt) = Default::default();
        }
        // A deleted applier still shows that the folder is shared.
        reading.state = if describe::is_terminating(&object) {
            ApplierState::Gone
        } else {
            state
        };
        let found = Found {
            applier: Some(applier.clone()),
            state,
            path: build.as_ref().map(|build| build.path.clone()),
            build,
            other_instances,
            substitutes: deployments.iter().any(|deployment| deployment.substitutes),
            is_failing: describe::is_failing(applier.kind, &object),
            problem: None,
        };
        Ok((owner, found, reading))
    }

    /// Returns whether one of the deployments applies the folder, and which.
    async fn compare<'d>(
        &mut self,
        owner: &ApplierOwner,
        deployments: &'d [Deployment],
        lacks_revision: bool,
    ) -> Result<(ApplierState, Option<&'d Deployment>), Unread> {
        let mut has_same_source = false;
        self.neighbours.remove(owner);
        for deployment in deployments {
            if let (Some(source), Ok(build)) = (&deployment.source, &deployment.build)
                && self.is_own_source(owner, source, lacks_revision).await?
            {
                has_same_source = true;
                if self.reads_folder(build).await? {
                    return Ok((ApplierState::Applying, Some(deployment)));
                }
            }
        }
        if has_same_source {
            self.neighbours.insert(owner.clone());
        }
        let is_declared = self.subject.declared == owner.kind() && self.subject.claimed.is_none();
        Ok(match is_declared && !has_same_source {
            true => (ApplierState::OtherSource, None),
            false => (ApplierState::Elsewhere, None),
        })
    }

    async fn is_own_source(
        &mut self,
        owner: &ApplierOwner,
        source: &Source,
        lacks_revision: bool,
    ) -> Result<bool, Unread> {
        Ok(source.is_in(&self.subject.repository)
            && (self.is_own_branch(&source.branch).await?
                || (!lacks_revision && self.is_pinned(owner, source).await?)))
    }

    /// Returns whether a source is a tag or a commit. Argo CD spells a tag like a branch.
    async fn is_pinned(&mut self, owner: &ApplierOwner, source: &Source) -> Result<bool, Unread> {
        // A claim needs a branch.
        if self.subject.claimed.is_some() {
            return Ok(false);
        }
        if let Some(is_pinned) = source.is_pinned() {
            return Ok(is_pinned);
        }
        let (target, name) = (&self.subject.target, &source.branch);
        let inspection = self
            .host
            .inspection_of(target)
            .await
            .ok_or(Unread::NoCommit)?;
        let (lists, is_branch) = inspection.find_branch(name);
        let Some(first_met) = *self.revisions.entry(name.clone()).or_insert(Some(lists)) else {
            return Ok(false);
        };
        if !is_branch && (lists == first_met || lists == 0) {
            // The branch may be newer than the list.
            let writer = self.host.writer_of(target).await.ok_or(Unread::NoCommit)?;
            let _ended = writer.notify(BranchMessage::Refresh).await;
            let deadline = Instant::now() + BRANCHES_WAIT;
            while inspection.find_branch(name).0 == lists {
                if Instant::now() >= deadline {
                    // After a restart during a Git outage, what was no applier of the folder must not hold up its watches.
                    if lists == 0 && !self.state.borrow().findings.appliers.contains_key(owner) {
                        self.neighbours.insert(owner.clone());
                        return Ok(false);
                    }
                    return Err(Unread::NoCommit);
                }
                tokio::time::sleep(BRANCHES_POLL).await;
            }
        }
        let is_branch = inspection.find_branch(name).1;
        if is_branch {
            self.revisions.insert(name.clone(), None);
        }
        Ok(!is_branch)
    }

    /// Returns whether this is the target's branch, or the base of its pull requests.
    pub(super) async fn is_own_branch(&self, followed: &str) -> Result<bool, Unread> {
        let mut own = vec![self.subject.branch.as_str()];
        own.extend(self.subject.base.as_deref());
        if own.contains(&followed) {
            return Ok(true);
        }
        if followed != "HEAD" && !own.contains(&"HEAD") {
            return Ok(false);
        }
        let inspection = self.host.inspection_of(&self.subject.target).await;
        let inspection = inspection
            .filter(|it| it.base().is_some())
            .ok_or(Unread::NoCommit)?;
        let default = inspection.default_branch();
        Ok(match followed {
            "HEAD" => default.is_none_or(|default| own.contains(&default.as_str())),
            named => default.is_some_and(|default| default.as_str() == named),
        })
    }

    async fn reads_folder(&mut self, build: &ApplierBuild) -> Result<bool, Unread> {
        if build.path.is_in(&self.subject.folder) {
            return Ok(true);
        }
        let inspection = self.host.inspection_of(&self.subject.target).await;
        let base = inspection
            .and_then(|it| it.base())
            .ok_or(Unread::NoCommit)?;
        if self.builds.0 != base.commit {
            self.builds = (base.commit.clone(), Vec::new());
        }
        if let Some((_, reads)) = self.builds.1.iter().find(|(known, _)| known == build) {
            return Ok(*reads);
        }
        let (owned, folder) = (build.clone(), self.subject.folder.clone());
        let reads = tokio::task::spawn_blocking(move || {
            let files = base.files(&FolderPath::root()).ok()?;
            let tree = FileTree {
                files: &files,
                contents: base.as_ref(),
            };
            Some(
                Reach::of(tree, owned, &mut Default::default())
                    .ok()?
                    .reads(&files, &folder),
            )
        });
        let reads = reads.await.ok().flatten().ok_or(Unread::NoCommit)?;
        self.builds.1.push((build.clone(), reads));
        Ok(reads)
    }
}

fn unreadable(
    owner: ApplierOwner,
    applier: Option<&Applier>,
    error: ApiError,
) -> Result<Read, Unread> {
    let state = match error {
        ApiError::NotFound(_) => ApplierState::Gone,
        ApiError::Forbidden(..) | ApiError::Rejected(..) => ApplierState::Unreadable,
        ApiError::Conflict(_) | ApiError::Unavailable(..) => {
            return Err(Unread::Failed(error.to_string()));
        }
    };
    let found = Found {
        applier: applier.cloned(),
        state,
        problem: Some(error.to_string()),
        ..Found::default()
    };
    Ok((
        owner,
        found,
        Reading {
            state,
            ..Reading::default()
        },
    ))
}
