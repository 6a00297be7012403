//! Adds and removes documents, together with their kustomization entries.
//!
//! A new file is listed in the kustomization above it, and a deleted file is unlisted, in the same commit. The builds
//! are then compared with their earlier output: removed objects must be gone, added ones must match the live objects,
//! and nothing else may change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{FolderPath, Location, ReadError, Refusal, RepoPath, ResourceId};
use sops::EncryptedBytes;

use super::added_metadata::{Adjustment, adjustment, trim};
use super::built::Changes;
use super::compare::{Expected, Problem, compare};
use crate::plan::desired_changes::{DesiredChange, DesiredChanges};
use crate::plan::edits::FileWork;
use crate::plan::outcome::{Decision, FileContent};
use crate::plan::pass::Pass;
use crate::plan::refuse;
use kustomize::Render;
use kustomize::overlay::Overlay;
use kustomize::register::{governing, listing, new_root, relist};
use kustomize::supplier::{Supply, supplier};

/// The actions on plain and encrypted files.
pub(in crate::plan) struct Work {
    pub(in crate::plan) files: BTreeMap<RepoPath, FileWork>,
    pub(in crate::plan) encrypted: BTreeMap<RepoPath, (ResourceId, EncryptedBytes)>,
    /// Objects that go and are built from no document of the folder.
    pub(in crate::plan) built: BTreeSet<ResourceId>,
}

/// The new file contents.
#[derive(Default)]
pub(in crate::plan) struct Written {
    pub(in crate::plan) contents: BTreeMap<RepoPath, FileContent>,
    pub(in crate::plan) refused: BTreeMap<ResourceId, Refusal>,
    adjustments: Adjustments,
}

/// What new documents do about the labels and annotations that their build adds.
type Adjustments = BTreeMap<ResourceId, Adjustment>;

impl Work {
    fn is_empty(&self) -> bool {
        self.files.is_empty() && self.encrypted.is_empty() && self.built.is_empty()
    }

    fn adjust(&mut self, adjustments: &Adjustments) {
        for addition in self.files.values_mut().flat_map(|it| &mut it.additions) {
            match adjustments.get(addition.object.id()) {
                Some(Adjustment::Trim(fields)) => {
                    addition.unrenamed = Some(trim(addition.value(), fields));
                }
                Some(Adjustment::Mark) => addition.lacks_added_metadata = true,
                None => {}
            }
        }
    }

    fn ids(&self) -> BTreeSet<ResourceId> {
        let files = self.files.values().flat_map(FileWork::ids);
        let encrypted = self.encrypted.values().map(|(id, _)| id);
        files.chain(encrypted).chain(&self.built).cloned().collect()
    }
}

impl Pass<'_, '_> {
    /// Applies the actions to the files and refuses what fails. Objects that cannot be written together are tried one
    /// by one.
    pub(in crate::plan) fn write_files(
        &mut self,
        mut work: Work,
        desired_changes: &DesiredChanges,
    ) -> Result<BTreeMap<RepoPath, FileContent>, ReadError> {
        // Only the attempt below refuses what others deploy, or what is generated.
        let has_closed_file = work
            .files
            .keys()
            .any(|file| self.refuse_file(&[], file).is_some());
        let needs_check = has_closed_file || (self.policy.is_owned() && !work.encrypted.is_empty());
        if work.is_empty() || !(needs_check || self.is_built()?) {
            return self.write_plainly(work);
        }
        let mut accepted = work.ids();
        let mut written = match self.try_write(&work, &accepted, desired_changes)? {
            Ok(written) => written,
            Err(_) => {
                let mut written = Written::default();
                for id in std::mem::take(&mut accepted) {
                    accepted.insert(id.clone());
                    match self.try_write(&work, &accepted, desired_changes)? {
                        Ok(more) => written = more,
                        Err(refusal) => {
                            accepted.remove(&id);
                            self.refuse(&id, *refusal);
                        }
                    }
                }
                written
            }
        };
        if !written.adjustments.is_empty() {
            work.adjust(&written.adjustments);
            if let Ok(adjusted) = self.try_write(&work, &accepted, desired_changes)?
                && adjusted.refused.keys().eq(written.refused.keys())
            {
                written = adjusted;
            }
        }
        for (id, refusal) in std::mem::take(&mut written.refused) {
            self.refuse(&id, refusal);
        }
        Ok(written.contents)
    }

    /// Whether anything builds the folder, or will.
    pub(in crate::plan) fn is_built(&mut self) -> Result<bool, ReadError> {
        Ok(!self.folder.builds().is_empty()
            || self.policy.applications().is_some()
            || self.makes_root()
            || self.has_outside_builds()?)
    }

    /// Does the work where nothing builds the folder.
    fn write_plainly(&mut self, work: Work) -> Result<BTreeMap<RepoPath, FileContent>, ReadError> {
        let mut contents = BTreeMap::new();
        for (path, work) in work.files {
            let (content, refused) = self.edit_file(&path, work)?;
            for (id, refusal) in refused {
                self.refuse(&id, refusal);
            }
            contents.extend(content.map(|content| (path, content)));
        }
        for (path, (id, bytes)) in work.encrypted {
            // The plain document that it replaces could not be taken out: then there is no second one.
            if !matches!(self.decisions.get(&id), Some(Decision::Refused(_))) {
                contents.insert(path, FileContent::Encrypted(bytes));
            }
        }
        Ok(contents)
    }

    /// Tries the work for some objects.
    fn try_write(
        &mut self,
        work: &Work,
        ids: &BTreeSet<ResourceId>,
        desired_changes: &DesiredChanges,
    ) -> Result<Result<Written, Box<Refusal>>, ReadError> {
        let mut written = Written::default();
        for (path, work) in &work.files {
            let work = work.only(ids);
            if work.is_empty() {
                continue;
            }
            let (content, refused) = self.edit_file(path, work)?;
            written.refused.extend(refused);
            written
                .contents
                .extend(content.map(|content| (path.clone(), content)));
        }
        for (path, (id, bytes)) in &work.encrypted {
            // The plain document that it replaces could not be taken out: then there is no second one.
            if ids.contains(id) && !written.refused.contains_key(id) {
                let content = FileContent::Encrypted(bytes.clone());
                written.contents.insert(path.clone(), content);
            }
        }
        let created = match self.relist(&mut written)? {
            Ok(created) => created,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let going: BTreeSet<&ResourceId> = ids.intersection(&work.built).collect();
        if let Err(refusal) = self.take_out(&going, &mut written)? {
            return Ok(Err(refusal));
        }
        let gone = ids.iter().filter(|id| {
            matches!(desired_changes.get(*id), Some(DesiredChange::Remove(_)))
                && !written.refused.contains_key(*id)
        });
        let gone: BTreeSet<&ResourceId> = gone.collect();
        if let Err(refusal) = self.without_orphans(&gone, &mut written)? {
            return Ok(Err(refusal));
        }
        let refused = &written.refused;
        let landing = ids.iter().filter(|id| !refused.contains_key(*id));
        let expected = self.expected(landing, desired_changes, &written.contents);
        let verified = self.verify(
            &written.contents,
            &expected,
            created.as_ref(),
            &mut written.adjustments,
        )?;
        Ok(match verified {
            Some(refusal) => Err(Box::new(refusal)),
            None => Ok(written),
        })
    }

    /// Updates kustomizations for added and removed files. Returns the new kustomization, if the folder needs one and
    /// has none.
    fn relist(
        &mut self,
        written: &mut Written,
    ) -> Result<Result<Option<FolderPath>, Box<Refusal>>, ReadError> {
        let folder = self.folder;
        let graph = folder.graph();
        let writable = &self.policy.folder;
        let mut lists: BTreeMap<&RepoPath, (Vec<RepoPath>, Vec<RepoPath>)> = BTreeMap::new();
        let mut unlisted = Vec::new();
        for (path, content) in &written.contents {
            let is_there = self.tree.files.get(path).is_some();
            match content {
                FileContent::Removed => {
                    for reader in listing(graph, path, writable) {
                        let (_, remove) = lists.entry(&reader.path).or_default();
                        remove.push(path.clone());
                    }
                }
                FileContent::Plain(_) | FileContent::Encrypted(_) if is_there => {}
                FileContent::Plain(_) | FileContent::Encrypted(_) => {
                    match governing(graph, path, writable) {
                        Some(reader) => {
                            let (add, _) = lists.entry(&reader.path).or_default();
                            add.push(path.clone());
                        }
                        None => unlisted.push(path.clone()),
                    }
                }
            }
        }
        let mut contents = BTreeMap::new();
        for (kustomization, (add, remove)) in lists {
            let open = self.texts.open(kustomization)?;
            let text = open.text.as_deref().unwrap_or_default();
            match relist(text, &kustomization.parent(), &add, &remove) {
                Ok(after) if after == text => {}
                Ok(after) => {
                    let content = FileContent::Plain(after.into_bytes());
                    contents.insert(kustomization.clone(), content);
                }
                Err(problem) => {
                    return Ok(Err(Box::new(refuse::unlistable(kustomization, &problem))));
                }
            }
        }
        let mut created = None;
        if self.makes_root() && !unlisted.is_empty() {
            let mut files: Vec<RepoPath> = folder.managed().cloned().collect();
            files.retain(|path| !matches!(written.contents.get(path), Some(FileContent::Removed)));
            files.extend(unlisted);
            let text = new_root(writable, &files);
            let path = kustomize::file_in(writable);
            contents.insert(path, FileContent::Plain(text.into_bytes()));
            created = Some(writable.clone());
        }
        written.contents.extend(contents);
        Ok(Ok(created))
    }

    /// Whether a kustomization is made for the first file that none governs.
    pub(in crate::plan) fn makes_root(&self) -> bool {
        self.policy.placement.use_kustomize() == Some(true) && self.folder.builds().is_empty()
    }

    /// Returns the expected changes to the builds once the files are written.
    fn expected<'w>(
        &self,
        ids: impl Iterator<Item = &'w ResourceId>,
        desired_changes: &'w DesiredChanges,
        contents: &'w BTreeMap<RepoPath, FileContent>,
    ) -> Expected<'w> {
        let mut expected = Expected::default();
        for id in ids {
            match desired_changes.get(id) {
                Some(DesiredChange::Remove(_)) => drop(expected.gone.insert(id)),
                Some(DesiredChange::Upsert(object)) if object.is_sensitive() => {
                    expected.unchecked.insert(id);
                    if let Some(Decision::Created { path, .. }) = self.decisions.get(id)
                        && let Some((path, _)) = contents.get_key_value(path)
                    {
                        expected.new_encrypted.insert(id, (object, path));
                    }
                }
                Some(DesiredChange::Upsert(object)) => {
                    if let Some(Decision::Created { path, .. }) = self.decisions.get(id)
                        && let Some((path, _)) = contents.get_key_value(path)
                    {
                        expected.come.insert(id, (object, path));
                    }
                }
                None => {}
            }
        }
        expected
    }

    /// Builds what reads the files, and says where a build does not do as expected. Collects how to adjust
    /// new documents.
    fn verify(
        &mut self,
        contents: &BTreeMap<RepoPath, FileContent>,
        expected: &Expected<'_>,
        created: Option<&FolderPath>,
        adjustments: &mut Adjustments,
    ) -> Result<Option<Refusal>, ReadError> {
        let changed = self.with(contents);
        if changed == self.changed {
            return Ok(None);
        }
        let folder = self.folder;
        let mut roots: BTreeSet<FolderPath> = folder.builds().keys().cloned().collect();
        roots.extend(created.cloned());
        let mut moved = Vec::new();
        for root in roots {
            let already = self.changed.clone();
            let before = match created {
                Some(_) => None,
                None => self.render_on(&root, &already)?,
            };
            let kustomization = match created {
                Some(root) => kustomize::file_in(root),
                None => self.kustomization_of(&root),
            };
            let after = match self.build_on(&root, &changed)? {
                Ok(after) => after,
                Err(problem) => {
                    return Ok(Some(refuse::broken(&kustomization, &problem)));
                }
            };
            if let Some(before) = &before
                && Arc::ptr_eq(before, &after)
            {
                continue;
            }
            let mut touched = expected.gone.iter().chain(&expected.unchecked);
            if touched.any(|id| folder.is_other_environment(&root, id)) {
                return Ok(Some(refuse::fan_in(&kustomization)));
            }
            let new = self.new_of(&root, expected, created);
            if let Some(before) = &before
                && new.is_empty()
                && !expected.concerns(folder, before)
            {
                // What changes here was asked of another build.
                return Ok(Some(refuse::fan_in(&kustomization)));
            }
            let problem = compare(
                (folder, self.policy),
                before.as_deref(),
                &after,
                expected,
                &new,
            );
            if let Some(Problem { message, at }) = problem {
                let mut refusal = refuse::not_verified(&kustomization, message);
                if let Some((object, field)) = at {
                    let overlay = Overlay::new(self.tree, &changed);
                    let supply = supplier(overlay.tree(), &after, &after.objects[object], &field)?;
                    let line = match &supply {
                        Some(supply) => self.line_now(supply, &changed)?,
                        None => None,
                    };
                    refusal.at = Some(Location {
                        path: supply.map_or(kustomization, |supply| supply.path),
                        line,
                        field: Some(field.to_string()),
                    });
                }
                return Ok(Some(refusal));
            }
            if let Some(refusal) = self.overridden_new(&root, &after, expected, &changed)? {
                return Ok(Some(refusal));
            }
            for rendered in after.objects.iter().filter(|_| !expected.come.is_empty()) {
                let id = folder.identify(rendered);
                if let Some(id) = id.filter(|id| expected.come.contains_key(id))
                    && let Some(adjustment) = adjustment(rendered)
                {
                    adjustments.insert(id, adjustment);
                }
            }
            moved.push(root);
        }
        let refusal = self.check_other_deployments(&moved, &changed)?;
        Ok(refusal.or_else(|| self.refuse_key_unknown_to_readers(&moved, contents)))
    }

    /// Refuses a new encrypted document with a value that the build overrides or removes.
    fn overridden_new(
        &self,
        root: &FolderPath,
        after: &Render,
        expected: &Expected<'_>,
        changed: &Changes,
    ) -> Result<Option<Refusal>, ReadError> {
        if expected.new_encrypted.is_empty() {
            return Ok(None);
        }
        let overlay = Overlay::new(self.tree, changed);
        for rendered in &after.objects {
            let id = self.folder.identify(rendered);
            let Some((object, _)) = id.and_then(|id| expected.new_encrypted.get(&id).copied())
            else {
                continue;
            };
            if let Some(refusal) = self.overridden_in(overlay.tree(), (after, rendered), object)? {
                return Ok(Some(refusal));
            }
            if let Some(field) = crate::plan::encryption::erased::erased_from_new(object, rendered)
            {
                let refusal = refuse::erased(&self.kustomization_of(root), &field);
                return Ok(Some(refuse::of_object(object.id(), refusal)));
            }
        }
        Ok(None)
    }

    /// Maps a line of a changed file to its line in the committed file, which is what the user sees.
    fn line_now(&mut self, supply: &Supply, changed: &Changes) -> Result<Option<u32>, ReadError> {
        let Some(Some(bytes)) = changed.get(&supply.path) else {
            return Ok(Some(supply.line));
        };
        let text = String::from_utf8_lossy(bytes);
        let at = usize::try_from(supply.line).unwrap_or(usize::MAX);
        let line = text.lines().nth(at.saturating_sub(1));
        let open = self.texts.open(&supply.path)?;
        let mut lines = open.text.iter().flat_map(|text| text.lines());
        let found = lines.position(|now| Some(now) == line);
        Ok(found.and_then(|at| u32::try_from(at + 1).ok()))
    }

    /// Returns all that changes, with these files.
    pub(in crate::plan) fn with(&self, contents: &BTreeMap<RepoPath, FileContent>) -> Changes {
        let mut changed: Changes = self.changed.clone();
        changed.extend(contents.iter().map(|(path, content)| {
            let bytes = match content {
                FileContent::Plain(bytes) => Some(bytes.clone()),
                FileContent::Encrypted(bytes) => Some(bytes.as_bytes().to_vec()),
                FileContent::Removed => None,
            };
            (path.clone(), bytes)
        }));
        changed
    }

    /// Returns the files that a build has to show once they are written.
    fn new_of(
        &self,
        root: &FolderPath,
        expected: &Expected<'_>,
        created: Option<&FolderPath>,
    ) -> BTreeSet<RepoPath> {
        let graph = self.folder.graph();
        let reached: BTreeSet<&FolderPath> = graph.reached_from(root).into_iter().collect();
        let is_of = |path: &RepoPath| {
            let reader = governing(graph, path, &self.policy.folder);
            created.is_some()
                || reader.is_some_and(|reader| reached.contains(&reader.path.parent()))
        };
        let paths = expected.new_files().map(|(_, path)| path);
        paths.filter(|path| is_of(path)).cloned().collect()
    }
}
