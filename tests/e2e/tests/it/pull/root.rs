//! Paths other than one folder: a repository's root, a file, and an export of the cluster.

use serde_json::{Value, json};

use super::{Cli, Shop, config_map, run};

/// Two clusters, three overlays, a chart, a CI file and an example. All environments use the same names.
pub(crate) fn platform(namespace: &str) -> Vec<(String, Value)> {
    let settings = |name: &str, stage: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": namespace}, "data": {"stage": stage}});
    let mut files = Vec::new();
    let mut add = |path: &str, document| files.push((path.to_owned(), document));
    add(".github/workflows/ci.yml", json!({"jobs": {}}));
    add(
        "chart/Chart.yaml",
        json!({"apiVersion": "v2", "name": "api", "version": "1.0.0"}),
    );
    add(
        "chart/templates/api.yaml",
        settings("api", "{{ .Values.stage }}"),
    );
    add("examples/api.yaml", settings("api", "example"));
    add("base/api.yaml", settings("api", "any"));
    add(
        "base/kustomization.yaml",
        json!({"resources": ["api.yaml"]}),
    );
    for stage in ["dev", "staging", "prod"] {
        add(
            &format!("overlays/{stage}/kustomization.yaml"),
            json!({"resources": ["../../base", "flags.yaml"]}),
        );
        add(
            &format!("overlays/{stage}/flags.yaml"),
            settings("flags", stage),
        );
    }
    for stage in ["staging", "prod"] {
        add(
            &format!("clusters/{stage}/dns.yaml"),
            settings("dns", stage),
        );
        add(
            &format!("clusters/{stage}/old.yaml"),
            settings("old", stage),
        );
    }
    files
}

/// Edits a cluster that runs the two staging builds of [`platform`], and ends by deleting `old`.
pub(crate) fn edit_staging(cli: &Cli, kubectl: impl Fn(&str)) {
    let (out, err) = cli.run("diff", 0);
    assert!(out.is_empty() && err.lines().count() <= 2, "{out}{err}");
    let (_, err) = cli.run("diff --verbose", 0);
    assert!(
        err.contains("compared: clusters/staging, overlays/staging\n"),
        "{err}"
    );
    for name in ["api", "flags", "dns"] {
        kubectl(&format!(
            r#"patch configmap {name} -p {{"data":{{"stage":"prod"}}}}"#
        ));
    }
    let (out, _) = cli.run("diff overlays/staging/flags.yaml", 1);
    assert!(
        out.contains("/flags: edited by kubectl-patch at 2") && !out.contains("/api"),
        "{out}"
    );
    let (out, err) = cli.run("pull", 0);
    assert!(
        err.contains("3 edited") && out.lines().all(|it| it.contains("/staging/")),
        "{out}{err}"
    );
    kubectl("delete configmap old");
}

#[test]
fn the_root_stands_for_the_builds_that_kubectl_applied() {
    let shop = Shop::start();
    let write = |path: &str, document: &Value| {
        shop.repository
            .write(path, serde_yaml::to_string(document).unwrap())
            .unwrap()
    };
    for (path, document) in platform("shop") {
        write(&path, &document);
    }
    shop.commit();
    let expect = |arguments: &str, code, expected: &str| {
        let (out, err) = shop.cli.run(arguments, code);
        assert!(err.contains(expected), "{err}");
        out
    };
    expect("diff", 5, "found no build");
    for (flag, path) in [("-k", "overlays/staging"), ("-f", "clusters/staging")] {
        run(
            shop.admin
                .command()
                .args(["apply", "--validate=false", flag])
                .arg(shop.repository.path(path)),
            0,
        );
    }
    edit_staging(&shop.cli, |arguments| shop.kubectl(arguments));
    // Staging now has the values of production, and only its history tells them apart.
    assert_eq!(expect("pull --prune", 0, "--prune needs the path"), "");
    expect("pull -A --new --prune", 2, "need one folder");
    shop.git("restore .");
    shop.git("clean -fd");
    let copy = shop
        .repository
        .write("copy/dns.yaml", shop.read("clusters/staging/dns.yaml"))
        .unwrap();
    assert!(!expect("diff", 5, "ambiguous: clusters/staging, copy").contains("dns"));
    std::fs::remove_file(copy).unwrap();

    shop.kubectl("create configmap released --from-literal=a=b --field-manager=helm");
    expect(
        "diff --new",
        5,
        "ConfigMap db, ConfigMap web: it could go into any of",
    );
    expect("diff clusters/staging --new --prune", 1, "2 new, 1 removed");
    write(
        "broken/kustomization.yaml",
        &json!({"resources": ["missing.yaml"]}),
    );
    assert!(expect("diff", 5, "not read: broken").contains("stage: prod"));
    shop.cli.run("diff broken", 3);
    // Production shares the base, and must not stand in for the build that cannot be read.
    shop.kubectl("delete configmap flags");
    write(
        "overlays/staging/kustomization.yaml",
        &json!({"resources": ["../../base", "typo.yaml"]}),
    );
    std::fs::remove_dir_all(shop.repository.path("overlays/dev")).unwrap();
    assert!(!expect("diff", 5, "not read: overlays/staging").contains("overlays/prod"));
}

#[test]
fn below_a_list_of_applications_an_edit_goes_to_the_overlay() {
    let shop = Shop::start();
    let mut files = platform("shop");
    files.retain(|(path, _)| path.starts_with("base/") || path.starts_with("overlays/"));
    let list = json!({"resources": ["../../overlays/prod"]});
    files.push(("clusters/prod/kustomization.yaml".to_owned(), list));
    for (path, document) in files {
        let text = serde_yaml::to_string(&document).unwrap();
        shop.repository.write(&path, text).unwrap();
    }
    shop.commit();
    let mut apply = shop.admin.command();
    apply.args(["apply", "--validate=false", "-k"]);
    run(apply.arg(shop.repository.path("clusters/prod")), 0);

    for name in ["api", "flags"] {
        shop.kubectl(&format!(
            r#"patch configmap {name} -p {{"data":{{"stage":"fixed"}}}}"#
        ));
    }
    shop.cli.run("pull", 0);
    let status = shop.git("status --short");
    let mut changed = Vec::from_iter(status.split_whitespace().filter(|it| it.contains('/')));
    changed.sort_unstable();
    assert_eq!(
        changed,
        [
            "overlays/prod/configmap-api-patch.yaml",
            "overlays/prod/flags.yaml",
            "overlays/prod/kustomization.yaml"
        ]
    );
}

#[test]
fn an_export_of_the_cluster_lacks_what_kubernetes_installs() {
    let shop = Shop::start();
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "exported"}});
    shop.admin.apply_all(&[role, config_map("cache")]).unwrap();
    shop.kubectl("create deployment stopped --image=web");
    shop.kubectl("scale deployment stopped --replicas=0");
    // Discovery may still have a type of the control plane's last user, so the exit code varies.
    shop.cli.command("pull backup -A").output().unwrap();
    let files = shop.git("ls-files --others");
    assert!(
        shop.read("backup/shop/apps/deployments/stopped.yaml")
            .contains("replicas: 0")
    );
    for wanted in [
        "namespaces/shop",
        "clusterroles/exported",
        "shop/configmaps/cache",
    ] {
        assert!(files.contains(wanted), "{files}");
    }
    for unwanted in [
        "kube-system",
        "clusterroles/admin",
        "priorityclasses",
        "apiservices",
    ] {
        assert!(!files.contains(unwanted), "{files}");
    }
    let (_, err) = shop.cli.run("diff backup -n shop --strict", 5);
    assert!(err.contains("-n excludes cluster-scoped objects"), "{err}");
}
