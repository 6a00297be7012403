//! Kubernetes Events for each commit, refusal, change of `Ready` and new failure in it.
//!
//! Events are best effort: if the queue is full or the API server rejects one, it is dropped and counted. Conditions
//! and metrics are authoritative. Reports of branch writers have their own queue and are formatted when dequeued, so a
//! burst of commits cannot displace the Events of reconcilers.

use std::collections::VecDeque;
use std::time::Duration;

use branch::Occurrence;
use crds::conditions::Reason;
use crds::{GitBranch, GitTarget};
use k8s_openapi::api::core::v1::{Event, EventSource, ObjectReference};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, ObjectMeta, Time};
use kube::api::{Patch, PatchParams, PostParams, Request};
use kube::runtime::reflector::Store;
use kube::{Api, Client, Resource};
use model::{GitBranchKey, Uid};
use serde::Deserialize;
use serde_json::json;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::convert::conditions;
use crate::metrics::{Dropped, DroppedEvents};
use crate::place::NamespacedName;

/// Capacity of the queue for Events of reconcilers.
const ROOM: usize = 1024;
/// Timeout for writing one Event, so that one stuck request does not block the others.
const ONE_WRITE: Duration = Duration::from_secs(10);
/// Timeout for flushing the queues at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of recent Events kept, so that a repeat increments a count instead of creating an Event.
const REMEMBERED: usize = 256;
/// The longest message that is written; the API server takes 1024 bytes.
const LONGEST_MESSAGE: usize = 1000;
/// The reporting component.
const COMPONENT: &str = "gitops-reverser";

/// An Event that has not been written yet.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct PendingEvent {
    pub(crate) about: ObjectReference,
    /// Whether the type is `Warning`.
    pub(crate) warning: bool,
    pub(crate) reason: String,
    pub(crate) message: String,
}

/// Handle that queues Events. Cheap to clone.
#[derive(Clone)]
pub(crate) struct EventRecorder {
    news: mpsc::Sender<PendingEvent>,
    dropped: DroppedEvents,
}

impl EventRecorder {
    /// Creates a recorder and the queue that an [`EventWriter`] reads.
    pub(crate) fn new(dropped: DroppedEvents) -> (Self, mpsc::Receiver<PendingEvent>) {
        let (news, receiver) = mpsc::channel(ROOM);
        (Self { news, dropped }, receiver)
    }

    /// Queues an Event without blocking. If the queue is full, the Event is dropped and counted.
    pub(crate) fn emit(&self, news: PendingEvent) {
        if let Err(error) = self.news.try_send(news) {
            self.dropped.note(Dropped::TooManyWait);
            tracing::debug!(%error, "dropped an Event");
        }
    }

    /// Reports a change of `Ready` after it was written.
    pub(crate) fn ready_changed<K: Resource<DynamicType = ()>>(
        &self,
        object: &K,
        before: &[Condition],
        after: &[Condition],
    ) {
        let Some(news) = news_of_ready(object, before, after) else {
            return;
        };
        self.emit(news);
    }
}

/// Events about a cluster-scoped object live in `default`, where `kubectl describe` looks for them.
fn event_namespace(about: &ObjectReference) -> String {
    about.namespace.as_deref().unwrap_or("default").to_owned()
}

fn news_of_ready<K: Resource<DynamicType = ()>>(
    object: &K,
    before: &[Condition],
    after: &[Condition],
) -> Option<PendingEvent> {
    let now = conditions::ready(after)?;
    let before = conditions::ready(before);
    let warning = is_failure(now, before);
    let is_new_failure = warning && before.is_some_and(|before| before.reason != now.reason);
    if before.is_some_and(|before| before.status == now.status) && !is_new_failure {
        return None;
    }
    Some(PendingEvent {
        about: object.object_ref(&()),
        warning,
        reason: now.reason.clone(),
        message: now.message.clone(),
    })
}

/// Returns whether `Ready` reports a failure, as opposed to progress or a wait for another object, which reports its
/// own.
fn is_failure(now: &Condition, before: Option<&Condition>) -> bool {
    match Reason::from_word(&now.reason) {
        _ if now.status == "True" => false,
        Some(
            Reason::Progressing
            | Reason::Checking
            | Reason::Reconciling
            | Reason::NotChecked
            | Reason::NotReady
            | Reason::Rechecking
            | Reason::AwaitingDiscovery
            | Reason::InitialReplay
            | Reason::ResumeReplay
            | Reason::GitProviderNotReady
            | Reason::GitBranchNotReady
            | Reason::KubeProviderNotReady
            | Reason::GitTargetNotReady,
        ) => false,
        // Objects that are applied together arrive in any order.
        Some(
            Reason::GitProviderNotFound
            | Reason::GitBranchNotFound
            | Reason::KubeProviderNotFound
            | Reason::GitTargetNotFound
            | Reason::NoResolvedTypes,
        ) => before.is_some_and(|before| before.status == "True"),
        _ => true,
    }
}

/// Builds the Event for a report from a branch writer or from the cleanup after one.
pub(crate) fn news_of(occurrence: &Occurrence, about: ObjectReference) -> PendingEvent {
    match occurrence {
        Occurrence::Published {
            commit,
            branch,
            subject,
            objects,
            count,
            ..
        } => {
            let mut shown: Vec<String> = objects.iter().take(5).map(ToString::to_string).collect();
            if *count == 0 {
                shown.push("no changes".to_owned());
            } else if *count > shown.len() {
                shown.push(format!("and {} more", count - shown.len()));
            }
            PendingEvent {
                about,
                warning: false,
                reason: "Committed".to_owned(),
                message: format!(
                    "commit {} on {branch} ({subject}): {}",
                    commit.short(),
                    shown.join(", ")
                ),
            }
        }
        Occurrence::Overwritten {
            commit,
            overwritten,
            ..
        } => PendingEvent {
            about,
            warning: true,
            reason: "CommitOverwritten".to_owned(),
            message: format!(
                "commit {} replaced changes that commit {} made to {} and that were not seen applied to the cluster; \
                 the live object wins, so apply them again if they are still wanted",
                commit.short(),
                overwritten.commit.short(),
                overwritten.path
            ),
        },
        Occurrence::Refused { refusal, target } => {
            let hint = crate::git_target::refusal_hint::of(target);
            let object = refusal
                .object
                .as_ref()
                .map(|id| format!("{id}: "))
                .unwrap_or_default();
            PendingEvent {
                about,
                warning: true,
                reason: refusal.code.as_str().to_owned(),
                message: format!("{object}{refusal}{hint}"),
            }
        }
        Occurrence::GivenUp { count, .. } => PendingEvent {
            about,
            warning: true,
            reason: "WritesDropped".to_owned(),
            message: format!(
                "{count} accepted changes were not published before the GitBranch was deleted; they are still in the cluster, and a target on another GitBranch will mirror them again, without their authors"
            ),
        },
    }
}

/// A GitBranch that is gone can still be named.
fn branch_reference(branch: &GitBranchKey, uid: &Uid) -> ObjectReference {
    ObjectReference {
        api_version: Some(GitBranch::api_version(&()).into_owned()),
        kind: Some(GitBranch::kind(&()).into_owned()),
        namespace: Some(branch.namespace.as_str().to_owned()),
        name: Some(branch.name.as_str().to_owned()),
        uid: Some(uid.as_str().to_owned()),
        ..ObjectReference::default()
    }
}

/// Writes queued Events to the API server.
pub(crate) struct EventWriter {
    pub(crate) client: Client,
    /// The name of this process.
    pub(crate) instance: String,
    /// The GitTargets, to find the object that an occurrence refers to.
    pub(crate) git_targets: Store<GitTarget>,
    /// Events from reconcilers.
    pub(crate) news: mpsc::Receiver<PendingEvent>,
    /// Reports from branch writers.
    pub(crate) occurrences: mpsc::Receiver<Occurrence>,
    pub(crate) dropped: DroppedEvents,
    /// Recently written Events, with their names and counts.
    pub(crate) written: VecDeque<(PendingEvent, String, i32)>,
}

impl EventWriter {
    /// Writes Events until cancelled, then flushes the queues for a few seconds.
    pub(crate) async fn run(mut self, shutdown: CancellationToken) {
        let mut reported = true;
        loop {
            let news = tokio::select! { biased;
                () = shutdown.cancelled() => break,
                Some(news) = self.news.recv() => Some(news),
                occurrence = self.occurrences.recv(), if reported => {
                    reported = occurrence.is_some();
                    occurrence.and_then(|occurrence| self.word(&occurrence))
                }
            };
            if let Some(news) = news {
                self.write(news).await;
            }
        }
        let last = async {
            while let Some(news) = self.next_waiting() {
                self.write(news).await;
            }
        };
        if tokio::time::timeout(FLUSH_TIMEOUT, last).await.is_err() {
            tracing::warn!("shutting down with unwritten Events");
        }
    }

    fn next_waiting(&mut self) -> Option<PendingEvent> {
        if let Ok(news) = self.news.try_recv() {
            return Some(news);
        }
        while let Ok(occurrence) = self.occurrences.try_recv() {
            if let Some(news) = self.word(&occurrence) {
                return Some(news);
            }
        }
        None
    }

    /// Events about a deleted GitTarget are dropped.
    fn word(&self, occurrence: &Occurrence) -> Option<PendingEvent> {
        let target = match occurrence {
            Occurrence::Published { target, .. }
            | Occurrence::Overwritten { target, .. }
            | Occurrence::Refused { target, .. } => target,
            Occurrence::GivenUp { branch, uid, .. } => {
                return Some(news_of(occurrence, branch_reference(branch, uid)));
            }
        };
        let object = NamespacedName::from(target).find(&self.git_targets)?;
        Some(news_of(occurrence, object.object_ref(&())))
    }

    async fn write(&mut self, news: PendingEvent) {
        let namespace = event_namespace(&news.about);
        let known = self.written.iter().position(|(known, ..)| *known == news);
        let known = known.and_then(|index| self.written.remove(index));
        let api: Api<Event> = Api::namespaced(self.client.clone(), &namespace);
        let result = match tokio::time::timeout(ONE_WRITE, self.put(&api, &news, known)).await {
            Ok(result) => result.map_err(|error| error.to_string()),
            Err(_) => Err("the API server does not answer".to_owned()),
        };
        match result {
            Ok((name, count)) => {
                self.written.push_back((news, name, count));
                while self.written.len() > REMEMBERED {
                    self.written.pop_front();
                }
            }
            Err(error) => {
                self.dropped.note(Dropped::NotTaken);
                tracing::debug!(%error, "cannot write an Event");
            }
        }
    }

    /// Counts an Event that was written before, unless it has expired meanwhile.
    async fn put(
        &self,
        api: &Api<Event>,
        news: &PendingEvent,
        known: Option<(PendingEvent, String, i32)>,
    ) -> Result<(String, i32), kube::Error> {
        if let Some((_, name, count)) = known {
            match repeat(api, &name, count + 1).await {
                Err(kube::Error::Api(status)) if status.code == 404 => {}
                result => return result.map(|()| (name, count + 1)),
            }
        }
        create(api, &self.instance, news)
            .await
            .map(|name| (name, 1))
    }
}

/// The only part of the create response that is parsed.
#[derive(Deserialize)]
struct Created {
    metadata: Named,
}

#[derive(Deserialize)]
struct Named {
    name: String,
}

async fn create(
    api: &Api<Event>,
    instance: &str,
    news: &PendingEvent,
) -> Result<String, kube::Error> {
    let event = event(news, instance, Time(jiff::Timestamp::now()));
    let body = serde_json::to_vec(&event).map_err(kube::Error::SerdeError)?;
    let request = Request::new(api.resource_url()).create(&PostParams::default(), body);
    let request = request.map_err(kube::Error::BuildRequest)?;
    let created: Created = api.clone().into_client().request(request).await?;
    Ok(created.metadata.name)
}

async fn repeat(api: &Api<Event>, name: &str, count: i32) -> Result<(), kube::Error> {
    let patch = json!({"count": count, "lastTimestamp": Time(jiff::Timestamp::now())});
    api.patch(name, &PatchParams::default(), &Patch::Merge(patch))
        .await
        .map(|_| ())
}

fn event(news: &PendingEvent, instance: &str, now: Time) -> Event {
    let mut message = news.message.clone();
    if message.len() > LONGEST_MESSAGE {
        let end = (0..=LONGEST_MESSAGE)
            .rev()
            .find(|end| message.is_char_boundary(*end))
            .unwrap_or(0);
        message.truncate(end);
        message.push('…');
    }
    Event {
        metadata: ObjectMeta {
            generate_name: news
                .about
                .name
                .as_ref()
                .map(|name| format!("{}.", shortened(name))),
            namespace: Some(event_namespace(&news.about)),
            ..ObjectMeta::default()
        },
        involved_object: news.about.clone(),
        type_: Some(if news.warning { "Warning" } else { "Normal" }.to_owned()),
        reason: Some(news.reason.clone()),
        message: Some(message),
        count: Some(1),
        first_timestamp: Some(now.clone()),
        last_timestamp: Some(now),
        source: Some(EventSource {
            component: Some(COMPONENT.to_owned()),
            host: Some(instance.to_owned()),
        }),
        reporting_component: Some(COMPONENT.to_owned()),
        reporting_instance: Some(instance.to_owned()),
        ..Event::default()
    }
}

/// Leaves room for what the API server adds to a name.
fn shortened(name: &str) -> &str {
    name.get(..200).unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use board::metrics::Registrar;
    use model::{
        Actor, BranchName, CommitId, IssueKind, Location, Refusal, RefusalCode, RefusalScope,
        RepoPath, ResourceId, TargetKey, TypeId,
    };

    use super::*;

    fn target() -> TargetKey {
        TargetKey::from(&NamespacedName::named("team-a", "apps").unwrap())
    }

    fn config_map(name: &str) -> ResourceId {
        ResourceId {
            type_id: TypeId::new("", "configmaps"),
            namespace: Some(target().namespace),
            name: model::ObjectName::new(name).unwrap(),
        }
    }

    #[test]
    fn changes_that_went_with_their_branch_are_counted_for_whoever_asks_about_it() {
        let branch = GitBranchKey::from(&NamespacedName::named("team-a", "live").unwrap());
        let occurrence = Occurrence::GivenUp {
            branch: branch.clone(),
            uid: Uid::new("u").unwrap(),
            count: 3,
        };
        let about = branch_reference(&branch, &Uid::new("u").unwrap());
        assert_eq!(about.kind.as_deref(), Some("GitBranch"));
        assert_eq!(
            about.api_version.as_deref(),
            Some("configbutler.ai/v1alpha3")
        );
        let news = news_of(&occurrence, about);
        assert!(news.warning && news.message.starts_with("3 accepted changes"));
    }

    #[test]
    fn a_commit_names_itself_its_branch_and_its_objects() {
        let news = news_of(
            &Occurrence::Published {
                target: target(),
                commit: CommitId::new("0123456789abcdef0123456789abcdef01234567").unwrap(),
                branch: BranchName::new("main").unwrap(),
                subject: "chore: sync 7 resources".to_owned(),
                objects: (0..6)
                    .map(|number| config_map(&format!("c{number}")))
                    .collect(),
                count: 7,
            },
            ObjectReference::default(),
        );
        assert!(!news.warning);
        assert_eq!(
            news.message,
            "commit 0123456789ab on main (chore: sync 7 resources): configmaps team-a/c0, configmaps \
             team-a/c1, configmaps team-a/c2, configmaps team-a/c3, configmaps team-a/c4, and 2 more"
        );
    }

    #[test]
    fn a_refusal_names_the_object_the_reason_and_the_remedy() {
        let refusal = Refusal {
            code: RefusalCode::EncryptionNotConfigured,
            issue: None,
            scope: RefusalScope::Object,
            object: Some(config_map("x")),
            at: None,
            actor: Actor::Platform,
            message: "a sensitive object needs encryption".to_owned(),
            remedy: "set spec.encryption".to_owned(),
        };
        let news = news_of(
            &Occurrence::Refused {
                target: target(),
                refusal,
            },
            ObjectReference::default(),
        );
        assert_eq!(
            (news.warning, news.reason.as_str()),
            (true, "EncryptionNotConfigured")
        );
        assert!(
            news.message.starts_with("configmaps team-a/x: "),
            "{}",
            news.message
        );
        assert!(
            news.message
                .contains("set spec.encryption; see kubectl get refusal"),
            "{}",
            news.message
        );
    }

    #[test]
    fn a_refused_folder_names_the_issue_the_file_and_the_remedy() {
        let refusal = Refusal {
            code: RefusalCode::UnsupportedContent,
            issue: Some(IssueKind::InvalidYaml),
            scope: RefusalScope::Folder,
            object: None,
            at: Some(Location {
                path: RepoPath::new("apps/broken.yaml").unwrap(),
                line: Some(3),
                field: None,
            }),
            actor: Actor::Author,
            message: "the file does not parse".to_owned(),
            remedy: "mend the file, or list it in .gittargetignore".to_owned(),
        };
        let about = ObjectReference {
            kind: Some("GitTarget".to_owned()),
            ..ObjectReference::default()
        };
        let news = news_of(
            &Occurrence::Refused {
                target: target(),
                refusal,
            },
            about.clone(),
        );
        assert_eq!(
            (news.about, news.warning, news.reason.as_str()),
            (about, true, "UnsupportedContent")
        );
        assert_eq!(
            news.message,
            "invalid-yaml: apps/broken.yaml:3: the file does not parse; mend the file, or list it in \
             .gittargetignore; see kubectl get refusal -n team-a --field-selector spec.gitTarget=apps -o yaml"
        );
    }

    #[test]
    fn what_finds_no_room_is_counted() {
        let mut registrar = Registrar::new("test");
        let dropped = DroppedEvents::register(&mut registrar).unwrap();
        let (event_recorder, _unread) = EventRecorder::new(dropped);
        for _ in 0..ROOM + 2 {
            event_recorder.emit(PendingEvent {
                about: ObjectReference::default(),
                warning: false,
                reason: String::new(),
                message: String::new(),
            });
        }
        let families = registrar.finish().0.gather();
        let text = prometheus::TextEncoder::new()
            .encode_to_string(&families)
            .unwrap();
        assert!(text.contains("{cause=\"too_many_wait\"} 2"), "{text}");
    }

    #[test]
    fn a_flip_of_ready_or_a_new_failure_is_an_event_and_only_failures_warn() {
        let condition = |status: &str, reason: &str| Condition {
            type_: "Ready".to_owned(),
            status: status.to_owned(),
            reason: reason.to_owned(),
            message: String::new(),
            observed_generation: None,
            last_transition_time: Time(jiff::Timestamp::UNIX_EPOCH),
        };
        let object = k8s_openapi::api::core::v1::ConfigMap::default();
        let news = |before: &[Condition], after: Condition| {
            news_of_ready(&object, before, &[after]).map(|news| (news.warning, news.reason))
        };
        assert_eq!(
            news(&[], condition("True", "Succeeded")),
            Some((false, "Succeeded".to_owned()))
        );
        let failing = [condition("False", "A")];
        assert_eq!(news(&failing, condition("False", "A")), None);
        assert_eq!(news(&failing, condition("False", "Progressing")), None);
        for reason in ["Progressing", "GitBranchNotReady", "GitBranchNotFound"] {
            let starting = condition("False", reason);
            assert_eq!(
                news(&[], starting.clone()),
                Some((false, reason.to_owned()))
            );
            assert_eq!(
                news(&[starting], condition("False", "B")),
                Some((true, "B".to_owned()))
            );
        }
        assert_eq!(
            news(&failing, condition("True", "Succeeded")),
            Some((false, "Succeeded".to_owned()))
        );
        let fine = [condition("True", "Succeeded")];
        assert_eq!(
            news(&fine, condition("False", "A")),
            Some((true, "A".to_owned()))
        );
    }

    #[test]
    fn a_long_message_is_cut_at_a_character() {
        let news = PendingEvent {
            about: ObjectReference::default(),
            warning: false,
            reason: "A".to_owned(),
            message: "ä".repeat(1000),
        };
        let event = event(&news, "pod", Time(jiff::Timestamp::UNIX_EPOCH));
        assert!(event.message.unwrap().len() <= 1024);
    }
}
