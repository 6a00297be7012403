//! Fuzz target: a commit message template renders deterministically and within the size limit.

use super::ensure;
use crate::commit_templates::{Commit, PIECES, commit};
use crate::rng::Rng;

/// Maximum output in bytes.
const MAX_OUTPUT_BYTES: usize = 1 << 21;

/// Reads and executes a template made from the bytes.
pub fn check(bytes: &[u8]) -> Result<(), String> {
    let as_it_is = String::from_utf8_lossy(bytes);
    let from_pieces: String = bytes
        .iter()
        .map(|byte| PIECES[usize::from(*byte) % PIECES.len()])
        .collect();
    let commit = commit(&mut Rng::of(bytes));
    try_one(&as_it_is, &commit)?;
    try_one(&from_pieces, &commit)
}

fn try_one(source: &str, commit: &Commit) -> Result<(), String> {
    let (once, again) = (commit.render(source), commit.render(source));
    ensure(once == again, || {
        format!("{source:?} prints {once:?} and then {again:?}")
    })?;
    let length = once.as_ref().map_or(0, String::len);
    ensure(length <= MAX_OUTPUT_BYTES, || {
        format!("{source:?} prints {length} bytes")
    })
}
