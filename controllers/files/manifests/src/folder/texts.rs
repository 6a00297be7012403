//! Interning of strings that many documents share.

use std::collections::HashSet;
use std::sync::Arc;

/// A set of interned strings.
#[derive(Debug, Clone, Default)]
pub(crate) struct Texts(HashSet<Arc<str>>);

impl Texts {
    /// Replaces a string with its interned copy, if there is one.
    pub(crate) fn share(&mut self, text: &mut Arc<str>) {
        match self.0.get(text) {
            Some(met) => *text = Arc::clone(met),
            None => drop(self.0.insert(Arc::clone(text))),
        }
    }

    /// Whether a string is interned.
    pub(crate) fn contains(&self, text: &str) -> bool {
        self.0.contains(text)
    }

    /// Drops the strings that have no other reference.
    pub(crate) fn sweep(&mut self) {
        self.0.retain(|text| Arc::strong_count(text) > 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_strings_are_shared_and_unused_ones_are_dropped() {
        let mut texts = Texts::default();
        let (mut one, mut other): (Arc<str>, Arc<str>) = ("v1".into(), "v1".into());
        texts.share(&mut one);
        texts.share(&mut other);
        assert!(Arc::ptr_eq(&one, &other));
        texts.sweep();
        assert_eq!(texts.0.len(), 1);
        drop((one, other));
        texts.sweep();
        assert!(texts.0.is_empty());
    }
}
