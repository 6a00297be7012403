//! Writes the fields for which a chart has no value to the literal text of its templates.

use helm::carrier::{Release, Stop, Workspace, Written};
use helm::search::{FieldOutcome, Found, Verdict, manifests};
use helm::{Program, RenderRequest, post_render};
use kustomize::overlay::Overlay;
use manifests::plan::wanted_whole;
use model::fields::copy_fields;
use model::{FileTree, IssueKind};
use routes::Site;

use super::Work;

pub(super) fn has_no_value(outcome: &FieldOutcome) -> bool {
    matches!(&outcome.verdict, Verdict::Refused(it) if it.issue == Some(IssueKind::HelmNoValue))
}

impl Work<'_> {
    /// Changes the verdict of each field that a template takes. The others keep their refusal.
    pub(super) fn write_templates(
        &mut self,
        program: &mut dyn Program,
        (workspace, release): (&Workspace<'_>, &Release),
        found: &mut Found,
        written: &mut Written,
    ) -> Result<(), Stop> {
        let policy = workspace.policy;
        let Some((chart, source)) = release.templates().filter(|_| policy.takes_all_routes())
        else {
            return Ok(());
        };
        let (name, edits) = (&self.group.name, self.merged_edits());
        let request = RenderRequest {
            release: name,
            values: &found.values,
            options: self.group.release.options,
            prints_values: false,
            is_as_in_git: false,
        };
        let mut render = |tree: FileTree<'_>| {
            let loaded = program.load_from(name, &source, tree);
            let output = loaded.and_then(|it| program.render(&it, &request));
            match output.and_then(|it| manifests(&post_render(it, &release.post_renderers)?)) {
                Err(failure) if failure.is_transient => Err(routes::Stop::Waits(failure.message)),
                rendered => Ok(rendered.ok()),
            }
        };

        for outcome in found.fields.iter_mut().filter(|it| has_no_value(it)) {
            let overlay = Overlay::new(workspace.tree, &written.files);
            let all = render(overlay.tree())?.unwrap_or_default();
            let edit = edits.iter().find(|it| *it.id() == outcome.id);
            let position =
                edit.and_then(|edit| all.iter().position(|it| it.is(edit, &name.namespace)));
            let Some((edit, position)) = edit.zip(position) else {
                continue;
            };
            // Helm names the chart first. The template of a subchart belongs to others too.
            let path = all[position].template.split_once('/').unwrap_or_default().1;
            let Some(template) = chart
                .join(path)
                .ok()
                .filter(|_| path.starts_with("templates/"))
            else {
                continue;
            };

            let objects = Vec::from_iter(all.into_iter().map(|it| it.value));
            let mut wanted = objects[position].clone();
            let live = wanted_whole(&wanted, edit, &policy.defaults);
            copy_fields(&mut wanted, &live, std::slice::from_ref(&outcome.field));
            let readers = policy.find_readers(workspace.tree, None)?;
            let site = Site {
                tree: overlay.tree(),
                folder: workspace.folder,
                policy,
                readers: &readers,
            };
            let result = routes::write_template(
                site,
                (&workspace.own_release(release), &template),
                (&objects, position),
                &wanted,
                &mut |tree| {
                    Ok(render(tree)?.map(|all| all.into_iter().map(|it| it.value).collect()))
                },
            );

            match (result, &mut outcome.verdict) {
                (Ok(files), verdict) => {
                    *verdict = Verdict::Written;
                    written.files.extend(files);
                    self.report.values.push((TEXT.to_owned(), template));
                }
                (Err(routes::Stop::Refused(obstacle)), Verdict::Refused(refusal)) => {
                    if obstacle.file.is_some() {
                        refusal.message = format!("{}; {}", refusal.message, obstacle.reason);
                    }
                }
                (Err(stop), _) => return Err(stop.into()),
            }
        }
        self.report.values.dedup();
        Ok(())
    }
}

/// Stands for the path of a value in reports.
const TEXT: &str = "literal text";
