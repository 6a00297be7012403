//! Compares live objects with the folders that people own, at the end of a cycle. It uses the indexes that the plans use.

use manifests::Policy;
use manifests::plan::EncryptionContext;
use model::{FileTree, ReadError, TargetKey};
use planning::Live;
use planning::status::{Comparison, Finding, Tip};
use rand::Rng as _;

use super::charts::NO_MOVES;
use super::cycle_error::{from_read, from_store};
use super::order::Cycle;
use super::projection::no_projection;
use super::{Charts, ComparisonRequest, CycleError};

impl Cycle<'_> {
    /// A comparison that fails has no findings, and is asked for again.
    pub(super) fn compare_objects(&mut self) {
        for (key, request) in std::mem::take(&mut self.request.comparisons) {
            match self.compare_folder(&key, &request) {
                Ok(findings) => drop(self.outcome.compared.insert(key, findings)),
                Err(error) => {
                    tracing::warn!(target = %key, "cannot compare the folder with the cluster: {}", error.message);
                    self.outcome.failed_comparisons.insert(key);
                }
            }
        }
    }

    fn compare_folder(
        &mut self,
        key: &TargetKey,
        request: &ComparisonRequest,
    ) -> Result<Vec<Finding>, CycleError> {
        let target = self
            .request
            .targets
            .iter()
            .find(|target| target.key == *key);
        let Some(target) = target.filter(|_| self.git.base_commit.is_some()) else {
            return Ok(Vec::new());
        };
        let live = request.subjects.iter().flat_map(|subject| &subject.live);
        let mut types = Vec::from_iter(live.map(|object| std::sync::Arc::clone(object.served())));
        types.dedup();
        let policy = self.git.policy(target, target.prune, &types);

        let Some(mut comparison) = self.compare_with_tip(key, request, &policy)? else {
            return Ok(Vec::new());
        };
        if comparison.needs_helm() {
            self.compare_charts(key, &mut comparison, &policy)?;
        }
        let parent = self.git.branch_cache.parent_tip_after(None);
        let mut history = self.history();
        let parent = parent.filter(|parent| Some(parent) != history.root());
        if let Some(parent) = parent.filter(|_| comparison.has_differences()) {
            history.read_at(&parent, &policy, |folder| comparison.read_parent(folder))?;
        }
        for commit in comparison.wanted_commits() {
            history.read_at(&commit, &policy, |folder| {
                comparison.read_commit(&commit, folder)
            })?;
        }
        Ok(comparison.finish())
    }

    fn compare_charts(
        &mut self,
        key: &TargetKey,
        comparison: &mut Comparison<'_>,
        policy: &Policy,
    ) -> Result<(), CycleError> {
        let Some(mut charts) = Charts::new(&*self.git.catalogs, key, policy, &self.git.inspection)
        else {
            return Ok(());
        };
        self.with_past(&NO_MOVES, |cycle, past| {
            cycle.at_tip(key, policy, |tip| {
                comparison.read_charts(tip, &mut charts.helm(), &Live::new(past))
            })
        })
    }

    fn compare_with_tip<'a>(
        &mut self,
        key: &TargetKey,
        request: &'a ComparisonRequest,
        policy: &'a Policy,
    ) -> Result<Option<Comparison<'a>>, CycleError> {
        let is_projected = self.git.projection.as_ref().is_some_and(|projection| {
            projection
                .writes
                .iter()
                .eq(self.pending.iter().map(|write| &write.id))
        });
        if self.pending.is_empty() {
            self.project()?;
        } else if !is_projected {
            return Ok(None);
        }
        self.at_tip(key, policy, |tip| {
            Comparison::with_tip(&request.subjects, &request.applied, tip, policy)
        })
    }

    /// The tip includes the commits that wait for their push.
    fn at_tip<T>(
        &mut self,
        key: &TargetKey,
        policy: &Policy,
        read: impl FnOnce(Tip<'_>) -> Result<T, ReadError>,
    ) -> Result<T, CycleError> {
        let snapshot = self.attempt()?.snapshot(&policy.folder);
        let files = snapshot.map_err(|error| from_store(&error))?.files;

        let git = &mut *self.git;
        let projection = git.projection.as_ref().ok_or_else(no_projection)?;
        let keys = git.keyring.encryption(key);
        let mut random = |bytes: &mut [u8]| rand::rng().fill_bytes(bytes);
        let tip = Tip {
            folder: git.folders.known(policy.index_key()),
            tree: FileTree {
                files: &files,
                contents: &projection.attempt,
            },
            commit: projection.root.as_ref().filter(|_| self.pending.is_empty()),
            keys: keys.as_deref().map(|encryption| EncryptionContext {
                encryption,
                random: &mut random,
                now: self.request.started_at,
            }),
        };
        read(tip).map_err(|error| from_read(&error))
    }
}
