//! Per-target state of a branch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Collection, CommitId, FolderPath, Layout, Millis, Now, ResourceId, TargetKey};
use status_store::{CollectionProgress, FolderState, LayoutView, Retention, UnwrittenKind};

use super::prune_limit::{MassRemoval, PruneLimit};
use super::snapshots::NextSnapshots;
use super::unwritten::{Baselines, Record, is_planned};
use crate::applier::Writable;
use crate::cycle::{FolderScan, Watched};
use crate::message::TargetConfig;

/// State of one target.
#[derive(Debug, Clone)]
pub struct TargetState {
    pub config: Arc<TargetConfig>,
    /// Whether its folder can be written.
    pub folder: FolderState,
    /// The kustomization that governs its folder; `None` before the first scan.
    pub layout: Option<LayoutView>,
    /// Its encrypted files with outdated recipients, as of the last scan.
    pub stale_recipients: Option<status_store::StaleRecipients>,
    /// Whether a scan has found the folder.
    pub(super) has_had_folder: bool,
    /// What differs and is not written.
    pub(crate) record: Record,
    /// The record's unobserved deletions, and their gaps by collection.
    pub(crate) unobserved: Option<status_store::Unobserved>,
    pub(super) reported_gaps: BTreeMap<Collection, model::Gap>,
    pub(super) baselines: Baselines,
    pub(super) prune_limit: PruneLimit,
    pub(super) mass_removal: MassRemoval,
    /// In a mirror, the objects whose documents others have changed, until they are written or found to agree.
    pub(super) uncompared: BTreeSet<ResourceId>,
    pub(crate) comparisons: super::comparison::Comparisons,
    pub(crate) lost: super::unwritten::Lost,
    /// The objects that the journal has replayed, until a snapshot shows whether they still exist.
    pub(super) replayed: BTreeSet<ResourceId>,
    watched: Watched,
    /// The kinds of entries that the commits of others may have ended.
    pub(super) to_reconsider: BTreeSet<UnwrittenKind>,
    /// The appliers whose files could not be read at the last scan.
    pub broken: Arc<[(model::ApplierOwner, model::Refusal)]>,
    pub overrides: super::overrides::Overrides,
    /// The last write that was published or needed no commit.
    pub(super) last_written: Option<super::WriteId>,
    /// Progress of each collection's first snapshot. Shared with the view, which is rebuilt after every event.
    pub collections: Arc<BTreeMap<Collection, CollectionProgress>>,
    /// Objects that are gone and whose documents the prune mode kept, by collection.
    pub retained: BTreeMap<Collection, BTreeSet<ResourceId>>,
    /// When the count of kept documents last changed.
    pub retention_changed_at: Millis,
    /// The last published commit that changed the folder.
    pub last_commit: Option<CommitId>,
    pub(super) snapshots: NextSnapshots,
    /// The controller-owned objects whose documents no scan has looked for yet, and whether the running cycle does.
    pub(super) unchecked_controller_owned: BTreeMap<ResourceId, bool>,
    /// The commit at which the folder was last scanned.
    scanned_at: Option<CommitId>,
    /// Whether a write was refused although the scan before it accepted the folder.
    pub(super) refused_by_write: bool,
    pub(crate) mark: super::processed::Mark,
    /// Whether it is about to leave the branch.
    is_draining: bool,
}

/// The targets on the branch.
#[derive(Debug, Clone, Default)]
pub struct Targets {
    states: BTreeMap<TargetKey, TargetState>,
}

impl Targets {
    /// Stores a target's settings and returns whether its folder must be scanned.
    pub(super) fn configure(&mut self, config: TargetConfig) -> bool {
        let key = config.key.clone();
        let config = Arc::new(config);
        match self.states.get_mut(&key) {
            Some(state) => {
                let same_folder = state.config.folder == config.folder;
                if !same_folder {
                    state.layout = None;
                    state.has_had_folder = false;
                }
                let is_changed = *state.config != *config;
                if is_changed {
                    state.reconsider_refusals();
                    state.compare_with_settings(&config);
                    state.refused_by_write = false;
                }
                let same_keys = state.config.encryption == config.encryption;
                let has_other_applications = is_changed && config.applications().is_some();
                // Each of these starts the watches again.
                let is_owned_now =
                    state.config.coordination.is_none() && config.coordination.is_some();
                if is_owned_now || config.capture.may_exceed(&state.config.capture) {
                    state.allow_snapshot_writes();
                }
                if state.config.capture != config.capture {
                    let is_excluded = |id: &ResourceId| config.capture.exclude.excludes_object(id);
                    state
                        .record
                        .resolve_all(|it| it.refusal.object.as_ref().is_some_and(is_excluded));
                }
                state.config = config;
                !same_folder
                    || !same_keys
                    || has_other_applications
                    || (is_changed && matches!(state.folder, FolderState::Refused(_)))
            }
            None => {
                self.states.insert(key, TargetState::new(config));
                true
            }
        }
    }

    pub(super) fn drain(&mut self, key: &TargetKey) {
        if let Some(state) = self.states.get_mut(key) {
            state.is_draining = true;
        }
    }

    pub(super) fn is_draining(&self, key: &TargetKey) -> bool {
        self.get(key).is_some_and(|state| state.is_draining)
    }

    /// Returns whether a target is on the branch and not about to leave.
    pub(super) fn stays(&self, key: &TargetKey) -> bool {
        self.get(key).is_some_and(|state| !state.is_draining)
    }

    pub(super) fn withdraw(&mut self, key: &TargetKey) {
        self.states.remove(key);
    }

    pub(super) fn config(&self, key: &TargetKey) -> Option<Arc<TargetConfig>> {
        self.states.get(key).map(|state| Arc::clone(&state.config))
    }

    pub(super) fn configs(&self) -> Vec<Arc<TargetConfig>> {
        self.states
            .values()
            .map(|state| Arc::clone(&state.config))
            .collect()
    }

    /// Returns what is watched for each folder that is not shared.
    pub(super) fn watched(&self) -> BTreeMap<TargetKey, Watched> {
        let unshared = self
            .all()
            .filter(|(_, it)| it.config.coordination.is_none());
        unshared
            .map(|(key, it)| (key.clone(), Arc::clone(&it.watched)))
            .collect()
    }

    /// Returns every target in the order of its key.
    pub fn all(&self) -> impl Iterator<Item = (&TargetKey, &TargetState)> {
        self.states.iter()
    }

    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = (&TargetKey, &mut TargetState)> {
        self.states.iter_mut()
    }

    pub(super) fn get(&self, key: &TargetKey) -> Option<&TargetState> {
        self.states.get(key)
    }

    /// Returns whether a target that is not suspended has a refused folder or refused objects.
    pub(super) fn has_refusals(&self) -> bool {
        self.states.values().any(|state| {
            let is_refused = matches!(state.folder, FolderState::Refused(_));
            !state.config.suspended
                && (is_refused
                    || state
                        .record
                        .of_kind(UnwrittenKind::Refused)
                        .next()
                        .is_some())
        })
    }

    /// Returns whether the record of a target that is not suspended has entries.
    pub(super) fn has_unwritten(&self) -> bool {
        self.states
            .values()
            .any(|it| !it.config.suspended && !it.record.is_empty())
    }

    /// Lets the next scan of each folder count again.
    pub(super) fn forget_write_refusals(&mut self) {
        for state in self.states.values_mut() {
            state.refused_by_write = false;
        }
    }

    /// Returns whether the first snapshot of a collection is committed and not pushed yet.
    pub(super) fn awaits_first_snapshot_push(&self) -> bool {
        let mut all = self
            .states
            .values()
            .flat_map(|state| state.collections.values());
        all.any(|progress| *progress == CollectionProgress::Decided)
    }

    pub(super) fn get_mut(&mut self, key: &TargetKey) -> Option<&mut TargetState> {
        self.states.get_mut(key)
    }

    /// Discards the state of a collection that no longer feeds the target. Refusals of unwatched objects would never
    /// clear, and a collection that returns starts with a snapshot.
    pub(super) fn forget_collection(&mut self, key: &TargetKey, collection: &Collection) {
        let Some(state) = self.states.get_mut(key) else {
            return;
        };
        Arc::make_mut(&mut state.collections).remove(collection);
        Arc::make_mut(&mut state.watched).retain(|(it, _)| it != collection);
        state.retained.remove(collection);
        state.snapshots.take(collection);
        state.forget_states(collection);
        state.mark.forget(collection);
        state
            .unchecked_controller_owned
            .retain(|id, _| !collection.holds(id));
        state.uncompared.retain(|id| !collection.holds(id));
        state.baselines.forget(|id| collection.holds(id));
        // A collection that replaces this one would not find the stored entries again.
        state.record.resolve_all(|it| {
            (is_planned(it) || !it.must_be_stored())
                && it
                    .refusal
                    .object
                    .as_ref()
                    .is_some_and(|id| collection.holds(id))
        });
    }

    /// Records a new snapshot of the collection, and returns what it may write.
    pub(super) fn note_queued(&mut self, snapshot: &model::Snapshot) -> Writable {
        let collection = &snapshot.collection;
        let Some(state) = self.states.get_mut(&snapshot.target) else {
            return Writable::NONE;
        };
        let may_lack_reports = state.record.unnamed > 0
            && state.is_compared()
            && !state.collections.contains_key(collection);
        let writable = state.take_writable(collection);

        let watched = Arc::make_mut(&mut state.watched);
        watched.retain(|(it, _)| it != collection);
        watched.push((collection.clone(), Arc::clone(&snapshot.served)));
        Arc::make_mut(&mut state.collections)
            .entry(collection.clone())
            .or_insert(CollectionProgress::Queued);
        if may_lack_reports {
            // Any difference may be one of the conflicts that the status had no room for.
            Writable::NONE
        } else if snapshot.has_complete_history {
            writable
        } else {
            Writable::All
        }
    }

    /// Asks for a snapshot of each collection.
    pub(super) fn request_snapshots(
        &mut self,
        key: &TargetKey,
        collections: impl IntoIterator<Item = Collection>,
        writable: &Writable,
    ) {
        if let Some(state) = self.states.get_mut(key) {
            for collection in collections {
                state.snapshots.request(&collection, writable.clone());
            }
        }
    }

    /// Asks for snapshots of the targets that write in a folder, because a commit that they planned on is dropped.
    pub(super) fn resync_overlapping(&mut self, folder: &FolderPath) {
        for state in self.states.values_mut() {
            if state.config.folder.overlaps(folder) {
                state.request_snapshots(&Writable::All);
            }
        }
    }

    /// A job refused objects of the target under settings that it no longer has.
    pub(super) fn reconsider_refusals_of(&mut self, key: &TargetKey) {
        if let Some(state) = self.states.get_mut(key) {
            state.reconsider_refusals();
        }
    }

    /// Has targets look again at new objects that are theirs, or that a commit may have tied to one application.
    pub(super) fn revisit_new_objects(&mut self, verdict: &crate::cycle::DraftPlan) {
        for (key, id) in &verdict.details.handed_over {
            if let Some(target) = self.states.get_mut(key) {
                target.request_write_of(id);
            }
        }

        if let Some(write) = &verdict.write {
            let objects = write
                .actions
                .upserts
                .iter()
                .filter(|object| !object.is_sensitive());
            let text = std::cell::LazyCell::new(|| {
                serde_json::Value::from_iter(objects.map(|object| object.value())).to_string()
            });
            let is_named = |id: &ResourceId| text.contains(&format!("\"{}\"", id.name));

            let named = |target: &TargetState, code| {
                let refused = target.record.of_reason(UnwrittenKind::Refused, code);
                Vec::from_iter(
                    refused
                        .filter_map(|entry| entry.refusal.object.clone())
                        .filter(is_named),
                )
            };

            for target in self.states.values_mut() {
                for id in named(target, model::RefusalCode::AmbiguousTarget) {
                    target.request_snapshot_of(&id);
                }
                // Otherwise Git would have a Deployment that refers to a ConfigMap which it lacks.
                for id in named(target, model::RefusalCode::AmbiguousLayout) {
                    target.request_write_of(&id);
                }
            }
        }
    }

    /// After an external change to the branch, refused objects may be writable.
    pub(super) fn reconsider_refusals(&mut self) {
        self.states
            .values_mut()
            .for_each(|state| state.reconsider(UnwrittenKind::Refused));
    }
}

impl TargetState {
    fn new(config: Arc<TargetConfig>) -> Self {
        Self {
            config,
            folder: FolderState::NotChecked,
            layout: None,
            stale_recipients: None,
            has_had_folder: false,
            record: Record::default(),
            unobserved: None,
            reported_gaps: BTreeMap::new(),
            baselines: Baselines::default(),
            prune_limit: PruneLimit::default(),
            mass_removal: MassRemoval::default(),
            uncompared: BTreeSet::new(),
            comparisons: super::comparison::Comparisons::default(),
            lost: super::unwritten::Lost::default(),
            replayed: BTreeSet::new(),
            watched: Arc::default(),
            to_reconsider: BTreeSet::new(),
            broken: Arc::default(),
            overrides: super::overrides::Overrides::default(),
            last_written: None,
            collections: Arc::default(),
            retained: BTreeMap::new(),
            retention_changed_at: 0,
            last_commit: None,
            snapshots: NextSnapshots::default(),
            unchecked_controller_owned: BTreeMap::new(),
            scanned_at: None,
            refused_by_write: false,
            mark: super::processed::Mark::default(),
            is_draining: false,
        }
    }

    /// Returns whether its appliers are still to be read. Its settings show that before any scan does.
    pub(super) fn waits_for_appliers(&self) -> bool {
        let shared = self.config.coordination.iter();
        let mut builds = shared.flat_map(|it| &it.sharing.builds);
        builds.any(model::ApplierBuild::is_unread) || self.folder.waits_for_appliers()
    }

    /// Asks for snapshots of the objects with entries of this kind, which may be writable now.
    pub(super) fn reconsider(&mut self, kind: UnwrittenKind) {
        let objects = || {
            self.record
                .of_kind(kind)
                .filter_map(|it| it.refusal.object.as_ref())
        };
        let affected = self
            .collections
            .keys()
            .filter(|it| objects().any(|id| it.holds(id)));
        self.snapshots.requested.extend(affected.cloned());
    }

    /// With other settings, everything that the planner did not write may be writable.
    fn reconsider_refusals(&mut self) {
        self.reconsider(UnwrittenKind::Refused);
        self.reconsider(UnwrittenKind::Omitted);
    }

    /// Records a scan and returns whether its result applies. A scan cannot detect refusals that only a write triggers,
    /// so it does not clear those until the branch has moved.
    pub(super) fn note_scan(&mut self, scan: &FolderScan) -> bool {
        if self.scanned_at != scan.commit || scan.state != FolderState::Accepted {
            self.refused_by_write = false;
        }
        self.scanned_at.clone_from(&scan.commit);
        self.has_had_folder |= scan.exists;
        self.broken = scan.broken.as_slice().into();
        self.overrides.all = scan.overrides.as_slice().into();
        !self.refused_by_write
    }

    /// Records the layout that a scan found. The commit and time are those of the last change, not of the last scan.
    pub(super) fn note_layout(
        &mut self,
        now: Now,
        layout: Option<Layout>,
        commit: Option<CommitId>,
    ) {
        let Some(layout) = layout else {
            self.layout = None;
            return;
        };
        match &mut self.layout {
            Some(known) if known.layout == layout => known.commit = known.commit.take().or(commit),
            known => {
                *known = Some(LayoutView {
                    layout,
                    commit,
                    changed_at: known.is_some().then_some(now.wall),
                });
            }
        }
    }

    /// Stops counting retained documents that somebody removed from the folder, or whose objects an applier created.
    pub(super) fn forget_retained(&mut self, now: Now, removed: &[ResourceId]) {
        for id in removed {
            for retained in self.retained.values_mut() {
                if retained.remove(id) {
                    self.retention_changed_at = now.wall;
                }
            }
        }
    }

    /// Advances a collection's progress. A later snapshot never resets a published first snapshot.
    pub(super) fn advance(&mut self, collection: &Collection, to: CollectionProgress) {
        let progress = Arc::make_mut(&mut self.collections)
            .entry(collection.clone())
            .or_insert(CollectionProgress::Queued);
        if *progress != CollectionProgress::Published {
            *progress = to;
        }
    }

    /// Returns the collections that need a fresh snapshot and could use one.
    pub fn resync_needed(&self) -> Vec<Collection> {
        let usable = !self.config.suspended && !matches!(self.folder, FolderState::Refused(_));
        if usable {
            self.snapshots.requested.iter().cloned().collect()
        } else {
            Vec::new()
        }
    }

    /// Returns the documents retained by the prune mode, once a snapshot was planned. A suspended target counts none.
    pub fn retention(&self) -> Option<Retention> {
        if self.retained.is_empty() || self.config.suspended {
            return None;
        }
        let mut by_type = BTreeMap::new();
        for id in self.retained.values().flatten() {
            *by_type.entry(Retention::type_key(&id.type_id)).or_default() += 1;
        }
        let mode = self.config.prune.as_str().to_owned();
        Some(Retention {
            mode,
            by_type,
            changed_at: self.retention_changed_at,
        })
    }
}

#[cfg(test)]
mod tests {
    use model::{
        Actor, FolderPath, Namespace, ObjectName, Refusal, RefusalCode, RefusalScope, Scope,
        Selector, TypeId,
    };

    use super::*;
    use crate::message::CommitWindow;

    fn config(encryption: Option<&str>) -> TargetConfig {
        TargetConfig {
            coordination: None,
            prune_limit: None,
            capture: std::sync::Arc::default(),
            key: TargetKey::new(
                Namespace::new("team-a").unwrap(),
                ObjectName::new("apps").unwrap(),
            ),
            folder: FolderPath::root(),
            window: CommitWindow {
                idle: 1,
                longest: 1,
            },
            prune: manifests::PruneMode::OnEvent,
            serialize_namespace: None,
            source_namespaces: BTreeSet::new(),
            placement: manifests::Placement::default(),
            kustomize: kustomize::WriteOptions::default(),
            cluster: String::new(),
            wording: crate::commit_message::MessageTemplates::default(),
            encryption: encryption.map(str::to_owned),
            email_domain: None,
            suspended: false,
        }
    }

    #[test]
    fn changed_settings_request_a_resync_of_refused_objects() {
        let mut targets = Targets::default();
        targets.configure(config(None));
        let key = config(None).key;
        let namespace = Namespace::new("team-a").unwrap();
        let collection = Collection {
            type_id: TypeId::new("", "secrets"),
            scope: Scope::Namespace(namespace.clone()),
            selector: Selector::everything(),
        };
        let id = ResourceId {
            type_id: TypeId::new("", "secrets"),
            namespace: Some(namespace),
            name: ObjectName::new("db").unwrap(),
        };
        let refusal = Refusal {
            code: RefusalCode::EncryptionNotConfigured,
            scope: RefusalScope::Object,
            issue: None,
            object: Some(id),
            at: None,
            actor: Actor::Platform,
            message: "a sensitive object needs encryption".to_owned(),
            remedy: "set spec.encryption".to_owned(),
            waits: false,
            yields_to: None,
            fields: Vec::new(),
        };
        let state = targets.get_mut(&key).unwrap();
        state.advance(&collection, CollectionProgress::Published);
        state.record.insert(crate::state::unwritten::entries::found(
            Now::default(),
            UnwrittenKind::Refused,
            refusal,
        ));
        targets.configure(config(None));
        let needed = |targets: &mut Targets| targets.get_mut(&key).unwrap().resync_needed();
        assert_eq!(needed(&mut targets), [], "nothing is different");
        targets.configure(config(Some("for a")));
        assert_eq!(needed(&mut targets), [collection]);
    }
}
