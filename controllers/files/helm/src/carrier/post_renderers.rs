//! Writes the post-renderers of a HelmRelease.

use kustomize::overlay::Overlay;
use manifests::Mode;
use model::{ApplierOwner, FileTree, RepoPath};
use routes::{Helm, PostRenderers, lend};

use super::check::merged;
use super::write::{BY_HAND, stop};
use super::{Release, Stop, Workspace, Written, releases};

impl Release {
    /// Whether it is a HelmRelease with a document in Git.
    pub fn takes_post_renderers(&self) -> bool {
        matches!(self.owner, Some(ApplierOwner::HelmRelease { .. })) && self.file.is_some()
    }
}

impl Workspace<'_> {
    /// Adds the files that give a release these post-renderers. Returns the one that has the change.
    ///
    /// # Errors
    /// Fails with the reason if they cannot or must not be written.
    pub fn write_post_renderers(
        &self,
        release: &Release,
        wanted: &PostRenderers,
        mut helm: Helm<'_, '_>,
        written: &mut Written,
    ) -> Result<RepoPath, Stop> {
        let inexact = || {
            stop(
                "the edited files would not give exactly that patch",
                BY_HAND,
            )
        };
        let before = Overlay::new(self.tree, &written.files);
        let (folder, old) = self.read_again(release, before.tree(), lend(&mut helm))?;
        let own = old.iter().find(|it| it.is(release));
        let object = own
            .and_then(|it| it.object.as_deref())
            .ok_or_else(inexact)?;

        let workspace = Workspace {
            folder: &folder,
            tree: before.tree(),
            ..*self
        };
        let (mut value, mut added) = (object.value.clone(), Written::default());
        wanted.put_into(&mut value);
        let file = workspace.edit_object(
            object,
            (value, routes::Siblings::Stay),
            lend(&mut helm),
            &mut added,
        )?;

        let after = Overlay::new(before.tree(), &added.files);
        let (_, new) = self.read_again(release, after.tree(), helm)?;
        let is_as_wanted = |(old, new): (&Release, &Release)| {
            let renderers = if old.is(release) {
                wanted
            } else {
                &old.post_renderers
            };
            old.is(new) && merged(old) == merged(new) && new.post_renderers == *renderers
        };
        if old.len() != new.len() || !old.iter().zip(&new).all(is_as_wanted) {
            return Err(inexact());
        }
        written.release = new.into_iter().find(|it| it.is(release));
        written.files.extend(added.files);
        written.affected_builds.extend(added.affected_builds);
        Ok(file)
    }

    /// Returns the folder and its releases in other files.
    fn read_again(
        &self,
        release: &Release,
        tree: FileTree<'_>,
        helm: Helm<'_, '_>,
    ) -> Result<(manifests::Folder, Vec<Release>), Stop> {
        let mut folder = self.folder.clone();
        manifests::plan(&mut folder, tree, &[], self.policy, Mode::Inspect, None)?;
        let settings = self.settings.at(release.owner.as_ref(), tree, helm)?;
        let all = releases(&folder, tree, &settings)?;
        Ok((folder, all))
    }
}
