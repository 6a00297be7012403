//! Commits that would harm the workloads of a folder that people own.

use manifests::Outcome;
use manifests::plan::autoscaler_type;
use model::RefusalCode::{self, Autoscaled, AutoscalersUnknown, PruneLimitExceeded};

use super::*;

const AUTOSCALER: &str = "apiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {name: h, namespace: shop}\n\
                          spec: {scaleTargetRef: {kind: Deployment, name: web}}\n";

fn autoscaler() -> DesiredObject {
    let value = yaml::values(AUTOSCALER).unwrap()[0]
        .as_object()
        .unwrap()
        .clone();
    sanitize(&LiveObject {
        served: Arc::new(autoscaler_type()),
        value,
    })
    .unwrap()
}

fn plan(documents: &[&str], intents: &[Intent], mut cluster: Option<Answers>) -> Outcome {
    let mut files = FilesInMemory::default();
    files.put(
        &RepoPath::new("apps/all.yaml").unwrap(),
        documents.join("---\n").as_bytes(),
    );
    let catalog: TypeCatalog = [served("v1"), autoscaler_type()].iter().collect();
    let mut policy = Policy::new(FolderPath::new("apps").unwrap(), catalog);
    policy.is_working_copy = true;
    Arc::make_mut(&mut policy.capture).edits_only = true;

    let mut folder = Folder::new(policy.folder.clone());
    let planner = Planner {
        cluster: cluster.as_mut().map(|cluster| cluster as _),
        prune_limit: Some(10),
        ..Planner::new(&mut folder, files.tree())
    };
    planner.plan(intents, &policy).unwrap().outcome
}

fn reported(outcome: &Outcome) -> Option<RefusalCode> {
    outcome
        .differences
        .omitted
        .values()
        .next()
        .map(|report| report.code)
}

#[test]
fn an_autoscaled_workload_gains_no_count_and_the_rest_of_the_edit_lands() {
    let [without, with] = ["minReadySeconds: 1", "replicas: 2"].map(|spec| deployment("web", spec));
    let edit = [Intent::whole(object(&deployment(
        "web",
        "minReadySeconds: 9\n  replicas: 5",
    )))];
    let scaling = || {
        Some(Answers {
            autoscalers: vec![autoscaler()],
            ..Answers::default()
        })
    };
    let forbidden = || {
        Some(Answers {
            is_forbidden: true,
            ..Answers::default()
        })
    };
    for (documents, cluster, expected) in [
        (vec![&*without], scaling(), Some(Autoscaled)),
        (vec![], scaling(), Some(Autoscaled)),
        (vec![&without, AUTOSCALER], None, Some(Autoscaled)),
        (vec![&without], forbidden(), Some(AutoscalersUnknown)),
        (vec![&without], Some(Answers::default()), None),
        (vec![&with], scaling(), None),
        (vec![&with], forbidden(), None),
    ] {
        let outcome = plan(&documents, &edit, cluster);
        let FileContent::Plain(bytes) = &outcome.edits[0].content else {
            panic!("nothing is written to {documents:?}");
        };
        let file = String::from_utf8_lossy(bytes);
        assert_eq!(reported(&outcome), expected, "{file}");
        assert_eq!(file.contains("replicas: 5"), expected.is_none(), "{file}");
        assert!(file.contains("minReadySeconds: 9"), "{file}");
    }
}

#[test]
fn a_new_autoscaler_is_written_with_a_warning_if_git_has_a_count() {
    for (spec, warnings) in [("replicas: 2", 1), ("paused: true", 0)] {
        let outcome = plan(
            &[&deployment("web", spec)],
            &[Intent::whole(autoscaler())],
            None,
        );
        assert_eq!(outcome.edits.len(), 1);
        assert_eq!(outcome.differences.autoscaler_conflicts.len(), warnings);
    }
}

#[test]
fn removing_all_of_several_workloads_exceeds_the_prune_limit() {
    let documents = ["a", "b", "c"].map(|name| deployment(name, "paused: true"));
    let documents = documents.each_ref().map(String::as_str);
    let removals = documents.map(|text| Intent::Remove {
        id: object(text).id().clone(),
    });
    for (present, removed, expected) in
        [(2, 2, Some(PruneLimitExceeded)), (3, 2, None), (1, 1, None)]
    {
        let outcome = plan(&documents[..present], &removals[..removed], None);
        assert_eq!(
            (reported(&outcome), outcome.edits.is_empty()),
            (expected, expected.is_some())
        );
    }
}
