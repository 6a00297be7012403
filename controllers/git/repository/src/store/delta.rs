//! Encodes the difference between two versions of a tree as a Git delta.
//!
//! An edit changes few entries of a large tree. Tree entries compress poorly, so a delta is much cheaper to send.

/// The most that one instruction copies, so that its size fits into two bytes.
const MAX_COPY: usize = 0xffff;
/// The most that one instruction inserts.
const MAX_INSERT: usize = 0x7f;

/// A delta under construction, built in one pass over the base.
#[derive(Default)]
pub(super) struct Delta {
    bytes: Vec<u8>,
    /// The number of base bytes consumed and result bytes produced.
    old: usize,
    new: usize,
    /// The pending copy instruction: offset and length.
    copy: (usize, usize),
    insert: Vec<u8>,
}

impl Delta {
    /// Copies the next bytes of the base.
    pub(super) fn keep(&mut self, length: usize) {
        self.write_insert();
        if self.copy.1 == 0 {
            self.copy.0 = self.old;
        }
        self.copy.1 += length;
        self.old += length;
        self.new += length;
    }

    /// Skips the next bytes of the base.
    pub(super) fn skip(&mut self, length: usize) {
        self.write_copy();
        self.old += length;
    }

    /// Inserts new bytes.
    pub(super) fn insert(&mut self, bytes: &[u8]) {
        self.write_copy();
        self.insert.extend_from_slice(bytes);
        self.new += bytes.len();
    }

    /// Returns the encoded delta, with its two size headers.
    pub(super) fn finish(mut self) -> Vec<u8> {
        self.write_copy();
        self.write_insert();
        let mut lengths = Vec::new();
        for mut length in [self.old, self.new] {
            while length > 0x7f {
                lengths.push(low_byte(length) | 0x80);
                length >>= 7;
            }
            lengths.push(low_byte(length));
        }
        [lengths, self.bytes].concat()
    }

    fn write_copy(&mut self) {
        let (mut from, mut length) = std::mem::take(&mut self.copy);
        while length > 0 {
            let size = length.min(MAX_COPY);
            let at = self.bytes.len();
            self.bytes.push(0x80);
            // A byte that is zero is left out, and its bit stays unset.
            let numbers = (0..4).map(|byte| low_byte(from >> (8 * byte)));
            let numbers = numbers.chain((0..2).map(|byte| low_byte(size >> (8 * byte))));
            for (bit, number) in numbers.enumerate().filter(|(_, number)| *number != 0) {
                self.bytes[at] |= 1 << bit;
                self.bytes.push(number);
            }
            from += size;
            length -= size;
        }
    }

    fn write_insert(&mut self) {
        for part in self.insert.chunks(MAX_INSERT) {
            self.bytes.push(low_byte(part.len()));
            self.bytes.extend_from_slice(part);
        }
        self.insert.clear();
    }
}

fn low_byte(number: usize) -> u8 {
    u8::try_from(number & 0xff).expect("because a masked number fits into a byte")
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Applies a delta.
    pub(in crate::store) fn apply(base: &[u8], delta: &[u8]) -> Vec<u8> {
        let mut rest = delta.iter().copied();
        let mut length = || {
            let (mut length, mut shift) = (0, 0);
            loop {
                let byte = rest.next().unwrap();
                length |= usize::from(byte & 0x7f) << shift;
                shift += 7;
                if byte & 0x80 == 0 {
                    return length;
                }
            }
        };
        assert_eq!(length(), base.len());
        let wanted = length();
        let mut made = Vec::new();
        while let Some(instruction) = rest.next() {
            if instruction & 0x80 == 0 {
                made.extend(rest.by_ref().take(usize::from(instruction)));
                continue;
            }
            let mut number = |bits: std::ops::Range<u8>| {
                bits.clone()
                    .filter(|bit| instruction & (1 << bit) != 0)
                    .map(|bit| usize::from(rest.next().unwrap()) << (8 * (bit - bits.start)))
                    .sum::<usize>()
            };
            let (from, size) = (number(0..4), number(4..7));
            made.extend_from_slice(&base[from..from + size]);
        }
        assert_eq!(made.len(), wanted);
        made
    }

    #[test]
    fn long_copies_and_inserts_are_split_into_several_instructions() {
        let base: Vec<u8> = (0..200_000).map(|at| low_byte(at % 251)).collect();
        let mut delta = Delta::default();
        delta.keep(70_000);
        delta.skip(10);
        delta.insert(&[7; 300]);
        delta.keep(129_990);
        let wanted = [&base[..70_000], &[7; 300], &base[70_010..]].concat();
        assert_eq!(apply(&base, &delta.finish()), wanted);
    }
}
