//! The Git job in a folder that is shared with an applier.

use model::applications::Applications;
use model::fields::Ownership;
use model::observation::Inventory;
use model::{
    Applier, ApplierBuild, ApplierKind, ApplierOwner, ClaimKey, DesiredObject, FieldPath, Snapshot,
};
use serde_json::{Value, json};
use writer::applier::{
    Coordination, HistoryQueries, RecordedState, RemovalAnswer, RemovalQuery, SharedFolder,
    SnapshotBase,
};

use super::*;

const X: &str = "apps/team-a/configmaps/x.yaml";

fn shared() -> Arc<TargetConfig> {
    let plain = target("apps");
    let claim = ClaimKey {
        kind: ApplierKind::Flux,
        namespace: namespace(),
        name: plain.key.name.clone(),
    };
    Arc::new(TargetConfig {
        prune: manifests::PruneMode::Always,
        coordination: Some(Coordination {
            covered_by_others: std::collections::BTreeSet::new(),
            coverage: None,
            claim: Some((
                claim,
                Applier::parse("Kustomization/flux-system/apps").unwrap(),
            )),
            sharing: model::Sharing::default(),
            reapply_on_refusal: false,
            catch_up_after: None,
            recorded: RecordedState::default(),
        }),
        ..TargetConfig::clone(&plain)
    })
}

/// Returns ConfigMap `x`, whose key `value` is the applier's and whose key `mine` is a user's.
fn live(data: &Value) -> DesiredObject {
    let managers = [("kustomize-controller", "f:value"), ("kubectl", "f:mine")]
        .map(|(manager, key)| json!({"manager": manager, "fieldsV1": {"f:data": {key: {}}}}));
    let metadata = json!({"name": "x", "namespace": "team-a", "managedFields": managers});
    let value = json!({"metadata": metadata, "data": data})
        .as_object()
        .unwrap()
        .clone();
    let ownership = Ownership::of(&value);
    let live = LiveObject {
        served: served(),
        value,
    };
    sanitize(&live).unwrap().with_ownership(&ownership)
}

fn publish_snapshot(
    fixture: &mut Fixture,
    objects: Vec<DesiredObject>,
    base: Option<CommitId>,
) -> DraftResult {
    let apps = shared();
    let window = draft(1, &apps, remove("x"));
    let snapshot = Snapshot {
        target: apps.key.clone(),
        collection: window.collections().remove(0),
        served: served(),
        objects: objects.into_iter().map(Arc::new).collect(),
        protected: Vec::new(),
        resource_version: "1".to_owned(),
        gap: None,
        has_complete_history: false,
    };
    let draft = Draft {
        kind: DraftKind::Resync(snapshot),
        base: Some(SnapshotBase {
            commit: base,
            inventories: vec![Arc::new(
                ["deleted", "restored", "new", "late"]
                    .map(|name| Inventory::entry("", "ConfigMap", "team-a", name))
                    .into_iter()
                    .collect(),
            )],
            ..SnapshotBase::default()
        }),
        ..Draft::clone(&window)
    };
    let mut outcome = fixture.run(request(&[&apps], vec![Arc::new(draft)]));
    assert_eq!(outcome.cycle_error, None);
    outcome.drafts.remove(0).result
}

#[test]
fn an_edit_keeps_the_other_fields_of_a_commit_that_wins_the_race() {
    let (mut fixture, apps) = (Fixture::with_document(), shared());
    let theirs = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: x\n  namespace: team-a\ndata:\n  value: ${V}\n";
    fixture.server(|server| server.next = Push::Loses(X, theirs));
    let fields = vec![FieldPath::of_keys(&["data", "mine"])];
    let change = Change::Upsert {
        object: Arc::new(model::Edit::of(
            &live(&json!({"value": "1", "mine": "a"})),
            Some(fields),
        )),
        operation: Operation::Update,
    };
    assert_eq!(
        fixture
            .run(request(&[&apps], vec![draft(1, &apps, change)]))
            .lost_races,
        1
    );
    let written = fixture.server(|server| server.file(X));
    assert_eq!(written.replace("  mine: a\n", ""), theirs);
    assert_ne!(written, theirs);
}

#[test]
fn a_snapshot_writes_users_edits_and_keeps_commits_that_were_applied_or_not() {
    let mut fixture = Fixture::with_document();
    let path = |name: &str| format!("apps/{name}.yaml");
    let base = fixture.server(|server| {
        server.commit(&path("deleted"), &document("deleted", "1", ""));
        // The applier creates it after the snapshot.
        server.commit(&path("late"), &document("late", "1", ""));
        let base = server.commit(&path("restored"), &document("restored", "1", ""));
        server.remove(&path("restored"));
        server.commit(&path("restored"), &document("restored", "1", ""));
        server.commit(&path("new"), &document("new", "1", ""));
        server.commit(X, &document("x", "3", "# note"));
        base
    });
    publish_snapshot(
        &mut fixture,
        vec![live(&json!({"value": "2", "mine": "a"}))],
        Some(base),
    );
    let x = fixture.server(|server| server.file(X));
    assert!(x.contains("value: \"3\"") && x.contains("mine: a"), "{x}");
    let exists = |name| fixture.server(|server| server.has_file(&path(name)));
    assert_eq!(
        ["deleted", "restored", "new", "late"].map(exists),
        [false, true, true, true]
    );
}

#[test]
fn an_empty_folder_gets_a_commit_so_that_it_can_be_applied() {
    let mut fixture = Fixture::new(None);
    fixture.server(|server| server.commit("README.md", "root"));
    publish_snapshot(&mut fixture, Vec::new(), None);
    assert!(fixture.server(|server| server.has_file("apps/.gitkeep")));
}

#[test]
fn a_forced_push_that_drops_a_followed_commit_is_detected() {
    let mut fixture = Fixture::new(None);
    let [kept, dropped] =
        ["1", "2"].map(|text| fixture.server(|server| server.commit("a.txt", text)));
    fixture.server(|server| {
        server.branches.insert(main(), kept.clone());
        server.commit("a.txt", "3");
    });
    let outcome = fixture.run(CycleRequest {
        history: HistoryQueries {
            followed: vec![kept.clone(), dropped.clone()],
            ..HistoryQueries::default()
        },
        ..request(&[], Vec::new())
    });
    assert_eq!(outcome.history.followed, [(kept, true), (dropped, false)]);
}

/// Plans a user's change of the applier's `value`, and returns the reason of its refusal.
fn edit_value(
    fixture: &mut Fixture,
    [old, new]: [&str; 2],
    folder: &SharedFolder,
) -> Option<String> {
    let apps = shared();
    let [before, after] = [old, new].map(|value| live(&json!({"value": value})));
    let edit =
        model::Edit::between(&before, &after).only(vec![FieldPath::of_keys(&["data", "value"])]);
    let change = Change::Upsert {
        object: Arc::new(edit),
        operation: Operation::Update,
    };
    let mut outcome = fixture.run(CycleRequest {
        shared: [(apps.key.clone(), folder.clone())].into(),
        trusted: false,
        ..request(&[&apps], vec![draft(1, &apps, change)])
    });
    let DraftResult::Classified(verdict) = outcome.drafts.remove(0).result else {
        unreachable!("the folder is refused");
    };
    verdict
        .refused
        .values()
        .next()
        .map(|it| it.code.to_string())
}

#[test]
fn only_a_live_value_that_matches_the_applied_commit_may_be_edited() {
    let mut fixture = Fixture::with_document();
    let applied = fixture.server(|server| server.commit(X, &document("x", "1", "")));
    fixture.server(|server| server.commit(X, &document("x", "2", "")));
    let folder = SharedFolder {
        applied: vec![applied],
        ..SharedFolder::default()
    };
    assert_eq!(
        edit_value(&mut fixture, ["7", "8"], &folder).unwrap(),
        "SuppliedByApplier"
    );
    assert_eq!(edit_value(&mut fixture, ["1", "3"], &folder), None);
    assert!(
        fixture
            .server(|server| server.file(X))
            .contains("value: \"3\"")
    );
}

#[test]
fn an_applied_object_gets_back_only_a_document_that_the_applied_commit_has() {
    let mut fixture = Fixture::with_document();
    let applied = fixture.server(|server| server.commit(X, &document("x", "1", "")));
    fixture.server(|server| server.remove(X));
    let removed = fixture.server(|server| server.commit("a.txt", "1"));
    let [removed, applied] = [removed, applied].map(|commit| SharedFolder {
        applied: vec![commit],
        ..SharedFolder::default()
    });
    assert_eq!(
        edit_value(&mut fixture, ["1", "2"], &removed).unwrap(),
        "AppliedElsewhere"
    );
    assert_eq!(edit_value(&mut fixture, ["1", "2"], &applied), None);
    assert!(fixture.server(|server| server.has_file(X)));
}

#[test]
fn a_removed_document_does_not_return_with_the_appliers_value() {
    for in_git in ["vault:kv/x#password", "unpatched"] {
        let mut fixture = Fixture::with_document();
        let applied = fixture.server(|server| server.commit(X, &document("x", in_git, "")));
        fixture.server(|server| server.remove(X));
        let folder = SharedFolder {
            applied: vec![applied],
            ..SharedFolder::default()
        };
        let refusal = edit_value(&mut fixture, ["hunter2", "hunter3"], &folder);
        assert_eq!(refusal.unwrap(), "AppliedElsewhere");
    }
}

#[test]
fn a_snapshot_remembers_the_edited_fields_of_a_removed_document_as_refused() {
    let mut fixture = Fixture::with_document();
    let base = fixture.server(|server| server.commit(X, &document("x", "1", "")));
    fixture.server(|server| server.remove(X));
    let objects = vec![live(&json!({"value": "1", "mine": "patched, then edited"}))];
    let DraftResult::Classified(verdict) = publish_snapshot(&mut fixture, objects, Some(base))
    else {
        unreachable!("the folder is refused");
    };
    let fields = verdict
        .findings
        .refused_fields
        .iter()
        .map(|it| it.field.as_str());
    assert_eq!(Vec::from_iter(fields), [".data.mine"]);
    assert!(!fixture.server(|server| server.has_file(X)));
}

#[test]
fn an_edit_that_waited_may_replace_a_value_of_any_commit_since() {
    let mut fixture = Fixture::with_document();
    let [base, _, applied] = ["1", "2", "3"]
        .map(|value| fixture.server(|server| server.commit(X, &document("x", value, ""))));
    let folder = SharedFolder {
        applied: vec![applied],
        backlog_base: Some(base),
        ..SharedFolder::default()
    };
    for old in ["1", "2"] {
        assert_eq!(edit_value(&mut fixture, [old, "4"], &folder), None);
    }
}

fn deletion_query(name: &str, applied: CommitId, since: Vec<CommitId>) -> RemovalQuery {
    let apps = shared();
    let window = draft(1, &apps, remove(name));
    let DraftKind::Window { entries, .. } = &window.kind else {
        unreachable!("a window was asked for");
    };
    RemovalQuery {
        is_withheld: false,
        has_trusted_author: false,
        number: writer_state::journal::DeliveryNumber(1),
        target: apps,
        delivery: entries[0].clone(),
        commits: vec![applied],
        since,
    }
}

fn answer(fixture: &mut Fixture, query: RemovalQuery) -> RemovalAnswer {
    let mut request = request(&[&query.target], Vec::new());
    request.history.removals.push(query);
    fixture.run(request).history.removals.pop_first().unwrap().1
}

#[test]
fn only_its_author_tells_a_deletion_from_the_prune_of_an_unreadable_build() {
    let mut fixture = Fixture::new(None);
    let applied = fixture
        .server(|server| server.commit("apps/kustomization.yaml", "resources: [missing.yaml]\n"));
    let mut query = deletion_query("x", applied, Vec::new());

    let owner = ApplierOwner::ArgoCd {
        instance: "apps".to_owned(),
    };
    let applications = Applications {
        are_known: true,
        namespaces: [("team-a".to_owned(), vec![owner.clone()])].into(),
        ..Applications::default()
    };
    let target = Arc::make_mut(&mut query.target);
    let sharing = &mut target.coordination.as_mut().unwrap().sharing;
    sharing.builds = vec![ApplierBuild::new(owner, target.folder.clone())];
    sharing.applications = Some(applications.into());

    assert_eq!(
        answer(&mut fixture, query.clone()),
        RemovalAnswer::UnreadBuild
    );
    query.has_trusted_author = true;
    assert_eq!(answer(&mut fixture, query), RemovalAnswer::Unexplained);
}

#[test]
fn deleting_an_earlier_output_of_a_generator_is_a_prune() {
    let mut fixture = Fixture::new(None);
    let generator = "namespace: team-a\nconfigMapGenerator:\n- name: g\n  literals: [v=two]\n";
    let applied = fixture.server(|server| server.commit("apps/kustomization.yaml", generator));
    let answer = answer(
        &mut fixture,
        deletion_query("g-2bc4fg5hk6", applied, Vec::new()),
    );
    assert_eq!(answer, RemovalAnswer::NotInGit);
}

#[test]
fn commits_before_a_rollback_explain_no_deletion() {
    let mut fixture = Fixture::new(None);
    fixture.server(|server| server.commit("apps/y.yaml", &document("y", "1", "")));
    let [older, newer] =
        ["1", "2"].map(|it| fixture.server(|server| server.commit(X, &document("x", it, ""))));
    let answer = answer(&mut fixture, deletion_query("x", older, vec![newer]));
    assert_eq!(answer, RemovalAnswer::Unexplained);
}
