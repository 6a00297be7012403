//! Generates the flag reference.

use clap::Arg;

use super::cell;
use crate::environment::VARIABLES;
use crate::flags::command;

const HEAD: &str = "# Flags

Printed by `gitops-reverser docs flags`; change the flag's own description instead of this page.

The flags follow Go conventions: `-flag` and `--flag` are the same, a boolean is true without a
value and takes one only as `--flag=false`, the last of several wins, and durations are written like `90s`
or `1h30m`. Every problem of a command line is reported in one run, each on its own line, and nothing is
started (exit code 2).

A listening address is `:PORT` (every interface), `HOST:PORT`, or `0` or nothing for \"off\". Port 0 picks a
free one. The bound addresses are logged.
";

/// Prints every flag by subject, and the environment.
pub fn flags() -> String {
    let mut lines = vec![HEAD.to_owned()];
    let mut heading = None;
    for argument in command().get_arguments() {
        let (Some(name), Some(subject)) = (argument.get_long(), argument.get_help_heading()) else {
            continue;
        };
        if heading.as_deref() != Some(subject) {
            let gap = if heading.is_some() { "\n" } else { "" };
            let columns = "| Flag | Default | Meaning |\n| --- | --- | --- |";
            lines.push(format!("{gap}## {subject}\n\n{columns}"));
            heading = Some(subject.to_owned());
        }
        lines.push(row(name, argument));
    }
    lines.push("\n## Environment\n\n| Variable | Meaning |\n| --- | --- |".to_owned());
    for (name, meaning) in VARIABLES {
        lines.push(format!("| `{name}` | {} |", cell(meaning)));
    }
    lines.push(String::new());
    lines.join("\n")
}

fn row(name: &str, argument: &Arg) -> String {
    let values = argument.get_value_names().unwrap_or_default();
    let values: Vec<_> = values.iter().map(|value| value.as_str()).collect();
    let flag = format!("`--{name}={}`", values.join(" "));
    format!(
        "| {} | {} | {}. |",
        cell(&flag),
        default(argument),
        cell(&meaning(argument))
    )
}

fn default(argument: &Arg) -> String {
    let values = argument.get_default_values().iter();
    let text: String = values.map(|value| value.to_string_lossy()).collect();
    if text.is_empty() || argument.is_hide_default_value_set() {
        "none".to_owned()
    } else {
        format!("`{}`", cell(&text))
    }
}

fn meaning(argument: &Arg) -> String {
    let mut meaning = argument
        .get_help()
        .map(ToString::to_string)
        .unwrap_or_default();
    let possible = argument.get_possible_values();
    if !possible.is_empty() {
        let names: Vec<_> = possible
            .iter()
            .map(|value| format!("`{}`", value.get_name()))
            .collect();
        meaning.push_str(&format!(". One of {}", names.join(", ")));
    }
    meaning
}
