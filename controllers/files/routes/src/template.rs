//! Edits the literal text of a template, in a chart that only one release uses.

use std::collections::BTreeSet;

use deployed::OwnRelease;
use model::{FileTree, RepoPath};
use serde_json::Value;

use crate::guess::Subject;
use crate::search::{Lines, search};
use crate::source::Source;
use crate::verify::lines::{LineGoal, Verdict, verify_output};
use crate::{Files, Site, Stop};

/// Returns the objects of a release with the chart of a tree, or `None` if Helm rejects that.
pub type RenderChart<'a> = dyn FnMut(FileTree<'_>) -> Result<Option<Vec<Value>>, Stop> + 'a;

/// Returns the files with which a release renders `wanted` at a position, and nothing else changes.
///
/// # Errors
/// Fails with the reason if the template has no such line, or may not be written.
pub fn write_template(
    site: Site<'_>,
    (release, template): (&OwnRelease<'_>, &RepoPath),
    (objects, position): (&[Value], usize),
    wanted: &Value,
    render: &mut RenderChart<'_>,
) -> Result<Files, Stop> {
    let mut verify = |goal: &LineGoal<'_>, file: &RepoPath, after: FileTree<'_>| {
        let rendered = render(after)?.unwrap_or_default();
        let verdict = verify_output(goal, file, (objects, position), rendered);
        if !matches!(verdict, Verdict::Verified(_)) {
            return Ok(verdict);
        }
        let chart = release
            .chart
            .ok_or_else(|| Stop::refused("its chart is not in Git"))?;
        let obstacle = site.obstacle_in_chart((chart, file), release)?;
        Ok(obstacle.map_or(verdict, Verdict::Blocked))
    };
    search(
        (&Template(template), &mut verify),
        site.tree,
        [&objects[position], wanted],
        &BTreeSet::new(),
    )
}

struct Template<'a>(&'a RepoPath);

impl Lines for Template<'_> {
    fn sources(&self, tree: FileTree<'_>, _: &Subject<'_>) -> Result<Vec<Source>, Stop> {
        Ok(Vec::from_iter(Source::read(tree, self.0, true)?))
    }
}
