//! Compares the requests that a real API server persists with the facts derived from their audit events.

use attribution::event::{Dropped, Routing, read_list};
use attribution::{Action, Fact};
use reqwest::blocking::{Client, Response};
use serde_json::{Value, json};
use testkit::{ControlPlane, Person, wait};

use Outcome::{DryRun, Persisted, Rejected};

const JSON: &str = "application/json";
const DRY_BODY: &str = r#"{"dryRun": ["All"]}"#;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Persisted,
    DryRun,
    Rejected,
}

/// Each is sent with every verb.
const QUERIES: [(&str, Outcome); 15] = [
    ("", Persisted),
    ("dryRun=All", DryRun),
    ("dryRun=All&dryRun=All", DryRun),
    ("dry%52un=%41ll", DryRun),
    ("a=b;c&&dryRun=All&d=%", DryRun),
    ("dryRun=%zz&dryRun=All", DryRun),
    ("dryRun=All;", Persisted),
    ("a=b;dryRun=All", Persisted),
    ("dryRun=All%", Persisted),
    ("dryRun=%+1", Persisted),
    ("dryrun=All&dryRun+=All&a=?dryRun=All", Persisted),
    ("dryRun", Rejected),
    ("dryRun=", Rejected),
    ("dryRun=All&dryRun=", Rejected),
    ("dryRun=All%3B", Rejected),
];

/// The query and the body of a delete.
const DELETE_OPTIONS: [(&str, &str, Outcome); 10] = [
    ("", DRY_BODY, DryRun),
    ("dryRun=invalid", DRY_BODY, DryRun),
    ("", r#"{"dry\u0052un": ["All"]}"#, DryRun),
    (
        "",
        r#"{"apiVersion": "x.io/v9", "kind": "DeleteOptions", "dryRun": ["All"]}"#,
        DryRun,
    ),
    ("dryRun=All", "{}", Persisted),
    ("dryRun=All", "null", Persisted),
    ("dryRun=All", r#"{"dryRun": []}"#, Persisted),
    (
        "dryRun=All",
        r#"{"apiVersion": "x.io/v9", "kind": "DeleteOptions"}"#,
        Persisted,
    ),
    ("", r#"{"DryRun": ["All"]}"#, Persisted),
    ("", r#"{"dryRun": [""]}"#, Rejected),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verb {
    Create,
    Update,
    Patch,
    Apply,
    UpdateScale,
    PatchScale,
    Delete,
    DeleteCollection,
}

const WRITES: [Verb; 6] = [
    Verb::Create,
    Verb::Update,
    Verb::Patch,
    Verb::Apply,
    Verb::UpdateScale,
    Verb::PatchScale,
];
const DELETES: [Verb; 2] = [Verb::Delete, Verb::DeleteCollection];

/// An API server that records bodies in the namespace `default`, and only metadata in `kube-public`.
struct Cluster {
    control_plane: ControlPlane,
    client: Client,
    token: String,
}

/// A request that was sent.
struct Sent {
    audit_id: String,
    outcome: Outcome,
}

fn replica_set(replicas: u32) -> Value {
    let labels = json!({"app": "web"});
    json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": "web"}, "spec": {
        "replicas": replicas, "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "web"}]}},
    }})
}

impl Cluster {
    fn start() -> Self {
        let rule =
            |level, namespace| json!({"level": level, "namespaces": [namespace], "users": ["ann"]});
        let policy = json!({
            "apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived"],
            "rules": [{"level": "None", "verbs": ["get"]}, rule("RequestResponse", "default"), rule("Metadata", "kube-public")],
        });
        let builder = ControlPlane::builder().audit_log().audit_policy(policy);
        let control_plane = builder.start().unwrap();
        let ann = control_plane.person(&Person::named("ann").group("system:masters"));
        let kubeconfig: Value = serde_json::from_str(&ann.unwrap().text().unwrap()).unwrap();
        tls_provider::install();
        let authority =
            reqwest::Certificate::from_pem(control_plane.serving_authority().as_bytes());
        let client = Client::builder().tls_certs_only([authority.unwrap()]);
        Self {
            control_plane,
            client: client.no_proxy().build().unwrap(),
            token: kubeconfig["users"][0]["user"]["token"]
                .as_str()
                .unwrap()
                .to_owned(),
        }
    }

    fn request(
        &self,
        namespace: &str,
        method: &str,
        suffix: &str,
        kind: &str,
        body: &str,
    ) -> Response {
        let server = self.control_plane.url();
        let url = format!("{server}/apis/apps/v1/namespaces/{namespace}/replicasets{suffix}");
        let request = self.client.request(method.parse().unwrap(), url);
        let request = request
            .bearer_auth(&self.token)
            .header("Content-Type", kind);
        request.body(body.to_owned()).send().unwrap()
    }

    /// Sends a request that changes the object, and observes whether it did. An empty `body` is the verb's usual one.
    fn send(&self, namespace: &str, verb: Verb, query: &str, body: &str) -> Sent {
        let request = |method, suffix: &str, kind, body: &str| {
            self.request(namespace, method, suffix, kind, body)
        };
        request("DELETE", "/web", JSON, "");
        if verb != Verb::Create {
            let created = request("POST", "", JSON, &replica_set(1).to_string());
            created.error_for_status().unwrap();
        }
        let state = || request("GET", "/web", JSON, "").text().unwrap();
        let before = state();
        let whole = replica_set(2).to_string();
        let scale = json!({"metadata": {"name": "web"}, "spec": {"replicas": 2}}).to_string();
        let (merge, apply) = (
            "application/merge-patch+json",
            "application/apply-patch+yaml",
        );
        let (method, path, kind, usual) = match verb {
            Verb::Create => ("POST", "?", JSON, &*whole),
            Verb::Update => ("PUT", "/web?", JSON, &*whole),
            Verb::Patch => ("PATCH", "/web?", merge, &*scale),
            Verb::Apply => ("PATCH", "/web?fieldManager=m&force=true&", apply, &*whole),
            Verb::UpdateScale => ("PUT", "/web/scale?", JSON, &*scale),
            Verb::PatchScale => ("PATCH", "/web/scale?", merge, &*scale),
            Verb::Delete => ("DELETE", "/web?", JSON, ""),
            Verb::DeleteCollection => ("DELETE", "?", JSON, ""),
        };
        let body = if body.is_empty() { usual } else { body };
        let response = request(method, &format!("{path}{query}"), kind, body);
        Sent {
            audit_id: response.headers()["Audit-Id"].to_str().unwrap().to_owned(),
            outcome: match (state() != before, response.status().is_success()) {
                (true, _) => Persisted,
                (false, true) => DryRun,
                (false, false) => Rejected,
            },
        }
    }

    /// Returns the audit events up to at least that of this request.
    fn events_until(&self, last: &Sent) -> Vec<Value> {
        let events = wait::until("the last audit event", wait::GENEROUS, || {
            let events = self.control_plane.audit_events().ok()?;
            fact(&events, last).map(|_| events)
        });
        events.unwrap()
    }
}

/// Returns what the audit event of a request is reduced to; `None` if it has none.
fn fact(events: &[Value], sent: &Sent) -> Option<Result<Fact, Dropped>> {
    let event = events
        .iter()
        .find(|event| event["auditID"] == *sent.audit_id)?;
    let list =
        json!({"apiVersion": "audit.k8s.io/v1", "kind": "EventList", "items": [event]}).to_string();
    let mapping = attribution::AuthorMapping::default();
    let mut extracted = read_list(&list, Routing::Named("r"), 100, &mapping).unwrap();
    extracted.next().map(|event| event.fact)
}

fn identifies_an_object(fact: &Fact) -> bool {
    !fact.uid.is_empty() || matches!(fact.action, Action::DeleteCollection { uids: Some(_), .. })
}

#[test]
fn a_request_yields_a_fact_exactly_when_the_api_server_persisted_it() {
    let cluster = Cluster::start();
    let padded = |pairs: usize| format!("dryRun=All{}", "&".repeat(pairs - 1));
    let (at_limit, over_limit) = (padded(10_000), padded(10_001));
    // An API server that was built with an older Go has no limit. Its events look the same, so they yield the same facts.
    let beyond = cluster
        .send("default", Verb::Update, &over_limit, "")
        .outcome;
    // The namespace, verb, query, body and outcome; and whether the event shows the outcome.
    let mut cases = Vec::new();
    for verb in WRITES.into_iter().chain(DELETES) {
        cases.extend(QUERIES.map(|(query, outcome)| ("default", verb, query, "", outcome, true)));
    }
    for verb in DELETES {
        for (query, body, outcome) in DELETE_OPTIONS {
            cases.push(("default", verb, query, body, outcome, true));
        }
        cases.push(("default", verb, &at_limit, "", DryRun, true));
        cases.push(("default", verb, &over_limit, "", beyond, false));
        cases.push(("kube-public", verb, "dryRun=All", "{}", Persisted, false));
        cases.push(("kube-public", verb, "dryRun=All", "", DryRun, false));
        cases.push(("kube-public", verb, "", DRY_BODY, DryRun, false));
    }
    cases.push(("default", Verb::Patch, &over_limit, "", beyond, true));
    cases.push(("kube-public", Verb::Patch, "dryRun=All", "", DryRun, true));
    let send = |&(namespace, verb, query, body, ..): &(&str, Verb, &str, &str, Outcome, bool)| {
        cluster.send(namespace, verb, query, body)
    };
    let sent: Vec<Sent> = cases.iter().map(send).collect();

    let yaml = format!("# Not JSON.\n{}", replica_set(2));
    let [with_bodies, metadata_only] =
        ["default", "kube-public"].map(|namespace| cluster.send(namespace, Verb::Apply, "", &yaml));
    let events = cluster.events_until(&metadata_only);

    let mut wrong = Vec::new();
    for ((namespace, verb, query, body, expected, is_shown), sent) in cases.iter().zip(&sent) {
        let fact = fact(&events, sent).unwrap();
        let is_right = match (&fact, sent.outcome) {
            (Ok(fact), _) if !is_shown => !identifies_an_object(fact),
            (Ok(fact), Persisted) => identifies_an_object(fact),
            (Ok(fact), DryRun) if *query == over_limit => identifies_an_object(fact),
            (Err(Dropped::DryRun), DryRun) | (Err(Dropped::Failed), Rejected) => *is_shown,
            _ => false,
        };
        if !is_right || sent.outcome != *expected {
            wrong.push(format!(
                "{verb:?} in {namespace} ?{query:.40} {body}: {:?}, {fact:?}",
                sent.outcome
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));

    // The limit that docs/reference/attribution.md describes, and its remedy.
    assert_eq!(
        (with_bodies.outcome, fact(&events, &with_bodies)),
        (Persisted, None)
    );
    assert!(fact(&events, &metadata_only).unwrap().is_ok());
}
