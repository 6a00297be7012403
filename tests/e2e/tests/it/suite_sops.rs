//! Runs `suite_sops.sh` in a network namespace with only loopback, because sops has cloud clients.

use std::process::Command;
use std::time::Duration;

use testkit::{ControlPlane, Tool, Tools, Workbench, network, tools, wait};

#[test]
#[ignore = "suite sops"]
fn the_commands_use_every_key_type_through_sops() {
    let tools =
        Tools::ensure(&[Tool::Etcd, Tool::KubeApiserver, Tool::Kubectl, Tool::Sops]).unwrap();
    let servers = tools::key_servers::install().unwrap();
    network::isolate().unwrap();
    let control_plane = ControlPlane::builder().start().unwrap();
    let home = Workbench::new("sops").unwrap();
    let mut command = Command::new("bash");
    command
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/it/suite_sops.sh"
        ))
        .arg(e2e::operator::program().unwrap())
        .arg(servers)
        .env_clear()
        .env("PATH", tools.search_path().unwrap())
        .env("HOME", home.folder())
        .env("KUBECONFIG", control_plane.admin().path());
    let mut script = home.start("script", &mut command).unwrap();
    let ended = wait::until("the script", Duration::from_mins(20), || {
        script.ended().unwrap()
    });
    assert!(ended.is_ok_and(|it| it.success()), "{}", script.log());
}
