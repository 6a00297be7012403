//! Reports what a snapshot finds of a pause, in place of writing it.

use std::sync::Arc;

use model::{DesiredObject, Edit, FieldPath};

use super::{Comparison, Write};
use crate::autoscalers::replicas;
use crate::doubts::{Doubt, Reason};
use crate::pause::is_paused;

impl Comparison<'_> {
    /// Takes the values from a pause out of a write.
    pub(super) fn withhold_paused(&mut self, object: &DesiredObject, write: &mut Write) {
        let marks = &self.base.paused;
        if !is_paused(object, &FieldPath::default(), marks) {
            return;
        }

        let mut fields = match write {
            Write::Nothing => Some(Vec::new()),
            Write::Fields(fields) if !object.is_sensitive() => Some(
                fields
                    .extract_if(.., |field| is_paused(object, field, marks))
                    .collect(),
            ),
            // These may be written whole.
            Write::Fields(fields) => Some(std::mem::take(fields)),
            Write::Whole => {
                *write = Write::Nothing;
                None
            }
        };

        // A count without a manager is an autoscaler's, except for zero, which stops that.
        let is_stopped = object.has_unmanaged_replicas()
            && is_paused(object, &replicas(), marks)
            && replicas()
                .get(&object.value().into())
                .is_some_and(|count| *count == 0);
        let stopped = is_stopped.then(|| object.clone().scaled_by_hand());
        if let Some(fields) = &mut fields {
            fields.extend(is_stopped.then(replicas));
        }

        // An object has one report, and a field that was removed during the pause is doubted already.
        let has_values = fields.as_ref().is_none_or(|fields| !fields.is_empty());
        let is_own = |doubt: &mut Doubt| {
            let mut doubted = doubt.object.changed_fields().unwrap_or_default().iter();
            doubt.object.id() == object.id()
                && (has_values || doubted.any(|field| is_paused(object, field, marks)))
        };
        for doubt in self.doubts.extract_if(.., is_own) {
            if let Some(fields) = &mut fields {
                fields.extend_from_slice(doubt.object.changed_fields().unwrap_or_default());
            }
        }

        if fields.as_ref().is_none_or(|fields| !fields.is_empty()) {
            self.doubts.push(Doubt {
                object: Arc::new(Edit::of(stopped.as_ref().unwrap_or(object), fields)),
                reason: Reason::Paused,
            });
        }
    }
}
