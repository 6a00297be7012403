//! Refusals of a whole folder.

use model::{FileEntry, IssueKind, RefusalCode};

use crate::refusals::case::{CONF, Case};
use crate::support::{TestRepo, path_of};

const OTHER: &str = "\
apiVersion: v1
kind: ConfigMap
metadata:
  name: other
  namespace: demo
";

pub(crate) fn cases() -> Vec<Case> {
    let parts = [entries(), texts(), documents(), identities()];
    parts.into_iter().flatten().collect()
}

fn put(path: &'static str, text: impl Into<String>) -> impl Fn(&mut TestRepo) {
    let text = text.into();
    move |repo| repo.put(path, &text)
}

fn remove(path: &'static str) -> impl Fn(&mut TestRepo) {
    move |repo| repo.remove(path)
}

fn entries() -> Vec<Case> {
    let link = |path| move |repo: &mut TestRepo| repo.put_entry(path, FileEntry::Symlink);
    let module = |path| move |repo: &mut TestRepo| repo.put_entry(path, FileEntry::Submodule);
    vec![
        Case::folder(
            IssueKind::ForeignSymlink,
            "a symbolic link with the name of a manifest",
        )
        .given(link("apps/link.yaml"))
        .at("apps/link.yaml")
        .repaired(put("apps/link.yaml", OTHER)),
        Case::folder(
            IssueKind::ForeignSymlink,
            "a symbolic link that may lead to a folder",
        )
        .given(link("apps/shared"))
        .at("apps/shared")
        .repaired(|repo| {
            repo.remove("apps/shared");
            repo.put_entry("apps/shared.txt", FileEntry::Symlink);
        }),
        Case::folder(IssueKind::ForeignSubmodule, "a submodule")
            .given(module("apps/vendor"))
            .at("apps/vendor")
            .repaired(|repo| {
                repo.remove("apps/vendor");
                repo.put_entry("vendor", FileEntry::Submodule);
            }),
        Case::folder(
            IssueKind::ForeignFile,
            "ignore rules below the root of the folder",
        )
        .given(put("apps/deep/.gittargetignore", "x.yaml\n"))
        .at("apps/deep/.gittargetignore")
        .repaired(|repo| {
            repo.remove("apps/deep/.gittargetignore");
            repo.put("apps/.gittargetignore", "/deep/x.yaml\n");
        }),
        Case::folder(IssueKind::ForeignSymlink, "a link on the way to the folder")
            .given(link("apps"))
            .at("apps")
            .repaired(remove("apps")),
        Case::folder(
            IssueKind::ForeignSubmodule,
            "a submodule on the way to the folder",
        )
        .given(module("apps"))
        .at("apps")
        .repaired(remove("apps")),
        Case::folder(IssueKind::ForeignFile, "a file on the way to the folder")
            .given(put("apps", "a file\n"))
            .at("apps")
            .repaired(remove("apps")),
        Case::folder(IssueKind::UnsupportedKustomize, "a kustomization")
            .given(put("apps/kustomization.yaml", "resources: []\ncrds: [x]\n"))
            .at("apps/kustomization.yaml")
            .line("crds")
            .field("crds")
            .repaired(remove("apps/kustomization.yaml")),
    ]
}

fn texts() -> Vec<Case> {
    vec![
        Case::folder(IssueKind::IgnoreShadowsManaged, "an ignore pattern that hides all YAML")
            .code(RefusalCode::IgnoreShadowsManagedPath)
            .given(put("apps/.gittargetignore", "# ours\nlegacy/\n**/*.yaml\n"))
            .at("apps/.gittargetignore")
            .line("**/*.yaml")
            .repaired(put("apps/.gittargetignore", "# ours\nlegacy/\nold-*.yaml\n")),
        Case::folder(IssueKind::InvalidYaml, "UTF-16 without a byte order mark")
            .given(|repo| {
                let bytes: &[u8] = b"a\0:\0 \0\xf6\0\n\0";
                repo.files.put(&path_of("apps/bytes.yaml"), bytes);
            })
            .at("apps/bytes.yaml")
            .repaired(put("apps/bytes.yaml", OTHER)),
        Case::folder(IssueKind::InvalidYaml, "a file that does not parse")
            .given(put("apps/broken.yaml", "apiVersion: v1\nmetadata:\n\tname: x\n"))
            .at("apps/broken.yaml")
            .line("\tname")
            .repaired(put("apps/broken.yaml", OTHER)),
        Case::folder(IssueKind::InvalidYaml, "an encrypted file's name without encryption")
            .given(put("apps/plain.sops.yaml", OTHER))
            .at("apps/plain.sops.yaml")
            .line("apiVersion")
            .field("sops")
            .repaired(|repo| {
                repo.remove("apps/plain.sops.yaml");
                repo.put("apps/plain.yaml", OTHER);
            }),
        Case::folder(IssueKind::NonKrmYaml, "YAML that is no Kubernetes object")
            .given(put("apps/values.yaml", "# of the chart\nreplicas: 2\n"))
            .at("apps/values.yaml")
            .line("replicas")
            .field("apiVersion")
            .repaired(put("apps/.gittargetignore", "/values.yaml\n")),
        Case::folder(IssueKind::NonKrmYaml, "an object without a name")
            .given(put("apps/nameless.yaml", "apiVersion: v1\nkind: ConfigMap\n"))
            .at("apps/nameless.yaml")
            .line("apiVersion")
            .field("metadata.name")
            .repaired(put("apps/nameless.yaml", OTHER)),
        Case::folder(IssueKind::NonKrmYaml, "an encrypted list of objects")
            .given(put(
                "apps/all.yaml",
                "# exported\napiVersion: v1\nkind: List\nitems:\n- apiVersion: v1\n  kind: ConfigMap\n  metadata: {name: other, namespace: demo}\nsops: {mac: x}\n",
            ))
            .at("apps/all.yaml")
            .line("items:")
            .field("items")
            .repaired(put("apps/all.yaml", OTHER)),
    ]
}

fn documents() -> Vec<Case> {
    let third = OTHER.replace("other", "third");
    vec![
        Case::folder(
            IssueKind::ImpureManagedFile,
            "something else beside Kubernetes documents",
        )
        .given(put("apps/many.yaml", format!("{OTHER}---\nreplicas: 2\n")))
        .at("apps/many.yaml")
        .line("replicas")
        .field("apiVersion")
        .repaired(put("apps/many.yaml", format!("{OTHER}---\n{third}"))),
        Case::folder(
            IssueKind::MixedManagedAllowlisted,
            "an object in the configuration of SOPS",
        )
        .given(put(
            "apps/.sops.yaml",
            format!("creation_rules: []\n---\n{OTHER}"),
        ))
        .at("apps/.sops.yaml")
        .line("apiVersion")
        .repaired(|repo| {
            repo.put("apps/.sops.yaml", "creation_rules: []\n");
            repo.put("apps/other.yaml", OTHER);
        }),
    ]
}

fn identities() -> Vec<Case> {
    let old = CONF.replace("two", "one");
    let deployment =
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: demo}\n";
    let beta = deployment
        .replace("apps/v1", "apps/v1beta1")
        .replace("{name", "{ name");
    let encrypted = format!("# sealed\n{old}sops: {{mac: x}}\n");
    let in_two_files = {
        let old = old.clone();
        move |repo: &mut TestRepo| {
            repo.put("apps/a.yaml", &old);
            repo.put("apps/b.yaml", &format!("# again\n{old}"));
        }
    };
    let plain_and_encrypted = {
        let old = old.clone();
        move |repo: &mut TestRepo| {
            repo.put("apps/a.yaml", &old);
            repo.put("apps/b.sops.yaml", &encrypted);
        }
    };
    vec![
        Case::folder(IssueKind::DuplicateIdentity, "one object in two files")
            .given(in_two_files)
            .at("apps/b.yaml")
            .line("name:")
            .field("metadata.name")
            .repaired(remove("apps/b.yaml")),
        Case::folder(IssueKind::DuplicateIdentity, "one object twice in a file")
            .given(put(
                "apps/a.yaml",
                format!("{old}---\n{}", old.replace("name: conf", "name: 'conf'")),
            ))
            .at("apps/a.yaml")
            .line("name: 'conf'")
            .field("metadata.name")
            .repaired(put("apps/a.yaml", old)),
        Case::folder(
            IssueKind::DuplicateIdentity,
            "one object plain and encrypted",
        )
        .given(plain_and_encrypted)
        .at("apps/b.sops.yaml")
        .line("name:")
        .field("metadata.name")
        .repaired(remove("apps/b.sops.yaml")),
        Case::folder(IssueKind::DuplicateIdentity, "one object in two versions")
            .given(put("apps/a.yaml", format!("{deployment}---\n{beta}")))
            .at("apps/a.yaml")
            .line("{ name: web")
            .field("metadata.name")
            .repaired(put("apps/a.yaml", deployment)),
    ]
}
