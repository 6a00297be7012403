//! Refusals to place a new document.

use manifests::Placement;
use model::{IssueKind, RefusalCode, Sensitivity};
use sops::NewIdentity;

use crate::refusals::case::{CONF, Case};
use crate::support::{TestRepo, encryption};

const HOME: &str = "apps/demo/configmaps/conf.yaml";

const OTHER: &str = "\
apiVersion: v1
kind: ConfigMap
metadata:
  name: other
  namespace: demo
data:
  a: |
    one";

const SECRET: &str = "\
apiVersion: v1
kind: Secret
metadata:
  name: conf
  namespace: demo
data:
  p: cGxhaW4=
";

const TENANT: &str = "\
apiVersion: core.cozystack.io/v1
kind: TenantSecret
metadata:
  name: t
  namespace: demo
data:
  p: cGxhaW4=
";

pub(crate) fn cases() -> Vec<Case> {
    let mut cases = paths();
    cases.extend(collisions());
    cases
}

fn put(path: &'static str, text: &'static str) -> impl Fn(&mut TestRepo) {
    move |repo| repo.put(path, text)
}

fn templates<const N: usize>(
    by_type: [(&'static str, &'static str); N],
    default: Option<&'static str>,
) -> impl Fn(&mut TestRepo) {
    move |repo| {
        let key = NewIdentity::generate();
        repo.encryption = Some(encryption(&key));
        let read = Placement::read(by_type, default, None, &Sensitivity::default());
        repo.policy.placement = read.unwrap();
    }
}

fn paths() -> Vec<Case> {
    let long = "x".repeat(60);
    let labelled = CONF.replace(
        "  name:",
        &format!("  labels: {{a: {long}, b: {long}, c: {long}, d: {long}}}\n  name:"),
    );
    vec![
        Case::placement(
            RefusalCode::InvalidPath,
            "a folder where the file should be",
        )
        .given(put("apps/demo/configmaps/conf.yaml/note.txt", ""))
        .at(HOME)
        .repaired(|repo| {
            repo.remove("apps/demo/configmaps/conf.yaml/note.txt");
            repo.put("apps/demo/configmaps/note.txt", "");
        }),
        Case::placement(RefusalCode::InvalidPath, "a file where a folder should be")
            .given(put("apps/demo", ""))
            .at(HOME)
            .repaired(|repo| repo.remove("apps/demo")),
        Case::placement(
            RefusalCode::InvalidPath,
            "a file that becomes a folder in the same batch",
        )
        .given(templates(
            [
                ("v1/configmaps", "x.yaml"),
                ("v1/services", "x.yaml/{name}.yaml"),
            ],
            None,
        ))
        .live([
            CONF,
            "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: demo}}",
        ])
        .at("apps/x.yaml/web.yaml")
        .repaired(templates(
            [
                ("v1/configmaps", "x.yaml"),
                ("v1/services", "x/{name}.yaml"),
            ],
            None,
        )),
        Case::placement(RefusalCode::InvalidPath, "a name that no file system holds")
            .given(templates(
                [(
                    "v1/configmaps",
                    "{label:a}-{label:b}-{label:c}-{label:d}-{name}-{namespace}.yaml",
                )],
                None,
            ))
            .live([&labelled])
            .at_part("apps/xxxx")
            .repaired(templates(
                [(
                    "v1/configmaps",
                    "{label:a}/{label:b}/{label:c}/{label:d}/{name}.yaml",
                )],
                None,
            )),
        Case::object(
            RefusalCode::IgnoreShadowsManagedPath,
            IssueKind::IgnoreShadowsManaged,
            "a path that the ignore rules hide",
        )
        .given(put("apps/.gittargetignore", "# ours\n/demo/\n"))
        .at(HOME)
        .repaired(put("apps/.gittargetignore", "# ours\n/demo/legacy/\n")),
    ]
}

fn collisions() -> Vec<Case> {
    let encrypted =
        "apiVersion: v1\nkind: Secret\nmetadata: {name: x, namespace: demo}\nsops: {mac: x}\n";
    let without_key =
        |repo: &mut TestRepo| repo.encryption = Some(encryption(&NewIdentity::generate()));
    vec![
        Case::placement(
            RefusalCode::MultiDocumentTarget,
            "a file that takes no further document",
        )
        .given(put(HOME, OTHER))
        .at(HOME)
        .repaired(|repo| repo.put(HOME, &format!("{OTHER}\n"))),
        Case::placement(
            RefusalCode::PlaintextOntoEncrypted,
            "a plain object and an encrypted file",
        )
        .given(put(HOME, encrypted))
        .at(HOME)
        .repaired(|repo| {
            repo.remove(HOME);
            repo.put("apps/x.sops.yaml", encrypted);
        }),
        Case::placement(
            RefusalCode::PlaintextOntoEncrypted,
            "a template that names encrypted files",
        )
        .given(templates(
            [("v1/configmaps", "{namespace}/{name}.sops.yaml")],
            None,
        ))
        .at("apps/demo/conf.sops.yaml")
        .repaired(templates(
            [("v1/configmaps", "{namespace}/{name}{sensitiveSuffix}")],
            None,
        )),
        Case::placement(
            RefusalCode::SensitiveAppend,
            "a sensitive object and a file that exists",
        )
        .live([SECRET])
        .given(move |repo| {
            without_key(repo);
            repo.put(
                "apps/demo/secrets/conf.sops.yaml",
                &encrypted.replace("Secret", "ConfigMap"),
            );
        })
        .at("apps/demo/secrets/conf.sops.yaml")
        .repaired(|repo| repo.remove("apps/demo/secrets/conf.sops.yaml")),
        Case::placement(
            RefusalCode::SensitiveAppend,
            "two sensitive objects whose names make one path",
        )
        .live([
            &SECRET
                .replace("name: conf", "name: a-b")
                .replace("demo", "c"),
            &SECRET
                .replace("name: conf", "name: a")
                .replace("demo", "b-c"),
        ])
        .given(templates(
            [("v1/secrets", "{name}-{namespace}{sensitiveSuffix}")],
            None,
        ))
        .at("apps/a-b-c.sops.yaml")
        .repaired(templates(
            [("v1/secrets", "{name}/{namespace}{sensitiveSuffix}")],
            None,
        )),
        Case::placement(
            RefusalCode::SensitiveAppend,
            "a shared template that a sensitive type reaches",
        )
        .live([TENANT])
        .given(|repo| {
            *repo = TestRepo::with_sensitive(&["core.cozystack.io/tenantsecrets"]);
            templates(
                [("v1/secrets", "{namespace}/{name}{sensitiveSuffix}")],
                Some("all.yaml"),
            )(repo);
        })
        .repaired(templates(
            [
                ("v1/secrets", "{namespace}/{name}{sensitiveSuffix}"),
                (
                    "core.cozystack.io/v1/tenantsecrets",
                    "t/{namespace}/{name}{sensitiveSuffix}",
                ),
            ],
            Some("all.yaml"),
        )),
        Case::placement(
            RefusalCode::MixedSensitivityNewFile,
            "plain and sensitive objects at one new path",
        )
        .live([CONF, SECRET])
        .given(templates(
            [
                ("v1/configmaps", "{namespace}/{name}.yaml"),
                ("v1/secrets", "{namespace}/{name}.yaml"),
            ],
            None,
        ))
        .at("apps/demo/conf.yaml")
        .repaired(templates(
            [
                ("v1/configmaps", "{namespace}/{name}{sensitiveSuffix}"),
                ("v1/secrets", "{namespace}/{name}{sensitiveSuffix}"),
            ],
            None,
        )),
    ]
}
