//! The folder index, updated incrementally from commit to commit.

mod identities;
mod ignore_rules;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use kustomize::{Cache, Layout, Render, layout};
use model::ignore::IgnoreRules;
use model::{FileChange, FileTree, Files, FolderPath, ReadError, Refusal, RepoPath};
use yaml::position::Position;

use super::appliers::Appliers;
use super::builds::{BuildContext, Builds, Made};
use super::document::{Claim, Document, Join, Joining};
use super::packages::Packages;
use super::prepared::{Prepared, PreparedQueue, read_file};
use super::recipients::RecipientIndex;
use super::role::{Part, is_kustomization};
use super::scan::ScannedFile;
use super::texts::Texts;
use super::usage::Usage;
use crate::plan::FolderFacts;

/// The file with the ignore rules.
pub(super) const RULES: &str = ".gittargetignore";
/// The most bytes of YAML that one folder may hold.
pub(super) const LARGEST_FOLDER: usize = 256 << 20;

/// The index of a folder of manifests: file roles and document identities, without content. [`Folder::update`] moves it
/// to another commit by reading only changed files.
#[derive(Debug, Clone)]
pub struct Folder {
    pub(super) path: FolderPath,
    pub(super) joining: Joining,
    pub(super) usage: Usage,
    pub(super) appliers: Appliers,
    /// Whether the builds are those of `files`, `usage` and `joining`.
    pub(super) is_current: bool,
    /// Whether the cache of the builds is lent out.
    lacks_cache: bool,
    pub(super) rules: IgnoreRules,
    pub(super) rule_issues: Vec<Refusal>,
    pub(super) files: Files,
    pub(super) scanned: BTreeMap<RepoPath, ScannedFile>,
    pub(super) claims: HashMap<Claim, Claimants>,
    pub(super) disputed: BTreeSet<Claim>,
    texts: Texts,
    pub(super) faulty: BTreeSet<RepoPath>,
    /// The kustomizations that are not hidden.
    kustomizations: BTreeSet<RepoPath>,
    pub(super) builds: Builds,
    pub(super) packages: Packages,
    /// The referenced values files, with their reference counts.
    pub(super) values_files: BTreeMap<RepoPath, usize>,
    pub(super) facts: FolderFacts,
    pub(super) bytes: usize,
    /// Documents outside of builds whose namespace is missing or a placeholder, by name.
    pub(super) unresolved: BTreeMap<Arc<str>, BTreeSet<DocumentLocation>>,
    pub(super) recipients: RecipientIndex,
}

/// The pattern that hides a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Shadow {
    /// The pattern as written.
    pub(crate) pattern: String,
    /// Its line (1-based).
    pub(crate) line: u32,
    /// The ignore file that contains it.
    pub(crate) rules: String,
}

/// A document's file and position.
pub(super) type DocumentLocation = (RepoPath, Position);

/// The documents that claim one identity.
#[derive(Debug, Clone)]
pub(super) enum Claimants {
    /// One, as it should be.
    One(DocumentLocation),
    /// Several, by path and position.
    Several(BTreeSet<DocumentLocation>),
}

impl Claimants {
    pub(super) fn all(&self) -> impl Iterator<Item = &DocumentLocation> {
        let (one, several) = match self {
            Self::One(place) => (Some(place), None),
            Self::Several(places) => (None, Some(places)),
        };
        one.into_iter().chain(several.into_iter().flatten())
    }
}

/// A folder that may be written. [`Folder::accept`] is the only way to get one.
#[derive(Debug, Clone, Copy)]
pub struct AcceptedFolder<'a>(pub(crate) &'a Folder);

impl Folder {
    /// Creates an empty index.
    pub fn new(path: FolderPath) -> Self {
        Self {
            path,
            joining: Joining::default(),
            usage: Usage::default(),
            appliers: Appliers::default(),
            is_current: false,
            lacks_cache: false,
            rules: IgnoreRules::default(),
            rule_issues: Vec::new(),
            files: Files::default(),
            scanned: BTreeMap::new(),
            claims: HashMap::new(),
            disputed: BTreeSet::new(),
            texts: Texts::default(),
            faulty: BTreeSet::new(),
            kustomizations: BTreeSet::new(),
            builds: Builds::default(),
            packages: Packages::default(),
            values_files: BTreeMap::new(),
            facts: FolderFacts::default(),
            bytes: 0,
            unresolved: BTreeMap::new(),
            recipients: RecipientIndex::default(),
        }
    }

    /// Reads a folder from scratch.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn read(
        tree: FileTree<'_>,
        path: FolderPath,
        joining: &Joining,
    ) -> Result<Self, ReadError> {
        Self::read_prepared(tree, path, joining, [])
    }

    /// Reads a folder from scratch, using files that were scanned elsewhere. Each batch is requested when it is needed.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn read_prepared(
        tree: FileTree<'_>,
        path: FolderPath,
        joining: &Joining,
        pieces: impl IntoIterator<Item = Prepared>,
    ) -> Result<Self, ReadError> {
        let mut folder = Self::new(path);
        folder.update_prepared(tree, joining, PreparedQueue::new(pieces))?;
        Ok(folder)
    }

    /// Reads another folder of the same tree, without searching the repository for kustomizations again.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn read_other(&self, tree: FileTree<'_>, path: FolderPath) -> Result<Self, ReadError> {
        let mut folder = Self::new(path);
        folder.builds.inputs = self.builds.inputs.clone();
        folder.update(tree, &self.joining)?;
        Ok(folder)
    }

    /// Returns the context for matching documents with objects.
    pub(crate) fn joining(&self) -> &Joining {
        &self.joining
    }

    /// Returns the folder's path.
    pub fn path(&self) -> &FolderPath {
        &self.path
    }

    /// Returns whether one of the files is in the folder, or is an input of one of its builds.
    pub fn reads_any(&self, files: &[RepoPath]) -> bool {
        let (graph, files) = (self.builds.graph(), BTreeSet::from_iter(files));
        let readers = graph.folders().filter_map(|folder| graph.get(folder));
        let mut inputs = readers.flat_map(|reader| reader.possible_files().chain([&reader.path]));
        files.iter().any(|file| self.path.contains(file))
            || (!files.is_empty() && inputs.any(|input| files.contains(input)))
    }

    /// Updates the index to a tree. Unchanged files are not read again.
    ///
    /// # Errors
    /// Fails if file content cannot be read. The index is then reset, and the next update reads everything.
    pub fn update(&mut self, tree: FileTree<'_>, joining: &Joining) -> Result<(), ReadError> {
        self.update_prepared(tree, joining, PreparedQueue::new([]))
    }

    fn update_prepared(
        &mut self,
        tree: FileTree<'_>,
        joining: &Joining,
        mut prepared: PreparedQueue<'_>,
    ) -> Result<(), ReadError> {
        if self.scanned.is_empty() && self.joining != *joining {
            // Before anything is read, so that what is read needs not be joined a second time.
            self.joining = joining.clone();
        }
        let result = self.update_files(tree, joining, &mut prepared);
        if result.is_err() {
            self.clear();
        }
        result
    }

    fn update_files(
        &mut self,
        tree: FileTree<'_>,
        joining: &Joining,
        prepared: &mut PreparedQueue<'_>,
    ) -> Result<(), ReadError> {
        // A plan updates the index many times, and each time would visit the builds of all applications.
        if self.is_current
            && !self.lacks_cache
            && tree.files.changes_since(&self.files).is_empty()
            && self.joins_alike(joining)
        {
            (self.files, self.joining) = (tree.files.clone(), joining.clone());
            return Ok(());
        }

        let has_other_appliers = self.appliers.update(tree, &self.usage.applied)?;
        if has_other_appliers {
            self.join_all();
        }

        let changes = tree.files.changes_since_below(&self.files, &self.path);
        let has_other_rules = changes.iter().any(|change| self.holds_rules(&change.path));
        if has_other_rules {
            self.read_rules(tree)?;
        }
        self.take(tree, changes, prepared)?;
        if has_other_rules || (has_other_appliers && self.applications().is_some()) {
            self.take_toggled(tree, prepared)?;
        }

        self.texts.sweep();
        self.files = tree.files.clone();
        let joins_alike = self.joins_alike(joining);
        self.joining = joining.clone();
        if !joins_alike {
            self.join_all();
        }
        self.build(tree)?;
        self.lacks_cache = false;
        self.is_current = self.applications().is_some();
        Ok(())
    }

    /// Updates the builds to a tree, and records how they use each file.
    fn build(&mut self, tree: FileTree<'_>) -> Result<(), ReadError> {
        let starts: BTreeSet<FolderPath> =
            self.kustomizations.iter().map(RepoPath::parent).collect();
        let mut builds = std::mem::take(&mut self.builds);
        let before: BTreeSet<RepoPath> = builds.parts().keys().cloned().collect();
        let context = BuildContext {
            folder: &self.path,
            starts: &starts,
            joining: &self.joining,
            appliers: &self.appliers,
            is_owned: self.usage.is_owned,
            applications: self.applications(),
            skipped: &self.skipped_chart_files(),
        };
        let changed = builds.update(tree, context)?;
        if changed {
            let concerned: BTreeSet<&RepoPath> =
                before.iter().chain(builds.parts().keys()).collect();
            let joins = builds.joins();
            for path in concerned {
                if let Some(mut file) = self.scanned.remove(path) {
                    self.detach(&mut file);
                    file.part = builds.part(path);
                    if file.part == Part::Built {
                        for document in &mut file.documents {
                            let join = joins.get(&(&document.path, document.position())).copied();
                            document.join = join.cloned().unwrap_or(Join::NoObject);
                        }
                    }
                    self.attach(&mut file);
                    self.scanned.insert(path.clone(), file);
                }
            }
        }
        self.builds = builds;
        Ok(())
    }

    pub(super) fn is_indexed(&self, file: &RepoPath) -> bool {
        self.path
            .strip(file)
            .is_some_and(|below| !self.is_hidden(below))
            && self.is_covered(file)
    }

    pub(super) fn clear(&mut self) {
        *self = Self {
            joining: std::mem::take(&mut self.joining),
            usage: std::mem::take(&mut self.usage),
            ..Self::new(self.path.clone())
        };
    }

    fn take(
        &mut self,
        tree: FileTree<'_>,
        changes: Vec<FileChange>,
        prepared: &mut PreparedQueue<'_>,
    ) -> Result<(), ReadError> {
        self.packages.update(tree, &self.path, &changes)?;
        let is_first = self.scanned.is_empty();
        if is_first {
            self.claims.reserve(changes.len());
        }
        for FileChange { path, entry } in changes {
            let prepared = prepared.take(&path);
            let Some(below) = self.path.strip(&path) else {
                continue;
            };
            if path.file_name() == sops::sops_config::CONFIG_NAME {
                self.recipients.invalidate();
            }
            if !is_first {
                self.remove(&path);
            }
            if let Some(entry) = entry.filter(|_| self.is_indexed(&path)) {
                let file = match prepared {
                    Some(file) => file,
                    None => read_file(&self.path, &path, below, &entry, tree.contents)?,
                };
                self.insert(path, file);
            }
        }
        Ok(())
    }

    fn insert(&mut self, path: RepoPath, mut file: ScannedFile) {
        self.bytes += file.bytes;
        if let Some(recipients) = file.recipients.take() {
            self.recipients.insert(&path, recipients);
        }
        if !file.issues.is_empty() {
            self.faulty.insert(path.clone());
        }
        if is_kustomization(path.file_name()) {
            self.kustomizations.insert(path.clone());
        }
        for named in &file.values_files {
            *self.values_files.entry(named.clone()).or_default() += 1;
        }
        for document in &mut file.documents {
            document.share(&mut self.texts);
        }
        file.part = self.builds.part(&path);
        self.attach(&mut file);
        file.documents.shrink_to_fit();
        self.scanned.insert(path, file);
    }

    fn remove(&mut self, path: &RepoPath) {
        let Some(mut file) = self.scanned.remove(path) else {
            return;
        };
        self.bytes -= file.bytes;
        self.faulty.remove(path);
        self.recipients.remove(path);
        self.kustomizations.remove(path);
        for named in &file.values_files {
            let left = self.values_files.get(named).map_or(0, |count| count - 1);
            if left == 0 {
                self.values_files.remove(named);
            } else {
                self.values_files.insert(named.clone(), left);
            }
        }
        self.detach(&mut file);
    }

    /// Returns every document, by path and position.
    pub fn documents(&self) -> impl Iterator<Item = &Document> {
        let files = self.scanned.values();
        let files = files.filter(|file| file.part != Part::Input);
        files.flat_map(|file| &file.documents)
    }

    /// Returns the folder's document and file counts.
    pub fn facts(&self) -> &FolderFacts {
        &self.facts
    }

    /// Returns the documents that claim an identity. Those that an applier excludes yield to the others.
    pub(super) fn claimants(&self, claim: &Claim) -> Vec<&DocumentLocation> {
        let mut places =
            Vec::from_iter(self.claims.get(claim).into_iter().flat_map(Claimants::all));
        let is_taken = |(path, _): &&DocumentLocation| !self.appliers.exclude(path);
        if places.len() > 1 && places.iter().any(is_taken) {
            places.retain(is_taken);
        }
        places
    }

    /// Returns the source document of a rendered object, inside or outside the folder.
    pub(super) fn place(&self, made: &Made) -> Option<DocumentLocation> {
        let build = self.builds.all().get(&made.root)?;
        let object = build.render.objects.get(made.at)?;
        let (path, position) = build.render.position(object)?;
        Some((path.clone(), position))
    }

    /// Returns the document at a place, where it is one of the folder.
    pub(super) fn document(&self, place: &DocumentLocation) -> Option<&Document> {
        let documents = &self.scanned.get(&place.0)?.documents;
        let at = documents.binary_search_by_key(&place.1, Document::position);
        documents.get(at.ok()?)
    }

    /// Returns which kustomization governs its new documents.
    pub fn layout(&self) -> Layout {
        match self.applications() {
            // Each application has its own.
            Some(_) => Layout::default(),
            None => layout(self.builds.graph(), &self.path),
        }
    }

    /// Returns the output of its kustomizations, by directory.
    pub fn renders(&self) -> impl Iterator<Item = (&FolderPath, &Render)> {
        let builds = self.builds.all().iter();
        builds.map(|(root, build)| (root, &*build.render))
    }

    /// Returns the dependency graph of its kustomizations, also while it is refused.
    pub fn graph(&self) -> &kustomize::Graph {
        self.builds.graph()
    }

    /// Returns the kustomizations that are deployed, also those that cannot be built.
    pub fn deployed_roots(&self) -> Vec<FolderPath> {
        let Ok(accepted) = self.accept() else {
            return self
                .graph()
                .roots(&self.path)
                .into_iter()
                .cloned()
                .collect();
        };
        let roots = self.builds.all().keys().chain(self.builds.closed());
        roots
            .filter(|root| !accepted.is_unapplied_build(root))
            .cloned()
            .collect()
    }

    /// Returns the identity of a rendered object, if it is known.
    pub fn id_of(&self, object: &kustomize::Rendered) -> Option<model::ResourceId> {
        self.accept().ok()?.identify(object)
    }

    /// Takes the cache of parsed kustomize files, for building planned changes.
    pub fn take_cache(&mut self) -> Cache {
        self.lacks_cache = true;
        self.builds.take_cache()
    }

    /// Puts the cache back.
    pub fn give_cache(&mut self, cache: Cache) {
        self.lacks_cache = false;
        self.builds.give_cache(cache);
    }

    /// Returns the document at a place. Positions count what is in the file, so a file with a gap holds fewer documents
    /// than its last position says.
    pub(super) fn at(&self, place: &DocumentLocation) -> &Document {
        self.document(place)
            .expect("because a place is noted with its document and forgotten with it")
    }
}
