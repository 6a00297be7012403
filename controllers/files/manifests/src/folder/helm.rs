//! Finds the Helm values files that documents reference, so that they are not treated as manifests.

use deployed::spec::argocd::{APPLICATION, Application};
use deployed::spec::flux_helm::{HELM_RELEASE, HelmRelease};
use deployed::spec::type_of;
use model::RepoPath;
use serde_json::Value;

/// Returns the values files in this repository that an Argo CD `Application` or a Flux `HelmRelease` references. URLs
/// and files of external charts are excluded.
pub(crate) fn values_files(document: &Value) -> Vec<RepoPath> {
    match type_of(document) {
        APPLICATION => Application::read(document)
            .values_files()
            .map(|file| file.path)
            .collect(),
        HELM_RELEASE => {
            let chart = HelmRelease::read(document).spec.chart.spec;
            let names = chart
                .all_values_files()
                .filter(|_| chart.source_ref.kind != "HelmRepository");
            names.filter_map(|name| resolve("", name)).collect()
        }
        _ => Vec::new(),
    }
}

/// Joins two paths and resolves `..`. Returns `None` if the result leaves the repository.
pub fn resolve(folder: &str, name: &str) -> Option<RepoPath> {
    model::FolderPath::root()
        .resolve(&format!("{folder}/{name}"))?
        .as_repo_path()
        .cloned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn named(document: &Value) -> Vec<String> {
        let files = values_files(document);
        files.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn values_files_of_flux_and_argo_cd_are_found() {
        let application = |spec: Value| json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "spec": spec});
        let files = json!([
            "values.yaml",
            "../prod.yaml",
            "/root.yaml",
            "https://x/y.yaml"
        ]);
        let one = json!({"path": "charts/web", "helm": {"valueFiles": files}});
        assert_eq!(
            named(&application(json!({"source": one}))),
            ["charts/web/values.yaml", "charts/prod.yaml", "root.yaml"]
        );
        let several = json!([
            {"chart": "web", "helm": {"valueFiles": ["$ours/envs/prod.yaml", "in-the-chart.yaml"]}},
            {"ref": "ours"},
            {"path": ".", "helm": {"valueFiles": ["../../outside.yaml", "here.yaml"]}},
        ]);
        assert_eq!(
            named(&application(json!({"sources": several}))),
            ["envs/prod.yaml", "here.yaml"]
        );
        let release = |source: &str| {
            let chart =
                json!({"sourceRef": {"kind": source}, "valuesFiles": ["./a.yaml", "b/c.yaml"]});
            json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "spec": {"chart": {"spec": chart}}})
        };
        assert_eq!(named(&release("GitRepository")), ["a.yaml", "b/c.yaml"]);
        assert_eq!(named(&release("HelmRepository")), [""; 0]);
        let mut other = release("GitRepository");
        other["apiVersion"] = json!("example.com/v2");
        assert_eq!(named(&other), [""; 0]);
    }
}
