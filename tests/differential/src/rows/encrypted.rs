//! Sensitive objects.

use manifests::Intent;
use manifests::plan::PruneMode;
use model::{Collection, RefusalCode, RepoPath, Scope, Selector};
use serde_json::Value;

use super::Row;
use super::case::{After, Case, Draft, Keys, Page, path};
use super::keyring::{encrypt, recipient};
use super::objects::{Kind, id_of};
use super::placing::built_in;
use super::tweak::Tweak;
use crate::rng::Rng;

/// The rules about Secrets that are new.
pub fn new_ones() -> Vec<Row> {
    vec![
        Row::promised("SE-1", "a new Secret is encrypted, and shown nowhere", se_1),
        Row::promised(
            "SE-1 custom",
            "a custom type that the operator was told of",
            se_1_custom,
        ),
        Row::promised(
            "SE-1 refused",
            "without keys it is refused, and the others land",
            se_1_refused,
        ),
        Row::promised(
            "SE-2 append",
            "a taken path is no place for a Secret",
            se_2_append,
        ),
        Row::promised(
            "SE-2 onto",
            "an encrypted file is no place for others",
            se_2_onto,
        ),
        Row::promised(
            "SE-2 mixed",
            "the first of a mixed new file decides",
            se_2_mixed,
        ),
    ]
}

/// The rules about Secrets that have a document.
pub fn held_ones() -> Vec<Row> {
    vec![
        Row::promised(
            "SE-3 SE-5",
            "it is written where it is, whatever the file is called",
            se_3,
        ),
        Row::promised(
            "SE-4",
            "what says the same is not sealed again, with a key or without",
            se_4,
        ),
        Row::promised("SE-6", "nothing else changes with it", se_6),
        Row::promised("SE-7", "a plain Secret in Git is replaced", se_7),
        Row::promised(
            "SE-8",
            ".sops.yaml comes with the first, and an own one stays",
            se_8,
        ),
        Row::promised(
            "SE-9",
            "an encrypted document goes by its identity, or never",
            se_9,
        ),
    ]
}

fn secret(draft: &mut Draft<'_>) -> Value {
    draft.object(Kind::Secret)
}

/// Makes a random change to `data`.
fn changed(value: &Value, rng: &mut Rng) -> Option<Value> {
    let tweak = rng.one(&[Tweak::DataValue, Tweak::DataAdd, Tweak::DataRemove]);
    tweak.apply(value, rng)
}

/// Adds an encrypted file with a random extension.
fn put_encrypted(draft: &mut Draft<'_>, value: &Value) -> RepoPath {
    let name = draft.name("held");
    let end = draft.rng.one(&[".sops.yaml", ".yaml", ".enc.yml"]);
    let file = path(&format!("secrets/{name}{end}"));
    put_encrypted_at(draft, &file, value);
    file
}

fn put_encrypted_at(draft: &mut Draft<'_>, file: &RepoPath, value: &Value) {
    let seed = draft.rng.number();
    let fingerprint = draft.keys == Keys::Fingerprint;
    let text = encrypt(&id_of(value), value, fingerprint, seed);
    draft.file_at(file, text.as_bytes());
}

fn se_1(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = Keys::Both;
    draft.surroundings();
    let value = secret(&mut draft);
    draft.happens(&value);
    draft.host_limiter(&built_in(&value), After::Encrypted(value));
    Some(draft.finish())
}

fn se_1_custom(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = Keys::Both;
    let value = draft.object(Kind::TenantSecret);
    if draft.rng.once_in(2) {
        draft.happens(&value);
        draft.host_limiter(&built_in(&value), After::Encrypted(value));
    } else {
        let wanted = changed(&value, draft.rng)?;
        let file = put_encrypted(&mut draft, &value);
        draft.happens(&wanted);
        draft.host_limiter(&file, After::Encrypted(wanted));
    }
    Some(draft.finish())
}

fn se_1_refused(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let value = secret(&mut draft);
    if draft.rng.once_in(2) {
        put_encrypted(&mut draft, &value);
    }
    let wanted = changed(&value, draft.rng)?;
    draft.happens(&wanted);
    draft.refuses(&value, RefusalCode::EncryptionNotConfigured);
    let other = draft.object(Kind::ConfigMap);
    let other = draft.arrives(&other);
    draft.comes(&built_in(&other), other);
    Some(draft.finish())
}

fn se_2_append(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = Keys::Both;
    let value = secret(&mut draft);
    if draft.rng.once_in(2) {
        let other = secret(&mut draft);
        put_encrypted_at(&mut draft, &built_in(&value), &other);
    } else {
        draft.place(&[("v1/secrets", "s/{namespace}/{name}.yaml")], None);
        let file = path(&format!("s/team-a/{}.yaml", id_of(&value).name));
        draft.bystanders(&file, 1);
    }
    draft.happens(&value);
    draft.refuses(&value, RefusalCode::SensitiveAppend);
    Some(draft.finish())
}

fn se_2_onto(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = Keys::Both;
    let held = secret(&mut draft);
    put_encrypted_at(&mut draft, &path("bundle.yaml"), &held);
    draft.place(&[("v1/configmaps", "bundle.yaml")], None);
    let value = draft.object(Kind::ConfigMap);
    draft.happens(&value);
    draft.refuses(&value, RefusalCode::PlaintextOntoEncrypted);
    let other = draft.object(Kind::Service);
    let other = draft.arrives(&other);
    draft.comes(&built_in(&other), other);
    Some(draft.finish())
}

/// By identity, a ConfigMap sorts before a Secret and a Service after it.
fn se_2_mixed(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = Keys::Both;
    let value = secret(&mut draft);
    let name = id_of(&value).name.to_string();
    let file = path(&format!("team-a/{name}.yaml"));
    let kind = draft.rng.one(&[Kind::ConfigMap, Kind::Service]);
    let template = "{namespace}/{name}.yaml";
    let key = if kind == Kind::Service {
        "v1/services"
    } else {
        "v1/configmaps"
    };
    draft.place(&[("v1/secrets", template), (key, template)], None);
    let other = super::objects::object(kind, &name, draft.rng);
    draft.happens(&value);
    let other = draft.arrives(&other);
    if kind == Kind::ConfigMap {
        draft.refuses(&value, RefusalCode::MixedSensitivityNewFile);
        draft.comes(&file, other);
    } else {
        draft.refuses(&other, RefusalCode::MixedSensitivityNewFile);
        draft.host_limiter(&file, After::Encrypted(value));
    }
    Some(draft.finish())
}

fn se_3(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = draft.rng.one(&[Keys::Both, Keys::Fingerprint]);
    let value = secret(&mut draft);
    let wanted = changed(&value, draft.rng)?;
    let file = put_encrypted(&mut draft, &value);
    draft.happens(&wanted);
    draft.host_limiter(&file, After::Encrypted(wanted));
    Some(draft.finish())
}

fn se_4(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = draft.rng.one(&[Keys::Both, Keys::Fingerprint]);
    let value = secret(&mut draft);
    put_encrypted(&mut draft, &value);
    draft.happens(&value);
    Some(draft.finish())
}

fn se_6(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = Keys::Both;
    let (value, still) = (secret(&mut draft), secret(&mut draft));
    let wanted = changed(&value, draft.rng)?;
    let file = put_encrypted(&mut draft, &value);
    put_encrypted(&mut draft, &still);
    draft.surroundings();
    let plain = draft.object(Kind::ConfigMap);
    let edited = Tweak::DataAdd.apply(&plain, draft.rng)?;
    let at = draft.put_anywhere(plain);
    draft.happens(&wanted);
    draft.happens(&still);
    draft.edit(&at, edited);
    draft.host_limiter(&file, After::Encrypted(wanted));
    Some(draft.finish())
}

fn se_7(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = Keys::Both;
    let value = secret(&mut draft);
    let wanted = if draft.rng.once_in(2) {
        changed(&value, draft.rng)?
    } else {
        value.clone()
    };
    let at = draft.put_anywhere(value.clone());
    draft.happens(&wanted);
    draft.becomes(&at, Page::Removed(at.index, id_of(&value)));
    draft.host_limiter(&built_in(&wanted), After::Encrypted(wanted));
    Some(draft.finish())
}

fn se_8(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = Keys::Both;
    draft.policy.bootstrap = true;
    let value = secret(&mut draft);
    draft.happens(&value);
    let own = draft.rng.once_in(2);
    if own {
        let text = format!(
            "creation_rules: # ours\n  - encrypted_regex: ^(data|stringData)$\n    age: {}\n",
            recipient()
        );
        draft.file(".sops.yaml", &text);
    } else {
        draft.host_limiter(&path(".sops.yaml"), After::There);
    }
    if draft.rng.once_in(2) {
        let file = draft.path();
        draft.bystanders(&file, 1);
    } else if !own {
        // Only an empty folder gets these bootstrap files.
        draft.host_limiter(&path("README.md"), After::There);
        draft.host_limiter(&path(".gittargetignore"), After::There);
    } else {
        return None;
    }
    draft.host_limiter(&built_in(&value), After::Encrypted(value));
    Some(draft.finish())
}

fn se_9(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.keys = draft.rng.one(&[Keys::Both, Keys::Fingerprint]);
    draft.policy.prune = PruneMode::Always;
    let gone = secret(&mut draft);
    let file = put_encrypted(&mut draft, &gone);
    draft.host_limiter(&file, After::Gone);
    if draft.rng.once_in(2) {
        // A document with an encrypted name matches no object and must stay.
        let hidden = secret(&mut draft);
        let name = draft.name("hidden");
        let mut text = encrypt(&id_of(&hidden), &hidden, false, draft.rng.number());
        let plain = id_of(&hidden).name.to_string();
        text = text.replace(
            &format!("  name: {plain}\n"),
            "  name: ENC[AES256_GCM,data:aaaa,iv:aaaa,tag:aaaa,type:str]\n",
        );
        draft.file(&format!("{name}.sops.yaml"), &text);
    }
    if draft.rng.once_in(2) {
        draft.goes(&gone);
    } else {
        let collection = Collection {
            type_id: Kind::Secret.served().type_id,
            scope: Scope::AllNamespaces,
            selector: Selector::everything(),
        };
        draft.intends(Intent::Sweep {
            collection,
            objects: Vec::new(),
            protected: Vec::new(),
        });
    }
    Some(draft.finish())
}
