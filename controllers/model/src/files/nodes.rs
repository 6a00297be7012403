//! The children of a folder, stored in chunks that snapshots share.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Node;

/// The initial chunk size. A chunk is split when it doubles.
const CHUNK: usize = 64;

/// A name and its node.
pub type Named = (Arc<str>, Node);

/// The children of a folder, sorted by unique name. Clones share each chunk until it changes, so an edit in a folder of
/// ten thousand files copies a few dozen entries.
#[derive(Debug, Clone, Default)]
pub struct Nodes {
    /// No chunk is empty.
    chunks: Vec<Arc<Vec<Named>>>,
}

impl Nodes {
    /// Returns the names in their order.
    pub fn iter(&self) -> impl Iterator<Item = &Named> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }

    /// Counts the names.
    pub fn len(&self) -> usize {
        self.chunks.iter().map(|chunk| chunk.len()).sum()
    }

    /// Returns whether there is no name.
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Returns the stored name and its node.
    pub fn get(&self, name: &str) -> Option<&Named> {
        let chunk = self.chunks.get(self.chunk_of(name))?;
        Some(&chunk[position(chunk, name).ok()?])
    }

    /// Inserts a node, replacing one of the same name.
    pub fn insert(&mut self, name: Arc<str>, node: Node) {
        let at = self.chunk_of(&name);
        let Some(chunk) = self.chunks.get_mut(at) else {
            return self.chunks.push(Arc::new(vec![(name, node)]));
        };
        let chunk = Arc::make_mut(chunk);
        match position(chunk, &name) {
            Ok(found) => chunk[found].1 = node,
            Err(free) => chunk.insert(free, (name, node)),
        }
        if chunk.len() >= 2 * CHUNK {
            let second = chunk.split_off(CHUNK);
            chunk.shrink_to_fit();
            self.chunks.insert(at + 1, Arc::new(second));
        }
    }

    /// Removes a name and returns it with its node.
    pub fn remove(&mut self, name: &str) -> Option<Named> {
        let at = self.chunk_of(name);
        let chunk = self.chunks.get_mut(at)?;
        let found = position(chunk, name).ok()?;
        let removed = Arc::make_mut(chunk).remove(found);
        if chunk.is_empty() {
            self.chunks.remove(at);
        }
        Some(removed)
    }

    /// Returns the entries of chunks that are not shared with another snapshot. They include every difference.
    pub(super) fn not_reused_from<'a>(
        &'a self,
        other: &Self,
    ) -> impl Iterator<Item = &'a Named> + use<'a> {
        let reused: BTreeSet<_> = other.chunks.iter().map(Arc::as_ptr).collect();
        let own = self.chunks.iter();
        own.filter(move |chunk| !reused.contains(&Arc::as_ptr(chunk)))
            .flat_map(|chunk| chunk.iter())
    }

    /// Returns the chunk that a name is in, or belongs in.
    fn chunk_of(&self, name: &str) -> usize {
        let begun = self.chunks.partition_point(|chunk| *chunk[0].0 <= *name);
        begun.saturating_sub(1)
    }
}

impl From<Vec<Named>> for Nodes {
    /// Accepts names in any order. Of duplicates, the first wins.
    fn from(mut all: Vec<Named>) -> Self {
        all.sort_by(|(a, _), (b, _)| a.cmp(b));
        all.dedup_by(|(a, _), (b, _)| a == b);
        let count = all.len().div_ceil(CHUNK);
        let mut all = all.into_iter();
        let chunks = (0..count).map(|_| Arc::new(all.by_ref().take(CHUNK).collect()));
        Self {
            chunks: chunks.collect(),
        }
    }
}

impl PartialEq for Nodes {
    /// Compares the names, wherever the chunks end.
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Nodes {}

fn position(chunk: &[Named], name: &str) -> Result<usize, usize> {
    chunk.binary_search_by(|(other, _)| (**other).cmp(name))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::{ContentId, FileEntry};

    fn file(number: usize, content: usize) -> Named {
        let entry = FileEntry::Regular {
            content: ContentId::new(&content.to_be_bytes()),
            executable: false,
        };
        (number.to_string().into(), Node::Entry(entry))
    }

    #[test]
    fn insert_update_and_remove_behave_like_a_sorted_map() {
        let (mut nodes, mut map) = (Nodes::default(), BTreeMap::new());
        for step in 0..1_500 {
            // Each name three times, in an order that jumps about.
            let (name, node) = file(step * 7_919 % 500, step);
            let (before, map_before) = (nodes.clone(), map.clone());
            if step < 1_000 {
                nodes.insert(Arc::clone(&name), node.clone());
                map.insert(Arc::clone(&name), node);
            } else {
                assert_eq!(nodes.remove(&name), map.remove_entry(&name));
                assert_eq!(nodes.remove(&name), None);
            }
            assert_eq!(nodes.get(&name).map(|(_, node)| node), map.get(&name));
            assert!(nodes.iter().cloned().eq(map.clone()), "step {step}");
            assert!(before.iter().cloned().eq(map_before), "a copy stays");
            let old = before.not_reused_from(&nodes);
            let mut unshared = old.chain(nodes.not_reused_from(&before));
            assert!(unshared.any(|(other, _)| *other == name), "step {step}");
        }
        assert!(nodes.is_empty());
    }

    #[test]
    fn a_change_among_many_names_copies_one_chunk() {
        let before = Nodes::from((0..10_000).map(|at| file(at, 0)).collect::<Vec<_>>());
        let mut after = before.clone();
        let (name, node) = file(5_000, 1);
        after.insert(name, node);
        assert_eq!(after.len(), 10_000);
        assert_eq!(after.not_reused_from(&before).count(), CHUNK);
    }
}
