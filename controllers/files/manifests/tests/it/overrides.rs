//! Where overrides go in a folder that people own.

use std::sync::Arc;

use crate::applications::cover;
use crate::owned_folders::{edit, event};
use crate::support::{TestRepo, changed_lines};

const BASE: &str = "apps/web/base/web.yaml";
const OVERLAY: &str = "apps/web/production/kustomization.yaml";
const LIST: &str = "apps/cluster/kustomization.yaml";
const MARKER: &str = " # GitOps Reverser removes this when it is no longer needed";
const RESOURCES: &str = "resources:\n- ../base\n";

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: demo
spec:
  replicas: 1
  template:
    spec:
      containers:
      - name: app
        image: nginx:v1
        args: [--queue=a, --threads=4]
        env:
        - {name: MODE, value: fast}
      volumes:
      - {name: data, hostPath: {path: /data}}
";

/// A cluster's list, an overlay, and a base that staging reads too.
struct Site {
    repo: TestRepo,
    live: String,
}

impl Site {
    fn new() -> Self {
        let mut repo = TestRepo::new()
            .with(
                "apps/web/base/kustomization.yaml",
                "resources:\n- web.yaml\n",
            )
            .with(BASE, WEB)
            .with("apps/web/staging/kustomization.yaml", RESOURCES)
            .with(OVERLAY, RESOURCES)
            .with(LIST, "resources:\n- ../web/production\n");
        repo.policy.kustomize.patches = kustomize::PatchMode::Author;
        Arc::make_mut(&mut repo.policy.capture).edits_only = true;
        cover(&mut repo, &["apps/cluster"], |_| ());
        let live = WEB.to_owned();
        Self { repo, live }
    }

    /// Edits the live object, and returns the changed lines.
    #[track_caller]
    fn edit(&mut self, old: &str, new: &str) -> Vec<String> {
        let (before, after) = (self.repo.clone(), self.live.replace(old, new));
        let outcome = self.repo.apply(&event(edit(&before, &self.live, &after)));
        assert_eq!(outcome.refusals().next(), None);
        self.live = after;
        changed_lines(&before, &self.repo)
    }

    fn push(&mut self, path: &str, old: &str, new: &str) {
        let text = self.repo.text(path).replace(old, new);
        self.repo.put(path, &text);
    }
}

#[test]
fn a_fix_that_leaves_a_shared_entry_is_an_override() {
    let worker = WEB.replace("name: web", "name: worker");
    let in_document = (
        "resources: [web.yaml, worker.yaml]\nimages:\n- {name: nginx, newTag: v2}\n",
        "nginx:v2",
        "other:v2",
    );
    let in_patch = (
        "resources: [../base, worker.yaml]\npatchesStrategicMerge: [web.yaml]\nimages:\n- {name: nginx, newName: example.com/nginx, newTag: v2}\n",
        "example.com/nginx:v2",
        "example.com/nginx:fix",
    );
    for (kustomization, released, fix) in [in_document, in_patch] {
        let mut site = Site::new();
        site.repo.put(OVERLAY, kustomization);
        site.repo.put("apps/web/production/web.yaml", WEB);
        site.repo.put("apps/web/production/worker.yaml", &worker);
        site.live = WEB.replace("nginx:v1", released);
        site.edit(released, fix);
        assert_eq!(site.repo.text("apps/web/production/web.yaml"), WEB);
        assert!(site.repo.text(OVERLAY).contains("newTag: v2}"), "{fix}");
    }
}

#[test]
fn an_unrelated_edit_leaves_a_persons_patch_that_an_earlier_fix_hides() {
    let mut site = Site::new();
    site.edit("path: /data", "path: /fixed");

    let theirs = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: demo}\n\
        spec: {template: {spec: {volumes: [{name: data, hostPath: {path: /theirs}}]}}}\n";
    site.repo.put("apps/web/production/volume.yaml", theirs);
    site.push(OVERLAY, "patches:\n", "patches:\n- path: volume.yaml\n");
    site.edit("fast", "careful");

    assert_eq!(site.repo.text("apps/web/production/volume.yaml"), theirs);
}

#[test]
fn an_automated_image_of_a_shared_base_is_refused_for_its_automation() {
    let mut site = Site::new();
    site.push(
        BASE,
        "nginx:v1",
        r#"nginx:v1 # {"$imagepolicy": "flux-system:web"}"#,
    );
    let fix = edit(&site.repo, WEB, &WEB.replace("nginx:v1", "nginx:v2"));
    let outcome = site.repo.apply(&event(fix));
    let refusal = outcome.refusals().next().unwrap();
    assert!(refusal.message.contains("image automation"), "{refusal}");
}

#[test]
fn overrides_of_earlier_releases_are_edited_where_they_are() {
    let mut site = Site::new();
    let header = kustomize::change::PATCH_HEADER;
    let patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  namespace: demo\nspec:\n  template:\n    \
        spec:\n      containers:\n        - name: app\n          env:\n            - name: OLD\n              value: one\n";
    site.repo.put(
        "apps/cluster/deployment-web-patch.yaml",
        &format!("{header}{patch}"),
    );
    site.push(
        LIST,
        "production\n",
        &format!("production\nreplicas:\n- name: web{MARKER}\n  count: 2\npatches:\n- path: deployment-web-patch.yaml\n"),
    );
    site.live = WEB
        .replace("replicas: 1", "replicas: 2")
        .replace("env:\n", "env:\n        - {name: OLD, value: one}\n");

    // The first edit of the object also gives its patch a target, and its variable a single source.
    assert_eq!(
        site.edit("replicas: 2", "replicas: 3"),
        [
            "+              valueFrom: null",
            "-  count: 2",
            "+  count: 3",
            "+  target:",
            "+    group: apps",
            "+    kind: Deployment",
            "+    name: web",
            "+    namespace: demo"
        ]
    );
    assert_eq!(
        site.edit("value: one", "value: two"),
        ["-              value: one", "+              value: two"]
    );
    assert_eq!(site.repo.text(OVERLAY), RESOURCES);
}

#[test]
fn the_list_of_a_cluster_takes_an_override_if_another_cluster_has_the_overlay() {
    let mut site = Site::new();
    let list = site.repo.text(LIST).to_owned();
    site.repo.put("apps/other/kustomization.yaml", &list);
    site.edit("replicas: 1", "replicas: 3");
    assert_eq!(site.repo.text(OVERLAY), RESOURCES);
    assert!(site.repo.text(LIST).contains("count: 3"));
}

#[test]
fn a_list_that_an_outer_patch_extends_is_copied_after_that_patch() {
    let mut site = Site::new();
    let append = "{op: add, path: /spec/template/spec/containers/0/args/-, value: --eu}";
    let patches = format!("patches:\n- target: {{kind: Deployment}}\n  patch: |\n    - {append}\n");
    site.push(LIST, "production\n", &format!("production\n{patches}"));
    site.live = WEB.replace("threads=4", "threads=4, --eu");
    site.edit("queue=a", "queue=fix");

    assert_eq!(site.repo.text(OVERLAY), RESOURCES);
    assert!(site.repo.text(LIST).contains("--queue=fix"));
}

#[test]
fn a_new_variable_and_a_new_volume_stay_last() {
    let mut site = Site::new();
    site.edit("fast}\n", "fast}\n        - {name: TRACE, value: all}\n");
    site.edit(
        "/data}}\n",
        "/data}}\n      - {name: logs, hostPath: {path: /logs}}\n",
    );

    let root = model::FolderPath::new("apps/cluster").unwrap();
    let render = kustomize::build(site.repo.files.tree(), &root).unwrap();
    let live = yaml::values(&site.live).unwrap().remove(0);
    assert_eq!(render.objects[0].node.to_value(), live);
}

#[test]
fn what_flux_bootstrap_generates_is_patched() {
    let mut site = Site::new();
    let generated = "apps/cluster/flux-system/gotk-components.yaml";
    site.repo.put(generated, WEB);
    site.repo.put(
        "apps/cluster/flux-system/kustomization.yaml",
        "resources:\n- gotk-components.yaml\n",
    );
    site.repo.put(LIST, "resources:\n- flux-system\n");

    site.edit("threads=4", "threads=8");
    assert_eq!(site.repo.text(generated), WEB);
    let patch = site
        .repo
        .text("apps/cluster/flux-system/deployment-web-patch.yaml");
    assert!(patch.contains("threads=8"));
}
