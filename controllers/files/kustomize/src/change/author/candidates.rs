//! The ways to write some differences as patches, and the choice of the first one that verifies.

use serde_json::Value;
use yaml::encoding;

use super::{
    Author, Files, Selection, Stage, is_released_patch_image, merge_identity, removes_items,
};
use crate::change::alias::Aliases;
use crate::change::delta::{Delta, Difference};
use crate::change::merge_patch::{clear_other_sources, delete_appended, merge_into, rebase};
use crate::change::mergeable::{append_variables, drops_items, mergeable, without_spoiled_lists};
use crate::change::moves::{self, BREAKS_REFERENCE};
use crate::change::operations::operations;
use crate::change::own_patches::{Content, Form, Style};
use crate::change::removed_pairs::{take_removals, use_placeholders};
use crate::change::route::Router;
use crate::change::target::{DesiredValue, FileLocation, InputEdit, Target};
use crate::change::{DesiredChange, marker, text};
use crate::merge::is_delete;
use crate::node::Supplier;
use crate::{BuildError, Cache, Id, PatchMode};

impl<'a> Author<'a> {
    /// Returns the first way to override some differences that verifies.
    pub(super) fn override_with<'n>(
        &self,
        base: &'n Stage<'_>,
        (selection, selected): (Selection, &[&Delta<'n>]),
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let all = mergeable(base.object(), &base.wanted, selected, self.scope.is_owned);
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

        let merged = all;
        if self.merge_of(base, &merged, desired).is_none() {
            self.obstacle.get_or_init(|| BREAKS_REFERENCE.to_owned());
            return Ok(None);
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

    /// Returns the strategic merge of some differences, if there are any, and the operations that keep its lists in order.
    /// Returns `None` if no order keeps the references between variables.
    fn merge_of(
        &self,
        base: &Stage<'_>,
        merged: &[Delta<'_>],
        desired: &DesiredChange,
    ) -> Option<(Option<Value>, Vec<Value>)> {
        let merge = merge_into(merge_identity(&self.own.id), base.object(), merged);
        let Some(mut merge) = merge.filter(|_| !merged.is_empty()) else {
            return Some((None, Vec::new()));
        };
        let mut moves = Vec::new();
        if self.scope.is_owned {
            clear_other_sources(&mut merge, base.object(), merged);
            moves = moves::arrange(&mut merge, base.object(), &desired.wanted)?;
        }
        if self.own.has_target() {
            use_placeholders(&mut merge, base.object());
        }
        Some((Some(merge), moves))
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
        let Some((mut merge, moves)) = self.merge_of(base, &merged, desired) else {
            return Ok(None);
        };
        let only_merge = Content {
            merge: merge.clone(),
            operations: moves.clone(),
            aliases: base.aliases.entries.clone(),
        };
        let Some(files) = self.own.write(only_merge, style) else {
            return Ok(None);
        };
        let Some(mut stage) = self.stage(&files, desired, cache)? else {
            return Ok(None);
        };
        // No merge reaches the containers of a custom kind, so an operation has to name the alias.
        if self.scope.is_owned && !base.aliases.entries.is_empty() {
            (stage.aliases, stage.wanted) =
                Aliases::of(&self.own.id, stage.object(), &stage.wanted);
        }
        let mut rest = stage.deltas();
        let removals = merge.as_ref().map(|merge| take_removals(merge, &mut rest));
        let appended = Vec::from_iter(
            rest.extract_if(.., |delta| !self.scope.is_owned && append_variables(delta)),
        );

        if let Some(fewer) = without_spoiled_lists(base.object(), &base.wanted, &merged, &rest) {
            return self.patches(base, fewer, (selection, style), desired, cache);
        }
        if drops_items(base.object(), &rest) {
            return Ok(None);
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
        let operations = [moves, operations(stage.object(), &selected)].concat();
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
        let edit = InputEdit {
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
}
