//! Tokens that the applier substitutes, with `substitutions: Keep`.

use manifests::plan::Omission;
use manifests::{Decision, PruneMode};
use model::{RefusalCode, TypeId};

use super::{WEB, config, folder, shown, web};
use crate::support::{TestRepo, decision};

const ROOT_TEXT: &str = "namespace: demo\nresources: [web.yaml, all.yaml]\n";

/// Returns a plain folder and a kustomize folder with this file, both keeping tokens.
fn keeping(text: &str) -> [TestRepo; 2] {
    [TestRepo::new(), folder(ROOT_TEXT)].map(|mut repo| {
        repo.policy.kustomize.keep_substitutions = true;
        repo.with("apps/all.yaml", text)
    })
}

#[test]
fn a_token_stays_while_other_fields_land() {
    let map = |key: &str, other: &str| format!("{}  other: {other}\n", config("a", key));
    for mut repo in keeping(&map("https://${DOMAIN}/x", "1st")) {
        assert_eq!(
            repo.mirror(&map("https://hunter2/x", "2nd")),
            ["-  other: 1st", "+  other: 2nd"]
        );
        // The text around the token differs.
        let live = map("https://hunter2/y", "3rd");
        assert_eq!(repo.refused(&live).code, RefusalCode::WriteBoundaryRefused);
        assert!(!shown(&mut repo, &live).contains("hunter2"));
        for live in [map("https://hunter2/x", "${NEW}"), config("new", "${NEW}")] {
            assert!(
                repo.refused(&live)
                    .message
                    .contains("new substitution token")
            );
        }
        repo.policy.kustomize.keep_substitutions = false;
        let refusal = repo.refused(&map("https://hunter2/x", "3rd"));
        assert_eq!(refusal.code, RefusalCode::RenderDoesNotMatchLive);
        assert!(refusal.remedy.contains("spec.substitutions: Keep"));
    }
}

#[test]
fn a_reference_to_a_secret_is_never_replaced_by_its_value() {
    let path = "  annotations: {avp.kubernetes.io/path: kv/mail}\ndata:";
    for (reference, data) in [("vault:kv/mail#password", "data:"), ("<password>", path)] {
        let map = |key: &str, other: &str| {
            format!("{}  other: {other}\n", config("a", key))
                .replace("\ndata:", &format!("\n{data}"))
        };
        for mut repo in keeping(&map(reference, "1st")) {
            assert_eq!(
                repo.mirror(&map("hunter2", "2nd")),
                ["-  other: 1st", "+  other: 2nd"]
            );
            let created = repo.mirror(&config("new", "vault:kv/chat#password"));
            assert!(created.concat().contains("kv/chat"));
            repo.policy.kustomize.keep_substitutions = false;
            let live = map("hunter2", "3rd");
            assert_eq!(
                repo.refused(&live).code,
                RefusalCode::RenderDoesNotMatchLive
            );
            assert!(!shown(&mut repo, &live).contains("hunter2"));
        }
    }
}

#[test]
fn a_rewritten_list_keeps_its_tokens() {
    let [_, repo] = keeping(&config("a", "x"));
    let document = WEB.replace("replicas: 1", "replicas: ${COUNT}")
        + "        args:\n        - --key=${KEY}\n";
    let mut repo = repo.with("apps/web.yaml", &document);
    let live = web(3, "nginx:1.0") + "        args: [--verbose, --key=hunter2]\n";
    assert_eq!(repo.mirror(&live), ["+        - --verbose"]);
}

#[test]
fn a_secret_that_matches_its_template_needs_no_encryption() {
    let secret = |value: &str| config("s", value).replace("ConfigMap", "Secret");
    for mut repo in keeping(
        &secret("${PASSWORD}")
            .replace("data", "stringData")
            .replace("metastringData", "metadata"),
    ) {
        assert_eq!(repo.mirror(&secret("aHVudGVyMg==")), [""; 0]);
    }
}

#[test]
fn an_object_whose_name_is_substituted_is_neither_placed_nor_swept() {
    for mut repo in keeping(&config("app-${ENV}", "x")) {
        repo.policy.prune = PruneMode::Always;
        let sweep = repo.sweep(
            TypeId::new("", "configmaps"),
            &[&config("app-prod", "z")],
            Vec::new(),
        );
        let outcome = repo.apply(&[sweep]);
        assert!(matches!(
            decision(&outcome),
            Decision::LeftOut {
                why: Omission::TokenInName(_)
            }
        ));
    }
}
