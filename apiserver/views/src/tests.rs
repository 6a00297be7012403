//! The view resources, backed by a status store and a fake planner.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use aggregation::list_options::ListOptions;
use aggregation::paging::{Continue, ListQuery, Page};
use aggregation::status::Status;
use aggregation::{ObjectKey, Resource};
use futures::FutureExt as _;
use jiff::Timestamp;
use model::{
    BranchName, Collection, GitBranchKey, GitProviderKey, Namespace, ObjectName, RepositoryUrl,
    ResourceId, Scope, Selector, ServedType, TargetKey, TypeId, Uid,
};
use serde_json::Value;
use status_store::{
    BranchEntry, BranchView, Directory, DirectoryWriter, Explanations, IntakeState, JournalState,
    Publication, Publisher, TargetView, Unwritten, UnwrittenKind,
};
use tokio_util::sync::CancellationToken;

use crate::placement_preview::PlacementPreviews;
use crate::plan_source::{Action, Plan, PlanError, PlanRequest, Planned};
use crate::queue::Queue;
use crate::{PlanSource, Projector, Views};

/// Has the targets `a`, `down` and `z`; the cluster of `down` does not answer.
#[derive(Default)]
struct FakePlanner {
    objects: Mutex<Vec<String>>,
    planned: Mutex<Vec<String>>,
}

fn config_maps() -> TypeId {
    TypeId::new("", "configmaps")
}

impl PlanSource for FakePlanner {
    fn targets(&self) -> Vec<TargetKey> {
        let key = |name| TargetKey {
            namespace: Namespace::new("team").unwrap(),
            name: ObjectName::new(name).unwrap(),
        };
        ["z", "down", "a"].map(key).into()
    }

    fn collections(&self, _: &TargetKey) -> Option<Vec<Collection>> {
        Some(vec![Collection {
            type_id: config_maps(),
            scope: Scope::AllNamespaces,
            selector: Selector::everything(),
        }])
    }

    fn omissions(&self, _: &TargetKey) -> Vec<String> {
        let is_empty = self.objects.lock().unwrap().is_empty();
        Vec::from_iter(is_empty.then(|| "no rule".to_owned()))
    }

    fn mirrors_own_cluster(&self, target: &TargetKey) -> bool {
        target.name.as_str() == "a"
    }

    fn has_local_editors(&self, _: &TargetKey) -> bool {
        false
    }

    fn is_granted(&self, _: &TargetKey, _: &ResourceId) -> bool {
        true
    }

    fn served(&self, _: &TargetKey, _: &TypeId) -> Option<ServedType> {
        Some(ServedType {
            type_id: config_maps(),
            version: "v1".to_owned(),
            kind: "ConfigMap".to_owned(),
            namespaced: true,
            sensitive: false,
        })
    }

    fn explanations(&self, _: &TargetKey) -> Option<Arc<Explanations>> {
        None
    }

    fn plan(&self, target: &TargetKey, request: &PlanRequest) -> Result<Plan, PlanError> {
        self.planned.lock().unwrap().push(target.name.to_string());
        if target.name.as_str() == "down" {
            return Err(PlanError::Unavailable("no route".to_owned()));
        }
        let served = Arc::new(self.served(target, &config_maps()).unwrap());
        let mut plan = Plan::default();
        for name in self.objects.lock().unwrap().iter() {
            let id = ResourceId {
                type_id: config_maps(),
                namespace: Some(Namespace::new("shop").unwrap()),
                name: ObjectName::new(name).unwrap(),
            };
            if !matches!(request, PlanRequest::Live(wanted) if *wanted != id) {
                let mut planned = Planned::new(id, Arc::clone(&served), Action::Create);
                planned.diff = "+content".to_owned();
                plan.objects.push(planned);
            }
        }
        Ok(plan)
    }

    fn expire(&self) {}
}

fn previews_of(objects: &[&str]) -> (Arc<FakePlanner>, Views, PlacementPreviews) {
    let planner = Arc::new(FakePlanner::default());
    *planner.objects.lock().unwrap() = objects.iter().map(|name| (*name).to_owned()).collect();
    let directory = DirectoryWriter::new().reader();
    let (_, views) = Projector::new(directory, planner.clone(), Timestamp::now);
    (planner, views.clone(), PlacementPreviews::new(views))
}

async fn page(previews: &PlacementPreviews, after: Option<&Page>) -> Result<Page, Status> {
    let options = ListOptions {
        limit: Some(2),
        after: after.map(|page| Continue {
            revision: Some(page.revision),
            position: page.next.clone().unwrap(),
        }),
        ..ListOptions::default()
    };
    let query = ListQuery {
        namespace: None,
        options: &options,
        selects: &|_| true,
    };
    previews.list(query).await
}

fn names(page: &Page) -> Vec<&str> {
    let entries = page.entries.iter();
    entries.map(|one| one.object.key.name.as_str()).collect()
}

#[tokio::test]
async fn pages_plan_only_the_targets_that_they_need_and_show_one_state_of_each() {
    let (planner, views, previews) = previews_of(&["1", "2", "3"]);
    let first = page(&previews, None).await.unwrap();
    assert_eq!(
        names(&first),
        ["a.configmaps.shop.1", "a.configmaps.shop.2"]
    );
    assert_eq!(*planner.planned.lock().unwrap(), ["a"]);

    *planner.objects.lock().unwrap() = vec!["4".to_owned()];
    let second = page(&previews, Some(&first)).await.unwrap();
    assert_eq!(
        names(&second),
        ["a.configmaps.shop.3", "z.configmaps.shop.4"]
    );
    let warning = "no preview for GitTarget team/down: no route";
    assert_eq!((second.warnings, second.next), (vec![warning.into()], None));

    let later = Instant::now() + Duration::from_secs(3600);
    views.listings.expire(later);
    assert_eq!(page(&previews, Some(&first)).await.unwrap_err().code(), 410);
}

#[tokio::test]
async fn every_listed_name_can_be_got_and_its_diff_needs_the_right_permission() {
    let long = "x".repeat(253);
    let (_, _, previews) = previews_of(&["with.dots", &long]);
    let get = async |name: &str| {
        let found = previews.get(&ObjectKey::namespaced("team", name)).await;
        found.map(|(entry, _)| entry.map(|entry| entry.object.clone()))
    };
    let listed = page(&previews, None).await.unwrap();
    for (name, object) in names(&listed).into_iter().zip(["with.dots", &long]) {
        assert!(name.len() <= 253);
        let preview = get(name).await.unwrap().unwrap();
        assert!(preview.body["status"]["diff"].is_null());
        let restricted = preview.restricted.unwrap();
        assert_eq!(restricted.body["status"]["diff"], "+content");
        let requires = restricted.requires;
        assert_eq!((requires.verb, requires.name.as_str()), ("get", object));
    }
    let remote = get("z.configmaps.shop.with.dots").await.unwrap().unwrap();
    let requires = remote.restricted.unwrap().requires;
    assert_eq!((requires.verb, requires.name.as_str()), ("update", "z"));
    assert_eq!(get("a.configmaps.shop.other").await, Ok(None));
    let unavailable = get("down.configmaps.shop.x").await.unwrap_err();
    assert_eq!(unavailable.code(), 503);
}

#[tokio::test]
async fn two_plans_run_eight_queue_and_further_ones_are_rejected() {
    let queue = Queue::new();
    let running = [queue.slot().await.unwrap(), queue.slot().await.unwrap()];
    let mut waiting: Vec<_> = (0..8).map(|_| Box::pin(queue.slot())).collect();
    assert!(waiting.iter_mut().all(|one| one.now_or_never().is_none()));
    assert_eq!(queue.slot().await.err().unwrap().code(), 429);
    drop(running);
    assert!(waiting.remove(0).await.is_ok());
}

#[test]
fn every_field_of_every_kind_is_described() {
    fn check(path: &str, schema: &Value) {
        assert!(
            schema["anyOf"].is_null() && schema["allOf"].is_null(),
            "{path}"
        );
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}.{name}");
            assert!(field["description"].is_string(), "{path}");
            assert!(field["type"].is_string(), "{path}");
            check(&path, field);
            check(&path, &field["items"]);
        }
    }
    for resource in crate::group(&previews_of(&[]).1).resources() {
        check(resource.definition().kind, &resource.definition().schema);
    }
}

fn view(buffered_bytes: usize) -> BranchView {
    BranchView {
        appliers: std::collections::BTreeMap::new(),
        key: GitBranchKey {
            namespace: Namespace::new("a").unwrap(),
            name: ObjectName::new("live").unwrap(),
        },
        repository: RepositoryUrl::new("https://example.com/r").unwrap().id(),
        branch: BranchName::new("main").unwrap(),
        base: None,
        foreign: None,
        window: None,
        pending: Vec::new(),
        queued: 0,
        buffered_bytes,
        publication: Publication::Healthy,
        intake: IntakeState::Open,
        drain: None,
        journal: JournalState::Healthy,
        pull_request: None,
        last_push: None,
        processed: std::collections::BTreeMap::new(),
        targets: Default::default(),
    }
}

fn directory_of(writer: &Publisher<BranchView>) -> Directory {
    let BranchView {
        key,
        repository,
        branch,
        ..
    } = view(0);
    let GitBranchKey { namespace, name } = key.clone();
    let entry = BranchEntry {
        uid: Uid::new("1").unwrap(),
        created_at: 0,
        provider: GitProviderKey { namespace, name },
        repository,
        branch,
        view: writer.reader(),
    };
    Directory {
        branches: [(key, entry)].into(),
        ..Directory::default()
    }
}

#[test]
fn an_edit_that_waits_outside_of_a_window_is_not_published() {
    let mut view = view(0);
    let GitBranchKey { namespace, name } = view.key.clone();
    let waiting = status_store::TargetView {
        pending_objects: 2,
        ..Default::default()
    };
    view.targets = [(TargetKey { namespace, name }, waiting)].into();

    let directory = directory_of(&Publisher::new(view.clone()));
    let object = crate::branch_status::project(&view.key, &directory.branches[&view.key], &view);
    let status = &object.body["status"];
    assert_eq!(status["pendingObjects"], 2);
    assert_eq!(status["conditions"][1]["type"], "Published");
    assert_eq!(status["conditions"][1]["status"], "False");
}

#[tokio::test]
async fn the_status_store_is_projected_only_on_demand() {
    let (directory, writer) = (DirectoryWriter::new(), Publisher::new(view(0)));
    let (projector, views) =
        Projector::new(directory.reader(), Arc::new(FakePlanner::default()), || {
            Timestamp::UNIX_EPOCH
        });
    let read = async || {
        views.refresh().await;
        views.branch_statuses.now()
    };
    let cancel = CancellationToken::new();
    tokio::join!(projector.run(cancel.clone()), async {
        assert!(read().await.is_empty());
        directory.set(directory_of(&writer));
        let first = read().await;
        assert_eq!((first.len(), &first), (1, &read().await));
        writer.set(view(1));
        tokio::task::yield_now().await;
        assert_eq!(views.branch_statuses.now(), first);
        assert!(read().await.revision() > first.revision());
        directory.set(Directory::default());
        cancel.cancel();
    });
    assert!(read().await.is_empty(), "the last state stays readable");
}

#[tokio::test]
async fn an_open_watch_receives_changes_without_further_requests() {
    let (directory, writer) = (DirectoryWriter::new(), Publisher::new(view(0)));
    let planner = Arc::new(FakePlanner::default());
    let (projector, views) = Projector::new(directory.reader(), planner, Timestamp::now);
    let changed = async || {
        let statuses = &views.branch_statuses;
        views.follow(statuses, statuses.now().revision()).await;
        statuses.now().len()
    };
    let cancel = CancellationToken::new();
    tokio::join!(projector.run(cancel.clone()), async {
        directory.set(directory_of(&writer));
        assert_eq!(changed().await, 1);
        writer.set(view(1));
        assert_eq!(changed().await, 1);
        drop(writer);
        directory.set(Directory::default());
        assert_eq!(changed().await, 0);
        cancel.cancel();
    });
}

#[tokio::test]
async fn an_empty_list_of_previews_says_why_for_each_target() {
    let page = page(&previews_of(&[]).2, None).await.unwrap();
    assert_eq!(page.warnings.len(), 3);
    assert_eq!(
        page.warnings[0],
        "incomplete preview for GitTarget team/a: no rule"
    );
}

#[test]
fn each_unwritten_entry_of_an_object_has_its_own_name_and_a_restricted_author() {
    use UnwrittenKind::{Deletion, Fields, Refused};
    let planner = FakePlanner::default();
    let entry = |kind| Unwritten {
        is_deletion: false,
        refusal: model::Refusal {
            code: model::RefusalCode::WriteBoundaryRefused,
            issue: None,
            scope: model::RefusalScope::Object,
            object: Some(ResourceId {
                type_id: config_maps(),
                namespace: None,
                name: ObjectName::new("web").unwrap(),
            }),
            at: None,
            actor: model::Actor::Nobody,
            message: format!("{kind:?}"),
            remedy: String::new(),
            waits: false,
            yields_to: None,
            fields: Vec::new(),
        },
        kind,
        fields: vec!["data.beta".into()],
        author: model::Author::Actor(model::Identity {
            username: "alice".to_owned(),
            display_name: None,
            email: None,
            impersonated_by: None,
            is_mapped: false,
            access_details: model::AccessDetails::default(),
            role: None,
            groups: model::Groups::default(),
        }),
        since: 0,
        period: None,
    };
    let mut view = TargetView::default();
    Arc::make_mut(&mut view.unwritten).entries = [Fields, Fields, Deletion, Refused]
        .map(entry)
        .map(Arc::new)
        .into();
    let objects = crate::refusal_explanation::project(&planner, &planner.targets()[0], &view, None);
    let by_name: std::collections::BTreeMap<_, _> = objects
        .iter()
        .map(|it| (it.key.name.as_str(), it))
        .collect();
    assert_eq!(by_name.len(), 4);
    let plain = by_name["z.configmaps.web"];
    assert_eq!(plain.body["status"]["message"], "Refused");
    assert_eq!(plain.body["status"]["fields"][0], "data.beta");
    assert!(plain.body["spec"]["author"].is_null());
    assert_eq!(
        plain.restricted.as_ref().unwrap().body["spec"]["author"],
        "alice"
    );
}
