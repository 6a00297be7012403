//! Substitution tokens.

use model::RefusalCode;
use serde_json::{Value, json};

use super::Row;
use super::case::{Case, Draft};
use super::objects::{Kind, word};
use super::tweak::Tweak;
use crate::rng::Rng;

pub fn rows() -> Vec<Row> {
    vec![
        Row::promised(
            "RT-1",
            "a token that is another value live, or none; neighbours land",
            rt_1,
        ),
        Row::promised(
            "RT-2",
            "the same token live, $(VAR), and tokens in remarks",
            rt_2,
        ),
    ]
}

/// Returns a string with a random token.
fn token(rng: &mut Rng) -> String {
    let name = rng.one(&["DOMAIN", "cluster_name", "REPLICAS:=3", "x"]);
    match rng.below(3) {
        0 => format!("${{{name}}}"),
        1 => format!("{}.${{{name}}}.example.com", word(rng)),
        _ => format!("${{{name}}}-${{OTHER}}"),
    }
}

/// Sets a string field that depends on the kind.
fn put(value: &mut Value, text: Value, rng: &mut Rng) -> Option<()> {
    let at = match value["kind"].as_str()? {
        "ConfigMap" => "/data/key-0",
        "Deployment" => "/spec/template/spec/containers/0/env/0/value",
        "Service" => "/spec/selector/app",
        "Ingress" => "/spec/rules/0/host",
        "Widget" | "Zone" if rng.once_in(2) => "/spec/items/1",
        "Widget" | "Zone" => "/spec/deep/er/value",
        "ServiceAccount" => "/imagePullSecrets/1/name",
        _ => return None,
    };
    *value.pointer_mut(at)? = text;
    Some(())
}

fn rt_1(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let clean = draft.object(kind);
    let mut held = clean.clone();
    let text = token(draft.rng);
    put(&mut held, json!(text), draft.rng)?;
    let mut live = clean;
    if draft.rng.once_in(3) {
        live = Tweak::Annotate.apply(&live, draft.rng)?;
    }
    draft.put_anywhere(held);
    draft.happens(&live);
    draft.refuses(&live, RefusalCode::RenderDoesNotMatchLive);
    let other = draft.object(Kind::ConfigMap);
    let wanted = Tweak::DataAdd.apply(&other, draft.rng)?;
    let at = draft.put_anywhere(other);
    draft.edit(&at, wanted);
    Some(draft.finish())
}

fn rt_2(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let mut held = draft.object(kind);
    let literal = draft.rng.once_in(2);
    let text = if literal {
        token(draft.rng)
    } else {
        format!("$(VAR)-{}-$HOME-${{", word(draft.rng))
    };
    put(&mut held, json!(text), draft.rng)?;
    let mut wanted = Tweak::Annotate.apply(&held, draft.rng)?;
    if !literal {
        put(&mut wanted, json!(word(draft.rng)), draft.rng)?;
    }
    let at = draft.put_anywhere(held);
    draft.file("notes.md", "The ${DOMAIN} is filled in.\n");
    draft.edit(&at, wanted);
    Some(draft.finish())
}
