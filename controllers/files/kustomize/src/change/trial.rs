//! Verifies edits by building again and comparing the result with the desired objects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::files::{Content, ReadError};
use model::{FileEntry, FileTree, FolderPath, Location, Refusal, RepoPath};
use serde_json::Value;

use super::delta::{deltas, spelled};
use super::refuse;
use super::target::InputEdit;
use super::text::{edited, place};
use crate::cache::Cache;
use crate::fidelity::keep_derived;
use crate::issue::BuildError;
use crate::overlay::Overlay;
use crate::{Render, Rendered, build_with};

/// The desired state of an object.
pub(super) struct Expected {
    /// Its position in the build.
    pub(super) at: usize,
    /// The complete desired value.
    pub(super) wanted: Value,
}

/// Tries edits until the remaining ones have the desired effect and no other.
pub(super) struct Trial<'t> {
    pub(super) tree: FileTree<'t>,
    pub(super) root: &'t FolderPath,
    pub(super) render: &'t Render,
    pub(super) expected: &'t BTreeMap<usize, Expected>,
    pub(super) routes: &'t BTreeMap<usize, Vec<InputEdit>>,
    pub(super) cache: &'t mut Cache,
}

/// The edits that passed verification.
#[derive(Default)]
pub(super) struct Settled {
    pub(super) files: BTreeMap<RepoPath, Vec<u8>>,
    pub(super) refused: BTreeMap<usize, Refusal>,
    desired_changes: BTreeSet<usize>,
}

/// The new files, or why they were rejected.
type Attempt = Result<BTreeMap<RepoPath, Vec<u8>>, Box<Refusal>>;

impl Trial<'_> {
    /// Finds the components that can land together: all of them at once where that works, else half of them and then
    /// the other half, down to single ones.
    pub(super) fn settle(
        &mut self,
        components: Vec<BTreeSet<usize>>,
    ) -> Result<Settled, BuildError> {
        let mut settled = Settled::default();
        let mut open = vec![&components[..]];
        while let Some(part) = open.pop() {
            let first = part.iter().flatten().next();
            let Some(first) = first.and_then(|wish| self.routes.get(wish)?.first()) else {
                continue;
            };
            let mut desired_changes = settled.desired_changes.clone();
            desired_changes.extend(part.iter().flatten());
            match self.attempt(&desired_changes, first)? {
                Ok(files) => {
                    settled.files = files;
                    settled.desired_changes = desired_changes;
                }
                Err(refusal) if part.len() == 1 => {
                    let refused = part[0].iter().map(|wish| (*wish, (*refusal).clone()));
                    settled.refused.extend(refused);
                }
                Err(_) => {
                    let (first, second) = part.split_at(part.len() / 2);
                    open.extend([second, first]);
                }
            }
        }
        Ok(settled)
    }

    /// Tries some changes, and attributes a failure to an edit.
    fn attempt(
        &mut self,
        desired_changes: &BTreeSet<usize>,
        blamed: &InputEdit,
    ) -> Result<Attempt, BuildError> {
        let mut edits: BTreeMap<&RepoPath, Vec<&InputEdit>> = BTreeMap::new();
        for edit in desired_changes
            .iter()
            .filter_map(|wish| self.routes.get(wish))
            .flatten()
        {
            let edits = edits.entry(&edit.target.file).or_default();
            if !edits.iter().any(|known| known.target == edit.target) {
                edits.push(edit);
            }
        }
        let mut files = BTreeMap::new();
        for (path, edits) in edits {
            let before = self.bytes(path)?;
            match edited(path, &before, &edits) {
                Ok(after) if after == *before => {}
                Ok(after) => {
                    files.insert(path.clone(), after);
                }
                Err(failure) => {
                    let refusal = refuse::not_editable(failure.at, &failure.problem);
                    return Ok(Err(Box::new(refusal)));
                }
            }
        }
        Ok(match self.verify(&files, desired_changes)? {
            None => Ok(files),
            Some((problem, field)) => {
                let before = self.bytes(&blamed.target.file)?;
                let at = Location {
                    field,
                    ..place(blamed, &before)
                };
                Err(Box::new(refuse::not_verified(at, problem)))
            }
        })
    }

    /// Returns the content of a file that was already read to find an edit.
    fn bytes(&self, path: &RepoPath) -> Result<Arc<[u8]>, ReadError> {
        let Some(FileEntry::Regular { content, .. }) = self.tree.files.get(path) else {
            return Ok(Arc::default());
        };
        Ok(match self.tree.contents.read(content)? {
            Content::Bytes(bytes) => bytes,
            Content::TooLarge { .. } => Arc::default(),
        })
    }

    /// Builds again; returns any mismatch and its field.
    fn verify(
        &mut self,
        files: &BTreeMap<RepoPath, Vec<u8>>,
        desired_changes: &BTreeSet<usize>,
    ) -> Result<Option<(String, Option<String>)>, BuildError> {
        let files = files
            .iter()
            .map(|(path, bytes)| (path.clone(), Some(bytes.clone())));
        let overlay = Overlay::new(self.tree, &files.collect());
        let after = match build_with(overlay.tree(), self.root, self.cache) {
            Ok(after) => after,
            Err(BuildError::Refused(issues)) => {
                let problem = format!("the folder would no longer build: {}", issues[0]);
                return Ok(Some((problem, None)));
            }
            Err(error) => return Err(error),
        };
        let wished: BTreeMap<usize, &Value> = desired_changes
            .iter()
            .filter_map(|wish| self.expected.get(wish))
            .map(|expected| (expected.at, &expected.wanted))
            .collect();
        // A desired object carries its own namespace, which is compared below.
        let is_there = |(at, (old, new)): (usize, (&Rendered, &Rendered))| {
            let (old, new) = (old.stable_id(), new.stable_id());
            old == new || (wished.contains_key(&at) && old.is_alike(&new))
        };
        let pairs = self.render.objects.iter().zip(&after.objects);
        let is_same_length = self.render.objects.len() == after.objects.len();
        if !is_same_length || !pairs.enumerate().all(is_there) {
            let problem = "the build would produce different objects, or change their order";
            return Ok(Some((problem.to_owned(), None)));
        }
        if let Some(problem) = self.render.unrendered.difference(&after.unrendered) {
            return Ok(Some((problem, None)));
        }
        let pairs = self.render.objects.iter().zip(&after.objects).enumerate();
        let mut wrong = pairs.filter(|(at, (before, object))| match wished.get(at) {
            Some(wanted) => !object.agrees_with(wanted),
            None => !object.is_unchanged_since(before),
        });
        let Some((at, (before, object))) = wrong.next() else {
            return Ok(None);
        };
        let mut wanted = wished
            .get(&at)
            .map_or_else(|| before.node.to_value(), |it| Value::clone(it));
        keep_derived(&object.node, &mut wanted);
        let field = deltas(&object.node, &wanted)
            .first()
            .map(|it| spelled(&it.way));
        let problem = if wished.contains_key(&at) {
            format!(
                "the build would not produce the desired state of {}",
                object.title()
            )
        } else {
            let others = wrong.filter(|(at, _)| !wished.contains_key(at));
            let others = others.map(|(_, (before, _))| before);
            format!(
                "the edit would change {} too",
                listed(std::iter::once(before).chain(others))
            )
        };
        Ok(Some((problem, field)))
    }
}

/// Names the first few of some objects, and counts the others.
fn listed<'r>(mut objects: impl Iterator<Item = &'r Rendered>) -> String {
    const NAMED: usize = 5;
    let titles: Vec<String> = objects.by_ref().take(NAMED).map(Rendered::title).collect();
    match objects.count() {
        0 => titles.join(", "),
        more => format!("{} and {more} more", titles.join(", ")),
    }
}
