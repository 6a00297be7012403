//! Random folders and batches: planning is independent of order, idempotent and replayable.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "helpers of a test fail the test"
)]

use std::sync::Arc;

use manifests::plan::{FileContent, Intent, Mode, Outcome, Policy, PruneMode};
use manifests::{Decision, Folder, TypeCatalog};
use model::sanitize::sanitize;
use model::{
    Collection, DesiredObject, FilesInMemory, FolderPath, LiveObject, Namespace, ObjectName,
    RepoPath, ResourceId, Scope, Selector, ServedType, TypeId,
};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

fn served(kind: &str) -> ServedType {
    let (group, resource) = match kind {
        "ConfigMap" => ("", "configmaps"),
        _ => ("apps", "deployments"),
    };
    ServedType {
        type_id: TypeId::new(group, resource),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespaced: true,
        sensitive: false,
    }
}

fn policy() -> Policy {
    let types = [served("ConfigMap"), served("Deployment")];
    let mut policy = Policy::new(FolderPath::root(), types.iter().collect::<TypeCatalog>());
    policy.prune = PruneMode::Always;
    policy
}

fn config_map(index: u8, data: &[String]) -> Value {
    let data: serde_json::Map<String, Value> = data
        .iter()
        .enumerate()
        .map(|(at, text)| (format!("k{at}"), Value::String(text.clone())))
        .collect();
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("c{index}"), "namespace": "team"}, "data": data})
}

fn deployment(index: u8, texts: &[String], count: u8) -> Value {
    let containers: Vec<Value> = texts
        .iter()
        .enumerate()
        .map(|(at, text)| json!({"name": format!("n{}", (at * 7 + usize::from(count)) % 9), "image": text, "args": texts}))
        .collect();
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": format!("d{index}"), "namespace": "team"},
        "spec": {"replicas": count, "template": {"spec": {"containers": containers}}},
    })
}

/// Objects with few distinct names, so that desired and existing objects overlap.
fn manifest() -> impl Strategy<Value = Value> {
    let text = prop_oneof![
        "[a-z0-9:./-]{0,8}",
        Just("on".to_owned()),
        Just("a\nb\n".to_owned()),
        Just("x: y # z".to_owned()),
    ];
    (
        0_u8..6,
        proptest::collection::vec(text, 0..4),
        any::<bool>(),
        0_u8..9,
    )
        .prop_map(|(index, texts, map, count)| {
            if map {
                config_map(index, &texts)
            } else {
                deployment(index, &texts, count)
            }
        })
}

fn object(value: &Value) -> Arc<DesiredObject> {
    let live = LiveObject {
        served: Arc::new(served(value["kind"].as_str().unwrap())),
        value: value.as_object().unwrap().clone(),
    };
    Arc::new(sanitize(&live).unwrap())
}

fn id(value: &Value) -> ResourceId {
    ResourceId {
        type_id: served(value["kind"].as_str().unwrap()).type_id,
        namespace: Some(Namespace::new("team").unwrap()),
        name: ObjectName::new(value["metadata"]["name"].as_str().unwrap()).unwrap(),
    }
}

/// Puts documents, each identity once, into files of several documents with comments.
fn folder(manifests: &[Value], files: u8) -> FilesInMemory {
    let mut texts: Vec<String> = vec![String::new(); usize::from(files)];
    let mut seen = std::collections::BTreeSet::new();
    for (at, value) in manifests
        .iter()
        .filter(|value| seen.insert(id(value)))
        .enumerate()
    {
        let count = texts.len();
        let text = &mut texts[at % count];
        if !text.is_empty() {
            text.push_str("---\n");
        }
        text.push_str("# a person's remark\n");
        text.push_str(
            &yaml::canonical(value.as_object().unwrap()).replace("kind:", "# kind\nkind:"),
        );
    }
    texts
        .into_iter()
        .enumerate()
        .filter(|(_, text)| !text.is_empty())
        .map(|(at, text)| {
            (
                RepoPath::new(format!("f{at}.yaml")).unwrap(),
                text.into_bytes(),
            )
        })
        .collect()
}

fn plan(files: &FilesInMemory, intents: &[Intent], policy: &Policy, mode: Mode) -> Outcome {
    let mut folder = Folder::new(policy.folder.clone());
    manifests::plan(&mut folder, files.tree(), intents, policy, mode, None).unwrap()
}

fn committed(files: &FilesInMemory, outcome: &Outcome) -> FilesInMemory {
    let mut files = files.clone();
    for edit in &outcome.edits {
        match &edit.content {
            FileContent::Plain(bytes) => files.put(&edit.path, bytes.as_slice()),
            FileContent::Encrypted(bytes) => files.put(&edit.path, bytes.as_bytes()),
            FileContent::Removed => files.remove(&edit.path),
        }
    }
    files
}

fn count_comments(files: &FilesInMemory) -> usize {
    files
        .files
        .paths()
        .iter()
        .filter_map(|path| files.bytes(path))
        .map(|bytes| String::from_utf8_lossy(bytes).matches("# a person").count())
        .sum()
}

/// The same cases in every run, except where more are asked for by `PROPTEST_CASES`.
fn config() -> ProptestConfig {
    let asked = ProptestConfig::default();
    let more = asked.cases > 400;
    ProptestConfig {
        cases: asked.cases.max(400),
        rng_seed: if more {
            asked.rng_seed
        } else {
            RngSeed::Fixed(1)
        },
        failure_persistence: None,
        ..asked
    }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn planning_is_order_independent_idempotent_and_replayable(
        present in proptest::collection::vec(manifest(), 0..10),
        wanted in proptest::collection::vec(manifest(), 0..8),
        removed in proptest::collection::vec(manifest(), 0..4),
        files in 1_u8..4,
        sweep in any::<bool>(),
        turn in any::<prop::sample::Index>(),
    ) {
        let before = folder(&present, files);
        let mut seen = std::collections::BTreeSet::new();
        let mut intents: Vec<Intent> = wanted.iter().filter(|value| seen.insert(id(value))).map(|value| Intent::whole(object(value))).collect();
        intents.extend(removed.iter().map(|value| Intent::Remove { id: id(value) }));
        if sweep {
            let collection = Collection { type_id: TypeId::new("", "configmaps"), scope: Scope::AllNamespaces, selector: Selector::everything() };
            intents.push(Intent::Sweep { collection, objects: Vec::new(), protected: removed.iter().take(1).map(id).collect() });
        }
        let outcome = plan(&before, &intents, &policy(), Mode::Apply);
        prop_assert_eq!(outcome.refusals().next(), None);
        let after = committed(&before, &outcome);

        let mut turned = intents.clone();
        if !turned.is_empty() {
            turned.rotate_left(turn.index(intents.len()));
            turned.reverse();
        }
        prop_assert_eq!(&plan(&before, &turned, &policy(), Mode::Preview), &outcome);
        prop_assert_eq!(&plan(&before, &turned, &policy(), Mode::Explain), &outcome);

        let replayed = plan(&before, &[Intent::Replay(outcome.decided.clone())], &policy(), Mode::Apply);
        prop_assert_eq!(&committed(&before, &replayed), &after);
        prop_assert!(plan(&after, &intents, &policy(), Mode::Apply).is_empty());

        // Every desired object is present, and only removed documents lost their comments.
        for value in &wanted {
            if seen.contains(&id(value)) && wanted.iter().find(|other| id(other) == id(value)) == Some(value) {
                let found = plan(&after, &[Intent::whole(object(value))], &policy(), Mode::Apply);
                prop_assert_eq!(&found.decisions[0].decision, &Decision::NoChange);
            }
        }
        let gone = outcome.decisions.iter().filter(|decision| matches!(decision.decision, Decision::Removed { .. })).count();
        prop_assert_eq!(count_comments(&after) + gone, count_comments(&before));
    }
}
