//! Finds the overrides of a folder with their states, and keeps them until one of their inputs changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kustomize::Cache;
use kustomize::change::marker::has_record;
use model::overrides::{Override, OverrideState};
use model::{Files, ReadError, RepoPath};

use super::Site;
use super::deployment::{Deployment, Key, keys_of};
use super::marks::Marks;
use super::removal::Removal;
use super::report::reports;
use super::state::{Judge, Verdict};
use super::trial::Trial;

/// One override in one commit.
#[derive(Debug, Clone, PartialEq)]
pub struct Found {
    /// One for each object that it is about.
    pub reports: Vec<Override>,
    /// The files whose change can change its state.
    pub inputs: Arc<BTreeSet<RepoPath>>,
    pub(super) key: Key,
    /// The same in each commit that has the override with this value and record.
    pub(super) identity: String,
    pub(super) state: OverrideState,
    /// A digest of what it hides now.
    pub(super) hidden: String,
    /// The identities of the items that its deployment's patches name only for their order, which have no record.
    pub(super) order_names: Arc<BTreeSet<String>>,
    /// Whether it has ended, and is as we wrote it.
    pub(super) may_be_cleaned: bool,
    /// Its line without the indentation.
    pub line: String,
}

/// The overrides of one folder.
#[derive(Default)]
pub struct Survey {
    /// The commit that was read last.
    files: Files,
    /// Its files with a record.
    recorded: BTreeSet<RepoPath>,
    /// The overrides of each deployment, with its files that have a record.
    known: BTreeMap<Key, (BTreeSet<RepoPath>, Vec<Found>)>,
}

impl Survey {
    /// Returns the overrides of the site's commit. A deployment is rendered only if one of its inputs has changed.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn update(&mut self, site: &mut Site<'_, '_>) -> Result<Vec<Found>, ReadError> {
        // An error leaves nothing that may be outdated.
        let Self {
            files: before,
            mut recorded,
            mut known,
        } = std::mem::take(self);
        let changed = site.tree.files.changes_since(&before).into_iter();
        let changed = BTreeSet::from_iter(changed.map(|change| change.path));
        for file in changed.iter().filter(|file| site.may_have_overrides(file)) {
            match site
                .tree
                .utf8_text(file)?
                .is_some_and(|text| has_record(&text))
            {
                true => recorded.insert(file.clone()),
                false => recorded.remove(file),
            };
        }

        let mut current = BTreeMap::new();
        for (key, files) in keys_of(site.folder, &recorded) {
            // An unknown state may be due to a neighbour, or to the cluster.
            let holds = |(earlier, found): &(BTreeSet<RepoPath>, Vec<Found>)| {
                let is_current = |it: &Found| {
                    it.state != OverrideState::Unknown && it.inputs.is_disjoint(&changed)
                };
                *earlier == files && !found.is_empty() && found.iter().all(is_current)
            };
            let entry = match known.remove(&key).filter(holds) {
                Some(entry) => entry,
                None => {
                    let found = examine(site, &key, &files)?;
                    (files, found)
                }
            };
            current.insert(key, entry);
        }

        let found = current
            .values()
            .flat_map(|(_, found)| found)
            .cloned()
            .collect();
        *self = Self {
            files: site.tree.files.clone(),
            recorded,
            known: current,
        };
        Ok(found)
    }
}

pub(super) fn examine(
    site: &mut Site<'_, '_>,
    key: &Key,
    files: &BTreeSet<RepoPath>,
) -> Result<Vec<Found>, ReadError> {
    let Some(deployment) = site.deployment(key, files)? else {
        return Ok(Vec::new());
    };
    site.with_cache(|site, cache| judge(site, &deployment, files, cache))
}

fn judge(
    site: &mut Site<'_, '_>,
    deployment: &Deployment<'_>,
    files: &BTreeSet<RepoPath>,
    cache: &mut Cache,
) -> Result<Vec<Found>, ReadError> {
    let tree = site.tree;
    let marks = super::read_marks(&deployment.key, tree, files, cache)?;
    let mut trial = Trial::new(deployment, &marks, tree, cache)?;
    let mut inputs = deployment.inputs(site.folder, trial.view.as_ref());
    inputs.extend(files.iter().cloned());

    let verdicts = Judge {
        trial: &mut trial,
        inputs: &inputs,
        is_private: &mut |file| site.is_private(deployment, file),
        cache,
    }
    .verdicts()?;

    // Only those of one object, so that no advice takes along the fix of another.
    let ended_beside = |verdict: &Verdict| {
        let subject = |it: &Verdict| it.effects.first().map(|effect| effect.subject);
        let has_ended =
            |it: &&Verdict| !matches!(it.state, OverrideState::Needed | OverrideState::Unknown);
        let ended = verdicts
            .iter()
            .filter(has_ended)
            .filter(|it| subject(it).is_some() && subject(it) == subject(verdict));
        Removal::new(&marks, &Vec::from_iter(ended.map(|it| it.place)), &[]).lines()
    };
    let inputs = Arc::new(inputs);
    let order_names = marks
        .places()
        .filter(|it| marks.keeps_order(*it) && marks.is_own(*it));
    let order_names = Arc::new(BTreeSet::from_iter(
        order_names.map(|it| identity(&marks, it)),
    ));
    let found = verdicts.iter().map(|verdict| Found {
        reports: reports(deployment, &marks, verdict, &ended_beside(verdict)),
        inputs: Arc::clone(&inputs),
        key: deployment.key.clone(),
        identity: identity(&marks, verdict.place),
        state: verdict.state,
        hidden: hidden(verdict),
        order_names: Arc::clone(&order_names),
        may_be_cleaned: has_ended(verdict) && is_as_written(&marks, verdict),
        line: marks.line(verdict.place).trim().to_owned(),
    });
    Ok(found.collect())
}

pub(super) fn identity(marks: &Marks, place: super::marks::Place) -> String {
    let (record, checksum) = (marks.record_text(place), marks.checksum(place));
    format!("{} {record:?} {checksum:?}", marks.label(place))
}

fn hidden(verdict: &Verdict) -> String {
    let values = match verdict.state {
        OverrideState::Redundant => Vec::new(),
        _ => verdict.effects.iter().map(|it| it.hidden.clone()).collect(),
    };
    super::record::checksum(&serde_json::json!([values, verdict.stops_applier]))
}

fn has_ended(verdict: &Verdict) -> bool {
    use OverrideState::{Lapsed, Redundant, Superseded};
    verdict.stops_applier
        || verdict.keeps_item
        || matches!(verdict.state, Redundant | Superseded | Lapsed)
}

fn is_as_written(marks: &Marks, verdict: &Verdict) -> bool {
    let place = verdict.place;
    let has_its_value = match marks.record(place) {
        Some(record) => record.checksum.is_some() && record.checksum == marks.checksum(place),
        None => marks.keeps_order(place),
    };
    has_its_value && marks.is_own(place) && !marks.has_persons_comment(place)
}
