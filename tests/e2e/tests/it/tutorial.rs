//! The tutorial, run as it is written: every shell block in order, with the output that the page promises.

use std::os::unix::fs::symlink;
use std::process::Command;

use anyhow::ensure;
use e2e::attribution::AuditSetup;
use e2e::chart;
use e2e::current::Scrape;
use e2e::helm::{Helm, Release};
use e2e::stage::{GIT_PASSWORD, GIT_USER, REPOSITORY, Setting, Stage};
use serde_json::json;
use testkit::{ControlPlane, Tool, Tools, Workbench, wait};

use crate::manual::{TUTORIAL, blocks};

/// Where the reader sleeps until a push has happened, the test waits for it, which also holds on a busy machine.
const SLEEP: &str = r#"
sleep() {
  for _ in $(seq 400); do
    git -C shop fetch --quiet
    [ "$(git -C shop rev-parse HEAD)" = "$(git -C shop rev-parse '@{upstream}')" ] || return 0
    command sleep 0.3
  done
  return 1
}
"#;

/// A terminal in a clone of this repository, with Git logged in to the host.
struct Terminal {
    home: Workbench,
    tools: Tools,
    exports: String,
}

impl Terminal {
    fn new(stage: &Stage, exports: &str) -> Self {
        let home = Workbench::new("reader").unwrap();
        symlink(chart::folder().join(".."), home.path("charts")).unwrap();
        let login = format!("machine 127.0.0.1 login {GIT_USER} password {GIT_PASSWORD}\n");
        home.write(".netrc", login).unwrap();
        let exports = exports
            .replace(
                "https://git.example.com/acme/shop.git",
                &stage.git.url(REPOSITORY),
            )
            .replace("your-token", GIT_PASSWORD);
        Self {
            home,
            tools: Tools::ensure(&[Tool::Kubectl, Tool::Helm]).unwrap(),
            exports,
        }
    }

    /// Runs the blocks in one shell and returns what they print.
    fn run(&self, stage: &Stage, blocks: &[&str]) -> String {
        let script = [SLEEP, &self.exports, &blocks.concat()].concat();
        let output = Command::new("sh")
            .args(["-ec", &script])
            .env_clear()
            .env("PATH", self.tools.search_path().unwrap())
            .env("HOME", self.home.folder())
            .env("KUBECONFIG", stage.control_plane.admin().path())
            .current_dir(self.home.folder())
            .output()
            .unwrap();
        let log = stage.operator().unwrap().log_tail();
        assert!(output.status.success(), "{script}\n{output:?}\n{log}");
        String::from_utf8(output.stdout).unwrap()
    }
}

#[test]
fn the_tutorial_leads_to_an_attributed_commit() {
    // The API server posts audit events from the start; the operator ignores them until the reader turns that on.
    let audit = AuditSetup::new().unwrap();
    let mut setting = Setting {
        control_plane: ControlPlane::builder(),
        values: json!({"kubeProvider": {"allowedGitTargets": null}}),
        ..Setting::default()
    };
    let mut stage = audit.prepare(&mut setting).unwrap();
    // The page upgrades a release, so Helm takes over what the stage has installed.
    let (admin, release) = (stage.control_plane.admin(), Release::default());
    let values = chart::outside_the_cluster(stage.api_port);
    // Without a kubelet, the Job that upgrades the CRDs would never end.
    let adopt = [
        "--take-ownership",
        "--skip-crds",
        "--set=crds.upgrade=false",
    ];
    let helm = Helm::new().unwrap();
    helm.install(admin, &chart::folder(), &release, &values, &adopt)
        .unwrap();
    let without_attribution = ["--author-attribution=false".to_owned()];
    stage.start_operator_with(&without_attribution).unwrap();

    let (before, after) = TUTORIAL.split_once("## 5. Become the author").unwrap();
    let steps = blocks(before, "sh");
    let terminal = Terminal::new(&stage, steps[0]);
    let printed = terminal.run(&stage, &steps[1..]);
    assert!(printed.contains("  greeting: hello\n"), "{printed}");
    for line in blocks(before, "diff")[0].lines() {
        assert!(printed.contains(line), "no {line:?} in {printed}");
    }

    stage.stop_operator().unwrap();
    stage.start_operator().unwrap();
    wait::until_ok("the watch to run again", wait::GENEROUS, || {
        let scrape = Scrape::of(stage.metrics_port)?;
        ensure!(scrape.sum("watch_replay_duration_seconds_count", &[]) >= 1.0);
        Ok(())
    })
    .unwrap();
    let printed = terminal.run(&stage, &blocks(after, "sh"));
    let attributed = "author administrator, committer GitOps Reverser";
    assert!(printed.contains(attributed), "{printed}");
    let file = "live/shop/configmaps/web.yaml";
    let kept = stage.repository.file("mirror", file).unwrap();
    assert!(kept.contains("good morning"), "{kept}");
}
