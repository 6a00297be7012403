//! Paths of new documents, and other files in the folder.

use manifests::{Decision, Mode};
use model::{IssueKind, RefusalCode};

use crate::support::{TestRepo, id};

fn config_map(name: &str, namespace: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: {namespace}\ndata:\n  a: {value}\n"
    )
}

fn cluster_role(name: &str) -> String {
    format!(
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata:\n  name: '{name}'\nrules:\n- apiGroups: ['']\n  resources: [pods]\n  verbs: [get]\n"
    )
}

#[test]
fn files_that_are_no_manifests_are_left_alone() {
    let strays = [
        ("apps/README.md", "# Apps\n"),
        ("apps/LICENSE", "Do what you like.\n"),
        ("apps/.gitignore", "*.bak\n"),
        ("apps/OWNERS", "approvers:\n- alice\n"),
        ("apps/renovate.json", "{\"extends\": [\"config\"]}\n"),
        ("apps/scripts/build.sh", "#!/bin/sh\nkind: [\n"),
        ("apps/logo.png", "\u{1}\u{2}"),
    ];
    let mut repo = TestRepo::new();
    for (path, text) in strays {
        repo.put(path, text);
    }
    let outcome = repo.plan(&[], Mode::Inspect);
    assert!(outcome.folder.is_accepted(), "{:?}", outcome.folder);
    repo.mirror(&config_map("conf", "demo", "x"));
    assert_eq!(repo.paths().len(), strays.len() + 1);
    for (path, text) in strays {
        assert_eq!(repo.text(path), text);
    }
}

#[test]
fn non_manifest_yaml_is_refused_with_a_suggested_ignore_rule() {
    let values = "replicas: 2\n";
    let mut repo = TestRepo::new().with("apps/charts/values.yaml", values);
    let outcome = repo.plan(&[], Mode::Inspect);
    let [issue] = outcome.folder.issues() else {
        panic!("{:?}", outcome.folder);
    };
    assert_eq!(issue.issue, Some(IssueKind::NonKrmYaml));
    assert_eq!(
        issue.at.as_ref().unwrap().path.as_str(),
        "apps/charts/values.yaml"
    );
    let line = "/charts/values.yaml";
    assert!(
        issue
            .remedy
            .contains(&format!("{line} to apps/.gittargetignore")),
        "{issue}"
    );
    repo.put("apps/.gittargetignore", &format!("{line}\n"));
    repo.mirror(&config_map("conf", "demo", "x"));
    assert_eq!(repo.text("apps/charts/values.yaml"), values);
}

#[test]
fn new_file_names_are_valid_on_windows() {
    let names = [
        "system:demo:reader",
        "kubeadm:get-nodes",
        "con",
        "aux.v1",
        "nul",
        "com1.x",
        "a:b",
        "a",
        "kustomization",
    ];
    let mut repo = TestRepo::new();
    for name in names {
        repo.mirror(&cluster_role(name));
    }
    let paths = repo.paths();
    assert_eq!(paths.len(), names.len(), "{paths:?}");
    let device = |stem: &str| {
        let stem = stem.to_ascii_lowercase();
        ["con", "prn", "aux", "nul", "com1", "lpt1"].contains(&stem.as_str())
    };
    for path in &paths {
        for part in path.split('/') {
            assert!(
                !part.contains(['<', '>', ':', '"', '\\', '|', '?', '*']),
                "{path}"
            );
            assert!(!part.ends_with(['.', ' ']), "{path}");
            assert!(!device(part.split('.').next().unwrap()), "{path}");
        }
    }
    // Each document contains the unescaped name.
    for name in names {
        let role = id_of_role(name);
        let outcome = repo.plan(&[repo.upsert(&cluster_role(name))], Mode::Apply);
        assert_eq!(outcome.decisions[0].id, role);
        assert_eq!(outcome.decisions[0].decision, Decision::NoChange, "{name}");
    }
}

fn id_of_role(name: &str) -> model::ResourceId {
    let mut role = id("rbac.authorization.k8s.io", "clusterroles", name);
    role.namespace = None;
    role
}

#[test]
fn a_dot_at_the_end_of_a_folder_is_escaped_and_existing_files_keep_their_names() {
    let label = "{label:team}/{name}.yaml";
    let mut repo = TestRepo::new().placed([("v1/configmaps", label)]);
    let live =
        config_map("conf", "demo", "x").replace("  name:", "  labels: {team: 'x.'}\n  name:");
    repo.mirror(&live);
    assert_eq!(repo.paths(), ["apps/x%2E/conf.yaml"]);

    let odd = "apps/system:demo.yaml";
    let mut repo = TestRepo::new().with(odd, &cluster_role("system:demo"));
    let live = cluster_role("system:demo").replace("[get]", "[get, list]");
    assert_eq!(repo.mirror(&live).len(), 2);
    assert_eq!(repo.paths(), [odd]);
}

#[test]
fn a_plaintext_secret_moves_to_its_encrypted_file_in_one_plan() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: s\n  namespace: demo\ndata:\n  p: cGxhaW4=\n";
    let key = sops::NewIdentity::generate();
    let mut repo = TestRepo::new()
        .encrypted_for(&key)
        .with("apps/s.yaml", secret)
        .with("apps/other.yaml", &config_map("other", "demo", "one"));
    let intent = repo.upsert(secret);
    let outcome = repo.apply(&[intent]);
    let touched: Vec<&str> = outcome
        .edits
        .iter()
        .map(|edit| edit.path.as_str())
        .collect();
    let home = "apps/demo/secrets/s.sops.yaml";
    assert_eq!(touched, [home, "apps/s.yaml"]);
    assert_eq!(repo.paths(), [home, "apps/other.yaml"]);
}

#[test]
fn two_source_namespaces_are_refused_if_serialize_namespace_is_false() {
    let mut repo = TestRepo::new();
    repo.policy.serialize_namespace = Some(false);
    let intents = [
        repo.upsert(&config_map("config", "shop", "x")),
        repo.upsert(&config_map("config", "billing", "z")),
    ];
    let outcome = repo.apply(&intents);
    assert!(repo.paths().is_empty());
    assert_eq!(outcome.refusals().count(), 2);
    for refusal in outcome.refusals() {
        assert_eq!(refusal.code, RefusalCode::MultipleSourceNamespaces);
        for namespace in ["billing", "shop"] {
            assert!(refusal.message.contains(namespace), "{refusal}");
        }
    }
    // A single source namespace is accepted.
    repo.mirror(&config_map("config", "shop", "x"));
    assert!(!repo.text(&repo.paths()[0]).contains("namespace"));

    // The refusal also applies when the other namespace is not in the batch.
    let held = repo.text(&repo.paths()[0]).to_owned();
    for others in [Some("billing"), None] {
        let others = others.map(|name| model::Namespace::new(name).unwrap());
        repo.policy.source_namespaces = [others].into();
        let intents = [repo.upsert(&config_map("config", "shop", "z"))];
        let outcome = repo.apply(&intents);
        let refusal = outcome.refusals().next().unwrap();
        assert_eq!(refusal.code, RefusalCode::MultipleSourceNamespaces);
        assert_eq!(repo.text(&repo.paths()[0]), held);
    }
}

#[test]
fn a_file_whose_documents_are_all_replaced_keeps_its_header() {
    let named = |name| {
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: demo\n")
    };
    for header in ["# licence\n\n", "# licence\n---\n"] {
        let mut repo = TestRepo::new()
            .placed([("v1/configmaps", "all.yaml")])
            .with("apps/all.yaml", &format!("{header}{}", named("a")));
        let id = crate::support::id("", "configmaps", "a");
        repo.apply(&[manifests::Intent::Remove { id }, repo.upsert(&named("b"))]);
        assert_eq!(
            repo.text("apps/all.yaml"),
            format!("# licence\n\n{}", named("b"))
        );
    }
}
