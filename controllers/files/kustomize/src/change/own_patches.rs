//! The files and entries of our patches for one object: a strategic merge, and after it operations.

use std::fmt::Write as _;

use model::{FileTree, FolderPath, RepoPath};
use serde_json::{Map, Value, json};
use yaml::encoding;

use super::author::Files;
use super::moves::is_move;
use super::removed_pairs::has_placeholder;
use super::scope::Scope;
use super::short;
use crate::graph::Reader;
use crate::load::Loader;
use crate::parse::PatchField;
use crate::path::spell;
use crate::register::{edited, spelled_alike};
use crate::remove::{file_name, known};
use crate::{BuildError, Cache, Id, Render, Rendered, patch_target};

/// The first line of a patch that is ours.
pub const HEADER: &str = "# Written by GitOps Reverser, which rewrites this patch and removes it when it is no longer needed.\n";
/// Keeps a reviewer from reading a new variable as a removed one.
const APPENDED: &str = "# An item that is deleted here and added by the next patch is new. That keeps it last, and never twice in its list.\n";
/// Keeps a reviewer from reading a removed label as an empty one.
const REMOVED: &str = "# A label or annotation that is empty here is removed by the next patch. That keeps working if the base drops it.\n";
/// Ends an inline patch whose last value ends with a line break.
const KEEPS_LINE_BREAK: &str = "# This line keeps the last line break of the text above.";

/// Every line of comment that our patches have.
pub const COMMENTS: [&str; 4] = [HEADER, APPENDED, REMOVED, KEEPS_LINE_BREAK];

/// The place of an object's patches in one kustomization.
pub(super) struct OwnPatches<'a> {
    tree: FileTree<'a>,
    /// The directory of the kustomization.
    folder: FolderPath,
    render: &'a Render,
    /// The id by which its patches select the object.
    pub(super) id: Id,
    /// The target that selects only the object, if there is one.
    target: Option<Value>,
    pub(super) reader: Reader,
    /// The text of the kustomization.
    text: String,
    /// In the order of their entries.
    existing: Vec<OwnPatch>,
    /// Whether people review the files.
    is_owned: bool,
    is_inline_only: bool,
}

/// The content of an object's patches.
#[derive(Default)]
pub(super) struct Content {
    pub(super) merge: Option<Value>,
    pub(super) operations: Vec<Value>,
    /// The entries under `images:` for the aliases that they name.
    pub(super) aliases: Vec<Value>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Merge,
    Operations,
}

#[derive(Clone, Copy)]
pub(super) enum Style {
    Inline,
    File,
}

struct OwnPatch {
    /// Its position under `patches:`.
    index: usize,
    /// Its file, unless it is inline.
    file: Option<RepoPath>,
    form: Form,
}

impl<'a> OwnPatches<'a> {
    pub(super) fn find(
        tree: FileTree<'a>,
        render: &'a Render,
        scope: Scope<'_>,
        reader: &Reader,
        (object, id): (&Rendered, &Id),
        cache: &mut Cache,
    ) -> Result<Self, BuildError> {
        let target = patch_target::exact(id, object, render, reader);
        Self::with_target(tree, render, scope, reader, (id, target), cache)
    }

    /// Like [`find`](Self::find), for an object that this target selects.
    pub(super) fn with_target(
        tree: FileTree<'a>,
        render: &'a Render,
        scope: Scope<'_>,
        reader: &Reader,
        (id, target): (&Id, Option<Value>),
        cache: &mut Cache,
    ) -> Result<Self, BuildError> {
        let mut loader = Loader::new(tree, cache);
        let bytes = loader.bytes(&reader.path)?.unwrap_or_default();
        let text = encoding::decode(&bytes).unwrap_or_default().into_owned();
        let mut existing = existing(&mut loader, reader, &text, (id, target.as_ref()))?;
        existing.retain(|own| own.file.as_ref().is_none_or(|file| scope.contains(file)));
        Ok(Self {
            tree,
            folder: reader.path.parent(),
            render,
            id: id.clone(),
            target,
            reader: reader.clone(),
            text,
            existing,
            is_owned: scope.is_owned,
            is_inline_only: scope.is_inline_only,
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.existing.is_empty()
    }

    pub(super) fn has_target(&self) -> bool {
        self.target.is_some()
    }

    pub(super) fn has_alias(&self) -> bool {
        self.text.contains(&super::alias::common_prefix(&self.id))
    }

    pub(super) fn has(&self, form: Form) -> bool {
        self.existing.iter().any(|own| own.form == form)
    }

    /// Returns our strategic merge, if there is one.
    pub(super) fn merge(&self) -> Option<Value> {
        let own = self.existing.iter().find(|own| own.form == Form::Merge)?;
        let mut patches = self.reader.patches.iter();
        let patch = patches
            .find(|it| it.entry.field == PatchField::Patches && it.entry.index == own.index)?;
        Some(patch.manifests.list.first()?.node.to_value())
    }

    /// Returns the styles to try. Ours stays, and a first patch is inline if all others are, or one for the object.
    pub(super) fn styles(&self) -> &'static [Style] {
        if self.is_inline_only {
            return &[Style::Inline];
        }
        let patches = self.reader.patches.iter();
        let mut listed = patches
            .filter(|patch| patch.entry.field == PatchField::Patches)
            .peekable();
        let is_inline = match self.existing.first() {
            Some(own) => own.file.is_none(),
            None if self.is_owned && self.has_persons_inline_patch() => true,
            None => listed.peek().is_some() && listed.all(|patch| patch.entry.inline.is_some()),
        };
        if is_inline {
            &[Style::Inline, Style::File]
        } else {
            &[Style::File]
        }
    }

    fn has_persons_inline_patch(&self) -> bool {
        let kustomization = super::marker::documents(&self.text);
        let mut inline = self
            .reader
            .patches
            .iter()
            .filter(|patch| patch.entry.inline.is_some());
        inline.any(|patch| {
            let target = &kustomization[0][patch.entry.field.key()][patch.entry.index]["target"];
            let mut named = patch.manifests.list.iter().map(|it| Id::of(&it.node));
            (target["kind"] == self.id.kind && target["name"] == self.id.name)
                || named.any(|it| it.is_alike(&self.id))
        })
    }

    /// Two patches are read as one change only if they are adjacent entries. One that has a file keeps it.
    fn style_of(&self, form: Form, style: Style, is_pair: bool) -> Style {
        match self.existing.iter().find(|own| own.form == form) {
            _ if !self.is_owned => style,
            Some(own) if own.file.is_some() => Style::File,
            _ if is_pair => Style::Inline,
            _ => style,
        }
    }

    /// Returns the files in which our patches have this content. `None` if they cannot be written.
    pub(super) fn write(&self, content: Content, style: Style) -> Option<Files> {
        let mut files: Files = self
            .existing
            .iter()
            .filter_map(|own| Some((own.file.clone()?, None)))
            .collect();
        let mut ours = Vec::new();
        let has_moves = content.operations.iter().any(is_move);
        let is_pair = content.merge.is_some() && !content.operations.is_empty();
        let [merge_style, operations_style] =
            [Form::Merge, Form::Operations].map(|form| self.style_of(form, style, is_pair));
        if let Some(merge) = content.merge {
            let mut body = yaml::canonical(merge.as_object()?);
            if has_moves {
                body = short::metadata(&body, &merge["metadata"]);
            }
            let may_append =
                !self.is_owned && !content.operations.is_empty() && body.contains("$patch: delete");
            let may_remove = !content.operations.is_empty() && has_placeholder(&merge);
            let appended = if may_append { APPENDED } else { "" };
            let removed = if may_remove { REMOVED } else { "" };
            let text = [HEADER, appended, removed, &body].concat();
            ours.push(self.entry(Form::Merge, text, merge_style, &mut files)?);
        }
        if !content.operations.is_empty() {
            ours.push(self.entry(
                Form::Operations,
                operations_text(content.operations),
                operations_style,
                &mut files,
            )?);
        }
        if ours.is_empty() && self.is_empty() && !self.has_alias() {
            return Some(files);
        }

        let key = PatchField::Patches.key();
        let text = edited(&self.text, |fields| {
            let mut entries = fields
                .get(key)
                .and_then(Value::as_array)
                .cloned()
                .unwrap_or_default();
            for own in self.existing.iter().rev() {
                entries.remove(own.index);
            }
            let at = self.existing.first().map_or(entries.len(), |own| own.index);
            entries.splice(at..at, ours);
            if entries.is_empty() {
                fields.remove(key);
            } else {
                fields.insert(key.to_owned(), entries.into());
            }
            super::alias::replace_entries(fields, &self.id, &content.aliases);
            Ok(())
        });
        let mut text = text.ok()?;
        if let Some(target) = self.target.as_ref().filter(|_| has_moves) {
            text = short::new_targets(&self.text, text, target);
        }
        let mut bytes = text.into_bytes();
        if !content.aliases.is_empty() {
            super::marker::mark_entries(self.text.as_bytes(), &mut bytes);
        }
        if bytes != self.text.as_bytes() {
            files.insert(self.reader.path.clone(), Some(bytes));
        }
        Some(files)
    }

    /// Returns the entry under `patches:`, and adds its file.
    fn entry(&self, form: Form, text: String, style: Style, files: &mut Files) -> Option<Value> {
        let mut entry = match style {
            Style::Inline => {
                // Kustomize trims an inline patch, although its last line break may be that of a value.
                let is_trimmable = yaml::values(text.trim_end()).ok() == yaml::values(&text).ok();
                json!({"patch": if is_trimmable { text.trim_end().to_owned() } else { text + KEEPS_LINE_BREAK }})
            }
            Style::File => {
                let file = self.file_for(form)?;
                let others = self
                    .reader
                    .patches
                    .iter()
                    .filter(|patch| patch.entry.inline.is_none());
                let others = Vec::from_iter(others.map(|patch| patch.entry.path.value.clone()));
                let path = spelled_alike(&others, spell(&self.folder, &file));
                files.insert(file, Some(text.into_bytes()));
                json!({"path": path})
            }
        };
        match (&self.target, form) {
            (Some(target), _) => entry["target"] = target.clone(),
            // Operations name no object themselves. The build shows whether they change another one.
            (None, Form::Operations) => entry["target"] = patch_target::shortest(&self.id),
            (None, Form::Merge) => {}
        }
        Some(entry)
    }

    /// Returns the file for our patch: the one it has, or a free one where the kustomization keeps its other patches.
    fn file_for(&self, form: Form) -> Option<RepoPath> {
        let own = self.existing.iter().find(|own| own.form == form);
        if let Some(file) = own.and_then(|own| own.file.clone()) {
            return Some(file);
        }
        let others = self
            .render
            .objects
            .iter()
            .filter_map(|object| known(object, self.render, &self.reader).next());
        let others: Vec<&Id> = others.filter(|other| **other != self.id).collect();
        let suffix = match form {
            Form::Merge => "patch",
            Form::Operations => "ops",
        };
        let name = format!(
            "{}-{suffix}.yaml",
            file_name(&self.id, &others)?.strip_suffix("-delete.yaml")?
        );
        let mut folders: Vec<FolderPath> =
            self.reader.patch_files().map(RepoPath::parent).collect();
        folders.dedup();
        let common = match &folders[..] {
            [folder] => folder
                .join(&name)
                .ok()
                .filter(|file| self.folder.contains(file)),
            _ => None,
        };
        let file = common.or_else(|| self.folder.join(&name).ok())?;
        (self.tree.files.get(&file).is_none() && !self.tree.files.is_folder(&file)).then_some(file)
    }
}

/// Finds the first patch of each form under `patches:` that has our header and addresses the object as we do.
fn existing(
    loader: &mut Loader<'_>,
    reader: &Reader,
    text: &str,
    (id, target): (&Id, Option<&Value>),
) -> Result<Vec<OwnPatch>, BuildError> {
    let kustomization = yaml::values(text)
        .unwrap_or_default()
        .into_iter()
        .next()
        .unwrap_or_default();
    let mut found: Vec<OwnPatch> = Vec::new();
    for patch in reader
        .patches
        .iter()
        .filter(|patch| patch.entry.field == PatchField::Patches)
    {
        let index = patch.entry.index;
        let entry = &kustomization[PatchField::Patches.key()][index];
        let is_operations = !patch.manifests.operations.is_empty();
        let has_our_target =
            patch_target::is_for(&entry["target"], id) || target == Some(&entry["target"]);
        let addresses = match &patch.manifests.list[..] {
            // The strategic merges of earlier releases have no target.
            [manifest] => {
                (has_our_target || entry["target"].is_null()) && Id::of(&manifest.node) == *id
            }
            _ => is_operations && has_our_target,
        };
        if !addresses {
            continue;
        }
        let file = patch.entry.inline.is_none().then(|| patch.path.clone());
        let header = HEADER.trim_end();
        let is_ours = match &file {
            Some(file) => loader
                .bytes(file)?
                .is_some_and(|bytes| bytes.starts_with(header.as_bytes())),
            None => entry["patch"]
                .as_str()
                .is_some_and(|text| text.starts_with(header)),
        };
        let form = if is_operations {
            Form::Operations
        } else {
            Form::Merge
        };
        if is_ours && found.iter().all(|own| own.form != form) {
            found.push(OwnPatch { index, file, form });
        }
    }
    Ok(found)
}

/// A move takes one line. The moves come first.
fn operations_text(mut operations: Vec<Value>) -> String {
    let mut text = HEADER.to_owned();
    for operation in operations.extract_if(.., |it| is_move(it)) {
        let [from, path] = ["from", "path"].map(|key| operation[key].as_str().unwrap_or_default());
        let _ = writeln!(text, "- {{op: move, from: {from}, path: {path}}}");
    }
    let wrapped = yaml::canonical(&Map::from_iter([(
        "operations".to_owned(),
        operations.into(),
    )]));
    let lines = wrapped.split_inclusive('\n').skip(1);
    text.extend(lines.map(|line| line.strip_prefix("  ").unwrap_or(line)));
    text
}
