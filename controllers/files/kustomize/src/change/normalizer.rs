//! The caller's knowledge of which values mean the same to the API server.

use std::fmt;
use std::sync::Arc;

use serde_json::Value;

type Normalize = dyn Fn(&Value, &mut Value) + Send + Sync;

/// Makes a desired value as similar to a rendered one as possible without changing its meaning. By default only equal
/// values mean the same.
#[derive(Clone, Default)]
pub struct Normalizer(Option<Arc<Normalize>>);

impl Normalizer {
    /// Wraps a function of the rendered and the desired value.
    pub fn new(normalize: impl Fn(&Value, &mut Value) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(normalize)))
    }

    /// Returns one that also ignores the order of the lists that a merge [reorders](crate::order).
    #[must_use]
    pub fn ignoring_order(&self) -> Self {
        let inner = self.clone();
        Self::new(move |rendered, wanted| {
            inner.apply(rendered, wanted);
            crate::order::keep_order(rendered, wanted);
        })
    }

    pub(super) fn apply(&self, rendered: &Value, wanted: &mut Value) {
        if let Some(normalize) = &self.0 {
            normalize(rendered, wanted);
        }
    }
}

impl fmt::Debug for Normalizer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Normalizer")
    }
}
