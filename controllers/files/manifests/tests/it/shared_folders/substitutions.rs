//! Tokens, and the values that an applier substitutes for them.

use super::*;

#[test]
fn an_edit_of_a_substituted_value_is_refused_whether_tokens_are_kept_or_not() {
    for keeps in [false, true] {
        for mut repo in both(&map("host: ${DOMAIN}\n  k: a")) {
            repo.policy.kustomize.keep_substitutions = keeps;
            for after in ["host: other.org\n  k: a", "k: a"] {
                let object = edit(&repo, &map("host: example.org\n  k: a"), &map(after));
                let refusal = refused(&mut repo, object);
                assert_eq!(refusal.code, RefusalCode::SuppliedByApplier);
                assert_eq!(refusal.at.unwrap().field.unwrap(), "data.host");
            }
        }
        let mut repo = shared(&secret("stringData:\n  k: ${PASSWORD}"));
        repo.policy.kustomize.keep_substitutions = keeps;
        let object = edit(
            &repo,
            &secret("data: {k: YQ==}"),
            &secret("data: {k: Yg==}"),
        );
        assert_eq!(
            refused(&mut repo, object).code,
            RefusalCode::SuppliedByApplier
        );
    }
}

#[test]
fn a_token_is_not_overwritten_although_the_replaced_value_is_unknown() {
    let mut repo = shared(&map("host: ${DOMAIN}"));
    let object = edit(&repo, &map("host: a"), &map("host: b")).with_old_values(Vec::new());
    assert_eq!(
        refused(&mut repo, object).code,
        RefusalCode::SuppliedByApplier
    );
}

#[test]
fn a_list_with_a_kept_token_takes_edits_of_its_other_elements_only() {
    let args = |value: &str| format!("{WEB}        args: [{value}]\n");
    for mut repo in both(&args("'--key=${KEY}', --a")) {
        repo.policy.kustomize.keep_substitutions = true;
        let before = args("--key=hunter2, --a");
        let object = edit(&repo, &before, &args("--key=other, --b"));
        assert_eq!(
            refused(&mut repo, object).code,
            RefusalCode::SuppliedByApplier
        );
        let object = edit(&repo, &before, &args("--new, --key=hunter2, --a"));
        let outcome = repo.plan(&[Intent::Upsert(object.into())], Mode::Apply);
        let diff = outcome.diff(repo.files.tree()).unwrap();
        assert!(
            diff.contains("--new") && !diff.contains("hunter2"),
            "{diff}"
        );
        assert_eq!(outcome.refusals().count(), 0);
    }
}

#[test]
fn a_new_token_is_refused_where_the_applier_substitutes() {
    let exempt = |text: &str| {
        text.replace(
            "  name: a\n",
            "  name: a\n  annotations:\n    kustomize.toolkit.fluxcd.io/substitute: disabled\n",
        )
    };
    for mut repo in both(&map("k: a")).map(substituting) {
        let script = map("k: a\n  run: echo ${HOME}");
        let workflow = map("k: a\n  ref: ${{ github.ref }}");
        for live in [&script, &workflow, &script.replace("name: a", "name: new")] {
            assert_eq!(repo.refused(live).code, RefusalCode::NewSubstitutionToken);
        }
        assert_eq!(repo.mirror(&exempt(&script)).len(), 3);
        assert_eq!(
            repo.refused(&script).code,
            RefusalCode::NewSubstitutionToken
        );
    }
    assert_eq!(shared(&map("k: a")).mirror(&map("k: ${HOME}")).len(), 2);
}

#[test]
fn an_encrypted_document_gets_no_token_and_no_label_of_the_applier() {
    // The base64 of `${HOME}`. Under `data` the applier sees no token in it.
    let token = secret("data: {k: JHtIT01FfQ==}");
    let key = NewIdentity::generate();
    let mut repo = substituting(shared(WEB)).encrypted_for(&key);
    repo.mirror(&token);

    let mut repo = substituting(shared(WEB)).encrypted_for(&key);
    repo.mirror(&secret("data: {k: YQ==}"));
    let annotated = secret("  annotations: {run: '${HOME}'}\ndata: {k: YQ==}");
    assert_eq!(
        repo.refused(&annotated).code,
        RefusalCode::NewSubstitutionToken
    );

    repo.encryption.as_mut().unwrap().identities = Arc::default();
    let labelled = |value: &str| secret(&format!("  labels: {{team: shop}}\ndata: {{k: {value}}}"));
    let object = edit(&repo, &labelled("YQ=="), &labelled("Yg=="));
    let (outcome, lines) = write(&mut repo, object);
    assert!(matches!(decision(&outcome), Decision::Edited { .. }));
    assert!(!lines.concat().contains("team"));
}

#[test]
fn tokens_count_in_the_plaintext_of_an_encrypted_document() {
    let tenant = |data: &str| {
        secret(data).replace(
            "v1\nkind: Secret",
            "core.cozystack.io/v1\nkind: TenantSecret",
        )
    };
    let mut repo = TestRepo::with_sensitive(&["core.cozystack.io/tenantsecrets"])
        .encrypted_for(&NewIdentity::generate());
    repo.mirror(&tenant("data: {k: '${PASSWORD}'}"));
    repo.policy.sharing = Some(Sharing::default());
    let mut repo = substituting(repo);
    for keeps in [false, true] {
        repo.policy.kustomize.keep_substitutions = keeps;
        for (after, code) in [
            ("data: {k: other}", RefusalCode::SuppliedByApplier),
            (
                "data: {k: hunter2, run: '${HOME}'}",
                RefusalCode::NewSubstitutionToken,
            ),
        ] {
            let object = edit(&repo, &tenant("data: {k: hunter2}"), &tenant(after));
            assert_eq!(refused(&mut repo, object).code, code);
        }
    }
}

#[test]
fn a_substituted_value_reaches_git_neither_under_a_new_name_nor_with_a_recreated_object() {
    let mut repo = substituting(shared(&map("old: ${PASSWORD}")));
    let renamed = edit(&repo, &map("old: hunter2"), &map("new: hunter2"));
    let in_snapshot = Edit::of(&renamed, Some(vec![FieldPath::of_keys(&["data", "new"])]));
    for object in [renamed, in_snapshot.with_old_values(Vec::new())] {
        assert_eq!(
            refused(&mut repo, object).code,
            RefusalCode::SuppliedByApplier
        );
    }
    let mut repo = substituting(shared(&map("plain: a")));
    let recreated = Edit::of(
        &applied(&repo, &map("patched: hunter2")),
        Some(vec![FieldPath::default()]),
    );
    assert_eq!(
        refused(&mut repo, recreated).code,
        RefusalCode::SuppliedByApplier
    );
}

#[test]
fn a_new_escape_is_refused_like_a_token() {
    let mut repo = substituting(shared(&map("key: a")));
    let escaped = edit(&repo, &map("key: a"), &map("key: a$$b"));
    assert_eq!(
        refused(&mut repo, escaped).code,
        RefusalCode::NewSubstitutionToken
    );
}

#[test]
fn a_refusal_does_not_name_a_substituted_key() {
    let item = format!("{WEB}      - {{name: 'a${{KEY}}', image: a}}\n");
    for (document, after, parent) in [
        (item, WEB.to_owned(), ".spec.template.spec.containers"),
        (map("k: a\n  ${KEY}: b"), map("k: a"), ".data"),
    ] {
        let mut repo = substituting(shared(&document));
        let object = edit(&repo, &document.replace("${KEY}", "hunter2"), &after);
        let refusal = refused(&mut repo, object);
        assert!(!format!("{refusal:?}").contains("hunter2"));
        assert_eq!(refusal.at.unwrap().field.unwrap(), parent[1..]);
    }
}
