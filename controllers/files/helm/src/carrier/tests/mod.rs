use kustomize::PatchMode;
use manifests::folder::built_in_types;
use manifests::{Mode, Policy, TypeCatalog};
use model::{FilesInMemory, FolderPath, Sensitivity};
use serde_json::json;

use super::*;
use crate::search::choose;

mod layers;

const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata:\n  name: web\nspec:\n  interval: 1m\n";
const APPLICATION: &str = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata:\n  name: web\nspec:\n  source:\n    path: chart\n";
const WITH_FILE: &str = "    helm:\n      valueFiles: [/prod/values.yaml]\n";
const CHART: (&str, &str) = ("chart/Chart.yaml", "name: web\n");
const BASE: (&str, &str) = ("base/kustomization.yaml", "resources:\n- web.yaml\n");
const OVERLAY: (&str, &str) = ("prod/kustomization.yaml", "resources:\n- ../base\n");

fn repository(files: &[(&str, &str)]) -> FilesInMemory {
    files
        .iter()
        .map(|(path, text)| (RepoPath::new(*path).unwrap(), text.as_bytes().to_vec()))
        .collect()
}

/// Sets `tag` for the first release of `prod`, or drops it if it is ours. Returns the file or the reason for refusing.
fn write_tag(files: &mut FilesInMemory, tag: Option<&str>) -> Result<String, String> {
    let written = write(files, &Setup::default(), &[("tag", tag.map(Value::from))])?;
    Ok(written.concat())
}

#[derive(Default)]
struct Setup {
    is_at_root: bool,
    is_owned: bool,
    knows_deployed_values: bool,
    edits_shared_files: bool,
    /// The paths that other clusters deploy, if the target covers an applier of `prod/eu`.
    other_clusters: &'static [&'static str],
    /// The values files that several live Applications read.
    shared_values: &'static [&'static str],
    settings: Settings,
}

fn folder_of(files: &FilesInMemory, setup: &Setup) -> (Folder, Policy) {
    let catalog = TypeCatalog::from_iter(&built_in_types(&Sensitivity::default()));
    let path = match setup.is_at_root {
        true => FolderPath::root(),
        false => FolderPath::new("prod").unwrap(),
    };
    let mut policy = Policy::new(path, catalog);
    policy.edits_helm_values = true;
    policy.is_working_copy = setup.is_owned;
    policy.kustomize.patches = PatchMode::Author;
    policy.kustomize.edit_shared_files = setup.edits_shared_files;
    if !setup.other_clusters.is_empty() || !setup.shared_values.is_empty() {
        policy.sharing = Some(sharing(setup));
    }
    let mut folder = Folder::new(policy.folder.clone());
    manifests::plan(&mut folder, files.tree(), &[], &policy, Mode::Inspect, None).unwrap();
    (folder, policy)
}

fn sharing(setup: &Setup) -> model::Sharing {
    let build = |path: &str| {
        let owner = model::ApplierOwner::ArgoCd {
            instance: "web".to_owned(),
        };
        model::ApplierBuild::new(owner, FolderPath::new(path).unwrap())
    };
    let release = |instance: &str| model::live_appliers::ChartRelease {
        owner: model::ApplierOwner::ArgoCd {
            instance: instance.to_owned(),
        },
        chart: None,
        values_files: setup
            .shared_values
            .iter()
            .map(|it| RepoPath::new(*it).unwrap())
            .collect(),
        name: instance.to_owned(),
        namespace: String::new(),
    };
    let live = model::live_appliers::LiveAppliers {
        releases: ["web", "other"].map(release).into(),
        is_complete: true,
        ..Default::default()
    };
    let applications = model::applications::Applications {
        are_known: true,
        other_builds: setup.other_clusters.iter().copied().map(build).collect(),
        live: (!setup.shared_values.is_empty()).then(|| live.into()),
        ..Default::default()
    };
    model::Sharing {
        builds: vec![build("prod/eu")],
        applications: Some(applications.into()),
        ..Default::default()
    }
}

/// Writes top-level values of the first release, each to the layer that a search would choose. Returns their files.
fn write(
    files: &mut FilesInMemory,
    setup: &Setup,
    changes: &[(&str, Option<Value>)],
) -> Result<Vec<String>, String> {
    let (folder, policy) = folder_of(files, setup);
    let tree = files.tree();
    let releases = &releases(&folder, tree, &setup.settings).unwrap();
    let workspace = Workspace {
        folder: &folder,
        tree,
        policy: &policy,
        settings: &setup.settings,
        releases,
    };
    let explain = |stop| match stop {
        Stop::Read(error) => error.to_string(),
        Stop::Refused(failure) => failure.message,
    };

    let hidden = HiddenValues {
        values: &Value::Null,
        are_complete: setup.knows_deployed_values,
    };
    let target = workspace.target(&releases[0], hidden).map_err(explain)?;
    let mut values = target.values.clone();
    for (key, value) in changes {
        let keys = vec![(*key).to_owned()];
        let (at, obstacle) = choose(&target.layers, &values.layers, &keys);
        obstacle.map_or(Ok(()), |it| Err(format!("{}; {}", it.reason, it.remedy)))?;
        let layer = values.layers[at].as_object_mut().unwrap();
        if target.layers[at].marked.contains(&keys) {
            layer.remove(*key);
        }
        layer.extend(value.clone().map(|it| ((*key).to_owned(), it)));
    }

    let written = workspace.write(
        &releases[0],
        &target,
        (&values, routes::Siblings::Stay),
        None,
    );
    let written = written.map_err(explain)?;
    let changed = changes
        .iter()
        .filter_map(|(key, _)| written.file_of(&[(*key).to_owned()]));
    let changed = changed.map(ToString::to_string).collect();
    for (path, bytes) in written.files {
        match bytes {
            Some(bytes) => files.put(&path, bytes),
            None => files.remove(&path),
        }
    }
    Ok(changed)
}

#[track_caller]
fn assert_written_and_undone(files: &[(&str, &str)], expected: &str) {
    let mut edited = repository(files);
    let file = write_tag(&mut edited, Some("1.10")).unwrap();
    assert!(file.starts_with(expected), "{file}");
    write_tag(&mut edited, None).unwrap();
    assert_eq!(edited.tree().files.len(), files.len());
    for (path, text) in files {
        assert_eq!(
            String::from_utf8_lossy(edited.bytes(&RepoPath::new(*path).unwrap()).unwrap()),
            *text
        );
    }
}

#[track_caller]
fn assert_refused(files: &[(&str, &str)], expected: &str) {
    let reason = write_tag(&mut repository(files), Some("v2")).unwrap_err();
    assert!(reason.contains(expected), "{reason}");
}

#[test]
fn an_inline_field_is_created_and_removed_again() {
    assert_written_and_undone(&[("prod/web.yaml", RELEASE)], "prod/web.yaml");
    assert_written_and_undone(&[("prod/web.yaml", APPLICATION), CHART], "prod/web.yaml");
    assert_written_and_undone(
        &[("prod/kustomization.yaml", "helmCharts:\n- name: web\n")],
        "prod/kustomization.yaml",
    );
}

#[test]
fn a_file_of_an_application_elsewhere_keeps_its_form() {
    let application = [APPLICATION, WITH_FILE].concat();
    for text in [
        "a: 1 # mine\r\n",
        "\u{feff}---\na: 1\n",
        "# nothing yet\n",
        "{}\n",
        "",
    ] {
        assert_written_and_undone(
            &[
                ("argocd/web.yaml", &application),
                ("prod/values.yaml", text),
                CHART,
            ],
            "prod/values.yaml",
        );
    }
}

#[test]
fn an_overlay_gets_a_patch() {
    for values in ["", "  values:\n    a: 1\n"] {
        assert_written_and_undone(
            &[
                ("base/web.yaml", &[RELEASE, values].concat()),
                BASE,
                OVERLAY,
            ],
            "prod/",
        );
    }
}

#[test]
fn a_generated_config_map_is_written_unless_a_secret_follows_it() {
    let kustomization = "namespace: shop\nresources: [web.yaml]\nconfigurations: [names.yaml]\nconfigMapGenerator:\n- name: web\n  files: [values.yaml]\n";
    let names = "nameReference:\n- kind: ConfigMap\n  fieldSpecs:\n  - {kind: HelmRelease, path: spec/valuesFrom/name}\n";
    for (more, expected) in [
        ("", "prod/values.yaml"),
        ("  - {kind: Secret, name: other}\n", "prod/web.yaml"),
    ] {
        let release = [
            RELEASE,
            "  valuesFrom:\n  - {kind: ConfigMap, name: web}\n",
            more,
        ]
        .concat();
        let files = [
            ("prod/kustomization.yaml", kustomization),
            ("prod/names.yaml", names),
            ("prod/web.yaml", &release),
            ("prod/values.yaml", "a: 1\n"),
        ];
        assert_written_and_undone(&files, expected);
    }
}

#[test]
fn a_path_that_a_secret_sets_is_refused() {
    let release = [
        RELEASE,
        "  valuesFrom:\n  - {kind: Secret, name: pin, targetPath: tag}\n",
    ]
    .concat();
    assert_refused(&[("prod/web.yaml", &release)], "Secret pin sets tag");
}

#[test]
fn an_automated_line_is_edited_and_never_shadowed() {
    let release = [
        RELEASE,
        "  values:\n    tag: v1 # {\"$imagepolicy\": \"flux:web:tag\"}\n",
    ]
    .concat();
    write_tag(&mut repository(&[("prod/web.yaml", &release)]), Some("v2")).unwrap();
    assert_refused(
        &[("base/web.yaml", &release), BASE, OVERLAY],
        "$imagepolicy",
    );
}

#[test]
fn a_file_that_others_read_is_refused_without_another_layer() {
    let application = [APPLICATION, WITH_FILE].concat();
    let other = application.replace("name: web", "name: other");
    let files = [
        ("argocd/a.yaml", &*application),
        ("argocd/b.yaml", &other),
        ("prod/values.yaml", "a: 1\n"),
        CHART,
    ];
    assert_refused(&files, "also read by the root argocd/b.yaml");
    let overlay = "resources: [../prod]\n";
    let files = [
        ("prod/kustomization.yaml", "helmCharts:\n- name: web\n"),
        ("a/kustomization.yaml", overlay),
        ("b/kustomization.yaml", overlay),
    ];
    assert_refused(
        &files,
        "also read by a (presumed to be deployed), b (presumed",
    );
}

#[test]
fn values_that_cannot_be_read_are_not_written() {
    let application = [APPLICATION, WITH_FILE].concat();
    for (text, expected) in [
        ("a: [", "does not parse"),
        ("a: 1\n---\nb: 1\n", "several documents"),
        ("- a\n", "not a map"),
    ] {
        assert_refused(
            &[
                ("prod/web.yaml", &application),
                ("prod/values.yaml", text),
                CHART,
            ],
            expected,
        );
    }
    assert_written_and_undone(
        &[
            ("prod/web.yaml", &application),
            ("prod/values.yaml", "sops: {mac: x}\n"),
            CHART,
        ],
        "prod/web.yaml",
    );
    assert_refused(
        &[(
            "prod/kustomization.yaml",
            "helmCharts:\n- {name: web, valuesMerge: replace}\n",
        )],
        "has valuesMerge",
    );
}

#[test]
fn a_live_parameter_is_hidden_even_if_git_has_its_value_and_is_no_argument() {
    let files = repository(&[CHART, ("prod/values.yaml", "tag: v1\nmode: fast\n")]);
    let live = format!("{APPLICATION}{WITH_FILE}      parameters: [{{name: tag, value: v1}}]\n");
    let like = Release::new("", "web", ChartSource::Unknown(String::new()));

    let found = of_application(&yaml::values(&live).unwrap()[0], &like, files.tree()).unwrap();
    assert_eq!(found[0].hidden, json!({"tag": "v1"}));
    assert_eq!(found[0].values(false).arguments().count(), 0);
}
