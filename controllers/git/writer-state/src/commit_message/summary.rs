//! Says in one line what a commit or a pull request changes.

use manifests::field_changes::FieldChange;
use model::{Operation, ResourceId};

use super::inert;

/// The longest line that commitlint's conventional rules accept.
pub(crate) const MAX_LINE: usize = 100;
/// How many objects or fields are named before they are only counted.
const NAMED: usize = 3;

/// One changed object.
#[derive(Debug, Clone, Copy)]
pub struct Changed<'a> {
    pub id: &'a ResourceId,
    pub operation: Operation,
    pub fields: &'a [FieldChange],
    /// Its kind, if an object of another kind has the same name.
    pub kind: Option<&'a str>,
    /// Whether it gets the values back that it had before its last commit.
    pub is_rollback: bool,
}

/// Returns a Conventional Commits subject, such as `chore(shop): set web's image to web:1.4`.
pub(crate) fn subject(objects: &[Changed<'_>]) -> String {
    prefix(objects) + &summary(objects)
}

/// Gives a Conventional Commits message without a scope that of another one.
pub fn with_scope_of(message: &str, other: &str) -> Option<String> {
    let (prefix, _) = other.lines().next()?.split_once(": ")?;
    let (scope, _) = prefix.split_once('(')?.1.split_once(')')?;
    let (kind, rest) = message.split_once(": ")?;
    let kind = kind.trim_end_matches("()");
    kind.chars()
        .all(char::is_alphabetic)
        .then(|| format!("{kind}({}): {rest}", inert::text(scope)))
}

/// Returns the most detailed phrase that fits into the subject.
pub(super) fn summary(objects: &[Changed<'_>]) -> String {
    let mut phrases = Vec::new();
    let is_rollback = objects.iter().all(|object| object.is_rollback);
    let operation = common(objects.iter().map(|object| object.operation));
    match (objects, operation) {
        ([only], Some(Operation::Update)) => {
            let kind = only.kind.map(|kind| format!("{kind} ")).unwrap_or_default();
            phrases = field_phrases(
                &format!("{kind}{}", short_name(only.id)),
                only.fields,
                is_rollback,
            );
        }
        (several, Some(Operation::Update)) => phrases.extend(same_change(several, is_rollback)),
        ([_, _], None) => phrases.extend(listed(objects.chunks(1).map(summary))),
        _ => {}
    }
    let verb = match operation {
        Some(Operation::Create) => "create",
        Some(Operation::Update) if is_rollback => "roll back",
        Some(Operation::Update) => "update",
        Some(Operation::Delete) => "delete",
        None => "change",
    };
    let names = objects
        .iter()
        .map(|Changed { id, .. }| format!("{}/{}", id.type_id.resource, id.name));
    phrases.extend(listed(names).map(|names| format!("{verb} {names}")));
    let room = MAX_LINE - prefix(objects).len();
    let fitting = phrases
        .iter()
        .map(|it| inert::text(it))
        .find(|it| it.len() <= room && !it.ends_with('.'));
    let plural = if objects.len() == 1 { "" } else { "s" };
    fitting.unwrap_or_else(|| format!("{verb} {} resource{plural}", objects.len()))
}

/// Returns the parts of `change PATH from OLD to NEW`, each text of the cluster in the given form.
pub(crate) fn field_parts(field: &FieldChange, quoted: fn(&str) -> String) -> Vec<String> {
    let (verb, from, to) = match field.operation {
        Operation::Create => ("add", "from", "as"),
        Operation::Update => ("change", "from", "to"),
        Operation::Delete => ("remove", "with the value", "to"),
    };
    let parts = [
        (verb, Some(field.path.as_str())),
        (from, inert::value(field.old.as_deref())),
        (to, inert::value(field.new.as_deref())),
    ];
    parts
        .into_iter()
        .filter_map(|(word, text)| Some(format!("{word} {}", quoted(text?))))
        .collect()
}

/// Returns the name of an object, without the content hash of a generated ConfigMap.
fn short_name(id: &ResourceId) -> &str {
    let stem = kustomize::stem_of(id.name.as_str());
    stem.filter(|_| &*id.type_id.resource == "configmaps")
        .unwrap_or(id.name.as_str())
}

fn prefix(objects: &[Changed<'_>]) -> String {
    match common(objects.iter().map(|object| &object.id.namespace)) {
        Some(Some(namespace)) => format!("chore({namespace}): "),
        _ => "chore: ".to_owned(),
    }
}

/// Returns `NAME to VALUE`, if the value is shown.
fn setting(field: &FieldChange) -> Option<String> {
    let value = inert::value(field.new.as_deref().filter(|_| field.part_of.is_none()))?;
    Some(format!("{} to {value}", field.name))
}

/// Describes objects that all get one value, as from a chart or an `images` entry.
fn same_change(objects: &[Changed<'_>], is_rollback: bool) -> Option<String> {
    let only_setting = |object: &Changed<'_>| match object.fields {
        [only] => setting(only),
        _ => None,
    };
    let setting = common(objects.iter().map(only_setting))??;
    let names = listed(objects.iter().map(|object| format!("{}'s", object.id.name)))?;
    Some(format!(
        "{} {names} {setting}",
        if is_rollback { "roll back" } else { "set" }
    ))
}

fn field_phrases(object: &str, fields: &[FieldChange], is_rollback: bool) -> Vec<String> {
    let settings: Option<Vec<_>> = fields.iter().map(setting).collect();
    let set = if is_rollback { "roll back" } else { "set" };
    let verb = match common(fields.iter().map(|it| it.operation)) {
        Some(Operation::Create) if is_rollback => "restore",
        Some(Operation::Update) | None if is_rollback => "roll back",
        Some(Operation::Create) => "add",
        Some(Operation::Delete) => "remove",
        Some(Operation::Update) | None => "change",
    };
    let names = listed(
        fields
            .iter()
            .map(|field| field.part_of.as_ref().unwrap_or(&field.name).clone()),
    );
    let phrases = [
        settings
            .and_then(listed)
            .map(|it| format!("{set} {object}'s {it}")),
        names.map(|it| format!("{verb} {object}'s {it}")),
        (fields.len() > 1).then(|| format!("{verb} {} fields of {object}", fields.len())),
    ];
    phrases.into_iter().flatten().collect()
}

/// Returns `a, b and c`; `None` for no item or too many.
pub(super) fn listed(items: impl IntoIterator<Item = String>) -> Option<String> {
    let mut items = Vec::from_iter(items);
    items.dedup();
    match items.split_last().filter(|_| items.len() <= NAMED)? {
        (only, []) => Some(only.clone()),
        (last, rest) => Some(format!("{} and {last}", rest.join(", "))),
    }
}

pub(super) fn common<T: PartialEq>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.all(|it| it == first).then_some(first)
}
