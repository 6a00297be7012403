//! The mutations that are captured. Each scenario has a namespace of its own.

/// One kubectl command.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub(super) user: &'static str,
    /// Arguments without spaces; `NAMESPACE` stands for the scenario's.
    pub(super) command: &'static str,
    pub(super) input: &'static str,
    pub(super) succeeds: bool,
}

pub(super) struct Scenario {
    pub(super) name: &'static str,
    /// The watch that is recorded: a collection path, with the start of a query.
    pub(super) watch: &'static str,
    pub(super) steps: &'static [Step],
}

const fn step(user: &'static str, command: &'static str, input: &'static str) -> Step {
    Step {
        user,
        command,
        input,
        succeeds: true,
    }
}

const CONFIG_MAPS: &str = "/api/v1/namespaces/NAMESPACE/configmaps?";
const A: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {mirror: x}}, data: {k: one}}";
const A_CHANGED: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {k: two}}";
const A_STALE: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, resourceVersion: '1'}}";
const HELD: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: held, finalizers: [example.com/hold]}}";
const GENERATED: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {generateName: job-}}";

const CREATE_A: Step = step("ann", "create -f -", A);
const CREATE_HELD: Step = step("ann", "create -f -", HELD);
const PATCH: &str = r#"patch configmap a --type=merge -p={"data":{"k":"two"}}"#;
const RELEASE: &str =
    r#"patch configmap held --type=json -p=[{"op":"remove","path":"/metadata/finalizers"}]"#;

#[rustfmt::skip]
pub(super) const ALL: &[Scenario] = &[
    Scenario { name: "create-and-delete", watch: CONFIG_MAPS, steps: &[
        CREATE_A, step("ben", "delete configmap a", ""),
    ] },
    Scenario { name: "update", watch: CONFIG_MAPS, steps: &[
        CREATE_A, step("ben", "replace -f -", A_CHANGED), step("cem", "replace -f -", A_CHANGED),
    ] },
    Scenario { name: "patch", watch: CONFIG_MAPS, steps: &[
        CREATE_A, step("ben", PATCH, ""), step("cem", PATCH, ""),
    ] },
    Scenario { name: "apply", watch: CONFIG_MAPS, steps: &[
        step("ann", "apply --server-side -f -", A),
        step("ben", "apply --server-side -f -", A_CHANGED),
        step("cem", "apply --server-side -f -", A_CHANGED),
    ] },
    Scenario { name: "scale", watch: "/apis/apps/v1/namespaces/NAMESPACE/deployments?", steps: &[
        step("ann", "create deployment web --image=web", ""),
        step("ben", "scale deployment web --replicas=3", ""),
    ] },
    Scenario { name: "dry-run", watch: CONFIG_MAPS, steps: &[
        CREATE_A,
        step("ben", "replace --dry-run=server -f -", A_CHANGED),
        step("ben", "delete configmap a --dry-run=server", ""),
        step("cem", PATCH, ""),
        step("ann", "delete configmap a", ""),
    ] },
    Scenario { name: "conflict", watch: CONFIG_MAPS, steps: &[
        CREATE_A, Step { succeeds: false, ..step("ben", "replace -f -", A_STALE) }, step("cem", PATCH, ""),
    ] },
    Scenario { name: "generate-name", watch: CONFIG_MAPS, steps: &[
        step("ann", "create -f -", GENERATED), step("ben", "create -f -", GENERATED),
    ] },
    Scenario { name: "finalizer", watch: CONFIG_MAPS, steps: &[
        CREATE_HELD,
        step("ben", "delete configmap held --wait=false", ""),
        step("ann", "delete configmap held --wait=false", ""),
        step("cem", RELEASE, ""),
    ] },
    Scenario { name: "delete-collection", watch: CONFIG_MAPS, steps: &[
        CREATE_A, CREATE_HELD, step("ben", PATCH, ""),
        step("cem", "delete --raw /api/v1/namespaces/NAMESPACE/configmaps", ""),
    ] },
    Scenario { name: "relabel", watch: "/api/v1/namespaces/NAMESPACE/configmaps?labelSelector=mirror&", steps: &[
        CREATE_A,
        step("ben", "label configmap a mirror-", ""),
        step("cem", "label configmap a mirror=x", ""),
        step("ben", "label configmap a mirror-", ""),
        step("ann", "delete configmap a", ""),
    ] },
];
