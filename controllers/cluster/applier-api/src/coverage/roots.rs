//! Finds the roots for a target, for `init`. Pure.
//!
//! Tenants can create appliers too, so only an applier in the namespace of Flux or Argo CD vouches for one elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use deployed::Index;
use model::{FileTree, ReadError};

use super::Rules;
use super::lineage::{Descent, descents, parentless};
use crate::census::{Census, Name, Shape};

/// The roots that lead to a repository.
#[derive(Debug, Default)]
pub struct Roots {
    /// Those in the namespace of Flux or Argo CD, and those that an applier of that namespace deploys directly.
    pub trusted: BTreeSet<Name>,
    /// The other topmost appliers of the repository. An administrator has to name them.
    pub unconfirmed: BTreeSet<Name>,
}

/// Which applier or generator deploys which.
struct Hierarchy<'a> {
    census: &'a Census,
    rules: &'a Rules<'a>,
    appliers: BTreeMap<Name, &'a Shape>,
    /// The appliers that follow the target's repository and branch.
    followers: BTreeSet<Name>,
}

impl Roots {
    /// `rules` has the roots of the existing target, if any. `applier_namespaces` are those of Flux and Argo CD.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn find(
        census: &Census,
        rules: &Rules<'_>,
        applier_namespaces: &BTreeSet<String>,
        tree: FileTree<'_>,
    ) -> Result<Self, ReadError> {
        let hierarchy = Hierarchy::of(census, rules);
        let is_trusted = |name: &Name| applier_namespaces.contains(&name.namespace);
        let mut tops = parentless(census, is_trusted);
        tops.retain(|top| !hierarchy.first_followers(top).is_empty());

        let mut unreached = hierarchy.topmost_followers();
        unreached.retain(|name| !tops.contains(name));
        let mut roots = Self::default();
        // That is the usual case, and it needs no file.
        if unreached.is_empty() && tops.is_subset(&hierarchy.followers) {
            roots.trusted = tops;
            return Ok(roots);
        }

        let declared = Index::default().declared_kustomizations(tree)?;
        let reached_from = |roots: &[String]| {
            let mut reached = descents(census, &Rules { roots, ..*rules }, tree, &declared)?;
            // One that differs from its document counts as reached: as a root it would escape that check.
            reached.retain(|_, descent| *descent != Descent::Undocumented);
            Ok::<_, ReadError>(BTreeSet::from_iter(reached.into_keys()))
        };
        let from_tops = reached_from(&Vec::from_iter(tops.iter().map(Name::key)))?;
        let from_stored = reached_from(rules.roots)?;
        let is_reached = |name: &Name| from_tops.contains(name) || from_stored.contains(name);

        for top in tops {
            let followers = hierarchy.first_followers(&top);
            // Where it reaches them it is the better root, because it also covers later ones.
            let is_generator = !hierarchy.appliers.contains_key(&top);
            if is_generator || !followers.is_disjoint(&from_tops) {
                roots.trusted.insert(top);
            }
            for follower in followers.iter().filter(|name| !is_reached(name)) {
                let root = hierarchy.generator_or_itself(follower);
                if hierarchy.parents(root).any(is_trusted) {
                    roots.trusted.insert(root.clone());
                }
            }
        }

        let unreached = unreached.iter().filter(|name| !is_reached(name));
        let others = unreached.map(|name| hierarchy.generator_or_itself(name));
        roots.unconfirmed = others
            .filter(|root| !roots.trusted.contains(root))
            .cloned()
            .collect();
        Ok(roots)
    }
}

impl<'a> Hierarchy<'a> {
    fn of(census: &'a Census, rules: &'a Rules<'a>) -> Self {
        let shapes = census.appliers.iter().map(|listed| &listed.shape);
        let appliers = BTreeMap::from_iter(shapes.map(|shape| (Name::from(&shape.applier), shape)));
        let followers = appliers
            .iter()
            .filter(|(_, shape)| rules.follows_branch(shape))
            .map(|(name, _)| name.clone())
            .collect();
        Self {
            census,
            rules,
            appliers,
            followers,
        }
    }

    fn children(&self, parent: &Name) -> impl Iterator<Item = &'a Name> + use<'a> {
        let of_applier = self.appliers.get(parent).copied();
        let of_generator = || self.census.sets.iter().find(|set| set.name == *parent);
        let children = of_applier
            .map(|shape| &shape.contents.children)
            .or_else(|| of_generator().map(|set| &set.children));
        children.into_iter().flatten()
    }

    /// Returns the appliers that deploy this one. An inventory of another cluster lists only a namesake.
    fn parents(&self, child: &Name) -> impl Iterator<Item = &Name> {
        let deploys_child = move |shape: &Shape| {
            shape.contents.children.contains(child) && self.rules.deploys_beside_appliers(shape)
        };
        self.appliers
            .iter()
            .filter(move |(_, shape)| deploys_child(shape))
            .map(|(name, _)| name)
    }

    /// Returns the first follower on each way down from `top`, which may be one itself.
    fn first_followers(&self, top: &Name) -> BTreeSet<Name> {
        let (mut seen, mut open) = (BTreeSet::new(), vec![top]);
        while let Some(name) = open.pop() {
            if seen.insert(name.clone()) && !self.followers.contains(name) {
                open.extend(self.children(name).map(|child| child as &Name));
            }
        }
        &seen & &self.followers
    }

    /// Returns the followers that have no other above them.
    fn topmost_followers(&self) -> BTreeSet<Name> {
        let mut topmost = self.followers.clone();
        for follower in &self.followers {
            // The root of `flux bootstrap` deploys itself.
            for child in self.children(follower).filter(|child| *child != follower) {
                for below in self.first_followers(child) {
                    topmost.remove(&below);
                }
            }
        }
        topmost
    }

    /// Prefers the generator of an applier, which also covers the next one. That works only within its namespace.
    fn generator_or_itself<'n>(&'n self, applier: &'n Name) -> &'n Name {
        let mut sets = self.census.sets.iter();
        sets.find(|set| set.name.namespace == applier.namespace && set.children.contains(applier))
            .map_or(applier, |set| &set.name)
    }
}
