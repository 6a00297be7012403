//! The operator started from the container image's file system, the way a kubelet starts it.

use std::fs;
use std::os::unix::fs::chown;
use std::path::Path;
use std::process::Command;

use e2e::operator;
use e2e::stage::{FOLDER, GIT_PASSWORD, GIT_USER, OPERATOR_NAMESPACE, Setting, Stage, TEAM};
use serde_json::Value;
use testkit::{Access, GitServer, Workbench, tools, wait};

const USER: u32 = 65532;

fn untar(archive: &Path, directory: &Path) {
    fs::create_dir_all(directory).unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-xf").arg(archive).arg("-C").arg(directory);
    assert!(tar.status().unwrap().success(), "{}", archive.display());
}

/// Unpacks the layers of an OCI archive into `root` and returns the image's configuration.
fn unpack(archive: &Path, layout: &Path, root: &Path) -> Value {
    untar(archive, layout);
    let read = |path: &Path| serde_json::from_slice::<Value>(&fs::read(path).unwrap()).unwrap();
    let blob = |descriptor: &Value| {
        let digest = descriptor["digest"].as_str().unwrap();
        layout.join("blobs").join(digest.replace(':', "/"))
    };
    let manifest = read(&blob(&read(&layout.join("index.json"))["manifests"][0]));
    for layer in manifest["layers"].as_array().unwrap() {
        untar(&blob(layer), root);
    }
    read(&blob(&manifest["config"]))["config"].take()
}

#[test]
#[ignore = "suite image"]
fn the_image_mirrors_an_edit_as_a_non_root_pod() {
    let workbench = Workbench::new("image").unwrap();
    let root = workbench.path("root");
    let archive = operator::program().unwrap().with_extension("oci.tar");
    let config = unpack(&archive, &workbench.path("layout"), &root);
    assert_eq!(config["User"], format!("{USER}:{USER}"));
    assert!(!root.join("bin").exists() && !root.join("usr/bin").exists());

    let setting = Setting::default();
    let stage = Stage::prepare(&setting, setting.control_plane.clone().start().unwrap()).unwrap();
    let access = Access::basic(GIT_USER, GIT_PASSWORD);
    let host = GitServer::builder().access(access).tls().start().unwrap();
    let repository = host.create_repository("platform").unwrap();
    repository.seed(&[("README.md", "# Platform\n")]).unwrap();
    let url = host.url("platform").replace("127.0.0.1", "localhost");
    assert!(url.starts_with("https://localhost:"), "{url}");
    stage.apply_mirror_of(&setting, &url).unwrap();

    let mount = |path: &str, content: &str| {
        fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        fs::write(root.join(path), content).unwrap();
    };
    let cluster = &stage.control_plane;
    let token =
        cluster.service_account_token(OPERATOR_NAMESPACE, &stage.chart.service_account, None);
    let account = "var/run/secrets/kubernetes.io/serviceaccount";
    mount(&format!("{account}/token"), token.unwrap().trim());
    mount(&format!("{account}/ca.crt"), &cluster.serving_authority());
    mount(&format!("{account}/namespace"), OPERATOR_NAMESPACE);
    mount("etc/hosts", "127.0.0.1 localhost\n");
    // The Secret has no `ca.crt`, so the push works only if the image's own roots are read.
    let roots = "etc/ssl/certs/ca-certificates.crt";
    let shipped = fs::read_to_string(root.join(roots)).unwrap();
    assert!(shipped.matches("BEGIN CERTIFICATE").count() > 50);
    mount(roots, &(shipped + &host.authority().unwrap()));
    for volume in ["var/lib/gitops-reverser", "tmp"] {
        fs::create_dir_all(root.join(volume)).unwrap();
        chown(root.join(volume), Some(USER), Some(USER)).expect("this suite has to run as root");
    }

    let url = cluster.url();
    let mut command = Command::new(tools::machine::find("chroot").unwrap());
    command
        .arg(format!("--userspec={USER}:{USER}"))
        .arg(&root)
        .arg(config["Entrypoint"][0].as_str().unwrap())
        .args(&stage.chart.args)
        .env_clear()
        .envs(&stage.chart.env)
        .env("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        .env("KUBERNETES_SERVICE_PORT", url.rsplit(':').next().unwrap());
    let mut pod = workbench.start("operator", &mut command).unwrap();
    stage
        .wait_ready("demo")
        .unwrap_or_else(|error| panic!("{error:#}\n{}", pod.log()));
    let status = fs::read_to_string(format!("/proc/{}/status", pod.id())).unwrap();
    assert!(
        status.contains(&format!("Uid:\t{USER}\t{USER}")),
        "{status}"
    );

    let create = ["create", "configmap", "web", "--from-literal=level=debug"];
    stage
        .admin
        .run(&[&create[..], &["-n", TEAM]].concat())
        .unwrap();
    let text = wait::until_ok("the commit", wait::GENEROUS, || {
        repository.file("main", &format!("{FOLDER}/{TEAM}/configmaps/web.yaml"))
    });
    assert!(text.unwrap().contains("level: debug"));
    let ended = pod.terminate(wait::GENEROUS).unwrap();
    assert!(ended.success(), "{ended}: {}", pod.log());
}
