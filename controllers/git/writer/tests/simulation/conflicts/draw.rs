//! Draws the setup and the steps of a random run. Few fields and few values make conflicts and repeats common.

use std::collections::BTreeSet;

use super::run::Run;
use super::step::{
    Changes, Fault, HIDDEN_ARGUMENT, HIDDEN_ITEM, NEW, NOTE, REPEATED, Recovery, Step, TEMPORARY,
};
use crate::layout::Layout;
use crate::objects::{APP, WEB};
use crate::simulation::Setup;

const USERS: [&str; 3] = ["ann", "ben", "cy"];
const VALUES: [&str; 3] = ["one", "two", "three"];
/// The lines of the text are far enough apart to be merged.
const FIELDS: [(&str, &str); 13] = [
    (APP, "x"),
    (APP, "y"),
    (APP, "z"),
    (APP, "text#a"),
    (APP, "text#d"),
    (APP, "text#g"),
    (APP, "extra"),
    (WEB, "image"),
    (WEB, "args"),
    (WEB, "env.B"),
    (WEB, "env.C"),
    (NOTE, "x"),
    (NEW, "x"),
];
const REMOVABLE: [&str; 4] = ["z", "extra", "env.B", "env.C"];

pub(super) struct Draw {
    /// The state of SplitMix64.
    state: u64,
    /// The fields that both sides change most of the time.
    focus: Vec<(&'static str, &'static str)>,
    /// Whether colleagues change documents, and a pipeline may apply old commits.
    has_conflicts: bool,
    /// Whether users also pause and save, behind a mutating webhook.
    is_on_call: bool,
    /// Whether the applier skips a field, and shares the others with their editors.
    skips: bool,
    keeps_live: bool,
    repeats_key: bool,
}

impl Draw {
    pub(super) fn new(seed: u64, has_conflicts: bool) -> Self {
        let mut draw = Self {
            state: seed,
            focus: Vec::new(),
            has_conflicts,
            is_on_call: false,
            skips: false,
            keeps_live: false,
            repeats_key: false,
        };
        let first = draw.below(FIELDS.len());
        draw.focus = vec![
            FIELDS[first],
            FIELDS[first],
            FIELDS[(first + 1) % FIELDS.len()],
        ];
        draw
    }

    pub(super) fn on_call(seed: u64) -> Self {
        Self {
            is_on_call: true,
            ..Self::new(seed, seed.is_multiple_of(2))
        }
    }

    pub(super) fn skipping(seed: u64) -> Self {
        Self {
            skips: true,
            ..Self::new(seed, true)
        }
    }

    pub(super) fn keeping_live(seed: u64) -> Self {
        Self {
            keeps_live: true,
            ..Self::new(seed, true)
        }
    }

    pub(super) fn repeating(seed: u64) -> Self {
        Self {
            focus: vec![(WEB, "env.A"), (WEB, REPEATED), (WEB, "env.B")],
            repeats_key: true,
            ..Self::new(seed, seed.is_multiple_of(2))
        }
    }

    pub(super) fn setup(&mut self) -> Setup {
        // Neither a patch nor a map of values can have a key twice.
        if self.repeats_key {
            return Setup {
                repeats_key: true,
                takes_over: self.below(3) > 0,
                is_on_call: true,
                ..Setup::default()
            };
        }

        let layout = self.pick(&Layout::ALL);
        let has_pipeline = self.has_conflicts && layout != Layout::Helm && self.below(3) == 0;
        let hidden = (!has_pipeline && self.below(3) == 0)
            .then(|| self.pick(&[HIDDEN_ITEM, HIDDEN_ARGUMENT]));
        self.focus
            .extend(hidden.iter().flat_map(|(key, _)| [(WEB, *key); 2]));

        let skipped = (self.skips && layout != Layout::Helm && !has_pipeline).then_some("x");
        self.focus
            .extend(skipped.iter().flat_map(|key| [(APP, *key); 3]));

        Setup {
            layout,
            has_pipeline,
            is_claimed: false,
            takes_over: !has_pipeline && layout != Layout::Helm && !self.skips && self.below(3) > 0,
            hidden,
            skipped,
            is_on_call: self.is_on_call,
            keeps_live: self.keeps_live && !has_pipeline,
            repeats_key: false,
        }
    }

    pub(super) fn step(&mut self, run: &Run) -> Step {
        if self.is_on_call && self.below(3) == 0 {
            let (user, (name, _)) = (self.pick(&USERS), self.field());
            return match self.below(4) {
                0 => Step::Save(user),
                1 => self.edit(run),
                _ if run.sim.cluster.is_paused(name) => Step::Resume(name),
                _ => Step::Pause(name),
            };
        }

        match self.below(100) {
            0..25 => self.edit(run),
            25..42 if self.has_conflicts => self.push(),
            42..45 if self.has_conflicts => Step::Revert,
            25..53 => Step::Apply,
            53..55 if !run.sim.setup.has_pipeline => Step::Heal,
            55 => Step::Exclude,
            56.. if run.checkpoint.is_some() => self.start(run),
            56..59 => Step::Notice,
            59..62 => Step::Pass(self.pick(&[6_000, 6_000, 80_000])),
            62..66 => Step::Cycle,
            66..76 => self.fault(run),
            76..82 => Step::Kill {
                after_push: self.below(2) == 0,
            },
            _ => Step::Flush,
        }
    }

    fn edit(&mut self, run: &Run) -> Step {
        let (user, (name, key)) = (self.pick(&USERS), self.field());
        if [NOTE, NEW].contains(&name) && self.below(3) == 0 {
            return Step::Delete(user, name);
        }

        let mut changes = self.changes(name, key);
        // A secret is kept, or removed and added again.
        let hidden = run.sim.setup.hidden.filter(|(hidden, _)| *hidden == key);
        if let Some((_, secret)) = hidden.filter(|_| self.below(2) == 0) {
            let arguments = changes[0].1.take().filter(|_| key == "args");
            changes[0].1 =
                Some(arguments.map_or(secret.to_owned(), |others| format!("{others} {secret}")));
        }

        if run.sim.cluster.is_paused(name) {
            for value in changes.iter_mut().filter_map(|(_, value)| value.as_mut()) {
                *value = format!("{value}-{TEMPORARY}");
            }
        }
        Step::Edit(user, name, changes)
    }

    fn push(&mut self) -> Step {
        let (name, key) = self.field();
        if [NOTE, NEW].contains(&name) && self.below(3) == 0 {
            return Step::PushRemoval(name);
        }
        let key = if key == HIDDEN_ITEM.0 { "env.B" } else { key };
        Step::Push(name, self.changes(name, key))
    }

    fn field(&mut self) -> (&'static str, &'static str) {
        match self.below(5) {
            0 => self.pick(&FIELDS),
            _ => self.pick(&self.focus.clone()),
        }
    }

    /// Draws a change of the key, and sometimes one of another key of the object.
    fn changes(&mut self, name: &str, key: &str) -> Changes {
        let (object, other) = self.pick(&FIELDS);
        let keys = [key]
            .into_iter()
            .chain((object == name && other != key).then_some(other));
        keys.map(|key| (key.to_owned(), self.value(key))).collect()
    }

    fn value(&mut self, key: &str) -> Option<String> {
        let value = self.pick(&VALUES);
        match key {
            "image" => Some(format!("web:{value}")),
            "args" if self.below(2) == 0 => Some(format!("--level={value} --mode=one")),
            "args" => Some(format!("--level=one --mode={value}")),
            _ if key == HIDDEN_ITEM.0 => None,
            _ if REMOVABLE.contains(&key) && self.below(3) == 0 => None,
            _ => Some(value.to_owned()),
        }
    }

    fn fault(&mut self, run: &Run) -> Step {
        let mut faults = vec![
            Fault::Outage,
            Fault::PushOutage,
            Fault::RefusedFolder,
            Fault::RefusedCommit("two"),
        ];
        if run.sim.setup.layout == Layout::Helm {
            faults.extend([Fault::UnavailableChart; 2]);
        }

        let fault = self.pick(&faults);
        match run.faults.first() {
            Some(first) if self.below(4) > 0 || run.faults.contains(&fault) => Step::End(*first),
            _ => Step::Begin(fault),
        }
    }

    fn start(&mut self, run: &Run) -> Step {
        // A source reduces the history of an object to its last edits, and the model watch does not.
        let open = &run.sim.process.outcomes.open;
        let is_reduced = BTreeSet::from_iter(open.values().map(|(id, _)| id)).len() == open.len();
        Step::Start(match self.below(5) {
            // Nothing shows a pause that has begun and ended without a watch.
            0 if !self.is_on_call => Recovery::Snapshot,
            1..3 if is_reduced => Recovery::History,
            _ => Recovery::Journal,
        })
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())]
    }

    fn below(&mut self, limit: usize) -> usize {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % limit as u64) as usize
    }
}
