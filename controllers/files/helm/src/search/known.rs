//! Collects the paths that may be guessed.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::path::{Path, children, dotted, get, join};
use crate::Template;
use crate::{Chart, Values};

/// The paths that a chart is known to have.
pub(super) struct Known<'a> {
    chart: &'a Chart,
    pub effective: &'a Value,
    values: &'a Values,
    /// The effective values, and null for what only a template mentions.
    pub paths: BTreeMap<Path, &'a Value>,
    pub mentioned: BTreeSet<Path>,
}

impl<'a> Known<'a> {
    pub(super) fn new(chart: &'a Chart, effective: &'a Value, values: &'a Values) -> Self {
        let mut paths = BTreeMap::from_iter(
            chart
                .templates
                .iter()
                .flat_map(named_in)
                .map(|path| (path, &Value::Null)),
        );
        let mentioned = paths.keys().cloned().collect();
        let mut pending = vec![(Path::new(), effective)];
        while let Some((path, value)) = pending.pop() {
            pending.extend(
                children(value)
                    .into_iter()
                    .map(|(step, child)| (join(&path, &step), child)),
            );
            paths.insert(path, value);
        }
        let through_variables = Vec::from_iter(
            chart
                .templates
                .iter()
                .flat_map(|template| named_through_variables(template, &paths)),
        );
        for path in through_variables {
            paths.entry(path).or_insert(&Value::Null);
        }
        // Helm overwrites a subchart's globals with those of its parent.
        paths.retain(|path, _| {
            path.iter()
                .rposition(|key| key == "global")
                .is_none_or(|at| at == 0 || get(effective, &path[at..]).is_none())
        });
        Self {
            chart,
            effective,
            values,
            paths,
            mentioned,
        }
    }

    /// Returns the paths that the source of a manifest names.
    pub(super) fn named_by(&self, source: &str) -> BTreeSet<Path> {
        let is_source = |template: &&Template| {
            source.ends_with(&template.path)
                && source.matches("/charts/").count() == template.keys.len()
        };
        self.chart
            .templates
            .iter()
            .filter(is_source)
            .flat_map(named_in)
            .collect()
    }

    /// Returns whether the release sets the path, as opposed to the chart.
    pub(super) fn is_set_by_release(&self, path: &[String]) -> bool {
        self.values
            .layers
            .iter()
            .chain([&self.values.hidden])
            .any(|layer| get(layer, path).is_some())
            || self
                .values
                .parameters
                .iter()
                .any(|parameter| parameter.name.starts_with(&dotted(path)))
    }
}

/// Returns the paths that a template names, and those above them.
fn named_in(template: &Template) -> Vec<Path> {
    let mut paths = Vec::new();
    for rest in template.text.split(".Values.").skip(1) {
        let name = rest
            .split(|letter: char| !letter.is_alphanumeric() && !"._)".contains(letter))
            .next()
            .unwrap_or_default();
        let mut path = template.keys.clone();
        for key in name.split(['.', ')']).filter(|key| !key.is_empty()) {
            path.push(key.to_owned());
            paths.push(path.clone());
        }
    }
    paths
}

/// Returns the paths that `$values.autoscaling.maxReplicas` may name: that key in each known map that ends like this.
fn named_through_variables(template: &Template, known: &BTreeMap<Path, &Value>) -> Vec<Path> {
    let is_in_name = |letter: char| letter.is_alphanumeric() || "._".contains(letter);
    let names = template.text.split('$').skip(1);
    let names = BTreeSet::from_iter(
        names.filter_map(|rest| rest.split(|letter| !is_in_name(letter)).next()),
    );

    let mut paths = Vec::new();
    for name in names {
        let keys = Path::from_iter(name.split('.').skip(1).map(str::to_owned));
        let Some((key, parent @ [_, ..])) = keys.split_last() else {
            continue;
        };
        let maps = known
            .iter()
            .filter(|(path, held)| held.is_object() && path.ends_with(parent));
        paths.extend(maps.map(|(path, _)| join(path, key)));
    }
    paths
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_key_behind_a_variable_is_known_in_the_map_of_its_parent() {
        let template = Template {
            keys: Vec::new(),
            path: "templates/hpa.yaml".into(),
            text: "{{ $v := .Values.java }}maxReplicas: {{ $v.autoscaling.maxReplicas | default 4 }} {{ $v.other }}".into(),
        };
        let map = json!({"enabled": true});
        let known = BTreeMap::from([(vec!["java".to_owned(), "autoscaling".to_owned()], &map)]);
        assert_eq!(
            named_through_variables(&template, &known),
            [["java", "autoscaling", "maxReplicas"]]
        );
    }
}
