//! Refusals of one object in a kustomize folder.

use manifests::{Intent, Placement};
use model::{IssueKind, RefusalCode, Sensitivity};

use crate::refusals::case::{CONF, Case};
use crate::support::{TestRepo, id};

const ROOT: &str = "apps/kustomization.yaml";
const DOCUMENT: &str = "apps/conf.yaml";

/// The live Deployment.
const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: demo
spec:
  replicas: 3
  template:
    spec:
      containers:
      - name: web
        image: nginx:1.2
";

pub(crate) fn cases() -> Vec<Case> {
    let parts = [
        supplied(),
        shared(),
        generated(),
        removed(),
        texts(),
        places(),
    ];
    parts.into_iter().flatten().collect()
}

fn refused(issue: IssueKind, reason: &'static str) -> Case {
    Case::object(RefusalCode::WriteBoundaryRefused, issue, reason)
}

fn overridden(reason: &'static str) -> Case {
    refused(IssueKind::KustomizeRenderRefused, reason)
}

/// The document of `CONF`, with its old value and without a namespace.
fn document() -> String {
    let text = CONF.replace("two", "one");
    text.replace("  namespace: demo\n", "")
}

/// Sets up a folder with `CONF`; `more` is appended to its kustomization.
fn conf(more: &str) -> impl Fn(&mut TestRepo) + use<> {
    let text = format!("namespace: demo\nresources:\n- conf.yaml\n{more}\n");
    move |repo| {
        repo.put(ROOT, &text);
        repo.put(DOCUMENT, &document());
    }
}

/// Sets up a folder with a Deployment; `more` is appended to its kustomization.
fn web(more: &str) -> impl Fn(&mut TestRepo) + use<> {
    let text = format!("namespace: demo\nresources:\n- web.yaml\n{more}\n");
    move |repo| {
        repo.put(ROOT, &text);
        repo.put(
            "apps/web.yaml",
            &WEB.replace('3', "1").replace("1.2", "1.0"),
        );
    }
}

/// The folder with a generated object.
fn generator(inputs: &str) -> impl Fn(&mut TestRepo) + use<> {
    let text = format!(
        "namespace: demo\ngeneratorOptions: {{disableNameSuffixHash: true}}\nconfigMapGenerator:\n- name: conf\n{inputs}\n"
    );
    move |repo| {
        repo.put(ROOT, &text);
        repo.put("apps/a.env", "# first\na=one\n");
        repo.put("apps/b.env", "b=x\n");
        repo.put("apps/a", "one");
    }
}

/// Values supplied by patches, transformers and bases.
fn supplied() -> Vec<Case> {
    let labelled = CONF
        .replace("two", "one")
        .replace("  name:", "  labels: {team: blue}\n  name:");
    let annotated = labelled.replace("labels", "annotations");
    let patch = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: conf}\ndata:\n";
    let patched = move |data: &'static str| {
        move |repo: &mut TestRepo| {
            conf("patches:\n- path: patch.yaml")(repo);
            repo.put("apps/patch.yaml", &format!("{patch}{data}"));
        }
    };
    vec![
        overridden("a value that a patch supplies")
            .given(patched("  a: zero\n"))
            .at("apps/patch.yaml")
            .line("a: zero")
            .field("data.a")
            .repaired(patched("  b: zero\n"))
            .live([&format!("{CONF}  b: zero\n")]),
        overridden("a label that a kustomization supplies")
            .live([&labelled])
            .given(conf("commonLabels:\n  team: red"))
            .at(ROOT)
            .line("team: red")
            .field("metadata.labels.team")
            .repaired(conf("")),
        overridden("an annotation that a kustomization supplies")
            .live([&annotated])
            .given(conf("commonAnnotations:\n  team: red"))
            .at(ROOT)
            .line("team: red")
            .field("metadata.annotations.team")
            .repaired(conf("")),
        overridden("a tag that is removed although an entry supplies it")
            .live([&WEB.replace(":1.2", "").replace('3', "1")])
            .given(web("images:\n- name: nginx\n  newTag: '1.1'"))
            .at(ROOT)
            .line("newTag")
            .field("spec.template.spec.containers[0].image")
            .repaired(web("")),
        overridden("a count that is removed although an entry supplies it")
            .live([&WEB.replace("  replicas: 3\n", "").replace("1.2", "1.0")])
            .given(web("replicas:\n- name: web\n  count: 2"))
            .at(ROOT)
            .line("count")
            .field("spec.replicas")
            .repaired(web("")),
        overridden("a new object that an entry would override")
            .live([WEB])
            .given(conf("images:\n- name: nginx\n  newTag: '1.1'"))
            .at(ROOT)
            .line("newTag")
            .field("spec.template.spec.containers[0].image")
            .repaired(conf("")),
        overridden("a new object that would get another namespace")
            .given(|repo| {
                web("")(repo);
                repo.put(ROOT, "namespace: shop\nresources: [web.yaml]\n");
            })
            .at(ROOT)
            .repaired(web("")),
        refused(IssueKind::WriteEscapesScope, "a value of a base elsewhere")
            .given(|repo| {
                repo.put(ROOT, "namespace: demo\nresources: [../base]\n");
                repo.put("base/kustomization.yaml", "resources: [conf.yaml]\n");
                repo.put("base/conf.yaml", &document());
            })
            .at("base/conf.yaml")
            .line("a: one")
            .field("data.a")
            .repaired(conf("")),
        Case::object(
            RefusalCode::RenderDoesNotMatchLive,
            IssueKind::RenderDoesNotMatchLive,
            "a token in an entry that an applier fills in",
        )
        .live([WEB])
        .given(web("images:\n- name: nginx\n  newTag: ${TAG}"))
        .at(ROOT)
        .line("${TAG}")
        .field("spec.template.spec.containers[0].image")
        .repaired(web("images:\n- name: nginx\n  newTag: '1.1'")),
    ]
}

/// Inputs that several objects or builds share.
fn shared() -> Vec<Case> {
    const TWO: &str = "      - name: side\n        image: nginx:1.3\n";
    let two = |given: &'static str, repaired: &'static str| {
        let text = |more: &'static str| {
            move |repo: &mut TestRepo| {
                web(more)(repo);
                let text = format!("{WEB}{TWO}")
                    .replace("1.2", "1.0")
                    .replace("1.3", "1.0");
                repo.put("apps/web.yaml", &text);
            }
        };
        (text(given), text(repaired))
    };
    let (given, repaired) = two("images:\n- name: nginx\n  newTag: '1.1'", "");
    let builds = |second: &'static str| {
        move |repo: &mut TestRepo| {
            repo.put("apps/base/kustomization.yaml", "resources: [conf.yaml]\n");
            repo.put("apps/base/conf.yaml", &document());
            repo.put(
                "apps/a/kustomization.yaml",
                "namespace: demo\nresources: [../base]\n",
            );
            repo.put("apps/b/kustomization.yaml", second);
        }
    };
    let elsewhere = |second: &'static str| {
        move |repo: &mut TestRepo| {
            conf("")(repo);
            repo.put("one/kustomization.yaml", "resources: [../apps]\n");
            repo.put("two/kustomization.yaml", second);
        }
    };
    vec![
        refused(
            IssueKind::WriteFanIn,
            "two containers that want two values of one entry",
        )
        .live([&format!("{WEB}{TWO}")])
        .given(given)
        .at(ROOT)
        .line("newTag")
        .repaired(repaired),
        refused(IssueKind::WriteFanIn, "a document of two builds")
            .given(builds("namespace: shop\nresources: [../base]\n"))
            .at("apps/b/kustomization.yaml")
            .repaired(builds("namespace: shop\nresources: []\n")),
        refused(
            IssueKind::WriteFanIn,
            "a folder that two builds elsewhere read",
        )
        .given(elsewhere("resources: [../apps]\n"))
        .at("two/kustomization.yaml")
        .repaired(elsewhere("resources: []\n")),
    ]
}

/// Values of generated objects.
fn generated() -> Vec<Case> {
    let new_key = format!("{CONF}  new: x\n");
    let only_key = CONF.replace("a: two", "new: x");
    let several = CONF.replace("a: two", "a: |\n    two\n    lines");
    let labelled = CONF
        .replace("two", "one")
        .replace("  name:", "  labels: {a: b}\n  name:");
    let binary = format!("{}binaryData: {{x: aGk=}}\n", CONF.replace("two", "one"));
    vec![
        refused(
            IssueKind::UnplaceableEdit,
            "a new key and several env files",
        )
        .live([&format!("{new_key}  b: x\n")])
        .given(generator("  envs: [a.env, b.env]"))
        .at(ROOT)
        .line("name: conf")
        .field("data.new")
        .repaired(generator("  envs: [a.env]\n  literals: [b=x]")),
        refused(IssueKind::UnplaceableEdit, "a new key and files only")
            .live([&new_key])
            .given(generator("  files: [a]"))
            .at(ROOT)
            .line("name: conf")
            .field("data.new")
            .repaired(generator("  files: [a]\n  literals: [new=y]")),
        overridden("a key that is removed although a file supplies it")
            .live([&only_key])
            .given(generator("  files: [a]\n  literals: [new=x]"))
            .at("apps/a")
            .line("one")
            .field("data.a")
            .repaired(generator("  literals: [a=one, new=x]")),
        overridden("a multi-line value in an env file")
            .live([&several])
            .given(generator("  envs: [a.env]"))
            .at("apps/a.env")
            .line("a=one")
            .field("data.a")
            .repaired(generator("  files: [a]")),
        overridden("a control character for a literal")
            .live([&CONF.replace("two", "\"\\x7f\"")])
            .given(generator("  literals:\n  - a=one"))
            .at(ROOT)
            .line("a=one")
            .field("data.a")
            .repaired(generator("  files: [a]")),
        overridden("a new multi-line value in an env file")
            .live([&CONF.replace("a: two", "a: one\n  new: |\n    two\n    lines")])
            .given(generator("  envs: [a.env]"))
            .at(ROOT)
            .line("name: conf")
            .field("data.new")
            .repaired(generator("  literals: [a=one]")),
        overridden("a label of a generated object")
            .live([&labelled])
            .given(generator("  literals: [a=one]"))
            .at(ROOT)
            .line("name: conf")
            .field("metadata.labels")
            .repaired(conf("")),
        overridden("bytes of a generated object")
            .live([&binary])
            .given(generator("  literals: [a=one]"))
            .at(ROOT)
            .line("name: conf")
            .field("binaryData")
            .repaired(conf("")),
        refused(
            IssueKind::WriteEscapesScope,
            "an input of a generator elsewhere",
        )
        .given(|repo| {
            generator("  envs: [../shared/a.env]")(repo);
            repo.put("shared/a.env", "# all\na=one\n");
        })
        .at("shared/a.env")
        .line("a=one")
        .field("data.a")
        .repaired(generator("  envs: [a.env]")),
    ]
}

/// Removals that would orphan a kustomization entry.
fn removed() -> Vec<Case> {
    let two = |more: &str| {
        let text = format!("namespace: demo\nresources: [conf.yaml, web.yaml]\n{more}");
        move |repo: &mut TestRepo| {
            repo.put(ROOT, &text);
            repo.put(DOCUMENT, &document());
            repo.put("apps/web.yaml", WEB);
        }
    };
    let web_goes = || Intent::Remove {
        id: id("apps", "deployments", "web"),
    };
    let given = two("patches: [{path: patch.yaml}]\n");
    let patched = move |repo: &mut TestRepo| {
        given(repo);
        let patch = WEB.replace("replicas: 3", "paused: true");
        repo.put("apps/patch.yaml", patch.split("  template").next().unwrap());
    };
    let given = two("");
    let unpatched = move |repo: &mut TestRepo| {
        given(repo);
        repo.remove("apps/patch.yaml");
    };
    vec![
        refused(
            IssueKind::OrphansBuildEntry,
            "a removal that orphans a patch",
        )
        .also(web_goes)
        .given(patched)
        .at(ROOT)
        .line("patch.yaml")
        .field("patches")
        .repaired(unpatched),
    ]
}

/// Documents that cannot be edited.
fn texts() -> Vec<Case> {
    let encrypted = "sops:\n  mac: ENC[AES256_GCM,data:x,iv:x,tag:x,type:str]\n";
    vec![
        refused(
            IssueKind::NonEditableDocument,
            "an object of a build in another version than it was read in",
        )
        .live([WEB])
        .given(|repo| {
            web("")(repo);
            let text = WEB.replace("apps/v1", "apps/v1beta1").replace(": 3", ": 1");
            repo.put("apps/web.yaml", &text);
        })
        .at("apps/web.yaml")
        .line("apiVersion")
        .field("apiVersion")
        .repaired(web("")),
        refused(
            IssueKind::PlaintextSensitive,
            "an encrypted document of a kind that is not sensitive in a build",
        )
        .given(move |repo| {
            conf("")(repo);
            repo.put(DOCUMENT, &format!("{}{encrypted}", document()));
        })
        .at(DOCUMENT)
        .line("apiVersion")
        .repaired(conf("")),
    ]
}

/// New objects that cannot be placed.
fn places() -> Vec<Case> {
    let roots = |repo: &mut TestRepo| {
        for folder in ["a", "b"] {
            let path = format!("apps/{folder}/kustomization.yaml");
            repo.put(&path, "resources: []\n");
        }
    };
    let templates = |template: &'static str| {
        move |repo: &mut TestRepo| {
            let by_type = [("v1/configmaps", template)];
            let read = Placement::read(by_type, None, Some(true), &Sensitivity::default());
            repo.policy.placement = read.unwrap();
            repo.put("apps/sub/kustomization.yaml", "resources: []\n");
        }
    };
    vec![
        Case::placement(RefusalCode::AmbiguousLayout, "a new object and two builds")
            .given(roots)
            .repaired(|repo| repo.remove("apps/b/kustomization.yaml")),
        Case::placement(
            RefusalCode::UnrenderedPlacement,
            "a template that leads out of the folder that is built",
        )
        .given(templates("{name}.yaml"))
        .at("apps/conf.yaml")
        .repaired(templates("sub/{name}.yaml")),
        Case::object(
            RefusalCode::IgnoreShadowsManagedPath,
            IssueKind::IgnoreShadowsManaged,
            "a listed file that the ignore rules hide",
        )
        .given(|repo| {
            conf("")(repo);
            repo.put("apps/.gittargetignore", "# ours\nconf.yaml\n");
        })
        .at(DOCUMENT)
        .repaired(|repo| repo.remove("apps/.gittargetignore")),
    ]
}
