//! Picks single values out of a JSON text without copying the rest.
//!
//! Audit events contain Secrets, and patches exactly as clients sent them. Reading them this way copies no content,
//! and an odd patch (an array, a duplicate key, a number out of range) cannot fail the other events of its batch.

use serde::de::{DeserializeOwned, IgnoredAny};

/// The text of one JSON value; empty for a missing one.
#[derive(Clone, Copy, Default)]
pub(crate) struct Json<'a>(pub(crate) &'a str);

impl<'a> Json<'a> {
    /// Returns the members of an object that have these keys.
    pub(crate) fn pick<const N: usize>(self, keys: [&str; N]) -> [Self; N] {
        let mut found = [Self::default(); N];
        let mut values = self.inside('{');
        while let (Some(key), Some(value)) = (values.next(), values.next()) {
            // A patch may spell a key with escapes.
            let unescaped = key.0.contains('\\').then(|| key.string());
            let key = unescaped.as_deref().unwrap_or(key.0.trim_matches('"'));
            if let Some(at) = keys.iter().position(|wanted| *wanted == key) {
                found[at] = value;
            }
        }
        found
    }

    pub(crate) fn get(self, key: &str) -> Self {
        let [value] = self.pick([key]);
        value
    }

    pub(crate) fn elements(self) -> impl Iterator<Item = Self> {
        self.inside('[')
    }

    pub(crate) fn is_present(self) -> bool {
        !self.0.is_empty() && self.0 != "null"
    }

    pub(crate) fn parse<T: DeserializeOwned>(self) -> Option<T> {
        serde_json::from_str(self.0).ok()
    }

    /// Returns a string value; empty for anything else.
    pub(crate) fn string(self) -> String {
        self.parse().unwrap_or_default()
    }

    /// Iterates over the elements of an array, or over the keys and values of an object in turn.
    fn inside(self, opening: char) -> impl Iterator<Item = Self> {
        let mut rest = self.0.trim_start().strip_prefix(opening).unwrap_or("");
        std::iter::from_fn(move || {
            rest = rest.trim_start_matches([',', ':', ' ', '\t', '\r', '\n']);
            let mut values = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
            values.next()?.ok()?;
            let (value, after) = rest.split_at_checked(values.byte_offset())?;
            rest = after;
            Some(Self(value))
        })
    }
}
