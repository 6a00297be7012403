//! Credentials that are copied into a workload, and commits that would be half of a change.

use manifests::Outcome;
use model::fields::diff_by_name;
use model::{Edit, RefusalCode};
use serde_json::{Value, json};

use super::*;

fn web(env: &Value, image: &str) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"template": {"spec": {"containers": [{"name": "web", "image": image, "env": env}]}}},
    })
}

fn variable(name: &str, value: &str) -> Value {
    json!({"name": name, "value": value})
}

fn from_secret(name: &str) -> Value {
    json!({"name": name, "valueFrom": {"secretKeyRef": {"name": "mail", "key": "login"}}})
}

fn with_secret() -> Answers {
    Answers {
        entries: vec![("login", PASSWORD), ("host", "smtp.example")],
        ..Answers::default()
    }
}

/// Plans an edit in a folder that people own, which may have another document. Also returns the diff.
fn plan(states: [&Value; 2], other: &str, cluster: &mut Answers) -> (Outcome, String) {
    plan_on(states[0], states, other, cluster)
}

fn plan_on(
    in_git: &Value,
    [before, after]: [&Value; 2],
    other: &str,
    cluster: &mut Answers,
) -> (Outcome, String) {
    let mut files = FilesInMemory::default();
    for (path, text) in [("web", &*in_git.to_string()), ("other", other)] {
        files.put(
            &RepoPath::new(format!("apps/{path}.yaml")).unwrap(),
            text.as_bytes(),
        );
    }
    let types = [served("v1"), references::Kind::ServiceAccount.served()];
    let mut policy = Policy::new(
        FolderPath::new("apps").unwrap(),
        types.iter().collect::<TypeCatalog>(),
    );
    policy.is_working_copy = true;
    let capture = Arc::make_mut(&mut policy.capture);
    (capture.edits_only, capture.withholds_passwords) = (true, true);

    let edit = Edit::from(object(&after.to_string())).only(diff_by_name(before, after));
    let mut folder = Folder::new(policy.folder.clone());
    let planner = Planner {
        cluster: Some(cluster),
        ..Planner::new(&mut folder, files.tree())
    };
    let outcome = planner
        .plan(&[Intent::Upsert(edit.into())], &policy)
        .unwrap()
        .outcome;
    let diff = outcome.diff(files.tree()).unwrap();
    (outcome, diff)
}

#[test]
fn the_value_of_a_referenced_secret_is_withheld_under_any_name() {
    let before = web(&json!([from_secret("A")]), "web:1");
    for (env, is_withheld) in [
        (json!([variable("A", PASSWORD)]), true),
        (
            json!([from_secret("A"), variable("B", &format!("as {PASSWORD}"))]),
            true,
        ),
        (
            json!([from_secret("A"), variable("B", "smtp.example")]),
            false,
        ),
    ] {
        let (outcome, diff) = plan([&before, &web(&env, "web:1")], "", &mut with_secret());
        let codes = Vec::from_iter(outcome.differences.omitted.values().map(|it| it.code));
        assert_eq!(diff.is_empty(), is_withheld, "{diff}");
        assert_eq!(codes == [RefusalCode::PasswordWithheld], is_withheld);
        assert_eq!(
            outcome.differences.secrets.is_secret_in(PASSWORD),
            is_withheld
        );
    }
}

#[test]
fn a_new_image_reads_no_secret_and_a_forbidden_one_stops_no_edit() {
    let before = web(&json!([from_secret("A")]), "web:1");
    let mut cluster = with_secret();
    plan(
        [
            &before,
            &web(&json!([from_secret("A")]), "example.com/web:2"),
        ],
        "",
        &mut cluster,
    );
    assert_eq!(cluster.asked, [""; 0]);

    cluster.is_forbidden = true;
    let after = web(
        &json!([from_secret("A"), variable("B", "long enough")]),
        "web:1",
    );
    let (_, diff) = plan([&before, &after], "", &mut cluster);
    assert!(
        diff.contains("long enough") && cluster.asked == ["mail"],
        "{diff}"
    );
}

#[test]
fn a_literal_in_the_place_of_an_unreadable_secret_is_withheld() {
    let before = web(&json!([from_secret("A")]), "web:1");
    for name in ["A", "RENAMED"] {
        let after = web(&json!([variable(name, "mango-orchard")]), "web:1");
        let (outcome, diff) = plan([&before, &after], "", &mut Answers::default());
        assert!(
            diff.is_empty() && outcome.differences.omitted.len() == 1,
            "{diff}"
        );
    }
}

#[test]
fn a_reference_is_not_written_without_the_host_that_was_withheld_with_its_password() {
    let in_git = web(&json!([variable("HOST", "old.db")]), "web:1");
    let mut before = web(
        &json!([variable("HOST", "old.db"), variable("PORT", "1")]),
        "web:1",
    );
    let mut after = before.clone();
    after["spec"]["template"]["spec"]["containers"][0]["envFrom"] =
        json!([{"secretRef": {"name": "mail"}}]);
    assert_eq!(
        plan_on(&in_git, [&before, &after], "", &mut with_secret()).1,
        ""
    );

    let with_reference = web(
        &json!([variable("HOST", "old.db"), from_secret("A")]),
        "web:1",
    );
    before = web(
        &json!([variable("HOST", "new.db"), variable("A", "x")]),
        "web:1",
    );
    after = web(&json!([variable("HOST", "new.db")]), "web:1");
    assert_eq!(
        plan_on(&with_reference, [&before, &after], "", &mut with_secret()).1,
        ""
    );

    for (host, is_written) in [("old.db", true), ("new.db", false)] {
        before = web(&json!([variable("HOST", host)]), "web:1");
        let after = web(
            &json!([variable("HOST", host), from_secret("DATABASE_URL")]),
            "web:1",
        );
        let (outcome, diff) = plan_on(&in_git, [&before, &after], "", &mut with_secret());
        assert_eq!(diff.contains("secretKeyRef"), is_written, "{diff}");
        assert_eq!(outcome.differences.omitted.is_empty(), is_written);
    }
}

#[test]
fn a_credential_that_git_has_is_not_reported() {
    let env = |mode| {
        json!([
            from_secret("A"),
            variable("B", PASSWORD),
            variable("DB_PASS", "Maple-Tide42"),
            variable("MODE", mode)
        ])
    };
    let states = ["careful", "adventurous"].map(|mode| web(&env(mode), "web:1"));
    let (outcome, diff) = plan(states.each_ref(), "", &mut with_secret());
    assert!(outcome.differences.omitted.is_empty() && diff.contains("adventurous"));
}

#[test]
fn a_host_stays_out_with_its_password_and_the_image_is_written() {
    let before = web(&json!([variable("DB_HOST", "primary")]), "web:1");
    let env = json!([
        variable("DB_HOST", "standby"),
        variable("DB_PASSWORD", PASSWORD)
    ]);
    let (outcome, diff) = plan([&before, &web(&env, "web:2")], "", &mut Answers::default());

    assert!(
        diff.contains("web:2") && !diff.contains("standby"),
        "{diff}"
    );
    let report = outcome.differences.omitted.values().next().unwrap();
    assert!(report.message.contains("DB_HOST"), "{}", report.message);
}

#[test]
fn a_workload_that_now_needs_what_git_lacks_is_written_with_a_warning() {
    const ACCOUNT: &str =
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: sender, namespace: shop}}";
    let before = web(&json!([from_secret("A")]), "web:1");
    let mut after = before.clone();
    after["spec"]["template"]["spec"]["serviceAccountName"] = "sender".into();
    // Only the applier of the listed object matters.
    let by_hand = object(&before.to_string());
    let applied = by_hand.clone().with_applier(Some(ApplierOwner::Manager {
        name: "helm".to_owned(),
    }));

    for (in_git, live, warnings) in [
        ("", Some(vec![by_hand.clone()]), 1),
        ("", None, 1),
        ("", Some(vec![applied]), 0),
        (ACCOUNT, Some(vec![by_hand]), 0),
    ] {
        let mut cluster = Answers {
            is_forbidden: live.is_none(),
            autoscalers: live.unwrap_or_default(),
            ..Answers::default()
        };
        let (outcome, diff) = plan([&before, &after], in_git, &mut cluster);
        assert!(diff.contains("sender"));
        assert_eq!(outcome.differences.missing_references.len(), warnings);
    }
}
