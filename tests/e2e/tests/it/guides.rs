//! The worked examples under `docs/`, cut out of their pages and run. Only the address of the host differs.

mod after_init;

use std::fs;
use std::process::Command;

use e2e::env::{EnvOptions, GIT_PASSWORD, OPERATOR_NAMESPACE, REPOSITORY, TEAM, TestEnv};
use serde_json::json;
use testkit::{Access, GitServer, Repository, SshServer, Workbench, wait};

use crate::manual::example;

const PROVIDER: &str = include_str!("../../../../docs/guides/own-provider.md");
const SIGNING: &str = include_str!("../../../../docs/guides/commit-signing.md");
const MESSAGES: &str = include_str!("../../../../docs/guides/commit-messages.md");

/// A shell and a running operator, for following a guide.
struct Reader {
    env: TestEnv,
    home: Workbench,
}

impl Reader {
    fn new() -> Self {
        let options = EnvOptions::default();
        let control_plane = options.control_plane.clone().start().unwrap();
        let mut env = TestEnv::prepare(&options, control_plane).unwrap();
        env.admin.run(&["create", "namespace", TEAM]).unwrap();
        env.start_operator().unwrap();
        let home = Workbench::new("reader").unwrap();
        Self { env, home }
    }

    fn run_script(&self, lines: &str) {
        let kubectl = self.env.admin.command();
        let settings = kubectl
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?)));
        let output = Command::new("sh")
            .arg("-ec")
            .arg(format!("kubectl() {{ \"$KUBECTL\" \"$@\"; }}\n{lines}"))
            .envs(settings)
            .env("KUBECTL", kubectl.get_program())
            .env("TOKEN", GIT_PASSWORD)
            .current_dir(self.home.folder())
            .output()
            .unwrap();
        assert!(output.status.success(), "{lines}{output:?}");
    }

    /// Applies a provider, and mirrors an edit through it with a template of `docs/guides/commit-messages.md`.
    fn check_mirrors(&self, provider: &str, name: &str, to: &Repository) {
        let admin = &self.env.admin;
        admin.apply(provider).unwrap();
        let target = json!({
            "gitBranchRef": {"name": "main"},
            "kubeProviderRef": {"name": "local", "namespace": OPERATOR_NAMESPACE},
            "path": "clusters/production",
            "commit": {"message": {"liveTemplate": example(MESSAGES, "{{.GitTarget}}")}},
        });
        let rules = json!([{"apiGroups": [""], "resources": ["configmaps"]}]);
        for (kind, object_name, spec) in [
            ("GitTarget", "shop", target),
            (
                "GitBranch",
                "main",
                json!({"gitProviderRef": {"name": name}, "branch": "main"}),
            ),
            (
                "WatchRule",
                "main",
                json!({"gitTargetRef": {"name": "shop"}, "rules": rules}),
            ),
        ] {
            let metadata = json!({"name": object_name, "namespace": TEAM});
            let object = json!({"apiVersion": "configbutler.ai/v1alpha3", "kind": kind, "metadata": metadata, "spec": spec});
            admin.apply(&object.to_string()).unwrap();
        }
        self.env.wait_ready("shop").unwrap();
        let metadata = json!({"name": "settings", "namespace": TEAM, "labels": {"team": "red"}});
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        admin.apply(&object.to_string()).unwrap();
        let wanted = "shop: 1 change\n\nCREATE ConfigMap team-a/settings of team red";
        wait::until("the guide's commit message", wait::GENEROUS, || {
            let message = to.git(&["log", "-1", "--format=%B", "main"]).ok()?;
            (message.trim() == wanted).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}: {}", self.env.explain("shop")));
    }
}

#[test]
fn the_guide_to_ssh_leads_to_a_commit() {
    let reader = Reader::new();
    let host = SshServer::serving(&reader.env.git).unwrap();
    let address = format!("-p {} 127.0.0.1", host.port());
    reader.run_script(&example(PROVIDER, "ssh-keyscan").replace("git.example.com", &address));
    let public = fs::read_to_string(reader.home.folder().join("deploy-key.pub")).unwrap();
    host.authorize_lines(&public).unwrap();
    let written = "ssh://git@git.example.com/acme/platform.git";
    let provider = example(PROVIDER, written).replace(written, &host.url(REPOSITORY));
    reader.check_mirrors(&provider, "platform", &reader.env.repository);
    reader.run_script(example(PROVIDER, "knownHostsRef"));
}

#[test]
fn the_guide_to_https_with_a_private_authority_leads_to_a_commit() {
    let reader = Reader::new();
    let host = GitServer::builder()
        .tls()
        .access(Access::basic("", GIT_PASSWORD))
        .start()
        .unwrap();
    let repository = host.create_repository(REPOSITORY).unwrap();
    fs::write(
        reader.home.folder().join("ca.crt"),
        host.authority().unwrap(),
    )
    .unwrap();
    reader.run_script(example(PROVIDER, "--from-file=ca.crt"));
    let written = "https://git.example.com/acme/platform.git";
    let provider = example(PROVIDER, written).replace(written, &host.url(REPOSITORY));
    reader.check_mirrors(&provider, "platform", &repository);
}

#[test]
fn the_guide_to_signing_stores_a_key_that_signs() {
    let reader = Reader::new();
    let repository = reader.env.git.create_repository("shop").unwrap();
    reader.run_script(example(PROVIDER, "username=reverser"));
    reader.run_script(&example(SIGNING, "ssh-keygen -t").replace(OPERATOR_NAMESPACE, TEAM));
    let written = "https://git.example.com/acme/platform.git";
    let provider = example(PROVIDER, "secretRef: {name: git-https}")
        .replace(written, &reader.env.git.url("shop"))
        + "  commit: {signing: {secretRef: {name: signing}}}\n";
    reader.check_mirrors(&provider, "platform", &repository);

    let commit = repository.git(&["cat-file", "commit", "main"]).unwrap();
    assert!(commit.contains("BEGIN SSH SIGNATURE"), "{commit}");
}
