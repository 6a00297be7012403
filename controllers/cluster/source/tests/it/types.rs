//! Rules follow the installation and removal of types.

use crate::support;
use crate::support::recorder::Recorder;
use crate::support::{RunningSource, TestNamespace, eventually, rule, settings, shared};
use model::{RuleKey, Scope};
use status_store::RuleResolution;

const WIDGETS: &str = r#"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, singular: widget, kind: Widget}
  versions:
    - name: v1alpha1
      served: true
      storage: false
      schema: &schema {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
    - name: v1beta1
      served: true
      storage: true
      schema: *schema
      subresources: {scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}
"#;

fn unresolved(source: &RunningSource, key: &RuleKey) -> Vec<String> {
    let streams = source.streams("apps").unwrap_or_default();
    match streams.rules.get(key) {
        Some(RuleResolution::Resolved { unresolved, .. }) => unresolved.clone(),
        Some(RuleResolution::Overlaps { message } | RuleResolution::NotAllowed { message }) => {
            vec![message.clone()]
        }
        None => Vec::new(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn installing_and_removing_a_crd_starts_and_stops_its_watch() {
    let fixture = TestNamespace::new(shared(), "types");
    fixture.grant("configmaps,widgets");
    let source = RunningSource::start(fixture.client(None).await, settings());
    let branch = Recorder::new();
    let rules = vec![rule("r", vec![fixture.item(&["configmaps", "widgets"])])];
    let key = rules[0].rule.clone();
    source.declare("apps", 1, &branch, rules).await;
    branch.expect(&["snapshot configmaps []"]).await;
    source
        .until("apps", &["configmaps in types: streaming"])
        .await;
    assert_eq!(
        unresolved(&source, &key),
        ["widgets is not served by the cluster"]
    );

    fixture.apply(WIDGETS);
    branch.expect(&["snapshot widgets.example.com []"]).await;
    let both = [
        "configmaps in types: streaming",
        "widgets.example.com in types: streaming",
    ];
    source.until("apps", &both).await;
    assert_eq!(unresolved(&source, &key), Vec::<String>::new());
    let catalog = source.catalog.now();
    let versions: Vec<_> = catalog
        .types
        .iter()
        .filter(|served| &*served.type_id.resource == "widgets")
        .map(|served| served.api_version())
        .collect();
    assert_eq!(versions, ["example.com/v1beta1", "example.com/v1alpha1"]);
    fixture.apply(
        "{apiVersion: example.com/v1beta1, kind: Widget, metadata: {name: w}, data: {content: x}}",
    );
    branch.expect(&["CREATE w x"]).await;

    fixture
        .admin
        .run(&["delete", "crd", "widgets.example.com"])
        .unwrap();
    source
        .until("apps", &["configmaps in types: streaming"])
        .await;
    assert_eq!(
        unresolved(&source, &key),
        ["widgets is not served by the cluster"]
    );
    // The cluster deletes the objects before it forgets their type.
    branch
        .expect(&["DELETE w", "forget widgets.example.com in types"])
        .await;
    source.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_select_what_can_be_followed_and_overlaps_are_refused() {
    let fixture = TestNamespace::new(shared(), "rules");
    fixture.grant("configmaps");
    let source = RunningSource::start(fixture.client(None).await, settings());
    let branch = Recorder::new();
    let mut everywhere = fixture.item(&["configmaps"]);
    everywhere.scope = Scope::AllNamespaces;
    let newer = support::rule("newer", vec![everywhere]);
    let older = support::rule(
        "older",
        vec![fixture.item(&["configmaps", "pods", "nodes", "bindings"])],
    );
    let newer = source::RuleDeclaration {
        created_at: 2,
        ..newer
    };
    let (old_key, new_key) = (older.rule.clone(), newer.rule.clone());
    source.declare("apps", 1, &branch, vec![newer, older]).await;
    source
        .until("apps", &["configmaps in rules: streaming"])
        .await;
    assert_eq!(
        unresolved(&source, &old_key),
        [
            "bindings does not offer get, list, watch",
            "nodes is cluster-scoped, so only a ClusterWatchRule selects it",
            "pods is never mirrored",
        ]
    );
    let refused = unresolved(&source, &new_key).join("");
    assert!(
        refused.contains("team-a/newer") && refused.contains("team-a/older"),
        "{refused}"
    );

    // The catalog classifies every built-in type, including those that are never mirrored.
    let catalog = source.catalog.now();
    for kind in [
        "Pod",
        "ConfigMap",
        "Deployment",
        "ClusterRole",
        "Job",
        "CustomResourceDefinition",
    ] {
        assert!(
            catalog.types.iter().any(|served| served.kind == kind),
            "{kind}"
        );
    }
    eventually("the gauge", || {
        let families = source.metrics.gather();
        families
            .iter()
            .any(|family| family.name() == "test_api_catalog_resources")
            .then_some(())
    })
    .await;
    source.stop().await;
}
