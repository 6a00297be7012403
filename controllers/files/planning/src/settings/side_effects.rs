//! Asks the cluster about what a setting changes besides the edited object.

use deployed::Change;
use manifests::Policy;
use manifests::plan::{differ, wanted_whole};
use model::fields::diff_by_name;
use model::{ResourceId, ServedType};
use serde_json::Value;

use crate::Cluster;

/// Whether a live object beside the edited one has a change already, so that it is no side effect.
pub(super) fn has_change(
    cluster: &mut dyn Cluster,
    policy: &Policy,
    edited: &ResourceId,
    change: &Change,
) -> bool {
    let (Some(old), Some(new)) = (&change.old, &change.new) else {
        return false;
    };
    let text = |it: &'_ Value| it.as_str().unwrap_or_default().to_owned();
    let (api_version, metadata) = (text(&new["apiVersion"]), &new["metadata"]);
    let group = api_version.split_once('/').unwrap_or_default().0;
    let served = policy
        .catalog
        .find(group, &text(&new["kind"]))
        .filter(|it| !it.sensitive);
    let namespace = edited.namespace.as_ref().filter(|it| {
        metadata
            .get("namespace")
            .is_none_or(|own| own == it.as_str())
    });
    let Some((served, namespace)) = served.zip(namespace) else {
        return false;
    };

    let served = ServedType {
        type_id: served.type_id.clone(),
        version: api_version
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .to_owned(),
        kind: text(&new["kind"]),
        namespaced: true,
        sensitive: false,
    };
    let found = cluster.list(&served, Some(namespace), Some(&text(&metadata["name"])));
    found.iter().flatten().any(|object| {
        let live = wanted_whole(new, &object.scaled_by_hand(), &policy.defaults);
        !object.is_paused()
            && diff_by_name(old, new)
                .iter()
                .all(|it| !differ(it, new, &live))
    })
}
