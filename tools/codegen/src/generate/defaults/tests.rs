use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;

use manifests::plan::Defaults;
use manifests::{Decision, Folder, Intent, Mode, Outcome, Policy, TypeCatalog, plan};
use model::sanitize::sanitize;
use model::{FilesInMemory, FolderPath, LiveObject, RepoPath, ServedType, TypeId};
use serde_json::Value;
use testkit::{ControlPlane, wait};

use super::compare::{is_complete, is_empty};
use super::{Exchange, PATH, Responses};
use crate::repository;

/// Typical manifests of many kinds, shared with the tests of `manifests`.
pub(super) const DOCUMENTS: &str = "controllers/files/manifests/tests/data/defaults/documents.yaml";

pub(super) fn file(path: &str) -> String {
    fs::read_to_string(repository::root().join(path)).unwrap()
}

/// Plans objects on one file.
pub(super) fn planned(
    text: &str,
    objects: &[(ServedType, Value)],
    defaults: Defaults,
) -> (Outcome, FilesInMemory) {
    let path = RepoPath::new("live/all.yaml").unwrap();
    let files = FilesInMemory::from_iter([(path, text.as_bytes())]);
    let catalog: TypeCatalog = objects.iter().map(|(served, _)| served).collect();
    let mut policy = Policy::new(FolderPath::new("live").unwrap(), catalog);
    policy.defaults = defaults;
    let intents: Vec<Intent> = objects
        .iter()
        .map(|(served, object)| {
            let live = LiveObject {
                served: Arc::new(served.clone()),
                value: object.as_object().unwrap().clone(),
            };
            Intent::whole(Arc::new(sanitize(&live).unwrap()))
        })
        .collect();
    let mut folder = Folder::new(policy.folder.clone());
    let tree = files.tree();
    let outcome = plan(&mut folder, tree, &intents, &policy, Mode::Apply, None).unwrap();
    assert_eq!(outcome.decisions.len(), objects.len());
    (outcome, files)
}

/// Returns what objects would change in one file: the name and kind of each object that differs, and the diff.
fn differences(
    text: &str,
    objects: &[(ServedType, Value)],
    defaults: Defaults,
) -> (Vec<String>, String) {
    let (outcome, files) = planned(text, objects, defaults);
    let different = outcome
        .decisions
        .iter()
        .filter(|decided| decided.decision != Decision::NoChange)
        .map(|decided| format!("{}: {:?}", decided.id, decided.decision))
        .collect();
    (different, outcome.diff(files.tree()).unwrap())
}

#[test]
#[ignore = "compiles the API server"]
fn recorded_defaults_match_the_pinned_api_server() {
    let control_plane = ControlPlane::builder().pinned().start().unwrap();
    let responses = Responses::of(&control_plane).unwrap();
    let recorded = responses.record().unwrap();
    let committed = file(PATH);
    let differs: Vec<&str> = recorded
        .lines()
        .filter(|line| !committed.lines().any(|other| other == *line))
        .take(10)
        .collect();
    assert!(
        recorded == committed,
        "run `cargo xtask generate` and review the diff: {differs:#?}"
    );
}

#[test]
fn the_defaults_of_every_kind_plan_no_change() {
    let responses = Responses::of(&ControlPlane::start().unwrap()).unwrap();
    let mut failed = Vec::new();
    for (kind, exchanges) in &responses.exchanges {
        let served = ServedType {
            type_id: TypeId::new(kind.group.as_str(), kind.resource.as_str()),
            version: kind.version.clone(),
            kind: kind.kind.clone(),
            namespaced: kind.namespaced,
            sensitive: false,
        };
        // Skip impossible objects, with missing required fields or mutually exclusive ones.
        let possible = |exchange: &&Exchange| {
            // Endpoints without addresses and without a field manager count as generated, and are never planned.
            let is_left_out =
                kind.kind == "Endpoints" && exchange.returned.get("subsets").is_none();
            !is_left_out
                && !lacks_required_field(&exchange.sent)
                && is_complete(&exchange.returned)
                && keeps(&exchange.sent, &exchange.returned)
        };
        for exchange in exchanges.iter().filter(possible) {
            let text = serde_json::to_string(&exchange.sent).unwrap();
            let objects = [(served.clone(), exchange.returned.clone())];
            let (different, diff) = differences(&text, &objects, Defaults::builtin());
            if !different.is_empty() {
                failed.push(format!("{different:?}\n{diff}"));
            }
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

/// Detects the absence of fields that validation requires, but that the OpenAPI documents of 1.34 call optional.
fn lacks_required_field(sent: &Value) -> bool {
    let spec = &sent["spec"];
    match sent["kind"].as_str() {
        Some("HorizontalPodAutoscaler" | "IPAddress") => spec.is_null(),
        Some("ValidatingAdmissionPolicyBinding") => spec.is_null() || spec["policyName"] == "",
        _ => false,
    }
}

/// Returns whether every non-empty field was returned.
fn keeps(sent: &Value, returned: &Value) -> bool {
    match (sent, returned) {
        (Value::Object(sent), Value::Object(returned)) => {
            sent.iter().all(|(key, sent)| match returned.get(key) {
                Some(returned) => keeps(sent, returned),
                None => is_empty(sent),
            })
        }
        (Value::Array(sent), Value::Array(returned)) => sent
            .iter()
            .zip(returned)
            .all(|(sent, returned)| keeps(sent, returned)),
        _ => true,
    }
}

#[test]
fn applied_manifests_plan_no_change() {
    let control_plane = ControlPlane::start().unwrap();
    let kubectl = control_plane.as_admin().unwrap();
    kubectl.run(&["create", "namespace", "team-a"]).unwrap();
    let text = file(DOCUMENTS);
    let (custom, builtin): (Vec<&str>, Vec<&str>) = text
        .split("---\n")
        .partition(|document| document.contains("apiVersion: example.com/"));
    let builtin = builtin.join("---\n");
    let custom = custom.join("---\n");
    kubectl.apply(&builtin).unwrap();
    kubectl.wait_for_crds().unwrap();
    kubectl.apply(&custom).unwrap();
    let get = ["get", "-f", "-", "-o", "json", "--show-managed-fields"];
    let live = kubectl.run_with_input(&get, &text).unwrap();
    let live: Value = serde_json::from_str(&live).unwrap();
    let resources = resources(&kubectl);
    let objects: Vec<(ServedType, Value)> = live["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|object| (resources[&key(object)].clone(), object.clone()))
        .collect();
    assert_eq!(objects.len(), yaml::values(&text).unwrap().len());
    let mut defaults = Defaults::builtin();
    for (_, object) in &objects {
        defaults.add_crd(object);
    }
    let (different, diff) = differences(&text, &objects, defaults.clone());
    assert!(different.is_empty(), "{different:#?}\n{diff}");
    let by_schema = custom_defaults(&kubectl, &resources[&widget()]);
    assert_eq!(by_schema, defaults, "the schema says what the CRD says");
}

fn widget() -> (String, String) {
    ("example.com/v1".to_owned(), "Widget".to_owned())
}

/// Returns the defaults with those of a custom kind, read from the API server's OpenAPI document.
fn custom_defaults(kubectl: &testkit::Kubectl, served: &ServedType) -> Defaults {
    let path = format!("/openapi/v3/apis/{}", served.api_version());
    let document = wait::until("the schema of the kind", wait::GENEROUS, || {
        let document: Value = serde_json::from_str(&kubectl.get_raw(&path).ok()?).ok()?;
        document.pointer("/components/schemas").cloned()
    });
    let schemas = document.unwrap();
    let of_the_kind = |schema: &&Value| {
        schema.pointer("/x-kubernetes-group-version-kind/0/kind")
            == Some(&served.kind.as_str().into())
    };
    let schema = schemas.as_object().unwrap().values().find(of_the_kind);
    let mut defaults = Defaults::builtin();
    defaults.add_schema(&served.type_id, &served.version, schema.unwrap());
    defaults
}

pub(super) fn key(object: &Value) -> (String, String) {
    let text = |key: &str| object[key].as_str().unwrap().to_owned();
    (text("apiVersion"), text("kind"))
}

/// Returns the types that the API server serves, by API version and kind.
pub(super) fn resources(kubectl: &testkit::Kubectl) -> BTreeMap<(String, String), ServedType> {
    let printed = kubectl
        .run(&["api-resources", "--no-headers", "--cached=false"])
        .unwrap();
    printed
        .lines()
        .map(|line| {
            let columns: Vec<&str> = line.split_whitespace().collect();
            let [kind, namespaced, api_version] =
                [1, 2, 3].map(|from_end| columns[columns.len() - from_end]);
            let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
            let served = ServedType {
                type_id: TypeId::new(group, columns[0]),
                version: version.to_owned(),
                kind: kind.to_owned(),
                namespaced: namespaced == "true",
                sensitive: false,
            };
            ((api_version.to_owned(), kind.to_owned()), served)
        })
        .collect()
}
