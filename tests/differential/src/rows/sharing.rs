//! Files of several documents.

use model::RefusalCode;

use super::Row;
use super::case::{Case, Draft, Page, path};
use super::deleting::twice;
use super::hand::{Style, write};
use super::objects::{Kind, id_of};
use super::placing::built_in;
use super::tweak::{Tweak, some};
use crate::rng::Rng;

pub fn rows() -> Vec<Row> {
    vec![
        Row::promised(
            "MD-1",
            "an edit of one document leaves the rest of the file",
            md_1,
        ),
        Row::promised("MD-2", "a non-manifest document refuses the folder", md_2),
        Row::promised(
            "MD-3",
            "edits, removals and new documents in one file",
            md_3,
        ),
        Row::promised(
            "MD-4",
            "a document that nobody can edit keeps its bytes",
            md_4,
        ),
        Row::promised("MD-5", "one separator, in the way of the file", md_5),
    ]
}

fn md_1(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let file = draft.path();
    let (before, behind) = (draft.rng.below(3), draft.rng.below(3));
    draft.bystanders(&file, before);
    let kind = Kind::draw(draft.rng);
    let value = draft.object(kind);
    let wanted = some(&value, draft.rng)?;
    let at = draft.put(&file, value);
    draft.bystanders(&file, behind + usize::from(before == 0));
    draft.edit(&at, wanted);
    Some(draft.finish())
}

fn md_2(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let value = draft.object(Kind::ConfigMap);
    let wanted = Tweak::DataAdd.apply(&value, draft.rng)?;
    let is_impure = draft.rng.once_in(2);
    let gap = draft.rng.one(&["just: data\n", "- a list\n"]);
    let file = path("gap.yaml");
    if is_impure {
        let style = Style::draw(draft.rng);
        let written = write(value.as_object()?, style, 0, draft.rng);
        let text = format!("{}---\n{gap}", written.text);
        draft.file("gap.yaml", &text);
        draft.happens(&wanted);
        draft.refuses_folder();
        return Some(draft.finish());
    }
    // A file of manifests only is accepted.
    let at = draft.put(&file, value);
    draft.bystanders(&file, 1);
    draft.edit(&at, wanted);
    Some(draft.finish())
}

fn md_3(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let file = path("bundle.yaml");
    draft.place(&[("v1/configmaps", "bundle.yaml")], None);
    for _ in 0..2 + draft.rng.below(5) {
        let kind = Kind::draw(draft.rng);
        let value = draft.object(kind);
        let at = draft.put(&file, value.clone());
        match draft.rng.below(3) {
            0 => {
                draft.goes(&value);
                draft.becomes(&at, Page::Removed(at.index, id_of(&value)));
            }
            1 => {
                let wanted = some(&value, draft.rng)?;
                draft.edit(&at, wanted);
            }
            _ => {}
        }
    }
    if draft.rng.once_in(2) {
        // A file that ends in an unterminated block scalar cannot be appended to.
        draft.framing(&file).open = false;
        draft.framing(&file).closed = false;
        let new = draft.object(Kind::ConfigMap);
        let new = draft.arrives(&new);
        draft.comes(&file, new);
    }
    Some(draft.finish())
}

fn md_4(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let new = draft.object(Kind::ConfigMap);
    let file = built_in(&new);
    let broken = draft.object(Kind::ConfigMap);
    let sheet = twice(&broken, draft.rng);
    let at = draft.put_sheet(&file, sheet);
    let edited = draft.rng.once_in(2);
    if edited {
        let wanted = Tweak::DataAdd.apply(&broken, draft.rng)?;
        draft.happens(&wanted);
        draft.refuses(&broken, RefusalCode::WriteBoundaryRefused);
        draft.becomes(&at, Page::Kept(at.index));
    }
    let new = draft.arrives(&new);
    draft.comes(&file, new);
    Some(draft.finish())
}

fn md_5(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.place(&[("v1/configmaps", "bundle.yaml")], None);
    let file = path("bundle.yaml");
    let count = 1 + draft.rng.below(3);
    draft.bystanders(&file, count);
    let news = 1 + draft.rng.below(3);
    let mut arrived = std::collections::BTreeMap::new();
    for _ in 0..news {
        let new = draft.object(Kind::ConfigMap);
        let new = draft.arrives(&new);
        arrived.insert(id_of(&new), new);
    }
    for new in arrived.into_values() {
        draft.comes(&file, new);
    }
    Some(draft.finish())
}
