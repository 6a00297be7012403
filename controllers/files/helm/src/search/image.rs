//! Spreads a changed image over the values for its registry, repository, tag and digest.

use model::image::Image;
use serde_json::Value;

use super::change::Guess;
use super::path::join;

/// Returns the key of a map that holds the end of an image's name, and what precedes that end.
pub(super) fn repository_in<'a, 'm>(
    image: &Image<'a>,
    map: &'m Value,
) -> Option<(&'m str, &'a str)> {
    let entries = map
        .as_object()?
        .iter()
        .filter_map(|(key, value)| Some((key.as_str(), image.name.strip_suffix(value.as_str()?)?)));
    entries
        .filter(|(_, prefix)| prefix.is_empty() || prefix.ends_with('/'))
        .min_by_key(|(_, prefix)| prefix.len())
}

/// Returns the changes of the map at `path`, whose tag is under `tag_key`. A first digest joins the tag, unless
/// it has a `digest_key`.
pub(super) fn guess(
    path: &[String],
    map: &Value,
    (tag_key, digest_key): (&str, Option<&str>),
    old: &Image<'_>,
    new: &Image<'_>,
) -> Option<Guess> {
    let key_of = |text: &str| {
        map.as_object()?
            .iter()
            .find(|(_, value)| !text.is_empty() && *value == text)
            .map(|(key, _)| key.as_str())
    };
    let mut guess = Guess::new();
    let mut set = |key: &str, text: &str| {
        if map[key] != text {
            guess.push((join(path, key), text.into()));
        }
    };

    if old.name != new.name {
        let (key, prefix) =
            repository_in(old, map).or(map.get("repository").map(|_| ("repository", "")))?;
        if let Some(rest) = new.name.strip_prefix(prefix) {
            set(key, rest);
        } else {
            let parts = if prefix.matches('/').count() > 1 {
                new.name.rsplit_once('/')
            } else {
                new.name.split_once('/')
            };
            let (registry, rest) = parts.unwrap_or(("", new.name));
            set(
                key_of(prefix.trim_end_matches('/')).unwrap_or("registry"),
                registry,
            );
            set(key, rest);
        }
    }

    let [old_hash, new_hash] = [old, new].map(|image| image.digest.trim_start_matches("sha256:"));
    let mut tag = new.tag.to_owned();
    if let Some(key) =
        key_of(old.digest).or(digest_key.filter(|_| old_hash.is_empty() && !new_hash.is_empty()))
    {
        set(key, new.digest);
    } else if let Some(key) = key_of(old_hash) {
        set(key, new_hash);
    } else if !new.digest.is_empty() {
        tag = format!("{tag}@{}", new.digest);
    }

    let has_digest = map[tag_key].as_str().is_some_and(|held| held.contains('@'));
    if !tag.is_empty() && (tag != old.tag || has_digest) {
        set(tag_key, &tag);
    }
    Some(guess)
}
