//! One run of the branch writer: the state machine, the Git job and the journal, joined as the shell joins them.

use std::sync::{Arc, Mutex};

use manifests::{Encryption, TypeCatalog};
use model::{
    CommitId, Delivery, DesiredObject, LiveObject, Namespace, Now, ServedType, Signature, TargetKey,
};
use status_store::change_log::{ChangeLog, ChangeRecorder};
use status_store::ledger::{Topic, Update};
use tempfile::TempDir;
use writer::cycle::{Catalogs, CycleOutcome, CycleRequest, DraftResult, GitContext, Keyring};
use writer::journal::{DeliveryNumber, Entry, Numbers};
use writer::{Accepted, BranchMessage, BranchState, Effect, Event, Occurrence};
use writer_state::save::{AcceptedSave, Save};

use crate::chart::Helm;
use crate::host::{Host, scratch};
use crate::journal::{Disk, OpenJournal};
use crate::outcomes::Outcomes;
use crate::target;

pub(crate) struct Process {
    pub(crate) state: BranchState,
    /// The cycle that was requested and has not run.
    pub(crate) running: Option<CycleRequest>,
    pub(crate) outcomes: Outcomes,
    /// What has happened since somebody last took it.
    pub(crate) news: Vec<News>,
    pub(crate) log: ChangeLog,
    recorder: ChangeRecorder,
    git_context: GitContext,
    journal: OpenJournal,
    next: DeliveryNumber,
    _store: TempDir,
}

pub(crate) enum News {
    /// A report, and the last known tip before the step that made it.
    Report(Update, Option<CommitId>),
    Announced(Box<Occurrence>),
    /// The changes of these resourceVersions wait for a failed cycle or a refused folder.
    Delayed(Vec<String>),
    /// The host has refused a commit of these.
    Refused(Vec<String>),
}

/// The Git job's access to the cluster.
#[derive(Default)]
pub(crate) struct Api {
    pub(crate) helm: Helm,
    pub(crate) live: Mutex<Vec<LiveObject>>,
}

impl Process {
    /// Starts from the journal and the records of edits, with an empty local store.
    pub(crate) fn start(
        now: Now,
        disk: &Disk,
        records: &[Arc<[u8]>],
        host: &Host,
        api: &Arc<Api>,
    ) -> Self {
        let (store, (journal, recovered)) = (scratch(), disk.open());
        let (remote, path) = (Box::new(host.clone()), store.path().join("store"));
        let mut git_context =
            GitContext::new(target::identity(), remote, api.clone(), api.clone(), &path);
        git_context.use_push_log(Box::new(journal.clone()));

        let log = ChangeLog::default();
        log.add_target(&target::key());
        assert_eq!(log.restore_edits(records), 0);

        let mut process = Self {
            recorder: log.recorder(1, None),
            log,
            state: BranchState::new(target::identity(), target::settings(), Signature::default()),
            running: None,
            outcomes: Outcomes::default(),
            news: Vec::new(),
            git_context,
            journal,
            next: recovered.next,
            _store: store,
        };
        process
            .state
            .ledger()
            .use_key(model::keep_live::DigestKey::new(&[1; 32]));
        for kept in &recovered.deliveries {
            process.outcomes.accept(kept.number, &kept.delivery);
        }

        process
            .outcomes
            .saves
            .extend(recovered.saves.iter().map(|save| save.number));

        let first = match recovered.deliveries.is_empty() && recovered.saves.is_empty() {
            true => Event::Deadline,
            false => Event::Recovered {
                deliveries: recovered.deliveries,
                sent: recovered.sent,
                saves: recovered.saves,
            },
        };
        process.feed(now, first);
        process
    }

    /// Journals a change, and returns the event that delivers it.
    pub(crate) fn accept(&mut self, now: Now, delivery: Delivery) -> Event {
        let number = self.next;
        self.next = number.next();
        self.outcomes.accept(number, &delivery);
        self.journal.record(Entry::Accepted {
            number,
            folder: self.state.folder_of(&delivery.target),
            base: self.state.base_of(&delivery.target),
            arrived: now.wall,
            delivery: &delivery,
        });

        Event::Received {
            arrived: now,
            message: BranchMessage::Deliver(Box::new(Accepted { number, delivery })),
        }
    }

    /// Journals a save, and returns the event that delivers it.
    pub(crate) fn accept_save(&mut self, now: Now, save: Arc<Save>) -> Event {
        let number = self.next;
        self.next = number.next();
        self.outcomes.saves.insert(number);
        let accepted = AcceptedSave {
            number,
            arrived: now.wall,
            save,
        };
        self.journal.record(Entry::Save(&accepted));

        Event::Received {
            arrived: now,
            message: BranchMessage::Save(accepted),
        }
    }

    /// Runs the requested cycle. The state machine does not know its outcome yet.
    pub(crate) fn run_cycle(&mut self) -> Option<CycleOutcome> {
        let request = self.running.take()?;
        let outcome = self.git_context.run(request.clone());

        let versions = |numbers: &Numbers| {
            let changes = numbers
                .iter()
                .filter_map(|number| self.outcomes.open.get(&number));
            Vec::from_iter(changes.map(|(_, version)| version.clone()))
        };
        let drafts = request.drafts.iter().map(|draft| &draft.numbers);
        let all = Vec::from_iter(
            drafts
                .chain(request.pending.iter().map(|write| &write.numbers))
                .flat_map(versions),
        );
        if outcome.refused.is_some() {
            self.news.push(News::Refused(all));
        } else if outcome.cycle_error.is_some() {
            // After a refusal only the held edits wait, and their reports say so.
            self.news.push(News::Delayed(all));
        }
        for (draft, decided) in request.drafts.iter().zip(&outcome.drafts) {
            if matches!(decided.result, DraftResult::FolderRefused(_)) {
                self.news.push(News::Delayed(versions(&draft.numbers)));
            }
        }
        Some(outcome)
    }

    pub(crate) fn feed(&mut self, now: Now, event: Event) {
        let known_tip = self.state.known_tip();
        let effects = self.state.step(now, event);
        let mut reports = self.recorder.exchange(self.state.ledger());
        reports.retain(|it| {
            !it.topics
                .is_disjoint(&[Topic::Reported, Topic::Ignored].into())
        });
        self.outcomes.check(&effects, &reports);
        let reports = reports.into_iter();
        self.news
            .extend(reports.map(|report| News::Report(report, known_tip.clone())));

        let mut is_permit_requested = false;
        for effect in effects {
            match effect {
                Effect::RequestPermit => is_permit_requested = true,
                Effect::RunCycle(request) => {
                    assert!(
                        self.running.replace(*request).is_none(),
                        "two cycles at once"
                    );
                }
                Effect::Settle(all) => all
                    .iter()
                    .for_each(|settled| self.journal.record(Entry::Settled(settled))),
                Effect::Announce(occurrence) => self.news.push(News::Announced(occurrence)),
                Effect::Dropped(_) | Effect::Stopped { .. } => {}
            }
        }
        if is_permit_requested {
            self.feed(now, Event::PermitGranted);
        }
    }
}

impl Catalogs for Api {
    fn of(&self, _: &TargetKey) -> Arc<TypeCatalog> {
        Arc::new(target::catalog())
    }

    fn list(
        &self,
        _: &TargetKey,
        served: &ServedType,
        _: Option<&Namespace>,
        name: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        let live = self.live.lock().unwrap();
        let of_type = live
            .iter()
            .filter(|object| object.served.type_id == served.type_id);
        let named = of_type
            .filter(|object| name.is_none_or(|name| object.value["metadata"]["name"] == name));
        Ok(named
            .map(|object| model::sanitize::sanitize(object).unwrap())
            .collect())
    }

    fn helm(&self, _: &TargetKey) -> Option<Box<dyn helm::Program>> {
        Some(Box::new(self.helm.clone()))
    }
}

impl Keyring for Api {
    fn encryption(&self, _: &TargetKey) -> Option<Arc<Encryption>> {
        None
    }
}
