//! The second stage: what each applier that reads a changed file makes of it, with the settings that the commit gives it.
//!
//! Only the affected part of a build is rendered. Both sides get the same settings, because the search that has changed
//! those has asked [`settings`](super::settings) what else they do.

use std::cell::{LazyCell, OnceCell};
use std::collections::BTreeMap;

use deployed::Change;
use kustomize::Cache;
use manifests::folder::AcceptedFolder;
use manifests::plan::{DeployedBuilds, Part, RenderedFolder, Supply, comparable, differ};
use model::fields::diff_by_name;
use model::{ApplierBuild, ApplierOwner, FieldPath, FileTree, ReadError};

use super::builds::{Builds, says_the_same};
use super::goal::{Goal, Wanted, Write};
use super::{Rejection, new_objects};
use crate::{Helm, Obstacle, Route, Site, Stop, lend};

pub(super) struct Stage<'a> {
    pub(super) site: Site<'a>,
    pub(super) folder: AcceptedFolder<'a>,
    pub(super) after: FileTree<'a>,
    pub(super) builds: &'a Builds<'a>,
    pub(super) allows: &'a dyn Fn(&Change) -> bool,
}

/// One part of a build, with the changes that it must deploy.
struct Affected<'a> {
    supply: Supply<'a>,
    wanted: Vec<(&'a Wanted, Supply<'a>)>,
}

impl<'a> Stage<'a> {
    pub(super) fn verify(
        &self,
        goal: &'a Goal,
        mut helm: Helm<'_, '_>,
        cache: &mut Cache,
    ) -> Result<Vec<Rejection>, ReadError> {
        let mut before = DeployedBuilds::new(self.folder, self.site.tree);
        let parts = self.affected(goal, &before);

        let mut by_applier = BTreeMap::<_, Vec<_>>::new();
        for (wanted, supply) in parts.values().flat_map(|it| &it.wanted) {
            by_applier
                .entry(supply.owner())
                .or_default()
                .push((*wanted, supply));
        }
        let mut rejections = Vec::new();
        for (applier, own) in by_applier {
            let wanted = Vec::from_iter(own.iter().map(|(it, _)| *it));
            match self.settings_of(applier, &wanted, lend(&mut helm)) {
                Ok(Some(build)) => before.set_settings(own[0].1, build)?,
                // A parent that fails leaves the applier as it is.
                Ok(None) | Err(Stop::Refused(_)) => {}
                Err(Stop::Waits(reason)) => {
                    rejections.extend(wanted.iter().map(|it| Rejection::waiting(&it.id, &reason)));
                }
                Err(Stop::Read(error)) => return Err(error),
            }
        }
        if !rejections.is_empty() {
            return Ok(rejections);
        }

        let renders = Renders {
            stage: self,
            folder: RenderedFolder::of(self.folder, self.site.tree, self.site.policy),
            after: before.in_tree(self.after),
            before,
            in_files: OnceCell::new(),
        };
        for part in parts.values() {
            rejections.extend(renders.judge(part, cache)?);
        }
        Ok(rejections)
    }

    fn affected(
        &self,
        goal: &'a Goal,
        builds: &DeployedBuilds<'a>,
    ) -> BTreeMap<Part, Affected<'a>> {
        let mut parts = BTreeMap::new();
        let mut add = |supply: Supply<'a>, wanted: Option<&'a Wanted>| {
            let part = parts.entry(supply.part()).or_insert_with(|| Affected {
                supply: supply.clone(),
                wanted: Vec::new(),
            });
            part.wanted.extend(wanted.map(|it| (it, supply)));
        };
        for wanted in &goal.0 {
            let supply = match &wanted.write {
                Write::NewDocument(_, file) => builds.supply_of_new(file),
                _ => builds.supply(&wanted.id, wanted.applier.as_ref()),
            };
            supply.into_iter().for_each(|it| add(it, Some(wanted)));
        }

        let built = self
            .builds
            .roots
            .iter()
            .map(|(root, file)| (*file, Some(*root)));
        let plain = self.builds.files.iter().map(|file| (*file, None));
        for (file, root) in built.chain(plain) {
            let supplies = builds.supplies(file, root).into_iter();
            supplies.for_each(|it| add(it, None));
        }
        parts
    }

    /// Returns an applier's build with the settings of its document, or `None` for those of the live applier.
    fn settings_of(
        &self,
        applier: &ApplierOwner,
        wanted: &[&Wanted],
        helm: Helm<'_, '_>,
    ) -> Result<Option<ApplierBuild>, Stop> {
        let Site {
            tree,
            policy,
            readers,
            ..
        } = self.site;
        let route = policy
            .takes_all_routes()
            .then(|| Route::of(readers, applier));
        let Some(route) = route.flatten() else {
            return Ok(None);
        };
        let changes_settings = wanted
            .iter()
            .any(|it| matches!(it.write, Write::Settings(_)));
        // The render of a set or a parent chart grows with its applications, and we add no override there. So only an edit
        // that seems to need no commit can be one that takes back a setting.
        let is_generated = route.parent.known_document(applier, tree.files).is_none();
        if is_generated && !changes_settings && wanted.iter().all(|it| it.changes_files()) {
            return Ok(None);
        }
        let tree = if changes_settings { self.after } else { tree };
        match route.document(tree, helm)? {
            Some((_, document)) => Ok(route.build_in(tree, &document)?),
            None => Ok(None),
        }
    }
}

/// The appliers' builds before and after a proposal.
struct Renders<'a> {
    stage: &'a Stage<'a>,
    folder: RenderedFolder<'a>,
    before: DeployedBuilds<'a>,
    after: DeployedBuilds<'a>,
    /// What the proposal changes before any applier has added its values.
    in_files: OnceCell<Vec<Change>>,
}

impl<'a> Renders<'a> {
    fn judge(&self, part: &Affected<'a>, cache: &mut Cache) -> Result<Vec<Rejection>, ReadError> {
        let mut rejections = Vec::from_iter(
            part.wanted
                .iter()
                .filter_map(|(it, _)| self.missing_setting(it, part)),
        );
        // Otherwise the first stage has rendered the same.
        if !self.after.changes_values(&part.supply) {
            return Ok(rejections);
        }
        let (old, new) = (
            self.before.output(&part.supply),
            self.after.output(&part.supply),
        );
        if old
            .as_ref()
            .is_some_and(|it| it.is_broken_in(new.as_deref()))
        {
            return Ok(
                part.reject_writes("the build of another applier would fail", |it, _| {
                    it.rejected()
                }),
            );
        }

        for (wanted, supply) in &part.wanted {
            rejections.extend(match &wanted.write {
                Write::NewDocument(object, file) if !self.folder.contains(&wanted.id) => {
                    new_objects::verify(&self.folder, (&self.after, supply), (object, file), cache)
                }
                _ => self.undone_fields(wanted, supply, cache),
            });
        }
        // A render without the applier's patches shows nothing of them.
        let both = old
            .zip(new)
            .filter(|(old, new)| old.is_complete && new.is_complete);
        let Some((old, new)) = both.filter(|_| rejections.is_empty()) else {
            return Ok(rejections);
        };

        for change in new.changes_since(&old) {
            let own = part
                .wanted
                .iter()
                .find(|(_, it)| *it.provenance() == change.provenance);
            let own = own.map(|(it, _)| *it).filter(|it| it.edit().is_some());
            match own {
                _ if self.is_expected(&change, own, cache)? => {}
                Some(own) if own.changes_files() => rejections.push(own.rejected()),
                _ => {
                    return Ok(part.reject_writes(
                        "an applier would also change something that nobody has edited",
                        |it, obstacle| Rejection::of_object(&it.id, obstacle),
                    ));
                }
            }
        }
        Ok(rejections)
    }

    /// Rejects an edit that the settings of its applier do not give after all.
    fn missing_setting(&self, wanted: &Wanted, part: &Affected<'a>) -> Option<Rejection> {
        let Write::Settings(edit) = &wanted.write else {
            return None;
        };
        let output = self.after.output(&part.supply).filter(|it| it.is_complete);
        let object = output.and_then(|it| edit.find_in(&it));
        let has_arrived = object.is_some_and(|it| edit.open_in(&it.value).is_empty());
        let obstacle = Obstacle::new("the settings of its applier would not deploy it");
        (!has_arrived).then(|| Rejection::of_object(&wanted.id, &obstacle))
    }

    /// Rejects the fields that the applier decides, and to which it gives another value than the live object has.
    fn undone_fields(
        &self,
        wanted: &Wanted,
        supply: &Supply<'a>,
        cache: &mut Cache,
    ) -> Option<Rejection> {
        let edit = wanted.edit().filter(|_| !wanted.fields.is_empty())?;
        let deployed = self.after.value(supply, edit)?;
        let in_files = self.after.value_in_files(supply, edit, cache)?;
        let live = self.folder.matching(&deployed, edit);

        // The files get no value that the live applier supplies, even if a commit has dropped that setting.
        let by_live_applier = LazyCell::new(|| self.folder.deployed(edit));
        let is_appliers = |field: &FieldPath| {
            differ(field, &deployed, &in_files)
                || by_live_applier.as_ref().is_some_and(|it| it.changes(field))
        };
        let mut fields = wanted.fields.clone();
        fields.retain(|field| differ(field, &deployed, &live) && is_appliers(field));
        (!fields.is_empty()).then(|| Rejection::Fields(wanted.id.clone(), fields))
    }

    /// Returns whether the files explain a change. A patch by index may hit another item after a removal.
    fn is_expected(
        &self,
        change: &Change,
        own: Option<&Wanted>,
        cache: &mut Cache,
    ) -> Result<bool, ReadError> {
        let Stage {
            site,
            after,
            builds,
            allows,
            ..
        } = self.stage;
        if self.in_files.get().is_none() {
            let changes = builds.changes([site.tree, *after], cache)?;
            self.in_files.get_or_init(|| changes);
        }
        let in_files = self.in_files.get().into_iter().flatten();
        let in_files = Vec::from_iter(in_files.filter(|it| it.provenance == change.provenance));

        let mut fields = fields_of(change);
        // The applier knows an item by the value of the variable in its name.
        let public = |field: FieldPath| match field.to_string().contains("${") {
            true => field.without_items(),
            false => field,
        };
        let explained = Vec::from_iter(in_files.into_iter().flat_map(fields_of).map(public));
        // A patch of the applier may refer to a generated object.
        let is_new_hash = |field: &FieldPath| {
            let [old, new] = [&change.old, &change.new].map(|it| field.get(it.as_ref()?));
            old.zip(new)
                .is_some_and(|(old, new)| says_the_same(old, new))
        };
        fields.retain(|field| !is_new_hash(field));
        fields.retain(|field| !explained.iter().any(|it| it.overlaps(field)));
        if let (Some(own), Some(new)) = (own, &change.new)
            && let Some(edit) = own.edit()
        {
            let deployed = comparable(new, edit);
            let live = self.folder.matching(&deployed, edit);
            let is_edited = |field: &FieldPath| own.fields.iter().any(|it| it.overlaps(field));
            fields.retain(|field| !is_edited(field) && differ(field, &deployed, &live));
        }
        Ok(fields.is_empty() || allows(change))
    }
}

/// The root stands for a new or a removed object.
fn fields_of(change: &Change) -> Vec<FieldPath> {
    match (&change.old, &change.new) {
        (Some(old), Some(new)) => diff_by_name(old, new),
        _ => vec![FieldPath::default()],
    }
}

impl Affected<'_> {
    /// Rejects the writes of this part, or else those of the file that it reads.
    fn reject_writes(
        &self,
        reason: &str,
        reject: fn(&Wanted, &Obstacle) -> Rejection,
    ) -> Vec<Rejection> {
        let obstacle = Obstacle {
            file: Some(self.supply.provenance().file.clone()),
            ..Obstacle::new(reason)
        };
        let writes = self.wanted.iter().filter(|(it, _)| it.changes_files());
        let rejections = Vec::from_iter(writes.map(|(it, _)| reject(it, &obstacle)));
        match rejections.is_empty() {
            true => vec![Rejection::Files(obstacle)],
            false => rejections,
        }
    }
}

impl Wanted {
    fn rejected(&self) -> Rejection {
        let fields = match self.fields.is_empty() {
            true => vec![FieldPath::default()],
            false => self.fields.clone(),
        };
        Rejection::Fields(self.id.clone(), fields)
    }
}
