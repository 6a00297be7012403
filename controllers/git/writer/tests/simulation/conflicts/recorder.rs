//! Keeps the oracle's record of a run, and decides which edits are surely fresh or surely late.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Millis, Now};
use serde_json::json;
use status_store::ledger::{ChangeState, Entry, Topic, Update};
use testkit::oracle::record::{
    Action, Commit, EXISTS, Fields, Key, Receipt, Record, Report, Role, Timestamp, Timing, changes,
    fields,
};
use testkit::oracle::{FieldResult, Listed, Rest};
use writer::Occurrence;

use crate::layout::Layout;
use crate::objects::{Data, Objects};
use crate::process::News;
use crate::simulation::Simulation;

/// An edit is late after a minute. Around that age it may be either.
const SURELY_FRESH: Millis = 50_000;
pub(super) const SURELY_LATE: Millis = 70_000;

#[derive(Default)]
pub(super) struct Recorder {
    pub(super) record: Record,
    /// The action of each resourceVersion.
    actions: BTreeMap<String, usize>,
    /// The actions that the writer has accepted and not settled, each with the time of that.
    open: BTreeMap<usize, Millis>,
    /// Orders what happens in one millisecond.
    ticks: u64,
}

pub(super) fn key(object: &str, key: &str) -> Key {
    Key::new(object, &format!("data.{key}"))
}

/// Returns the start of the keys that a path stands for.
fn field_of(path: &str) -> String {
    let own = path.trim_start_matches(r#".spec.template.spec.containers[name="main"]"#);
    match own
        .strip_prefix(".env[name=\"")
        .and_then(|it| it.split_once('"'))
    {
        Some((variable, rest)) if rest.starts_with("#2") => format!("data.env.{variable}2"),
        Some((variable, _)) => format!("data.env.{variable}"),
        None if own == path => path.trim_start_matches('.').to_owned(),
        None => format!("data{own}"),
    }
}

fn fields_of(name: &str, data: Option<&Data>) -> Fields {
    let mut all = data.map_or_else(Fields::new, |data| {
        fields(&json!({"metadata": {"name": name}, "data": data}))
    });
    all.retain(|key, _| key.field != "data");
    all
}

impl Recorder {
    /// Records the cluster's last write.
    pub(super) fn act(
        &mut self,
        sim: &Simulation,
        (author, role): (&str, Role),
        name: &str,
        before: Option<&Data>,
    ) {
        let (before, after) = (
            fields_of(name, before),
            fields_of(name, sim.cluster.state().get(name)),
        );
        self.actions
            .insert(sim.cluster.version.to_string(), self.record.actions.len());

        let action = Action {
            at: self.time(sim.now),
            tip: sim.git.tip(),
            base: sim.git.tip(),
            role,
            author: author.to_owned(),
            what: author.to_owned(),
            writes: changes(&before, &after),
            before,
            ..Action::default()
        };
        self.record.actions.push(action);
    }

    /// Returns the cluster and the status as they are now.
    pub(super) fn rest(&self, sim: &Simulation) -> Rest {
        let all = |objects: Objects| {
            objects
                .iter()
                .flat_map(|(name, data)| fields_of(name, Some(data)))
                .collect()
        };
        let view = sim.target_view();
        let listed = view.unwritten.entries.iter().map(|entry| Listed {
            object: entry
                .refusal
                .object
                .iter()
                .map(|id| id.name.as_str())
                .collect(),
            reason: entry.refusal.code.to_string(),
            fields: Vec::from_iter(
                entry
                    .fields
                    .iter()
                    .map(|it| it.as_str().replace("\"A\"#2", "\"A2\"")),
            ),
        });
        let listed = Vec::from_iter(listed);
        Rest {
            live: all(sim.cluster.state()),
            deployed: all(sim.deployed_by(sim.git.tip())),
            applied: sim.artifact,
            in_sync: match listed.is_empty() {
                true => view.uncompared.is_none().then_some(true),
                false => Some(false),
            },
            listed,
            results: sim.capture.edits_only.then(|| self.results(sim)),
        }
    }

    /// Returns what the change log says of each field.
    fn results(&self, sim: &Simulation) -> Vec<FieldResult> {
        let rows = sim.process.log.reader().now().into_values().flatten();
        let of_row = |row: std::sync::Arc<Entry>| {
            let action = self
                .actions
                .get(&row.resource_version)
                .filter(|_| row.id.object().is_some());
            let result = |field: &status_store::ledger::FieldEdit| {
                Some(FieldResult {
                    action: *action?,
                    field: field_of(field.name.as_str()),
                    result: format!("{:?}", row.whereabouts_of(field).result()),
                    reason: field.git.cause().map(|cause| cause.reason.clone()),
                    commit: field.git.commit().map(|it| sim.git.index(&it.id)),
                })
            };
            Vec::from_iter(row.fields.iter().filter_map(result))
        };
        rows.flat_map(of_row).collect()
    }

    /// Adds a line to the history that the oracle does not read.
    pub(super) fn note(&mut self, now: Now, what: String) {
        let at = self.time(now);
        self.record.faults.push((at, what));
    }

    pub(super) fn action(&mut self, version: &str) -> Option<&mut Action> {
        self.record.actions.get_mut(*self.actions.get(version)?)
    }

    /// Notes that a change is handed to the writer. Without a base, any commit from before the change will do.
    pub(super) fn accept(&mut self, now: Now, version: &str, base: Option<usize>, timing: Timing) {
        if let Some(action) = self.action(version) {
            action.timing = timing;
            if let Some(base) = base {
                (action.oldest_base, action.base) = (base, base);
            }
            self.open.insert(self.actions[version], now.monotonic);
        }
    }

    /// Notes that only a snapshot can show a change. It is too late for that if the applier reverts it first.
    pub(super) fn miss(&mut self, now: Now, version: &str, base: usize) {
        let (tip, first_seen) = (self.record.tip(), self.time(now));
        if let Some(action) = self.action(version) {
            (action.base, action.timing) = (base, Timing::LateAfter(tip));
            self.record.reports.push(Report {
                text: "the watch history is unavailable".to_owned(),
                reason: "HistoryUnavailable".to_owned(),
                action: Some(self.actions[version]),
                first_seen,
                ..Report::default()
            });
        }
    }

    pub(super) fn mark_late(&mut self, version: &str, tip: usize) {
        let action = self.action(version);
        if let Some(action) = action.filter(|action| !matches!(action.timing, Timing::LateAfter(_)))
        {
            action.timing = Timing::LateAfter(tip);
        }
    }

    /// Takes the guarantee of freshness from the open edits if anything may be delaying one of them.
    pub(super) fn doubt(&mut self, now: Now, has_fault: bool) {
        let is_delayed = self.open.iter().any(|(number, accepted)| {
            self.record.actions[*number].timing != Timing::Fresh
                || now.monotonic - accepted > SURELY_FRESH
        });
        for number in self.open.keys().filter(|_| has_fault || is_delayed) {
            let timing = &mut self.record.actions[*number].timing;
            if *timing == Timing::Fresh {
                *timing = Timing::Unknown;
            }
        }
    }

    /// Records the new commits and what the writer has reported.
    pub(super) fn catch_up(&mut self, sim: &mut Simulation) {
        for commit in &sim.git.commits[self.record.commits.len()..] {
            let objects = commit.objects.iter();
            // Nobody can read a broken folder, so its changes count as those of its repair.
            let fields = match commit.is_broken {
                true => self.record.git().clone(),
                false => objects
                    .flat_map(|(name, data)| fields_of(name, Some(data)))
                    .collect(),
            };
            let seen = self.time(sim.now);
            self.record.add_commit(Commit {
                id: commit.id.to_string(),
                author: commit.author.clone(),
                message: commit.message.clone(),
                is_ours: commit.is_ours,
                seen,
                files: commit.files.clone(),
                fields,
                ..Commit::default()
            });
            self.note_moved_values(sim);
        }

        for (tip, news) in std::mem::take(&mut sim.news) {
            match news {
                News::Report(report, known) => {
                    let known = known.map_or(0, |commit| sim.git.index(&commit));
                    self.take_report(sim, &report, known, tip);
                }
                News::Delayed(versions) => versions
                    .iter()
                    .for_each(|version| self.mark_late(version, tip)),
                News::Refused(versions) => {
                    let numbers = versions
                        .iter()
                        .filter_map(|version| self.actions.get(version));
                    self.record.refused.extend(numbers);
                }
                News::Announced(occurrence) => {
                    if let Occurrence::Overwritten { overwritten, .. } = *occurrence {
                        let mut named = sim.git.index(&overwritten.commit)..;
                        let readable = named.find(|commit| !sim.git.commits[*commit].is_broken);
                        self.record.overwritten.extend(readable);
                    }
                }
            }
        }
    }

    /// In a release with hidden values, one that a colleague removes may have moved into the same Secret.
    fn note_moved_values(&mut self, sim: &Simulation) {
        let commit = &self.record.commits[self.record.tip()];
        if sim.setup.layout == Layout::Helm && sim.setup.hidden.is_some() && !commit.is_ours {
            let removed = commit
                .changes
                .iter()
                .filter(|(key, value)| value.is_none() && key.field != EXISTS);
            self.record
                .supplied
                .extend(removed.map(|(key, _)| key.clone()));
        }
    }

    fn take_report(&mut self, sim: &Simulation, update: &Update, known: usize, tip: usize) {
        let report = &update.entry;
        let (Some(_), Some(&number)) = (
            report.id.object(),
            self.actions.get(&report.resource_version),
        ) else {
            return;
        };
        let is_ignored = update.topics.contains(&Topic::Ignored);
        // A repeat has the result that was reported before.
        if !is_ignored && !update.topics.contains(&Topic::Progress) {
            self.open.remove(&number);
            return;
        }
        let state = if is_ignored {
            ChangeState::Unchanged
        } else {
            report.state()
        };
        let earliest = match &state {
            ChangeState::Pending => {
                // That reason only tells the editor of an outage. The change keeps its place, and is not set aside.
                if report
                    .cause()
                    .is_some_and(|cause| cause.reason != "PushFailing")
                {
                    self.mark_late(&report.resource_version, tip);
                }
                return;
            }
            ChangeState::Pushed(commit)
            | ChangeState::NotWritten {
                commit: Some(commit),
                ..
            } => sim.git.index(commit),
            ChangeState::Unchanged | ChangeState::NotWritten { .. } => known,
        };

        let actions = self.record.actions.len();
        self.open.remove(&number);
        self.record.actions[number].receipt = Some(Receipt {
            earliest,
            tip,
            actions,
        });

        let at = self.time(sim.now);
        let mut causes = Vec::from_iter(report.fields.iter().filter_map(|it| it.git.cause()));
        causes.dedup();
        match &state {
            ChangeState::NotWritten { .. } => {
                self.record
                    .reports
                    .extend(causes.iter().map(|cause| Report {
                        text: format!("#{number} {}: {}", cause.reason, cause.message),
                        reason: cause.reason.clone(),
                        action: Some(number),
                        first_seen: at,
                        until: at,
                        ..Report::default()
                    }));
            }
            _ if is_ignored && self.record.actions[number].role == Role::Editor => {
                self.note(sim.now, format!("#{number} is ignored"));
            }
            _ if self.record.actions[number].role != Role::Editor => {}
            ChangeState::Pushed(_) => {
                self.note(sim.now, format!("#{number} is in commit {earliest}"));
            }
            state => self.note(sim.now, format!("#{number} is {state:?}")),
        }
    }

    fn time(&mut self, now: Now) -> Timestamp {
        self.ticks += 1;
        Timestamp::UNIX_EPOCH + Duration::from_millis(now.wall) + Duration::from_nanos(self.ticks)
    }
}
