//! Overrides as earlier releases wrote them. The records of commit 6c82ef12 have no checksum.

use model::overrides::OverrideState::{Needed, Stale, Superseded};

use super::OVERLAY;
use super::overlays::{BASE, WEB, overlay};
use super::values::{COMMON, OWN_VALUES, with_values_file};

const PATCH: &str = "production/deployment-web-patch.yaml";

const STORED_OVERLAY: &str = "\
resources:
- ../base
patches:
- path: deployment-web-patch.yaml
images:
- name: example.com/web # GitOps Reverser removes this when it is no longer needed; overrides example.com/web:1.0
  newTag: \"1.1\"
";

const STORED_PATCH: &str = "\
# Written by GitOps Reverser, which rewrites this patch and removes it when it is no longer needed.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: shop
spec:
  template:
    spec:
      containers:
        - name: proxy
        - name: app
          args: # GitOps Reverser: overrides sha256:cd980c84
            - --queue=a
            - --threads=8
          resources:
            limits:
              memory: 512Mi
";

const STORED_VALUES: &str = "\
own: 1
image: # GitOps Reverser removes this when it is no longer needed
  tag: v2 # GitOps Reverser: overrides image.tag=v1 in base/common.yaml
";

#[test]
fn those_of_an_overlay_are_reported_and_edited_but_not_cleaned() {
    let mut repository = overlay();
    repository.put(OVERLAY, STORED_OVERLAY);
    repository.put(PATCH, STORED_PATCH);
    repository.live = WEB
        .replace("web:1.0", "web:1.1")
        .replace("threads=4", "threads=8")
        .replace("128Mi", "512Mi");
    assert_eq!(repository.states(), [Needed; 2]);

    repository.release(BASE, "128Mi", "512Mi");
    repository.release(BASE, "queue=a", "queue=b");
    assert_eq!(
        repository.release(BASE, "web:1.0", "web:2.0"),
        [Stale, Superseded]
    );
    assert_eq!(
        [repository.text(OVERLAY), repository.text(PATCH)],
        [STORED_OVERLAY, STORED_PATCH]
    );

    // An edit gives its line a record of today.
    repository.fix("web:1.1", "web:2.1");
    assert_eq!(
        repository.release(BASE, "web:2.0", "web:3.0"),
        [Stale, Superseded]
    );
    assert!(!repository.text(OVERLAY).contains("images"));
}

#[test]
fn those_of_helm_values_are_reported_and_edited_but_not_cleaned() {
    let mut repository = with_values_file();
    repository.put(OWN_VALUES, STORED_VALUES);
    repository.live = repository.live.replace("web:v1", "web:v2");
    assert_eq!(repository.states(), [Needed]);
    assert_eq!(
        repository.release(COMMON, "tag: v1", "tag: v3"),
        [Superseded]
    );
    assert_eq!(repository.text(OWN_VALUES), STORED_VALUES);

    repository.fix("web:v2", "web:v4");
    repository.release(COMMON, "tag: v3", "tag: v5");
    assert_eq!(repository.text(OWN_VALUES), "own: 1\n");
}

/// A new last variable as commit a607bd71 wrote it: deleted by the merge, and appended by an operation.
const APPENDED: &str = "\
resources:
- ../base
patches:
- patch: |-
    # Written by GitOps Reverser, which rewrites this patch and removes it when it is no longer needed.
    # An item that is deleted here and added by the next patch is new. That keeps it last, and never twice in its list.
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: web
      namespace: shop
    spec:
      template:
        spec:
          containers:
            - name: proxy
            - name: app
              env:
                - name: TRACE
                  $patch: delete
  target:
    group: apps
    kind: Deployment
    name: web
    namespace: shop
- patch: |-
    # Written by GitOps Reverser, which rewrites this patch and removes it when it is no longer needed.
    - op: test
      path: /spec/template/spec/containers/1/name
      value: app
    - op: add # GitOps Reverser: overrides no value (400495)
      path: /spec/template/spec/containers/1/env/-
      value:
        name: TRACE
        value: all
  target:
    group: apps
    kind: Deployment
    name: web
    namespace: shop
";

/// A fix of a custom kind as that commit wrote it, with the digest of all containers as its record.
const IN_CUSTOM_KIND: &str = "\
resources:
- ../base
patches:
- patch: |-
    # Written by GitOps Reverser, which rewrites this patch and removes it when it is no longer needed.
    - op: test
      path: /spec/template/spec/containers/1/name
      value: app
    - op: replace # GitOps Reverser: overrides sha256:d1d3280a (5f1e40)
      path: /spec/template/spec/containers/1/resources/limits/memory
      value: 512Mi
  target:
    group: argoproj.io
    kind: Rollout
    name: web
    namespace: shop
";

#[test]
fn an_appended_variable_is_cleaned_and_outlasts_another_edit() {
    let traced = "fast}\n        - {name: TRACE, value: all}\n";
    let stored = || {
        let mut repository = overlay();
        repository.put(OVERLAY, APPENDED);
        repository.live = WEB.replace("fast}\n", traced);
        assert_eq!(repository.states(), [Needed]);
        repository
    };
    let mut repository = stored();
    repository.release(BASE, "fast}\n", traced);
    repository.assert_clean();

    let mut repository = stored();
    repository.fix("128Mi", "512Mi");
    assert_eq!(repository.states(), [Needed; 2]);
}

#[test]
fn the_digest_of_a_custom_kinds_list_still_holds() {
    let mut repository = overlay();
    repository.push(
        BASE,
        "apps/v1\nkind: Deployment",
        "argoproj.io/v1alpha1\nkind: Rollout",
    );
    repository.put(OVERLAY, IN_CUSTOM_KIND);
    assert_eq!(repository.states(), [Needed]);
    repository.release(BASE, "128Mi", "512Mi");
    repository.assert_clean();
}
