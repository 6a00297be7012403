use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{FileContent, Folder, Intent, Outcome, Policy, PruneMode, TypeCatalog};
use model::capture::FolderKind;
use model::fields::{Ownership, may_replace};
use model::{
    ApplierOwner, Capture, Collection, CommitId, FieldPath, FilesInMemory, LiveObject, Namespace,
    ObjectName, ReadError, RefusalCode, RepoPath, Scope, Selector, ServedType, Sharing, Snapshot,
    TargetKey, TypeId,
};
use serde_json::{Value, json};

use super::{History, Reduction, SnapshotBase};
use crate::{Input, Planner};

const ARGO_CD: &str = "argocd-controller";

/// The written data, if any, and the reported reason.
type Planned = (Option<Value>, Option<RefusalCode>);

fn path() -> RepoPath {
    RepoPath::new("apps/web.yaml").unwrap()
}

fn config_map(data: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"}, "data": data})
}

fn commit(data: &Value) -> FilesInMemory {
    let mut files = FilesInMemory::default();
    files.put(
        &path(),
        yaml::canonical(config_map(data).as_object().unwrap()).into_bytes(),
    );
    files
}

impl History for FilesInMemory {
    fn recent(&self) -> Vec<model::CommitId> {
        vec![model::CommitId::new("1".repeat(40)).unwrap()]
    }

    fn read(&self, _: &model::CommitId, visit: &mut dyn FnMut(model::FileTree<'_>)) {
        visit(self.tree());
    }
}

/// One ConfigMap under `capture: Edits`.
struct Case {
    policy: Policy,
    snapshot: Snapshot,
    base: SnapshotBase,
}

impl Case {
    /// Takes the key, value and field manager of each live entry. kubectl has last applied `a: old`.
    fn of(entries: &[(&str, &str, &str)]) -> Self {
        let served = Arc::new(ServedType {
            type_id: TypeId::new("", "configmaps"),
            version: "v1".to_owned(),
            kind: "ConfigMap".to_owned(),
            namespaced: true,
            sensitive: false,
        });
        let mut value = config_map(
            &entries
                .iter()
                .map(|(key, value, _)| (*key, *value))
                .collect(),
        );
        let managers = entries.iter().map(|(key, _, manager)| json!({"manager": manager, "fieldsV1": {"f:data": {format!("f:{key}"): {}}}}));
        value["metadata"]["managedFields"] = managers.collect();
        value["metadata"]["annotations"][model::LAST_APPLIED_ANNOTATIONS[0]] =
            config_map(&json!({"a": "old"})).to_string().into();
        let live = LiveObject {
            served: Arc::clone(&served),
            value: value.as_object().unwrap().clone(),
        };
        let owners = Ownership::of(&live.value);

        let mut policy = Policy::new(
            path().parent(),
            [&*served].into_iter().collect::<TypeCatalog>(),
        );
        policy.prune = PruneMode::Always;
        policy.capture = Arc::new(Capture {
            edits_only: true,
            editors: vec!["portal".to_owned()],
            ..Capture::default()
        });
        policy.sharing = Some(Sharing {
            has_no_applier: !owners.has_applier(),
            ..Sharing::default()
        });
        let namespace = Namespace::new("shop").unwrap();
        let snapshot = Snapshot {
            target: TargetKey {
                namespace: namespace.clone(),
                name: ObjectName::new("apps").unwrap(),
            },
            collection: Collection {
                type_id: served.type_id.clone(),
                scope: Scope::Namespace(namespace),
                selector: Selector::everything(),
            },
            served,
            objects: vec![Arc::new(
                policy
                    .capture
                    .sanitize(&live, FolderKind::Owned)
                    .unwrap()
                    .with_ownership(&owners),
            )],
            protected: Vec::new(),
            resource_version: "1".to_owned(),
            gap: None,
            has_complete_history: false,
        };
        let base = SnapshotBase {
            commit: CommitId::new("1".repeat(40)).ok(),
            verified: vec![ApplierOwner::ArgoCd {
                instance: "shop".to_owned(),
            }],
            ..SnapshotBase::default()
        };
        Self {
            policy,
            snapshot,
            base,
        }
    }

    fn resync(&self, base: &FilesInMemory, tip: &FilesInMemory) -> Planned {
        self.resync_with(base, tip, |_| ())
    }

    fn read<T>(
        &self,
        commit: &FilesInMemory,
        read: impl FnOnce(&mut RenderedFolder<'_>) -> Result<T, ReadError>,
    ) -> T {
        let mut folder = Folder::new(path().parent());
        let folder = RenderedFolder::read(&mut folder, commit.tree(), &self.policy);
        read(&mut folder.unwrap().unwrap()).unwrap()
    }

    fn resync_with(
        &self,
        base: &FilesInMemory,
        tip: &FilesInMemory,
        refine: impl FnOnce(&mut Reduction<'_>),
    ) -> Planned {
        let [mut old, mut new] = [(); 2].map(|()| Folder::new(path().parent()));
        let earlier = RenderedFolder::read(&mut old, base.tree(), &self.policy).unwrap();
        let current = RenderedFolder::read(&mut new, tip.tree(), &self.policy)
            .unwrap()
            .unwrap();
        let mut reduction =
            Reduction::of(&self.snapshot, &self.base, current, earlier, None, None).unwrap();
        refine(&mut reduction);
        let planner = Planner {
            doubts: reduction.take_doubts(),
            ..Planner::new(&mut new, tip.tree())
        };
        planned(
            &planner
                .plan(&[reduction.finish().0], &self.policy)
                .unwrap()
                .outcome,
        )
    }

    fn compare(&self, input: Input, tip: &FilesInMemory, history: Option<&dyn History>) -> Planned {
        let mut folder = Folder::new(path().parent());
        let planner = Planner {
            input,
            history,
            ..Planner::new(&mut folder, tip.tree())
        };
        let upsert = Intent::whole(Arc::clone(&self.snapshot.objects[0]));
        planned(&planner.plan(&[upsert], &self.policy).unwrap().outcome)
    }
}

fn planned(outcome: &Outcome) -> Planned {
    let edit = outcome
        .edits
        .iter()
        .find(|it| it.path.as_str().ends_with("web.yaml"));
    let data = edit.map(|edit| match &edit.content {
        FileContent::Plain(bytes) => {
            yaml::values(str::from_utf8(bytes).unwrap()).unwrap()[0]["data"].clone()
        }
        FileContent::Encrypted(_) | FileContent::Removed => Value::Null,
    });
    (
        data,
        outcome
            .differences
            .omitted
            .values()
            .next()
            .map(|it| it.code),
    )
}

#[test]
fn a_snapshot_and_its_preview_write_only_editors_values() {
    let git = commit(&json!({"a": "git"}));
    for (value, manager, is_written, reported) in [
        ("new", "kubectl-edit", true, None),
        ("new", "portal", true, None),
        ("new", ARGO_CD, false, None),
        ("new", "rollouts-controller", false, None),
        ("new", "robot", false, Some(RefusalCode::UnknownEditor)),
        ("git", "robot", false, None),
        (
            "old",
            "kubectl-edit",
            false,
            Some(RefusalCode::GitMayBeAhead),
        ),
    ] {
        let case = Case::of(&[("a", value, manager)]);
        let expected = (is_written.then(|| json!({"a": value})), reported);
        // The status reports what the operator's snapshot leaves out.
        assert_eq!(
            case.resync(&git, &git),
            (expected.0.clone(), None),
            "{manager}"
        );
        assert_eq!(
            case.compare(Input::Snapshot, &git, None),
            expected,
            "{manager}"
        );
    }
}

#[test]
fn a_snapshot_keeps_a_missing_field_and_a_command_removes_it() {
    let [old, new] = [json!({"a": "x"}), json!({"a": "x", "b": "x"})].map(|it| commit(&it));
    let mut case = Case::of(&[("a", "x", ARGO_CD), ("c", "x", "kubectl-edit")]);
    let written = Some(json!({"a": "x", "b": "x", "c": "x"}));
    assert_eq!(case.resync(&new, &new), (written.clone(), None));
    assert_eq!(case.resync(&old, &new), (written.clone(), None));
    case.base.verified.clear();
    assert_eq!(case.resync(&new, &new), (written, None));
    assert_eq!(
        case.compare(Input::LiveObjects, &new, None),
        (Some(json!({"a": "x", "c": "x"})), None)
    );
}

#[test]
fn a_snapshot_brings_back_no_removed_document() {
    let base = commit(&json!({"a": "x"}));
    for (value, manager) in [("y", "kubectl-edit"), ("x", "kubectl-edit"), ("y", "robot")] {
        let (written, _) =
            Case::of(&[("a", value, manager)]).resync(&base, &FilesInMemory::default());
        assert_eq!(written, None, "{manager}");
    }
}

#[test]
fn a_command_holds_back_a_last_applied_value_only_if_a_commit_had_it() {
    for (value, manager) in [("old", "kubectl-client-side-apply"), ("applied", "kubectl")] {
        let mut case = Case::of(&[("a", value, manager)]);
        case.policy.sharing = None;
        let tip = commit(&json!({"a": "git", "b": "git"}));
        let pull = |earlier: &str| {
            case.compare(
                Input::LiveObjects,
                &tip,
                Some(&commit(&json!({"a": earlier}))),
            )
        };
        assert_eq!(pull(value), (None, Some(RefusalCode::GitMayBeAhead)));
        // The field that the tip has added stays in any case.
        let written = json!({"a": value, "b": "git"});
        assert_eq!(
            pull("other"),
            (Some(written), Some(RefusalCode::GitMayBeAhead))
        );
    }
}

#[test]
fn a_plan_beyond_the_prune_limit_removes_nothing() {
    let (case, tip) = (Case::of(&[("a", "x", ARGO_CD)]), commit(&json!({"a": "x"})));
    let intents = [Intent::Remove {
        id: case.snapshot.objects[0].id().clone(),
    }];
    for (limit, expected) in [
        (1, (Some(Value::Null), None)),
        (0, (None, Some(RefusalCode::PruneLimitExceeded))),
    ] {
        let mut folder = Folder::new(path().parent());
        let planner = Planner {
            prune_limit: Some(limit),
            ..Planner::new(&mut folder, tip.tree())
        };
        assert_eq!(
            planned(&planner.plan(&intents, &case.policy).unwrap().outcome),
            expected
        );
    }
}

#[test]
fn a_field_that_takes_the_place_of_a_missing_one_is_not_written_alone() {
    let old = json!({"probe": {"httpGet": {"port": 1}, "period": 1}});
    let new = json!({"probe": {"grpc": {"port": 1}, "period": 2}});
    let removed = FieldPath::of_keys(&["probe", "httpGet", "port"]);
    assert!(may_replace(
        &old,
        &new,
        &FieldPath::of_keys(&["probe", "grpc", "port"]),
        &removed
    ));
    assert!(!may_replace(
        &old,
        &new,
        &FieldPath::of_keys(&["probe", "period"]),
        &removed
    ));
}

#[test]
fn a_snapshot_writes_no_field_that_git_has_changed_since_the_base() {
    let case = Case::of(&[("a", "live", "kubectl-edit")]);
    for (after, expected) in [
        ("base", Some(json!({"a": "live"}))),
        ("theirs", None),
        ("live", None),
    ] {
        let [base, tip] = ["base", after].map(|it| commit(&json!({"a": it})));
        assert_eq!(case.resync(&base, &tip), (expected, None));
    }
}

#[test]
fn a_snapshot_does_not_merge_a_text_that_git_has_changed_too() {
    let case = Case::of(&[("a", "1\n2\n3\nsecond\n", "kubectl-edit")]);
    let [applied, tip] = ["1\n2\n3\n4\n", "first\n2\n3\n4\n"].map(|it| commit(&json!({"a": it})));
    assert_eq!(case.resync(&applied, &tip), (None, None));
}

#[test]
fn a_snapshot_reports_a_closed_edit_and_writes_any_other() {
    for (git, closed, live, is_written) in [
        ("git", "closed", "closed", false),
        ("git", "closed", "new", true),
        ("a\nb\n", "A\nb\n", "A\nB\n", false),
        ("a\nb\n", "A\nb\n", "a\nB\n", true),
    ] {
        let [git, closed] = [git, closed].map(|it| commit(&json!({"a": it})));
        let case = Case::of(&[("a", live, "kubectl-edit")]);
        let planned = case.resync_with(&git, &git, |reduction| {
            case.read(&git, |git| {
                let mut open = reduction.differences(git)?;
                case.read(&closed, |it| reduction.yield_to_review(&mut open, it, git));
                Ok(())
            });
        });
        let reported = (!is_written).then_some(RefusalCode::DocumentChanged);
        assert_eq!(planned, (is_written.then(|| json!({"a": live})), reported));
    }
}

#[test]
fn the_marks_of_a_pause_outlast_a_build_that_only_the_applier_can_read() {
    let mut case = Case::of(&[("a", "old", ARGO_CD), ("b", "temporary", "kubectl-edit")]);
    let owner = case.base.verified[0].clone();
    let object = Arc::make_mut(&mut case.snapshot.objects[0]);
    *object = object.clone().with_applier(Some(owner.clone()));
    case.base.paused = vec![model::Leftover::from_pause(
        object.id(),
        ".data.b".to_owned(),
    )];
    let applications = model::applications::Applications {
        are_known: true,
        ..Default::default()
    };
    case.policy.sharing = Some(Sharing {
        builds: vec![model::ApplierBuild::new(owner, path().parent())],
        applications: Some(applications.into()),
        ..Sharing::default()
    });

    let mut files = commit(&json!({"a": "old"}));
    files.put(
        &RepoPath::new("apps/kustomization.yaml").unwrap(),
        b"resources: [web.yaml]\nbuildMetadata: [managedByLabel]\n".to_vec(),
    );
    let mut folder = Folder::new(path().parent());
    let tip = RenderedFolder::read(&mut folder, files.tree(), &case.policy)
        .unwrap()
        .unwrap();

    let reduction = Reduction::of(&case.snapshot, &case.base, tip, None, None, None).unwrap();
    assert_eq!(reduction.finish().1.paused, case.base.paused);
}
