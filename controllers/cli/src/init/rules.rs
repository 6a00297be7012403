//! The entries of the WatchRule.

use std::collections::{BTreeMap, BTreeSet};

use label_selector::{LabelOperator, LabelSelector};
use model::{Namespace, TypeId};
use serde_json::{Value, json};

use super::credential;

/// The CRD's limit for the entries of a WatchRule, and for the resources of an entry.
pub(super) const MAX_ITEMS: usize = 64;

/// The types to watch in each namespace; `None` stands for all.
pub(super) type Watched = BTreeSet<(Option<Namespace>, TypeId)>;

pub(super) fn secrets() -> TypeId {
    TypeId::new("", "secrets")
}

/// Converts the value of `-l` to `matchExpressions`.
pub(super) fn expressions(selector: &str) -> Result<Vec<Value>, String> {
    let selector = LabelSelector::parse(selector).map_err(|rule| format!("--selector: {rule}"))?;
    let expressions = selector.0.into_iter().map(|requirement| {
        let key = requirement.key;
        Ok(match requirement.operator {
            LabelOperator::In(values) => json!({"key": key, "operator": "In", "values": values}),
            LabelOperator::NotIn(values) => json!({"key": key, "operator": "NotIn", "values": values}),
            LabelOperator::Exists => json!({"key": key, "operator": "Exists"}),
            LabelOperator::DoesNotExist => json!({"key": key, "operator": "DoesNotExist"}),
            LabelOperator::GreaterThan(_) | LabelOperator::LessThan(_) => {
                return Err(format!("--selector: a WatchRule cannot compare {key} with < or >; list its values with `in`"));
            }
        })
    });
    expressions.collect()
}

/// Converts a stored `objectSelector` to `matchExpressions`.
pub(super) fn expressions_of(selector: &Value) -> Vec<Value> {
    let labels = selector["matchLabels"].as_object().into_iter().flatten();
    let labels =
        labels.map(|(key, value)| json!({"key": key, "operator": "In", "values": [value]}));
    labels
        .chain(
            super::objects::items(&selector["matchExpressions"])
                .iter()
                .cloned(),
        )
        .collect()
}

/// Returns one entry for each namespace and API group. Secrets get their own, which leaves the Git credential out.
pub(super) fn entries(watched: &Watched, own: &Namespace, expressions: &[Value]) -> Vec<Value> {
    let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for (namespace, type_id) in watched {
        let key = (namespace, &*type_id.group, *type_id == secrets());
        groups.entry(key).or_default().push(&type_id.resource);
    }
    let mut entries = Vec::new();
    for ((namespace, group, is_secret), resources) in groups {
        let mut expressions = expressions.to_vec();
        if is_secret {
            expressions.push(json!({"key": credential::LABEL, "operator": "DoesNotExist"}));
        }
        for resources in resources.chunks(MAX_ITEMS) {
            let mut entry = json!({"apiGroups": [group], "resources": resources});
            if namespace.as_ref() != Some(own) {
                entry["sourceNamespace"] = namespace.as_ref().map_or("*", Namespace::as_str).into();
            }
            if !expressions.is_empty() {
                entry["objectSelector"] = json!({"matchExpressions": expressions});
            }
            entries.push(entry);
        }
    }
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_carry_the_selector_and_leave_the_credential_out() {
        let [shop, web] = ["shop", "web"].map(|name| Namespace::new(name).unwrap());
        let watched = Watched::from([
            (Some(shop.clone()), secrets()),
            (Some(web.clone()), TypeId::new("", "configmaps")),
            (Some(web), TypeId::new("", "services")),
        ]);
        let tier = json!({"key": "tier", "operator": "NotIn", "values": ["db"]});
        let no_credential = json!({"key": credential::LABEL, "operator": "DoesNotExist"});
        let expected = [
            json!({
                "apiGroups": [""], "resources": ["secrets"],
                "objectSelector": {"matchExpressions": [tier, no_credential]},
            }),
            json!({
                "apiGroups": [""], "resources": ["configmaps", "services"], "sourceNamespace": "web",
                "objectSelector": {"matchExpressions": [tier]},
            }),
        ];
        assert_eq!(
            entries(&watched, &shop, &expressions("tier!=db").unwrap()),
            expected
        );
    }

    #[test]
    fn a_selector_that_no_rule_can_express_is_rejected() {
        assert!(
            expressions("size>3")
                .unwrap_err()
                .contains("cannot compare size")
        );
    }
}
