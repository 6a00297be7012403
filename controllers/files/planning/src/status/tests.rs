use model::capture::FolderKind;
use model::{
    Capture, FilesInMemory, LiveObject, Namespace, ObjectName, RepoPath, ServedType, Sharing,
    TypeId,
};
use serde_json::{Value, json};

use super::*;

const FLUX: &str = "kustomize-controller";
const KUBECTL: &str = "kubectl-edit";

/// The ConfigMap `web`, which Flux applies. Its only key is `a`, unless a test adds one.
#[derive(Default)]
struct Case {
    /// The key, the value and a field manager. Empty if the object does not exist.
    live: Vec<(&'static str, &'static str, &'static str)>,
    /// The document's data at the tip, or null without a document.
    tip: Value,
    /// The same at the applied commit, if that is not the tip.
    applied: Option<Value>,
    notes: Vec<Note>,
    is_skipped: bool,
}

fn served() -> Arc<ServedType> {
    Arc::new(ServedType {
        type_id: TypeId::new("", "configmaps"),
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    })
}

fn config_map(data: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"}, "data": data})
}

fn path() -> RepoPath {
    RepoPath::new("apps/web.yaml").unwrap()
}

fn commit(data: &Value) -> FilesInMemory {
    let mut files = FilesInMemory::default();
    if !data.is_null() {
        files.put(
            &path(),
            yaml::canonical(config_map(data).as_object().unwrap()).into_bytes(),
        );
    }
    files
}

fn note(code: RefusalCode, key: &str) -> Note {
    Note {
        code,
        is_deletion: false,
        fields: vec![format!(".data.{key}").into()],
    }
}

fn policy(types: &[&ServedType]) -> Policy {
    let catalog: manifests::TypeCatalog = types.iter().copied().collect();
    let mut policy = Policy::new(path().parent(), catalog);
    policy.prune = manifests::PruneMode::OnEvent;
    policy.capture = Arc::new(Capture {
        edits_only: true,
        ..Capture::default()
    });
    policy.sharing = Some(Sharing::default());
    policy
}

fn subject(
    id: ResourceId,
    kind: &str,
    live: Option<Arc<DesiredObject>>,
    notes: Vec<Note>,
) -> Subject {
    Subject {
        id,
        live,
        kind: kind.to_owned(),
        selector: Selector::everything(),
        notes,
        is_applied_since_note: false,
        is_changed_since_note: false,
        count_edit: None,
        leftovers: Vec::new(),
        had_document: Some(true),
        is_newer_than_git: false,
        written: Vec::new(),
    }
}

impl Case {
    fn object(
        &self,
        entries: &[(&str, &str, &str)],
        capture: &Capture,
    ) -> Option<Arc<DesiredObject>> {
        let mut value = config_map(
            &entries
                .iter()
                .map(|(key, value, _)| (*key, *value))
                .collect(),
        );
        let managers = entries.iter().map(|(key, _, manager)| json!({"manager": manager, "fieldsV1": {"f:data": {format!("f:{key}"): {}}}}));
        value["metadata"]["managedFields"] = managers.collect();
        value["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "apps", "kustomize.toolkit.fluxcd.io/namespace": "flux-system"});
        if self.is_skipped {
            value["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/reconcile"] =
                json!("disabled");
        }

        let live = LiveObject {
            served: served(),
            value: value.as_object().unwrap().clone(),
        };
        let object = capture.sanitize(&live, FolderKind::Owned).unwrap();
        (!entries.is_empty()).then(|| Arc::new(object.with_ownership(&capture.ownership(&live))))
    }

    fn finding(&self) -> Finding {
        let policy = policy(&[&served()]);
        let id = ResourceId {
            type_id: served().type_id.clone(),
            namespace: Namespace::new("shop").ok(),
            name: ObjectName::new("web").unwrap(),
        };
        let live = self.object(&self.live, &policy.capture);
        let subjects = [subject(id, "ConfigMap", live, self.notes.clone())];

        let [tip_id, earlier_id] = ["2", "1"].map(|digit| CommitId::new(digit.repeat(40)).unwrap());
        let applied_id = if self.applied.is_some() {
            &earlier_id
        } else {
            &tip_id
        };
        let was_deployed = !self.applied.as_ref().unwrap_or(&self.tip).is_null();
        let entry = was_deployed.then(|| Inventory::entry("", "ConfigMap", "shop", "web"));
        let applied = Applied {
            base: Some(applied_id.clone()),
            appliers: vec![AppliedBy {
                owner: ApplierOwner::Flux {
                    namespace: "flux-system".to_owned(),
                    name: "apps".to_owned(),
                },
                commit: Some(applied_id.clone()),
                inventory: Some(Arc::new(entry.into_iter().collect())),
            }],
        };

        let (files, mut parsed) = (commit(&self.tip), Folder::new(policy.folder.clone()));
        let tip = Tip {
            folder: &mut parsed,
            tree: files.tree(),
            commit: Some(&tip_id),
            keys: None,
        };
        let mut comparison = Comparison::with_tip(&subjects, &applied, tip, &policy)
            .unwrap()
            .unwrap();
        for wanted in comparison.wanted_commits() {
            let (files, mut parsed) = (
                commit(self.applied.as_ref().unwrap()),
                Folder::new(policy.folder.clone()),
            );
            let mut folder = RenderedFolder::read(&mut parsed, files.tree(), &policy)
                .unwrap()
                .unwrap();
            comparison.read_commit(&wanted, &mut folder).unwrap();
        }
        comparison.finish().remove(0)
    }

    /// Returns each report with its fields, or else why the result is unknown.
    fn verdict(&self) -> String {
        let finding = self.finding();
        let reports = finding.reports.iter().map(|(refusal, fields)| {
            format!(
                "{} {}",
                refusal.code,
                Vec::from_iter(fields.iter().map(ToString::to_string)).join(" ")
            )
        });
        let all = reports.chain(finding.unknown.map(|why| format!("{why:?}")));
        all.collect::<Vec<_>>().join(", ").trim().to_owned()
    }
}

#[test]
fn the_owner_of_a_differing_field_decides_its_reason() {
    for (live, expected) in [
        (vec![("a", "git", KUBECTL)], ""),
        (vec![("a", "other", FLUX)], ""),
        (vec![("a", "other", KUBECTL)], "GitMayBeAhead .data.a"),
        (
            vec![("a", "other", FLUX), ("a", "other", KUBECTL)],
            "GitMayBeAhead .data.a",
        ),
        (vec![("a", "other", "node-fetch")], "UnknownEditor .data.a"),
        (
            vec![("a", "git", FLUX), ("b", "state", "glbc")],
            "AddedByProgram .data.b",
        ),
        (
            vec![("a", "git", FLUX), ("b", "mine", KUBECTL)],
            "Leftover .data.b",
        ),
        (
            vec![
                ("a", "git", FLUX),
                ("b", "mine", FLUX),
                ("b", "mine", KUBECTL),
            ],
            "Leftover .data.b",
        ),
        (vec![("a", "git", FLUX), ("b", "added", FLUX)], ""),
        (vec![("b", "added", FLUX)], "MissingField .data.a"),
        (vec![], "MissingField"),
    ] {
        let case = Case {
            live,
            tip: json!({"a": "git"}),
            ..Case::default()
        };
        assert_eq!(case.verdict(), expected, "{:?}", case.live);
    }
}

#[test]
fn only_what_git_has_changed_since_the_applied_commit_is_unknown() {
    for (live, tip, applied, expected) in [
        (
            vec![("a", "old", KUBECTL)],
            json!({"a": "new"}),
            json!({"a": "old"}),
            "NotApplied",
        ),
        (
            vec![("a", "new", KUBECTL)],
            json!({"a": "new"}),
            json!({"a": "old"}),
            "",
        ),
        (
            vec![("a", "mine", KUBECTL)],
            json!({"a": "git", "b": "new"}),
            json!({"a": "git"}),
            "GitMayBeAhead .data.a, NotApplied",
        ),
        (vec![], json!({"a": "new"}), Value::Null, "NotApplied"),
        (
            vec![("a", "old", FLUX)],
            Value::Null,
            json!({"a": "old"}),
            "NotRemoved",
        ),
    ] {
        let case = Case {
            live,
            tip,
            applied: Some(applied),
            ..Case::default()
        };
        assert_eq!(case.verdict(), expected, "{:?} and {}", case.live, case.tip);
    }
}

#[test]
fn an_object_that_outlives_its_document_is_a_leftover() {
    let case = Case {
        live: vec![("a", "old", FLUX)],
        ..Case::default()
    };
    assert_eq!(case.verdict(), "Leftover");
}

#[test]
fn a_skipped_object_is_unknown_unless_a_person_has_set_the_value() {
    for (manager, expected) in [(FLUX, "Skipped"), (KUBECTL, "GitMayBeAhead .data.a")] {
        let case = Case {
            live: vec![("a", "old", manager)],
            tip: json!({"a": "new"}),
            is_skipped: true,
            ..Case::default()
        };
        assert_eq!(case.verdict(), expected);
    }
}

#[test]
fn each_note_explains_its_field_until_that_agrees() {
    let mut case = Case {
        live: vec![("a", "mine", KUBECTL), ("b", "mine", KUBECTL)],
        tip: json!({"a": "git", "b": "git"}),
        notes: vec![
            note(RefusalCode::PasswordWithheld, "a"),
            note(RefusalCode::DocumentChanged, "b"),
        ],
        ..Case::default()
    };
    let stays = |key: &str| Some(vec![format!(".data.{key}").into()]);
    assert_eq!(case.finding().notes, [stays("a"), stays("b")]);
    assert_eq!(case.verdict(), "");

    case.tip["b"] = json!("mine");
    case.live[0] = ("a", "git", FLUX);
    assert_eq!(case.finding().notes, [None, None]);
    assert_eq!(case.finding().agreeing, [".data.a", ".data.b"]);
    assert_eq!(case.verdict(), "");
}

#[test]
fn a_substituted_field_that_flux_has_only_taken_over_is_not_said_to_be_in_git() {
    let case = Case {
        live: vec![("a", "mine", FLUX)],
        tip: json!({"a": "${VALUE}"}),
        notes: vec![note(RefusalCode::SuppliedByApplier, "a")],
        ..Case::default()
    };
    assert!(case.finding().agreeing.is_empty());
}

/// Compares a Deployment that an editor has scaled with a folder that leaves its count to an autoscaler.
fn scaled_under_an_autoscaler(
    [count, minimum]: [u64; 2],
    notes: Vec<Note>,
    count_edit: Option<CountEdit>,
) -> Finding {
    let deployments = Arc::new(ServedType {
        type_id: TypeId::new("apps", "deployments"),
        kind: "Deployment".to_owned(),
        ..ServedType::clone(&served())
    });
    let policy = policy(&[&deployments, &manifests::plan::autoscaler_type()]);
    let metadata = json!({"name": "web", "namespace": "shop"});
    let mut web = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"minReadySeconds": 1}});
    let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": metadata,
        "spec": {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "minReplicas": minimum}});
    let documents = [&web, &autoscaler].map(|it| yaml::canonical(it.as_object().unwrap()));
    let mut files = FilesInMemory::default();
    files.put(&path(), documents.join("---\n").into_bytes());

    web["spec"]["replicas"] = json!(count);
    web["metadata"]["managedFields"] =
        json!([{"manager": KUBECTL, "fieldsV1": {"f:spec": {"f:replicas": {}}}}]);
    let live = LiveObject {
        served: deployments,
        value: web.as_object().unwrap().clone(),
    };
    let object = policy.capture.sanitize(&live, FolderKind::Owned).unwrap();
    let object = Arc::new(object.with_ownership(&policy.capture.ownership(&live)));
    let subjects = [Subject {
        count_edit,
        ..subject(object.id().clone(), "Deployment", Some(object), notes)
    }];

    let tip = Tip {
        folder: &mut Folder::new(policy.folder.clone()),
        tree: files.tree(),
        commit: None,
        keys: None,
    };
    let applied = Applied::default();
    let comparison = Comparison::with_tip(&subjects, &applied, tip, &policy);
    comparison.unwrap().unwrap().finish().remove(0)
}

#[test]
fn a_refused_count_is_reported_until_the_minimum_of_its_autoscaler_is_raised_to_it() {
    let refused = Note {
        code: RefusalCode::Autoscaled,
        is_deletion: false,
        fields: vec![".spec.replicas".into()],
    };
    let raised = Some(CountEdit::Raised);
    for (minimum, edit, stays) in [
        (2, raised, true),
        (6, raised, false),
        (6, None, true),
        (7, raised, true),
    ] {
        let finding = scaled_under_an_autoscaler([6, minimum], vec![refused.clone()], edit);
        assert_eq!(finding.notes[0].is_some(), stays, "{minimum}");
        assert!(finding.reports.is_empty() && finding.agreeing.is_empty());
    }

    // Once it has ended, a lower minimum does not bring it back. Zero turns an autoscaler off.
    let reports = |count| scaled_under_an_autoscaler([count, 2], Vec::new(), None).reports;
    assert_eq!((reports(6).len(), reports(0).len()), (0, 1));
}
