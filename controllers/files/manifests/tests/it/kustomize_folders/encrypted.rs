//! Secrets in builds.

use manifests::{Decision, Intent};
use sops::NewIdentity;

use crate::kustomize_folders::{ROOT, config, folder};
use crate::support::{TestRepo, changed_lines, decision, id};

/// Long enough not to occur in ciphertext by chance.
const VALUE: &str = "Y29ycmVjdCBob3JzZQ==";

fn secret(value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata:\n  name: login\n  namespace: demo\ntype: Opaque\ndata:\n  p: {value}\n"
    )
}

fn encrypted(root: &str) -> TestRepo {
    folder(root).encrypted_for(&NewIdentity::generate())
}

fn remove_secret() -> Intent {
    Intent::Remove {
        id: id("", "secrets", "login"),
    }
}

#[test]
fn an_encrypted_file_is_listed_edited_and_removed() {
    for root in [
        "namespace: demo\nresources:\n- web.yaml\n- all.yaml\n",
        "resources:\n- web.yaml\n- all.yaml\n",
    ] {
        let mut repo = encrypted(root);
        let start = repo.clone();
        let outcome = repo.apply(&[
            repo.upsert(&secret(VALUE)),
            repo.upsert(&config("new", "x")),
        ]);
        assert_eq!(outcome.refusals().count(), 0, "{:?}", outcome.decisions);
        let path = repo
            .paths()
            .into_iter()
            .find(|path| path.ends_with("login.sops.yaml"))
            .unwrap();
        assert!(!repo.text(&path).contains(VALUE));
        assert_eq!(repo.mirror(&secret(VALUE)), Vec::<String>::new());
        assert!(!repo.mirror(&secret("Yg==")).is_empty());
        repo.apply(&[
            remove_secret(),
            Intent::Remove {
                id: id("", "configmaps", "new"),
            },
        ]);
        assert_eq!(changed_lines(&start, &repo), Vec::<String>::new());
    }
}

#[test]
fn a_secret_in_a_base_is_left_out_unless_it_can_be_compared() {
    const OWN: &str = "apps/login.sops.yaml";
    const BASE: &str = "base/login.yaml";
    let root = "namespace: demo\nresources:\n- web.yaml\n- all.yaml\n";
    let mut repo = encrypted(root);
    repo.mirror(&secret(VALUE));
    let text = repo.text(OWN).to_owned();
    repo.remove(OWN);
    repo.put(BASE, &text);
    repo.put("base/kustomization.yaml", "resources: [login.yaml]\n");
    repo.put(ROOT, &format!("{root}- ../base\n"));
    let decide = |mut repo: TestRepo| decision(&repo.apply(&[repo.upsert(&secret(VALUE))])).clone();
    assert_eq!(decide(repo.clone()), Decision::NoChange);
    repo.refused(&secret("Yg=="));

    repo.encryption.as_mut().unwrap().fingerprint_key = None;
    let damaged = repo.clone().with(BASE, &text.replace("\n  p: ", "\n  q: "));
    let mut other_key = repo.clone();
    other_key.encryption.as_mut().unwrap().identities = NewIdentity::generate().identities().into();
    repo.encryption = None;
    let field = model::FieldPath::of_keys(&["data", "p"]);
    let edit = Intent::Upsert(
        repo.desired(&secret("Yg=="))
            .restricted_to(Some(vec![field]))
            .into(),
    );
    for mut repo in [damaged, other_key, repo] {
        assert_eq!(
            repo.apply(std::slice::from_ref(&edit)).refusals().count(),
            1
        );
        let decided = decide(repo);
        assert!(
            matches!(&decided, Decision::LeftOut { why } if why.reason() == "EncryptedBase"),
            "{decided:?}"
        );
    }
}

#[test]
fn a_plain_secret_that_is_listed_is_replaced_with_its_entry() {
    let plain = secret(VALUE).replace("  namespace: demo\n", "");
    let mut repo =
        encrypted("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n- login.yaml # secret\n");
    repo.put("apps/login.yaml", &plain);
    let outcome = repo.apply(&[repo.upsert(&secret(VALUE))]);
    assert_eq!(outcome.refusals().count(), 0);
    assert!(
        repo.paths()
            .iter()
            .all(|path| !repo.text(path).contains(VALUE))
    );
    assert!(repo.text(ROOT).ends_with("\n- login.sops.yaml # secret\n"));
    assert_eq!(repo.find("apps/login.yaml"), None);
    // A plaintext Secret that shares its file with other documents.
    let mut repo = encrypted("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n");
    let all = format!("{}---\n{plain}", repo.text("apps/all.yaml"));
    repo.put("apps/all.yaml", &all);
    let before = repo.clone();
    let outcome = repo.apply(&[repo.upsert(&secret("Yg==")), repo.upsert(&config("a", "z"))]);
    assert_eq!(outcome.refusals().count(), 0, "{:?}", outcome.decisions);
    assert_eq!(
        repo.text("apps/all.yaml"),
        before
            .text("apps/all.yaml")
            .replace(&format!("---\n{plain}"), "")
            .replacen("key: x", "key: z", 1)
    );
    assert!(repo.text(ROOT).ends_with("- login.sops.yaml\n"));
    let outcome = repo.apply(&[remove_secret()]);
    assert!(matches!(
        outcome.decisions[0].decision,
        Decision::Removed { .. }
    ));
    assert_eq!(repo.text(ROOT), before.text(ROOT));
}

#[test]
fn without_a_key_a_secret_is_refused_and_other_objects_are_written() {
    let mut repo = folder("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n");
    let outcome = repo.apply(&[
        repo.upsert(&secret(VALUE)),
        repo.upsert(&config("new", "x")),
    ]);
    assert_eq!(outcome.refusals().count(), 1);
    assert!(repo.text(ROOT).contains("new.yaml"));
}

#[test]
fn a_created_kustomization_lists_encrypted_files_but_not_sops_yaml() {
    let mut repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
    repo.policy.bootstrap = true;
    let read = manifests::Placement::read(
        [] as [(&str, &str); 0],
        None,
        Some(true),
        &model::Sensitivity::default(),
    );
    repo.policy.placement = read.unwrap();
    let outcome = repo.apply(&[
        repo.upsert(&secret(VALUE)),
        repo.upsert(&config("new", "x")),
    ]);
    assert_eq!(outcome.refusals().count(), 0, "{:?}", outcome.decisions);
    assert_eq!(
        repo.text(ROOT),
        "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources:\n  - login.sops.yaml\n  - new.yaml\n"
    );
    assert!(repo.find("apps/.sops.yaml").is_some());
}
