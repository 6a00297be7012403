//! Overrides of Helm values.

use model::overrides::OverrideState::{Needed, Redundant, Stale, Superseded};
use serde_json::json;

use super::{OVERLAY, Repository, WebChart};

const VALUES: &str = "image:\n  repository: web\n  tag: v1\nargs:\n- a\nreplicas: 1\n";
const RELEASE: &str = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: web
  namespace: shop
spec:
  chart:
    spec:
      chart: ./chart
      sourceRef: {kind: GitRepository, name: flux-system}
  valuesFrom:
  - {kind: ConfigMap, name: common}
";
pub(super) const COMMON: &str = "base/common.yaml";
pub(super) const OWN_VALUES: &str = "production/values.yaml";

fn indented(text: &str) -> String {
    String::from_iter(text.lines().map(|line| format!("    {line}\n")))
}

fn repository(files: &[(&str, &str)]) -> Repository {
    let mut live = WebChart::deployment(&yaml::values(VALUES).unwrap()[0]);
    live["metadata"]["labels"] =
        json!({"helm.toolkit.fluxcd.io/name": "web", "helm.toolkit.fluxcd.io/namespace": "shop"});
    let common = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: common\n  namespace: shop\ndata:\n  values.yaml: |\n{}",
        indented(VALUES)
    );
    let base = [
        (
            "base/kustomization.yaml",
            "resources:\n- release.yaml\n- common.yaml\n",
        ),
        ("base/release.yaml", RELEASE),
        (COMMON, &common),
        ("chart/Chart.yaml", "name: web\nappVersion: v1\n"),
    ];
    Repository::new(&[&base, files].concat(), &live.to_string())
}

/// The overlay has a file of values above the common ones.
pub(super) fn with_values_file() -> Repository {
    let generator = "resources:\n- ../base\nconfigMapGenerator:\n- name: own\n  namespace: shop\n  files: [values.yaml]\n  options: {disableNameSuffixHash: true}\n";
    let release = format!("{RELEASE}  - {{kind: ConfigMap, name: own}}\n");
    repository(&[
        (OVERLAY, generator),
        (OWN_VALUES, "own: 1\n"),
        ("base/release.yaml", &release),
    ])
}

/// The values go into a values file, a new patch, and the overlay's own HelmRelease.
fn layouts() -> [Repository; 3] {
    let own_release = [
        ("base/kustomization.yaml", "resources:\n- common.yaml\n"),
        (OVERLAY, "resources:\n- ../base\n- release.yaml\n"),
        ("production/release.yaml", RELEASE),
    ];
    [
        with_values_file(),
        repository(&[]),
        repository(&own_release),
    ]
}

#[test]
fn a_value_ends_when_the_layer_below_takes_it_over_or_releases() {
    for mut repository in layouts() {
        let before = repository.own_files();
        repository.fix("web:v1", "web:v2");
        repository.fix(r#""replicas":1"#, r#""replicas":5"#);
        assert_eq!(
            repository.states(),
            [Needed; 2],
            "{}",
            repository.own_files()
        );

        assert_eq!(
            repository.release(COMMON, "tag: v1", "tag: v1.1"),
            [Stale, Needed]
        );
        assert_eq!(
            repository.release(COMMON, "replicas: 1", "replicas: 3"),
            [Stale; 2]
        );
        assert_eq!(
            repository.release(COMMON, "tag: v1.1", "tag: v3"),
            [Superseded, Stale]
        );
        assert_eq!(
            repository.release(COMMON, "replicas: 3", "replicas: 5"),
            [Redundant]
        );
        assert_eq!(repository.own_files(), before);
    }
}

#[test]
fn a_copied_list_stays_stale_after_another_edit() {
    for mut repository in layouts() {
        repository.fix(r#"["a"]"#, r#"["a","b"]"#);
        repository.push(COMMON, "- a", "- c");
        repository.fix(r#""b""#, r#""d""#);
        assert_eq!(repository.states(), [Stale], "{}", repository.own_files());
    }
}

#[test]
fn a_first_digest_hides_the_tag() {
    let mut repository = with_values_file();
    repository.push(COMMON, "tag: v1", "tag: v1\n      digest: ''");
    repository.fix("web:v1", "web:v1@sha256:aa");
    assert_eq!(
        repository.release(COMMON, "tag: v1", "tag: v3"),
        [Superseded]
    );
    repository.assert_clean();
}

#[test]
fn a_first_tag_hides_the_version_of_the_chart() {
    for (file, is_cleaned) in [(COMMON, true), (OWN_VALUES, false)] {
        let mut repository = with_values_file();
        repository.push(COMMON, "tag: v1", "tag: ''");
        if file == OWN_VALUES {
            repository.put(file, "image:\n  tag: ''\n");
        }
        repository.fix("web:v1", "web:v2");
        assert_eq!(
            repository.release("chart/Chart.yaml", "v1", "v3"),
            [Superseded]
        );
        assert_eq!(repository.states().is_empty(), is_cleaned);
    }
}

#[test]
fn a_tag_of_another_repository_is_not_superseded_and_its_lines_leave_no_null() {
    let mut repository = with_values_file();
    repository.fix("web:v1", "other:v2");
    assert_eq!(
        repository.release(COMMON, "tag: v1", "tag: v3"),
        [Needed, Stale]
    );
    repository.push(COMMON, "repository: web", "repository: shop");
    for found in repository.found() {
        assert_eq!(
            found.reports[0].lines[0].to_string(),
            format!("lines 2 to 4 of {OWN_VALUES}")
        );
    }
}

#[test]
fn a_persons_value_gets_no_record() {
    let mut repository = with_values_file();
    repository.put(OWN_VALUES, "image:\n  tag: v1\n");
    repository.fix("web:v1", "web:v3");
    assert_eq!(repository.text(OWN_VALUES), "image:\n  tag: v3\n");
}

#[test]
fn a_values_file_without_values_is_left_as_it_was() {
    for text in ["{}\n", "# Values for production\n"] {
        let mut repository = with_values_file();
        repository.put(OWN_VALUES, text);
        repository.fix("web:v1", "web:v2");
        repository.release(COMMON, "tag: v1", "tag: v3");
        assert_eq!(repository.text(OWN_VALUES), text);
    }
}

#[test]
fn a_default_of_the_chart_never_lowers_the_version() {
    let mut repository = with_values_file();
    repository.put("staging/kustomization.yaml", "resources: []\n");
    repository.push(COMMON, "      tag: v1\n", "");
    repository.fix("web:v1", "web:v3");
    assert_eq!(repository.release("chart/Chart.yaml", "v1", "v2"), [Stale]);
}

#[test]
fn a_comment_above_a_value_keeps_it() {
    let mut repository = with_values_file();
    repository.fix("web:v1", "web:v2");
    repository.push(OWN_VALUES, "image:", "# Wait for the migration.\nimage:");
    repository.release(COMMON, "tag: v1", "tag: v3");
    assert_eq!(repository.states(), [Superseded]);
}
