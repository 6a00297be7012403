//! Chooses the application that gets a new object, under `spec.appliers`.

use std::collections::BTreeMap;

use model::applications::Applications;
use model::{ApplierBuild, FolderPath, ReadError, ResourceId};
use serde_json::Value;

use super::affinity::is_workload;
use super::beside_releases::Choice;
use super::choose_build::choose_build;
use crate::folder::{Document, Join};
use crate::plan::Affinity;
use crate::plan::pass::Pass;

/// Where an application takes new documents.
#[derive(Clone, PartialEq)]
pub(in crate::plan) enum Home<'a> {
    Build(&'a FolderPath),
    /// A directory without a kustomization.
    Directory(FolderPath),
}

#[derive(Clone)]
pub(in crate::plan) struct Candidate<'a> {
    pub(in crate::plan) home: Home<'a>,
    /// Whether it may take the object.
    is_eligible: bool,
    /// Whether it runs a workload in the object's namespace.
    pub(in crate::plan) has_workload: bool,
    /// Whether those are only Jobs, as in a folder of migrations.
    pub(in crate::plan) runs_only_jobs: bool,
    pub(in crate::plan) affinity: Affinity,
}

impl<'a> Candidate<'a> {
    /// `beside` are its objects in the new one's namespace, and `is_local` says that it has no others.
    fn new(
        home: Home<'a>,
        (id, live): (&ResourceId, &Value),
        beside: Vec<Value>,
        is_local: bool,
    ) -> Self {
        // A build of several namespaces without a workload in this one is the platform's, such as the quotas of all teams.
        let has_workload = id.namespace.is_some() && beside.iter().any(is_workload);
        let is_application = id.namespace.is_none() || has_workload;

        let runs_only_jobs = has_workload
            && beside
                .iter()
                .filter(|object| is_workload(object))
                .all(|object| object["kind"] == "Job");

        let affinity = Affinity::of(live, beside);
        Self {
            home,
            is_eligible: is_local || (is_application && affinity != Affinity::default()),
            has_workload,
            runs_only_jobs,
            affinity,
        }
    }
}

impl Home<'_> {
    pub(in crate::plan) fn path(&self) -> &FolderPath {
        match self {
            Self::Build(root) => root,
            Self::Directory(directory) => directory,
        }
    }
}

impl<'a> Pass<'a, '_> {
    /// Returns the only application that fits an object, or else those that it may belong to.
    pub(in crate::plan) fn choose_application(
        &mut self,
        id: &ResourceId,
        live: &Value,
    ) -> Result<Choice<'a>, ReadError> {
        let mut candidates = self.build_candidates(id, live);
        candidates.extend(self.directory_candidates(id, live)?);
        let by_documents = self.choose_by_documents(id, live, candidates.clone());
        self.choose_with_releases(id, live, &candidates, by_documents)
    }

    fn choose_by_documents(
        &self,
        id: &ResourceId,
        live: &Value,
        mut candidates: Vec<Candidate<'a>>,
    ) -> Option<Home<'a>> {
        // Beside an application that keeps running, a folder of Jobs takes only what belongs to them.
        if candidates
            .iter()
            .any(|candidate| candidate.has_workload && !candidate.runs_only_jobs)
        {
            candidates.retain(|candidate| {
                !candidate.runs_only_jobs || candidate.affinity != Affinity::default()
            });
        }
        if candidates.iter().any(|candidate| candidate.is_eligible) {
            candidates.retain(|candidate| candidate.is_eligible);
        } else {
            // A cluster's list deploys to many namespaces, and may still have the only application of this one.
            candidates.retain(|candidate| candidate.has_workload);
        }
        if candidates
            .iter()
            .all(|candidate| matches!(candidate.home, Home::Build(_)))
        {
            let is_candidate = |root: &FolderPath| {
                candidates
                    .iter()
                    .any(|candidate| candidate.home.path() == root)
            };
            return choose_build(self.folder, id, live, is_candidate).map(Home::Build);
        }

        let strongest = candidates.iter().map(|candidate| candidate.affinity).max();
        candidates.retain(|candidate| Some(candidate.affinity) == strongest);
        match &candidates[..] {
            [only] => Some(only.home.clone()),
            _ => None,
        }
    }

    /// An applier's live patches could show its objects in any namespace, so only its inventory and its document count.
    pub(in crate::plan) fn deploys_beside(&self, build: &ApplierBuild, id: &ResourceId) -> bool {
        let is_neighbour =
            |applications: &Applications| applications.neighbours_of(id).contains(&build.owner);
        id.namespace.is_none() || self.policy.applications().is_some_and(is_neighbour)
    }

    fn build_candidates(&self, id: &ResourceId, live: &Value) -> Vec<Candidate<'a>> {
        let (folder, mut candidates) = (self.folder, Vec::new());
        let namespace = id.namespace.as_ref().map(|namespace| namespace.as_str());

        for (root, build) in folder.builds() {
            let appliers = folder.appliers().of_kustomization(root);
            if !appliers
                .iter()
                .any(|(applier, _)| self.deploys_beside(&applier.reach.build, id))
            {
                continue;
            }

            let objects = &build.render.objects;
            let is_beside = |object: &&kustomize::Rendered| {
                folder
                    .identify(object)
                    .is_some_and(|other| other.namespace == id.namespace)
            };
            let is_elsewhere = |object: &kustomize::Rendered| match folder.identify(object) {
                _ if object.id.kind == "Namespace" => Some(object.id.name.as_str()) != namespace,
                other => other.is_some_and(|other| {
                    other.namespace.is_some() && other.namespace != id.namespace
                }),
            };

            let naming = folder
                .graph()
                .get(root)
                .map(kustomize::Reader::root_naming)
                .unwrap_or_default();
            let is_named = namespace.is_some() && naming.namespace_of(None) == namespace;
            if is_named || objects.iter().any(|object| is_beside(&object)) {
                let beside = objects
                    .iter()
                    .filter(is_beside)
                    .map(|object| object.node.to_value());
                let is_local = namespace.is_some() && !objects.iter().any(is_elsewhere);
                candidates.push(Candidate::new(
                    Home::Build(root),
                    (id, live),
                    beside.collect(),
                    is_local,
                ));
            }
        }
        candidates
    }

    fn directory_candidates(
        &mut self,
        id: &ResourceId,
        live: &Value,
    ) -> Result<Vec<Candidate<'a>>, ReadError> {
        let folder = self.folder;
        let mut by_applier = BTreeMap::<&FolderPath, Vec<(&Document, &ResourceId)>>::new();
        for document in folder.0.plain_documents() {
            let readers = folder.appliers().of_file(&document.path);
            let nearest = readers
                .iter()
                .filter(|(applier, _)| self.deploys_beside(&applier.reach.build, id))
                .map(|(applier, _)| &applier.reach.build.path)
                .max();
            if let (Some(path), Join::Object(other)) = (nearest, &document.join) {
                by_applier.entry(path).or_default().push((document, other));
            }
        }

        let mut candidates = Vec::new();
        for documents in by_applier.values() {
            let beside = Vec::from_iter(
                documents
                    .iter()
                    .filter(|(_, other)| other.namespace == id.namespace),
            );
            let takes_new_file = |document: &Document| {
                let file = document.path.parent().join(&format!("{}.yaml", id.name));
                file.is_ok_and(|file| !folder.appliers().of_file(&file).is_empty())
            };
            let Some((closest, _)) = beside.iter().min_by_key(|(document, other)| {
                (!takes_new_file(document), other.type_id != id.type_id)
            }) else {
                continue;
            };

            let mut values = Vec::new();
            for (document, _) in &beside {
                values.push(
                    self.texts
                        .open(&document.path)?
                        .value(document)
                        .into_owned(),
                );
            }
            let is_local = |(_, other): &(&Document, &ResourceId)| {
                other.namespace.is_none() || other.namespace == id.namespace
            };
            let is_local = id.namespace.is_some() && documents.iter().all(is_local);
            candidates.push(Candidate::new(
                Home::Directory(closest.path.parent()),
                (id, live),
                values,
                is_local,
            ));
        }
        Ok(candidates)
    }
}
