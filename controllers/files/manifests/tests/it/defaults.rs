//! API server defaulting and normalization do not count as differences.
//!
//! `documents.yaml` holds documents as people write them, `live.jsonl` what a real API server returned for them,
//! one object a line. Only Services kept their managed fields there: nothing else is read from those of the others.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "helpers of a test fail the test"
)]

use std::collections::BTreeSet;
use std::sync::Arc;

use manifests::{Decision, FileContent, Folder, Intent, Mode, Outcome, Policy, TypeCatalog};
use model::sanitize::sanitize;
use model::{DesiredObject, FilesInMemory, FolderPath, LiveObject, RepoPath, ServedType, TypeId};
use serde_json::{Value, json};

const DOCUMENTS: &str = include_str!("../data/defaults/documents.yaml");
const LIVE: &str = include_str!("../data/defaults/live.jsonl");
const PATH: &str = "live/all.yaml";

fn live_objects() -> Vec<Value> {
    LIVE.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// Returns the live object of that kind and name.
fn live(kind: &str, name: &str) -> Value {
    let is_it = |object: &Value| object["kind"] == kind && object["metadata"]["name"] == name;
    live_objects().into_iter().find(is_it).unwrap()
}

/// Returns the document of that kind and name, to the byte.
fn document(kind: &str, name: &str) -> String {
    let is_it = |text: &&str| {
        let value = yaml::values(text).unwrap().remove(0);
        value["kind"] == kind && value["metadata"]["name"] == name
    };
    DOCUMENTS.split("---\n").find(is_it).unwrap().to_owned()
}

fn served(object: &Value) -> ServedType {
    let api_version = object["apiVersion"].as_str().unwrap();
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let kind = object["kind"].as_str().unwrap();
    let lower = kind.to_lowercase();
    let plural = match (lower.strip_suffix('y'), lower.ends_with('s')) {
        (Some(stem), _) => format!("{stem}ies"),
        (None, true) => format!("{lower}es"),
        (None, false) => format!("{lower}s"),
    };
    ServedType {
        type_id: TypeId::new(group, plural),
        version: version.to_owned(),
        kind: kind.to_owned(),
        namespaced: object["metadata"].get("namespace").is_some(),
        sensitive: false,
    }
}

fn desired(object: &Value) -> Arc<DesiredObject> {
    let live = LiveObject {
        served: Arc::new(served(object)),
        value: object.as_object().unwrap().clone(),
    };
    Arc::new(sanitize(&live).unwrap())
}

fn files(text: &str) -> FilesInMemory {
    let path = RepoPath::new(PATH).unwrap();
    FilesInMemory::from_iter([(path, text.as_bytes())])
}

fn plan(files: &FilesInMemory, intents: &[Intent], policy: &Policy, mode: Mode) -> Outcome {
    let mut folder = Folder::new(policy.folder.clone());
    manifests::plan(&mut folder, files.tree(), intents, policy, mode, None).unwrap()
}

fn planned(text: &str, objects: &[Value]) -> Outcome {
    let types: Vec<ServedType> = objects.iter().map(served).collect();
    let catalog: TypeCatalog = types.iter().collect();
    let mut policy = Policy::new(FolderPath::new("live").unwrap(), catalog);
    policy
        .defaults
        .add_crd(&live("CustomResourceDefinition", "widgets.example.com"));
    let intents: Vec<Intent> = objects
        .iter()
        .map(|object| Intent::whole(desired(object)))
        .collect();
    plan(&files(text), &intents, &policy, Mode::Apply)
}

/// Plans one object and returns the removed and added lines, prefixed with `-` and `+`.
fn changes(text: &str, object: Value) -> Vec<String> {
    let outcome = planned(text, &[object]);
    let Some(edit) = outcome.edits.first() else {
        let decision = &outcome.decisions[0].decision;
        assert_eq!(*decision, Decision::NoChange, "{decision:?}");
        return Vec::new();
    };
    assert_eq!(edit.path.as_str(), PATH);
    let FileContent::Plain(after) = &edit.content else {
        panic!("the file is removed");
    };
    let after = std::str::from_utf8(after).unwrap();
    similar::TextDiff::from_lines(text, after)
        .iter_all_changes()
        .filter(|change| change.tag() != similar::ChangeTag::Equal)
        .map(|change| format!("{}{}", change.tag(), change.value().trim_end()))
        .collect()
}

#[test]
fn server_defaults_are_not_a_difference() {
    let objects = live_objects();
    let documents = yaml::values(DOCUMENTS).unwrap();
    assert_eq!(objects.len(), documents.len());
    let outcome = planned(DOCUMENTS, &objects);
    assert!(
        outcome.is_empty(),
        "{}",
        outcome.diff(files(DOCUMENTS).tree()).unwrap()
    );
    let different: Vec<_> = outcome
        .decisions
        .iter()
        .filter(|decided| decided.decision != Decision::NoChange)
        .collect();
    assert!(different.is_empty(), "{different:#?}");
    assert_eq!(outcome.decisions.len(), documents.len());
}

#[test]
fn the_fixtures_differ_when_defaults_are_disabled() {
    let bare: BTreeSet<&str> = BTreeSet::from([
        "ServiceAccount",
        "Role",
        "ConfigMap",
        "PodDisruptionBudget",
        "Ingress",
        "ResourceQuota",
    ]);
    for object in live_objects() {
        let kind = object["kind"].as_str().unwrap();
        let text = document(kind, object["metadata"]["name"].as_str().unwrap());
        let mut policy = Policy::new(
            FolderPath::new("live").unwrap(),
            [&served(&object)].into_iter().collect::<TypeCatalog>(),
        );
        policy.defaults = manifests::plan::Defaults::default();
        let intents = [Intent::whole(desired(&object))];
        let outcome = plan(&files(&text), &intents, &policy, Mode::Apply);
        assert!(bare.contains(kind) || !outcome.is_empty(), "{kind}");
    }
}

#[test]
fn a_changed_image_is_one_changed_line() {
    let mut object = live("Deployment", "web");
    object["spec"]["template"]["spec"]["containers"][0]["image"] =
        json!("registry.example.com/web:1.26");
    assert_eq!(
        changes(&document("Deployment", "web"), object),
        [
            "-          image: registry.example.com/web:1.25   # bumped by hand",
            "+          image: registry.example.com/web:1.26   # bumped by hand",
        ]
    );
}

#[test]
fn an_added_container_is_written_without_defaults() {
    let mut object = live("Deployment", "worker");
    let containers = object
        .pointer_mut("/spec/template/spec/containers")
        .unwrap();
    let mut added = containers[0].clone();
    added["name"] = json!("proxy");
    added["image"] = json!("proxy:1");
    added["ports"] = json!([{"containerPort": 80, "protocol": "TCP"}]);
    containers.as_array_mut().unwrap().push(added);
    let changed = changes(&document("Deployment", "worker"), object);
    let text = changed.join("\n");
    assert!(
        text.contains("proxy:1") && text.contains("containerPort: 80"),
        "{text}"
    );
    for default in ["terminationMessage", "imagePullPolicy", "TCP", "resources"] {
        assert!(!text.contains(default), "{text}");
    }
}

#[test]
fn a_non_default_value_is_added() {
    let text = document("Service", "edge");
    let mut object = live("Service", "edge");
    object["spec"]["internalTrafficPolicy"] = json!("Local");
    assert_eq!(changes(&text, object), ["+  internalTrafficPolicy: Local"]);
    let text = document("StatefulSet", "db");
    let mut object = live("StatefulSet", "db");
    assert_eq!(object["spec"]["replicas"], 1);
    object["spec"]["replicas"] = json!(3);
    assert_eq!(changes(&text, object), ["+  replicas: 3"]);
}

#[test]
fn an_explicit_field_is_updated_to_a_live_default() {
    let text = document("Deployment", "worker");
    let mut object = live("Deployment", "worker");
    object["spec"]["replicas"] = json!(1);
    assert_eq!(
        changes(&text, object),
        ["-  replicas: 0", "+  replicas: 1"],
        "a document that writes the field is compared"
    );
    let written = text.replace(
        "  replicas: 0\n",
        "  replicas: 1\n  progressDeadlineSeconds: 600\n",
    );
    let mut object = live("Deployment", "worker");
    object["spec"]["replicas"] = json!(1);
    assert!(
        changes(&written, object).is_empty(),
        "a default may be written out"
    );
}

#[test]
fn a_strategy_that_goes_back_to_the_default_is_written_where_it_was() {
    let mut object = live("Deployment", "worker");
    object["spec"]["strategy"] = json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}});
    assert_eq!(
        changes(&document("Deployment", "worker"), object),
        ["-    type: Recreate", "+    type: RollingUpdate"]
    );
}

#[test]
fn only_the_non_default_part_of_a_mapping_is_added() {
    let mut object = live("Deployment", "web");
    object["spec"]["strategy"]["rollingUpdate"]["maxSurge"] = json!(1);
    assert_eq!(
        changes(&document("Deployment", "web"), object),
        ["+  strategy:", "+    rollingUpdate:", "+      maxSurge: 1"]
    );
}

#[test]
fn a_pull_policy_that_the_tag_does_not_explain_is_a_difference() {
    let mut object = live("Deployment", "web");
    object["spec"]["template"]["spec"]["containers"][0]["imagePullPolicy"] = json!("Always");
    assert_eq!(
        changes(&document("Deployment", "web"), object),
        ["+          imagePullPolicy: Always"]
    );
}

#[test]
fn a_quantity_keeps_its_spelling_until_its_value_changes() {
    let text = document("PersistentVolumeClaim", "data");
    let mut object = live("PersistentVolumeClaim", "data");
    assert_eq!(object["spec"]["resources"]["requests"]["storage"], "2Gi");
    object["spec"]["resources"]["requests"]["storage"] = json!("3Gi");
    assert_eq!(
        changes(&text, object),
        [
            "-  resources: {requests: {storage: 2048Mi}}",
            "+  resources: {requests: {storage: 3Gi}}"
        ]
    );
    let text = document("ConfigMap", "web");
    let mut object = live("ConfigMap", "web");
    object["data"]["size"] = json!("1Gi");
    assert_eq!(
        changes(&text, object),
        ["-  size: 1024Mi", "+  size: 1Gi"],
        "in a ConfigMap it is text"
    );
}

#[test]
fn an_empty_value_equals_the_default() {
    let text = document("Service", "edge").replace(
        "  ports: [{port: 80}]\n",
        "  clusterIP: \"\"\n  ports: [{port: 80, protocol: \"\", nodePort: 0}]\n",
    );
    let mut object = live("Service", "edge");
    assert_eq!(object["spec"]["ports"][0]["protocol"], "TCP");
    assert!(changes(&text, object.clone()).is_empty());
    object["spec"]["ports"][0]["protocol"] = json!("SCTP");
    let changed = changes(&text, object).join("\n");
    assert!(changed.contains("SCTP"), "{changed}");
}

#[test]
fn fields_that_admission_adds_to_a_pod_are_not_written() {
    let text = document("Pod", "debug");
    let mut object = live("Pod", "debug");
    let spec = &mut object["spec"];
    spec["nodeName"] = json!("node-1");
    spec["serviceAccountName"] = json!("default");
    spec["serviceAccount"] = json!("default");
    let volume = json!({"name": "kube-api-access-x7k2p", "projected": {"defaultMode": 420}});
    spec["volumes"] = json!([volume]);
    spec["containers"][0]["volumeMounts"] = json!([{"name": "kube-api-access-x7k2p", "mountPath": "/var/run/secrets", "readOnly": true}]);
    assert!(changes(&text, object.clone()).is_empty());
    let tolerations = object["spec"]["tolerations"].as_array_mut().unwrap();
    tolerations.push(json!({"key": "spot", "operator": "Exists"}));
    let changed = changes(&text, object).join("\n");
    assert!(
        changed.contains("spot") && !changed.contains("unreachable"),
        "{changed}"
    );
}

#[test]
fn custom_kinds_have_the_defaults_of_their_schema() {
    let text = document("Widget", "small");
    let mut object = live("Widget", "small");
    assert_eq!(
        object["spec"]["paint"],
        json!({"colour": "green", "coats": 2})
    );
    assert!(changes(&text, object.clone()).is_empty());
    object["spec"]["paint"]["coats"] = json!(3);
    object["spec"]["parts"][0]["weight"] = json!(2);
    let changed = changes(&text, object).join("\n");
    assert!(
        changed.contains("coats: 3") && changed.contains("weight: 2"),
        "{changed}"
    );
    assert!(!changed.contains("size"), "{changed}");
}

#[test]
fn replicas_that_an_autoscaler_set_are_no_difference() {
    let managed = |manager: &str, subresource: &str| {
        json!([{
            "manager": manager, "operation": "Update", "subresource": subresource,
            "fieldsV1": {"f:spec": {"f:replicas": {}}},
        }])
    };
    let scaled = |name: &str, managers: Value| {
        let mut object = live("Deployment", name);
        object["spec"]["replicas"] = json!(7);
        object["metadata"]["managedFields"] = managers;
        object
    };
    let autoscaler = managed("kube-controller-manager", "scale");
    let written = document("Deployment", "worker");
    assert!(changes(&written, scaled("worker", autoscaler.clone())).is_empty());
    let kept = &planned(&written, &[scaled("worker", autoscaler.clone())]).scaled[0];
    assert_eq!(kept.field, "spec.replicas");
    assert_eq!(kept.manager, "kube-controller-manager");
    assert_eq!((&kept.held, &kept.live), (&json!(0), &json!(7)));
    let absent = document("Deployment", "web");
    let outcome = planned(&absent, &[scaled("web", autoscaler.clone())]);
    assert_eq!(outcome.scaled, []);
    assert!(changes(&absent, scaled("web", autoscaler)).is_empty());
    let person = managed("kubectl", "scale");
    assert_eq!(
        changes(&written, scaled("worker", person)),
        ["-  replicas: 0", "+  replicas: 7"]
    );
}

/// Like `changes`, for an object given as YAML.
fn changed(text: &str, object: &str) -> Vec<String> {
    changes(text, yaml::values(object).unwrap().remove(0))
}

const NETWORK_POLICY: &str = "\
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: web
  namespace: team
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
  - from: [{podSelector: {matchLabels: {app: web}}}]   # from web
    ports: [{port: 80, protocol: TCP}]   # http
  - from: [{podSelector: {matchLabels: {app: db}}}]   # from db
    ports: [{port: 81, protocol: TCP}]   # alt
";

#[test]
fn list_items_with_explicit_defaults_are_matched() {
    let rule = |from: &str, port: u16| {
        format!(
            "  - from: [{{podSelector: {{matchLabels: {{app: {from}}}}}}}]\n    ports: [{{port: {port}, protocol: TCP}}]\n"
        )
    };
    let head = NETWORK_POLICY
        .split_inclusive("  ingress:\n")
        .next()
        .unwrap();
    let live = |rules: &[(&str, u16)]| {
        let rules: Vec<String> = rules.iter().map(|(from, port)| rule(from, *port)).collect();
        format!("{head}{}", rules.concat())
    };
    assert_eq!(
        changed(NETWORK_POLICY, &live(&[("web", 80), ("db", 81)])),
        [""; 0]
    );
    assert_eq!(
        changed(NETWORK_POLICY, &live(&[("db", 81)])),
        [
            "-  - from: [{podSelector: {matchLabels: {app: web}}}]   # from web",
            "-    ports: [{port: 80, protocol: TCP}]   # http",
        ]
    );
    assert_eq!(
        changed(NETWORK_POLICY, &live(&[("web", 90), ("db", 81)])),
        [
            "-    ports: [{port: 80, protocol: TCP}]   # http",
            "+    ports: [{port: 90, protocol: TCP}]   # http",
        ]
    );
    let inserted = changed(
        NETWORK_POLICY,
        &live(&[("new", 70), ("web", 80), ("db", 81)]),
    );
    assert!(
        inserted.iter().all(|line| line.starts_with('+')),
        "{inserted:#?}"
    );
    let turned = changed(NETWORK_POLICY, &live(&[("db", 81), ("web", 80)]));
    assert_eq!(turned.len(), 4, "{turned:#?}");
}

const SERVICE: &str = "\
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: team
spec:
  type: NodePort
  selector: {app: web}
  ports:
  - name: http   # the name
    port: 80   # http
    protocol: TCP   # explicit
    targetPort: 8080   # container
    nodePort: 30080   # fixed by the firewall team
";

#[test]
fn a_port_that_is_renamed_or_renumbered_keeps_its_other_lines() {
    let live = SERVICE.replace("name: http ", "name: web ");
    assert_eq!(
        changed(SERVICE, &live),
        [
            "-  - name: http   # the name",
            "+  - name: web   # the name"
        ]
    );
    let nameless = SERVICE.replace("  - name: http   # the name\n    port", "  - port");
    assert_eq!(
        changed(&nameless, &nameless.replace("port: 80 ", "port: 8000 ")),
        ["-  - port: 80   # http", "+  - port: 8000   # http"]
    );
    let short = nameless.split("    protocol").next().unwrap().to_owned();
    let text = format!("{short}    targetPort: 8080   # container\n");
    let live = text.replace("port: 80 ", "port: 8080 ");
    assert_eq!(
        changed(&text, &live),
        ["-  - port: 80   # http", "+  - port: 8080   # http"]
    );
}

const DEPLOYMENT: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: team
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
      # the app
      - name: app   # named
        image: nginx:1
        imagePullPolicy: IfNotPresent   # node cache
        resources:
          requests: {cpu: 500m, memory: 1024Mi}
          limits: {cpu: 1, memory: 1024Mi}
        ports:
        - containerPort: 8080   # http
        volumeMounts:
        - {name: cfg, mountPath: /etc/app}   # data
      volumes:
      - name: cfg
        configMap:
          name: x
          defaultMode: 0644   # octal
";

fn live_deployment() -> String {
    DEPLOYMENT
        .replace("memory: 1024Mi", "memory: 1Gi")
        .replace("cpu: 1,", "cpu: \"1\",")
        .replace("0644", "420")
        .replace("8080   # http", "8080\n          protocol: TCP")
}

#[test]
fn a_renamed_container_keeps_its_spelling_and_comments() {
    let live = live_deployment();
    assert_eq!(changed(DEPLOYMENT, &live), [""; 0]);
    let renamed = live
        .replace("name: app ", "name: front ")
        .replace("nginx:1", "nginx:2");
    assert_eq!(
        changed(DEPLOYMENT, &renamed),
        [
            "-      - name: app   # named",
            "-        image: nginx:1",
            "+      - name: front   # named",
            "+        image: nginx:2",
        ]
    );
    let other_port = live.replace("containerPort: 8080", "containerPort: 9090");
    assert_eq!(
        changed(DEPLOYMENT, &other_port),
        [
            "-        - containerPort: 8080   # http",
            "+        - containerPort: 9090   # http",
        ]
    );
    let explicit = DEPLOYMENT.replace("# http", "# http\n          protocol: TCP   # explicit");
    let live = live_deployment().replace("containerPort: 8080", "containerPort: 9090");
    assert_eq!(
        changed(&explicit, &live),
        [
            "-        - containerPort: 8080   # http",
            "+        - containerPort: 9090   # http",
        ]
    );
    let volume = live_deployment().replace("name: cfg", "name: cfg2");
    assert_eq!(
        changed(DEPLOYMENT, &volume),
        [
            "-        - {name: cfg, mountPath: /etc/app}   # data",
            "+        - {name: cfg2, mountPath: /etc/app}   # data",
            "-      - name: cfg",
            "+      - name: cfg2",
        ]
    );
}

#[test]
fn prepending_an_item_keeps_the_comment_of_the_first_item() {
    let live =
        live_deployment().replace("      # the app\n", "      - {name: side, image: side:1}\n");
    let lines = changed(DEPLOYMENT, &live);
    assert!(lines.iter().all(|line| line.starts_with('+')), "{lines:#?}");
    let role = "\
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: reader
rules:
# pods
- apiGroups: [\"\"]
  resources: [\"pods\"]   # all pods
  verbs: [\"get\", \"list\"]
";
    let live = role.replace(
        "# pods\n- ",
        "- {apiGroups: [\"\"], resources: [nodes], verbs: [get]}\n- ",
    );
    let live = live.replace("\"list\"]", "\"list\", \"watch\"]");
    let lines = changed(role, &live);
    let gone: Vec<&String> = lines.iter().filter(|line| line.starts_with('-')).collect();
    assert_eq!(gone, ["-  verbs: [\"get\", \"list\"]"], "{lines:#?}");
}

#[test]
fn items_of_a_custom_kind_keep_their_written_defaults_when_one_comes_in_front() {
    let text = "\
apiVersion: example.com/v1
kind: Widget
metadata:
  name: small
  namespace: team-a
spec:
  parts:
  - host: a   # A
    weight: 1.5   # explicit
  - host: b   # B
";
    let mut live = yaml::values(text).unwrap().remove(0);
    live["spec"]["parts"] = json!([
        {"host": "z", "weight": 1.5},
        {"host": "a", "weight": 1.5},
        {"host": "b", "weight": 1.5},
    ]);
    assert_eq!(changes(text, live), ["+  - host: z"]);
}

#[test]
fn nulls_and_empty_values_of_a_custom_kind_are_values() {
    let text = "apiVersion: example.com/v1\nkind: Release\nmetadata:\n  name: a\n  labels: {}\nvalues:\n  probe: null\n  tolerations: []\n  nodeSelector: {}\n  size: 1\n";
    let with = |values: Value| {
        let object = json!({"apiVersion": "example.com/v1", "kind": "Release", "metadata": {"name": "a"}, "values": values});
        changes(text, object)
    };
    // A client-side apply sends no nulls, so a missing null is not a change.
    assert_eq!(
        with(json!({"tolerations": [], "nodeSelector": {}, "size": 1})),
        [""; 0]
    );
    assert_eq!(
        with(json!({"size": 1, "user": null})),
        ["-  tolerations: []", "-  nodeSelector: {}", "+  user: null"]
    );
}

#[test]
fn an_empty_list_that_comes_back_as_a_null_is_no_difference() {
    let text = "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nmetadata: {name: a, namespace: b}\nrules: []\n";
    let mut object = yaml::values(text).unwrap().remove(0);
    object["rules"] = Value::Null;
    assert_eq!(changes(text, object), [""; 0]);
}

/// Returns what changes in a document of a kind when its object has another `spec`.
fn changes_of_spec((api_version, kind): (&str, &str), spec: &str, live: Value) -> Vec<String> {
    let text = format!(
        "apiVersion: {api_version}\nkind: {kind}\nmetadata: {{name: a, namespace: b}}\nspec:\n{spec}"
    );
    let mut object = yaml::values(&text).unwrap().remove(0);
    object["spec"] = live;
    changes(&text, object)
}

#[test]
fn job_completions_and_parallelism_are_written_when_defaults_would_differ() {
    let job = |spec, live| changes_of_spec(("batch/v1", "Job"), spec, live);
    let both = || json!({"suspend": true, "parallelism": 1, "completions": 1});
    assert_eq!(job("  suspend: true\n", both()), [""; 0]);
    assert_eq!(
        job("  suspend: true\n  parallelism: 1\n", both()),
        ["+  completions: 1"]
    );
    assert_eq!(
        job(
            "  suspend: true\n",
            json!({"suspend": true, "parallelism": 1})
        ),
        ["+  parallelism: 1"]
    );
}

#[test]
fn empty_template_metadata_is_kept() {
    for (metadata, lines) in [
        ("{}", 0),
        ("{labels: {}, creationTimestamp: null}", 0),
        ("{labels: {a: b}}", 1),
    ] {
        let spec = format!("  template:\n    metadata: {metadata}\n    spec: {{hostname: a}}\n");
        let live = json!({"template": {"spec": {"hostname": "a"}}});
        assert_eq!(
            changes_of_spec(("batch/v1", "Job"), &spec, live).len(),
            lines,
            "{metadata}"
        );
    }
}

#[test]
fn only_resource_list_quantities_are_rounded() {
    let quota = changes_of_spec(
        ("v1", "ResourceQuota"),
        "  hard: {cpu: 100u}\n",
        json!({"hard": {"cpu": "1m"}}),
    );
    assert_eq!(quota, [""; 0]);
    let autoscaler = changes_of_spec(
        ("autoscaling/v2", "HorizontalPodAutoscaler"),
        "  metrics:\n  - external:\n      target: {value: 100u}\n",
        json!({"metrics": [{"external": {"target": {"value": "1m"}}}]}),
    );
    assert_eq!(
        autoscaler,
        ["-      target: {value: 100u}", "+      target: {value: 1m}"]
    );
}

#[test]
fn a_value_that_replaces_null_is_written_without_defaults() {
    let container = json!({"name": "a", "resources": {}, "terminationMessagePolicy": "File"});
    let added = changes_of_spec(
        ("v1", "Pod"),
        "  initContainers:\n",
        json!({"initContainers": [container]}),
    );
    assert!(
        matches!(&added[..], [one] if one.ends_with("- name: a")),
        "{added:?}"
    );
}

#[test]
fn a_new_entry_of_a_map_is_written_although_it_has_the_default_value() {
    let text = "apiVersion: example.com/v1\nkind: Shelf\nmetadata: {name: a}\nspec:\n  a: 2\n";
    let mut object = yaml::values(text).unwrap().remove(0);
    object["spec"]["b"] = json!(1);
    let served = served(&object);
    let catalog: TypeCatalog = [&served].into_iter().collect();
    let mut policy = Policy::new(FolderPath::new("live").unwrap(), catalog);
    let schema = json!({"properties": {"spec": {"additionalProperties": {"default": 1}}}});
    policy.defaults.add_schema(&served.type_id, "v1", &schema);
    let outcome = plan(
        &files(text),
        &[Intent::whole(desired(&object))],
        &policy,
        Mode::Apply,
    );
    assert!(
        outcome
            .diff(files(text).tree())
            .unwrap()
            .ends_with("+  b: 1\n")
    );
}

#[test]
fn a_port_without_a_name_keeps_its_comments_when_its_number_changes() {
    let live = json!({"ports": [{"port": 81, "protocol": "TCP", "targetPort": 80}]});
    assert_eq!(
        changes_of_spec(
            ("v1", "Service"),
            "  ports:\n  # web\n  - port: 80 # public\n",
            live
        ),
        [
            "-  - port: 80 # public",
            "+  - port: 81 # public",
            "+    targetPort: 80"
        ]
    );
}

#[test]
fn data_source_and_data_source_ref_default_to_each_other() {
    let source = json!({"apiGroup": null, "kind": "PersistentVolumeClaim", "name": "s"});
    for key in ["dataSource", "dataSourceRef"] {
        let spec = format!("  {key}: {{kind: PersistentVolumeClaim, name: s}}\n");
        let live = json!({"dataSource": source, "dataSourceRef": source});
        assert_eq!(
            changes_of_spec(("v1", "PersistentVolumeClaim"), &spec, live),
            [""; 0]
        );
    }
}

#[test]
fn a_default_is_written_where_omitting_it_would_change_the_meaning() {
    let volume = |spec| {
        changes_of_spec(
            ("v1", "Pod"),
            spec,
            json!({"volumes": [{"name": "v", "emptyDir": {}}]}),
        )
    };
    assert_eq!(volume("  volumes:\n  - name: v\n"), [""; 0]);
    assert_eq!(
        volume("  volumes:\n  - name: v\n    configMap: {name: c}\n"),
        ["-    configMap: {name: c}", "+    emptyDir: {}"]
    );
    let live = json!({"replicas": 2, "updateStrategy": {"type": "RollingUpdate"}});
    assert_eq!(
        changes_of_spec(("apps/v1", "StatefulSet"), "  replicas: 2\n", live),
        ["+  updateStrategy:", "+    type: RollingUpdate"]
    );
}

#[test]
fn empty_bytes_and_empty_labels_count_as_not_given() {
    let kind = ("apiextensions.k8s.io/v1", "CustomResourceDefinition");
    let spec = "  conversion: {webhook: {clientConfig: {url: u, caBundle: ''}}}\n";
    let live = json!({"conversion": {"webhook": {"clientConfig": {"url": "u"}}}});
    assert_eq!(changes_of_spec(kind, spec, live), [""; 0]);
    let text = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: a, labels: {}}\nspec: {template: {metadata: {labels: {a: b}}}}\n";
    let mut job = yaml::values(text).unwrap().remove(0);
    job["metadata"]["labels"] = json!({"a": "b"});
    assert_eq!(changes(text, job), [""; 0]);
}

#[test]
fn nested_metadata_of_a_custom_kind_is_compared_as_data() {
    let list = changes_of_spec(
        ("example.com/v1", "Release"),
        "  a: 1\n  metadata: []\n",
        json!({"a": 1}),
    );
    assert_eq!(list, ["-  metadata: []"]);
    let spec = "  metadata:\n    a: 1\n    labels: {}\n    topics: []\n";
    let live = json!({"metadata": {"a": 1}});
    assert_eq!(
        changes_of_spec(("example.com/v1", "Release"), spec, live),
        ["-    topics: []"]
    );
}
