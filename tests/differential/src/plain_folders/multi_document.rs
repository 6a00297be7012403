//! Files of several documents.

use model::RefusalCode;

use super::Rule;
use super::case::{Case, CaseBuilder, Expected, path};
use super::deleting::with_duplicate_key;
use super::objects::{Kind, id_of};
use super::placing::built_in;
use super::tweak::{Tweak, tweaked};
use super::yaml_writer::{Style, write};
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "MD-1",
            "an edit of one document leaves the rest of the file",
            one_edit,
        ),
        Rule::required(
            "MD-2",
            "a non-manifest document refuses the folder",
            non_manifest,
        ),
        Rule::required(
            "MD-3",
            "edits, removals and new documents in one file",
            mixed_batch,
        ),
        Rule::required(
            "MD-4",
            "a document that nobody can edit keeps its bytes",
            not_editable,
        ),
        Rule::required("MD-5", "one separator, in the way of the file", appended),
    ]
}

fn one_edit(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let file = builder.path();
    let (before, behind) = (builder.rng.below(3), builder.rng.below(3));
    builder.unrelated_documents(&file, before);
    let kind = Kind::draw(builder.rng);
    let value = builder.object(kind);
    let wanted = tweaked(&value, builder.rng)?;
    let at = builder.put(&file, value);
    builder.unrelated_documents(&file, behind + usize::from(before == 0));
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn non_manifest(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let value = builder.object(Kind::ConfigMap);
    let wanted = Tweak::DataAdd.apply(&value, builder.rng)?;
    let is_impure = builder.rng.once_in(2);
    let gap = builder.rng.one(&["just: data\n", "- a list\n"]);
    let file = path("gap.yaml");
    if is_impure {
        let style = Style::draw(builder.rng);
        let written = write(value.as_object()?, style, 0, builder.rng);
        let text = format!("{}---\n{gap}", written.text);
        builder.file("gap.yaml", &text);
        builder.upsert(&wanted);
        builder.expect_folder_refusal();
        return Some(builder.finish());
    }
    // A file of manifests only is accepted.
    let at = builder.put(&file, value);
    builder.unrelated_documents(&file, 1);
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn mixed_batch(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let file = path("bundle.yaml");
    builder.place(&[("v1/configmaps", "bundle.yaml")], None);
    for _ in 0..2 + builder.rng.below(5) {
        let kind = Kind::draw(builder.rng);
        let value = builder.object(kind);
        let at = builder.put(&file, value.clone());
        match builder.rng.below(3) {
            0 => {
                builder.delete(&value);
                builder.expect_document(&at, Expected::Removed(at.index, id_of(&value)));
            }
            1 => {
                let wanted = tweaked(&value, builder.rng)?;
                builder.edit(&at, wanted);
            }
            _ => {}
        }
    }
    if builder.rng.once_in(2) {
        // A file that ends in an unterminated block scalar cannot be appended to.
        builder.framing(&file).open = false;
        builder.framing(&file).closed = false;
        let new = builder.object(Kind::ConfigMap);
        let new = builder.upsert_new(&new);
        builder.expect_new(&file, new);
    }
    Some(builder.finish())
}

fn not_editable(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let new = builder.object(Kind::ConfigMap);
    let file = built_in(&new);
    let broken = builder.object(Kind::ConfigMap);
    let document = with_duplicate_key(&broken, builder.rng);
    let at = builder.put_document(&file, document);
    let edited = builder.rng.once_in(2);
    if edited {
        let wanted = Tweak::DataAdd.apply(&broken, builder.rng)?;
        builder.upsert(&wanted);
        builder.expect_refusal(&broken, RefusalCode::WriteBoundaryRefused);
        builder.expect_document(&at, Expected::Kept(at.index));
    }
    let new = builder.upsert_new(&new);
    builder.expect_new(&file, new);
    Some(builder.finish())
}

fn appended(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.place(&[("v1/configmaps", "bundle.yaml")], None);
    let file = path("bundle.yaml");
    let count = 1 + builder.rng.below(3);
    builder.unrelated_documents(&file, count);
    let created = 1 + builder.rng.below(3);
    let mut arrived = std::collections::BTreeMap::new();
    for _ in 0..created {
        let new = builder.object(Kind::ConfigMap);
        let new = builder.upsert_new(&new);
        arrived.insert(id_of(&new), new);
    }
    for new in arrived.into_values() {
        builder.expect_new(&file, new);
    }
    Some(builder.finish())
}
