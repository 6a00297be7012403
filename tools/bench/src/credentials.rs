//! Measures the detector behind `spec.passwords: Withhold`: what it finds in a list, and its alarms in manifests.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use manifests::text_check::{passwords, scalars};
use serde_json::{Value, json};

/// Invented credentials, written by a model that had not seen the detector. Tuning on them would void the figure.
///
/// The parts of `secret` replace the `@@` in `value`, so that no scanner takes the file for a leak.
const CREDENTIALS: &str = include_str!("../data/credentials.json");

/// Measures the list, or the alarms in each directory if there are any.
pub(crate) fn run(directories: &[PathBuf]) -> Result<()> {
    if directories.is_empty() {
        return print_found();
    }
    directories.iter().try_for_each(|it| print_alarms(it))
}

fn print_found() -> Result<()> {
    let cases: Vec<Value> = serde_json::from_str(CREDENTIALS).context("cannot parse the list")?;
    let mut found = 0;
    for (index, case) in cases.iter().enumerate() {
        let secret = scalars(&case["secret"]).concat();
        let object = object_with(case, &secret);
        let is_secret = |text: &str| text.contains(&secret) || secret.contains(text);
        if passwords::added(&Value::Null, &object)
            .iter()
            .any(|(_, text)| is_secret(text))
        {
            found += 1;
        } else {
            println!("  missed entry {index}: {} {}", case["where"], case["name"]);
        }
    }
    println!("found {found} of {} credentials (aim: 90 %)", cases.len());
    Ok(())
}

/// Returns the part of an object that has the credential of an entry.
fn object_with(case: &Value, secret: &str) -> Value {
    let texts = scalars(&case["value"]).into_iter();
    let texts = Vec::from_iter(texts.map(|text| text.replace("@@", secret)));
    let (name, text) = (case["name"].as_str().unwrap_or_default(), texts.concat());
    match case["where"].as_str() {
        Some("args") => json!({"args": texts}),
        Some("env") => json!({"env": [{"name": name, "value": text}]}),
        Some("annotation") => json!({"metadata": {"annotations": {name: text}}}),
        _ => json!({"data": {name: text}}),
    }
}

/// Prints each object with an alarm, without the value. Only a reader can tell which alarms are false.
fn print_alarms(directory: &Path) -> Result<()> {
    let (mut objects, mut alarms) = (0, 0);
    for file in yaml_files(directory)? {
        for object in objects_in(&file)? {
            objects += 1;
            let found = passwords::added(&Value::Null, &object);
            if !found.is_empty() {
                alarms += 1;
                let fields = Vec::from_iter(found.iter().map(|(field, _)| field.as_str()));
                println!("  {}: {}", file.display(), fields.join(" "));
            }
        }
    }
    println!(
        "{}: alarms in {alarms} of {objects} objects",
        directory.display()
    );
    Ok(())
}

/// Returns the objects of a file that would be written in plain text. A template or another file has none.
fn objects_in(file: &Path) -> Result<Vec<Value>> {
    let bytes = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    let mut documents = yaml::values(&String::from_utf8_lossy(&bytes)).unwrap_or_default();
    documents.retain(|document| {
        document["apiVersion"].is_string()
            && document["metadata"]["name"].is_string()
            && document["kind"]
                .as_str()
                .is_some_and(|kind| kind != "Secret")
    });
    Ok(documents)
}

fn yaml_files(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let entries = std::fs::read_dir(directory)
        .with_context(|| format!("cannot list {}", directory.display()))?;
    for entry in entries {
        let entry = entry?;
        let (path, kind) = (entry.path(), entry.file_type()?);
        if kind.is_dir() {
            files.extend(yaml_files(&path)?);
        } else if kind.is_file()
            && path
                .extension()
                .is_some_and(|it| it == "yaml" || it == "yml")
        {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}
