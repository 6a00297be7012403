//! A folder with several builds.

use model::RefusalCode;

use crate::kustomize_folders::{WEB, bare, config, reading, removal};
use crate::support::{TestRepo, changed_lines};

/// Two builds with these settings, each over one document.
fn builds(a: (&str, &str), b: (&str, &str)) -> TestRepo {
    let mut repo = TestRepo::new();
    for (name, (settings, document)) in [("a", a), ("b", b)] {
        let root = format!("{settings}resources:\n- own.yaml\n");
        repo.put(&format!("apps/{name}/kustomization.yaml"), &root);
        repo.put(&format!("apps/{name}/own.yaml"), document);
    }
    repo
}

const DEMO: &str = "namespace: demo\n";

#[test]
fn a_new_object_goes_to_the_only_build_that_fits() {
    let label = |text: String| text.replace("  name:", "  labels: {app: shop}\n  name:");
    let (one, two, new) = (bare("one", "x"), bare("two", "x"), config("new", "x"));
    let prefixed = format!("{DEMO}namePrefix: b-\n");
    let labelled = format!("{DEMO}commonLabels: {{app: shop}}\n");
    for (other, settings, document, live) in [
        ("namespace: dev\n", DEMO, two.clone(), new.clone()),
        ("namespace: dev\n", "", config("two", "x"), new.clone()),
        (DEMO, &prefixed, two.clone(), config("b-new", "x")),
        (DEMO, &labelled, two.clone(), label(new.clone())),
        (DEMO, DEMO, reading(WEB, "new"), new.clone()),
        (DEMO, DEMO, WEB.replace("web", "new"), new.clone()),
        (DEMO, DEMO, label(two.clone()), label(new.clone())),
    ] {
        let mut repo = builds((other, &one), (settings, &document));
        repo.mirror(&live);
        let root = repo.text("apps/b/kustomization.yaml");
        assert!(root.contains("- new.yaml"), "{settings}{document}");
        assert_eq!(repo.mirror(&live), Vec::<String>::new());
    }
}

#[test]
fn a_deleted_object_returns_to_the_build_that_it_left_empty() {
    let mut repo = builds((DEMO, &bare("one", "x")), (DEMO, &bare("own", "x")));
    let start = repo.clone();
    repo.apply(&[removal("own")]);
    assert_eq!(repo.find("apps/b/own.yaml"), None);
    repo.mirror(&config("own", "x"));
    assert_eq!(repo.text("apps/b/own.yaml"), start.text("apps/b/own.yaml"));
    assert!(
        changed_lines(&start, &repo)
            .iter()
            .all(|line| !line.contains("one"))
    );
}

#[test]
fn a_template_that_leads_out_of_the_fitting_build_is_refused() {
    for template in ["a/{name}.yaml", "{name}.yaml"] {
        let repo = builds(
            ("namespace: dev\n", &bare("one", "x")),
            (DEMO, &bare("two", "x")),
        );
        let refusal = repo
            .placed([("v1/configmaps", template)])
            .refused(&config("new", "x"));
        assert_eq!(refusal.code, RefusalCode::AmbiguousLayout);
    }
}

#[test]
fn weak_or_conflicting_evidence_chooses_no_build() {
    let emptied = |settings: &str, other: (&str, &str)| {
        builds(other, (settings, "")).with(
            "apps/b/kustomization.yaml",
            &format!("{settings}resources: []\n"),
        )
    };
    let with_port = format!("{WEB}        ports:\n        - name: new\n");
    for mut repo in [
        emptied("", ("namespace: dev\n", WEB)),
        emptied(DEMO, (DEMO, &reading(WEB, "new"))),
        builds((DEMO, &bare("one", "x")), (DEMO, &with_port)),
    ] {
        assert_eq!(
            repo.refused(&config("new", "x")).code,
            RefusalCode::AmbiguousLayout
        );
    }
}

#[test]
fn an_overlay_overrides_a_base_that_another_one_reads() {
    let mut start = TestRepo::new()
        .with("apps/base/kustomization.yaml", "resources: [c.yaml]\n")
        .with("apps/base/c.yaml", &bare("c", "x"))
        .with(
            "apps/a/kustomization.yaml",
            "namespace: demo\nresources:\n- ../base\n",
        )
        .with(
            "apps/b/kustomization.yaml",
            "namespace: dev\nresources:\n- ../base\n",
        );
    start.policy.kustomize.patches = kustomize::PatchMode::Author;
    for intent in [start.upsert(&config("c", "z")), removal("c")] {
        let mut repo = start.clone();
        let edits = repo.apply(&[intent]).edits;
        assert!(
            !edits.is_empty()
                && edits
                    .iter()
                    .all(|it| it.path.as_str().starts_with("apps/a/"))
        );
        repo.mirror(&config("c", "x"));
        assert_eq!(changed_lines(&start, &repo), Vec::<String>::new());
    }
}
