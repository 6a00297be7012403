//! Framing of journal records: marker, length, checksum, kind and body.
//!
//! The marker starts with a byte that never occurs in text, so a reader can find the next record after a damaged one.
//! The checksum covers the length and everything after the checksum.

use std::ops::Range;

const MARK: [u8; 4] = *b"\xf7grj";
/// Mark, length and checksum.
pub(super) const HEAD: usize = 12;
/// Longer records are treated as damage; the largest Kubernetes object is far smaller.
const MAX_LENGTH: usize = 64 << 20;

/// The position of one record in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Frame {
    /// Byte range of the kind and the body.
    pub(super) record: Range<usize>,
    /// Byte range of the whole frame.
    pub(super) span: Range<usize>,
}

/// Result of scanning a file.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Reading {
    /// Every record that can be read, in order.
    pub(super) frames: Vec<Frame>,
    /// Damaged byte ranges between records.
    pub(super) damaged: Vec<Range<usize>>,
    /// Number of trailing bytes from a record that was being written when the process ended.
    pub(super) torn: usize,
}

/// Appends a record.
pub(super) fn put(into: &mut Vec<u8>, record: &[u8]) {
    let length = u32::try_from(record.len()).unwrap_or(u32::MAX);
    let mut checked = crc32fast::Hasher::new();
    checked.update(&length.to_le_bytes());
    checked.update(record);
    into.extend_from_slice(&MARK);
    into.extend_from_slice(&length.to_le_bytes());
    into.extend_from_slice(&checked.finalize().to_le_bytes());
    into.extend_from_slice(record);
}

/// Reads all intact records.
pub(super) fn read(bytes: &[u8]) -> Reading {
    let mut reading = Reading::default();
    let mut at = 0;
    while at < bytes.len() {
        if let Some(frame) = frame_at(bytes, at) {
            at = frame.span.end;
            reading.frames.push(frame);
            continue;
        }
        let next = (at + 1..bytes.len()).find(|start| frame_at(bytes, *start).is_some());
        match next {
            Some(next) => reading.damaged.push(at..next),
            None => reading.torn = bytes.len() - at,
        }
        at = next.unwrap_or(bytes.len());
    }
    reading
}

fn frame_at(bytes: &[u8], at: usize) -> Option<Frame> {
    let head = bytes.get(at..at + HEAD)?;
    let (mark, numbers) = head.split_first_chunk::<4>()?;
    let (length, checksum) = numbers.split_first_chunk::<4>()?;
    if *mark != MARK {
        return None;
    }
    let size = usize::try_from(u32::from_le_bytes(*length)).ok()?;
    if size == 0 || size > MAX_LENGTH {
        return None;
    }
    let checked = bytes.get(at + HEAD..at + HEAD + size)?;
    let mut found = crc32fast::Hasher::new();
    found.update(length);
    found.update(checked);
    let intact = found.finalize().to_le_bytes() == *checksum;
    intact.then(|| Frame {
        record: at + HEAD..at + HEAD + size,
        span: at..at + HEAD + size,
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn written(records: &[Vec<u8>]) -> Vec<u8> {
        let mut file = Vec::new();
        for record in records {
            put(&mut file, record);
        }
        file
    }

    fn found(file: &[u8]) -> Vec<Vec<u8>> {
        let frames = read(file).frames.into_iter();
        frames.map(|frame| file[frame.record].to_vec()).collect()
    }

    fn records() -> impl Strategy<Value = Vec<Vec<u8>>> {
        let record = proptest::collection::vec(any::<u8>(), 1..40);
        proptest::collection::vec(record, 0..12)
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn records_round_trip(records in records()) {
            let file = written(&records);
            let reading = read(&file);
            prop_assert_eq!(found(&file), records);
            prop_assert_eq!((reading.damaged, reading.torn), (Vec::new(), 0));
        }

        #[test]
        fn corruption_loses_only_the_affected_records(
            records in records(),
            at in any::<prop::sample::Index>(),
            noise in proptest::collection::vec(1_u8.., 1..30),
        ) {
            let mut file = written(&records);
            prop_assume!(!file.is_empty());
            let at = at.index(file.len());
            let whole = read(&file).frames;
            for (byte, noise) in file[at..].iter_mut().zip(&noise) {
                *byte ^= noise;
            }
            let hit = at..(at + noise.len()).min(file.len());
            let untouched: Vec<_> = records.iter().zip(&whole)
                .filter(|(_, frame)| frame.span.end <= hit.start || hit.end <= frame.span.start)
                .map(|(record, _)| record.clone())
                .collect();
            prop_assert_eq!(found(&file), untouched);
        }
    }

    #[test]
    fn a_truncated_file_keeps_every_complete_record() {
        let records: Vec<_> = (0..5_u8).map(|n| vec![n; usize::from(n) * 3 + 1]).collect();
        let file = written(&records);
        let ends: Vec<_> = read(&file)
            .frames
            .iter()
            .map(|frame| frame.span.end)
            .collect();
        for cut in 0..=file.len() {
            let whole = ends.iter().filter(|end| **end <= cut).count();
            assert_eq!(found(&file[..cut]), records[..whole], "cut at {cut}");
            let kept = ends[..whole].last().copied().unwrap_or_default();
            assert_eq!(read(&file[..cut]).torn, cut - kept);
        }
    }
}
