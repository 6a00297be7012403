//! Refuses the encrypted documents that would stop an applier, and with it every release of their application.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine};
use kustomize::register::governing;
use model::applier_build::Decryption;
use model::{
    Actor, ApplierBuild, ApplierOwner, DesiredObject, Refusal, RefusalCode, RefusalScope, RepoPath,
    ResourceId, ServedType,
};
use serde_json::Value;
use sops::{EncryptedBytes, EncryptedDocument, Identities, Recipient};

use crate::plan::pass::Pass;
use crate::plan::{ListLive, Omission, Outcome, Policy};

/// Returns the policy with the public keys of the appliers that would read an outcome's new encrypted documents.
/// `None` if none of them can be had.
pub fn with_applier_keys(
    policy: &Policy,
    outcome: &Outcome,
    list: &mut ListLive<'_>,
) -> Option<Policy> {
    let mut answered = None;
    for id in &outcome.differences.unread_keys {
        let served = ServedType {
            type_id: id.type_id.clone(),
            version: "v1".to_owned(),
            kind: "Secret".to_owned(),
            namespaced: true,
            sensitive: true,
        };
        let secrets = list(&served, id.namespace.as_ref(), Some(id.name.as_str()));
        if let Some(keys) = secrets.iter().flatten().find_map(public_keys) {
            let policy = answered.get_or_insert_with(|| policy.clone());
            policy.applier_keys.insert(id.clone(), keys);
        }
    }
    answered
}

/// Returns the recipients of the age keys that Flux takes from a Secret, unless one cannot be parsed.
fn public_keys(secret: &DesiredObject) -> Option<BTreeSet<Recipient>> {
    let secret = Value::Object(secret.value());
    let mut recipients = BTreeSet::new();
    for (name, encoded) in secret["data"].as_object()? {
        if name.ends_with(".agekey") {
            let text = String::from_utf8(BASE64_STANDARD.decode(encoded.as_str()?).ok()?).ok()?;
            recipients.extend(Identities::parse(&text).ok()?.recipients());
        }
    }
    Some(recipients)
}

impl Pass<'_, '_> {
    /// Leaves out a Secret that an applier would need in order to read its document. That is how every cluster is set
    /// up, so it is no difference to repair.
    pub(in crate::plan) fn leave_out_credential(&self, object: &DesiredObject) -> Option<Omission> {
        let id = object.id();
        if !object.is_sensitive() || self.folder.contains(id) {
            return None;
        }
        let value = Value::Object(object.value());
        let argocd_type = value["metadata"]["labels"]["argocd.argoproj.io/secret-type"].as_str();
        let is_credential_of = |build: &ApplierBuild| match build.owner {
            ApplierOwner::ArgoCd { .. } => matches!(argocd_type, Some("repository" | "repo-creds")),
            _ => build.git_credential.as_ref() == Some(id),
        };

        let is_key_of = |build: &ApplierBuild| matches!(&build.decryption, Decryption::WithSecret(key) if key == id);

        let mut builds = self.policy.applier_builds().iter();
        let build = builds.find(|build| is_key_of(build) || is_credential_of(build))?;
        Some(Omission::ApplierCredential(build.owner.clone()))
    }

    /// Refuses a new encrypted file that one of its appliers is known not to decrypt.
    pub(in crate::plan) fn refuse_undecryptable(
        &mut self,
        id: &ResourceId,
        path: &RepoPath,
        bytes: &EncryptedBytes,
    ) -> Option<Refusal> {
        let appliers = self.folder.appliers();
        let mut readers = appliers.of_file(path);
        if let Some(listing) = governing(self.folder.graph(), path, &self.policy.folder) {
            readers.extend(appliers.of_kustomization(&listing.path.parent()));
        }

        readers.iter().find_map(|(applier, _)| {
            let ApplierBuild { owner, decryption, .. } = &applier.reach.build;
            let (cause, remedy) = match (decryption, owner) {
                (Decryption::Unknown, _) => return None,
                (Decryption::Off, ApplierOwner::ArgoCd { .. }) => (
                    "has no plugin that decrypts SOPS files".to_owned(),
                    "add the Secret to Git as the Application's other Secrets are, or list it in spec.exclude",
                ),
                (Decryption::Off, _) => (
                    "has no spec.decryption".to_owned(),
                    "set spec.decryption of that Kustomization in Git, or list the object in spec.exclude",
                ),
                (Decryption::WithSecret(secret), _) if self.lacks_key(secret, bytes) => (
                    format!("has no key for any of its recipients in {secret}"),
                    "add the public key of that Kustomization to .sops.yaml and to spec.encryption",
                ),
                (Decryption::WithSecret(_), _) => return None,
            };
            let message = format!("{id} is not written, because {owner} {cause} and would fail on the encrypted document");
            Some(refusal(RefusalCode::ApplierCannotDecrypt, id, message, remedy))
        })
    }

    /// Refuses an edit that encrypts a file for other recipients, if one of its appliers is known not to decrypt that.
    pub(in crate::plan) fn refuse_new_recipients(
        &mut self,
        id: &ResourceId,
        path: &RepoPath,
        before: &str,
        bytes: &EncryptedBytes,
    ) -> Option<Refusal> {
        let recipients = |text: &str| {
            let document = EncryptedDocument::read(text).ok()?;
            Some(BTreeSet::from_iter(
                document.recipients().map(str::to_owned),
            ))
        };
        if recipients(before) == recipients(&String::from_utf8_lossy(bytes.as_bytes())) {
            return None;
        }
        self.refuse_undecryptable(id, path, bytes)
    }

    /// Returns whether a Secret is known to have no key for a document. Asks for its keys if they are not known.
    fn lacks_key(&mut self, secret: &ResourceId, bytes: &EncryptedBytes) -> bool {
        let Some(keys) = self.policy.applier_keys.get(secret) else {
            self.differences.unread_keys.insert(secret.clone());
            return false;
        };
        let is_held = |recipient: &str| keys.iter().any(|key| key.as_str() == recipient);
        // A key service needs nothing from the Secret.
        EncryptedDocument::read(&String::from_utf8_lossy(bytes.as_bytes())).is_ok_and(|document| {
            document.other_key_type().is_none() && !document.recipients().any(is_held)
        })
    }
}

fn refusal(code: RefusalCode, id: &ResourceId, message: String, remedy: &str) -> Refusal {
    Refusal {
        code,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Platform,
        message,
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}
