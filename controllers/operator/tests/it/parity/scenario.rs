//! A case that both the command and the branch writer can run.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use differential::plain_folders::case::Case;
use differential::plain_folders::objects::Kind;
use manifests::Intent;
use manifests::folder::built_in_types;
use model::{ResourceId, Sensitivity, ServedType, TypeId};
use serde_json::{Value, json};

/// The files of a tree by their paths.
pub(crate) type Tree = BTreeMap<String, String>;

static BUILT_IN: LazyLock<Vec<ServedType>> =
    LazyLock::new(|| built_in_types(&Sensitivity::default()));

pub(crate) struct Scenario {
    pub(crate) title: String,
    pub(crate) case: Case,
    /// Custom resource types.
    pub(crate) custom: Vec<ServedType>,
    /// Live objects with fields that sanitizing removes, such as an allocated address.
    pub(crate) live: BTreeMap<ResourceId, Value>,
}

impl Scenario {
    /// Expands replays into upserts and removals, since neither writer takes a replay as input.
    pub(crate) fn of(title: String, mut case: Case) -> Self {
        assert!(case.policy.sharing.is_none(), "no writer has an applier");
        for intent in std::mem::take(&mut case.intents) {
            let Intent::Replay(decided) = intent else {
                case.intents.push(intent);
                continue;
            };
            let removals = decided.removals.into_iter();
            case.intents
                .extend(decided.upserts.into_iter().map(Intent::Upsert));
            case.intents
                .extend(removals.map(|one| Intent::Remove { id: one.id }));
        }
        let mut custom: Vec<_> = Kind::ALL.iter().map(|kind| kind.served()).collect();
        custom.retain(|kind| BUILT_IN.iter().all(|other| other.type_id != kind.type_id));
        Self {
            title,
            case,
            custom,
            live: BTreeMap::new(),
        }
    }

    pub(crate) fn before(&self) -> Tree {
        let mut tree = Tree::from([("above.txt".to_owned(), "not ours\n".to_owned())]);
        for path in self.case.before.files.paths() {
            let bytes = self.case.before.bytes(&path).unwrap().to_vec();
            tree.insert(path.to_string(), String::from_utf8(bytes).unwrap());
        }
        tree
    }

    pub(crate) fn types(&self) -> impl Iterator<Item = &ServedType> {
        BUILT_IN.iter().chain(&self.custom)
    }

    pub(crate) fn served(&self, id: &TypeId) -> &ServedType {
        self.types().find(|served| served.type_id == *id).unwrap()
    }

    /// Returns a CustomResourceDefinition for each custom kind.
    pub(crate) fn definitions(&self) -> impl Iterator<Item = Value> {
        self.custom.iter().map(|served| {
            let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
            json!({
                "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                "metadata": {"name": served.type_id.to_string()},
                "spec": {
                    "group": &*served.type_id.group,
                    "scope": if served.namespaced { "Namespaced" } else { "Cluster" },
                    "names": {"kind": served.kind, "plural": &*served.type_id.resource},
                    "versions": [{
                        "name": served.version, "served": true, "storage": true,
                        "schema": {"openAPIV3Schema": schema},
                    }],
                },
            })
        })
    }
}

pub(crate) fn read_tree(root: &Path) -> Tree {
    let (mut tree, mut open) = (Tree::new(), vec![root.to_owned()]);
    while let Some(path) = open.pop() {
        if path.is_dir() {
            open.extend(fs::read_dir(path).unwrap().map(|it| it.unwrap().path()));
        } else {
            let name = path.strip_prefix(root).unwrap().display().to_string();
            tree.insert(name, fs::read_to_string(&path).unwrap());
        }
    }
    tree
}
