//! Routes changes to the name, tag and digest of an image reference.

use model::RepoPath;
use serde_json::Value;

use super::entry::keys_for;
use super::route::{Route, Stop};
use super::target::{DesiredValue, Part, Written};
use super::{marker, refuse};
use crate::PatchMode;
use crate::image_reference::ImageReference;
use crate::node::{ImagePart, ImageParts, Site, Supplier};
use yaml::Step;

/// A part that differs.
struct Differing<'p> {
    part: Part,
    supplier: Option<&'p ImagePart>,
    wanted: Option<String>,
}

impl Route<'_, '_> {
    /// Changes the parts of a reference where they are written: in an entry that has the key, else in the document.
    pub(super) fn image(
        &mut self,
        way: &[Step],
        parts: &ImageParts,
        old: &Value,
        wanted: &Value,
    ) -> Result<(), Stop> {
        let (Some(before), Some(after)) = (read(old), read(wanted)) else {
            return self.document_image(way, wanted);
        };
        // `newTag: TAG@DIGEST` supplies both parts in one key.
        let is_joined = matches!(parts.tag, Some(ImagePart::Entry(_))) && parts.digest.is_none();
        let (before, after) = if is_joined && before.digest.is_some() {
            (with_digest_in_tag(before), with_digest_in_tag(after))
        } else {
            (before, after)
        };
        let differing = differing(&before, &after, parts);
        let patch = self.version_patch(parts)?;
        let is_outside = differing.iter().any(|part| match part.supplier {
            Some(ImagePart::Entry(site)) => !self.router.is_writable(*site),
            Some(ImagePart::Before(supplier)) => match &**supplier {
                Supplier::Document(site) => !self.router.is_writable(*site),
                _ => false,
            },
            None => patch.is_none() && self.origin().is_some_and(|it| !self.router.is_writable(it)),
        });
        if is_outside && self.override_in_overlay(way, old, wanted)? {
            return Ok(());
        }
        let entry_of = |part: &Option<ImagePart>| match part {
            Some(ImagePart::Entry(site)) => Some(*site),
            Some(ImagePart::Before(_)) | None => None,
        };
        let pinned = entry_of(&parts.tag).or(entry_of(&parts.digest));
        // A new name in the document would leave the entry matching nothing, so it goes to the entry. If that changes
        // other objects, the document supplies all parts instead. Where people release by that entry, it has to be a
        // patch of ours, which records the image that it hides.
        if let Some(ImagePart::Before(_)) = differing
            .iter()
            .find(|part| part.part == Part::Name)
            .and_then(|part| part.supplier)
            && let Some(site) = pinned
        {
            let can_rename = self.router.renames_in_entry && self.router.is_writable(site);
            let loses_version = after.tag.is_none() && after.digest.is_none();
            if !can_rename || loses_version {
                if self.router.scope.is_owned {
                    return Err(self.pinned(site, way)?);
                }
                return self.document_image(way, wanted);
            }
            self.router.has_renamed_in_entry = true;
            return self.set_in_entry(site, way, keys_for(&before, &after));
        }
        // An entry replaces tag and digest together, so it gains or loses the key of one that comes or goes.
        let has_version = after.tag.is_some() || after.digest.is_some();
        let is_own = match pinned {
            Some(site) if !has_version => self.is_own_key(site, way)?,
            Some(_) | None => false,
        };
        for part in differing {
            if let Some(site) = pinned.filter(|_| {
                part.part != Part::Name && (part.supplier.is_none() || part.wanted.is_none())
            }) {
                if !has_version && !is_own {
                    return Err(self.pinned(site, way)?);
                }
                let key = if part.part == Part::Tag {
                    "newTag"
                } else {
                    "digest"
                };
                self.set_in_entry(
                    site,
                    way,
                    vec![(key.to_owned(), part.wanted.map(Value::from))],
                )?;
                continue;
            }
            match (part.supplier, &part.wanted) {
                (Some(ImagePart::Entry(site)), Some(wanted)) => {
                    let target = self.value_at(*site, way)?;
                    self.say(target, DesiredValue::Value(Value::String(wanted.clone())));
                }
                (Some(ImagePart::Entry(site)), None) => return Err(self.pinned(*site, way)?),
                (Some(ImagePart::Before(supplier)), _) => {
                    if patch.is_none() && !matches!(**supplier, Supplier::Document(_)) {
                        return Err(self.foreign(supplier, way)?);
                    }
                    self.document_part(way, patch.clone(), part)?;
                }
                (None, _) => self.document_part(way, patch.clone(), part)?,
            }
        }
        Ok(())
    }

    /// Returns the writable patch that supplies an image that an entry only renames.
    fn version_patch(&mut self, parts: &ImageParts) -> Result<Option<(RepoPath, Written)>, Stop> {
        let version = parts.tag.as_ref().or(parts.digest.as_ref());
        if let Supplier::Patch(site) = parts.original
            && !matches!(version, Some(ImagePart::Entry(_)))
            && self.router.scope.patches != PatchMode::ReadOnly
        {
            return Ok(self.router.in_patch(site)?);
        }
        Ok(None)
    }

    /// Sets or removes keys in the entry that has a value at a site.
    fn set_in_entry(
        &mut self,
        site: Site,
        way: &[Step],
        keys: Vec<(String, Option<Value>)>,
    ) -> Result<(), Stop> {
        for (key, value) in keys {
            let (file, mut written) = self.value_at(site, way)?;
            written.way.pop();
            written.way.push(Step::Key(key));
            self.say(
                (file, written),
                value.map_or(DesiredValue::Nothing, DesiredValue::Value),
            );
        }
        Ok(())
    }

    /// Whether we added the key at a site, or its entry.
    fn is_own_key(&mut self, site: Site, way: &[Step]) -> Result<bool, Stop> {
        let (file, written) = self.value_at(site, way)?;
        let text = self.router.text(&file)?.unwrap_or_default();
        let path = marker::path_of(&written);
        Ok(marker::marked(&file, &text)
            .iter()
            .any(|own| path.starts_with(own)))
    }

    /// Refuses a value that an entry prevents from taking effect.
    fn pinned(&mut self, site: Site, way: &[Step]) -> Result<Stop, Stop> {
        let at = self.router.location(site, way)?;
        Ok(refuse::not_sayable(at, "an entry of images").into())
    }

    fn document_image(&mut self, way: &[Step], wanted: &Value) -> Result<(), Stop> {
        let target = self.target(way)?;
        self.say(target, DesiredValue::Value(wanted.clone()));
        Ok(())
    }

    fn document_part(
        &mut self,
        way: &[Step],
        patch: Option<(RepoPath, Written)>,
        differing: Differing<'_>,
    ) -> Result<(), Stop> {
        let (file, mut target) = patch.map_or_else(|| self.target(way), Ok)?;
        target.part = differing.part;
        let says = differing.wanted.map(Value::String);
        self.say(
            (file, target),
            says.map_or(DesiredValue::Nothing, DesiredValue::Value),
        );
        Ok(())
    }
}

/// Splits a reference, provided that joining the parts reproduces it.
pub(super) fn read(value: &Value) -> Option<ImageReference> {
    let text = value.as_str()?;
    let reference = ImageReference::read(text);
    (!reference.name.is_empty() && reference.write() == text).then_some(reference)
}

fn with_digest_in_tag(mut reference: ImageReference) -> ImageReference {
    if let Some(tag) = &mut reference.tag
        && let Some(digest) = reference.digest.take()
    {
        *tag = format!("{tag}@{digest}");
    }
    reference
}

fn differing<'p>(
    before: &ImageReference,
    after: &ImageReference,
    parts: &'p ImageParts,
) -> Vec<Differing<'p>> {
    let name = |it: &ImageReference| Some(it.name.clone());
    let all = [
        (Part::Name, name(before), name(after), Some(&parts.name)),
        (
            Part::Tag,
            before.tag.clone(),
            after.tag.clone(),
            parts.tag.as_ref(),
        ),
        (
            Part::Digest,
            before.digest.clone(),
            after.digest.clone(),
            parts.digest.as_ref(),
        ),
    ];
    let differ = all
        .into_iter()
        .filter(|(_, before, after, _)| before != after);
    differ
        .map(|(part, _, wanted, supplier)| Differing {
            part,
            supplier,
            wanted,
        })
        .collect()
}
