//! The first stage: the folder's own builds and plain documents, without the values of any applier.

use deployed::{Change, Output, Provenance, read_text};
use kustomize::Cache;
use manifests::Folder;
use model::{FileTree, FolderPath, ReadError, RepoPath};
use serde_json::Value;

use crate::path::{changes, nested};
use crate::{Files, Obstacle};

/// What reads the files of a proposal in the folder.
pub(super) struct Builds<'a> {
    /// Each with one of those files.
    pub(super) roots: Vec<(&'a FolderPath, &'a RepoPath)>,
    pub(super) files: Vec<&'a RepoPath>,
}

impl<'a> Builds<'a> {
    pub(super) fn reading(folder: &'a Folder, files: &'a Files) -> Self {
        let with_input = |(root, render): (&'a FolderPath, &'a kustomize::Render)| {
            let mut changed = files.keys();
            Some((root, changed.find(|file| render.reads.has(file))?))
        };
        Self {
            roots: folder.renders().filter_map(with_input).collect(),
            files: files.keys().collect(),
        }
    }

    /// Returns why the second tree may not stand for the first: a build fails, or changes an object.
    pub(super) fn obstacle(
        &self,
        trees: [FileTree<'_>; 2],
        allows: &dyn Fn(&Change) -> bool,
        cache: &mut Cache,
    ) -> Option<Obstacle> {
        let is_harmless = |change: &Change| {
            let both = change.old.as_ref().zip(change.new.as_ref());
            both.is_some_and(|(old, new)| says_the_same(old, new)) || allows(change)
        };
        self.roots.iter().find_map(|(root, file)| {
            let effect = match trees.map(|tree| output(tree, root, cache)) {
                [Some(old), Some(new)] if new.changes_since(&old).iter().all(is_harmless) => {
                    return None;
                }
                [None, _] => return None,
                [Some(_), Some(_)] => "change something that nobody has edited",
                [Some(_), None] => "fail",
            };
            Some(Obstacle {
                file: Some((*file).clone()),
                ..Obstacle::new(format!("a build that reads {file} would {effect}"))
            })
        })
    }

    /// Returns the objects that the folder gives differently in two trees.
    pub(super) fn changes(
        &self,
        trees: [FileTree<'_>; 2],
        cache: &mut Cache,
    ) -> Result<Vec<Change>, ReadError> {
        let mut all = Vec::new();
        for (root, _) in &self.roots {
            if let [Some(old), Some(new)] = trees.map(|tree| output(tree, root, cache)) {
                all.extend(new.changes_since(&old));
            }
        }
        for file in &self.files {
            let [old, new] = trees.map(|tree| documents(tree, file));
            let mut old = old?;
            for (provenance, new) in new? {
                let earlier = old.iter().position(|(it, _)| *it == provenance);
                let (old, new) = (earlier.map(|at| old.remove(at).1), Some(new));
                all.extend((old != new).then_some(Change {
                    provenance,
                    old,
                    new,
                }));
            }
            all.extend(old.into_iter().map(|(provenance, old)| Change {
                provenance,
                old: Some(old),
                new: None,
            }));
        }
        Ok(all)
    }
}

fn output(tree: FileTree<'_>, root: &FolderPath, cache: &mut Cache) -> Option<Output> {
    Output::of(kustomize::build_with(tree, root, cache).ok()?)
}

fn documents(tree: FileTree<'_>, file: &RepoPath) -> Result<Vec<(Provenance, Value)>, ReadError> {
    let values = yaml::values(&read_text(tree, file)?.unwrap_or_default()).unwrap_or_default();
    let objects = values.iter().flat_map(|document| {
        yaml::position::list_items(document).map_or(std::slice::from_ref(document), |items| items)
    });
    let identified = objects.filter_map(|object| {
        let provenance = Provenance {
            file: file.clone(),
            kind: object["kind"].as_str()?.to_owned(),
            name: object["metadata"]["name"].as_str()?.to_owned(),
        };
        Some((provenance, object.clone()))
    });
    Ok(identified.collect())
}

/// Returns whether two values differ only in the comments of their YAML texts, and in the content hashes that follow.
pub fn says_the_same(old: &Value, new: &Value) -> bool {
    let stem = |it: &Value| kustomize::stem_of(it.as_str()?).map(str::to_owned);
    changes(old, new).iter().all(|change| {
        let Some((old, new)) = change.old.as_ref().zip(change.new.as_ref()) else {
            return false;
        };
        match (nested(old), nested(new)) {
            (Some(old), Some(new)) => says_the_same(&old, &new),
            _ => match (old, new) {
                (Value::Array(old), Value::Array(new)) => {
                    old.len() == new.len() && old.iter().zip(new).all(|(a, b)| says_the_same(a, b))
                }
                _ => stem(old).is_some() && stem(old) == stem(new),
            },
        }
    })
}
