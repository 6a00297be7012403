//! The one branch and its one target.

use std::collections::BTreeSet;
use std::sync::Arc;

use kustomize::{PatchMode, WriteOptions};
use manifests::TypeCatalog;
use model::applications::Applications;
use model::applier_build::{ApplierBuild, FileSelection, Naming, Overrides};
use model::live_appliers::LiveAppliers;
use model::{
    ApplierKind, ApplierOwner, Capture, ClaimKey, Collection, FolderPath, GitBranchKey, Namespace,
    ObjectName, RepositoryUrl, Scope, Selector, ServedType, Sharing, TargetKey,
};
use serde_json::{Value, json};
use writer::applier::Coordination;
use writer::{BranchIdentity, CommitWindow, Settings, TargetConfig};

use crate::objects::{APP, NAMESPACE, WEB, data, document, served};

pub(crate) fn identity() -> BranchIdentity {
    BranchIdentity {
        key: GitBranchKey::new(namespace(), ObjectName::new("live").unwrap()),
        repository: RepositoryUrl::new("https://git.example.com/x.git")
            .unwrap()
            .id(),
        branch: crate::server::main(),
        parent: None,
    }
}

pub(crate) fn settings() -> Settings {
    Settings {
        buffer_limit: 1024 * 1024,
        item_charge: 1024,
        push_cooldown: 5_000,
        retry_first: 10_000,
        retry_longest: 300_000,
        refresh_interval: Some(600_000),
        cycle_budget: 300_000,
        jitter_seed: 7,
        own_namespace: None,
    }
}

pub(crate) fn key() -> TargetKey {
    TargetKey::new(namespace(), ObjectName::new("a").unwrap())
}

pub(crate) fn folder() -> FolderPath {
    FolderPath::new("a").unwrap()
}

pub(crate) fn config(capture: &Capture, coordination: Coordination) -> TargetConfig {
    TargetConfig {
        email_domain: None,
        coordination: Some(coordination),
        prune_limit: None,
        capture: Arc::new(capture.clone()),
        key: key(),
        folder: folder(),
        window: CommitWindow {
            idle: 5_000,
            longest: 60_000,
        },
        prune: manifests::PruneMode::Always,
        serialize_namespace: None,
        source_namespaces: BTreeSet::new(),
        placement: manifests::Placement::default(),
        kustomize: WriteOptions {
            patches: PatchMode::Author,
            ..WriteOptions::default()
        },
        cluster: String::new(),
        wording: writer::commit_message::MessageTemplates::default(),
        encryption: None,
        suspended: false,
    }
}

pub(crate) fn catalog() -> TypeCatalog {
    let mut catalog = TypeCatalog::default();
    for name in [APP, WEB] {
        catalog.insert(&served(name));
    }
    catalog
}

pub(crate) fn collection(served: &ServedType) -> Collection {
    Collection {
        type_id: served.type_id.clone(),
        scope: Scope::Namespace(namespace()),
        selector: Selector::everything(),
    }
}

/// Returns the Kustomization that applies the folder.
pub(crate) fn owner() -> ApplierOwner {
    ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: "apps".to_owned(),
    }
}

/// Returns its build, with a patch that adds a hidden value to [`WEB`].
pub(crate) fn build(hidden: Option<(&str, &str)>) -> ApplierBuild {
    let patch = hidden.map(|(key, secret)| match key {
        "args" => json!([{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": secret}]),
        _ => document(WEB, &data(&[(key, secret)])),
    });
    let entry = |patch: Value| json!({"patch": patch.to_string(), "target": {"kind": "Deployment", "name": WEB}});

    ApplierBuild {
        owner: owner(),
        path: folder(),
        files: FileSelection {
            is_recursive: true,
            ..FileSelection::default()
        },
        naming: Naming::default(),
        components: Vec::new(),
        overrides: Overrides {
            patches: patch.map(entry).into_iter().collect(),
            ..Overrides::default()
        },
        ignored: Vec::new(),
        unmodelled: None,
        decryption: model::applier_build::Decryption::Unknown,
        git_credential: None,
    }
}

/// Gives the Kustomization these live patches and a parent, and lets edits go to its settings.
pub(crate) fn share_with_parent(sharing: &mut Sharing, patches: Vec<Value>) {
    let parent = ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: "cluster".to_owned(),
    };
    let at = |path: &str| ApplierBuild {
        path: FolderPath::new(path).unwrap(),
        ..build(None)
    };
    let (mut own, mut of_parent) = (at(&format!("a/{NAMESPACE}")), at("a/cluster"));
    (own.overrides.patches, of_parent.owner) = (patches, parent.clone());
    sharing.builds = vec![own, of_parent];

    let live = LiveAppliers {
        builds: sharing.builds.clone(),
        parents: [parent.clone()].into(),
        parent_of: [(owner(), parent)].into(),
        is_complete: true,
        takes_all_routes: true,
        ..LiveAppliers::default()
    };
    sharing.applications = Some(Arc::new(Applications {
        target: Some(key()),
        are_known: true,
        namespaces: [(NAMESPACE.to_owned(), vec![owner()])].into(),
        live: Some(Arc::new(live)),
        ..Applications::default()
    }));
}

pub(crate) fn claim() -> ClaimKey {
    ClaimKey {
        kind: ApplierKind::Flux,
        namespace: namespace(),
        name: ObjectName::new("apps").unwrap(),
    }
}

fn namespace() -> Namespace {
    Namespace::new(NAMESPACE).unwrap()
}
