//! Matches the appliers that Git gives with the live ones. Each live applier stands for one of them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use model::live_appliers::{ChartRelease, LiveAppliers};
use model::{ApplierOwner, ReadError, RepoPath, wildcard};

use super::roots::Root;
use crate::expand::unknown::{INSTANCE, UNKNOWN};
use crate::expand::{Applier, Expander, is_chart};
use crate::name_of;

/// The live appliers, and what Git says about them.
pub(super) struct Live<'a> {
    view: &'a LiveAppliers,
    pub(super) appliers: Vec<Applier>,
    by_name: HashMap<String, Vec<usize>>,
    /// The live parent of each that has its document in that parent's files.
    pub(super) parents: BTreeMap<ApplierOwner, ApplierOwner>,
    is_matched: Vec<bool>,
    /// The ApplicationSets whose live Applications stand for a document.
    matched_sets: BTreeSet<String>,
}

impl<'a> Live<'a> {
    /// Resolves their builds. The children of each are the appliers that it gives and that are not live.
    pub(super) fn resolve(
        expander: &mut Expander<'_, '_>,
        view: &'a LiveAppliers,
    ) -> Result<Self, ReadError> {
        let mut live = Self {
            view,
            appliers: Vec::new(),
            by_name: HashMap::new(),
            parents: BTreeMap::new(),
            is_matched: Vec::new(),
            matched_sets: BTreeSet::new(),
        };
        for build in &view.builds {
            let applier = live.entry(&build.owner);
            expander.add_build(applier, build)?;
            if is_chart(build, expander.tree) {
                applier.release = Some(ChartRelease {
                    owner: build.owner.clone(),
                    chart: Some(build.path.clone()),
                    values_files: Vec::new(),
                    name: name_of(&build.owner).to_owned(),
                    namespace: build.naming.default_namespace.clone(),
                });
            }
        }
        for release in &view.releases {
            live.entry(&release.owner).release = Some(release.clone());
        }

        live.is_matched = vec![false; live.appliers.len()];
        for position in 0..live.appliers.len() {
            live.appliers[position].children = live.other_children(expander, position)?;
        }
        Ok(live)
    }

    fn entry(&mut self, owner: &ApplierOwner) -> &mut Applier {
        let namesakes = self.by_name.entry(name_of(owner).to_owned()).or_default();
        let known = namesakes
            .iter()
            .copied()
            .find(|it| self.appliers[*it].owner == *owner);
        let position = known.unwrap_or_else(|| {
            let parameters = self.view.parameters.get(owner).map(|it| it.0.clone());
            namesakes.push(self.appliers.len());
            self.appliers.push(Applier {
                parameters: parameters.unwrap_or_default(),
                ..Applier::new(owner.clone())
            });
            self.appliers.len() - 1
        });
        &mut self.appliers[position]
    }

    fn other_children(
        &mut self,
        expander: &mut Expander<'_, '_>,
        position: usize,
    ) -> Result<Vec<Applier>, ReadError> {
        let mut parent = self.appliers[position].clone();
        let is_local = !self.view.is_complete || self.view.parents.contains(&parent.owner);
        // The children of this cluster's charts are live, and a chart without children is no parent.
        if is_local || parent.parameters.is_null() {
            parent.release = None;
        }

        expander.children(&parent, None, &mut |child| {
            if child.is_open {
                return is_local && self.take_instances(child);
            }

            // A name is unique in a cluster, and the path of a document may be ahead of the live one.
            let has_known_name = !name_of(&child.owner).contains(UNKNOWN);
            let mut same = self.namesakes(child);
            same.retain(|it| {
                is_local && (has_known_name || self.has_files_of(&self.appliers[*it], child))
            });
            for &other in same.iter().filter(|it| **it != position) {
                self.record(other, child);
                if !child.is_generated {
                    self.parents
                        .insert(self.appliers[other].owner.clone(), parent.owner.clone());
                }
            }
            !same.is_empty()
        })
    }

    fn record(&mut self, position: usize, document: &Applier) {
        self.is_matched[position] = true;
        self.appliers[position].file.clone_from(&document.file);
        self.appliers[position].is_generated = document.is_generated;
        let files = &mut self.appliers[position].generator_files;
        files.clone_from(&document.generator_files);
    }

    /// Lets the live Applications of a cluster generator stand for its document, if all of them are listed.
    fn take_instances(&mut self, document: &Applier) -> bool {
        let view = self.view;
        let set = document.cluster_set.as_ref();
        let Some((set, instances)) = set.and_then(|it| view.generated_by.get_key_value(it)) else {
            return false;
        };

        let pattern = name_of(&document.owner).replace(INSTANCE, UNKNOWN);
        for instance in instances
            .iter()
            .filter(|it| wildcard::matches(&pattern, name_of(it)))
        {
            let mut namesakes = self
                .by_name
                .get(name_of(instance))
                .into_iter()
                .flatten()
                .copied();
            if let Some(position) = namesakes.find(|it| self.appliers[*it].owner == *instance) {
                self.record(position, document);
            }
        }
        self.matched_sets.insert(set.clone());
        true
    }

    /// Takes the live appliers out of the roots. Each root that had one is this cluster's.
    pub(super) fn take_from(&mut self, roots: &mut [Root]) {
        // Clusters often have an applier of the same name and path, so the root that fits best chooses first.
        let fit = |root: &Root| {
            let all = Vec::from_iter(root.appliers.iter().flat_map(Applier::with_descendants));
            let pairs = all.iter().flat_map(|it| {
                self.copies(it)
                    .into_iter()
                    .map(|at| (*it, &self.appliers[at]))
            });
            let (mut found, mut with_same_parameters) = (0, 0);
            for (document, live) in pairs {
                found += 1;
                with_same_parameters += usize::from(document.parameters == live.parameters);
            }
            let is_named_as_other = root.origin.is_among(&self.view.shared_with);
            (
                Reverse((found, with_same_parameters)),
                is_named_as_other,
                all.len(),
            )
        };
        let fits = Vec::from_iter(roots.iter().map(fit));
        let mut order = Vec::from_iter(0..roots.len());
        order.sort_by_key(|position| fits[*position]);

        let names = Vec::from_iter(roots.iter().map(|root| root.origin.names.first().cloned()));
        // A set that a second root deploys too has instances that are not listed.
        let mut seen = self.matched_sets.clone();
        let of_root = |root: &Root| {
            BTreeSet::from_iter(root.appliers.iter().filter_map(|it| it.cluster_set.clone()))
        };
        let repeated = BTreeSet::from_iter(
            roots
                .iter()
                .flat_map(of_root)
                .filter(|set| !seen.insert(set.clone())),
        );

        let mut chosen: Vec<(usize, Vec<usize>)> = Vec::new();
        for position in order {
            let available = Vec::from_iter(self.is_matched.iter().map(|it| !it));
            let root = &mut roots[position];
            let all = root.appliers.iter().flat_map(Applier::with_descendants);
            let wanted = Vec::from_iter(all.flat_map(|it| self.copies(it)));
            let count = root.appliers.len();
            root.appliers.retain(|it| {
                it.cluster_set
                    .as_ref()
                    .is_none_or(|set| repeated.contains(set))
                    || !self.take_instances(it)
            });
            root.is_own = (root.appliers.len() < count) | self.take(&mut root.appliers, &available);

            if root.is_own {
                // What installs a cluster often lists documents that its appliers then manage.
                let has_document =
                    |applier: &Applier, at: usize| self.appliers[at].file == applier.file;
                root.appliers
                    .retain(|it| !self.copies(it).into_iter().any(|at| has_document(it, at)));
                chosen.push((position, wanted));
            } else if let Some((own, _)) = chosen
                .iter()
                .find(|(own, taken)| fits[*own] == fits[position] && *taken == wanted)
            {
                root.alike.clone_from(&names[*own]);
            }
        }
    }

    fn take(&mut self, appliers: &mut Vec<Applier>, available: &[bool]) -> bool {
        let mut has_live = false;
        appliers.retain_mut(|applier| {
            if let Some(position) = self.copies(applier).into_iter().find(|it| available[*it]) {
                self.record(position, applier);
                has_live = true;
                return false;
            }
            // If its parent is known not to be live, a child belongs to another cluster.
            if !self.view.is_complete && self.take(&mut applier.children, available) {
                (has_live, applier.is_above_live) = (true, true);
            }
            true
        });
        has_live
    }

    /// Returns the live appliers with the name and the files of a document.
    fn copies(&self, document: &Applier) -> Vec<usize> {
        let mut found = self.namesakes(document);
        let may_be_live = !document.is_open && !document.is_elsewhere;
        found.retain(|it| may_be_live && self.has_files_of(&self.appliers[*it], document));
        found
    }

    fn namesakes(&self, document: &Applier) -> Vec<usize> {
        let name = name_of(&document.owner);
        let mut found = match name.contains(UNKNOWN) {
            true => Vec::from_iter(0..self.appliers.len()),
            false => self.by_name.get(name).cloned().unwrap_or_default(),
        };
        found.retain(|position| {
            let live = &self.appliers[*position].owner;
            let has_namespace = match (&document.owner, live) {
                (
                    ApplierOwner::Flux { namespace, .. },
                    ApplierOwner::Flux {
                        namespace: live, ..
                    },
                ) => namespace.is_empty() || wildcard::matches(namespace, live),
                (document, live) => document.kind() == live.kind(),
            };
            has_namespace && wildcard::matches(name, name_of(live))
        });
        found
    }

    fn has_files_of(&self, live: &Applier, document: &Applier) -> bool {
        let has_path = live
            .paths()
            .any(|path| document.paths().any(|it| it == path))
            || (live.paths().next().is_none() && document.paths().next().is_none());
        let [own, written] =
            [live, document].map(|it| it.release.as_ref().map_or(&[][..], |it| &it.values_files));
        let are_unknown = own.is_empty() && !self.view.is_complete;
        has_path && (are_unknown || are_same_files(written, own))
    }
}

/// Whether each of the patterns matches the file at its position.
pub(super) fn are_same_files(patterns: &[RepoPath], files: &[RepoPath]) -> bool {
    let mut pairs = patterns.iter().zip(files);
    patterns.len() == files.len()
        && pairs.all(|(pattern, file)| wildcard::matches(pattern.as_str(), file.as_str()))
}
