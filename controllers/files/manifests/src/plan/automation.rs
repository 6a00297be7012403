//! Refuses an override of a value that Flux's image automation updates.
//!
//! A copy of the marker would not do: the automation's `update.path` need not include the overlay.

use kustomize::automation::AutomatedValues;
use kustomize::overlay::Overlay;
use model::{ReadError, Refusal, ResourceId};

use super::built::Changes;
use super::planner::Planner;
use super::refuse;

impl Planner<'_, '_> {
    pub(super) fn ends_automation<'i>(
        &mut self,
        edited: impl Iterator<Item = &'i ResourceId>,
        changed: &Changes,
    ) -> Result<Option<Refusal>, ReadError> {
        if !self.policy.is_owned() {
            return Ok(None);
        }
        let folder = self.folder;
        for made in edited.flat_map(|id| folder.made(id)) {
            let Some((render, object)) = folder.object(made) else {
                continue;
            };
            let before = AutomatedValues::of(self.tree, render, object)?;
            if !before.is_empty()
                && let Some(render) = self.render_on(&made.root, changed)?
                && let Some(object) = render.objects.get(made.at)
            {
                let after =
                    AutomatedValues::of(Overlay::new(self.tree, changed).tree(), &render, object)?;
                if let Some(at) = before.overridden_in(&after) {
                    return Ok(Some(refuse::automated(at)));
                }
            }
        }
        Ok(None)
    }
}
