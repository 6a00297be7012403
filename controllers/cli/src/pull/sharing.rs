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
    doubt: Option<&'static str>,
}

impl Appliers {
    pub(super) fn find(live: &Live, planning: &Planning<'_>) -> Result<Self> {
        let (run, named) = (planning.run, &planning.build.appliers);
        let applied_by = run.target.and_then(|it| it.spec.applied_by.as_ref());
        let mut marks: BTreeMap<_, _> = named.keys().map(|it| (it, true)).collect();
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
            let substitutes = builds.iter().any(|it| it.substitutes)
                || (is_unread && owner.kind() == Some(ApplierKind::Flux));
            let may_inject =
                substitutes || builds.iter().any(|it| it.has_plugin) || (is_unread && !is_ignored);
            let decrypts = !is_ignored && builds.iter().any(|it| it.decrypts);
            let is_assumed = has_documents
                && !matches!(owner, ApplierOwner::HelmRelease { .. })
                && (is_unread || (declared.is_some() && declared == owner.kind()));
            let build = match named.contains_key(owner) {
                true if builds.len() == 1 => builds.into_iter().next(),
                false if !named.is_empty() => None,
                _ => own_build(builds, has_documents, planning)?,
            };
            let doubt = doubt(build.as_deref(), planning, named.get(owner) == Some(&true));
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
            builds: self.builds().filter_map(|it| it.build.clone()).collect(),
            has_no_applier: false,
            paths: self
                .builds()
                .filter_map(|build| build.path.folder())
                .collect(),
        })
    }

    /// Returns whether an applier of the folder has created the object.
    pub(super) fn has_applied(&self, id: &ResourceId, kind: &str) -> bool {
        let readings = self
            .builds()
            .map(|build| &build.reading)
            .filter(|it| !it.is_new);
        readings
            .filter_map(|it| it.inventory.as_ref())
            .any(|it| it.contains(id, kind))
    }

    pub(super) fn applies_folder(&self, owner: &ApplierOwner) -> bool {
        self.own.contains_key(owner)
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.own.keys().map(ToString::to_string).collect()
    }

    /// Adds those of another build, for the report.
    pub(super) fn extend(&mut self, other: Self) {
        for (owner, found) in other.own {
            let doubt = found.doubt;
            let known = self.own.entry(owner).or_insert(found);
            known.doubt = known.doubt.or(doubt);
        }
    }

    pub(super) fn notes(&self) -> Vec<String> {
        let mut owners = BTreeMap::<_, Vec<_>>::new();
        for (owner, found) in &self.own {
            owners.entry(found.doubt).or_default().push(owner);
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
    for build in builds {
        let exists = build
            .path
            .folder()
            .is_some_and(|at| run.tree.files.folder(&at).is_some());
        if build
            .path
            .reads(run.tree, &checkout.folder)
            .map_err(unread)?
            && ((exists && has_documents) || run.has_remote(build.url.as_deref()))
        {
            return Ok(Some(build));
        }
    }
    Ok(None)
}

fn doubt(
    build: Option<&Described>,
    planning: &Planning<'_>,
    is_direct: bool,
) -> Option<&'static str> {
    let checkout = planning.checkout;
    let Some(Described { path, reading, .. }) = build else {
        return Some("its build cannot be read");
    };
    let folder = &checkout.folder;
    let is_inside = path
        .folder()
        .is_some_and(|at| at == *folder || at.as_repo_path().is_some_and(|at| folder.contains(at)));
    if reading.may_drop_fields || !(is_inside || is_direct) {
        return Some("its build may drop them");
    }
    let inputs = planning.inputs();
    // An apply that failed or still runs may have removed fields too.
    let mut commits = reading.applied.iter().chain(&reading.attempt.commits);
    let is_applied = !reading.is_new
        && reading.applied.is_some()
        && commits.all(|commit| checkout.matches(commit, &inputs));
    (!is_applied).then_some("the working copy differs from the applied commit")
}
