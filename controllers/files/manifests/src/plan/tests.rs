use std::sync::Arc;

use model::sanitize::sanitize;
use model::{
    Collection, Edit, FilesInMemory, FolderPath, IssueKind, LiveObject, Namespace, ObjectName,
    RefusalCode, RefusalScope, RepoPath, ResourceId, Scope, Selector, ServedType, TypeId,
};
use serde_json::{Value, json};

use super::*;
use crate::TypeCatalog;

fn served(group: &str, resource: &str, kind: &str) -> ServedType {
    ServedType {
        type_id: TypeId::new(group, resource),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespaced: !matches!(kind, "Namespace" | "ClusterRole"),
        sensitive: kind == "Secret",
    }
}

fn types() -> Vec<ServedType> {
    vec![
        served("", "configmaps", "ConfigMap"),
        served("", "secrets", "Secret"),
        served("", "services", "Service"),
        served("apps", "deployments", "Deployment"),
        served("rbac.authorization.k8s.io", "clusterroles", "ClusterRole"),
    ]
}

pub(crate) fn policy() -> Policy {
    Policy::new(
        FolderPath::new("live").unwrap(),
        types().iter().collect::<TypeCatalog>(),
    )
}

pub(super) fn files(entries: &[(&str, &str)]) -> FilesInMemory {
    entries
        .iter()
        .map(|(path, text)| (RepoPath::new(*path).unwrap(), text.as_bytes()))
        .collect()
}

/// Plans on a folder that was never read before.
pub(super) fn plan(
    files: &FilesInMemory,
    intents: &[Intent],
    policy: &Policy,
    mode: Mode,
) -> Outcome {
    let mut folder = Folder::new(policy.folder.clone());
    super::plan(&mut folder, files.tree(), intents, policy, mode, None).unwrap()
}

/// Sanitises a live object.
pub(super) fn object(value: Value) -> Arc<Edit> {
    let kind = value["kind"].as_str().unwrap();
    let served = types()
        .into_iter()
        .find(|served| served.kind == kind)
        .unwrap();
    let live = LiveObject {
        served: Arc::new(served),
        value: value.as_object().unwrap().clone(),
    };
    Arc::new(sanitize(&live).unwrap().into())
}

pub(super) fn config_map(name: &str, data: Value) -> Arc<Edit> {
    object(json!({
        "apiVersion": "v1", "kind": "ConfigMap", "data": data,
        "metadata": {"name": name, "namespace": "team-a", "uid": "u", "resourceVersion": "1"},
    }))
}

fn id(name: &str) -> ResourceId {
    ResourceId {
        type_id: TypeId::new("", "configmaps"),
        namespace: Some(Namespace::new("team-a").unwrap()),
        name: ObjectName::new(name).unwrap(),
    }
}

fn collection() -> Collection {
    Collection {
        type_id: TypeId::new("", "configmaps"),
        scope: Scope::Namespace(Namespace::new("team-a").unwrap()),
        selector: Selector::everything(),
    }
}

pub(super) fn document(name: &str, rest: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: team-a\n{rest}"
    )
}

/// Returns the 1-based number of the first line that contains `content`.
pub(super) fn line_with(text: &str, content: &str) -> Option<u32> {
    let at = text.lines().position(|line| line.contains(content))?;
    u32::try_from(at + 1).ok()
}

/// Applies an outcome, as a commit would.
pub(super) fn committed(files: &FilesInMemory, outcome: &Outcome) -> FilesInMemory {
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

fn text<'a>(files: &'a FilesInMemory, path: &str) -> Option<&'a str> {
    let bytes = files.bytes(&RepoPath::new(path).unwrap())?;
    Some(std::str::from_utf8(bytes).unwrap())
}

/// Plans and commits. Asserts that the plan is idempotent and that a replay and a preview agree with it.
fn applied(files: &FilesInMemory, intents: &[Intent], policy: &Policy) -> (Outcome, FilesInMemory) {
    let mut folder = Folder::new(policy.folder.clone());
    let outcome = super::plan(
        &mut folder,
        files.tree(),
        intents,
        policy,
        Mode::Apply,
        None,
    )
    .unwrap();
    let after = committed(files, &outcome);
    let again = super::plan(
        &mut folder,
        after.tree(),
        intents,
        policy,
        Mode::Apply,
        None,
    )
    .unwrap();
    assert_eq!(
        again,
        plan(&after, intents, policy, Mode::Apply),
        "the cached folder differs from a fresh scan"
    );
    assert!(
        again.is_empty(),
        "a second plan is not empty:\n{}",
        again.diff(after.tree()).unwrap()
    );
    assert!(again.decided.is_empty());
    let json = serde_json::to_string(&outcome.decided).unwrap();
    let decided: DecidedActions = serde_json::from_str(&json).unwrap();
    let replayed = plan(files, &[Intent::Replay(decided)], policy, Mode::Apply);
    let beside = |edits: &[FileEdit]| {
        edits
            .iter()
            .map(|edit| edit.path.clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(beside(&replayed.edits), beside(&outcome.edits), "replay");
    assert_eq!(committed(files, &replayed), after, "replay");
    assert_eq!(
        plan(files, intents, policy, Mode::Preview),
        outcome,
        "the preview differs from the applied plan"
    );
    (outcome, after)
}

pub(super) fn upsert(object: &Arc<Edit>) -> Intent {
    Intent::Upsert(object.clone())
}

fn only_refusal(outcome: &Outcome) -> model::Refusal {
    let mut refusals = outcome.refusals();
    let refusal = refusals.next().unwrap().clone();
    assert_eq!(refusals.next(), None);
    refusal
}

#[test]
fn an_object_is_edited_where_its_document_is_and_one_line_changes() {
    let before = document("app", "# why\ndata:\n  a: \"1\" # first\n  b: two\n");
    let files = files(&[("live/anywhere/x.yaml", &before)]);
    let desired = config_map("app", json!({"a": "2", "b": "two"}));
    let (outcome, after) = applied(&files, &[upsert(&desired)], &policy());
    assert_eq!(
        text(&after, "live/anywhere/x.yaml").unwrap(),
        before.replace("\"1\" # first", "\"2\" # first")
    );
    let path = RepoPath::new("live/anywhere/x.yaml").unwrap();
    assert_eq!(outcome.decisions[0].decision, Decision::Edited { path });
    assert!(
        outcome
            .diff(files.tree())
            .unwrap()
            .contains("-  a: \"1\" # first\n+  a: \"2\" # first\n")
    );
}

#[test]
fn a_new_object_goes_to_the_built_in_path_in_the_canonical_form() {
    let desired = config_map("app", json!({"b": "on", "a": "x\ny\n"}));
    let (outcome, after) = applied(&FilesInMemory::default(), &[upsert(&desired)], &policy());
    assert_eq!(
        text(&after, "live/team-a/configmaps/app.yaml").unwrap(),
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: app\n  namespace: team-a\ndata:\n  a: |\n    x\n    y\n  b: \"on\"\n"
    );
    assert_eq!(after.files.len(), 1, "nothing else is written");
    assert!(matches!(
        &outcome.decisions[0].decision,
        Decision::Created {
            source: PlacementSource::Builtin,
            ..
        }
    ));
}

#[test]
fn bootstrap_files_are_added_only_by_the_first_write_to_an_empty_folder() {
    let mut policy = policy();
    policy.bootstrap = true;
    let desired = [upsert(&config_map("app", json!({"a": "1"})))];
    let (_, after) = applied(&FilesInMemory::default(), &desired, &policy);
    let paths = after.files.paths();
    let paths: Vec<&str> = paths.iter().map(RepoPath::as_str).collect();
    assert_eq!(
        paths,
        [
            "live/.gittargetignore",
            "live/README.md",
            "live/team-a/configmaps/app.yaml"
        ]
    );
    assert!(plan(&FilesInMemory::default(), &[], &policy, Mode::Apply).is_empty());
    let adopted = files(&[("live/x.yaml", &document("old", ""))]);
    let (_, after) = applied(&adopted, &desired, &policy);
    assert_eq!(after.files.len(), 2);
}

#[test]
fn sanitized_fields_are_neither_added_nor_removed() {
    let before = "apiVersion: v1\nkind: Service\nmetadata:\n  name: s\n  namespace: team-a\n  uid: mine\n  creationTimestamp: null\n  labels:\n    kro.run/owned: \"x\"\n    app: a\nspec:\n  ports:\n    - port: 80\n      nodePort: 30001 # ours\n    - port: 81\nstatus:\n  loadBalancer: {}\n";
    let files = files(&[("live/s.yaml", before)]);
    let live = |node_port: u64, app: &str| {
        object(json!({
            "apiVersion": "v1", "kind": "Service", "status": {"x": 1},
            "metadata": {"name": "s", "namespace": "team-a", "uid": "server", "labels": {"app": app}, "finalizers": ["a/b"]},
            "spec": {"clusterIP": "10.0.0.1", "ports": [{"port": 81, "nodePort": 30009}, {"port": 80, "nodePort": node_port}]},
        }))
    };
    // The live ports are in another order than the document's.
    let (_, after) = applied(&files, &[upsert(&live(30002, "b"))], &policy());
    let after = text(&after, "live/s.yaml").unwrap();
    for kept in [
        "  uid: mine\n",
        "creationTimestamp: null",
        "kro.run/owned: \"x\"",
        "    app: b\n",
        "nodePort: 30002",
        "status:\n  loadBalancer: {}\n",
    ] {
        assert!(after.contains(kept), "{kept} is not in\n{after}");
    }
    for absent in ["clusterIP", "30009", "finalizers", "server"] {
        assert!(!after.contains(absent), "{absent} is in\n{after}");
    }
}

#[test]
fn empty_and_null_mappings_equal_absent_ones() {
    let before = document("app", "  labels: {}\n  annotations:\ndata: {}\n");
    let files = files(&[("live/x.yaml", &before)]);
    let desired = object(
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "app", "namespace": "team-a"}}),
    );
    assert!(plan(&files, &[upsert(&desired)], &policy(), Mode::Apply).is_empty());
}

#[test]
fn a_secret_without_encryption_is_refused_and_other_objects_are_written() {
    let secret = object(json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s", "namespace": "team-a"}, "data": {"p": "aHVudGVyMg=="},
    }));
    let desired_changes = [
        upsert(&secret),
        upsert(&config_map("app", json!({"a": "1"}))),
    ];
    let (outcome, after) = applied(&FilesInMemory::default(), &desired_changes, &policy());
    let refusal = only_refusal(&outcome);
    assert_eq!(refusal.code, RefusalCode::EncryptionNotConfigured);
    assert_eq!(refusal.issue, Some(IssueKind::PlaintextSensitive));
    assert_eq!(after.files.len(), 1);
    assert!(!format!("{outcome:?}").contains("aHVudGVyMg"));
}

#[test]
fn a_refused_folder_refuses_each_object_and_writes_nothing() {
    let files = files(&[
        ("live/sub/kustomization.yaml", "resources: [.]\n"),
        ("live/values.yaml", "a: 1\n"),
    ]);
    let outcome = plan(
        &files,
        &[upsert(&config_map("app", json!({})))],
        &policy(),
        Mode::Apply,
    );
    assert!(outcome.is_empty() && !outcome.folder.is_accepted());
    assert_eq!(outcome.folder.issues().len(), 2);
    let refusal = only_refusal(&outcome);
    assert_eq!(refusal.scope, RefusalScope::Folder);
    assert_eq!(refusal.object, Some(id("app")));
    assert!(
        plan(&files, &[], &policy(), Mode::Inspect)
            .decisions
            .is_empty()
    );
}

#[test]
fn the_prune_mode_decides_whether_events_and_sweeps_remove_documents() {
    let files = files(&[
        ("live/x.yaml", &document("app", "")),
        ("live/keep.txt", "mine"),
    ]);
    let event = [Intent::Remove { id: id("app") }];
    let sweep = [Intent::Sweep {
        collection: collection(),
        objects: Vec::new(),
        protected: Vec::new(),
    }];
    let cases = [
        (PruneMode::Never, &event, false),
        (PruneMode::Never, &sweep, false),
        (PruneMode::OnEvent, &event, true),
        (PruneMode::OnEvent, &sweep, false),
        (PruneMode::Always, &event, true),
        (PruneMode::Always, &sweep, true),
    ];
    for (prune, intents, removed) in cases {
        let mut policy = policy();
        policy.prune = prune;
        let (outcome, after) = applied(&files, intents, &policy);
        assert_eq!(
            text(&after, "live/x.yaml").is_none(),
            removed,
            "{prune:?} {intents:?}"
        );
        assert_eq!(outcome.retained.is_empty(), removed);
        assert_eq!(text(&after, "live/keep.txt"), Some("mine"));
    }
}

#[test]
fn a_sweep_covers_its_type_and_scope_and_spares_what_is_protected() {
    let elsewhere = document("app", "").replace("team-a", "team-b");
    let widget =
        "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: w, namespace: team-a}\n";
    let bare = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: bare}\n";
    let files = files(&[
        ("live/a.yaml", &document("gone", "")),
        ("live/b.yaml", &document("derived", "")),
        ("live/c.yaml", &document("app", "data: {a: '1'}\n")),
        ("live/d.yaml", &elsewhere),
        ("live/e.yaml", widget),
        ("live/f.yaml", bare),
    ]);
    let mut policy = policy();
    policy.prune = PruneMode::Always;
    let sweep = Intent::Sweep {
        collection: collection(),
        objects: vec![config_map("app", json!({"a": "1"}))],
        protected: vec![id("derived")],
    };
    let (outcome, after) = applied(&files, &[sweep], &policy);
    assert_eq!(after.files.len(), 5);
    assert!(text(&after, "live/a.yaml").is_none());
    assert_eq!(
        outcome.decided.removals,
        [DecidedRemoval {
            id: id("gone"),
            cause: RemovalCause::Sweep
        }]
    );
}

#[test]
fn removing_an_object_without_a_document_changes_nothing() {
    let outcome = plan(
        &FilesInMemory::default(),
        &[Intent::Remove { id: id("app") }],
        &policy(),
        Mode::Apply,
    );
    assert_eq!(outcome.decisions[0].decision, Decision::NoChange);
    assert!(outcome.is_empty() && outcome.decided.is_empty());
}

#[test]
fn one_file_takes_edits_and_removals_and_keeps_the_rest() {
    let three = format!(
        "{}---\n# two\n{}---\n{}",
        document("one", "data:\n  a: x # c\n"),
        document("two", "data: {k: v}\n"),
        document("three", "data:\n  a: x\n")
    );
    let files = files(&[("live/all.yaml", &three)]);
    let desired_changes = [
        Intent::Remove { id: id("one") },
        upsert(&config_map("three", json!({"a": "why"}))),
        upsert(&config_map("two", json!({"k": "v"}))),
    ];
    let (_, after) = applied(&files, &desired_changes, &policy());
    assert_eq!(
        text(&after, "live/all.yaml").unwrap(),
        format!(
            "# two\n{}---\n{}",
            document("two", "data: {k: v}\n"),
            document("three", "data:\n  a: why\n")
        )
    );
}

#[test]
fn a_document_that_cannot_be_edited_refuses_its_object_alone() {
    let twice = document("bad", "data: {a: '1'}\ndata: {a: '1'}\n");
    let text_before = format!("{twice}---\n{}", document("good", "data: {a: '1'}\n"));
    let files = files(&[("live/x.yaml", &text_before)]);
    let desired_changes = [
        upsert(&config_map("bad", json!({"a": "2"}))),
        upsert(&config_map("good", json!({"a": "2"}))),
    ];
    let (outcome, after) = applied(&files, &desired_changes, &policy());
    let refusal = only_refusal(&outcome);
    assert_eq!(refusal.issue, Some(IssueKind::NonEditableDocument));
    let at = refusal.at.unwrap();
    assert_eq!((at.line, at.field.as_deref()), (Some(7), Some("data")));
    assert_eq!(
        text(&after, "live/x.yaml").unwrap(),
        format!("{twice}---\n{}", document("good", "data: {a: '2'}\n"))
    );
    // An unchanged object is not refused.
    let same = plan(
        &files,
        &[upsert(&config_map("bad", json!({"a": "1"})))],
        &policy(),
        Mode::Apply,
    );
    assert_eq!(same.refusals().count(), 0);
}

#[test]
fn another_version_is_refused_only_when_an_edit_is_needed() {
    let old = "kind: Deployment\napiVersion: apps/v1beta2 # old\nmetadata: {name: d, namespace: team-a}\nspec: {replicas: 1}\n";
    let files = files(&[("live/d.yaml", old)]);
    let live = |replicas: u64| {
        object(json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d", "namespace": "team-a"}, "spec": {"replicas": replicas},
        }))
    };
    assert_eq!(
        plan(&files, &[upsert(&live(1))], &policy(), Mode::Apply)
            .refusals()
            .count(),
        0
    );
    let outcome = plan(&files, &[upsert(&live(2))], &policy(), Mode::Apply);
    let refusal = only_refusal(&outcome);
    assert!(refusal.message.contains("apps/v1beta2"), "{refusal}");
    let at = refusal.at.unwrap();
    assert_eq!(at.field.as_deref(), Some("apiVersion"));
    assert_eq!(at.line, line_with(old, "# old"));
}

#[test]
fn a_document_without_namespace_matches_only_if_serialize_namespace_is_false() {
    let bare = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: app\ndata:\n  a: x\n";
    let files = files(&[("live/x.yaml", bare)]);
    let desired = [upsert(&config_map("app", json!({"a": "z"})))];
    let (_, after) = applied(&files, &desired, &policy());
    assert_eq!(text(&after, "live/x.yaml"), Some(bare));
    assert_eq!(after.files.len(), 1);
    let mut policy = policy();
    policy.serialize_namespace = Some(false);
    let (_, after) = applied(&files, &desired, &policy);
    assert_eq!(
        text(&after, "live/x.yaml"),
        Some(bare.replace("a: x", "a: z").as_str())
    );
    assert_eq!(after.files.len(), 1);
}

#[test]
fn an_upsert_beats_a_removal_and_the_last_upsert_counts() {
    let files = files(&[("live/x.yaml", &document("app", "data:\n  a: x\n"))]);
    let desired_changes = [
        Intent::Remove { id: id("app") },
        upsert(&config_map("app", json!({"a": "one"}))),
        upsert(&config_map("app", json!({"a": "two"}))),
    ];
    let (_, after) = applied(&files, &desired_changes, &policy());
    assert_eq!(
        text(&after, "live/x.yaml").unwrap(),
        document("app", "data:\n  a: two\n")
    );
}

#[test]
fn a_replay_applies_to_the_new_tip_without_sweeping_again() {
    let mut policy = policy();
    policy.prune = PruneMode::Always;
    let old = files(&[("live/a.yaml", &document("gone", ""))]);
    let sweep = Intent::Sweep {
        collection: collection(),
        objects: vec![config_map("app", json!({"a": "1"}))],
        protected: Vec::new(),
    };
    let decided = plan(&old, &[sweep], &policy, Mode::Apply).decided;
    // Somebody moved the swept document beside another one, added a third, and wrote the new object by hand.
    let moved = format!("{}---\n{}", document("stays", ""), document("gone", ""));
    let tip = files(&[
        ("live/moved.yaml", &moved),
        ("live/new.yaml", &document("new", "")),
        ("live/hand.yaml", &document("app", "data: {a: '0'}\n")),
    ]);
    let replayed = plan(
        &tip,
        &[Intent::Replay(decided.clone())],
        &policy,
        Mode::Apply,
    );
    let after = committed(&tip, &replayed);
    assert_eq!(
        text(&after, "live/moved.yaml").unwrap(),
        document("stays", "")
    );
    assert!(text(&after, "live/new.yaml").is_some());
    assert_eq!(
        text(&after, "live/hand.yaml").unwrap(),
        document("app", "data: {a: '1'}\n")
    );
    // The prune mode changed and no longer allows the sweep.
    policy.prune = PruneMode::OnEvent;
    let replayed = plan(&tip, &[Intent::Replay(decided)], &policy, Mode::Apply);
    assert_eq!(replayed.retained.len(), 1);
}

#[test]
fn capturing_keeps_every_upsert_and_removal() {
    let desired_changes = [
        upsert(&config_map("app", json!({}))),
        Intent::Remove { id: id("x") },
    ];
    let kept = DecidedActions::capturing(&desired_changes);
    assert_eq!((kept.upserts.len(), kept.removals.len()), (1, 1));
}

#[test]
fn a_substitution_token_is_never_overwritten_and_other_objects_are_written() {
    let templated = document("app", "data:\n  host: a.${DOMAIN}\n  count: \"1\"\n");
    let files = files(&[
        ("live/x.yaml", &templated),
        ("live/y.yaml", &document("other", "data:\n  a: \"1\"\n")),
    ]);
    let desired_changes = [
        upsert(&config_map(
            "app",
            json!({"host": "a.example.com", "count": "2"}),
        )),
        upsert(&config_map("other", json!({"a": "2"}))),
    ];
    let (outcome, after) = applied(&files, &desired_changes, &policy());
    let refusal = only_refusal(&outcome);
    assert_eq!(refusal.code, RefusalCode::RenderDoesNotMatchLive);
    let at = refusal.at.unwrap();
    assert_eq!(at.field.as_deref(), Some("data.host"));
    assert_eq!(at.line, line_with(&templated, "${DOMAIN}"));
    assert!(!refusal.message.contains("example.com"));
    assert_eq!(text(&after, "live/x.yaml"), Some(&*templated));
    assert!(text(&after, "live/y.yaml").unwrap().contains("a: \"2\""));

    let literal = config_map("app", json!({"host": "a.${DOMAIN}", "count": "2"}));
    let (_, after) = applied(&files, &[upsert(&literal)], &policy());
    assert_eq!(
        text(&after, "live/x.yaml").unwrap(),
        templated.replace("\"1\"", "\"2\"")
    );
}

#[test]
fn an_ignored_path_is_not_written() {
    let files = files(&[("live/.gittargetignore", "# ours\nteam-a/\n")]);
    let desired = config_map("app", json!({"a": "1"}));
    let (outcome, after) = applied(&files, &[upsert(&desired)], &policy());
    assert_eq!(after, files);
    let refusal = only_refusal(&outcome);
    assert_eq!(refusal.code, RefusalCode::IgnoreShadowsManagedPath);
    assert!(
        refusal.message.contains("line 2 of live/.gittargetignore"),
        "{refusal}"
    );
}

#[test]
fn a_template_places_new_objects_and_never_moves_existing_ones() {
    let mut policy = policy();
    let templates = [("v1/configmaps", "{namespace}/all.yaml")];
    policy.placement =
        crate::Placement::read(templates, None, None, &model::Sensitivity::default()).unwrap();
    let old = document("old", "data:\n  a: \"1\"\n");
    let files = files(&[("live/elsewhere.yaml", &old)]);
    let desired_changes = [
        upsert(&config_map("zeta", json!({"a": "1"}))),
        upsert(&config_map("alpha", json!({"a": "1"}))),
        upsert(&config_map("old", json!({"a": "2"}))),
    ];
    let (outcome, after) = applied(&files, &desired_changes, &policy);
    let all = text(&after, "live/team-a/all.yaml").unwrap();
    let (alpha, zeta) = (
        all.find("name: alpha").unwrap(),
        all.find("name: zeta").unwrap(),
    );
    assert!(alpha < zeta && all.matches("---").count() == 1, "{all}");
    assert_eq!(
        text(&after, "live/elsewhere.yaml").unwrap(),
        old.replace("\"1\"", "\"2\"")
    );
    assert!(outcome.decisions.iter().any(|one| matches!(
        &one.decision,
        Decision::Created {
            source: PlacementSource::ByType,
            ..
        }
    )));
    // A placed document stays where it is, even if the templates change.
    policy.placement = crate::Placement::default();
    let (_, later) = applied(
        &after,
        &[upsert(&config_map("zeta", json!({"a": "2"})))],
        &policy,
    );
    assert!(
        text(&later, "live/team-a/all.yaml")
            .unwrap()
            .contains("a: \"2\"")
    );
}

#[test]
fn an_object_of_another_applier_is_neither_written_nor_swept() {
    let owned = |kustomization: &str| {
        object(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "2"},
            "metadata": {"name": "app", "namespace": "team-a", "labels": {
                "kustomize.toolkit.fluxcd.io/name": kustomization,
                "kustomize.toolkit.fluxcd.io/namespace": "flux-system",
            }},
        }))
    };
    let mut policy = policy();
    policy.prune = PruneMode::Always;
    policy.sharing = Some(model::Sharing::default());
    let files = files(&[("live/x.yaml", &document("app", "data:\n  a: \"1\"\n"))]);
    let snapshot = |object| Intent::Sweep {
        collection: collection(),
        objects: vec![object],
        protected: Vec::new(),
    };
    let (outcome, after) = applied(
        &files,
        &[snapshot(Arc::new(
            owned("other").map_object(model::DesiredObject::of_other_applier),
        ))],
        &policy,
    );
    assert_eq!(after, files);
    assert!(matches!(
        outcome.decisions[0].decision,
        Decision::LeftOut { .. }
    ));
    let (_, after) = applied(&files, &[snapshot(owned("apps"))], &policy);
    assert!(text(&after, "live/x.yaml").unwrap().contains("a: \"2\""));
}

#[test]
fn no_document_joins_a_values_file() {
    let application = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: web, namespace: argocd}\nspec:\n  source:\n    path: live\n    helm: {valueFiles: [values.yaml]}\n";
    let files = files(&[
        ("live/web.yaml", application),
        ("live/values.yaml", "replicas: 1\n"),
    ]);
    let mut policy = policy();
    let templates = [("v1/configmaps", "values.yaml")];
    policy.placement =
        crate::Placement::read(templates, None, None, &model::Sensitivity::default()).unwrap();
    let desired = [upsert(&config_map("app", json!({"a": "1"})))];
    let (outcome, after) = applied(&files, &desired, &policy);
    assert_eq!(
        only_refusal(&outcome).code,
        RefusalCode::MultiDocumentTarget
    );
    assert_eq!(after, files);
}

#[test]
fn inspect_mode_ignores_intents() {
    let intents = [upsert(&config_map("app", json!({"a": "1"})))];
    let outcome = plan(&files(&[]), &intents, &policy(), Mode::Inspect);
    assert!(outcome.edits.is_empty() && outcome.decisions.is_empty());
}
