//! Computes what a rule selects within its grants. Pure.

use crds::conditions::Reason;
use crds::{ClusterWatchRule, WatchRule};
use model::{Namespace, Scope};
use policy::source_scope::authorize_items;
use policy::{Consumer, GrantHolder, NamespaceItem, RequestedNamespace, SourceScope};
use source::plan::grant_refusal;
use source::{ClusterGrant, ItemDeclaration, RuleDeclaration};

use super::Rule;
use target_config::selectors;

use crate::object_key::created_at;

/// Why a rule is refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RuleRefusal {
    /// A selector or a namespace in it is not valid.
    Invalid { message: String },
    /// A grant does not give a namespace or a cluster-scoped type that it names.
    NotAllowed {
        reason: &'static str,
        message: String,
    },
}

/// The scope that a rule's GitTarget has on its source, and the object that grants it.
#[derive(Debug, Clone)]
pub(crate) struct SourceAccess {
    pub(crate) consumer: Consumer,
    pub(crate) holder: GrantHolder,
    pub(crate) scope: SourceScope,
}

/// Converts a rule to its declaration for the source. One refused item refuses the whole rule.
pub(crate) fn declaration(
    rule: &Rule,
    access: &SourceAccess,
) -> Result<RuleDeclaration, RuleRefusal> {
    let key = rule.key().ok_or_else(|| RuleRefusal::Invalid {
        message: "the name of the rule is not valid".to_owned(),
    })?;
    let consumer = &access.consumer.namespace;
    match rule {
        Rule::Namespaced(rule) => {
            let (asked, items): (Vec<_>, Vec<_>) = items(rule)?.into_iter().unzip();
            if let Some(refusal) =
                authorize_items(&asked, &access.scope.namespaces, consumer, &access.holder)
                    .refusal()
            {
                return Err(RuleRefusal::NotAllowed {
                    reason: refusal.code.as_str(),
                    message: format!("{}; {}", refusal.message, refusal.remedy),
                });
            }
            Ok(RuleDeclaration {
                rule: key,
                created_at: created_at(rule.as_ref()),
                items,
                cluster_grant: None,
            })
        }
        Rule::Cluster(rule) => {
            let declaration = RuleDeclaration {
                rule: key,
                created_at: created_at(rule.as_ref()),
                items: cluster_items(rule)?,
                cluster_grant: Some(ClusterGrant {
                    resources: access.scope.cluster_resources.clone(),
                    consumer: consumer.clone(),
                    holder: access.holder.clone(),
                }),
            };
            match grant_refusal(&declaration, &[]) {
                None => Ok(declaration),
                Some(message) => Err(RuleRefusal::NotAllowed {
                    reason: Reason::ClusterResourceNotAllowed.as_str(),
                    message,
                }),
            }
        }
    }
}

/// Returns whether the rule itself is valid, whatever is allowed.
pub(crate) fn check(rule: &Rule) -> Result<(), RuleRefusal> {
    match rule {
        Rule::Namespaced(rule) => items(rule).map(drop),
        Rule::Cluster(rule) => cluster_items(rule).map(drop),
    }
}

fn invalid_item(index: usize, resources: &[String], problem: &str) -> RuleRefusal {
    RuleRefusal::Invalid {
        message: format!("spec.rules[{index}] ({}): {problem}", resources.join(", ")),
    }
}

fn cluster_items(rule: &ClusterWatchRule) -> Result<Vec<ItemDeclaration>, RuleRefusal> {
    let items = rule.spec.rules.iter().enumerate().map(|(index, item)| {
        let selector = selectors::objects(item.object_selector.as_ref());
        Ok(ItemDeclaration {
            resources: item.resources.clone(),
            api_groups: item.api_groups.clone(),
            api_versions: item.api_versions.clone(),
            scope: Scope::Cluster,
            selector: selector
                .map_err(|error| invalid_item(index, &item.resources, &error.to_string()))?,
        })
    });
    items.collect()
}

fn items(rule: &WatchRule) -> Result<Vec<(NamespaceItem, ItemDeclaration)>, RuleRefusal> {
    let item = |(index, item): (usize, &crds::watch_rule::ResourceRule)| {
        let invalid = |problem: String| invalid_item(index, &item.resources, &problem);
        let own = Namespace::new(rule.metadata.namespace.as_deref().unwrap_or_default());
        let own = own.map_err(|error| invalid(error.to_string()))?;
        let namespace = RequestedNamespace::parse(item.source_namespace.as_deref(), &own);
        let namespace = namespace.map_err(|error| invalid(error.to_string()))?;
        let selector = selectors::objects(item.object_selector.as_ref());
        let selector = selector.map_err(|error| invalid(error.to_string()))?;
        let scope = match &namespace {
            RequestedNamespace::Named(namespace) => Scope::Namespace(namespace.clone()),
            RequestedNamespace::Every => Scope::AllNamespaces,
        };
        let asked = NamespaceItem {
            index,
            selects: item.resources.join(", "),
            namespace,
        };
        let declared = ItemDeclaration {
            resources: item.resources.clone(),
            api_groups: item.api_groups.clone(),
            api_versions: item.api_versions.clone(),
            scope,
            selector,
        };
        Ok((asked, declared))
    };
    rule.spec.rules.iter().enumerate().map(item).collect()
}

impl RuleRefusal {
    /// Returns the reason of the condition that reports it.
    pub(crate) fn reason(&self) -> &'static str {
        match self {
            Self::Invalid { .. } => Reason::InvalidObjectSelector.as_str(),
            Self::NotAllowed { reason, .. } => reason,
        }
    }

    /// Returns what is wrong, with the next step.
    pub(crate) fn message(&self) -> &str {
        match self {
            Self::Invalid { message } | Self::NotAllowed { message, .. } => message,
        }
    }
}
