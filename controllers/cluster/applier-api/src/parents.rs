//! Finds the applier whose inventory has another. Pure.

use std::collections::BTreeMap;

use model::ApplierOwner;

use crate::census::{Census, Name, Shape};

impl Census {
    /// Returns the parent of each applier and HelmRelease, among the appliers that `counts` selects. One that several
    /// claim has none.
    pub fn parents(&self, counts: impl Fn(&Shape) -> bool) -> BTreeMap<ApplierOwner, ApplierOwner> {
        let shapes = || self.appliers.iter().map(|listed| &listed.shape);
        let owners = BTreeMap::from_iter(shapes().map(|it| (Name::from(&it.applier), &it.owner)));
        let sets = BTreeMap::from_iter(self.sets.iter().map(|set| (&set.name, &set.children)));

        let mut claims = BTreeMap::<_, Vec<_>>::new();
        for parent in shapes().filter(|it| counts(it)) {
            let direct = &parent.contents.children;
            let generated = direct.iter().filter_map(|it| sets.get(it).copied());
            let appliers = direct.iter().chain(generated.flatten());
            let appliers = appliers.filter_map(|it| owners.get(it).copied().cloned());
            let releases = parent.contents.releases.iter().map(Name::release_mark);
            for child in appliers.chain(releases).filter(|it| *it != parent.owner) {
                claims.entry(child).or_default().push(&parent.owner);
            }
        }
        claims.retain(|_, parents| parents.len() == 1);
        let claims = claims.into_iter();
        claims.map(|(child, it)| (child, it[0].clone())).collect()
    }

    /// Returns the Applications of each set, by its name, if `counts` selects all of them.
    pub fn generated_by(
        &self,
        counts: impl Fn(&Shape) -> bool,
    ) -> BTreeMap<String, Vec<ApplierOwner>> {
        let shapes = self
            .appliers
            .iter()
            .map(|listed| &listed.shape)
            .filter(|it| counts(it));
        let owners = BTreeMap::from_iter(shapes.map(|it| (Name::from(&it.applier), &it.owner)));

        // A document need not have a namespace, so it could be that of either namesake.
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        self.sets
            .iter()
            .for_each(|set| by_name.entry(&set.name.name).or_default().push(set));
        by_name.retain(|_, sets| sets.len() == 1 && !sets[0].children.is_empty());

        let listed = by_name.into_iter().filter_map(|(name, sets)| {
            let children = sets[0]
                .children
                .iter()
                .map(|it| owners.get(it).copied().cloned());
            Some((name.clone(), children.collect::<Option<_>>()?))
        });
        listed.collect()
    }
}

impl Name {
    /// Returns how a HelmRelease marks its objects.
    pub(crate) fn release_mark(&self) -> ApplierOwner {
        ApplierOwner::HelmRelease {
            namespace: self.namespace.clone(),
            name: self.name.clone(),
        }
    }
}
