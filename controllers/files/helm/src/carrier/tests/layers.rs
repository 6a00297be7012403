//! Which layer takes a value.

use super::*;

const TAG: &str = "tag: v1\n";
const SIZE: &str = "replicas: 1\n";
const REFERENCES: &str = "nameReference:\n- kind: ConfigMap\n  fieldSpecs:\n  - {kind: HelmRelease, path: spec/valuesFrom/name}\n";

fn at_root() -> Setup {
    Setup {
        is_at_root: true,
        is_owned: true,
        ..Setup::default()
    }
}

fn application(name: &str, files: &str) -> String {
    let helm = format!("    helm:\n      valueFiles: [{files}]\n");
    APPLICATION.replace("name: web", &format!("name: {name}")) + &helm
}

/// Returns the files that take a new `tag`, a new `replicas` and a key that nothing sets.
#[track_caller]
fn files_for(files: &[(&str, &str)], setup: &Setup) -> Vec<String> {
    let changes = [
        ("tag", json!("v2")),
        ("replicas", json!(2)),
        ("new", json!(1)),
    ];
    let changes = changes.map(|(key, value)| (key, Some(value)));
    write(&mut repository(files), setup, &changes).unwrap()
}

#[test]
fn each_value_is_written_where_it_is_set_and_a_new_one_not_beside_the_image() {
    let web =
        application("web", "/prod/image.yaml, /prod/size.yaml") + "      valuesObject: {a: 1}\n";
    let files = [
        ("prod/web.yaml", &*web),
        ("prod/image.yaml", TAG),
        ("prod/size.yaml", SIZE),
        CHART,
    ];
    assert_eq!(
        files_for(&files, &Setup::default()),
        ["prod/image.yaml", "prod/size.yaml", "prod/size.yaml"]
    );
}

#[test]
fn a_glob_gives_its_files_in_lexical_order() {
    let web = application("web", "/prod/values/*.yaml");
    let files = [
        ("prod/web.yaml", &*web),
        ("prod/values/10-size.yaml", SIZE),
        ("prod/values/20-default.yaml", TAG),
        ("prod/values/30-release.yaml", TAG),
        CHART,
    ];
    assert_eq!(
        files_for(&files, &Setup::default())[..2],
        ["prod/values/30-release.yaml", "prod/values/10-size.yaml"]
    );
}

#[test]
fn a_common_file_is_overridden_in_the_innermost_own_layer() {
    let web = application("web", "/prod/common.yaml, /prod/a.yaml, /prod/b.yaml");
    let other = application("other", "/prod/common.yaml");
    let files = [
        ("prod/web.yaml", &*web),
        ("test/web.yaml", &other),
        ("prod/common.yaml", TAG),
        ("prod/a.yaml", "a: 1\n"),
        ("prod/b.yaml", SIZE),
        CHART,
    ];
    assert_eq!(
        files_for(&files, &Setup::default()),
        ["prod/a.yaml", "prod/b.yaml", "prod/a.yaml"]
    );
}

#[test]
fn a_shared_file_yields_to_an_inline_field_unless_it_may_be_edited() {
    let web = application("web", "/prod/common.yaml");
    let files = [
        ("prod/web.yaml", &*web),
        ("test/web.yaml", &web),
        ("prod/common.yaml", TAG),
        CHART,
    ];
    assert_eq!(files_for(&files, &Setup::default()), ["prod/web.yaml"; 3]);
    let setup = Setup {
        edits_shared_files: true,
        ..Setup::default()
    };
    assert_eq!(files_for(&files, &setup), ["prod/common.yaml"; 3]);

    // In a folder that people own, an override comes first, as for other objects.
    let setup = Setup {
        is_owned: true,
        ..setup
    };
    assert_eq!(files_for(&files, &setup), ["prod/web.yaml"; 3]);
}

#[test]
fn an_unnamed_file_beside_the_last_one_makes_a_lower_one_common() {
    for (lower, other, expected) in [
        ("prod/image.yaml", "test/size.yaml", "prod/image.yaml"),
        ("prod/values.yaml", "README.md", "prod/values.yaml"),
        (
            "prod/common.yaml",
            "prod/values-b.yaml",
            "prod/values-a.yaml",
        ),
        (
            "common/image.yaml",
            "test/values-a.yaml",
            "prod/values-a.yaml",
        ),
    ] {
        let live = application("web", &format!("/{lower}, /prod/values-a.yaml"));
        let mut setup = at_root();
        setup.settings.cluster_objects = yaml::values(&live).unwrap();
        let files = [
            (lower, TAG),
            ("prod/values-a.yaml", SIZE),
            (other, SIZE),
            CHART,
        ];
        assert_eq!(files_for(&files, &setup)[0], expected, "{lower}");
    }
}

#[test]
fn a_lower_file_is_common_if_generated_applications_may_read_it() {
    let web = application("web", "/prod/common.yaml, /prod/own.yaml");
    let template = &yaml::values(&application("preview", "/prod/common.yaml")).unwrap()[0];
    let spec = json!({"generators": [{"clusters": {}}], "template": template});
    let set = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet", "metadata": {"name": "previews"}, "spec": spec}).to_string();
    for sign in [
        ("prod/generated.yaml", "extraObjects:\n- apiVersion: v1\n"),
        ("sets/previews.yaml", &*set),
    ] {
        let files = [
            ("prod/web.yaml", &*web),
            ("prod/common.yaml", TAG),
            ("prod/own.yaml", SIZE),
            sign,
            CHART,
        ];
        assert_eq!(files_for(&files, &at_root()), ["prod/own.yaml"; 3]);
    }
}

#[test]
fn below_a_secret_only_a_key_that_is_known_to_have_its_effect_is_written() {
    let kustomization = "namespace: shop\nresources: [web.yaml]\nconfigurations: [names.yaml]\nconfigMapGenerator:\n- name: a\n  files: [values.yaml=image.yaml]\n- name: b\n  files: [values.yaml=size.yaml]\n";
    let from = "  valuesFrom:\n  - {kind: ConfigMap, name: a}\n  - {kind: ConfigMap, name: b}\n  - {kind: Secret, name: c}\n";
    let files = [
        ("prod/kustomization.yaml", kustomization),
        ("prod/names.yaml", REFERENCES),
        ("prod/web.yaml", &[RELEASE, from].concat()),
        ("prod/image.yaml", TAG),
        ("prod/size.yaml", SIZE),
    ];
    assert_eq!(files_for(&files, &Setup::default()), ["prod/web.yaml"; 3]);
    let setup = Setup {
        knows_deployed_values: true,
        ..Setup::default()
    };
    assert_eq!(
        files_for(&files, &setup),
        ["prod/image.yaml", "prod/size.yaml", "prod/web.yaml"]
    );
}

#[test]
fn the_config_map_of_a_shared_base_is_not_copied() {
    let base = "resources: [web.yaml]\nconfigurations: [names.yaml]\nconfigMapGenerator:\n- name: a\n  files: [values.yaml]\n";
    let from = "  valuesFrom:\n  - {kind: ConfigMap, name: a}\n";
    let mut files = repository(&[
        ("base/kustomization.yaml", base),
        ("base/names.yaml", REFERENCES),
        ("base/web.yaml", &[RELEASE, from].concat()),
        ("base/values.yaml", "tag: v1\nkept: 1\n"),
        (
            "prod/kustomization.yaml",
            "namespace: a\nresources: [../base]\n",
        ),
        (
            "test/kustomization.yaml",
            "namespace: b\nresources: [../base]\n",
        ),
    ]);
    let file = write(&mut files, &at_root(), &[("tag", Some(json!("v2")))]).unwrap();
    let patch = files.bytes(&RepoPath::new(&*file[0]).unwrap()).unwrap();
    let patch = String::from_utf8_lossy(patch);
    assert!(file[0].starts_with("prod/"), "{file:?}");
    assert!(
        patch.contains("HelmRelease") && !patch.contains("kept"),
        "{patch}"
    );
}

#[test]
fn shared_values_take_an_edit_only_if_every_reader_deploys_the_whole_build() {
    let release = [RELEASE, "  valuesFrom:\n  - {kind: ConfigMap, name: a}\n"].concat();
    let build = "namespace: a\nresources: [web.yaml]\nconfigurations: [names.yaml]\nconfigMapGenerator:\n- name: a\n  files: [values.yaml]\n";
    let setup = Setup {
        is_owned: true,
        edits_shared_files: true,
        ..Setup::default()
    };
    let file_beside = |included: &str| {
        let other = format!("resources: [../{included}]\n");
        let mut files = repository(&[
            ("prod/base/kustomization.yaml", build),
            ("prod/base/names.yaml", REFERENCES),
            ("prod/base/web.yaml", &release),
            ("prod/base/values.yaml", TAG),
            ("prod/eu/kustomization.yaml", "resources: [../base]\n"),
            ("one/kustomization.yaml", "resources: [../prod/eu]\n"),
            ("two/kustomization.yaml", &other),
        ]);
        let written = write(&mut files, &setup, &[("tag", Some(json!("v2")))]);
        written.unwrap().concat()
    };

    assert_eq!(file_beside("prod/eu"), "prod/base/values.yaml");
    assert!(file_beside("prod/base").starts_with("prod/eu/"));
}

#[test]
fn values_are_shared_with_a_cluster_that_deploys_the_base_itself() {
    let with_file = "  chart:\n    spec:\n      chart: ./chart\n      reconcileStrategy: Revision\n      valuesFiles: [./prod/base/values.yaml]\n      sourceRef: {kind: GitRepository, name: a}\n";
    let with_config_map = "  valuesFrom:\n  - {kind: ConfigMap, name: a}\n";
    let generator =
        "configurations: [names.yaml]\nconfigMapGenerator:\n- name: a\n  files: [values.yaml]\n";

    for (values, generated) in [(with_file, ""), (with_config_map, generator)] {
        let file_beside = |other_clusters, edits_shared_files| {
            let build = format!("namespace: a\nresources: [web.yaml]\n{generated}");
            let mut files = repository(&[
                CHART,
                ("prod/base/kustomization.yaml", &build),
                ("prod/base/names.yaml", REFERENCES),
                ("prod/base/web.yaml", &[RELEASE, values].concat()),
                ("prod/base/values.yaml", TAG),
                ("prod/eu/kustomization.yaml", "resources: [../base]\n"),
            ]);
            let setup = Setup {
                is_owned: true,
                edits_shared_files,
                other_clusters,
                ..Setup::default()
            };
            let written = write(&mut files, &setup, &[("tag", Some(json!("v2")))]);
            written.unwrap().concat()
        };

        let patch = "prod/eu/helmrelease-web-patch.yaml";
        assert_eq!(file_beside(&["prod/base"], false), patch);
        assert_eq!(file_beside(&["prod/eu", "prod/base"], true), patch);
        assert_eq!(file_beside(&["prod/eu"], true), "prod/base/values.yaml");
        assert_eq!(file_beside(&["other"], false), "prod/base/values.yaml");
    }
}

#[test]
fn a_file_that_generated_applications_share_needs_consent() {
    let live = [APPLICATION, WITH_FILE].concat();
    let write_with = |edits_shared_files| {
        let setup = Setup {
            is_owned: true,
            edits_shared_files,
            shared_values: &["prod/values.yaml"],
            settings: Settings {
                cluster_objects: yaml::values(&live).unwrap(),
                ..Settings::default()
            },
            ..Setup::default()
        };
        let mut files = repository(&[CHART, ("prod/values.yaml", TAG)]);
        write(&mut files, &setup, &[("tag", Some(json!("v2")))])
    };

    let refusal = write_with(false).unwrap_err();
    assert!(refusal.contains("read by another deployment"), "{refusal}");
    assert_eq!(write_with(true).unwrap(), ["prod/values.yaml"]);
}

#[test]
fn the_patch_of_a_namesake_is_no_part_of_a_release() {
    let of =
        |namespace| RELEASE.replace("name: web", &format!("name: web\n  namespace: {namespace}"));
    let from = "  valuesFrom:\n  - {kind: ConfigMap, name: a}\n";
    let values = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: a}\ndata:\n  values.yaml: |\n    tag: v1\n";
    let both = format!("{}{from}---\n{}  values: {{a: 1}}\n", of("a"), of("b"));
    let files = [("prod/web.yaml", &*both), ("prod/z.yaml", values)];
    assert_eq!(files_for(&files, &Setup::default()), ["prod/z.yaml"; 3]);
}

#[test]
fn flux_gets_a_value_in_a_file_only_if_it_reads_that_again() {
    let source =
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\nmetadata: {name: git}\n";
    for (more, expected) in [
        (
            "valuesFiles: [chart/values.yaml, chart/prod.yaml]",
            "prod/web.yaml",
        ),
        (
            "valuesFiles: [chart/values.yaml, chart/prod.yaml], reconcileStrategy: Revision",
            "chart/prod.yaml",
        ),
        ("reconcileStrategy: ChartVersion", "prod/web.yaml"),
        ("reconcileStrategy: Revision", "chart/values.yaml"),
    ] {
        let chart = format!(
            "  chart:\n    spec: {{chart: chart, sourceRef: {{kind: GitRepository, name: git}}, {more}}}\n"
        );
        let files = [
            ("prod/web.yaml", &*[RELEASE, &chart].concat()),
            ("prod/source.yaml", source),
            ("chart/values.yaml", SIZE),
            ("chart/prod.yaml", TAG),
            CHART,
        ];
        assert_eq!(files_for(&files, &at_root()), [expected; 3], "{more}");
    }
}
