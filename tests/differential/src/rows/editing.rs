//! An object with a document is edited in it.

use manifests::Intent;
use serde_json::{Value, json};

use super::Row;
use super::case::{Case, Draft, Page, Sheet, path};
use super::hand::Style;
use super::objects::{Kind, TEAM, container, live, number, word};
use super::tweak::{Tweak, some};
use crate::rng::Rng;

pub fn rows() -> Vec<Row> {
    vec![
        Row::promised(
            "ED-1",
            "edited where its document is, whatever placement says",
            ed_1,
        ),
        Row::promised("ED-2", "any change of an ordinary object", ed_2),
        Row::promised("ED-2 image", "kubectl set image", |rng| {
            one(Tweak::Image, rng)
        }),
        Row::promised("ED-2 labels", "kubectl label and annotate", |rng| {
            let tweak = rng.one(&[
                Tweak::Label,
                Tweak::Unlabel,
                Tweak::Annotate,
                Tweak::Unannotate,
            ]);
            one(tweak, rng)
        }),
        Row::promised("ED-2 data", "values and keys of a ConfigMap", |rng| {
            let tweak = rng.one(&[Tweak::DataValue, Tweak::DataAdd, Tweak::DataRemove]);
            one(tweak, rng)
        }),
        Row::allowed(
            "ED-2 anything",
            "any change of a custom object, however odd",
            |rng| one(Tweak::Anything, rng),
        ),
        Row::promised(
            "ED-3",
            "what live lacks goes, what the server owns or fills in stays",
            ed_3,
        ),
        Row::promised(
            "ED-4",
            "kubectl scale changes the count and nothing else",
            |rng| one(Tweak::Replicas, rng),
        ),
        Row::promised(
            "ED-6",
            "the right document, although one before it goes",
            ed_6,
        ),
        Row::promised(
            "ED-7",
            "what says the same is not written, however it is spelled",
            ed_7,
        ),
        Row::promised(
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
        Row::promised(
            "ED-8 rename",
            "a container is renamed and one is added",
            ed_8_rename,
        ),
        Row::promised("ED-9", "the first edit of a document of ours", ed_9),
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
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let value = draft.object(kind);
    let wanted = change(kind, &value, draft.rng)?;
    draft.surroundings();
    let at = draft.put_sheet_anywhere(Sheet::styled(value, style));
    draft.edit(&at, wanted);
    Some(draft.finish())
}

fn ed_1(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let value = draft.object(kind);
    let wanted = some(&value, draft.rng)?;
    let served = kind.served();
    let key = format!("{}/{}", served.api_version(), served.type_id.resource);
    match draft.rng.below(3) {
        0 => draft.place(&[(key.as_str(), "declared/{namespace}/{name}.yaml")], None),
        1 => draft.place(
            &[("v1/secrets", "{namespace}/{name}.sops.yaml")],
            Some("all/{kindLower}-{name}.yaml"),
        ),
        _ => {}
    }
    draft.surroundings();
    let at = draft.put_anywhere(value);
    draft.edit(&at, wanted);
    Some(draft.finish())
}

fn ed_2(rng: &mut Rng) -> Option<Case> {
    styled(None, rng, |_, value, rng| some(value, rng))
}

fn ed_3(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let mut value = draft.object(kind);
    // Server-owned fields in a document are kept, whatever their live values.
    let uid = word(draft.rng);
    value["metadata"]["uid"] = json!(uid);
    if draft.rng.once_in(2) {
        value["metadata"]["creationTimestamp"] = Value::Null;
    }
    if draft.rng.once_in(2) {
        value["status"] = json!({"phase": word(draft.rng)});
    }
    let mut wanted = value.clone();
    value["metadata"]["annotations"]["example.com/gone"] = json!(word(draft.rng));
    if let Some(spec) = value.get_mut("spec").and_then(Value::as_object_mut) {
        spec.insert("goneToo".to_owned(), json!({"a": number(draft.rng)}));
    }
    if draft.rng.once_in(2) {
        wanted = some(&wanted, draft.rng)?;
    }
    let at = draft.put_anywhere(value);
    let mut happened = wanted.clone();
    if let Some(map) = happened.as_object_mut() {
        map.remove("status");
    }
    let object = live(&happened, draft.rng);
    draft.intends(Intent::Upsert(object));
    draft.becomes(&at, Page::Edited(at.index, wanted));
    Some(draft.finish())
}

fn ed_6(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let file = draft.path();
    let first = Kind::draw(draft.rng);
    let second = Kind::draw(draft.rng);
    let (gone, value) = (draft.object(first), draft.object(second));
    let wanted = some(&value, draft.rng)?;
    let count = draft.rng.below(2);
    draft.bystanders(&file, count);
    let out = draft.put(&file, gone.clone());
    draft.bystanders(&file, count);
    let at = draft.put(&file, value);
    draft.goes(&gone);
    draft.edit(&at, wanted);
    draft.becomes(&out, Page::Removed(out.index, super::objects::id_of(&gone)));
    Some(draft.finish())
}

fn ed_7(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.surroundings();
    for _ in 0..1 + draft.rng.below(4) {
        let kind = Kind::draw(draft.rng);
        let value = draft.object(kind);
        draft.put_anywhere(value.clone());
        draft.happens(&value);
    }
    Some(draft.finish())
}

fn ed_8_rename(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let value = draft.object(Kind::Deployment);
    let mut wanted = value.clone();
    let name = word(draft.rng);
    let added = container(&word(draft.rng), draft.rng);
    let containers = wanted
        .pointer_mut("/spec/template/spec/containers")?
        .as_array_mut()?;
    let at = draft.rng.below(containers.len());
    containers[at]["name"] = json!(name);
    if draft.rng.once_in(2) {
        containers.push(added);
    }
    let at = draft.put_anywhere(value);
    draft.edit(&at, wanted);
    Some(draft.finish())
}

/// Edits a document in the canonical style of new documents.
fn ed_9(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let value = draft.object(kind);
    let wanted = some(&value, draft.rng)?;
    let object = value.as_object()?;
    let text = manifests::yaml::canonical(object);
    let file = path(&format!("{TEAM}/of-ours.yaml"));
    let at = draft.put_sheet(&file, Sheet::written(value, text));
    draft.edit(&at, wanted);
    Some(draft.finish())
}
