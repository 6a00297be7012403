//! Gives an image that Flux's image automation updates an entry that lapses with the next release. Any other override
//! would hide that release, and an edit of the marked line lasts only until the automation runs.
//!
//! A copy of the marker would not do: the automation's `update.path` need not include the overlay.

use std::collections::BTreeSet;

use kustomize::automation::{AutomatedValues, ChangedLine};
use kustomize::change::marker::MARKER;
use kustomize::overlay::Overlay;
use model::image::Image;
use model::version::Version;
use model::{FolderPath, ReadError, Refusal, RepoPath, ResourceId};

use super::built::Changes;
use crate::plan::pass::Pass;
use crate::plan::refuse;

impl Pass<'_, '_> {
    /// Returns the changes with each new `images` entry limited to the version that it replaces, if they then render the
    /// same. Only a cleanup removes such an entry.
    pub(in crate::plan) fn with_lapsing_entries<'i>(
        &mut self,
        edited: impl Iterator<Item = &'i ResourceId>,
        changed: &Changes,
    ) -> Result<Option<Changes>, ReadError> {
        if !self.policy.kustomize.cleans_overrides {
            return Ok(None);
        }
        let (folder, mut lapsing, mut roots) = (self.folder, changed.clone(), BTreeSet::new());
        for made in edited.flat_map(|id| folder.made(id)) {
            let (Some((render, object)), Some(later)) =
                (folder.object(made), self.render_on(&made.root, changed)?)
            else {
                return Ok(None);
            };
            let Some(later_object) = later.objects.get(made.at) else {
                return Ok(None);
            };
            let before = AutomatedValues::of(self.tree, render, object)?;
            let after = AutomatedValues::of(
                Overlay::new(self.tree, changed).tree(),
                &later,
                later_object,
            )?;
            for image in before.overridden_images(&after) {
                if !image.is_some_and(|it| limit_entry(&mut lapsing, it)) {
                    return Ok(None);
                }
            }
            roots.insert(&made.root);
        }

        Ok(self
            .render_alike(roots, changed, &lapsing)?
            .then_some(lapsing))
    }

    /// Replaces the edits of marked lines by lapsing entries, if every build has a place for them and renders the same.
    pub(in crate::plan) fn spare_automated_lines<'i>(
        &mut self,
        edited: impl Iterator<Item = &'i ResourceId>,
        changed: &mut Changes,
    ) -> Result<(), ReadError> {
        let mut spared = changed.clone();
        for file in changed.keys() {
            let (old, new) = (
                self.text_on(&self.changed, file)?,
                self.text_on(changed, file)?,
            );
            let lines = ChangedLine::all(&old, &new);
            if !lines.is_empty() {
                let restore = |text: String, it: &ChangedLine<'_>| text.replacen(it.new, it.old, 1);
                let text = lines.iter().fold(new.clone(), restore);
                spared.insert(file.clone(), Some(text.into_bytes()));
            }
        }
        if spared == *changed {
            return Ok(());
        }

        let (folder, mut roots) = (self.folder, BTreeSet::new());
        for made in edited.flat_map(|id| folder.made(id)) {
            let (Some((render, object)), Some(later)) =
                (folder.object(made), self.render_on(&made.root, changed)?)
            else {
                return Ok(());
            };
            let overlays = folder.graph().overlays_of(render, object);
            let mut places = overlays.into_iter().map(|it| &it.path);
            let place = places.find(|it| self.refuse_file(&[&made.root], it).is_none());
            let (Some(place), Some(later)) = (place, later.objects.get(made.at)) else {
                return Ok(());
            };
            for images in AutomatedValues::of(self.tree, render, object)?.changed_images(later) {
                let text = self.text_on(&spared, place)?;
                let Some(text) = kustomize::lapsing::with_entry(&text, &images) else {
                    return Ok(());
                };
                spared.insert(place.clone(), Some(text.into_bytes()));
            }
            roots.insert(&made.root);
        }

        if self.render_alike(roots, changed, &spared)? {
            for file in changed.keys() {
                let is_as_before =
                    self.text_on(&spared, file)? == self.text_on(&Changes::new(), file)?;
                if is_as_before && spared[file] != changed[file] {
                    spared.remove(file);
                }
            }
            *changed = spared;
        }
        Ok(())
    }

    /// Returns a file after some changes. One that is absent or not UTF-8 is empty.
    fn text_on(&self, changes: &Changes, file: &RepoPath) -> Result<String, ReadError> {
        let text = Overlay::new(self.tree, changes).tree().utf8_text(file)?;
        Ok(text.unwrap_or_default())
    }

    /// Lets an entry match all tags if the base's next release could be below its version. Only a cleanup ends it then.
    pub(in crate::plan) fn keep_entries_ahead(
        &mut self,
        roots: &[FolderPath],
        changed: &mut Changes,
    ) -> Result<(), ReadError> {
        let mut widened = changed.clone();
        for (file, bytes) in &mut widened {
            let is_kustomization = kustomize::FILE_NAMES.contains(&file.file_name());
            let text = bytes
                .as_deref()
                .filter(|_| is_kustomization)
                .and_then(|it| std::str::from_utf8(it).ok());
            if let Some(text) = text.and_then(widen_entries) {
                *bytes = Some(text.into_bytes());
            }
        }
        if widened != *changed && self.render_alike(roots, changed, &widened)? {
            *changed = widened;
        }
        Ok(())
    }

    fn render_alike<'r>(
        &mut self,
        roots: impl IntoIterator<Item = &'r FolderPath>,
        one: &Changes,
        other: &Changes,
    ) -> Result<bool, ReadError> {
        for root in roots {
            let renders = self.render_on(root, one)?.zip(self.render_on(root, other)?);
            let is_same = renders.is_some_and(|(one, other)| {
                let mut pairs = one.objects.iter().zip(&other.objects);
                pairs.all(|(one, other)| other.is_unchanged_since(one))
            });
            if !is_same {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(in crate::plan) fn ends_automation<'i>(
        &mut self,
        edited: impl Iterator<Item = &'i ResourceId>,
        changed: &Changes,
    ) -> Result<Option<Refusal>, ReadError> {
        if !self.policy.is_owned() {
            return Ok(None);
        }
        let folder = self.folder;
        for made in edited.flat_map(|id| folder.made(id)) {
            let Some((render, object)) = folder.object(made) else {
                continue;
            };
            let before = AutomatedValues::of(self.tree, render, object)?;
            if !before.is_empty()
                && let Some(render) = self.render_on(&made.root, changed)?
                && let Some(object) = render.objects.get(made.at)
            {
                let after =
                    AutomatedValues::of(Overlay::new(self.tree, changed).tree(), &render, object)?;
                if let Some(at) = before.overridden_in(&after) {
                    return Ok(Some(refuse::automated(at)));
                }
            }
        }
        Ok(None)
    }
}

/// Returns a kustomization without the version in each entry of ours that skips releases; `None` if it has none.
fn widen_entries(text: &str) -> Option<String> {
    let document = yaml::values(text).ok()?.into_iter().next()?;
    let mut widened = text.to_owned();
    for entry in document["images"].as_array()? {
        let (Some(name), Some(tag)) = (entry["name"].as_str(), entry["newTag"].as_str()) else {
            continue;
        };
        let reference = kustomize::lapsing::reference_of(name);
        let base = Image::parse(&reference);
        let versions = Version::parse(tag).zip(Version::parse(base.tag));
        if versions.is_some_and(|(fix, base)| fix.skips_releases_of(base)) {
            widened = widened.replacen(&entry_line(name), &entry_line(base.name), 1);
        }
    }
    (widened != text).then_some(widened)
}

fn entry_line(name: &str) -> String {
    format!("- name: {name}{MARKER}")
}

/// Limits our entry for an image to this version of it. Returns whether there is such an entry now.
fn limit_entry(changes: &mut Changes, reference: &str) -> bool {
    let plain = entry_line(Image::parse(reference).name);
    let limited = entry_line(&kustomize::lapsing::name_for(reference));
    let texts = changes.values_mut().flatten();
    texts.into_iter().any(|bytes| {
        let text = std::str::from_utf8(bytes)
            .unwrap_or_default()
            .replacen(&plain, &limited, 1);
        let has_entry = plain != limited && text.contains(&limited);
        if has_entry {
            *bytes = text.into_bytes();
        }
        has_entry
    })
}
