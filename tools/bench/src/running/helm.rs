//! The time and the renders of `diff --helm` over many releases, of which one is edited.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context as _, Result};
use e2e::helm::{Helm, Release};
use serde_json::{Value, json};
use testkit::{ControlPlane, Workbench};

use super::program_or_build;

const RELEASES: usize = 100;
/// Each builds on those before it.
const EDITS: [&str; 5] = [
    "scale deployment/web-0 --replicas=3",
    "set image deployment/web-0 web=nginx:1.29",
    "set resources deployment/web-0 --limits=memory=1Gi",
    r#"patch deployment/web-0 -p {"spec":{"template":{"spec":{"nodeSelector":{"disk":"ssd"}}}}}"#,
    "annotate serviceaccount/web-0 team=shop",
];

pub(crate) fn run(sizes: &[usize], program: Option<&Path>) -> Result<()> {
    let program = program_or_build(program, "kubectl-reverser")?;
    let sizes = if sizes.is_empty() { &[RELEASES] } else { sizes };
    sizes.iter().try_for_each(|it| measure(&program, *it))
}

fn measure(program: &Path, releases: usize) -> Result<()> {
    let (control_plane, helm, root) = (
        ControlPlane::start()?,
        Helm::new()?,
        Workbench::new("root")?,
    );
    let (admin, chart) = (control_plane.as_admin()?, root.path("web"));
    helm.run(None, &[Path::new("create"), &chart])?;
    let mut flags = vec![format!(
        "--helm-program={}",
        testkit::tools::helm::program()?.display()
    )];
    for index in 0..releases {
        let name = format!("web-{index}");
        root.write(&format!("values/{name}.yaml"), "replicaCount: 1\n")?;
        flags.extend([
            format!("--helm-chart=default/{name}=web"),
            format!("--helm-values=default/{name}=values/{name}.yaml"),
        ]);
        let release = Release {
            name,
            namespace: "default".to_owned(),
        };
        helm.install(
            control_plane.admin(),
            &chart,
            &release,
            &json!({}),
            &["--disable-openapi-validation"],
        )?;
    }
    let plugin = |arguments: &[&str]| {
        let mut command = Command::new(program);
        command
            .args(arguments)
            .args(&flags)
            .current_dir(root.folder())
            .env("KUBECONFIG", control_plane.admin().path())
            .output()
    };
    let diff = |title: &str| -> Result<f64> {
        let started = Instant::now();
        let output = plugin(&["diff", "-o", "json"])?;
        let seconds = started.elapsed().as_secs_f64();
        let report: Value = serde_json::from_slice(&output.stdout)
            .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())?;
        let rendered = report["helm"]
            .as_array()
            .context("a report without releases")?;
        let renders = rendered
            .iter()
            .filter_map(|it| it["renders"].as_f64())
            .fold(0.0, |sum, it| sum + it);
        println!(
            "  {seconds:.2} s, {renders} render(s) of {} release(s), {} written: {title}",
            rendered.len(),
            report["counts"]["edited"]
        );
        Ok(renders)
    };
    println!("{releases} releases");
    diff("no edit")?;
    let mut mean = 0.0;
    for edit in EDITS {
        admin.run(&Vec::from_iter(edit.split(' ').chain(["-n", "default"])))?;
        mean += diff(edit)? / f64::from(u32::try_from(EDITS.len())?);
        plugin(&["pull", "--force"])?;
    }
    println!("  {mean:.1} renders for each edit");
    Ok(())
}
