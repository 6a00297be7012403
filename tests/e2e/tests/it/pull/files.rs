//! What `pull` writes, and what it leaves alone.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use anyhow::ensure;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use testkit::{network, wait};

use super::{Shop, run};

const AGE_KEY: &str = include_str!("../../../data/formats-1/age-key.txt");
const PASSWORD: &str = "heron-41d7-amber-password";
const SECRET_FILE: &str = "apps/shop/secrets/login.sops.yaml";

const CRD: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: coupons.pull.example.com}
spec:
  group: pull.example.com
  scope: Namespaced
  names: {kind: Coupon, plural: coupons}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
";
const COUPON: &str = "
apiVersion: pull.example.com/v1
kind: Coupon
metadata: {name: spring, namespace: shop}
spec: {percent: 10}
";

#[test]
fn an_exported_namespace_matches_the_cluster_and_a_second_pull_changes_nothing() {
    let shop = Shop::start();
    let create = |text: &str| {
        shop.admin
            .run_with_input(&["create", "--validate=false", "-f", "-"], text)
    };
    create(CRD).unwrap();
    shop.kubectl("create deployment web --image=web:1");
    shop.kubectl("create cronjob report --image=report:1 --schedule=@daily");
    shop.kubectl("expose deployment web --port=80");
    shop.kubectl("create service clusterip db --clusterip=None");
    shop.kubectl(&format!(
        "create secret generic login --from-literal=password={PASSWORD}"
    ));
    shop.kubectl("create secret generic git-token");
    shop.kubectl("label secret git-token configbutler.ai/git-credential=true");
    wait::until_ok("the custom kind", wait::GENEROUS, || create(COUPON)).unwrap();
    let check = |(out, err): (String, String)| {
        let printed = out + &err;
        assert!(
            !printed.contains(PASSWORD) && !printed.contains(&BASE64_STANDARD.encode(PASSWORD))
        );
        printed
    };

    // Discovery may still have a type of the control plane's last user.
    wait::until_ok("discovery to settle", wait::GENEROUS, || {
        let output = shop.cli.command("diff apps -n shop").output()?;
        ensure!(output.status.code() == Some(1), "{output:?}");
        Ok(())
    })
    .unwrap();
    let printed = check(shop.cli.run("diff apps -n shop", 1));
    assert!(printed.contains("left out: Secret login"), "{printed}");
    assert!(!shop.repository.path("apps").exists());

    let recipient = AGE_KEY
        .split_whitespace()
        .find(|word| word.starts_with("age1"))
        .unwrap();
    shop.repository
        .write(
            ".sops.yaml",
            format!("creation_rules:\n  - age: {recipient}\n"),
        )
        .unwrap();
    check(shop.cli.run("pull apps -n shop -o json", 0));
    check((shop.read(SECRET_FILE), String::new()));
    shop.commit();
    let files = shop.git("ls-files apps");
    assert!(!files.contains("git-token"), "{files}");
    assert_eq!(files.lines().count(), 8, "{files}");

    let with_key = |arguments: &str, code: i32| {
        run(
            shop.cli.command(arguments).env("SOPS_AGE_KEY", AGE_KEY),
            code,
        )
    };
    let (_, err) = shop.cli.run("pull apps -n shop", 0);
    assert!(err.contains("without the private key"), "{err}");
    shop.cli.run("diff apps --strict", 5);
    let (_, err) = with_key("pull apps -n shop --strict", 0);
    assert!(err.contains("8 object(s) unchanged"), "{err}");
    assert_eq!(shop.git("status --porcelain"), "");

    shop.kubectl(&format!(
        r#"patch secret login -p {{"stringData":{{"copy":"{PASSWORD}"}}}}"#
    ));
    assert!(check(with_key("diff apps", 1)).contains("Encrypted content differs"));
    check(with_key("pull apps", 0));

    let base = shop.read(SECRET_FILE);
    for (path, text) in [
        ("base/login.yaml", base.as_str()),
        ("base/kustomization.yaml", "resources: [login.yaml]\n"),
        ("prod/kustomization.yaml", "resources: [../base]\n"),
    ] {
        let path = shop.repository.path(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    shop.cli.run("diff prod --strict", 5);
    with_key("diff prod --strict", 0);

    let mut sops = network::offline_sops().unwrap();
    sops.args(["decrypt", "--in-place"])
        .arg(shop.repository.path(SECRET_FILE));
    run(sops.env("SOPS_AGE_KEY", AGE_KEY), 0);
    run(
        shop.admin
            .command()
            .args(["diff", "-R", "-f"])
            .arg(shop.repository.path("apps")),
        0,
    );
}

#[test]
fn new_objects_removals_and_uncommitted_files_each_need_their_flag() {
    let shop = Shop::start();
    let document = |name: &str, color: &str| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  labels: {{app: {name}}}\ndata:\n  color: {color} # ask first\n"
        )
    };
    let web = shop
        .repository
        .write("web.yaml", document("web", "red"))
        .unwrap();
    let gone = shop
        .repository
        .write("gone.yaml", document("gone", "red"))
        .unwrap();
    fs::set_permissions(&web, Permissions::from_mode(0o750)).unwrap();
    shop.commit();

    let (out, _) = shop.cli.run("diff -n shop -l app=db -o json", 0);
    let report: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(report["counts"]["retained"], 0, "{report}");
    assert_eq!(report["leftOut"][0]["name"], "db", "{report}");

    fs::write(&web, document("web", "green")).unwrap();
    let (_, err) = shop.cli.run("pull -n shop --prune", 3);
    assert!(err.contains("web.yaml has uncommitted changes"), "{err}");
    assert_eq!(shop.read("web.yaml"), document("web", "green"));
    assert!(gone.exists());

    assert_eq!(
        shop.cli.run("pull -n shop --force", 0).0,
        "modify web.yaml\n"
    );
    assert_eq!(shop.read("web.yaml"), document("web", "blue"));
    assert_eq!(web.metadata().unwrap().permissions().mode() & 0o777, 0o750);
    assert_eq!(
        shop.cli.run("pull -n shop --prune", 0).0,
        "delete gone.yaml\n"
    );
    assert!(!gone.exists());
    let (out, _) = shop.cli.run("pull -n shop --new", 0);
    assert!(
        out.starts_with("create ") && out.ends_with("db.yaml\n"),
        "{out}"
    );
}

#[test]
fn an_image_beside_a_secret_literal_is_shown_and_the_literal_is_not() {
    let shop = Shop::start();
    let create = [
        "create",
        "deployment",
        "web",
        "--image=web",
        "--dry-run=client",
        "-o=yaml",
    ];
    let deployment = shop.admin.run(&create).unwrap();
    shop.repository.write("web.yaml", deployment).unwrap();
    let kustomization = format!(
        "namespace: shop\nresources: [web.yaml]\nimages:\n- name: web\n  newTag: v1\nsecretGenerator:\n- name: login\n  literals: [password={PASSWORD}]\n"
    );
    shop.repository
        .write("kustomization.yaml", kustomization)
        .unwrap();
    run(
        shop.admin
            .command()
            .args(["apply", "-k"])
            .arg(shop.repository.folder()),
        0,
    );
    shop.kubectl("set image deployment/web web=web:v2");
    let (out, err) = shop.cli.run("diff", 1);
    assert!(out.contains("-  newTag: v1\n+  newTag: v2\n"), "{out}");
    assert!(!(out + &err).contains(PASSWORD));
}

#[test]
fn the_service_of_the_api_server_is_not_exported() {
    let shop = Shop::start();
    wait::until_ok("the Service to be left out", wait::GENEROUS, || {
        let output = shop
            .cli
            .command("diff -n default -l component=apiserver -o json")
            .output()?;
        let report: Value = serde_json::from_slice(&output.stdout)?;
        ensure!(
            report["leftOut"][0]["reason"] == "the API server creates it",
            "{report}"
        );
        ensure!(report["counts"]["created"] == 0, "{report}");
        Ok(())
    })
    .unwrap();
}
