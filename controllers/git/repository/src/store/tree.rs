//! An encoded Git tree, split into chunks that its versions share.
//!
//! An edit re-encodes only the chunks that it touches, and produces the delta for the push as it goes. Only hashing
//! reads the whole tree.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use gix::ObjectId;
use gix::bstr::{BStr, BString};
use gix::objs::tree::{EntryMode, EntryRef, name_order};
use gix::objs::{Kind, TreeRefIter};
use sha1::{Digest as _, Sha1};

use super::delta::Delta;

/// How many bytes a chunk is made with, at least: about fifty entries.
const CHUNK: usize = 2 << 10;

/// The value of a tree entry.
pub(crate) type Slot = (EntryMode, ObjectId);

/// An encoded tree, every entry of which can be parsed. Cloning shares it.
#[derive(Debug, Clone)]
pub(crate) struct Tree {
    hash: gix::hash::Kind,
    /// No chunk is empty. A wrongly sorted tree is kept as one chunk, so that lookups still work.
    chunks: Arc<[Arc<[u8]>]>,
}

/// A change to one entry of a tree.
#[derive(Debug)]
pub(crate) struct EntryChange {
    pub(crate) name: BString,
    pub(super) before: Option<Slot>,
    pub(crate) after: Option<Slot>,
}

/// A tree after changes.
pub(super) struct Changed {
    pub(super) tree: Tree,
    /// The Git delta against the previous tree.
    pub(super) delta: Vec<u8>,
    /// The bytes of memory that it does not share with the tree before.
    pub(super) unshared: usize,
}

/// What changes in one chunk.
#[derive(Default)]
struct ChunkEdit<'a> {
    gone: Vec<&'a BStr>,
    come: Vec<EntryRef<'a>>,
}

impl Tree {
    /// Returns the tree without entries.
    pub(super) fn empty(hash: gix::hash::Kind) -> Self {
        let chunks = Arc::default();
        Self { hash, chunks }
    }

    /// Parses an encoded tree; `None` if it is invalid.
    pub(super) fn parse(bytes: &[u8], hash: gix::hash::Kind) -> Option<Self> {
        let parsed: usize = entries(bytes, hash).map(|(_, bytes)| bytes.len()).sum();
        (parsed == bytes.len()).then(|| Self {
            hash,
            chunks: cut(bytes, hash).into(),
        })
    }

    /// Returns its size in bytes.
    pub(super) fn len(&self) -> usize {
        self.chunks.iter().map(|chunk| chunk.len()).sum()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Returns its bytes in one piece.
    pub(super) fn to_vec(&self) -> Vec<u8> {
        self.chunks.concat()
    }

    /// Computes the object id.
    pub(super) fn id(&self) -> gix::Result<ObjectId> {
        let header = gix::objs::encode::loose_header(Kind::Tree, self.len() as u64);
        if self.hash == gix::hash::Kind::Sha1 && self.chunks.len() > 1 {
            // Collision detection costs more than the hash itself. It still happens whenever a tree is read from a
            // pack, by our store and by the remote.
            let mut hasher = Sha1::new_with_prefix(&header);
            self.chunks.iter().for_each(|chunk| hasher.update(chunk));
            return Ok(ObjectId::Sha1(hasher.finalize().into()));
        }
        let mut hasher = gix::hash::hasher(self.hash);
        hasher.update(&header);
        self.chunks.iter().for_each(|chunk| hasher.update(chunk));
        hasher.try_finalize()
    }

    /// Returns the entries in Git's order.
    pub(crate) fn entries(&self) -> impl Iterator<Item = EntryRef<'_>> {
        let chunks = self.chunks.iter();
        chunks.flat_map(|chunk| entries(chunk, self.hash).map(|(entry, _)| entry))
    }

    /// Finds an entry by name. Git sorts a file and a directory of the same name differently.
    pub(super) fn get(&self, name: &BStr) -> Option<Slot> {
        [false, true].into_iter().find_map(|is_tree| {
            let chunk = self.chunks.get(self.chunk_of(name, is_tree))?;
            let (entry, _) = entries(chunk, self.hash).find(|(entry, _)| entry.filename == name)?;
            Some((entry.mode, entry.oid.to_owned()))
        })
    }

    /// Returns the changes that turn this tree into another, one per name.
    pub(super) fn diff(&self, to: &Self) -> Vec<EntryChange> {
        let slot = |entry: EntryRef<'_>| Some((entry.mode, entry.oid.to_owned()));
        let mut slots: BTreeMap<&BStr, [Option<Slot>; 2]> = BTreeMap::new();
        let mut remaining = to.entries().peekable();
        for old in self.entries() {
            while let Some(new) = remaining.next_if(|new| order(new, &old).is_lt()) {
                slots.entry(new.filename).or_default()[1] = slot(new);
            }
            if remaining.next_if_eq(&old).is_none() {
                slots.entry(old.filename).or_default()[0] = slot(old);
            }
        }
        for new in remaining {
            slots.entry(new.filename).or_default()[1] = slot(new);
        }
        slots
            .into_iter()
            .filter(|(_, [before, after])| before != after)
            .map(|(name, [before, after])| EntryChange {
                name: name.to_owned(),
                before,
                after,
            })
            .collect()
    }

    /// Returns the tree with the changes applied. Each name may be changed only once.
    pub(super) fn changed(&self, changes: &[EntryChange]) -> Changed {
        let mut edits = self.by_chunk(changes);
        let nothing = [Arc::default()];
        let before = if self.is_empty() {
            &nothing
        } else {
            &*self.chunks
        };
        let mut chunks = Vec::with_capacity(before.len() + 1);
        let mut delta = Delta::default();
        let mut unshared = size_of_val(before);
        for (at, chunk) in before.iter().enumerate() {
            if let Some(edit) = edits.remove(&at) {
                let bytes = edit.apply(entries(chunk, self.hash), &mut delta);
                unshared += bytes.len();
                chunks.extend(cut(&bytes, self.hash));
            } else if !chunk.is_empty() {
                delta.keep(chunk.len());
                chunks.push(Arc::clone(chunk));
            }
        }
        let (hash, chunks) = (self.hash, chunks.into());
        Changed {
            tree: Self { hash, chunks },
            delta: delta.finish(),
            unshared,
        }
    }

    fn by_chunk<'a>(&self, changes: &'a [EntryChange]) -> BTreeMap<usize, ChunkEdit<'a>> {
        let mut edits: BTreeMap<usize, ChunkEdit<'a>> = BTreeMap::new();
        for change in changes {
            let filename = change.name.as_ref();
            if let Some((mode, _)) = change.before {
                let edit = edits.entry(self.chunk_of(filename, mode.is_tree()));
                edit.or_default().gone.push(filename);
            }
            if let Some((mode, oid)) = &change.after {
                let mode = *mode;
                let edit = edits.entry(self.chunk_of(filename, mode.is_tree()));
                edit.or_default().come.push(EntryRef {
                    mode,
                    filename,
                    oid,
                });
            }
        }
        edits
    }

    /// Returns the chunk that an entry is in, or belongs in.
    fn chunk_of(&self, name: &BStr, is_tree: bool) -> usize {
        let begun = self.chunks.partition_point(|chunk| {
            entries(chunk, self.hash).next().is_some_and(|(first, _)| {
                name_order(first.filename, first.mode.is_tree(), name, is_tree).is_le()
            })
        });
        begun.saturating_sub(1)
    }
}

impl ChunkEdit<'_> {
    /// Re-encodes the chunk. Unchanged entries keep their exact bytes, including non-canonical modes.
    fn apply<'a>(
        mut self,
        before: impl Iterator<Item = (EntryRef<'a>, &'a [u8])>,
        delta: &mut Delta,
    ) -> Vec<u8> {
        self.come.sort_by(order);
        self.gone.sort_unstable();
        let mut come = self.come.iter().peekable();
        let mut chunk = Vec::with_capacity(2 * CHUNK);
        for (old, bytes) in before {
            while let Some(new) = come.next_if(|new| order(new, &old).is_lt()) {
                delta.insert(encode(new, &mut chunk));
            }
            if self.gone.binary_search(&old.filename).is_ok() {
                delta.skip(bytes.len());
            } else {
                delta.keep(bytes.len());
                chunk.extend_from_slice(bytes);
            }
        }
        come.for_each(|new| delta.insert(encode(new, &mut chunk)));
        chunk
    }
}

/// Reads entries, each with its bytes, as far as they can be parsed.
fn entries(bytes: &[u8], hash: gix::hash::Kind) -> impl Iterator<Item = (EntryRef<'_>, &[u8])> {
    let mut parser = TreeRefIter::from_bytes(bytes, hash);
    std::iter::from_fn(move || {
        let start = parser.offset_to_next_entry(bytes);
        let entry = parser.next()?.ok()?;
        Some((entry, &bytes[start..parser.offset_to_next_entry(bytes)]))
    })
}

/// Cuts entries into chunks, unless they are out of order.
fn cut(bytes: &[u8], hash: gix::hash::Kind) -> Vec<Arc<[u8]>> {
    let mut chunks = Vec::new();
    let (mut start, mut end, mut last) = (0, 0, None);
    for (entry, encoded) in entries(bytes, hash) {
        if last
            .replace(entry)
            .is_some_and(|last| order(&last, &entry).is_ge())
        {
            return vec![bytes.into()];
        }
        end += encoded.len();
        let rest = bytes.len() - end;
        if rest == 0 || (end - start >= CHUNK && rest >= CHUNK) {
            chunks.push(bytes[start..end].into());
            start = end;
        }
    }
    chunks
}

/// Git sorts a folder as if its name ended with a slash.
fn order(a: &EntryRef<'_>, b: &EntryRef<'_>) -> Ordering {
    name_order(a.filename, a.mode.is_tree(), b.filename, b.mode.is_tree())
}

/// Appends an entry and returns its bytes.
fn encode<'a>(entry: &EntryRef<'_>, to: &'a mut Vec<u8>) -> &'a [u8] {
    let start = to.len();
    to.extend_from_slice(entry.mode.as_bytes(&mut Default::default()));
    to.push(b' ');
    to.extend_from_slice(entry.filename);
    to.push(0);
    to.extend_from_slice(entry.oid.as_bytes());
    &to[start..]
}

#[cfg(test)]
mod tests {
    use gix::objs::WriteTo as _;
    use gix::objs::tree::{Entry, EntryKind};
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;

    use super::super::delta::tests::apply;
    use super::*;

    const SHA1: gix::hash::Kind = gix::hash::Kind::Sha1;

    fn slot(is_tree: bool, id: u8) -> Slot {
        let kind = if is_tree {
            EntryKind::Tree
        } else {
            EntryKind::Blob
        };
        (kind.into(), ObjectId::from([id; 20]))
    }

    /// Lets gix sort and encode a whole tree.
    fn encoded(slots: &BTreeMap<BString, Slot>) -> Vec<u8> {
        let entry = |(filename, (mode, oid))| Entry {
            mode,
            filename,
            oid,
        };
        let mut entries: Vec<_> = slots.clone().into_iter().map(entry).collect();
        entries.sort();
        let mut bytes = Vec::new();
        gix::objs::Tree { entries }.write_to(&mut bytes).unwrap();
        bytes
    }

    fn change(tree: &Tree, name: BString, after: Option<Slot>) -> EntryChange {
        let before = tree.get(name.as_ref());
        EntryChange {
            name,
            before,
            after,
        }
    }

    /// Long names, so that few fill a chunk. `a-…` and `a.…` sort between the file `a` and the directory `a`.
    fn name() -> impl Strategy<Value = BString> {
        let ends = vec(prop::sample::select(&b"-.a"[..]), 0..4);
        ends.prop_map(|end| [vec![b'n'; 400], end].concat().into())
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn an_edited_tree_and_its_delta_match_the_encoding_of_gix(
            steps in vec(btree_map(name(), prop::option::of((any::<bool>(), 1..4_u8)), 0..20), 1..6),
        ) {
            let (mut tree, mut slots) = (Tree::empty(SHA1), BTreeMap::new());
            for step in steps {
                let mut changes = Vec::new();
                for (name, after) in step {
                    let after = after.map(|(is_tree, id)| slot(is_tree, id));
                    let change = change(&tree, name.clone(), after);
                    prop_assert_eq!(change.before, slots.remove(&name));
                    slots.extend(after.map(|after| (name, after)));
                    changes.push(change);
                }
                let (changed, wanted) = (tree.changed(&changes), encoded(&slots));
                prop_assert_eq!(&apply(&tree.to_vec(), &changed.delta), &wanted);
                tree = changed.tree;
                prop_assert_eq!(&tree.to_vec(), &wanted);
                prop_assert_eq!(tree.is_empty(), slots.is_empty());
                let id = gix::objs::compute_hash(SHA1, Kind::Tree, &wanted);
                prop_assert_eq!(tree.id().unwrap(), id.unwrap());
            }
        }
    }

    fn files(numbers: std::ops::Range<usize>) -> Vec<u8> {
        let file = |number| (format!("n{number:05}").into(), slot(false, 1));
        encoded(&numbers.map(file).collect())
    }

    #[test]
    fn a_change_in_a_large_tree_is_small_in_memory_and_on_the_wire() {
        let base = files(0..10_000);
        let tree = Tree::parse(&base, SHA1).unwrap();
        let changes =
            ["n05000", "n09999"].map(|name| change(&tree, name.into(), Some(slot(false, 2))));
        let changed = tree.changed(&changes);
        assert_eq!(apply(&base, &changed.delta), changed.tree.to_vec());
        assert!(changed.delta.len() < 200, "{}", changed.delta.len());
        assert!(changed.unshared < base.len() / 30, "{}", changed.unshared);
    }

    #[test]
    fn editing_an_unsorted_tree_creates_no_duplicate_entry() {
        let tree = Tree::parse(&[files(500..1_000), files(0..500)].concat(), SHA1).unwrap();
        let changed = tree.changed(&[change(&tree, "n00007".into(), Some(slot(false, 2)))]);
        assert_eq!(changed.tree.entries().count(), 1_000);
        assert_eq!(changed.tree.get("n00007".into()), Some(slot(false, 2)));
    }

    #[test]
    fn a_truncated_tree_is_rejected() {
        let bytes = files(0..2);
        assert!(Tree::parse(&bytes[..bytes.len() - 1], SHA1).is_none());
    }
}
