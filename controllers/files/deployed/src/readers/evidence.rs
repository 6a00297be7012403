//! Says which files are generated, which are deployed at all, and where a reader is only presumed.

use std::collections::BTreeSet;

use model::live_appliers::GeneratedFile;
use model::{ApplierOwner, FileTree, ReadError, RepoPath};

use super::Readers;
use super::graph::{Consent, Graph, Kind, Reads};
use super::presumed::{Stake, unnamed_values};

impl Graph {
    pub(super) fn generated_files(&self) -> impl Iterator<Item = &GeneratedFile> {
        let listed = self.layout.generated_files.iter();
        listed.filter(|it| !self.facts.generated.is_hand_written(&it.path))
    }

    pub(super) fn generated_from(&self, file: &RepoPath) -> Option<&GeneratedFile> {
        self.generated_files().find(|it| it.path == *file)
    }
}

impl Readers {
    /// Returns the files whose sources are known.
    pub fn generated_files(&self) -> impl Iterator<Item = &GeneratedFile> {
        self.graph.generated_files()
    }

    /// Whether `.gitattributes` says that people write a file.
    pub(crate) fn is_hand_written(&self, file: &RepoPath) -> bool {
        self.graph.facts.generated.is_hand_written(file)
    }

    /// Returns the other branches or tags of the repository that its appliers follow.
    pub(crate) fn other_revisions(&self) -> &BTreeSet<String> {
        &self.graph.other_revisions
    }

    /// Whether a build, a release or a generator of any cluster reads a file.
    pub fn is_deployed(&self, file: &RepoPath) -> bool {
        let is_in_chart = |reads: &Reads| matches!(reads, Reads::Release(it) if it.chart.as_ref().is_some_and(|it| it.contains(file)));
        let mut readers = self.graph.readers.iter();
        let mut releases = self.graph.facts.releases.values().flatten();

        self.positions_reading(file).next().is_some()
            || self.graph.named.contains(file)
            || self.graph.by_values_file.contains_key(file)
            || readers.any(|it| it.generator_files.contains(file) || is_in_chart(&it.reads))
            || releases.any(|it| it.reads(file))
    }

    /// Returns the values files that nothing names, and that lie beside those of a release.
    pub(crate) fn unnamed_values(
        &self,
        tree: FileTree<'_>,
    ) -> Result<BTreeSet<RepoPath>, ReadError> {
        let releases = self.graph.facts.releases.values().flatten();
        let of_flux = releases.filter_map(|it| it.files.last());
        let named = BTreeSet::from_iter(self.graph.by_values_file.keys().chain(of_flux));

        let mut found = BTreeSet::new();
        for file in named {
            found.extend(unnamed_values(
                tree,
                Some(file),
                None,
                &self.graph.named,
                Stake::Override,
            )?);
        }
        Ok(found)
    }

    /// Returns what is only presumed to share a file with a live applier, as `sharedWith` takes it.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn presumed_beside(
        &self,
        tree: FileTree<'_>,
        applier: &ApplierOwner,
    ) -> Result<BTreeSet<String>, ReadError> {
        let mut all = Vec::new();
        for reader in self.live_readers(applier) {
            match &reader.reads {
                Reads::Build(reach) => {
                    let plain = reach.plain_files(tree.files, &reach.build.path);
                    let own = super::Own {
                        appliers: vec![&reach.build],
                        roots: reach.entries().collect(),
                        folder: None,
                    };
                    all.extend(
                        reach
                            .inputs()
                            .chain(&plain)
                            .map(|it| self.of_file(it, &own)),
                    );
                }
                Reads::Release(release) => all.extend(self.of_release(tree, release)?),
                Reads::Anything => {}
            }
        }

        let others = all.into_iter().flat_map(|it| it.all);
        let presumed = others.filter(|it| it.kind == Kind::Presumed && it.consent != Consent::All);
        Ok(presumed.map(|it| it.root).collect())
    }
}
