use std::sync::Arc;
use std::time::Duration;

use crds::KubeProvider;
use policy::InClusterConsent;
use repository::{Limits, ProxyPolicy};
use serde_json::{Value, json};

use super::decide::decide;
use super::kubeconfig::KubeConfigError;
use super::observe::{Connection, Observed};
use crate::object_key::NamespacedName;
use crate::settings::{KubeConfigPolicy, Settings};

fn settings(consent: &str) -> Settings {
    Settings {
        steady: Duration::from_secs(300),
        converging: Duration::from_secs(10),
        in_cluster: InClusterConsent::parse(consent).unwrap(),
        kubeconfig: KubeConfigPolicy::default(),
        sensitivity: model::Sensitivity::default(),
        allow_git_http: false,
        receiver_enabled: false,
        helm_enabled: false,
        commit_request_ttl: Duration::ZERO,
        default_known_hosts: None,
        allow_missing_known_hosts: false,
        git_proxy: ProxyPolicy::Direct,
        attribution: None,
        git_limits: Limits::RECOMMENDED,
        namespace: model::Namespace::new("ops").unwrap(),
        lease_prefix: model::ObjectName::new("test").expect("because the name is valid"),
        instance: "test".to_owned(),
        write_fence: client::WriteFence::default(),
    }
}

/// A provider named `local`; its uid is its namespace.
fn provider(namespace: &str, route: Option<&str>, created: &str) -> Arc<KubeProvider> {
    let mut spec = json!({"inCluster": {}});
    if let Some(route) = route {
        spec["attribution"] = json!({"auditRoute": route});
    }
    let object: Value = json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "KubeProvider",
        "metadata": {"name": "local", "namespace": namespace, "uid": namespace, "creationTimestamp": created},
        "spec": spec,
    });
    Arc::new(serde_json::from_value(object).unwrap())
}

fn observed(
    object: &Arc<KubeProvider>,
    others: &[&Arc<KubeProvider>],
    connection: Connection,
) -> Observed {
    let object_key = NamespacedName::of(object.as_ref()).unwrap();
    Observed {
        key: (&object_key).into(),
        object_key,
        object: Arc::clone(object),
        providers: others.iter().copied().chain([object]).cloned().collect(),
        connection,
        request: None,
        source: Arc::default(),
        now: 1_761_038_050_000,
    }
}

fn in_cluster() -> Connection {
    Connection::InCluster {
        stamp: "uid".to_owned(),
    }
}

/// `Validated reason, Ready reason, usable`.
fn outcome(observed: &Observed, consent: &str) -> (String, String, bool) {
    let decision = decide(observed, &settings(consent));
    let reason = |type_: &str| {
        let found = decision
            .status
            .conditions
            .iter()
            .find(|condition| condition.type_ == type_);
        found
            .map(|condition| format!("{}={}", condition.status, condition.reason))
            .unwrap()
    };
    (reason("Validated"), reason("Ready"), decision.usable)
}

fn expect(validated: &str, ready: &str, usable: bool) -> (String, String, bool) {
    (validated.to_owned(), ready.to_owned(), usable)
}

const OLD: &str = "2026-01-01T00:00:00Z";
const NEW: &str = "2026-02-01T00:00:00Z";

#[test]
fn an_in_cluster_provider_must_be_allowed_by_the_installation() {
    let local = provider("platform", None, OLD);
    let input = observed(&local, &[], in_cluster());
    assert_eq!(
        outcome(&input, "platform/local"),
        expect("True=InCluster", "True=Succeeded", true)
    );
    let refused = expect(
        "False=InClusterNotAuthorized",
        "False=InClusterNotAuthorized",
        false,
    );
    assert_eq!(outcome(&input, "platform/other"), refused);
    assert_eq!(outcome(&input, ""), refused);
}

#[test]
fn an_unusable_kubeconfig_is_reported_with_its_cause() {
    let local = provider("platform", None, OLD);
    let error = KubeConfigError::InsecureTlsNotAllowed;
    let input = observed(&local, &[], Connection::Unusable(error));
    let reason = "False=KubeConfigInsecureTLSNotAllowed";
    assert_eq!(outcome(&input, ""), expect(reason, reason, false));
}

#[test]
fn a_route_held_by_another_namespace_is_refused_without_changing_validated() {
    let old = provider("a", Some("shared"), OLD);
    let new = provider("b", Some("shared"), NEW);
    let input = observed(&new, &[&old], in_cluster());
    assert_eq!(
        outcome(&input, "b/local"),
        expect("True=InCluster", "False=AuditRouteConflict", false)
    );
    let holder = observed(&old, &[&new], in_cluster());
    assert_eq!(
        outcome(&holder, "a/local"),
        expect("True=InCluster", "True=Succeeded", true)
    );
}

#[test]
fn a_default_route_belongs_to_its_own_provider_however_young() {
    let squatter = provider("evil", Some("platform.local"), OLD);
    let own = provider("platform", None, NEW);
    let input = observed(&own, &[&squatter], in_cluster());
    assert_eq!(outcome(&input, "platform/local").1, "True=Succeeded");
    let status = decide(&input, &settings("platform/local")).status;
    assert_eq!(status.audit_route.as_deref(), Some("platform.local"));
    let other = observed(&squatter, &[&own], in_cluster());
    assert_eq!(outcome(&other, "evil/local").1, "False=AuditRouteConflict");
}

#[test]
fn audit_facts_latch_per_route_and_an_unused_route_names_the_likely_typo() {
    use attribution::RouteStatus;

    let condition = |object: &Arc<KubeProvider>, route: &str, seen: RouteStatus| {
        let mut set = policy::ConditionSet::new("fine");
        super::audit_facts::note(&observed(object, &[], in_cluster()), route, seen, &mut set);
        assert_eq!(set.summary(), policy::Summary::Ready);
        let all = crate::convert::conditions::finish(&set, &[], None, 0);
        all.into_iter()
            .find(|one| one.type_ == "AuditFactsReceived")
            .unwrap()
    };
    let mut object = provider("ops", None, "2025-01-01T00:00:00Z");
    let active_routes = vec!["cluster-a".to_owned()];
    let unused = condition(
        &object,
        "ops.local",
        RouteStatus::RouteUnused { active_routes },
    );
    assert_eq!(
        (&*unused.status, &*unused.reason),
        ("Unknown", "RouteUnused")
    );
    assert!(unused.message.ends_with("(1): cluster-a"), "{unused:?}");

    let received = condition(
        &object,
        "ops.local",
        RouteStatus::Received { first_at: 1000 },
    );
    assert_eq!(received.status, "True");
    let status = Arc::make_mut(&mut object).status.get_or_insert_default();
    status.audit_route = Some("ops.local".to_owned());
    status.conditions = vec![received.clone()];
    let after_restart = |route| condition(&object, route, RouteStatus::NoAuditDelivery);
    assert_eq!(after_restart("ops.local"), received);
    assert_eq!(after_restart("other").reason, "NoAuditDelivery");
}
