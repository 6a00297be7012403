//! What the operator adds to a plan of chart output. It reads the cluster only for edited releases, and edits can wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use helm::Program;
use helm::carrier::{Settings, installed_as, is_other_environment};
use manifests::Policy;
use model::{
    ApplierOwner, CommitId, DesiredObject, FileTree, IssueKind, ReadError, Refusal, RefusalCode,
    ResourceId,
};

use super::reduce::may_be_edited;
use super::{Work, failed, refused};
use crate::Cluster;
use crate::guard::{MIN_SECRET_LENGTH, contains};

/// Ends the remedy of an edit that has failed for a passing reason.
pub(super) const WAITS: &str = "the edit waits and is tried again";

/// The flags in remedies, with the fields that replace them.
const FIELDS: [(&str, &str); 4] = [
    ("--helm-side-effects", "spec.helm.sideEffects: Allow"),
    (
        "pass --helm-chart and --helm-values",
        "list the release in spec.helm.releases",
    ),
    (
        "pass the folder of those values, or --helm-values",
        "use the folder of those values, or list their files in spec.helm.releases",
    ),
    (
        "pass --before, or use kubectl get --show-managed-fields",
        super::BY_HAND,
    ),
];

/// The earlier commits of a branch.
pub trait Commits {
    /// Returns the last commit before the pending writes.
    fn tip(&self) -> Option<CommitId>;

    /// Returns the first parent of a commit.
    fn parent(&self, commit: &CommitId) -> Option<CommitId>;

    /// Calls back with the files of a commit, if it can be read.
    fn read(&self, commit: &CommitId, visit: &mut dyn FnMut(FileTree<'_>));
}

/// What the operator knows beyond the intents.
pub struct Live<'a> {
    pub commits: &'a dyn Commits,
    /// The objects of a snapshot, before it was reduced.
    pub listed: &'a [Arc<DesiredObject>],
    /// The objects with an unwritten change. A removal leaves no editor behind.
    pub reported: BTreeSet<ResourceId>,
    /// The applier of each deleted object.
    pub deleted: BTreeMap<ResourceId, ApplierOwner>,
    /// For each edit from the watch history, the commits of others that may be newer.
    pub recovered: BTreeMap<ResourceId, Vec<(CommitId, Option<CommitId>)>>,
    /// For edits from the journal, the commits of others that had not been fetched when they were accepted.
    pub unfetched: Vec<(CommitId, Option<CommitId>)>,
    /// Why earlier edits wait, by [`release_key`]. Later ones must not overtake them.
    pub waiting: BTreeMap<String, Refusal>,
}

impl<'a> Live<'a> {
    /// Returns one that knows only the commits.
    pub fn new(commits: &'a dyn Commits) -> Self {
        Self {
            commits,
            listed: &[],
            reported: BTreeSet::new(),
            deleted: BTreeMap::new(),
            recovered: BTreeMap::new(),
            unfetched: Vec::new(),
            waiting: BTreeMap::new(),
        }
    }

    pub(super) fn may_differ(&self, object: &DesiredObject, policy: &Policy) -> bool {
        self.reported.contains(object.id()) || may_be_edited(object, policy)
    }
}

impl Work<'_> {
    /// Puts what was deployed for the release into the settings. Returns whether there is anything to plan.
    pub(super) fn read_cluster(
        &mut self,
        live: &Live<'_>,
        program: &mut dyn Program,
        tree: FileTree<'_>,
        policy: &Policy,
        settings: &mut Settings,
    ) -> Result<bool, ReadError> {
        let (release, name) = (&self.group.release, &self.group.name);
        let edited = Vec::from_iter(
            self.group
                .objects
                .iter()
                .filter(|it| live.may_differ(it, policy)),
        );
        let Some(first) = edited.first() else {
            return Ok(false);
        };
        let application = settings.cluster_objects.iter().find(|it| {
            it["kind"] == "Application" && matches!(&release.owner, Some(ApplierOwner::ArgoCd { instance }) if it["metadata"]["name"] == **instance)
        });
        let refusal = if let Some(earlier) = live.waiting.get(&release_key(first)) {
            earlier.clone()
        } else if application
            .filter(|it| !is_applied_from_folder(it, policy))
            .map_or(Ok(false), |it| is_other_environment(it, release, tree))?
        {
            refused(
                first.id(),
                IssueKind::HelmValuesNotWritable,
                "the live Application has another environment's values",
                "use the folder of its values",
            )
        } else {
            match program.installed(release, name, tree, &mut |commit, visit| {
                live.commits.read(commit, visit);
            }) {
                Ok(installed) => {
                    settings.deployed =
                        BTreeMap::from_iter(installed.deployed.map(|it| (name.clone(), it)));
                    settings.stored_values =
                        BTreeMap::from_iter(installed.values.map(|it| (name.clone(), it)));
                    return Ok(true);
                }
                Err(failure) => failed(first.id(), &failure),
            }
        };
        self.refusals.extend(edited.iter().map(|it| Refusal {
            object: Some(it.id().clone()),
            ..refusal.clone()
        }));
        Ok(false)
    }
}

/// Returns whether an applier of the folder applies an Application, which proves its environment.
fn is_applied_from_folder(application: &serde_json::Value, policy: &Policy) -> bool {
    let parent = deployed::spec::argocd::Application::read(application).applied_by;
    let mut builds = policy.sharing.iter().flat_map(|sharing| &sharing.builds);
    builds.any(|build| Some(&build.owner) == parent.as_ref())
}

/// Returns whether a refused edit is to be planned again.
pub fn is_waiting(refusal: &Refusal) -> bool {
    refusal.code == RefusalCode::HelmValues && refusal.remedy.ends_with(WAITS)
}

/// Returns a text that the objects of one release share.
pub fn release_key(object: &DesiredObject) -> String {
    match installed_as(object) {
        Some(name) => format!("{}/{}", name.namespace, name.name),
        None => object
            .applier()
            .map(ToString::to_string)
            .unwrap_or_default(),
    }
}

pub(super) fn name_fields(refusal: &mut Refusal) {
    for (flag, field) in FIELDS {
        refusal.remedy = refusal.remedy.replace(flag, field);
    }
}

/// Returns whether an edited field has a value that an applier of the folder substitutes from a Secret.
pub(super) fn repeats_secret(
    cluster: &mut dyn Cluster,
    edit: &DesiredObject,
    policy: &Policy,
) -> bool {
    let live = edit.value().into();
    let edited = edit
        .changed_fields()
        .unwrap_or_default()
        .iter()
        .filter_map(|it| it.get(&live))
        .cloned()
        .collect();
    let builds = policy
        .sharing
        .iter()
        .filter(|it| it.substitutes)
        .flat_map(|it| &it.builds);
    builds
        .flat_map(|it| cluster.substituted_secrets(&it.owner))
        .any(|secrets| {
            secrets
                .values
                .iter()
                .any(|it| it.expose().len() >= MIN_SECRET_LENGTH && contains(&edited, it.expose()))
        })
}
