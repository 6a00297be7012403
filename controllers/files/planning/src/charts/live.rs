//! What the operator adds to a plan of chart output. It reads the cluster only for edited releases, and edits can wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use helm::Program;
use helm::carrier::{Settings, installed_as, is_other_environment};
use manifests::Policy;
use model::{
    ApplierOwner, DesiredObject, Edit, FileTree, IssueKind, ReadError, Refusal, ResourceId,
};

use super::Commits;
use super::reduce::may_be_edited;
use super::select::Group;
use super::{failed, refused};

/// The flags in remedies, with the fields that replace them.
const FIELDS: [(&str, &str); 3] = [
    ("--helm-side-effects", "spec.helm.sideEffects"),
    (
        "pass --helm-chart and --helm-values",
        "list the release in spec.helm.releases",
    ),
    (
        "pass the folder of those values, or --helm-values",
        "use the folder of those values, or list their files in spec.helm.releases",
    ),
];

/// What the operator knows beyond the intents.
pub struct Live<'a> {
    pub commits: &'a dyn Commits,
    /// The objects of a snapshot, before it was reduced.
    pub listed: &'a [Arc<DesiredObject>],
    /// The objects with an unwritten change. A removal leaves no editor behind.
    pub reported: BTreeSet<ResourceId>,
    /// The fields of the last edits that the tip had already.
    pub unchanged: BTreeSet<(ResourceId, model::FieldPath)>,
    /// For a snapshot, the fields that were changed during a pause.
    pub paused: Vec<model::Leftover>,
    /// The applier of each deleted object.
    pub deleted: BTreeMap<ResourceId, ApplierOwner>,
    /// Why earlier edits wait, by [`release_key`]. Later ones must not overtake them.
    pub waiting: BTreeMap<String, Refusal>,
    /// The fields of those edits.
    pub waiting_fields: BTreeMap<ResourceId, Vec<model::FieldPath>>,
    /// The releases, by [`release_key`], whose edits are written although Flux has rolled them back.
    pub overruled_rollbacks: BTreeSet<String>,
    /// Whether other edits wait for this plan, and its own could wait instead.
    pub is_in_the_way: Box<dyn Fn() -> bool>,
    /// Whether the objects are not the cluster's, so that a refusal of their text would confirm a guessed secret.
    pub is_submitted: bool,
}

impl<'a> Live<'a> {
    /// Returns one that knows only the commits.
    pub fn new(commits: &'a dyn Commits) -> Self {
        Self {
            commits,
            listed: &[],
            reported: BTreeSet::new(),
            paused: Vec::new(),

            unchanged: BTreeSet::new(),
            deleted: BTreeMap::new(),

            waiting: BTreeMap::new(),
            waiting_fields: BTreeMap::new(),
            overruled_rollbacks: BTreeSet::new(),
            is_in_the_way: Box::new(|| false),
            is_submitted: false,
        }
    }

    pub(super) fn may_differ(&self, object: &Edit, policy: &Policy) -> bool {
        self.reported.contains(object.id()) || may_be_edited(object, policy)
    }
}

impl Group {
    /// Reads what was deployed for the release of an edited object. Returns why its edits cannot be planned.
    pub(super) fn read_cluster(
        &mut self,
        first: &DesiredObject,
        live: &Live<'_>,
        program: &mut dyn Program,
        tree: FileTree<'_>,
        policy: &Policy,
        settings: &Settings,
    ) -> Result<Option<Refusal>, ReadError> {
        let (release, name) = (&self.release, &self.name);
        let application = settings.cluster_objects.iter().find(|object| {
            object["kind"] == "Application" && matches!(&release.owner, Some(ApplierOwner::ArgoCd { instance }) if object["metadata"]["name"] == **instance)
        });
        let earlier = live.waiting.get(&release_key(first));
        let refusal =
            if let Some(earlier) = earlier.filter(|earlier| !self.may_overtake(earlier, live)) {
                earlier.clone()
            } else if application
                .filter(|it| !release.is_generated() && !is_applied_from_folder(it, policy))
                .map_or(Ok(false), |application| {
                    is_other_environment(application, release, tree)
                })?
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
                        self.installed = installed;
                        return Ok(None);
                    }
                    Err(failure) => failed(first.id(), &failure),
                }
            };
        Ok(Some(refusal))
    }
}

/// Returns whether an applier of the folder applies an Application, which proves its environment.
fn is_applied_from_folder(application: &serde_json::Value, policy: &Policy) -> bool {
    let parent = deployed::spec::argocd::Application::read(application).applied_by;
    let mut builds = policy.sharing.iter().flat_map(|sharing| &sharing.builds);
    builds.any(|build| Some(&build.owner) == parent.as_ref())
}

/// Returns a text that the objects of one release share; else those of one applier, or the others of a namespace.
pub fn release_key(object: &DesiredObject) -> String {
    match installed_as(object) {
        Some(name) => format!("{}/{}", name.namespace, name.name),
        None => applier_key(object.id(), object.applier()),
    }
}

/// Returns the [`release_key`] of an object that is in no release.
pub fn applier_key(id: &ResourceId, applier: Option<&ApplierOwner>) -> String {
    let namespace = || id.namespace.as_ref().map(ToString::to_string);
    applier
        .map(ToString::to_string)
        .or_else(namespace)
        .unwrap_or_default()
}

pub(super) fn name_fields(refusal: &mut Refusal) {
    for (flag, field) in FIELDS {
        refusal.remedy = refusal.remedy.replace(flag, field);
    }
}
