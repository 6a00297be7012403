//! Scores a path of the values by the words that it shares with an edited field.

use std::collections::BTreeSet;

use model::image::Image;
use serde_json::Value;

use super::goal::Goal;
use super::image::repository_in;
use super::known::Known;
use super::path::{get, is_empty, keys};

pub(super) type Words = BTreeSet<String>;

/// Splits a name at punctuation and camel case. Drops plurals, numbers and fillers, and unifies synonyms.
pub(super) fn words(name: &str) -> Words {
    let mut spaced = String::new();
    let mut follows_lowercase = false;
    for letter in name.chars() {
        if follows_lowercase && letter.is_uppercase() {
            spaced.push(' ');
        }
        follows_lowercase = letter.is_lowercase();
        spaced.push(letter.to_ascii_lowercase());
    }
    let word = |word: &str| {
        let word = match word.strip_suffix('s').unwrap_or(word) {
            "" | "extra" | "additional" | "var" | "variable" | "count" | "probe" | "spec"
            | "yaml" => return None,
            "data" | "configuration" | "conf" => "config",
            "template" => "pod",
            "argument" | "flag" => "arg",
            "environment" => "env",
            "hostname" => "host",
            "sidecar" => "container",
            other => other,
        };
        Some(word.to_owned())
    };
    spaced
        .split(|letter: char| !letter.is_alphabetic())
        .filter_map(word)
        .collect()
}

/// Returns the words of the object and the field, and of the part of the values that has the object's image.
pub(super) fn context(known: &Known<'_>, goal: &Goal<'_>, rendered: &Value) -> Words {
    let file = goal
        .template
        .split('/')
        .skip(1)
        .filter(|segment| *segment != "templates")
        .collect::<Vec<_>>()
        .join(" ");
    let field = goal.field.to_string().replace("[name=", " ");
    let kind = &goal.key.kind;
    let mut context = words(&format!(
        "{kind} {} {} {file} {field}",
        kind.to_lowercase(),
        goal.key.name
    ));
    if let Some(image) = rendered["spec"]["template"]["spec"]["containers"][0]["image"]
        .as_str()
        .map(Image::parse)
    {
        let maps: Vec<_> = known
            .paths
            .iter()
            .filter(|(path, held)| {
                path.last().is_some_and(|key| key == "image")
                    && repository_in(&image, held).is_some()
            })
            .collect();
        if let [(path, _)] = maps[..] {
            context.extend(words(&path[..path.len() - 1].join(" ")));
        }
    }
    context
}

/// Returns how likely a path is behind a field with the words of `context`.
pub(super) fn score(known: &Known<'_>, context: &Words, path: &[String]) -> i32 {
    let mut score = i32::from(known.is_set_by_release(path));
    let mut seen = Words::new();
    for (depth, step) in path.iter().enumerate() {
        for word in words(step)
            .into_iter()
            .filter(|word| seen.insert(word.clone()))
        {
            if context.contains(&word) {
                score += 1;
            } else if !known.is_set_by_release(&path[..=depth]) {
                score -= 2;
            }
        }
        if get(known.effective, &path[..depth]).is_some_and(|parent| parent["enabled"] == false) {
            score -= 4;
        }
    }
    let is_list =
        get(known.effective, keys(path)).is_some_and(|value| value.is_array() && !is_empty(value));
    score - 2 * i32::from(is_list && !known.is_set_by_release(keys(path)))
}
