//! Places new documents and resolves conflicts between their paths.
//!
//! `undocumented` decides whether an object gets a document. `choose_application`, `choose_build` and `choose_overlay`
//! narrow its place down, in that order.

pub(super) mod affinity;
pub(super) mod beside_releases;
pub(super) mod bootstrap;
pub(super) mod broken_neighbours;
pub(super) mod choose_application;
pub(super) mod choose_build;
pub(super) mod choose_overlay;
pub(super) mod new_objects;
pub(super) mod undocumented;

use std::sync::Arc;

use model::{
    Edit, FileEntry, FolderPath, Location, Namespace, Naming, ReadError, Refusal, RepoPath,
    ResourceId,
};
use serde_json::Value;

use self::beside_releases::Choice;
use self::choose_application::Home;
use self::choose_build::choose_build;
use super::edits::Addition;
use super::outcome::{Decision, PlacementSource};
use super::pass::Pass;
use super::refuse;
use super::wanted::without_defaults;
use crate::folder::{is_kustomization, renamed};
use crate::placement::{
    NewDocuments, Occupant, Placed, RenderRoot, Site, Subject, admit_all, place_flat,
};
use kustomize::Affixes;
use kustomize::register::governing;

impl<'a> Pass<'a, '_> {
    /// Chooses a new document's path. Conflicts are resolved once all paths are known.
    pub(super) fn place(
        &mut self,
        id: &ResourceId,
        object: &Arc<Edit>,
    ) -> Result<Option<Decision>, ReadError> {
        if let Some(decision) = self.refuse_placement(id, object)? {
            return Ok(Some(decision));
        }
        if let Some(why) = self.leave_out_credential(object) {
            return Ok(Some(Decision::LeftOut { why }));
        }
        // An object that has a document is placed to be encrypted.
        if self.policy.applications().is_none() || !self.folder.made(id).is_empty() {
            return self.place_in(id, object, None);
        }

        let choice = match self.folder.find(id) {
            Some(document) => Choice::Home(Home::Directory(document.path.parent())),
            None => self.choose_application(id, &object.new_document().into())?,
        };
        // The application that fits may be one that cannot be read.
        let folder = self.folder;
        let waiting = || folder.wait_for_build(id, None);
        let refusal = match choice {
            Choice::Home(home) => return self.place_in(id, object, Some(&home)),
            Choice::Chart(owner) => waiting().unwrap_or_else(|| {
                self.differences.beside_charts.insert(id.clone(), owner);
                refuse::no_single_application(id, &[])
            }),
            Choice::Unclear(names) => {
                let names = Vec::from_iter(names.iter().map(String::as_str));
                waiting().unwrap_or_else(|| refuse::no_single_application(id, &names))
            }
        };
        Ok(Some(Decision::refused(refusal)))
    }

    /// Decides about an object that may have a document which is not known.
    fn refuse_placement(
        &self,
        id: &ResourceId,
        object: &Edit,
    ) -> Result<Option<Decision>, ReadError> {
        if let Some(left_out) = self.leave_out_unknown(object) {
            return Ok(Some(left_out));
        }
        if let Some(refused) = self.refuse_unreadable(id) {
            return Ok(Some(refused));
        }
        if let Some(refusal) = self.folder.wait_for_edit(self.tree, object)? {
            return Ok(Some(Decision::refused(refusal)));
        }
        if let Some(root) = self
            .folder
            .closed_builds()
            .first()
            .filter(|_| self.policy.applications().is_none())
        {
            let path = self
                .folder
                .in_closed_build(id)
                .map(|document| document.path.clone());
            let refusal =
                refuse::closed_build(&path.unwrap_or_else(|| self.kustomization_of(root)));
            return Ok(Some(Decision::refused(refuse::of_object(id, refusal))));
        }
        if self.folder.find(id).is_none()
            && let Some((at, is_missing)) = self.folder.unresolved(id, &object.served().kind)
        {
            let refusal = refuse::unresolved_namespace(id, at, is_missing);
            return Ok(Some(Decision::refused(refusal)));
        }
        Ok(None)
    }

    /// Chooses the build of a new document, and the kustomization in it.
    fn place_in(
        &mut self,
        id: &ResourceId,
        object: &Arc<Edit>,
        home: Option<&Home<'a>>,
    ) -> Result<Option<Decision>, ReadError> {
        let roots: Vec<&FolderPath> = self.folder.builds().keys().collect();
        let whole = if self.omits_defaults(object) {
            without_defaults(object, &self.policy.defaults)
        } else {
            Value::Object(object.new_document())
        };

        let build = match (home, roots.as_slice()) {
            (Some(Home::Build(root)), _) => Some(*root),
            (Some(Home::Directory(_)), _) | (None, []) => None,
            (None, [only]) => Some(*only),
            (None, _) => match choose_build(self.folder, id, &whole, |_| true) {
                None => return Ok(Some(Decision::refused(refuse::ambiguous(id, &roots)))),
                chosen => chosen,
            },
        };
        let overlay = build.map(|root| self.choose_overlay(root, id, &whole));
        Ok(self.place_file(object, whole, home, build, overlay))
    }

    fn omits_defaults(&self, object: &Edit) -> bool {
        self.policy.follows_owner() && !object.is_sensitive()
    }

    /// Chooses the file of a new document with the content `whole`, and checks that it would be deployed from there.
    fn place_file(
        &mut self,
        object: &Arc<Edit>,
        whole: Value,
        home: Option<&Home<'a>>,
        build: Option<&FolderPath>,
        overlay: Option<&FolderPath>,
    ) -> Option<Decision> {
        let (id, value) = (object.id(), object.new_document());
        let roots: Vec<&FolderPath> = self.folder.builds().keys().collect();
        let root = overlay.or_else(|| self.makes_root().then_some(&self.policy.folder));

        let place = |as_id: &ResourceId| {
            let subject = Subject {
                id: as_id,
                ..Subject::of(object, &value)
            };
            self.choose_path(id, subject, root, home)
        };
        let mut placed = match place(id) {
            Ok(placed) => placed,
            Err(refused) => return Some(refused),
        };
        let at = Location {
            path: placed.path.clone(),
            line: None,
            field: None,
        };
        if let Some(refusal) = self.refuse_new_template(object, &whole, at) {
            return Some(Decision::refused(refusal));
        }

        let unrenamed = match self.without_renames(id, &whole, build, &placed.path) {
            Ok(unrenamed) => unrenamed,
            Err(refusal) => return Some(Decision::refused(*refusal)),
        };
        let name = unrenamed
            .as_ref()
            .and_then(|document| document["metadata"]["name"].as_str());
        if let Some(written) = name.and_then(|name| renamed(id, name)) {
            placed = match place(&written) {
                Ok(placed) => placed,
                Err(refused) => return Some(refused),
            };
        }

        let has_left_home = match home {
            Some(Home::Directory(directory)) => !directory.contains(&placed.path),
            _ => false,
        };
        if has_left_home
            || ((roots.len() > 1 || home.is_some())
                && self.folder.only_build_of(&placed.path) != build)
        {
            return Some(Decision::refused(match home {
                Some(home) => refuse::no_single_application(id, &[home.path().as_str()]),
                None => refuse::ambiguous(id, &roots),
            }));
        }
        if let (Some(root), Some(true)) = (build, self.policy.placement.use_kustomize())
            && governing(self.folder.graph(), &placed.path, &self.policy.folder).is_none()
        {
            let refusal = refuse::unrendered(id, &placed.path, root);
            return Some(Decision::refused(refusal));
        }
        if let Some(refused) = self.refuse_unapplied(id, &placed.path, root.is_some()) {
            return Some(refused);
        }
        if let Some(refusal) = self.refuse_foreign_path(id, &placed.path) {
            return Some(Decision::refused(refusal));
        }

        self.newcomers
            .entry(placed.path.clone())
            .or_default()
            .insert(id.clone(), object.is_sensitive());
        self.placed.insert(id.clone(), (Arc::clone(object), placed));
        if let Some(Value::Object(unrenamed)) =
            unrenamed.or(self.omits_defaults(object).then_some(whole))
        {
            self.unrenamed.insert(id.clone(), unrenamed);
        }
        None
    }

    /// Whether a file would be named after its object alone, in a directory in which people do not do that.
    fn hides_kind(&self, id: &ResourceId, path: &RepoPath) -> bool {
        let is_named_after = |path: &RepoPath, name: &str| {
            let suffix = path.file_name().strip_prefix(name);
            suffix.is_some_and(|it| [".yaml", ".yml", ".sops.yaml", ".sops.yml"].contains(&it))
        };
        if !self.policy.capture.edits_only || !is_named_after(path, id.name.as_str()) {
            return false;
        }
        let directory = path.parent();
        let files = self
            .tree
            .files
            .changes_since_below(&model::Files::default(), &directory);
        let neighbours = files
            .iter()
            .map(|it| &it.path)
            .filter(|it| it.parent() == directory);
        let mut documents = neighbours
            .filter_map(|it| self.folder.documents_of(it))
            .flatten();
        !documents.any(|it| is_named_after(&it.path, it.name()))
    }

    /// Returns the path of a new document. `subject` has the name that the document will have.
    fn choose_path(
        &self,
        id: &ResourceId,
        subject: Subject<'_>,
        root: Option<&FolderPath>,
        home: Option<&Home<'a>>,
    ) -> Result<Placed, Decision> {
        let is_taken = |path: &RepoPath| {
            self.hides_kind(id, path)
                || self.tree.files.get(path).is_some()
                || self.tree.files.is_folder(path)
                || self.newcomers.contains_key(path)
        };
        let site = Site {
            folder: &self.policy.folder,
            root: root.map(|folder| RenderRoot {
                folder,
                taken: &is_taken,
            }),
        };

        let mut placed = self.policy.placement.place(subject, site);
        let directories = match &placed {
            Ok(placed) if placed.source == PlacementSource::Builtin => match home {
                Some(home) => vec![home.path()],
                None => self.better_directories(id, &placed.path),
            },
            _ => Vec::new(),
        };
        match directories[..] {
            [] => {}
            [folder] => {
                placed = place_flat(
                    RenderRoot {
                        folder,
                        taken: &is_taken,
                    },
                    subject,
                );
            }
            _ => return Err(Decision::refused(refuse::ambiguous(id, &directories))),
        }
        placed.map_err(|why| Decision::refused(why.refusal(id)))
    }

    /// Refuses a path that a chart or another build would read, or that is ignored.
    fn refuse_foreign_path(&self, id: &ResourceId, path: &RepoPath) -> Option<Refusal> {
        if let Some(chart) = self.folder.chart_around(path) {
            return Some(refuse::inside_chart(id, path, &chart.parent()));
        }
        if let Some(reader) = self.folder.outside_reader(path) {
            return Some(refuse::foreign_patch(id, path, reader));
        }
        let shadow = self.folder.shadow(path)?;
        Some(refuse::shadowed(id, path, &shadow))
    }

    /// Returns a new document with its name and references as a file has to spell them, if the build changes any.
    fn without_renames(
        &self,
        id: &ResourceId,
        live: &Value,
        root: Option<&FolderPath>,
        path: &RepoPath,
    ) -> Result<Option<Value>, Box<Refusal>> {
        let graph = self.folder.graph();
        let listing = governing(graph, path, &self.policy.folder);
        let build = root.and_then(|root| self.folder.builds().get_key_value(root));
        let (affixes, mut value, renamer) = match build.zip(listing) {
            Some(((root, build), listing)) => (
                Affixes::between(graph, root, &listing.path.parent(), live),
                build.render.with_written_names(live, None),
                self.kustomization_of(root),
            ),
            None if Naming::takes_affixes(
                &id.type_id.group,
                live["kind"].as_str().unwrap_or_default(),
            ) =>
            {
                let Naming { prefix, suffix, .. } = self.folder.appliers().naming(path);
                (Affixes { prefix, suffix }, live.clone(), path.clone())
            }
            None => return Ok(None),
        };

        let Some(name) = affixes.strip(id.name.as_str()) else {
            return Err(Box::new(refuse::name_not_buildable(id, &renamer, &affixes)));
        };
        value["metadata"]["name"] = name.into();
        Ok((value != *live).then_some(value))
    }

    /// Gives each path to the new documents that may have it.
    pub(super) fn admit(&mut self) -> Result<(), ReadError> {
        let newcomers = std::mem::take(&mut self.newcomers);
        let occupant = |path: &RepoPath| {
            if self.is_encrypted_in_place(path, &newcomers) {
                Occupant::Nothing
            } else {
                self.occupant(path)
            }
        };
        for (path, admission) in admit_all(&newcomers, occupant) {
            for (id, why) in admission.refused {
                let refusal = Decision::refused(why.refusal(&id));
                self.decisions.insert(id, refusal);
            }
            for id in admission.admitted {
                let Some((object, placed)) = self.placed.remove(&id) else {
                    continue;
                };
                let is_bare = self.leaves_namespace_out(&path, &id);
                let unrenamed = self.unrenamed.remove(&id);
                // A document that replaces a plain one with its encrypted form is not ours to remove.
                let is_first = !self.folder.contains(&id);
                let addition = Addition {
                    removal_mark: self.policy.removal_mark(&object).filter(|_| is_first),
                    object,
                    is_bare,
                    unrenamed,
                    lacks_added_metadata: false,
                };
                if addition.object.is_sensitive() {
                    if let Some(refusal) = self.create_encrypted(&path, &addition)? {
                        self.decisions.insert(id, Decision::refused(refusal));
                        continue;
                    }
                } else {
                    // Who is admitted comes in order.
                    self.work(&path).additions.push(addition);
                }
                let decision = Decision::Created {
                    path: path.clone(),
                    source: placed.source,
                };
                self.decisions.insert(id, decision);
            }
        }
        Ok(())
    }

    /// Whether a new document names no namespace: where the target wants that, or the kustomization above it gives it
    /// the object's own, or an applier does and no other document names it.
    fn leaves_namespace_out(&self, path: &RepoPath, id: &ResourceId) -> bool {
        if let Some(written) = self.policy.serialize_namespace {
            return !written;
        }
        let reader = governing(self.folder.graph(), path, &self.policy.folder);
        let Some(own) = id.namespace.as_ref().map(Namespace::as_str) else {
            return false;
        };

        let applied = reader.map_or_else(
            || self.folder.appliers().naming(path),
            kustomize::Reader::root_naming,
        );
        reader.is_some_and(|reader| reader.naming().namespace == own)
            || (applied.namespace_of(None) == Some(own) && !self.folder.names_namespace(own))
    }

    /// Whether a file holds nothing but the plain document of the only object that wants its path.
    fn is_encrypted_in_place(&self, path: &RepoPath, newcomers: &NewDocuments) -> bool {
        let (Some([only]), Some(wanting)) = (self.folder.documents_of(path), newcomers.get(path))
        else {
            return false;
        };
        !self.folder.holds_unnamed(path)
            && wanting.iter().all(|(id, is_sensitive)| {
                *is_sensitive
                    && self
                        .folder
                        .find(id)
                        .is_some_and(|own| own.path == only.path)
            })
    }

    /// Says what is at the path of a new document.
    fn occupant(&self, path: &RepoPath) -> Occupant {
        if is_kustomization(path.file_name()) {
            return Occupant::Blocked("it is the name of a kustomization");
        }
        let mut parent = path.parent();
        while let Some(above) = parent.as_repo_path().cloned() {
            if self.tree.files.get(&above).is_some() {
                return Occupant::Blocked("one of its parent directories is a file");
            }
            parent = above.parent();
        }
        if self.tree.files.is_folder(path) {
            return Occupant::Blocked("it is a folder");
        }
        match self.tree.files.get(path) {
            None => Occupant::Nothing,
            Some(FileEntry::Symlink | FileEntry::Submodule) => {
                Occupant::Blocked("it exists and is not a regular file")
            }
            Some(FileEntry::Regular { .. }) => match self.folder.documents_of(path) {
                None => Occupant::Plain { appendable: false },
                Some(documents) if documents.iter().any(|document| document.encrypted) => {
                    Occupant::Encrypted
                }
                Some(_) => Occupant::Plain { appendable: true },
            },
        }
    }
}
