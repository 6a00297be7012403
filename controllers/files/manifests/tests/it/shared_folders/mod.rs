//! The planner's rules for a folder that Flux or Argo CD applies.

mod substitutions;

use std::sync::Arc;

use manifests::plan::{Omission, RenderedFolder};
use manifests::{Decision, Folder, Intent, Mode, Outcome};
use model::fields::Ownership;
use model::sanitize::sanitize;
use model::{DesiredObject, Edit, FieldPath, FolderPath, Refusal, RefusalCode, Sharing};
use serde_json::{Map, Value, json};
use sops::NewIdentity;

use crate::support::{TestRepo, changed_lines, decision, id};

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: demo
spec:
  replicas: 1
  template:
    spec:
      containers:
      - name: web
        image: web:1
";
const SIDECAR: &str = "      - name: proxy\n        image: proxy:hunter2\n";

fn map(data: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\n  namespace: demo\ndata:\n  {data}\n"
    )
}

fn secret(content: &str) -> String {
    format!("apiVersion: v1\nkind: Secret\nmetadata:\n  name: s\n  namespace: demo\n{content}\n")
}

fn shared(document: &str) -> TestRepo {
    let mut repo = TestRepo::new().with("apps/a.yaml", document);
    repo.policy.sharing = Some(Sharing::default());
    repo
}

/// Returns a plain folder and a kustomize folder with one document.
fn both(document: &str) -> [TestRepo; 2] {
    let plain = shared(document);
    let kustomized = plain
        .clone()
        .with("apps/kustomization.yaml", "resources: [a.yaml]\n");
    [plain, kustomized]
}

fn substituting(mut repo: TestRepo) -> TestRepo {
    repo.policy.sharing.as_mut().unwrap().substitutes = true;
    repo
}

/// Returns the managed fields of a manager that owns all of a value.
fn field_set(value: &Value) -> Value {
    let members: Map<String, Value> = match value {
        Value::Object(map) => map
            .iter()
            .map(|(key, it)| (format!("f:{key}"), field_set(it)))
            .collect(),
        Value::Array(items) => items
            .iter()
            .filter_map(|it| {
                Some((
                    format!("k:{}", json!({"name": it.get("name")?})),
                    field_set(it),
                ))
            })
            .collect(),
        _ => Map::new(),
    };
    members.into()
}

/// Returns an object as Flux applied it.
fn applied(repo: &TestRepo, yaml: &str) -> DesiredObject {
    let mut live = repo.live(yaml);
    let fields = field_set(&live.value.clone().into());
    let metadata = &mut live.value["metadata"];
    metadata["labels"]["kustomize.toolkit.fluxcd.io/name"] = "apps".into();
    metadata["labels"]["kustomize.toolkit.fluxcd.io/namespace"] = "flux-system".into();
    metadata["managedFields"] = json!([{"manager": "kustomize-controller", "fieldsV1": fields}]);
    sanitize(&live)
        .unwrap()
        .with_ownership(&Ownership::of(&live.value))
}

/// Returns a user's edit of an applied object, as a watch delivers it.
fn edit(repo: &TestRepo, before: &str, after: &str) -> Edit {
    Edit::between(&applied(repo, before), &applied(repo, after))
}

/// Commits an object. Returns the outcome and the changed lines.
fn write(repo: &mut TestRepo, object: impl Into<Edit>) -> (Outcome, Vec<String>) {
    let before = repo.clone();
    let outcome = repo.apply(&[Intent::Upsert(Arc::new(object.into()))]);
    (outcome, changed_lines(&before, repo))
}

fn refused(repo: &mut TestRepo, object: impl Into<Edit>) -> Refusal {
    let (outcome, lines) = write(repo, object);
    assert_eq!(lines, [""; 0]);
    let Decision::Refused(refusal) = decision(&outcome) else {
        panic!("{:?}", outcome.decisions);
    };
    Refusal::clone(refusal)
}

fn supplied(outcome: &Outcome) -> Vec<String> {
    outcome
        .supplied
        .iter()
        .map(|(_, field)| field.to_string())
        .collect()
}

#[test]
fn an_applied_object_without_a_document_is_left_out_and_its_edit_refused() {
    let objects = [
        (map("k: a"), map("k: b")),
        (secret("data: {k: YQ==}"), secret("data: {k: Yg==}")),
    ];
    for (before, after) in objects {
        for mut repo in both(WEB) {
            let object = applied(&repo, &before);
            let (outcome, lines) = write(&mut repo, object.clone());
            assert_eq!(lines, [""; 0]);
            assert!(matches!(
                decision(&outcome),
                Decision::LeftOut {
                    why: Omission::OtherApplier(_)
                }
            ));
            let created = Edit::of(&object, Some(vec![FieldPath::default()]));
            for object in [edit(&repo, &before, &after), created] {
                let refusal = refused(&mut repo, object);
                assert_eq!(refusal.code, RefusalCode::AppliedElsewhere);
                assert!(refusal.message.contains("Kustomization flux-system/apps"));
            }
        }
    }
}

#[test]
fn the_refusal_for_an_object_of_a_resource_set_names_that_set() {
    let mut repo = shared(WEB);
    let [before, after] = ["k: a", "k: b"].map(|data| {
        let mut live = repo.live(&map(data));
        let fields = field_set(&live.value.clone().into());
        let metadata = &mut live.value["metadata"];
        metadata["labels"]["resourceset.fluxcd.controlplane.io/name"] = "apps".into();
        metadata["labels"]["resourceset.fluxcd.controlplane.io/namespace"] = "flux-system".into();
        metadata["managedFields"] = json!([{"manager": "flux-operator", "fieldsV1": fields}]);
        sanitize(&live)
            .unwrap()
            .with_ownership(&Ownership::of(&live.value))
    });

    let refusal = refused(&mut repo, Edit::between(&before, &after));
    assert!(
        refusal.message.contains("ResourceSet flux-system/apps"),
        "{refusal:?}"
    );
}

#[test]
fn an_edit_of_another_appliers_object_is_refused_although_it_has_a_document() {
    let mut repo = shared(&map("k: a"));
    let object =
        edit(&repo, &map("k: a"), &map("k: b")).map_object(DesiredObject::of_other_applier);
    assert_eq!(
        refused(&mut repo, object).code,
        RefusalCode::AppliedElsewhere
    );
}

#[test]
fn a_document_without_a_namespace_gets_its_own_remedy() {
    let mut repo = shared(&map("k: a").replace("  namespace: demo\n", ""));
    let object = edit(&repo, &map("k: a"), &map("k: b"));
    let refusal = refused(&mut repo, object);
    assert_eq!(refusal.code, RefusalCode::AppliedElsewhere);
    assert!(refusal.remedy.contains("serializeNamespace"));
}

#[test]
fn scaling_an_object_without_a_document_is_no_edit() {
    let mut repo = shared(&map("k: a"));
    let mut live = repo.live(WEB);
    live.value["metadata"]["managedFields"] = json!([
        {"manager": "kustomize-controller", "fieldsV1": {}},
        {"manager": "kube-controller-manager", "subresource": "scale", "fieldsV1": {"f:spec": {"f:replicas": {}}}},
    ]);
    let object = sanitize(&live)
        .unwrap()
        .with_ownership(&Ownership::of(&live.value));
    let scaled = Edit::of(
        &object,
        Some(vec![FieldPath::of_keys(&["spec", "replicas"])]),
    );
    assert!(matches!(
        decision(&write(&mut repo, scaled).0),
        Decision::LeftOut { .. }
    ));
}

#[test]
fn an_applied_generation_is_edited_in_its_generator() {
    let root =
        "namespace: demo\nconfigMapGenerator:\n- name: a\n  literals:\n  - k=a\n  - host=${HOST}\n";
    let mut repo = shared("").with("apps/kustomization.yaml", root);
    repo.remove("apps/a.yaml");
    let live = |data: &str| map(data).replace("name: a", "name: a-t8g2cdf5bk");
    let object = edit(
        &repo,
        &live("k: a\n  host: one"),
        &live("k: b\n  host: two"),
    );
    let id = object.id().clone();
    let outcome = repo.plan(&[Intent::Upsert(object.into())], Mode::Apply);
    assert!(
        outcome
            .diff(repo.files.tree())
            .unwrap()
            .contains("+  - k=b")
    );
    assert_eq!(
        outcome.supplied,
        [(id, FieldPath::of_keys(&["data", "host"]))]
    );
}

#[test]
fn going_back_to_an_earlier_generation_writes_nothing_of_the_pod_template() {
    let reading =
        |name: &str| format!("{WEB}        envFrom: [{{configMapRef: {{name: {name}}}}}]\n");
    let root =
        "namespace: demo\nresources: [a.yaml]\nconfigMapGenerator:\n- name: a\n  literals: [k=a]\n";
    let mut repo = shared(&reading("a")).with("apps/kustomization.yaml", root);
    let undone = reading("a-g2t8bk5cdf")
        .replace("web:1", "web:0")
        .replace("replicas: 1", "replicas: 2");
    let object = edit(&repo, &reading("a-t8g2cdf5bk"), &undone);

    let outcome = repo.plan(&[Intent::Upsert(object.into())], Mode::Apply);
    let diff = outcome.diff(repo.files.tree()).unwrap();
    assert!(
        diff.contains("+  replicas: 2") && !diff.contains("web:0"),
        "{diff}"
    );
    let message = &outcome.refusals().next().unwrap().message;
    assert!(
        message.contains(".image") && message.contains("another generation"),
        "{message}"
    );
}

#[test]
fn a_replay_restores_a_document_that_git_removed_meanwhile() {
    let mut repo = shared(&map("k: a"));
    let object = edit(&repo, &map("k: a"), &map("k: b"));
    let (outcome, _) = write(&mut repo, object);
    let replay = [Intent::Replay(outcome.decided)];
    repo.put("apps/a.yaml", &map("k: pushed"));
    assert!(matches!(
        decision(&repo.apply(&replay)),
        Decision::Edited { .. }
    ));
    repo.remove("apps/a.yaml");
    assert!(matches!(
        decision(&repo.apply(&replay)),
        Decision::Created { .. }
    ));
}

#[test]
fn a_replay_restores_no_document_with_a_value_that_git_never_had() {
    let [before, after] = ["a", "b"].map(|k| map(&format!("k: {k}\n  pw: hunter2")));
    for in_git in ["", "pw: unpatched", "pw: ${PW}", "pw: vault:kv/x#password"] {
        let mut repo = shared(&map(&format!("k: a\n  {in_git}")));
        repo.policy.kustomize.keep_substitutions = in_git.contains('$');
        let object = edit(&repo, &before, &after);
        let mut unchanged = repo.clone();
        let replay = [Intent::Replay(write(&mut repo, object).0.decided)];
        assert!(matches!(
            decision(&unchanged.apply(&replay)),
            Decision::Edited { .. }
        ));
        repo.remove("apps/a.yaml");
        let outcome = repo.apply(&replay);
        let codes = Vec::from_iter(outcome.refusals().map(|it| it.code));
        assert_eq!(codes, [RefusalCode::AppliedElsewhere], "{in_git}");
        assert!(outcome.edits.is_empty());
    }
}

#[test]
fn an_encrypted_document_may_not_return_in_plain_text() {
    let metadata = "sops:\n  mac: ENC[AES256_GCM,data:YQ==,type:str]\n  version: 3.13.1\n";
    let repo = shared(&(map("k: ENC[AES256_GCM,data:Yg==,type:str]") + metadata));
    let object = edit(&repo, &map("k: hunter2"), &map("k: hunter3"));
    let mut folder = Folder::new(repo.policy.folder.clone());
    let rendered = RenderedFolder::read(&mut folder, repo.files.tree(), &repo.policy);
    let foreign = rendered.unwrap().unwrap().foreign_fields(&object).unwrap();
    assert_eq!(foreign, Some(vec![FieldPath::default()]));
}

#[test]
fn an_overridden_field_is_refused_and_the_rest_of_the_edit_is_written() {
    for mut repo in both(WEB) {
        let before = WEB.replace("web:1", "web:hunter2");
        let after = WEB
            .replace("web:1", "web:8")
            .replace("replicas: 1", "replicas: 2");
        let object = edit(&repo, &before, &after);
        let explained = repo.plan(&[Intent::Upsert(object.clone().into())], Mode::Explain);
        assert_eq!(
            explained.explanations.objects[object.id()]
                .differences
                .len(),
            1
        );
        let outcome = repo.plan(&[Intent::Upsert(object.clone().into())], Mode::Apply);
        let [refusal] = outcome.refusals().collect::<Vec<_>>()[..] else {
            panic!("{outcome:?}");
        };
        assert_eq!(refusal.code, RefusalCode::SuppliedByApplier);
        assert!(
            refusal
                .message
                .contains(r#"spec.template.spec.containers[name="web"].image"#)
        );
        assert!(!format!("{explained:?}").contains("hunter2"));
        assert_eq!(supplied(&outcome).len(), 1);
        // A replay omits the refused field too.
        let before = repo.clone();
        repo.apply(&[Intent::Replay(outcome.decided)]);
        assert_eq!(
            changed_lines(&before, &repo),
            ["-  replicas: 1", "+  replicas: 2"]
        );
    }
}

#[test]
fn what_the_applier_supplies_depends_on_the_folder_not_on_notation_or_defaults() {
    let with = |rest: &str| format!("{WEB}{rest}");
    let cpu = |value: &str| {
        with(&format!(
            "        resources: {{limits: {{cpu: {value}}}}}\n"
        ))
    };
    let pull = |value: &str| with(&format!("        imagePullPolicy: {value}\n"));
    let args = |value: &str| with(&format!("        args: [{value}]\n"));
    let patched = with(&SIDECAR.replace("hunter2", "1"));
    let reordered = WEB.replace("      - name: web", &format!("{SIDECAR}      - name: web"));
    // In Git, as applied, as edited, and whether the edit is written.
    let cases = [
        (cpu("0.5"), cpu("500m"), cpu("600m"), true),
        (with(""), pull("IfNotPresent"), pull("Never"), true),
        (with(""), pull("Always"), pull("Never"), false),
        (with(""), pull("Always"), pull("IfNotPresent"), false),
        (args("a"), args("a, appended"), args("b, appended"), false),
        (patched, with(SIDECAR), with(""), true),
        (with(""), with(SIDECAR), with(""), false),
        (with(""), with(SIDECAR), reordered, false),
        (
            with(""),
            with(SIDECAR),
            with(SIDECAR) + "        tty: true\n",
            false,
        ),
        (with(""), cpu("1m"), cpu("1m, memory: 1Gi"), false),
        (with(""), with(""), cpu("1m, memory: 1Gi"), true),
        (with(""), with(""), with(SIDECAR), true),
    ];
    for (document, before, after, is_written) in cases {
        for mut repo in both(&document) {
            let object = edit(&repo, &before, &after);
            let outcome = repo.plan(&[Intent::Upsert(object.into())], Mode::Apply);
            assert_eq!(outcome.edits.is_empty(), !is_written, "{after}");
            assert_eq!(outcome.supplied.is_empty(), is_written, "{after}");
        }
    }
}

#[test]
fn a_field_that_is_known_to_be_supplied_stays_refused_until_git_has_the_live_value() {
    let field = FieldPath::of_keys(&["data", "k"]);
    let repo = shared(&map("k: git"));

    let object = edit(&repo, &map("k: first"), &map("k: second"))
        .with_old_values(Vec::new())
        .not_from_git([field.clone()]);
    let other = map("k: git").replace("name: a", "name: b");
    for (document, expected) in [
        (map("k: git"), vec![field]),
        (map("k: second"), vec![]),
        (other, vec![]),
    ] {
        let repo = shared(&document);
        let mut folder = Folder::new(repo.policy.folder.clone());
        let rendered = RenderedFolder::read(&mut folder, repo.files.tree(), &repo.policy);
        assert_eq!(
            rendered.unwrap().unwrap().supplied_fields(&object).unwrap(),
            expected
        );
    }
}

#[test]
fn an_edit_that_ends_with_the_appliers_value_is_neither_written_nor_refused() {
    let mut repo = shared(&map("k: git"));
    let there = edit(&repo, &map("k: patched"), &map("k: mine"));
    let back = there.join(&edit(&repo, &map("k: mine"), &map("k: patched")));
    assert_eq!(decision(&write(&mut repo, back).0), &Decision::NoChange);
}

#[test]
fn an_applied_directory_outlives_its_last_document() {
    let removal = [Intent::Remove {
        id: id("", "configmaps", "a"),
    }];
    let paths_after = |mut repo: TestRepo| {
        repo.apply(&removal);
        repo.paths()
    };
    let [plain, mut kustomized] = both(&map("k: a"));
    assert_eq!(paths_after(plain.clone()), ["apps/.gitkeep"]);
    let beside = |path, text| paths_after(plain.clone().with(path, text));
    assert_eq!(
        beside("apps/.sops.yaml", "{}\n"),
        ["apps/.gitkeep", "apps/.sops.yaml"]
    );
    assert_eq!(beside("apps/web/web.yaml", WEB), ["apps/web/web.yaml"]);

    kustomized.apply(&removal);
    assert_eq!(kustomized.paths(), ["apps/kustomization.yaml"]);
    kustomize::build(kustomized.files.tree(), &kustomized.policy.folder).unwrap();

    let mut nested = shared(WEB).with("apps/prod/a.yaml", &map("k: a"));
    assert_eq!(paths_after(nested.clone()), ["apps/a.yaml"]);
    nested.policy.sharing.as_mut().unwrap().paths = vec![FolderPath::new("apps/prod").unwrap()];
    assert_eq!(paths_after(nested), ["apps/a.yaml", "apps/prod/.gitkeep"]);
}

#[test]
fn an_addition_is_not_written_without_the_removal_that_it_replaces() {
    let mut repo = shared(&map("plain: a"));
    let moved = edit(
        &repo,
        &map("plain: a\n  patched: b"),
        &map("plain: a\n  moved: b"),
    );
    assert_eq!(
        refused(&mut repo, moved).code,
        RefusalCode::SuppliedByApplier
    );
}

#[test]
fn an_injected_secret_is_not_written_under_another_key() {
    for mut repo in both(&map("password: <path:kv/mail#password>")) {
        let renamed = edit(&repo, &map("password: hunter2"), &map("pass: hunter2"));
        assert_eq!(
            refused(&mut repo, renamed).code,
            RefusalCode::SuppliedByApplier
        );
        let recreated = applied(&repo, &map("pass: hunter2"));
        let recreated = Edit::of(&recreated, Some(vec![FieldPath::default()]));
        assert_eq!(
            refused(&mut repo, recreated).code,
            RefusalCode::SuppliedByApplier
        );
    }
}

#[test]
fn a_patched_item_that_is_removed_and_added_again_is_not_written() {
    let before = format!("{WEB}{SIDECAR}");
    let moved = WEB.replace("      - name: web", &format!("{SIDECAR}      - name: web"));
    for after in [&before, &moved] {
        for mut repo in both(&before.replace("hunter2", "1")) {
            let removal = edit(&repo, &before, WEB);
            let object = removal.join(&edit(&repo, WEB, after));
            let (outcome, lines) = write(&mut repo, object);
            assert_eq!(lines, [""; 0]);
            assert_eq!(outcome.supplied.len(), 1);
        }
    }
}
