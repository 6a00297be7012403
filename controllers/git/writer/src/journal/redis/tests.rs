//! The shared journal on a real Redis, over TLS.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::cycle::Fence;
use crate::journal::{
    DeliveryNumber, Entry, ExternalJournals, Journal, JournalError, JournalKey, Owner, Recovered,
    Sent, Settled, Settlement,
};
use model::{
    Author, BranchName, Change, Collection, CommitId, Delivery, Identity, LiveObject, Namespace,
    ObjectName, Operation, RepositoryUrl, Scope, Selector, ServedType, TargetKey, TypeId,
};
use status_store::Publisher;
use testkit::redis::{PASSWORD, Redis};

use super::*;

const PLAINTEXT: &str = "plover-91c4-value";

struct Lease(AtomicBool);

impl Fence for Lease {
    fn allows_push(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }
}

/// A process that has just acquired the Lease and read its journal.
struct Leader {
    lease: Arc<Lease>,
    journals: ExternalJournals,
    journal: Journal,
    recovered: Recovered,
}

impl Leader {
    fn start(redis: &Redis, branch: &str) -> Self {
        Self::start_as("", redis, branch)
    }

    fn start_as(username: &str, redis: &Redis, branch: &str) -> Self {
        tls_provider::install();
        let store = RedisStore::new(&RedisSettings {
            address: redis.tls_address(),
            username: username.to_owned(),
            password: Some(model::Secret::new(PASSWORD.to_owned())),
            database: 0,
            key_prefix: "test".to_owned(),
            tls: true,
            ca: Some(redis.authority().into()),
        });
        let lease = Arc::new(Lease(AtomicBool::new(true)));
        let journals = ExternalJournals {
            store: Arc::new(store.unwrap()),
            fence: lease.clone(),
            recovery_timeout: Duration::ZERO,
        };
        let owner = Owner {
            uid: uid(),
            provider_uid: uid(),
            repository: RepositoryUrl::new("https://git.test/a.git").unwrap().id(),
            branch: BranchName::new(branch).unwrap(),
        };
        let key = sops::FingerprintKey::new(&[1; sops::FingerprintKey::BYTES]).unwrap();
        let key = Publisher::new(Some(JournalKey::derive(&key)));
        let mut journal = Journal::new(owner, key.reader(), journals.open(&uid()));
        let recovered = journal.recover();
        Self {
            lease,
            journals,
            journal,
            recovered,
        }
    }

    /// Appends as the branch writer does.
    fn append(&mut self, entry: Entry<'_>) -> Result<(), JournalError> {
        assert!(self.journal.log().record(entry));
        self.journal.flush()
    }

    fn accept(&mut self, number: u64, kind: &str) -> Result<(), JournalError> {
        self.append(Entry::Accepted {
            number: DeliveryNumber(number),
            folder: None,
            base: None,
            arrived: 0,
            delivery: &delivery(kind),
        })
    }

    fn settle(&mut self, number: u64) -> Result<(), JournalError> {
        self.append(Entry::Settled(&Settled {
            numbers: [DeliveryNumber(number)].into_iter().collect(),
            how: Settlement::Published,
        }))
    }

    fn send(&mut self, number: u64) -> Sent {
        let sent = Sent {
            windows: Vec::new(),
            commit: CommitId::new(format!("{number:040}")).unwrap(),
            on: None,
            numbers: [DeliveryNumber(number)].into_iter().collect(),
            saves: Vec::new(),
        };
        self.append(Entry::Sent(&sent)).unwrap();
        sent
    }

    fn numbers(&self) -> Vec<u64> {
        self.recovered
            .deliveries
            .iter()
            .map(|one| one.number.0)
            .collect()
    }
}

fn uid() -> Uid {
    Uid::new("a-uid").unwrap()
}

fn delivery(kind: &str) -> Delivery {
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
        "apiVersion": "v1", "kind": kind, "data": {"key": format!("{kind}-{PLAINTEXT}")},
        "metadata": {"name": "app", "namespace": "team-a", "resourceVersion": "7"},
    });
    let live = LiveObject {
        served: Arc::new(served),
        value: object.as_object().unwrap().clone(),
    };
    Delivery {
        target: TargetKey::new(namespace.clone(), ObjectName::new("demo").unwrap()),
        collection: Collection {
            type_id,
            scope: Scope::Namespace(namespace),
            selector: Selector::everything(),
        },
        change: Change::Upsert {
            object: Arc::new(model::sanitize::sanitize(&live).unwrap().into()),
            operation: Operation::Update,
        },
        writer: model::Writer::User,
        author: Author::Actor(Identity {
            username: "alice".to_owned(),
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

#[test]
fn a_new_leader_gets_the_unsettled_writes_and_the_old_one_is_fenced() {
    let redis = Redis::start().unwrap();
    // The permissions that docs/operations/journal.md lists.
    let user = format!(
        "ACL SETUSER journal on >{PASSWORD} ~test:journal:* +eval +hget +hgetall +hset +hdel +del +expire"
    );
    redis.run(&user.split(' ').collect::<Vec<_>>()).unwrap();
    let mut old = Leader::start_as("journal", &redis, "main");
    for (number, kind) in [(1, "ConfigMap"), (9, "ConfigMap"), (10, "Secret")] {
        old.accept(number, kind).unwrap();
    }
    old.send(1);
    old.settle(1).unwrap();
    let in_doubt = old.send(9);
    let stored = redis.run(&["HVALS", "test:journal:v1:a-uid"]).unwrap();
    assert!(stored.contains(&format!("ConfigMap-{PLAINTEXT}")));
    assert!(!stored.contains(&format!("Secret-{PLAINTEXT}")));

    old.lease.0.store(false, Ordering::SeqCst);
    let mut new = Leader::start(&redis, "main");
    assert_eq!(new.numbers(), [9, 10]);
    assert_eq!(new.recovered.deliveries[0].delivery, delivery("ConfigMap"));
    assert_eq!(new.recovered.sent, [in_doubt]);
    assert_eq!(new.recovered.next, DeliveryNumber(11));
    new.settle(9).unwrap();
    assert!(matches!(
        old.accept(11, "ConfigMap"),
        Err(JournalError::Fenced)
    ));
    assert!(matches!(old.journal.flush(), Err(JournalError::Fenced)));
    assert!(matches!(
        old.journals.delete(&uid()),
        Err(JournalError::Fenced)
    ));

    let last = Leader::start_as("journal", &redis, "main");
    assert_eq!((last.numbers(), last.recovered.sent.len()), (vec![10], 0));
    assert_eq!(last.journals.delete(&uid()).unwrap(), 1);
    assert_eq!(redis.run(&["DBSIZE"]).unwrap().trim(), "0");
}

#[test]
fn a_redis_that_failed_or_lost_its_data_gets_the_journal_again() {
    let mut redis = Redis::start().unwrap();
    let mut leader = Leader::start(&redis, "main");
    leader.accept(1, "ConfigMap").unwrap();
    leader.accept(2, "ConfigMap").unwrap();
    redis.stop();
    let error = leader.accept(3, "ConfigMap").unwrap_err().to_string();
    assert!(error.starts_with("Redis at 127.0.0.1:"), "{error}");
    leader.settle(1).unwrap_err();
    let unread = Leader::start(&redis, "main").recovered;
    assert!(
        unread.error.is_some() && unread.losses.len() == 1,
        "{unread:?}"
    );
    redis.restart().unwrap();
    leader.journal.flush().unwrap();
    redis.restart().unwrap();
    leader.accept(4, "ConfigMap").unwrap();
    assert_eq!(Leader::start(&redis, "main").numbers(), [2, 3, 4]);

    let other = Leader::start(&redis, "other");
    assert_eq!(
        (other.numbers().len(), other.recovered.losses.len()),
        (0, 1)
    );
}

#[test]
fn a_redis_that_restarts_from_an_older_snapshot_is_rewritten_without_a_new_change() {
    let mut redis = Redis::start().unwrap();
    let mut leader = Leader::start(&redis, "main");
    leader.accept(1, "ConfigMap").unwrap();
    redis.run(&["SAVE"]).unwrap();
    leader.settle(1).unwrap();
    leader.accept(2, "ConfigMap").unwrap();
    redis.restart().unwrap();
    let fields = redis.run(&["HKEYS", "test:journal:v1:a-uid"]).unwrap();
    assert!(fields.contains("write-00000000000000000001"), "{fields}");
    leader.journal.flush().unwrap();
    assert_eq!(Leader::start(&redis, "main").numbers(), [2]);
}
