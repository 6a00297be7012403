//! `cargo xtask generate`: writes the generated files, or checks that they are up to date.

mod bundle;
mod defaults;
mod kinds;
mod merge_keys;
mod released_names;
mod views;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use testkit::ControlPlane;

use crate::repository;

/// Directories that contain only generated files; any other file there is stale.
const ONLY_GENERATED: [&str; 2] = [crds::CHART_DIRECTORY, "deploy"];

/// Write the files that are generated from the code.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Write nothing, name each file that differs, and fail when there is one.
    #[arg(long)]
    check: bool,
    /// Skip the files that are recorded from an API server, which is the slow part.
    #[arg(long, conflicts_with = "check")]
    skip_recorded: bool,
}

/// A generated file.
struct Generated {
    /// The path from the root of the repository.
    path: String,
    content: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode> {
    if arguments.check {
        return Ok(if check()? {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        });
    }
    let root = repository::root();
    let mut files = generated()?;
    if !arguments.skip_recorded {
        files.extend(recorded()?);
    }
    for file in &files {
        if write_if_different(&root.join(&file.path), &file.content)? {
            println!("wrote {}", file.path);
        }
    }
    for path in stale_files(&root, &files)? {
        fs::remove_file(root.join(&path)).with_context(|| format!("cannot remove {path}"))?;
        println!("removed {path}");
    }
    Ok(ExitCode::SUCCESS)
}

/// Records the API server's kinds and defaults, and kustomize's merge keys. Tests verify these, `--check` does not.
fn recorded() -> Result<[Generated; 3]> {
    let control_plane = ControlPlane::builder().pinned().start()?;
    let file = |path: &str, content: String| Generated {
        path: path.to_owned(),
        content,
    };
    // First, because recording defaults writes objects to etcd.
    let kinds = kinds::record(&control_plane)?;
    let defaults = defaults::Responses::of(&control_plane)?.record()?;
    Ok([
        file(kinds::PATH, kinds),
        file(defaults::PATH, defaults),
        file(merge_keys::PATH, merge_keys::record()?),
    ])
}

/// Returns whether every generated file is up to date, and prints each that is not.
pub(crate) fn check() -> Result<bool> {
    let root = repository::root();
    let files = generated()?;
    let mut wrong: Vec<String> = files
        .iter()
        .filter(|file| fs::read(root.join(&file.path)).ok() != Some(file.content.clone().into()))
        .map(|file| file.path.clone())
        .collect();
    wrong.extend(stale_files(&root, &files)?);
    for path in &wrong {
        eprintln!("{path} is not what `cargo xtask generate` writes");
    }
    Ok(wrong.is_empty())
}

/// Collects the files of every generator.
fn generated() -> Result<Vec<Generated>> {
    let mut files: Vec<Generated> = crds::files()
        .into_iter()
        .chain(crds::reference_pages::files())
        .map(|(path, content)| Generated { path, content })
        .collect();
    files.extend(bundle::files(&files)?);
    files.extend(documents()?);
    files.push(Generated {
        path: released_names::PATH.to_owned(),
        content: released_names::file()?,
    });
    Ok(files)
}

/// Returns the generated pages below `docs/`; a generator of another page adds its file here.
fn documents() -> Result<Vec<Generated>> {
    let page = |path: &str, content: String| Generated {
        path: path.to_owned(),
        content,
    };
    Ok(vec![
        page("docs/reference/flags.md", operator::docs::flags()),
        page("docs/reference/metrics.md", operator::docs::metrics()?),
        page(views::PATH, views::page()?),
    ])
}

/// Finds files that no generator writes any more.
fn stale_files(root: &Path, files: &[Generated]) -> Result<Vec<String>> {
    let wanted: BTreeSet<&str> = files.iter().map(|file| file.path.as_str()).collect();
    let mut stale_files = Vec::new();
    for folder in ONLY_GENERATED {
        let Ok(entries) = fs::read_dir(root.join(folder)) else {
            continue;
        };
        for entry in entries {
            let entry = entry.with_context(|| format!("cannot list {folder}"))?;
            let path = format!("{folder}/{}", entry.file_name().to_string_lossy());
            if !wanted.contains(path.as_str()) {
                stale_files.push(path);
            }
        }
    }
    Ok(stale_files)
}

fn write_if_different(path: &Path, content: &str) -> Result<bool> {
    let failed = || format!("cannot write {}", path.display());
    if fs::read(path).is_ok_and(|present| present == content.as_bytes()) {
        return Ok(false);
    }
    fs::create_dir_all(path.parent().with_context(failed)?).with_context(failed)?;
    fs::write(path, content).with_context(failed)?;
    Ok(true)
}
