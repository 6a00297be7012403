//! Counts Helm releases among the applications that a new object may belong to.
//!
//! The document of a release shows neither its Pods nor, with `targetNamespace`, that it is in the object's namespace.

use model::{ApplierOwner, ReadError, ResourceId};
use serde_json::Value;

use super::choose_application::{Candidate, Home};
use crate::folder::Join;
use crate::plan::pass::Pass;
use crate::plan::{Affinity, Policy};

/// The application of a new object.
#[derive(Clone, PartialEq)]
pub(in crate::plan) enum Choice<'a> {
    Home(Home<'a>),
    /// An Application that is only a chart.
    Chart(ApplierOwner),
    /// No single one fits. These are the names of those in its namespace.
    Unclear(Vec<String>),
}

/// An application in the namespace, with the output of its releases.
struct Contender<'a> {
    choice: Choice<'a>,
    affinity: Affinity,
    has_release: bool,
    /// Whether it runs more than Jobs there.
    has_workload: bool,
    /// Whether its applier is known to deploy to the namespace. Anybody can name one in `targetNamespace`.
    is_proven: bool,
}

/// Whether a document is that of a HelmRelease which installs its chart in a namespace.
pub(in crate::plan) fn installs_in(document: &Value, id: &ResourceId, namespace: &str) -> bool {
    let own = id.namespace.as_ref().map(|own| own.as_str());
    let target = document["spec"]["targetNamespace"].as_str();
    is_release(id)
        && document["spec"]["kubeConfig"].is_null()
        && target.filter(|it| !it.is_empty()).or(own) == Some(namespace)
}

pub(in crate::plan) fn is_release(id: &ResourceId) -> bool {
    (&*id.type_id.group, &*id.type_id.resource) == ("helm.toolkit.fluxcd.io", "helmreleases")
}

impl Policy {
    /// Returns what connects a new object with the output of a HelmRelease.
    pub(in crate::plan) fn affinity_to_release(
        &self,
        object: &ResourceId,
        release: &ResourceId,
    ) -> Affinity {
        let own = release.namespace.as_ref().map_or("", |own| own.as_str());
        let is_it = |owner: &ApplierOwner| {
            matches!(owner, ApplierOwner::HelmRelease { namespace, name }
                if name == release.name.as_str() && ["", own].contains(&namespace.as_str()))
        };
        let mut all = self.release_affinities.get(object).into_iter().flatten();
        all.find(|(owner, _)| is_it(owner))
            .map(|(_, affinity)| *affinity)
            .unwrap_or_default()
    }
}

impl Choice<'_> {
    fn name(&self) -> String {
        match self {
            Self::Home(home) => home.path().as_str().to_owned(),
            Self::Chart(owner) => owner.to_string(),
            Self::Unclear(names) => names.join(", "),
        }
    }
}

impl<'a> Pass<'a, '_> {
    /// Keeps the choice that the documents give, unless a release has more to do with the object.
    pub(in crate::plan) fn choose_with_releases(
        &mut self,
        id: &ResourceId,
        live: &Value,
        candidates: &[Candidate<'a>],
        by_documents: Option<Home<'a>>,
    ) -> Result<Choice<'a>, ReadError> {
        let mut contenders = self.contenders(id, live, candidates)?;
        let proven = contenders.iter().filter(|it| it.is_proven);
        let unclear = Choice::Unclear(proven.map(|it| it.choice.name()).collect());
        let takes_all_routes = self.policy.takes_all_routes();

        let Some(chosen) = by_documents.map(Choice::Home) else {
            contenders.retain(|it| it.has_workload || it.affinity != Affinity::default());
            let best = strongest(&contenders).filter(|it| takes_all_routes && it.has_release);
            return Ok(best.map_or(unclear, |it| it.choice.clone()));
        };

        let own = contenders.iter().find(|it| it.choice == chosen);
        let (affinity, has_workload) =
            own.map_or_else(Default::default, |it| (it.affinity, it.has_workload));
        // A folder without a workload is the namespace's own, and a better place than a list in the values.
        contenders.retain(|it| {
            let may_replace = takes_all_routes && matches!(it.choice, Choice::Home(_));
            it.has_release && it.affinity > affinity && (has_workload || may_replace)
        });
        Ok(match strongest(&contenders) {
            Some(best) => best.choice.clone(),
            None if contenders.is_empty() || !has_workload => chosen,
            None => unclear,
        })
    }

    fn contenders(
        &mut self,
        id: &ResourceId,
        live: &Value,
        candidates: &[Candidate<'a>],
    ) -> Result<Vec<Contender<'a>>, ReadError> {
        let mut all = Vec::from_iter(candidates.iter().map(|it| Contender {
            choice: Choice::Home(it.home.clone()),
            affinity: it.affinity,
            has_release: false,
            has_workload: it.has_workload && !it.runs_only_jobs,
            is_proven: true,
        }));
        let releases = self.release_homes(id, live)?.into_iter();
        let charts = self.policy.release_affinities.get(id).into_iter().flatten();
        let charts = charts
            .filter(|(owner, _)| matches!(owner, ApplierOwner::ArgoCd { .. }))
            .map(|(owner, affinity)| (Choice::Chart(owner.clone()), *affinity, true));

        for (choice, affinity, is_proven) in releases.chain(charts) {
            let known = all.iter().position(|it| it.choice == choice);
            let earlier = known.map(|at| all.remove(at));
            let contender = Contender {
                choice,
                affinity: affinity | earlier.map(|it| it.affinity).unwrap_or_default(),
                has_release: true,
                has_workload: true,
                is_proven,
            };
            all.insert(known.unwrap_or(all.len()), contender);
        }
        Ok(all)
    }

    /// Returns the place of each HelmRelease that installs in the object's namespace, its affinity, and whether that is proven.
    fn release_homes(
        &mut self,
        id: &ResourceId,
        live: &Value,
    ) -> Result<Vec<(Choice<'a>, Affinity, bool)>, ReadError> {
        let (folder, mut found) = (self.folder, Vec::new());
        let Some(namespace) = &id.namespace else {
            return Ok(Vec::new());
        };

        for (root, build) in folder.builds() {
            let objects = build.render.objects.iter();
            for object in objects.filter(|it| it.id.kind == "HelmRelease") {
                let (appliers, value) = (
                    folder.appliers().of_kustomization(root),
                    object.node.to_value(),
                );
                let release = folder.identify(object);
                found.extend(release.map(|release| (Home::Build(root), appliers, release, value)));
            }
        }
        for document in folder.0.plain_documents() {
            if let Join::Object(release) = &document.join
                && is_release(release)
            {
                let value = self
                    .texts
                    .open(&document.path)?
                    .value(document)
                    .into_owned();
                let appliers = folder.appliers().of_file(&document.path);
                let home = Home::Directory(document.path.parent());
                found.push((home, appliers, release.clone(), value));
            }
        }

        found.retain(|(_, appliers, release, value)| {
            !appliers.is_empty() && installs_in(value, release, namespace.as_str())
        });
        let homes = found.into_iter().map(|(home, appliers, release, value)| {
            let affinity =
                Affinity::of(live, [value]) | self.policy.affinity_to_release(id, &release);
            let mut builds = appliers.iter().map(|(applier, _)| &applier.reach.build);
            let is_proven = builds.any(|build| self.deploys_beside(build, id));
            (Choice::Home(home), affinity, is_proven)
        });
        Ok(homes.collect())
    }
}

/// Returns the only one with the greatest affinity, if it may take the object.
fn strongest<'c, 'a>(contenders: &'c [Contender<'a>]) -> Option<&'c Contender<'a>> {
    // A release that is not known to be in the namespace counts only by evidence.
    let counted = || {
        let all = contenders.iter();
        all.filter(|it| it.is_proven || it.affinity != Affinity::default())
    };
    let greatest = counted().map(|it| it.affinity).max()?;
    let mut best = counted().filter(|it| it.affinity == greatest);
    best.next()
        .filter(|it| it.is_proven && best.next().is_none())
}
