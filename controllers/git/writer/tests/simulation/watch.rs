//! Turns the cluster's events into deliveries and its objects into snapshots, as a source does.

use std::sync::Arc;

use model::capture::FolderKind;
use model::fields::{classify_change, classify_removal};
use model::{
    Author, Capture, Change, Delivery, DesiredObject, LiveObject, ObjectState, Operation,
    Recovered, ServedType, Snapshot, Writer,
};

use crate::cluster::{Cluster, WatchEvent};
use crate::target;

/// Returns the delivery of an event, if it makes one.
pub(crate) fn delivery(
    event: &WatchEvent,
    capture: &Capture,
    author: Author,
    recovered: Option<Recovered>,
) -> Option<Delivery> {
    let before = event.before.as_ref().map(|live| read(live, capture));
    let object = read(&event.object, capture);

    let (change, writer, owner) = if event.is_deletion {
        let change = Change::Remove {
            id: object.id().clone(),
            served: Arc::clone(object.served()),
            resource_version: object.resource_version().to_owned(),
            timing: model::Timing::default(),
        };
        (change, classify_removal(&object), object.applier().cloned())
    } else {
        let (writer, edit) = classify_change(before.as_ref(), &object)?;
        let change = Change::Upsert {
            operation: before.map_or(Operation::Create, |_| Operation::Update),
            object: Arc::new(edit),
        };
        let writer = if event.is_migration {
            Writer::UnknownMigration
        } else {
            writer
        };
        (change, writer, None)
    };

    let mut delivery = Delivery {
        target: target::key(),
        collection: target::collection(object.served()),
        change,
        author,
        writer,
        recovered,
        objection: None,
        owner,
    };
    capture.admit(&mut delivery, true).then_some(delivery)
}

/// Returns the state of an event's object, which follows its delivery.
pub(crate) fn state(event: &WatchEvent, capture: &Capture) -> ObjectState {
    let object = read(&event.object, capture);
    ObjectState {
        target: target::key(),
        collection: target::collection(object.served()),
        id: object.id().clone(),
        object: (!event.is_deletion).then(|| Arc::new(object)),
    }
}

pub(crate) fn snapshot(cluster: &Cluster, served: &Arc<ServedType>, capture: &Capture) -> Snapshot {
    let of_type = cluster
        .live()
        .into_iter()
        .filter(|live| live.served == *served);
    Snapshot {
        target: target::key(),
        collection: target::collection(served),
        served: Arc::clone(served),
        objects: of_type.map(|live| Arc::new(read(&live, capture))).collect(),
        protected: Vec::new(),
        resource_version: cluster.version.to_string(),
        gap: None,
        has_complete_history: false,
    }
}

fn read(live: &LiveObject, capture: &Capture) -> DesiredObject {
    let object = capture.sanitize(live, FolderKind::Owned).unwrap();
    object.with_ownership(&capture.ownership(live))
}
