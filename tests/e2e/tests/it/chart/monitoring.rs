//! The alerts fire when they should, and alerts and dashboard ask only for metrics that exist.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use e2e::chart::{RenderedChart, render};
use e2e::helm::{Helm, Release};
use serde_json::{Value, json};
use testkit::{Workbench, tools};

const CASES: &str = include_str!("alerts.yaml");
const METRICS: &str = include_str!("../../../../../docs/reference/metrics.md");
const MANUAL: &str = include_str!("../../../../../docs/operations/monitoring.md");

/// The words of PromQL that the queries use, and the labels that Prometheus adds.
const NOT_OURS: &str = "absent by histogram_quantile increase label_replace label_values max min offset or rate sum \
                        time topk unless job le namespace";

fn rendered() -> RenderedChart {
    let on = json!({"enabled": true});
    let values = json!({"monitoring": {"prometheusRule": on, "dashboard": on}});
    let release = Release {
        namespace: "ops".to_owned(),
        ..Release::default()
    };
    render(&Helm::new().unwrap(), &release, &values).unwrap()
}

fn rule_file(chart: &RenderedChart) -> &Value {
    &chart.object("PrometheusRule", "gitops-reverser").unwrap()["spec"]
}

fn rules(chart: &RenderedChart) -> &[Value] {
    rule_file(chart)["groups"][0]["rules"].as_array().unwrap()
}

/// Finds promtool, or unpacks it from Debian's package. Installing that package would start a Prometheus server.
fn promtool() -> PathBuf {
    let unpacked = Path::new(env!("CARGO_TARGET_TMPDIR")).join("promtool");
    if let Some(installed) = tools::machine::find("promtool") {
        return installed;
    }
    if !unpacked.is_file() {
        let workbench = Workbench::new("promtool").unwrap();
        // Debian 13 has it in a package of its own.
        let script = r#"download() { apt-get download promtool || apt-get download prometheus; }
            download || { apt-get update && download; }
            dpkg-deb --fsys-tarfile ./*.deb | tar -x ./usr/bin/promtool
            mv usr/bin/promtool "$0""#;
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).arg(&unpacked);
        let output = shell.current_dir(workbench.folder()).output().unwrap();
        assert!(
            output.status.success(),
            "promtool is needed: put it on PATH. {output:?}"
        );
    }
    unpacked
}

#[test]
fn every_alert_fires_when_it_should_and_is_documented() {
    let chart = rendered();
    for rule in rules(&chart) {
        let alert = rule["alert"].as_str().unwrap();
        assert!(
            CASES.contains(&format!("- alertname: {alert}\n")),
            "{alert}"
        );
        assert!(MANUAL.contains(&format!("| `{alert}` |")), "{alert}");
    }
    let workbench = Workbench::new("alerts").unwrap();
    let rules = rule_file(&chart).to_string();
    workbench.write("rules.json", rules).unwrap();
    let cases = workbench.write("alerts.yaml", CASES).unwrap();
    let mut promtool = Command::new(promtool());
    let output = promtool.args(["test", "rules"]).arg(cases).output();
    let output = output.unwrap();
    assert!(
        output.status.success(),
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
}

/// Returns the labels of each series name in the reference.
fn documented() -> BTreeMap<String, BTreeSet<&'static str>> {
    let mut series = BTreeMap::new();
    for row in METRICS.lines().filter(|row| row.starts_with("| `")) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let labels: BTreeSet<&str> = cells[3].split('`').skip(1).step_by(2).collect();
        let suffixes: &[&str] = match cells[2] {
            "histogram" => &["_bucket", "_count", "_sum"],
            _ => &[""],
        };
        for suffix in suffixes {
            let name = format!("{}{suffix}", cells[1].trim_matches('`'));
            series.insert(name, labels.clone());
        }
    }
    series
}

/// Returns the names in a query, without those in strings and Grafana's variables.
fn names(query: &str) -> impl Iterator<Item = &str> {
    let is_separator = |c: char| !(c.is_ascii_alphanumeric() || "_$".contains(c));
    let outside_strings = query.split('"').step_by(2);
    outside_strings
        .flat_map(move |text| text.split(is_separator))
        .filter(|word| word.starts_with(|c: char| c.is_ascii_alphabetic()))
}

#[test]
fn every_query_names_documented_metrics_and_labels() {
    let chart = rendered();
    let config_map = chart.object("ConfigMap", "gitops-reverser-dashboard");
    let text = config_map.unwrap()["data"]["gitops-reverser.json"].as_str();
    let dashboard: Value = serde_json::from_str(text.unwrap()).unwrap();
    let items = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let panels = items(&dashboard["panels"]);
    let targets = panels.iter().flat_map(|panel| items(&panel["targets"]));
    let variables = items(&dashboard["templating"]["list"]).into_iter();
    let queries: Vec<Value> = targets
        .chain(rules(&chart).iter().cloned())
        .map(|owner| owner["expr"].clone())
        .chain(
            variables
                .filter(|variable| variable["type"] == "query")
                .map(|variable| variable["query"].clone()),
        )
        .collect();
    assert!(queries.len() > 30, "{queries:?}");
    let documented = documented();
    for query in &queries {
        let query = query.as_str().unwrap();
        let metrics: Vec<_> = names(query).filter_map(|it| documented.get(it)).collect();
        assert!(!metrics.is_empty(), "no documented metric in {query}");
        for name in names(query) {
            let is_known = documented.contains_key(name)
                || NOT_OURS.split_whitespace().any(|word| word == name)
                || query.contains(&format!(r#""{name}", "$1""#))
                || metrics.iter().all(|labels| labels.contains(name));
            assert!(
                is_known,
                "{name} is not in docs/reference/metrics.md: {query}"
            );
        }
    }
}

#[test]
fn every_series_of_an_alert_is_limited_to_the_release() {
    let file = e2e::chart::folder().join("monitoring/alerts.yaml");
    let text = fs::read_to_string(file).unwrap();
    let matcher = r#"{job="gitops-reverser-metrics""#;
    assert_eq!(
        text.matches("gitopsreverser_").count(),
        text.matches(matcher).count()
    );
}
