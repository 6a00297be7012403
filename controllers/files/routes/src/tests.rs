//! The search with a parent that only copies values, and post-renderers. The suite `company` has the real parents.

use std::collections::BTreeSet;

use kustomize::overlay::Overlay;
use model::live_appliers::{GeneratedFile, LiveAppliers};
use model::{FileTree, RepoPath};
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::guess::Subject;
use crate::memory::with_tree;
use crate::search::{Lines, search};
use crate::source::Source;
use crate::verify::lines::LineGoal;
use crate::{Files, PostRenderers, Stop};

const VALUES: &str = "\
applications:
  - name: blog
    values:
      tag: v1
      level: info
  - name: shop
    values:
      tag: v1 # from the pipeline
      level: info
";

/// Gives an Application for each item of `applications`. The child is `shop`.
struct Parent;

fn file() -> RepoPath {
    RepoPath::new("values.yaml").unwrap()
}

fn applications(text: &str) -> (Value, Vec<Value>) {
    let values = yaml::values(text).unwrap().remove(0);
    let mut all = Vec::from_iter(values["applications"].as_array().unwrap().iter().map(|it| {
        let mut own = values["defaults"].as_object().cloned().unwrap_or_default();
        own.extend(it["values"].as_object().cloned().unwrap());
        json!({"metadata": {"name": it["name"]}, "spec": {"source": {"helm": {"valuesObject": own}}}})
    }));
    (all.pop().unwrap(), all)
}

impl Lines for Parent {
    fn sources(&self, tree: FileTree<'_>, _: &Subject<'_>) -> Result<Vec<Source>, Stop> {
        Ok(Vec::from_iter(Source::read(tree, &file(), false)?))
    }
}

fn set(values: &str, key: &str, value: Value) -> Result<String, String> {
    edit(values, |own| own[key] = value)
}

/// Returns the parent's values after those of the child are changed, or why they stay.
fn edit(values: &str, change: impl FnOnce(&mut Value)) -> Result<String, String> {
    let (before, others) = applications(values);
    let mut after = before.clone();
    change(&mut after["spec"]["source"]["helm"]["valuesObject"]);

    let result = with_tree([], |empty| {
        let files = Overlay::new(empty, &Files::from([(file(), Some(values.into()))]));
        let siblings = BTreeSet::from(["blog".to_owned()]);
        let mut verify = |goal: &LineGoal<'_>, file: &RepoPath, tree: FileTree<'_>| {
            let (document, rest) = applications(&deployed::read_text(tree, file)?.unwrap());
            Ok(goal.judge(file, document, rest == others))
        };
        Some(search(
            (&Parent, &mut verify),
            files.tree(),
            [&before, &after],
            &siblings,
        ))
    });
    match result.unwrap() {
        Ok(mut files) => Ok(String::from_utf8(files.remove(&file()).flatten().unwrap()).unwrap()),
        Err(Stop::Refused(obstacle)) => Err(obstacle.reason),
        Err(other) => panic!("{other:?}"),
    }
}

#[test]
fn the_line_beside_the_childs_name_is_changed() {
    let expected = VALUES.replace("v1 # from", "v2 # from");
    assert_eq!(set(VALUES, "tag", json!("v2")), Ok(expected));
}

#[test]
fn a_new_key_goes_into_the_map_that_the_child_contains() {
    let expected = format!("{VALUES}      replicas: 3\n");
    assert_eq!(set(VALUES, "replicas", json!(3)), Ok(expected));
}

#[test]
fn a_map_goes_with_its_only_value() {
    let with_map = format!("{VALUES}      probe:\n        path: /ready\n");
    let remove = |own: &mut Value| drop(own.as_object_mut().unwrap().remove("probe"));
    assert_eq!(edit(&with_map, remove), Ok(VALUES.to_owned()));
}

#[test]
fn our_override_goes_when_an_edit_restores_the_value_below_it() {
    let plain = format!("defaults:\n  pool: small\n{VALUES}");
    let overridden = format!(
        "{plain}      pool: large{}\n",
        kustomize::change::marker::MARKER
    );
    assert_eq!(set(&overridden, "pool", json!("small")), Ok(plain));
    assert_eq!(
        set(&overridden, "pool", json!("huge")),
        Ok(overridden.replace("large", "huge"))
    );
}

#[test]
fn a_line_under_an_anchor_does_not_change_its_aliases() {
    let values = "\
applications:
  - name: blog
    values: &common
      tag: v1
  - name: shop
    values:
      <<: *common
      level: info
";
    let edited = set(values, "tag", json!("v2")).unwrap();
    assert_eq!(applications(&edited).1, applications(values).1);
    assert!(edited.contains("<<: *common"), "{edited}");
}

#[test]
fn a_template_keeps_its_actions() {
    let template =
        "{{- if .Values.on }}\nspec:\n  name: {{ quote \"}}\" }}\n  pool: small\n{{- end }}\n";
    let edited = with_tree([], |empty| {
        let files = Overlay::new(empty, &Files::from([(file(), Some(template.into()))]));
        let source = Source::read(files.tree(), &file(), true).unwrap()?;
        let path = |key: &str| ["spec", key].map(|it| crate::path::Step::Key(it.to_owned()));
        assert_eq!(
            source.edit((0, &path("name")), Some(&json!("web")), false),
            None
        );
        source.edit((0, &path("pool")), Some(&json!("large")), false)
    });
    assert_eq!(
        edited,
        Some(template.replace("small", "large").into_bytes())
    );
}

#[test]
fn an_action_in_another_value_is_not_new() {
    let with = |cpu: &str| json!({"a": "{{ end }}", "cpu": cpu, "z": "{{ printf \"%s\" . }}"});
    assert!(!crate::has_new_action(&with("1"), &with("2")));
    assert!(crate::has_new_action(&with("1"), &with("{{ end }}")));
}

fn config_map(name: &str, pool: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"pool": pool}})
}

/// Edits the first of two objects.
fn with_pool(renderers: &PostRenderers, pool: &str) -> Option<PostRenderers> {
    let (objects, pool) = (
        ["web", "worker"].map(|it| config_map(it, "small")),
        pool.to_owned(),
    );
    let wanted = [config_map("web", &pool), objects[1].clone()];
    let edited = renderers.with_edit((&objects, 0), move |rendered| {
        let mut wanted = rendered.clone();
        wanted["data"]["pool"] = pool.as_str().into();
        wanted
    })?;
    let data = |all: &[Value]| Vec::from_iter(all.iter().map(|it| it["data"].clone()));
    assert_eq!(data(&edited.apply(&objects).unwrap()), data(&wanted));
    Some(edited)
}

#[test]
fn our_post_renderer_follows_those_of_people_and_goes_with_its_last_field() {
    let patch = "- op: add\n  path: /metadata/labels\n  value: {team: shop}\n";
    let renderer =
        json!({"kustomize": {"patches": [{"patch": patch, "target": {"kind": "ConfigMap"}}]}});
    let theirs = PostRenderers::of(&json!({"spec": {"postRenderers": [renderer]}}));

    let first = with_pool(&theirs, "large").unwrap();
    assert!(first.overrides(&config_map("web", "")) && !first.overrides(&config_map("worker", "")));
    assert!(with_pool(&theirs, "#!/bin/sh\nping ${HOST}\n").is_some());
    let second = with_pool(&first, "huge").unwrap();
    assert_eq!(second.settings().count(), 2);
    assert!(second.without_own_patches() == theirs);
    assert!(with_pool(&second, "small").unwrap() == theirs);
}

#[test]
fn a_post_renderer_keeps_its_earlier_fix_and_the_order_of_variables() {
    let env = json!([{"name": "LEVEL", "value": "info"}, {"name": "POOL", "value": "small"}]);
    let template = json!({"spec": {"containers": [{"name": "web", "env": env}]}});
    let web = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"template": template}});
    let (mut renderers, mut live, chart) = (PostRenderers::default(), web.clone(), [web]);
    for (old, new) in [("small", "$(LEVEL)-pool"), ("info", "debug")] {
        let edit = move |it: &Value| -> Value {
            serde_json::from_str(&it.to_string().replace(old, new)).unwrap()
        };
        (renderers, live) = (renderers.with_edit((&chart, 0), edit).unwrap(), edit(&live));
        assert_eq!(renderers.apply(&chart), Some(vec![live.clone()]));
    }
}

fn special_text() -> impl Strategy<Value = String> {
    let parts = [
        "{", "}", "{{", "}}", "$", "${", "<", "<<", ">>", ": ", " #", "'", "\"", "\\", "\n", "---",
        "- ", "[", "]", ",", "&", "*", "!", "|", ">", "%", "@", "`", "\t", " ", "a", "1", "true",
        "null", "é",
    ];
    prop::collection::vec(prop::sample::select(parts.to_vec()), 1..6).prop_map(|it| it.concat())
}

const GENERATED: &str = "image:\n  tag: v1\nlevel: info\n";
const TEMPLATE: &str = "image:\n    tag: \"v1\" # pinned\nlevel: {{ .Level }}\n";

/// Returns the source of `a.yaml` once that has this text. `b.yaml` is generated from `other_source`.
fn source_for(text: &str, edits_source: bool, other_source: &str) -> Result<String, String> {
    let path = |name: &str| RepoPath::new(name).unwrap();
    let texts = [
        ("a.yaml", GENERATED),
        ("a.yaml.tpl", TEMPLATE),
        ("b.yaml", GENERATED),
        ("b.yaml.tpl", TEMPLATE),
    ];
    let files = model::FilesInMemory::from_iter(
        texts.map(|(name, text)| (path(name), text.as_bytes().to_vec())),
    );

    let mut live = LiveAppliers::default();
    let pairs = [("a.yaml", "a.yaml.tpl"), ("b.yaml", other_source)];
    live.layout.generated_files = pairs
        .map(|(file, source)| GeneratedFile {
            path: path(file),
            source: path(source),
            edits_source,
        })
        .into();
    let readers = deployed::Index::default().readers(
        files.tree(),
        &live.into(),
        &deployed::OwnSources::default(),
        None,
    );

    let root = model::FolderPath::root();
    let site = crate::Site {
        tree: files.tree(),
        folder: &manifests::Folder::new(root.clone()),
        policy: &manifests::Policy::new(root, manifests::TypeCatalog::default()),
        readers: &readers.unwrap(),
    };
    match crate::changes_of_sources(site, &Files::from([(path("a.yaml"), Some(text.into()))])) {
        Ok(mut files) => {
            Ok(String::from_utf8(files.remove(&path("a.yaml.tpl")).flatten().unwrap()).unwrap())
        }
        Err(Stop::Refused(obstacle)) => Err(obstacle.reason),
        Err(other) => panic!("{other:?}"),
    }
}

#[test]
fn a_confirmed_source_takes_a_word_of_a_line_that_only_one_file_has_from_it() {
    let new_tag = GENERATED.replace("v1", "v2");
    assert_eq!(
        source_for(&new_tag, true, "b.yaml.tpl"),
        Ok(TEMPLATE.replace("v1", "v2"))
    );

    for (text, edits_source, other_source, reason) in [
        (
            &new_tag,
            false,
            "b.yaml.tpl",
            "is generated from a.yaml.tpl",
        ),
        (&new_tag, true, "a.yaml.tpl", "b.yaml may have that line"),
        (&new_tag, true, "empty.tpl", "b.yaml may have that line"),
        (
            &GENERATED.replace("info", "debug"),
            true,
            "b.yaml.tpl",
            "exactly once",
        ),
        (
            &format!("{GENERATED}pool: large\n"),
            true,
            "b.yaml.tpl",
            "adds or removes a line",
        ),
    ] {
        let refusal = source_for(text, edits_source, other_source).unwrap_err();
        assert!(refusal.contains(reason), "{refusal}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn only_a_plain_word_reaches_the_source_of_a_generated_file(text in special_text(), shell in "[;|()$`'\" ]?") {
        let text = text + &shell;
        let edited = yaml::edit(GENERATED, &[(0, &json!({"image": {"tag": text}, "level": "info"}))]).unwrap();
        if let Ok(source) = source_for(&edited, true, "b.yaml.tpl") {
            prop_assert!(crate::evaluated::is_plain_word(&text), "{}", source);
            prop_assert_eq!(source, TEMPLATE.replace("v1", &text));
        }
    }

    #[test]
    fn a_text_is_written_as_text_unless_a_parent_could_evaluate_it(text in special_text()) {
        let is_evaluated = ["{{", "${", "$$", "<<"].iter().any(|it| text.contains(it));
        match set(VALUES, "level", json!(text)) {
            Err(reason) => prop_assert!(is_evaluated, "{}", reason),
            Ok(edited) => {
                prop_assert!(!is_evaluated);
                let (child, others) = applications(&edited);
                prop_assert_eq!(&child["spec"]["source"]["helm"]["valuesObject"], &json!({"tag": "v1", "level": text}));
                prop_assert_eq!(others, applications(VALUES).1);
            }
        }
    }
}

#[test]
fn an_ignored_path_spares_the_settings_only_if_it_ends_at_another_field() {
    let spares = crate::document::spares_settings;
    for path in [
        "/spec/syncPolicy",
        "/spec/sources/0/targetRevision",
        ".metadata.annotations",
        r#".spec.sources[] | select(.ref == "values").targetRevision"#,
    ] {
        assert!(spares(path), "{path}");
    }
    for path in [
        "/spec",
        "/spec/sources/0",
        ".spec.source",
        ".spec.sources[]",
        "/spec/source/helm/parameters",
        r#".spec.sources[] | select(.ref == "values")"#,
    ] {
        assert!(!spares(path), "{path}");
    }
}
