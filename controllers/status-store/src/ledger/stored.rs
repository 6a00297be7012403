//! Encodes the entries of edits for the next process. This is a stored format: one JSON object for each.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Millis;
use serde::{Deserialize, Serialize};

use super::entries::KEPT_FOR;
use super::{EditId, Entry, version_1};

const VERSION: u32 = 2;
/// The budget of all namespaces, before compression. Each gets at least an equal share.
const MAX_BYTES: usize = 1 << 20;

#[derive(Serialize, Deserialize)]
struct Record {
    version: u32,
    #[serde(flatten)]
    entry: Entry,
}

/// What has to be stored at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EncodedEdits {
    /// The ones to keep come first. That of an unchanged entry keeps its address.
    pub records: Vec<Arc<[u8]>>,
    /// How many do not fit the budget.
    pub left_out: usize,
}

/// Remembers the last records, so that only changed entries are encoded again.
#[derive(Debug, Default)]
pub(crate) struct Encoder(BTreeMap<EditId, (u32, Arc<[u8]>)>);

impl Encoder {
    /// Returns the records of the last day, and of the older edits that are still outstanding.
    pub(crate) fn encode(&mut self, mut entries: Vec<Arc<Entry>>, now: Millis) -> EncodedEdits {
        entries.retain(|entry| {
            let is_recent = now <= entry.at.saturating_add(KEPT_FOR);
            entry.edit.is_some() && (is_recent || entry.is_outstanding())
        });
        // An edit that Git lacks comes before any other of its namespace.
        entries.sort_by_cached_key(|entry| {
            let is_in_git = entry.cause().is_none() && !entry.is_outstanding();
            (is_in_git, std::cmp::Reverse(entry.at))
        });

        let mut earlier = std::mem::take(&mut self.0);
        let (mut used, mut ranked) = (BTreeMap::<_, usize>::new(), Vec::new());
        for entry in &entries {
            let known = earlier.remove_entry(&entry.id);
            let (id, (revision, text)) = known
                .filter(|(_, (revision, _))| *revision == entry.revision)
                .unwrap_or_else(|| (entry.id.clone(), (entry.revision, text_of(entry))));

            let namespace = entry.id.object().and_then(|it| it.namespace.as_ref());
            let share = used.entry(namespace).or_default();
            *share += text.len();
            ranked.push((*share, Arc::clone(&text)));
            self.0.insert(id, (revision, text));
        }
        ranked.sort_by_key(|(share, _)| *share);

        let mut total = 0;
        let fitting = ranked.into_iter().map(|(_, text)| text).take_while(|text| {
            total += text.len();
            total <= MAX_BYTES
        });
        let records = Vec::from_iter(fitting);
        EncodedEdits {
            left_out: entries.len() - records.len(),
            records,
        }
    }
}

fn text_of(entry: &Entry) -> Arc<[u8]> {
    let record = Record {
        version: VERSION,
        // It stays so unless the next writer finds it in the journal.
        entry: entry.clone().interrupted(),
    };
    serde_json::json!(record).to_string().into_bytes().into()
}

/// Returns `None` for a record that is damaged, or from a newer release.
pub(crate) fn decode(text: &[u8]) -> Option<Entry> {
    let record = serde_json::from_slice::<Record>(text).ok();
    let record = record.filter(|it| it.version == VERSION && !it.entry.fields.is_empty());
    record
        .map(|it| it.entry)
        .or_else(|| version_1::decode(text))
}
