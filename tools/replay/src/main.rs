//! `cargo xtask replay`: gives the planner the commits of a repository as edits, and compares what it writes.
//!
//! `history` reads each commit into a `tree`. `roots` finds the clusters, and `cluster` follows their appliers, whose
//! objects `render` gets from the real programs. `replay` takes one commit: it hands its `difference` to the `operator`,
//! and `verdict` classifies the result for the `report`. The method is in `docs/contributing/testing.md`.
#![allow(
    clippy::disallowed_methods,
    reason = "the benchmark runs git, kustomize and helm; nothing of this is in the product"
)]
#![allow(clippy::print_stdout, reason = "a command writes to the terminal")]

mod cluster;
mod difference;
mod history;
mod object;
mod operator;
mod render;
mod replay;
mod report;
mod roots;
mod tree;
mod verdict;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Parser;

use self::cluster::Origin;
use self::history::History;
use self::operator::{Operator, Options, Tally};
use self::render::Renderer;
use self::replay::Replay;
use self::report::Report;

/// Replay the commits of a repository as live edits, and compare the lines that the planner writes with theirs.
#[derive(Parser)]
#[command(name = "cargo xtask replay", bin_name = "cargo xtask replay")]
struct Arguments {
    /// A local Git repository. It is only read.
    repository: PathBuf,
    /// How many first-parent commits to replay.
    #[arg(long, value_name = "N", default_value_t = 100)]
    commits: usize,
    /// The newest of them.
    #[arg(long, value_name = "COMMIT", default_value = "HEAD")]
    from: String,
    /// Pass over the commits whose subject has this text, such as those of a bot. May be repeated.
    #[arg(long, value_name = "TEXT")]
    skip: Vec<String>,
    /// What one cluster starts from: a directory, a file with appliers, or CHART,VALUES_FILE,... May be repeated.
    /// Defaults to those that the newest commit shows.
    #[arg(long, value_name = "PATH[,PATH...]")]
    root: Vec<String>,
    /// Roots that may change together, as with spec.appliers.sharedWith; * matches any text. Repeat it for each group.
    #[arg(long, value_name = "ROOT[,ROOT...]")]
    shared_with: Vec<String>,
    /// The URL by which appliers name the repository. Defaults to the one in its files that fits best.
    #[arg(long)]
    url: Option<String>,
    /// The branch that appliers follow. Defaults to the one that is checked out.
    #[arg(long)]
    branch: Option<String>,
    /// Replace a text in every file of every commit, such as a URL that only the cluster can resolve. May be repeated.
    #[arg(long, num_args = 2, value_names = ["OLD", "NEW"])]
    replace: Vec<String>,
    #[command(flatten)]
    options: Options,
    /// Print each commit's edits, and the planner's diff.
    #[arg(long)]
    diff: bool,
    /// Replay no edit, and compare the product's render of each applier with that of the real programs.
    #[arg(long, conflicts_with = "diff")]
    chains: bool,
    /// Replay no edit, and only print the generated files and the separate branches that the history shows.
    #[arg(long, conflicts_with_all = ["diff", "chains"])]
    evidence: bool,
    /// Also write the product's render to this file, as a JSON list. It may have the repository's Secrets.
    #[arg(long, value_name = "FILE", requires = "chains")]
    objects: Option<PathBuf>,
    /// Keep the output of kustomize and Helm here for later runs. It may have the repository's Secrets.
    #[arg(long, value_name = "DIRECTORY")]
    cache: Option<PathBuf>,
}

fn main() -> ExitCode {
    toolchain::exit_code(run(&Arguments::parse()).map(|()| ExitCode::SUCCESS))
}

fn run(arguments: &Arguments) -> Result<()> {
    let mut history = History::open(&arguments.repository, &arguments.replace)?;
    let commits = history.commits(&arguments.from, arguments.commits, &arguments.skip)?;
    let newest = commits.last().context("no commit has a parent")?;
    let tree = history.tree(&newest.id)?;

    let url = match &arguments.url {
        Some(url) => url.clone(),
        None => roots::own_url(&tree, &history.names()?)?,
    };
    let branch = arguments.branch.clone();
    let origin = Origin::new(&url, &branch.map_or_else(|| history.branch(), Ok)?)?;
    let evidence = history.evidence(&newest.id, &origin.sources())?;
    for finding in &evidence.generated {
        println!("Generated: {finding}");
    }
    for branch in &evidence.separate_branches {
        println!("Separate branch: {branch}");
    }
    if arguments.evidence {
        return Ok(());
    }

    let renderer = Renderer::new(arguments.cache.as_deref())?;
    let roots = match arguments.root.is_empty() {
        true => roots::discover(&renderer, &origin, &tree)?,
        false => roots::named(&arguments.root, &tree)?,
    };
    let names = Vec::from_iter(roots.iter().map(|root| root.name.as_str()));
    println!("Branch {} of {url}", origin.branch);
    println!("Roots: {}\n", names.join(", "));

    let mut replay = Replay {
        renderer: &renderer,
        origin: &origin,
        roots: &roots,
        groups: &arguments.shared_with,
        options: arguments.options,
        operator: Operator::new(&origin, arguments.options, evidence.layout())?,
        last: Vec::new(),
    };
    if arguments.chains {
        let mut tally = Tally::default();
        for (position, commit) in commits.iter().enumerate() {
            let trees = [history.tree(&commit.parent)?, history.tree(&commit.id)?];
            let judged = replay.chains(commit, &trees, position == 0, &mut tally);
            judged.with_context(|| format!("cannot render {}", commit.id))?;
        }
        print!("{tally}");
        if let Some(file) = &arguments.objects {
            let written = std::fs::write(file, serde_json::to_vec(&tally.objects)?);
            written.with_context(|| format!("cannot write {}", file.display()))?;
        }
        return Ok(());
    }

    let mut report = Report::default();
    for commit in &commits {
        let trees = [history.tree(&commit.parent)?, history.tree(&commit.id)?];
        let result = replay.commit(commit, &trees);
        let result = result.with_context(|| format!("cannot replay {}", commit.id))?;
        print!("{}", report.add(commit, &result));
        if arguments.diff {
            print!("{}", result.details);
        }
    }
    print!("\n{report}");
    Ok(())
}
