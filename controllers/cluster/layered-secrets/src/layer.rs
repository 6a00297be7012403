//! The content of one Secret. This is a stored format.
//!
//! It is gzip, of a version byte, the eight bytes of [`Layer::below`], the number of removed texts, the digest of each,
//! and then each added text after its length. Numbers have four bytes, the least significant first.

use std::io::{Read as _, Write as _};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use sha2::{Digest as _, Sha256};

use crate::Text;

const VERSION: u8 = 1;
/// More than this is taken for damage.
const MAX_BYTES: u64 = 64 << 20;

/// The start of a SHA-256.
pub(crate) type Digest = [u8; 8];

/// The changes since the layer below was written.
#[derive(Default)]
pub(crate) struct Layer {
    /// The digest of that layer as it is stored. The base has its time here, so that no two are alike.
    pub(crate) below: Digest,
    pub(crate) removed: Vec<Digest>,
    pub(crate) added: Vec<Text>,
}

impl Layer {
    /// Returns its size before compression, roughly.
    pub(crate) fn size(&self) -> usize {
        let added = self.added.iter().map(|text| text.len());
        added.sum::<usize>() + size_of_val(self.removed.as_slice())
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX).to_le_bytes();
        let mut bytes = vec![VERSION];
        bytes.extend(self.below);
        bytes.extend(number(self.removed.len()));
        bytes.extend(self.removed.as_flattened());
        for text in &self.added {
            bytes.extend(number(text.len()));
            bytes.extend_from_slice(text);
        }

        let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
        let written = gzip.write_all(&bytes).and_then(|()| gzip.finish());
        written.expect("because a vector takes every write")
    }

    /// Returns `None` if it is damaged, or from a newer release.
    pub(crate) fn decode(stored: &[u8]) -> Option<Self> {
        let mut bytes = Vec::new();
        let mut gzip = GzDecoder::new(stored).take(MAX_BYTES);
        gzip.read_to_end(&mut bytes).ok()?;

        let mut rest = bytes.strip_prefix(&[VERSION])?;
        let mut layer = Self {
            below: take(&mut rest)?,
            ..Self::default()
        };
        for _ in 0..u32::from_le_bytes(take(&mut rest)?) {
            layer.removed.push(take(&mut rest)?);
        }
        while !rest.is_empty() {
            let length = usize::try_from(u32::from_le_bytes(take(&mut rest)?)).ok()?;
            layer.added.push(rest.split_off(..length)?.into());
        }
        Some(layer)
    }
}

pub(crate) fn digest(bytes: &[u8]) -> Digest {
    let whole = Sha256::digest(bytes);
    std::array::from_fn(|index| whole[index])
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}
