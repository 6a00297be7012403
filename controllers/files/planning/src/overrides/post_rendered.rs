//! The output of charts that our patches among the post-renderers of their HelmReleases override.

use helm::carrier::Release;
use helm::{Program, post_renderer_input};
use kustomize::Render;
use model::FileTree;
use routes::PostRenderers;
use serde_json::Value;

/// The objects of one release, before its post-renderers.
pub(super) struct PostRendered {
    /// The position of the release in its deployment.
    pub(super) release: usize,
    objects: Vec<Value>,
    /// The post-renderers that the files have now.
    current: PostRenderers,
}

impl PostRendered {
    /// Returns `None` if Git does not give all of its values, or its chart cannot be rendered.
    pub(super) fn new(
        (position, release): (usize, &Release),
        current: PostRenderers,
        program: &mut dyn Program,
        tree: FileTree<'_>,
    ) -> Option<Self> {
        if release.unread_source().is_some() || release.name.namespace.is_empty() {
            return None;
        }
        let output = release.render_chart(program, tree, &release.name).ok()?;
        let mut objects = post_renderer_input(&output);
        for object in &mut objects {
            if object["metadata"]["namespace"].is_null() {
                object["metadata"]["namespace"] = release.name.namespace.as_str().into();
            }
        }
        Some(Self {
            release: position,
            objects,
            current,
        })
    }

    /// Returns the overridden objects as some post-renderers leave them.
    pub(super) fn render(&self, renderers: &PostRenderers) -> Option<Render> {
        let mut render = renderers.run(&self.objects)?;
        render
            .objects
            .retain(|it| self.current.overrides(&it.node.to_value()));
        Some(render)
    }
}
