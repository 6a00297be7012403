//! The tutorial, run as it is written: every shell block in order, with the output that the page promises.

use anyhow::{Result, ensure};
use e2e::attribution::AuditSetup;
use e2e::chart;
use e2e::env::{EnvOptions, GIT_PASSWORD, REPOSITORY};
use e2e::helm::{Helm, Release};
use e2e::metrics::Scrape;
use serde_json::json;
use testkit::{ControlPlane, Repository, Tool, Tools, wait};

use crate::manual::{TUTORIAL, Terminal, blocks};

/// The repository that the page names.
pub(crate) const URL: &str = "https://git.example.com/acme/shop.git";

/// Replaces `sleep` in the tutorial with a wait for the push.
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

/// Follows the page as `user`, with the repository at `url`. `set_up_attribution` stands for the page that step 5 links to.
pub(crate) fn follow(
    terminal: &Terminal,
    user: &str,
    url: &str,
    repository: &Repository,
    set_up_attribution: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let (before, after) = TUTORIAL.split_once("## 5. Become the author").unwrap();
    let steps = blocks(before, "sh");
    let exports = steps[0]
        .replace(URL, url)
        .replace("your-token", GIT_PASSWORD);
    let run = |blocks: &[&str]| terminal.run(&[SLEEP, &exports, &blocks.concat()].concat());
    let printed = run(&steps[1..])?;
    ensure!(printed.contains("  greeting: hello\n"), "{printed}");
    for line in blocks(before, "diff")[0].lines() {
        ensure!(printed.contains(line), "no {line:?} in {printed}");
    }

    set_up_attribution()?;
    let printed = run(&blocks(after, "sh"))?;
    let attributed = format!("author {user}, committer GitOps Reverser");
    ensure!(printed.contains(&attributed), "{printed}");
    let kept = repository.file("mirror", "live/shop/configmaps/web.yaml")?;
    ensure!(kept.contains("good morning"), "{kept}");
    Ok(())
}

#[test]
fn the_tutorial_leads_to_an_attributed_commit() {
    // The API server posts audit events from the start; the operator ignores them until the reader turns that on.
    let audit = AuditSetup::new().unwrap();
    let mut options = EnvOptions {
        control_plane: ControlPlane::builder(),
        values: json!({"kubeProvider": {"allowedGitTargets": null}}),
        ..EnvOptions::default()
    };
    let mut env = audit.prepare(&mut options).unwrap();
    // The page upgrades a release, so Helm adopts the objects that are already installed.
    let (admin, release) = (env.control_plane.admin(), Release::default());
    let values = chart::outside_the_cluster(env.api_port);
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
    env.start_operator_with(&without_attribution).unwrap();

    let tools = Tools::ensure(&[Tool::Kubectl, Tool::Helm]).unwrap();
    let path = tools.search_path().unwrap();
    let terminal = Terminal::new(path, env.control_plane.admin()).unwrap();
    let (url, repository) = (env.git.url(REPOSITORY), env.repository.clone());
    let followed = follow(&terminal, "administrator", &url, &repository, || {
        env.stop_operator()?;
        env.start_operator()?;
        wait::until_ok("the watch to run again", wait::GENEROUS, || {
            let scrape = Scrape::of(env.metrics_port)?;
            ensure!(scrape.sum("watch_replay_duration_seconds_count", &[]) >= 1.0);
            Ok(())
        })
    });
    followed.unwrap_or_else(|error| panic!("{error:#}\n{}", env.operator().unwrap().log_tail()));
}
