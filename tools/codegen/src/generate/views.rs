//! The reference page of the views, from the definitions that the extension API serves.

use std::sync::Arc;

use aggregation::{ApiGroup, Definition};
use anyhow::{Context, Result, ensure};
use preview::Previewer;
use serde_json::Value;
use status_store::DirectoryWriter;
use views::Projector;

pub(super) const PATH: &str = "docs/reference/views.md";
/// One YAML document for each kind.
const EXAMPLES: &str = "tools/codegen/src/generate/views.yaml";

/// Returns the API group as the operator serves it.
pub(super) fn group() -> ApiGroup {
    let planner = Arc::new(Previewer::new(Default::default()));
    let directory = DirectoryWriter::new();
    let (_, views) = Projector::new(directory.reader(), planner, Default::default);
    views::group(&views)
}

pub(super) fn page() -> Result<String> {
    let group = group();
    let mut lines = vec![
        "<!-- Generated from apiserver/views by `cargo xtask generate`. -->".to_owned(),
        "# Views\n".to_owned(),
        format!(
            "The computed kinds of `{}`. All are namespaced. [Views](../guides/views.md) explains how to use them.",
            group.group_version()
        ),
    ];
    for resource in group.resources() {
        section(resource.definition(), &mut lines)?;
    }
    Ok(lines.join("\n") + "\n")
}

fn section(definition: &Definition, lines: &mut Vec<String>) -> Result<()> {
    lines.push(format!("\n## {}\n", definition.kind));
    lines.push(format!("{}\n", definition.description));
    let names = [&[definition.plural][..], definition.short_names].concat();
    let verbs = definition.verbs.iter().map(|verb| verb.as_str()).collect();
    let selectors = definition.selectable_fields.to_vec();
    for (what, words) in [
        ("Names", names),
        ("Verbs", verbs),
        ("Field selectors besides name and namespace", selectors),
    ] {
        if !words.is_empty() {
            lines.push(format!("- {what}: `{}`", words.join("`, `")));
        }
    }
    lines.push(format!("\n```yaml\n{}```\n", example(definition)?));
    lines.push("| Field | Type | Description |\n|---|---|---|".to_owned());
    crds::reference_pages::field_rows(&definition.schema, "", lines);
    Ok(())
}

/// Returns the example of a kind, after checking it against the schema.
fn example(definition: &Definition) -> Result<String> {
    let kind = definition.kind;
    let examples = std::fs::read_to_string(crate::repository::root().join(EXAMPLES))?;
    let mut examples = examples.split("---\n");
    let text = examples.find(|text| text.contains(&format!("\nkind: {kind}\n")));
    let text = text.with_context(|| format!("{EXAMPLES} has no example of {kind}"))?;
    for document in crds::yaml::documents(text)? {
        for part in ["spec", "status"] {
            let schema = &definition.schema["properties"][part];
            check(&document[part], schema, &format!("{kind}.{part}"))?;
        }
    }
    Ok(text.to_owned())
}

/// Fails for a field that the schema lacks, a required field that is missing, and a value that is not among the choices.
fn check(value: &Value, schema: &Value, path: &str) -> Result<()> {
    ensure!(schema.is_object(), "the schema has no {path}");
    let choices = schema["enum"].as_array();
    let is_choice = choices.is_none_or(|choices| choices.contains(value));
    ensure!(is_choice, "{path} cannot be {value}");
    let required = schema["required"].as_array().into_iter().flatten();
    for name in required.filter_map(Value::as_str) {
        ensure!(value.get(name).is_some(), "the example lacks {path}.{name}");
    }
    for item in value.as_array().into_iter().flatten() {
        check(item, &schema["items"], path)?;
    }
    if schema.get("properties").is_some() {
        for (name, field) in value.as_object().into_iter().flatten() {
            check(
                field,
                &schema["properties"][name],
                &format!("{path}.{name}"),
            )?;
        }
    }
    Ok(())
}
