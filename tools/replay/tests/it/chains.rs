//! The real kustomize and Helm judge the product's chains.

use std::fs;
use std::path::Path;

use super::{CHART, Repository, URL, WEB, assert_has, flux_cluster, template};

fn read_files(root: &Path, below: &Path, files: &mut Vec<(String, String)>) {
    for entry in fs::read_dir(root.join(below)).unwrap() {
        let path = below.join(entry.unwrap().file_name());
        if root.join(&path).is_dir() {
            read_files(root, &path, files);
        } else {
            let text = fs::read_to_string(root.join(&path)).unwrap();
            let text = text.replace("https://git.example.com/acme/platform.git", URL);
            files.push((path.display().to_string(), text));
        }
    }
}

#[test]
fn the_chains_of_each_example_give_what_the_real_programs_do() {
    for (example, flags, objects) in [
        ("flux", &[][..], 34),
        ("argocd", &[], 12),
        ("company", &["--root=flux/root.yaml"], 49),
        ("company", &["--root=argocd/root.yaml"], 40),
    ] {
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples");
        let mut files = vec![("README.md".to_owned(), "Fleet\n".to_owned())];
        read_files(&examples.join(example), Path::new(""), &mut files);
        let files = Vec::from_iter(files.iter().map(|(path, text)| (&path[..], &text[..])));
        let repository = Repository::new(&files);
        repository.commit("document", "README.md", ["Fleet", "Our fleet"]);

        let expected = format!("{objects} objects agree, 0 differ, 0 unknown");
        assert_has(&repository.judge_chains(flags), &[&expected]);
    }
}

#[test]
fn a_chain_follows_a_commit_of_each_stage() {
    let settings = "  postBuild:\n    substitute: {TAG: v1}\n  patches:\n    - target: {kind: HelmRelease}\n      patch: '[{op: add, path: /spec/values/replicas, value: 3}]'\n";
    let release = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web, namespace: shop}
spec:
  chart:
    spec:
      chart: ./chart
      sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}
  values:
    replicas: 2
  postRenderers:
    - kustomize:
        images:
          - {name: acme/web, newName: mirror/web}
";
    let worker = WEB.replace("web", "worker").replace("1.0", "${TAG}");
    let repository = Repository::new(&[
        (
            "clusters/dev/flux.yaml",
            &(flux_cluster("dev", "dev") + settings),
        ),
        (
            "apps/dev/kustomization.yaml",
            "resources: [release.yaml, worker.yaml]\n",
        ),
        ("apps/dev/release.yaml", release),
        ("apps/dev/worker.yaml", &worker),
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", &template()),
    ]);
    for (file, texts) in [
        ("apps/dev/worker.yaml", ["replicas: 2", "replicas: 5"]),
        ("clusters/dev/flux.yaml", ["TAG: v1", "TAG: v2"]),
        ("clusters/dev/flux.yaml", ["value: 3", "value: 4"]),
        ("chart/templates/web.yaml", ["1.0", "1.1"]),
        ("apps/dev/release.yaml", ["mirror/", "cache/"]),
    ] {
        repository.commit("change", file, texts);
    }

    assert_has(
        &repository.judge_chains(&[]),
        &["9 objects agree, 0 differ, 0 unknown"],
    );
}
