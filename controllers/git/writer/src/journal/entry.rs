//! Encoding and decoding of journal records.
//!
//! A change of a sensitive object is encrypted as a whole, including its digests; only its number is in plain text. So
//! is every change in a folder that people own, because only its plan can find a secret that was pasted into it. A
//! delete carries no content and is written like any other record.

use manifests::text_check::passwords;
use model::{Change, Delivery};
use rand::Rng as _;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use writer_state::save::AcceptedSave;

use super::{
    DeliveryNumber, EncodedRecord, JournalKey, Numbers, Owner, RecoveredDelivery, Sent, Settled,
    Settlement,
};

/// Record kinds. A number is never reused.
const OWNER: u8 = 1;
const ACCEPTED: u8 = 2;
const ACCEPTED_ENCRYPTED: u8 = 3;
const SENT: u8 = 4;
const SETTLED: u8 = 5;
const SAVE: u8 = 6;

/// Format version. Other versions are not read.
pub(super) const VERSION: u32 = 1;

/// The first record: the format version and the journal's owner.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) version: u32,
    pub(super) owner: Owner,
}

/// A record, read back.
#[derive(Debug)]
pub(super) enum Record {
    Header(Header),
    Accepted(Box<RecoveredDelivery>),
    Save(AcceptedSave),
    Sent(Sent),
    Settled(Settled),
    /// Its content cannot be decrypted.
    Locked(DeliveryNumber),
    /// The record cannot be decoded.
    Unreadable,
}

pub(super) fn header(owner: &Owner) -> EncodedRecord {
    let (version, owner) = (VERSION, owner.clone());
    plain(OWNER, &Header { version, owner })
}

/// Returns `None` for a change that must be encrypted if there is no key.
pub(super) fn accepted(
    write: &RecoveredDelivery,
    key: Option<&JournalKey>,
) -> Option<EncodedRecord> {
    match key {
        Some(key) if may_hold_secrets(&write.delivery) => Some(encrypted(write, key)),
        None if has_known_secret(&write.delivery) => None,
        _ => Some(plain(ACCEPTED, write)),
    }
}

/// Returns a loaded record, encrypted if an earlier release or a process without the key has left it in plain text.
pub(super) fn protected(
    record: EncodedRecord,
    write: &RecoveredDelivery,
    key: Option<&JournalKey>,
) -> EncodedRecord {
    let is_exposed = record.first() == Some(&ACCEPTED) && may_hold_secrets(&write.delivery);
    match key {
        Some(key) if is_exposed => encrypted(write, key),
        _ => record,
    }
}

fn encrypted(write: &RecoveredDelivery, key: &JournalKey) -> EncodedRecord {
    let plaintext = zeroize::Zeroizing::new(json(write));
    let number = write.number.0.to_le_bytes();
    let mut random = |bytes: &mut [u8]| rand::rng().fill_bytes(bytes);
    let encrypted = key.encrypt(&plaintext, &number, &mut random);
    [&[ACCEPTED_ENCRYPTED], number.as_slice(), &encrypted]
        .concat()
        .into()
}

pub(super) fn save(save: &AcceptedSave) -> EncodedRecord {
    plain(SAVE, save)
}

pub(super) fn sent(sent: &Sent) -> EncodedRecord {
    plain(SENT, sent)
}

pub(super) fn settled(numbers: Numbers) -> EncodedRecord {
    // The format requires the field, but no reader uses it.
    let how = Settlement::Published;
    plain(SETTLED, &Settled { numbers, how })
}

fn plain(kind: u8, value: &impl Serialize) -> EncodedRecord {
    [&[kind], json(value).as_slice()].concat().into()
}

/// Reads a record.
pub(super) fn decode(record: &[u8], key: Option<&JournalKey>) -> Record {
    let Some((&kind, bytes)) = record.split_first() else {
        return Record::Unreadable;
    };
    let read = match kind {
        OWNER => serde_json::from_slice(bytes).ok().map(Record::Header),
        ACCEPTED => serde_json::from_slice(bytes).ok().map(Record::Accepted),
        ACCEPTED_ENCRYPTED => unlock(bytes, key),
        SAVE => serde_json::from_slice(bytes).ok().map(Record::Save),
        SENT => serde_json::from_slice(bytes).ok().map(Record::Sent),
        SETTLED => serde_json::from_slice(bytes).ok().map(Record::Settled),
        _ => None,
    };
    read.unwrap_or(Record::Unreadable)
}

fn unlock(bytes: &[u8], key: Option<&JournalKey>) -> Option<Record> {
    let (place, encrypted) = bytes.split_first_chunk::<8>()?;
    let number = DeliveryNumber(u64::from_le_bytes(*place));
    let opened = key.and_then(|key| key.open(encrypted, place));
    let read = opened.and_then(|plain| serde_json::from_slice(&plain).ok());
    Some(read.map_or(Record::Locked(number), Record::Accepted))
}

fn may_hold_secrets(delivery: &Delivery) -> bool {
    match &delivery.change {
        Change::Upsert { object, .. } => {
            object.is_sensitive() || delivery.is_upsert_in_owned_folder()
        }
        Change::Remove { .. } => false,
    }
}

/// Returns whether it is better to risk the change than to store it in plain text.
fn has_known_secret(delivery: &Delivery) -> bool {
    let Change::Upsert { object, .. } = &delivery.change else {
        return false;
    };
    let has_credential = |state: Value| passwords::is_added(&Value::Null, &state);
    object.is_sensitive()
        || (delivery.is_upsert_in_owned_folder()
            && (has_credential(object.value_with_withheld())
                || has_credential(object.before().value_with_withheld())))
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value)
        .expect("because names, numbers and JSON values can be written as JSON")
}
