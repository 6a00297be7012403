//! Collects the paths that may be guessed.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::path::{Path, children, dotted, get, join};
use crate::{Chart, Values};

/// The paths that a chart is known to have.
pub(super) struct Known<'a> {
    pub effective: &'a Value,
    values: &'a Values,
    /// The effective values, and null for what only a template mentions.
    pub paths: BTreeMap<Path, &'a Value>,
    pub mentioned: BTreeSet<Path>,
}

impl<'a> Known<'a> {
    pub(super) fn new(chart: &Chart, effective: &'a Value, values: &'a Values) -> Self {
        let mut paths = BTreeMap::new();
        for (prefix, text) in &chart.templates {
            for rest in text.split(".Values.").skip(1) {
                let name = rest
                    .split(|it: char| !it.is_alphanumeric() && !"._)".contains(it))
                    .next()
                    .unwrap_or_default();
                let mut path = prefix.clone();
                for key in name.split(['.', ')']).filter(|it| !it.is_empty()) {
                    path.push(key.to_owned());
                    paths.insert(path.clone(), &Value::Null);
                }
            }
        }
        let mentioned = paths.keys().cloned().collect();
        let mut pending = vec![(Path::new(), effective)];
        while let Some((path, value)) = pending.pop() {
            pending.extend(
                children(value)
                    .into_iter()
                    .map(|(step, it)| (join(&path, &step), it)),
            );
            paths.insert(path, value);
        }
        // Helm overwrites a subchart's globals with those of its parent.
        paths.retain(|path, _| {
            path.iter()
                .rposition(|it| it == "global")
                .is_none_or(|at| at == 0 || get(effective, &path[at..]).is_none())
        });
        Self {
            effective,
            values,
            paths,
            mentioned,
        }
    }

    /// Returns whether the release sets the path, as opposed to the chart.
    pub(super) fn is_owned(&self, path: &[String]) -> bool {
        self.values.layers.iter().any(|it| get(it, path).is_some())
            || self
                .values
                .parameters
                .iter()
                .any(|it| it.name.starts_with(&dotted(path)))
    }
}
