//! Writes the fields that neither a value nor a template takes as patches among the post-renderers of a HelmRelease.

use helm::carrier::{Release, Stop, Workspace, Written};
use helm::search::{FieldOutcome, Found, Manifest, Verdict};
use helm::{Program, RenderRequest, post_renderer_input};
use kustomize::overlay::Overlay;
use manifests::plan::wanted_whole;
use model::fields::copy_fields;
use model::{Edit, FieldPath};
use routes::PostRenderers;
use serde_json::{Value, json};

use super::Work;
use super::earlier::Earlier;
use super::templates::has_no_value;
use crate::parents::Parents;

/// Stands for the path of a value in reports.
const PATCH: &str = "postRenderers";

const EVALUATED: &str =
    "it would have a ${ that its Kustomization substitutes, or a new {{ or reference to a secret";

impl Work<'_> {
    /// Changes the verdict of each field that a patch takes. The others keep their refusal.
    pub(super) fn write_post_renderers(
        &mut self,
        program: &mut dyn Program,
        (earlier, release): (&Earlier<'_>, &Release),
        found: &mut Found,
        written: &mut Written,
    ) -> Result<(), Stop> {
        let workspace = earlier.workspace;
        // A patch of ours can be edited after the setting is taken back.
        let is_allowed =
            workspace.policy.takes_all_routes() || release.post_renderers.has_own_patch();
        if !(is_allowed && release.takes_post_renderers() && found.fields.iter().any(has_no_value))
        {
            return Ok(());
        }
        let objects = self.chart_output(program, (workspace, release), found, written)?;

        let mut renderers = release.post_renderers.clone();
        let mut patched = Vec::new();
        for edit in self.merged_edits() {
            let is_open = |it: &&FieldOutcome| it.id == *edit.id() && has_no_value(it);
            let fields = Vec::from_iter(
                found
                    .fields
                    .iter()
                    .filter(is_open)
                    .map(|it| it.field.clone()),
            );
            let Some(more) = self.patch(workspace, (&renderers, &objects), &edit, fields) else {
                continue;
            };

            let substitutes = is_substituted(workspace, release)?;
            if has_evaluated_text([&renderers, &more], &objects, substitutes) {
                for outcome in found
                    .fields
                    .iter_mut()
                    .filter(|it| it.id == *edit.id() && has_no_value(it))
                {
                    add_reason(&mut outcome.verdict, EVALUATED);
                }
                continue;
            }
            renderers = more;
            patched.push(edit.id().clone());
        }
        if patched.is_empty() {
            return Ok(());
        }

        let mut parents = Parents::new(program, earlier.live);
        let result =
            workspace.write_post_renderers(release, &renderers, Some(&mut parents), written);
        let failure = match result {
            Ok(file) => {
                self.report.values.push((PATCH.to_owned(), file));
                None
            }
            Err(Stop::Refused(failure)) if !failure.is_transient => Some(failure),
            Err(stop) => return Err(stop),
        };
        let outcomes = found.fields.iter_mut();
        for outcome in outcomes.filter(|it| patched.contains(&it.id) && has_no_value(it)) {
            match &failure {
                Some(failure) => add_reason(&mut outcome.verdict, &failure.message),
                None => outcome.verdict = Verdict::Written,
            }
        }
        Ok(())
    }

    /// Renders the chart with what has been written for the other fields.
    fn chart_output(
        &self,
        program: &mut dyn Program,
        (workspace, release): (&Workspace<'_>, &Release),
        found: &Found,
        written: &Written,
    ) -> Result<Vec<Value>, Stop> {
        let (name, files) = (
            &self.group.name,
            Overlay::new(workspace.tree, &written.files),
        );
        let chart = release.load(program, files.tree(), name, false)?;
        let request = RenderRequest {
            release: name,
            values: &found.values,
            options: self.group.release.options,
            prints_values: false,
            is_as_in_git: false,
        };
        Ok(post_renderer_input(&program.render(&chart, &request)?))
    }

    /// Returns the post-renderers with some fields of an edit, if a patch may have them.
    fn patch(
        &self,
        workspace: &Workspace<'_>,
        (renderers, objects): (&PostRenderers, &[Value]),
        edit: &Edit,
        fields: Vec<FieldPath>,
    ) -> Option<PostRenderers> {
        if fields.is_empty() {
            return None;
        }
        let namespace = &self.group.name.namespace;
        let position = objects
            .iter()
            .position(|it| Manifest::describes(it, edit, namespace))?;
        let (edit, defaults) = (edit.clone(), workspace.policy.defaults.clone());
        let with_edit = move |rendered: &Value| {
            let mut wanted = rendered.clone();
            copy_fields(
                &mut wanted,
                &wanted_whole(rendered, &edit, &defaults),
                &fields,
            );
            wanted
        };
        let edited = renderers.with_edit((objects, position), with_edit)?;

        // A patch may copy a list, whose other items the search has not checked.
        let [old, new] = [renderers, &edited].map(PostRenderers::own_patches);
        let copies_secret = self.check.finding(&old, &new).is_some();
        (!copies_secret).then_some(edited)
    }
}

fn add_reason(verdict: &mut Verdict, reason: &str) {
    if let Verdict::Refused(refusal) = verdict {
        refusal.message += &format!("; a patch in {PATCH} is not written: {reason}");
    }
}

/// Whether the Kustomization that deploys a HelmRelease may fill in its `${…}` tokens.
fn is_substituted(workspace: &Workspace<'_>, release: &Release) -> Result<bool, Stop> {
    let readers = workspace.policy.find_readers(workspace.tree, None)?;
    let applier = release.owner.as_ref().and_then(|it| readers.applier_of(it));
    let both = applier.zip(workspace.policy.applications());
    Ok(both.is_none_or(|(applier, all)| all.substituting.contains(applier)))
}

/// Whether our patches gain text that would be evaluated. Flux substitutes in a patch, and not in the output of a chart,
/// so a token counts there even if the chart has it too.
fn has_evaluated_text(
    renderers: [&PostRenderers; 2],
    objects: &[Value],
    substitutes: bool,
) -> bool {
    let [old, new] = renderers.map(PostRenderers::own_patches);
    if substitutes {
        return routes::has_new_action(&old, &new);
    }

    let without_tokens =
        |it: &Value| serde_json::from_str(&it.to_string().replace('$', "")).unwrap_or_default();
    routes::has_new_action(
        &without_tokens(&json!([old, objects])),
        &without_tokens(&new),
    )
}
