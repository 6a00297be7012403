//! Undoes a cleanup with its cause, from the cleanup's own diff.

use std::collections::{BTreeMap, BTreeSet};

use kustomize::change::marker::has_record;
use model::overrides::{Override, OverrideState};
use model::{FileTree, ReadError, RepoPath};

use super::cleanup::{Cleanup, changes_only_their_fields, is_verified, without};
use super::deployment::{Key, keys_of};
use super::removal::Contents;
use super::survey::{Found, examine};
use super::{Site, inverse};

/// The text of each file of a cleanup, before and after it.
#[derive(Debug, Clone, Default)]
pub struct CleanupDiff(pub BTreeMap<RepoPath, [Option<String>; 2]>);

/// What the revert of a cleanup's cause leads to.
#[derive(Debug)]
pub enum Restoration {
    /// No override is missed.
    Needless,
    Planned(Cleanup),
    /// These overrides would apply again, and cannot be put back.
    Impossible(Vec<Override>),
}

impl CleanupDiff {
    fn removes(&self, found: &Found) -> bool {
        let count = |text: &Option<String>| {
            text.as_ref()
                .map_or(0, |it| it.matches(&found.line).count())
        };
        let file = found.reports.first().and_then(|it| self.0.get(&it.file));
        file.is_some_and(|[before, after]| count(before) > count(after))
    }

    /// Returns its files without it, and whether that is exact. A file whose lines have changed since is as it was before
    /// the cleanup, which still shows what the other files have now.
    fn reverted(&self, tree: FileTree<'_>) -> Result<(Contents, bool), ReadError> {
        let (mut files, mut is_exact) = (Contents::new(), true);
        for (file, [before, after]) in &self.0 {
            let text = match (before, after, tree.utf8_text(file)?) {
                (Some(before), None, None) => Some(before.clone()),
                (Some(before), Some(after), Some(now)) => inverse::reverted([before, after], &now),
                _ => None,
            };
            is_exact &= text.is_some();
            let text = text.or_else(|| before.clone());
            files.insert(file.clone(), text.map(String::into_bytes));
        }
        Ok((files, is_exact))
    }

    /// Returns the overrides that it has removed, as they would be in a site if they were put back.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn removed_overrides(&self, site: &mut Site<'_, '_>) -> Result<Vec<Found>, ReadError> {
        let (files, _) = self.reverted(site.tree)?;
        let mut found = site.with_files(&files, |site| overrides_in(site, &files))?;
        found.retain(|it| self.removes(it));
        Ok(found)
    }

    /// Plans to put its overrides back, after a revert of its cause. `earlier` are the overrides before that cause, and `now`
    /// those of the site.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn restore(
        &self,
        site: &mut Site<'_, '_>,
        earlier: &[Found],
        now: &[Found],
    ) -> Result<Restoration, ReadError> {
        let is_missed = |it: &&Found| self.removes(it) && !it.is_replaced_by_one_of(now);
        let missed = Vec::from_iter(earlier.iter().filter(is_missed));
        if missed.is_empty() {
            return Ok(Restoration::Needless);
        }
        let impossible =
            || Restoration::Impossible(missed.iter().flat_map(|it| it.reports.clone()).collect());
        let (mut files, true) = self.reverted(site.tree)? else {
            return Ok(impossible());
        };
        let mut back = site.with_files(&files, |site| overrides_in(site, &files))?;
        // Another object may have an override with the same line. One that has returned in part has another state.
        let is_there = |it: &Found| {
            let mut all = now.iter();
            all.any(|other| (&other.identity, other.state) == (&it.identity, it.state))
        };
        back.retain(|it| self.removes(it) && !is_there(it));
        if back.is_empty() || back.iter().any(|it| it.state == OverrideState::Unknown) {
            return Ok(impossible());
        }

        // An override stays away from a value that somebody has set since.
        let applies_again = |it: &Found| {
            missed.iter().any(|old| {
                old.identity == it.identity && (it.is_needed() || it.hidden == old.hidden)
            })
        };
        let (due, overtaken): (Vec<_>, Vec<_>) = back.into_iter().partition(applies_again);
        if due.is_empty() {
            return Ok(Restoration::Needless);
        }
        if !overtaken.is_empty() {
            let overtaken = Vec::from_iter(&overtaken);
            match site.with_files(&files, |site| without(site, &overtaken))? {
                Some((_, fewer)) => files.extend(fewer),
                None => return Ok(impossible()),
            }
        }
        files.retain(|file, content| content.is_some() || site.tree.files.get(file).is_some());

        // One release can end the overrides of several deployments.
        let mut by_key: BTreeMap<&Key, Vec<&Found>> = BTreeMap::new();
        for found in &due {
            by_key.entry(&found.key).or_default().push(found);
        }
        let mut unproven = BTreeSet::new();
        for (file, content) in &files {
            let is_changed = site.tree.utf8_text(file)?.map(String::into_bytes) != *content;
            unproven.extend(is_changed.then_some(file));
        }
        for (key, found) in by_key {
            let mut own = files.clone();
            own.retain(|file, _| found.iter().any(|it| it.inputs.contains(file)));
            if !is_proven(site, (key, &found), &own)? {
                return Ok(impossible());
            }
            unproven.retain(|file| !own.contains_key(*file));
        }
        Ok(match unproven.is_empty() {
            true => Restoration::Planned(Cleanup {
                files,
                overrides: due,
            }),
            false => impossible(),
        })
    }
}

/// Whether some files bring back the overrides of one deployment, and change nothing else.
fn is_proven(
    site: &mut Site<'_, '_>,
    (key, due): (&Key, &[&Found]),
    files: &Contents,
) -> Result<bool, ReadError> {
    let (tip, recorded) = (site.tree, files_with_record(files));
    let deployment = site.with_files(files, |site| {
        let Some(deployment) = site.deployment(key, &recorded)? else {
            return Ok(None);
        };
        let tree = site.tree;
        let is_exact = site.with_cache(|_, cache| {
            changes_only_their_fields(&deployment, [tree, tip], (due, &recorded), cache)
        })?;
        Ok(is_exact.then_some(deployment))
    })?;
    deployment.map_or(Ok(false), |it| is_verified(site, &it, files))
}

impl Found {
    /// Whether it hides the value that it has recorded.
    pub fn is_needed(&self) -> bool {
        self.state == OverrideState::Needed
    }

    /// Whether a later fix of its field is among some overrides.
    pub fn is_replaced_by_one_of(&self, others: &[Self]) -> bool {
        let mut theirs = others.iter().flat_map(|it| &it.reports);
        theirs.any(|other| {
            self.reports
                .iter()
                .any(|own| own.subject() == other.subject())
        })
    }
}

fn files_with_record(files: &Contents) -> BTreeSet<RepoPath> {
    let has_one = |bytes: &Vec<u8>| has_record(&String::from_utf8_lossy(bytes));
    let files = files
        .iter()
        .filter(|(_, bytes)| bytes.as_ref().is_some_and(has_one));
    files.map(|(file, _)| file.clone()).collect()
}

fn overrides_in(site: &mut Site<'_, '_>, files: &Contents) -> Result<Vec<Found>, ReadError> {
    let mut recorded = files_with_record(files);
    recorded.retain(|it| site.may_have_overrides(it));
    let mut found = Vec::new();
    for (key, files) in keys_of(site.folder, &recorded) {
        found.extend(examine(site, &key, &files)?);
    }
    Ok(found)
}
