//! The repositories in `examples/`, deployed as their README says.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use testkit::appliers::{ArgoCd, Flux};
use testkit::{ControlPlane, GitClone, GitServer, Kubectl, wait};

use crate::pull::Cli;

const PLACEHOLDER_URL: &str = "https://git.example.com/acme/platform.git";
const REPOSITORY: &str = "platform";
const IMAGE: &str = "{.spec.template.spec.containers[0].image}";
const REPLICAS: &str = "{.spec.replicas}";

/// An example in a repository of its own, and an empty cluster.
struct Example {
    control_plane: ControlPlane,
    admin: Kubectl,
    clone: GitClone,
    git: GitServer,
}

impl Example {
    fn push(name: &str) -> Result<Self> {
        let (control_plane, git) = (ControlPlane::start()?, GitServer::builder().start()?);
        git.create_repository(REPOSITORY)?;
        let example = Self {
            admin: control_plane.as_admin()?,
            clone: git.clone(REPOSITORY)?,
            control_plane,
            git,
        };
        example.copy(
            &testkit::tools::repository::root()
                .join("examples")
                .join(name),
            "",
        )?;
        example.clone.commit("Add the example")?;
        example.clone.push()?;
        Ok(example)
    }

    fn copy(&self, directory: &Path, prefix: &str) -> Result<()> {
        for entry in directory.read_dir()? {
            let entry = entry?;
            let path = format!("{prefix}{}", entry.file_name().display());
            if entry.file_type()?.is_dir() {
                self.copy(&entry.path(), &format!("{path}/"))?;
            } else {
                let text = fs::read_to_string(entry.path())?;
                self.clone.write(
                    &path,
                    &text.replace(PLACEHOLDER_URL, &self.git.url(REPOSITORY)),
                )?;
            }
        }
        Ok(())
    }

    fn apply(&self, path: &str) -> Result<()> {
        let file = format!("--filename={}", self.clone.path().join(path).display());
        self.admin.run(&["apply", &file]).map(drop)
    }

    /// Asserts that nothing differs at the root, that two lines say so, and that nothing is pruned.
    fn assert_clean(&self) -> Result<()> {
        let cli = Cli::install(self.control_plane.admin(), self.clone.path());
        let (diff, summary) = cli.run("diff", 0);
        assert!(
            diff.is_empty() && summary.lines().count() <= 2,
            "{diff}{summary}"
        );

        cli.run("pull --prune", 0);
        assert_eq!(self.clone.git(&["status", "--short"])?, "");
        Ok(())
    }

    fn wait_for(&self, namespace: &str, object: &str, fields: &str, expected: &str) -> Result<()> {
        wait::until_ok(format!("{fields} of {object}"), wait::GENEROUS, || {
            let found = self.admin.run(&[
                "get",
                object,
                "-n",
                namespace,
                &format!("-o=jsonpath={fields}"),
            ])?;
            ensure!(found == expected, "it is {found:?}, not {expected:?}");
            Ok(())
        })
    }
}

#[test]
fn the_plain_example_gives_the_diff_of_the_readme() -> Result<()> {
    let example = Example::push("plain")?;
    example.apply("apps/shop")?;
    example.admin.run(&[
        "patch",
        "configmap",
        "settings",
        "-n",
        "shop",
        "-p",
        r#"{"data":{"logLevel":"debug"}}"#,
    ])?;

    let diff = Command::new(e2e::operator::program()?)
        .args(["diff", "apps/shop", "--kubeconfig"])
        .arg(example.control_plane.admin().path())
        .current_dir(example.clone.path())
        .output()?;
    let printed = String::from_utf8(diff.stdout)?;
    let changed = Vec::from_iter(printed.lines().filter(|line| line.starts_with(['-', '+'])));
    assert_eq!(changed.len(), 4, "{printed}");
    assert!(
        include_str!("../../../../README.md").contains(&changed.join("\n")),
        "{printed}"
    );
    Ok(())
}

/// Returns once every Kustomization of a cluster is Ready.
fn deploy_with_flux(cluster: &str) -> Result<(Example, Flux)> {
    let example = Example::push("flux")?;
    let flux = Flux::start(&example.control_plane)?;
    example.apply(&format!("clusters/{cluster}/sync.yaml"))?;

    let ready = r#"{.items[*].status.conditions[?(@.type=="Ready")].status}"#;
    example.wait_for(
        Flux::NAMESPACE,
        "kustomizations",
        ready,
        &["True"; 5].join(" "),
    )?;
    example.wait_for("data", "helmreleases", ready, "True")?;
    example.wait_for("shop", "hpa/web", "{.spec.maxReplicas}", "10")?;
    Ok((example, flux))
}

#[test]
fn flux_deploys_production() -> Result<()> {
    let (example, _flux) = deploy_with_flux("production")?;
    example.wait_for(
        "shop",
        "deploy/web",
        "{..env[1].value}",
        "https://shop.example.com",
    )?;
    example.wait_for(
        "shop",
        "configmaps",
        "{.items[*].data.CACHE_SECONDS}",
        "300",
    )?;
    example.wait_for(
        "shop",
        "deployments",
        r"{..prometheus\.io/scrape}",
        "true true",
    )?;
    example.wait_for("data", "deploy/cache", REPLICAS, "2")?;
    example.assert_clean()
}

#[test]
#[ignore = "suite flux"]
fn flux_deploys_staging() -> Result<()> {
    let (example, _flux) = deploy_with_flux("staging")?;
    example.wait_for(
        "shop",
        "deploy/web",
        "{..env[1].value}",
        "https://shop.staging.example.com",
    )?;
    example.wait_for("shop", "deploy/web", IMAGE, "example.com/web:1.2")?;
    example.assert_clean()
}

#[test]
#[ignore = "suite argocd"]
fn argocd_deploys_every_application() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    let example = Example::push("argocd")?;
    let argocd = ArgoCd::start(&example.control_plane)?;
    let _application_sets = argocd.start_application_sets(&example.admin)?;
    example.apply("root.yaml")?;

    example.wait_for(
        ArgoCd::NAMESPACE,
        "applications",
        "{.items[*].status.sync.status}",
        &["Synced"; 7].join(" "),
    )?;
    example.wait_for("shop-staging", "deploy/web", IMAGE, "example.com/web:1.2")?;
    example.wait_for("shop-production", "deploy/worker", REPLICAS, "3")?;
    example.wait_for(
        "monitoring",
        "configmaps",
        "{.items[*].metadata.name}",
        "latency-alert settings",
    )?;
    example.wait_for("data", "deploy/cache", IMAGE, "example.com/cache:1.1")?;
    example.assert_clean()
}
