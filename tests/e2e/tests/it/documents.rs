//! Compares the mirrored ConfigMaps with their documents.

use std::collections::{BTreeMap, BTreeSet};

use e2e::env::{FOLDER, TEAM, TestEnv};
use serde_json::{Value, json};

/// Checks that every live object equals its document field by field, and returns the names of the documents
/// that have no object.
pub(crate) fn compare(env: &TestEnv) -> BTreeSet<String> {
    let live = env.admin.json(&["get", "configmaps", "-n", TEAM]).unwrap();
    let mut documents = documents(env);
    for object in live["items"].as_array().unwrap() {
        let metadata = &object["metadata"];
        let name = metadata["name"].as_str().unwrap();
        let document = documents
            .remove(name)
            .unwrap_or_else(|| panic!("{name} has no document"));
        let wanted = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": TEAM, "labels": metadata["labels"]},
            "data": object["data"],
        });
        assert_eq!(document, wanted, "{name}");
    }
    documents.into_keys().collect()
}

/// Returns the default path of an object's document.
pub(crate) fn path(name: &str) -> String {
    format!("{FOLDER}/team-a/configmaps/{name}.yaml")
}

fn documents(env: &TestEnv) -> BTreeMap<String, Value> {
    let folder = format!("{FOLDER}/team-a/configmaps/");
    let files = env.repository.files("main").unwrap();
    files
        .iter()
        .filter(|file| file.starts_with(&folder))
        .map(|file| {
            let text = env.repository.file("main", file).unwrap();
            let document: Value = serde_yaml::from_str(&text).unwrap();
            (
                document["metadata"]["name"].as_str().unwrap().to_owned(),
                document,
            )
        })
        .collect()
}
