//! Every field that the planner omits as a default must be restored by the API server.
//!
//! Each field is edited in one cluster, the edit is planned, and a second cluster creates the object from the planned
//! document. The two API servers are the oracle.

use std::collections::{BTreeMap, BTreeSet};

use e2e::api::Api;
use manifests::Decision;
use manifests::plan::{Defaults, FileContent};
use model::ServedType;
use serde_json::{Value, json};
use testkit::ControlPlane;

use super::tests::{DOCUMENTS, file, key, planned, resources};

/// Documents whose defaults depend on what else they state.
const DEPENDENT: &str = include_str!("dependent.yaml");

/// Substrings of the JSON pointers of cluster-allocated fields.
const ALLOCATED: [&str; 6] = [
    "clusterIP",
    "nodePort",
    "healthCheckNodePort",
    "controller-uid",
    "job-name",
    "template.generation",
];

/// Known mismatches, listed in `docs/reference/limits.md`. The test fails if one no longer occurs.
const LIMITS: [(&str, &str); 6] = [
    // The order of variables alone is no difference; see `docs/reference/kustomize.md`.
    (
        "deployments/web",
        "/spec/template/spec/containers/0/env/0/name is Some(String(\"EMPTY\"))",
    ),
    // No field manager owns the IP families of a headless Service that loses its selector.
    ("services/db", "/spec/ipFamil"),
    // No document can say that a Job has none of the labels of its template.
    ("jobs/once", "/metadata/labels/app is None"),
    // Admission appends its own.
    ("pods/debug", "/spec/tolerations/"),
    // A partition of zero means the same as none.
    (
        "statefulsets/typed",
        "/spec/updateStrategy/rollingUpdate/partition is Some(Number(0))",
    ),
    // Empty labels are dropped from any field named `metadata`.
    ("gadgets/nested", "/spec/values"),
];

/// Sets of enum values that are substituted for each other.
const CHOICES: [&[&str]; 8] = [
    &["Always", "IfNotPresent", "Never", "OnFailure"],
    &["ClusterIP", "NodePort", "LoadBalancer"],
    &["RollingUpdate", "OnDelete", "Recreate"],
    &["None", "ClientIP"],
    &["Cluster", "Local"],
    &["Retain", "Delete"],
    &["TCP", "UDP"],
    &["SingleStack", "PreferDualStack"],
];

struct Cluster {
    api: Api,
    control_plane: ControlPlane,
}

impl Cluster {
    fn with(definition: &str) -> Self {
        let control_plane = ControlPlane::start().unwrap();
        let kubectl = control_plane.as_admin().unwrap();
        kubectl.run(&["create", "namespace", "team-a"]).unwrap();
        kubectl.apply(definition).unwrap();
        kubectl.wait_for_crds().unwrap();
        let api = Api::start(&kubectl).unwrap();
        Self { api, control_plane }
    }

    /// Returns the response, or the API server's error.
    fn request(&self, method: &str, path: &str, kind: &str, body: &str) -> Result<Value, String> {
        let answer = self
            .api
            .request(method, path, &format!("application/{kind}"), body);
        let answer = answer.map_err(|error| error.to_string())?;
        Ok(serde_json::from_str(&answer).unwrap())
    }
}

/// A document with its type and defaults.
struct Case<'a> {
    text: &'a str,
    served: &'a ServedType,
    defaults: &'a Defaults,
}

impl Case<'_> {
    fn collection(&self) -> String {
        let ServedType {
            type_id,
            namespaced,
            ..
        } = self.served;
        let root = if type_id.group.is_empty() {
            "api"
        } else {
            "apis"
        };
        let namespace = if *namespaced {
            "namespaces/team-a/"
        } else {
            ""
        };
        let version = self.served.api_version();
        format!("/{root}/{version}/{namespace}{}", type_id.resource)
    }

    /// Returns the text with a live state planned into it.
    fn mirror(&self, text: &str, live: &Value) -> Result<String, String> {
        let objects = [(self.served.clone(), live.clone())];
        let (outcome, _) = planned(text, &objects, self.defaults.clone());
        let content = outcome.edits.first().map(|edit| &edit.content);
        match (&outcome.decisions[0].decision, content) {
            (Decision::NoChange, None) => Ok(text.to_owned()),
            (Decision::Edited { .. }, Some(FileContent::Plain(bytes))) => {
                Ok(String::from_utf8(bytes.clone()).unwrap())
            }
            (decision, _) => Err(format!("{decision:?}")),
        }
    }

    /// Checks that another cluster recreates the live state from its planned document.
    fn restore(&self, live: &Value, fresh: &Cluster) -> Result<(), String> {
        let text = self.mirror(self.text, live)?;
        if self.mirror(&text, live)? != text {
            return Err("the same state is written a second time".to_owned());
        }
        let path = format!("{}?dryRun=All", self.collection());
        let (live, made) = (
            user_fields(live),
            user_fields(&fresh.request("POST", &path, "yaml", &text)?),
        );
        let all: BTreeSet<_> = live.keys().chain(made.keys()).collect();
        match all.into_iter().find(|at| live.get(*at) != made.get(*at)) {
            Some(at) => Err(format!(
                "{at} is {:?} and comes back as {:?}",
                live.get(at),
                made.get(at)
            )),
            None => Ok(()),
        }
    }
}

/// Returns everything below a value by its JSON pointer.
fn fields<'a>(value: &'a Value, pointer: &str) -> Vec<(String, &'a Value)> {
    let entries = value.as_object().into_iter().flatten();
    let entries = entries.map(|(key, value)| (key.replace('/', "~1"), value));
    let items = value.as_array().into_iter().flatten().enumerate();
    let mut found = Vec::new();
    for (step, value) in entries.chain(items.map(|(at, item)| (at.to_string(), item))) {
        let pointer = format!("{pointer}/{step}");
        found.extend(fields(value, &pointer));
        found.push((pointer, value));
    }
    found
}

fn is_user_field((pointer, value): &(String, &Value)) -> bool {
    let is_below = |tops: &[&str]| tops.iter().any(|top| pointer.starts_with(top));
    let is_allocated = *value != "None" && ALLOCATED.iter().any(|part| pointer.contains(part));
    !is_allocated
        && (is_below(&["/metadata/labels/", "/metadata/annotations/"])
            || !is_below(&["/apiVersion", "/kind", "/metadata", "/status"]))
}

/// Returns the leaf values that a user can set.
fn user_fields(object: &Value) -> BTreeMap<String, Value> {
    let user_fields = fields(object, "").into_iter().filter(is_user_field);
    let innermost = user_fields.filter(|(_, value)| fields(value, "").is_empty());
    innermost.map(|(at, value)| (at, value.clone())).collect()
}

/// Returns JSON patches that remove a field, empty it, and give it other values.
fn patches((path, value): (String, &Value)) -> Vec<Value> {
    let others = match value {
        Value::Null => Vec::new(),
        Value::Bool(is) => vec![json!(!is)],
        Value::Number(number) => vec![json!(0), json!(1), json!(number.as_i64().unwrap_or(1) + 1)],
        Value::String(_) if path.ends_with("/image") => vec![json!("web:3"), json!("web:latest")],
        Value::String(text) => {
            let choices = CHOICES.into_iter().find(|words| words.contains(&&**text));
            let words = choices.unwrap_or(&["", "3"]);
            words.iter().map(|word| json!(word)).collect()
        }
        Value::Array(items) => vec![json!([]), items.iter().rev().cloned().collect()],
        Value::Object(_) => vec![json!({})],
    };
    let others = others.into_iter().filter(|other| other != value);
    let replaced = others.map(|other| json!([{"op": "replace", "path": path, "value": other}]));
    replaced
        .chain([json!([{"op": "remove", "path": path}])])
        .collect()
}

#[test]
fn a_planned_document_recreates_the_edited_object_in_another_cluster() {
    let all = format!("{}---\n{DEPENDENT}", file(DOCUMENTS));
    let (definitions, documents): (Vec<&str>, Vec<&str>) = all
        .split("---\n")
        .partition(|text| text.contains("kind: CustomResourceDefinition"));
    let definitions = definitions.join("---\n");
    let mut defaults = Defaults::builtin();
    for definition in yaml::values(&definitions).unwrap() {
        defaults.add_crd(&definition);
    }
    let (edited, fresh) = (Cluster::with(&definitions), Cluster::with(&definitions));
    let resources = resources(&edited.control_plane.as_admin().unwrap());
    let (mut edits, mut failed) = (0, Vec::new());
    for text in &documents {
        let document = yaml::values(text).unwrap().remove(0);
        let (served, defaults) = (&resources[&key(&document)], &defaults);
        let case = Case {
            text,
            served,
            defaults,
        };
        let created = edited
            .request("POST", &case.collection(), "yaml", text)
            .unwrap();
        let name = document["metadata"]["name"].as_str().unwrap();
        let path = format!("{}/{name}", case.collection());
        let untouched = case.mirror(text, &created);
        if untouched.as_deref() != Ok(text) {
            failed.push(format!("{path}, untouched: {untouched:?}"));
        }
        let mut seen = vec![user_fields(&created)];
        let tried = format!("{path}?dryRun=All&fieldManager=kubectl-patch");
        for patch in fields(&created, "")
            .into_iter()
            .filter(is_user_field)
            .flat_map(patches)
        {
            let live = edited.request("PATCH", &tried, "json-patch+json", &patch.to_string());
            // Skip invalid patches and duplicate results.
            if let Some(live) = live.ok().filter(|live| !seen.contains(&user_fields(live))) {
                seen.push(user_fields(&live));
                edits += 1;
                let problem = case.restore(&live, &fresh).err();
                failed.extend(problem.map(|problem| format!("{path} {patch}: {problem}")));
            }
        }
        // A LimitRange or a webhook would affect later objects.
        edited.request("DELETE", &path, "json", "").unwrap();
    }
    println!("{} documents, {edits} edits", documents.len());
    for (object, field) in LIMITS {
        let (before, object, field) = (failed.len(), format!("/{object} "), format!(": {field}"));
        failed.retain(|problem| !(problem.contains(&object) && problem.contains(&field)));
        assert!(
            failed.len() < before,
            "{object}{field} is no longer a limit"
        );
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
    assert!(edits > 10 * documents.len(), "too few edits were valid");
}
