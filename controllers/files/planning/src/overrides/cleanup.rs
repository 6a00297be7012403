//! Decides which overrides a commit has ended, and plans their removal.

use std::collections::{BTreeMap, BTreeSet};

use kustomize::Cache;
use kustomize::overlay::Overlay;
use manifests::Mode;
use model::overrides::OverrideState;
use model::{ReadError, RepoPath};
use routes::verify::{self, Goal, Proposal};

use super::Site;
use super::deployment::{Deployment, Key, keys_of};
use super::effect::Effect;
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
            (OverrideState::Unknown, _) => Cause::Repairs,
            // A lapsed entry stays for one release, so that a rollback restores the fix.
            (before, OverrideState::Lapsed) if before != OverrideState::Lapsed => Cause::Keeps,
            _ => Cause::Ended,
        }
    }
}

/// The files without some overrides.
#[derive(Debug, Default)]
pub struct Cleanup {
    pub files: Contents,
    pub removed: Vec<Found>,
}

/// Plans the removal of ended overrides. Those of a deployment stay if it cannot be proven to change nothing else.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn clean_up(site: &mut Site<'_, '_>, ended: &[Found]) -> Result<Cleanup, ReadError> {
    let mut by_key: BTreeMap<&Key, Vec<&Found>> = BTreeMap::new();
    for found in ended.iter().filter(|it| it.may_be_cleaned) {
        by_key.entry(&found.key).or_default().push(found);
    }

    let mut cleanup = Cleanup::default();
    for (key, found) in by_key {
        let reports = found.iter().flat_map(|it| &it.reports);
        let files = BTreeSet::from_iter(reports.map(|it| it.file.clone()));
        let has_one_deployment = keys_of(site.folder, &files).len() == 1;
        let Some(deployment) = site.deployment(key, &files)?.filter(|_| has_one_deployment) else {
            continue;
        };
        let tree = site.tree;
        let planned =
            site.with_cache(|_, cache| removal(&deployment, tree, (&found, &files), cache))?;
        if let Some(contents) = planned
            && is_verified(site, &deployment, &contents)?
        {
            cleanup.files.extend(contents);
            cleanup.removed.extend(found.into_iter().cloned());
        }
    }
    Ok(cleanup)
}

/// Returns the files without the overrides, if the deployment then differs only in their fields.
fn removal(
    deployment: &Deployment<'_>,
    tree: model::FileTree<'_>,
    (found, files): (&[&Found], &BTreeSet<RepoPath>),
    cache: &mut Cache,
) -> Result<Option<Contents>, ReadError> {
    let marks = super::read_marks(&deployment.key, tree, files, cache)?;
    let mut trial = Trial::new(deployment, &marks, tree, cache)?;
    let is_found = |it: &_| {
        found
            .iter()
            .any(|found| found.identity == identity(&marks, *it))
    };
    let places = Vec::from_iter(
        marks
            .places()
            .filter(|it| marks.is_own(*it))
            .filter(is_found),
    );

    let rejected = trial
        .view
        .as_ref()
        .map(|view| deployment.rejected_containers(view));
    let mut expected: Vec<Effect> = rejected.unwrap_or_default();
    let gone = trial.gone.clone();
    let removal = Removal::new(&marks, &places, &gone);
    let contents = removal.contents();
    let Some(after) = trial.view_of(&contents, cache)? else {
        return Ok(None);
    };
    if places.len() != found.len() || removal.takes_a_comment() {
        return Ok(None);
    }

    for place in &places {
        expected.extend(trial.effects(*place, cache)?.unwrap_or_default());
    }
    let changes_nothing_else = trial.view.as_ref().is_none_or(|before| {
        let effects = deployment.effects(before, &after);
        effects.is_some_and(|all| {
            all.iter()
                .all(|it| expected.iter().any(|own| own.is_same_field(it)))
        })
    });
    let is_rejected = |it: &Effect| {
        expected
            .iter()
            .any(|own| own.is_same_field(it) && own.hidden.is_none() && own.value.is_some())
    };
    let still_fails = deployment
        .rejected_containers(&after)
        .iter()
        .any(is_rejected);
    Ok((changes_nothing_else && !still_fails).then_some(contents))
}

/// Whether the files are this environment's alone, and verify with no change in other objects.
fn is_verified(
    site: &mut Site<'_, '_>,
    deployment: &Deployment<'_>,
    contents: &Contents,
) -> Result<bool, ReadError> {
    // The folder may be refused before the cleanup, and its readers unknown. A removed patch has its entry's readers.
    let (after, policy) = (Overlay::new(site.tree, contents), site.policy);
    let mut folder = site.folder.clone();
    manifests::plan(&mut folder, after.tree(), &[], policy, Mode::Inspect, None)?;
    let is_built = |root| folder.renders().any(|(it, _)| it == root);
    if folder.accept().is_err() || !deployment.roots.iter().all(is_built) {
        return Ok(false);
    }
    let mut cleaned = Site::new(&mut folder, after.tree(), policy, site.lend_helm());
    for (file, _) in contents.iter().filter(|(_, content)| content.is_some()) {
        if !cleaned.is_private(deployment, file)? {
            return Ok(false);
        }
    }

    let proposal = Proposal {
        files: contents,
        proven: &Contents::new(),
        allows: &|change| {
            deployment
                .members
                .iter()
                .any(|it| it.is(&change.provenance))
        },
    };
    let rejections = verify::in_folder(
        (&mut folder, site.tree, policy),
        None,
        &Goal::default(),
        proposal,
    )?;
    Ok(rejections.is_empty())
}
