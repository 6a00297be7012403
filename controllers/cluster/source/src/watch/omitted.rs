//! Remembers the annotations that repeated a sensitive value, so that they stay out when the value is rotated.
//!
//! The object's document lists them too, but only once it is written and as long as it exists.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use model::{DesiredObject, LiveObject, ResourceId};

/// Deleted objects are remembered up to this many entries, because `kubectl replace --force` creates them again.
const MAX_WITH_DELETED: usize = 1024;

/// The key of each omitted annotation, with a hash of its text.
#[derive(Debug, Default)]
pub(super) struct OmittedAnnotations(BTreeMap<ResourceId, Vec<(String, u64)>>);

impl OmittedAnnotations {
    /// Takes the annotations out of a new state that were omitted from the last one and have the same text.
    pub(super) fn carry_over(&mut self, live: &LiveObject, object: &mut DesiredObject) {
        let hash = |key: &str| {
            let metadata = live.value.get("metadata");
            let mut hasher = DefaultHasher::new();
            metadata
                .map(|it| it["annotations"][key].as_str())
                .hash(&mut hasher);
            hasher.finish()
        };
        if let Some(earlier) = self.0.remove(object.id()) {
            let unchanged = earlier.iter().filter(|(key, text)| hash(key) == *text);
            object.omit_annotations(&Vec::from_iter(unchanged.map(|(key, _)| key.as_str())));
        }
        let keys = object.revealing_annotations();
        if !keys.is_empty() {
            let omitted = keys.iter().map(|key| (key.clone(), hash(key)));
            self.0.insert(object.id().clone(), omitted.collect());
        }
    }

    pub(super) fn note_deleted(&mut self, id: &ResourceId) {
        if self.0.len() > MAX_WITH_DELETED {
            self.0.remove(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{ServedType, TypeId};
    use serde_json::json;

    use super::*;

    #[test]
    fn an_annotation_stays_out_until_its_text_changes() {
        let served = Arc::new(ServedType {
            type_id: TypeId::new("example.com", "logins"),
            version: "v1".to_owned(),
            kind: "Login".to_owned(),
            namespaced: false,
            sensitive: true,
        });
        let mut omitted = OmittedAnnotations::default();
        for (password, note, is_omitted) in [
            ("heron-41", "is heron-41", true),
            ("otter-52", "is heron-41", true),
            ("stoat-63", "is heron-41", true),
            ("stoat-63", "harmless", false),
        ] {
            let metadata = json!({"name": "a", "annotations": {"note": note}});
            let live = LiveObject {
                served: Arc::clone(&served),
                value: serde_json::from_value(json!({"metadata": metadata, "spec": password}))
                    .unwrap(),
            };
            let mut object = model::sanitize::sanitize(&live).unwrap();
            omitted.carry_over(&live, &mut object);
            assert_eq!(
                object.value()["metadata"]["annotations"].is_null(),
                is_omitted
            );
        }
    }
}
