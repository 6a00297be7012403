//! Packs the objects that a remote does not have.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::sync::Arc;

use gix::ObjectId;
use gix::objs::Kind;
use gix::zlib::Compression;
use gix::zlib::stream::deflate;
use gix_pack::data::Version;
use gix_pack::data::output::{Entry, bytes::FromEntriesIter, entry};

use super::objects::{Derivation, NewObject, Objects};
use crate::error::StoreError;

/// Trees of at least this size are sent as deltas.
const LARGE_TREE: usize = 4 << 10;
/// The first bytes of a pack are stored uncompressed. Most edits fit, and initializing a compressor costs more than
/// planning the edit.
const UNCOMPRESSED: u16 = 8 << 10;

/// New objects, ready to be sent. Cloning shares them.
#[derive(Clone)]
pub struct Pack {
    dir: Arc<std::path::Path>,
    hash: gix::hash::Kind,
    count: u32,
    objects: Arc<[(ObjectId, NewObject)]>,
}

/// What the receiver of a pack is known to have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Receiver {
    /// The delta bases, so a thin pack may be sent.
    HasBases,
    /// No bases, so the pack must be self-contained.
    WantsAll,
}

impl Pack {
    /// Takes all accepted objects.
    pub(super) fn of_accepted(objects: &Objects) -> Result<Self, StoreError> {
        Self::of(objects, objects.accepted())
    }

    pub(super) fn of(
        objects: &Objects,
        new: &BTreeMap<ObjectId, NewObject>,
    ) -> Result<Self, StoreError> {
        let count = u32::try_from(new.len())
            .map_err(|_| objects.damage("a push has more objects than a pack can contain"))?;
        let of_kind = |kind| new.iter().filter(move |(_, object)| object.kind() == kind);
        let mut in_order = Vec::with_capacity(new.len());
        for kind in [Kind::Commit, Kind::Tree, Kind::Blob] {
            in_order.extend(of_kind(kind).map(|(id, object)| (*id, object.clone())));
        }
        Ok(Self {
            dir: objects.dir().into(),
            hash: objects.hash_kind(),
            count,
            objects: in_order.into(),
        })
    }

    /// Returns how many objects it holds.
    pub fn objects(&self) -> usize {
        self.objects.len()
    }

    /// Returns whether any object is encoded as a delta.
    pub(crate) fn builds_on_bases(&self) -> bool {
        self.objects
            .iter()
            .any(|(_, object)| as_delta(object).is_some())
    }

    /// Returns the pack as it is sent.
    pub(crate) fn encode(&self, to: Receiver) -> Result<Vec<u8>, StoreError> {
        let ids: BTreeSet<&ObjectId> = self.objects.iter().map(|(id, _)| id).collect();
        let mut streams = Streams::default();
        let entries = self.objects.iter().map(|(id, object)| {
            // A base in the same pack is always available to the receiver.
            let has_base = |base: &ObjectId| to == Receiver::HasBases || ids.contains(base);
            entry_of(id, object, &mut streams, has_base).map(|entry| vec![entry])
        });
        let mut bytes = Vec::new();
        let writer = FromEntriesIter::new(entries, &mut bytes, self.count, Version::V2, self.hash);
        for written in writer {
            written.map_err(|error| {
                super::damaged(&self.dir, format!("cannot create a pack: {error}"))
            })?;
        }
        Ok(bytes)
    }

    /// Returns a placeholder for a request that sends no pack.
    pub(crate) fn empty() -> Self {
        Self {
            dir: std::path::Path::new("").into(),
            hash: gix::hash::Kind::Sha1,
            count: 0,
            objects: Arc::from([]),
        }
    }
}

/// Returns the delta of a large tree.
fn as_delta(object: &NewObject) -> Option<&Derivation> {
    match object {
        NewObject::Tree(tree, made) => made.as_deref().filter(|_| tree.len() >= LARGE_TREE),
        NewObject::Commit(_) | NewObject::Blob(_) => None,
    }
}

/// Encodes an object: as a delta if it is a large derived tree, and otherwise whole.
fn entry_of(
    id: &ObjectId,
    object: &NewObject,
    streams: &mut Streams,
    has_base: impl Fn(&ObjectId) -> bool,
) -> gix::Result<Entry> {
    let (kind, data) = match as_delta(object).filter(|made| has_base(&made.base)) {
        Some(made) => (
            entry::Kind::DeltaOid { id: made.base },
            Cow::from(&made.delta),
        ),
        None => (entry::Kind::Base(object.kind()), object.bytes()),
    };
    let compressed_data = streams.of(&data)?;
    Ok(Entry {
        id: *id,
        kind,
        decompressed_size: data.len(),
        compressed_data,
    })
}

/// Makes the zlib streams of one pack.
#[derive(Default)]
struct Streams {
    /// How many bytes went uncompressed.
    stored: u16,
}

impl Streams {
    fn of(&mut self, data: &[u8]) -> gix::Result<Vec<u8>> {
        match u16::try_from(data.len()) {
            Ok(length) if length <= UNCOMPRESSED - self.stored => {
                self.stored += length;
                // The header of RFC 1950, and one final block without compression (RFC 1951, 3.2.4).
                let head = [0x78, 0x01, 0x01];
                let lengths = [length, !length].map(u16::to_le_bytes);
                let checksum = adler2::adler32_slice(data).to_be_bytes();
                Ok([&head, lengths.as_flattened(), data, &checksum].concat())
            }
            Ok(_) | Err(_) => compressed(data).map_err(gix::Error::from_error),
        }
    }
}

/// Compresses the data of one object.
fn compressed(data: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut stream = deflate::Write::new(Vec::new(), Compression::DEFAULT);
    stream.write_all(data)?;
    stream.flush()?;
    Ok(stream.into_inner())
}

impl std::fmt::Debug for Pack {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pack")
            .field("objects", &self.objects.len())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_of_any_length_is_compressed_to_one_whole_stream() {
        let mut streams = Streams::default();
        // Incompressible pseudo-random data.
        let mut state = 1_u64;
        let noise: Vec<u8> = std::iter::repeat_with(|| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            state.to_be_bytes()[0]
        })
        .take(100_000)
        .collect();
        for data in [
            &b""[..],
            b"x",
            &noise[..8_191],
            b"y",
            &[b'x'; 100_000],
            &noise,
        ] {
            let stream = streams.of(data).unwrap();
            let mut again = vec![0; data.len() + 1];
            let (status, read, written) = gix::zlib::Inflate::default()
                .once(&stream, &mut again)
                .unwrap();
            assert_eq!(status, gix::zlib::Status::StreamEnd);
            assert_eq!((read, &again[..written]), (stream.len(), data));
        }
    }
}
