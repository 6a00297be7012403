//! Judges what the line of an image changes in the other Applications that read it.
//!
//! That is a side effect like any other: it is allowed if the cluster has it already, or if the editor may cause it.

use helm::carrier::{Release, Stop, Written, of_application};
use helm::search::{Effect, of_other_release};
use helm::{Failure, Program};
use kustomize::overlay::Overlay;
use model::capture::SideEffects;
use model::{FileTree, IssueKind, ResourceId};
use serde_json::Value;

use super::earlier::Earlier;
use super::side_effects::OtherObjects;
use super::{BY_HAND, Work};
use crate::parents::Parents;

impl Work<'_> {
    /// Returns the changes of other Applications of the release's parent, or fails if one of them is not allowed.
    pub(super) fn effects_on_siblings(
        &self,
        program: &mut dyn Program,
        (earlier, release): (&Earlier<'_>, &Release),
        written: &Written,
        others: &mut OtherObjects<'_, '_>,
    ) -> Result<Vec<(ResourceId, Effect)>, Stop> {
        let (workspace, routed) = (
            earlier.workspace,
            release.routed().filter(|_| release.is_generated()),
        );
        let (Some(routed), Some(edited)) = (routed, self.edits.first().map(|it| it.id())) else {
            return Ok(Vec::new());
        };
        if written.files.is_empty() {
            return Ok(Vec::new());
        }

        let after = Overlay::new(workspace.tree, &written.files);
        let mut parents = Parents::new(program, earlier.live);
        let old = routed.route.given(workspace.tree, Some(&mut parents))?;
        let new = routed.route.given(after.tree(), Some(&mut parents))?;
        let own = old.position(&routed.route.child).map(|at| &old.objects[at]);

        let mut effects = Vec::new();
        for (old, new) in old.objects.iter().zip(&new.objects) {
            // `sharedWith` has decided about the same element in other clusters.
            let is_own = |own: &deployed::GivenObject| {
                own == old
                    || (own.element.is_some() && (own.set, own.element) == (old.set, old.element))
            };
            if old.value != new.value
                && old.value["kind"] == "Application"
                && !own.is_some_and(is_own)
            {
                effects.extend(changes_of(
                    program,
                    release,
                    [(&old.value, workspace.tree), (&new.value, after.tree())],
                )?);
            }
        }

        // `Allow` is about one release. An Application in another namespace may be another environment.
        let setting = match workspace.settings.side_effects {
            SideEffects::Allow => SideEffects::SameNamespace,
            stricter => stricter,
        };
        for effect in &effects {
            let is_allowed = others.is_live(edited, effect)?
                || (!effect.is_whole()
                    && effect.denial(setting, edited).is_none()
                    && others.denial(edited, effect, &self.edits)?.is_none());
            if !is_allowed {
                return Err(denied(effect, edited).into());
            }
        }
        Ok(effects.into_iter().map(|it| (edited.clone(), it)).collect())
    }
}

/// Compares the output of two versions of an Application.
fn changes_of(
    program: &mut dyn Program,
    like: &Release,
    versions: [(&Value, FileTree<'_>); 2],
) -> Result<Vec<Effect>, Stop> {
    let [(before, old_tree), (after, new_tree)] = versions;
    let (old, new) = (
        of_application(before, like, old_tree)?,
        of_application(after, like, new_tree)?,
    );
    if old.is_empty() {
        return Err(refused(
            "its line also changes another Application, whose chart is not known".to_owned(),
            BY_HAND,
        )
        .into());
    }

    let mut effects = Vec::new();
    for (old, new) in old.iter().zip(&new) {
        let renders = [
            old.render(program, old_tree)?,
            new.render(program, new_tree)?,
        ];
        effects.extend(of_other_release(
            [&renders[0], &renders[1]],
            &old.name.namespace,
        )?);
    }
    program.select(like, &like.name);
    Ok(effects)
}

/// Names only an object of the editor's namespace.
fn denied(effect: &Effect, edited: &ResourceId) -> Failure {
    let object = &effect.object;
    match object.is_beside(edited) {
        true => refused(
            format!(
                "its line also changes {} {} of another Application",
                object.kind, object.name
            ),
            "make the same edit there too, or make the change in Git",
        ),
        false => refused(
            "its line also changes another Application, in another namespace".to_owned(),
            BY_HAND,
        ),
    }
}

fn refused(message: String, remedy: &str) -> Failure {
    Failure {
        issue: IssueKind::HelmSideEffects,
        message,
        remedy: remedy.to_owned(),
        output: None,
        is_transient: false,
    }
}
