//! Says of each covered applier whether its files take edits. [`Readers`] decides that, as it does for the planner.

use std::collections::{BTreeMap, BTreeSet};

use deployed::{Access, ClosedFiles, Obstacle, Permission, Readers};
use model::live_appliers::ChartRelease;
use model::{ApplierOwner, FileTree, ReadError};

use super::{Coverage, Row, Rules};

impl Rules<'_> {
    pub(super) fn permission(&self) -> Permission {
        Permission {
            covers_appliers: true,
            edits_shared_files: self.edits_shared_files,
            prefers_override: true,
        }
    }
}

impl Coverage {
    pub(super) fn report_readers(
        &mut self,
        readers: &Readers,
        permission: Permission,
        tree: FileTree<'_>,
    ) -> Result<(), ReadError> {
        let covered = BTreeSet::from_iter(self.covered().map(|row| row.owner.clone()));
        let is_covered = |applier: &ApplierOwner| covered.contains(applier);
        let takes_all_routes = self.live.takes_all_routes;
        let with_values = self.covered().filter(|row| row.has_inline_values);
        let with_values = BTreeSet::from_iter(with_values.map(|row| row.owner.clone()));
        let has_route =
            |applier: &ApplierOwner| takes_all_routes && readers.has_own_settings(applier);
        // A parent that passes no values on has no line for one.
        let takes_values = |applier: &ApplierOwner| {
            has_route(applier) && (with_values.contains(applier) || readers.has_document(applier))
        };
        let mut closed = BTreeMap::new();
        for row in self.covered() {
            let of_builds = Vec::from_iter(
                row.builds
                    .iter()
                    .map(|it| readers.closed_files_of(tree, it, &is_covered, permission)),
            );
            let is_total = !row.has_chart
                && of_builds
                    .iter()
                    .all(|it| it.as_ref().is_some_and(|it| it.is_total));
            let first = of_builds.into_iter().flatten().next();
            closed.extend(first.map(|it| (row.owner.clone(), ClosedFiles { is_total, ..it })));
        }

        for release in self
            .live
            .releases
            .iter()
            .filter(|it| is_covered(&it.owner) && !takes_values(&it.owner))
        {
            // An inline value in its document overrides every file.
            let parent = readers
                .parent_of(&release.owner)
                .filter(|it| is_covered(it));
            let of_document = parent.map(|it| closed.get(it).filter(|it| it.is_total));
            let obstacle = match (
                of_document,
                values_obstacle(readers, release, permission, tree)?,
            ) {
                (Some(None), _) | (_, None) => continue,
                (_, Some(obstacle)) => obstacle,
            };
            closed.insert(
                release.owner.clone(),
                ClosedFiles {
                    obstacle,
                    is_total: true,
                    count: 1,
                },
            );
        }
        // An Application without files has only its document.
        for row in self
            .covered()
            .filter(|it| it.has_chart && it.followed.is_none())
        {
            let of_parent = readers
                .parent_of(&row.owner)
                .and_then(|it| closed.get(it))
                .filter(|it| it.is_total);
            closed.extend(of_parent.cloned().map(|it| (row.owner.clone(), it)));
        }

        for row in &mut self.rows {
            // Argo CD has no patches for a directory.
            let takes_patches = row.builds.len() == 1 && readers.takes_patches(&row.owner);
            match closed.remove(&row.owner) {
                Some(files) if takes_patches && has_route(&row.owner) => {
                    row.report_overrides(files.obstacle);
                }
                Some(files) => row.report(files),
                None => {}
            }
        }
        self.unused_shared_with = readers.unused_entries().cloned().collect();
        let unused = self.unused_shared_with.iter().map(|entry| {
            format!("{entry} in spec.appliers.sharedWith names no root, so it has no effect")
        });
        self.unresolved = unused.chain(readers.unresolved().cloned()).collect();
        self.other_roots = readers.other_roots();
        self.is_provisional = readers.pending().is_some();
        Ok(())
    }
}

/// Returns why the last values file of a release takes no edit, if none of them does.
fn values_obstacle(
    readers: &Readers,
    release: &ChartRelease,
    permission: Permission,
    tree: FileTree<'_>,
) -> Result<Option<Obstacle>, ReadError> {
    let obstacles = readers
        .of_release(tree, release)?
        .into_iter()
        .map(|others| match others.access(permission) {
            Access::Closed(obstacle) => Some(obstacle),
            Access::Own | Access::ReadByOthers | Access::LastResort => None,
        });
    Ok(obstacles
        .collect::<Option<Vec<_>>>()
        .and_then(|all| all.into_iter().next()))
}

impl Row {
    /// The patches of its applier take the edit of a field, and nothing else.
    fn report_overrides(&mut self, obstacle: Obstacle) {
        let Obstacle { cause, remedy, .. } = &obstacle;
        self.problem.get_or_insert(format!(
            "edits become overrides in its document; new objects, deletions and Secrets are not written, because what it deploys {cause}; {remedy}"
        ));
        self.shared_with = obstacle.roots;
    }

    fn report(
        &mut self,
        ClosedFiles {
            obstacle,
            is_total,
            count,
        }: ClosedFiles,
    ) {
        let Obstacle {
            file,
            cause,
            remedy,
            ..
        } = &obstacle;
        if is_total {
            // Without a file's name, the appliers of one cause are listed together.
            self.problem = Some(format!(
                "edits are not written, because what it deploys {cause}; {remedy}"
            ));
        } else {
            self.closed_parts = count;
            self.problem.get_or_insert(format!(
                "some edits are not written, because {file} {cause}; {remedy}"
            ));
        }
        (self.has_closed_files, self.shared_with) = (is_total, obstacle.roots);
    }
}
