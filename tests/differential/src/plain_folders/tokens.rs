//! Substitution tokens.

use model::RefusalCode;
use serde_json::{Value, json};

use super::Rule;
use super::case::{Case, CaseBuilder};
use super::objects::{Kind, word};
use super::tweak::Tweak;
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "RT-1",
            "a token that is another value live, or none; neighbours land",
            substituted,
        ),
        Rule::required(
            "RT-2",
            "the same token live, $(VAR), and tokens in notes",
            not_substituted,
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

fn substituted(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let clean = builder.object(kind);
    let mut held = clean.clone();
    let text = token(builder.rng);
    put(&mut held, json!(text), builder.rng)?;
    let mut live = clean;
    if builder.rng.once_in(3) {
        live = Tweak::Annotate.apply(&live, builder.rng)?;
    }
    builder.put_anywhere(held);
    builder.upsert(&live);
    builder.expect_refusal(&live, RefusalCode::RenderDoesNotMatchLive);
    let other = builder.object(Kind::ConfigMap);
    let wanted = Tweak::DataAdd.apply(&other, builder.rng)?;
    let at = builder.put_anywhere(other);
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn not_substituted(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let mut held = builder.object(kind);
    let literal = builder.rng.once_in(2);
    let text = if literal {
        token(builder.rng)
    } else {
        format!("$(VAR)-{}-$HOME-${{", word(builder.rng))
    };
    put(&mut held, json!(text), builder.rng)?;
    let mut wanted = Tweak::Annotate.apply(&held, builder.rng)?;
    if !literal {
        put(&mut wanted, json!(word(builder.rng)), builder.rng)?;
    }
    let at = builder.put_anywhere(held);
    builder.file("notes.md", "The ${DOMAIN} is filled in.\n");
    builder.edit(&at, wanted);
    Some(builder.finish())
}
