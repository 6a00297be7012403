//! Patches that override, in the root kustomization, what the folder cannot edit.
//!
//! Our patch for an object is always computed against the build without it, so it holds only what still differs and
//! disappears when nothing does. Every candidate is built and compared before it is taken.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use model::{FileTree, FolderPath, RepoPath};
use serde_json::{Map, Value, json};

use super::delta::{Delta, Difference, Item, deltas};
use super::merge_patch::{merge_into, only_appends, rebase};
use super::operations::operations;
use super::route::Router;
use super::target::{DesiredValue, Edit, FileLocation, Target};
use super::{DesiredChange, in_place, marker, position, route_changes, text};
use crate::graph::{Reader, graph_of};
use crate::load::Loader;
use crate::merge::is_delete;
use crate::node::Supplier;
use crate::overlay::Overlay;
use crate::parse::PatchField;
use crate::path::spell;
use crate::register::{edited, spelled_alike};
use crate::remove::{alone, file_name, known};
use crate::{BuildError, Cache, Id, PatchMode, Render, build_with};
use yaml::encoding;

/// The first line of a patch that is ours.
pub const HEADER: &str = "# Written by GitOps Reverser, which rewrites this patch and removes it when it is no longer needed.\n";

/// New content by path; `None` deletes the file.
pub(super) type Files = BTreeMap<RepoPath, Option<Vec<u8>>>;

/// Authors the patch for one object of one build.
pub(super) struct Author<'a> {
    tree: FileTree<'a>,
    root: &'a FolderPath,
    writable: &'a FolderPath,
    render: &'a Render,
    /// The position of the object in the build.
    at: usize,
    /// The id by which the root's patches select the object.
    id: Id,
    reader: Reader,
    /// The text of the root kustomization.
    text: String,
    own: Option<OwnPatch>,
    /// Why the first candidate that may reach an unrendered object was rejected.
    pub(super) obstacle: OnceCell<String>,
}

/// Our existing patch for the object.
struct OwnPatch {
    /// Its position under `patches:`.
    index: usize,
    /// Its file, unless it is inline.
    file: Option<RepoPath>,
    is_operations: bool,
}

/// The text of a patch to write.
struct Patch {
    text: String,
    is_operations: bool,
}

impl<'a> Author<'a> {
    /// Returns `None` for an object that no patch can or may address.
    pub(super) fn new(
        tree: FileTree<'a>,
        (root, render): (&'a FolderPath, &'a Render),
        writable: &'a FolderPath,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Self>, BuildError> {
        let graph = graph_of(tree, [root.clone()], cache)?;
        let reader = graph
            .get(root)
            .filter(|reader| writable.contains(&reader.path));
        let (Some(reader), Some(at)) = (reader, position(render, &desired.object)) else {
            return Ok(None);
        };
        let object = &render.objects[at];
        // Nothing that is or should be encrypted goes into a patch.
        let is_secret = object.id.kind == "Secret" || object.node.get("sops").is_some();
        let Some(id) = alone(object, render).filter(|_| !is_secret) else {
            return Ok(None);
        };
        let mut loader = Loader::new(tree, cache);
        let bytes = loader.bytes(&reader.path)?.unwrap_or_default();
        let text = encoding::decode(&bytes).unwrap_or_default().into_owned();
        let own = own_patch(&mut loader, reader, &text, id)?;
        let own = own.filter(|own| own.file.as_ref().is_none_or(|file| writable.contains(file)));
        Ok(Some(Self {
            tree,
            root,
            writable,
            render,
            at,
            id: id.clone(),
            reader: reader.clone(),
            text,
            own,
            obstacle: OnceCell::new(),
        }))
    }

    /// Whether the object has a patch of ours already.
    pub(super) fn has_patch(&self) -> bool {
        self.own.is_some()
    }

    /// Returns file changes after which the build produces the desired object and leaves all others unchanged.
    pub(super) fn author(
        &self,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let Some(without) = self.with_patch(None, false) else {
            return Ok(None);
        };
        let overlay = Overlay::new(self.tree, &without);
        let Some(base) = build(&overlay, self.root, cache)? else {
            return Ok(None);
        };
        let Some(object) = base.objects.get(self.at) else {
            return Ok(None);
        };
        let wanted = in_place(&desired.relative_to(object).wanted, object, &desired.object);
        let wanted = base.with_written_names(&wanted, Some(object));
        let all = deltas(object.written(), &wanted);
        // The live value of what is secret or not known must not be written, also not as part of a new item.
        let is_opaque = |delta: &Delta<'_>| match delta.difference {
            Difference::Other(node, _) | Difference::Removed(node) => node.is_opaque(),
            Difference::Items(list, ref items) => {
                let mut old = list.items().unwrap_or_default().iter().enumerate();
                old.any(|(at, item)| item.is_opaque() && !items.contains(&Item::Kept(at)))
            }
            Difference::Added(_) => false,
        };
        if all.iter().any(is_opaque) {
            return Ok(None);
        }
        // The patch takes as little as possible: what cannot be edited, then also what shared patches supply, then all.
        let mut selections: Vec<Vec<&Delta<'_>>> = Vec::new();
        for mode in [PatchMode::Edit, PatchMode::ReadOnly] {
            let mut router = Router::new(
                overlay.tree(),
                self.root,
                (self.writable, mode),
                &base,
                cache,
            )?;
            selections.push(router.unroutable(self.at, &all)?);
        }
        selections.push(all.iter().collect());
        selections.dedup();
        for selected in &selections {
            let candidates = if selected.is_empty() {
                vec![without.clone()]
            } else {
                self.candidates(&base, selected, cache)?
            };
            for files in candidates {
                if let Some(files) = self.complete(files, desired, cache)? {
                    return Ok(Some(files));
                }
            }
        }
        Ok(None)
    }

    /// Returns the ways to override some differences, the preferred one first.
    fn candidates(
        &self,
        base: &Render,
        selected: &[&Delta<'_>],
        cache: &mut Cache,
    ) -> Result<Vec<Files>, BuildError> {
        let object = base.objects[self.at].written();
        let mut candidates = Vec::new();
        let is_merge = !only_appends(selected);
        // Items come and go in our own patch, which is computed anew and so forgets what is undone.
        let changes_items = selected
            .iter()
            .any(|delta| matches!(delta.difference, Difference::Items(..)));
        if self.own.is_none() && !changes_items {
            candidates.extend(self.extend_existing(selected, cache)?);
        }
        let merge = merge_into(merge_identity(&self.id), object, selected).filter(|_| is_merge);
        let merge = merge.and_then(|patch| {
            Some(Patch {
                text: format!("{HEADER}{}", yaml::canonical(patch.as_object()?)),
                is_operations: false,
            })
        });
        let operations = Patch {
            text: operations_text(operations(object, selected)),
            is_operations: true,
        };
        let mut listed = self
            .reader
            .patches
            .iter()
            .filter(|patch| patch.entry.field == PatchField::Patches)
            .peekable();
        let is_inline = match &self.own {
            Some(own) => own.file.is_none(),
            None => listed.peek().is_some() && listed.all(|patch| patch.entry.inline.is_some()),
        };
        // Operations test old values.
        let operations = Some(&operations).filter(|_| !object.is_opaque());
        for patch in merge.iter().chain(operations) {
            if is_inline {
                candidates.extend(self.with_patch(Some(patch), true));
            }
            candidates.extend(self.with_patch(Some(patch), false));
        }
        Ok(candidates)
    }

    /// Adds the differences to the last strategic-merge patch of the root that names the object.
    fn extend_existing(
        &self,
        selected: &[&Delta<'_>],
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let mut manifests = self
            .reader
            .patches
            .iter()
            .flat_map(|patch| &patch.manifests.list);
        let found = manifests.rfind(|manifest| {
            Id::of(&manifest.node).is_alike(&self.id) && !is_delete(&manifest.node)
        });
        let Some((patch, &Supplier::Patch(site))) = found.map(|it| (&it.node, &it.node.supplier))
        else {
            return Ok(None);
        };
        let mut router = Router::new(
            self.tree,
            self.root,
            (self.writable, PatchMode::Edit),
            self.render,
            cache,
        )?;
        let extended = merge_into(
            patch.to_value(),
            self.render.objects[self.at].written(),
            selected,
        );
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

    /// Returns the files in which our patch for the object is this one, or gone. `None` if they cannot be written.
    fn with_patch(&self, patch: Option<&Patch>, is_inline: bool) -> Option<Files> {
        let old_file = self.own.as_ref().and_then(|own| own.file.clone());
        let mut files: Files = old_file.map(|file| (file, None)).into_iter().collect();
        let mut entry = Map::new();
        match patch {
            None if self.own.is_none() => return Some(files),
            None => {}
            Some(patch) if is_inline => {
                drop(entry.insert("patch".to_owned(), patch.text.trim_end().into()));
            }
            Some(patch) => {
                let file = self.file_for(patch)?;
                let paths = self
                    .reader
                    .patches
                    .iter()
                    .filter(|patch| patch.entry.inline.is_none());
                let paths: Vec<String> =
                    paths.map(|patch| patch.entry.path.value.clone()).collect();
                entry.insert(
                    "path".to_owned(),
                    spelled_alike(&paths, spell(self.root, &file)).into(),
                );
                files.insert(file, Some(patch.text.clone().into_bytes()));
            }
        }
        if patch.is_some_and(|patch| patch.is_operations) {
            entry.insert("target".to_owned(), target(&self.id));
        }
        let key = PatchField::Patches.key();
        let text = edited(&self.text, |fields| {
            let mut entries = fields
                .get(key)
                .and_then(Value::as_array)
                .cloned()
                .unwrap_or_default();
            let replaced = self
                .own
                .as_ref()
                .map_or(entries.len()..entries.len(), |own| own.index..own.index + 1);
            entries.splice(replaced, patch.map(|_| Value::Object(entry)));
            if entries.is_empty() {
                fields.remove(key);
            } else {
                fields.insert(key.to_owned(), entries.into());
            }
            Ok(())
        });
        let text = text.ok()?;
        if text != self.text {
            files.insert(self.reader.path.clone(), Some(text.into_bytes()));
        }
        Some(files)
    }

    /// Returns the file for our patch: the one it has, or a free one where the root keeps its other patches.
    fn file_for(&self, patch: &Patch) -> Option<RepoPath> {
        let own = self
            .own
            .as_ref()
            .filter(|own| own.is_operations == patch.is_operations);
        if let Some(file) = own.and_then(|own| own.file.clone()) {
            return Some(file);
        }
        let others = self
            .render
            .objects
            .iter()
            .filter_map(|object| known(object).next());
        let others: Vec<&Id> = others.filter(|other| **other != self.id).collect();
        let suffix = if patch.is_operations { "ops" } else { "patch" };
        let name = format!(
            "{}-{suffix}.yaml",
            file_name(&self.id, &others)?.strip_suffix("-delete.yaml")?
        );
        let mut folders: Vec<FolderPath> =
            self.reader.patch_files().map(RepoPath::parent).collect();
        folders.dedup();
        let shared = match &folders[..] {
            [folder] => folder
                .join(&name)
                .ok()
                .filter(|file| self.root.contains(file)),
            _ => None,
        };
        let file = shared.or_else(|| self.root.join(&name).ok())?;
        (self.tree.files.get(&file).is_none() && !self.tree.files.is_folder(&file)).then_some(file)
    }

    /// Routes the remaining differences on top of a candidate. Returns all files if that verifies.
    fn complete(
        &self,
        mut files: Files,
        desired: &DesiredChange,
        cache: &mut Cache,
    ) -> Result<Option<Files>, BuildError> {
        let overlay = Overlay::new(self.tree, &files);
        let Some(render) = build(&overlay, self.root, cache)? else {
            return Ok(None);
        };
        let mut pairs = self.render.objects.iter().zip(&render.objects).enumerate();
        let others_stay = self.render.objects.len() == render.objects.len()
            && pairs.all(|(at, (old, new))| {
                old.stable_id() == new.stable_id() && (at == self.at || new.is_unchanged_since(old))
            });
        if !others_stay {
            return Ok(None);
        }
        if let Some(problem) = self.render.unrendered.difference(&render.unrendered) {
            self.obstacle.get_or_init(|| problem);
            return Ok(None);
        }
        let (of, scope) = ((self.root, &render), (self.writable, PatchMode::Edit));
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

fn build(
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

/// Finds the patch under `patches:` that has our header and addresses the object as we do.
fn own_patch(
    loader: &mut Loader<'_>,
    reader: &Reader,
    text: &str,
    id: &Id,
) -> Result<Option<OwnPatch>, BuildError> {
    let kustomization = yaml::values(text)
        .unwrap_or_default()
        .into_iter()
        .next()
        .unwrap_or_default();
    for patch in reader
        .patches
        .iter()
        .filter(|patch| patch.entry.field == PatchField::Patches)
    {
        let index = patch.entry.index;
        let entry = &kustomization[PatchField::Patches.key()][index];
        let is_operations = !patch.manifests.operations.is_empty();
        let addresses = match &patch.manifests.list[..] {
            [manifest] => entry["target"].is_null() && Id::of(&manifest.node) == *id,
            _ => is_operations && entry["target"] == target(id),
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
        if is_ours {
            return Ok(Some(OwnPatch {
                index,
                file,
                is_operations,
            }));
        }
    }
    Ok(None)
}

/// Returns the fields by which a strategic-merge patch names an object.
fn merge_identity(id: &Id) -> Value {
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

/// Returns the target that selects an object.
fn target(id: &Id) -> Value {
    // Kustomize reads the name as a regular expression.
    let escaped = id.name.chars().flat_map(|c| {
        r"\.+*?()|[]{}^$"
            .contains(c)
            .then_some('\\')
            .into_iter()
            .chain([c])
    });
    let mut target = json!({"kind": id.kind, "name": escaped.collect::<String>()});
    if !id.group.is_empty() {
        target["group"] = id.group.as_str().into();
    }
    if let Some(namespace) = id.namespace.spelled() {
        target["namespace"] = namespace.into();
    }
    target
}

fn operations_text(operations: Vec<Value>) -> String {
    let wrapped = yaml::canonical(&Map::from_iter([(
        "operations".to_owned(),
        operations.into(),
    )]));
    let lines = wrapped.split_inclusive('\n').skip(1);
    let lines = lines.map(|line| line.strip_prefix("  ").unwrap_or(line));
    std::iter::once(HEADER).chain(lines).collect()
}
