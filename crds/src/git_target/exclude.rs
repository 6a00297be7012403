//! The entries of `spec.exclude`. Their bounds keep the rules within the API server's cost limit.

use kube::core::Rule;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// Objects or fields to leave alone. An omitted list matches everything, and * matches any text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    Rule::new("has(self.apiGroups) || has(self.resources) || has(self.names) || has(self.fields)")
        .message("set at least one of apiGroups, resources, names and fields"),
]))]
pub struct Exclusion {
    /// Patterns of API groups; "" is the core group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "api_groups")]
    pub api_groups: Vec<String>,
    /// Patterns of plural resource names, such as configmaps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "resources")]
    pub resources: Vec<String>,
    /// Patterns of object names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "names")]
    pub names: Vec<String>,
    /// JSON pointers, such as /spec/replicas. Each segment is a pattern. If omitted, the whole object is excluded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "fields")]
    pub fields: Vec<String>,
}

fn list(max_length: usize, rules: &[Rule]) -> Schema {
    json_schema!({
        "type": "array",
        "minItems": 1,
        "maxItems": 32,
        "items": {"type": "string", "maxLength": max_length, "x-kubernetes-validations": rules},
    })
}

fn api_groups(_: &mut SchemaGenerator) -> Schema {
    let rule = Rule::new("self.matches('^[-a-z0-9.*]*$')");
    list(
        253,
        &[rule.message("use a lowercase group without a version, such as apps")],
    )
}

fn resources(_: &mut SchemaGenerator) -> Schema {
    let rule = Rule::new("self.matches('^[-a-z0-9*]+$')");
    list(
        253,
        &[rule.message("use a lowercase plural without a group, such as deployments")],
    )
}

fn names(_: &mut SchemaGenerator) -> Schema {
    let rule = Rule::new(r"self.matches(r'^[^/%?\[\]{}()|^$\\]+$')");
    list(
        253,
        &[rule.message("use a name without a namespace, with * as the only wildcard")],
    )
}

fn fields(_: &mut SchemaGenerator) -> Schema {
    let rules = [
        Rule::new("self.matches('^(/([^/~]|~[01])+)+$')")
            .message("use a JSON pointer such as /spec/replicas, with ~1 for / and ~0 for ~ in a key"),
        Rule::new("!(self in ['/apiVersion', '/kind', '/metadata', '/metadata/name', '/metadata/namespace'])")
            .message("it identifies the object, so omit fields to exclude the object"),
        Rule::new("!self.matches('/[0-9]+$')")
            .message("name the list or a field of the item; for a numeric key, append *"),
    ];
    list(512, &rules)
}
