//! Adds `images:` and `replicas:` entries to an overlay to override values from a read-only base.

use model::RepoPath;
use serde_json::{Map, Value, json};

use super::image::read;
use super::marker;
use super::route::{Route, Stop};
use super::source::below;
use super::target::{DesiredValue, Part, Written};
use crate::graph::Reader;
use crate::image_reference::ImageReference;
use crate::images::is_place;
use crate::node::{ImagePart, Site, Supplier};
use crate::remove::known;
use crate::replicas::KINDS;
use yaml::Step;

impl Route<'_, '_> {
    /// Sets an image or replica count in the object's overlay. Returns whether an entry can express the value.
    pub(super) fn override_in_overlay(
        &mut self,
        way: &[Step],
        old: &Value,
        wanted: &Value,
    ) -> Result<bool, Stop> {
        let has_entries = !self.router.scope.is_inline_only;
        let Some(overlay) = self.overlay().filter(|_| has_entries) else {
            return Ok(false);
        };
        let file = overlay.path.clone();
        let kind = self.object.id.kind.as_str();
        if is_count(kind, way) {
            let entry = self.count_entry(overlay, wanted);
            return Ok(self.put_count(&file, entry));
        }
        if !is_image(kind, way) {
            return Ok(false);
        }
        let (Some(before), Some(after)) = (read(old), read(wanted)) else {
            return Ok(false);
        };
        let keys = keys_for(&before, &after);
        let supplier = below(self.object.written(), way).map(|node| &node.supplier);
        match image_entry(overlay, &before.name, supplier) {
            Some(at) => {
                for (key, value) in keys {
                    let way = ["images"].map(|key| Step::Key(key.to_owned())).to_vec();
                    let way = [way, vec![Step::Item(at), Step::Key(key)]].concat();
                    let target = in_overlay(&file, way, Part::Whole);
                    self.say(
                        target,
                        value.map_or(DesiredValue::Nothing, DesiredValue::Value),
                    );
                }
            }
            // No entry takes a tag away.
            None if after.tag.is_none()
                && after.digest.is_none()
                && (before.tag.is_some() || before.digest.is_some()) =>
            {
                return Ok(false);
            }
            None => {
                let keys = keys
                    .into_iter()
                    .filter_map(|(key, value)| Some((key, value?)));
                let name = [("name".to_owned(), Value::from(before.name.as_str()))];
                let entry: Map<String, Value> = name.into_iter().chain(keys).collect();
                self.put_entry(&file, "images", before.name, Value::Object(entry));
            }
        }
        Ok(true)
    }

    /// Sets a replica count in the root overlay, if the scope asks for that. Returns whether it did.
    pub(super) fn count_in_root(&mut self, way: &[Step], wanted: &Value) -> bool {
        let (id, router) = (&self.object.id, &*self.router);
        let mut workloads = router.scope.counted_in_root.iter();
        if !workloads.any(|it| it.kind == id.kind && it.name == id.name) || !is_count(&id.kind, way)
        {
            return false;
        }
        let [_, .., root] = router.graph.overlays_of(router.render, self.object)[..] else {
            return false;
        };
        let (file, entry) = (root.path.clone(), self.count_entry(root, wanted));
        router.scope.contains(&file) && self.put_count(&file, entry)
    }

    /// Returns the name by which an overlay knows the object, and its count.
    fn count_entry(&self, overlay: &Reader, wanted: &Value) -> Option<(String, u64)> {
        let id = known(self.object, self.router.render, overlay).next();
        Some((id.unwrap_or(&self.object.id).name.clone(), wanted.as_u64()?))
    }

    fn put_count(&mut self, file: &RepoPath, entry: Option<(String, u64)>) -> bool {
        let Some((name, count)) = entry else {
            return false;
        };
        let entry = json!({"name": name, "count": count});
        self.put_entry(file, "replicas", name, entry);
        true
    }

    /// Removes the `replicas:` entry at a site if we added it. Returns whether we did.
    pub(super) fn remove_own_count(&mut self, site: Site, way: &[Step]) -> Result<bool, Stop> {
        if !self.router.is_writable(site) {
            return Ok(false);
        }
        let (file, mut written) = self.value_at(site, way)?;
        written.way.truncate(2);
        let text = self.router.text(&file)?.unwrap_or_default();
        let is_ours = marker::marked(&file, &text).contains(&marker::path_of(&written));
        if is_ours {
            self.say((file, written), DesiredValue::Nothing);
        }
        Ok(is_ours)
    }

    fn put_entry(&mut self, overlay: &RepoPath, list: &str, name: String, entry: Value) {
        let way = vec![Step::Key(list.to_owned())];
        let target = in_overlay(overlay, way, Part::Entry(name));
        self.say(target, DesiredValue::Value(entry));
    }
}

pub(super) fn in_overlay(overlay: &RepoPath, way: Vec<Step>, part: Part) -> (RepoPath, Written) {
    let written = Written {
        document: 0,
        way,
        part,
    };
    (overlay.clone(), written)
}

fn key(step: &Step) -> Option<&str> {
    match step {
        Step::Key(key) => Some(key),
        Step::Item(_) => None,
    }
}

fn is_count(kind: &str, way: &[Step]) -> bool {
    KINDS.contains(&kind) && way.iter().map(key).eq([Some("spec"), Some("replicas")])
}

/// Says whether entries of `images:` reach a value.
fn is_image(kind: &str, way: &[Step]) -> bool {
    let way: Vec<&str> = way.iter().map(|step| key(step).unwrap_or("[]")).collect();
    kind != "CustomResourceDefinition" && is_place(&way)
}

/// Returns the entry keys that turn one image reference into the other; `None` for a key that the entry must not have.
pub(crate) fn keys_for(
    before: &ImageReference,
    after: &ImageReference,
) -> Vec<(String, Option<Value>)> {
    let mut keys = Vec::new();
    let mut put =
        |key: &str, value: Option<&str>| keys.push((key.to_owned(), value.map(Value::from)));
    if before.name != after.name {
        put("newName", Some(&after.name));
    }
    if (&before.tag, &before.digest) != (&after.tag, &after.digest) {
        put("newTag", after.tag.as_deref());
        put("digest", after.digest.as_deref());
    }
    keys
}

/// Finds the entry for an image: the one with its name, or else the one that renames it.
fn image_entry(reader: &Reader, name: &str, supplier: Option<&Supplier>) -> Option<usize> {
    let entries = &reader.kustomization.images;
    let named = entries.iter().position(|entry| entry.name.value == name);
    named.or_else(|| {
        let Supplier::Image(parts) = supplier? else {
            return None;
        };
        entries.iter().position(|entry| {
            let site = entry.new_name.as_ref().map(|name| Site {
                file: reader.file,
                at: name.at,
            });
            site.is_some_and(|site| parts.name == ImagePart::Entry(site))
        })
    })
}
