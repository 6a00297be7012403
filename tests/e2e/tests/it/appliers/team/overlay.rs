//! The shop as a kustomization that takes some of its ConfigMaps from a base outside the folder.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use anyhow::Result;
use serde::Deserialize as _;
use serde_json::{Value, json};
use testkit::oracle::record::{Commit, Key, Record, fields};
use testkit::{GitClone, Tool, Tools, Workbench};

use crate::appliers::transformations::kustomization;
use crate::appliers::tree::PATH;

const BASE: &str = "base";
/// The files that are in the base.
const INHERITED: [&str; 2] = ["db.yaml", "flags.yaml"];
const KUSTOMIZATION: &str = "kustomization.yaml";
const ORIGIN: &str = "config.kubernetes.io/origin";

/// Turns the plain folder of a working tree into an overlay.
pub(super) fn create(clone: &GitClone) -> Result<()> {
    for file in INHERITED {
        let path = format!("{PATH}/{file}");
        clone.write(&format!("{BASE}/{file}"), &clone.read(&path)?)?;
        clone.remove(&path)?;
    }

    for (directory, resources) in [(BASE, &INHERITED[..]), (PATH, &[])] {
        let text = serde_yaml::to_string(&kustomization(resources))?;
        clone.write(&format!("{directory}/{KUSTOMIZATION}"), &text)?;
    }
    list_resources(clone)
}

/// Updates `resources:` after a person has added or removed a file.
pub(super) fn list_resources(clone: &GitClone) -> Result<()> {
    let path = format!("{PATH}/{KUSTOMIZATION}");
    let mut document: Value = serde_yaml::from_str(&clone.read(&path)?)?;

    let mut wanted = vec![format!("../{BASE}")];
    for entry in fs::read_dir(clone.path().join(PATH))? {
        wanted.push(entry?.file_name().to_string_lossy().into_owned());
    }
    wanted.retain(|file| file != KUSTOMIZATION && !file.ends_with("-patch.yaml"));
    wanted.sort();

    let mut listed = Vec::<String>::deserialize(&document["resources"])?;
    listed.sort();
    if listed != wanted {
        document["resources"] = json!(wanted);
        clone.write(&path, &serde_yaml::to_string(&document)?)?;
    }
    Ok(())
}

/// Returns the path of the patch that overrides a field. A change of that field in the base would have no effect.
pub(super) fn patch_of(commit: &Commit, key: &Key) -> Option<String> {
    let path = format!("{PATH}/configmap-{}-patch.yaml", key.object);
    let patch = serde_yaml::from_str(commit.files.get(&path)?).unwrap();
    fields(&patch).contains_key(key).then_some(path)
}

/// Returns each of our commits that has changed the base, which would render the same as a patch.
pub(super) fn check_base(record: &Record) -> Vec<String> {
    let base = |commit: &Commit| {
        INHERITED.map(|file| commit.files.get(&format!("{BASE}/{file}")).cloned())
    };
    record
        .our_commits()
        .filter(|(index, commit)| base(commit) != base(&record.commits[index - 1]))
        .map(|(_, commit)| format!("{:.7} writes to the base", commit.id))
        .collect()
}

/// Returns the files that are no manifests, and what the real kustomize renders, each with the path of its source.
pub(super) fn documents(files: &BTreeMap<String, String>) -> Vec<(String, Value)> {
    let workbench = Workbench::new("overlay").unwrap();
    let mut documents = Vec::new();
    for (path, text) in files {
        let document = serde_yaml::from_str::<Value>(text).unwrap_or_default();
        // The record goes on while there is a bad file, as it does in a plain folder.
        let text = if document.is_null() { "" } else { text };
        fs::create_dir_all(workbench.path(path).parent().unwrap()).unwrap();
        fs::write(workbench.path(path), text).unwrap();

        if document["metadata"]["name"].is_null() {
            documents.push((path.clone(), document));
        }
    }

    let output = build(&workbench);
    let rendered = serde_yaml::Deserializer::from_str(&output);
    documents.extend(rendered.map(|text| take_origin(Value::deserialize(text).unwrap())));
    documents
}

/// Builds the folder, with an annotation that names the source of each object.
fn build(workbench: &Workbench) -> String {
    let root = format!("resources: [{PATH}]\nbuildMetadata: [originAnnotations]\n");
    workbench.write(KUSTOMIZATION, root).unwrap();

    let tools = Tools::ensure(&[Tool::Kustomize]).unwrap();
    let output = Command::new(tools.path(Tool::Kustomize).unwrap())
        .arg("build")
        .arg(workbench.folder())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn take_origin(mut object: Value) -> (String, Value) {
    let annotations = object["metadata"]["annotations"].as_object_mut().unwrap();
    let origin = annotations.remove(ORIGIN).unwrap();
    let origin: Value = serde_yaml::from_str(origin.as_str().unwrap()).unwrap();
    (origin["path"].as_str().unwrap().to_owned(), object)
}
