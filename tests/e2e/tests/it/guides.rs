//! The worked examples under `docs/`, cut out of their pages and run. Only the address of the host differs.

use std::fs;
use std::process::Command;

use e2e::stage::{GIT_PASSWORD, GIT_USER, REPOSITORY, Setting, Stage, TEAM};
use serde_json::json;
use testkit::{Access, GitServer, Repository, SshServer, Workbench, wait};

use crate::manual::example;

const CREDENTIALS: &str = include_str!("../../../../docs/guides/credentials.md");
const SIGNING: &str = include_str!("../../../../docs/guides/commit-signing.md");
const MESSAGES: &str = include_str!("../../../../docs/guides/commit-messages.md");

/// Somebody with a terminal and a running operator.
struct Reader {
    stage: Stage,
    home: Workbench,
}

impl Reader {
    fn new() -> Self {
        let setting = Setting::default();
        let control_plane = setting.control_plane.clone().start().unwrap();
        let mut stage = Stage::prepare(&setting, control_plane).unwrap();
        stage.admin.run(&["create", "namespace", TEAM]).unwrap();
        stage.start_operator().unwrap();
        let home = Workbench::new("reader").unwrap();
        Self { stage, home }
    }

    fn types(&self, lines: &str) {
        let kubectl = self.stage.admin.command();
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

    /// Applies a provider, and mirrors an edit through it with the target of `docs/guides/commit-messages.md`.
    fn mirrors(&self, provider: &str, name: &str, to: &Repository) {
        let admin = &self.stage.admin;
        admin.apply(provider).unwrap();
        admin.apply(example(MESSAGES, "kind: GitTarget")).unwrap();
        let rules = json!([{"apiGroups": [""], "resources": ["configmaps"]}]);
        for (kind, spec) in [
            (
                "GitBranch",
                json!({"gitProviderRef": {"name": name}, "branch": "main"}),
            ),
            (
                "WatchRule",
                json!({"gitTargetRef": {"name": "shop"}, "rules": rules}),
            ),
        ] {
            let metadata = json!({"name": "main", "namespace": TEAM});
            let object = json!({"apiVersion": "configbutler.ai/v1alpha3", "kind": kind, "metadata": metadata, "spec": spec});
            admin.apply(&object.to_string()).unwrap();
        }
        self.stage.wait_ready("shop").unwrap();
        let metadata = json!({"name": "settings", "namespace": TEAM, "labels": {"team": "red"}});
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        admin.apply(&object.to_string()).unwrap();
        let wanted = "shop: 1 change\n\nCREATE ConfigMap team-a/settings of team red";
        wait::until(
            "the commit in the words of the guide",
            wait::GENEROUS,
            || {
                let message = to.git(&["log", "-1", "--format=%B", "main"]).ok()?;
                (message.trim() == wanted).then_some(())
            },
        )
        .unwrap_or_else(|error| panic!("{error}: {}", self.stage.explain("shop")));
    }
}

#[test]
fn the_guide_to_ssh_leads_to_a_commit() {
    let reader = Reader::new();
    let host = SshServer::serving(&reader.stage.git).unwrap();
    let address = format!("-p {} 127.0.0.1", host.port());
    reader.types(&example(CREDENTIALS, "ssh-keyscan").replace("git.example.com", &address));
    let public = fs::read_to_string(reader.home.folder().join("deploy-key.pub")).unwrap();
    host.authorize_lines(&public).unwrap();
    let written = "ssh://git@git.example.com/acme/platform.git";
    let provider = example(CREDENTIALS, written).replace(written, &host.url(REPOSITORY));
    reader.mirrors(&provider, "platform", &reader.stage.repository);
    reader.types(example(CREDENTIALS, "knownHostsRef"));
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
    reader.types(example(CREDENTIALS, "--from-file=ca.crt"));
    let written = "https://git.example.com/acme/platform.git";
    let provider = example(CREDENTIALS, written).replace(written, &host.url(REPOSITORY));
    reader.mirrors(&provider, "platform", &repository);
}

#[test]
fn the_guide_to_signing_leads_to_a_commit_that_git_verifies() {
    let reader = Reader::new();
    let repository = reader.stage.git.create_repository("shop").unwrap();
    reader.types(&example(CREDENTIALS, "username=reverser").replace("git-https", "git-creds"));
    reader.types(example(SIGNING, "ssh-keygen -t"));
    let (written, url) = (
        "https://git.example.com/team-a/shop.git",
        reader.stage.git.url("shop"),
    );
    let provider = example(SIGNING, "kind: GitProvider").replace(written, &url);
    reader.mirrors(&provider, "shop", &repository);
    let logged_in = url.replace("://", &format!("://{GIT_USER}:{GIT_PASSWORD}@"));
    reader.types(&example(SIGNING, "verify-commit").replace(written, &logged_in));
    reader.types(example(SIGNING, "requestedAt"));
    reader.types(example(SIGNING, "-n gitea"));
}
