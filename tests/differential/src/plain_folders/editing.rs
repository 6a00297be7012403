//! An object with a document is edited in it.

use manifests::Intent;
use serde_json::{Value, json};

use super::Rule;
use super::case::{Case, CaseBuilder, Document, Expected, path};
use super::objects::{Kind, TEAM, container, live, number, word};
use super::tweak::{Tweak, tweaked};
use super::yaml_writer::Style;
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "ED-1",
            "edited where its document is, whatever placement says",
            in_place,
        ),
        Rule::required("ED-2", "any change of an ordinary object", any_change),
        Rule::required("ED-2 image", "kubectl set image", |rng| {
            one(Tweak::Image, rng)
        }),
        Rule::required("ED-2 labels", "kubectl label and annotate", |rng| {
            let tweak = rng.one(&[
                Tweak::Label,
                Tweak::Unlabel,
                Tweak::Annotate,
                Tweak::Unannotate,
            ]);
            one(tweak, rng)
        }),
        Rule::required("ED-2 data", "values and keys of a ConfigMap", |rng| {
            let tweak = rng.one(&[Tweak::DataValue, Tweak::DataAdd, Tweak::DataRemove]);
            one(tweak, rng)
        }),
        Rule::refusable(
            "ED-2 anything",
            "any change of a custom object, however odd",
            |rng| one(Tweak::Anything, rng),
        ),
        Rule::required(
            "ED-3",
            "removed fields are deleted, server-owned ones kept",
            removed_fields,
        ),
        Rule::required(
            "ED-4",
            "kubectl scale changes the count and nothing else",
            |rng| one(Tweak::Replicas, rng),
        ),
        Rule::required(
            "ED-6",
            "the right document, although one before it goes",
            after_removal,
        ),
        Rule::required("ED-7", "equal values are not rewritten", unchanged),
        Rule::required(
            "ED-8",
            "items of a list are added, taken out, changed and moved",
            |rng| {
                let tweak = rng.one(&[
                    Tweak::ItemAdd,
                    Tweak::ItemRemove,
                    Tweak::ItemField,
                    Tweak::ItemOrder,
                    Tweak::Variable,
                    Tweak::VariableAdd,
                    Tweak::VariableRemove,
                ]);
                one(tweak, rng)
            },
        ),
        Rule::required(
            "ED-8 rename",
            "a container is renamed and one is added",
            renamed_container,
        ),
        Rule::required(
            "ED-9",
            "the first edit of a document of ours",
            canonical_style,
        ),
    ]
}

/// One document somewhere, and one change of its object.
pub(super) fn one(tweak: Tweak, rng: &mut Rng) -> Option<Case> {
    styled(None, rng, |_, value, rng| tweak.apply(value, rng))
}

/// One document in a given style somewhere, and one change of its object.
pub(super) fn styled(
    style: Option<Style>,
    rng: &mut Rng,
    change: impl Fn(Kind, &Value, &mut Rng) -> Option<Value>,
) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = builder.object(kind);
    let wanted = change(kind, &value, builder.rng)?;
    builder.unrelated_files();
    let at = builder.put_document_anywhere(Document::styled(value, style));
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn in_place(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = builder.object(kind);
    let wanted = tweaked(&value, builder.rng)?;
    let served = kind.served();
    let key = format!("{}/{}", served.api_version(), served.type_id.resource);
    match builder.rng.below(3) {
        0 => builder.place(&[(key.as_str(), "declared/{namespace}/{name}.yaml")], None),
        1 => builder.place(
            &[("v1/secrets", "{namespace}/{name}.sops.yaml")],
            Some("all/{kindLower}-{name}.yaml"),
        ),
        _ => {}
    }
    builder.unrelated_files();
    let at = builder.put_anywhere(value);
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn any_change(rng: &mut Rng) -> Option<Case> {
    styled(None, rng, |_, value, rng| tweaked(value, rng))
}

fn removed_fields(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let mut value = builder.object(kind);
    // Server-owned fields in a document are kept, whatever their live values.
    let uid = word(builder.rng);
    value["metadata"]["uid"] = json!(uid);
    if builder.rng.once_in(2) {
        value["metadata"]["creationTimestamp"] = Value::Null;
    }
    if builder.rng.once_in(2) {
        value["status"] = json!({"phase": word(builder.rng)});
    }
    let mut wanted = value.clone();
    value["metadata"]["annotations"]["example.com/gone"] = json!(word(builder.rng));
    if let Some(spec) = value.get_mut("spec").and_then(Value::as_object_mut) {
        spec.insert("goneToo".to_owned(), json!({"a": number(builder.rng)}));
    }
    if builder.rng.once_in(2) {
        wanted = tweaked(&wanted, builder.rng)?;
    }
    let at = builder.put_anywhere(value);
    let mut happened = wanted.clone();
    if let Some(map) = happened.as_object_mut() {
        map.remove("status");
    }
    let object = live(&happened, builder.rng);
    builder.push_intent(Intent::whole(object));
    builder.expect_document(&at, Expected::Edited(at.index, wanted));
    Some(builder.finish())
}

fn after_removal(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let file = builder.path();
    let first = Kind::draw(builder.rng);
    let second = Kind::draw(builder.rng);
    let (gone, value) = (builder.object(first), builder.object(second));
    let wanted = tweaked(&value, builder.rng)?;
    let count = builder.rng.below(2);
    builder.unrelated_documents(&file, count);
    let out = builder.put(&file, gone.clone());
    builder.unrelated_documents(&file, count);
    let at = builder.put(&file, value);
    builder.delete(&gone);
    builder.edit(&at, wanted);
    builder.expect_document(
        &out,
        Expected::Removed(out.index, super::objects::id_of(&gone)),
    );
    Some(builder.finish())
}

fn unchanged(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    for _ in 0..1 + builder.rng.below(4) {
        let kind = Kind::draw(builder.rng);
        let value = builder.object(kind);
        builder.put_anywhere(value.clone());
        builder.upsert(&value);
    }
    Some(builder.finish())
}

fn renamed_container(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let value = builder.object(Kind::Deployment);
    let mut wanted = value.clone();
    let name = word(builder.rng);
    let added = container(&word(builder.rng), builder.rng);
    let containers = wanted
        .pointer_mut("/spec/template/spec/containers")?
        .as_array_mut()?;
    let at = builder.rng.below(containers.len());
    containers[at]["name"] = json!(name);
    if builder.rng.once_in(2) {
        containers.push(added);
    }
    let at = builder.put_anywhere(value);
    builder.edit(&at, wanted);
    Some(builder.finish())
}

/// Edits a document in the canonical style of new documents.
fn canonical_style(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = builder.object(kind);
    let wanted = tweaked(&value, builder.rng)?;
    let object = value.as_object()?;
    let text = yaml::canonical(object);
    let file = path(&format!("{TEAM}/of-ours.yaml"));
    let at = builder.put_document(&file, Document::written(value, text));
    builder.edit(&at, wanted);
    Some(builder.finish())
}
