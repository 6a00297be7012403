//! Objects and fields that are left out of Git.

use manifests::{Decision, Mode, PruneMode};
use model::{LeftOut, TypeId};

use crate::support::{TestRepo, decision, id};

/// Plans an object into an empty folder and returns its document.
fn new_document(live: &str) -> String {
    let mut repo = TestRepo::new();
    repo.mirror(live);
    let [path] = &repo.paths()[..] else {
        panic!("{:?}", repo.paths());
    };
    repo.text(path).to_owned()
}

fn assert_lacks(text: &str, words: &[&str]) {
    for word in words {
        assert!(!text.contains(word), "{word} in\n{text}");
    }
}

/// A Service as a server returns it; the second argument is what a person applied of `spec`, as managed fields.
fn service(spec: &str, applied: &str) -> String {
    format!(
        "apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: demo
  uid: 8a1c
  resourceVersion: '71'
  creationTimestamp: '2026-11-30T00:00:00Z'
  managedFields:
  - manager: kubectl-client-side-apply
    operation: Update
    fieldsV1: {{\"f:spec\": {applied}}}
spec: {spec}
status: {{loadBalancer: {{}}}}
"
    )
}

#[test]
fn allocated_cluster_ips_are_omitted_but_none_is_kept() {
    let given = "{type: ClusterIP, clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7], ports: [{port: 80, protocol: TCP, targetPort: 80}], selector: {app: web}}";
    let text = new_document(&service(
        given,
        r#"{"f:selector": {}, "f:ports": {}, "f:type": {}}"#,
    ));
    assert_lacks(
        &text,
        &[
            "10.96",
            "clusterIP:",
            "clusterIPs",
            "uid",
            "resourceVersion",
            "Timestamp",
            "managed",
            "status",
        ],
    );
    let headless =
        "{clusterIP: None, clusterIPs: [None], ports: [{port: 80}], selector: {app: web}}";
    let text = new_document(&service(
        headless,
        r#"{"f:clusterIP": {}, "f:selector": {}}"#,
    ));
    assert!(text.contains("  clusterIP: None\n"), "{text}");
}

#[test]
fn a_node_port_stays_where_a_person_chose_it() {
    let spec = "{type: NodePort, clusterIP: 10.96.0.8, clusterIPs: [10.96.0.8], ports: [{name: a, port: 80, protocol: TCP, nodePort: 30080}, {name: b, port: 81, protocol: TCP, nodePort: 31777}]}";
    let applied = r#"{"f:ports": {"k:{\"port\":80,\"protocol\":\"TCP\"}": {"f:nodePort": {}}, "k:{\"port\":81,\"protocol\":\"TCP\"}": {"f:port": {}}}}"#;
    let text = new_document(&service(spec, applied));
    assert!(text.contains("nodePort: 30080\n"), "{text}");
    assert_lacks(&text, &["31777", "10.96"]);
}

#[test]
fn a_volume_name_that_the_cluster_bound_and_a_generated_selector_stay_out() {
    let claim = "\
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  namespace: demo
  annotations: {pv.kubernetes.io/bind-completed: 'yes', pv.kubernetes.io/bound-by-controller: 'yes', volume.kubernetes.io/storage-provisioner: disk.test}
  finalizers: [kubernetes.io/pvc-protection]
  managedFields:
  - {manager: kubectl, operation: Update, fieldsV1: {'f:spec': {'f:resources': {}}}}
  - {manager: kube-controller-manager, operation: Update, fieldsV1: {'f:spec': {'f:volumeName': {}}}}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
  volumeMode: Filesystem
  volumeName: pvc-8a1c
status: {phase: Bound}
";
    let text = new_document(claim);
    assert_lacks(
        &text,
        &[
            "volumeName",
            "pvc-8a1c",
            "bind",
            "provisioner",
            "finalizers",
            "phase",
        ],
    );
    assert!(text.contains("storage: 1Gi\n"), "{text}");

    let job = "\
apiVersion: batch/v1
kind: Job
metadata:
  name: once
  namespace: demo
  uid: 8a1c
  labels: {app: once, controller-uid: 8a1c, batch.kubernetes.io/controller-uid: 8a1c, job-name: once}
  annotations: {batch.kubernetes.io/job-tracking: ''}
spec:
  selector: {matchLabels: {batch.kubernetes.io/controller-uid: 8a1c}}
  template:
    metadata:
      creationTimestamp: null
      labels: {app: once, batch.kubernetes.io/controller-uid: 8a1c, batch.kubernetes.io/job-name: once, controller-uid: 8a1c, job-name: once}
    spec:
      restartPolicy: Never
      containers: [{name: once, image: 'once:1'}]
";
    let text = new_document(job);
    assert_lacks(
        &text,
        &[
            "8a1c",
            "selector",
            "job-name",
            "job-tracking",
            "creationTimestamp",
        ],
    );
    assert!(text.contains("app: once\n"), "{text}");
}

#[test]
fn an_empty_creation_time_in_a_template_is_neither_added_nor_taken_away() {
    let live = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: demo}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      creationTimestamp: null
      labels: {app: web}
    spec: {containers: [{name: web, image: 'web:1'}]}
";
    assert_lacks(&new_document(live), &["creationTimestamp"]);
    let mut repo = TestRepo::new().with("apps/web.yaml", live);
    assert_eq!(repo.mirror(live), Vec::<String>::new());
    let without = live.replace("      creationTimestamp: null\n", "");
    assert_eq!(repo.mirror(&without), Vec::<String>::new());
    let mut repo = TestRepo::new().with("apps/web.yaml", &without);
    assert_eq!(repo.mirror(live), Vec::<String>::new());
}

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

#[test]
fn the_last_applied_annotation_is_never_written() {
    let live = |value: &str| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: conf\n  namespace: demo\n  annotations:\n    {LAST_APPLIED}: '{{\"data\":{{\"p\":\"ZEBRA-77\"}}}}'\ndata:\n  a: '{value}'\n"
        )
    };
    let mut repo = TestRepo::new();
    repo.mirror(&live("1"));
    repo.mirror(&live("2"));
    for path in repo.paths() {
        assert_lacks(repo.text(&path), &["ZEBRA", "last-applied", "annotations"]);
    }
    let intent = repo.upsert(&live("3"));
    let outcome = repo.plan(&[intent], Mode::Apply);
    let output = format!("{outcome:?}{}", outcome.diff(repo.files.tree()).unwrap());
    assert_lacks(&output, &["ZEBRA"]);
}

#[test]
fn the_last_applied_annotation_of_a_secret_is_never_written_or_shown() {
    let key = sops::NewIdentity::generate();
    let live = format!(
        "apiVersion: v1\nkind: Secret\nmetadata:\n  name: s\n  namespace: demo\n  annotations:\n    {LAST_APPLIED}: '{{\"data\":{{\"p\":\"WkVCUkEtNzc=\"}},\"stringData\":{{\"p\":\"ZEBRA-77\"}}}}'\ndata:\n  p: WkVCUkEtNzc=\n"
    );
    let secret = ["ZEBRA-77", "WkVCUkEtNzc", "last-applied"];
    for encryption in [None, Some(crate::support::encryption(&key))] {
        let mut repo = TestRepo::new();
        repo.encryption = encryption;
        let intent = repo.upsert(&live);
        let outcome = repo.plan(std::slice::from_ref(&intent), Mode::Apply);
        let output = format!("{outcome:?}{}", outcome.diff(repo.files.tree()).unwrap());
        assert_lacks(&output, &secret);
        repo.apply(&[intent]);
        for path in repo.paths() {
            assert_lacks(repo.text(&path), &secret);
        }
    }
}

#[test]
fn bookkeeping_metadata_is_neither_added_nor_removed() {
    let live = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: demo
  labels: {app: web, kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system, app.kubernetes.io/instance: shop}
  annotations: {'argocd.argoproj.io/tracking-id': 'x:apps/Deployment:demo/web', kcp.io/cluster: root, deployment.kubernetes.io/revision: '4', argocd.argoproj.io/sync-wave: '2'}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1'}]}
";
    let text = new_document(live);
    assert_lacks(&text, &["fluxcd", "tracking", "kcp.io", "revision"]);
    for kept in [
        "app.kubernetes.io/instance: shop\n",
        "argocd.argoproj.io/sync-wave: \"2\"\n",
    ] {
        assert!(text.contains(kept), "{text}");
    }
    // Bookkeeping annotations are not a change, and one that a user committed is kept.
    let stamped = text.replace(
        "  annotations:\n",
        "  annotations:\n    kcp.io/cluster: mine\n",
    );
    let mut repo = TestRepo::new().with("apps/web.yaml", &stamped);
    assert_eq!(repo.mirror(live), Vec::<String>::new());
    let lines = repo.mirror(&live.replace("web:1", "web:2"));
    assert_eq!(lines.len(), 2, "{lines:?}");
}

#[test]
fn the_restarted_at_annotation_is_written() {
    let live = |annotations: &str| {
        format!(
            "apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: demo
spec:
  selector:
    matchLabels:
      app: web
  template:
    metadata:
{annotations}      labels:
        app: web
    spec:
      containers:
        - image: web:1
          name: web
"
        )
    };
    let mut repo = TestRepo::new().with("apps/web.yaml", &live(""));
    let restarted =
        "      annotations:\n        kubectl.kubernetes.io/restartedAt: '2026-11-30T03:00:00Z'\n";
    assert_eq!(
        repo.mirror(&live(restarted)),
        [
            "+      annotations:",
            "+        kubectl.kubernetes.io/restartedAt: \"2026-11-30T03:00:00Z\""
        ]
    );
}

#[test]
fn replicas_that_an_autoscaler_sets_make_no_commit() {
    let text = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: demo}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1'}]}
";
    let scaled = |manager: &str, replicas: u32| {
        text.replace(
            "namespace: demo}",
            &format!("namespace: demo, managedFields: [{{manager: {manager}, operation: Update, subresource: scale, fieldsV1: {{'f:spec': {{'f:replicas': {{}}}}}}}}]}}"),
        )
        .replace("replicas: 2", &format!("replicas: {replicas}"))
    };
    let mut repo = TestRepo::new().with("apps/web.yaml", text);
    for replicas in [2, 9, 5, 3, 7] {
        let lines = repo.mirror(&scaled("kube-controller-manager", replicas));
        assert_eq!(lines, Vec::<String>::new());
    }
    assert_eq!(
        repo.mirror(&scaled("kube-controller-manager", 9).replace("web:1", "web:2")),
        [
            "-    spec: {containers: [{name: web, image: 'web:1'}]}",
            "+    spec: {containers: [{name: web, image: 'web:2'}]}"
        ]
    );
    let lines = repo.mirror(&scaled("kubectl", 4).replace("web:1", "web:2"));
    assert_eq!(lines, ["-  replicas: 2", "+  replicas: 4"]);
}

#[test]
fn records_of_leader_elections_are_left_out() {
    let repo = TestRepo::new();
    let leader = "{apiVersion: v1, kind: ConfigMap, metadata: {name: lock, namespace: demo, annotations: {control-plane.alpha.kubernetes.io/leader: '{}'}}}";
    assert!(matches!(
        repo.left_out(leader),
        LeftOut::ClusterGenerated { .. }
    ));
}

#[test]
fn controller_owned_objects_are_left_out() {
    let repo = TestRepo::new();
    for (kind, api_version, owner) in [
        ("ReplicaSet", "apps/v1", "Deployment"),
        ("Pod", "v1", "ReplicaSet"),
        ("Job", "batch/v1", "CronJob"),
        ("ConfigMap", "v1", "Widget"),
    ] {
        let live = format!(
            "{{apiVersion: {api_version}, kind: {kind}, metadata: {{name: web-1, namespace: demo, ownerReferences: [{{apiVersion: x/v1, kind: {owner}, name: web, uid: u, controller: true}}]}}}}"
        );
        let LeftOut::ControllerOwned { owner: named } = repo.left_out(&live) else {
            panic!("{kind}");
        };
        assert_eq!(named, format!("{owner}/web"));
    }
    // An object with a non-controller owner is mirrored.
    let owned = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: demo, ownerReferences: [{apiVersion: v1, kind: Namespace, name: demo, uid: u}]}}";
    assert_lacks(&new_document(owned), &["owner"]);
}

#[test]
fn documents_of_derived_objects_stay_and_the_root_ca_goes() {
    let document = |name: &str| {
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: demo\n")
    };
    let mut repo = TestRepo::new()
        .with("apps/derived.yaml", &document("derived"))
        .with("apps/ca.yaml", &document("kube-root-ca.crt"))
        .with("apps/gone.yaml", &document("gone"));
    repo.policy.prune = PruneMode::Always;
    let mut protected = Vec::new();
    for (name, owner) in [
        (
            "derived",
            "ownerReferences: [{kind: Widget, name: w, controller: true}], ",
        ),
        ("kube-root-ca.crt", ""),
    ] {
        let live = format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{{owner}name: {name}, namespace: demo}}}}"
        );
        if repo.left_out(&live).protects_document() {
            protected.push(id("", "configmaps", name));
        }
    }
    let sweep = repo.sweep(TypeId::new("", "configmaps"), &[], protected);
    repo.apply(&[sweep]);
    assert_eq!(repo.paths(), ["apps/derived.yaml"]);
    let event = manifests::Intent::Remove {
        id: id("", "configmaps", "unknown"),
    };
    assert_eq!(*decision(&repo.apply(&[event])), Decision::NoChange);
}

fn claim(metadata: &str, spec: &str) -> String {
    format!(
        "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata:\n  name: data\n  namespace: demo\n{metadata}spec:\n  volumeMode: Block\n{spec}"
    )
}

#[test]
fn a_finalizer_of_the_cluster_is_not_added_to_those_of_a_person() {
    let with = |names: &str| claim(&format!("  finalizers: [{names}]\n"), "");
    let both = with("a.b/c, kubernetes.io/pvc-protection");
    assert_eq!(
        TestRepo::new().with("apps/x.yaml", &both).mirror(&both),
        [""; 0]
    );
    let mut repo = TestRepo::new().with("apps/x.yaml", &with("a.b/c"));
    assert_eq!(repo.mirror(&both), [""; 0]);
    repo.mirror(&with("a.b/c, kubernetes.io/pvc-protection, a.b/d"));
    assert_eq!(repo.text("apps/x.yaml"), with("a.b/c, a.b/d"));
    repo.mirror(&with("kubernetes.io/pvc-protection"));
    assert_eq!(repo.text("apps/x.yaml"), claim("", ""));
}

#[test]
fn a_defaulted_storage_class_is_not_added() {
    let owns = |field: &str| {
        format!(
            "  managedFields: [{{manager: m, fieldsV1: {{'f:spec': {{'f:{field}': {{}}}}}}}}]\n"
        )
    };
    for (managed, added) in [
        (owns("volumeMode"), 0),
        (owns("storageClassName"), 1),
        (String::new(), 1),
    ] {
        let mut repo = TestRepo::new().with("apps/x.yaml", &claim("", ""));
        let lines = repo.mirror(&claim(&managed, "  storageClassName: standard\n"));
        assert_eq!(lines.len(), added, "{managed}");
    }
}

#[test]
fn the_deprecated_service_account_field_is_edited_in_place() {
    let held = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: d, namespace: demo}\nspec:\n  template:\n    spec:\n      serviceAccount: one\n";
    let live = format!("{held}      serviceAccountName: one\n");
    let mut repo = TestRepo::new().with("apps/x.yaml", held);
    assert_eq!(repo.mirror(&live), [""; 0]);
    repo.mirror(&live.replace("one", "two"));
    assert_eq!(repo.text("apps/x.yaml"), held.replace("one", "two"));
}

#[test]
fn aggregated_rules_are_neither_written_nor_removed() {
    let role = |rules: &str| {
        format!(
            "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {{name: watchers}}\n\
             aggregationRule: {{clusterRoleSelectors: [{{matchLabels: {{a: b}}}}]}}\nrules: {rules}\n"
        )
    };
    let live = role("[{apiGroups: [''], resources: [pods], verbs: [get]}]");
    assert_lacks(&new_document(&live), &["rules:", "pods"]);
    for held in [
        "[]",
        "[{apiGroups: [''], resources: [nodes], verbs: [get]}]",
    ] {
        let mut repo = TestRepo::new().with("apps/role.yaml", &role(held));
        assert_eq!(repo.mirror(&live), [""; 0], "{held}");
    }
}
