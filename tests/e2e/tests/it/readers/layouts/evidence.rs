//! Pairs of layouts: one in which a rule dismisses a presumed reader, and one in which that rule must not apply.

use super::charts::VALUES;
use super::documents::application_set;
use crate::readers::layout::Applier::Flux;
use crate::readers::layout::Destination::{self, Private, SharedFiles, SharedFolder};
use crate::readers::layout::{Layout, RUN, URL};

const OTHER_BRANCH: (&str, &str) = ("branch: main", "branch: prod-2");

pub(super) fn separate_branch() -> Layout {
    with_other_source("separate-branch", Private, OTHER_BRANCH).with_evidence(
"git push --quiet origin \"$(git commit-tree -m Start $(git mktree < /dev/null))\":refs/heads/prod-2",
)
}

/// The branch is fast-forwarded to ours, so our commit would get there.
pub(super) fn promoted_branch() -> Layout {
    with_other_source("promoted-branch", SharedFolder(&["prod-2"]), OTHER_BRANCH)
        .with_evidence("git push --quiet origin main:prod-2")
}

pub(super) fn other_repository() -> Layout {
    with_other_source(
        "other-repository",
        Private,
        (URL, "https://git.example.com/acme/edge"),
    )
    .with_evidence("")
}

/// Only the other cluster knows that variable.
pub(super) fn unknown_repository() -> Layout {
    with_other_source(
        "unknown-repository",
        SharedFolder(&["prod-2"]),
        (URL, "https://git.example.com/acme/${REPOSITORY}"),
    )
    .with_evidence("")
}

/// Both clusters deploy `apps/prod`, and the second one has another text in its GitRepository.
fn with_other_source(
    name: &'static str,
    destination: Destination,
    (old, new): (&str, &str),
) -> Layout {
    let mut layout = Layout::new(name, "apps/prod", destination)
        .workload(Flux, "apps/prod")
        .deploys(Flux, "prod-1", "apps/prod")
        .deploys(Flux, "prod-2", "apps/prod");

    let root = layout
        .files
        .iter_mut()
        .find(|it| it.0 == "clusters/prod-2/root.yaml")
        .unwrap();
    root.1 = root.1.replace(old, new);
    if matches!(destination, Private) {
        layout.clusters.truncate(1);
    }
    layout
}

/// The cluster's own values file is generated, so that it cannot take the edit.
pub(super) fn values_that_no_set_names() -> Layout {
    with_retired_values("values-of-no-set")
        .file(".gitattributes", "values/web.yaml linguist-generated\n")
}

pub(super) fn values_of_a_script() -> Layout {
    let command = "helm template web charts/web -f values/common.yaml -f values/retired.yaml";
    with_retired_values("values-of-a-script")
        .file("install.sh", command.replace("retired", "$STAGE"))
        .cluster("retired", "values/retired.yaml", &[command])
}

fn with_retired_values(name: &'static str) -> Layout {
    let files = "/values/common.yaml\n            - /values/{{ .app }}.yaml";
    let set = application_set(RUN, "charts/web", "FILES").replace("FILES", files);
    let layout = Layout::new(name, "values", Private)
        .chart("charts/web")
        .file("values/common.yaml", VALUES)
        .file("values/web.yaml", "color2: grey\ncolor3: grey\n")
        .file("values/retired.yaml", "color2: brown\ncolor3: brown\n")
        .append("charts/web/values.yaml", "color2: none\ncolor3: none\n");
    with_set(
        layout,
        "staging",
        &set,
        "-f values/common.yaml -f values/web.yaml",
    )
}

/// Argo CD knows only this cluster.
pub(super) fn cluster_generator() -> Layout {
    with_cluster_generators("cluster-generator", Private, &["staging"])
}

/// The second Argo CD has clusters of its own.
pub(super) fn cluster_generator_twice() -> Layout {
    with_cluster_generators(
        "cluster-generator-twice",
        SharedFiles(&["production"]),
        &["staging", "production"],
    )
}

fn with_cluster_generators(
    name: &'static str,
    destination: Destination,
    clusters: &[&'static str],
) -> Layout {
    let set = application_set(RUN, "charts/web", "/values/web.yaml");
    let (start, end) = (
        set.find("- list:").unwrap(),
        set.find("\n  template:").unwrap(),
    );
    let set = format!(
        "{}- clusters: {{}}{}",
        &set[..start],
        set[end..].replace("{{ .app }}", "web")
    );

    let layout = Layout::new(name, "values", destination)
        .chart("charts/web")
        .file("values/web.yaml", VALUES);
    clusters.iter().fold(layout, |layout, cluster| {
        with_set(layout, cluster, &set, "-f values/web.yaml")
    })
}

/// Adds a cluster whose root is an ApplicationSet, which somebody applies by hand.
fn with_set(mut layout: Layout, cluster: &'static str, set: &str, values: &str) -> Layout {
    if layout.clusters.is_empty() {
        set.clone_into(&mut layout.bootstrap);
    }

    let document = format!("clusters/{cluster}/web.yaml");
    let build = format!("helm template web charts/web {values}");
    layout
        .file(&document, set)
        .cluster(cluster, &document, &[&build])
        .with_evidence("")
}
