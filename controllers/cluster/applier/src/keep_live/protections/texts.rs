//! Encodes the protections as a set of texts, of which a change replaces few. This is a stored format, version 3.
//!
//! Each object and each of its edits is one text of JSON, with keyed digests in place of values.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use layered_secrets::{Text, Texts};
use model::keep_live::DigestKey;
use model::{Millis, ResourceId, TargetKey};
use serde::{Deserialize, Serialize};

use super::edit::Protection;
use super::snapshot::{Entry, Snapshot};
use super::stored::{DAMAGED, Stored, json};

const VERSION: u32 = 3;
/// Before compression, after which it always fits into a Secret.
const MAX_BYTES: usize = 1 << 20;

/// One text. Not `Debug`, because the name of a list item may be secret.
#[derive(Serialize, Deserialize)]
enum Part {
    /// A set with objects has one. `key` identifies the key of the digests.
    Header { version: u32, key: String },
    /// It has no edits.
    Object(Box<Entry>),
    Edit {
        /// Orders the edits of an object. Unlike a position, it stays when an earlier edit ends. It comes first,
        /// because edits of about the same time name the same commits, and so compress well side by side.
        rank: Millis,
        target: TargetKey,
        id: ResourceId,
        edit: Box<Protection>,
    },
}

/// Encodes only the objects that have changed since its last snapshot.
#[derive(Clone, Default)]
pub(in crate::keep_live) struct TextEncoder {
    /// Identifies the key of the known texts.
    key: String,
    /// By the address of the entry, which stays its own while it is held here.
    known: HashMap<usize, Arc<EncodedEntry>>,
}

struct EncodedEntry {
    entry: Arc<Entry>,
    texts: Vec<Text>,
    size: usize,
    is_protected: bool,
}

impl TextEncoder {
    /// Leaves out the largest objects until the rest fits, so that one cannot crowd the others out. Also returns how
    /// many of those are protected.
    pub(in crate::keep_live) fn encode(
        &mut self,
        snapshot: &Snapshot,
        key: &DigestKey,
    ) -> (Texts, usize) {
        if std::mem::replace(&mut self.key, key.tag()) != self.key {
            self.known.clear();
        }
        let mut all = Vec::from_iter(snapshot.entries.iter().map(|entry| {
            let known = self.known.remove(&address(entry));
            known.unwrap_or_else(|| Arc::new(EncodedEntry::of(entry, key)))
        }));
        // Roughly, or in a full store each edit would make its object change places with another.
        all.sort_by_key(|it| (!it.is_protected, it.size.next_power_of_two()));

        let mut texts = vec![text(&Part::Header {
            version: VERSION,
            key: self.key.clone(),
        })];
        let (mut total, mut left_out) = (0, 0);
        for encoded in &all {
            if total + encoded.size <= MAX_BYTES {
                total += encoded.size;
                texts.extend(encoded.texts.iter().cloned());
            } else {
                left_out += usize::from(encoded.is_protected);
            }
        }
        self.known = all.into_iter().map(|it| (address(&it.entry), it)).collect();
        (texts.into_iter().collect(), left_out)
    }
}

impl EncodedEntry {
    fn of(entry: &Arc<Entry>, key: &DigestKey) -> Self {
        let mut concealed = Entry::clone(entry);
        concealed.fields_mut().for_each(|field| field.conceal(key));

        let (mut texts, mut rank) = (Vec::new(), 0);
        for edit in std::mem::take(&mut concealed.object.edits) {
            rank = edit.made_at.max(rank + 1);
            texts.push(text(&Part::Edit {
                rank,
                target: entry.target.clone(),
                id: entry.id.clone(),
                edit: edit.into(),
            }));
        }
        texts.push(text(&Part::Object(concealed.into())));
        Self {
            entry: Arc::clone(entry),
            size: texts.iter().map(|text| text.len()).sum(),
            texts,
            is_protected: entry.object.is_protected(),
        }
    }
}

impl Stored {
    /// The error has no part of the texts.
    pub(in crate::keep_live) fn of_texts(texts: &Texts) -> Result<Self, &'static str> {
        let (mut tag, mut objects, mut edits) = (None, BTreeMap::new(), BTreeMap::new());
        for text in texts {
            match serde_json::from_slice::<Part>(text).map_err(|_| DAMAGED)? {
                Part::Header { version, key } => tag = (version == VERSION).then_some(key),
                Part::Object(entry) => {
                    objects.insert((entry.target.clone(), entry.id.clone()), *entry);
                }
                Part::Edit {
                    rank,
                    target,
                    id,
                    edit,
                } => {
                    edits.insert(((target, id), rank), *edit);
                }
            }
        }
        for ((object, _), edit) in edits {
            let entry = objects.get_mut(&object).ok_or(DAMAGED)?;
            entry.object.edits.push(edit);
        }
        if tag.is_none() && !texts.is_empty() {
            return Err(DAMAGED);
        }
        Ok(Self::with_digests(tag, objects.into_values().collect()))
    }
}

fn address(entry: &Arc<Entry>) -> usize {
    Arc::as_ptr(entry).addr()
}

fn text(part: &Part) -> Text {
    json(part).into()
}
