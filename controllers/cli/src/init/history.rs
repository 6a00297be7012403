//! Stores what the history of the clone shows: the generated files, and the branches that get no merges.

use crds::git_target::GeneratedFile;
use deployed::Readers;
use deployed::history::Evidence;
use model::{FileTree, RepoPath};
use serde_json::{Value, json};

use super::Arguments;
use super::script::Script;
use crate::checkout::Checkout;
use crate::progress::Progress;
use crate::pull::listed;
use crate::{Problem, prompt};

/// How many generated files are printed. The target lists all.
const MAX_SHOWN: usize = 20;
/// What the CRD admits.
const MAX_GENERATED_FILES: usize = 1000;

const QUESTION: &str = "May an edit change a tag or a number both in a generated file that is listed above and in its source? A pipeline runs that source. [y/N] ";

/// Finds nothing in a clone without commits.
pub(super) fn read(
    checkout: &Checkout,
    tree: FileTree<'_>,
    readers: &Readers,
    script: &mut Script,
) -> Result<Evidence, Problem> {
    let Ok(head) = checkout.git(&["rev-parse", "--verify", "HEAD"]) else {
        return Ok(Evidence::default());
    };
    let _progress = Progress::start("reading the history".to_owned());

    let is_shallow = checkout.git(&["rev-parse", "--is-shallow-repository"])? == "true";
    if is_shallow {
        script.note("This clone is shallow, so init may miss files that a pipeline generates, and edits would go there. Run git fetch --unshallow first.");
    }
    let fetched = checkout
        .git(&["config", "--get-all", "remote.origin.fetch"])
        .unwrap_or_default();
    let has_all_branches = !is_shallow
        && fetched
            .lines()
            .any(|it| it.ends_with("refs/heads/*:refs/remotes/origin/*"));

    let git = |arguments: &[&str]| {
        checkout
            .git(arguments)
            .map_err(|error| format!("{error:#}"))
    };
    let evidence = Evidence::read(
        &git,
        (&head, has_all_branches.then_some("refs/remotes/origin/")),
        tree,
        readers,
    );
    Ok(evidence.map_err(|error| anyhow::anyhow!("cannot read the history: {error}"))?)
}

/// Returns what was found, with the files that `--edit-source` confirms. `stored` are those of the existing target.
pub(super) fn generated_files(
    evidence: &Evidence,
    stored: &[GeneratedFile],
    confirmed: &[(RepoPath, Option<RepoPath>)],
    (tree, readers): (FileTree<'_>, &Readers),
) -> Result<Vec<GeneratedFile>, Problem> {
    let mut all = Vec::from_iter(evidence.generated.iter().map(|it| GeneratedFile {
        path: it.file.to_string(),
        source: it.source.to_string(),
        edit_source: None,
    }));

    for (file, given) in confirmed {
        let known = stored
            .iter()
            .chain(&all)
            .find(|it| it.path == file.as_str());
        let source = given
            .clone()
            .or_else(|| RepoPath::new(known?.source.as_str()).ok());
        let Some(source) = source.filter(|it| it != file) else {
            return Err(format!("--edit-source {file}: the history shows no source of that file; name it with {file}=SOURCE").into());
        };
        if let Some(missing) = [file, &source]
            .into_iter()
            .find(|it| tree.files.get(it).is_none())
        {
            return Err(format!(
                "--edit-source: the repository has no file {missing}; write its path from the top"
            )
            .into());
        }

        if readers.is_deployed(&source)
            || stored
                .iter()
                .chain(&all)
                .any(|it| it.path == source.as_str())
        {
            return Err(format!("--edit-source: {source} is deployed or generated itself, and so is no source; write GENERATED=SOURCE").into());
        }

        all.retain(|it| it.path != file.as_str());
        all.push(GeneratedFile {
            path: file.to_string(),
            source: source.to_string(),
            edit_source: Some(true),
        });
    }

    if all.len() > MAX_GENERATED_FILES {
        let count = all.len();
        return Err(format!("{count} files are generated, and a target lists at most {MAX_GENERATED_FILES}; create one target for each of their folders").into());
    }
    Ok(all)
}

pub(super) fn store(evidence: &Evidence, generated: &[GeneratedFile], appliers: &mut Value) {
    if !generated.is_empty() {
        appliers["generatedFiles"] = json!(generated);
    }
    for (key, branches) in [
        ("separateBranches", &evidence.separate_branches),
        ("promotedBranches", &evidence.promoted_branches),
    ] {
        if !branches.is_empty() {
            appliers[key] = json!(branches);
        }
    }
}

pub(super) fn note(evidence: &Evidence, script: &mut Script) {
    if !evidence.generated.is_empty() {
        script.note("The history shows that these files are generated, so no edit changes only such a file:");
        for finding in evidence.generated.iter().take(MAX_SHOWN) {
            script.comment(&format!("  {finding}"));
        }
        if let more @ 1.. = evidence.generated.len().saturating_sub(MAX_SHOWN) {
            script.comment(&format!(
                "  and {more} more, in spec.appliers.generatedFiles"
            ));
        }
        script.comment("--edit-source=FILE lets an edit change a tag or a number in both files. If people write one, give it -linguist-generated in .gitattributes.");
    }

    if !evidence.separate_branches.is_empty() {
        let branches = listed(&evidence.separate_branches);
        script.note(&format!("These branches get no merges from this one, so their clusters do not count as readers of its files: {branches}."));
    }
    if !evidence.promoted_branches.is_empty() {
        let branches = listed(&evidence.promoted_branches);
        script.note(&format!("These branches get merges from this one, or this clone does not show that they get none, so their clusters count as readers of its files: {branches}."));
    }
}

/// Asks once for the printed files of a new target. `--yes` confirms none.
pub(super) fn ask_for_sources(arguments: &Arguments, spec: &mut Value) {
    let files = spec
        .pointer_mut("/appliers/generatedFiles")
        .and_then(Value::as_array_mut);
    let is_open = !arguments.yes && arguments.edit_source.is_empty();
    if let Some(files) = files.filter(|_| is_open && prompt::confirm(QUESTION)) {
        files
            .iter_mut()
            .take(MAX_SHOWN)
            .for_each(|it| it["editSource"] = true.into());
    }
}
