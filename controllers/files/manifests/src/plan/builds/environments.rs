//! Objects that several builds give. Each build is an environment, so none may get the values of another.

use model::{Edit, ResourceId};

use crate::plan::outcome::Decision;
use crate::plan::pass::Pass;
use crate::plan::refuse;

impl Pass<'_, '_> {
    /// Refuses any change of an object whose build is not known.
    pub(in crate::plan) fn refuse_environments(&self, id: &ResourceId) -> Option<Decision> {
        let made = self.folder.made(id);
        (made.len() > 1).then(|| {
            let roots: Vec<&str> = made.iter().map(|it| it.root.as_str()).collect();
            Decision::refused(refuse::environments(id, &roots))
        })
    }

    /// Decides about such an object. An edit may give it another environment's values, so only a listed object is
    /// excused by matching one build.
    pub(in crate::plan) fn match_environments(
        &self,
        id: &ResourceId,
        object: &Edit,
    ) -> Option<Decision> {
        let refused = self.refuse_environments(id)?;
        let built = self
            .folder
            .made(id)
            .iter()
            .filter_map(|made| self.folder.object(made));
        let mut matches = built.map(|(_, rendered)| {
            let held = rendered.node.to_value();
            yaml::same(&held, &self.wanted_of(rendered, &held, object))
        });
        let is_listed = self.policy.is_working_copy || self.swept.iter().any(|it| it.holds(id));
        let is_unchanged = if is_listed {
            matches.any(|it| it)
        } else {
            matches.all(|it| it)
        };
        Some(if is_unchanged {
            Decision::NoChange
        } else {
            refused
        })
    }
}
