//! Finds the parent of a live applier, and who else reads the files of that parent.

use std::sync::Arc;

use model::{ApplierBuild, ApplierOwner, FileTree, FolderPath, ReadError, RepoPath};

use super::access::{Access, Obstacle, Other, Permission};
use super::graph::{Kind, Origin, Reader, Reads};
use super::{Own, OwnRelease, Readers};
use crate::expand::unknown::files_below;
use crate::parent::Input;
use crate::{Entry, Given, Parent, name_of, read_text};

/// `sharedFiles: Edit` opens no file that controls other applications.
const ONLY_OWN: Permission = Permission {
    covers_appliers: true,
    edits_shared_files: false,
    prefers_override: false,
};

impl Readers {
    pub(super) fn live_readers(&self, applier: &ApplierOwner) -> impl Iterator<Item = &Reader> {
        let positions = self.graph.live.get(applier).into_iter().flatten();
        positions.map(|it| &self.graph.readers[*it])
    }

    /// Returns the builds of a live applier.
    pub fn builds_of(&self, applier: &ApplierOwner) -> impl Iterator<Item = &ApplierBuild> {
        let reaches = self.live_readers(applier).filter_map(Reader::reach);
        reaches.map(|it| &it.build)
    }

    /// Whether a file has the document or the set of a live applier, feeds its generator, or is read by its build.
    pub fn is_input_of(&self, applier: &ApplierOwner, file: &RepoPath) -> bool {
        self.live_readers(applier).any(|it| {
            let mut variable_sources = it
                .reach()
                .into_iter()
                .flat_map(|it| self.variable_sources(&it.build));
            variable_sources.any(|(_, it)| it == *file)
                || it.file.as_ref() == Some(file)
                || it.generator_files.contains(file)
                || it.reach().is_some_and(|reach| reach.reads_file(file))
        })
    }

    /// Whether a live applier's `patches` are applied to what it builds, and all of that is modelled.
    pub fn takes_patches(&self, applier: &ApplierOwner) -> bool {
        let is_flux = matches!(applier, ApplierOwner::Flux { .. });
        let mut reaches = self.live_readers(applier).filter_map(Reader::reach);
        reaches.any(|it| it.build.unmodelled.is_none() && (is_flux || it.is_kustomized()))
    }

    /// Returns the live applier whose inventory has an applier or a HelmRelease.
    pub fn applier_of(&self, child: &ApplierOwner) -> Option<&ApplierOwner> {
        self.graph.parent_of.get(child)
    }

    /// Returns the live appliers whose parents read one of these files.
    pub fn children_of_files<'f>(
        &self,
        files: impl IntoIterator<Item = &'f RepoPath> + Clone,
    ) -> Vec<&ApplierOwner> {
        let mut known = std::collections::BTreeMap::new();
        let mut reads = |parent| {
            *known.entry(parent).or_insert_with(|| {
                let parent = self.as_parent(parent);
                parent.is_some_and(|it| files.clone().into_iter().any(|file| it.reads(file)))
            })
        };
        let appliers = self.graph.parent_of.iter();
        let found = appliers.filter(|(child, parent)| child.kind().is_some() && reads(*parent));
        found.map(|(child, _)| child).collect()
    }

    /// Returns what gives a live applier its document, if that reads the branch.
    pub fn parent(&self, child: &ApplierOwner) -> Option<Parent> {
        if let Some(parent) = self.applier_of(child) {
            return self.as_parent(parent);
        }
        let generated = self.live_readers(child).find(|it| it.is_generated)?;
        let file = generated.file.clone()?;
        let is_template = file.file_name() == "Chart.yaml";
        // Of two sets that are alike, the other cluster's might get the edit.
        let may_be_another = self.graph.alike.values().any(|own| own == file.as_str());
        (!is_template && !may_be_another).then(|| self.with_input(None, Input::Set(file)))
    }

    fn as_parent(&self, applier: &ApplierOwner) -> Option<Parent> {
        let Some(given) = self.graph.given.get(applier) else {
            return self.live_readers(applier).find_map(|it| self.as_chart(it));
        };
        let reaches = self.live_readers(applier).filter_map(|it| match &it.reads {
            Reads::Build(reach) => Some(Arc::clone(reach)),
            Reads::Release(_) | Reads::Anything => None,
        });
        let input = Input::Builds {
            reaches: reaches.collect(),
            cached_documents: given.clone(),
            rendered_from: self.files.clone(),
        };
        Some(self.with_input(Some(applier), input))
    }

    fn as_chart(&self, reader: &Reader) -> Option<Parent> {
        let Reads::Release(release) = &reader.reads else {
            return None;
        };
        let chart = release.chart.clone()?;
        let input = Input::Chart(chart, release.clone(), reader.parameters.clone());
        Some(self.with_input(reader.is_live.then_some(&reader.owner), input))
    }

    fn with_input(&self, owner: Option<&ApplierOwner>, input: Input) -> Parent {
        Parent {
            live_applier: owner.cloned(),
            input,
            sources: Arc::clone(&self.graph.sources),
            generated_by: Arc::clone(&self.graph.generated_by),
        }
    }

    /// Decides about an input of a parent, or of one of its generators. Returns the other releases of its chart that
    /// read the file, each with the obstacle if a render shows that it changes.
    ///
    /// # Errors
    /// Returns the obstacle if anything else reads the file.
    pub fn others_of_input(
        &self,
        (parent, given): (&Parent, &Given),
        file: &RepoPath,
    ) -> Result<Vec<(Parent, Obstacle)>, Obstacle> {
        self.only_own(file, self.builds_reading(parent, file))?;

        let is_parent = |it: &Reader| it.is_live && parent.live_applier.as_ref() == Some(&it.owner);
        let mut to_render = Vec::new();
        for (position, reader) in self.graph.readers.iter().enumerate() {
            let is_rendered = || reader.is_live && given.position(&reader.owner).is_some();
            let is_generated_from_it = reader.generator_files.contains(file) && !is_rendered();
            let mut with_values = self.graph.by_values_file.get(file).into_iter().flatten();
            let has_chart = matches!(&reader.reads, Reads::Release(it) if it.chart.as_ref().is_some_and(|it| it.contains(file)));
            let is_input = has_chart || with_values.any(|it| *it == position);
            if !is_generated_from_it && (!is_input || is_parent(reader)) {
                continue;
            }

            let Err(obstacle) = self.only_own(file, vec![Other::of(reader, false)]) else {
                continue;
            };
            let other = self.as_chart(reader).filter(|_| !is_generated_from_it);
            match other.filter(|it| parent.chart().is_some() && it.chart() == parent.chart()) {
                Some(other) => to_render.push((other, obstacle)),
                None => return Err(obstacle),
            }
        }
        Ok(to_render)
    }

    /// Whether `sharedWith` lets the Applications of the set in a file change together.
    pub fn shares_set(&self, file: &RepoPath) -> bool {
        let origin = Origin {
            kind: Kind::Live,
            names: vec![file.to_string()],
        };
        origin.is_among(&self.graph.shared_with)
    }

    /// Whether a live applier is written out in a file, as opposed to generated.
    pub fn has_document(&self, applier: &ApplierOwner) -> bool {
        let parent = self.parent(applier);
        parent.is_some_and(|it| it.known_document(applier, &self.files).is_some())
    }

    /// Whether a live applier has a document that only it depends on, or values of its own in a chart or a set.
    pub fn has_own_settings(&self, child: &ApplierOwner) -> bool {
        let Some(parent) = self.parent(child) else {
            return false;
        };
        match parent.known_document(child, &self.files) {
            Some((file, _)) => self
                .only_own(file, self.builds_reading(&parent, file))
                .is_ok(),
            None => self
                .live_readers(child)
                .any(|it| matches!(it.reads, Reads::Release(_))),
        }
    }

    /// Returns why a template is not written, if another release or chart uses it.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn obstacle_to_template(
        &self,
        tree: FileTree<'_>,
        (chart, file): (&FolderPath, &RepoPath),
        own: &OwnRelease<'_>,
    ) -> Result<Option<Obstacle>, ReadError> {
        let mut others = self.of_values_file(tree, file, own)?.all;
        let is_own = |it: &Reader| {
            it.is_live
                && own
                    .owner
                    .is_some_and(|own| name_of(own) == name_of(&it.owner))
        };
        let has_chart = |it: &&Reader| matches!(&it.reads, Reads::Release(it) if it.chart.as_ref() == Some(chart));
        // Only the Application of that name reads such a file.
        let named = file.file_name().strip_prefix(".argocd-source-");
        let reads_file = |it: &&Reader| {
            named.is_none_or(|rest| rest.strip_suffix(".yaml") == Some(name_of(&it.owner)))
        };
        let mut releases = Vec::from_iter(
            self.graph
                .readers
                .iter()
                .filter(has_chart)
                .filter(reads_file),
        );
        if let Some(position) = releases.iter().position(|it| is_own(it)) {
            releases.remove(position);
        }
        others.extend(releases.into_iter().map(|it| Other::of(it, false)));

        for user in files_below(&self.files, &FolderPath::root()) {
            if own.document != Some(&user) && includes_chart(tree, &user, chart)? {
                others.push(self.presumed(user.parent().as_str()));
            }
        }
        Ok(self.only_own(file, others).err())
    }

    fn builds_reading(&self, parent: &Parent, file: &RepoPath) -> Vec<Other> {
        let reaches = match &parent.input {
            Input::Builds { reaches, .. } if parent.reads(file) => reaches,
            // A plain directory only seems to read such a file.
            _ => {
                let builds = self.graph.builds.naming(file).iter().copied();
                return self.other_builds(file, builds, &Own::default());
            }
        };
        let routes = Vec::from_iter(reaches.iter().filter_map(|it| it.to_file(file)));
        let roots = routes.iter().filter_map(|route| match &route.entry {
            Entry::Kustomization(root) => Some(root),
            Entry::File(_) | Entry::Directory => None,
        });
        let own = Own {
            appliers: reaches.iter().map(|it| &it.build).collect(),
            roots: roots.collect(),
            folder: None,
        };
        self.other_builds(file, self.positions_reading(file), &own)
    }

    fn only_own(&self, file: &RepoPath, others: Vec<Other>) -> Result<(), Obstacle> {
        match self.others(file, others, &Own::default()).access(ONLY_OWN) {
            Access::Closed(obstacle) => Err(obstacle),
            Access::Own | Access::ReadByOthers | Access::LastResort => Ok(()),
        }
    }
}

/// Whether a file is the `Chart.yaml` of a chart that depends on this one, or a kustomization that inflates it.
fn includes_chart(
    tree: FileTree<'_>,
    file: &RepoPath,
    chart: &FolderPath,
) -> Result<bool, ReadError> {
    let (folder, is_chart) = (file.parent(), file.file_name() == "Chart.yaml");
    if folder == *chart || !(is_chart || kustomize::FILE_NAMES.contains(&file.file_name())) {
        return Ok(false);
    }
    if is_chart && folder.as_repo_path().is_some() && chart.is_in(&folder) {
        return Ok(true);
    }
    let text = read_text(tree, file)?.unwrap_or_default();
    let is_worth_parsing = text.contains("file://") || text.contains("helmCharts");
    let documents = is_worth_parsing.then(|| yaml::values(&text).ok()).flatten();
    let document = documents.into_iter().flatten().next().unwrap_or_default();

    let items = |key: &str| document[key].as_array().into_iter().flatten();
    let home = document["helmGlobals"]["chartHome"]
        .as_str()
        .unwrap_or("charts");
    let dependencies = items("dependencies").filter_map(|it| {
        Some(
            it["repository"]
                .as_str()?
                .strip_prefix("file://")?
                .to_owned(),
        )
    });
    let inflated =
        items("helmCharts").filter_map(|it| Some(format!("{home}/{}", it["name"].as_str()?)));
    Ok(dependencies
        .chain(inflated)
        .any(|it| folder.resolve(&it).as_ref() == Some(chart)))
}
