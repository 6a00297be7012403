//! Bounds the memory that parsing a payload takes. Any tenant can sign deliveries to a GitReceiver of its own.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::rejection::Rejection;

/// No URL or ref that is worth reading is longer.
const MAX_STRING_BYTES: usize = 2048;
const MAX_DEPTH: usize = 128;

/// Empties the long strings of a JSON text in place, and rejects deep nesting. The parser would copy such a string
/// several times, and keeps a stack even for values that it skips.
pub(super) fn prune(json: &mut [u8]) -> Result<(), Rejection> {
    let (mut at, mut depth) = (0, 0_usize);
    while at < json.len() {
        match json[at] {
            b'[' | b'{' if depth == MAX_DEPTH => return Err(Rejection::Malformed),
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            b'"' => {
                let start = at + 1;
                at = closing_quote(json, start).ok_or(Rejection::Malformed)?;
                if at - start > MAX_STRING_BYTES {
                    json[start..=at].fill(b' ');
                    json[start] = b'"';
                }
            }
            _ => {}
        }
        at += 1;
    }
    Ok(())
}

fn closing_quote(json: &[u8], mut at: usize) -> Option<usize> {
    loop {
        match json.get(at)? {
            b'"' => return Some(at),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

/// The first `N` elements of an array.
pub(super) struct First<T, const N: usize>(pub(super) Vec<T>);

impl<T, const N: usize> Default for First<T, N> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<'de, T: Deserialize<'de>, const N: usize> Deserialize<'de> for First<T, N> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(FirstVisitor(PhantomData))
    }
}

struct FirstVisitor<T, const N: usize>(PhantomData<T>);

impl<'de, T: Deserialize<'de>, const N: usize> Visitor<'de> for FirstVisitor<T, N> {
    type Value = First<T, N>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Self::Value, A::Error> {
        let mut first = Vec::new();
        while first.len() < N {
            match elements.next_element()? {
                Some(element) => first.push(element),
                None => return Ok(First(first)),
            }
        }
        while elements.next_element::<IgnoredAny>()?.is_some() {}
        Ok(First(first))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pruned(json: &str) -> Result<Value, Rejection> {
        let mut bytes = json.as_bytes().to_vec();
        prune(&mut bytes).map(|()| serde_json::from_slice(&bytes).unwrap())
    }

    #[test]
    fn long_keys_and_values_are_emptied_and_the_rest_is_kept() {
        let (long, brackets) = (
            "\"\\".repeat(MAX_STRING_BYTES),
            "[".repeat(MAX_STRING_BYTES),
        );
        let json = json!({"a": long, &long: 1, "b": ["\\", brackets]}).to_string();
        let expected = json!({"a": "", "": 1, "b": ["\\", brackets]});
        assert_eq!(pruned(&json), Ok(expected));
    }

    #[test]
    fn deep_nesting_and_an_unclosed_string_are_rejected() {
        assert!(pruned(&json!(vec![[[0]]; 2 * MAX_DEPTH]).to_string()).is_ok());
        for json in [&"[".repeat(MAX_DEPTH + 1), r#"{"a":"b"#, r#"{"a":"b\"#] {
            assert_eq!(pruned(json), Err(Rejection::Malformed));
        }
    }

    #[test]
    fn elements_beyond_the_limit_are_skipped() {
        for (json, expected) in [
            ("[1]", &[1][..]),
            ("[1,2]", &[1, 2]),
            ("[1,2,{},4]", &[1, 2]),
        ] {
            let first: First<u8, 2> = serde_json::from_str(json).unwrap();
            assert_eq!(first.0, expected);
        }
    }
}
