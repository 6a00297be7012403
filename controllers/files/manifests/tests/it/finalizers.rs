//! Finalizers that users set reach Git, and those of controllers do not.

use sops::NewIdentity;

use crate::support::TestRepo;

const MANAGERS: &str = r#"  uid: u
  managedFields:
  - {manager: kubectl-create, fieldsV1: {'f:metadata': {'f:finalizers': {'v:"user/a"': {}, 'v:"user/b"': {}}}}}
  - {manager: operator, fieldsV1: {'f:metadata': {'f:finalizers': {'v:"operator/x"': {}}}}}
"#;

fn object(kind: &str, metadata: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: {kind}\nmetadata:\n  name: a\n  namespace: demo\n{metadata}data:\n  key: {value}\n"
    )
}

fn live(kind: &str, finalizers: &str, value: &str) -> String {
    let metadata = format!("  finalizers: [{finalizers}]\n{MANAGERS}");
    object(kind, &metadata, value)
}

#[test]
fn a_new_document_gets_the_finalizers_of_users_and_keeps_them_as_they_are() {
    let plain = TestRepo::new().encrypted_for(&NewIdentity::generate());
    let root = "namespace: demo\nnameSuffix: ''\nresources: []\n";
    let kustomized = plain.clone().with("apps/kustomization.yaml", root);
    for repo in [plain, kustomized] {
        for kind in ["ConfigMap", "Secret"] {
            let mut repo = repo.clone();
            let created = repo.mirror(&live(kind, "user/a, operator/x, user/b", "eA=="));
            let created = created.join("\n");
            assert!(created.contains("- user/a") && created.contains("- user/b"));
            assert!(!created.contains("operator/x"), "{created}");
            let reordered = live(kind, "operator/x, user/b, user/a", "eA==");
            assert_eq!(repo.mirror(&reordered), [""; 0]);
            let edited = repo.mirror(&live(kind, "user/a, user/b, operator/x", "eQ=="));
            assert!(!edited.is_empty() && !edited.concat().contains("user/"));
        }
    }
}

#[test]
fn an_existing_document_is_not_rewritten_for_its_finalizers() {
    for held in ["", "  finalizers: [operator/x, user/a]\n"] {
        let mut repo = TestRepo::new().with("apps/a.yaml", &object("ConfigMap", held, "x"));
        let lines = repo.mirror(&live("ConfigMap", "user/a, operator/x", "z"));
        assert_eq!(lines, ["-  key: x", "+  key: z"]);
    }
}

#[test]
fn a_stored_object_keeps_its_finalizers_and_an_older_record_is_read() {
    let object = TestRepo::new().desired(&live("ConfigMap", "user/a", "x"));
    let mut record = serde_json::to_value(&*object).unwrap();
    let read = |record| serde_json::from_value::<model::DesiredObject>(record).unwrap();
    assert_eq!(read(record.clone()).user_finalizers(), ["user/a"]);
    record.as_object_mut().unwrap().remove("user_finalizers");
    assert_eq!(read(record).new_document(), object.value());
}
