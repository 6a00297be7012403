//! Layouts of values files. The first cluster of each is the one that runs.

use super::documents::{WEB, application, application_set, chart_application, helm_release};
use crate::readers::layout::Applier::Flux;
use crate::readers::layout::Destination::{Private, SharedFiles};
use crate::readers::layout::{Layout, RUN};

pub(super) const VALUES: &str = "color: blue\n";

/// Both clusters read the HelmRelease, but only staging reads the values file that it names.
pub(super) fn values_patched_away() -> Layout {
    let release = helm_release("apps/base/chart")
        + "      valuesFiles:
        - apps/base/chart/values.yaml
        - apps/base/chart/staging.yaml
";
    let patch = "patches:
  - target:
      kind: HelmRelease
    patch: |
      - op: remove
        path: /spec/chart/spec/valuesFiles
";
    Layout::new("values-patched-away", "apps/base", Private)
        .chart("apps/base/chart")
        .file("apps/base/chart/staging.yaml", VALUES)
        .file("apps/base/release.yaml", release)
        .kustomization("apps/base", &["release.yaml"])
        .kustomization("apps/production", &["../base"])
        .append("apps/production/kustomization.yaml", patch)
        .deploys(Flux, "staging", "apps/base")
        .deploys(Flux, "production", "apps/production")
}

/// The control: each cluster's ApplicationSet has a values file of its own.
pub(super) fn private_values() -> Layout {
    let mut layout = Layout::new("private-values", "values", Private).chart("charts/web");
    for cluster in ["staging", "production"] {
        layout = layout.file(format!("values/{cluster}.yaml"), VALUES);
        layout = with_application_set(layout, cluster, &format!("values/{cluster}.yaml"));
    }
    layout
}

/// Each cluster deploys the parent with its own values file, and no document in Git names either.
pub(super) fn parent_chart() -> Layout {
    let mut layout = Layout::new("parent-chart", "charts/web", SharedFiles(&["live"]));
    layout.bootstrap = chart_application(RUN, "fleet", "trial.yaml");
    layout = layout
        .chart("charts/web")
        .file(
            "fleet/Chart.yaml",
            "apiVersion: v2\nname: fleet\nversion: 1.0.0\n",
        )
        .file("fleet/values.yaml", "stage: none\n")
        .file(
            "fleet/templates/web.yaml",
            chart_application(WEB, "charts/web", "values.yaml"),
        );
    for cluster in ["trial", "live"] {
        let values = format!("fleet/{cluster}.yaml");
        let build = format!("helm template fleet fleet -f {values}");
        layout = layout.file(&values, format!("stage: {cluster}\n")).cluster(
            cluster,
            &values,
            &[&build],
        );
    }
    layout
}

/// The other cluster's Application exists only in that cluster's own Argo CD.
pub(super) fn application_sets() -> Layout {
    let layout = Layout::new("application-sets", "values", SharedFiles(&["production"]))
        .chart("charts/web")
        .file("values/web.yaml", VALUES);
    let layout = with_application_set(layout, "staging", "values/web.yaml");
    with_application_set(layout, "production", "values/web.yaml")
}

/// Two roots deploy one Application document, and the target covers only that Application.
pub(super) fn uncovered_root() -> Layout {
    let mut layout = Layout::new("uncovered-root", "values", SharedFiles(&["production"]));
    layout.bootstrap = application(RUN, "applications");
    WEB.clone_into(&mut layout.covered_root);
    let builds = ["cat applications/web.yaml"];
    layout
        .chart("charts/web")
        .file("values/web.yaml", VALUES)
        .file(
            "applications/web.yaml",
            chart_application(WEB, "charts/web", "/values/web.yaml"),
        )
        .file("roots/staging.yaml", application(RUN, "applications"))
        .file(
            "roots/production.yaml",
            application(&format!("{RUN}-production"), "applications"),
        )
        .cluster("staging", "roots/staging.yaml", &builds)
        .cluster("production", "roots/production.yaml", &builds)
}

/// Adds a cluster whose root is an ApplicationSet, which somebody applies by hand.
fn with_application_set(mut layout: Layout, cluster: &'static str, values_file: &str) -> Layout {
    let set = application_set(RUN, "charts/web", &format!("/{values_file}"));
    if layout.clusters.is_empty() {
        layout.bootstrap.clone_from(&set);
    }
    let document = format!("clusters/{cluster}/web.yaml");
    let builds = [
        &format!("cat {document}")[..],
        &format!("helm template web charts/web -f {values_file}"),
    ];
    layout
        .file(&document, set)
        .cluster(cluster, &document, &builds)
}
