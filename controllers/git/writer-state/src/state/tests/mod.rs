//! The state machine against a simulated remote and a manual clock.

mod checkpoints;
mod controller_owned;
mod eviction;
mod outcomes;
mod permits;
mod processed;
mod properties;
mod refused;
mod refused_folder;
mod restarts;
mod retries;
mod saves;
mod shutdown;
mod simulation;
mod uncovered;
mod unprotected;
mod unwritten;
mod waiting;
mod windows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::DecidedActions;
use model::sanitize::sanitize;
use model::{
    Author, Change, Collection, Delivery, FolderPath, GitBranchKey, Identity, Layout, LiveObject,
    Namespace, ObjectName, Operation, RepositoryUrl, ResourceId, Scope, Selector, ServedType,
    Snapshot, TargetKey, TypeId,
};
use proptest::prelude::*;
use status_store::{FolderState, LayoutView, ProvedBy, Publication, PublicationErrorKind};

use self::simulation::{End, Simulation, made};
use super::*;
use crate::cycle::{
    CycleError, CycleOutcome, CycleRequest, DraftOutcome, DraftPlan, DraftResult, FolderScan,
    ProvedBase, Published, Tally, Unanswered,
};
use crate::effect::{DropReason, Occurrence};
use crate::journal::{DeliveryNumber, Numbers, RecoveredDelivery, Sent};
use crate::message::{Accepted, CommitWindow, TargetConfig};
use crate::record::{effects_without_content, without_content};

pub(crate) fn settings() -> Settings {
    Settings {
        buffer_limit: 64 * 1024,
        item_charge: 1024,
        push_cooldown: 5_000,
        retry_first: 10_000,
        retry_longest: 300_000,
        refresh_interval: Some(600_000),
        cycle_budget: 300_000,
        jitter_seed: 7,
        own_namespace: Some(Namespace::new("operator").unwrap()),
    }
}

fn target(name: &str) -> TargetKey {
    TargetKey::new(
        Namespace::new("team-a").unwrap(),
        ObjectName::new(name).unwrap(),
    )
}

fn config(name: &str) -> BranchMessage {
    BranchMessage::ConfigureTarget(Box::new(TargetConfig {
        coordination: None,
        prune_limit: None,
        capture: std::sync::Arc::default(),
        key: target(name),
        folder: FolderPath::new(name).unwrap(),
        window: CommitWindow {
            idle: 5_000,
            longest: 60_000,
        },
        prune: manifests::PruneMode::OnEvent,
        serialize_namespace: None,
        source_namespaces: BTreeSet::new(),
        placement: manifests::Placement::default(),
        kustomize: kustomize::WriteOptions::default(),
        cluster: String::new(),
        wording: crate::commit_message::MessageTemplates::default(),
        encryption: None,
        email_domain: None,
        suspended: false,
    }))
}

fn collection() -> Collection {
    Collection {
        type_id: TypeId::new("", "configmaps"),
        scope: Scope::Namespace(Namespace::new("team-a").unwrap()),
        selector: Selector::everything(),
    }
}

fn object(name: &str, version: u64) -> Arc<model::DesiredObject> {
    let served = ServedType {
        type_id: TypeId::new("", "configmaps"),
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    };
    let value = serde_json::json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "team-a", "resourceVersion": version.to_string()},
        "data": {"version": version.to_string()},
    });
    let live = LiveObject {
        served: Arc::new(served),
        value: value.as_object().unwrap().clone(),
    };
    Arc::new(sanitize(&live).unwrap())
}

fn author(name: &str) -> Author {
    Author::Actor(Identity {
        username: name.to_owned(),
        display_name: None,
        email: None,
        impersonated_by: None,
        is_mapped: false,
        access_details: model::AccessDetails::default(),
        role: None,
        groups: model::Groups::default(),
    })
}

fn delivery(to: &str, name: &str, version: u64, by: &str) -> BranchMessage {
    let delivery = Delivery {
        writer: model::Writer::User,
        target: target(to),
        collection: collection(),
        change: Change::Upsert {
            object: Arc::new(object(name, version).into()),
            operation: Operation::Update,
        },
        author: author(by),
        recovered: None,
        objection: None,
        owner: None,
    };
    // The simulation assigns the number on acceptance.
    let number = DeliveryNumber::default();
    BranchMessage::Deliver(Box::new(Accepted { number, delivery }))
}

fn cycle_error(unanswered: Option<Unanswered>) -> CycleError {
    CycleError {
        kind: PublicationErrorKind::Unreachable,
        message: "no answer".to_owned(),
        not_before: None,
        unanswered,
    }
}

#[test]
fn a_refusal_under_outdated_settings_requests_a_resync() {
    let mut sim = Simulation::settled();
    sim.snapshot(None, &[]);
    sim.drain();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(5_001);
    let draft = sim.running.clone().unwrap().drafts[0].id;
    let BranchMessage::ConfigureTarget(mut changed) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    changed.encryption = Some("for somebody".to_owned());
    sim.send(BranchMessage::ConfigureTarget(changed));
    let id = object("x", 1).id().clone();
    let refusal = model::Refusal {
        code: model::RefusalCode::EncryptionNotConfigured,
        issue: None,
        scope: model::RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: model::Actor::Platform,
        message: "no encryption is configured".to_owned(),
        remedy: "configure it".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    };
    let outcome = CycleOutcome {
        drafts: vec![DraftOutcome {
            id: draft,
            result: DraftResult::Classified(Box::new(DraftPlan {
                findings: crate::applier::Findings::default(),
                details: crate::cycle::Details::default(),
                write: None,
                refused: BTreeMap::from([(id, refusal)]),
                retained: BTreeSet::new(),
                tally: Tally::default(),
            })),
        }],
        ..CycleOutcome::default()
    };
    sim.running = None;
    sim.feed(Event::CycleDone(Box::new(outcome)));
    let view = sim.state.view();
    assert_eq!(view.targets[&target("a")].resync_needed, [collection()]);
}

#[test]
fn a_change_that_arrives_while_stopping_is_published_too() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.feed(Event::ShutDown);
    sim.send(delivery("a", "y", 1, "alice"));
    sim.end_cycle(End::Works);
    sim.end_cycle(End::Works);
    assert_eq!((sim.stopped, sim.announced.len()), (Some(0), 2));
}

#[test]
fn an_idle_branch_is_polled_after_the_interval() {
    let mut sim = Simulation::settled();
    sim.advance(599_000);
    assert!(sim.running.is_none());
    sim.advance(2_000);
    assert!(sim.running.clone().unwrap().ls_remote);
}

/// Replays the serialized record on a fresh state machine.
fn replay_gives_the_same_effects(record: &[(Now, Event, Vec<Effect>)]) {
    let mut fresh = Simulation::new_state();
    for (now, event, effects) in record {
        let text = serde_json::to_string(event).unwrap();
        let again = fresh.step(*now, serde_json::from_str(&text).unwrap());
        assert_eq!(&effects_without_content(&again), effects);
    }
}

#[test]
fn a_kept_document_counts_until_its_object_is_back() {
    let mut sim = Simulation::settled();
    let kept = |sim: &Simulation| {
        let view = sim.state.view();
        let retention = view.targets[&target("a")].retention.clone();
        retention.map(|retention| retention.total())
    };
    assert_eq!(kept(&sim), None, "nothing is known before a snapshot");
    let ids = ["x", "y"].map(|name| object(name, 1).id().clone());
    sim.retained = ids.into();
    sim.send(BranchMessage::Snapshot(Box::new(Snapshot {
        target: target("a"),
        collection: collection(),
        served: Arc::clone(object("x", 1).served()),
        objects: Vec::new(),
        protected: Vec::new(),
        resource_version: "2".to_owned(),
        gap: None,
        has_complete_history: false,
    })));
    sim.advance(20_000);
    sim.end_cycle(End::Works);
    assert_eq!(kept(&sim), Some(2));
    sim.retained = BTreeSet::new();
    sim.send(delivery("a", "x", 3, "alice"));
    sim.advance(20_000);
    sim.end_cycle(End::Works);
    assert_eq!(kept(&sim), Some(1));
}

#[test]
fn a_layout_is_dated_by_its_last_change_not_the_last_scan() {
    let mut sim = Simulation::settled();
    let several = Layout::Ambiguous {
        roots: vec![
            FolderPath::new("a/x").unwrap(),
            FolderPath::new("a/y").unwrap(),
        ],
    };
    let started = sim.now.wall;
    for (layout, at, known, changed_after) in [
        (Some(Layout::Plain), None, None, None),
        (Some(Layout::Plain), Some("1"), Some("1"), None),
        (Some(Layout::Plain), Some("2"), Some("1"), None),
        (Some(several.clone()), Some("3"), Some("3"), Some(4_000)),
        (Some(several), Some("4"), Some("3"), Some(4_000)),
        (Some(Layout::Plain), Some("5"), Some("5"), Some(6_000)),
        (None, Some("6"), None, None),
        (Some(Layout::Plain), Some("7"), Some("7"), None),
    ] {
        sim.advance(1_000);
        let commit = |digit: &str| CommitId::new(digit.repeat(40)).unwrap();
        let scan = FolderScan {
            unmarked: Vec::new(),
            stale_recipients: None,
            exists: true,
            obstacle: None,
            broken: Vec::new(),
            overrides: Vec::new(),
            target: target("a"),
            commit: at.map(commit),
            state: FolderState::Accepted,
            layout: layout.clone(),
            removed: Vec::new(),
        };
        let outcome = CycleOutcome {
            folders: vec![scan],
            ..CycleOutcome::default()
        };
        sim.feed(Event::CycleDone(Box::new(outcome)));
        let expected = layout.map(|layout| LayoutView {
            layout,
            commit: known.map(commit),
            changed_at: changed_after.map(|after| started + after),
        });
        assert_eq!(sim.state.view().targets[&target("a")].layout, expected);
    }
    // Changing the folder resets the layout.
    let BranchMessage::ConfigureTarget(mut moved) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    moved.folder = FolderPath::new("elsewhere").unwrap();
    sim.send(BranchMessage::ConfigureTarget(moved));
    assert_eq!(sim.state.view().targets[&target("a")].layout, None);
}

#[test]
fn a_forgotten_collection_leaves_the_target_view() {
    let mut sim = Simulation::settled();
    sim.send(BranchMessage::Snapshot(Box::new(Snapshot {
        target: target("a"),
        collection: collection(),
        served: Arc::clone(object("x", 1).served()),
        objects: Vec::new(),
        protected: Vec::new(),
        resource_version: "2".to_owned(),
        gap: None,
        has_complete_history: false,
    })));
    assert_eq!(sim.state.view().targets[&target("a")].collections.len(), 1);
    sim.send(BranchMessage::ForgetCollection {
        target: target("a"),
        collection: collection(),
    });
    assert!(
        sim.state.view().targets[&target("a")]
            .collections
            .is_empty()
    );
}
