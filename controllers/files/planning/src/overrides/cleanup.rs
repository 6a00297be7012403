//! Decides which overrides a commit has ended, and plans their removal.

use std::collections::{BTreeMap, BTreeSet};

use kustomize::Cache;
use model::overrides::OverrideState;
use model::{FileTree, ReadError, RepoPath};
use routes::verify::{self, Goal, Proposal};

use super::Site;
use super::deployment::{Deployment, Key, View, keys_of};
use super::effect::Effect;
use super::marks::{Marks, Place};
use super::removal::{Contents, Removal};
use super::survey::{Found, identity};
use super::trial::Trial;

/// What one commit has to do with an override that has ended since.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// It has changed what the override hides.
    Ended,
    /// It has added the override, as the revert of a cleanup does, or has only made it lapse.
    Keeps,
    /// An earlier commit has to be asked.
    Unrelated,
    /// The commit before it cannot be rendered. An earlier one has to be asked, even if it has been asked before.
    Repairs,
}

impl Found {
    /// Whether it has ended, and nobody has changed its lines.
    pub fn may_be_cleaned(&self) -> bool {
        self.may_be_cleaned
    }

    /// Compares it with the overrides before a commit, after which it was as it is now.
    pub fn cause(&self, before: &[Found]) -> Cause {
        let Some(earlier) = before.iter().find(|it| it.identity == self.identity) else {
            let was_harmless = before
                .iter()
                .any(|it| it.order_names.contains(&self.identity));
            return if was_harmless {
                Cause::Ended
            } else {
                Cause::Keeps
            };
        };
        let is_unchanged = (earlier.state, &earlier.hidden) == (self.state, &self.hidden);
        match (earlier.state, self.state) {
            _ if is_unchanged => Cause::Unrelated,
            (OverrideState::Unknown | OverrideState::Moved, _) => Cause::Repairs,
            // A lapsed entry stays for one release, so that a rollback restores the fix.
            (before, OverrideState::Lapsed) if before != OverrideState::Lapsed => Cause::Keeps,
            _ => Cause::Ended,
        }
    }
}

/// The files in which some overrides are removed, renumbered or restored.
#[derive(Debug, Default)]
pub struct Cleanup {
    pub files: Contents,
    pub overrides: Vec<Found>,
}

/// Plans the removal of ended overrides, and the new indices of moved ones. Those of a deployment stay if it cannot be
/// proven to change nothing else.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn clean_up(site: &mut Site<'_, '_>, ended: &[Found]) -> Result<Cleanup, ReadError> {
    let mut by_key: BTreeMap<&Key, Vec<&Found>> = BTreeMap::new();
    for found in ended.iter().filter(|it| it.may_be_cleaned) {
        by_key.entry(&found.key).or_default().push(found);
    }

    let mut cleanup = Cleanup::default();
    for found in by_key.into_values() {
        if let Some((deployment, contents)) = without(site, &found)?
            && is_verified(site, &deployment, &contents)?
        {
            cleanup.files.extend(contents);
            cleanup.overrides.extend(found.into_iter().cloned());
        }
    }
    Ok(cleanup)
}

/// Returns the deployment of some overrides and its files without them, if it then differs only in their fields.
pub(super) fn without<'h>(
    site: &mut Site<'_, 'h>,
    found: &[&Found],
) -> Result<Option<(Deployment<'h>, Contents)>, ReadError> {
    let reports = found.iter().flat_map(|it| &it.reports);
    let files = BTreeSet::from_iter(reports.map(|it| it.file.clone()));
    let keys = Vec::from_iter(keys_of(site.folder, &files).into_keys());
    let [key] = &keys[..] else {
        return Ok(None);
    };
    let Some(deployment) = site.deployment(key, &files)? else {
        return Ok(None);
    };
    let tree = site.tree;
    let contents =
        site.with_cache(|_, cache| removal(&deployment, tree, (found, &files), cache))?;
    Ok(contents.map(|it| (deployment, it)))
}

fn places_of(marks: &Marks, found: &[&Found]) -> Vec<Place> {
    let is_found = |it: &Place| {
        found
            .iter()
            .any(|found| found.identity == identity(marks, *it))
    };
    marks
        .places()
        .filter(|it| marks.is_own(*it))
        .filter(is_found)
        .collect()
}

fn removal(
    deployment: &Deployment<'_>,
    tree: FileTree<'_>,
    (found, files): (&[&Found], &BTreeSet<RepoPath>),
    cache: &mut Cache,
) -> Result<Option<Contents>, ReadError> {
    let marks = super::read_marks(&deployment.key, tree, files, cache)?;
    let mut trial = Trial::new(deployment, &marks, tree, cache)?;
    let mut ended = found.to_vec();
    ended.retain(|it| it.state != OverrideState::Moved);
    let places = places_of(&marks, &ended);

    let (gone, renumbered) = (trial.gone.clone(), trial.renumbered(cache)?);
    let removal = Removal::new(&marks, &places, &gone).with_lines(&renumbered.lines);
    let contents = removal.contents();
    let Some(after) = trial.view_of(&contents, cache)? else {
        return Ok(None);
    };
    if places.len() != ended.len() || removal.takes_a_comment() {
        return Ok(None);
    }

    let expected = [
        trial.unwanted.clone(),
        effects_of(&mut trial, &places, cache)?,
    ]
    .concat();
    let is_rejected = |it: &Effect| {
        expected
            .iter()
            .any(|own| own.is_same_field(it) && own.hidden.is_none() && own.value.is_some())
    };
    let still_fails = deployment
        .rejected_containers(&after)
        .iter()
        .any(is_rejected);
    Ok((differs_only_in(&trial, &after, &expected) && !still_fails).then_some(contents))
}

/// Whether the first tree, which has some overrides, differs from the second only in their fields.
pub(super) fn changes_only_their_fields(
    deployment: &Deployment<'_>,
    [with, without]: [FileTree<'_>; 2],
    (found, files): (&[&Found], &BTreeSet<RepoPath>),
    cache: &mut Cache,
) -> Result<bool, ReadError> {
    let marks = super::read_marks(&deployment.key, with, files, cache)?;
    let mut trial = Trial::new(deployment, &marks, with, cache)?;
    let places = places_of(&marks, found);
    let expected = effects_of(&mut trial, &places, cache)?;
    let without = deployment.view(without, cache)?;
    Ok(trial.view.is_some()
        && places.len() == found.len()
        && without.is_none_or(|it| differs_only_in(&trial, &it, &expected)))
}

fn effects_of(
    trial: &mut Trial<'_>,
    places: &[Place],
    cache: &mut Cache,
) -> Result<Vec<Effect>, ReadError> {
    let mut effects = Vec::new();
    for place in places {
        effects.extend(trial.effects(*place, cache)?.unwrap_or_default());
    }
    Ok(effects)
}

/// Files that cannot be rendered have nothing to compare.
fn differs_only_in(trial: &Trial<'_>, other: &View, fields: &[Effect]) -> bool {
    let is_expected = |it: &Effect| fields.iter().any(|own| own.is_same_field(it));
    trial.view.as_ref().is_none_or(|view| {
        let effects = trial.deployment.effects(view, other);
        effects.is_some_and(|all| all.iter().all(is_expected))
    })
}

/// Whether the files are this environment's alone, and verify with no change in other objects.
pub(super) fn is_verified(
    site: &mut Site<'_, '_>,
    deployment: &Deployment<'_>,
    contents: &Contents,
) -> Result<bool, ReadError> {
    // The folder may be refused before the cleanup, and its readers unknown. A removed patch has its entry's readers.
    let (tree, policy) = (site.tree, site.policy);
    site.with_files(contents, |cleaned| {
        let is_built = |root| cleaned.folder.renders().any(|(it, _)| it == root);
        if cleaned.folder.accept().is_err() || !deployment.roots.iter().all(is_built) {
            return Ok(false);
        }
        for (file, _) in contents.iter().filter(|(_, content)| content.is_some()) {
            if !cleaned.is_private(deployment, file)? {
                return Ok(false);
            }
        }

        let members = deployment.members.iter();
        let proposal = Proposal {
            files: contents,
            proven: &Contents::new(),
            allows: &|change| members.clone().any(|it| it.is(&change.provenance)),
        };
        let folder = (&mut *cleaned.folder, tree, policy);
        Ok(verify::in_folder(folder, None, &Goal::default(), proposal)?.is_empty())
    })
}
