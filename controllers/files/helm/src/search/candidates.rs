//! Guesses which values are behind a field.

use std::cmp::Reverse;

use model::fields::copy_fields;
use model::image::Image;
use serde_json::{Value, json};

use super::change::Guess;
use super::goal::Goal;
use super::image::{self, repository_in};
use super::known::Known;
use super::path::{Path, children, differences, get, is_empty, items, join, keys};
use super::rank::{Words, context, score, words};
use super::render::{Random, ancestors, at};
use super::reshape::{as_hosts, forms, parsed};
use super::text::{carry, changed_lines, setting, text_of, typed_like, unwrapped};

/// Guesses below this score are not worth a render.
const MIN_SCORE: i32 = -3;

/// Returns the guesses for a goal, best first.
pub(super) fn list(
    known: &Known<'_>,
    goal: &Goal<'_>,
    rendered: &Value,
    random: &Random,
) -> Vec<Guess> {
    let field = &goal.field;
    let mut edited = rendered.clone();
    copy_fields(&mut edited, &goal.target, std::slice::from_ref(field));
    let mut list = Candidates {
        known,
        context: context(known, goal, rendered),
        found: Vec::new(),
    };

    let (old, new) = (at(rendered, field), at(&edited, field));
    list.scalars(field.key().unwrap_or_default(), old, new);
    if let (Some(old), Some(new)) = (parsed(old), parsed(new)) {
        list.same_name("config", &old, &new, 0);
        list.same_name(field.key().unwrap_or_default(), &old, &new, 0);
    }

    let mut start = 0;
    for around in ancestors(field) {
        let (old, new) = (at(rendered, &around), at(&edited, &around));
        let Some(name) = around.key() else {
            if let (Some(name), Some(value)) = (new["name"].as_str(), new["value"].as_str()) {
                list.setting(name, value);
            }
            continue;
        };
        // These words are in too many keys. What is directly inside them is guessed as a new key.
        if ["spec", "template", "metadata"].contains(&name) {
            list.new_key(rendered, old, new);
            break;
        }

        list.same_name(name, old, new, start);
        if name == "rules" && goal.key.kind == "Ingress" {
            list.same_name("hosts", &as_hosts(old), &as_hosts(new), 2);
        }
        // The entries of a ConfigMap are often variables, or come from a value that is named after it.
        if name == "data" {
            list.same_name(
                goal.key.name.rsplit('-').next().unwrap_or_default(),
                old,
                new,
                -1,
            );
            list.same_name("env", old, new, 0);
            list.maps_of_template(&goal.template, old, new);
        }

        if ![
            "labels",
            "annotations",
            "env",
            "data",
            "containers",
            "initContainers",
            "volumes",
            "volumeMounts",
        ]
        .contains(&name)
            && !random.overlaps(&goal.key, &around)
        {
            list.whole(name, old, new);
        }

        if let Some(container) = around
            .parent()
            .filter(|parent| at(rendered, parent).get("image").is_some())
        {
            list.new_key(rendered, at(rendered, &container), at(&edited, &container));
            start = -3;
        }
    }

    list.ranked().into_iter().map(|(_, guess)| guess).collect()
}

struct Candidates<'a> {
    known: &'a Known<'a>,
    context: Words,
    found: Vec<(i32, Guess)>,
}

impl<'a> Candidates<'a> {
    fn ranked(mut self) -> Vec<(i32, Guess)> {
        self.found
            .retain(|(score, guess)| *score >= MIN_SCORE && !guess.is_empty());
        self.found
            .sort_by_key(|(score, guess)| (Reverse(*score), guess[0].0.len()));
        self.found
    }

    fn add(&mut self, start: i32, path: &[String], value: &Value) {
        let held = get(self.known.effective, path).unwrap_or(&Value::Null);
        let guess = differences(path, held, value)
            .into_iter()
            .map(|(path, _, new)| (path, new.clone()));
        self.found.push((
            start + score(self.known, &self.context, path),
            guess.collect(),
        ));
    }

    /// Returns the paths whose key has the words of a name, or most of them.
    fn named(&self, name: &str) -> Vec<(&'a Path, &'a Value)> {
        let name = words(name);
        let matches = |path: &Path| {
            let own = words(path.last().map_or("", String::as_str));
            let common = own.intersection(&name).count();
            common > 0
                && (common == name.len()
                    || (common == own.len()
                        && (2 * common > name.len() || name.is_subset(&words(&path.join(" "))))))
        };
        self.known
            .paths
            .iter()
            .filter(|(path, _)| matches(path))
            .map(|(path, held)| (path, *held))
            .collect()
    }

    /// Guesses a value for each changed scalar or line. If there are several, their best guesses are also joined.
    fn scalars(&mut self, name: &str, old: &Value, new: &Value) {
        let lines = |value: &Value| value.as_str().map(|text| text.lines().collect::<Value>());
        if let (Some(old), Some(new)) = (lines(old), lines(new))
            && differences(&[], &old, &new).len() > 1
        {
            self.scalars(name, &old, &new);
        }

        let mut parts = Vec::new();
        for (path, old, new) in differences(&[name.to_owned()], old, new) {
            let mut part = Self {
                known: self.known,
                context: &self.context | &words(&path.join(" ")),
                found: Vec::new(),
            };
            let name = path.last().map_or("", String::as_str);
            if let (Some(old), Some(new)) = (text_of(old), text_of(new)) {
                part.same_text(&old, &new);
                part.wrapped_text(&old, &new);
                if name == "image" {
                    part.image(&Image::parse(&old), &Image::parse(&new));
                }
            }
            if path.len() > 1 {
                part.same_name(name, old, new, -1);
            }
            let added = items(new)
                .iter()
                .filter(|item| !items(old).contains(item))
                .chain([new]);
            for (name, value) in added
                .filter_map(Value::as_str)
                .filter(|argument| argument.starts_with('-'))
                .filter_map(setting)
            {
                part.setting(name, value);
            }
            parts.push(part.ranked());
        }

        if let [only] = &mut parts[..] {
            self.found.append(only);
        } else if let Some(best) = parts
            .iter()
            .map(|ranked| ranked.first())
            .collect::<Option<Vec<_>>>()
        {
            let score = best
                .iter()
                .map(|(score, _)| *score)
                .min()
                .unwrap_or_default();
            self.found.push((
                score,
                best.iter().flat_map(|(_, guess)| guess.clone()).collect(),
            ));
        }
    }

    fn same_text(&mut self, old: &str, new: &str) {
        let (line, changed) = changed_lines(old, new);
        if let Some((name, _)) = setting(&line).or(line.trim().split_once(' ')) {
            self.context.extend(words(name));
        }
        for (path, held) in &self.known.paths {
            let Some(text) = text_of(held) else { continue };
            let Some(carried) = carry(&text, old, new) else {
                continue;
            };
            // A long text is no coincidence, whatever its key is called.
            let least = MIN_SCORE - score(self.known, &self.context, path);
            let start = match text.len() {
                6.. => least.max(3),
                2.. if !held.is_boolean() => least.max(1),
                _ => 1,
            };
            let typed = typed_like(held, &carried);
            self.add(start, path, &typed);
            // Helm prints a large number with an exponent.
            if typed.as_f64().is_some_and(|number| number.abs() >= 1e6) {
                self.add(start, path, &carried.into());
            }
        }
        if let Some(added) = changed
            .strip_prefix(&line)
            .and_then(|rest| rest.strip_prefix('\n'))
        {
            for (path, _) in self
                .named("config")
                .into_iter()
                .filter(|(_, held)| held.is_null() || *held == "")
            {
                self.add(0, path, &added.into());
            }
        }
    }

    /// Guesses that a template indents a value, or puts line breaks around it.
    fn wrapped_text(&mut self, old: &str, new: &str) {
        let (bare_old, bare_new) = (unwrapped(old), unwrapped(new));
        if bare_old == old.trim_end() {
            return;
        }

        for (path, held) in &self.known.paths {
            if let Some(text) = held
                .as_str()
                .filter(|it| !bare_old.is_empty() && unwrapped(it) == bare_old)
            {
                let least = MIN_SCORE - score(self.known, &self.context, path);
                let end = &text[text.trim_end().len()..];
                self.add(least.max(3), path, &format!("{bare_new}{end}").into());
            }
        }
    }

    fn image(&mut self, old: &Image<'_>, new: &Image<'_>) {
        let tag_words = words("tag version");
        let context = &self.context | &tag_words;
        for (path, held) in &self.known.paths {
            let Some((key, parent)) = path.split_last() else {
                continue;
            };
            let (parent, key) = if held.is_object()
                && (words(key).contains("image") || repository_in(old, held).is_some())
            {
                (&path[..], "tag")
            } else if !held.is_object() && !words(key).is_disjoint(&tag_words) {
                (parent, key.as_str())
            } else {
                continue;
            };
            let map = get(self.known.effective, parent).unwrap_or(&Value::Null);
            let tag = join(parent, key);
            let start = if repository_in(old, map).is_some() {
                3
            } else {
                0
            } - i32::from(!self.known.paths.contains_key(&tag));
            let score = start + score(self.known, &context, &tag);
            let digest =
                Some("digest").filter(|key| self.known.paths.contains_key(&join(parent, key)));
            let guesses = [digest, None]
                .into_iter()
                .filter_map(|digest| image::guess(parent, map, (key, digest), old, new));
            self.found.extend(guesses.map(|guess| (score, guess)));
        }
    }

    /// Guesses that a variable or an option has a value of its own.
    fn setting(&mut self, name: &str, text: &str) {
        let context = self.context.clone();
        self.context.extend(words(name));
        for (path, held) in self
            .named(name)
            .into_iter()
            .filter(|(_, held)| !held.is_object() && !held.is_array())
        {
            self.add(0, path, &typed_like(held, text));
        }
        self.context = context;
    }

    /// Guesses the values that have the field's name, or its content.
    fn same_name(&mut self, name: &str, old: &Value, new: &Value, start: i32) {
        for (path, held) in self.named(name) {
            for (rank, form) in (0..).zip(forms(held, old, new)) {
                self.add(start - rank, path, &form);
            }
            if name.ends_with("Probe") && held.is_object() {
                for form in forms(&held["spec"], old, new) {
                    self.add(start - 1, &join(path, "spec"), &form);
                }
            }
        }
        for (path, held) in self
            .known
            .paths
            .iter()
            .filter(|(path, held)| !path.is_empty() && is_part_of(held, old))
        {
            if let Some(form) = forms(held, old, new).first() {
                self.add(start + i32::from(*held == old), path, form);
            }
        }
    }

    /// Guesses the maps that a template takes whole, whatever they are called.
    fn maps_of_template(&mut self, template: &str, old: &Value, new: &Value) {
        let named = self.known.named_by(template);
        let is_whole = |path: &&Path| {
            named
                .iter()
                .all(|other| other == *path || !other.starts_with(path))
        };
        for path in named.iter().filter(is_whole) {
            let held = get(self.known.effective, path).unwrap_or(&Value::Null);
            if (held.is_object() || held.is_null())
                && let Some(form) = forms(held, old, new).first()
            {
                let least = MIN_SCORE - score(self.known, &self.context, path);
                self.add(least.max(-2), path, form);
            }
        }
    }

    /// Guesses that an empty value replaces all that the chart renders without it, such as a preset of resources.
    fn whole(&mut self, name: &str, old: &Value, new: &Value) {
        if !children(old).is_empty() {
            for (path, _) in self
                .named(name)
                .into_iter()
                .filter(|(_, held)| is_empty(held))
            {
                self.add(-2, path, new);
            }
        }
    }

    /// Guesses that the chart reads a field of a spec or a container from a map that does not mention it.
    fn new_key(&mut self, object: &Value, old: &Value, new: &Value) {
        let changed = children(new)
            .into_iter()
            .find(|(key, child)| old[key] != **child);
        let Some((name, new)) = changed.filter(|(key, _)| key != "containers") else {
            return;
        };
        let (is_workload, kind) = (
            has_image(object),
            words(object["kind"].as_str().unwrap_or_default()),
        );
        let forms = forms(&Value::Null, &old[&name], new);
        for (path, held) in &self.known.paths {
            let describes_object = || {
                if is_workload {
                    has_image(held)
                } else {
                    path.len() < 3 && kind.is_subset(&words(&path.join(" ")))
                }
            };
            if !held.is_object()
                || !self.known.is_set_by_release(keys(path))
                || !describes_object()
                || self.is_spelled_out(path, held)
            {
                continue;
            }
            for (rank, form) in (0..).zip(&forms) {
                if held.get(&name).is_none() {
                    self.add(-4 - rank / 2, &join(path, &name), form);
                }
                if held.get("pod").is_none() && held.get("containers").is_some() {
                    self.add(-4 - rank / 2, &join(path, "pod"), &json!({ &name: form }));
                }
            }
        }
    }

    /// Returns whether the templates name every key of a map, so that they would also name one that it lacks.
    fn is_spelled_out(&self, path: &[String], map: &Value) -> bool {
        let entries = children(map);
        !entries.is_empty()
            && entries
                .iter()
                .all(|(key, _)| self.known.mentioned.contains(&join(path, key)))
    }
}

fn has_image(value: &Value) -> bool {
    children(value)
        .iter()
        .any(|(key, child)| key == "image" || has_image(child))
}

fn is_part_of(part: &Value, whole: &Value) -> bool {
    !is_empty(part)
        && match part {
            Value::Object(map) => map.iter().all(|(key, child)| {
                whole.get(key) == Some(child)
                    || text_of(child).is_some_and(|text| whole[key] == text)
            }),
            _ => part.is_array() && items(part).iter().all(|item| items(whole).contains(item)),
        }
}
