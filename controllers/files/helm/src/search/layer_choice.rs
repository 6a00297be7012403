//! Chooses the layer that takes a value, so that the next change at its usual place is still deployed.

use std::cmp::Reverse;

use serde_json::Value;

use super::path::{Path, get, join};

/// How a search may change one layer of values.
#[derive(Clone, Hash)]
pub struct LayerAccess {
    pub access: Access,
    /// Its keys that carry our marker.
    pub marked: Vec<Path>,
}

/// Which values a layer takes.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Access {
    /// Only this deployment reads it, so it takes its own values and overrides of lower ones.
    Own,
    /// Like `Own`, but a layer that is not read would override a new key without our knowing.
    ExistingKeys,
    /// Other deployments may read it. It takes a value only if no own layer has the effect.
    ReadByOthers,
    /// An inline field that has to be created or patched.
    Inline,
    /// Other deployments read it. It takes a value only if no inline field has the effect either.
    LastResort,
    /// Only this deployment reads it, and a tool writes it from a source. No other layer overrides its values, because
    /// the next release sets them there.
    Generated {
        /// Whether the values that it has may change, together with the source.
        is_open: bool,
        obstacle: Obstacle,
    },
    Closed(Obstacle),
    /// An empty inline field that cannot be written.
    Absent,
}

/// Why a layer cannot be written.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Obstacle {
    pub reason: String,
    pub remedy: String,
}

/// Returns the layer to write. If there is none, returns one in which the value would have its effect, and the obstacle.
pub(crate) fn choose(
    all: &[LayerAccess],
    layers: &[Value],
    keys: &[String],
) -> (usize, Option<Obstacle>) {
    let setter = layers.iter().rposition(|layer| sets(layer, keys));
    match setter.map(|at| (at, &all[at].access)) {
        Some((at, Access::Own | Access::ExistingKeys)) => return (at, None),
        Some((at, Access::Generated { is_open, obstacle })) => {
            return (at, (!is_open).then(|| obstacle.clone()));
        }
        _ => {}
    }

    let effective = setter.unwrap_or_default()..layers.len();
    let with = |access: Access| {
        let effective = effective.clone();
        effective.filter(move |at| all[*at].access == access)
    };
    // A pipeline may replace a file that has only its image, and other values in it would be lost.
    let innermost = with(Access::Own).min_by_key(|at| {
        let layer = &layers[*at];
        (Reverse(existing_depth(layer, keys)), has_only_images(layer))
    });
    let chosen = innermost
        .or_else(|| with(Access::ReadByOthers).next_back())
        .or_else(|| with(Access::Inline).next_back())
        .or_else(|| with(Access::LastResort).next_back());
    if let Some(at) = chosen {
        return (at, None);
    }

    let mut suspects = setter.into_iter().chain(effective.rev());
    let obstacle = suspects.find_map(|at| match &all[at].access {
        Access::Closed(obstacle) | Access::Generated { obstacle, .. } => Some(obstacle.clone()),
        _ => None,
    });
    let obstacle = obstacle.unwrap_or_else(|| Obstacle {
        reason: "the release has no values file".to_owned(),
        remedy: "give the release a values file in the folder as its last layer".to_owned(),
    });
    (layers.len().saturating_sub(1), Some(obstacle))
}

/// Whether a layer has the value, or replaces a map above it.
fn sets(layer: &Value, keys: &[String]) -> bool {
    let is_replaced = |depth| get(layer, &keys[..depth]).is_some_and(|outer| !outer.is_object());
    get(layer, keys).is_some() || (1..keys.len()).any(is_replaced)
}

/// Counts the maps above a value that a layer has.
fn existing_depth(layer: &Value, keys: &[String]) -> usize {
    (1..keys.len())
        .take_while(|depth| get(layer, &keys[..*depth]).is_some())
        .count()
}

fn has_only_images(layer: &Value) -> bool {
    fn all_images(above: &[String], value: &Value) -> bool {
        match value.as_object() {
            Some(map) if !map.is_empty() => map
                .iter()
                .all(|(key, below)| all_images(&join(above, key), below)),
            _ => is_image_key(above),
        }
    }
    all_images(&[], layer)
}

/// Whether the keys of a value call it an image, or a part of one.
fn is_image_key(keys: &[String]) -> bool {
    const PARTS: [&str; 6] = [
        "image",
        "registry",
        "repository",
        "tag",
        "version",
        "digest",
    ];
    let mut innermost_first = keys.iter().rev().map(|key| key.to_lowercase());
    let [key, parent] = [(); 2].map(|()| innermost_first.next().unwrap_or_default());
    PARTS.iter().any(|part| key.ends_with(part))
        || (parent.ends_with("image") && ["name", "repo", "sha"].contains(&key.as_str()))
}
