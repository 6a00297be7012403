//! The direction of dependencies, read from `cargo metadata`. `docs/contributing/architecture.md` says why.

#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, Package, PackageId};

/// Crates that speak with a Kubernetes API server, or describe its objects. For all others that protocol does
/// not exist.
const SPEAK_KUBERNETES: &[&str] = &[
    "applier",
    "applier-api",
    "kubectl-reverser",
    "client",
    "layered-secrets",
    "source",
    "reconcilers",
    "aggregation",
    "apiservice",
    "crds",
    "gitops-reverser",
];

/// Crates that decide and therefore reach nothing that acts.
const PURE: &[&str] = &[
    "model",
    "policy",
    "sops",
    "manifests",
    "planning",
    "helm",
    "routes",
    "deployed",
    "kustomize",
    "label-selector",
    "yaml",
    "templates",
];

/// Libraries that draw randomness themselves, with the one pure crate that may use each. `age` makes the
/// ephemeral keys of a wrapped data key; what it reaches is its own affair.
const DRAWS_ITSELF: &[(&str, &str)] = &[("age", "sops")];

/// Libraries whose way to a random number generator is a feature that somebody else in the workspace switches
/// on, the SSH library here; what the pure crates use of them draws nothing.
const OFFERS_RANDOMNESS: &[&str] = &["crypto-common"];

/// What a pure crate must not reach, also through others.
const IMPURE: &[&str] = &[
    "async-std",
    "chrono",
    "fastrand",
    "getrandom",
    "gix",
    "gix-transport",
    "h2",
    "hyper",
    "jiff",
    "k8s-openapi",
    "kube",
    "kube-client",
    "mio",
    "rand",
    "reqwest",
    "smol",
    "socket2",
    "tempfile",
    "time",
    "tokio",
    "ureq",
];

/// What a pure crate must not call in the standard library.
const IMPURE_CALLS: &[&str] = &[
    "std::fs",
    "std::net",
    "std::env",
    "std::process",
    "std::thread",
    "SystemTime::now",
    "Instant::now",
    "std::io::stdin",
];

/// The operator's parts, which nobody who installs the plugin should have to compile.
const OPERATOR_ONLY: &[&str] = &[
    "aggregation",
    "applier",
    "gix",
    "pull-requests",
    "reconcilers",
    "redis",
    "repository",
    "reqwest",
    "russh",
    "serving",
    "supervisor",
    "tikv-jemalloc-sys",
    "views",
    "writer",
    "writer-state",
];

/// Words of our domain that the generic API server must not know.
const DOMAIN_WORDS: &[&str] = &[
    "gitops",
    "gitbranch",
    "gittarget",
    "gitprovider",
    "kubeprovider",
    "watchrule",
    "reverser",
    "configbutler",
    "branchstatus",
];

fn metadata() -> Metadata {
    MetadataCommand::new()
        .manifest_path(root().join("Cargo.toml"))
        .exec()
        .unwrap()
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .unwrap()
        .to_owned()
}

fn product_crates(metadata: &Metadata) -> Vec<&Package> {
    let mut packages = metadata.workspace_packages();
    for directory in ["tests", "tools"] {
        packages.retain(|package| !package.manifest_path.starts_with(root().join(directory)));
    }
    packages
}

#[test]
fn only_the_edges_use_a_kubernetes_client() {
    let metadata = metadata();
    let mut use_it = BTreeSet::new();
    for package in product_crates(&metadata) {
        let uses = package.dependencies.iter().any(|dependency| {
            let client = dependency.name == "kube" || dependency.name.starts_with("kube-");
            client && dependency.kind == DependencyKind::Normal
        });
        if uses {
            use_it.insert(package.name.as_str());
        }
    }
    let allowed: BTreeSet<&str> = SPEAK_KUBERNETES.iter().copied().collect();
    let wrong: Vec<_> = use_it.difference(&allowed).collect();
    assert!(
        wrong.is_empty(),
        "{wrong:?} must not use a Kubernetes client"
    );
    assert!(!use_it.is_empty(), "the check looks for the wrong name");
}

#[test]
fn crates_depend_on_each_other_as_the_architecture_page_draws() {
    let text = std::fs::read_to_string(root().join("docs/contributing/architecture.md")).unwrap();
    let drawn: BTreeSet<(&str, &str)> = text
        .lines()
        .flat_map(|line| line.split(';'))
        .filter_map(|edge| edge.trim().split_once(" --> "))
        .flat_map(|(user, used)| used.split(" & ").map(move |used| (user, used)))
        .collect();
    let metadata = metadata();
    let mut actual = BTreeSet::new();
    for package in product_crates(&metadata) {
        let ours = package
            .dependencies
            .iter()
            .filter(|used| used.path.is_some() && used.kind == DependencyKind::Normal);
        actual.extend(ours.map(|used| (package.name.as_str(), used.name.as_str())));
    }
    let different: Vec<_> = drawn.symmetric_difference(&actual).collect();
    assert!(
        different.is_empty(),
        "the graph and the manifests differ in {different:?}"
    );
}

#[test]
fn pure_crates_reach_no_runtime_client_network_or_clock() {
    let metadata = metadata();
    for pure in PURE {
        let names = reached(&metadata, pure, |name| {
            OFFERS_RANDOMNESS.contains(&name)
                || DRAWS_ITSELF.iter().any(|(library, _)| *library == name)
        });
        let wrong: Vec<_> = IMPURE
            .iter()
            .filter(|name| names.contains(**name))
            .collect();
        assert!(wrong.is_empty(), "{pure} reaches {wrong:?}");
    }
}

#[test]
fn the_plugin_has_nothing_of_the_operator() {
    let metadata = metadata();
    let [plugin, operator] =
        ["kubectl-reverser", "gitops-reverser"].map(|it| reached(&metadata, it, |_| false));
    for name in OPERATOR_ONLY {
        assert!(operator.contains(name), "there is no {name} any more");
        assert!(!plugin.contains(name), "the plugin reaches {name}");
    }
}

#[test]
fn only_planning_calls_the_planner() {
    let metadata = metadata();
    let mut callers = product_crates(&metadata);
    callers.retain(|package| {
        let mut sources = sources(package.manifest_path.with_file_name("src").as_str());
        sources.retain(|(path, _)| {
            !path
                .strip_prefix(root())
                .unwrap()
                .iter()
                .any(|it| it == "tests")
        });
        sources.iter().any(|it| it.1.contains("manifests::plan("))
    });
    let names: BTreeSet<_> = callers.iter().map(|it| it.name.as_str()).collect();
    // `helm` plans the edit of a carrier, as a step of `planning`.
    assert_eq!(names, ["helm", "planning"].into());
}

#[test]
fn a_library_that_draws_randomness_itself_has_one_user() {
    let metadata = metadata();
    for (library, user) in DRAWS_ITSELF {
        let users: BTreeSet<&str> = metadata
            .workspace_packages()
            .into_iter()
            .filter(|package| {
                package
                    .dependencies
                    .iter()
                    .any(|used| used.name == *library)
            })
            .map(|package| package.name.as_str())
            .collect();
        assert_eq!(users, BTreeSet::from([*user]));
    }
}

/// `status_store` has channels beside its plain values, so only the direct dependencies are checked: the compiler keeps
/// the machine from naming any other crate.
#[test]
fn the_state_machine_uses_no_runtime_client_network_or_clock() {
    let metadata = metadata();
    let packages = metadata.workspace_packages();
    let machine = packages
        .iter()
        .find(|one| one.name.as_str() == "writer-state");
    for used in &machine.unwrap().dependencies {
        assert!(!IMPURE.contains(&used.name.as_str()), "{}", used.name);
    }
}

#[test]
fn pure_crates_use_no_io_of_the_standard_library() {
    let metadata = metadata();
    let packages = product_crates(&metadata);
    for pure in PURE.iter().chain(&["writer-state"]) {
        let package = packages
            .iter()
            .find(|one| one.name.as_str() == *pure)
            .unwrap();
        for (path, text) in sources(package.manifest_path.with_file_name("src").as_str()) {
            for call in IMPURE_CALLS {
                assert!(!text.contains(call), "{} calls {call}", path.display());
            }
        }
    }
}

#[test]
fn the_generic_api_server_has_no_product_specific_terms() {
    let folders = ["apiserver/aggregation/src", "controllers/serving/src"];
    for (path, text) in folders.into_iter().flat_map(sources) {
        let text = text.to_lowercase();
        for word in DOMAIN_WORDS {
            assert!(!text.contains(word), "{} says {word:?}", path.display());
        }
    }
}

/// Returns the packages that one depends on, also through others, except through those that are opaque.
fn reached<'m>(
    metadata: &'m Metadata,
    start: &str,
    is_opaque: impl Fn(&str) -> bool,
) -> BTreeSet<&'m str> {
    let resolve = metadata.resolve.as_ref().unwrap();
    let nodes: BTreeMap<&PackageId, Vec<&PackageId>> = resolve
        .nodes
        .iter()
        .map(|node| {
            let normal = |dependency: &&cargo_metadata::NodeDep| {
                dependency
                    .dep_kinds
                    .iter()
                    .any(|kind| kind.kind == DependencyKind::Normal)
            };
            (
                &node.id,
                node.deps
                    .iter()
                    .filter(normal)
                    .map(|dependency| &dependency.pkg)
                    .collect(),
            )
        })
        .collect();
    let mut packages = metadata.packages.iter();
    let mut open = vec![&packages.find(|it| it.name.as_str() == start).unwrap().id];
    let mut reached = BTreeSet::new();
    while let Some(id) = open.pop() {
        if reached.insert(id) && !is_opaque(metadata[id].name.as_str()) {
            open.extend(nodes[id].iter().copied());
        }
    }
    reached
        .iter()
        .map(|id| metadata[*id].name.as_str())
        .collect()
}

/// Reads every Rust source below a folder of the repository.
fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    let mut open = vec![root().join(folder)];
    while let Some(folder) = open.pop() {
        for entry in std::fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                open.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                found.push((path.clone(), std::fs::read_to_string(&path).unwrap()));
            }
        }
    }
    assert!(!found.is_empty(), "{folder} holds no sources");
    found
}
