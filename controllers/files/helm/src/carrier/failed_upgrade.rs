//! An upgrade that Flux has rolled back. Any change of the release's values makes Flux try all of them again.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Release;
use super::hidden::{beyond, is_same, is_within};
use super::layer::Place;

/// Not `Debug`, because values may hold passwords.
#[derive(Clone)]
pub struct FailedUpgrade {
    /// Helm's number for it.
    pub revision: u64,
    pub values: Value,
    /// The values of the revision that the rollback has restored.
    pub restored_values: Value,
    /// Whether those two have different versions of the chart.
    pub changes_chart: bool,
}

impl FailedUpgrade {
    /// Returns whether Git still has the values that have failed. `earlier` has those of its earlier versions.
    pub fn is_in_git(&self, release: &Release, earlier: &[Value]) -> bool {
        // Flux puts `valuesFiles` into the chart, so Helm does not store them.
        let mut stored = release.clone();
        stored
            .layers
            .retain(|layer| !(release.replaces_defaults && matches!(layer.place, Place::File(_))));

        // A failed value that Git has never had comes from elsewhere, such as a Secret.
        let current = stored.all_values();
        let versions = Vec::from_iter(earlier.iter().chain([&current]));
        let has_removal = beyond(&self.values, &[&current]) != beyond(&self.values, &versions);
        !has_removal && !sets_other_value(&stored.values_in_git(), &self.values, &release.hidden)
    }

    /// Returns whether a change of the values leaves nothing of what the upgrade has changed.
    pub fn is_replaced_by(&self, before: &Value, after: &Value) -> bool {
        let states = States {
            restored: &self.restored_values,
            failed: &self.values,
            before,
            after,
        };
        // With the same values, the cause is in the chart.
        !self.changes_chart && self.values != self.restored_values && !states.keeps_failed_value()
    }
}

/// Returns whether Git has a value that the upgrade lacked, and that no hidden one overrides.
fn sets_other_value(in_git: &Value, failed: &Value, hidden: &Value) -> bool {
    match in_git {
        Value::Object(entries) => entries.iter().any(|(key, value)| {
            !key.contains("${") && sets_other_value(value, &failed[key], &hidden[key])
        }),
        _ => hidden.is_null() && !is_within(in_git, failed),
    }
}

/// One path in each set of values. Null stands for an absent value.
#[derive(Clone, Copy)]
struct States<'a> {
    restored: &'a Value,
    failed: &'a Value,
    before: &'a Value,
    after: &'a Value,
}

impl<'a> States<'a> {
    fn keeps_failed_value(self) -> bool {
        if is_same(self.restored, self.failed) {
            return false;
        }
        let sides = [self.restored, self.failed];
        if sides.iter().all(|side| side.is_object() || side.is_null()) {
            let keys = sides.iter().filter_map(|side| side.as_object()).flatten();
            let keys = BTreeSet::from_iter(keys.map(|(key, _)| key));
            let is_kept = |key: &String| self.below(|value| &value[key]).keeps_failed_value();
            return keys.into_iter().any(is_kept);
        }

        let all_items = Vec::from_iter(sides.into_iter().flat_map(items));
        if !all_items.is_empty() && all_items.iter().all(|item| item["name"].is_string()) {
            return all_items.into_iter().any(|item| {
                let named = |list: &'a Value| {
                    let found = items(list).find(|other| other["name"] == item["name"]);
                    found.unwrap_or(&Value::Null)
                };
                self.below(named).keeps_failed_value()
            });
        }

        let has = |list: &Value, item: &Value| items(list).any(|other| is_same(other, item));
        is_same(self.before, self.after)
            || items(self.failed).any(|item| !has(self.restored, item) && has(self.after, item))
    }

    fn below(self, child: impl Fn(&'a Value) -> &'a Value) -> Self {
        Self {
            restored: child(self.restored),
            failed: child(self.failed),
            before: child(self.before),
            after: child(self.after),
        }
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    #[rustfmt::skip]
    fn an_edit_replaces_an_upgrade_only_with_every_value_that_it_changed() {
        let env = |pairs: &[(&str, &str)]| json!({"env": Value::from_iter(pairs.iter().map(|(name, value)| json!({"name": name, "value": value})))});
        for (restored, failed, after, expected) in [
            (json!({"tag": 1}), json!({"tag": 2}), json!({"tag": 3}), true),
            (json!({"tag": 1}), json!({"tag": 2}), json!({"tag": 2, "log": "all"}), false),
            (json!({"tag": 1}), json!({"tag": 2, "new": true}), json!({"tag": 3, "new": true}), false),
            (json!({"tag": 1, "old": true}), json!({"tag": 2}), json!({"tag": 3}), false),
            (json!({}), json!({"limits": {"cpu": 1, "memory": 1}}), json!({"limits": {"cpu": 2, "memory": 1}}), false),
            (env(&[("A", "1")]), env(&[("A", "2")]), env(&[("A", "2"), ("B", "1")]), false),
            (env(&[("A", "1"), ("B", "1")]), env(&[("A", "2"), ("B", "1")]), env(&[("A", "3"), ("B", "1")]), true),
            (json!({"args": ["a"]}), json!({"args": ["a", "b"]}), json!({"args": ["a", "b", "c"]}), false),
            (json!({"args": ["a"]}), json!({"args": ["a", "b"]}), json!({"args": ["a", "c"]}), true),
            (json!({"tag": 1}), json!({"tag": 1}), json!({"tag": 3}), false),
        ] {
            let mut upgrade = FailedUpgrade { revision: 2, values: failed.clone(), restored_values: restored, changes_chart: false };
            assert_eq!(upgrade.is_replaced_by(&failed, &after), expected, "{failed} to {after}");
            upgrade.changes_chart = true;
            assert!(!upgrade.is_replaced_by(&failed, &after));
        }
    }
}
