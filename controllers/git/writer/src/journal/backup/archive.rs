//! The journals of a backup as one compressed text. This is a stored format: gzip, of a frame for each record, which
//! has the UID of its journal, a line break and the record.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use model::{Change, Uid};

use crate::journal::entry::{self, Record};
use crate::journal::{EncodedRecord, edit_records, frame};

/// What gzip may add to its input: its own header, and that of each block.
const OVERHEAD: usize = 4 << 10;
/// More text than this is taken for damage.
const MAX_TEXT_BYTES: u64 = 512 << 20;

type Journals = BTreeMap<Uid, Vec<EncodedRecord>>;

/// The records that fit into a store.
pub struct Archive {
    pub bytes: Vec<u8>,
    /// The journals of branches of which it lacks records.
    pub(super) incomplete: BTreeSet<Uid>,
}

/// The order in which records get their place.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    /// A header or a push, without which the others are lost or repeated.
    Bookkeeping,
    /// Nothing else restores an edit that its applier has reverted.
    Edit,
    /// A snapshot restores it, without its author.
    Mirrored,
    /// The record of an edit from an earlier release, until it is in its own Secrets.
    History,
}

impl Priority {
    /// Returns how much of a journal gets its place first, so that the backlog of one tenant cannot push out another.
    fn share(self, capacity: usize, journals: usize) -> usize {
        match self {
            Self::Bookkeeping => usize::MAX,
            Self::Edit | Self::Mirrored => capacity / 2 / journals,
            Self::History => capacity / 3,
        }
    }

    fn of(journal: &Uid, record: &[u8]) -> Self {
        if journal.as_str() == edit_records::NAME {
            return Self::History;
        }
        match entry::decode(record, None) {
            Record::Header(_) | Record::Sent(_) => Self::Bookkeeping,
            Record::Accepted(write) => match &write.delivery.change {
                Change::Upsert { object, .. } if object.changed_fields().is_none() => {
                    Self::Mirrored
                }
                _ => Self::Edit,
            },
            _ => Self::Edit,
        }
    }
}

impl Archive {
    pub(super) fn of(journals: &Journals, capacity: usize) -> Self {
        let records = journals
            .iter()
            .flat_map(|(uid, records)| records.iter().map(move |record| (uid, record)));
        let size = records.clone().map(|(uid, it)| framed_size(uid, it));
        let fits = size.sum::<usize>() + OVERHEAD <= capacity;
        let (mut used, count) = (BTreeMap::<&Uid, usize>::new(), journals.len());
        let mut records = Vec::from_iter(records.map(|(uid, record)| {
            if fits {
                return (false, Priority::Edit, uid, record);
            }
            let (priority, used) = (Priority::of(uid, record), used.entry(uid).or_default());
            *used += framed_size(uid, record);
            let is_beyond_share = *used > priority.share(capacity, count);
            (is_beyond_share, priority, uid, record)
        }));
        records.sort_by_key(|(is_beyond_share, priority, ..)| (*is_beyond_share, *priority));

        let mut encoder = Encoder::new(capacity);
        // A journal keeps its oldest changes. One after a gap could replace a value that was never written.
        let mut cut = BTreeSet::new();
        for (_, priority, uid, record) in records {
            if !cut.contains(&(uid, priority)) && !encoder.add(uid, record) {
                cut.insert((uid, priority));
            }
        }
        cut.retain(|(_, priority)| *priority != Priority::History);
        Self {
            bytes: encoder.finish(),
            incomplete: cut.into_iter().map(|(uid, _)| uid.clone()).collect(),
        }
    }

    /// Returns whether it has every unpushed change.
    pub fn is_complete(&self) -> bool {
        self.incomplete.is_empty()
    }
}

fn framed_size(journal: &Uid, record: &[u8]) -> usize {
    frame::HEAD + journal.as_str().len() + 1 + record.len()
}

/// Compresses records up to a size.
struct Encoder {
    gzip: GzEncoder<Vec<u8>>,
    capacity: usize,
    /// The size of the output if nothing since the last flush could be compressed.
    worst_size: usize,
}

impl Encoder {
    const INFALLIBLE: &str = "because a vector takes every write";

    fn new(capacity: usize) -> Self {
        Self {
            gzip: GzEncoder::new(Vec::new(), Compression::fast()),
            capacity,
            worst_size: OVERHEAD,
        }
    }

    /// Returns `false` if the record may not fit.
    fn add(&mut self, journal: &Uid, record: &[u8]) -> bool {
        let size = framed_size(journal, record);
        if self.worst_size + size > self.capacity {
            self.gzip.flush().expect(Self::INFALLIBLE);
            self.worst_size = self.gzip.get_ref().len() + OVERHEAD;
        }
        if self.worst_size + size > self.capacity {
            return false;
        }

        let mut framed = Vec::with_capacity(size);
        frame::put(
            &mut framed,
            &[journal.as_str().as_bytes(), b"\n", record].concat(),
        );
        self.gzip.write_all(&framed).expect(Self::INFALLIBLE);
        self.worst_size += size;
        true
    }

    fn finish(self) -> Vec<u8> {
        self.gzip.finish().expect(Self::INFALLIBLE)
    }
}

pub(super) fn read(bytes: &[u8]) -> Result<Journals, String> {
    let damaged = || "the journal's Secrets are damaged".to_owned();
    let mut text = Vec::new();
    if !bytes.is_empty() {
        let mut decoder = GzDecoder::new(bytes).take(MAX_TEXT_BYTES);
        decoder.read_to_end(&mut text).map_err(|_| damaged())?;
    }
    let reading = frame::read(&text);
    if reading.torn > 0 || !reading.damaged.is_empty() {
        return Err(damaged());
    }

    let mut journals = Journals::new();
    for frame in reading.frames {
        let mut parts = text[frame.record].splitn(2, |byte| *byte == b'\n');
        let name = parts.next().and_then(|it| str::from_utf8(it).ok());
        let uid = name.and_then(|it| Uid::new(it).ok());
        let (uid, record) = uid.zip(parts.next()).ok_or_else(damaged)?;
        journals.entry(uid).or_default().push(record.into());
    }
    Ok(journals)
}
