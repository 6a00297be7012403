//! Validation of a folder as a whole.

use std::collections::BTreeSet;

use model::{Actor, Directory, FileEntry, IssueKind, Node, Refusal, RepoPath, Unusable};

use super::document::Claim;
use super::index::{AcceptedFolder, Claimants, DocumentLocation, Folder, LARGEST_FOLDER};
use super::issue::{folder_issue, sort, unusable, with_field};
use super::role::{Part, is_yaml};
use kustomize::register::governing;

impl Folder {
    /// Validates the folder.
    ///
    /// # Errors
    /// Returns every issue at once, sorted by path, line and kind.
    pub fn accept(&self) -> Result<AcceptedFolder<'_>, Vec<Refusal>> {
        let mut issues = self.way_issues();
        issues.extend_from_slice(&self.rule_issues);
        match self.unknown_appliers() {
            Some(unknown) => issues.push(unknown),
            None if self.applications().is_none() => self.content_issues(&mut issues),
            None => {}
        }
        issues.extend(self.too_large());
        if issues.is_empty() {
            return Ok(AcceptedFolder(self));
        }
        sort(&mut issues);
        Err(issues)
    }

    fn content_issues(&self, issues: &mut Vec<Refusal>) {
        self.unusable(issues);
        for path in self
            .faulty_manifests()
            .filter(|path| !self.is_skipped(path))
        {
            issues.extend_from_slice(&self.scanned[path].issues);
        }
        self.unbuildable(issues);
        self.duplicates(issues);
        self.clashes(issues);
        self.name_packages(issues);
    }

    /// Returns the files with issues that an applier would take for manifests.
    pub(super) fn faulty_manifests(&self) -> impl Iterator<Item = &RepoPath> {
        self.faulty.iter().filter(|&path| {
            let file = &self.scanned[path];
            // A values file is read by Helm and no document of the mirror, and neither is what a patch or a
            // generator reads.
            let is_values = file.may_be_values && self.values_files.contains_key(path);
            // What a kustomization lists it needs, so what kustomize says of it counts: nobody can hide such a file.
            let is_reported = file.part == Part::Built && self.builds.blames(path);
            let is_input = file.part == Part::Input
                || (file.documents.is_empty()
                    && self.builds.inputs.reader(path, &self.path).is_some());
            !is_values
                && !is_input
                && !is_reported
                && !self.is_stray(path)
                && !self.appliers.exclude(path)
        })
    }

    /// Returns the YAML files under a kustomization that are no manifests and that no build reads. They are never
    /// applied, so they are left alone.
    pub fn stray_files(&self) -> impl Iterator<Item = &RepoPath> {
        self.faulty.iter().filter(|path| self.is_stray(path))
    }

    fn is_stray(&self, path: &RepoPath) -> bool {
        self.has_no_manifests(path) && self.is_governed(path)
    }

    /// Whether a faulty file is other YAML or does not parse, and no build reads it.
    pub(super) fn has_no_manifests(&self, path: &RepoPath) -> bool {
        let file = &self.scanned[path];
        let is_unreadable = |issue: &Refusal| {
            matches!(
                issue.issue,
                Some(IssueKind::NonKrmYaml | IssueKind::InvalidYaml)
            )
        };
        file.part == Part::Alone
            && file.documents.is_empty()
            && file.issues.iter().all(is_unreadable)
    }

    /// Whether a kustomization of the folder is beside a file or above it.
    pub(super) fn is_governed(&self, path: &RepoPath) -> bool {
        governing(self.builds.graph(), path, &self.path).is_some()
    }

    /// Reports YAML files with invalid paths. Their documents cannot be read, so their objects would be duplicated.
    fn unusable(&self, issues: &mut Vec<Refusal>) {
        let mut open: Vec<(String, &Directory)> = Vec::new();
        let directory = self.files.folder(&self.path);
        open.extend(directory.map(|directory| (String::new(), &**directory)));
        while let Some((below, directory)) = open.pop() {
            if directory.left_out == 0 {
                continue;
            }
            for (name, node) in directory.nodes.iter() {
                if let Node::Folder(folder) = node {
                    open.push((format!("{below}{name}/"), folder));
                }
            }
            let is_seen = |one: &&Unusable| {
                let name = String::from_utf8_lossy(&one.name);
                is_yaml(&name) && !self.is_hidden(&format!("{below}{name}"))
            };
            for one in directory.unusable.iter().filter(is_seen) {
                let folder = match (below.strip_suffix('/'), self.path.as_repo_path()) {
                    (Some(below), _) => self.path.join(below).ok(),
                    (None, path) => path.cloned(),
                };
                issues.push(unusable(folder, one));
            }
        }
    }

    /// Reports build errors, except at locations that are already reported.
    fn unbuildable(&self, issues: &mut Vec<Refusal>) {
        let place = |issue: &Refusal| issue.at.as_ref().map(|at| (at.path.clone(), at.line));
        let told: BTreeSet<_> = issues.iter().map(place).collect();
        let of_builds = self.builds.issues().iter();
        issues.extend(of_builds.filter(|it| !told.contains(&place(it))).cloned());
    }

    /// Refuses a folder whose own path, or a part of it, is a file, a link or a submodule.
    fn way_issues(&self) -> Vec<Refusal> {
        let mut issues = Vec::new();
        let mut way = self.path.as_repo_path().cloned();
        while let Some(path) = way {
            let kind = self.files.get(&path).map(|entry| match entry {
                FileEntry::Symlink => IssueKind::ForeignSymlink,
                FileEntry::Submodule => IssueKind::ForeignSubmodule,
                FileEntry::Regular { .. } => IssueKind::ForeignFile,
            });
            if let Some(kind) = kind {
                issues.push(folder_issue(
                    kind,
                    &path,
                    None,
                    Actor::Author,
                    "a component of the folder's path is not a directory",
                    "point spec.path at a directory",
                ));
            }
            way = path.parent().as_repo_path().cloned();
        }
        issues
    }

    /// Reports each document whose identity an earlier one claims.
    fn duplicates(&self, issues: &mut Vec<Refusal>) {
        for claim in &self.disputed {
            // Unlisted files under a kustomization are not applied, so only their object is refused.
            if self.claims[claim]
                .all()
                .all(|(path, _)| self.is_governed(path) || self.appliers.exclude(path))
            {
                continue;
            }
            let mut documents = self
                .claimants(claim)
                .into_iter()
                .map(|place| self.at(place));
            let Some(first) = documents.next() else {
                continue;
            };
            for document in documents {
                let issue = folder_issue(
                    IssueKind::DuplicateIdentity,
                    &document.path,
                    Some(document.name_line),
                    Actor::Author,
                    format!(
                        "duplicate {}: first defined in {} line {}",
                        document.title(),
                        first.path,
                        first.name_line
                    ),
                    duplicate_remedy(&first.path, &document.path),
                );
                issues.push(with_field(issue, "metadata.name"));
            }
        }
    }

    /// Reports each rendered object that also has a document outside the builds, or is rendered from several documents.
    fn clashes(&self, issues: &mut Vec<Refusal>) {
        for (id, made) in self.builds.objects() {
            let alone = self.claims.get(&Claim::Object(id.clone()));
            // An unlisted file under a kustomization yields to the build.
            let mut alone = alone.into_iter().flat_map(Claimants::all);
            let alone =
                alone.find(|(path, _)| !self.is_governed(path) && !self.appliers.exclude(path));
            let places: BTreeSet<DocumentLocation> =
                made.iter().filter_map(|made| self.place(made)).collect();
            let mut places: Vec<&DocumentLocation> = places.iter().chain(alone).collect();
            places.sort();
            let [first, others @ ..] = &places[..] else {
                continue;
            };
            let root_of = |place: &DocumentLocation| {
                let found = made
                    .iter()
                    .find(|it| self.place(it).as_ref() == Some(place));
                found.map(|made| &made.root)
            };
            for place in others {
                let line = |place: &DocumentLocation| {
                    self.document(place).map(|document| document.name_line)
                };
                let of_first = line(first).map_or_else(String::new, |line| format!(" line {line}"));
                let issue = folder_issue(
                    IssueKind::DuplicateIdentity,
                    &place.0,
                    line(place),
                    Actor::Author,
                    format!("duplicate {id}: first defined in {}{of_first}", first.0),
                    match (root_of(first), root_of(place)) {
                        (Some(one), Some(other)) if one != other => format!(
                            "the builds {one} and {other} each need their copy, so point a target at each build"
                        ),
                        _ => duplicate_remedy(&first.0, &place.0),
                    },
                );
                issues.push(with_field(issue, "metadata.name"));
            }
        }
    }

    fn too_large(&self) -> Option<Refusal> {
        if self.bytes <= LARGEST_FOLDER {
            return None;
        }
        let (path, _) = self.scanned.iter().max_by_key(|(_, file)| file.bytes)?;
        Some(folder_issue(
            IssueKind::ForeignFile,
            path,
            None,
            Actor::Author,
            "the folder exceeds the total YAML size limit; this is its largest file",
            "split the folder into several",
        ))
    }
}

/// Returns the remedy for two documents of one object. Directories are often environments, which each need theirs.
fn duplicate_remedy(first: &RepoPath, second: &RepoPath) -> String {
    let (one, other) = (first.parent(), second.parent());
    if one == other {
        return "keep one of the two documents".to_owned();
    }
    format!(
        "if {one} and {other} are applied separately, point a target at each; otherwise keep one of the two documents"
    )
}
