//! Builds that add a prefix and a suffix to names.

use model::IssueKind;
use sops::NewIdentity;

use super::{ROOT, WEB, bare, config, folder, reading, removal, rendered, web};
use crate::support::TestRepo;

fn prefixed() -> TestRepo {
    folder("namespace: demo\nnamePrefix: x-\nnameSuffix: -y\nresources:\n- web.yaml\n- all.yaml\n")
        .with("apps/web.yaml", &reading(WEB, "a"))
}

fn user(name: &str, map: &str) -> String {
    reading(&web(1, "nginx:1.0"), map).replace(
        "  name: web\n  namespace",
        &format!("  name: {name}\n  namespace"),
    )
}

#[test]
fn documents_keep_their_names_and_references_as_written() {
    let mut repo = prefixed();
    assert_eq!(repo.mirror(&user("x-web-y", "x-a-y")), [""; 0]);
    assert_eq!(
        repo.mirror(&config("x-a-y", "z")),
        ["-  key: x", "+  key: z"]
    );
    assert_eq!(
        repo.mirror(&user("x-web-y", "x-b-y")),
        ["-            name: a", "+            name: b"]
    );
    repo.apply(&[removal("x-a-y")]);
    assert_eq!(
        repo.text("apps/all.yaml").trim_start_matches("---\n"),
        bare("b", "x")
    );
}

#[test]
fn a_new_object_is_written_without_the_affixes_or_refused() {
    let mut repo = prefixed();
    repo.mirror(&user("x-api-y", "x-b-y"));
    let text = repo.text("apps/api.yaml");
    assert!(
        text.contains("  name: api\n") && text.contains(" name: b\n"),
        "{text}"
    );
    let refusal = repo.refused(&config("plain", "x"));
    assert_eq!(refusal.issue, Some(IssueKind::NameNotBuildable));
    assert!(refusal.message.contains("x-NAME-y"), "{refusal}");
}

#[test]
fn an_encrypted_document_keeps_its_name_too() {
    let mut repo = prefixed().encrypted_for(&NewIdentity::generate());
    for value in ["b25l", "dHdv"] {
        repo.mirror(&config("x-token-y", value).replace("ConfigMap", "Secret"));
        assert_eq!(
            rendered(&repo)[3]["metadata"]["name"],
            "x-token-y",
            "{}",
            repo.text(ROOT)
        );
    }
}
