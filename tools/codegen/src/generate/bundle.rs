//! The plain manifests in `deploy/`: the chart with its default values, for installations without Helm.

use anyhow::Result;
use e2e::helm::{Helm, Release};
use serde_json::json;

use super::Generated;

const HEADER: &str = "# Generated from the chart by `cargo xtask generate`; do not edit.\n";
/// Lines that would be untrue without Helm.
const OF_HELM: [&str; 3] = [
    "# Source: ",
    "helm.sh/chart: ",
    "app.kubernetes.io/managed-by: Helm",
];

/// Returns two files, because the KubeProvider in the second needs its CRD, and so that deleting the second deletes no
/// object of a user.
pub(super) fn files(generated: &[Generated]) -> Result<[Generated; 2]> {
    let rendered = Helm::new()?.template(&e2e::chart::folder(), &Release::default(), &json!({}))?;
    let is_plain = |line: &&str| !OF_HELM.iter().any(|it| line.trim_start().starts_with(it));
    let operator: String = rendered.split_inclusive('\n').filter(is_plain).collect();
    // The first line of each is its own header.
    let lines = generated
        .iter()
        .filter(|file| file.path.starts_with(crds::CHART_DIRECTORY))
        .flat_map(|crd| crd.content.split_inclusive('\n').skip(1));
    let crds: String = lines.collect();
    let file = |name: &str, content: String| Generated {
        path: format!("deploy/{name}.yaml"),
        content: format!("{HEADER}{content}"),
    };
    Ok([file("crds", crds), file("operator", operator)])
}
