//! Patches that override, in an overlay, what the folder cannot edit.
//!
//! Our patches for an object are always computed against the build without them, so they hold only what still differs
//! and disappear when nothing does. What they keep from earlier edits never moves to another input, where it would
//! replace what somebody has committed since. Every candidate is built and compared before it is taken.

mod candidates;

use std::cell::OnceCell;
use std::collections::BTreeMap;

use model::{FileTree, FolderPath, RepoPath};
use serde_json::{Value, json};

use super::alias::Aliases;
use super::delta::{Delta, Difference, Item, deltas};
use super::own_patches::{Content, OwnPatches, Style};
use super::route::Router;
use super::scope::Scope;
use super::source::below;
use super::{DesiredChange, in_place, position, route_changes};
use crate::graph::graph_of;
use crate::node::{ImagePart, Node, Supplier};
use crate::overlay::Overlay;
use crate::remove::alone;
use crate::{BuildError, Cache, Id, PatchMode, Render, build_with};

/// New content by path; `None` deletes the file.
pub(super) type Files = BTreeMap<RepoPath, Option<Vec<u8>>>;

/// Authors the patches for one object of one build.
pub(super) struct Author<'a> {
    tree: FileTree<'a>,
    root: &'a FolderPath,
    scope: Scope<'a>,
    render: &'a Render,
    /// The position of the object in the build.
    at: usize,
    own: OwnPatches<'a>,
    /// Whether another overlay is tried if this one fails.
    has_next_overlay: bool,
    /// Why the first candidate that may reach an unrendered object was rejected.
    pub(super) obstacle: OnceCell<String>,
}

/// The differences that our patches take.
#[derive(Clone, Copy)]
enum Selection {
    /// Those that no input takes in this mode.
    Unroutable(PatchMode),
    All,
}

/// The build with some files changed, and what the object has to become in it.
struct Stage<'a> {
    overlay: Overlay<'a>,
    render: Render,
    at: usize,
    wanted: Value,
    /// The object before the edit, in the same form.
    unedited: Value,
    /// Those that `wanted` has in place of images.
    aliases: Aliases,
}

impl Stage<'_> {
    fn object(&self) -> &Node {
        self.render.objects[self.at].written()
    }

    fn deltas(&self) -> Vec<Delta<'_>> {
        deltas(self.object(), &self.wanted)
    }

    /// Returns the differences that are there without the edit: the values that our patches have from earlier ones.
    fn earlier_deltas(&self) -> Vec<Delta<'_>> {
        deltas(self.object(), &self.unedited)
    }
}

impl<'a> Author<'a> {
    /// Returns `None` for an object that no patch can or may address.
    pub(super) fn new(
        tree: FileTree<'a>,
        (root, render): (&'a FolderPath, &'a Render),
        scope: Scope<'a>,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Self>, BuildError> {
        let Some(at) = position(render, &desired.object) else {
            return Ok(None);
        };
        let object = &render.objects[at];
        // Nothing that is or should be encrypted goes into a patch.
        if object.id.kind == "Secret" || object.node.get("sops").is_some() {
            return Ok(None);
        }

        // Patches that we have written stay where they are.
        let graph = graph_of(tree, [root.clone()], cache)?;
        let mut chosen = None;
        let overlays = scope.overlays(&graph, render, object);
        for (rank, overlay) in overlays.iter().enumerate() {
            let Some(id) = alone(object, render, overlay) else {
                continue;
            };
            let own = OwnPatches::find(tree, render, scope, overlay, (object, id), cache)?;
            if rank == scope.tried_overlays || (rank > scope.tried_overlays && !own.is_empty()) {
                chosen = Some(own);
            }
        }
        let Some(own) = chosen else {
            return Ok(None);
        };
        Ok(Some(Self {
            tree,
            root,
            scope,
            render,
            at,
            has_next_overlay: own.is_empty() && scope.tried_overlays + 1 < overlays.len(),
            own,
            obstacle: OnceCell::new(),
        }))
    }

    /// Whether the object has a patch of ours already.
    pub(super) fn has_patch(&self) -> bool {
        !self.own.is_empty()
    }

    /// Whether one of the object's images has an alias.
    pub(super) fn has_alias(&self) -> bool {
        self.own.has_alias()
    }

    /// Returns file changes after which the build produces the desired object and leaves all others unchanged.
    pub(super) fn author(
        &self,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        if let Some(files) = self.without_aliases(desired, cache)? {
            return Ok(Some(files));
        }
        let Some((without, mut base)) = self.base(desired, cache)? else {
            return Ok(None);
        };
        (base.aliases, base.wanted) = Aliases::of(&self.own.id, base.object(), &base.wanted);
        match base.aliases.entries.is_empty() {
            true => Ok(None),
            false => self.author_on(&without, &base, desired, cache),
        }
    }

    /// Like [`author`](Self::author), if that needs no alias.
    pub(super) fn without_aliases(
        &self,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        match self.base(desired, cache)? {
            Some((without, base)) => self.author_on(&without, &base, desired, cache),
            None => Ok(None),
        }
    }

    /// Returns the files and the build without our patches for the object.
    fn base(
        &self,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<(Files, Stage<'a>)>, BuildError> {
        let Some(without) = self.own.write(Content::default(), Style::File) else {
            return Ok(None);
        };
        Ok(self
            .stage(&without, desired, cache)?
            .map(|base| (without, base)))
    }

    fn author_on(
        &self,
        without: &Files,
        base: &Stage<'_>,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let all = base.deltas();
        if all.iter().any(is_opaque) {
            return Ok(None);
        }

        // The patches take as little as possible: what cannot be edited, then also what patches of several objects
        // supply, then all.
        let mut tried = None;
        for selection in [
            Selection::Unroutable(PatchMode::Edit),
            Selection::Unroutable(PatchMode::ReadOnly),
            Selection::All,
        ] {
            let selected = self.select(base, &all, selection, cache)?;
            if tried.as_ref() == Some(&selected) {
                continue;
            }
            let files = match selected.is_empty() {
                true => self.complete(without.clone(), desired, cache)?,
                false => self.override_with(base, (selection, &selected), desired, cache)?,
            };
            if files.is_some() {
                return Ok(files);
            }
            tried = Some(selected);
        }
        Ok(None)
    }

    fn stage(
        &self,
        files: &Files,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Stage<'a>>, BuildError> {
        let overlay = Overlay::new(self.tree, files);
        let Some(render) = build(&overlay, self.root, cache)? else {
            return Ok(None);
        };
        let Some(object) = render.objects.get(self.at) else {
            return Ok(None);
        };
        let as_written = |change: &DesiredChange| {
            let value = in_place(&change.relative_to(object).wanted, object, &change.object);
            Value::clone(&render.with_written_names(&value, Some(object)))
        };
        let (wanted, unedited) = (as_written(desired), as_written(&self.unedited(desired)));
        Ok(Some(Stage {
            overlay,
            render,
            at: self.at,
            wanted,
            unedited,
            aliases: Aliases::default(),
        }))
    }

    /// Returns the change that leaves the object as it is, spelled like the desired one wherever they mean the same.
    fn unedited(&self, desired: &DesiredChange) -> DesiredChange {
        let mut wanted = self.render.objects[self.at].node.to_value();
        desired.normalizer.apply(&desired.wanted, &mut wanted);
        DesiredChange {
            wanted,
            ..desired.clone()
        }
    }

    fn select<'d, 'n>(
        &self,
        stage: &Stage<'_>,
        deltas: &'d [Delta<'n>],
        selection: Selection,
        cache: &mut Cache,
    ) -> Result<Vec<&'d Delta<'n>>, BuildError> {
        let Selection::Unroutable(mode) = selection else {
            return Ok(deltas.iter().collect());
        };
        let mut router = Router::new(
            stage.overlay.tree(),
            self.root,
            self.scope.with_patches(mode),
            &stage.render,
            cache,
        )?;
        let unroutable = router.unroutable(self.at, deltas)?;
        let earlier = stage.earlier_deltas();
        let is_selected = |delta: &&Delta<'n>| {
            unroutable.contains(delta)
                || earlier.iter().any(|it| delta.includes(it))
                || stage.aliases.ways.contains(&delta.way)
                || (self.scope.is_owned && adds_null_to_patch(stage.object(), delta))
        };
        Ok(deltas.iter().filter(is_selected).collect())
    }

    /// Routes the remaining differences on top of a candidate. Returns all files if that verifies.
    fn complete(
        &self,
        mut files: Files,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let Some(stage) = self.stage(&files, desired, cache)? else {
            return Ok(None);
        };
        let earlier = stage.earlier_deltas();
        if stage.deltas().iter().any(|it| earlier.contains(it)) {
            return Ok(None);
        }

        let Stage {
            overlay, render, ..
        } = stage;
        let mut pairs = self.render.objects.iter().zip(&render.objects).enumerate();
        let others_stay = self.render.objects.len() == render.objects.len()
            && pairs.all(|(at, (old, new))| {
                old.stable_id() == new.stable_id() && (at == self.at || new.is_unchanged_since(old))
            });
        if !others_stay {
            return Ok(None);
        }
        let (before, after) = (&self.render.unrendered, &render.unrendered);
        let of_aliases = || before.difference_of_aliases(after);
        let of_aliases = || of_aliases().filter(|_| !self.scope.takes_all_routes);
        if let Some(problem) = before.difference(after).or_else(of_aliases) {
            self.obstacle.get_or_init(|| problem);
            return Ok(None);
        }
        let (of, scope) = (
            (self.root, &render),
            self.scope.with_patches(PatchMode::Edit),
        );
        let desired = desired.relative_to(&render.objects[self.at]);
        let rest = route_changes(overlay.tree(), of, scope, &[desired], cache)?;
        files.extend(
            rest.files
                .into_iter()
                .map(|(path, bytes)| (path, Some(bytes))),
        );
        Ok(rest.refused.is_empty().then_some(files))
    }
}

/// Whether a difference is a null in a map that a patch supplies. In a merge, that would only remove the key.
fn adds_null_to_patch(object: &Node, delta: &Delta<'_>) -> bool {
    let map = delta
        .way
        .split_last()
        .and_then(|(_, way)| below(object, way));
    matches!(delta.difference, Difference::Added(Value::Null))
        && map.is_some_and(|it| matches!(it.supplier, Supplier::Patch(_)))
}

fn removes_items(delta: &Delta<'_>) -> bool {
    let Difference::Items(list, items) = &delta.difference else {
        return false;
    };
    let kept = items.iter().filter(|item| matches!(item, Item::Kept(_)));
    kept.count() < list.items().map_or(0, <[Node]>::len)
}

/// Whether a difference is that of an image which a patch names, and an `images` entry gives a version.
fn is_released_patch_image(delta: &Delta<'_>) -> bool {
    let Difference::Other(
        Node {
            supplier: Supplier::Image(parts),
            ..
        },
        _,
    ) = delta.difference
    else {
        return false;
    };
    let mut versions = parts.tag.iter().chain(&parts.digest);
    matches!(parts.original, Supplier::Patch(_))
        && versions.any(|part| matches!(part, ImagePart::Entry(_)))
}

/// The live value of what is secret or not known must not be written, also not as part of a new item.
fn is_opaque(delta: &Delta<'_>) -> bool {
    match delta.difference {
        Difference::Other(node, _) | Difference::Removed(node) => node.is_opaque(),
        Difference::Items(list, ref items) => {
            let mut old = list.items().unwrap_or_default().iter().enumerate();
            old.any(|(at, item)| item.is_opaque() && !items.contains(&Item::Kept(at)))
        }
        Difference::Added(_) => false,
    }
}

pub(super) fn build(
    overlay: &Overlay<'_>,
    root: &FolderPath,
    cache: &mut Cache,
) -> Result<Option<Render>, BuildError> {
    match build_with(overlay.tree(), root, cache) {
        Ok(render) => Ok(Some(render)),
        Err(BuildError::Refused(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the fields by which a strategic-merge patch names an object.
pub(super) fn merge_identity(id: &Id) -> Value {
    let api_version = match &*id.group {
        "" => id.version.clone(),
        group => format!("{group}/{}", id.version),
    };
    let mut patch =
        json!({"apiVersion": api_version, "kind": id.kind, "metadata": {"name": id.name}});
    if let Some(namespace) = id.namespace.spelled() {
        patch["metadata"]["namespace"] = namespace.into();
    }
    patch
}
