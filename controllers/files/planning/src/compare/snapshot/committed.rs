//! What the commits of others have changed since a snapshot's base. The snapshot writes none of it.

use std::collections::BTreeMap;

use manifests::plan::{RenderedFolder, as_stored};
use model::{DesiredObject, FieldPath, ReadError, ResourceId};
use serde_json::Value;

/// The documents of each object before and after each such commit. Null stands for none.
#[derive(Debug, Default)]
pub struct CommittedByOthers(BTreeMap<ResourceId, Vec<[Value; 2]>>);

impl CommittedByOthers {
    /// Takes one commit that may have changed these objects.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn read(
        &mut self,
        objects: &[&DesiredObject],
        before: &mut RenderedFolder<'_>,
        after: &mut RenderedFolder<'_>,
    ) -> Result<(), ReadError> {
        for object in objects {
            let sides = [before.value(object.id())?, after.value(object.id())?];
            let sides =
                sides.map(|side| side.map_or(Value::Null, |it| as_stored(&it, object.served())));
            self.0.entry(object.id().clone()).or_default().push(sides);
        }
        Ok(())
    }

    pub(super) fn changes(&self, id: &ResourceId, field: &FieldPath) -> bool {
        self.of(id)
            .any(|[before, after]| field.get(before) != field.get(after))
    }

    pub(super) fn removes(&self, id: &ResourceId) -> bool {
        self.of(id)
            .any(|[before, after]| !before.is_null() && after.is_null())
    }

    fn of(&self, id: &ResourceId) -> impl Iterator<Item = &[Value; 2]> {
        self.0.get(id).into_iter().flatten()
    }
}
