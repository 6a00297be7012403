//! Joins targets, their views and the appliers' inventories into the report of `status`. Pure.

use std::collections::BTreeMap;

use applier_api::census::{Census, Name};
use applier_api::coverage::ClusterNames;
use crds::GitTarget;
use crds::git_target::{ApplierState, FolderApplier, Hold, StaleOverride, UnwrittenChange};
use kube::ResourceExt as _;
use model::observation::Inventory;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::views::{Object, View};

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
    pub(super) changes: Vec<View<ChangeStatus>>,
    pub(super) refusals: Vec<View<RefusalStatus>>,
    /// Set if the operator did not answer.
    pub(super) failure: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct ChangeStatus {
    commit: Option<String>,
    state: String,
    #[serde(flatten)]
    cause: Option<RefusalStatus>,
}

#[derive(Deserialize)]
pub(super) struct RefusalStatus {
    reason: String,
    message: String,
    #[serde(default)]
    remedy: String,
    period: Option<serde::de::IgnoredAny>,
}

/// The output of `status -o json`.
#[derive(Serialize, JsonSchema)]
pub(crate) struct StatusReport {
    targets: Vec<Target>,
    applications: Vec<Application>,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Target {
    /// As NAMESPACE/NAME.
    name: String,
    ready: bool,
    /// Absent while that is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    in_sync: Option<bool>,
    /// Why it is not Ready, or else not in sync.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    /// Why spec.keepLive does not work.
    #[serde(skip_serializing_if = "Option::is_none")]
    keep_live_problem: Option<String>,
    /// The appliers that wait for a commit.
    holds: Vec<Hold>,
    /// The overrides from earlier edits that keep a later change in Git from being deployed.
    stale_overrides: Vec<StaleOverride>,
    /// The edits of the last day that were reverted before they reached Git, and the periods in which some may have been.
    lost_edits: Vec<UnwrittenChange>,
    /// What is not written and belongs to none of its applications.
    unwritten: Vec<Unwritten>,
}

#[derive(Default, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Application {
    /// As KIND NAMESPACE/NAME. Absent for a folder without one.
    #[serde(skip_serializing_if = "Option::is_none")]
    applier: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    folder: Option<String>,
    /// The GitTarget that covers it. Absent if none does.
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<String>,
    /// The commit of its last edit that the operator still remembers.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_commit: Option<String>,
    /// Why some or all of its edits are not written.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
    unwatched_types: Vec<String>,
    unwritten: Vec<Unwritten>,
}

#[derive(Serialize, JsonSchema)]
struct Unwritten {
    /// Absent for a whole folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    object: Option<String>,
    reason: String,
    message: String,
    remedy: String,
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
        let owner_of = |object: &Object| {
            let group = object.api_version.split_once('/').unwrap_or_default().0;
            owners
                .get(&[group, &*object.kind, &*object.namespace, &*object.name])
                .map(ToString::to_string)
        };

        let mut report = Self {
            targets: Vec::new(),
            applications: Vec::new(),
        };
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
        report
    }

    fn add_target(
        &mut self,
        views: &TargetViews,
        census: &Census,
        owner_of: &impl Fn(&Object) -> Option<String>,
    ) {
        let mut summary = Target::of(&views.target);
        if let Some(failure) = &views.failure {
            (summary.ready, summary.in_sync, summary.message) =
                (false, None, Some(failure.clone()));
        }
        let mut rows = applications_of(&views.target, &summary.name);

        // A chart's output and a new object are in no inventory.
        let row_of = |rows: &[Application], object: Option<&Object>| {
            let covered = || {
                rows.iter()
                    .enumerate()
                    .filter(|(_, row)| row.target.is_some())
            };
            let owner = object.and_then(owner_of);
            let is_beside = |row: &Application| {
                let shapes = census.appliers.iter().map(|listed| &listed.shape);
                let mut beside = shapes.filter(|shape| {
                    object
                        .is_some_and(|object| shape.contents.namespaces.contains(&object.namespace))
                });
                beside.any(|shape| Some(shape.applier.to_string()) == row.applier)
            };
            let owned = covered().find(|(_, row)| owner.is_some() && row.applier == owner);
            owned
                .or_else(|| only(covered()))
                .or_else(|| only(covered().filter(|(_, row)| is_beside(row))))
                .map(|(position, _)| position)
        };

        for View { spec, status } in views
            .changes
            .iter()
            .filter(|change| change.status.commit.is_some())
        {
            if let Some(position) = row_of(&rows, spec.object.as_ref()) {
                rows[position].last_commit.clone_from(&status.commit);
            }
        }
        // A period is among the lost edits.
        let is_difference = |refusal: &&View<RefusalStatus>| {
            refusal.spec.object.is_some() || refusal.status.period.is_none()
        };
        for View { spec, status } in views.refusals.iter().filter(is_difference) {
            let unwritten = Unwritten::of(spec.object.as_ref(), status);
            match row_of(&rows, spec.object.as_ref()) {
                Some(position) => rows[position].unwritten.push(unwritten),
                None => summary.unwritten.push(unwritten),
            }
        }

        // An edit still waits after its applier has reverted it, which ends its refusal.
        for View { spec, status } in views
            .changes
            .iter()
            .filter(|change| change.status.state == "Pending")
        {
            let Some(cause) = &status.cause else { continue };
            let waiting = Unwritten::of(spec.object.as_ref(), cause);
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
        for (object, View { spec, status }) in BTreeMap::from_iter(last_changes) {
            // An inventory shows that the applier still deploys a deleted object.
            if spec.operation.as_deref() == Some("Delete") && owner_of(object).is_none() {
                continue;
            }
            let is_listed = views
                .refusals
                .iter()
                .any(|refusal| refusal.spec.object.as_ref() == Some(object));
            if let Some(cause) = status
                .cause
                .as_ref()
                .filter(|cause| cause.reason == "AppliedElsewhere" && !is_listed)
            {
                let (owner, unwritten) = (owner_of(object), Unwritten::of(Some(object), cause));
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
    }

    pub(super) fn text(&self) -> String {
        let mut rows =
            vec![["APPLIER", "FOLDER", "TARGET", "LAST COMMIT", "STATUS"].map(str::to_owned)];
        rows.extend(self.applications.iter().map(Application::cells));
        let width = |column: usize| {
            rows.iter()
                .map(|row| row[column].chars().count())
                .max()
                .unwrap_or(0)
        };
        let widths = [0, 1, 2, 3].map(width);

        let line = |row: &[String; 5]| {
            String::from_iter(
                row.iter()
                    .zip(widths)
                    .map(|(cell, width)| format!("{cell:width$}  ")),
            ) + &row[4]
        };
        let mut lines = Vec::from_iter(rows.iter().map(line));

        let of_targets = self.targets.iter().flat_map(Target::notes);
        let unwritten = self
            .applications
            .iter()
            .flat_map(|row| &row.unwritten)
            .chain(self.targets.iter().flat_map(|target| &target.unwritten));
        let unwritten = unwritten.map(
            |Unwritten {
                 object,
                 message,
                 remedy,
                 ..
             }| {
                format!(
                    "Not written: {}: {message}; {remedy}",
                    object.as_deref().unwrap_or("the folder")
                )
            },
        );
        let notes = Vec::from_iter(of_targets.chain(unwritten));
        lines.extend((!notes.is_empty()).then(String::new));
        lines.extend(notes);

        lines
            .iter()
            .map(|line| line.replace(char::is_control, " ") + "\n")
            .collect()
    }
}

fn describe_hold(hold: &Hold) -> String {
    let Hold {
        applier, object, ..
    } = hold;
    match (&hold.deadline, hold.expired) {
        (_, Some(true)) => format!(
            "Hold expired: {applier} no longer waits for the commit of {object}, and may revert edits for a while"
        ),
        (Some(deadline), _) => format!(
            "Held: {applier} waits for the commit of {object}, until {} at the latest",
            deadline.0
        ),
        (None, _) => format!("Held: {applier} waits for the commit of {object}"),
    }
}

fn describe_lost(lost: &UnwrittenChange) -> String {
    let UnwrittenChange {
        message,
        remedy,
        since,
        ..
    } = lost;
    match (&lost.object, &lost.until) {
        (Some(object), _) => format!("Lost at {}: {object}: {message}; {remedy}", since.0),
        (None, Some(until)) => format!(
            "Not observed from {} to {}: {message}; {remedy}",
            since.0, until.0
        ),
        (None, None) => format!("Not observed: {message}; {remedy}"),
    }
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
            unwritten: Vec::new(),
        }
    }

    fn notes(&self) -> impl Iterator<Item = String> {
        let problems = self.message.iter().chain(&self.keep_live_problem);
        let problems = problems.map(|message| format!("GitTarget {}: {message}", self.name));
        let overrides = self.stale_overrides.iter();
        problems
            .chain(self.holds.iter().map(describe_hold))
            .chain(overrides.map(|stale| format!("Not deployed: {}", stale.message)))
            .chain(self.lost_edits.iter().map(describe_lost))
    }
}

impl Unwritten {
    fn of(object: Option<&Object>, cause: &RefusalStatus) -> Self {
        Self {
            object: object.map(ToString::to_string),
            reason: cause.reason.clone(),
            message: cause.message.clone(),
            remedy: cause.remedy.clone(),
        }
    }
}

impl Application {
    fn cells(&self) -> [String; 5] {
        let mut notes = Vec::new();
        notes.extend(
            (!self.unwritten.is_empty()).then(|| format!("{} not written", self.unwritten.len())),
        );
        notes.extend(self.problem.clone());
        notes.extend(
            (!self.unwatched_types.is_empty())
                .then(|| format!("not watched: {}", self.unwatched_types.join(", "))),
        );

        let status = match (&self.target, notes.is_empty()) {
            (None, _) => format!("not covered: {}", notes.join("; ")),
            (Some(_), true) => "covered".to_owned(),
            (Some(_), false) => format!("covered; {}", notes.join("; ")),
        };
        let cell = |text: Option<&str>| text.unwrap_or("-").to_owned();
        let commit = self
            .last_commit
            .as_deref()
            .map(|commit| commit.get(..7).unwrap_or(commit));
        [
            cell(self.applier.as_deref()),
            cell(self.folder.as_deref()),
            cell(self.target.as_deref()),
            cell(commit),
            status,
        ]
    }
}
