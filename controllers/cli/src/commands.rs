//! The commands for a person's own machine, which are all that the kubectl plugin has.
//!
//! They are parsed as kubectl's are: `-nshop` is a short flag with its value, where the operator would read `--nshop`.

use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{FromArgMatches as _, Subcommand};

use crate::arguments::{Analyze, Diff, Plan, Pull};
use crate::{
    COMPARISON_FAILED, FAILED, WRONG_INPUT, analyze, check, complain, completion, exit, init,
    pause, plan, pull, save, status, undo,
};

/// The name of the product, and of the operator's binary.
pub const PROGRAM: &str = "gitops-reverser";
/// How users call the plugin.
const PLUGIN: &str = "kubectl reverser";
/// kubectl runs a program with this prefix to complete a plugin's arguments.
const COMPLETER_PREFIX: &str = "kubectl_complete-";

// These enums have no doc comments, which clap could take for the description of the binary.

#[derive(Debug, Clone, Subcommand)]
enum LocalCommand {
    #[command(flatten)]
    Cluster(ClusterCommand),
    #[command(flatten)]
    Offline(OfflineCommand),
}

#[derive(Debug, Clone, Subcommand)]
pub enum ClusterCommand {
    /// Show what the cluster has that a folder lacks, as edits of its files.
    Diff(Box<Diff>),
    /// Write those edits into the working copy.
    Pull(Box<Pull>),
    /// Set up the operator for every application of this checkout, or for one folder.
    Init(Box<init::Arguments>),
    /// List the applications, with their last commit and what is not written or not covered.
    Status(Box<status::Arguments>),
    /// Check whether the operator can be installed or, once it is, whether it works.
    Check(Box<check::Arguments>),
    /// Have the operator commit your pending edits now, and report whether they reached Git.
    Save(Box<save::Arguments>),
    /// Take your last fix of an object back.
    Undo(Box<undo::Arguments>),
    /// Make your last fix of an object again, here or in another namespace or cluster.
    Repeat(Box<undo::Repeat>),
    /// Keep the changes of objects out of Git, for edits that should not last.
    Pause(Box<pause::Arguments>),
    /// Have the next changes of paused objects committed again.
    Resume(Box<pause::Arguments>),
}

#[derive(Debug, Clone, Subcommand)]
pub enum OfflineCommand {
    /// Check whether the operator can write to a local directory, and report what would have to change.
    Analyze(Analyze),
    /// Show what writing the given objects would change in a local directory.
    Plan(Box<Plan>),
}

impl ClusterCommand {
    fn run(&self) -> ExitCode {
        match self {
            Self::Diff(arguments) => exit(pull::diff(arguments), COMPARISON_FAILED),
            Self::Pull(arguments) => exit(pull::run(arguments), COMPARISON_FAILED),
            Self::Init(arguments) => exit(init::run(arguments), FAILED),
            Self::Status(arguments) => exit(status::run(arguments), FAILED),
            Self::Check(arguments) => exit(check::run(arguments), FAILED),
            Self::Save(arguments) => exit(save::run(arguments), FAILED),
            Self::Undo(arguments) => exit(undo::undo(arguments), FAILED),
            Self::Repeat(arguments) => exit(undo::repeat(arguments), FAILED),
            Self::Pause(arguments) => exit(pause::run(pause::Action::Pause, arguments), FAILED),
            Self::Resume(arguments) => exit(pause::run(pause::Action::Resume, arguments), FAILED),
        }
    }
}

impl OfflineCommand {
    /// Runs the command.
    pub fn run(&self) -> ExitCode {
        match self {
            Self::Analyze(arguments) => exit(analyze::run(arguments), FAILED),
            Self::Plan(arguments) => exit(plan::run(arguments), FAILED),
        }
    }
}

/// Returns whether kubectl takes a binary at this path for a plugin, or for a plugin's completer.
pub fn is_plugin(path: &str) -> bool {
    has_prefix(path, "kubectl-") || has_prefix(path, COMPLETER_PREFIX)
}

/// Runs the plugin, or completes its arguments. `path` is the one that the binary was called by.
pub fn run_plugin(path: &str, words: &[String]) -> ExitCode {
    if has_prefix(path, COMPLETER_PREFIX) {
        print(&completion::for_kubectl(words))
    } else {
        run(PLUGIN, words)
    }
}

/// Runs the command in the words after the program's name.
pub fn run(program: &str, words: &[String]) -> ExitCode {
    match parse(program, words) {
        Ok(LocalCommand::Cluster(command)) => command.run(),
        Ok(LocalCommand::Offline(command)) => command.run(),
        Err(error) if error.kind() == ErrorKind::InvalidSubcommand => {
            wrong_input(&unknown_command(&error, program))
        }
        Err(error) if error.use_stderr() => wrong_input(error.to_string().trim_end()),
        Err(help) => print(&help.to_string()),
    }
}

/// Returns how the user calls this process, for hints. Whoever has the plugin may lack the operator's binary.
pub(crate) fn own_name() -> &'static str {
    let path = std::env::args_os().next().unwrap_or_default();
    match is_plugin(&path.to_string_lossy()) {
        true => PLUGIN,
        false => PROGRAM,
    }
}

fn has_prefix(path: &str, prefix: &str) -> bool {
    let name = Path::new(path).file_name().unwrap_or_default();
    name.to_string_lossy().starts_with(prefix)
}

/// Returns the definition of these commands.
pub(crate) fn command() -> clap::Command {
    LocalCommand::augment_subcommands(clap::Command::new(PROGRAM))
        .about("Shows and steers how the edits of a Kubernetes cluster reach Git")
        .version(crate::version::TEXT)
        .subcommand_required(true)
        .arg_required_else_help(true)
        .args_override_self(true)
}

/// Reads the words after the program's name. The help shows `program` as that name.
fn parse(program: &str, words: &[String]) -> Result<LocalCommand, clap::Error> {
    // Zero leaves lines whole.
    let command = command().term_width(crate::terminal::width(std::io::stdout()).unwrap_or(0));
    let command = command.bin_name(program).no_binary_name(true);
    LocalCommand::from_arg_matches(&command.try_get_matches_from(command_first(words))?)
}

/// Moves the flags that kubectl takes before its command behind it.
fn command_first(words: &[String]) -> Vec<String> {
    const GLOBAL: [&str; 6] = [
        "-n",
        "--namespace",
        "--context",
        "--kubeconfig",
        "--as",
        "--as-group",
    ];
    let mut at = 0;
    while let Some(word) = words.get(at) {
        at += match word.split_once('=') {
            None if GLOBAL.contains(&word.as_str()) => 2,
            Some((flag, _)) if GLOBAL.contains(&flag) => 1,
            None if word.starts_with("-n") => 1,
            _ => break,
        };
    }
    let mut words = words.to_vec();
    if let Some(flags_and_command) = words.get_mut(..=at) {
        flags_and_command.rotate_right(1);
    }
    words
}

/// Describes a mistyped subcommand in one line.
pub fn unknown_command(error: &clap::Error, program: &str) -> String {
    let word = error.get(ContextKind::InvalidSubcommand);
    let word = word.map(ToString::to_string).unwrap_or_default();
    // What follows an `=` may be a secret.
    let name = flag_name(&word);
    let closest = match error.get(ContextKind::SuggestedSubcommand) {
        Some(ContextValue::Strings(by_similarity)) => by_similarity.last(),
        _ => None,
    };
    match closest {
        Some(closest) => format!("unknown command {name:?}; did you mean {closest:?}?"),
        None => format!("unknown command {name:?}; see {program} --help"),
    }
}

/// Returns the flag alone from a form such as `--redis-db <NUMBER>`.
pub fn flag_name(argument: &str) -> &str {
    argument.split([' ', '=', '[']).next().unwrap_or(argument)
}

/// Prints the whole output of a command.
pub fn print(text: &str) -> ExitCode {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::from(FAILED),
    }
}

/// Reports an invalid command line.
pub fn wrong_input(message: &str) -> ExitCode {
    complain(message);
    ExitCode::from(WRONG_INPUT)
}
