//! Kubeconfigs, missing permissions, unreachable clusters and Ctrl-C.

use std::net::TcpListener;
use std::process::Command;
use std::time::Instant;
use std::{env, fs, thread};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use e2e::api::Api;
use serde_json::{Value, json};
use testkit::tunnel::Tunnel;
use testkit::{Forwarder, Kubeconfig, Person, Process, wait};

use super::{Shop, config_map, run};

const WEB: &str = "apps/shop/configmaps/web.yaml";

fn parsed(kubeconfig: &Kubeconfig) -> Value {
    serde_json::from_str(&kubeconfig.text().unwrap()).unwrap()
}

/// Returns a user who may list the ConfigMaps of `shop`, and nothing else.
fn reader(shop: &Shop) -> Kubeconfig {
    shop.kubectl("create role reader --verb=list --resource=configmaps");
    shop.kubectl("create rolebinding reader --role=reader --user=ada");
    let kubeconfig = shop.control_plane.person(&Person::named("ada")).unwrap();
    let kubectl = shop.control_plane.kubectl(&kubeconfig).unwrap();
    wait::until_ok("the role", wait::GENEROUS, || {
        kubectl.get_raw("/api/v1/namespaces/shop/configmaps")
    })
    .unwrap();
    kubeconfig
}

/// Returns an export from the server at that URL.
fn export_from(shop: &Shop, server: &str) -> Command {
    let mut kubeconfig = parsed(shop.control_plane.admin());
    kubeconfig["clusters"][0]["cluster"]["server"] = json!(server);
    let file = shop
        .cli
        .home
        .write("other", kubeconfig.to_string())
        .unwrap();
    let mut command = shop.cli.command("pull apps -n shop --kubeconfig");
    command.arg(file);
    command
}

fn interrupt(process: &mut Process) -> Option<i32> {
    run(
        Command::new("sh").args(["-c", &format!("kill -INT {}", process.id())]),
        0,
    );
    wait::until("the command to end", wait::GENEROUS, || {
        process.ended().unwrap()
    })
    .unwrap()
    .code()
}

#[test]
fn a_type_that_may_not_be_listed_is_reported_and_not_pruned() {
    let mut shop = Shop::start();
    shop.cli.kubeconfig = reader(&shop);
    let (_, err) = shop.cli.run("pull apps -n shop", 5);
    assert!(
        err.contains("not read: cannot list secrets in shop")
            && err.contains("incomplete, so more may differ"),
        "{err}"
    );

    let elsewhere = shop
        .read(WEB)
        .replace("namespace: shop", "namespace: default");
    fs::write(shop.repository.path("apps/elsewhere.yaml"), elsewhere).unwrap();
    shop.commit();
    let (out, _) = shop.cli.run("pull apps --prune -o json", 5);
    let report: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(report["unlisted"][0]["namespace"], "default", "{report}");
    assert_eq!(shop.git("status --porcelain"), "");
    shop.cli.run("diff apps -n shop", 0);
}

#[test]
fn a_list_of_kubeconfigs_supplies_the_plugin_and_the_namespace() {
    let shop = Shop::start();
    let mut first = parsed(&reader(&shop));
    let version = "client.authentication.k8s.io/v1";
    let credential = json!({"apiVersion": version, "kind": "ExecCredential", "status": first["users"][0]["user"]});
    first["users"][0]["user"] = json!({"exec": {"apiVersion": version, "command": "echo", "args": [credential.to_string()]}});
    let second = json!({"contexts": [{"name": "shop", "context": {"cluster": "testkit", "user": "user", "namespace": "shop"}}]});
    let home = &shop.cli.home;
    let files = [
        home.path("missing"),
        home.write("first", first.to_string()).unwrap(),
        home.write("second", second.to_string()).unwrap(),
    ];

    let mut document = config_map("web");
    document["metadata"] = json!({"name": "web"});
    shop.repository
        .write("web.yaml", serde_yaml::to_string(&document).unwrap())
        .unwrap();
    let (out, _) = run(
        shop.cli
            .command("diff --context shop")
            .env("KUBECONFIG", env::join_paths(files).unwrap()),
        1,
    );
    assert!(out.contains("app: web"), "{out}");
    let (_, err) = shop.cli.run("diff --context shop", 2);
    assert!(err.contains("no context \"shop\""), "{err}");
}

#[test]
fn the_cluster_is_reached_through_each_proxy_that_kubectl_accepts() {
    let shop = Shop::start();
    let document = serde_yaml::to_string(&config_map("web")).unwrap();
    shop.repository.write("web.yaml", document).unwrap();
    let direct = Forwarder::to(&shop.control_plane.url()).unwrap();
    direct.cut();
    for (scheme, is_trusted) in [
        ("http", true),
        ("socks5", true),
        ("https", true),
        ("https", false),
    ] {
        let proxy = Tunnel::start(scheme, &shop.control_plane.url()).unwrap();
        let mut kubeconfig = parsed(shop.control_plane.admin());
        let cluster = &mut kubeconfig["clusters"][0]["cluster"];
        cluster["server"] = json!(direct.url());
        cluster["proxy-url"] = json!(proxy.url);
        if is_trusted {
            let bundle = shop.control_plane.serving_authority() + &proxy.authority;
            cluster["certificate-authority-data"] = json!(BASE64_STANDARD.encode(bundle));
        }
        let file = shop.cli.home.write(scheme, kubeconfig.to_string()).unwrap();
        let (kubectl_code, code, expected) = match is_trusted {
            true => (0, 0, "1 object(s) unchanged"),
            false => (1, 4, "certificate"),
        };
        let version = ["get", "--raw", "/version", "--kubeconfig"];
        run(shop.admin.command().args(version).arg(&file), kubectl_code);
        let (_, err) = run(shop.cli.command("diff --kubeconfig").arg(&file), code);
        assert!(err.contains(expected), "{scheme}: {err}");
    }
}

#[test]
fn an_unreachable_cluster_and_ctrl_c_leave_no_partial_result() {
    const OBJECTS: usize = 200;
    let shop = Shop::start();
    let broken = Forwarder::to(&shop.control_plane.url()).unwrap();
    broken.cut();
    let (_, err) = run(&mut export_from(&shop, &broken.url()), 4);
    assert!(
        err.contains(&broken.url()) && err.contains("cannot be reached"),
        "{err}"
    );

    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    silent.set_nonblocking(true).unwrap();
    let mut command = export_from(&shop, &format!("https://{}", silent.local_addr().unwrap()));
    let mut waiting = shop.cli.home.start("waiting", &mut command).unwrap();
    let _connection = wait::until("a connection", wait::GENEROUS, || silent.accept().ok()).unwrap();
    assert_eq!(interrupt(&mut waiting), Some(130));
    assert!(
        waiting.log().contains("interrupted; no file was changed"),
        "{}",
        waiting.log()
    );
    let folder = shop.repository.path("apps");
    assert!(!folder.exists());

    let api = Api::start(&shop.admin).unwrap();
    api.in_parallel(OBJECTS, |index| {
        api.create(&config_map(&format!("app-{index}")))
    })
    .unwrap();
    let mut writing = shop
        .cli
        .home
        .start("writing", &mut shop.cli.command("pull apps -n shop"))
        .unwrap();
    // Without a pause between the checks, which would outlast the writing.
    let deadline = Instant::now() + wait::GENEROUS;
    while !folder.exists() && Instant::now() < deadline {
        thread::yield_now();
    }
    assert!(
        matches!(interrupt(&mut writing), Some(0 | 130)),
        "{}",
        writing.log()
    );
    assert_eq!(shop.git("ls-files --others").lines().count(), OBJECTS + 2);
    shop.cli.run("diff apps --new", 0);
}
