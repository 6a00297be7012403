//! The runs of [`team`](super::team): beside each applier, and a short one without.

use std::env;
use std::sync::{LazyLock, Mutex};
use std::time::Duration;

use e2e::env::{EnvOptions, REPOSITORY, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::Controllers;

use super::client::{BRANCH_STATUS, Client, GIT_TARGET, WATCH_RULE};
use super::folder::{Folder, Options, QUIET};
use super::suite::Suite;
use super::team::{self, Capture, Layout, Pace, Site, Team, Users, secret, shop};
use super::tree::PATH;
use super::{suite_argocd, suite_flux};
use crate::rng::from_environment;

#[test]
#[ignore = "suite team"]
fn beside_flux() {
    static SUITE: LazyLock<Suite> =
        LazyLock::new(|| suite_flux::start(Controllers::ClusterAndWorkloads));
    beside(&SUITE, &json!({"interval": "10s"}));
}

#[test]
#[ignore = "suite team"]
fn beside_argocd() {
    static SUITE: LazyLock<Suite> =
        LazyLock::new(|| suite_argocd::start(Controllers::ClusterAndWorkloads));
    let options = ["Validate=false", "ApplyOutOfSyncOnly=true"];
    beside(&SUITE, &json!({"syncPolicy": {"syncOptions": options}}));
}

#[test]
fn without_an_applier_only_edits_are_committed() {
    let (seed, capture) = matrix()[0];
    let options = EnvOptions {
        idle_timeout: "200ms".to_owned(),
        ..EnvOptions::default()
    };
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    env.apply_mirror(&options).unwrap();
    let (client, users) = (
        Client::start(&env.control_plane),
        Users::start(&env.control_plane),
    );
    let site = Site {
        client: &client,
        users: &users,
        namespace: TEAM,
        path: e2e::env::FOLDER,
        layout: Layout::PlainWithSecret,
        target: GIT_TARGET.path(TEAM, "demo"),
        branch: BRANCH_STATUS.path(TEAM, "main"),
        repository: env.git.repository(REPOSITORY).unwrap(),
        clone: env.git.clone(REPOSITORY).unwrap(),
        applied: None,
    };
    site.open_shop();
    env.admin.apply_all(&shop::documents(TEAM)).unwrap();
    secret::mirror(&env, &client);
    client.patch(&site.target, json!({"spec": {"capture": capture.field()}}));
    let rule = json!({"spec": {"gitTargetRef": {"name": "demo"}, "rules": shop::rules()}});
    client.create(WATCH_RULE, TEAM, "shop", rule);
    let team = Team::new(site, seed, capture);
    let flags = ["--leader-elect=false", "--git-refresh-interval=1s"];
    env.chart.args.extend(flags.map(str::to_owned));
    env.start_operator().unwrap();
    let pace = Pace {
        acting: Duration::from_secs(8),
        step: Duration::from_millis(150),
        settled: Duration::from_secs(2),
    };
    team::run(&Mutex::new(env), vec![team], pace);
}

/// `spec` is a patch that makes an applier cheap enough to run six of them on two cores.
fn beside(suite: &'static Suite, spec: &Value) {
    // There are no push notices, and the default interval is longer than a run.
    suite
        .env()
        .chart
        .args
        .push("--git-refresh-interval=15s".to_owned());
    suite.start_operator(true).unwrap();
    let users = Users::start(&suite.env().control_plane);
    let folder = |(seed, capture): (u64, Capture)| {
        let mut options = Options::default()
            .window("2s")
            .editing_values()
            .target("capture", capture.field());
        if layout(seed) == Layout::Overlay {
            options.kustomize = true;
            options = options.target("kustomize", json!({"patches": "Author"}));
        }
        (Folder::committed(suite, options), seed, capture)
    };
    let folders: Vec<_> = matrix().into_iter().map(folder).collect();
    let mut teams = Vec::new();
    for (folder, seed, capture) in &folders {
        let repository = suite.env().git.repository(&folder.name).unwrap();
        let site = Site {
            client: &suite.client,
            users: &users,
            namespace: &folder.name,
            path: PATH,
            layout: layout(*seed),
            target: folder.target_path(),
            branch: folder.path(BRANCH_STATUS),
            repository,
            clone: suite.env().git.clone(&folder.name).unwrap(),
            applied: Some(folder),
        };
        folder.push_release(&shop::release());
        site.open_shop();
        teams.push(Team::new(site, *seed, *capture));
        folder.add_applier(&folder.name, PATH, &[]);
        suite
            .client
            .patch(&folder.applier_path(), json!({"spec": spec}));
    }
    for (folder, ..) in &folders {
        folder.wait_applied();
        folder.wait_live(shop::PANEL, "color", "blue");
        folder.observe_with(shop::rules());
    }
    let pace = Pace {
        acting: Duration::from_secs(from_environment("TEAM_SECONDS", 120)),
        step: Duration::from_secs(3),
        settled: QUIET,
    };
    team::run(&suite.env, teams, pace);
}

fn layout(seed: u64) -> Layout {
    match seed % 2 {
        0 => Layout::Overlay,
        _ => Layout::Plain,
    }
}

fn matrix() -> Vec<(u64, Capture)> {
    let seeds = env::var("TEAM_SEEDS").unwrap_or_else(|_| "1,2,3,4,5".to_owned());
    let number = |seed: &str| {
        seed.parse()
            .expect("TEAM_SEEDS must be numbers with commas")
    };
    let with = |capture| seeds.split(',').map(move |seed| (number(seed), capture));
    match env::var("TEAM_CAPTURE").as_deref() {
        Ok("Edits") => with(Capture::Edits).collect(),
        Ok("Everything") => with(Capture::Everything).collect(),
        Ok(other) => panic!("TEAM_CAPTURE must be Edits or Everything, not {other}"),
        Err(_) => with(Capture::Edits)
            .chain(with(Capture::Everything).take(1))
            .collect(),
    }
}
