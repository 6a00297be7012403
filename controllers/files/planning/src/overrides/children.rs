//! The appliers that get settings from the files of a deployment, so that an override there shows only in their render.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use deployed::{Given, Readers, name_of};
use helm::carrier::Routed;
use kustomize::Render;
use kustomize::change::marker::has_mark;
use model::{FileTree, ReadError, RepoPath};
use routes::{Route, Stop};
use serde_json::Value;

/// Renders the parent of a route. `None` if that fails.
pub(super) type RenderParent<'h> = Rc<dyn Fn(&Route, FileTree<'_>) -> Option<Given> + 'h>;

#[derive(Default)]
pub(super) struct Children<'h> {
    /// Those with our patches or images in their documents.
    pub(super) built: Vec<Route>,
    /// The Applications of a parent chart that has one of the files as its values.
    generated: Vec<Route>,
    render_parent: Option<RenderParent<'h>>,
}

impl<'h> Children<'h> {
    /// `trees` are the versions of the files that may have our lines.
    pub(super) fn of(
        readers: &Readers,
        files: &BTreeSet<RepoPath>,
        trees: &[FileTree<'_>],
        render_parent: Option<RenderParent<'h>>,
    ) -> Result<Self, ReadError> {
        let mut marked = BTreeSet::new();
        for (file, tree) in files
            .iter()
            .flat_map(|file| trees.iter().map(move |it| (file, it)))
        {
            marked.extend(marked_appliers(&tree.utf8_text(file)?.unwrap_or_default()));
        }

        let mut children = Self {
            render_parent,
            ..Self::default()
        };
        for child in readers.children_of_files(files) {
            let Some(route) = Route::of(readers, child) else {
                continue;
            };
            let has_values = route
                .parent
                .values_files()
                .iter()
                .any(|it| files.contains(it));
            let is_of_same_parent = || {
                children
                    .generated
                    .first()
                    .is_none_or(|it| it.parent.is_same(&route.parent))
            };
            if has_values && children.render_parent.is_some() && is_of_same_parent() {
                children.generated.push(route);
            } else if marked.contains(name_of(child)) && readers.takes_patches(child) {
                children.built.push(route);
            }
        }
        Ok(children)
    }

    /// Returns a render of each built child; `None` if one fails.
    pub(super) fn renders(&self, tree: FileTree<'_>) -> Result<Option<Vec<Render>>, ReadError> {
        let mut renders = Vec::new();
        for route in &self.built {
            let document = match route.document(tree, None) {
                Err(Stop::Read(error)) => return Err(error),
                document => document.ok().flatten(),
            };
            let output = document
                .map(|(_, it)| route.output(tree, Some(&it)))
                .transpose()?;
            let Some(output) = output.flatten() else {
                return Ok(None);
            };
            renders.push(output.into_render());
        }
        Ok(Some(renders))
    }

    /// Renders the parent chart, if there is one. The inner `None` is a failure.
    pub(super) fn given(&self, tree: FileTree<'_>) -> Option<Option<Given>> {
        let (route, render) = self.generated.first().zip(self.render_parent.as_ref())?;
        Some(render(route, tree))
    }

    /// Returns the Applications of the parent chart.
    pub(super) fn applications(&self, tree: FileTree<'_>) -> Vec<Arc<Routed>> {
        let given = self.given(tree).flatten().unwrap_or_default();
        let routes = self.generated.iter().cloned();
        routes
            .map(|it| Arc::new(Routed::in_render(it, &given)))
            .collect()
    }

    /// Returns whether no other deployment reads a values file of the parent chart; `None` for another file.
    pub(super) fn is_private(&self, readers: &Readers, file: &RepoPath) -> Option<bool> {
        let route = self
            .generated
            .first()
            .filter(|it| it.parent.values_files().contains(file))?;
        Some(route.is_private(readers, &Given::default(), file))
    }

    /// Removes the patches and images from the document of a built child, because its render shows their effect.
    pub(super) fn remove_settings(&self, object: &mut Value) {
        let is_child = |route: &Route| object["metadata"]["name"] == name_of(&route.child);
        if !is_applier(object) || !self.built.iter().any(is_child) {
            return;
        }
        let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) else {
            return;
        };
        spec.retain(|key, _| !["patches", "images"].contains(&key.as_str()));
        let sources = spec
            .iter_mut()
            .flat_map(|(key, value)| match (key.as_str(), value) {
                ("source", source) => std::slice::from_mut(source),
                ("sources", Value::Array(all)) => all,
                _ => &mut [],
            });
        for source in sources.filter_map(Value::as_object_mut) {
            source.remove("kustomize");
        }
    }
}

fn is_applier(object: &Value) -> bool {
    object["kind"] == "Kustomization" || object["kind"] == "Application"
}

/// Returns the names of the appliers whose documents have a line of ours.
fn marked_appliers(text: &str) -> Vec<String> {
    let documents = text.split("\n---").filter(|it| has_mark(it));
    let values = documents.flat_map(|it| yaml::values(it).unwrap_or_default());
    let names = values
        .filter(is_applier)
        .filter_map(|it| Some(it["metadata"]["name"].as_str()?.to_owned()));
    names.collect()
}
