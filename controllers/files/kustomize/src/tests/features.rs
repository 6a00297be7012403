//! Unsupported and invalid kustomization fields.

use model::Actor;

use super::*;

#[test]
fn unsupported_fields_are_refused_by_name() {
    for (field, value) in [
        ("buildMetadata", "[managedByLabel]"),
        ("crds", "[c.json]"),
        ("openapi", "{path: x.json}"),
        ("validators", "[v.yaml]"),
    ] {
        let text = format!("resources: [r.yaml]\n{field}: {value}\n");
        let files = [
            ("app/kustomization.yaml", text.as_str()),
            ("app/r.yaml", CONFIG_MAP),
        ];
        let issues = refused(&files, "app");
        assert_eq!(
            summary(&issues),
            [format!("{field} app/kustomization.yaml:2")]
        );
        assert_eq!(issues[0].actor, Actor::Nobody, "{field}");
        let refusal = issues[0].refusal();
        assert!(refusal.message.starts_with(field), "{refusal}");
        // A null value is accepted.
        assert_eq!(
            of_one(&format!("{field}:\n"), CONFIG_MAP).len(),
            1,
            "{field}"
        );
    }
}

#[test]
fn an_invalid_kustomization_is_refused_at_its_line() {
    for (text, line) in [
        ("", ""),
        ("# nothing\n", ""),
        (
            "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n",
            ":1",
        ),
        ("namespace: ''\nresources:\n", ":1"),
        ("bases: []\n", ":1"),
        ("resources: []\napiVersion: v1\n", ":2"),
        ("resources: []\nkind: Deployment\n", ":2"),
        ("resources: []\nResources: []\n", ":2"),
        ("resources: []\nmetadata: {name: x, uid: y}\n", ":2"),
        ("resources: [1]\n", ":1"),
        ("resources:\n- ~\n", ":2"),
        ("resources: r.yaml\n", ":1"),
        ("resources: []\nnamespace: on\n", ":2"),
        ("resources: []\nnamespace: 5\n", ":2"),
        ("resources: []\ncommonLabels:\n  app: 5\n", ":3"),
        (
            "resources: []\nlabels:\n- pairs: {a: b}\n  includeSelectors: 'true'\n",
            ":4",
        ),
        ("resources: [\n", ":2"),
    ] {
        let issues = refused(&[("app/kustomization.yaml", text)], "app");
        let expected = format!("unparseable app/kustomization.yaml{line}");
        assert_eq!(summary(&issues), [expected], "{text}");
        assert_eq!(issues[0].actor, Actor::Author);
    }
    // An empty list and an anchored list are accepted.
    assert!(objects(&[("app/kustomization.yaml", "resources: []\n")]).is_empty());
    let anchored = "resources: &r []\nbases: *r\nmetadata: {name: x}\n";
    assert!(objects(&[("app/kustomization.yml", anchored)]).is_empty());
}

#[test]
fn invalid_image_replicas_and_patch_entries_are_refused() {
    for (text, expected) in [
        ("images: [{name: nginx, newTag: 1}]", "images"),
        ("images: [{name: nginx, newName: on}]", "images"),
        ("images: [{name: nginx, tagSuffix: x}]", "images"),
        ("images: [{name: 'ngin(x'}]", "images"),
        ("images: [{name: 'a**'}]", "images"),
        ("images: [{name: '[[a]b]'}]", "images"),
        ("images: [{name: '(?i)nginx'}]", "images"),
        ("images: [{name: 'a\\Qb'}]", "images"),
        ("images: {name: nginx}", "images"),
        ("replicas: [{count: 1}]", "replicas"),
        ("replicas: [{name: web, count: -1}]", "replicas"),
        ("replicas: [{name: web, count: 1.5}]", "replicas"),
        ("replicas: [{name: web, count: '1'}]", "replicas"),
        (r#"patches: [{patch: "a\L\L\La"}]"#, "patches-inline"),
        ("patches: [{patch: x, path: r.yaml}]", "unparseable"),
        ("patches: [{}]", "unparseable"),
        (
            "patches: [{path: r.yaml, target: {name: '['}}]",
            "unparseable",
        ),
        (
            "patches: [{path: r.yaml, target: {labelSelector: 'a in'}}]",
            "unparseable",
        ),
        ("patches: [{path: missing.yaml}]", "patches-outside-tree"),
        ("patches: [{path: ../../x.yaml}]", "patches-outside-tree"),
    ] {
        let line = 2 + text.matches('\n').count();
        let expected = format!("{expected} app/kustomization.yaml:{line}");
        assert_eq!(refused_one(text, DEPLOYMENT), [expected], "{text}");
    }
}

#[test]
fn operations_that_change_the_kind_are_refused() {
    let files = |patch| {
        [
            (
                "app/kustomization.yaml",
                "resources: [r.yaml]\npatches: [{path: p.yaml, target: {kind: ConfigMap}}]\n",
            ),
            ("app/r.yaml", CONFIG_MAP),
            ("app/p.yaml", patch),
        ]
    };
    let operations = "- op: replace\n  path: /kind\n  value: Secret\n";
    let issues = refused(&files(operations), "app");
    assert_eq!(summary(&issues), ["patches-json6902 app/p.yaml:1"]);
    assert_eq!(issues[0].actor, Actor::Nobody);
    assert_eq!(objects(&files(CONFIG_MAP)).len(), 1);
}

#[test]
fn one_unfixable_issue_marks_all_issues_of_the_file_unfixable() {
    let text = "resources: [1]\ncrds: [x]\nimages: [{newTag: 1}]\n";
    let issues = refused(&[("app/kustomization.yaml", text)], "app");
    assert_eq!(
        summary(&issues),
        [
            "unparseable app/kustomization.yaml:1",
            "crds app/kustomization.yaml:2",
            "images app/kustomization.yaml:3",
        ]
    );
    assert!(issues.iter().all(|issue| issue.actor == Actor::Nobody));
}

#[test]
fn a_remote_component_and_an_address_that_kustomize_cannot_fetch_are_refused() {
    for (list, spelled) in [
        (
            "components",
            "https://me:swordfish@example.com/org/repo?ref=main",
        ),
        ("components", "git@example.com:org/repo"),
        ("resources", "oci://me:swordfish@example.com/repo"),
        ("resources", "org/repo.git//sub"),
        ("resources", "host:org/repo"),
    ] {
        let text = format!("{list}:\n- {spelled}\n");
        let issues = refused(&[("app/kustomization.yaml", &text)], "app");
        assert_eq!(
            summary(&issues),
            ["remote-base app/kustomization.yaml:2"],
            "{spelled}"
        );
        assert_eq!(issues[0].actor, Actor::Nobody);
        assert!(!format!("{issues:?}").contains("swordfish"));
    }
    // An existing local directory takes precedence over a remote address.
    let here = [
        ("app/kustomization.yaml", "resources: [repo.git]\n"),
        ("app/repo.git/kustomization.yaml", "resources: []\n"),
    ];
    assert!(objects(&here).is_empty());
}

#[test]
fn each_kustomization_file_name_is_read_but_two_at_once_are_refused() {
    for name in ["kustomization.yaml", "kustomization.yml", "Kustomization"] {
        let path = format!("app/{name}");
        let files = [
            (path.as_str(), "resources: [r.yaml]\n"),
            ("app/r.yaml", CONFIG_MAP),
        ];
        assert_eq!(objects(&files).len(), 1, "{name}");
    }
    let two = [
        ("app/kustomization.yaml", "resources: []\n"),
        ("app/Kustomization", "resources: []\n"),
    ];
    assert_eq!(
        summary(&refused(&two, "app")),
        ["render-failed app/Kustomization:1"]
    );
}
