//! Gives the elements of an ApplicationSet the names of the clusters in which they are live.

use model::ApplierOwner;
use serde_json::{Value, json};

use super::sets::{Expansion, Generated};
use super::template::map_strings;
use super::text;
use super::unknown::{INSTANCE, UNKNOWN, replace_between};
use crate::name_of;

/// Returns the live Applications as the set generates them, each with the position of its element.
///
/// `None` unless the set has elements in Git, and needs no more of a cluster than its name to say what is deployed.
pub(crate) fn instances(
    set: &Value,
    expansion: &Expansion,
    live: &[ApplierOwner],
) -> Option<Vec<(Generated, Option<usize>)>> {
    let generators = set["spec"]["generators"].to_string();
    let has_elements = generators.contains("\"elements\":") || generators.contains("\"files\":");
    if !has_elements
        || !expansion.lacks_only_clusters()
        || expansion.is_partial
        || uses_address(set)
    {
        return None;
    }

    let placeholders = |it: &Value| what_is_deployed(it).to_string().matches(UNKNOWN).count();
    let in_template = placeholders(&set["spec"]["template"]);
    if expansion
        .objects
        .iter()
        .any(|it| placeholders(&it.object) > in_template)
    {
        return None;
    }

    let bind = |applier: &ApplierOwner| {
        let elements = expansion.objects.iter().enumerate();
        let fitting = elements
            .filter_map(|(at, it)| Some((at, it, cluster_in(name_of(applier), &it.object)?)));
        // Of `web-CLUSTER` and `web-api-CLUSTER`, the second is that of `web-api-edge`.
        let (position, element, cluster) = fitting.min_by_key(|(.., cluster)| cluster.len())?;
        let generated = Generated {
            object: map_strings(&element.object, &mut |text| text.replace(INSTANCE, cluster)),
            is_open: false,
            files: element.files.clone(),
        };
        Some((generated, Some(position)))
    };
    live.iter().map(bind).collect()
}

fn what_is_deployed(application: &Value) -> Value {
    let spec = &application["spec"];
    json!([
        application["metadata"]["name"],
        spec["source"],
        spec["sources"],
        spec["destination"]["namespace"]
    ])
}

/// Whether the address of a cluster goes anywhere but into the destination.
fn uses_address(set: &Value) -> bool {
    let mut spec = set["spec"].clone();
    if let Some(destination) = spec.pointer_mut("/template/spec/destination") {
        destination.take();
    }

    let mut is_used = false;
    replace_between(&spec.to_string(), ["{{", "}}"], |action| {
        is_used |= action.contains("server");
        String::new()
    });
    is_used
}

/// Returns the part of a live Application's name that is its cluster's. It is empty if the element names its cluster.
fn cluster_in<'n>(name: &'n str, element: &Value) -> Option<&'n str> {
    let pattern = text(&element["metadata"]["name"]);
    match pattern.split_once(INSTANCE) {
        Some((before, after)) => name.strip_prefix(before)?.strip_suffix(after),
        None => (pattern == name).then_some(""),
    }
}
