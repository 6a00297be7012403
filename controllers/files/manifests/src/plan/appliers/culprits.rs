//! Names what gives a supplied field its value, so that its editor knows where to change it.

use kustomize::fidelity::first_variable;
use model::{Culprit, Edit, FieldName, FieldPath, RefusedField};
use serde_json::Value;

use crate::Policy;
use crate::text_check::scalars;

/// Describes the fields of an edit that are not written. Returns none if one of them is the whole object.
pub(super) fn of_fields<'f>(
    fields: impl Iterator<Item = &'f FieldPath>,
    rendered: &Value,
    edit: &Edit,
    policy: &Policy,
) -> Vec<RefusedField> {
    let describe = |field: &FieldPath| RefusedField {
        name: FieldName::without_substituted_key(field, rendered),
        culprit: variable(field, rendered, edit, policy).or_else(|| label(field, rendered)),
    };
    let describe_part = |field: &FieldPath| field.parent().map(|_| describe(field));
    Option::from_iter(fields.map(describe_part)).unwrap_or_default()
}

fn variable(field: &FieldPath, rendered: &Value, edit: &Edit, policy: &Policy) -> Option<Culprit> {
    // Any text of a Secret's document may be secret.
    let texts = scalars(field.get(rendered).filter(|_| !edit.is_sensitive())?);
    let name = texts.iter().find_map(|text| first_variable(text))?;

    let mut builds = policy.sharing.iter().flat_map(|sharing| &sharing.builds);
    let build = builds.find(|build| Some(&build.owner) == edit.applier());
    let sources = match build.map(|build| &build.overrides) {
        Some(own) if own.variables.contains_key(name) => {
            vec!["postBuild.substitute of its Kustomization".to_owned()]
        }
        Some(own) => own.variable_sources.clone(),
        None => Vec::new(),
    };
    Some(Culprit::Variable {
        name: name.to_owned(),
        sources,
    })
}

fn label(field: &FieldPath, rendered: &Value) -> Option<Culprit> {
    let is_label = field.parent()?.key() == Some("labels");
    let mut public = field.clone();
    public.cut_substituted_key(rendered);
    let key = field.key().filter(|_| is_label && public == *field)?;
    Some(Culprit::Label(key.to_owned()))
}
