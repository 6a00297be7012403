//! Compares our reading of YAML's standard tags with that of Kubernetes and Helm.
#![allow(clippy::disallowed_methods, reason = "Helm is the oracle")]

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use differential::oracle::Oracle;
use differential::tags::{below, mappings};
use serde_json::{Value, json};
use testkit::{Tool, Tools};

/// Returns each mapping that Kubernetes reads, with its value.
fn readable() -> Result<Vec<(String, Value)>> {
    let all = mappings();
    let answers = Oracle::start()?.ask(&Vec::from_iter(all.iter().map(String::as_str)))?;
    let values = answers.iter().map(|it| it.documents()?.first().cloned());
    let pairs = all.into_iter().zip(values);
    Ok(pairs
        .filter_map(|(text, value)| Some((text, value?)))
        .collect())
}

#[test]
fn a_tag_is_read_as_kubernetes_reads_it_or_refused_with_it() -> Result<()> {
    let readable = readable()?;
    assert!(readable.len() > 200, "few cases are readable");

    let mut wrong = Vec::new();
    for text in mappings() {
        let ours = yaml::read(&text)?.remove(0);
        let theirs = readable.iter().find(|(known, _)| *known == text);
        let agrees = match theirs {
            Some((_, theirs)) => yaml::same(&ours.value, theirs),
            None => ours.problem.is_some(),
        };
        if !agrees {
            wrong.push(format!("{text:?}: {} and {theirs:?}", ours.value));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn a_tag_is_read_as_helm_reads_it() -> Result<()> {
    let numbered = readable()?.into_iter().enumerate();
    let values =
        String::from_iter(numbered.map(|(at, (text, _))| below(&format!("case{at}"), &text)));

    let chart = tempfile::tempdir()?;
    fs::create_dir(chart.path().join("templates"))?;
    for (file, text) in [
        ("Chart.yaml", "apiVersion: v2\nname: tags\nversion: 1.0.0\n"),
        ("templates/all.yaml", "json: {{ toJson .Values | quote }}\n"),
        ("given.yaml", &values),
    ] {
        fs::write(chart.path().join(file), text)?;
    }
    let helm = Command::new(Tools::ensure(&[Tool::Helm])?.path(Tool::Helm)?)
        .args(["template", ".", "--values=given.yaml"])
        .current_dir(chart.path())
        .env_clear()
        .output()?;
    ensure!(helm.status.success(), "{helm:?}");

    let output = yaml::values(&String::from_utf8(helm.stdout)?)?;
    let theirs: Value = serde_json::from_str(output[0]["json"].as_str().context("no output")?)?;
    let ours = yaml::values(&values)?.remove(0);
    for (case, ours) in ours.as_object().context("no mapping")? {
        assert!(
            yaml::same(ours, &theirs[case]),
            "{case}: {ours} and {}",
            theirs[case]
        );
    }
    Ok(())
}

#[test]
fn a_field_beside_a_tag_that_fits_is_edited_in_its_line() -> Result<()> {
    for tagged in [
        "!!merge <<: {merged: 1}",
        "!!merge <<: {plain: hidden}",
        "tagged: !!set {a, b}",
        "tagged: !!omap [{a: 1}]",
        "tagged: !!pairs [{a: 1}]",
        "tagged: !!timestamp 2001-12-14",
        "!!value =: text",
    ] {
        let text = format!("{tagged}\nplain: one\n");
        let mut value = yaml::values(&text)?.remove(0);
        value["plain"] = json!("two");
        assert_eq!(
            yaml::edit(&text, &[(0, &value)])?,
            text.replace("one", "two")
        );
    }
    Ok(())
}

#[test]
fn a_merged_field_is_edited_as_without_the_tag() -> Result<()> {
    let plain = "base: &base\n  a: 1\n  b: 2\nuser:\n  <<: *base\n  c: 3\nlist:\n- <<: *base\n";
    let tagged = |text: &str| text.replace("<<", "!!merge <<");
    let (base, list) = (json!({"a": 1, "b": 2}), json!([{"a": 1, "b": 2}]));
    for wanted in [
        json!({"base": base, "user": {"a": 5, "b": 2, "c": 3}, "list": list}),
        json!({"base": base, "user": {"b": 2, "c": 3}, "list": list}),
        json!({"base": base, "user": base, "list": [{"a": 1, "b": 2, "d": 4}]}),
        json!({"base": {"a": 5, "b": 2}, "user": {"a": 1, "b": 2, "c": 3}, "list": list}),
    ] {
        let expected = yaml::edit(plain, &[(0, &wanted)]).map(|text| tagged(&text));
        assert_eq!(yaml::edit(&tagged(plain), &[(0, &wanted)]), expected);
    }
    Ok(())
}
