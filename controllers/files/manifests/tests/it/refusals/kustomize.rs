//! Refusals of a folder for invalid or unsupported kustomization fields.

use model::{FileEntry, IssueKind};

use crate::refusals::case::{CONF, Case};
use crate::support::TestRepo;

pub(crate) const ROOT: &str = "apps/kustomization.yaml";
const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  template:
    spec:
      containers:
      - name: web
        image: nginx:1.0
";
pub(crate) const OTHER: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: other\ndata:\n  b: x\n";

pub(crate) fn cases() -> Vec<Case> {
    let parts = [fields(), kustomizations(), entries(), documents()];
    parts.into_iter().flatten().collect()
}

/// Sets up a folder with a Deployment and a ConfigMap; `more` is appended to its kustomization.
pub(crate) fn root(more: &str) -> impl Fn(&mut TestRepo) + use<> {
    let text = format!("namespace: demo\nresources:\n- web.yaml\n- other.yaml\n{more}\n");
    move |repo| {
        repo.put(ROOT, &text);
        repo.put("apps/web.yaml", WEB);
        repo.put("apps/other.yaml", OTHER);
    }
}

/// `CONF` with the label that the kustomization adds.
fn labelled(label: &str) -> String {
    CONF.replace("  name:", &format!("  labels: {{{label}}}\n  name:"))
}

pub(crate) fn files<const N: usize>(
    files: [(&'static str, &'static str); N],
) -> impl Fn(&mut TestRepo) {
    move |repo| {
        for (path, text) in files {
            repo.put(path, text);
        }
    }
}

/// A kustomization that is refused for a feature.
pub(crate) fn refused(feature: &str, reason: impl Into<String>) -> Case {
    Case::folder(IssueKind::UnsupportedKustomize, reason)
        .at(ROOT)
        .message_prefix(format!("{feature}: "))
}

/// A case from a refused and an accepted kustomization snippet, with the reported line and field.
pub(crate) fn part(
    feature: &str,
    reason: &'static str,
    (given, repaired): (&'static str, &'static str),
    line: &'static str,
    field: &'static str,
) -> Case {
    refused(feature, reason)
        .given(root(given))
        .line(line)
        .field(field)
        .repaired(root(repaired))
}

/// Unsupported fields, which are accepted only when empty.
fn fields() -> Vec<Case> {
    [
        ("crds", "[c.json]", "[]"),
        ("openapi", "{path: x.json}", "{}"),
        ("validators", "[v.yaml]", "[]"),
    ]
    .into_iter()
    .map(|(field, given, repaired)| {
        refused(field, format!("the field {field}"))
            .given(root(&format!("{field}: {given}")))
            .line(field)
            .field(field)
            .repaired(root(&format!("{field}: {repaired}")))
    })
    .collect()
}

/// Invalid kustomization files.
fn kustomizations() -> Vec<Case> {
    vec![
        part(
            "unparseable",
            "an unknown field",
            ("imagez: []", "images: []"),
            "imagez",
            "imagez",
        ),
        part(
            "unparseable",
            "another version of the kustomization",
            (
                "apiVersion: kustomize.config.k8s.io/v1",
                "apiVersion: kustomize.config.k8s.io/v1beta1",
            ),
            "apiVersion",
            "apiVersion",
        ),
        part(
            "unparseable",
            "another kind than a kustomization",
            ("kind: ConfigMap", "kind: Kustomization"),
            "kind",
            "kind",
        ),
        part(
            "unparseable",
            "a string instead of a list",
            ("bases: x", "bases: []"),
            "bases",
            "bases",
        ),
        part(
            "unparseable",
            "a label that is a number",
            ("commonLabels:\n  app: 5", "commonLabels:\n  app: '5'"),
            "app: 5",
            "commonLabels.app",
        )
        .live([&labelled("app: '5'")]),
        part(
            "unparseable",
            "a string instead of a boolean",
            (
                "labels:\n- pairs: {a: b}\n  includeSelectors: 'no'",
                "labels:\n- pairs: {a: b}\n  includeSelectors: false",
            ),
            "includeSelectors",
            "labels[0].includeSelectors",
        )
        .live([&labelled("a: b")]),
        part(
            "unparseable",
            "a field that is written twice in different case",
            ("Namespace: other", ""),
            "Namespace",
            "Namespace",
        ),
        refused("unparseable", "a kustomization that does not parse")
            .given(root("images: [\n}"))
            .line("}")
            .repaired(root("images: [\n  ]")),
        refused("unparseable", "a kustomization with only a kind")
            .given(files([(ROOT, "kind: Kustomization\n")]))
            .line("kind")
            .repaired(files([(ROOT, "kind: Kustomization\nresources: []\n")])),
        refused("unparseable", "an empty kustomization")
            .given(files([(ROOT, "# nothing yet\n")]))
            .repaired(files([(ROOT, "# nothing yet\nresources: []\n")])),
        refused("unparseable", "a kustomization that is not UTF-8")
            .given(|repo| {
                let path = crate::support::path_of(ROOT);
                repo.files.put(&path, &b"namespace: \xff\n"[..]);
            })
            .repaired(root("")),
        refused(
            "render-failed",
            "a base's kustomization that is a symbolic link",
        )
        .given(|repo| {
            root("- ../base")(repo);
            repo.put_entry("base/kustomization.yaml", FileEntry::Symlink);
        })
        .at("base/kustomization.yaml")
        .repaired(files([("base/kustomization.yaml", "resources: []\n")])),
        refused("render-failed", "two kustomizations in one folder")
            .given(|repo| {
                root("")(repo);
                repo.put("apps/kustomization.yml", "resources: []\n");
            })
            .at("apps/kustomization.yml")
            .line("resources")
            .repaired(|repo| repo.remove("apps/kustomization.yml")),
    ]
}

/// Invalid `images:` and `replicas:` entries.
fn entries() -> Vec<Case> {
    let image = |reason, texts, line, field| part("images", reason, texts, line, field);
    let count = |reason, texts, line, field| part("replicas", reason, texts, line, field);
    vec![
        image(
            "an image's tag that is a number",
            (
                "images:\n- name: nginx\n  newTag: 2",
                "images:\n- name: nginx\n  newTag: '2'",
            ),
            "newTag",
            "images[0].newTag",
        ),
        image(
            "an image's key that is unknown",
            (
                "images:\n- name: nginx\n  tag: '2'",
                "images:\n- name: nginx\n  newTag: '2'",
            ),
            "tag",
            "images[0].tag",
        ),
        image(
            "an image's suffix",
            (
                "images:\n- name: nginx\n  tagSuffix: -x",
                "images:\n- name: nginx\n  newTag: 1.0-x",
            ),
            "tagSuffix",
            "images[0].tagSuffix",
        ),
        image(
            "an image's name that is no expression",
            ("images:\n- name: 'ngin(x'", "images:\n- name: 'ngin(x)'"),
            "ngin(x",
            "images[0].name",
        ),
        count(
            "a count without a name",
            (
                "replicas:\n- count: 2",
                "replicas:\n- name: web\n  count: 2",
            ),
            "count",
            "replicas[0]",
        ),
        count(
            "a count below zero",
            (
                "replicas:\n- name: web\n  count: -1",
                "replicas:\n- name: web\n  count: 0",
            ),
            "count",
            "replicas[0].count",
        ),
        count(
            "a count that is a text",
            (
                "replicas:\n- name: web\n  count: '1'",
                "replicas:\n- name: web\n  count: 1",
            ),
            "count",
            "replicas[0].count",
        ),
        part(
            "render-failed",
            "a count that matches no object",
            (
                "replicas:\n- name: gone\n  count: 2",
                "replicas:\n- name: web\n  count: 2",
            ),
            "gone",
            "replicas",
        ),
    ]
}

/// Documents in and beside the build.
fn documents() -> Vec<Case> {
    vec![
        Case::folder(
            IssueKind::DuplicateIdentity,
            "an object that two builds make of two documents",
        )
        .given(|repo| {
            for folder in ["a", "b"] {
                let root = format!("apps/{folder}/kustomization.yaml");
                repo.put(&root, "namespace: demo\nresources: [conf.yaml]\n");
                let conf = CONF
                    .replace("two", "one")
                    .replace("  namespace: demo\n", "");
                repo.put(&format!("apps/{folder}/conf.yaml"), &conf);
            }
        })
        .at("apps/b/conf.yaml")
        .line("name: conf")
        .field("metadata.name")
        .repaired(|repo| {
            repo.put(
                "apps/b/kustomization.yaml",
                "namespace: shop\nresources: [conf.yaml]\n",
            );
        }),
        Case::folder(
            IssueKind::MixedManagedAllowlisted,
            "an object in a kustomization",
        )
        .given(root(&format!("---\n{CONF}")))
        .at(ROOT)
        .line("apiVersion: v1")
        .repaired(root("")),
        Case::folder(
            IssueKind::ForeignSymlink,
            "a kustomization that is a symbolic link",
        )
        .given(|repo| repo.put_entry(ROOT, FileEntry::Symlink))
        .at(ROOT)
        .repaired(root("")),
    ]
}
