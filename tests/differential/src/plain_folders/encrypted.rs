//! Sensitive objects.

use manifests::Intent;
use manifests::plan::PruneMode;
use model::{Collection, RefusalCode, RepoPath, Scope, Selector};
use serde_json::Value;

use super::Rule;
use super::case::{After, Case, CaseBuilder, Expected, Keys, path};
use super::keyring::{encrypt, recipient};
use super::objects::{Kind, id_of};
use super::placing::built_in;
use super::tweak::Tweak;
use crate::rng::Rng;

/// The rules about Secrets that are new.
pub fn new_rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "SE-1",
            "a new Secret is encrypted, and shown nowhere",
            new_secret,
        ),
        Rule::required("SE-1 custom", "a custom sensitive type", custom_type),
        Rule::required(
            "SE-1 refused",
            "without keys it is refused, and the others land",
            without_keys,
        ),
        Rule::required(
            "SE-2 append",
            "a Secret is not appended to a file",
            occupied_path,
        ),
        Rule::required(
            "SE-2 onto",
            "nothing is appended to an encrypted file",
            onto_encrypted,
        ),
        Rule::required(
            "SE-2 mixed",
            "the first of a mixed new file decides",
            mixed_file,
        ),
    ]
}

/// The rules about Secrets that have a document.
pub fn existing_rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "SE-3 SE-5",
            "it is written where it is, whatever the file is called",
            in_place,
        ),
        Rule::required(
            "SE-4",
            "an unchanged Secret is not encrypted again",
            unchanged,
        ),
        Rule::required("SE-6", "nothing else changes with it", other_files),
        Rule::required("SE-7", "a plain Secret in Git is replaced", plaintext),
        Rule::required(
            "SE-8",
            ".sops.yaml comes with the first, and an own one stays",
            sops_config,
        ),
        Rule::required("SE-9", "removal needs a readable identity", deleted),
    ]
}

fn secret(builder: &mut CaseBuilder<'_>) -> Value {
    builder.object(Kind::Secret)
}

/// Makes a random change to `data`.
fn changed(value: &Value, rng: &mut Rng) -> Option<Value> {
    let tweak = rng.one(&[Tweak::DataValue, Tweak::DataAdd, Tweak::DataRemove]);
    tweak.apply(value, rng)
}

/// Adds an encrypted file with a random extension.
fn put_encrypted(builder: &mut CaseBuilder<'_>, value: &Value) -> RepoPath {
    let name = builder.name("held");
    let end = builder.rng.one(&[".sops.yaml", ".yaml", ".enc.yml"]);
    let file = path(&format!("secrets/{name}{end}"));
    put_encrypted_at(builder, &file, value);
    file
}

fn put_encrypted_at(builder: &mut CaseBuilder<'_>, file: &RepoPath, value: &Value) {
    let seed = builder.rng.number();
    let fingerprint = builder.keys == Keys::Fingerprint;
    let text = encrypt(&id_of(value), value, fingerprint, seed);
    builder.file_at(file, text.as_bytes());
}

fn new_secret(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = Keys::Both;
    builder.unrelated_files();
    let value = secret(&mut builder);
    builder.upsert(&value);
    builder.expect_file(&built_in(&value), After::Encrypted(value));
    Some(builder.finish())
}

fn custom_type(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = Keys::Both;
    let value = builder.object(Kind::TenantSecret);
    if builder.rng.once_in(2) {
        builder.upsert(&value);
        builder.expect_file(&built_in(&value), After::Encrypted(value));
    } else {
        let wanted = changed(&value, builder.rng)?;
        let file = put_encrypted(&mut builder, &value);
        builder.upsert(&wanted);
        builder.expect_file(&file, After::Encrypted(wanted));
    }
    Some(builder.finish())
}

fn without_keys(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let value = secret(&mut builder);
    if builder.rng.once_in(2) {
        put_encrypted(&mut builder, &value);
    }
    let wanted = changed(&value, builder.rng)?;
    builder.upsert(&wanted);
    builder.expect_refusal(&value, RefusalCode::EncryptionNotConfigured);
    let other = builder.object(Kind::ConfigMap);
    let other = builder.upsert_new(&other);
    builder.expect_new(&built_in(&other), other);
    Some(builder.finish())
}

fn occupied_path(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = Keys::Both;
    let value = secret(&mut builder);
    if builder.rng.once_in(2) {
        let other = secret(&mut builder);
        put_encrypted_at(&mut builder, &built_in(&value), &other);
    } else {
        builder.place(&[("v1/secrets", "s/{namespace}/{name}.yaml")], None);
        let file = path(&format!("s/team-a/{}.yaml", id_of(&value).name));
        builder.unrelated_documents(&file, 1);
    }
    builder.upsert(&value);
    builder.expect_refusal(&value, RefusalCode::SensitiveAppend);
    Some(builder.finish())
}

fn onto_encrypted(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = Keys::Both;
    let held = secret(&mut builder);
    put_encrypted_at(&mut builder, &path("bundle.yaml"), &held);
    builder.place(&[("v1/configmaps", "bundle.yaml")], None);
    let value = builder.object(Kind::ConfigMap);
    builder.upsert(&value);
    builder.expect_refusal(&value, RefusalCode::PlaintextOntoEncrypted);
    let other = builder.object(Kind::Service);
    let other = builder.upsert_new(&other);
    builder.expect_new(&built_in(&other), other);
    Some(builder.finish())
}

/// By identity, a ConfigMap sorts before a Secret and a Service after it.
fn mixed_file(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = Keys::Both;
    let value = secret(&mut builder);
    let name = id_of(&value).name.to_string();
    let file = path(&format!("team-a/{name}.yaml"));
    let kind = builder.rng.one(&[Kind::ConfigMap, Kind::Service]);
    let template = "{namespace}/{name}.yaml";
    let key = if kind == Kind::Service {
        "v1/services"
    } else {
        "v1/configmaps"
    };
    builder.place(&[("v1/secrets", template), (key, template)], None);
    let other = super::objects::object(kind, &name, builder.rng);
    builder.upsert(&value);
    let other = builder.upsert_new(&other);
    if kind == Kind::ConfigMap {
        builder.expect_refusal(&value, RefusalCode::MixedSensitivityNewFile);
        builder.expect_new(&file, other);
    } else {
        builder.expect_refusal(&other, RefusalCode::MixedSensitivityNewFile);
        builder.expect_file(&file, After::Encrypted(value));
    }
    Some(builder.finish())
}

fn in_place(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = builder.rng.one(&[Keys::Both, Keys::Fingerprint]);
    let value = secret(&mut builder);
    let wanted = changed(&value, builder.rng)?;
    let file = put_encrypted(&mut builder, &value);
    builder.upsert(&wanted);
    builder.expect_file(&file, After::Encrypted(wanted));
    Some(builder.finish())
}

fn unchanged(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = builder.rng.one(&[Keys::Both, Keys::Fingerprint]);
    let value = secret(&mut builder);
    put_encrypted(&mut builder, &value);
    builder.upsert(&value);
    Some(builder.finish())
}

fn other_files(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = Keys::Both;
    let (value, still) = (secret(&mut builder), secret(&mut builder));
    let wanted = changed(&value, builder.rng)?;
    let file = put_encrypted(&mut builder, &value);
    put_encrypted(&mut builder, &still);
    builder.unrelated_files();
    let plain = builder.object(Kind::ConfigMap);
    let edited = Tweak::DataAdd.apply(&plain, builder.rng)?;
    let at = builder.put_anywhere(plain);
    builder.upsert(&wanted);
    builder.upsert(&still);
    builder.edit(&at, edited);
    builder.expect_file(&file, After::Encrypted(wanted));
    Some(builder.finish())
}

fn plaintext(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = Keys::Both;
    let value = secret(&mut builder);
    let wanted = if builder.rng.once_in(2) {
        changed(&value, builder.rng)?
    } else {
        value.clone()
    };
    let at = builder.put_anywhere(value.clone());
    builder.upsert(&wanted);
    builder.expect_document(&at, Expected::Removed(at.index, id_of(&value)));
    builder.expect_file(&built_in(&wanted), After::Encrypted(wanted));
    Some(builder.finish())
}

fn sops_config(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = Keys::Both;
    builder.policy.bootstrap = true;
    let value = secret(&mut builder);
    builder.upsert(&value);
    let own = builder.rng.once_in(2);
    if own {
        let text = format!(
            "creation_rules: # ours\n  - encrypted_regex: ^(data|stringData)$\n    age: {}\n",
            recipient()
        );
        builder.file(".sops.yaml", &text);
    } else {
        builder.expect_file(&path(".sops.yaml"), After::Exists);
    }
    if builder.rng.once_in(2) {
        let file = builder.path();
        builder.unrelated_documents(&file, 1);
    } else if !own {
        // Only an empty folder gets these bootstrap files.
        builder.expect_file(&path("README.md"), After::Exists);
        builder.expect_file(&path(".gittargetignore"), After::Exists);
    } else {
        return None;
    }
    builder.expect_file(&built_in(&value), After::Encrypted(value));
    Some(builder.finish())
}

fn deleted(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.keys = builder.rng.one(&[Keys::Both, Keys::Fingerprint]);
    builder.policy.prune = PruneMode::Always;
    let gone = secret(&mut builder);
    let file = put_encrypted(&mut builder, &gone);
    builder.expect_file(&file, After::Deleted);
    if builder.rng.once_in(2) {
        // A document with an encrypted name matches no object and must stay.
        let hidden = secret(&mut builder);
        let name = builder.name("hidden");
        let mut text = encrypt(&id_of(&hidden), &hidden, false, builder.rng.number());
        let plain = id_of(&hidden).name.to_string();
        text = text.replace(
            &format!("  name: {plain}\n"),
            "  name: ENC[AES256_GCM,data:aaaa,iv:aaaa,tag:aaaa,type:str]\n",
        );
        builder.file(&format!("{name}.sops.yaml"), &text);
    }
    if builder.rng.once_in(2) {
        builder.delete(&gone);
    } else {
        let collection = Collection {
            type_id: Kind::Secret.served().type_id,
            scope: Scope::AllNamespaces,
            selector: Selector::everything(),
        };
        builder.push_intent(Intent::Sweep {
            collection,
            objects: Vec::new(),
            protected: Vec::new(),
        });
    }
    Some(builder.finish())
}
