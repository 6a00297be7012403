//! Parses the command line and collects all errors.
//!
//! clap stops at the first error, so the offending arguments are removed and the rest is parsed again.

use std::collections::BTreeSet;

use clap::FromArgMatches;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use cli::commands::{flag_name, unknown_command};

use super::value::byte_size;
use super::{CommandLine, PROGRAM, Problem, ValidationError, attribution, check, command};
use crate::environment::Environment;

/// The result of parsing the command line.
#[derive(Debug, Clone)]
pub enum Parsed {
    /// Run the operator or a subcommand.
    Act(Box<CommandLine>),
    /// Print this text, which is the help or the version, and stop.
    Print(String),
    /// Report these errors and exit.
    Refuse(Vec<ValidationError>),
}

/// Reads the words after the program's name, with the environment for what may also come from there.
pub fn parse(words: impl IntoIterator<Item = String>, environment: &Environment) -> Parsed {
    let mut words: Vec<String> = words.into_iter().map(with_two_dashes).collect();
    let mut problems: Vec<ValidationError> = Vec::new();
    let matches = loop {
        let line = std::iter::once(PROGRAM).chain(words.iter().map(String::as_str));
        match command().try_get_matches_from(line) {
            Ok(matches) => break matches,
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
                ) =>
            {
                return Parsed::Print(error.render().to_string());
            }
            Err(error) => {
                let problem = problem_of(&error);
                // The words after a mistyped subcommand are not meant for the operator.
                let is_last = matches!(problem.problem, Problem::UnknownCommand(_))
                    || !remove(&mut words, &problem);
                problems.push(problem);
                if is_last {
                    return Parsed::Refuse(problems);
                }
            }
        }
    };
    let mut line = match CommandLine::from_arg_matches(&matches) {
        Ok(line) => line,
        Err(error) => {
            problems.push(problem_of(&error));
            return Parsed::Refuse(problems);
        }
    };
    let given = |id: &str| matches.value_source(id) == Some(ValueSource::CommandLine);
    if !given("branch_buffer_max_size") {
        problems.extend(take_buffer_size(&mut line, environment));
    }
    // Skip a cross-flag rule if one of its flags failed to parse.
    let unread: BTreeSet<String> = problems
        .iter()
        .map(|problem| problem.field.clone())
        .collect();
    let attribution_asked_for = attribution::is_asked_for(&line.flags, &given);
    if attribution_asked_for {
        attribution::drop_default_redis(&mut line.flags, &given);
    }
    if line.command.is_none() {
        let joint = check::problems(&line.flags, environment, &given);
        problems.extend(joint.into_iter().filter_map(|(fields, problem)| {
            (!fields.iter().any(|field| unread.contains(*field))).then_some(problem)
        }));
    }
    if !attribution_asked_for {
        line.flags.attribution.author_attribution = false;
        attribution::drop_default_redis(&mut line.flags, &given);
    }
    if problems.is_empty() {
        Parsed::Act(Box::new(line))
    } else {
        Parsed::Refuse(problems)
    }
}

/// Turns `-flag` into `--flag`, which Go's flag package takes for the same.
fn with_two_dashes(word: String) -> String {
    let mut chars = word.chars();
    match (chars.next(), chars.next(), chars.next()) {
        (Some('-'), Some(letter), Some(_)) if letter.is_ascii_alphabetic() => format!("-{word}"),
        _ => word,
    }
}

fn take_buffer_size(line: &mut CommandLine, environment: &Environment) -> Option<ValidationError> {
    let text = environment.branch_buffer_max_size.as_deref()?;
    match byte_size(text) {
        Ok(size) => {
            line.flags.git.branch_buffer_max_size = size;
            None
        }
        Err(disallowed) => Some(ValidationError {
            field: "BRANCH_BUFFER_MAX_SIZE".to_owned(),
            value: Some(text.to_owned()),
            problem: Problem::Expected(disallowed.allowed),
        }),
    }
}

/// Converts a clap error into a validation error.
fn problem_of(error: &clap::Error) -> ValidationError {
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => Some(text.clone()),
        Some(ContextValue::Strings(texts)) => Some(texts.join(", ")),
        _ => None,
    };
    let argument = text(ContextKind::InvalidArg).or_else(|| text(ContextKind::InvalidSubcommand));
    let field = argument
        .as_deref()
        .map_or("command line", flag_name)
        .to_owned();
    let (value, problem) = match error.kind() {
        ErrorKind::InvalidSubcommand => (
            None,
            Problem::UnknownCommand(unknown_command(error, PROGRAM)),
        ),
        ErrorKind::UnknownArgument => {
            // What follows an `=` may be a secret.
            let message = error.render().to_string();
            let message = message.replace(argument.as_deref().unwrap_or(&field), &field);
            (None, Problem::Unknown(without_usage(&message)))
        }
        ErrorKind::ValueValidation => {
            let allowed = std::error::Error::source(error)
                .map_or_else(|| "another value".to_owned(), ToString::to_string);
            let value = text(ContextKind::InvalidValue).filter(|_| field != "--redis-addr");
            (value, Problem::Expected(allowed))
        }
        ErrorKind::InvalidValue => {
            let allowed = text(ContextKind::ValidValue)
                .filter(|values| !values.is_empty())
                .unwrap_or_else(|| "a value, as in --flag=VALUE".to_owned());
            (text(ContextKind::InvalidValue), Problem::Expected(allowed))
        }
        kind => (None, Problem::Expected(kind.to_string())),
    };
    ValidationError {
        field,
        value,
        problem,
    }
}

/// Joins clap's message and its tips into one line.
fn without_usage(rendered: &str) -> String {
    let lines = rendered.lines().map(str::trim);
    let kept = lines.filter_map(|line| {
        let tip = line.starts_with("tip: ").then_some(line);
        line.strip_prefix("error: ").or(tip)
    });
    kept.collect::<Vec<_>>().join("; ")
}

/// Removes the arguments that caused the error. Returns `false` if they are not found.
fn remove(words: &mut Vec<String>, problem: &ValidationError) -> bool {
    let name = problem.field.as_str();
    let names_it = |word: &String| {
        word == name
            || word
                .strip_prefix(name)
                .is_some_and(|rest| rest.starts_with('='))
    };
    let holds_value = |index: usize| {
        let Some(value) = problem.value.as_deref() else {
            return true;
        };
        let inline = words[index].split_once('=').map(|(_, value)| value);
        inline.or(words.get(index + 1).map(String::as_str)) == Some(value)
    };
    let found = |wanted: &dyn Fn(usize) -> bool| {
        (0..words.len()).find(|index| names_it(&words[*index]) && wanted(*index))
    };
    let Some(index) = found(&holds_value).or_else(|| found(&|_| true)) else {
        return false;
    };
    let word = words.remove(index);
    // The flag's value may be the next argument. Remove it too: it might be a secret, and must not be reported as an
    // unknown argument.
    let value_follows = word.starts_with('-') && !word.contains('=');
    if value_follows && words.get(index).is_some_and(|next| !next.starts_with('-')) {
        words.remove(index);
    }
    true
}

#[cfg(test)]
mod tests;
