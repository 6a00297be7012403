//! The list of every name under the compatibility promise. It only grows: a name that the code has lost is an error.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context, Result, ensure};
use crds::conditions::{ConditionType, Reason};
use model::{IssueKind, RefusalCode};
use serde_json::Value;

use crate::repository;

pub(super) const PATH: &str = "tools/codegen/released-names.txt";
const CHART_SCHEMA: &str = "charts/gitops-reverser/values.schema.json";
const HEADER: &str = "# Every name that users may depend on; see docs/operations/upgrading.md. `cargo xtask generate` adds lines. Never remove one.\n";

type Names = BTreeSet<String>;

/// Returns the content of the list, with the new names added.
pub(super) fn file() -> Result<String> {
    extend(&read(PATH)?, &current()?)
}

fn read(path: &str) -> Result<String> {
    fs::read_to_string(repository::root().join(path)).with_context(|| format!("cannot read {path}"))
}

fn extend(released: &str, current: &Names) -> Result<String> {
    let released = released.lines().filter(|line| !line.starts_with('#'));
    let lost: Vec<&str> = released.filter(|name| !current.contains(*name)).collect();
    ensure!(
        lost.is_empty(),
        "these names of {PATH} are released and must keep working; restore them:\n{}",
        lost.join("\n")
    );
    let lines = current.iter().flat_map(|name| [name.as_str(), "\n"]);
    Ok([HEADER].into_iter().chain(lines).collect())
}

fn current() -> Result<Names> {
    let mut names = Names::new();
    for crd in crds::all() {
        let kind = &crd.spec.names.kind;
        let short = crd.spec.names.short_names.iter().flatten();
        let resources = short.chain([&crd.spec.names.plural]);
        names.extend(resources.map(|name| format!("crd {kind} resource {name}")));
        for version in &crd.spec.versions {
            let schema = &serde_json::to_value(&version.schema)?["openAPIV3Schema"];
            add_fields(&format!("crd {kind}/{} ", version.name), schema, &mut names);
        }
    }
    for resource in super::views::group().resources() {
        let view = resource.definition();
        let resources = view.short_names.iter().chain([&view.plural]);
        names.extend(resources.map(|name| format!("view {} resource {name}", view.kind)));
        add_fields(&format!("view {} ", view.kind), &view.schema, &mut names);
    }
    for (command, schema) in cli::report_schemas() {
        add_fields(&format!("json {command} "), &schema, &mut names);
    }
    let values = serde_json::from_str(&read(CHART_SCHEMA)?)?;
    add_fields("chart ", &values, &mut names);
    add_flags("flag", &operator::flags::command(), &mut names);
    for family in operator::metrics::Metrics::describe()? {
        let labels = family.labels.iter();
        names.extend(labels.map(|label| format!("metric {} {label}", family.name)));
        names.insert(format!("metric {}", family.name));
    }
    names.extend(
        ConditionType::ALL
            .iter()
            .map(|it| format!("condition {it}")),
    );
    names.extend(Reason::ALL.iter().map(|it| format!("reason {it}")));
    names.extend(RefusalCode::ALL.iter().map(|it| format!("code {it}")));
    names.extend(IssueKind::ALL.iter().map(|it| format!("issue {it}")));
    Ok(names)
}

/// Adds the path of every field of a JSON schema, and every value of its enums.
fn add_fields(path: &str, schema: &Value, names: &mut Names) {
    if !schema.is_object() {
        return;
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        add_fields(&path, field, names);
        names.insert(path);
    }
    let choices = schema["enum"].as_array().into_iter().flatten();
    for choice in choices.filter_map(Value::as_str) {
        names.insert(format!("{path}={choice}"));
    }
    add_fields(&format!("{path}[]"), &schema["items"], names);
    add_fields(&format!("{path}.*"), &schema["additionalProperties"], names);
    for combinator in ["allOf", "anyOf", "oneOf"] {
        for variant in schema[combinator].as_array().into_iter().flatten() {
            add_fields(path, variant, names);
        }
    }
}

/// Adds the flags of a command and of its visible subcommands, with their choices.
fn add_flags(prefix: &str, command: &clap::Command, names: &mut Names) {
    for argument in command.get_arguments() {
        let aliases = argument.get_all_aliases().into_iter().flatten();
        for long in aliases.chain(argument.get_long()) {
            names.insert(format!("{prefix} --{long}"));
            for choice in argument.get_possible_values() {
                names.insert(format!("{prefix} --{long}={}", choice.get_name()));
            }
        }
        names.extend(
            argument
                .get_short()
                .map(|short| format!("{prefix} -{short}")),
        );
    }
    for subcommand in command.get_subcommands().filter(|it| !it.is_hide_set()) {
        add_flags(
            &format!("{prefix} {}", subcommand.get_name()),
            subcommand,
            names,
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_released_name_is_lost_and_every_name_is_listed() {
        let is_current = file().unwrap() == read(PATH).unwrap();
        assert!(
            is_current,
            "{PATH} lacks new names: run `cargo xtask generate`"
        );
    }

    #[test]
    fn the_list_grows_and_never_shrinks() {
        let current = ["a", "b"].map(str::to_owned).into();
        assert_eq!(extend("b\n", &current).unwrap(), format!("{HEADER}a\nb\n"));
        let error = extend("a\nlost\n", &current).unwrap_err().to_string();
        assert!(error.ends_with(":\nlost"), "{error}");
    }
}
