//! Replica counts for which the API server recorded no field manager.

use manifests::plan::{accept_scaling_by, with_manual_scaling};
use manifests::{Intent, Mode};
use model::{Author, FieldPath, Identity};

use crate::support::TestRepo;

const WEB: &str = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  namespace: demo\nspec:\n  paused: true\n";

fn scaled(replicas: u32) -> String {
    let managers =
        "  managedFields: [{manager: tool, fieldsV1: {'f:spec': {'f:paused': {}}}}]\nspec:";
    format!("{}  replicas: {replicas}\n", WEB.replace("spec:", managers))
}

fn autoscaler(target: &str) -> String {
    format!(
        "apiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {{name: h, namespace: demo}}\n\
         spec: {{scaleTargetRef: {{kind: Deployment, name: {target}}}}}\n"
    )
}

#[test]
fn a_count_is_written_only_if_no_autoscaler_targets_the_workload() {
    for document in [WEB.to_owned(), format!("{WEB}  replicas: 2\n")] {
        let mut repo = TestRepo::new().with("apps/web.yaml", &document);
        let intents = [repo.upsert(&scaled(4))];
        let outcome = repo.plan(&intents, Mode::Apply);
        assert!(outcome.is_empty());
        let of = |target| {
            Ok(vec![model::DesiredObject::clone(
                &repo.desired(&autoscaler(target)),
            )])
        };
        let again = |listed: Result<_, String>| {
            with_manual_scaling(&intents, &outcome, &mut |_, _, _| listed.clone())
        };
        assert_eq!(again(of("web")), None);
        assert_eq!(again(Err("forbidden".to_owned())), None);
        let intents = again(of("other")).unwrap();
        repo.apply(&intents);
        assert!(repo.text("apps/web.yaml").contains("replicas: 4"));
    }
}

#[test]
fn the_cluster_is_not_asked_about_the_default_count() {
    let mut repo = TestRepo::new().with("apps/web.yaml", WEB);
    let intents = [repo.upsert(&scaled(1))];
    let outcome = repo.plan(&intents, Mode::Apply);
    assert_eq!(
        with_manual_scaling(&intents, &outcome, &mut |_, _, _| panic!("asked")),
        None
    );
}

#[test]
fn a_count_that_a_known_person_changed_is_written() {
    let controller = "system:serviceaccount:kube-system:horizontal-pod-autoscaler";
    let replicas = Some(vec![FieldPath::of_keys(&["spec", "replicas"])]);
    for (user, fields, is_written) in [
        ("ada", replicas.clone(), true),
        (controller, replicas, false),
        ("ada", None, false),
    ] {
        let mut repo = TestRepo::new().with("apps/web.yaml", WEB);
        let mut intents = [Intent::Upsert(
            repo.desired(&scaled(4)).restricted_to(fields).into(),
        )];
        accept_scaling_by(&Author::Actor(Identity::named(user)), &mut intents);
        assert_eq!(repo.apply(&intents).is_empty(), !is_written, "{user}");
    }
}
