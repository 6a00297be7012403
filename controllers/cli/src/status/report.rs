//! Joins targets, their views and the appliers' inventories into the report of `status`. Pure.

use std::collections::BTreeMap;

use applier_api::census::{Census, Name};
use applier_api::coverage::ClusterNames;
use crds::GitTarget;
use crds::git_target::{
    ApplierState, FolderApplier, Hold, StaleOverride, UncoveredObjects, UnwrittenChange,
};
use crds::views::change::{self, State};
use crds::views::refusal::RefusalStatus;
use crds::views::{GitChange, ObjectRef, RefusalExplanation, View};
use kube::ResourceExt as _;
use model::observation::Inventory;
use schemars::JsonSchema;
use serde::Serialize;

use super::edits::Edit;
use super::overrides::Override;
use crate::coverage::{Entry, Extent};
use crate::result::Whereabouts as _;

/// What was read from the cluster.
pub(super) struct Reading<'a> {
    pub(super) targets: Vec<TargetViews>,
    pub(super) census: Census,
    /// Set if `targets` are all, so that an applier which none lists is not covered.
    pub(super) cluster: Option<&'a ClusterNames>,
}

pub(super) struct TargetViews {
    pub(super) target: GitTarget,
    /// Oldest first.
    pub(super) changes: Vec<GitChange>,
    pub(super) refusals: Vec<RefusalExplanation>,
    /// Set if the operator did not answer.
    pub(super) failure: Option<String>,
}

/// The output of `status -o json`.
#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct StatusReport {
    pub(super) targets: Vec<Target>,
    pub(super) applications: Vec<Application>,
    /// The edits of one object, of a namespace without a GitTarget, or of suspended targets. Oldest first.
    pub(super) edits: Vec<Edit>,
    /// The overrides that edits have left in Git.
    pub(super) overrides: Vec<Override>,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Target {
    /// As NAMESPACE/NAME.
    pub(super) name: String,
    pub(super) ready: bool,
    pub(super) suspended: bool,
    /// Absent while that is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) in_sync: Option<bool>,
    /// Why it is not Ready, or else not in sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) message: Option<String>,
    /// Why spec.keepLive does not work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) keep_live_problem: Option<String>,
    /// The deployed types whose edits are neither committed nor reported, as RESOURCE.GROUP.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) unreported_types: Vec<String>,
    /// What could not be followed in the search for other clusters.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) unresolved: Vec<String>,
    /// The appliers with objects whose edits are kept live.
    pub(super) holds: Vec<Hold>,
    /// The overrides from earlier edits that keep a later change in Git from being deployed.
    pub(super) stale_overrides: Vec<StaleOverride>,
    /// The edits of the last day that were reverted before they reached Git, and the periods in which some may have been.
    pub(super) lost_edits: Vec<UnwrittenChange>,
    /// What programs have added to its objects, and Git does not set. That is no difference.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) additions: Vec<Unwritten>,
    /// What is not written and belongs to none of its applications.
    pub(super) unwritten: Vec<Unwritten>,
}

#[derive(Default, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Application {
    /// As KIND NAMESPACE/NAME. Absent for a folder without one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) applier: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) folder: Option<String>,
    /// The GitTarget that covers it. Absent if none does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) target: Option<String>,
    /// The commit of its last edit that the operator still remembers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) last_commit: Option<String>,
    /// Why some or all of its edits are not written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) problem: Option<String>,
    pub(super) unwatched_types: Vec<String>,
    /// Whether the edits of all, some or none of its objects are written.
    pub(super) coverage: Extent,
    /// The number of objects in its inventory, if a target with spec.appliers covers it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) objects: Option<i32>,
    /// Those of them whose edits are not written, by cause.
    pub(super) uncovered: Vec<UncoveredObjects>,
    pub(super) unwritten: Vec<Unwritten>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Unwritten {
    /// Absent for a whole folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) object: Option<String>,
    pub(super) reason: String,
    pub(super) message: String,
    pub(super) remedy: String,
}

impl StatusReport {
    pub(super) fn of(reading: &Reading<'_>) -> Self {
        let mut owners = BTreeMap::new();
        for listed in &reading.census.appliers {
            let inventory = listed
                .readings
                .first()
                .and_then(|reading| reading.inventory.as_deref());
            owners.extend(
                inventory
                    .into_iter()
                    .flat_map(Inventory::objects)
                    .map(|object| (object, &listed.shape.applier)),
            );
        }
        let owner_of = |object: &ObjectRef| {
            let group = object.api_version.split_once('/').unwrap_or_default().0;
            owners
                .get(&[group, &*object.kind, object.namespace(), &*object.name])
                .map(ToString::to_string)
        };

        let mut report = Self::default();
        for views in &reading.targets {
            report.add_target(views, &reading.census, &owner_of);
        }
        if let Some(cluster) = reading.cluster {
            report.add_unlisted(&reading.census, cluster);
        }

        // A target that does not cover an applier still lists it.
        report.applications.sort_by(|one, other| {
            (&one.applier, one.target.is_none()).cmp(&(&other.applier, other.target.is_none()))
        });
        report
            .applications
            .dedup_by(|later, earlier| later.target.is_none() && later.applier == earlier.applier);
        for application in &mut report.applications {
            application.coverage = application.entry().extent();
        }
        report
    }

    fn add_target(
        &mut self,
        views: &TargetViews,
        census: &Census,
        owner_of: &impl Fn(&ObjectRef) -> Option<String>,
    ) {
        let mut summary = Target::of(&views.target);
        if let Some(failure) = &views.failure {
            (summary.ready, summary.in_sync, summary.message) =
                (false, None, Some(failure.clone()));
        }
        let mut rows = applications_of(&views.target, &summary.name);

        // A chart's output and a new object are in no inventory.
        let row_of = |rows: &[Application], object: Option<&ObjectRef>| {
            let covered = || {
                rows.iter()
                    .enumerate()
                    .filter(|(_, row)| row.target.is_some())
            };
            let owner = object.and_then(owner_of);
            let is_beside = |row: &Application| {
                let shapes = census.appliers.iter().map(|listed| &listed.shape);
                let mut beside = shapes.filter(|shape| {
                    object.is_some_and(|object| {
                        shape.contents.namespaces.contains(object.namespace())
                    })
                });
                beside.any(|shape| Some(shape.applier.to_string()) == row.applier)
            };
            let of_owner = covered().find(|(_, row)| owner.is_some() && row.applier == owner);
            of_owner
                .or_else(|| only(covered()))
                .or_else(|| only(covered().filter(|(_, row)| is_beside(row))))
                .map(|(position, _)| position)
        };

        for View { spec, status, .. } in views
            .changes
            .iter()
            .filter(|change| change.status.commit.is_some())
        {
            if let Some(position) = row_of(&rows, spec.object.as_ref()) {
                rows[position].last_commit.clone_from(&status.commit);
            }
        }
        // A period is among the lost edits.
        let is_difference = |refusal: &&RefusalExplanation| {
            refusal.spec.subject.object.is_some() || refusal.status.period.is_none()
        };
        for View { spec, status, .. } in views.refusals.iter().filter(is_difference) {
            let unwritten = Unwritten::of(spec.subject.object.as_ref(), &status.refusal);
            match row_of(&rows, spec.subject.object.as_ref()) {
                _ if is_information(&unwritten.reason) => summary.additions.push(unwritten),
                Some(position) => rows[position].unwritten.push(unwritten),
                None => summary.unwritten.push(unwritten),
            }
        }

        // An edit still waits after its applier has reverted it, which ends its refusal.
        for View { spec, status, .. } in views
            .changes
            .iter()
            .filter(|change| change.status.state == State::Pending)
        {
            let Some(waiting) = Unwritten::of_change(spec.object.as_ref(), status) else {
                continue;
            };
            let listed = match row_of(&rows, spec.object.as_ref()) {
                Some(position) => &mut rows[position].unwritten,
                None => &mut summary.unwritten,
            };
            if !listed
                .iter()
                .any(|known| (&known.object, &known.reason) == (&waiting.object, &waiting.reason))
            {
                listed.push(waiting);
            }
        }
        if !summary.unwritten.is_empty() || rows.iter().any(|row| !row.unwritten.is_empty()) {
            summary.in_sync = Some(false);
        }

        // The edits of what is not covered have no refusal.
        let last_changes = views
            .changes
            .iter()
            .filter_map(|change| Some((change.spec.object.as_ref()?, change)));
        for (object, View { spec, status, .. }) in BTreeMap::from_iter(last_changes) {
            // An inventory shows that the applier still deploys a deleted object.
            if spec.operation == "Delete" && owner_of(object).is_none() {
                continue;
            }
            let is_listed = views
                .refusals
                .iter()
                .any(|refusal| refusal.spec.subject.object.as_ref() == Some(object));
            if let Some(unwritten) = Unwritten::of_change(Some(object), status).filter(|cause| {
                cause.reason == "AppliedElsewhere" && !is_listed && !status.is_lost()
            }) {
                let owner = owner_of(object);
                match rows.iter_mut().find(|row| row.applier == owner) {
                    Some(row) => row
                        .unwritten
                        .extend(row.target.is_none().then_some(unwritten)),
                    None => summary.unwritten.push(unwritten),
                }
            }
        }

        self.targets.push(summary);
        self.applications.append(&mut rows);
    }

    fn add_unlisted(&mut self, census: &Census, cluster: &ClusterNames) {
        for shape in census.appliers.iter().map(|listed| &listed.shape) {
            if let Some(deployment) = shape
                .deployments
                .iter()
                .find(|deployment| cluster.contains(deployment))
            {
                self.applications.push(Application {
                    applier: Some(Name::from(&shape.applier).to_string()),
                    folder: deployment
                        .build
                        .as_ref()
                        .ok()
                        .map(|build| build.path.to_string()),
                    problem: Some("no GitTarget has found it".to_owned()),
                    ..Application::default()
                });
            }
        }
    }

    pub(super) fn is_fine(&self) -> bool {
        self.targets
            .iter()
            .all(|target| target.ready && target.in_sync != Some(false))
            && !self.edits.iter().any(Edit::needs_attention)
            && !(self.targets.is_empty() && self.overrides.iter().any(Override::is_failure))
    }
}

pub(super) fn is_information(reason: &str) -> bool {
    let mut codes = model::RefusalCode::ALL.iter();
    codes.any(|it| it.is_information() && it.as_str() == reason)
}

fn only<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    items.next().filter(|_| items.next().is_none())
}

fn applications_of(target: &GitTarget, name: &str) -> Vec<Application> {
    let (status, has_roots) = (target.status.as_ref(), target.spec.appliers.is_some());
    let listed = status
        .and_then(|status| status.sharing.as_ref())
        .map_or(&[][..], |sharing| &sharing.appliers);
    let is_covered = |applier: &FolderApplier| {
        !matches!(applier.state, ApplierState::Elsewhere | ApplierState::Gone)
    };

    let listed = listed
        .iter()
        .filter(|applier| has_roots || is_covered(applier));
    let mut rows = Vec::from_iter(listed.map(|applier| Application {
        applier: Some(format!(
            "{} {}/{}",
            applier.kind,
            applier.namespace.as_deref().unwrap_or("?"),
            applier.name
        )),
        folder: applier.path.clone(),
        target: is_covered(applier).then(|| name.to_owned()),
        problem: applier.problem.clone(),
        unwatched_types: applier.unwatched_types.clone(),
        objects: applier.objects,
        uncovered: applier.uncovered.clone(),
        ..Application::default()
    }));
    if has_roots {
        return rows;
    }

    if rows.is_empty() {
        rows.push(Application {
            target: Some(name.to_owned()),
            ..Application::default()
        });
    }
    if let [only] = &mut rows[..] {
        (only.folder, only.last_commit) = (
            Some(target.spec.path.clone()),
            status.and_then(|status| status.commit.clone()),
        );
    }
    rows
}

impl Target {
    fn of(target: &GitTarget) -> Self {
        let condition = |type_: &str| {
            target
                .status
                .iter()
                .flat_map(|status| &status.conditions)
                .find(|condition| condition.type_ == type_)
        };
        let ready = condition("Ready")
            .filter(|ready| ready.observed_generation == target.metadata.generation);
        let (in_sync, observed) = (condition("InSync"), condition("AppliersObserved"));
        let lacks_appliers = observed
            .filter(|observed| target.spec.appliers.is_some() && observed.status == "False");
        let unmet = [ready, lacks_appliers, in_sync, observed]
            .into_iter()
            .flatten()
            .find(|condition| condition.status != "True");

        Self {
            name: format!(
                "{}/{}",
                target.namespace().unwrap_or_default(),
                target.name_any()
            ),
            suspended: target.spec.suspend == Some(true),
            ready: lacks_appliers.is_none() && ready.is_some_and(|ready| ready.status == "True"),
            in_sync: in_sync
                .filter(|in_sync| in_sync.status != "Unknown")
                .map(|in_sync| in_sync.status == "True"),
            message: match ready {
                Some(_) => unmet.map(|condition| condition.message.clone()),
                None => Some("the operator has not reconciled it".to_owned()),
            },
            keep_live_problem: condition("KeepLiveReady")
                .filter(|keep_live| keep_live.status == "False")
                .map(|keep_live| keep_live.message.clone()),
            unreported_types: target
                .status
                .iter()
                .flat_map(|status| &status.sharing)
                .flat_map(|sharing| sharing.unreported_types.clone())
                .collect(),
            unresolved: target
                .status
                .iter()
                .flat_map(|status| &status.sharing)
                .flat_map(|sharing| sharing.unresolved.clone())
                .collect(),
            holds: target
                .status
                .iter()
                .flat_map(|status| status.holds.clone())
                .collect(),
            stale_overrides: target
                .status
                .iter()
                .flat_map(|status| status.stale_overrides.clone())
                .collect(),
            lost_edits: target
                .status
                .iter()
                .flat_map(|status| status.lost_edits.clone())
                .collect(),
            additions: Vec::new(),
            unwritten: Vec::new(),
        }
    }
}

impl Unwritten {
    fn of_change(object: Option<&ObjectRef>, status: &change::Status) -> Option<Self> {
        Some(Self {
            object: object.map(ToString::to_string),
            reason: status.reason.clone()?,
            message: status.message.clone()?,
            remedy: status.remedy.clone().unwrap_or_default(),
        })
    }

    fn of(object: Option<&ObjectRef>, cause: &RefusalStatus) -> Self {
        Self {
            object: object.map(ToString::to_string),
            reason: cause.reason.clone(),
            message: cause.message.clone(),
            remedy: cause.remedy.clone(),
        }
    }
}

impl Application {
    pub(super) fn entry(&self) -> Entry {
        Entry {
            name: self
                .applier
                .clone()
                .or(self.folder.clone())
                .unwrap_or_default(),
            folder: self.folder.clone(),
            has_target: self.target.is_some(),
            problem: self.problem.clone(),
            objects: self
                .objects
                .and_then(|count| usize::try_from(count).ok())
                .unwrap_or(0),
            uncovered: self.uncovered.clone(),
            ..Entry::default()
        }
    }
}

/// Returns the applications in the status of a target.
pub(crate) fn entries_of(target: &GitTarget) -> Vec<Entry> {
    applications_of(target, "")
        .iter()
        .map(Application::entry)
        .collect()
}
