//! Plans a case again: as a preview in another order, as a replay, and on its own result.

use std::collections::BTreeSet;

use manifests::plan::{FileContent, Mode, Outcome};
use manifests::{Folder, Intent};
use model::{FilesInMemory, ResourceId};

use super::patch::{self, Shown};
use super::{committed, plan, text_of};
use crate::plain_folders::case::{Case, Keys};
use crate::plain_folders::keyring;

/// `known` is the cached folder from the first plan.
pub(super) fn all(
    case: &Case,
    outcome: &Outcome,
    after: &FilesInMemory,
    mut known: Option<Folder>,
) -> Result<(), String> {
    preview(case, outcome, after, &mut known)?;
    // Each of these costs as much as the case itself, so cases alternate between them.
    match case.number % 2 {
        0 => replay(case, outcome, after),
        _ => check_idempotent(case, after, &mut known),
    }
}

/// Reorders the intents if their order is irrelevant.
fn shuffled(intents: &[Intent]) -> Vec<Intent> {
    let mut intents = intents.to_vec();
    if is_unordered(&intents) {
        intents.reverse();
        let middle = intents.len() / 2;
        intents.rotate_left(middle);
    }
    intents
}

/// Whether no object is named twice, so that the order has no meaning.
fn is_unordered(intents: &[Intent]) -> bool {
    let mut seen: BTreeSet<ResourceId> = BTreeSet::new();
    intents.iter().all(|intent| match intent {
        Intent::Upsert(object) => seen.insert(object.id().clone()),
        Intent::Remove { id } => seen.insert(id.clone()),
        Intent::Sweep { objects, .. } => objects
            .iter()
            .all(|object| seen.insert(object.id().clone())),
        Intent::Replay(_) => false,
    })
}

/// Compares two outcomes. Encrypted files are compared by plaintext, since data keys differ.
fn same(case: &Case, files: &FilesInMemory, one: &Outcome, other: &Outcome) -> Result<(), String> {
    if case.keys == Keys::None {
        let equal = one == other;
        return equal
            .then_some(())
            .ok_or_else(|| format!("{one:?} is not {other:?}"));
    }
    if one.decisions != other.decisions || one.retained != other.retained {
        return Err(format!("{:?} is not {:?}", one.decisions, other.decisions));
    }
    let (one, other) = (committed(files, one)?, committed(files, other)?);
    same_files(&one, &other)
}

fn same_files(one: &FilesInMemory, other: &FilesInMemory) -> Result<(), String> {
    if one.files.paths() != other.files.paths() {
        return Err("other files".to_owned());
    }
    for path in one.files.paths() {
        let (one, other) = (text_of(one, &path), text_of(other, &path));
        if one == other {
            continue;
        }
        let open = |text: Option<String>| text.as_deref().and_then(keyring::open);
        let (one, other) = (open(one), open(other));
        let equal = one.is_some() && one == other;
        if !equal {
            return Err(format!("{path} differs"));
        }
    }
    Ok(())
}

/// Checks that a preview with reordered intents and a cached folder equals the applied plan.
fn preview(
    case: &Case,
    outcome: &Outcome,
    after: &FilesInMemory,
    known: &mut Option<Folder>,
) -> Result<(), String> {
    let intents = shuffled(&case.intents);
    let shown = plan(case, &case.before, &intents, Mode::Preview, known)?;
    same(case, &case.before, outcome, &shown).map_err(|what| format!("preview: {what}"))?;
    let tree = case.before.tree();
    let diff = shown.diff(tree).map_err(|error| error.to_string())?;
    let shown = patch::apply(&case.before, &diff).map_err(|what| format!("preview: {what}"))?;
    let edited: BTreeSet<_> = outcome.edits.iter().map(|edit| &edit.path).collect();
    if shown.keys().collect::<BTreeSet<_>>() != edited {
        return Err(format!("preview: {diff} shows other files than {edited:?}"));
    }
    for edit in &outcome.edits {
        let hidden = edit.held_secret || matches!(edit.content, FileContent::Encrypted(_));
        let right = match &shown[&edit.path] {
            Shown::Hidden => hidden,
            Shown::Text(text) => !hidden && *text == text_of(after, &edit.path),
        };
        if !right {
            return Err(format!("preview: {diff} does not show {}", edit.path));
        }
    }
    Ok(())
}

/// Checks that replaying the decided actions without a cached folder gives the same files.
fn replay(case: &Case, outcome: &Outcome, after: &FilesInMemory) -> Result<(), String> {
    let intents = [Intent::Replay(outcome.decided.clone())];
    let replayed = plan(case, &case.before, &intents, Mode::Apply, &mut None)?;
    same_files(&committed(&case.before, &replayed)?, after)
        .map_err(|what| format!("replay: {what}"))
}

/// Checks that planning again changes nothing.
fn check_idempotent(
    case: &Case,
    after: &FilesInMemory,
    known: &mut Option<Folder>,
) -> Result<(), String> {
    let again = plan(case, after, &case.intents, Mode::Apply, known)?;
    if again.is_empty() {
        return Ok(());
    }
    let diff = again
        .diff(after.tree())
        .map_err(|error| error.to_string())?;
    Err(format!("a second plan is not empty:\n{diff}"))
}
