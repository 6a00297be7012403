//! Finds what could be applied on its own: each kustomization, and each directory of plain manifests.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use deployed::EntryPath;
use kustomize::{self, Additions, BuildError, Cache, FILE_NAMES, Graph};
use manifests::TypeCatalog;
use model::ignore::IgnoreRules;
use model::{Content, FileEntry, FileTree, Files, FolderPath, Node, ReadError, RepoPath};
use serde_json::Value;

use crate::deployments::Applied;

/// A build that a cluster may run.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) folder: FolderPath,
    pub(super) is_kustomized: bool,
    /// Its kustomization, or its manifests.
    pub(super) own: Vec<RepoPath>,
    /// Every file that it reads.
    pub(super) inputs: BTreeSet<RepoPath>,
    /// Its objects in the working copy, without an applier's settings.
    objects: OnceCell<Result<Vec<Value>, String>>,
}

impl Candidate {
    pub(super) fn kustomized(graph: &Graph, folder: &FolderPath) -> Option<Self> {
        let readers = graph
            .reached_from(folder)
            .into_iter()
            .filter_map(|reached| graph.get(reached));
        Some(Self {
            folder: folder.clone(),
            is_kustomized: true,
            objects: OnceCell::new(),
            own: vec![
                graph
                    .get(folder)
                    .filter(|_| !graph.is_component(folder))?
                    .path
                    .clone(),
            ],
            inputs: readers
                .flat_map(|reader| reader.possible_files().chain([&reader.path]))
                .cloned()
                .collect(),
        })
    }

    pub(super) fn plain(folder: FolderPath, own: Vec<RepoPath>) -> Self {
        Self {
            folder,
            is_kustomized: false,
            objects: OnceCell::new(),
            inputs: own.iter().cloned().collect(),
            own,
        }
    }

    /// Whether one of its kustomizations has `helmCharts`, whose objects only Helm can name.
    pub(super) fn inflates_charts(&self, tree: FileTree<'_>) -> bool {
        let files = self
            .inputs
            .iter()
            .filter(|path| FILE_NAMES.contains(&path.file_name()));
        let mut documents = files
            .filter_map(|path| yaml::values(&text(tree, path).ok()?).ok())
            .flatten();
        documents.any(|document| document["helmCharts"][0].is_object())
    }

    /// Whether all its files are at the paths of an export.
    pub(super) fn is_export(&self) -> bool {
        self.own.iter().all(|path| path.parent() != self.folder)
    }

    /// Returns how an applier gets to it.
    pub(super) fn route(&self, applied: &Applied) -> Option<EntryPath> {
        match self.is_kustomized {
            true => applied.reach.to_kustomization(&self.folder).cloned(),
            false => self.own.iter().find_map(|file| applied.reach.to_file(file)),
        }
    }

    /// Returns its objects in the working copy as an applier names them, or why they are not known.
    pub(super) fn objects(
        &self,
        tree: FileTree<'_>,
        applied: Option<&Applied>,
    ) -> Result<Vec<Value>, String> {
        let naming = applied
            .and_then(|applied| self.route(applied)?.naming)
            .unwrap_or_default();
        let additions = applied
            .filter(|_| self.is_kustomized)
            .and_then(|applied| applied.reach.additions(&self.folder));
        if let Some(added) =
            additions.filter(|added| naming.has_affixes() || !added.components.is_empty())
        {
            let without_components = Additions {
                components: Vec::new(),
                ..added.clone()
            };
            return self
                .build(tree, added)
                .or_else(|_| self.build(tree, without_components));
        }

        let mut objects = self.objects.get_or_init(|| self.render(tree)).clone()?;
        objects.iter_mut().for_each(|object| naming.apply(object));
        Ok(objects)
    }

    fn build(&self, tree: FileTree<'_>, additions: Additions) -> Result<Vec<Value>, String> {
        let mut cache = Cache::default();
        cache.set_additions([(self.folder.clone(), additions)]);
        match kustomize::build_with(tree, &self.folder, &mut cache) {
            Ok(render) => Ok(render
                .objects
                .iter()
                .map(kustomize::Rendered::applied_value)
                .collect()),
            Err(BuildError::Refused(issues)) => Err(super::first_issue(&Vec::from_iter(
                issues.iter().map(kustomize::Issue::refusal),
            ))),
            Err(BuildError::Unreadable(error)) => Err(error.source.to_string()),
        }
    }

    /// Splits off each file that shares an object with another, since at most one of those is applied.
    pub(super) fn alternatives(self, tree: FileTree<'_>) -> Vec<Self> {
        let identity = |object: &Value| {
            [
                &object["kind"],
                &object["metadata"]["namespace"],
                &object["metadata"]["name"],
            ]
            .map(Value::to_string)
        };
        let (mut seen, mut repeated) = (BTreeSet::new(), BTreeSet::new());
        if !self.is_kustomized {
            let objects = self
                .objects
                .get_or_init(|| self.render(tree))
                .iter()
                .flatten();
            repeated.extend(objects.map(identity).filter_map(|id| seen.replace(id)));
        }
        if repeated.is_empty() {
            return vec![self];
        }

        let is_alternative = |file: &RepoPath| {
            documents(tree, file)
                .iter()
                .flatten()
                .any(|object| repeated.contains(&identity(object)))
        };
        let (alternatives, rest): (Vec<_>, Vec<_>) = self.own.into_iter().partition(is_alternative);
        let groups = alternatives
            .into_iter()
            .map(|file| vec![file])
            .chain([rest]);
        groups
            .filter(|files| !files.is_empty())
            .map(|files| Self::plain(self.folder.clone(), files))
            .collect()
    }

    /// Returns the words of its files, among which are the names of its objects. `None` if it has other inputs too.
    pub(super) fn words(&self, tree: FileTree<'_>, graph: &Graph) -> Option<BTreeSet<String>> {
        let mut readers = graph
            .reached_from(&self.folder)
            .into_iter()
            .filter_map(|folder| graph.get(folder));
        let has_other_names = |reader: &kustomize::Reader| {
            let kustomization = &reader.kustomization;
            reader.resources.len() < kustomization.resources.len()
                || reader.naming().has_affixes()
                || !kustomization.issues.is_empty()
        };
        if !self.is_kustomized || readers.any(has_other_names) {
            return None;
        }

        let mut words = BTreeSet::new();
        for file in &self.inputs {
            let text = text(tree, file).ok()?;
            words.extend(
                text.split(|letter: char| letter.is_whitespace() || ",{}\"'".contains(letter))
                    .map(str::to_owned),
            );
        }
        Some(words)
    }

    /// Returns its objects in any commit, or why they are not known.
    pub(super) fn render(&self, tree: FileTree<'_>) -> Result<Vec<Value>, String> {
        if self.is_kustomized {
            return self.build(tree, Additions::default());
        }

        let (mut objects, mut problem) = (Vec::new(), None);
        for path in &self.own {
            match documents(tree, path) {
                Ok(more) => objects.extend(more),
                Err(error) => problem = problem.or(Some(error)),
            }
        }
        problem
            .filter(|_| objects.is_empty())
            .map_or(Ok(objects), Err)
    }

    /// Adds the files that planning it needs to a tree.
    pub(super) fn copy(&self, from: &Files, to: &mut Files) {
        let kustomizations = self
            .inputs
            .iter()
            .filter(|path| FILE_NAMES.contains(&path.file_name()));
        let beside = kustomizations.flat_map(|path| files_in(from, &path.parent()));
        let directories: BTreeSet<_> = self
            .inputs
            .iter()
            .flat_map(|input| input.parent().ancestors())
            .collect();
        let settings = directories.iter().flat_map(|directory| {
            [
                directory.join(".sops.yaml"),
                directory.join(".sourceignore"),
            ]
        });
        let beside = beside.filter(|path| path.file_name() != IGNORE_RULES);
        let settings = settings.chain([self.folder.join(IGNORE_RULES)]).flatten();
        for path in self.inputs.iter().cloned().chain(beside).chain(settings) {
            if let Some(entry) = from.get(&path) {
                to.put(&path, entry.clone());
            }
        }
    }
}

const IGNORE_RULES: &str = ".gittargetignore";

pub(in crate::pull) fn has_file(files: &Files, folder: &FolderPath, names: &[&str]) -> bool {
    files
        .folder(folder)
        .is_some_and(|directory| names.iter().any(|name| directory.get(name).is_some()))
}

pub(super) fn is_yaml(path: &RepoPath) -> bool {
    let name = path.file_name();
    name != ".sops.yaml" && (name.ends_with(".yaml") || name.ends_with(".yml"))
}

fn files_in(files: &Files, folder: &FolderPath) -> Vec<RepoPath> {
    let nodes = files
        .folder(folder)
        .into_iter()
        .flat_map(|directory| directory.nodes.iter());
    let regular = nodes.filter(|(_, node)| matches!(node, Node::Entry(FileEntry::Regular { .. })));
    regular
        .filter_map(|(name, _)| folder.join(name).ok())
        .collect()
}

pub(super) fn subfolders(files: &Files, folder: &FolderPath) -> Vec<FolderPath> {
    let nodes = files
        .folder(folder)
        .into_iter()
        .flat_map(|directory| directory.nodes.iter());
    let folders = nodes.filter(|(_, node)| node.folder().is_some());
    folders
        .filter_map(|(name, _)| FolderPath::new(folder.join(name).ok()?.as_str()).ok())
        .collect()
}

fn text(tree: FileTree<'_>, path: &RepoPath) -> Result<String, ReadError> {
    Ok(deployed::read_text(tree, path)?.unwrap_or_default())
}

/// Whether git-crypt has encrypted a file.
pub(in crate::pull) fn is_locked(tree: FileTree<'_>, path: &RepoPath) -> bool {
    let Some(FileEntry::Regular { content, .. }) = tree.files.get(path) else {
        return false;
    };
    matches!(tree.contents.read(content), Ok(Content::Bytes(bytes)) if manifests::folder::is_locked(&bytes))
}

/// Returns the objects of a file. Fails if it may hold some and cannot be read.
pub(in crate::pull) fn documents(
    tree: FileTree<'_>,
    path: &RepoPath,
) -> Result<Vec<Value>, String> {
    let text = text(tree, path).map_err(|error| error.source.to_string())?;
    if !["apiVersion", "kind", "metadata"]
        .iter()
        .all(|key| text.contains(key))
    {
        return Ok(Vec::new());
    }
    let values = yaml::values(&text)
        .map_err(|_| format!("{path} does not parse; repair it, or list it in {IGNORE_RULES}"))?;
    let objects = values
        .into_iter()
        .flat_map(|value| match yaml::position::list_items(&value) {
            Some(_) => (0..)
                .map_while(|at| Some(yaml::position::list_item(&value, at)?.into_owned()))
                .collect(),
            None => vec![value],
        });
    Ok(objects
        .filter(|document| document["kind"].is_string() && document["metadata"]["name"].is_string())
        .collect())
}

/// Returns the group and version of a document.
pub(super) fn api_version(document: &Value) -> (&str, &str) {
    let text = document["apiVersion"].as_str().unwrap_or_default();
    text.split_once('/').unwrap_or(("", text))
}

/// Returns the folder for which this is the document's built-in directory.
fn export_root(
    directory: &FolderPath,
    document: &Value,
    catalog: &TypeCatalog,
) -> Option<FolderPath> {
    let type_id = &catalog
        .find(api_version(document).0, document["kind"].as_str()?)?
        .type_id;
    let namespace = document["metadata"]["namespace"]
        .as_str()
        .unwrap_or("_cluster");
    let mut names = [&*type_id.resource, &*type_id.group, namespace]
        .into_iter()
        .filter(|name| !name.is_empty());
    names.try_fold(directory.clone(), |at, name| {
        Some(
            at.as_repo_path()
                .filter(|path| path.file_name() == name)?
                .parent(),
        )
    })
}

/// Returns the candidates in a folder, by path. Charts and the `ignored` directories have none.
pub(super) fn find(
    tree: FileTree<'_>,
    graph: &Graph,
    top: &FolderPath,
    ignored: &BTreeSet<&str>,
    catalog: &TypeCatalog,
    appliers: &[Applied],
) -> Result<Vec<Candidate>, ReadError> {
    let applied = BTreeSet::from_iter(appliers.iter().map(Applied::path));
    let readers = graph.folders().filter_map(|folder| graph.get(folder));
    let patches: BTreeSet<_> = readers
        .flat_map(|reader| {
            reader
                .patch_files()
                .chain(&reader.unread)
                .chain(&reader.settings)
        })
        .collect();
    let (mut found, mut plain) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    let (mut open, mut rules) = (vec![top.clone()], BTreeMap::new());
    while let Some(at) = open.pop() {
        if let Ok(path) = at.join(IGNORE_RULES) {
            rules.insert(
                at.clone(),
                IgnoreRules::parse(&text(tree, &path)?).unwrap_or_default(),
            );
        }
        let above: Vec<_> = at
            .ancestors()
            .filter_map(|ancestor| rules.get_key_value(&ancestor))
            .collect();
        let is_hidden = |path: &RepoPath, is_folder| {
            above.iter().any(|(folder, rules)| {
                folder
                    .strip(path)
                    .is_some_and(|relative| rules.is_ignored(relative, is_folder))
            })
        };
        found.extend(Candidate::kustomized(graph, &at));
        if has_file(tree.files, &at, &["Chart.yaml"]) {
            continue;
        }
        let below = subfolders(tree.files, &at).into_iter();
        open.extend(below.filter(|subfolder| {
            !ignored.contains(subfolder.as_str())
                && subfolder
                    .as_repo_path()
                    .is_some_and(|path| !is_hidden(path, true))
        }));

        let mut files = files_in(tree.files, &at);
        files.retain(|file| {
            (is_yaml(file) || file.file_name().ends_with(".json"))
                && !patches.contains(file)
                && !FILE_NAMES.contains(&file.file_name())
                && !is_hidden(file, false)
        });

        for (readers, files) in by_appliers(files, appliers) {
            // Argo CD can pick plain files out of a directory that has a kustomization.
            if graph.get(&at).is_some() && !readers.iter().any(|index| appliers[*index].has_our_url)
            {
                continue;
            }
            let Some(first) = files
                .iter()
                .find_map(|file| documents(tree, file).map(|mut all| all.pop()).transpose())
            else {
                continue;
            };

            let root = first
                .ok()
                .and_then(|document| export_root(&at, &document, catalog));
            let root = root
                .map(|root| if root.is_in(top) { root } else { top.clone() })
                .filter(|root| {
                    graph.get(root).is_none()
                        && at
                            .ancestors()
                            .take_while(|above| above != root)
                            .all(|above| !applied.contains(&above))
                });
            plain
                .entry((root.unwrap_or_else(|| at.clone()), readers))
                .or_default()
                .extend(files);
        }
    }

    found.extend(
        plain
            .into_iter()
            .map(|((folder, _), files)| Candidate::plain(folder, files)),
    );
    found.sort_by(|a, b| a.folder.cmp(&b.folder));
    Ok(found)
}

/// Groups files by the positions of the appliers that take them as plain manifests.
fn by_appliers(files: Vec<RepoPath>, appliers: &[Applied]) -> BTreeMap<Vec<usize>, Vec<RepoPath>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for file in files {
        let reads = |index: &usize| {
            appliers[*index]
                .reach
                .to_file(&file)
                .is_some_and(|route| route.is_direct)
        };
        let readers = Vec::from_iter((0..appliers.len()).filter(reads));
        groups.entry(readers).or_default().push(file);
    }
    groups
}
