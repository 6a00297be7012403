//! What people write by hand is mirrored without noise: what the API server and controllers add is no change.

use e2e::stage::{FOLDER, Setting, Stage, TEAM};
use testkit::{ControlPlane, Controllers, wait};

use crate::commits::next_change;

/// Documents of many kinds as people write them, shared with the tests of `manifests`.
const DOCUMENTS: &str =
    include_str!("../../../../controllers/files/manifests/tests/data/defaults/documents.yaml");

/// Follows what the documents hold, except kinds of which the cluster makes objects of its own: ServiceAccounts
/// and PersistentVolumeClaims.
const RULE: &str = r#"
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata: {name: everything, namespace: team-a}
spec:
  gitTargetRef: {name: demo}
  rules:
    - apiGroups: [""]
      resources: [services, replicationcontrollers, limitranges, resourcequotas]
    - {apiGroups: [apps], resources: [deployments, statefulsets, daemonsets]}
    - {apiGroups: [batch], resources: [jobs, cronjobs]}
    - {apiGroups: [autoscaling], resources: [horizontalpodautoscalers]}
    - {apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies]}
    - {apiGroups: [policy], resources: [poddisruptionbudgets]}
    - {apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings]}
    - {apiGroups: [example.com], resources: [widgets]}
"#;

/// Applies the documents and waits until the controllers have done what they do.
fn apply(stage: &Stage) {
    let is_custom = |document: &&str| document.contains("apiVersion: example.com/");
    let (custom, builtin): (Vec<&str>, Vec<&str>) = DOCUMENTS.split("---\n").partition(is_custom);
    stage.admin.apply(&builtin.join("---\n")).unwrap();
    let established = [
        "wait",
        "crd/widgets.example.com",
        "--for=condition=Established",
    ];
    stage.admin.run(&established).unwrap();
    stage.admin.apply(&custom.join("---\n")).unwrap();
    wait::until("the controllers to have seen them", wait::GENEROUS, || {
        let observed = stage.admin.run(&[
            "get",
            "deployments,statefulsets,daemonsets",
            "-n",
            TEAM,
            "-o",
            "jsonpath={range .items[*]}{.status.observedGeneration}{\"\\n\"}{end}",
        ]);
        (observed.ok()?.lines().filter(|line| *line == "1").count() == 4).then_some(())
    })
    .unwrap();
}

#[test]
fn what_the_cluster_adds_to_documents_of_people_makes_no_commit() {
    let setting = Setting {
        control_plane: ControlPlane::builder().controllers(Controllers::ClusterAndWorkloads),
        seed: vec![(format!("{FOLDER}/apps/all.yaml"), DOCUMENTS.to_owned())],
        ..Setting::default()
    };
    let control_plane = setting.control_plane.clone().start().unwrap();
    let mut stage = Stage::prepare(&setting, control_plane).unwrap();
    stage.apply_mirror(&setting).unwrap();
    apply(&stage);
    stage.admin.apply(RULE).unwrap();
    stage.start_operator().unwrap();
    stage.wait_current("demo").unwrap();
    let image = "web=registry.example.com/web:1.26";
    let set = ["set", "image", "deployment/web", image, "-n", TEAM];
    stage.admin.run(&set).unwrap();
    assert_eq!(
        next_change(&stage, 1),
        [
            "-          image: registry.example.com/web:1.25   # bumped by hand",
            "+          image: registry.example.com/web:1.26   # bumped by hand",
        ]
    );
    // The autoscaler scales up, which is nobody's wish for a number of replicas.
    let least = r#"{"spec":{"minReplicas":2}}"#;
    let patch = [
        "patch",
        "hpa",
        "web",
        "-n",
        TEAM,
        "--type=merge",
        "-p",
        least,
    ];
    stage.admin.run(&patch).unwrap();
    assert_eq!(next_change(&stage, 2), ["+  minReplicas: 2"]);
    let replicas = [
        "get",
        "deployment",
        "web",
        "-n",
        TEAM,
        "-o",
        "jsonpath={.spec.replicas}",
    ];
    wait::until("the autoscaler", wait::GENEROUS, || {
        (stage.admin.run(&replicas).ok()? == "2").then_some(())
    })
    .unwrap();
    let scale = ["scale", "statefulset/db", "--replicas=3", "-n", TEAM];
    stage.admin.run(&scale).unwrap();
    assert_eq!(next_change(&stage, 3), ["+  replicas: 3"]);
    scale_without_a_field_manager(&stage, 4);
    stage.stop_operator().unwrap();
}

const WITHOUT_REPLICAS: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: queue, namespace: team-a}
spec:
  selector: {matchLabels: {app: queue}}
  template:
    metadata: {labels: {app: queue}}
    spec: {containers: [{name: queue, image: 'queue:1'}]}
";

/// The API server records no manager for the scale of a workload that was applied server-side without `replicas`.
fn scale_without_a_field_manager(stage: &Stage, commits: usize) {
    let run = |command: &str| {
        let words: Vec<&str> = command.split(' ').chain(["-n", TEAM]).collect();
        stage.admin.run(&words).unwrap()
    };
    let apply = ["apply", "--server-side", "-f", "-"];
    assert!(
        stage
            .admin
            .output_with_input(&apply, WITHOUT_REPLICAS)
            .unwrap()
            .status
            .success()
    );
    next_change(stage, commits);
    // A controller owns the autoscaler, as KEDA does, so it is not mirrored.
    let uid = run("get deployment/queue -o jsonpath={.metadata.uid}");
    let autoscaler = format!(
        "apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: queue
  namespace: {TEAM}
  ownerReferences: [{{apiVersion: apps/v1, kind: Deployment, name: queue, uid: '{uid}', controller: true}}]
spec: {{scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: queue}}, minReplicas: 2, maxReplicas: 3}}
"
    );
    stage.admin.apply(&autoscaler).unwrap();
    run("wait deployment/queue --for=jsonpath={.spec.replicas}=2 --timeout=180s");
    run("set image deployment/queue queue=queue:2");
    let changed = next_change(stage, commits + 1).concat();
    assert!(
        changed.contains("queue:2") && !changed.contains("replicas"),
        "{changed}"
    );
    run("delete hpa/queue");
    run("scale deployment/queue --replicas=5");
    assert_eq!(
        next_change(stage, commits + 2),
        ["-  replicas: 1", "+  replicas: 5"]
    );
}

/// Of a version that the API server does not prefer, with a field that the preferred one spells otherwise.
const OLD_AUTOSCALER: &str = "\
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: team-a}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  maxReplicas: 5
  targetCPUUtilizationPercentage: 70 # measured
";

#[test]
fn a_document_of_another_version_keeps_it_and_each_edit_has_its_own_state() {
    let setting = Setting {
        control_plane: ControlPlane::builder().controllers(Controllers::ClusterAndWorkloads),
        seed: vec![(format!("{FOLDER}/web.yaml"), OLD_AUTOSCALER.to_owned())],
        idle_timeout: "0s".to_owned(),
        ..Setting::default()
    };
    let control_plane = setting.control_plane.clone().start().unwrap();
    let mut stage = Stage::prepare(&setting, control_plane).unwrap();
    stage.apply_mirror(&setting).unwrap();
    stage.admin.apply(OLD_AUTOSCALER).unwrap();
    // The old version shows parts of the status as annotations.
    let judged = "--for=condition=AbleToScale=False";
    stage
        .admin
        .run(&["wait", "hpa/web", "-n", TEAM, judged, "--timeout=180s"])
        .unwrap();
    let (built_in, _) = RULE.split_once("    - {apiGroups: [example.com]").unwrap();
    stage.admin.apply(built_in).unwrap();
    stage.start_operator().unwrap();
    stage.wait_current("demo").unwrap();

    // Edits that wait for the host are planned when later ones were made already.
    stage.git.stop();
    let states = ["70", "60", "50", "40"].map(|share| OLD_AUTOSCALER.replace("70", share));
    for state in &states[1..] {
        stage.admin.apply(state).unwrap();
    }
    stage.git.resume().unwrap();
    stage
        .wait_file("web.yaml", |text| text.contains("40 #"))
        .unwrap();
    let commits = stage.repository.commits("main").unwrap();
    let shown = commits.iter().rev().map(|commit| {
        let file = format!("{commit}:{FOLDER}/web.yaml");
        stage.repository.git(&["show", &file]).unwrap() + "\n"
    });
    assert_eq!(shown.collect::<Vec<_>>(), states);

    // What the old version has no field for is an annotation there.
    let slower = r#"{"spec":{"behavior":{"scaleDown":{"stabilizationWindowSeconds":777}}}}"#;
    stage
        .admin
        .run(&["patch", "hpa/web", "-n", TEAM, "-p", slower])
        .unwrap();
    stage
        .wait_file("web.yaml", |text| text.contains("777"))
        .unwrap();
    stage.stop_operator().unwrap();
}
