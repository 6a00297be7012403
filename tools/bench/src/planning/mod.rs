//! The cost of planning in folders of 100, 1,000 and 10,000 documents.
//!
//! Each line is one measurement: the operation, documents, bytes of YAML, milliseconds, and resident memory afterwards.

mod folder;
mod kustomize;
mod live_edit;

use std::time::Instant;

use anyhow::{Context as _, Result};
use differential::kustomize_folders::{self, table};
use differential::plain_folders::table::Effort;
use manifests::{Folder, Intent, Mode, Policy, PruneMode, TypeCatalog};
use model::{Collection, FolderPath, Scope, Selector, Sensitivity};

use self::folder::{Generated, config_map, generate};

const SIZES: [usize; 3] = [100, 1_000, 10_000];
/// How many documents the single large file has.
const LARGE_FILE: usize = 50_000;
/// How many edits of one document are averaged.
const EDITS: usize = 50;

/// A measurement that can run alone.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum Part {
    Overlays,
    LiveEdit,
    LargeFile,
}

pub(crate) fn run(part: Option<Part>, sizes: &[usize]) -> Result<()> {
    match part {
        None => planning(sizes),
        Some(Part::Overlays) => kustomize::run(sizes),
        Some(Part::LiveEdit) => live_edit::run(sizes),
        Some(Part::LargeFile) => large_file(sizes.first().copied().unwrap_or(LARGE_FILE)),
    }
}

fn planning(sizes: &[usize]) -> Result<()> {
    let sizes = if sizes.is_empty() { &SIZES } else { sizes };
    // First, because the peak memory of a process never falls.
    large_file(LARGE_FILE)?;
    println!(
        "{:<28} {:>9} {:>11} {:>10} {:>8}",
        "", "documents", "bytes", "ms", "MiB"
    );
    for size in sizes {
        measure(*size)?;
    }
    kustomize::run(&[])?;
    live_edit::run(&[])?;
    accepted()
}

/// Reads one file of many documents and edits one of them, twice: the second edit includes scanning the file again.
fn large_file(documents: usize) -> Result<()> {
    let mut generated = folder::generate_one_file(documents)?;
    let (policy, mut folder) = (policy(), Folder::new(FolderPath::root()));
    for round in 1..=2 {
        let start = Instant::now();
        edit_one(&mut generated, &mut folder, &policy, round)?;
        println!(
            "one file of {documents} documents, {} bytes: edit {round} takes {:.0} ms, peak memory {:.0} MiB",
            generated.bytes,
            start.elapsed().as_secs_f64() * 1000.0,
            memory_mib("VmHWM:")
        );
    }
    println!();
    Ok(())
}

/// Prints the share of generated edits in kustomize folders that is accepted, per rule.
fn accepted() -> Result<()> {
    let effort = Effort { seed: 1, cases: 40 };
    println!("\nedits in folders that kustomize builds, checked with its own library");
    print!("{}", table::run(&kustomize_folders::all(), effort)?);
    Ok(())
}

fn policy() -> Policy {
    let types = manifests::folder::built_in_types(&Sensitivity::default());
    let mut policy = Policy::new(FolderPath::root(), types.iter().collect::<TypeCatalog>());
    policy.prune = PruneMode::Always;
    policy
}

fn measure(size: usize) -> Result<()> {
    let mut generated = generate(size);
    let policy = policy();
    let mut folder = Folder::new(FolderPath::root());

    let start = Instant::now();
    let inspected = manifests::plan(
        &mut folder,
        generated.files.tree(),
        &[],
        &policy,
        Mode::Inspect,
        None,
    )?;
    line("first scan", &generated, start, 1);
    anyhow::ensure!(inspected.folder.is_accepted(), "the folder is refused");

    let start = Instant::now();
    for round in 0..EDITS {
        edit_one(&mut generated, &mut folder, &policy, round)?;
    }
    line("warm plan of one document", &generated, start, EDITS);

    let start = Instant::now();
    let collection = Collection {
        type_id: model::TypeId::new("", "configmaps"),
        scope: Scope::AllNamespaces,
        selector: Selector::everything(),
    };
    let count = size.min(1_000);
    let objects = (0..size)
        .map(|index| config_map(index, usize::from(index < count)))
        .collect::<Result<Vec<_>>>()?;
    line("(making the objects)", &generated, start, 1);
    let start = Instant::now();
    let intents = [Intent::sweep(collection, objects, Vec::new())];
    let outcome = manifests::plan(
        &mut folder,
        generated.files.tree(),
        &intents,
        &policy,
        Mode::Apply,
        None,
    )?;
    line(
        &format!("snapshot, {} of it change", outcome.edits.len()),
        &generated,
        start,
        1,
    );
    println!();
    Ok(())
}

/// Plans one edit and commits it, as the operator does it for each window.
fn edit_one(
    generated: &mut Generated,
    folder: &mut Folder,
    policy: &Policy,
    round: usize,
) -> Result<()> {
    let index = round * 7 % generated.documents;
    let intent = Intent::whole(config_map(index, round + 2)?);
    let outcome = manifests::plan(
        folder,
        generated.files.tree(),
        &[intent],
        policy,
        Mode::Apply,
        None,
    )?;
    let edit = outcome.edits.first().context("nothing was edited")?;
    let manifests::FileContent::Plain(bytes) = &edit.content else {
        anyhow::bail!("the document was not edited");
    };
    generated.files.put(&edit.path, bytes.as_slice());
    Ok(())
}

fn line(what: &str, generated: &Generated, start: Instant, times: usize) {
    let ms = start.elapsed().as_secs_f64() * 1000.0 / f64::from(u32::try_from(times).unwrap_or(1));
    println!(
        "{what:<28} {:>9} {:>11} {ms:>10.2} {:>8.1}",
        generated.documents,
        generated.bytes,
        memory_mib("VmRSS:")
    );
}

/// Returns a memory figure of this process, the files in memory included.
fn memory_mib(field: &str) -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let kib = status
        .lines()
        .find_map(|line| line.strip_prefix(field))
        .and_then(|rest| rest.split_whitespace().next()?.parse::<f64>().ok());
    kib.unwrap_or_default() / 1024.0
}
