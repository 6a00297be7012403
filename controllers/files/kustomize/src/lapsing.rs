//! The name of an `images` entry that matches one version only, so that the next release passes it by.
//!
//! Kustomize reads the name as a regular expression. Unescaped, `web:1.4` would match `web:104` too.

use serde_json::Value;

use crate::change::{keys_for, marker};
use crate::image_reference::ImageReference;

/// Returns the name that matches exactly this reference.
pub fn name_for(reference: &str) -> String {
    reference.replace('.', r"\.")
}

/// Returns the reference that a name matches.
pub fn reference_of(name: &str) -> String {
    name.replace(r"\.", ".")
}

/// Returns the image without its version, if the name of an entry has one.
pub fn image_of(name: &str) -> Option<String> {
    let reference = reference_of(name);
    let image = model::image::Image::parse(&reference).name;
    (image != reference).then(|| image.to_owned())
}

/// Returns a kustomization with a last entry of ours that turns exactly one reference into another.
pub fn with_entry(kustomization: &str, [old, new]: &[String; 2]) -> Option<String> {
    let keys = keys_for(&ImageReference::read(old), &ImageReference::read(new));
    let keys = keys
        .into_iter()
        .filter_map(|(key, value)| Some((key, value?)));
    let name = ("name".to_owned(), Value::from(name_for(old)));
    let entry = Value::Object(std::iter::once(name).chain(keys).collect());

    let text = crate::register::edited(kustomization, |fields| {
        let images = fields.entry("images").or_insert(Value::Null);
        let earlier = images.as_array().into_iter().flatten().cloned();
        *images = earlier.chain([entry]).collect();
        Ok(())
    });
    let mut bytes = text.ok()?.into_bytes();
    marker::mark_entries(kustomization.as_bytes(), &mut bytes);
    let count = |text: &str| text.matches(marker::MARKER).count();
    String::from_utf8(bytes)
        .ok()
        .filter(|it| count(it) > count(kustomization))
}
