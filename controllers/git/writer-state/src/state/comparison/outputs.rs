//! The objects that are compared with the render of a chart, and when those that wait are compared again.
//!
//! Helm deploys some time after its applier has reported a commit, and may leave the object as it is. No event shows that.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, ResourceId};

const FIRST_DELAY: Millis = 2_000;
/// An upgrade that has failed keeps its objects waiting, and each comparison reads the Secrets of their release.
const MAX_DELAY: Millis = 300_000;

#[derive(Debug, Clone, Default)]
pub(super) struct Outputs {
    all: BTreeSet<ResourceId>,
    waiting: BTreeMap<ResourceId, Wait>,
}

#[derive(Debug, Clone, Copy)]
struct Wait {
    /// `None` from then until its comparison has a result.
    until: Option<Millis>,
    delay: Millis,
}

impl Outputs {
    pub(super) fn ids(&self) -> impl Iterator<Item = &ResourceId> {
        self.all.iter()
    }

    /// Takes the result of a comparison. The wait doubles with each one that it has asked for.
    pub(super) fn note(&mut self, now: Millis, id: &ResourceId, is_waiting: bool) {
        self.all.insert(id.clone());
        let after = |delay| Wait {
            until: Some(now + delay),
            delay,
        };
        let wait = match self.waiting.remove(id) {
            None => after(FIRST_DELAY),
            Some(Wait { until: None, delay }) => after((2 * delay).min(MAX_DELAY)),
            Some(running) => running,
        };
        self.waiting.extend(is_waiting.then(|| (id.clone(), wait)));
    }

    pub(super) fn forget(&mut self, id: &ResourceId) {
        self.all.remove(id);
        self.waiting.remove(id);
    }

    pub(super) fn next_deadline(&self) -> Option<Millis> {
        self.waiting.values().filter_map(|wait| wait.until).min()
    }

    pub(super) fn take_due(&mut self, now: Millis) -> impl Iterator<Item = ResourceId> {
        self.waiting.iter_mut().filter_map(move |(id, wait)| {
            wait.until.take_if(|until| *until <= now)?;
            Some(id.clone())
        })
    }
}

#[test]
fn a_waiting_object_is_compared_ever_less_often_until_it_has_a_result() {
    let id = ResourceId {
        type_id: model::TypeId::new("", "configmaps"),
        namespace: None,
        name: model::ObjectName::new("web").unwrap(),
    };
    let (mut outputs, mut now, mut delays) = (Outputs::default(), 0, Vec::new());
    for _ in 0..10 {
        outputs.note(now, &id, true);
        let due = outputs.next_deadline().unwrap();
        assert_eq!(outputs.take_due(due - 1).count(), 0);
        outputs.note(due - 1, &id, true);
        assert!(outputs.take_due(due).eq([id.clone()]));
        delays.push((due - now) / 1_000);
        now = due;
    }
    assert_eq!(delays, [2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);

    outputs.note(now, &id, false);
    assert_eq!((outputs.next_deadline(), outputs.ids().count()), (None, 1));
}
