//! The steps of a plan over an accepted folder.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Collection, Edit, FileTree, FolderPath, ReadError, Refusal, RepoPath, ResourceId};
use serde_json::{Map, Value};
use sops::EncryptedBytes;

use super::appliers::applied::is_edit;
use super::appliers::deployed::DeployedBuilds;
use super::builds::built::{BuildChanges, Changes};
use super::builds::outside_builds::OutsideBuilds;
use super::builds::structure::Work;
use super::desired_changes::{DesiredChange, DesiredChanges};
use super::edits::{DocumentEdit, FileWork, NewText, apply, apply_in_sections, document_at};
use super::encryption::encrypt::EncryptionContext;
use super::intent::{DecidedActions, DecidedRemoval, Intent, RemovalCause};
use super::omission::Omission;
use super::outcome::{
    Decision, EncryptedObject, FileContent, FileEdit, FolderVerdict, ObjectDecision, Outcome,
    Retained, Scaled,
};
use super::place::new_objects::NewObjects;
use super::policy::{Policy, PruneMode};
use super::refuse;
use super::texts::Texts;
use super::wanted::{comparable, scaled, wanted, without_namespace};
use super::{Differences, Explanations, appliers::placeholder, check, place::bootstrap};
use crate::folder::{AcceptedFolder, Digest, Document, NameTemplate};
use crate::placement::{Neighbours, NewDocuments, Placed, Unplaced};
use kustomize::fidelity::{divergences, has_tokens};
use kustomize::{Cache, Render};
use yaml::encoding;
use yaml::{self, NodePath};

/// Turns desired changes into work on files, and the work into edits and decisions.
pub(crate) struct Pass<'a, 's> {
    pub(super) tree: FileTree<'a>,
    pub(super) folder: AcceptedFolder<'a>,
    pub(super) policy: &'a Policy,
    pub(super) encryption_context: Option<EncryptionContext<'s>>,
    pub(super) texts: Texts<'a>,
    pub(super) deployed: DeployedBuilds<'a>,
    work: BTreeMap<RepoPath, FileWork>,
    /// The desired rendered objects.
    pub(super) build_changes: BuildChanges,
    /// The changed build inputs.
    pub(super) changed: Changes,
    /// Builds on those inputs.
    pub(super) renders: BTreeMap<FolderPath, Arc<Render>>,
    /// Built objects to remove that have no document in the folder.
    pub(super) built_removals: BTreeSet<ResourceId>,
    /// New objects that a patch of ours may keep out of a build.
    pub(super) absent: BTreeMap<ResourceId, Arc<Edit>>,
    /// The kustomizations outside the folder that read it, computed on demand.
    pub(super) outside: Option<OutsideBuilds>,
    /// The deployments of the commit, if the policy needs them.
    pub(super) readers: Option<deployed::Readers>,
    /// The cache of parsed kustomize files.
    pub(super) cache: &'a mut Cache,
    pub(super) new_objects: &'a mut NewObjects,
    pub(super) newcomers: NewDocuments,
    pub(super) placed: BTreeMap<ResourceId, (Arc<Edit>, Placed)>,
    /// The content of new documents whose names a build changes, or that omit defaults.
    pub(super) unrenamed: BTreeMap<ResourceId, Map<String, Value>>,
    /// The documents with a token in their identity, computed on demand.
    pub(super) templates: OnceCell<Vec<NameTemplate<'a>>>,
    /// The directories of the documents, computed on demand.
    pub(super) neighbours: OnceCell<Neighbours<'a>>,
    /// The collections of which the batch has a snapshot.
    pub(super) swept: Vec<Collection>,
    pub(super) encrypted: BTreeMap<RepoPath, (ResourceId, EncryptedBytes)>,
    /// The encrypted objects, with reasons.
    pub(super) reasons: Vec<EncryptedObject>,
    /// Encrypted objects that no SOPS configuration covers.
    pub(super) uncovered: Vec<ResourceId>,
    pub(super) scaled: Vec<Scaled>,
    pub(super) differences: Differences,
    pub(super) affected_builds: BTreeSet<FolderPath>,
    pub(super) decisions: BTreeMap<ResourceId, Decision>,
}

impl<'a, 's> Pass<'a, 's> {
    pub(super) fn new(
        tree: FileTree<'a>,
        folder: AcceptedFolder<'a>,
        policy: &'a Policy,
        encryption_context: Option<EncryptionContext<'s>>,
        cache: &'a mut Cache,
        new_objects: &'a mut NewObjects,
    ) -> Self {
        Self {
            encryption_context,
            tree,
            folder,
            policy,
            texts: Texts::new(tree),
            deployed: DeployedBuilds::new(folder, tree),
            work: BTreeMap::new(),
            build_changes: BuildChanges::new(),
            changed: Changes::new(),
            renders: BTreeMap::new(),
            built_removals: BTreeSet::new(),
            absent: BTreeMap::new(),
            outside: None,
            readers: None,
            cache,
            new_objects,
            newcomers: NewDocuments::new(),
            placed: BTreeMap::new(),
            unrenamed: BTreeMap::new(),
            templates: OnceCell::new(),
            neighbours: OnceCell::new(),
            swept: Vec::new(),
            encrypted: BTreeMap::new(),
            reasons: Vec::new(),
            uncovered: Vec::new(),
            scaled: Vec::new(),
            differences: Differences::default(),
            affected_builds: BTreeSet::new(),
            decisions: BTreeMap::new(),
        }
    }

    pub(crate) fn plan(
        mut self,
        desired_changes: &DesiredChanges,
        intents: &[Intent],
    ) -> Result<Outcome, ReadError> {
        if self.policy.needs_readers() && !desired_changes.is_empty() {
            self.readers = Some(self.policy.find_readers(self.tree, None)?);
        }
        for intent in intents {
            if let Intent::Sweep { collection, .. } = intent {
                self.swept.push(collection.clone());
            }
        }
        for (id, wish) in desired_changes {
            let decision = match wish {
                _ if self.policy.capture.exclude.excludes_object(id) => Some(Decision::NoChange),
                _ if let Some(refusal) = self.policy.rejected.objects.get(id) => {
                    Some(Decision::refused(refusal.clone()))
                }
                DesiredChange::Upsert(object) => self.upsert(id, object)?,
                DesiredChange::Remove(RemovalCause::Sweep) if self.deployed.lacks(id) => None,
                DesiredChange::Remove(cause) => Some(self.remove(id, *cause)),
            };
            if let Some(decision) = decision {
                self.decisions.insert(id.clone(), decision);
            }
        }
        self.restore_absent()?;
        self.admit()?;
        self.change_builds()?;
        let is_plain_folder = !self.is_built()?;
        let mut edits = self.edit_files(desired_changes)?;
        placeholder::add(&mut edits, self.tree.files, self.policy);
        edits.extend(self.sops_config()?);
        if self.policy.bootstrap
            && !self.policy.is_owned()
            && self.folder.is_empty()
            && !edits.is_empty()
        {
            edits.extend(bootstrap::files(&self.policy.folder));
            edits.sort_by(|a, b| a.path.cmp(&b.path));
        }
        let outcome = self.outcome(desired_changes, edits);
        Ok(Outcome {
            is_plain_folder,
            ..outcome
        })
    }

    /// Decides about an object, or notes where it wants to go.
    fn upsert(
        &mut self,
        id: &ResourceId,
        object: &Arc<Edit>,
    ) -> Result<Option<Decision>, ReadError> {
        if let Some(removed) = self.policy.removed_folder(self.tree.files)
            && (object.applier().is_none() || is_edit(object))
            && object.other_applier().is_none()
        {
            return Ok(Some(Decision::refused(Refusal {
                scope: model::RefusalScope::Object,
                ..refuse::of_object(id, removed)
            })));
        }
        if let Some(applications) = self.policy.applications()
            && object.other_applier().is_none()
        {
            if applications.ignores(id, object.applier()) && !self.folder.contains(id) {
                return Ok(Some(Decision::LeftOut {
                    why: Omission::NoApplication,
                }));
            }
            if is_edit(object)
                && let Some(refusal) = self.folder.wait_for_edit(self.tree, object)?
            {
                return Ok(Some(Decision::refused(refusal)));
            }
        }
        if is_edit(object)
            && object.other_applier().is_none()
            && let Some(refused) = self.refuse_unreadable(id)
        {
            return Ok(Some(refused));
        }
        if let Some(decision) = self.override_remote(id, object)? {
            return Ok(Some(decision));
        }
        if let Some(excluded) = self.exclude_applied(id, object) {
            return Ok(Some(excluded));
        }
        if let Some(left_out) = self.leave_out_barred(id, object) {
            return Ok(Some(left_out));
        }
        let folder = self.folder;
        if let Some((document, other)) = folder.duplicate(id) {
            return Ok(Some(Decision::refused(refuse::duplicate(
                id, document, other,
            ))));
        }
        let document = folder.find(id);
        if object.is_sensitive() {
            if object.changed_fields() == Some(&[]) && folder.contains(id) {
                return Ok(Some(Decision::NoChange));
            }
            if let Some(left_out) = self.leave_out_unknown(object) {
                return Ok(Some(left_out));
            }
            if self.matches_its_template(id, object)? {
                return Ok(Some(Decision::NoChange));
            }
            if let Some(refusal) = document.and_then(|it| refuse::read_only(folder, id, it)) {
                return Ok(Some(Decision::refused(refusal)));
            }
            if let (None, [made, ..]) = (document, folder.made(id)) {
                return self.match_base(id, made, object).map(Some);
            }
            if self.encryption_context.is_some()
                && let Some(refusal) = self.refuse_overridden(id, object)?
            {
                return Ok(Some(Decision::refused(refusal)));
            }
            if let Some(document) = document.filter(|_| self.encryption_context.is_some())
                && let Some(refusal) = self.refuse_erased(id, document, object)?
            {
                return Ok(Some(Decision::refused(refusal)));
            }
            return match document {
                _ if self.encryption_context.is_none() => {
                    Ok(Some(Decision::refused(refuse::sensitive(id, document))))
                }
                Some(document) if document.encrypted => {
                    self.note_encrypted_patches(document, object)?;
                    self.match_encrypted(id, document, object).map(Some)
                }
                Some(plain) => {
                    let refused = self.refuse_template(id, plain, object)?;
                    if refused.is_some() {
                        return Ok(refused);
                    }
                    match self.refuse_leaving_base(id, &plain.path) {
                        Some(refusal) => Ok(Some(Decision::refused(refusal))),
                        None => self.place(id, object),
                    }
                }
                None => self.place(id, object),
            };
        }
        if let Some(decision) = self.match_environments(id, object) {
            return Ok(Some(decision));
        }
        if !folder.made(id).is_empty() {
            return self.match_made(id, object).map(Some);
        }
        match document {
            Some(document) => self.match_document(id, document, object).map(Some),
            None if self.folder.builds().is_empty() => self.place(id, object),
            None => {
                self.absent.insert(id.clone(), Arc::clone(object));
                Ok(None)
            }
        }
    }

    /// Compares an object with its document, and notes the edit where they differ.
    fn match_document(
        &mut self,
        id: &ResourceId,
        document: &Document,
        object: &Edit,
    ) -> Result<Decision, ReadError> {
        if document.digest == Digest::from(object.content_digest()) {
            return Ok(Decision::NoChange);
        }
        let open = self.texts.open(&document.path)?;
        let held = &*open.value(document);
        self.scaled.extend(scaled(&document.path, held, object));
        let mut value = comparable(document, held, object, self.policy);
        let mut comparison = self.differences.of(object, self.policy);
        comparison.is_secret |= document.encrypted;
        if self.policy.keeps_tokens_of(held) && has_tokens(held) {
            let mut literal = wanted(held, object, &self.policy.defaults);
            if let Some(text) = &document.open_text {
                text.keep(&value, &mut literal);
            }
            comparison.masks(&literal, &value, || refuse::substituted(id, &document.path));
        }
        if yaml::same(held, &value) {
            return Ok(Decision::NoChange);
        }
        let lost_tokens = divergences(held, &value);
        comparison.differs(held, &value, !lost_tokens.is_empty());
        if lost_tokens.is_empty() {
            comparison.changes(held, &value);
        }
        if let Some(refusal) = refuse::read_only(self.folder, id, document) {
            return Ok(Decision::refused(refusal));
        }
        if let Some(divergence) = lost_tokens.first() {
            let line = open.line_of(document, &divergence.field);
            let refusal = refuse::token(id, document, line, divergence);
            return Ok(Decision::refused(refusal));
        }
        if let Some(field) = self.new_token(object, held, &value) {
            let refusal = self.refuse_token(id, refuse::at_document(document), &field);
            return Ok(Decision::refused(refusal));
        }
        if document.encrypted {
            return Ok(Decision::refused(refuse::encrypted(id, document)));
        }
        if self.is_mixed(&document.path) {
            return Ok(Decision::refused(refuse::mixed_file(id, document)));
        }
        if let Some((line, problem)) = &document.problem {
            let field = open.field_in(document, *line);
            let refusal = refuse::not_editable(id, document, (*line, field), problem);
            return Ok(Decision::refused(refusal));
        }
        if *document.api_version != object.served().api_version() {
            let line = open.line_of(document, &NodePath::of_keys(&["apiVersion"]));
            let refusal = refuse::other_version(id, document, line, object);
            return Ok(Decision::refused(refusal));
        }
        // The setting applies when a document is written for another reason; it is none by itself.
        if self.policy.serialize_namespace == Some(false) {
            value = without_namespace(value);
        }
        let edit = DocumentEdit {
            id: id.clone(),
            wanted: value,
        };
        self.work(&document.path)
            .edits
            .insert(document.position(), edit);
        Ok(Decision::Edited {
            path: document.path.clone(),
        })
    }

    /// Removes a document where the prune mode allows it.
    fn remove(&mut self, id: &ResourceId, cause: RemovalCause) -> Decision {
        let folder = self.folder;
        let document = folder.find(id);
        let path = match (document, folder.made(id)) {
            (Some(document), []) if folder.is_undeployed(&document.path) => {
                return Decision::NoChange;
            }
            (Some(document), _) => document.path.clone(),
            (None, [made, ..]) => self.source_of(made),
            (None, []) => match folder.in_closed_build(id) {
                Some(document) => document.path.clone(),
                None if self.policy.prune == PruneMode::Never => return Decision::NoChange,
                None => {
                    return self.refuse_unreadable(id).unwrap_or(Decision::NoChange);
                }
            },
        };
        let mut built = folder
            .made(id)
            .iter()
            .filter_map(|made| folder.object(made));
        let is_generated_secret = built.any(|(_, object)| object.is_generated_secret());
        if is_generated_secret && cause == RemovalCause::Sweep {
            let why = Omission::NotApplied(path);
            return Decision::LeftOut { why };
        }
        let written = document.or_else(|| folder.in_closed_build(id));
        if let Some(reason) = self.policy.retained_reason(id, written, cause) {
            return Decision::Retained { path, reason };
        }
        if let Some((document, other)) = folder.duplicate(id) {
            return Decision::refused(refuse::duplicate(id, document, other));
        }
        if let Some(refused) = self.refuse_environments(id) {
            return refused;
        }
        if is_generated_secret {
            return Decision::refused(refuse::of_object(id, refuse::generated_secret(&path)));
        }
        if document.is_none() && folder.made(id).is_empty() {
            return Decision::refused(refuse::of_object(id, refuse::closed_build(&path)));
        }
        let needs_patch = folder
            .made(id)
            .iter()
            .any(|it| self.deletes_by_patch(&it.root, &path));
        let Some(document) = document.filter(|_| !needs_patch) else {
            self.built_removals.insert(id.clone());
            return Decision::Removed { path };
        };
        if let Some(refusal) = refuse::read_only(folder, id, document) {
            return Decision::refused(refusal);
        }
        if document.encrypted && self.is_mixed(&path) {
            // Plain documents would stay behind in a file for encrypted ones.
            return Decision::refused(refuse::mixed_file(id, document));
        }
        let index = document.position();
        let removals = &mut self.work(&path).removals;
        removals.entry(index).or_default().insert(id.clone());
        Decision::Removed { path }
    }

    /// Whether a file holds encrypted and plain documents.
    fn is_mixed(&self, path: &RepoPath) -> bool {
        let documents = self.folder.documents_of(path).unwrap_or_default();
        let encrypted = documents.iter().filter(|document| document.encrypted);
        (1..documents.len()).contains(&encrypted.count())
    }

    pub(super) fn work(&mut self, path: &RepoPath) -> &mut FileWork {
        self.work.entry(path.clone()).or_default()
    }

    /// Does the work on all files; what cannot be done is decided again as refused.
    fn edit_files(&mut self, desired_changes: &DesiredChanges) -> Result<Vec<FileEdit>, ReadError> {
        let work = Work {
            files: std::mem::take(&mut self.work),
            encrypted: std::mem::take(&mut self.encrypted),
            built: std::mem::take(&mut self.built_removals),
        };
        let mut contents = BTreeMap::new();
        for (path, bytes) in &self.changed {
            let content = bytes
                .clone()
                .map_or(FileContent::Removed, FileContent::Plain);
            contents.insert(path.clone(), content);
        }
        contents.extend(self.write_files(work, desired_changes)?);
        // Planning works on UTF-8 throughout; a file gets its own encoding back here.
        for (path, content) in &mut contents {
            if let FileContent::Plain(bytes) = content
                && !self.folder.is_generator_input(path)
                && let Ok(text) = std::str::from_utf8(bytes)
                && let Some(encoded) = self.texts.encoded(path, text)?
            {
                *bytes = encoded;
            }
        }
        let edits = contents.into_iter().map(|(path, content)| {
            let is_plain = !matches!(content, FileContent::Encrypted(_));
            let held_secret = is_plain && self.folder.holds_secret(&path);
            FileEdit {
                path,
                content,
                held_secret,
            }
        });
        Ok(edits.collect())
    }

    pub(super) fn edit_file(
        &mut self,
        path: &RepoPath,
        work: FileWork,
    ) -> Result<(Option<FileContent>, BTreeMap<ResourceId, Refusal>), ReadError> {
        let open = self.texts.open(path)?;
        let before = open.text.as_deref();
        let documents = self.folder.documents_of(path).unwrap_or_default();
        if let Some(text) = apply_in_sections(&open, documents, &work)
            && let Some(text) =
                encoding::file_text(path.file_name(), before.unwrap_or_default(), text)
        {
            return Ok((Some(FileContent::Plain(text.into_bytes())), BTreeMap::new()));
        }
        let done = apply(path, &open, documents, work);
        if !check::holds(&open, &done.text, &done.work) {
            let refused = refuse_all(path, documents, done.work, done.refused);
            return Ok((None, refused));
        }
        let content = match done.text {
            NewText::Removed => Some(FileContent::Removed),
            NewText::Text(text) if Some(text.as_str()) == before || text.is_empty() => None,
            NewText::Text(text) => {
                match encoding::file_text(path.file_name(), before.unwrap_or_default(), text) {
                    Some(text) => Some(FileContent::Plain(text.into_bytes())),
                    None => {
                        return Ok((None, refuse_all(path, documents, done.work, done.refused)));
                    }
                }
            }
        };
        Ok((content, done.refused))
    }

    fn outcome(mut self, desired_changes: &DesiredChanges, edits: Vec<FileEdit>) -> Outcome {
        self.narrow_token_refusals(desired_changes);
        let decisions = &self.decisions;
        self.scaled.retain(|one| !is_refused(decisions, &one.id));
        self.reasons.retain(|one| !is_refused(decisions, &one.id));
        let mut decided = DecidedActions::default();
        let mut retained = Vec::new();
        for (id, decision) in &self.decisions {
            match (decision, desired_changes.get(id)) {
                (
                    Decision::Edited { .. } | Decision::Created { .. },
                    Some(DesiredChange::Upsert(object)),
                ) => {
                    decided.upserts.push(object.clone());
                }
                (Decision::Removed { .. }, Some(DesiredChange::Remove(cause))) => {
                    decided.removals.push(DecidedRemoval {
                        id: id.clone(),
                        cause: *cause,
                    });
                }
                (Decision::Retained { path, reason }, _) => retained.push(Retained {
                    id: id.clone(),
                    path: path.clone(),
                    reason: *reason,
                }),
                _ => {}
            }
        }
        Outcome {
            folder: FolderVerdict::Accepted(self.folder.facts().clone()),
            layout: model::Layout::default(),
            edits,
            decisions: self
                .decisions
                .into_iter()
                .map(|(id, decision)| ObjectDecision { id, decision })
                .collect(),
            decided,
            retained,
            encrypted: self.reasons,
            scaled: self.scaled,
            supplied: Vec::new(),
            partly_refused: BTreeMap::new(),
            text_conflicts: BTreeMap::new(),
            affected_builds: self.affected_builds,
            renames: Vec::new(),
            explanations: Explanations::default(),
            differences: self.differences,
            is_plain_folder: false,
        }
    }
}

/// Refuses every object of a file whose new text did not read back as planned.
fn refuse_all(
    path: &RepoPath,
    documents: &[Document],
    work: FileWork,
    mut refused: BTreeMap<ResourceId, Refusal>,
) -> BTreeMap<ResourceId, Refusal> {
    let error = yaml::EditError::NotExpressible;
    let edited = work.edits.into_iter().map(|(index, edit)| (index, edit.id));
    let removed = work.removals.into_iter();
    let removed = removed.flat_map(|(index, gone)| gone.into_iter().map(move |id| (index, id)));
    for (index, id) in edited.chain(removed) {
        let refusal = refuse::not_expressible(&id, document_at(documents, index), &error);
        refused.insert(id, refusal);
    }
    for addition in work.additions {
        let (id, path) = (addition.object.id(), path.clone());
        let refusal = Unplaced::MultiDocumentTarget { path }.refusal(id);
        refused.insert(id.clone(), refusal);
    }
    refused
}

/// Whether nothing is written for the object after all.
pub(super) fn is_refused(decisions: &BTreeMap<ResourceId, Decision>, id: &ResourceId) -> bool {
    matches!(decisions.get(id), Some(Decision::Refused(_)))
}
