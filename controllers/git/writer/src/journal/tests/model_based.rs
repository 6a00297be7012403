//! Random entries, store failures, rollbacks and restarts, compared with a list of what is unsettled.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use super::*;
use crate::cycle::Fence;
use crate::journal::external::{ExternalStore, ExternalUpdate, Records, StoreError};

#[derive(Debug, Clone)]
enum Step {
    Accept {
        is_secret: bool,
    },
    Send,
    Settle(Index),
    Flush,
    /// Until the next `Fail`: no failures, failures before a write, or failures after it.
    Fail(Option<bool>),
    /// The store returns to its content after an earlier step.
    RollBack(Index),
    Restart,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        4 => any::<bool>().prop_map(|is_secret| Step::Accept { is_secret }),
        1 => Just(Step::Send),
        3 => any::<Index>().prop_map(Step::Settle),
        6 => Just(Step::Flush),
        2 => any::<Option<bool>>().prop_map(Step::Fail),
        1 => any::<Index>().prop_map(Step::RollBack),
        1 => Just(Step::Restart),
    ];
    proptest::collection::vec(step, 0..50)
}

/// The storage behind a store.
trait Backend {
    type Snapshot;
    fn open(&self) -> Box<dyn Store>;
    fn records(&self) -> Vec<EncodedRecord>;
    fn snapshot(&self) -> Self::Snapshot;
    fn restore(&self, snapshot: &Self::Snapshot);
}

impl Backend for Fixture {
    type Snapshot = Vec<u8>;

    fn open(&self) -> Box<dyn Store> {
        Box::new(FileStore::new(&self.path()))
    }

    fn records(&self) -> Vec<EncodedRecord> {
        file::read(&self.path(), &mut Vec::new()).unwrap()
    }

    fn snapshot(&self) -> Vec<u8> {
        self.bytes()
    }

    fn restore(&self, snapshot: &Vec<u8>) {
        fs::remove_file(self.path()).unwrap();
        fs::write(self.path(), snapshot).unwrap();
    }
}

/// A token and records in memory. The tests of the Redis store cover its script.
#[derive(Clone, Default)]
struct Memory(Arc<Mutex<(String, Records)>>);

impl Memory {
    fn content(&self) -> MutexGuard<'_, (String, Records)> {
        self.0.lock().unwrap()
    }
}

impl Fence for Memory {
    fn allows_push(&self) -> bool {
        true
    }
}

impl ExternalStore for Memory {
    fn writer(&self, _: &Uid) -> Result<String, StoreError> {
        Ok(self.content().0.clone())
    }

    fn records(&self, _: &Uid) -> Result<Records, StoreError> {
        Ok(self.content().1.clone())
    }

    fn update(&self, _: &Uid, update: &ExternalUpdate) -> Result<bool, StoreError> {
        let (token, records) = &mut *self.content();
        if *token != update.expected {
            return Ok(false);
        }
        token.clone_from(&update.writer);
        records.retain(|name, _| !update.replace && !update.remove.contains(name));
        records.extend(update.put.clone());
        Ok(true)
    }

    fn delete(&self, _: &Uid) -> Result<(), StoreError> {
        *self.content() = Default::default();
        Ok(())
    }
}

impl Backend for Memory {
    type Snapshot = (String, Records);

    fn open(&self) -> Box<dyn Store> {
        let journals = ExternalJournals {
            store: Arc::new(self.clone()),
            fence: Arc::new(self.clone()),
            recovery_timeout: Duration::ZERO,
        };
        journals.open(&owner("one").uid)
    }

    fn records(&self) -> Vec<EncodedRecord> {
        self.content().1.values().cloned().collect()
    }

    fn snapshot(&self) -> Self::Snapshot {
        self.content().clone()
    }

    fn restore(&self, snapshot: &Self::Snapshot) {
        self.content().clone_from(snapshot);
    }
}

/// A store whose writes fail on request; with `Some(true)`, after they were applied.
struct Faulty(Box<dyn Store>, Arc<Mutex<Option<bool>>>);

impl Faulty {
    fn write<T>(
        &mut self,
        write: impl FnOnce(&mut dyn Store) -> Result<T, JournalError>,
    ) -> Result<T, JournalError> {
        let Some(is_applied) = *self.1.lock().unwrap() else {
            return write(self.0.as_mut());
        };
        if is_applied {
            write(self.0.as_mut())?;
        }
        Err(StoreError("injected".to_owned()).into())
    }
}

impl Store for Faulty {
    fn load(&mut self, losses: &mut Vec<String>) -> Result<Vec<EncodedRecord>, JournalError> {
        self.0.load(losses)
    }

    fn append(&mut self, update: &Update) -> Result<bool, JournalError> {
        self.write(|store| store.append(update))
    }

    fn rewrite(&mut self, update: &Update) -> Result<(), JournalError> {
        self.write(|store| store.rewrite(update))
    }

    fn clear(&mut self) {
        self.0.clear();
    }
}

/// The unsettled changes, and the pushes that contain any.
#[derive(Debug, Default, PartialEq)]
struct Unsettled(BTreeMap<DeliveryNumber, Delivery>, Vec<Sent>);

impl From<Recovered> for Unsettled {
    fn from(recovered: Recovered) -> Self {
        assert_eq!(recovered.losses, [""; 0]);
        let writes = recovered.deliveries.into_iter();
        Self(
            writes.map(|write| (write.number, write.delivery)).collect(),
            recovered.sent,
        )
    }
}

fn check(backend: &impl Backend, steps: Vec<Step>) {
    let fault = Arc::new(Mutex::new(None));
    let key = status_store::Publisher::new(Some(key(1))).reader();
    let open = || {
        Journal::new(
            owner("one"),
            key.clone(),
            Box::new(Faulty(backend.open(), Arc::clone(&fault))),
        )
    };
    let stored = || Unsettled::from(open().log().load(backend.records()));
    let mut journal = open();
    let mut next = journal.recover().next;
    let mut expected = Unsettled::default();
    let mut snapshots = Vec::new();
    for (index, step) in steps.into_iter().enumerate() {
        snapshots.push(backend.snapshot());
        match step {
            Step::Accept { is_secret } => {
                let kind = if is_secret { "Secret" } else { "ConfigMap" };
                let delivery = delivery(kind, "x", &index.to_string(), "alice");
                journal.log().record(Entry::Accepted {
                    number: next,
                    folder: None,
                    base: None,
                    arrived: 0,
                    delivery: &delivery,
                });
                assert_eq!(
                    expected.0.insert(next, delivery),
                    None,
                    "a number was reused"
                );
                next = next.next();
            }
            Step::Send | Step::Settle(_) if expected.0.is_empty() => {}
            Step::Send => {
                let sent = Sent {
                    windows: Vec::new(),
                    commit: model::CommitId::new(format!("{index:040}")).unwrap(),
                    on: None,
                    numbers: expected.0.keys().copied().collect(),
                    saves: Vec::new(),
                };
                journal.log().record(Entry::Sent(&sent));
                expected.1.push(sent);
            }
            Step::Settle(which) => {
                let Unsettled(writes, pushes) = &mut expected;
                let number = *writes.keys().nth(which.index(writes.len())).unwrap();
                let (numbers, how) = (Numbers::one(number), Settlement::Published);
                journal
                    .log()
                    .record(Entry::Settled(&Settled { numbers, how }));
                writes.remove(&number);
                pushes.retain(|sent| writes.keys().any(|number| sent.numbers.contains(*number)));
            }
            Step::Flush => {
                let result = journal.flush();
                assert_eq!(
                    result.is_ok(),
                    fault.lock().unwrap().is_none(),
                    "{result:?}"
                );
                if result.is_ok() {
                    assert_eq!(stored(), expected, "after step {index}");
                }
            }
            Step::Fail(how) => *fault.lock().unwrap() = how,
            Step::RollBack(to) => backend.restore(to.get(&snapshots)),
            Step::Restart => {
                expected = stored();
                journal = open();
                let recovered = journal.recover();
                next = recovered.next;
                assert_eq!(Unsettled::from(recovered), expected);
            }
        }
    }
}

fn config(cases: u32) -> ProptestConfig {
    let mut config = ProptestConfig::with_cases(cases);
    // `PROPTEST_RNG_SEED` chooses another one.
    if config.rng_seed == RngSeed::Random {
        config.rng_seed = RngSeed::Fixed(1);
    }
    config
}

proptest! {
    #![proptest_config(config(128))]
    #[test]
    fn after_every_successful_flush_a_shared_store_has_exactly_the_unsettled_records(steps in steps()) {
        check(&Memory::default(), steps);
    }
}

proptest! {
    #![proptest_config(config(32))]
    #[test]
    fn after_every_successful_flush_a_file_has_exactly_the_unsettled_records(steps in steps()) {
        check(&Fixture::new(), steps);
    }
}
