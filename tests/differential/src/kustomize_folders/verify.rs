//! Verifies a case: [`check_plan`] checks the written files, and [`check_oracle`] what kustomize builds from them.

use std::collections::{BTreeMap, BTreeSet};

use manifests::plan::{FileContent, FolderVerdict, Mode, Outcome};
use manifests::{Decision, Folder, Intent};
use model::{FilesInMemory, Refusal, ResourceId};
use serde_json::Value;

use super::builder::ROOT;
use super::case::{Case, Event, Expect, LiveChange, Supplier, as_live};
use crate::kustomize::archive::Files;
use crate::kustomize::oracle::Answer;
use crate::kustomize::ours;
use crate::plain_folders::objects::id_of;
use crate::plain_folders::verify::patch::{self, Shown};
use crate::plain_folders::verify::{form, measure, text};

/// Extra changed lines allowed per edit, for the parts of an image or a new entry.
const SLACK: usize = 6;
/// The `target` of a delete patch, with its group, kind, name and namespace.
const TARGET_LINES: usize = 5;

/// The files after planning, and the changes that were written or refused.
#[derive(Debug)]
pub struct Planned {
    pub after: Files,
    pub landed: Vec<Event>,
    pub refused: Vec<(Event, Refusal)>,
}

/// Plans a case and compares the bytes.
pub fn check_plan(case: &Case) -> Result<Planned, String> {
    let before = ours::tree(&case.files)?;
    let intents: Vec<Intent> = case.events.iter().map(|it| it.intent.clone()).collect();
    let mut known = Folder::new(case.policy.folder.clone());
    let outcome = plan(case, &before, &intents, Mode::Apply, &mut known)?;
    if let FolderVerdict::Refused(issues) = &outcome.folder {
        return Err(format!("the folder is refused: {issues:?}"));
    }
    let (landed, refused) = partition_events(case, &outcome)?;
    let after = committed(&case.files, &outcome)?;
    if landed.is_empty() && after != case.files {
        return Err(format!(
            "a refused edit writes:\n{}",
            shown(&outcome, &before)
        ));
    }
    compare(case, &landed, &after).map_err(|it| format!("{it}:\n{}", shown(&outcome, &before)))?;
    check_expectations(&refused, &landed, || shown(&outcome, &before))?;
    preview(case, &outcome, &after, &mut known)?;
    check_idempotent(case, &landed, &after, &mut known)?;
    Ok(Planned {
        after,
        landed,
        refused,
    })
}

/// Compares kustomize's build of the edited folder with the live objects.
pub fn check_oracle(case: &Case, planned: &Planned, after: Answer) -> Result<(), String> {
    let is_built = !case.is_plain || !planned.landed.is_empty();
    let mut after = match after {
        Err(error) if is_built => return Err(format!("kustomize does not build it: {error}")),
        Err(_) => return Ok(()),
        Ok(after) => after,
    };
    after.iter_mut().for_each(as_live);
    let mut expected = case.before.clone();
    let mut created = Vec::new();
    for event in &planned.landed {
        let id = id_of(event.change.object());
        match &event.change {
            LiveChange::Update { is, .. } => {
                let object = expected.iter_mut().find(|object| id_of(object) == id);
                *object.ok_or("an object that changes is not there")? = is.clone();
            }
            LiveChange::Delete(_) => expected.retain(|object| id_of(object) != id),
            LiveChange::Create(value) => created.push(value.clone()),
        }
    }
    let is_new = |object: &Value| created.iter().any(|new| id_of(new) == id_of(object));
    let (come, rest): (Vec<Value>, Vec<Value>) = after.into_iter().partition(is_new);
    let by_id = |mut objects: Vec<Value>| {
        objects.sort_by_key(id_of);
        objects
    };
    let (mut come, created) = (by_id(come), by_id(created));
    for (built, live) in come.iter_mut().zip(&created) {
        drop_added_metadata(built, live);
    }
    if !alike(&come, &created) {
        return Err("a new object renders differently from the live one".to_owned());
    }
    for (found, wanted) in rest.iter().zip(&expected) {
        if !measure::same(found, wanted) {
            return Err(format!("kustomize builds\n{found}\nand live is\n{wanted}"));
        }
    }
    (rest.len() == expected.len())
        .then_some(())
        .ok_or_else(|| format!("{} objects are built, not {}", rest.len(), expected.len()))
}

/// Removes the labels and annotations that a new object gets only when it is applied. Selectors and lists stay.
fn drop_added_metadata(built: &mut Value, live: &Value) {
    for (key, below) in built.as_object_mut().into_iter().flatten() {
        let (Some(metadata), "metadata") = (below.as_object_mut(), key.as_str()) else {
            drop_added_metadata(below, &live[key]);
            continue;
        };
        for map in ["labels", "annotations"] {
            let live = &live[key][map];
            if live.is_null() {
                metadata.remove(map);
            } else if let Some(Value::Object(pairs)) = metadata.get_mut(map) {
                pairs.retain(|name, _| live.get(name).is_some());
            }
        }
    }
    if let Some(fields) = built.as_object_mut() {
        let is_made = |key: &str| key == "metadata" && live.get(key).is_none();
        fields.retain(|key, value| {
            !is_made(key) || value.as_object().is_none_or(|it| !it.is_empty())
        });
    }
}

fn alike(one: &[Value], other: &[Value]) -> bool {
    let pairs = one.iter().zip(other);
    one.len() == other.len()
        && pairs
            .into_iter()
            .all(|(one, other)| measure::same(one, other))
}

fn plan(
    case: &Case,
    files: &FilesInMemory,
    intents: &[Intent],
    mode: Mode,
    folder: &mut Folder,
) -> Result<Outcome, String> {
    manifests::plan(folder, files.tree(), intents, &case.policy, mode, None)
        .map_err(|error| error.to_string())
}

/// Applies the edits, as a commit would.
fn committed(before: &Files, outcome: &Outcome) -> Result<Files, String> {
    let mut after = before.clone();
    for edit in &outcome.edits {
        let path = edit.path.as_str();
        if !path.starts_with(&format!("{ROOT}/")) {
            return Err(format!("{path} is outside of the folder"));
        }
        match &edit.content {
            FileContent::Plain(bytes) => drop(after.insert(path.to_owned(), bytes.clone())),
            FileContent::Removed => drop(after.remove(path)),
            FileContent::Encrypted(_) => return Err(format!("{path} is encrypted")),
        }
    }
    Ok(after)
}

/// The written changes and the refused ones.
type Sorted = (Vec<Event>, Vec<(Event, Refusal)>);

fn partition_events(case: &Case, outcome: &Outcome) -> Result<Sorted, String> {
    let decisions: BTreeMap<&ResourceId, &Decision> = outcome
        .decisions
        .iter()
        .map(|it| (&it.id, &it.decision))
        .collect();
    let (mut landed, mut refused) = (Vec::new(), Vec::new());
    for event in &case.events {
        let id = id_of(event.change.object());
        let decision = decisions.get(&id).ok_or(format!("{id} is not decided"))?;
        match decision {
            Decision::Refused(refusal) => {
                refused.push((event.clone(), Refusal::clone(refusal)));
            }
            _ => landed.push(event.clone()),
        }
    }
    Ok((landed, refused))
}

fn check_expectations(
    refused: &[(Event, Refusal)],
    landed: &[Event],
    shown: impl Fn() -> String,
) -> Result<(), String> {
    for (event, refusal) in refused {
        let id = id_of(event.change.object());
        match event.expect {
            Expect::Written(_) => return Err(format!("{id} is refused: {refusal}")),
            Expect::Refused(Some(issue)) if refusal.issue != Some(issue) => {
                return Err(format!("{id} is refused for another reason: {refusal:?}"));
            }
            Expect::Refused(_) | Expect::WrittenOrRefused(_) => {}
        }
    }
    let lands = landed
        .iter()
        .find(|it| matches!(it.expect, Expect::Refused(_)));
    match lands {
        Some(event) => {
            let id = id_of(event.change.object());
            Err(format!("{id} is not refused:\n{}", shown()))
        }
        None => Ok(()),
    }
}

/// Checks which files changed, how many lines changed, and that comments were kept.
fn compare(case: &Case, landed: &[Event], after: &Files) -> Result<(), String> {
    let mut budget = 0;
    let mut gone = 0;
    let mut new_files = 0;
    for event in landed {
        match &event.change {
            LiveChange::Update { was, is } if measure::same(was, is) => {}
            LiveChange::Update { was, is } => {
                let lines = measure::lines(was, is);
                budget += lines + SLACK;
                gone += lines;
            }
            LiveChange::Create(_) => {
                let is_restored = matches!(event.expect, Expect::Written(Supplier::DeletePatch));
                budget += SLACK + if is_restored { TARGET_LINES } else { 0 };
                new_files += 1;
            }
            LiveChange::Delete(value) => {
                let lines = measure::lines(value, &Value::Object(serde_json::Map::new()));
                budget += lines + SLACK;
                gone += lines;
            }
        }
    }
    let paths: BTreeSet<&String> = case.files.keys().chain(after.keys()).collect();
    for path in paths {
        let (old, new) = (case.files.get(path), after.get(path));
        if old == new {
            continue;
        }
        let may_change = case.may_change.contains(path);
        if old.is_none() && new_files > 0 && !may_change {
            new_files -= 1;
            new_text(case, new).map_err(|it| format!("{path}: {it}"))?;
            continue;
        }
        let allows_any_file = case.allows_any_file && !path.contains("/patch-");
        if !allows_any_file && !may_change {
            return Err(format!("{path} changes"));
        }
        let (Some(old), Some(new)) = (old, new) else {
            continue;
        };
        let (old, new) = (utf8(old), utf8(new));
        let distance = text::distance(&old, &new);
        budget = budget
            .checked_sub(distance)
            .ok_or_else(|| format!("{path} changes in {distance} lines"))?;
        let lost = comments(&old)
            .filter(|comment| !new.contains(comment))
            .count();
        if lost > gone {
            return Err(format!("{path} loses {lost} comments"));
        }
        if is_kustomization(path) {
            is_kept(&old, &new).map_err(|it| format!("{path}: {it}"))?;
        }
    }
    Ok(())
}

fn is_kustomization(path: &str) -> bool {
    path.ends_with("/Kustomization") || path.contains("/kustomization.")
}

/// Checks that a kustomization keeps its quotes, flow style, indentation and key order. Empty lists are exempt.
fn is_kept(old: &str, new: &str) -> Result<(), String> {
    let has_form = |line: &&str| !line.split(" #").next().unwrap_or_default().ends_with("[]");
    let old: Vec<&str> = old.lines().filter(has_form).collect();
    let old = old.join("\n");
    let read = |text: &str| serde_yaml::from_str::<Value>(text).map_err(|it| it.to_string());
    form::keeps(&old, new, &read(&old)?, &read(new)?)
}

fn new_text(case: &Case, new: Option<&Vec<u8>>) -> Result<(), String> {
    let text = utf8(new.map_or(&[], Vec::as_slice));
    match case.new_text {
        Some((part, is_there)) if text.contains(part) != is_there => Err(format!(
            "the presence of {part} should be {is_there}:\n{text}"
        )),
        _ => Ok(()),
    }
}

fn comments(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter_map(|line| {
        let at = line.find("# remark ")?;
        Some(line[at..].trim_end())
    })
}

fn utf8(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn shown(outcome: &Outcome, before: &FilesInMemory) -> String {
    outcome
        .diff(before.tree())
        .unwrap_or_else(|error| error.to_string())
}

/// Checks that a preview with reordered intents and a cached folder equals the applied plan.
fn preview(
    case: &Case,
    outcome: &Outcome,
    after: &Files,
    known: &mut Folder,
) -> Result<(), String> {
    let before = ours::tree(&case.files)?;
    let mut intents: Vec<Intent> = case.events.iter().map(|it| it.intent.clone()).collect();
    intents.reverse();
    let middle = intents.len() / 2;
    intents.rotate_left(middle);
    let preview = plan(case, &before, &intents, Mode::Preview, known)?;
    if preview != *outcome {
        return Err(format!(
            "the preview shows\n{}\nbut the plan writes\n{}\n{:?}\n{:?}",
            shown(&preview, &before),
            shown(outcome, &before),
            preview.decisions,
            outcome.decisions
        ));
    }
    let diff = shown(&preview, &before);
    for (path, shown) in patch::apply(&before, &diff).map_err(|it| format!("preview: {it}"))? {
        let text = after.get(path.as_str()).map(|bytes| utf8(bytes));
        if shown != Shown::Text(text) {
            return Err(format!("preview: {diff} does not show {path}"));
        }
    }
    Ok(())
}

/// Checks that planning again changes nothing.
fn check_idempotent(
    case: &Case,
    landed: &[Event],
    after: &Files,
    known: &mut Folder,
) -> Result<(), String> {
    let intents: Vec<Intent> = landed.iter().map(|it| it.intent.clone()).collect();
    let after = ours::tree(after)?;
    let again = plan(case, &after, &intents, Mode::Apply, known)?;
    if let Some(refusal) = again.refusals().next() {
        return Err(format!("a second plan refuses a written object: {refusal}"));
    }
    again
        .is_empty()
        .then_some(())
        .ok_or_else(|| format!("a second plan is not empty:\n{}", shown(&again, &after)))
}
