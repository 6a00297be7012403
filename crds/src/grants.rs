//! Grants: which namespaces may use a provider, branch or target, and for what.
//!
//! The API server validates only their format. They are evaluated when the referring object is reconciled, because
//! the result depends on the current namespace labels.

use std::borrow::Cow;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{Message, Rule};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::references::label_selector;
use crate::words::words;

/// The namespaces of the control cluster whose consumers a grant admits.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    Rule::new("self.from != 'Names' || has(self.names)")
        .message("from: Names needs names").field_path(".names"),
    Rule::new("!has(self.names) || self.from == 'Names'")
        .message("names is only allowed with from: Names").field_path(".names"),
    Rule::new("self.from != 'Selector' || has(self.selector)")
        .message("from: Selector needs a selector").field_path(".selector"),
    Rule::new("!has(self.selector) || self.from == 'Selector'")
        .message("selector is only allowed with from: Selector").field_path(".selector"),
]))]
pub struct ConsumerNamespaces {
    /// Same is the namespace of this object, Names is the namespaces in names, Selector is the namespaces that
    /// match selector, and All is every namespace.
    pub from: NamespacesFrom,
    /// Exact namespace names; only with from: Names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<ConsumerName>>", length(min = 1, max = 64))]
    pub names: Option<Vec<String>>,
    /// Label selector for namespaces of the control cluster; only with from: Selector. It must not be empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        schema_with = "label_selector",
        extend("x-kubernetes-validations" = [
            Rule::new(
                "(has(self.matchLabels) && size(self.matchLabels) > 0) || \
                 (has(self.matchExpressions) && size(self.matchExpressions) > 0)"
            ).message("an empty selector would admit every namespace: write from: All for that"),
        ])
    )]
    pub selector: Option<LabelSelector>,
}

impl ConsumerNamespaces {
    /// Admits the namespace of the object that contains the grant.
    pub fn same() -> Self {
        Self {
            from: NamespacesFrom::Same,
            names: None,
            selector: None,
        }
    }
}

words! {
    /// How a grant selects namespaces.
    pub enum NamespacesFrom {
        /// The namespace of the object that contains the grant.
        Same = "Same",
        /// Exactly the listed namespaces.
        Names = "Names",
        /// The namespaces whose labels match.
        Selector = "Selector",
        /// Every namespace.
        All = "All",
    }
}

/// Lets GitBranches claim branches through a GitProvider.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GitBranchGrant {
    /// Namespaces whose GitBranches are allowed.
    pub consumer_namespaces: ConsumerNamespaces,
    /// Branches that they may claim. A pattern matches the whole name, and * matches any characters, including
    /// slashes. {consumer.namespace} and {consumer.name} expand to those of the GitBranch and must be whole path
    /// segments.
    #[schemars(with = "Vec<BranchPattern>", length(min = 1, max = 256))]
    pub branch_patterns: Vec<String>,
}

/// Lets GitTargets write through a GitBranch.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BranchWriterGrant {
    /// Namespaces whose GitTargets are allowed.
    pub consumer_namespaces: ConsumerNamespaces,
}

/// Lets GitTargets mirror through a KubeProvider.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    Rule::new("has(self.sourceNamespaces) || has(self.clusterResources)")
        .message("a grant needs sourceNamespaces, clusterResources or both: this one would grant nothing"),
]))]
pub struct SourceGrant {
    /// Namespaces whose GitTargets are allowed.
    pub consumer_namespaces: ConsumerNamespaces,
    /// Source namespaces that they may mirror: exact names, {consumer.namespace} for the GitTarget's own namespace
    /// name, or * for all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<ScopedNamespace>>", length(min = 1, max = 256))]
    pub source_namespaces: Option<Vec<String>>,
    /// Cluster-scoped types that they may mirror: resource.group, a bare resource for the core group, or * for all,
    /// including types installed later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<ClusterResource>>", length(min = 1, max = 256))]
    pub cluster_resources: Option<Vec<String>>,
}

/// Lets applier claims control an applier through a KubeProvider.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplierGrant {
    /// Namespaces whose FluxClaims and ArgoCDClaims are allowed.
    pub consumer_namespaces: ConsumerNamespaces,
    /// Namespaces that the applier may be in: exact names, {consumer.namespace} for the claim's own namespace name,
    /// or * for all.
    #[schemars(with = "Vec<ScopedNamespace>", length(min = 1, max = 256))]
    pub applier_namespaces: Vec<String>,
}

/// Lets CommitRequests save a GitTarget's commit windows.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    Rule::new("has(self.consumerNamespaces) != has(self.sourceNamespaces)")
        .message("set exactly one of consumerNamespaces and sourceNamespaces"),
]))]
pub struct CommitRequestGrant {
    /// Namespaces of the control cluster whose CommitRequests are allowed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consumer_namespaces: Option<ConsumerNamespaces>,
    /// Namespaces of the source cluster whose CommitRequests are allowed: exact names, or * for every namespace
    /// that the GitTarget may mirror.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<RequestNamespace>>", length(min = 1, max = 256))]
    pub source_namespaces: Option<Vec<String>>,
}

/// Describes the entries of a list of names or patterns. The types exist for the schema only: an object
/// that the API server accepted holds plain strings.
macro_rules! entry {
    ($name:ident, $length:expr, $rules:expr) => {
        struct $name;

        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({
                    "type": "string",
                    "maxLength": $length,
                    "x-kubernetes-validations": $rules,
                })
            }
        }
    };
}

entry!(ConsumerName, 63, consumer_name_rules());
entry!(ScopedNamespace, 63, scoped_namespace_rules());
entry!(RequestNamespace, 63, request_namespace_rules());
entry!(ClusterResource, 317, cluster_resource_rules());
entry!(BranchPattern, 255, branch_pattern_rules());

/// An exact namespace name, where a wildcard or a variable would quietly mean everybody.
fn consumer_name_rules() -> [Rule; 3] {
    [
        Rule::new("self != '*'")
            .message("names must contain exact names: write from: All to admit every namespace"),
        no_variables(
            "names must contain exact names: a variable would admit every consumer; write from: All for that, \
             or from: Same for this object's own namespace",
        ),
        Rule::new(
            "self == '*' || self.contains('{') || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",
        )
        .message("not a namespace name: lower-case letters, digits and inner dashes"),
    ]
}

/// Rules for a source or applier namespace, which may be `{consumer.namespace}`.
fn scoped_namespace_rules() -> [Rule; 2] {
    [
        Rule::new("!self.contains('{') || self == '{consumer.namespace}'").message(
            "the only variable here is {consumer.namespace}, and it must be the whole value",
        ),
        namespace_or_star(),
    ]
}

fn request_namespace_rules() -> [Rule; 2] {
    [
        no_variables("the namespace must be a literal name: variables are not replaced"),
        namespace_or_star(),
    ]
}

/// Two rules, because one expression with a long pattern would cost more than the API server allows for a
/// list of this size.
fn cluster_resource_rules() -> [Rule; 2] {
    const FORM: &str = "write resource.group, a bare resource of the core group, or * alone";
    [
        Rule::new("self == '*' || !self.contains('*')").message(FORM),
        Rule::new("self.matches('^[-a-z0-9.*]+$')").message(FORM),
    ]
}

fn no_variables(message: &str) -> Rule {
    Rule::new("!self.contains('{')").message(message)
}

fn namespace_or_star() -> Rule {
    Rule::new(
        "self == '*' || self.contains('{') || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",
    )
    .message("not a namespace name: lower-case letters, digits and inner dashes, or * alone")
}

/// A pattern's text without the two variables, for rules that look for what is left.
macro_rules! without_variables {
    () => {
        "self.replace('{consumer.namespace}', '').replace('{consumer.name}', '')"
    };
}

fn branch_pattern_rules() -> [Rule; 6] {
    let unknown_variable = concat!(
        "'branch pattern ' + self + ' references unknown variable ' + ",
        without_variables!(),
        r".find('\\{[^{}]*\\}?') + ",
        "'; the variables are {consumer.namespace} and {consumer.name}'"
    );
    [
        Rule::new("self != ''").message("an empty pattern matches no branch"),
        Rule::new(concat!("!", without_variables!(), ".contains('{')"))
            .message(Message::Expression(unknown_variable.to_owned())),
        Rule::new(r"!self.matches('(^|\\})[^{]*\\}')").message("a closing brace without a variable"),
        Rule::new(r"!self.matches('[^/]\\{|\\}[^/]')").message(
            "a variable must be a whole path segment: at the start or after a slash, and at the end or before one",
        ),
        Rule::new("!self.contains('{consumer.name}') || self.contains('{consumer.namespace}')").message(
            "{consumer.name} needs {consumer.namespace} in the same pattern: a name alone is not unique across namespaces",
        ),
        Rule::new(r"!self.matches('[?\\[\\\\]')")
            .message("* is the only wildcard: no ?, no character classes, no escapes"),
    ]
}
