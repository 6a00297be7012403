//! Gives one workload its own version of an image that an `images` entry sets for several.
//!
//! Kustomize runs `images` after patches. So our patch names an alias, and a marked entry after the others maps it.

use serde_json::{Map, Value};

use super::delta::{Difference, deltas, way_to_counterpart};
use super::image::read;
use super::text::find;
use crate::Id;
use crate::node::{Node, Supplier};
use yaml::Step;

/// Nobody can register this domain, so an alias that loses its entry pulls nothing.
pub const DOMAIN: &str = "alias.invalid/";

/// `kustomize edit set image` sorts the entries by name, and an alias has an effect only after the others. Aliases of
/// earlier releases lack this.
const SORTS_LAST: &str = "zz.";

/// The aliases of one object.
#[derive(Default)]
pub(super) struct Aliases {
    /// Where the object has them.
    pub(super) ways: Vec<Vec<Step>>,
    pub(super) entries: Vec<Value>,
}

impl Aliases {
    /// Puts an alias in place of each differing image that an entry sets, and returns the object with them.
    pub(super) fn of(id: &Id, object: &Node, wanted: &Value) -> (Self, Value) {
        let (mut aliases, mut aliased) = (Self::default(), wanted.clone());
        for delta in deltas(object, wanted) {
            let Difference::Other(node, image) = &delta.difference else {
                continue;
            };
            let (Supplier::Image(_), Some(image), Some((_, container))) =
                (&node.supplier, read(image), delta.way.split_last())
            else {
                continue;
            };
            let way = way_to_counterpart(object, wanted, container);
            let Some(container) = way.and_then(|it| find(&mut aliased, &it)) else {
                continue;
            };

            let container_name = container["name"].as_str().unwrap_or("image");
            let name = format!("{SORTS_LAST}{}{container_name}", common_prefix(id));
            container["image"] = name.as_str().into();
            let keys = [
                ("name", Some(name)),
                ("newName", Some(image.name)),
                ("newTag", image.tag),
                ("digest", image.digest),
            ];
            let entry = keys
                .into_iter()
                .filter_map(|(key, value)| Some((key.to_owned(), value?.into())));
            aliases.entries.push(Map::from_iter(entry).into());
            aliases.ways.push(delta.way.clone());
        }
        (aliases, aliased)
    }
}

/// Returns what all aliases of an object have in front of the container's name.
pub(super) fn common_prefix(id: &Id) -> String {
    let namespace = id.namespace.spelled().map(|name| format!("{name}/"));
    format!(
        "{DOMAIN}{}{}/{}/",
        namespace.unwrap_or_default(),
        id.kind.to_lowercase(),
        id.name
    )
}

/// Replaces the entries of an object's aliases in a kustomization.
pub(super) fn replace_entries(fields: &mut Map<String, Value>, id: &Id, entries: &[Value]) {
    let prefix = common_prefix(id);
    let is_own = |entry: &Value| {
        entry["name"]
            .as_str()
            .is_some_and(|name| name.trim_start_matches(SORTS_LAST).starts_with(&prefix))
    };
    let mut images = fields
        .get("images")
        .and_then(Value::as_array)
        .cloned()
        .unwrap_or_default();
    let first = images.iter().position(is_own);
    if first.is_none() && entries.is_empty() {
        return;
    }

    // An alias of an earlier release may have been sorted in front of the entry that it overrides.
    let is_alias = |entry: &Value| entry["name"].as_str().is_some_and(|it| it.contains(DOMAIN));
    let in_place = first.filter(|first| images[*first..].iter().all(is_alias));
    images.retain(|entry| !is_own(entry));
    let at = in_place.unwrap_or(images.len());
    images.splice(at..at, entries.iter().cloned());
    match images.is_empty() {
        true => fields.remove("images"),
        false => fields.insert("images".to_owned(), images.into()),
    };
}
