//! Replays on a newer commit, and bootstrap files.

use manifests::plan::{DecidedActions, Mode, PruneMode};
use manifests::{Folder, Intent};
use model::{Collection, RefusalCode, Scope, Selector};
use serde_json::Value;

use super::Row;
use super::case::{After, Case, Draft, Page, path};
use super::deleting::twice;
use super::objects::{Kind, id_of, live};
use super::placing::built_in;
use super::tweak::some;
use crate::rng::Rng;

pub fn rows() -> Vec<Row> {
    vec![
        Row::promised(
            "RP-1",
            "a write on a tip where others moved and added documents",
            rp_1,
        ),
        Row::promised(
            "RP-1 nothing",
            "what changed nothing does not revert what others did",
            rp_1_nothing,
        ),
        Row::promised(
            "RP-2",
            "a snapshot: its removals, and no second sweep",
            rp_2,
        ),
        Row::promised("RP-3", "a save keeps also what changed nothing", rp_3),
        Row::promised(
            "RP-4",
            "the tip is judged: a broken folder, a broken document",
            rp_4,
        ),
        Row::promised(
            "RP-7",
            "a first write brings the files that introduce a folder",
            rp_7,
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
    let mut draft = Draft::new(rng);
    draft.policy.prune = PruneMode::Always;
    let kind = draft.rng.one(&Kind::PLAIN);
    let (edited, gone, same) = (draft.object(kind), draft.object(kind), draft.object(kind));
    let wanted = some(&edited, draft.rng)?;
    for value in [&edited, &gone, &same] {
        draft.put_alone(value.clone());
    }
    if is_swept {
        let collection = Collection {
            type_id: kind.served().type_id,
            scope: Scope::AllNamespaces,
            selector: Selector::everything(),
        };
        let objects = [&wanted, &same]
            .map(|value| live(value, draft.rng))
            .to_vec();
        draft.intends(Intent::Sweep {
            collection,
            objects,
            protected: Vec::new(),
        });
    } else {
        draft.happens(&wanted);
        draft.happens(&same);
        draft.goes(&gone);
    }
    let case = draft.finish();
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

fn rp_1(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, false, false)?;
    let mut draft = Draft::new(rng);
    let file = draft.path();
    draft.bystanders(&file, 1);
    let at = draft.put(&file, past.edited.clone());
    let out = draft.put(&file, past.gone.clone());
    draft.put(&file, past.same);
    draft.becomes(&at, Page::Edited(at.index, past.wanted));
    draft.becomes(&out, Page::Removed(out.index, id_of(&past.gone)));
    draft.intends(Intent::Replay(past.decided));
    Some(draft.finish())
}

/// Another commit changed the object that the batch left unchanged.
fn rp_1_nothing(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, false, false)?;
    let theirs = some(&past.same, rng)?;
    let mut draft = Draft::new(rng);
    draft.put_anywhere(theirs);
    let at = draft.put_anywhere(past.edited);
    draft.becomes(&at, Page::Edited(at.index, past.wanted));
    draft.intends(Intent::Replay(past.decided));
    Some(draft.finish())
}

fn rp_2(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, true, false)?;
    let mut draft = Draft::new(rng);
    draft.policy.prune = draft
        .rng
        .one(&[PruneMode::Always, PruneMode::OnEvent, PruneMode::Never]);
    let file = draft.path();
    // Documents that another commit added are not swept.
    draft.bystanders(&file, 2);
    let out = draft.put(&file, past.gone.clone());
    let at = draft.put_anywhere(past.edited);
    draft.becomes(&at, Page::Edited(at.index, past.wanted));
    if draft.policy.prune == PruneMode::Always {
        draft.becomes(&out, Page::Removed(out.index, id_of(&past.gone)));
    } else {
        draft.retains(&past.gone);
    }
    draft.intends(Intent::Replay(past.decided));
    Some(draft.finish())
}

fn rp_3(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, false, true)?;
    let theirs = some(&past.same, rng)?;
    let mut draft = Draft::new(rng);
    let back = draft.put_anywhere(theirs);
    draft.becomes(&back, Page::Edited(back.index, past.same));
    let at = draft.put_anywhere(past.edited);
    draft.becomes(&at, Page::Edited(at.index, past.wanted));
    draft.intends(Intent::Replay(past.decided));
    Some(draft.finish())
}

fn rp_4(rng: &mut Rng) -> Option<Case> {
    let past = past(rng, false, false)?;
    let mut draft = Draft::new(rng);
    if draft.rng.once_in(2) {
        draft.put_anywhere(past.edited);
        draft.file("values.yaml", "replicas: 2\n");
        draft.refuses_folder();
    } else {
        let sheet = twice(&past.edited, draft.rng);
        draft.put_sheet_anywhere(sheet);
        draft.refuses(&past.edited, RefusalCode::WriteBoundaryRefused);
        let out = draft.put_anywhere(past.gone.clone());
        draft.becomes(&out, Page::Removed(out.index, id_of(&past.gone)));
    }
    draft.intends(Intent::Replay(past.decided));
    Some(draft.finish())
}

fn rp_7(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.policy.bootstrap = true;
    let kind = Kind::draw(draft.rng);
    let new = draft.object(kind);
    let new = draft.arrives(&new);
    draft.comes(&built_in(&new), new);
    if draft.rng.once_in(2) {
        draft.host_limiter(&path("README.md"), After::There);
        draft.host_limiter(&path(".gittargetignore"), After::There);
    } else {
        let file = draft.path();
        draft.bystanders(&file, 1);
    }
    Some(draft.finish())
}
