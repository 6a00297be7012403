//! The commands for a person's own machine, which are all that the kubectl plugin has.
//!
//! They are parsed as kubectl's are: `-nshop` is a short flag with its value, where the operator would read `--nshop`.

use clap::{FromArgMatches as _, Subcommand};

// These enums have no doc comments, which clap could take for the description of the binary.

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum LocalCommand {
    #[command(flatten)]
    Cluster(ClusterCommand),
    #[command(flatten)]
    Offline(OfflineCommand),
}

#[derive(Debug, Clone, Subcommand)]
pub enum ClusterCommand {
    /// Show what the cluster has that a folder lacks, as edits of its files.
    Diff(Box<cli::Diff>),
    /// Write those edits into the working copy.
    Pull(Box<cli::Pull>),
    /// Print the objects that make the operator mirror the cluster into a folder of this checkout.
    Init(Box<cli::Init>),
}

#[derive(Debug, Clone, Subcommand)]
pub enum OfflineCommand {
    /// Check whether a local directory can be mirrored into, and report what would have to change.
    Analyze(cli::Analyze),
    /// Show what mirroring the given objects would change in a local directory.
    Plan(Box<cli::Plan>),
}

/// Returns the definition of these commands.
pub(crate) fn command() -> clap::Command {
    LocalCommand::augment_subcommands(clap::Command::new(super::PROGRAM))
        .about("Brings changes from a Kubernetes cluster into the files of a Git checkout")
        .version(crate::build_info::VERSION)
        .subcommand_required(true)
        .arg_required_else_help(true)
        .args_override_self(true)
}

/// Reads the words after the program's name. The help shows `program` as that name.
pub(crate) fn parse(program: &str, words: &[String]) -> Result<LocalCommand, clap::Error> {
    let command = command().bin_name(program).no_binary_name(true);
    LocalCommand::from_arg_matches(&command.try_get_matches_from(words)?)
}
