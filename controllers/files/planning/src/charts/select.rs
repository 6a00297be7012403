//! Finds the release of each object, and takes chart output out of the intents so that it gets no document.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use helm::carrier::{Release, Settings, Stop, installed_as, releases};
use helm::search::{Manifest, Purpose, manifests};
use helm::{Failure, Program, ReleaseName};
use manifests::plan::{ObjectDecision, Omission, RenderedFolder};
use manifests::{Decision, Intent, Policy};
use model::capture::NoDocumentReason;
use model::{
    ApplierOwner, DesiredObject, Edit, FileTree, IssueKind, ReadError, Refusal, ResourceId,
};
use serde_json::Value;

use super::new_objects::NewObjects;
use super::reduce::may_be_edited;
use super::{Live, failed, refused};
use crate::guard::leave_out;
use crate::parents::Parents;
use crate::{Planner, appliers};

const TURN_OFF: &str = "turn the object off in the values";

#[derive(Default)]
pub(crate) struct ChartOutput {
    pub(super) groups: Vec<Group>,
    /// For the objects that are in no group.
    pub(super) decisions: Vec<ObjectDecision>,
    /// The operator's settings, with what it has read from the cluster.
    pub(crate) settings: Option<Settings>,
    pub(crate) new_objects: NewObjects,
}

/// The objects of one release.
pub(super) struct Group {
    pub(super) release: Release,
    pub(super) name: ReleaseName,
    pub(super) objects: Vec<Arc<Edit>>,
    pub(super) installed: helm::Installed,
    /// Its earlier versions in Git, once they are needed.
    pub(super) versions: std::cell::OnceCell<Vec<super::versions::Version>>,
    pub(super) purpose: Purpose,
    pub(super) rollback: super::rollback::Rollback,
}

impl Group {
    pub(super) fn new(
        release: &Release,
        name: ReleaseName,
        objects: Vec<Arc<Edit>>,
        purpose: Purpose,
    ) -> Self {
        Self {
            release: release.clone(),
            name,
            objects,
            installed: helm::Installed::default(),
            versions: std::cell::OnceCell::new(),
            purpose,
            rollback: Default::default(),
        }
    }
}

enum Selection {
    /// It is planned like any object.
    Other,
    Release(usize),
    Decided(Decision),
}

impl From<Refusal> for Selection {
    fn from(refusal: Refusal) -> Self {
        Self::Decided(Decision::Refused(Box::new(refusal)))
    }
}

struct Selector<'a> {
    live: Option<&'a Live<'a>>,
    releases: &'a [Release],
    program: &'a mut dyn Program,
    tree: FileTree<'a>,
    policy: &'a Policy,
    renders: BTreeMap<usize, Result<Vec<Manifest>, Failure>>,
}

pub(crate) fn take_out(
    planner: &mut Planner<'_>,
    intents: &mut Cow<'_, [Intent]>,
    policy: &Policy,
) -> Result<ChartOutput, ReadError> {
    let mut output = ChartOutput::default();
    let Some(helm) = &mut planner.helm else {
        return Ok(output);
    };

    let live = planner.live;
    let mut latest = latest(intents.to_mut(), live, policy);
    latest.retain(|id, _| {
        !policy.capture.exclude.excludes_object(id) && !policy.rejected.objects.contains_key(id)
    });
    // A snapshot lists them, although the intents no longer do.
    latest.retain(|id, object| {
        !object
            .as_ref()
            .is_some_and(|it| !it.is_watched() && appliers::is_left_to_edits(id, it, policy))
    });
    let mut policy = policy.clone();
    if live.is_none() {
        policy.source_namespaces.extend(
            latest
                .keys()
                .filter_map(|id| id.namespace.clone())
                .map(Some),
        );
    }

    let Some(folder) = RenderedFolder::read(planner.folder, planner.tree, &policy)? else {
        return Ok(output);
    };
    let documented = BTreeSet::from_iter(latest.keys().filter(|id| folder.contains(id)).cloned());

    let mut new_objects = NewObjects::among(&latest, intents, &folder, live, &policy);

    let (mut failure, mut owners) = (None, BTreeSet::new());
    if let Some(live) = live {
        owners = keep_candidates(&mut latest, live, &documented, &policy);
        if latest.is_empty() && new_objects.is_empty() {
            return Ok(output);
        }
        owners.extend(new_objects.applications());
        let cluster_objects = helm
            .program
            .cluster_objects(&owners)
            .map_err(|error| failure = Some(error))
            .unwrap_or_default();
        output.settings = Some(Settings {
            cluster_objects,
            ..helm.settings.clone()
        });
    } else {
        let edited = latest.iter().filter(|(id, _)| !documented.contains(*id));
        let edited = edited
            .flat_map(|(_, it)| it)
            .filter(|it| may_be_edited(it, &policy));
        owners.extend(edited.filter_map(|it| it.applier().cloned()));
    }

    if let Some(readers) = policy
        .readers
        .as_ref()
        .filter(|_| policy.takes_all_routes())
    {
        let settings = output.settings.get_or_insert_with(|| helm.settings.clone());
        let mut parents = Parents::new(&mut *helm.program, live);
        match settings.follow(&owners, readers, planner.tree, Some(&mut parents)) {
            Ok(()) => {}
            Err(Stop::Read(error)) => return Err(error),
            Err(Stop::Refused(transient)) => failure = Some(transient),
        }
    }

    let releases = releases(
        planner.folder,
        planner.tree,
        output.settings.as_ref().unwrap_or(helm.settings),
    )?;
    let mut items = BTreeSet::new();
    if let Some(failure) = &failure {
        items.extend(new_objects.beside_charts().cloned());
        output
            .decisions
            .extend(items.iter().map(|id| ObjectDecision {
                id: id.clone(),
                decision: Decision::Refused(Box::new(failed(id, failure))),
            }));
    } else {
        output.groups =
            new_objects.sort(&releases, (&mut *helm.program, planner.tree), live, &policy);
        let objects = output.groups.iter().flat_map(|group| &group.objects);
        items.extend(objects.map(|object| object.id().clone()));
    }
    latest.retain(|id, _| !items.contains(id));
    output.new_objects = new_objects;

    let mut selector = Selector {
        live,
        releases: &releases,
        program: &mut *helm.program,
        tree: planner.tree,
        policy: &policy,
        renders: BTreeMap::new(),
    };

    let (mut groups, mut taken) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::from_iter(&items));
    for (id, object) in &latest {
        let has_document = documented.contains(id);
        let selection = match (object, &failure) {
            (Some(object), Some(failure)) if object.applier().is_some() => {
                failed(id, failure).into()
            }
            (Some(object), _) => {
                let is_foreign = object.other_applier().is_some()
                    || planner.guard.is_some_and(|guard| guard.is_of_other(object));
                selector.object(object, has_document, is_foreign)
            }
            (None, _) if has_document && live.is_none() => Selection::Other,
            (None, _) => selector.removal(id),
        };
        match (selection, object) {
            (Selection::Release(at), Some(object)) => groups
                .entry((at, releases[at].name_for(object)))
                .or_default()
                .push(Arc::clone(object)),
            (Selection::Decided(decision), _) => output.decisions.push(ObjectDecision {
                id: id.clone(),
                decision,
            }),
            _ => continue,
        }
        taken.insert(id);
    }

    leave_out(intents.to_mut(), &taken);
    for ((at, name), objects) in &groups {
        let release = &releases[*at];
        // Without a namespace in the files, releases of one name in several namespaces all match.
        if release.storage_namespace.is_some()
            && groups
                .keys()
                .any(|(other, other_name)| other == at && other_name != name)
        {
            output.decisions.extend(objects.iter().map(|object| {
                let decision = match may_be_edited(object, &policy) {
                    true => Decision::Refused(Box::new(ambiguous(object.id()))),
                    false => left_out(),
                };
                ObjectDecision {
                    id: object.id().clone(),
                    decision,
                }
            }));
        } else {
            let purpose = match policy.takes_all_routes() {
                true => Purpose::FieldsAndItems,
                false => Purpose::Fields,
            };
            output
                .groups
                .push(Group::new(release, name.clone(), objects.clone(), purpose));
        }
    }
    Ok(output)
}

/// The last intent of each object. A removal has no object.
pub(super) type Latest = BTreeMap<ResourceId, Option<Arc<Edit>>>;

fn latest(intents: &mut [Intent], live: Option<&Live<'_>>, policy: &Policy) -> Latest {
    let entry = |edit: &Arc<Edit>| (edit.id().clone(), Some(Arc::clone(edit)));
    let mut latest = Latest::new();
    for intent in intents {
        latest.extend(intent.objects_mut().iter().map(entry));
        match intent {
            Intent::Remove { id } => drop(latest.insert(id.clone(), None)),
            Intent::Replay(actions) if live.is_some() => {
                latest.extend(actions.upserts.iter().map(entry));
            }
            _ => {}
        }
    }
    for object in live.iter().flat_map(|live| live.listed) {
        let edit = Edit::from(Arc::clone(object));
        let edit = edit.excluding(&policy.capture.exclude).unwrap_or(edit);
        latest.insert(object.id().clone(), Some(Arc::new(edit)));
    }
    latest
}

/// Keeps what may be chart output, so that other edits cost nothing. Returns the appliers of what may be edited.
fn keep_candidates(
    latest: &mut Latest,
    live: &Live<'_>,
    documented: &BTreeSet<ResourceId>,
    policy: &Policy,
) -> BTreeSet<ApplierOwner> {
    let mut owners = BTreeSet::new();
    latest.retain(|id, object| {
        let owner = object
            .as_ref()
            .map_or(live.deleted.get(id), |edit| edit.applier());
        // Flux's Kustomizations render no charts.
        let may_be_rendered =
            !documented.contains(id) && !matches!(owner, Some(ApplierOwner::Flux { .. }));
        let is_candidate = match &*object {
            Some(object) => {
                object.other_applier().is_none() && (may_be_rendered || is_installed(object))
            }
            None => owner.is_some_and(|owner| may_be_rendered || is_helms(owner)),
        };
        if is_candidate
            && object
                .as_ref()
                .is_none_or(|edit| live.may_differ(edit, policy))
        {
            owners.extend(owner.cloned());
        }
        is_candidate
    });
    owners
}

/// Returns whether Helm has installed an object, as a program or within Flux.
pub(crate) fn is_installed(object: &DesiredObject) -> bool {
    match object.applier() {
        Some(ApplierOwner::HelmRelease { .. }) => true,
        Some(ApplierOwner::Flux { .. } | ApplierOwner::ArgoCd { .. }) => false,
        Some(ApplierOwner::Manager { .. }) | None => installed_as(object).is_some(),
    }
}

/// Returns whether an applier is Helm, as a program or within Flux.
pub fn is_helms(owner: &ApplierOwner) -> bool {
    match owner {
        ApplierOwner::Manager { name } => name.starts_with("helm"),
        other => other.kind().is_none(),
    }
}

impl Selector<'_> {
    fn object(&mut self, object: &Edit, has_document: bool, is_foreign: bool) -> Selection {
        let is_installed = is_installed(object);
        let is_reported = self
            .live
            .is_some_and(|live| live.reported.contains(object.id()));
        // Helm never reads a rendered copy, but an Application may have plain sources too.
        let marked =
            self.indexes(|release| (is_installed || !has_document) && release.marks(object));
        let is_edited = || may_be_edited(object, self.policy);
        match marked[..] {
            [only] => Selection::Release(only),
            [] if has_document && self.live.is_none() => Selection::Other,
            [] if is_installed && is_reported && is_edited() => unknown(object).into(),
            [] if is_installed
                && object
                    .changed_fields()
                    .is_some_and(|fields| !fields.is_empty()) =>
            {
                unknown(object).into()
            }
            [] if is_installed => Selection::Decided(left_out()),
            [] if is_foreign || !(is_edited() || self.policy.is_working_copy) => Selection::Other,
            [] => self.by_render(object.id(), &self.indexes(Release::is_inflated)),
            _ if !is_edited() => Selection::Decided(Decision::NoChange),
            [first, ..] => match self.by_render(object.id(), &marked) {
                Selection::Other => Selection::Release(first),
                selection => selection,
            },
        }
    }

    fn removal(&mut self, id: &ResourceId) -> Selection {
        let near = self.indexes(|release| {
            id.namespace
                .as_ref()
                .is_none_or(|own| ["", own.as_str()].contains(&release.name.namespace.as_str()))
        });
        let selection = match self.live.and_then(|live| live.deleted.get(id)) {
            None => self.by_render(id, &near),
            Some(owner) => match self.indexes(|release| release.may_be_of(owner))[..] {
                [] if is_helms(owner) => Selection::Decided(left_out()),
                [] => self.by_render(id, &self.indexes(Release::is_inflated)),
                [only] => Selection::Release(only),
                _ => {
                    return refused(
                        id,
                        IssueKind::HelmUnsupportedEdit,
                        "a deletion of chart output never becomes a value",
                        TURN_OFF,
                    )
                    .into();
                }
            },
        };
        match selection {
            Selection::Release(at) => {
                let message = format!(
                    "release {} renders it, and a deletion never becomes a value",
                    self.releases[at].name.name
                );
                refused(id, IssueKind::HelmUnsupportedEdit, &message, TURN_OFF).into()
            }
            selection => selection,
        }
    }

    fn indexes(&self, matches: impl Fn(&Release) -> bool) -> Vec<usize> {
        (0..self.releases.len())
            .filter(|at| matches(&self.releases[*at]))
            .collect()
    }

    /// Finds the one release among the candidates that renders an object.
    fn by_render(&mut self, id: &ResourceId, candidates: &[usize]) -> Selection {
        let (mut found, mut problem) = (Vec::new(), None);
        for &at in candidates {
            let release = &self.releases[at];
            match self
                .renders
                .entry(at)
                .or_insert_with(|| manifests(&release.render(self.program, self.tree)?))
            {
                Ok(all) => found.extend(
                    all.iter()
                        .any(|manifest| is_object(release, manifest, id, self.policy))
                        .then_some(at),
                ),
                Err(failure) => problem = Some(failed(id, failure)),
            }
        }
        match found[..] {
            [] => problem.map_or(Selection::Other, Selection::from),
            [only] => Selection::Release(only),
            _ => ambiguous(id).into(),
        }
    }
}

pub(super) fn is_object(
    release: &Release,
    manifest: &Manifest,
    id: &ResourceId,
    policy: &Policy,
) -> bool {
    is_manifest_of(release, &manifest.value, id, policy)
}

pub(super) fn is_manifest_of(
    release: &Release,
    manifest: &Value,
    id: &ResourceId,
    policy: &Policy,
) -> bool {
    let text = |pointer| {
        manifest
            .pointer(pointer)
            .and_then(|value| value.as_str())
            .unwrap_or_default()
    };
    let group = text("/apiVersion").split_once('/').unwrap_or_default().0;
    let namespaces = [release.name.namespace.as_str(), text("/metadata/namespace")];
    release.live_name(manifest) == id.name.as_str()
        && policy
            .catalog
            .find(group, text("/kind"))
            .map_or(*group == *id.type_id.group, |served| {
                served.type_id == id.type_id
            })
        && id.namespace.as_ref().is_none_or(|namespace| {
            namespaces[0].is_empty() || namespaces.contains(&namespace.as_str())
        })
}

fn left_out() -> Decision {
    Decision::LeftOut {
        why: Omission::NoDocument(NoDocumentReason::Helm),
    }
}

fn ambiguous(id: &ResourceId) -> Refusal {
    refused(
        id,
        IssueKind::HelmValuesNotWritable,
        "it is not known which of several releases or environments it belongs to",
        "use the folder of one environment, and give its release a namespace",
    )
}

fn unknown(object: &DesiredObject) -> Refusal {
    let name = installed_as(object)
        .map(|release| format!(" {}/{}", release.namespace, release.name))
        .unwrap_or_default();
    let message = format!("the folder has no values for its Helm release{name}");
    refused(
        object.id(),
        IssueKind::HelmValuesNotWritable,
        &message,
        "use the folder of its HelmRelease, or pass --helm-chart and --helm-values",
    )
}
