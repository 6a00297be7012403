//! Runs a case through `plan --write`.

use std::fs;
use std::path::Path;
use std::process::Command;

use differential::plain_folders::case::{Case, FOLDER};
use differential::plain_folders::{Shown, apply_diff, keyring};
use manifests::plan::Policy;
use manifests::{Intent, PruneMode};
use model::{Collection, RepoPath, ResourceId, Scope};
use serde_json::{Value, json};

use crate::parity::scenario::{Scenario, Tree, read_tree};

/// Runs the command on a copy of the tree, once per commit window or snapshot, and returns the result.
pub(crate) fn write(scenario: &Scenario) -> Result<Tree, String> {
    // Prefer tmpfs: the command syncs each file, which would dominate the test time.
    let dir = tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .unwrap();
    let repository = dir.path().join("repository");
    let mut tree = scenario.before();
    for (path, text) in &tree {
        let file = repository.join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    let is_event = |intent: &Intent| !matches!(intent, Intent::Sweep { .. });
    for batch in scenario
        .case
        .intents
        .chunk_by(|one, next| is_event(one) && is_event(next))
    {
        let output = command(scenario, batch, dir.path()).output().unwrap();
        if !matches!(output.status.code(), Some(0 | 3)) {
            let errors = String::from_utf8_lossy(&output.stderr);
            return Err(format!("{}: {errors}", output.status));
        }
        let after = read_tree(&repository);
        check_preview(&tree, &String::from_utf8(output.stdout).unwrap(), &after)?;
        tree = after;
    }
    Ok(tree)
}

/// Checks that applying the printed diff gives the written files.
fn check_preview(before: &Tree, diff: &str, after: &Tree) -> Result<(), String> {
    let files = before
        .iter()
        .map(|(path, text)| (RepoPath::new(path).unwrap(), text.as_bytes().to_vec()));
    let shown = apply_diff(&files.collect(), diff)?;
    let there = before.keys().chain(after.keys()).map(String::as_str);
    for path in there.chain(shown.keys().map(RepoPath::as_str)) {
        let is_right = match shown.get(&RepoPath::new(path).unwrap()) {
            None => after.get(path) == before.get(path),
            Some(Shown::Hidden) => after.get(path) != before.get(path),
            Some(Shown::Text(text)) => after.get(path) == text.as_ref(),
        };
        if !is_right {
            return Err(format!("{path} differs from the printed diff:\n{diff}"));
        }
    }
    Ok(())
}

fn command(scenario: &Scenario, batch: &[Intent], dir: &Path) -> Command {
    let case = &scenario.case;
    let mut command = Command::new(env!("CARGO_BIN_EXE_gitops-reverser"));
    command.current_dir(dir).env("PATH", "/nonexistent").args([
        "plan",
        "--repository",
        "repository",
        "--write",
    ]);
    // Only when needed: a bundling default template is invalid unless every sensitive type has its own.
    if holds_custom_secrets(case) {
        command.args(["--sensitive", "core.cozystack.io/tenantsecrets"]);
    }
    let mut given = vec![
        ("--crds", list(scenario.definitions().collect())),
        ("--target", target(&case.policy).to_string()),
    ];
    if keyring::encryption(case.keys).is_some() {
        given.push(("--age-identity", keyring::entry()));
    }
    for intent in batch {
        given.push(match intent {
            Intent::Upsert(object) => {
                let live = scenario.live.get(object.id()).cloned();
                (
                    "--upsert",
                    live.unwrap_or_else(|| object.value().into()).to_string(),
                )
            }
            Intent::Remove { id } => ("--remove", named(scenario, id).to_string()),
            Intent::Sweep {
                collection,
                objects,
                protected,
            } => {
                command.args(["--collection", &collection_argument(collection)]);
                let objects = objects.iter().map(|object| json!(object.value()));
                let left_out = protected.iter().map(|id| owned(named(scenario, id)));
                ("--snapshot", list(objects.chain(left_out).collect()))
            }
            Intent::Replay(_) => panic!("replays are expanded before a run"),
        });
    }
    for (number, (option, text)) in given.into_iter().enumerate() {
        let file = format!("given-{number}");
        fs::write(dir.join(&file), text).unwrap();
        command.args([option, &file]);
    }
    command
}

fn holds_custom_secrets(case: &Case) -> bool {
    let is_one = |id: &ResourceId| &*id.type_id.resource == "tenantsecrets";
    let in_intents = case.intents.iter().any(|intent| match intent {
        Intent::Upsert(object) => is_one(object.id()),
        Intent::Remove { id } => is_one(id),
        Intent::Sweep { collection, .. } => &*collection.type_id.resource == "tenantsecrets",
        Intent::Replay(_) => false,
    });
    in_intents
        || case
            .values
            .values()
            .any(|value| value["kind"] == "TenantSecret")
}

fn list(items: Vec<Value>) -> String {
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}

/// Returns an object with only its identity fields.
fn named(scenario: &Scenario, id: &ResourceId) -> Value {
    let served = scenario.served(&id.type_id);
    json!({
        "apiVersion": served.api_version(), "kind": served.kind,
        "metadata": {"name": id.name, "namespace": id.namespace},
    })
}

/// Adds a controller owner, so that the object is left out and its document protected.
fn owned(mut object: Value) -> Value {
    object["metadata"]["ownerReferences"] = json!([{"apiVersion": "example.com/v1", "kind": "Owner", "name": "one", "controller": true}]);
    object
}

fn collection_argument(collection: &Collection) -> String {
    let kind = &collection.type_id;
    let mut text = kind.resource.to_string();
    if !kind.group.is_empty() {
        text = format!("{text}.{}", kind.group);
    }
    if let Scope::Namespace(namespace) = &collection.scope {
        text = format!("{text}@{namespace}");
    }
    text
}

/// Returns the settings of a policy as a GitTarget.
fn target(policy: &Policy) -> Value {
    let placement = serde_json::to_value(&policy.placement).unwrap();
    let mut spec = json!({"path": FOLDER, "prune": {"mode": prune(policy.prune)}, "placement": {}});
    for (field, name) in [("by_type", "byType"), ("default", "default")] {
        if !placement[field].is_null() {
            spec["placement"][name] = placement[field].clone();
        }
    }
    if let Some(use_kustomize) = policy.placement.use_kustomize() {
        spec["placement"]["useKustomize"] = use_kustomize.into();
    }
    if let Some(serialize) = policy.serialize_namespace {
        spec["serializeNamespace"] = serialize.into();
    }
    json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitTarget",
        "metadata": {"name": "apps"}, "spec": spec,
    })
}

fn prune(mode: PruneMode) -> &'static str {
    match mode {
        PruneMode::Never => "Never",
        PruneMode::Created => "Created",
        PruneMode::OnEvent => "OnEvent",
        PruneMode::Always => "Always",
    }
}
