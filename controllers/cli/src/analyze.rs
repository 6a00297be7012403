//! `analyze`: reports whether a directory, and which of its subdirectories, can be a target's folder.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::{iter, thread};

use anyhow::Context as _;
use kustomize::supplier::additions;
use manifests::folder::{Folder, Joining, Prepared};
use model::{Directory, FileTree, Files, FolderPath, IssueKind, Layout, Node, ReadError};
use serde_json::json;

use super::arguments::{Analyze, AnalyzeOutput};
use super::disk::{Disk, check_folder, unread};
use super::explained::SupplierReport;
use super::objects::{Types, read_standard_input_once};
use super::plan::diagnostics;
use super::report::{AnalyzeReport, BuildReport, BuiltReport, FolderReport, Issue, LayoutReport};
use super::{Exit, Problem, print};

/// Files per scan batch. Small, so that large files do not leave the other threads idle.
const PIECE: usize = 64;

pub(super) fn run(arguments: &Analyze) -> Result<Exit, Problem> {
    check_folder(&arguments.folder)?;
    read_standard_input_once([("--crds", &arguments.crds[..])])?;
    let types = Types::read(&arguments.crds, &arguments.sensitive)?;
    let joining = Joining {
        catalog: types.catalog().into(),
        namespace: None,
    };
    let disk = Disk::read(&arguments.folder)?;
    let whole = read_folder(&disk, &FolderPath::root(), &joining).map_err(unread)?;
    let mut folders = Vec::new();
    find_folders(disk.tree(), &whole, &mut folders)?;
    let report = AnalyzeReport {
        folder: classify(&whole),
        inventory: inventory(&whole),
        builds: builds(disk.tree(), &whole)?,
        diagnostics: [
            diagnostics(whole.facts()),
            whole
                .stray_files()
                .map(|path| {
                    format!(
                        "{path} is not a manifest and no kustomization reads it; it is left alone"
                    )
                })
                .collect(),
            unrendered_notes(&whole),
            package_notes(&arguments.folder, &whole),
            sops_config_notes(disk.tree().files, &folders),
        ]
        .concat(),
        suggested_git_targets: folders
            .iter()
            .filter(|folder| folder.accepted)
            .map(suggestion)
            .collect(),
        folders,
    };
    // The process exits after this command, which is faster than dropping ten thousand documents.
    std::mem::forget((whole, disk));
    answer(&report, arguments.output)?;
    Ok(if report.folder.accepted {
        Exit::Fine
    } else {
        Exit::Refused
    })
}

/// Reads a folder. All processors scan; this thread also puts together what is scanned.
pub(super) fn read_folder(
    disk: &Disk,
    root: &FolderPath,
    joining: &Joining,
) -> Result<Folder, ReadError> {
    let files = disk
        .tree()
        .files
        .changes_since_below(&Files::default(), root);
    let pieces: Vec<_> = files.chunks(PIECE).collect();
    let next = AtomicUsize::new(0);
    let scan_next = || {
        let at = next.fetch_add(1, Ordering::Relaxed);
        Some((at, Prepared::scan(root, pieces.get(at)?, disk)))
    };
    let threads = thread::available_parallelism().map_or(1, NonZero::get);
    thread::scope(|scope| {
        // Enough capacity that no sender blocks.
        let (sender, scanned) = mpsc::sync_channel(pieces.len());
        for sender in iter::repeat_n(sender, threads.min(pieces.len()).saturating_sub(1)) {
            scope.spawn(move || iter::from_fn(scan_next).try_for_each(|piece| sender.send(piece)));
        }
        let mut early = BTreeMap::new();
        let in_order = (0..pieces.len()).map_while(|at| {
            while !early.contains_key(&at) {
                let piece = scanned.try_recv().ok().or_else(scan_next);
                let (number, piece) = piece.or_else(|| scanned.recv().ok())?;
                early.insert(number, piece);
            }
            early.remove(&at)
        });
        Folder::read_prepared(disk.tree(), root.clone(), joining, in_order)
    })
}

pub(super) fn classify(folder: &Folder) -> FolderReport {
    let issues = folder.accept().err().unwrap_or_default();
    FolderReport {
        path: folder.path().to_string(),
        accepted: issues.is_empty(),
        issues: issues.iter().map(Issue::of).collect(),
        documents: folder.facts().documents,
        files: folder.facts().files,
        layout: LayoutReport::of(&folder.layout()),
        omits_namespace: folder.omits_namespace(),
    }
}

/// Collects the largest folders that can be mirrored into, and, of those that cannot, the ones without a folder
/// in them that might.
fn find_folders(
    tree: FileTree<'_>,
    folder: &Folder,
    found: &mut Vec<FolderReport>,
) -> Result<(), Problem> {
    let report = classify(folder);
    let holds_something = report.documents > 0 || !report.accepted;
    if let Layout::Ambiguous { roots } = folder.layout()
        && report.accepted
    {
        // One target is one environment: each root has one of its own.
        for root in roots {
            let inner = folder.read_other(tree, root).map_err(unread)?;
            found.push(classify(&inner));
        }
        return Ok(());
    }
    if report.accepted {
        if holds_something {
            found.push(report);
        }
        return Ok(());
    }
    let (before, path) = (found.len(), folder.path());
    for name in folders_in(tree.files, path) {
        let below = path.join(&name).map_err(|error| error.to_string())?;
        let below = FolderPath::new(below.as_str()).map_err(|error| error.to_string())?;
        let inner = folder.read_other(tree, below).map_err(unread)?;
        find_folders(tree, &inner, found)?;
    }
    if is_package(folder) {
        // Its subfolders hold templates, examples and libraries. Only a kustomization is likely to be applied.
        let inner = found.split_off(before).into_iter();
        found.extend(inner.filter(|it| !it.layout.render_roots.is_empty()));
    }
    if found.len() == before && holds_something {
        found.push(report);
    }
    Ok(())
}

/// Whether a folder is refused because it is itself a Helm chart or a Jsonnet project.
fn is_package(folder: &Folder) -> bool {
    let issues = folder.accept().err().unwrap_or_default();
    issues.iter().any(|issue| {
        matches!(issue.issue, Some(IssueKind::HelmChart | IssueKind::Jsonnet))
            && issue.at.as_ref().map(|at| at.path.parent()).as_ref() == Some(folder.path())
    })
}

fn plain_folders<'a>(folders: impl Iterator<Item = &'a FolderReport>) -> Vec<FolderPath> {
    let plain = folders.filter(|folder| folder.layout.mode == Some("Plain"));
    let paths = plain.filter_map(|folder| FolderPath::new(folder.path.as_str()).ok());
    paths.collect()
}

/// Names Jsonnet beside manifests, and a chart above the analyzed directory, which the folder's issues do not show.
fn package_notes(directory: &Path, folder: &Folder) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(path) = folder.jsonnet_file().filter(|_| folder.accept().is_ok()) {
        notes.push(format!(
            "{path} is Jsonnet, which is not evaluated; a watched object that it generates would also be written as a \
             manifest"
        ));
    }
    let directory = directory.canonicalize().unwrap_or_default();
    let below_root = directory.ancestors();
    let below_root = below_root.take_while(|it| !it.join(".git").exists());
    let mut charts = below_root.filter_map(|it| Some(it.parent()?.join("Chart.yaml")));
    if let Some(chart) = charts.find(|it| it.is_file()) {
        notes.push(format!(
            "the folder is inside a Helm chart ({}); analyze the repository's root to see whether a target may use it",
            chart.display()
        ));
    }
    notes
}

fn folders_in(files: &Files, path: &FolderPath) -> Vec<String> {
    let nodes = files.folder(path).map(|folder| folder.nodes.iter());
    nodes
        .into_iter()
        .flatten()
        .filter(|(_, node)| matches!(node, Node::Folder(folder) if holds_file(folder)))
        .map(|(name, _)| name.to_string())
        .collect()
}

fn holds_file(folder: &Directory) -> bool {
    folder.nodes.iter().any(|(_, node)| match node {
        Node::Entry(_) => true,
        Node::Folder(folder) => holds_file(folder),
    })
}

/// Reports the objects that a folder's kustomizations render, and their suppliers.
fn builds(tree: FileTree<'_>, folder: &Folder) -> Result<Vec<BuildReport>, Problem> {
    let mut reports = Vec::new();
    for (root, render) in folder.renders() {
        let mut objects = Vec::new();
        for object in &render.objects {
            let added = additions(tree, render, object).map_err(unread)?;
            objects.push(BuiltReport {
                kind: object.id.kind.clone(),
                namespace: object.namespace().map(str::to_owned),
                name: object.id.name.clone(),
                file: render.source(object).map(ToString::to_string),
                suppliers: added
                    .into_iter()
                    .map(|(field, supply)| SupplierReport {
                        kind: supply.kind.as_str(),
                        file: supply.path.to_string(),
                        line: supply.line,
                        field: Some(field.to_string()),
                    })
                    .collect(),
            });
        }
        reports.push(BuildReport {
            render_root: root.to_string(),
            objects,
        });
    }
    Ok(reports)
}

fn build_lines(build: &BuildReport) -> Vec<String> {
    let mut lines = vec![format!("  {}", build.render_root)];
    for object in &build.objects {
        let name = match &object.namespace {
            Some(namespace) => format!("{namespace}/{}", object.name),
            None => object.name.clone(),
        };
        let file = object.file.as_deref().unwrap_or_default();
        lines.push(format!("    {} {name}: {file}", object.kind));
        for supplier in &object.suppliers {
            let SupplierReport {
                kind, file, line, ..
            } = supplier;
            let field = supplier.field.as_deref().unwrap_or_default();
            lines.push(format!("      {field}: {kind} {file}:{line}"));
        }
    }
    lines
}

fn inventory(folder: &Folder) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for document in folder.documents() {
        let kind = (&*document.api_version, document.kind());
        *counts.entry(kind).or_default() += 1;
    }
    let named = |((api_version, kind), count)| (format!("{api_version} {kind}"), count);
    counts.into_iter().map(named).collect()
}

/// Returns a GitTarget for the folder. The references have to be filled in.
pub(super) fn suggestion(folder: &FolderReport) -> serde_json::Value {
    let path = &folder.path;
    let name: String = path
        .chars()
        .map(|c| {
            if c.is_ascii_alphanumeric() {
                c.to_ascii_lowercase()
            } else {
                '-'
            }
        })
        .collect();
    let name = name.trim_matches('-');
    let mut target = json!({
        "apiVersion": "configbutler.ai/v1alpha3",
        "kind": "GitTarget",
        "metadata": {"name": if name.is_empty() { "repository" } else { name }},
        "spec": {
            "gitBranchRef": {"name": "main"},
            "kubeProviderRef": {"name": "local", "namespace": "gitops-reverser"},
            "path": path,
        },
    });
    if !folder.layout.render_roots.is_empty() {
        target["spec"]["kustomize"] = json!({"patches": "Author"});
    }
    if folder.omits_namespace {
        target["spec"]["serializeNamespace"] = false.into();
    }
    target
}

/// Names the charts, remote files and plugins, which are never fetched or run.
pub(super) fn unrendered_notes(folder: &Folder) -> Vec<String> {
    let inputs = folder
        .renders()
        .flat_map(|(_, render)| &render.unrendered.inputs);
    let notes = inputs.map(|input| {
        let line = input.at.line.map_or_else(String::new, |line| format!(":{line}"));
        format!(
            "{}{line}: this {} is not rendered; in its builds, objects without a document are left out",
            input.at.path,
            input.kind.as_str()
        )
    });
    notes.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Warns about each `.sops.yaml` in a plain folder, which Flux can mistake for a manifest.
fn sops_config_notes(files: &Files, folders: &[FolderReport]) -> Vec<String> {
    let mut notes = Vec::new();
    for folder in plain_folders(folders.iter()) {
        let below = files.changes_since_below(&Files::default(), &folder);
        let configs = below
            .iter()
            .filter(|file| file.path.file_name() == ".sops.yaml");
        notes.extend(configs.map(|file| {
            format!(
                "{} is in a folder without a kustomization. If a Flux Kustomization applies that folder and its source sets \
                 spec.ignore, Flux reads the file as a manifest and fails; add .sops.yaml to that ignore list",
                file.path
            )
        }));
    }
    notes
}

fn answer(report: &AnalyzeReport, output: AnalyzeOutput) -> Result<(), Problem> {
    let failed = "cannot print the report";
    let text = match output {
        AnalyzeOutput::Text => text(report),
        AnalyzeOutput::Json => serde_json::to_string_pretty(report).context(failed)? + "\n",
        AnalyzeOutput::Yaml => {
            let value = serde_json::to_value(report).context(failed)?;
            value.as_object().map(yaml::canonical).unwrap_or_default()
        }
    };
    print(&text)
}

fn text(report: &AnalyzeReport) -> String {
    let mut lines = Vec::new();
    let verdict = |folder: &FolderReport| {
        let word = if folder.accepted {
            "accepted"
        } else {
            "refused"
        };
        let layout = &folder.layout;
        let shape = match (layout.mode, &layout.read_only_bases[..]) {
            (None, _) => ", several builds".to_owned(),
            (Some("Plain"), _) => String::new(),
            (Some(mode), []) => format!(", {mode}"),
            (Some(mode), bases) => format!(", {mode} over {}", bases.join(", ")),
        };
        let counted = |count, noun| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
        format!(
            "{}: {word}, {} in {}{shape}",
            folder.path,
            counted(folder.documents, "document"),
            counted(folder.files, "file")
        )
    };
    lines.push(verdict(&report.folder));
    for issue in &report.folder.issues {
        lines.push(format!("  {}", issue.line()));
    }
    if !report.inventory.is_empty() {
        lines.push("\ninventory".to_owned());
    }
    for (kind, count) in &report.inventory {
        lines.push(format!("  {count:>5}  {kind}"));
    }
    if !report.builds.is_empty() {
        lines.push("\nbuilds".to_owned());
    }
    lines.extend(report.builds.iter().flat_map(build_lines));
    if !report.diagnostics.is_empty() {
        lines.push("\nnotes".to_owned());
    }
    for diagnostic in &report.diagnostics {
        lines.push(format!("  {diagnostic}"));
    }
    let is_divided = !report.folder.accepted || report.folder.layout.mode.is_none();
    if is_divided && !report.folders.is_empty() {
        lines.push("\nfolders".to_owned());
        for folder in &report.folders {
            lines.push(format!("  {}", verdict(folder)));
        }
    }
    if !report.suggested_git_targets.is_empty() {
        lines.push("\nsuggested targets".to_owned());
        for target in &report.suggested_git_targets {
            let yaml = target.as_object().map(yaml::canonical);
            lines.push(format!("---\n{}", yaml.unwrap_or_default().trim_end()));
        }
    }
    lines.push(String::new());
    lines.join("\n")
}
