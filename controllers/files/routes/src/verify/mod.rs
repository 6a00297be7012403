//! Proves files by rendering them: the edited fields arrive, everything else stays, and each file may be written.
//!
//! A [`Goal`] says what must arrive. [`verify`] judges all files of a commit, one stage after the other: `builds` renders
//! the folder's kustomizations, and `appliers` what their appliers make of them, with `new_objects`. A search asks about
//! the one stage that it changes: `settings` about an applier's document, and `lines` about a line of its parent or chart.
//!
//! What cannot be rendered before the change keeps the proof of its proposer.

mod appliers;
mod builds;
mod goal;
pub(crate) mod lines;
mod new_objects;
mod rejection;
pub(crate) mod settings;
#[cfg(test)]
mod tests;

use std::borrow::Cow;

use deployed::Change;
use kustomize::Cache;
use kustomize::overlay::Overlay;
use manifests::{Folder, Intent, Outcome, Policy};
use model::{FileTree, ReadError, RepoPath};

pub use self::builds::says_the_same;
pub use self::goal::{Goal, ObjectEdit};
pub use self::rejection::{Rejection, reject};
use crate::{Files, Helm, Obstacle, Site, Stop, changes_of_sources};

/// No applier deploys these, and `.gittargetignore` does not keep them from being added.
const SUPPORT_FILES: [&str; 2] = [".gitkeep", ".sops.yaml"];

/// The files of one commit.
#[derive(Clone, Copy)]
pub struct Proposal<'a> {
    pub files: &'a Files,
    /// Their last state that a proposer has rendered. What that changes in the folder's own builds is allowed.
    pub proven: &'a Files,
    /// Whether a further change of an object is allowed.
    pub allows: &'a dyn Fn(&Change) -> bool,
}

/// Returns what keeps a proposal from being committed. `cache` is that of the site's folder.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn verify(
    site: Site<'_>,
    helm: Helm<'_, '_>,
    goal: &Goal,
    proposal: Proposal<'_>,
    cache: &mut Cache,
) -> Result<Vec<Rejection>, ReadError> {
    let Ok(folder) = site.folder.accept() else {
        return Ok(Vec::new());
    };
    let of_files = |obstacle: Obstacle| Ok(vec![Rejection::Files(obstacle)]);
    if let Some(obstacle) = proposal.files.keys().find_map(|it| obstacle_to(site, it)) {
        return of_files(obstacle);
    }

    match changes_of_sources(site, proposal.files) {
        Err(Stop::Refused(obstacle)) => return of_files(obstacle),
        Err(Stop::Read(error)) => return Err(error),
        Ok(_) | Err(Stop::Waits(_)) => {}
    }

    let after = Overlay::new(site.tree, proposal.files);
    let builds = builds::Builds::reading(site.folder, proposal.files);
    if proposal.files != proposal.proven {
        let proven = Overlay::new(site.tree, proposal.proven);
        let trees = [proven.tree(), after.tree()];
        if let Some(obstacle) = builds.obstacle(trees, proposal.allows, cache) {
            return of_files(obstacle);
        }
    }
    let stage = appliers::Stage {
        site,
        folder,
        after: after.tree(),
        builds: &builds,
        allows: proposal.allows,
    };
    stage.verify(goal, helm, cache)
}

/// Returns why the target does not write a file.
fn obstacle_to(site: Site<'_>, file: &RepoPath) -> Option<Obstacle> {
    // An overlay outside of the folder that may be edited may also get a patch.
    let mut inputs = site.policy.inputs_beside.iter();
    let is_new_beside_input =
        site.tree.files.get(file).is_none() && inputs.any(|it| it.parent().contains(file));
    let is_exempt = is_new_beside_input || SUPPORT_FILES.contains(&file.file_name());
    site.obstacle_to(file).filter(|_| !is_exempt)
}

/// Runs a plan of documents alone and, if people own its folder, again without what does not verify.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn documents(
    (folder, tree, policy): (&mut Folder, FileTree<'_>, &Policy),
    intents: &[Intent],
    mut plan: impl FnMut(&mut Folder, &Policy) -> Result<Outcome, ReadError>,
) -> Result<Outcome, ReadError> {
    let (mut policy, mut rejected) = (Cow::Borrowed(policy), policy.rejected.clone());
    loop {
        let mut outcome = plan(folder, &policy)?;
        if !policy.is_owned() {
            return Ok(outcome);
        }
        let (goal, files) = (
            Goal::of_plan(intents, &outcome, &policy),
            outcome.contents(),
        );
        let proposal = Proposal {
            files: &files,
            proven: &files,
            allows: &|_| false,
        };
        let found = in_folder((folder, tree, &policy), None, &goal, proposal)?;
        if !reject(found, &mut outcome, &mut rejected) {
            return Ok(outcome);
        }
        policy.to_mut().rejected.clone_from(&rejected);
    }
}

/// Like [`verify`], with the readers and the cache of a folder.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn in_folder(
    (folder, tree, policy): (&mut Folder, FileTree<'_>, &Policy),
    helm: Helm<'_, '_>,
    goal: &Goal,
    proposal: Proposal<'_>,
) -> Result<Vec<Rejection>, ReadError> {
    if goal.is_empty() && proposal.files.is_empty() {
        return Ok(Vec::new());
    }
    let readers = policy.find_readers(tree, None)?;
    let mut cache = folder.take_cache();
    let site = Site {
        tree,
        folder,
        policy,
        readers: &readers,
    };
    let rejections = verify(site, helm, goal, proposal, &mut cache);
    folder.give_cache(cache);
    rejections
}
