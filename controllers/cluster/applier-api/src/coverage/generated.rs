//! Finds out where the values of generated Applications are, which no document shows.

use std::collections::{BTreeMap, BTreeSet};

use model::{FileTree, RepoPath};

use super::Rules;
use crate::census::{Census, Name, Shape};

pub(super) const NO_VALUES_FILE: &str = "a chart, an ApplicationSet or a ResourceSet generates it, and it has no values file in the repository; add one that its helm.valueFiles names";

/// Returns the Applications whose values have no file that an edit could go to. They have no document for inline
/// values. Their chart's defaults take an edit only if nobody shares them, and no inline values lie above them.
pub(super) fn without_values_file(
    census: &Census,
    rules: &Rules<'_>,
    tree: FileTree<'_>,
) -> BTreeSet<Name> {
    let is_only_chart = |shape: &&Shape| shape.has_chart && rules.documents_of(shape).is_empty();
    let charts = census.appliers.iter().map(|listed| &listed.shape);
    let charts = Vec::from_iter(charts.filter(is_only_chart));
    let mut rendered =
        BTreeSet::from_iter(charts.iter().flat_map(|shape| &shape.contents.children));
    rendered.extend(census.sets.iter().flat_map(|set| &set.children));

    let is_generated =
        |shape: &Shape| shape.generator.is_some() || rendered.contains(&Name::from(&shape.applier));

    // One that has deployed nothing does not count, or anybody could uncover a chart by naming it.
    let reading = charts
        .iter()
        .filter(|shape| shape.contents.has_objects || is_generated(shape));
    let mut readers = BTreeMap::<_, usize>::new();
    for build in reading.flat_map(|shape| rules.own_builds(shape)) {
        *readers.entry(&build.path).or_default() += 1;
    }

    // With `ignoreMissingValueFiles`, a template names a file for each Application, which only some have.
    let may_exist = |path: &RepoPath| path.as_str().contains('*') || tree.files.get(path).is_some();
    let lacks_file = |shape: &&&Shape| {
        let has_values_file = shape
            .values_files
            .iter()
            .any(|file| (rules.is_own_source)(&file.source) && may_exist(&file.path));
        let has_own_defaults = rules
            .own_builds(shape)
            .any(|build| rules.edits_shared_files || readers.get(&build.path) == Some(&1));
        is_generated(shape) && !has_values_file && (shape.has_inline_values || !has_own_defaults)
    };
    let lacking = charts.iter().filter(lacks_file);
    lacking.map(|shape| Name::from(&shape.applier)).collect()
}

/// Returns the values files that several Applications read, whichever cluster they deploy to.
pub(super) fn shared_values(
    census: &Census,
    rules: &Rules<'_>,
    has_root: impl Fn(&Name) -> bool,
) -> BTreeSet<RepoPath> {
    // Otherwise anybody could stop the edits of a release by naming its file.
    let counts =
        |shape: &&Shape| shape.contents.has_objects || has_root(&Name::from(&shape.applier));
    let shapes = census.appliers.iter().map(|listed| &listed.shape);

    let (mut read, mut shared) = (BTreeSet::new(), BTreeSet::new());
    for shape in shapes.filter(counts) {
        let files = shape.values_files.iter();
        let ours = files.filter(|file| (rules.is_own_source)(&file.source));
        for path in BTreeSet::from_iter(ours.map(|file| &file.path)) {
            if !read.insert(path) {
                shared.insert(path.clone());
            }
        }
    }
    shared
}
