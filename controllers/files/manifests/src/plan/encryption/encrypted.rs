//! Planner steps for sensitive objects, which are never written in plaintext.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use model::fields::{copy_fields, diff};
use model::{Edit, FileTree, Location, ReadError, Refusal, RepoPath, ResourceId};
use serde_json::Value;

use super::annotations;
use super::encrypt::{self, Encrypted, Held};
use super::sensitive::{self, Token};
use crate::folder::{Document, Made};
use crate::plan::appliers::substitution::is_substituted;
use crate::plan::edits::Addition;
use crate::plan::omission::Omission;
use crate::plan::outcome::{Decision, EncryptReason, EncryptedObject, FileContent, FileEdit};
use crate::plan::pass::{Pass, is_refused};
use crate::plan::refuse;
use crate::plan::texts::OpenFile;
use kustomize::change::supplied;
use kustomize::fidelity::keep_rendered;
use kustomize::supplier::{Supply, SupplyKind, additions};
use kustomize::{Render, Rendered};
use yaml::encoding;
use yaml::{self, NodePath};

impl Pass<'_, '_> {
    /// Compares a sensitive object with its encrypted document, and encrypts it again where they differ.
    pub(in crate::plan) fn match_encrypted(
        &mut self,
        id: &ResourceId,
        document: &Document,
        object: &Edit,
    ) -> Result<Decision, ReadError> {
        let open = self.texts.open(&document.path)?;
        let config = self.nearest_config(&document.path)?;
        let (Some(text), Some(encryption_context)) =
            (open.text.as_deref(), &mut self.encryption_context)
        else {
            return Ok(Decision::refused(refuse::sensitive(id, Some(document))));
        };
        let value = open.value(document);
        let held = Held {
            text,
            value: &value,
            keeps_tokens: self.policy.keeps_tokens_of(&value),
            is_substituted: self.policy.sharing.is_some()
                && is_substituted(self.folder, self.policy, object),
            path: &document.path,
            config: config
                .as_ref()
                .and_then(|(open, at)| Some((at, open.text.as_deref()?))),
            has_namespace: document.has_namespace(),
            is_writable: true,
            loses_namespace: self.policy.serialize_namespace == Some(false),
            defaults: &self.policy.defaults,
        };
        match encryption_context.update(object, &held, self.differences.of(object, self.policy)) {
            Ok(Encrypted::Unchanged) => Ok(Decision::NoChange),
            Ok(Encrypted::Diverged(token)) => Ok(diverged(id, document, &open, &token)),
            Ok(Encrypted::NewToken(field)) => Ok(Decision::refused(self.refuse_token(
                id,
                refuse::at_document(document),
                &field,
            ))),
            Ok(Encrypted::New(bytes, _))
                if encoding::is_json(text)
                    && !encoding::is_json(&String::from_utf8_lossy(bytes.as_bytes())) =>
            {
                let error = yaml::EditError::NotExpressible;
                Ok(Decision::refused(refuse::not_expressible(
                    id, document, &error,
                )))
            }
            Ok(Encrypted::New(bytes, reason)) => {
                if let Some(refused) = self.refuse_environments(id) {
                    return Ok(refused);
                }
                if let Some(refusal) = self.refuse_new_recipients(id, &document.path, text, &bytes)
                {
                    return Ok(Decision::refused(refusal));
                }
                self.reasons.push(EncryptedObject {
                    id: id.clone(),
                    reason,
                });
                self.encrypted
                    .insert(document.path.clone(), (id.clone(), bytes));
                Ok(Decision::Edited {
                    path: document.path.clone(),
                })
            }
            Ok(Encrypted::Locked(why)) if self.policy.is_working_copy => {
                let remedy = if encryption_context.has_sops() {
                    why.remedy
                } else {
                    "install sops, or pass --sops"
                };
                let why = Omission::KeyUnavailable(format!("{}; {remedy}", why.message));
                Ok(Decision::LeftOut { why })
            }
            Ok(Encrypted::Locked(why)) | Err(why) => {
                let at = Some(refuse::at_document(document));
                let message = encrypt::about(id, &why);
                Ok(Decision::refused(refuse::not_encrypted(
                    id, at, message, why.remedy,
                )))
            }
        }
    }

    /// Records the values that an encrypted patch supplies, whatever the document says.
    pub(in crate::plan) fn note_encrypted_patches(
        &mut self,
        document: &Document,
        object: &Edit,
    ) -> Result<(), ReadError> {
        let folder = self.folder;
        for made in folder.made(object.id()) {
            let Some((_, rendered)) = folder.object(made) else {
                continue;
            };
            let (open, built) = (self.texts.open(&document.path)?, rendered.node.to_value());
            let mut patched = diff(&open.value(document), &built, &[]).fields;
            patched.retain(|field| field.get(&built).is_some_and(sensitive::is_ciphertext));
            if !patched.is_empty() {
                let literal = sensitive::wanted_open(&built, object, &self.policy.defaults);
                let mut masked = literal.clone();
                copy_fields(&mut masked, &built, &patched);
                let refusal =
                    || refuse::encrypted_patch(object.id(), &folder.kustomization_of(&made.root));
                self.differences
                    .of(object, self.policy)
                    .masks(&literal, &masked, refusal);
            }
        }
        Ok(())
    }

    /// Refuses a sensitive object whose plain document is a template, which a encrypted file must not replace.
    pub(in crate::plan) fn refuse_template(
        &mut self,
        id: &ResourceId,
        document: &Document,
        object: &Edit,
    ) -> Result<Option<Decision>, ReadError> {
        let open = self.texts.open(&document.path)?;
        let held = &*open.value(document);
        let wanted = sensitive::wanted_open(held, object, &self.policy.defaults);
        let token = sensitive::lost_tokens(held, &wanted).next();
        Ok(token.map(|token| diverged(id, document, &open, &token)))
    }

    /// Refuses a sensitive object with a value that a build would override whatever its document says. Building again
    /// does not show that, since encrypted documents are not checked.
    pub(in crate::plan) fn refuse_overridden(
        &self,
        id: &ResourceId,
        object: &Edit,
    ) -> Result<Option<Refusal>, ReadError> {
        let made = self.folder.made(id).iter();
        for (render, rendered) in made.filter_map(|made| self.folder.object(made)) {
            if let Some(refusal) = self.overridden_in(self.tree, (render, rendered), object)? {
                return Ok(Some(refusal));
            }
        }
        Ok(None)
    }

    /// Refuses a sensitive object if one build of `tree` overrides a value of it.
    pub(in crate::plan) fn overridden_in(
        &self,
        tree: FileTree<'_>,
        (render, rendered): (&Render, &Rendered),
        object: &Edit,
    ) -> Result<Option<Refusal>, ReadError> {
        let id = object.id();
        let built = rendered.node.to_value();
        let mut wanted = sensitive::wanted_open(&built, object, &self.policy.defaults);
        keep_rendered(
            &rendered.node,
            &mut wanted,
            self.policy.keeps_tokens_of(&built),
        );
        let mut added = additions(tree, render, rendered)?;
        added.retain(|(field, _)| sensitive::is_overridden(&built, &wanted, field));
        // A token comes first: it says that the whole folder is applied with substitution.
        for token in sensitive::lost_tokens(&built, &wanted) {
            if let Some((field, supply)) = added.iter().find(|(field, _)| *field == token.field) {
                let at = at_supply(field, supply);
                return Ok(Some(refuse::token_in(id, at, field, token.has_live_value)));
            }
        }
        if let Some((field, supply)) = added.first() {
            let by = if supply.kind == SupplyKind::Patch {
                "a patch"
            } else {
                "a kustomization"
            };
            let refusal = supplied(at_supply(field, supply), by);
            return Ok(Some(refuse::of_object(id, refusal)));
        }
        Ok(None)
    }

    /// Compares a sensitive object with its document in a base outside the folder.
    pub(in crate::plan) fn match_base(
        &mut self,
        id: &ResourceId,
        made: &Made,
        object: &Edit,
    ) -> Result<Decision, ReadError> {
        let path = self.source_of(made);
        let refused = |path: &RepoPath| {
            Decision::refused(refuse::of_object(id, refuse::sensitive_base(path)))
        };
        let Some((_, rendered)) = self.folder.object(made) else {
            return Ok(Decision::NoChange);
        };
        if rendered.node.get("sops").is_none() {
            let held = rendered.node.to_value();
            self.note_masked((rendered, &held), object, &path);
            let is_same = yaml::same(&held, &self.wanted_of(rendered, &held, object));
            return Ok(if is_same {
                Decision::NoChange
            } else if rendered.is_generated_secret() && holds_ciphertext(&held) {
                let why = Omission::EncryptedInput(path);
                Decision::LeftOut { why }
            } else if rendered.is_generated_secret() {
                Decision::refused(refuse::of_object(id, refuse::generated_secret(&path)))
            } else if rendered.origin.generated {
                Decision::refused(refuse::of_object(id, refuse::generated_sensitive(&path)))
            } else {
                refused(&path)
            });
        }
        // In a shared folder, a user's edit is known without comparing.
        let unverified = |problem| match crate::plan::appliers::applied::is_edit(object) {
            true => refused(&path),
            false => Decision::LeftOut {
                why: Omission::EncryptedBase {
                    path: path.clone(),
                    problem,
                },
            },
        };
        let open = self.texts.open(&path)?;
        let (Some(text), Some(encryption_context)) =
            (open.text.as_deref(), &mut self.encryption_context)
        else {
            return Ok(unverified(None));
        };
        let value = open.values().first().unwrap_or(&Value::Null);
        let held = Held {
            text,
            value,
            has_namespace: value.pointer("/metadata/namespace").is_some(),
            is_writable: false,
            loses_namespace: false,
            keeps_tokens: self.policy.keeps_tokens_of(value),
            is_substituted: self.policy.sharing.is_some()
                && is_substituted(self.folder, self.policy, object),
            path: &path,
            config: None,
            defaults: &self.policy.defaults,
        };
        Ok(
            match encryption_context.update(object, &held, self.differences.of(object, self.policy))
            {
                Ok(Encrypted::Unchanged) => Decision::NoChange,
                Ok(Encrypted::New(_, EncryptReason::Unproven)) => unverified(None),
                Ok(Encrypted::Locked(why)) | Err(why) => unverified(Some(why.message)),
                Ok(Encrypted::New(..) | Encrypted::Diverged(_) | Encrypted::NewToken(_)) => {
                    refused(&path)
                }
            },
        )
    }

    /// Encrypts a new document for its path. An existing plaintext document of the object is removed in the same step.
    pub(in crate::plan) fn create_encrypted(
        &mut self,
        path: &RepoPath,
        addition: &Addition,
    ) -> Result<Option<Refusal>, ReadError> {
        let (object, mut value) = (&addition.object, addition.value());
        let id = object.id();
        if let Some(plain) = self.folder.find(id) {
            let open = self.texts.open(&plain.path)?;
            let held = &*open.value(plain);
            sensitive::keep_content(&mut value, held, object);
            sensitive::inherit_metadata(&mut value, held, object, &self.policy.defaults);
        }
        annotations::list_omitted(&mut value, object);
        let config = self.nearest_config(path)?;
        let Some(encryption_context) = &mut self.encryption_context else {
            return Ok(Some(refuse::sensitive(id, None)));
        };
        if let Some((open, at)) = &config
            && open.text.is_none()
        {
            return Ok(Some(refuse::unreadable_config(id, at)));
        }
        let read = config
            .as_ref()
            .map(|(open, at)| (at, open.text.as_deref().unwrap_or_default()));
        match encryption_context.create(addition, &value, path, read) {
            Ok(bytes) => {
                if let Some(refusal) = self.refuse_undecryptable(id, path, &bytes) {
                    return Ok(Some(refusal));
                }
                self.encrypted.insert(path.clone(), (id.clone(), bytes));
            }
            Err(why) => {
                let message = encrypt::about(id, &why);
                let at = why.config.map(|path| Location {
                    path,
                    line: None,
                    field: None,
                });
                return Ok(Some(refuse::not_encrypted(id, at, message, why.remedy)));
            }
        }
        let reason = match self.folder.find(id) {
            Some(_) => EncryptReason::Replaced,
            None => EncryptReason::New,
        };
        self.reasons.push(EncryptedObject {
            id: id.clone(),
            reason,
        });
        if config.is_none() {
            self.uncovered.push(id.clone());
        }
        let folder = self.folder;
        if let Some(plain) = folder.find(id) {
            let (at, index) = (plain.path.clone(), plain.position());
            let removals = &mut self.work(&at).removals;
            removals.entry(index).or_default().insert(id.clone());
        }
        Ok(None)
    }

    /// Opens the `.sops.yaml` that applies to a file.
    fn nearest_config(
        &mut self,
        path: &RepoPath,
    ) -> Result<Option<(Arc<OpenFile>, RepoPath)>, ReadError> {
        let mut paths = encrypt::config_paths(path).into_iter();
        match paths.find(|at| self.tree.files.get(at).is_some()) {
            Some(at) => Ok(Some((self.texts.open(&at)?, at))),
            None => Ok(None),
        }
    }

    /// Returns the SOPS configuration that comes with the first encrypted document that no file covers, or with the
    /// next one after its recipients changed, while nobody edited it.
    pub(in crate::plan) fn sops_config(&mut self) -> Result<Option<FileEdit>, ReadError> {
        let path = self.policy.folder.join(sops::sops_config::CONFIG_NAME);
        let (Some(encryption_context), Ok(path)) = (&self.encryption_context, path) else {
            return Ok(None);
        };
        let decisions = &self.decisions;
        let lands = |id: &ResourceId| !is_refused(decisions, id);
        let seals = self.reasons.iter().any(|one| lands(&one.id));
        if !self.policy.bootstrap || !seals {
            return Ok(None);
        }
        let recipients = &encryption_context.encryption.recipients;
        let is_due = if self.tree.files.get(&path).is_some() {
            let open = self.texts.open(&path)?;
            let text = open.text.as_deref().unwrap_or_default();
            sops::sops_config::bootstrapped_for(text).is_some_and(|held| held != *recipients)
        } else {
            self.uncovered.iter().any(lands)
        };
        if !is_due {
            return Ok(None);
        }
        let text = sops::sops_config::bootstrap(recipients);
        Ok(Some(FileEdit {
            path,
            content: FileContent::Plain(text.into_bytes()),
            held_secret: false,
        }))
    }
}

/// Whether a generated Secret is built from files that sops encrypted. The applier decrypts them first.
pub(in crate::plan) fn holds_ciphertext(secret: &Value) -> bool {
    let values = secret["data"]
        .as_object()
        .into_iter()
        .flat_map(serde_json::Map::values);
    let mut values = values.filter_map(|value| BASE64_STANDARD.decode(value.as_str()?).ok());
    values.any(|bytes| String::from_utf8_lossy(&bytes).contains("ENC[AES256_GCM,"))
}

fn at_supply(field: &NodePath, supply: &Supply) -> Location {
    Location {
        path: supply.path.clone(),
        line: Some(supply.line),
        field: Some(field.to_string()),
    }
}

/// Refuses an object for a token of its document.
fn diverged(id: &ResourceId, document: &Document, open: &OpenFile, token: &Token) -> Decision {
    let at = Location {
        path: document.path.clone(),
        line: open.line_of(document, &token.field),
        field: Some(token.field.to_string()),
    };
    Decision::refused(refuse::token_in(id, at, &token.field, token.has_live_value))
}
