//! Encrypted documents that would stop their applier.

use base64::prelude::{BASE64_STANDARD, Engine};
use deployed::FluxSource;
use deployed::spec::argocd::Application;
use deployed::spec::flux::{GitRepository, Kustomization};
use manifests::Mode;
use manifests::plan::with_applier_keys;
use model::RefusalCode::{ApplierCannotDecrypt, ApplierCredential};
use model::{ApplierBuild, DesiredObject, RefusalCode, Sharing};
use serde_json::{Value, json};
use sops::NewIdentity;

use crate::owned_folders::config;
use crate::support::TestRepo;

fn flux(decryption: &Value) -> ApplierBuild {
    let object = |spec| json!({"metadata": {"name": "apps", "namespace": "demo"}, "spec": spec});
    let source = FluxSource {
        repository: Some(GitRepository::read(&object(
            json!({"secretRef": {"name": "git"}}),
        ))),
        artifact: None,
    };
    let kustomization =
        Kustomization::read(&object(json!({"path": "apps", "decryption": decryption})));
    kustomization.deployment(&source).build.unwrap()
}

fn argocd(plugin: &Value) -> ApplierBuild {
    let source = json!({"path": "apps", "plugin": plugin});
    let application =
        Application::read(&json!({"metadata": {"name": "apps"}, "spec": {"source": source}}));
    application.deployments().remove(0).build.unwrap()
}

fn secret(name: &str, value: &str) -> String {
    let data = json!({"a.agekey": BASE64_STANDARD.encode(value)});
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}, namespace: demo}}\ndata: {data}\n"
    )
}

/// Plans a Secret. The applier's Secret has this key, or cannot be read.
fn plan(mut repo: TestRepo, name: &str, key: Option<&NewIdentity>) -> Option<RefusalCode> {
    let intents = [repo.upsert(&secret(name, "value"))];
    let mut outcome = repo.plan(&intents, Mode::Apply);
    let answered = with_applier_keys(&repo.policy, &outcome, &mut |_, _, _| {
        let object = repo.desired(&secret("key", key.ok_or("forbidden")?.entry().expose()));
        Ok(vec![DesiredObject::clone(&object)])
    });
    if let Some(policy) = answered {
        repo.policy = policy;
        outcome = repo.plan(&intents, Mode::Apply);
    }

    let is_credential = outcome.decisions.iter().any(|it| {
        matches!(
            it.decision,
            manifests::plan::Decision::LeftOut {
                why: manifests::plan::Omission::ApplierCredential(_)
            }
        )
    });
    let refusal = outcome.refusals().next().map(|refusal| refusal.code);
    assert!(!is_credential || (refusal.is_none() && outcome.differences.omitted.is_empty()));
    let code = refusal.or(is_credential.then_some(ApplierCredential));
    assert_eq!(outcome.edits.is_empty(), code.is_some());
    code
}

#[test]
fn a_new_secret_is_written_unless_it_is_known_to_stop_its_applier() {
    let (ours, other) = (NewIdentity::generate(), NewIdentity::generate());
    let sops = json!({"provider": "sops", "secretRef": {"name": "key"}});
    #[rustfmt::skip]
    let cases = [
        (flux(&Value::Null), "smtp", None, Some(ApplierCannotDecrypt)),
        (flux(&sops), "smtp", Some(&other), Some(ApplierCannotDecrypt)),
        (flux(&sops), "smtp", Some(&ours), None),
        (flux(&sops), "smtp", None, None),
        (flux(&json!({"provider": "sops"})), "smtp", Some(&other), None),
        (flux(&sops), "key", Some(&ours), Some(ApplierCredential)),
        (flux(&sops), "git", Some(&ours), Some(ApplierCredential)),
        (argocd(&Value::Null), "smtp", None, Some(ApplierCannotDecrypt)),
        (argocd(&json!({"name": "sops"})), "smtp", None, None),
    ];

    for (number, (build, name, key, expected)) in cases.into_iter().enumerate() {
        for is_kustomized in [false, true] {
            let mut repo = TestRepo::new()
                .encrypted_for(&ours)
                .with("apps/web.yaml", &config("web", "k: one"));
            if is_kustomized {
                repo.put("apps/kustomization.yaml", "resources:\n- web.yaml\n");
            }
            repo.policy.sharing = Some(Sharing {
                builds: vec![build.clone()],
                ..Sharing::default()
            });
            assert_eq!(
                plan(repo, name, key),
                expected,
                "case {number}, kustomized: {is_kustomized}"
            );
        }
    }
}

#[test]
fn an_edit_does_not_take_a_document_from_its_applier_by_changing_the_recipients() {
    let (appliers, wrong) = (NewIdentity::generate(), NewIdentity::generate());
    let document = {
        let mut repo = TestRepo::new().encrypted_for(&appliers);
        repo.mirror(&secret("smtp", "old"));
        let paths = repo.paths();
        let path = paths.iter().find(|path| path.contains("smtp")).unwrap();
        repo.text(path).to_owned()
    };

    for (recipient, expected) in [(&appliers, None), (&wrong, Some(ApplierCannotDecrypt))] {
        let mut repo = TestRepo::new()
            .encrypted_for(recipient)
            .with("apps/smtp.sops.yaml", &document);
        repo.put(
            ".sops.yaml",
            &format!(
                "creation_rules:\n- age: {}\n  encrypted_regex: ^(data|stringData)$\n",
                recipient.recipient()
            ),
        );
        repo.policy.sharing = Some(Sharing {
            builds: vec![flux(
                &json!({"provider": "sops", "secretRef": {"name": "key"}}),
            )],
            ..Sharing::default()
        });
        assert_eq!(plan(repo, "smtp", Some(&appliers)), expected);
    }
}
