//! Patches that override, in an overlay, what the folder cannot edit.
//!
//! Our patches for an object are always computed against the build without them, so they hold only what still differs
//! and disappear when nothing does. What they keep from earlier edits never moves to another input, where it would
//! replace what somebody has committed since. Every candidate is built and compared before it is taken.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use model::{FileTree, FolderPath, RepoPath};
use serde_json::{Value, json};

use super::alias::Aliases;
use super::delta::{Delta, Difference, Item, deltas};
use super::merge_patch::{clear_other_sources, delete_appended, merge_into, rebase};
use super::mergeable::{
    append_variables, appends_items, drops_items, mergeable, without_last_items,
    without_spoiled_lists,
};
use super::operations::operations;
use super::own_patches::{Content, Form, OwnPatches, Style};
use super::removed_pairs::{take_removals, use_placeholders};
use super::route::Router;
use super::scope::Scope;
use super::target::{DesiredValue, Edit, FileLocation, Target};
use super::{DesiredChange, in_place, marker, position, route_changes, text};
use crate::graph::graph_of;
use crate::merge::is_delete;
use crate::node::{ImagePart, Node, Supplier};
use crate::overlay::Overlay;
use crate::remove::alone;
use crate::{BuildError, Cache, Id, PatchMode, Render, build_with};
use yaml::encoding;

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
        (base.aliases, base.wanted) = Aliases::of(&self.own.id, &base.deltas(), &base.wanted);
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
        };
        Ok(deltas.iter().filter(is_selected).collect())
    }

    /// Returns the first way to override some differences that verifies.
    fn override_with<'n>(
        &self,
        base: &'n Stage<'_>,
        (selection, selected): (Selection, &[&Delta<'n>]),
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let all = mergeable(base.object(), &base.wanted, selected);
        let merged = match self.scope.is_owned {
            true => without_last_items(base.object(), &base.wanted, &desired.wanted, all.clone()),
            false => all.clone(),
        };
        // A mirror's lists change in our own patch, which is computed anew and so forgets what is undone. People would
        // rather have one patch, unless it has to delete an item.
        let fits_persons_patch = match self.scope.is_owned {
            true => !all.is_empty() && !all.iter().any(removes_items),
            false => {
                all.iter().eq(selected.iter().copied())
                    && !all
                        .iter()
                        .any(|it| matches!(it.difference, Difference::Items(..)))
            }
        };
        // In a person's patch, the new image would replace the name by which releases reach it, and leave no record.
        let ends_releases = self.scope.is_owned && all.iter().any(is_released_patch_image);
        if self.own.is_empty()
            && base.aliases.entries.is_empty()
            && fits_persons_patch
            && !ends_releases
            && let Some(files) = self.extend_existing(&all, cache)?
            && let Some(files) = self.complete(files, desired, cache)?
        {
            return Ok(Some(files));
        }

        // An index in the place of a copy would fail the build at the base's next change of that item.
        if self.has_next_overlay && self.copy_is_changed_later(base, &merged, desired, cache)? {
            return Ok(None);
        }

        // A merge can spoil an unusual object. But earlier edits never become operations because of that.
        let without_merge = (!merged.is_empty() && !self.own.has(Form::Merge)).then(Vec::new);
        for merged in std::iter::once(merged).chain(without_merge) {
            for &style in self.own.styles() {
                if let Some(files) =
                    self.patches(base, merged.clone(), (selection, style), desired, cache)?
                    && let Some(files) = self.complete(files, desired, cache)?
                {
                    return Ok(Some(files));
                }
            }
        }
        Ok(None)
    }

    /// Whether a kustomization further out changes a list that the merge copies, as by appending to it.
    fn copy_is_changed_later(
        &self,
        base: &Stage<'_>,
        merged: &[Delta<'_>],
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<bool, BuildError> {
        let is_copy = |delta: &&Delta<'_>| matches!(delta.difference, Difference::Other(node, _) if node.items().is_some());
        let copies = Vec::from_iter(merged.iter().filter(is_copy).cloned());
        if copies.is_empty() {
            return Ok(false);
        }

        let content = Content {
            merge: merge_into(merge_identity(&self.own.id), base.object(), &copies),
            ..Content::default()
        };
        let Some(files) = self.own.write(content, Style::File) else {
            return Ok(false);
        };
        Ok(self.stage(&files, desired, cache)?.is_some_and(|stage| {
            let is_in_copy =
                |rest: &Delta<'_>| copies.iter().any(|it| rest.way.starts_with(&it.way));
            stage.deltas().iter().any(is_in_copy)
        }))
    }

    /// Returns the files with a strategic merge of some differences, and with operations for what differs after it.
    fn patches<'n>(
        &self,
        base: &'n Stage<'_>,
        merged: Vec<Delta<'n>>,
        (selection, style): (Selection, Style),
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let mut merge = merge_into(merge_identity(&self.own.id), base.object(), &merged)
            .filter(|_| !merged.is_empty());
        if let Some(merge) = merge.as_mut().filter(|_| self.scope.is_owned) {
            clear_other_sources(merge, base.object(), &merged);
        }
        if let Some(merge) = merge.as_mut().filter(|_| self.own.has_target()) {
            use_placeholders(merge, base.object());
        }
        let only_merge = Content {
            merge: merge.clone(),
            operations: Vec::new(),
            aliases: base.aliases.entries.clone(),
        };
        let Some(files) = self.own.write(only_merge, style) else {
            return Ok(None);
        };
        let Some(stage) = self.stage(&files, desired, cache)? else {
            return Ok(None);
        };
        let mut rest = stage.deltas();
        let removals = merge.as_ref().map(|merge| take_removals(merge, &mut rest));
        let appended = Vec::from_iter(rest.extract_if(.., |delta| {
            append_variables(delta) || (self.scope.is_owned && appends_items(stage.object(), delta))
        }));

        if let Some(fewer) = without_spoiled_lists(base.object(), &base.wanted, &merged, &rest) {
            return self.patches(base, fewer, (selection, style), desired, cache);
        }
        if drops_items(base.object(), &rest) {
            return Ok(None);
        }

        if self.scope.is_owned && appended.iter().any(|it| appends_items(stage.object(), it)) {
            merge.get_or_insert_with(|| merge_identity(&self.own.id));
        }
        if let Some(merge) = &mut merge {
            for delta in &appended {
                delete_appended(merge, stage.object(), delta);
            }
        }
        // First, because a later operation may move their container.
        rest.splice(..0, appended);
        let mut selected = self.select(&stage, &rest, selection, cache)?;
        // Operations test old values.
        if !selected.is_empty() && base.object().is_opaque() {
            return Ok(None);
        }
        selected.extend(removals.iter().flatten());
        let operations = operations(stage.object(), &selected);
        let aliases = base.aliases.entries.clone();
        Ok(self.own.write(
            Content {
                merge,
                operations,
                aliases,
            },
            style,
        ))
    }

    /// Adds the differences to the last strategic-merge patch of the overlay that names the object.
    fn extend_existing(
        &self,
        selected: &[Delta<'_>],
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let mut manifests = self
            .own
            .reader
            .patches
            .iter()
            .flat_map(|patch| &patch.manifests.list);
        let found = manifests.rfind(|manifest| {
            Id::of(&manifest.node).is_alike(&self.own.id) && !is_delete(&manifest.node)
        });
        let Some((patch, &Supplier::Patch(site))) = found.map(|it| (&it.node, &it.node.supplier))
        else {
            return Ok(None);
        };
        let mut router = Router::new(
            self.tree,
            self.root,
            self.scope.with_patches(PatchMode::Edit),
            self.render,
            cache,
        )?;
        let object = self.render.objects[self.at].written();
        let mut extended = merge_into(patch.to_value(), object, selected);
        if let Some(extended) = extended.as_mut().filter(|_| self.scope.is_owned) {
            clear_other_sources(extended, object, selected);
        }
        let (Some(extended), Some((file, written))) = (extended, router.in_patch(site)?) else {
            return Ok(None);
        };
        let before = router.bytes(&file)?;
        let documents = marker::expanded(&file, &encoding::decode(&before).unwrap_or_default());
        let in_file = marker::at(&documents, &marker::path_of(&written));
        let extended = rebase(&patch.to_value(), extended, in_file);
        let edit = Edit {
            target: Target {
                file: file.clone(),
                place: FileLocation::Value(written),
            },
            says: DesiredValue::Value(extended),
        };
        let after = text::edited(&file, &before, &[&edit]).ok();
        Ok(after.map(|mut after| {
            marker::mark_patch(&file, &before, &mut after);
            Files::from([(file, Some(after))])
        }))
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
