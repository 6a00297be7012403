//! The file journal under truncation, corruption, a full disk and deletion.

mod backup;
mod edit_records;
mod edits;
mod formats;
mod locking;
mod model_based;

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::sanitize::sanitize;
use model::{
    Author, Change, Collection, Identity, LiveObject, Namespace, ObjectName, Operation,
    RepositoryUrl, Scope, Selector, ServedType, TargetKey, TypeId,
};
use proptest::prelude::*;
use sops::FingerprintKey;

use super::*;

/// A journal in a temporary directory.
struct Fixture {
    folder: tempfile::TempDir,
    key: Option<JournalKey>,
}

impl Fixture {
    fn new() -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            key: Some(key(1)),
        }
    }

    fn path(&self) -> PathBuf {
        self.folder.path().join("journals/a-uid")
    }

    fn journal(&self) -> Journal {
        self.journal_of("one")
    }

    fn journal_of(&self, repository: &str) -> Journal {
        let key = status_store::Publisher::new(self.key.clone()).reader();
        Journal::new(
            owner(repository),
            key,
            Box::new(FileStore::new(&self.path())),
        )
    }

    /// Opens and recovers the journal.
    fn start(&self) -> (Journal, Recovered) {
        let mut journal = self.journal();
        let recovered = journal.recover();
        (journal, recovered)
    }

    /// Starts on an empty disk and accepts the deliveries, numbered from one.
    fn with(deliveries: &[Delivery]) -> (Self, Journal) {
        let fixture = Self::new();
        let (mut journal, recovered) = fixture.start();
        assert!(recovered.error.is_none(), "{:?}", recovered.error);
        for (number, delivery) in (1..).zip(deliveries) {
            accept(&mut journal, number, delivery).unwrap();
        }
        (fixture, journal)
    }

    fn bytes(&self) -> Vec<u8> {
        fs::read(self.path()).unwrap()
    }
}

fn key(byte: u8) -> JournalKey {
    JournalKey::derive(&FingerprintKey::new(&[byte; FingerprintKey::BYTES]).unwrap())
}

fn owner(repository: &str) -> Owner {
    let url = format!("https://git.example.com/{repository}.git");
    Owner {
        uid: model::Uid::new("a-uid").unwrap(),
        provider_uid: model::Uid::new("b-uid").unwrap(),
        repository: RepositoryUrl::new(&url).unwrap().id(),
        branch: model::BranchName::new("main").unwrap(),
    }
}

fn accept(journal: &mut Journal, number: u64, delivery: &Delivery) -> Result<bool, JournalError> {
    let entry = Entry::Accepted {
        number: DeliveryNumber(number),
        folder: FolderPath::new("apps").ok(),
        base: None,
        arrived: 0,
        delivery,
    };
    let is_storable = journal.log().record(entry);
    journal.flush().map(|()| is_storable)
}

fn settle(journal: &mut Journal, numbers: impl IntoIterator<Item = u64>) {
    let settled = Settled {
        numbers: numbers.into_iter().map(DeliveryNumber).collect(),
        how: Settlement::Published,
    };
    journal.log().record(Entry::Settled(&settled));
    journal.flush().unwrap();
}

fn send(journal: &mut Journal, commit: char, numbers: impl IntoIterator<Item = u64>) -> Sent {
    let sent = Sent {
        windows: Vec::new(),
        commit: model::CommitId::new(commit.to_string().repeat(40)).unwrap(),
        on: None,
        saves: Vec::new(),
        numbers: numbers.into_iter().map(DeliveryNumber).collect(),
    };
    journal.log().record(Entry::Sent(&sent));
    journal.flush().unwrap();
    sent
}

fn delivery(kind: &str, name: &str, value: &str, by: &str) -> Delivery {
    let namespace = Namespace::new("team-a").unwrap();
    let type_id = TypeId::new("", format!("{}s", kind.to_lowercase()).as_str());
    let served = ServedType {
        type_id: type_id.clone(),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespaced: true,
        sensitive: kind == "Secret",
    };
    let object = serde_json::json!({
        "apiVersion": "v1", "kind": kind,
        "metadata": {"name": name, "namespace": "team-a", "resourceVersion": "7"},
        "data": {"password": value},
    });
    let live = LiveObject {
        served: Arc::new(served),
        value: object.as_object().unwrap().clone(),
    };
    Delivery {
        writer: model::Writer::User,
        target: TargetKey::new(namespace.clone(), ObjectName::new("demo").unwrap()),
        collection: Collection {
            type_id,
            scope: Scope::Namespace(namespace),
            selector: Selector::everything(),
        },
        change: Change::Upsert {
            object: Arc::new(sanitize(&live).unwrap().into()),
            operation: Operation::Update,
        },
        author: Author::Actor(Identity {
            username: by.to_owned(),
            display_name: None,
            email: None,
            impersonated_by: None,
            is_mapped: false,
            access_details: model::AccessDetails::default(),
            role: None,
            groups: model::Groups::default(),
        }),
        recovered: None,
        objection: None,
        owner: None,
    }
}

fn sample_deliveries(count: usize) -> Vec<Delivery> {
    (0..count)
        .map(|n| {
            let by = if n % 2 == 0 { "alice" } else { "bob" };
            delivery("ConfigMap", &format!("x{n}"), &"v".repeat(n), by)
        })
        .collect()
}

fn numbers(recovered: &Recovered) -> Vec<u64> {
    let deliveries = recovered.deliveries.iter();
    deliveries.map(|one| one.number.0).collect()
}

#[test]
fn only_unsettled_writes_are_recovered_with_their_authors() {
    let all = sample_deliveries(4);
    let (fixture, mut journal) = Fixture::with(&all);
    let first = send(&mut journal, '1', [1, 2]);
    settle(&mut journal, [1, 2]);
    let second = send(&mut journal, '2', [3]);
    drop(journal);
    let (mut journal, recovered) = fixture.start();
    assert_eq!(numbers(&recovered), [3, 4]);
    assert_eq!(recovered.deliveries[0].delivery, all[2]);
    assert_eq!(recovered.deliveries[1].delivery, all[3]);
    assert_eq!(recovered.deliveries[0].folder, FolderPath::new("apps").ok());
    assert_eq!(recovered.sent, [second]);
    assert_ne!(recovered.sent[0], first);
    assert_eq!(recovered.next, DeliveryNumber(5));
    settle(&mut journal, [3, 4]);
    drop(journal);
    assert_eq!(numbers(&fixture.start().1), [0; 0]);
}

#[test]
fn a_truncated_journal_replays_every_complete_record_once() {
    let (fixture, mut journal) = Fixture::with(&sample_deliveries(5));
    let ends: Vec<usize> = frame::read(&fixture.bytes())
        .frames
        .iter()
        .map(|frame| frame.span.end)
        .collect();
    send(&mut journal, '1', [2, 3]);
    settle(&mut journal, [2]);
    drop(journal);
    let whole = fixture.bytes();
    let (header, records) = ends.split_first().unwrap();
    let settled_at = frame::read(&whole).frames.last().unwrap().span.end;
    for cut in 0..=whole.len() {
        fs::write(fixture.path(), &whole[..cut]).unwrap();
        let mut losses = Vec::new();
        let stored = file::read(&fixture.path(), &mut losses).unwrap();
        let recovered = fixture.journal().log().load(stored);
        losses.extend(recovered.losses.clone());
        let mut expected: Vec<u64> = (1..)
            .zip(records)
            .filter(|(_, end)| **end <= cut)
            .map(|(number, _)| number)
            .collect();
        if cut == settled_at {
            expected.retain(|number| *number != 2);
        }
        assert_eq!(numbers(&recovered), expected, "cut at {cut}");
        assert_eq!(losses.is_empty(), cut == 0 || cut >= *header);
        // A second recovery gives the same result. Only some offsets are checked, because each needs an fsync.
        if cut % 97 == 0 {
            fixture.start();
            assert_eq!(numbers(&fixture.start().1), expected, "cut at {cut}, twice");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), cases: 64, ..ProptestConfig::default() })]
    #[test]
    fn corruption_is_reported_and_intact_records_are_recovered(
        at in any::<prop::sample::Index>(),
        noise in proptest::collection::vec(1_u8.., 1..200),
    ) {
        let all = sample_deliveries(6);
        let (fixture, journal) = Fixture::with(&all);
        drop(journal);
        let mut bytes = fixture.bytes();
        let frames = frame::read(&bytes).frames;
        let header = frames[0].span.end;
        let at = header + at.index(bytes.len() - header);
        let hit = at..(at + noise.len()).min(bytes.len());
        for (byte, noise) in bytes[at..].iter_mut().zip(&noise) {
            *byte ^= noise;
        }
        fs::write(fixture.path(), &bytes).unwrap();
        let (_, recovered) = fixture.start();
        let whole = |number: &u64| {
            let span = &frames[usize::try_from(*number).unwrap()].span;
            span.end <= hit.start || hit.end <= span.start
        };
        prop_assert_eq!(numbers(&recovered), (1..=6).filter(whole).collect::<Vec<_>>());
        for one in &recovered.deliveries {
            let index = usize::try_from(one.number.0 - 1).unwrap();
            prop_assert_eq!(&one.delivery, &all[index]);
        }
        let in_the_middle = hit.end <= frames[6].span.start;
        prop_assert!(!in_the_middle || !recovered.losses.is_empty());
    }
}

#[test]
fn a_secret_is_stored_encrypted_and_needs_its_key_to_recover() {
    let secret = delivery("Secret", "db", "b3JjaGlkLW9yY2hpZA==", "alice");
    let (mut fixture, journal) = Fixture::with(std::slice::from_ref(&secret));
    drop(journal);
    let text = String::from_utf8_lossy(&fixture.bytes()).into_owned();
    for needle in ["b3JjaGlkLW9yY2hpZA", "orchid", "password"] {
        assert!(!text.contains(needle), "{needle}");
    }
    let (_, recovered) = fixture.start();
    assert_eq!(recovered.deliveries[0].delivery, secret);
    fixture.key = Some(key(2));
    let (mut journal, recovered) = fixture.start();
    assert!(recovered.deliveries.is_empty());
    assert!(
        recovered.losses[0].contains("cannot be decrypted"),
        "{recovered:?}"
    );
    assert_eq!(
        recovered.next,
        DeliveryNumber(2),
        "its number is not given again"
    );
    assert!(accept(&mut journal, 2, &secret).unwrap());
    drop(journal);
    fixture.key = None;
    let (mut journal, _) = fixture.start();
    assert!(!accept(&mut journal, 3, &secret).unwrap());
    let removal = Delivery {
        change: Change::Remove {
            id: secret.object_id().clone(),
            served: Arc::clone(secret.change.served()),
            resource_version: "8".to_owned(),
            timing: model::Timing::default(),
        },
        ..secret
    };
    assert!(accept(&mut journal, 4, &removal).unwrap());
    drop(journal);
    assert_eq!(numbers(&fixture.start().1), [4]);
}

#[test]
fn numbers_of_pushed_but_unjournaled_changes_are_not_reused() {
    let (fixture, mut journal) = Fixture::with(&sample_deliveries(1));
    // The second change was accepted without being journaled, and pushed with the first.
    send(&mut journal, 'a', [1, 2]);
    drop(journal);
    let (_, recovered) = fixture.start();
    assert_eq!(numbers(&recovered), [1]);
    assert_eq!(recovered.next, DeliveryNumber(3));
}

#[test]
fn an_unreadable_journal_is_renamed_not_overwritten() {
    let (fixture, journal) = Fixture::with(&sample_deliveries(2));
    drop(journal);
    let kept = fixture.bytes();
    // A directory at that path makes the read fail. The original content is restored afterwards.
    let elsewhere = fixture.path().with_extension("elsewhere");
    fs::rename(fixture.path(), &elsewhere).unwrap();
    fs::create_dir(fixture.path()).unwrap();
    let (mut journal, recovered) = fixture.start();
    assert!(recovered.error.is_some() && recovered.deliveries.is_empty());
    fs::remove_dir(fixture.path()).unwrap();
    fs::rename(&elsewhere, fixture.path()).unwrap();
    journal.flush().unwrap();
    accept(&mut journal, 7, &sample_deliveries(1)[0]).unwrap();
    assert_eq!(
        fs::read(fixture.path().with_extension("unread")).unwrap(),
        kept
    );
    drop(journal);
    assert_eq!(numbers(&fixture.start().1), [7]);
}

#[test]
fn a_sensitive_change_is_stored_once_there_is_a_key() {
    let fixture = Fixture::new();
    let keys = status_store::Publisher::new(None);
    let mut journal = Journal::new(
        owner("one"),
        keys.reader(),
        Box::new(FileStore::new(&fixture.path())),
    );
    assert!(journal.recover().error.is_none());
    let secret = delivery("Secret", "db", "hunter2", "alice");
    assert!(!accept(&mut journal, 1, &secret).unwrap());
    assert!(!accept(&mut journal, 2, &secret).unwrap());
    settle(&mut journal, [1]);
    assert!(journal.log().has_unkeyed());
    keys.set(Some(key(1)));
    journal.flush().unwrap();
    assert!(!journal.log().has_unkeyed());
    drop(journal);
    assert_eq!(numbers(&fixture.start().1), [2]);
}

#[test]
fn writes_of_another_repository_are_never_replayed() {
    let (fixture, journal) = Fixture::with(&sample_deliveries(2));
    drop(journal);
    let mut other = fixture.journal_of("another");
    let recovered = other.recover();
    assert!(recovered.deliveries.is_empty());
    assert!(
        recovered.losses[0].contains("belongs to branch"),
        "{recovered:?}"
    );
    drop(other);
    assert_eq!(
        numbers(&fixture.start().1),
        [0; 0],
        "they are gone for good"
    );
}

#[test]
fn a_summary_counts_unsettled_writes_without_the_key_or_changing_the_file() {
    let (fixture, mut journal) = Fixture::with(&sample_deliveries(3));
    settle(&mut journal, [2]);
    drop(journal);
    let before = fixture.bytes();
    let left = FileStore::summary(&fixture.path()).unwrap();
    assert_eq!((left.unsettled, left.owner), (2, Some(owner("one"))));
    assert_eq!(fixture.bytes(), before);
    let none = FileStore::summary(&fixture.folder.path().join("nothing")).unwrap();
    assert_eq!(none, Summary::default());
}

#[test]
fn settled_records_are_compacted_away() {
    let (fixture, mut journal) = Fixture::with(&[]);
    let empty = fixture.bytes();
    let change = delivery("ConfigMap", "x", &"v".repeat(4_000), "alice");
    let mut longest = 0;
    for round in 0..50 {
        let first = round * 20 + 2;
        for number in first..first + 20 {
            accept(&mut journal, number, &change).unwrap();
        }
        // One write of each round stays until the next.
        settle(&mut journal, first - 1..first + 19);
        longest = longest.max(fixture.bytes().len());
    }
    assert!(longest < 1_400_000, "{longest}");
    settle(&mut journal, [1001]);
    assert_eq!(fixture.bytes(), empty);
}

#[test]
fn appends_after_truncation_survive_and_a_lost_truncation_recovers_the_push() {
    let all = sample_deliveries(3);
    let (fixture, mut journal) = Fixture::with(&all[..2]);
    let sent = send(&mut journal, 'c', [1, 2]);
    let before = fixture.bytes();
    settle(&mut journal, [1, 2]);
    assert!(fixture.bytes().len() < before.len());
    accept(&mut journal, 3, &all[2]).unwrap();
    drop(journal);
    let (journal, recovered) = fixture.start();
    assert_eq!(numbers(&recovered), [3]);
    assert_eq!(recovered.losses, [""; 0]);
    drop(journal);
    // Simulate a crash before the truncation reached the disk.
    fs::write(fixture.path(), before).unwrap();
    let (_, recovered) = fixture.start();
    assert_eq!(numbers(&recovered), [1, 2]);
    assert_eq!(recovered.sent, [sent]);
}

#[test]
fn a_deleted_journal_file_is_recreated_with_its_records() {
    let all = sample_deliveries(3);
    let (fixture, mut journal) = Fixture::with(&all[..2]);
    fs::remove_dir_all(fixture.path().parent().unwrap()).unwrap();
    accept(&mut journal, 3, &all[2]).unwrap();
    let lock = File::open(fixture.path().with_extension("lock")).unwrap();
    assert!(lock.try_lock().is_err(), "it has one writer all the same");
    drop(journal);
    assert_eq!(numbers(&fixture.start().1), [1, 2, 3]);
}

#[test]
fn a_full_disk_is_reported_and_the_journal_recovers_afterwards() {
    let all = sample_deliveries(3);
    let (fixture, journal) = Fixture::with(&all[..1]);
    drop(journal);
    let successor = fixture.path().with_extension("new");
    symlink("/dev/full", &successor).unwrap();
    let (mut journal, recovered) = fixture.start();
    assert_eq!(numbers(&recovered), [1], "what is there can be read");
    let error = recovered.error.unwrap().to_string();
    assert!(error.contains("writing the replacement for"), "{error}");
    assert!(error.contains("free space"), "{error}");
    accept(&mut journal, 2, &all[1]).unwrap_err();
    fs::remove_file(&successor).unwrap();
    journal.flush().unwrap();
    accept(&mut journal, 3, &all[2]).unwrap();
    drop(journal);
    assert_eq!(numbers(&fixture.start().1), [1, 2, 3]);
}

#[test]
fn the_journal_file_is_readable_only_by_its_owner() {
    use std::os::unix::fs::PermissionsExt;
    let (fixture, _journal) = Fixture::with(&sample_deliveries(1));
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&fixture.path()), 0o600);
    assert_eq!(mode(fixture.path().parent().unwrap()), 0o700);
}
