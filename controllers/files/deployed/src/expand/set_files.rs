//! The values files that an ApplicationSet could name, and does not. Nothing else is presumed to deploy those.

use std::collections::BTreeSet;

use model::{RepoPath, wildcard};
use serde_json::Value;

use super::Document;
use super::sets::Expansion;
use super::template::map_strings;
use super::unknown::{UNKNOWN, replace_between};
use crate::index::{Facts, Scan};
use crate::spec::argocd::Application;

/// Those of the sets that Git gives in full.
#[derive(Default)]
pub(crate) struct SetFiles(Vec<Set>);

struct Set {
    /// The entries of its template's `valueFiles`, with a `*` for each action.
    patterns: Vec<RepoPath>,
    named: BTreeSet<RepoPath>,
}

fn values_files(application: &Value) -> Vec<RepoPath> {
    Application::read(application)
        .values_files()
        .map(|it| it.path)
        .collect()
}

impl SetFiles {
    pub(super) fn add(&mut self, set: &Document, expansion: &Expansion, scan: &Scan) {
        // If a chart, a patch or a variable gives it its generators, another cluster may have other ones.
        let spec = &set.object["spec"];
        let mut written = set.file.iter().flat_map(|file| scan.written(file));
        let is_as_written = written.any(|it| it.object["spec"]["generators"] == spec["generators"]);
        if !is_as_written || !expansion.is_exact() {
            return;
        }

        let without_actions =
            &mut |text: &str| replace_between(text, ["{{", "}}"], |_| UNKNOWN.to_owned());
        self.0.push(Set {
            patterns: values_files(&map_strings(&spec["template"], without_actions)),
            named: expansion
                .objects
                .iter()
                .flat_map(|it| values_files(&it.object))
                .collect(),
        });
    }

    /// Whether a file that nothing names is no environment, although it lies beside the `last` one of a release.
    pub(crate) fn rule_out(&self, file: &RepoPath, last: Option<&RepoPath>, facts: &Facts) -> bool {
        let Some(last) = last else {
            return false;
        };

        let fits_both = |pattern: &RepoPath| {
            [file, last]
                .iter()
                .all(|it| wildcard::matches(pattern.as_str(), it.as_str()))
        };
        let is_decided = self
            .0
            .iter()
            .any(|set| set.named.contains(last) && set.patterns.iter().any(fits_both));

        // A script may install it.
        let ends_with = |path: &RepoPath, end: &str| {
            wildcard::matches(&format!("*/{end}"), &format!("/{path}"))
        };
        let mut mentions = facts.mentions.values().flatten();
        is_decided
            && !mentions
                .any(|it| ends_with(file, it) && (it.contains(UNKNOWN) || !ends_with(last, it)))
    }
}
