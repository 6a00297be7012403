//! Gives a new object a template of its own, in a chart that has no list for it and that only one release uses.

use helm::carrier::{Release, Stop, Workspace, Written};
use helm::search::{Found, Purpose, Verdict, manifests};
use helm::{Program, RenderRequest};
use kustomize::overlay::Overlay;
use manifests::plan::without_defaults;
use model::{Edit, FileTree, FolderPath, RepoPath};
use routes::{Files, Site};
use serde_json::Value;

use super::Work;
use super::templates::has_no_value;

/// Stands for the path of a value in reports.
const TEMPLATE: &str = "a new template";

impl Work<'_> {
    /// Changes the verdict of each object that gets a template. The others keep their refusal.
    ///
    /// The search has refused an object with text that Helm would evaluate, or with a secret, for another reason.
    pub(super) fn add_templates(
        &mut self,
        program: &mut dyn Program,
        (workspace, release): (&Workspace<'_>, &Release),
        found: &mut Found,
        written: &mut Written,
    ) -> Result<(), Stop> {
        let Some((chart, source)) = release
            .templates()
            .filter(|_| self.group.purpose == Purpose::WriteItems)
        else {
            return Ok(());
        };

        let (name, policy) = (&self.group.name, workspace.policy);
        let request = RenderRequest {
            release: name,
            values: &found.values,
            options: self.group.release.options,
            prints_values: false,
            is_as_in_git: false,
        };
        let mut render = |tree: FileTree<'_>| {
            let loaded = program.load_from(name, &source, tree)?;
            manifests(&program.render(&loaded, &request)?)
        };

        for outcome in found.fields.iter_mut().filter(|it| has_no_value(it)) {
            let before = Overlay::new(workspace.tree, &written.files);
            let edit = self.edits.iter().find(|it| *it.id() == outcome.id);
            let file = edit.and_then(|it| path_for(chart, it, before.tree()));
            let (Some(edit), Some(file), Verdict::Refused(refusal)) =
                (edit, file, &mut outcome.verdict)
            else {
                continue;
            };

            let site = Site {
                tree: before.tree(),
                folder: workspace.folder,
                policy,
                readers: &policy.find_readers(workspace.tree, None)?,
            };
            if let Some(obstacle) =
                site.obstacle_in_chart((chart, &file), &workspace.own_release(release))?
            {
                refusal.message +=
                    &format!("; it gets no template either, because {}", obstacle.reason);
                continue;
            }

            let object = without_defaults(edit, &policy.defaults);
            let text = object.as_object().map(yaml::canonical).unwrap_or_default();
            if text.contains("{{") {
                continue;
            }

            let files = Files::from([(file.clone(), Some(text.into_bytes()))]);
            let (old, new) = (
                render(before.tree())?,
                render(Overlay::new(before.tree(), &files).tree())?,
            );
            let is_object = |it: &Value| yaml::same(it, &object);
            if new.len() == old.len() + 1 && new.iter().any(|it| is_object(&it.value)) {
                outcome.verdict = Verdict::Written;
                written.files.extend(files);
                self.report.values.push((TEMPLATE.to_owned(), file));
            }
        }
        Ok(())
    }
}

/// Returns `None` if that file exists.
fn path_for(chart: &FolderPath, object: &Edit, tree: FileTree<'_>) -> Option<RepoPath> {
    let name = format!("{}-{}", object.served().kind, object.id().name).to_lowercase();
    let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    let file = chart.join(&format!("templates/{name}.yaml")).ok();
    file.filter(|it| tree.files.get(it).is_none())
}
