//! Paths rendered by placement templates.

use serde_json::Value;

use super::Rule;
use super::case::{Case, CaseBuilder, path};
use super::objects::{Kind, TEAM, object, word};
use super::placing::{key_of, new_object};
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required("PL-7 PL-9", "templates of every variable", all_variables),
        Rule::required("PL-10", "invalid file names are escaped", escaped_names),
        Rule::required(
            "PL-11",
            "an empty segment disappears, an empty value does not",
            empty_segments,
        ),
    ]
}

/// One part of a template, with what it renders for an object.
fn part(value: &Value, kind: Kind, rng: &mut Rng) -> (String, String) {
    let served = kind.served();
    let name = value["metadata"]["name"].as_str().unwrap_or_default();
    let team = value
        .pointer("/metadata/labels/team")
        .and_then(Value::as_str);
    let namespaced = kind.is_namespaced();
    let of = |variable: &str, text: &str| (format!("{{{variable}}}"), text.to_owned());
    match rng.below(11) {
        0 => of("name", name),
        1 => of("namespace", if namespaced { TEAM } else { "_cluster" }),
        2 => of(
            "namespace|_global",
            if namespaced { TEAM } else { "_global" },
        ),
        3 => of("resource", &served.type_id.resource),
        4 => of("version", &served.version),
        5 => of("kind", &served.kind),
        6 => of("kindLower", &served.kind.to_lowercase()),
        7 => of("scope", if namespaced { "namespaced" } else { "cluster" }),
        8 => of("label:team", team.unwrap_or("_unlabeled")),
        9 => of("label:team|none-of.them", team.unwrap_or("none-of.them")),
        _ => of("label:app.kubernetes.io/missing", "_unlabeled"),
    }
}

fn all_variables(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = new_object(&mut builder, kind);
    let mut template = String::new();
    let mut rendered = String::new();
    for segment in 0..2 + builder.rng.below(3) {
        if segment > 0 {
            template.push('/');
            rendered.push('/');
        }
        for index in 0..1 + builder.rng.below(2) {
            if index > 0 || builder.rng.once_in(4) {
                template.push_str("x-");
                rendered.push_str("x-");
            }
            let (variable, text) = part(&value, kind, builder.rng);
            template.push_str(&variable);
            rendered.push_str(&text);
        }
    }
    let (end, rendered_end) = builder.rng.one(&[
        (".yaml", ".yaml"),
        (".yml", ".yml"),
        ("{sensitiveSuffix}", ".yaml"),
    ]);
    template.push_str(end);
    rendered.push_str(rendered_end);
    let key = key_of(kind);
    builder.place(&[(key.as_str(), template.as_str())], None);
    builder.expect_new(&path(&rendered), value);
    Some(builder.finish())
}

fn escaped_names(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let stem = word(builder.rng);
    let owned = |(name, file): (&str, &str)| (name.to_owned(), file.to_owned());
    let (name, file) = match builder.rng.below(5) {
        0 => (format!("system:{stem}"), format!("system%3A{stem}")),
        1 => (format!("{stem}:a:b"), format!("{stem}%3Aa%3Ab")),
        2 => owned(builder.rng.one(&[
            ("nul", "%6Eul"),
            ("kustomization", "%6Bustomization"),
            ("lpt1.x", "%6Cpt1.x"),
        ])),
        3 => (format!("{stem}|*"), format!("{stem}%7C%2A")),
        _ => (format!("{stem}.v1"), format!("{stem}.v1")),
    };
    let value = object(Kind::ClusterRole, &name, builder.rng);
    let value = builder.upsert_new(&value);
    let file = path(&format!(
        "_cluster/rbac.authorization.k8s.io/clusterroles/{file}.yaml"
    ));
    builder.expect_new(&file, value);
    Some(builder.finish())
}

fn empty_segments(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = new_object(&mut builder, kind);
    let name = value["metadata"]["name"].as_str()?.to_owned();
    let team = value
        .pointer("/metadata/labels/team")
        .and_then(Value::as_str);
    let team = team.unwrap_or_default().to_owned();
    let group = kind.served().type_id.group;
    let slash = |text: &str| match text {
        "" => String::new(),
        text => format!("{text}/"),
    };
    let (template, rendered) = match builder.rng.below(3) {
        0 => (
            "{group}/all/{name}.yaml",
            format!("{}all/{name}.yaml", slash(&group)),
        ),
        1 => (
            "{label:team|}/{name}.yaml",
            format!("{}{name}.yaml", slash(&team)),
        ),
        _ => ("{label:team|}-{name}.yaml", format!("{team}-{name}.yaml")),
    };
    let key = key_of(kind);
    builder.place(&[(key.as_str(), template)], None);
    builder.expect_new(&path(&rendered), value);
    Some(builder.finish())
}
