//! What a plan reports about differences, written or not.

use manifests::plan::{Differences, OpaqueDigests, RenderedFolder, report_reset_accounts};
use manifests::{Folder, Intent, Mode};
use model::fields::Ownership;
use model::{FieldPath, RefusalCode, Sharing, TypeId};
use sops::NewIdentity;

use crate::support::{TestRepo, id};

const ROOT: &str = "apps/kustomization.yaml";
const CHART: &str = "helmCharts: [{name: chart}]\n";
const APPLIED: &str =
    ", managedFields: [{manager: kustomize-controller, time: '2026-01-01T00:00:00Z'}]";

fn object(kind: &str, metadata: &str, data: &str) -> String {
    let version = match kind {
        "Widget" => "example.org/v1",
        _ => "v1",
    };
    format!(
        "apiVersion: {version}\nkind: {kind}\nmetadata: {{name: web, namespace: demo{metadata}}}\ndata: {{{data}}}\n"
    )
}

fn repo(document: &str) -> TestRepo {
    let mut repo = TestRepo::new().with("apps/web.yaml", document);
    repo.policy.kustomize.keep_substitutions = true;
    repo
}

fn share(repo: &mut TestRepo) {
    repo.policy.sharing = Some(Sharing::default());
}

fn differences(repo: &mut TestRepo, live: &str) -> Differences {
    repo.plan(&[repo.upsert(live)], Mode::Apply).differences
}

fn fields(repo: &mut TestRepo, live: &str) -> Vec<String> {
    differences(repo, live)
        .fields
        .into_values()
        .flatten()
        .collect()
}

fn omitted(differences: &Differences) -> Vec<RefusalCode> {
    differences.omitted.values().map(|it| it.code).collect()
}

/// Returns the only opaque value. Asserts that nothing is omitted.
fn opaque(repo: &mut TestRepo, live: &str) -> (RefusalCode, OpaqueDigests) {
    let mut found = differences(repo, live);
    assert_eq!(
        (omitted(&found), found.opaque.len()),
        (vec![], 1),
        "{:?}",
        repo.plan(&[repo.upsert(live)], Mode::Apply)
    );
    let (_, mut values) = found.opaque.pop_first().unwrap();
    assert_eq!(values.digests.len(), 1);
    (values.refusal.code, values.digests.pop_first().unwrap().1)
}

/// Returns a build with a Secret in an encrypted file, and with these patches.
fn encrypted(data: &str, patches: &str) -> TestRepo {
    let mut repo = TestRepo::new()
        .with(ROOT, "resources: []\n")
        .encrypted_for(&NewIdentity::generate());
    repo.mirror(&object("Secret", "", data));
    repo.policy.kustomize.keep_substitutions = true;
    repo.with(
        ROOT,
        &format!("resources: [web.sops.yaml]\npatches: [{patches}]\n"),
    )
}

#[test]
fn the_first_ten_differing_fields_are_named() {
    let widget = |data: &str| object("Widget", "", data);
    let plain = repo(&widget("list: [{name: a, v: 1}]"));
    for mut repo in [plain.clone(), plain.with(ROOT, "resources: [web.yaml]\n")] {
        assert_eq!(
            differences(&mut repo, &widget("list: [{name: a, v: 1}]")),
            Differences::default()
        );
        assert_eq!(
            fields(&mut repo, &widget("list: [{name: a, v: 2}]")),
            [r#".data.list[name="a"].v"#]
        );
        let many: Vec<_> = (0..12).map(|it| format!("k{it}: x")).collect();
        assert_eq!(fields(&mut repo, &widget(&many.join(", "))).len(), 10);
    }
}

#[test]
fn no_field_name_shows_a_secret_or_a_substituted_value() {
    let widget = |data: &str| object("Widget", "", data);
    let mut sensitive =
        TestRepo::with_sensitive(&["example.org/widgets"]).encrypted_for(&NewIdentity::generate());
    sensitive.mirror(&widget(
        "a: same, list: [{name: ada, v: 1}], p: old-password, users: {old-password: x}",
    ));
    let live =
        widget("a: same, list: [{name: ada, v: 2}], p: new-password, users: {new-password: x}");
    assert_eq!(
        fields(&mut sensitive, &live),
        [".data.list", ".data.p", ".data.users"]
    );

    for template in ["list: [{name: '${A}'}]", "'${A}': x"] {
        for keeps in [true, false] {
            let mut repo = repo(&widget(template));
            repo.policy.kustomize.keep_substitutions = keeps;
            let shown = format!(
                "{:?}",
                differences(&mut repo, &widget(&template.replace("${A}", "hidden")))
            );
            assert!(
                shown.contains("${A}") && !shown.contains("hidden"),
                "{shown}"
            );
        }
    }
}

#[test]
fn beside_a_chart_only_an_object_that_nothing_deployed_is_omitted() {
    let mut repo = TestRepo::new().with(ROOT, CHART);
    for _ in ["not shared", "shared"] {
        for (marks, expected) in [
            ("", &[RefusalCode::UnknownOrigin][..]),
            (", labels: {helm.sh/chart: chart-1}", &[]),
            (", labels: {kustomize.toolkit.fluxcd.io/name: apps}", &[]),
            (APPLIED, &[]),
        ] {
            let live = object("ConfigMap", marks, "v: x");
            let snapshot = repo.sweep(TypeId::new("", "configmaps"), &[&live], Vec::new());
            for intent in [repo.upsert(&live), snapshot] {
                assert_eq!(
                    omitted(&repo.apply(&[intent]).differences),
                    expected,
                    "{marks}"
                );
            }
        }
        share(&mut repo);
    }
}

#[test]
fn an_edit_of_what_cannot_be_compared_changes_only_the_live_digest_or_is_reported() {
    use RefusalCode::{
        EncryptedBase, EncryptedInput, SubstitutedValue, TokenInName, UnknownOrigin,
    };
    const CIPHERTEXT: &str = "ENC[AES256_GCM,data:x]";
    let config = |data| object("ConfigMap", "", data);
    let copy = "resources: [web.yaml]\nreplacements:\n- source: {kind: Service, name: other}\n  targets: [{select: {name: web}, fieldPaths: [data.v]}]\n";
    let generator = TestRepo::new()
        .with(ROOT, "namespace: demo\nsecretGenerator: [{name: web, files: [v=v.txt], options: {disableNameSuffixHash: true}}]\n")
        .with("apps/v.txt", CIPHERTEXT);
    let base = TestRepo::new()
        .with(ROOT, "resources: [../base]\n")
        .with("base/kustomization.yaml", "resources: [web.yaml]\n")
        .with(
            "base/web.yaml",
            encrypted("v: YQ==", "").text("apps/web.sops.yaml"),
        );
    let patched = encrypted("v: YQ==", "{path: patch.yaml}").with(
        "apps/patch.yaml",
        &object("Secret", "", &format!("v: '{CIPHERTEXT}'")),
    );
    for (mut repo, kind, code) in [
        (repo(&config("v: '${A}'")), "ConfigMap", SubstitutedValue),
        (
            repo(&config("v: '${A}'")).with(ROOT, "resources: [web.yaml]\n"),
            "ConfigMap",
            SubstitutedValue,
        ),
        (
            repo(&config("v: x")).with(ROOT, &format!("{copy}{CHART}")),
            "ConfigMap",
            SubstitutedValue,
        ),
        (
            repo(&object("Secret", "", "v: '<path:a#b>'")),
            "Secret",
            SubstitutedValue,
        ),
        // The base64 of that reference.
        (
            encrypted("v: PHBhdGg6YSNiPg==", ""),
            "Secret",
            SubstitutedValue,
        ),
        (
            repo(&config("v: x").replace("web", "'w${A}'")),
            "ConfigMap",
            TokenInName,
        ),
        (
            TestRepo::new().with(ROOT, CHART),
            "ConfigMap",
            UnknownOrigin,
        ),
        (generator, "Secret", EncryptedInput),
        (patched, "Secret", EncryptedInput),
        (base, "Secret", EncryptedBase),
    ] {
        let (found, before) = opaque(&mut repo, &object(kind, APPLIED, "v: YQ=="));
        let edited = object(kind, APPLIED, "v: Yg==");
        let (_, after) = opaque(&mut repo, &edited);
        assert_eq!(found, code);
        assert!(
            before.git == after.git && before.live != after.live,
            "{code}"
        );
        let (_, applied) = opaque(&mut repo, &edited.replace("2026", "2027"));
        assert_ne!(applied.apply, before.apply, "{code}");

        share(&mut repo);
        for changed in [vec![], vec![FieldPath::of_keys(&["data", "v"])]] {
            let edit = repo.desired(&edited).restricted_to(Some(changed.clone()));
            let outcome = repo.plan(&[Intent::Upsert(edit.into())], Mode::Apply);
            let mut reported = omitted(&outcome.differences);
            reported.extend(outcome.refusals().map(|_| code));
            assert_eq!(reported, vec![code; changed.len()], "{outcome:?}");
            assert!(outcome.differences.opaque.is_empty());
        }
    }
}

#[test]
fn an_edit_beside_a_token_changes_no_digest() {
    let widget = |data| object("Widget", "", data);
    let mut repo = repo(&widget("args: ['a=${A}', b]"));
    assert_eq!(
        opaque(&mut repo, &widget("args: [a=1, b]")),
        opaque(&mut repo, &widget("args: [c, a=1, b], d: e"))
    );
}

#[test]
fn a_users_first_finalizer_is_omitted() {
    for (held, live, expected) in [
        ("", "a.b/c", &[RefusalCode::FirstFinalizer][..]),
        (", finalizers: []", "a.b/c", &[]),
        ("", "orphan", &[]),
    ] {
        let mut repo = repo(&object("ConfigMap", held, "v: x"));
        let live = object("ConfigMap", &format!(", finalizers: [{live}]"), "v: x");
        assert_eq!(omitted(&differences(&mut repo, &live)), expected);
    }
}

#[test]
fn field_managers_show_the_edits_that_a_comparison_hides() {
    let repo = repo(&object("ConfigMap", "", "a: '${A}', b: '${B}'"));
    let metadata = r#", finalizers: [a.b/c], managedFields: [
  {manager: kustomize-controller, fieldsV1: {'f:data': {'f:a': {}}}},
  {manager: kubectl-edit, fieldsV1: {'f:data': {'f:b': {}}, 'f:metadata': {'f:finalizers': {'v:"a.b/c"': {}}}}}]"#;
    let text = object("ConfigMap", metadata, "a: x, b: x");
    let (live, owners) = (repo.desired(&text), Ownership::of(&repo.live(&text).value));
    let mut folder = Folder::new(repo.policy.folder.clone());
    let mut folder = RenderedFolder::read(&mut folder, repo.files.tree(), &repo.policy)
        .unwrap()
        .unwrap();
    let rendered = folder.value(live.id()).unwrap().unwrap();
    let expected = [["data", "b"], ["metadata", "finalizers"]].map(|it| FieldPath::of_keys(&it));
    assert_eq!(folder.hidden_edits(&rendered, &live, &owners), expected);
}

#[test]
fn an_undone_edit_of_the_default_account_is_omitted() {
    let untouched =
        "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: default, namespace: demo}\n";
    let edited = &*format!("{untouched}automountServiceAccountToken: false\n");
    for (held, live, count) in [
        (edited, untouched, 1),
        (edited, edited, 0),
        (untouched, untouched, 0),
    ] {
        let (repo, id) = (repo(held), id("", "serviceaccounts", "default"));
        let intents = [repo.sweep(id.type_id.clone(), &[], vec![id])];
        let (mut folder, tree) = (Folder::new(repo.policy.folder.clone()), repo.files.tree());
        let mut outcome =
            manifests::plan(&mut folder, tree, &intents, &repo.policy, Mode::Apply, None).unwrap();
        let live = model::DesiredObject::clone(&repo.desired(live));
        report_reset_accounts(
            (&folder, tree),
            &intents,
            &repo.policy,
            &mut outcome,
            &mut |_, _, _| Ok(vec![live.clone()]),
        )
        .unwrap();
        assert_eq!(
            omitted(&outcome.differences),
            vec![RefusalCode::ClusterGenerated; count]
        );
    }
}

#[test]
fn a_sensitive_field_that_a_patch_removes_is_refused_in_a_list_item_and_in_a_new_object() {
    let live = object("Widget", "", "list: [{a: x, b: x}]");
    let new = TestRepo::with_sensitive(&["example.org/widgets"])
        .with(ROOT, "resources: []\n")
        .encrypted_for(&NewIdentity::generate());
    let mut existing = new.clone();
    existing.mirror(&live);
    for mut repo in [new, existing] {
        let patch = "patches:\n- target: {kind: Widget}\n  patch: |\n    - {op: remove, path: /data/list/0/b}\n";
        repo.put(ROOT, &format!("{}{patch}", repo.text(ROOT)));
        let refusal = repo.refused(&live);
        assert!(refusal.message.contains("data.list"), "{refusal}");
    }
}
