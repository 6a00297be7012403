//! Finds out which appliers share the folder, and which of them may fill in secrets.

use std::collections::BTreeMap;
use std::rc::Rc;

use anyhow::Result;
use applier_api::Described;
use crds::git_target::AppliedBy;
use model::{ApplierKind, ApplierOwner, ResourceId, Sharing};
use planning::{ApplierFacts, SecretGuard};

use super::live::Live;
use super::output::listed;
use super::planning::Planning;
use crate::disk::unread;

/// The appliers that the live objects name.
#[derive(Default)]
pub(super) struct Appliers {
    /// Those that apply the folder, or cannot be shown not to.
    own: BTreeMap<ApplierOwner, Found>,
    pub(super) guard: SecretGuard,
}

struct Found {
    /// Its build that reads the folder.
    build: Option<Rc<Described>>,
    /// Whether it substitutes `${…}` tokens, or cannot be shown not to.
    substitutes: bool,
    /// Why a field that the cluster lacks need not be a user's removal.
    doubt: Option<String>,
}

impl Appliers {
    pub(super) fn find(live: &Live, planning: &mut Planning<'_>) -> Result<Self> {
        let (run, named) = (planning.run, planning.build.appliers());
        let applied_by = run
            .target
            .and_then(|target| target.spec.applied_by.as_ref());
        let mut marks: BTreeMap<_, _> = named.iter().map(|owner| (*owner, true)).collect();
        for object in &live.objects {
            if let Some(owner) = object.applier() {
                *marks.entry(owner).or_default() |= live.documented.contains(object.id());
            }
        }
        for (owner, has_document) in &live.unselected_appliers {
            *marks.entry(owner).or_default() |= *has_document;
        }

        let mut appliers = Self::default();
        let is_ignored = run.flags.ignore_appliers || matches!(applied_by, Some(AppliedBy::None));
        let declared = match applied_by {
            Some(AppliedBy::Flux) => Some(ApplierKind::Flux),
            Some(AppliedBy::ArgoCd) => Some(ApplierKind::ArgoCd),
            _ => None,
        };

        for (owner, has_documents) in marks {
            let builds = run.lists.describe(owner)?;
            let secrets = builds.iter().flat_map(|build| &build.secret_values);
            let secrets = secrets.cloned().collect();

            let is_unread = builds.is_empty();
            let is_untraced = run
                .deployments
                .untraced
                .iter()
                .any(|(other, _)| other == owner);
            let substitutes = builds.iter().any(|build| build.deployment.substitutes)
                || (is_unread && owner.kind() == Some(ApplierKind::Flux));
            let may_inject = substitutes
                || builds.iter().any(|build| build.deployment.has_plugin)
                || (is_unread && !is_ignored);
            let decrypts = !is_ignored && builds.iter().any(|build| build.deployment.decrypts);
            let is_assumed = has_documents
                && !matches!(owner, ApplierOwner::HelmRelease { .. })
                && (is_unread || is_untraced || (declared.is_some() && declared == owner.kind()));

            let build = match named.contains(owner) {
                true if builds.len() == 1 => builds.into_iter().next(),
                false if !named.is_empty() => None,
                _ => own_build(builds, has_documents, planning)?,
            };
            let doubt = doubt(build.as_deref(), live, planning)?;
            let facts = ApplierFacts {
                is_own: !is_ignored && (is_assumed || build.is_some()),
                is_verified: doubt.is_none(),
                may_inject,
                decrypts,
            };

            appliers.guard.add(owner.clone(), facts, secrets);
            if facts.is_own {
                let found = Found {
                    build,
                    substitutes,
                    doubt,
                };
                appliers.own.insert(owner.clone(), found);
            }
        }
        Ok(appliers)
    }

    fn builds(&self) -> impl Iterator<Item = &Described> {
        self.own.values().filter_map(|found| found.build.as_deref())
    }

    /// Returns the planner's settings, if the folder is shared.
    pub(super) fn sharing(&self) -> Option<Sharing> {
        (!self.own.is_empty()).then(|| Sharing {
            substitutes: self.own.values().any(|found| found.substitutes),
            builds: self
                .builds()
                .flat_map(|described| described.deployment.build.clone())
                .collect(),

            paths: self
                .builds()
                .flat_map(|described| &described.deployment.build)
                .map(|build| build.path.clone())
                .collect(),
            ..Sharing::default()
        })
    }

    /// Returns whether an applier of the folder has created the object.
    pub(super) fn has_applied(&self, id: &ResourceId, kind: &str) -> bool {
        let readings = self
            .builds()
            .map(|build| &build.reading)
            .filter(|reading| !reading.is_new && !reading.lacks_commit);
        readings
            .filter_map(|reading| reading.created_objects())
            .any(|inventory| inventory.contains(id, kind))
    }

    pub(super) fn applied_commit(&self, owner: &ApplierOwner) -> Option<model::CommitId> {
        self.own.get(owner)?.build.as_ref()?.reading.applied.clone()
    }

    pub(super) fn applies_folder(&self, owner: &ApplierOwner) -> bool {
        self.own.contains_key(owner)
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.own.keys().map(ToString::to_string).collect()
    }

    /// Adds those of another build, for the report.
    /// Counts those beside which a removed field is not noticed.
    pub(super) fn unverified_count(&self) -> usize {
        self.own
            .values()
            .filter(|found| found.doubt.is_some())
            .count()
    }

    pub(super) fn extend(&mut self, other: Self) {
        for (owner, found) in other.own {
            let doubt = found.doubt.clone();
            let known = self.own.entry(owner).or_insert(found);
            known.doubt = known.doubt.take().or(doubt);
        }
    }

    pub(super) fn notes(&self) -> Vec<String> {
        let mut owners = BTreeMap::<_, Vec<_>>::new();
        for (owner, found) in &self.own {
            owners
                .entry(found.doubt.as_deref())
                .or_default()
                .push(owner);
        }
        let note = |(doubt, owners): (Option<&str>, Vec<_>)| {
            let doubt = doubt.map(|doubt| format!("; removed fields do not, because {doubt}"));
            format!(
                "applied by {}, so only changes by others count{}",
                listed(owners),
                doubt.unwrap_or_default()
            )
        };
        owners.into_iter().map(note).collect()
    }
}

/// Finds the build that reads the folder. A working copy may be on any branch, and a fork or an SSH alias has another
/// URL, so it is enough that the path exists and the folder has some of the applier's objects.
fn own_build(
    builds: Vec<Rc<Described>>,
    has_documents: bool,
    planning: &Planning<'_>,
) -> Result<Option<Rc<Described>>> {
    let Planning { run, checkout, .. } = planning;
    for described in builds {
        let Ok(build) = described.deployment.build.clone() else {
            continue;
        };
        let exists = run.tree.files.folder(&build.path).is_some();
        let has_our_url = described
            .deployment
            .source
            .as_ref()
            .is_some_and(|source| run.deployments.sources.contains(source));

        if ((exists && has_documents) || has_our_url) && reads(run, build, &checkout.folder)? {
            return Ok(Some(described));
        }
    }
    Ok(None)
}

fn reads(
    run: &super::Run<'_>,
    build: model::ApplierBuild,
    folder: &model::FolderPath,
) -> Result<bool> {
    let reach = deployed::Reach::of(run.tree, build, &mut Default::default()).map_err(unread)?;
    Ok(reach.reads(run.tree.files, folder))
}

fn doubt(
    described: Option<&Described>,
    live: &Live,
    planning: &mut Planning<'_>,
) -> Result<Option<String>> {
    let Some((Ok(build), reading)) =
        described.map(|described| (&described.deployment.build, &described.reading))
    else {
        return Ok(Some("its build cannot be read".to_owned()));
    };
    if let Some(setting) = unmodelled(build, live, planning)? {
        return Ok(Some(format!("it uses {setting}, whose output is unknown")));
    }

    let has_further_inputs =
        !build.components.is_empty() || planning.folder.is_included_elsewhere();
    let inputs = if has_further_inputs {
        model::FolderPath::root()
    } else {
        planning.inputs()
    };
    // An apply that failed or still runs may have removed fields too.
    let commits = std::collections::BTreeSet::from_iter(
        reading.applied.iter().chain(&reading.attempt.commits),
    );
    let is_applied = !reading.is_new
        && reading.applied.is_some()
        && commits
            .iter()
            .all(|commit| planning.checkout.matches(commit, &inputs));
    Ok((!is_applied).then(|| "the working copy differs from the applied commit".to_owned()))
}

fn unmodelled(
    build: &model::ApplierBuild,
    live: &Live,
    planning: &mut Planning<'_>,
) -> Result<Option<String>> {
    // An applier that could not be listed is known only now, and its objects are already selected.
    let known = planning.policy.deployed_by.get_or_insert_default();
    if known.iter().all(|other| other.owner != build.owner) {
        known.push(build.clone());
    }

    let folder = manifests::plan::RenderedFolder::read(
        &mut planning.folder,
        planning.tree,
        &planning.policy,
    )
    .map_err(unread)?;
    let mut objects = live
        .objects
        .iter()
        .filter(|object| object.applier() == Some(&build.owner));
    Ok(folder
        .and_then(|folder| objects.find_map(|object| folder.unmodelled(object).map(str::to_owned))))
}
