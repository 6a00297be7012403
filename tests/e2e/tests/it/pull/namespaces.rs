//! Documents without a namespace.

use super::{Shop, config_map};

#[test]
fn a_guessed_or_missing_namespace_is_not_taken_for_deleted_objects() {
    let shop = Shop::start();
    let mut document = config_map("web");
    document["metadata"] = serde_json::json!({"name": "web"});
    shop.repository
        .write("web.yaml", serde_yaml::to_string(&document).unwrap())
        .unwrap();
    shop.commit();
    for (arguments, code, expected) in [
        ("diff", 2, "none of their objects"),
        ("diff -l app=web", 2, "none of their objects"),
        ("diff --strict -n mistyped", 5, "none of the objects in"),
        ("pull --prune", 2, "--prune needs -n"),
        ("pull --prune -n mistyped", 0, "namespace is missing"),
    ] {
        let (_, err) = shop.cli.run(arguments, code);
        assert!(err.contains(expected), "{err}");
    }
    assert_eq!(shop.git("status --porcelain"), "");
}

#[test]
fn documents_with_and_without_a_namespace_are_edited_and_stay_so() {
    let shop = Shop::start();
    let write = |name: &str, namespace: &str| {
        let text = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, {namespace}labels: {{app: {name}}}}}\ndata: {{color: red}}\n"
        );
        shop.repository
            .write(&format!("{name}.yaml"), &text)
            .unwrap();
        text.replace("red", "blue")
    };
    let check = |arguments: &str| {
        let expected = [write("web", "namespace: shop, "), write("db", "")];
        let (_, err) = shop.cli.run(arguments, 0);
        assert_eq!([shop.read("web.yaml"), shop.read("db.yaml")], expected);
        err
    };
    check("pull --force");

    write("other", "namespace: other, ");
    write("token", "namespace: '${TEAM}', ");
    write("'app-${STAGE}'", "namespace: shop, ");
    write("'far-${STAGE}'", "namespace: other, ");
    let (_, err) = shop.cli.run("diff", 2);
    assert!(err.contains("none of their objects"), "{err}");
    let err = check("pull --force -n shop");
    assert!(
        err.contains("left out: ConfigMap app-${STAGE}, ConfigMap token"),
        "{err}"
    );
    assert!(!err.contains("far-"), "{err}");

    let kustomization = "resources: [web.yaml, db.yaml, other.yaml, token.yaml]\n";
    shop.repository
        .write("kustomization.yaml", kustomization)
        .unwrap();
    check("pull --force -n shop");
}
