//! Decides which layers a save writes, and puts stored layers together. Pure.
//!
//! A layer names the one below it by its digest, and counts only on top of exactly that one. The first write of a save
//! has all of its changes, and thereby outdates the layers above. So a save is whole after any of its writes, and a
//! reader that goes from the top down gets a state that is at least as new as at its start.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use model::Millis;

use crate::Texts;
use crate::layer::{Digest, Layer, digest};

/// How large each layer may get before compression, from the base up. Each is about a twelfth of the one below.
const LIMITS: [usize; 3] = [usize::MAX, 80 << 10, 6 << 10];
pub(crate) const COUNT: usize = LIMITS.len();
/// A save replaces an older base, so that a removed text does not stay in it for good.
const MAX_BASE_AGE: Millis = 86_400_000;

/// What the Secrets are known to have. By default nothing, so that the next save writes them all.
#[derive(Clone, Default)]
pub(crate) struct Layers {
    /// From the base up.
    stored: Vec<StoredLayer>,
    base_written_at: Millis,
}

#[derive(Clone)]
struct StoredLayer {
    digest: Digest,
    /// The result of this layer and those below it.
    texts: Arc<Texts>,
}

/// The writes of one save.
pub(crate) struct Save {
    /// Each layer with its position above the base, in the order in which they must be written.
    pub(crate) writes: Vec<(usize, Vec<u8>)>,
    pub(crate) after: Layers,
}

/// What stored layers add up to.
#[derive(Default)]
pub(crate) struct Merged {
    /// `None` without a readable base.
    pub(crate) texts: Option<Texts>,
    /// The position of the lowest layer that is unreadable or missing. Its changes and the later ones are lost.
    pub(crate) damaged: Option<usize>,
}

impl Layers {
    pub(crate) fn is_known(&self) -> bool {
        !self.stored.is_empty()
    }

    /// Returns `None` if these texts are stored, and no old layer has others.
    pub(crate) fn plan(&self, texts: Texts, now: Millis) -> Option<Save> {
        let is_current = |layer: &StoredLayer| *layer.texts == texts;
        if self.stored.last().is_some_and(is_current)
            && (!self.has_old_base(now) || self.stored.iter().all(is_current))
        {
            return None;
        }
        let (first, mut layer) = self.highest_that_fits(&texts, now).unwrap_or_else(|| {
            let base = Layer {
                below: now.to_le_bytes(),
                removed: Vec::new(),
                added: texts.iter().cloned().collect(),
            };
            (0, base)
        });

        let mut after = self.clone();
        after.stored.truncate(first);
        if first == 0 {
            after.base_written_at = now;
        }
        let (texts, mut writes) = (Arc::new(texts), Vec::new());
        for position in first..COUNT {
            let bytes = layer.encode();
            let (digest, texts) = (digest(&bytes), Arc::clone(&texts));
            after.stored.push(StoredLayer { digest, texts });
            writes.push((position, bytes));
            layer = Layer {
                below: digest,
                ..Layer::default()
            };
        }
        Some(Save { writes, after })
    }

    fn has_old_base(&self, now: Millis) -> bool {
        self.base_written_at + MAX_BASE_AGE <= now
    }

    /// Returns the position and the content of the highest layer above the base that can take the changes.
    fn highest_that_fits(&self, texts: &Texts, now: Millis) -> Option<(usize, Layer)> {
        if self.has_old_base(now) {
            return None;
        }
        (1..self.stored.len()).rev().find_map(|position| {
            let below = &self.stored[position - 1];
            let removed = below.texts.difference(texts);
            let layer = Layer {
                below: below.digest,
                removed: removed.map(|text| digest(text)).collect(),
                added: texts.difference(&below.texts).cloned().collect(),
            };
            (layer.size() <= LIMITS[position]).then_some((position, layer))
        })
    }
}

/// Takes the layers from the base up.
pub(crate) fn merge(stored: &[Option<Vec<u8>>; COUNT]) -> Merged {
    let (mut merged, mut below) = (Merged::default(), None);
    for (position, bytes) in stored.iter().enumerate() {
        let Some(bytes) = bytes else {
            // The first save may have ended here, but then it has written nothing above.
            let is_lost = stored[position..].iter().any(Option::is_some);
            merged.damaged = is_lost.then_some(position);
            break;
        };
        let Some(layer) = Layer::decode(bytes) else {
            merged.damaged = Some(position);
            break;
        };
        if below.is_some_and(|below| below != layer.below) {
            break;
        }

        let texts = merged.texts.get_or_insert_default();
        let removed = BTreeSet::from_iter(layer.removed);
        texts.retain(|text| removed.is_empty() || !removed.contains(&digest(text)));
        texts.extend(layer.added);
        below = Some(digest(bytes));
    }
    merged
}
