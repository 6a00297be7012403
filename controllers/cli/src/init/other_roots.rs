//! Says which other clusters the repository shows, and what that means for edits.

use std::collections::BTreeMap;

use applier_api::coverage::Coverage;

use deployed::Readers;
use model::{FileTree, ReadError};

use super::script::{Script, quote};

/// How many roots one note names.
const MAX_NAMED: usize = 20;

pub(super) fn note(coverage: &Coverage, script: &mut Script) {
    for (is_presumed, title) in [
        (false, "Other clusters in this repository"),
        (
            true,
            "Presumed to be other clusters, because nothing names them",
        ),
    ] {
        let roots = coverage
            .other_roots
            .iter()
            .filter(|root| root.is_presumed == is_presumed);
        let roots = Vec::from_iter(roots.map(|root| root.name.as_str()));
        if !roots.is_empty() {
            script.note(&format!("{title}: {}.", listed(&roots)));
        }
    }

    // The root that frees the most applications alone is the likeliest second cluster of this environment.
    let mut counts = BTreeMap::<_, usize>::new();
    for row in coverage.covered() {
        if let [only] = &row.shared_with[..] {
            *counts.entry(only).or_default() += 1;
        }
    }
    if let Some((root, count)) = counts.into_iter().max_by_key(|(_, count)| *count) {
        script.comment(&format!(
            "{root} also deploys the files of {count} application(s), so their edits become overrides or are refused. If it should change with this cluster, pass --shared-with={root}."
        ));
    }

    script.note("Git does not show two clusters with one root, or a generator that leaves no trace in the history. Give the files that one writes linguist-generated in .gitattributes, and edits stay out of them.");
}

/// Names each reader that is only presumed, with the covered applications whose edits it affects.
pub(super) fn note_presumed(
    coverage: &Coverage,
    readers: &Readers,
    tree: FileTree<'_>,
    script: &mut Script,
) -> Result<(), ReadError> {
    let mut affected = BTreeMap::<_, Vec<_>>::new();
    for row in coverage.covered() {
        for root in readers.presumed_beside(tree, &row.owner)? {
            affected
                .entry(root)
                .or_default()
                .push(row.applier.to_string());
        }
    }
    if affected.is_empty() {
        return Ok(());
    }

    script.note("Nothing in Git deploys these, but a script may. So an edit of what they share becomes an override, or is refused. To dismiss one, pass its flag:");
    for (root, applications) in affected {
        let flag = format!("--shared-with={root}");
        script.comment(&format!(
            "  {}: {}",
            quote(&flag),
            crate::pull::listed(applications)
        ));
    }
    Ok(())
}

fn listed(roots: &[&str]) -> String {
    let named = roots[..roots.len().min(MAX_NAMED)].join(", ");
    match roots.len().saturating_sub(MAX_NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
