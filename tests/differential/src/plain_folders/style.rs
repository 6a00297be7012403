//! Edits preserve YAML style.

use serde_json::{Value, json};

use super::Rule;
use super::case::{Case, CaseBuilder, Document, Expected, Framing, path};
use super::editing::styled;
use super::objects::{Kind, TEAM, sentence, word};
use super::tweak::{Tweak, tweaked};
use super::yaml_writer::{Quote, Style};
use crate::change::AWKWARD;
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required("ST-1", "comments stay in place", commented),
        Rule::required(
            "ST-2",
            "quotes stay, and text that needs them gets them",
            quoting,
        ),
        Rule::required(
            "ST-3",
            "text in blocks stays in blocks, folded text where it breaks",
            block_scalars,
        ),
        Rule::required(
            "ST-4",
            "lists keep their indentation, new ones take it",
            list_indent,
        ),
        Rule::required("ST-5", "blank lines stay", blank_lines),
        Rule::required("ST-6", "keys keep their order", key_order),
        Rule::required(
            "ST-7",
            "byte order mark, line ends, markers, no last line end",
            file_framing,
        ),
        Rule::required(
            "ST-8",
            "other documents and files keep their bytes",
            other_documents,
        ),
        Rule::required("ST-9", "flow style is kept", flow_style),
        Rule::required(
            "ST-11 elsewhere",
            "anchors are not expanded by an edit elsewhere",
            beside_anchor,
        ),
        Rule::refusable(
            "ST-11 inside",
            "an edit of what is anchored or merged",
            inside_anchor,
        ),
        Rule::required(
            "ST-12",
            "long text is not wrapped, tags stay",
            long_and_tagged,
        ),
    ]
}

fn with(rng: &mut Rng, change: impl Fn(&mut Style)) -> Option<Style> {
    let mut style = Style::draw(rng);
    change(&mut style);
    Some(style)
}

fn commented(rng: &mut Rng) -> Option<Case> {
    let style = with(rng, |style| style.comments = true);
    styled(style, rng, |_, value, rng| tweaked(value, rng))
}

fn quoting(rng: &mut Rng) -> Option<Case> {
    let quote = rng.one(&[Quote::None, Quote::Single, Quote::Double]);
    let style = with(rng, |style| style.quote = quote);
    styled(style, rng, |kind, value, rng| {
        let mut wanted = value.clone();
        let text = rng.one(&AWKWARD);
        match kind {
            Kind::ConfigMap => wanted["data"]["key-0"] = json!(text),
            Kind::Widget | Kind::Zone => wanted["spec"]["title"] = json!(text),
            _ => wanted["metadata"]["annotations"]["example.com/owner"] = json!(text),
        }
        (wanted != *value).then_some(wanted)
    })
}

fn block_scalars(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let mut value = builder.object(Kind::ConfigMap);
    let script = format!(
        "#!/bin/sh\n# no remark\necho {}\n\nexit 0\n",
        word(builder.rng)
    );
    let config = format!("a: {}\nb:\n  - c", word(builder.rng));
    value["data"]["script"] = json!(script);
    value["data"]["config"] = json!(config);
    value["data"]["prose"] = json!(sentence(builder.rng));
    let mut wanted = value.clone();
    match builder.rng.below(3) {
        0 => wanted["data"]["script"] = json!(script.replace("exit 0", "exit 1")),
        1 => wanted["data"]["config"] = json!(format!("{config}\nmore: {}", word(builder.rng))),
        _ => wanted = Tweak::DataAdd.apply(&value, builder.rng)?,
    }
    let style = with(builder.rng, |style| style.folded = true);
    let at = builder.put_document_anywhere(Document::styled(value, style));
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn list_indent(rng: &mut Rng) -> Option<Case> {
    let style = with(rng, |style| style.flow = false);
    styled(style, rng, |kind, value, rng| match kind {
        Kind::Widget | Kind::Zone if rng.once_in(2) => {
            let mut wanted = value.clone();
            wanted["spec"]["added"] = json!([word(rng), word(rng)]);
            Some(wanted)
        }
        _ => {
            let tweak = rng.one(&[Tweak::ItemAdd, Tweak::ItemRemove, Tweak::VariableAdd]);
            tweak.apply(value, rng)
        }
    })
}

fn blank_lines(rng: &mut Rng) -> Option<Case> {
    let style = with(rng, |style| style.blanks = true);
    styled(style, rng, |_, value, rng| tweaked(value, rng))
}

fn key_order(rng: &mut Rng) -> Option<Case> {
    let style = with(rng, |style| style.shuffled = true);
    styled(style, rng, |_, value, rng| {
        let tweak = rng.one(&[Tweak::DataAdd, Tweak::Label, Tweak::Annotate, Tweak::Field]);
        tweak.apply(value, rng)
    })
}

fn file_framing(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = builder.object(kind);
    let wanted = tweaked(&value, builder.rng)?;
    let at = builder.put_anywhere(value);
    let mut yes = || builder.rng.once_in(2);
    let framing = Framing {
        marked: yes(),
        headed: yes(),
        bom: yes(),
        crlf: yes(),
        open: yes(),
        closed: yes(),
        loose: yes(),
    };
    *builder.framing(&at.path) = framing;
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn other_documents(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    for _ in 0..3 {
        builder.unrelated_files();
    }
    let kind = Kind::draw(builder.rng);
    let value = builder.object(kind);
    let wanted = tweaked(&value, builder.rng)?;
    let file = builder.path();
    builder.unrelated_documents(&file, 1);
    let at = builder.put(&file, value);
    builder.unrelated_documents(&file, 2);
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn flow_style(rng: &mut Rng) -> Option<Case> {
    let style = with(rng, |style| {
        style.flow = true;
        style.comments = false;
    });
    if rng.once_in(2) {
        return styled(style, rng, |_, value, rng| tweaked(value, rng));
    }
    // A whole document as JSON.
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = builder.object(kind);
    let wanted = tweaked(&value, builder.rng)?;
    // Some characters end a line of YAML and not one of JSON.
    let text = serde_json::to_string_pretty(&value)
        .ok()
        .filter(|text| text.is_ascii())?;
    let at = builder.put_document_anywhere(Document {
        spread: 2,
        ..Document::written(value, format!("{text}\n"))
    });
    builder.edit(&at, wanted);
    Some(builder.finish())
}

/// A document with anchors, aliases and a merge key.
fn anchored(name: &str, rng: &mut Rng) -> Document {
    let [image, level, extra, app, note] = [(); 5].map(|()| word(rng));
    let text = format!(
        "apiVersion: example.com/v1alpha1
kind: Widget
metadata:
  name: {name}
  namespace: {TEAM}
spec:
  base: &base # shared
    image: {image}
    level: {level}
  # built upon it
  one:
    <<: *base
    extra: {extra}
  two: *base
  labels: &labels {{app: {app}}}
  more:
    labels: *labels
    note: {note}
"
    );
    let base = json!({"image": image, "level": level});
    let value = json!({
        "apiVersion": "example.com/v1alpha1", "kind": "Widget",
        "metadata": {"name": name, "namespace": TEAM},
        "spec": {
            "base": base, "one": {"image": image, "level": level, "extra": extra}, "two": base,
            "labels": {"app": app}, "more": {"labels": {"app": app}, "note": note},
        },
    });
    Document {
        spread: 3,
        ..Document::written(value, text)
    }
}

fn change_anchored(rng: &mut Rng, change: fn(&mut Value, &mut Rng) -> Option<()>) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let name = builder.name("anchored");
    let document = anchored(&name, builder.rng);
    let mut wanted = document.value.clone();
    change(&mut wanted["spec"], builder.rng)?;
    let at = builder.put_document_anywhere(document);
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn beside_anchor(rng: &mut Rng) -> Option<Case> {
    change_anchored(rng, |spec, rng| {
        match rng.below(4) {
            0 => spec["one"]["extra"] = json!(word(rng)),
            1 => spec["more"]["note"] = json!(word(rng)),
            2 => spec["one"]["other"] = json!(word(rng)),
            _ => spec["added"] = json!({"text": sentence(rng)}),
        }
        Some(())
    })
}

fn inside_anchor(rng: &mut Rng) -> Option<Case> {
    change_anchored(rng, |spec, rng| {
        let new = json!(word(rng));
        match rng.below(6) {
            0 => {
                for part in ["base", "one", "two"] {
                    spec[part]["image"] = new.clone();
                }
            }
            1 => spec["base"]["image"] = new,
            2 => spec["two"]["level"] = new,
            3 => spec["one"]["image"] = new,
            4 => drop(spec.as_object_mut()?.remove("two")),
            _ => drop(spec["one"].as_object_mut()?.remove("level")),
        }
        Some(())
    })
}

fn long_and_tagged(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let name = builder.name("tagged");
    let long: Vec<String> = (0..30).map(|_| word(builder.rng)).collect();
    let (long, short) = (long.join(" "), word(builder.rng));
    let text = format!(
        "apiVersion: v1
kind: ConfigMap
metadata: {{name: {name}, namespace: {TEAM}}}
data:
  count: !!str 12
  long: {long}
  short: {short}
"
    );
    let value = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": TEAM},
        "data": {"count": "12", "long": long, "short": short},
    });
    let mut wanted = value.clone();
    match builder.rng.below(3) {
        0 => wanted["data"]["short"] = json!(word(builder.rng)),
        1 => wanted["data"]["long"] = json!(format!("{long} {}", word(builder.rng))),
        _ => wanted["metadata"]["labels"] = json!({"team": word(builder.rng)}),
    }
    let at = builder.put_document(&path("tagged.yaml"), Document::written(value, text));
    builder.upsert(&wanted);
    builder.expect_document(&at, Expected::Edited(at.index, wanted));
    Some(builder.finish())
}
