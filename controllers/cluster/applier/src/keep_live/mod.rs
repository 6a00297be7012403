//! `spec.keepLive`: keeps an edited field in an applier's writes until that has the commit, and requests the fetch.
//!
//! `protections` decides, and `permission` says against which appliers. [`KeepLive`] shares them between the webhooks,
//! which need their answers at once, and the reconciler. The [`Keeper`] feeds in the branch writers' reports, has
//! `jobs` carry out the effects, and has `saver` write the [`Store`].

mod earlier_replicas;
mod jobs;
mod keeper;
mod metrics;
mod permission;
mod protections;
mod published;
mod saver;
mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub use applier_api::run::Run;
use model::keep_live::Update;
use model::{ApplierOwner, Millis, ResourceId, TargetKey};
use serde_json::Value;
use tokio::sync::{Notify, watch};
use writer::Clock;

use self::earlier_replicas::{EarlierReplicas, Format};
pub use self::keeper::Keeper;
use self::metrics::Counted;
pub use self::metrics::Metrics;
pub use self::permission::{Rights, RoleLookup, Settings};
pub use self::protections::{Hold, Review};
use self::protections::{Protections, Snapshot};
pub use self::store::{ReadKey, Store};

/// For how long the status names an applier that has reverted an edit. Naming it in the flags restarts the operator.
const UNKNOWN_APPLIER_TIME: Millis = 24 * 3_600_000;

/// The protections of this process. Cheap to clone.
#[derive(Clone)]
pub struct KeepLive(Arc<Inner>);

struct Inner {
    state: Mutex<State>,
    /// Wakes the keeper.
    changed: Notify,
    /// Wakes the saver.
    advanced: Notify,
    needs_webhook: watch::Sender<bool>,
    clock: Arc<dyn Clock>,
    metrics: Metrics,
}

#[derive(Default)]
struct State {
    protections: Protections,
    targets: BTreeMap<TargetKey, Target>,
    /// `None` until they are checked.
    rights: Option<Rights>,
    store_error: Option<String>,
    restore_error: Option<String>,
    earlier_replicas: EarlierReplicas,
}

struct Target {
    settings: Settings,
    /// The holds that its status and its gauge were last asked to show.
    holds: Vec<Hold>,
    refusals: BTreeMap<ApplierOwner, Refusal>,
    /// The user of the last applier that has reverted an edit past the mutating webhook, and when.
    unknown_applier: Option<(String, Millis)>,
    /// Whether its status has yet to show that.
    has_news: bool,
}

/// Why an applier could not be asked to fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    /// The KubeProvider does not grant this namespace.
    NotGranted(String),
    /// The API server's message.
    Forbidden(String),
}

/// What a target's status shows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    pub holds: Vec<Hold>,
    /// The last fetch of each applier, if it was refused.
    pub refusals: Vec<(ApplierOwner, Refusal)>,
    pub rights: Option<Rights>,
    /// The user of an applier that has lately reverted an edit, because it is not known as one.
    pub unknown_applier: Option<String>,
    /// Why a protection would not outlast this process.
    pub store_error: Option<String>,
    /// Why protections of the last leader may be missing. Set for a while after the start.
    pub restore_error: Option<String>,
}

/// What an editor can be promised about an edit that needs a merge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Proposal {
    /// For how long it is kept live at least.
    pub kept_for: Option<Millis>,
}

impl KeepLive {
    pub fn new(clock: Arc<dyn Clock>, metrics: Metrics) -> Self {
        Self(Arc::new(Inner {
            state: Mutex::default(),
            changed: Notify::new(),
            advanced: Notify::new(),
            needs_webhook: watch::Sender::new(false),
            clock,
            metrics,
        }))
    }

    /// Adds or changes a target, and returns its state.
    pub fn configure(&self, key: &TargetKey, settings: Settings) -> Report {
        let mut state = self.state();
        let timeout = if settings.protects() {
            settings.timeout
        } else {
            0
        };
        state.protections.configure(key, timeout);

        let (rights, store_error) = (state.rights.clone(), state.store_error.clone());
        let restore_error = state.restore_error.clone();
        let target = state.targets.entry(key.clone()).or_insert_with(|| {
            self.0.metrics.add(key);
            Target {
                settings: settings.clone(),
                holds: Vec::new(),
                refusals: BTreeMap::new(),
                unknown_applier: None,
                has_news: false,
            }
        });
        target.refusals.retain(
            |_, refusal| !matches!(refusal, Refusal::NotGranted(namespace) if settings.grants(namespace)),
        );
        target.settings = settings;
        let now = self.now();
        target
            .unknown_applier
            .take_if(|(_, at)| *at + UNKNOWN_APPLIER_TIME <= now);

        let report = Report {
            holds: target.holds.clone(),
            refusals: Vec::from_iter(target.refusals.clone()),
            unknown_applier: target
                .unknown_applier
                .as_ref()
                .map(|(user, _)| user.clone()),
            rights,
            store_error,
            restore_error,
        };
        self.publish(&state);
        report
    }

    /// Ends the protections of a target that this process has configured.
    pub fn remove(&self, key: &TargetKey) {
        let mut state = self.state();
        if state.targets.remove(key).is_some() {
            state.protections.remove(key);
            self.0.metrics.forget(key);
            self.publish(&state);
        }
    }

    /// Follows whether any target protects its edits. Otherwise, no applier has to wait for a webhook.
    pub fn needs_webhook(&self) -> watch::Receiver<bool> {
        self.0.needs_webhook.subscribe()
    }

    /// Returns the protected objects. After a restart, they are known before their watches have started.
    pub fn protected(&self) -> BTreeSet<ResourceId> {
        self.state().protections.protected().cloned().collect()
    }

    /// Returns whether a target has `spec.keepLive`.
    pub fn follows(&self, key: &TargetKey) -> bool {
        self.state().targets.contains_key(key)
    }

    /// Records an edit. Returns what to tell its editor, if the target proposes it in a pull request.
    pub fn review_edit(&self, key: &TargetKey, mut review: Review) -> Option<Proposal> {
        let (mut state, now) = (self.state(), self.now());
        let settings = &state.targets.get(key)?.settings;
        let applier = review.applier.as_ref();
        if !settings.is_local || applier.is_some_and(|applier| settings.is_foreign(applier)) {
            return None;
        }
        let has_pull_requests = settings.has_pull_requests;
        review.is_protected &= applier.is_none_or(|applier| state.may_protect(key, applier));

        let until = state.protections.note_review(now, key, review);
        self.0.changed.notify_one();
        has_pull_requests.then_some(Proposal {
            kept_for: until.map(|until| until.saturating_sub(now)),
        })
    }

    /// Records a run before its first write.
    pub fn review_run(&self, run: Run) {
        self.state().protections.note_start(self.now(), run);
        self.0.changed.notify_one();
    }

    /// Returns whether an edit of this object is known. If not, no update of it is changed.
    pub fn follows_object(&self, id: &ResourceId) -> bool {
        self.state().protections.has_object(id)
    }

    /// Returns what to store instead of an applier's update, if it concerns a protected edit.
    pub fn review_update(&self, id: &ResourceId, update: Update<'_>) -> Option<Value> {
        let Update { live, written, .. } = update;
        let kind = written["kind"].as_str()?;
        // An editor can change the mark of the live object, and Argo CD does not always repeat it.
        let mark = [written, live]
            .iter()
            .find_map(|object| ApplierOwner::of(object["metadata"].as_object()?, id, kind))?;

        let mut state = self.state();
        let refusing = state
            .targets
            .keys()
            .filter(|key| !state.may_protect(key, &mark));
        let refusing = BTreeSet::from_iter(refusing.cloned());
        let may_protect = |key: &TargetKey| !refusing.contains(key);
        let (object, keepers) =
            state
                .protections
                .keep(self.now(), (id, &mark), update, may_protect)?;

        for key in keepers.iter().filter(|key| state.targets.contains_key(key)) {
            self.0.metrics.count(key, Counted::WriteKept);
        }
        self.0.changed.notify_one();
        Some(object)
    }

    /// Takes an update that has an applier's field manager, and that the mutating webhook has not seen.
    pub fn note_unkept(&self, id: &ResourceId, mut update: Update<'_>) {
        update.requester.is_named = true;
        let (mut state, now) = (self.state(), self.now());
        for key in state.protections.would_keep(now, id, update) {
            if let Some(target) = state.targets.get_mut(&key) {
                target.unknown_applier = Some((update.requester.username.to_owned(), now));
                target.has_news = true;
            }
        }
        self.0.changed.notify_one();
    }

    /// Records the newest version of the stored protections that every ready replica reads.
    pub fn note_replicas(&self, version: u32) {
        self.state().earlier_replicas.listed = Some(Format::of_version(version));
        self.0.changed.notify_one();
    }

    fn snapshot(&self, earlier: &Snapshot) -> Snapshot {
        let state = self.state();
        let format = state.earlier_replicas.format(self.now());
        state.protections.snapshot(format, earlier)
    }

    fn publish(&self, state: &State) {
        let mut targets = state.targets.values();
        let is_needed = targets.any(|target| target.settings.protects())
            || state.protections.protected().next().is_some();
        self.0
            .needs_webhook
            .send_if_modified(|needs| std::mem::replace(needs, is_needed) != is_needed);
        self.0.changed.notify_one();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Millis {
        self.0.clock.now().wall
    }
}

impl State {
    /// A protection needs the grant for its applier, and the rights to end it. Those are assumed until they are checked.
    fn may_protect(&self, key: &TargetKey, applier: &ApplierOwner) -> bool {
        let is_granted = |target: &Target| {
            target.settings.may_grant(applier)
                && !matches!(target.refusals.get(applier), Some(Refusal::NotGranted(_)))
        };
        let has_rights = |target: &Target| {
            target.settings.has_hub()
                || self
                    .rights
                    .as_ref()
                    .is_none_or(|it| it.suffice_for(applier))
        };
        self.targets
            .get(key)
            .is_some_and(|it| is_granted(it) && has_rights(it))
    }
}
