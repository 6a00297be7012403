//! Says which other clusters the repository shows, and what that means for edits.

use std::collections::BTreeMap;

use applier_api::coverage::Coverage;

use super::script::Script;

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

    script.note("Git shows neither two clusters with one root nor a pipeline. Give the files that one writes linguist-generated in .gitattributes, and edits stay out of them.");
}

fn listed(roots: &[&str]) -> String {
    let named = roots[..roots.len().min(MAX_NAMED)].join(", ");
    match roots.len().saturating_sub(MAX_NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
