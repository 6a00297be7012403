//! Refusals of a folder whose build fails.

use model::FileEntry;

use crate::refusals::case::Case;
use crate::refusals::kustomize::{OTHER, ROOT, files, part, refused, root};
use crate::support::TestRepo;

pub(crate) fn cases() -> Vec<Case> {
    let parts = [references(), builds(), generators()];
    parts.into_iter().flatten().collect()
}

/// Entries with missing, remote or unsupported inputs.
fn references() -> Vec<Case> {
    const OPERATIONS: &str = "# first\n- op: replace\n  path: /kind\n  value: Secret\n";
    const PATCH: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: other}\n";
    let listed = |feature, reason, entry: &'static str, line| {
        let text = format!("bases: []\nresources:\n- {entry}\n");
        refused(feature, reason)
            .given(move |repo: &mut TestRepo| repo.put(ROOT, &text))
            .line(line)
            .field("resources[0]")
            .repaired(root(""))
    };
    vec![
        listed(
            "render-failed",
            "a file that is not there",
            "gone.yaml",
            "gone",
        ),
        listed(
            "render-failed",
            "a path out of the repository",
            "../../x",
            "../../x",
        ),
        listed("render-failed", "an absolute path", "/etc/x.yaml", "/etc"),
        part(
            "remote-base",
            "a component of another repository",
            (
                "components:\n- https://example.com/org/repo?ref=main",
                "components: []",
            ),
            "https",
            "components[0]",
        ),
        refused("render-failed", "a base without a kustomization")
            .given(|repo| {
                root("- ../base")(repo);
                repo.put("base/other.yaml", OTHER);
            })
            .line("../base")
            .field("resources[2]")
            .repaired(|repo| repo.put("base/kustomization.yaml", "resources: []\n")),
        refused("render-failed", "a file behind a symbolic link")
            .given(|repo| {
                root("- ../shared/x.yaml")(repo);
                repo.put_entry("shared", FileEntry::Symlink);
            })
            .line("../shared")
            .field("resources[2]")
            .repaired(|repo| {
                repo.remove("shared");
                repo.put("shared/x.yaml", &OTHER.replace("other", "x"));
            }),
        part(
            "patches-outside-tree",
            "a patch that is not there",
            ("patches:\n- path: gone.yaml", "patches: []"),
            "gone",
            "patches[0].path",
        ),
        part(
            "patches-outside-tree",
            "a patch out of the repository",
            ("patches:\n- path: ../../x.yaml", "patches: []"),
            "../../x",
            "patches[0].path",
        ),
        part(
            "patches-inline",
            "an inline patch that its escapes make longer",
            (
                "patches:\n- patch: \"a\\L\\L\\La\"",
                "patches:\n- patch: ''\n  path: other.yaml",
            ),
            "- patch:",
            "patches[0].patch",
        ),
        part(
            "unparseable",
            "a patch that names nothing",
            ("patches:\n- target: {kind: ConfigMap}", "patches: []"),
            "target",
            "patches[0]",
        ),
        refused("patches.options", "a patch that changes the kind")
            .given(|repo| {
                root("patches:\n- path: p.yaml\n  target: {kind: ConfigMap}\n  options: {allowKindChange: true}")(repo);
                repo.put("apps/p.yaml", &PATCH.replace("ConfigMap", "Secret"));
            })
            .at("apps/p.yaml")
            .line("apiVersion")
            .repaired(files([("apps/p.yaml", PATCH)])),
        refused("patches-json6902", "operations that change the kind")
            .given(|repo| {
                root("patches:\n- path: p.yaml\n  target: {kind: ConfigMap}")(repo);
                repo.put("apps/p.yaml", OPERATIONS);
            })
            .at("apps/p.yaml")
            .line("op: replace")
            .repaired(files([("apps/p.yaml", PATCH)])),
    ]
}

/// Folders that kustomize fails to build too.
fn builds() -> Vec<Case> {
    const BASE: &str = "apps/base/kustomization.yaml";
    const PATCH: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: gone}\n";
    vec![
        refused("render-failed", "a kustomization that leads back to itself")
            .given(|repo| {
                root("- base")(repo);
                repo.put(BASE, "resources:\n- ../\n");
            })
            .line("- base")
            .field("resources")
            .repaired(files([(BASE, "resources: []\n")])),
        refused("render-failed", "two ways to one base")
            .given(|repo| {
                root("- a\n- b")(repo);
                repo.put("apps/a/kustomization.yaml", "resources: [../base]\n");
                repo.put("apps/b/kustomization.yaml", "resources: [../base]\n");
                repo.put(BASE, "resources: [x.yaml]\n");
                repo.put("apps/base/x.yaml", &OTHER.replace("other", "x"));
            })
            .line("- b")
            .field("resources")
            .repaired(files([("apps/b/kustomization.yaml", "resources: []\n")])),
        refused("render-failed", "a file that is listed twice")
            .given(root("- ./other.yaml"))
            .line("./other")
            .field("resources")
            .repaired(root("")),
        refused("render-failed", "two objects that one namespace makes one")
            .given(|repo| {
                root("- x.yaml")(repo);
                let x = OTHER.replace("  name: other", "  name: other\n  namespace: x");
                repo.put("apps/x.yaml", &x);
            })
            .line("namespace: demo")
            .field("namespace")
            .repaired(|repo| repo.put("apps/x.yaml", &OTHER.replace("other", "x"))),
        refused("render-failed", "a patch that matches no object")
            .given(|repo| {
                root("patches:\n- path: p.yaml")(repo);
                repo.put("apps/p.yaml", PATCH);
            })
            .at("apps/p.yaml")
            .line("apiVersion")
            .repaired(|repo| repo.put("apps/p.yaml", &PATCH.replace("gone", "other"))),
        refused("render-failed", "an object without a name in a build")
            .given(|repo| {
                root("- x.yaml")(repo);
                repo.put(
                    "apps/x.yaml",
                    "apiVersion: v1\nkind: ConfigMap\nmetadata: {}\n",
                );
            })
            .at("apps/x.yaml")
            .line("apiVersion")
            .field("metadata.name")
            .repaired(|repo| repo.put("apps/x.yaml", &OTHER.replace("other", "x"))),
        refused("crds", "a base elsewhere that is refused")
            .given(|repo| {
                root("- ../base")(repo);
                repo.put("base/kustomization.yaml", "crds: [x]\nresources: []\n");
            })
            .at("base/kustomization.yaml")
            .line("crds")
            .field("crds")
            .repaired(files([("base/kustomization.yaml", "resources: []\n")])),
    ]
}

fn generators() -> Vec<Case> {
    const BARE: &str =
        "generatorOptions: {disableNameSuffixHash: true}\nconfigMapGenerator:\n- name: x\n";
    let generated = |feature, reason, given: &str, line, field, repaired: &str| {
        refused(feature, reason)
            .given(root(&format!("{BARE}{given}")))
            .line(line)
            .field(field)
            .repaired(root(&format!("{BARE}{repaired}")))
    };
    vec![
        generated(
            "render-failed",
            "a generator's file that is not there",
            "  files:\n  - gone.txt",
            "gone",
            "configMapGenerator[0].files",
            "  files:\n  - web.yaml",
        ),
        generated(
            "render-failed",
            "a missing env file",
            "  envs:\n  - gone.env",
            "gone",
            "configMapGenerator[0].envs",
            "  envs: []",
        ),
        generated(
            "render-failed",
            "a literal without an equals sign",
            "  literals:\n  - a=b\n  - c",
            "- c",
            "configMapGenerator[0]",
            "  literals:\n  - a=b\n  - c=",
        ),
        generated(
            "render-failed",
            "a key that two inputs give",
            "  literals:\n  - a=b\n  - a=c",
            "a=c",
            "configMapGenerator[0]",
            "  literals:\n  - a=b\n  - c=c",
        ),
        refused("unparseable", "a generator without a name")
            .given(root(&BARE.replace("name: x", "literals: [a=b]")))
            .line("literals")
            .field("configMapGenerator[0]")
            .repaired(root(&format!("{BARE}  literals: [a=b]"))),
        refused("render-failed", "a generated object that is there already")
            .given(root(&BARE.replace("name: x", "name: other")))
            .line("name: other")
            .field("configMapGenerator")
            .repaired(root(BARE)),
    ]
}
