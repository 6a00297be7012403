//! The ways to write some differences as patches, and the choice of the first one that verifies.

use yaml::encoding;

use super::{
    Author, Files, Selection, Stage, is_released_patch_image, merge_identity, removes_items,
};
use crate::change::delta::{Delta, Difference};
use crate::change::merge_patch::{clear_other_sources, delete_appended, merge_into, rebase};
use crate::change::mergeable::{
    append_variables, appends_items, drops_items, has_repeated_keys, mergeable, without_last_items,
    without_spoiled_lists,
};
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

        if self.scope.is_owned
            && appended.iter().any(|it| appends_items(stage.object(), it))
            && !has_repeated_keys(stage.object(), &[])
        {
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
