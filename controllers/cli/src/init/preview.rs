//! Summarizes what a suspended target would write.

use crds::views::placement::Action;
use crds::views::{PlacementPreview, View};

use super::configuration::Reference;
use crate::cluster::Cluster;
use crate::views;

const MAX_LINES: usize = 30;

/// Returns the text, and how many objects differ.
pub(super) fn summary(cluster: &Cluster, target: &Reference) -> anyhow::Result<(String, usize)> {
    let previews: Vec<PlacementPreview> = views::list(
        cluster,
        "placementpreviews",
        &target.namespace,
        &target.name,
    )?;
    let count = |action: Action| {
        previews
            .iter()
            .filter(|preview| preview.status.action == action)
            .count()
    };
    let notable = Vec::from_iter(previews.iter().filter(|preview| views::is_notable(preview)));

    let mut lines = vec![format!(
        "\nPreview: {} object(s) match Git, {} are left out, and {} differ.",
        count(Action::None),
        count(Action::LeftOut) + count(Action::Retained),
        notable.len()
    )];
    for View { spec, status, .. } in notable.iter().take(MAX_LINES) {
        let object = spec
            .object
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default();
        let detail = status
            .message
            .as_deref()
            .or(status.path.as_deref())
            .unwrap_or_default();
        lines.push(
            format!("  {:?} {object}: {detail}", status.action).replace(char::is_control, " "),
        );
    }
    if !notable.is_empty() {
        lines.push(format!(
            "`{} status` shows their diffs, and `kubectl get pp -n {}` lists all.",
            crate::commands::own_name(),
            target.namespace
        ));
    }
    Ok((lines.join("\n"), notable.len()))
}
