use std::sync::Arc;

use helm::carrier::Deployed;
use helm::{Chart, ChartSource, RenderRequest};
use manifests::folder::built_in_types;
use manifests::{Folder, Intent, TypeCatalog};
use model::fields::Ownership;
use model::{Edit, FileTree, FilesInMemory, FolderPath, LiveObject, Sensitivity};
use serde_json::json;

use super::*;
use crate::conflicts::{Committer, Range, Step};
use crate::tests::Answers;

const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}\nspec:\n  values:\n    replicas: 2\n";

fn deployment(spec: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"}, "spec": spec})
}

fn secret() -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "web", "namespace": "shop"}})
}

/// A chart whose values are the spec of a Deployment. It also has a Secret with one key.
#[derive(Default)]
struct Echo {
    is_loaded: bool,
    installed: helm::Installed,
}

impl Program for Echo {
    fn installed(
        &mut self,
        _: &helm::carrier::Release,
        _: &ReleaseName,
        _: FileTree<'_>,
        _: &mut helm::Past<'_>,
    ) -> Result<helm::Installed, Failure> {
        Ok(self.installed.clone())
    }

    fn load(
        &mut self,
        _: &ReleaseName,
        _: &ChartSource,
        _: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        self.is_loaded = true;
        Ok(Arc::default())
    }

    fn render(&mut self, _: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let values = request.values.merged();
        let printed = request
            .prints_values
            .then(|| format!("---\neffectiveValues: {values}\n"));
        let mut secret = secret();
        secret["stringData"] = json!({"password": "open"});
        Ok(format!(
            "---\n{}\n---\n{secret}\n{}",
            deployment(&values),
            printed.unwrap_or_default()
        ))
    }
}

/// Returns the listed Deployment with five replicas, which this manager has set.
fn scaled_by(manager: &str) -> Arc<Edit> {
    scaled_with_owner(manager, "f:replicas")
}

/// Returns that Deployment, of whose spec the manager owns only this field.
fn scaled_with_owner(manager: &str, field: &str) -> Arc<Edit> {
    let mut value = deployment(&json!({"replicas": 5}));
    value["metadata"]["managedFields"] = json!([
        {"manager": "helm", "fieldsV1": {"f:metadata": {"f:annotations": {}}}},
        {"manager": manager, "fieldsV1": {"f:spec": {field: {}}}},
    ]);
    installed(value)
}

/// Returns a listed object of the release.
fn installed(mut value: Value) -> Arc<Edit> {
    value["metadata"]["annotations"] =
        json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "shop"});
    let served = built_in_types(&Sensitivity::default())
        .into_iter()
        .find(|it| value["kind"] == it.kind);
    let live = LiveObject {
        served: served.unwrap().into(),
        value: value.as_object().unwrap().clone(),
    };
    Arc::new(
        model::sanitize::sanitize(&live)
            .unwrap()
            .with_ownership(&Ownership::of(&live.value))
            .into(),
    )
}

/// Returns the number of edited files, the first refusal, and whether the chart was needed.
fn outcome_of(
    file: &str,
    intent: Intent,
    deployed: Option<Deployed>,
) -> (usize, Option<RefusalCode>, bool) {
    outcome_with(file, intent, deployed, None)
}

fn outcome_with(
    file: &str,
    intent: Intent,
    deployed: Option<Deployed>,
    live: Option<&Live<'_>>,
) -> (usize, Option<RefusalCode>, bool) {
    let (outcome, is_loaded) = planned(file, intent, deployed, live);
    let refusal = outcome.refusals().next().map(|it| it.code);
    (outcome.edits.len(), refusal, is_loaded)
}

fn planned(
    file: &str,
    intent: Intent,
    deployed: Option<Deployed>,
    live: Option<&Live<'_>>,
) -> (Outcome, bool) {
    planned_for(
        file,
        intent,
        helm::Installed {
            deployed,
            ..Default::default()
        },
        live,
    )
}

fn planned_for(
    file: &str,
    intent: Intent,
    installed: helm::Installed,
    live: Option<&Live<'_>>,
) -> (Outcome, bool) {
    let files =
        FilesInMemory::from_iter([(RepoPath::new("web.yaml").unwrap(), file.as_bytes().to_vec())]);
    let mut policy = Policy::new(
        FolderPath::root(),
        TypeCatalog::from_iter(&built_in_types(&Sensitivity::default())),
    );
    policy.edits_helm_values = true;
    Arc::make_mut(&mut policy.capture).withholds_passwords = true;
    let (mut folder, mut program, mut settings) = (
        Folder::new(FolderPath::root()),
        Echo::default(),
        Settings::default(),
    );
    let name = ReleaseName {
        namespace: "shop".to_owned(),
        name: "web".to_owned(),
    };
    program.installed = installed.clone();
    settings.installed.insert(name, installed);
    let mut cluster = Answers::default();
    let planner = Planner {
        cluster: Some(&mut cluster),
        helm: Some(Helm {
            program: &mut program,
            settings: &settings,
            commits: None,
        }),
        live,
        ..Planner::new(&mut folder, files.tree())
    };
    let outcome = planner.plan(&[intent], &policy).unwrap().outcome;
    (outcome, program.is_loaded)
}

#[test]
fn only_an_editors_field_is_rendered_and_written() {
    let of = |file, manager| outcome_of(file, Intent::Upsert(scaled_by(manager)), None);
    assert_eq!(of(RELEASE, "kubectl-edit"), (1, None, true));
    for manager in ["helm", "helm-controller", "kube-controller-manager"] {
        assert_eq!(of(RELEASE, manager), (0, None, false), "{manager}");
    }
    assert_eq!(
        of("", "kubectl-edit"),
        (0, None, false),
        "chart output gets no document"
    );
}

#[test]
fn what_helm_has_deployed_is_no_edit() {
    let [none, two, five] = [json!({}), json!({"replicas": 2}), json!({"replicas": 5})]
        .map(|it| deployment(&it).to_string());
    let of = |deployed| {
        outcome_of(
            RELEASE,
            Intent::Upsert(scaled_by("kubectl-edit")),
            Some(deployed),
        )
    };
    let after_five = |current| {
        of(Deployed::Known {
            current,
            older: vec![five.clone()],
        })
    };
    assert_eq!(after_five(two), (1, None, true));
    assert_eq!(after_five(five.clone()), (0, None, true), "Git is ahead");
    assert_eq!(after_five(none), (0, None, false), "a leftover");
    assert_eq!(
        of(Deployed::Unreadable(String::new())),
        (0, Some(RefusalCode::GitMayBeAhead), false)
    );
}

#[test]
fn what_a_post_renderer_may_reach_is_refused() {
    for (target, is_reached) in [
        ("{kind: Deployment}", true),
        ("{name: w.*}", true),
        ("{kind: Service}", false),
        ("{name: db}", false),
        (
            "{}\n        patch: '[{op: remove, path: /spec/paused}]'",
            false,
        ),
        (
            "{}\n        patch: '{kind: Deployment, spec: {paused: true}}'",
            false,
        ),
        (
            "{}\n        patch: '{kind: Deployment, spec: {replicas: 2}}'",
            true,
        ),
    ] {
        let file = format!(
            "{RELEASE}  postRenderers:\n  - kustomize:\n      patches:\n      - target: {target}\n"
        );
        let (_, refusal, _) = outcome_of(&file, Intent::Upsert(scaled_by("kubectl-edit")), None);
        assert_eq!(
            refusal,
            is_reached.then_some(RefusalCode::SuppliedByApplier),
            "{target}"
        );
    }
}

#[test]
fn a_deletion_is_refused() {
    let id = scaled_by("helm").id().clone();
    assert_eq!(
        outcome_of(RELEASE, Intent::Remove { id }, None),
        (0, Some(RefusalCode::HelmValues), true)
    );
}

/// One earlier commit, with this replica count.
struct Before(&'static str);

impl Commits for Before {
    fn tip(&self) -> Option<model::CommitId> {
        model::CommitId::new("1".repeat(40)).ok()
    }

    fn parent(&self, _: &model::CommitId) -> Option<model::CommitId> {
        None
    }

    fn read(&self, _: &model::CommitId, visit: &mut dyn FnMut(FileTree<'_>)) {
        let file = RELEASE.replace("replicas: 2", &format!("replicas: {}", self.0));
        visit(
            FilesInMemory::from_iter([(RepoPath::new("web.yaml").unwrap(), file.into_bytes())])
                .tree(),
        );
    }
}

#[test]
fn an_earlier_commit_explains_the_replaced_value_also_in_a_replay() {
    let field = model::FieldPath::of_keys(&["spec", "replicas"]);
    let replaced = model::edit::OldValue {
        field: field.clone(),
        old: model::edit::Old::Applied(3.into()),
    };
    let edit = Intent::Upsert(
        scaled_by("kubectl")
            .only(vec![field])
            .with_old_values(vec![replaced])
            .into(),
    );
    let replay = Intent::Replay(manifests::DecidedActions::capturing(std::slice::from_ref(
        &edit,
    )));
    for intent in [edit, replay] {
        let after = |count| {
            outcome_with(
                RELEASE,
                intent.clone(),
                None,
                Some(&Live::new(&Before(count))),
            )
        };
        assert_eq!(after("3"), (1, None, true));
        assert_eq!(after("4"), (0, Some(RefusalCode::SuppliedByApplier), true));
    }
}

#[test]
fn a_snapshot_does_not_undo_a_revert() {
    let after = |count| {
        outcome_with(
            RELEASE,
            Intent::Upsert(scaled_by("kubectl")),
            None,
            Some(&Live::new(&Before(count))),
        )
        .0
    };
    assert_eq!((after("4"), after("5")), (1, 0));
}

#[test]
fn a_snapshot_writes_nothing_beside_hidden_values_without_a_stored_release() {
    let file = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: web}}]\n");
    let (listed, live) = (scaled_by("kubectl"), Live::new(&Before("2")));
    let rendered = Some(Deployed::Known {
        current: deployment(&json!({"replicas": 2})).to_string(),
        older: Vec::new(),
    });
    let (intent, written) = (Intent::Upsert(listed), file.replace(": 2", ": 5"));
    let in_git = outcome_with(&written, intent.clone(), rendered.clone(), Some(&live));
    assert_eq!(in_git, (0, None, true));
    let (outcome, _) = planned(&file, intent, rendered, Some(&live));
    let codes = Vec::from_iter(outcome.refusals().map(|it| it.code));
    assert_eq!(codes, [RefusalCode::HelmValues]);
    assert!(outcome.edits.is_empty());
}

#[test]
fn an_unowned_count_beside_hidden_values_is_refused() {
    let file = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: web}}]\n");
    let listed = scaled_with_owner("helm", "f:template");
    assert!(listed.has_unmanaged_replicas());
    let live = Live::new(&Before("2"));
    assert_eq!(
        outcome_with(&file, Intent::Upsert(listed), None, Some(&live)),
        (0, Some(RefusalCode::HelmValues), true)
    );
}

#[test]
fn without_an_applier_a_watched_edit_beside_an_unread_source_is_refused() {
    let edit = scaled_by("kubectl").only(vec![model::FieldPath::of_keys(&["spec", "replicas"])]);
    assert_eq!(edit.applier(), None);
    let (edit, live) = (Intent::Upsert(edit.into()), Live::new(&Before("2")));
    let beside = |line: &str| {
        let (files, refusal, _) =
            outcome_with(&format!("{RELEASE}{line}"), edit.clone(), None, Some(&live));
        (files, refusal)
    };
    assert_eq!(
        beside("  valuesFrom: [{kind: Secret, name: web}]\n"),
        (0, Some(RefusalCode::HelmValues))
    );
    assert_eq!(beside("    script: echo ${HOME}\n"), (1, None));
    let deployed = RELEASE.replace(": 2", ": 5") + "  valuesFrom: [{kind: Secret, name: web}]\n";
    let (files, refusal, _) = outcome_with(&deployed, edit.clone(), None, Some(&live));
    assert_eq!((files, refusal), (0, None), "a commit was applied");
}

#[test]
fn a_removed_key_that_git_has_as_string_data_is_refused() {
    let file = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: web}}]\n");
    let edit = installed(secret()).only(vec![model::FieldPath::of_keys(&["data", "password"])]);
    let live = Live::new(&Before("2"));
    let (_, refusal, _) = outcome_with(&file, Intent::Upsert(edit.into()), None, Some(&live));
    assert_eq!(refusal, Some(RefusalCode::HelmValues));
}

#[test]
fn a_deployed_value_is_hidden_unless_a_commit_has_it() {
    let edit =
        Arc::new(scaled_by("kubectl").only(vec![model::FieldPath::of_keys(&["spec", "replicas"])]));
    for (deployed, is_written) in [(2, true), (3, true), (4, false)] {
        let values = helm::DeployedValues::Known {
            current: json!({"replicas": deployed}),
            others: Vec::new(),
        };
        let (outcome, _) = planned_for(
            RELEASE,
            Intent::Upsert(Arc::clone(&edit)),
            helm::Installed {
                deployed: None,
                parameters: Vec::new(),
                values,
            },
            Some(&Live::new(&Before("3"))),
        );
        assert_eq!(
            (!outcome.edits.is_empty(), outcome.refusals().count() == 0),
            (is_written, is_written),
            "{deployed}"
        );
    }
}

#[test]
fn the_text_of_an_earlier_revision_is_written_only_if_a_commit_has_it() {
    let edit = installed(deployment(&json!({"replicas": "earlier-text"})));
    let edit = Arc::new(edit.only(vec![model::FieldPath::of_keys(&["spec", "replicas"])]));
    for (committed, files) in [("earlier-text", 1), ("3", 0)] {
        let values = helm::DeployedValues::Known {
            current: json!({"replicas": 2}),
            others: vec![json!({"gone": ["earlier-text"]})],
        };
        let (outcome, _) = planned_for(
            RELEASE,
            Intent::Upsert(Arc::clone(&edit)),
            helm::Installed {
                deployed: None,
                parameters: Vec::new(),
                values,
            },
            Some(&Live::new(&Before(committed))),
        );
        assert_eq!(
            (outcome.edits.len(), outcome.refusals().count()),
            (files, 1 - files)
        );
    }
}

#[test]
fn a_hidden_value_is_not_copied_into_another_object_of_its_namespace() {
    let release = format!("{RELEASE}  valuesFrom: [{{kind: Secret, name: values}}]\n");
    let values =
        json!({"replicas": 2, "auth": {"token": "kettle-orchard"}, "domain": "shop.example"});

    for (namespace, text, files) in [
        ("shop", "kettle-orchard", 0),
        ("shop", "shop.example", 1),
        ("blog", "kettle-orchard", 1),
    ] {
        let mut copy = deployment(&json!({"note": text}));
        copy["metadata"] = json!({"name": "copy", "namespace": namespace});
        let installed = helm::Installed {
            values: helm::DeployedValues::Known {
                current: values.clone(),
                others: Vec::new(),
            },
            ..Default::default()
        };
        let intent = Intent::whole(crate::tests::object(&copy.to_string()));
        let (outcome, _) = planned_for(&release, intent, installed, Some(&Live::new(&Before("2"))));
        let counts = (outcome.edits.len(), outcome.differences.omitted.len());
        assert_eq!(counts, (files, 1 - files), "{namespace} {text}");
    }
}

#[test]
fn a_snapshot_does_not_undo_a_force_push() {
    let with_deployed = |count: u8| {
        let deployed = Deployed::Known {
            current: deployment(&json!({"replicas": count})).to_string(),
            older: Vec::new(),
        };
        outcome_with(
            RELEASE,
            Intent::Upsert(scaled_by("kubectl")),
            Some(deployed),
            Some(&Live::new(&Before("2"))),
        )
        .0
    };
    assert_eq!((with_deployed(2), with_deployed(3)), (1, 0));
}

/// Three commits, of which the second is invalid YAML.
struct Repaired;

impl Commits for Repaired {
    fn since(&self, _: &model::Timing) -> Range {
        let step = |(from, to)| Step {
            from: Some(commit(from)),
            to: Some(commit(to)),
            made_by: Committer::Other,
        };
        Range {
            steps: [("2", "3"), ("1", "2")].map(step).into(),
            has_gap: false,
        }
    }

    fn tip(&self) -> Option<model::CommitId> {
        Some(commit("3"))
    }

    fn parent(&self, _: &model::CommitId) -> Option<model::CommitId> {
        None
    }

    fn read(&self, id: &model::CommitId, visit: &mut dyn FnMut(FileTree<'_>)) {
        Before(if *id == commit("2") { "[" } else { "2" }).read(id, visit);
    }
}

fn commit(digit: &str) -> model::CommitId {
    model::CommitId::new(digit.repeat(40)).unwrap()
}

#[test]
fn a_replayed_edit_does_not_yield_to_broken_yaml_and_its_repair() {
    let mut edit =
        scaled_by("kubectl").only(vec![model::FieldPath::of_keys(&["spec", "replicas"])]);
    edit.timing = model::Timing::late(Some(commit("1")));
    let live = Live::new(&Repaired);
    assert_eq!(
        outcome_with(RELEASE, Intent::Upsert(edit.into()), None, Some(&live)),
        (1, None, true)
    );
}

#[test]
fn an_edit_does_not_overtake_one_of_its_release() {
    let (object, mut live) = (scaled_by("kubectl"), Live::new(&Before("2")));
    live.waiting.insert(
        release_key(&object),
        refused(object.id(), IssueKind::HelmChartUnavailable, "", ""),
    );
    assert_eq!(
        outcome_with(RELEASE, Intent::Upsert(object), None, Some(&live)),
        (0, Some(RefusalCode::HelmValues), false)
    );
}
