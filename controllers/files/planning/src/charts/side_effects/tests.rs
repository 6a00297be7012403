use std::sync::Arc;

use helm::carrier::Settings;
use helm::{Chart, ChartSource, ReleaseName, RenderRequest};
use manifests::folder::built_in_types;
use manifests::{FileContent, Folder, Intent, TypeCatalog};
use model::{
    Edit, FileTree, FilesInMemory, FolderPath, LiveObject, Namespace, RepoPath, Sensitivity,
};
use serde_json::json;

use super::*;
use crate::{Helm, Planner};

const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}\nspec:\n  values:\n    image: example.com/web:1\n    minReadySeconds: 10\n    env:\n      - {name: DEBUG, value: all}\n";

fn workload(name: &str, values: &Value) -> Value {
    let container = json!({"name": "app", "image": values["image"], "env": values["env"]});
    json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"template": {"spec": {"containers": [container]}}},
    })
}

fn web(values: &Value) -> Value {
    let mut web = workload("web", values);
    web["spec"]["minReadySeconds"] = values["minReadySeconds"].clone();
    web
}

fn worker(values: &Value) -> Value {
    workload("worker", values)
}

/// Returns an object that only the second image has.
fn added(api_version: &str, kind: &str, values: &Value) -> Value {
    let object = json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "extra"}});
    json!((values["image"] == "example.com/web:2").then_some(object))
}

/// Returns the values in Git, with some replaced.
fn values(changes: &Value) -> Value {
    let mut values = yaml::values(RELEASE).unwrap()[0]["spec"]["values"].take();
    values
        .as_object_mut()
        .unwrap()
        .extend(changes.as_object().unwrap().clone());
    values
}

fn new_image() -> Value {
    json!({"image": "example.com/web:2"})
}

fn live(mut value: Value) -> LiveObject {
    value["metadata"]["annotations"] =
        json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "shop"});
    let mut types = built_in_types(&Sensitivity::default()).into_iter();
    let served = types.find(|it| value["kind"] == it.kind).unwrap().into();
    let value = value.as_object().unwrap().clone();
    LiveObject { served, value }
}

/// A chart of the Deployment `web`, and one other object.
struct TwoObjects(fn(&Value) -> Value);

impl Program for TwoObjects {
    fn load(
        &mut self,
        _: &ReleaseName,
        _: &ChartSource,
        _: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        Ok(Arc::default())
    }

    fn render(&mut self, _: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let values = request.values.merged();
        Ok(format!(
            "{}\n---\n{}\n---\neffectiveValues: {values}\n",
            web(&values),
            self.0(&values)
        ))
    }
}

struct Case {
    setting: SideEffects,
    template: fn(&Value) -> Value,
    /// The other object in the cluster.
    live: Result<Option<LiveObject>, LookupError>,
    permission: Result<Permission, LookupError>,
    asked: Vec<String>,
}

impl Default for Case {
    fn default() -> Self {
        Self {
            setting: SideEffects::SameNamespace,
            template: worker,
            live: Ok(Some(live(worker(&values(&json!({})))))),
            permission: Ok(Permission::Granted),
            asked: Vec::new(),
        }
    }
}

impl Cluster for Case {
    fn list(
        &mut self,
        _: &ServedType,
        _: Option<&Namespace>,
        _: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        Ok(Vec::new())
    }

    fn object(
        &mut self,
        _: &ServedType,
        _: &ResourceId,
    ) -> Result<Option<LiveObject>, LookupError> {
        self.live.clone()
    }

    fn editor_may(&mut self, Access { verb, object }: &Access) -> Result<Permission, LookupError> {
        self.asked
            .push(format!("{} {}", verb.as_str(), object.name));
        self.permission.clone()
    }

    fn convert(&mut self, _: &DesiredObject, _: &str) -> Result<Option<DesiredObject>, String> {
        Ok(None)
    }
}

struct Planned {
    /// Empty if nothing is written.
    file: String,
    refusal: Option<model::Refusal>,
    /// The objects in the report for the editor.
    effects: Vec<String>,
    asked: Vec<String>,
}

impl Case {
    /// Plans the edit of `web` that these values would make.
    fn edit(mut self, changes: &Value) -> Planned {
        let [before, after] = [&json!({}), changes]
            .map(|it| model::sanitize::sanitize(&live(web(&values(it)))).unwrap());
        let files = FilesInMemory::from_iter([(
            RepoPath::new("web.yaml").unwrap(),
            RELEASE.as_bytes().to_vec(),
        )]);
        let catalog = TypeCatalog::from_iter(&built_in_types(&Sensitivity::default()));
        let mut policy = Policy::new(FolderPath::root(), catalog);
        policy.edits_helm_values = true;
        let mut settings = Settings {
            side_effects: self.setting,
            ..Settings::default()
        };
        let name = ReleaseName {
            namespace: "shop".to_owned(),
            name: "web".to_owned(),
        };
        let values = helm::DeployedValues::Known {
            current: values(&json!({})),
            others: Vec::new(),
        };
        settings.installed.insert(
            name,
            helm::Installed {
                values,
                ..Default::default()
            },
        );

        let (mut folder, mut program) =
            (Folder::new(FolderPath::root()), TwoObjects(self.template));
        let planner = Planner {
            cluster: Some(&mut self),
            helm: Some(Helm {
                program: &mut program,
                settings: &settings,
                commits: None,
            }),
            ..Planner::new(&mut folder, files.tree())
        };
        let edit = Intent::Upsert(Arc::new(Edit::between(&before, &after)));
        let plan = planner.plan(&[edit], &policy).unwrap();

        let file = match plan.outcome.edits.first().map(|edit| &edit.content) {
            Some(FileContent::Plain(bytes)) => String::from_utf8(bytes.clone()).unwrap(),
            _ => String::new(),
        };
        let effects = plan.helm.iter().flat_map(|report| &report.side_effects);
        let shown = effects.filter(|effect| effect.in_namespace_of.is_some());
        let refusal = plan.outcome.refusals().next().cloned();
        Planned {
            file,
            refusal,
            effects: shown.map(SideEffect::object).collect(),
            asked: self.asked,
        }
    }
}

impl Planned {
    #[track_caller]
    fn is_written(&self, effects: &[&str], asked: &[&str]) {
        assert_eq!(self.refusal, None);
        assert_ne!(self.file, "");
        assert_eq!(self.effects, effects);
        assert_eq!(self.asked, asked);
    }

    #[track_caller]
    fn is_refused(&self, reason: &str) {
        let refusal = self.refusal.as_ref().unwrap();
        assert!(
            refusal.message.contains(reason) && !refusal.waits,
            "{refusal}"
        );
        assert_eq!(self.file, "");
    }
}

fn with_template(template: fn(&Value) -> Value) -> Case {
    Case {
        template,
        live: Ok(None),
        ..Case::default()
    }
}

#[test]
fn a_shared_image_is_written_for_an_editor_who_may_change_the_other_workload() {
    Case::default()
        .edit(&new_image())
        .is_written(&["Deployment/worker"], &["patch worker"]);
}

#[test]
fn a_budget_may_be_added_and_a_workload_or_a_role_may_not() {
    with_template(|values| added("policy/v1", "PodDisruptionBudget", values))
        .edit(&new_image())
        .is_written(&["PodDisruptionBudget/extra (new)"], &["create extra"]);
    with_template(|values| added("apps/v1", "Deployment", values))
        .edit(&new_image())
        .is_refused("Deployment extra is no existing workload");
    with_template(|values| added("rbac.authorization.k8s.io/v1", "Role", values))
        .edit(&new_image())
        .is_refused("Role extra is no existing workload");
}

#[test]
fn another_namespace_changes_only_with_allow_and_is_not_named_to_the_editor() {
    let elsewhere = |setting| Case {
        setting,
        ..with_template(|values| {
            let mut other = worker(values);
            other["metadata"]["namespace"] = "billing".into();
            other
        })
    };
    elsewhere(SideEffects::SameNamespace)
        .edit(&new_image())
        .is_refused("is in another namespace");
    elsewhere(SideEffects::Allow)
        .edit(&new_image())
        .is_written(&[], &[]);
}

#[test]
fn a_hook_may_have_the_tag_in_its_name() {
    let hook = |values: &Value| {
        let tag = values["image"]
            .as_str()
            .and_then(|it| it.rsplit(':').next());
        let name = format!("migrate-{}", tag.unwrap_or_default());
        json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "annotations": {"helm.sh/hook": "pre-upgrade"}}})
    };
    with_template(hook)
        .edit(&new_image())
        .is_written(&["Job/migrate-2 (new)"], &["create migrate-2"]);
}

#[test]
fn a_budget_may_go_and_none_is_taken_over() {
    fn budget(is_rendered: bool) -> Value {
        json!(is_rendered.then(|| json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "extra", "namespace": "shop"}})))
    }
    let beside_a_live_one = |template| Case {
        template,
        live: Ok(Some(live(budget(true)))),
        ..Case::default()
    };
    beside_a_live_one(|values| budget(values["image"] == "example.com/web:1"))
        .edit(&new_image())
        .is_written(&["PodDisruptionBudget/extra (removed)"], &["delete extra"]);

    let added = |values: &Value| budget(values["image"] == "example.com/web:2");
    beside_a_live_one(added)
        .edit(&new_image())
        .is_written(&["PodDisruptionBudget/extra (new)"], &["create extra"]);
    let mut foreign = live(budget(true));
    foreign.value["metadata"]["annotations"]["meta.helm.sh/release-name"] = "other".into();
    let beside_a_foreign_one = Case {
        live: Ok(Some(foreign)),
        ..beside_a_live_one(added)
    };
    beside_a_foreign_one
        .edit(&new_image())
        .is_refused("PodDisruptionBudget extra exists already");
}

#[test]
fn without_the_permission_only_that_field_is_refused() {
    for (permission, reason) in [
        (Ok(Permission::Denied), "may not change Deployment worker"),
        (Ok(Permission::UnknownEditor), "is not known"),
        (
            Err(LookupError::Permanent("403".to_owned())),
            "cannot be checked",
        ),
    ] {
        let case = Case {
            permission,
            ..Case::default()
        };
        let planned = case.edit(&json!({"image": "example.com/web:2", "minReadySeconds": 30}));
        let refusal = planned.refusal.unwrap();
        assert!(
            refusal.message.contains(reason) && !refusal.waits,
            "{refusal}"
        );
        assert_eq!(planned.file, RELEASE.replace("Seconds: 10", "Seconds: 30"));
    }
}

#[test]
fn a_paused_object_does_not_change_even_if_it_has_the_value() {
    let mut paused = worker(&values(&new_image()));
    paused["metadata"]["labels"] = json!({model::pause::LABEL: "true"});
    let case = Case {
        live: Ok(Some(live(paused))),
        ..Case::default()
    };
    case.edit(&new_image())
        .is_refused("Deployment worker is paused");
}

#[test]
fn an_edit_waits_while_the_api_server_does_not_answer() {
    let outage = || LookupError::Transient("timeout".to_owned());
    for case in [
        Case {
            permission: Err(outage()),
            ..Case::default()
        },
        Case {
            live: Err(outage()),
            ..Case::default()
        },
        Case {
            live: Err(outage()),
            setting: SideEffects::Refuse,
            ..Case::default()
        },
    ] {
        let planned = case.edit(&new_image());
        assert!(planned.refusal.unwrap().waits);
        assert_eq!(planned.file, "");
    }
}

#[test]
fn a_change_that_is_live_already_is_no_side_effect_under_any_setting() {
    let replaced = json!({"env": [{"name": "TRACE", "value": "some"}]});
    for setting in [
        SideEffects::Refuse,
        SideEffects::SameNamespace,
        SideEffects::Allow,
    ] {
        for changes in [&new_image(), &replaced] {
            let case = Case {
                setting,
                live: Ok(Some(live(worker(&values(changes))))),
                ..Case::default()
            };
            case.edit(changes).is_written(&[], &[]);
        }
    }
}

#[test]
fn nothing_is_removed_that_the_live_object_still_has() {
    Case::default()
        .edit(&json!({"env": []}))
        .is_refused("of Deployment worker");
    let refusing = Case {
        setting: SideEffects::Refuse,
        ..Case::default()
    };
    refusing
        .edit(&new_image())
        .is_refused("image of Deployment worker");
}
