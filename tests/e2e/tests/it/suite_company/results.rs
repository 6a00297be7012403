//! Counts results: each field that a person has changed has exactly one, which agrees with Git and the cluster.
//!
//! The writes come from the test's own steps and its own watches, and not from the operator's rows.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{Context as _, Result};
use serde_json::Value;

use super::action::{Action, Route};
use super::cluster::{Event, Fields, Objects, items, text};
use super::site::Site;

/// A person's write of one object.
struct Write<'a> {
    event: &'a Event,
    /// `None` for a creation.
    before: Option<&'a Fields>,
}

/// What a write has done to one field, each scalar as `PATH=VALUE`.
struct Change<'a> {
    object: &'a str,
    added: Vec<&'a String>,
    removed: Vec<&'a String>,
}

impl Change<'_> {
    fn shows_in(&self, fields: Option<&Fields>) -> bool {
        let has = |scalar: &&String| fields.is_some_and(|fields| fields.contains(*scalar));
        self.added.iter().all(has) && !self.removed.iter().any(has)
    }

    fn is_rendered_in(&self, objects: &Objects) -> bool {
        // A render leaves out the default count.
        let with_count = |fields: &Fields| {
            let has_count = fields.iter().any(|it| it.starts_with(".spec.replicas="));
            let default = (!has_count).then(|| ".spec.replicas=1".to_owned());
            Fields::from_iter(fields.iter().cloned().chain(default))
        };
        // An edit of a generated ConfigMap gives it another hash.
        let (start, _) = self.object.rsplit_once('-').unwrap_or((self.object, ""));
        let is_renamed = |name: &str| start.starts_with("ConfigMap/") && name.starts_with(start);
        let renamed = objects.iter().find(|(name, _)| is_renamed(name));
        let fields = objects.get(self.object).or(renamed.map(|it| it.1));
        self.shows_in(fields.map(with_count).as_ref())
    }
}

impl<'a> Write<'a> {
    /// Returns the scalars that it has added and removed. A created or deleted object is one field.
    fn changes(&self) -> BTreeMap<&'a str, Change<'a>> {
        static NONE: Fields = Fields::new();
        let is_whole = self.before.is_none() || self.event.fields.is_none();
        let before = self.before.unwrap_or(&NONE);
        let after = self.event.fields.as_ref().unwrap_or(&NONE);

        let mut changes = BTreeMap::new();
        for scalar in before.symmetric_difference(after) {
            let path = scalar.split('=').next().filter(|_| !is_whole);
            let change = changes.entry(path.unwrap_or_default()).or_insert(Change {
                object: &self.event.object,
                added: Vec::new(),
                removed: Vec::new(),
            });
            match after.contains(scalar) {
                true => change.added.push(scalar),
                false => change.removed.push(scalar),
            }
        }
        changes
    }
}

/// Returns the writes of an action's steps, each of which ran between two resourceVersions.
fn writes_of<'a>(action: &Action, steps: &[Range<u64>], history: &'a [Event]) -> Vec<Write<'a>> {
    let (mut states, mut writes) = (BTreeMap::new(), Vec::<Write>::new());
    // The Namespace is not covered.
    let is_own = |it: &&Event| it.namespace == action.name && !it.object.starts_with("Namespace/");
    for event in history.iter().filter(is_own) {
        let after = event.fields.as_ref();
        let before = states.insert(&event.object, after).flatten();
        let Some(step) = steps.iter().find(|it| it.contains(&event.version)) else {
            continue;
        };
        // No step undoes itself, so that is the applier.
        let is_revert = writes.iter().any(|own| {
            own.event.object == event.object
                && step.contains(&own.event.version)
                && own.before == after
        });
        if before != after && !is_revert && !event.is_generated() {
            writes.push(Write { event, before });
        }
    }
    writes
}

/// Returns whether the name of a field in a view stands for a path of [`Fields`]. A mask stands for any key.
fn covers(name: &str, path: &str) -> bool {
    let part = regex::Regex::new(r#"\["([^"]*)"\]|\[name="([^"]*)"[^\]]*\]|\[[^\]]*\]|\.[^.\[]*"#)
        .unwrap();
    let pattern = part.captures_iter(name).map(|step| {
        let text = match (step.get(1), step.get(2)) {
            (Some(key), _) => format!(".{}", key.as_str()),
            (_, Some(item)) => format!("[{}]", item.as_str()),
            _ if step[0].starts_with('[') => "[*]".to_owned(),
            _ => step[0].to_owned(),
        };
        regex::escape(&text).replace(r"\*", ".*")
    });
    let pattern = format!(r"^{}($|[.\[])", String::from_iter(pattern));
    regex::Regex::new(&pattern).unwrap().is_match(path)
}

/// Describes the first field whose result is missing, repeated or not true. Nothing is pending.
pub(super) fn miscounted(
    site: &Site,
    (action, steps): (&Action, &[Range<u64>]),
    history: &[Event],
    live: &Objects,
) -> Result<Option<String>> {
    // The manual promises that such a field has no result.
    if action.is_excluded {
        return Ok(None);
    }
    let changes: Value =
        serde_json::from_str(&site.run(action, None, "kubectl get gitchanges -o json")?)?;
    let (writes, mut renders) = (writes_of(action, steps, history), Renders::default());

    for (position, write) in writes.iter().enumerate() {
        let (object, version) = (&write.event.object, write.event.version);
        let rows = items(&changes["items"])
            .filter(|it| text(&it["spec"]["resourceVersion"]) == version.to_string());
        let results = Vec::from_iter(rows.flat_map(|row| items(&row["status"]["fields"])));
        let later = writes[position + 1..]
            .iter()
            .filter(|it| it.event.object == *object);
        let rewritten = BTreeSet::from_iter(later.flat_map(|it| it.changes().into_keys()));

        for (path, change) in write.changes() {
            let is_its =
                |result: &&&Value| covers(result["field"].as_str().unwrap_or_default(), path);
            let is_rewritten = rewritten.contains(path)
                || rewritten.contains("")
                || (path.is_empty() && !rewritten.is_empty());
            let problem = match Vec::from_iter(results.iter().filter(is_its))[..] {
                [result] => {
                    let in_git = renders.contradiction(site, action, &change, result)?;
                    let in_cluster = contradiction(&change, result, live).filter(|_| !is_rewritten);
                    in_git.or(in_cluster).map(|why| format!("{why}: {result}"))
                }
                ref found => Some(format!("it has {} results", found.len())),
            };
            if let Some(problem) = problem {
                return Ok(Some(format!("{object} {path} at {version}: {problem}")));
            }
        }
    }
    Ok(None)
}

fn contradiction(change: &Change<'_>, result: &Value, live: &Objects) -> Option<&'static str> {
    let has_ended = matches!(
        text(&result["result"]).as_str(),
        "Reverted" | "Replaced" | "Undone"
    );
    match (has_ended, change.shows_in(live.get(change.object))) {
        (true, true) => Some("its value is live"),
        (false, false) => Some("its value is not live"),
        _ => None,
    }
}

/// What each commit renders for one action.
#[derive(Default)]
struct Renders(BTreeMap<String, Objects>);

impl Renders {
    fn contradiction(
        &mut self,
        site: &Site,
        action: &Action,
        change: &Change<'_>,
        result: &Value,
    ) -> Result<Option<&'static str>> {
        // A merge squashes the commits of a pull request, and a replaced value may have been replaced within its commit.
        let is_committed = result["state"] == "Pushed" && result["result"] != "Replaced";
        if !is_committed || site.route == Route::PullRequests {
            return Ok(None);
        }
        let commit = result["commit"].as_str().context("no commit")?;
        if !self.0.contains_key(commit) {
            site.company
                .run(&format!("git switch --quiet --detach {commit}"))?;
            let rendered = site.render(action);
            site.company.run("git switch --quiet main")?;
            self.0.insert(commit.to_owned(), rendered?);
        }
        Ok((!change.is_rendered_in(&self.0[commit])).then_some("its commit does not render it"))
    }
}
