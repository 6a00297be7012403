//! Replays on a newer commit, and bootstrap files.

use manifests::plan::{DecidedActions, Mode, PruneMode};
use manifests::{Folder, Intent};
use model::{Collection, RefusalCode, Scope, Selector};
use serde_json::Value;

use super::Rule;
use super::case::{After, Case, CaseBuilder, Expected, path};
use super::deleting::with_duplicate_key;
use super::objects::{Kind, id_of, live};
use super::placing::built_in;
use super::tweak::tweaked;
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "RP-1",
            "a write on a tip where others moved and added documents",
            moved_documents,
        ),
        Rule::required(
            "RP-1 nothing",
            "a no-op does not revert another commit",
            no_revert,
        ),
        Rule::required(
            "RP-2",
            "a snapshot: its removals, and no second sweep",
            no_second_sweep,
        ),
        Rule::required("RP-3", "a save keeps also what changed nothing", captured),
        Rule::required(
            "RP-4",
            "the new tip is validated: a broken folder, a broken document",
            broken_tip,
        ),
        Rule::required(
            "RP-7",
            "a first write adds the bootstrap files",
            first_write,
        ),
    ]
}

/// Plans a case and returns the decided actions.
fn decided(case: &Case) -> Option<DecidedActions> {
    let mut folder = Folder::new(case.policy.folder.clone());
    let tree = case.before.tree();
    let outcome = manifests::plan(
        &mut folder,
        tree,
        &case.intents,
        &case.policy,
        Mode::Apply,
        None,
    );
    outcome.ok().map(|outcome| outcome.decided)
}

/// Objects as they were in the folder and as they are live.
struct Past {
    edited: Value,
    wanted: Value,
    gone: Value,
    same: Value,
    decided: DecidedActions,
}

/// Plans a batch with one edited, one removed and one unchanged object.
fn past(rng: &mut Rng, is_swept: bool, is_saved: bool) -> Option<Past> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.prune = PruneMode::Always;
    let kind = builder.rng.one(&Kind::PLAIN);
    let (edited, gone, same) = (
        builder.object(kind),
        builder.object(kind),
        builder.object(kind),
    );
    let wanted = tweaked(&edited, builder.rng)?;
    for value in [&edited, &gone, &same] {
        builder.put_alone(value.clone());
    }
    if is_swept {
        let collection = Collection {
            type_id: kind.served().type_id,
            scope: Scope::AllNamespaces,
            selector: Selector::everything(),
        };
        let objects = [&wanted, &same]
            .map(|value| live(value, builder.rng))
            .to_vec();
        builder.push_intent(Intent::sweep(collection, objects, Vec::new()));
    } else {
        builder.upsert(&wanted);
        builder.upsert(&same);
        builder.delete(&gone);
    }
    let case = builder.finish();
    let decided = if is_saved {
        DecidedActions::capturing(&case.intents)
    } else {
        decided(&case)?
    };
    Some(Past {
        edited,
        wanted,
        gone,
        same,
        decided,
    })
}

fn moved_documents(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, false, false)?;
    let mut builder = CaseBuilder::new(rng);
    let file = builder.path();
    builder.unrelated_documents(&file, 1);
    let at = builder.put(&file, past.edited.clone());
    let out = builder.put(&file, past.gone.clone());
    builder.put(&file, past.same);
    builder.expect_document(&at, Expected::Edited(at.index, past.wanted));
    builder.expect_document(&out, Expected::Removed(out.index, id_of(&past.gone)));
    builder.push_intent(Intent::Replay(past.decided));
    Some(builder.finish())
}

/// Another commit changed the object that the batch left unchanged.
fn no_revert(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, false, false)?;
    let theirs = tweaked(&past.same, rng)?;
    let mut builder = CaseBuilder::new(rng);
    builder.put_anywhere(theirs);
    let at = builder.put_anywhere(past.edited);
    builder.expect_document(&at, Expected::Edited(at.index, past.wanted));
    builder.push_intent(Intent::Replay(past.decided));
    Some(builder.finish())
}

fn no_second_sweep(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, true, false)?;
    let mut builder = CaseBuilder::new(rng);
    builder.policy.prune =
        builder
            .rng
            .one(&[PruneMode::Always, PruneMode::OnEvent, PruneMode::Never]);
    let file = builder.path();
    // Documents that another commit added are not swept.
    builder.unrelated_documents(&file, 2);
    let out = builder.put(&file, past.gone.clone());
    let at = builder.put_anywhere(past.edited);
    builder.expect_document(&at, Expected::Edited(at.index, past.wanted));
    if builder.policy.prune == PruneMode::Always {
        builder.expect_document(&out, Expected::Removed(out.index, id_of(&past.gone)));
    } else {
        builder.expect_retained(&past.gone);
    }
    builder.push_intent(Intent::Replay(past.decided));
    Some(builder.finish())
}

fn captured(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, false, true)?;
    let theirs = tweaked(&past.same, rng)?;
    let mut builder = CaseBuilder::new(rng);
    let back = builder.put_anywhere(theirs);
    builder.expect_document(&back, Expected::Edited(back.index, past.same));
    let at = builder.put_anywhere(past.edited);
    builder.expect_document(&at, Expected::Edited(at.index, past.wanted));
    builder.push_intent(Intent::Replay(past.decided));
    Some(builder.finish())
}

fn broken_tip(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, false, false)?;
    let mut builder = CaseBuilder::new(rng);
    if builder.rng.once_in(2) {
        builder.put_anywhere(past.edited);
        builder.file("values.yaml", "replicas: 2\n");
        builder.expect_folder_refusal();
    } else {
        let document = with_duplicate_key(&past.edited, builder.rng);
        builder.put_document_anywhere(document);
        builder.expect_refusal(&past.edited, RefusalCode::WriteBoundaryRefused);
        let out = builder.put_anywhere(past.gone.clone());
        builder.expect_document(&out, Expected::Removed(out.index, id_of(&past.gone)));
    }
    builder.push_intent(Intent::Replay(past.decided));
    Some(builder.finish())
}

fn first_write(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.bootstrap = true;
    let kind = Kind::draw(builder.rng);
    let new = builder.object(kind);
    let new = builder.upsert_new(&new);
    builder.expect_new(&built_in(&new), new);
    if builder.rng.once_in(2) {
        builder.expect_file(&path("README.md"), After::Exists);
        builder.expect_file(&path(".gittargetignore"), After::Exists);
    } else {
        let file = builder.path();
        builder.unrelated_documents(&file, 1);
    }
    Some(builder.finish())
}
