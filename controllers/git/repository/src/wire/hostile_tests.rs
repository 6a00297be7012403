//! Corrupted server responses must parse or fail within limits, and never falsely confirm a push.

use std::io::Read;

use proptest::prelude::*;

use super::packet::{write_data, write_flush};
use super::refs::{Greeting, read_greeting, read_ls_refs};
use super::report::{Verdict, read_report};
use crate::advertisement::ObjectFormat;

const MAIN: &str = "refs/heads/main";
const SERVICE: &str = "git-receive-pack";
const MAX_REFS: usize = 10;

/// Valid responses to corrupt.
fn transcripts() -> Vec<Vec<u8>> {
    let id = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
    let mut refs = Vec::new();
    write_data(&mut refs, b"# service=git-receive-pack\n");
    write_flush(&mut refs);
    let first = format!("{id} {MAIN}\0report-status side-band-64k object-format=sha1 agent=x\n");
    write_data(&mut refs, first.as_bytes());
    write_data(&mut refs, format!("{id} refs/heads/next\n").as_bytes());
    write_data(&mut refs, format!("{id} refs/tags/v1^{{}}\n").as_bytes());
    write_flush(&mut refs);
    let mut capabilities = Vec::new();
    for line in ["version 2\n", "ls-refs=unborn\n", "fetch=shallow\n"] {
        write_data(&mut capabilities, line.as_bytes());
    }
    write_flush(&mut capabilities);
    let mut listed = Vec::new();
    let head = format!("{id} HEAD symref-target:{MAIN}\n");
    for line in [head, format!("{id} {MAIN}\n")] {
        write_data(&mut listed, line.as_bytes());
    }
    write_flush(&mut listed);
    vec![refs, capabilities, listed, report(false), report(true)]
}

/// The report of an accepted push.
fn report(side_band: bool) -> Vec<u8> {
    let mut plain = Vec::new();
    write_data(&mut plain, b"unpack ok\n");
    write_data(&mut plain, format!("ok {MAIN}\n").as_bytes());
    write_flush(&mut plain);
    if !side_band {
        return plain;
    }
    let mut banded = Vec::new();
    write_data(&mut banded, b"\x02checking\n");
    for piece in plain.chunks(9) {
        write_data(&mut banded, &[b"\x01", piece].concat());
    }
    write_flush(&mut banded);
    banded
}

/// A corruption of the byte stream.
#[derive(Debug, Clone)]
enum Corruption {
    Set(prop::sample::Index, u8),
    Insert(prop::sample::Index, Vec<u8>),
    Remove(prop::sample::Index, usize),
    Cut(prop::sample::Index),
    Repeat(prop::sample::Index),
}

impl Corruption {
    fn apply(&self, bytes: &mut Vec<u8>) {
        if bytes.is_empty() {
            return;
        }
        match self {
            Self::Set(at, byte) => *at.get_mut(bytes) = *byte,
            Self::Insert(at, more) => {
                let at = at.index(bytes.len());
                bytes.splice(at..at, more.iter().copied());
            }
            Self::Remove(at, count) => {
                let at = at.index(bytes.len());
                let end = bytes.len().min(at + count);
                bytes.drain(at..end);
            }
            Self::Cut(at) => bytes.truncate(at.index(bytes.len())),
            Self::Repeat(at) => {
                let tail = bytes[at.index(bytes.len())..].to_vec();
                bytes.extend(tail);
            }
        }
    }
}

fn corruption() -> impl Strategy<Value = Corruption> {
    let at = any::<prop::sample::Index>;
    // Bytes that are significant to the parser: length digits, delimiters and band numbers.
    let significant = prop::sample::select(b"0123456789abcdef \n\0\x01\x02\x03\xff".as_slice());
    prop_oneof![
        (at(), significant.clone()).prop_map(|(at, byte)| Corruption::Set(at, byte)),
        (at(), any::<u8>()).prop_map(|(at, byte)| Corruption::Set(at, byte)),
        (at(), prop::collection::vec(significant, 1..9))
            .prop_map(|(at, more)| Corruption::Insert(at, more)),
        (at(), 1..40_usize).prop_map(|(at, count)| Corruption::Remove(at, count)),
        at().prop_map(Corruption::Cut),
        at().prop_map(Corruption::Repeat),
    ]
}

/// Hands out a few bytes at a time, as a network does.
struct Trickle<'a>(&'a [u8], usize);

impl Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let count = self.1.min(buffer.len());
        self.0
            .take(count as u64)
            .read(buffer)
            .inspect(|read| self.0 = &self.0[*read..])
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn corrupted_responses_parse_or_fail_within_limits(
        from in 0..5_usize,
        corruptions in prop::collection::vec(corruption(), 0..6),
        step in 1..30_usize,
    ) {
        let mut bytes = transcripts().swap_remove(from);
        for corruption in &corruptions {
            corruption.apply(&mut bytes);
        }
        if let Ok(Greeting::Refs(refs, _)) = read_greeting(bytes.as_slice(), SERVICE, MAX_REFS) {
            prop_assert!(refs.branches.len() + refs.other_refs <= MAX_REFS);
        }
        for format in [ObjectFormat::Sha1, ObjectFormat::Sha256] {
            if let Ok(refs) = read_ls_refs(bytes.as_slice(), format, MAX_REFS) {
                prop_assert!(refs.branches.len() + refs.other_refs <= MAX_REFS);
            }
        }
        for side_band in [false, true] {
            let (whole, _) = read_report(bytes.as_slice(), side_band);
            let (trickled, _) = read_report(Trickle(&bytes, step), side_band);
            prop_assert_eq!(&whole, &trickled, "how bytes arrive makes no difference");
            if whole.verdict(MAIN) == Verdict::Accepted {
                // Without side-band framing, the status lines appear verbatim.
                let says = |words: &str| bytes.windows(words.len()).any(|at| at == words.as_bytes());
                prop_assert!(side_band || (says("unpack ok") && says("ok refs/heads/main")));
            }
        }
    }

    #[test]
    fn random_bytes_are_never_accepted(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let (report, _) = read_report(bytes.as_slice(), true);
        prop_assert!(!matches!(report.verdict(MAIN), Verdict::Accepted));
        prop_assert!(read_greeting(bytes.as_slice(), SERVICE, MAX_REFS).is_err());
    }
}

#[test]
fn a_truncated_report_is_inconclusive() {
    for side_band in [false, true] {
        let whole = report(side_band);
        for end in 0..whole.len() {
            let (report, _) = read_report(&whole[..end], side_band);
            let verdict = report.verdict(MAIN);
            // The outer flush is optional, because the report has its own.
            let is_whole = side_band && end >= whole.len() - 4;
            let is_right = match verdict {
                Verdict::Accepted => is_whole,
                Verdict::Unclear(_) => !is_whole,
                Verdict::Rejected(_) | Verdict::NotUnpacked(_) => false,
            };
            assert!(is_right, "{end} of {} bytes: {verdict:?}", whole.len());
        }
        let (report, error) = read_report(whole.as_slice(), side_band);
        assert!(error.is_none() && report.verdict(MAIN) == Verdict::Accepted);
    }
}
