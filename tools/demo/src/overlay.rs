//! The main job: an edit of a Deployment from `examples/` reaches the overlay that deploys it.

use anyhow::{Result, ensure};
use e2e::cluster::Cluster;
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY, TEAM, TestEnv};
use serde_json::json;

use super::interrupt::Interrupt;
use super::scenario::{Editor, apply, one_commit, rule};
use super::terminal::{heading, quote, say};

const TARGET: &str = "worker";
const OVERLAY: &str = "apps/worker/production";
const KUSTOMIZATION: &str = "apps/worker/production/kustomization.yaml";

macro_rules! example_files {
    ($($path:literal),*) => { [$(($path, include_str!(concat!("../../../examples/flux/", $path)))),*] };
}

pub(super) const FILES: [(&str, &str); 4] = example_files!(
    "apps/worker/base/deployment.yaml",
    "apps/worker/base/kustomization.yaml",
    "apps/worker/staging/kustomization.yaml",
    "apps/worker/production/kustomization.yaml"
);

/// Applies the overlay, lets the editors change Deployments, and creates a target for it.
pub(super) fn install<C: Cluster>(env: &TestEnv<C>) -> Result<()> {
    let clone = env.git.clone(REPOSITORY)?;
    let folder = format!("--kustomize={}", clone.path().join(OVERLAY).display());
    env.admin.run(&["apply", &folder, "-n", TEAM])?;

    for line in [
        "create role deployer --verb=get,list,patch,update --resource=deployments,deployments/scale",
        "create rolebinding deployer --role=deployer --user=alice --user=bob",
    ] {
        env.admin
            .run(&Vec::from_iter(line.split(' ').chain(["-n", TEAM])))?;
    }

    let target = json!({
        "gitBranchRef": {"name": "main"},
        "kubeProviderRef": {"name": "local", "namespace": OPERATOR_NAMESPACE},
        "path": OVERLAY,
        "capture": "Edits",
        // The Helm release in this namespace has a target of its own.
        "exclude": [{"resources": ["deployments"], "names": ["shop"]}],
        "serializeNamespace": false,
        "kustomize": {"patches": "Author"},
        "commit": {"window": {"idleTimeout": "1s"}},
    });
    apply(env, "GitTarget", TARGET, &target)?;
    apply(
        env,
        "WatchRule",
        TARGET,
        &rule(TARGET, "apps", "deployments"),
    )
}

/// Changes the image, and returns the commit.
pub(super) fn set_image<C: Cluster>(
    env: &mut TestEnv<C>,
    alice: &Editor,
    interrupt: &Interrupt,
) -> Result<String> {
    heading("alice fixes production in the cluster");
    say("Staging and production share a base with the image example.com/worker:1.0.");
    say(&format!("This cluster runs {KUSTOMIZATION}:"));
    say("");
    quote(&env.repository.file("main", KUSTOMIZATION)?);

    env.wait_ready(TARGET)?;
    let edit = [
        "set",
        "image",
        "deployment/worker",
        "worker=example.com/worker:1.1",
        "-n",
        TEAM,
    ];
    one_commit(env, interrupt, &|| alice.run(&edit))
}

pub(super) fn check<C: Cluster>(env: &TestEnv<C>, commit: &str) -> Result<()> {
    let shown = env
        .repository
        .git(&["show", "--name-only", "--format=%an", commit])?;
    ensure!(
        shown.split_whitespace().eq(["alice", KUSTOMIZATION]),
        "the commit should be alice's, of {KUSTOMIZATION}, and is: {shown}"
    );
    let kustomization = env.repository.file("main", KUSTOMIZATION)?;
    ensure!(
        kustomization.contains("newTag: \"1.1\""),
        "the overlay lacks the new tag:\n{kustomization}"
    );
    Ok(())
}
