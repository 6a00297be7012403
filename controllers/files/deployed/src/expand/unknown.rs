//! Placeholders for the parameters that Git does not give, and the paths that a text with one may name.

use model::{FileTree, Files, FolderPath, RepoPath, wildcard};

/// Stands for any text.
pub(crate) const UNKNOWN: &str = "*";
/// Stands for a text that differs for each instance, such as a cluster's name.
pub(crate) const INSTANCE: &str = "@instance@";

/// Replaces each `OPEN…CLOSE` of a text.
pub(crate) fn replace_between(
    text: &str,
    [open, close]: [&str; 2],
    mut replacement: impl FnMut(&str) -> String,
) -> String {
    let (mut replaced, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once(open)
        && let Some((inner, after)) = after.split_once(close)
    {
        replaced += before;
        replaced += &replacement(inner);
        rest = after;
    }
    replaced + rest
}

/// Returns the directories that a path may name. A placeholder spans several levels only if one level gives no match.
pub(crate) fn directories_matching(files: &Files, pattern: &FolderPath) -> Vec<FolderPath> {
    if !pattern.as_str().contains(UNKNOWN) {
        return vec![pattern.clone()];
    }

    let mut found = directories_below(files, &fixed_part(pattern));
    found.retain(|directory| wildcard::matches(pattern.as_str(), directory.as_str()));
    let depth = |path: &FolderPath| path.as_str().matches('/').count();
    let has_same_depth = |directory: &FolderPath| depth(directory) == depth(pattern);
    if pattern.as_str() != UNKNOWN && found.iter().any(has_same_depth) {
        found.retain(has_same_depth);
    }
    found
}

/// Whether a path has a placeholder, or is a glob.
pub(crate) fn is_pattern(path: &RepoPath) -> bool {
    path.as_str().contains(['*', '?', '['])
}

/// Returns the files that a path may name. In doubt, a file counts.
pub(crate) fn files_matching(tree: FileTree<'_>, pattern: &RepoPath) -> Vec<RepoPath> {
    if !is_pattern(pattern) {
        return vec![pattern.clone()];
    }
    matching(
        tree.files,
        &pattern.parent(),
        &pattern.as_str().replace("**/", "*"),
        true,
    )
}

/// Returns the files of a glob in `valueFiles`, in Argo CD's order. `None` if that order is not known.
pub fn glob_matches(files: &Files, pattern: &RepoPath) -> Option<Vec<RepoPath>> {
    if !is_pattern(pattern) {
        return Some(vec![pattern.clone()]);
    }

    let mut found = matching(files, &pattern.parent(), pattern.as_str(), false);
    found.sort_by(|one, other| one.parts().cmp(other.parts()));
    (!pattern.as_str().contains("**") && !pattern.as_str().contains('{')).then_some(found)
}

fn matching(
    files: &Files,
    directory: &FolderPath,
    pattern: &str,
    spans_levels: bool,
) -> Vec<RepoPath> {
    let glob = crate::filter::glob(pattern, spans_levels);
    let mut found = files_below(files, &fixed_part(directory));
    found.retain(|file| glob.as_ref().is_some_and(|it| it.is_match(file.as_str())));
    found
}

/// Returns the directory above the first placeholder of a path.
pub(crate) fn fixed_part(pattern: &FolderPath) -> FolderPath {
    let is_fixed = |above: &FolderPath| !above.as_str().contains(['*', '?', '[', '{']);
    let fixed = pattern.ancestors().find(is_fixed);
    fixed.unwrap_or_else(FolderPath::root)
}

pub(crate) fn files_below(files: &Files, directory: &FolderPath) -> Vec<RepoPath> {
    let all = files.changes_since_below(&Files::default(), directory);
    all.into_iter().map(|change| change.path).collect()
}

/// Returns the directories at any depth below one, without the hidden ones.
pub(crate) fn directories_below(files: &Files, top: &FolderPath) -> Vec<FolderPath> {
    let (mut found, mut open) = (Vec::new(), vec![top.clone()]);
    while let Some(directory) = open.pop() {
        let nodes = files.folder(&directory).into_iter();
        for (name, node) in nodes.flat_map(|listing| listing.nodes.iter()) {
            if node.folder().is_some()
                && !name.starts_with('.')
                && let Some(below) = directory.resolve(name)
            {
                found.push(below.clone());
                open.push(below);
            }
        }
    }
    found.sort();
    found
}
