//! Edits of a Service whose Kustomization has settings. The simulation in `writer` has the conflicts with commits.

use std::sync::Arc;

use deployed::FluxSource;
use deployed::spec::flux::Kustomization;
use manifests::folder::built_in_types;
use manifests::{Folder, Intent, Outcome, Policy, TypeCatalog};
use model::applications::Applications;
use model::fields::Ownership;
use model::live_appliers::LiveAppliers;
use model::{
    ApplierBuild, DesiredObject, Edit, FilesInMemory, FolderPath, LiveObject, RefusalCode,
    RepoPath, Sensitivity, Sharing,
};
use serde_json::{Value, json};

use crate::Planner;

const APPLIER: &str = "cluster/shop.yaml";

fn applier(name: &str, settings: &Value) -> Value {
    let mut spec = settings.clone();
    spec["path"] = format!("./{name}").into();
    spec["sourceRef"] = json!({"kind": "GitRepository", "name": "flux-system"});
    json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": name, "namespace": "flux-system"}, "spec": spec})
}

fn build(name: &str, settings: &Value) -> ApplierBuild {
    let deployment =
        Kustomization::read(&applier(name, settings)).deployment(&FluxSource::default());
    deployment.build.unwrap()
}

fn service(tier: &str, target_port: u16) -> Value {
    let port = json!({"name": "http", "port": 80, "protocol": "TCP", "targetPort": target_port});
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"}, "spec": {"ports": [port], "selector": {"tier": tier}}})
}

/// Returns the live Service, all of which Flux has written.
fn live(mut value: Value) -> DesiredObject {
    let ports = json!({r#"k:{"port":80,"protocol":"TCP"}"#: {".": {}, "f:name": {}, "f:port": {}, "f:targetPort": {}}});
    let fields = json!({"f:spec": {"f:ports": ports, "f:selector": {"f:tier": {}}}});
    value["metadata"]["managedFields"] =
        json!([{"manager": "kustomize-controller", "operation": "Apply", "fieldsV1": fields}]);
    let mut types = built_in_types(&Sensitivity::default()).into_iter();
    let live = LiveObject {
        served: types.find(|it| it.kind == "Service").unwrap().into(),
        value: value.as_object().unwrap().clone(),
    };
    let object = model::sanitize::sanitize(&live).unwrap();
    let owner = build("shop", &json!({})).owner;
    object
        .with_applier(Some(owner))
        .with_ownership(&Ownership::of(&live.value))
}

struct Case {
    document: Value,
    in_git: Value,
    /// The settings of the live applier.
    applied: Value,
    is_pulled: bool,
}

impl Case {
    fn new(document: Value, settings: Value) -> Self {
        Self {
            document,
            in_git: settings.clone(),
            applied: settings,
            is_pulled: false,
        }
    }

    fn policy(&self) -> Policy {
        let builds = vec![build("cluster", &json!({})), build("shop", &self.applied)];
        let [parent, child] = [0, 1].map(|at| builds[at].owner.clone());
        let live = LiveAppliers {
            builds: builds.clone(),
            parents: [parent.clone()].into(),
            parent_of: [(child.clone(), parent)].into(),
            is_complete: true,
            takes_all_routes: true,
            ..LiveAppliers::default()
        };
        let applications = Applications {
            are_known: true,
            namespaces: [("shop".to_owned(), vec![child.clone()])].into(),
            substituting: [child].into(),
            live: Some(Arc::new(live)),
            ..Applications::default()
        };

        let types = built_in_types(&Sensitivity::default());
        let mut policy = Policy::new(FolderPath::root(), TypeCatalog::from_iter(&types));
        policy.is_working_copy = self.is_pulled;
        policy.kustomize.keep_substitutions = true;
        policy.sharing = Some(Sharing {
            builds,
            substitutes: true,
            applications: Some(Arc::new(applications)),
            ..Sharing::default()
        });
        policy
    }

    fn plan(&self, before: Value, after: Value) -> Outcome {
        let documents = [
            ("shop/web.yaml", &self.document),
            (APPLIER, &applier("shop", &self.in_git)),
        ];
        let files = FilesInMemory::from_iter(documents.map(|(path, document)| {
            let text = yaml::canonical(document.as_object().unwrap());
            (RepoPath::new(path).unwrap(), text.into_bytes())
        }));
        let intent = Intent::Upsert(Arc::new(Edit::between(&live(before), &live(after))));
        let (mut folder, policy) = (Folder::new(FolderPath::root()), self.policy());
        let plan = Planner::new(&mut folder, files.tree()).plan(&[intent], &policy);
        plan.unwrap().outcome
    }
}

fn patched(target_port: u16) -> Value {
    let mut patch = service("", target_port);
    patch["spec"].as_object_mut().unwrap().remove("selector");
    json!({"patches": [{"patch": yaml::canonical(patch.as_object().unwrap()), "target": {"kind": "Service"}}]})
}

fn with_variable(tier: &str) -> Value {
    json!({"postBuild": {"substitute": {"TIER": tier}}})
}

#[track_caller]
fn assert_written(outcome: &Outcome, line: &str) {
    assert_eq!(outcome.refusals().next(), None);
    let files = Vec::from_iter(outcome.contents());
    let [(path, Some(bytes))] = &files[..] else {
        panic!("{:?}", outcome.decisions);
    };
    let text = String::from_utf8_lossy(bytes);
    assert!(
        path.as_str() == APPLIER && text.contains(line),
        "{path}: {text}"
    );
}

#[track_caller]
fn assert_refused(outcome: &Outcome) {
    let code = outcome.refusals().next().map(|it| it.code);
    assert_eq!(
        (code, outcome.edits.len()),
        (Some(RefusalCode::SuppliedByApplier), 0)
    );
}

#[test]
fn an_item_that_its_manager_knows_by_its_port_is_edited_in_the_patch() {
    let case = Case::new(service("web", 8000), patched(8001));
    let outcome = case.plan(service("web", 8001), service("web", 8002));
    assert_written(&outcome, "targetPort: 8002");
}

#[test]
fn an_old_value_that_no_commit_deploys_is_refused() {
    let case = Case::new(service("web", 8000), patched(8001));
    assert_refused(&case.plan(service("web", 9999), service("web", 8002)));
}

#[test]
fn an_edit_back_to_the_live_setting_changes_the_newer_one_in_git() {
    let case = Case {
        in_git: patched(8002),
        ..Case::new(service("web", 8000), patched(8001))
    };
    let outcome = case.plan(service("web", 8002), service("web", 8001));
    assert_written(&outcome, "targetPort: 8001");
}

#[test]
fn an_edit_back_to_a_setting_that_git_has_dropped_is_reported() {
    let case = Case {
        in_git: json!({}),
        ..Case::new(service("web", 8000), patched(8001))
    };
    assert_refused(&case.plan(service("web", 8000), service("web", 8001)));
}

#[test]
fn pull_writes_a_variable_unless_git_has_a_newer_one() {
    let mut case = Case {
        is_pulled: true,
        ..Case::new(service("${TIER}", 8000), with_variable("blue"))
    };
    let pull = |case: &Case| case.plan(service("blue", 8000), service("green", 8000));
    assert_written(&pull(&case), "TIER: green");

    case.in_git = with_variable("released");
    assert_refused(&pull(&case));
}
