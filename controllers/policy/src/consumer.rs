//! The consumers of grants, and the selection of their namespaces.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use model::selector::{InvalidSelector, Requirement};
use model::{Namespace, ObjectName, Selector};

use crate::message_format::joined;

/// The labels of a Namespace of the control cluster.
pub type Labels = BTreeMap<String, String>;

/// The object that asks for access: a GitBranch, a GitTarget or an applier claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Consumer {
    /// Its namespace. This is the security boundary, since RBAC controls who can create objects there.
    pub namespace: Namespace,
    /// Its name, which its creator chose freely.
    pub name: ObjectName,
    /// The labels of its namespace; empty if the namespace could not be read.
    pub namespace_labels: Labels,
}

/// The namespaces of the control cluster whose consumers a grant admits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsumerNamespaces {
    /// The namespace of the object that contains the grant.
    Same,
    /// Exactly these.
    Names(BTreeSet<Namespace>),
    /// Those whose labels match.
    Selector(NamespaceSelector),
    /// Every one.
    All,
}

impl ConsumerNamespaces {
    /// Returns whether a grant held in namespace `owner` admits the consumer.
    pub fn admits(&self, consumer: &Consumer, owner: &Namespace) -> bool {
        match self {
            Self::Same => consumer.namespace == *owner,
            Self::Names(names) => names.contains(&consumer.namespace),
            Self::Selector(selector) => selector.matches(&consumer.namespace_labels),
            Self::All => true,
        }
    }

    /// Describes the selection for a message. `owner` is the namespace of the grant.
    pub fn describe(&self, owner: &Namespace) -> String {
        match self {
            Self::Same => owner.to_string(),
            Self::Names(names) => joined(names),
            Self::Selector(selector) => format!("namespaces labelled {selector}"),
            Self::All => "every namespace".to_owned(),
        }
    }
}

/// A label selector for the control cluster's Namespaces, evaluated locally.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamespaceSelector(Selector);

impl NamespaceSelector {
    /// Builds a selector from `matchLabels` and `matchExpressions`.
    ///
    /// # Errors
    /// Fails on anything that Kubernetes would reject, and on an empty selector; use `All` for that.
    pub fn new(
        match_labels: &BTreeMap<String, String>,
        match_expressions: &[Requirement],
    ) -> Result<Self, InvalidSelector> {
        let text = Selector::new(match_labels, match_expressions)?;
        if text.selects_all() {
            return Err(InvalidSelector(
                "an empty selector would admit every namespace, which requires from: All"
                    .to_owned(),
            ));
        }
        Ok(Self(text))
    }

    /// Returns whether all requirements hold for the labels.
    pub fn matches(&self, labels: &Labels) -> bool {
        self.0.matches(|key| labels.get(key).map(String::as_str))
    }
}

impl fmt::Display for NamespaceSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(pairs: &[(&str, &str)]) -> Labels {
        let owned = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        pairs.iter().map(owned).collect()
    }

    fn expression(key: &str, operator: &str, values: &[&str]) -> NamespaceSelector {
        let requirement = Requirement {
            key: key.to_owned(),
            operator: operator.to_owned(),
            values: values.iter().map(ToString::to_string).collect(),
        };
        NamespaceSelector::new(&Labels::new(), &[requirement]).unwrap()
    }

    #[test]
    fn operators_match_as_kubernetes_matches_them() {
        let prod = labels(&[("env", "prod")]);
        let bare = Labels::new();
        for (selector, matches_prod, matches_bare) in [
            (expression("env", "In", &["prod", "test"]), true, false),
            (expression("env", "In", &["test"]), false, false),
            (expression("env", "NotIn", &["prod"]), false, true),
            (expression("env", "NotIn", &["test"]), true, true),
            (expression("env", "Exists", &[]), true, false),
            (expression("env", "DoesNotExist", &[]), false, true),
        ] {
            assert_eq!(selector.matches(&prod), matches_prod, "{selector} on prod");
            assert_eq!(selector.matches(&bare), matches_bare, "{selector} on bare");
        }
    }

    #[test]
    fn all_requirements_must_hold_and_an_empty_selector_is_refused() {
        let two =
            NamespaceSelector::new(&labels(&[("env", "prod"), ("tenant", "true")]), &[]).unwrap();
        assert!(!two.matches(&labels(&[("env", "prod")])));
        assert!(two.matches(&labels(&[("env", "prod"), ("tenant", "true"), ("x", "y")])));
        assert!(NamespaceSelector::new(&Labels::new(), &[]).is_err());
    }
}
