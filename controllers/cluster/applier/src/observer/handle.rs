//! What an observer exchanges with the target's reconciler and watches.

use std::collections::BTreeMap;
use std::time::Duration;

use applier_api::client::{Api, Reference};
use model::{
    Applier, ApplierKind, ApplierOwner, ApplierRole, BranchName, FolderPath, GitBranchKey,
    RepositoryId, Sharing, TargetKey,
};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout};

use super::{Findings, LastKnownCoverage};

/// How long an applier is taken not to apply the folder before its next write has it read again.
const OTHER_VALID_FOR: Duration = Duration::from_secs(10);

/// The same for one that has applied the folder, and may be back after a rollback.
const FORMER_VALID_FOR: Duration = Duration::from_secs(1);

/// How long a watch waits for the observer before it asks again, or goes on with the last known role.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// The folder to observe. Another one needs another observer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    pub target: TargetKey,
    pub git_branch: GitBranchKey,
    pub repository: RepositoryId,
    pub branch: BranchName,
    /// The base of the branch's pull requests, if it has any; `HEAD` is the default branch.
    pub base: Option<String>,
    pub folder: FolderPath,
    /// The tool that `spec.appliedBy` names.
    pub declared: Option<ApplierKind>,
    /// The applier of the target's claim. All others are then other appliers.
    pub claimed: Option<Applier>,
    /// Whether `spec.appliedBy` is `None`. No mark is looked up then.
    pub ignores_appliers: bool,
    /// Whether `spec.helm.values` is `Edit`.
    pub edits_helm_values: bool,
    /// Whether its commits are reviewed, or it accepts that they change other deployments of the folder.
    pub may_change_other_instances: bool,
    /// Set with `spec.appliers`.
    pub roots: Option<super::Roots>,
}

/// The clusters to read from. A client is `None` while its KubeProvider is not usable.
#[derive(Clone, Default)]
pub struct Clients {
    pub source: Option<kube::Client>,
    /// The cluster of the claim's applier.
    pub claimed: Option<kube::Client>,
    /// Whether the appliers run in another cluster than the source.
    pub are_remote: bool,
    /// The cluster of the appliers of `spec.appliers`.
    pub of_appliers: Option<kube::Client>,
    /// Whether the claim's KubeProvider does not allow it to read its applier.
    pub is_claim_denied: bool,
    /// Those of the cluster that has the appliers.
    pub deployments: std::sync::Arc<super::DeploymentList>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) findings: Findings,
    /// When each applier that does not apply the folder was read.
    pub(super) others: BTreeMap<ApplierOwner, Instant>,
    /// The same for each that once did.
    pub(super) former: BTreeMap<ApplierOwner, Instant>,
    /// The role of each of the others: `Own` if it installs a chart whose values may be in the folder.
    pub(super) releases: BTreeMap<ApplierOwner, ApplierRole>,
    pub(super) clients: Clients,
    /// Whether the target's settings were sent to the supervisor and the status, and how they share the folder.
    pub(super) is_confirmed: bool,
    pub(super) sharing: Option<Sharing>,
    /// Whether the recorded appliers wait for their first read, which shows their builds.
    pub(super) is_starting: bool,
    /// Whether a lookup has timed out since the observer last answered all of them.
    pub(super) is_overdue: bool,
    pub(super) ignores_appliers: bool,
    pub(super) edits_helm_values: bool,
    pub(super) has_roots: bool,
}

/// The other end of an observer, which ends when this is dropped.
pub struct Handle {
    pub(super) state: watch::Sender<State>,
    /// Unbounded, because the observer empties it in each round.
    pub(super) lookups: mpsc::UnboundedSender<ApplierOwner>,
    pub secrets: std::sync::Arc<super::SecretReader>,
}

impl State {
    /// Returns whether the target is mirrored as one with an applier.
    pub(super) fn has_applier(&self) -> bool {
        self.sharing.as_ref().is_some_and(|it| !it.has_no_applier)
    }

    /// Returns the coverage that stands in for the real one, once the first list has failed for a while.
    pub(super) fn last_known(&self) -> Option<&LastKnownCoverage> {
        let last_known = self.findings.last_known.as_deref();
        last_known.filter(|_| !self.is_starting)
    }

    fn role(&self, owner: &ApplierOwner) -> Option<ApplierRole> {
        // A HelmRelease has the role of its parent, which a lookup finds.
        if let Some(last_known) = self.last_known().filter(|_| owner.kind().is_some()) {
            return Some(last_known.role(owner));
        }
        match owner {
            _ if self.ignores_appliers => Some(ApplierRole::Own),
            ApplierOwner::HelmRelease { .. } if !self.edits_helm_values => Some(ApplierRole::Other),
            ApplierOwner::Manager { .. } => Some(ApplierRole::Own),
            _ if self.others.contains_key(owner) && self.edits_helm_values => {
                self.releases.get(owner).copied()
            }
            _ if self.others.contains_key(owner) => Some(ApplierRole::Other),
            _ => self.findings.appliers.get(owner).map(super::Found::role),
        }
    }

    pub(super) fn needs_read(&self, owner: &ApplierOwner, asked_at: Instant) -> bool {
        let is_stale = |read_at: &Instant| *read_at + OTHER_VALID_FOR < asked_at;
        self.role(owner).is_none()
            || self.others.get(owner).is_some_and(is_stale)
            || self
                .former
                .get(owner)
                .is_some_and(|at| *at + FORMER_VALID_FOR < asked_at)
    }

    /// Returns the role for a watch that asked at this time, unless it has to wait.
    fn answer(
        &self,
        owner: &ApplierOwner,
        asked_at: Instant,
        is_owned: bool,
    ) -> Option<ApplierRole> {
        // With an outdated role, a shared folder refuses an edit until the next read. A mirror would commit an apply.
        let accepts_outdated = is_owned && self.is_overdue;
        let is_usable = accepts_outdated || !self.needs_read(owner, asked_at);
        self.role(owner)
            .filter(|_| is_usable && self.is_ordered(owner, is_owned))
    }

    /// Returns whether the last order reflects the findings, and a watch in this mode belongs to it.
    fn is_ordered(&self, owner: &ApplierOwner, is_owned: bool) -> bool {
        let build = self
            .findings
            .appliers
            .get(owner)
            .and_then(|it| it.build.as_ref());
        let is_current = match &self.sharing {
            Some(Sharing {
                applications: Some(applications),
                ..
            }) if !applications.are_known => self.last_known().is_some(),
            Some(sharing) if !sharing.has_no_applier => {
                let is_listed = |applier| {
                    let applications = sharing.applications.as_ref();
                    sharing.substitutes
                        && applications.is_none_or(|it| it.substituting.contains(applier))
                };
                self.findings.substituting().all(is_listed)
                    && build.is_none_or(|it| sharing.builds.contains(it))
            }
            _ => self.findings.detected().is_none(),
        };
        self.is_confirmed && !self.is_starting && is_owned == self.sharing.is_some() && is_current
    }
}

impl Handle {
    /// Returns whether the observer still runs.
    pub fn is_running(&self) -> bool {
        !self.lookups.is_closed()
    }

    pub fn findings(&self) -> Findings {
        self.state.borrow().findings.clone()
    }

    pub fn use_clients(&self, clients: Clients) {
        self.state.send_if_modified(|state| {
            state.clients = clients;
            false
        });
    }

    /// Adds the appliers' values to the builds from the status. The edits in the journal wait for those, and the
    /// observer's first read takes longer, because it needs the branch.
    pub async fn read_overrides(&self) {
        let clients = self.state.borrow().clients.clone();
        let api = Api(clients
            .claimed
            .filter(|_| !clients.is_claim_denied)
            .or(clients.source));

        for (owner, found) in self.findings().appliers {
            if let Some((applier, recorded)) = found.applier.zip(found.build)
                && let Ok(object) = api.get(&Reference::of_applier(&applier)).await
                && let Ok(all) = applier_api::deployments_of(&api, applier.kind, &object).await
                && let Some(live) = all
                    .into_iter()
                    .flat_map(|deployment| deployment.build)
                    .find(|live| live.path == recorded.path)
            {
                self.state.send_modify(|state| {
                    if let Some(build) = state
                        .findings
                        .appliers
                        .get_mut(&owner)
                        .and_then(|found| found.build.as_mut())
                    {
                        *build = model::ApplierBuild {
                            naming: recorded.naming,
                            components: recorded.components,
                            ..live
                        };
                    }
                });
            }
        }
    }

    /// Resumes the watches that waited for this state to reach the supervisor and the status.
    pub fn confirm(&self, sharing: Option<&Sharing>) {
        self.state.send_if_modified(|state| {
            let is_new = !state.is_confirmed || state.sharing.as_ref() != sharing;
            if is_new {
                (state.is_confirmed, state.sharing) = (true, sharing.cloned());
            }
            is_new
        });
    }

    /// Returns the last known role of an applier.
    pub fn known_role(&self, owner: &ApplierOwner) -> Option<ApplierRole> {
        self.state.borrow().role(owner)
    }

    pub fn client_of_appliers(&self) -> Option<kube::Client> {
        self.state.borrow().clients.of_appliers.clone()
    }

    pub fn are_appliers_remote(&self) -> bool {
        self.state.borrow().clients.are_remote
    }

    /// Returns the role of an applier, once the target is mirrored accordingly by a watch in this mode.
    ///
    /// An unknown role is never guessed, because either guess can lose an edit. The watch reports that wait.
    pub async fn role(&self, owner: &ApplierOwner, is_owned: bool) -> ApplierRole {
        let (asked_at, mut changes) = (Instant::now(), self.state.subscribe());
        loop {
            if self.state.borrow().needs_read(owner, asked_at) {
                let _ended = self.lookups.send(owner.clone());
            }

            let mut role = None;
            let answered = changes.wait_for(|state| {
                role = state.answer(owner, asked_at, is_owned);
                role.is_some()
            });
            let _timed_out = timeout(LOOKUP_TIMEOUT, answered).await.is_err();
            if let Some(role) = role {
                return role;
            }

            self.state.send_if_modified(|state| {
                state.needs_read(owner, asked_at) && !std::mem::replace(&mut state.is_overdue, true)
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::observer::SecretReader;

    const LONG: Duration = Duration::from_secs(600);

    /// Returns the handle of a shared folder whose observer answers nothing, and the lookups that it gets.
    fn unanswered() -> (Handle, mpsc::UnboundedReceiver<ApplierOwner>) {
        let state = watch::Sender::new(State::default());
        let (lookups, asked) = mpsc::unbounded_channel();
        let secrets = SecretReader::new(state.subscribe(), None).into();
        let handle = Handle {
            state,
            lookups,
            secrets,
        };
        handle.confirm(Some(&Sharing::default()));
        (handle, asked)
    }

    fn owner() -> ApplierOwner {
        ApplierOwner::ArgoCd {
            instance: "other".to_owned(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_known_role_outlasts_an_observer_that_does_not_answer() {
        let ((handle, _asked), owner) = (unanswered(), owner());
        handle
            .state
            .send_modify(|state| state.others.extend([(owner.clone(), Instant::now())]));
        tokio::time::advance(LONG).await;

        assert_eq!(handle.role(&owner, true).now_or_never(), None);
        assert_eq!(
            timeout(LONG, handle.role(&owner, true)).await,
            Ok(ApplierRole::Other)
        );
        assert_eq!(
            handle.role(&owner, true).now_or_never(),
            Some(ApplierRole::Other)
        );
    }

    /// Returns the handle of a target with `spec.appliers` whose first list has failed.
    fn without_commit(last_known: Option<LastKnownCoverage>) -> Handle {
        let (handle, _asked) = unanswered();
        handle.confirm(Some(&Sharing {
            applications: Some(std::sync::Arc::default()),
            ..Sharing::default()
        }));
        handle
            .state
            .send_modify(|state| state.findings.last_known = last_known.map(Into::into));
        handle
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_commit_the_last_known_coverage_gives_the_roles() {
        use ApplierRole::{Other, Own};
        let named = |name: &str| ApplierOwner::ArgoCd {
            instance: name.to_owned(),
        };
        for (is_truncated, expected) in [(false, [Own, Other, Other]), (true, [Own, Other, Own])] {
            let handle = without_commit(Some(LastKnownCoverage {
                covered: [named("covered")].into(),
                uncovered: [named("uncovered")].into(),
                is_truncated,
            }));
            let roles = ["covered", "uncovered", "unlisted"]
                .map(|name| handle.role(&named(name), true).now_or_never());
            assert_eq!(roles, expected.map(Some));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_commit_and_a_last_known_coverage_no_role_is_guessed() {
        let handle = without_commit(None);
        assert!(timeout(LONG, handle.role(&owner(), true)).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn an_unknown_role_is_asked_for_again() {
        let (handle, asked) = unanswered();
        assert!(timeout(LONG, handle.role(&owner(), true)).await.is_err());
        assert!(asked.len() > 1);
    }
}
