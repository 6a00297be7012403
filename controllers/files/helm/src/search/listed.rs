//! Writes and removes whole objects as items of a list in the values, such as `extraObjects`.
//!
//! The name of a list is only a hint. A render must show that the item gives the object, and changes nothing else.

use manifests::plan::{wanted_whole, without_defaults};
use manifests::text_check::adds_template;
use model::fields::copy_fields;
use model::{Edit, FieldPath};
use serde_json::Value;

use super::change::{Change, Guess, Removal, is_ours};
use super::goal::Goal;
use super::known::Known;
use super::path::{Path, children, dotted, get, items, join, keys};
use super::reason::Reason;
use super::render::{Key, Random, Render, at};
use super::trial::Renders;
use super::{Access, FieldOutcome, Found, Obstacle, Request, Verdict};
use crate::{Failure, RenderRequest, Values};

/// The most lists that are tried for one object.
const MAX_LISTS: usize = 6;

const HAS_TEMPLATE: &str =
    "it has a `{{`, a `${` or a secret reference, which the chart or an applier could fill in";

/// What a search does with its edits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Purpose {
    /// It finds the values behind their fields.
    Fields,
    /// The same, and it looks first at the item of an object that the values list.
    FieldsAndItems,
    /// It adds an item for each object, or updates that of one which is not deployed yet.
    WriteItems,
    RemoveItems,
}

/// Returns the path of the list, the position and the object of the first item that `is_it` accepts. A list inside of
/// another is not searched.
pub fn listed_item(
    values: &Value,
    is_it: &dyn Fn(&Value) -> bool,
) -> Option<(Vec<String>, usize, Value)> {
    if let Value::Array(all) = values {
        let objects = all
            .iter()
            .enumerate()
            .filter_map(|(at, item)| Some((at, object_of(item)?)));
        let (position, object) = objects.into_iter().find(|(_, it)| is_it(it))?;
        return Some((Path::new(), position, object));
    }

    children(values).into_iter().find_map(|(key, child)| {
        let (list, position, item) = listed_item(child, is_it)?;
        Some(([vec![key], list].concat(), position, item))
    })
}

/// An item is an object, or the text of one.
fn object_of(item: &Value) -> Option<Value> {
    let object = match item.as_str() {
        Some(text) if text.contains("apiVersion") => {
            let [only] = <[Value; 1]>::try_from(yaml::values(text).ok()?).ok()?;
            only
        }
        _ => item.clone(),
    };
    Some(object).filter(is_manifest)
}

/// Returns an object in the form of the item that it replaces.
fn item_like(old: &Value, object: &Value) -> Value {
    let text = old
        .as_str()
        .and_then(|it| yaml::edit(it, &[(0, object)]).ok());
    text.map_or_else(|| object.clone(), Value::from)
}

/// Returns a list with a new object in each form that a chart may take, that of its other items first.
fn with_new_item(list: &[Value], object: &Value) -> [Value; 2] {
    let text = object.as_object().map(yaml::canonical).into();
    let mut forms = [object.clone(), text];
    if list.iter().any(Value::is_string) {
        forms.reverse();
    }
    forms.map(|item| [list, &[item]].concat().into())
}

fn is_manifest(item: &Value) -> bool {
    let name = &item["metadata"]["name"];
    item["apiVersion"].is_string() && item["kind"].is_string() && name.is_string()
}

fn item_of(request: &Request, values: &Value, object: &Edit) -> Option<(Path, usize, Value)> {
    listed_item(values, &|item| {
        Key::of(item).is(object, &request.release.namespace)
    })
}

/// Returns the guess that puts an edited field into the item of its object.
pub(super) fn guess(request: &Request, values: &Values, goal: &Goal<'_>) -> Option<Guess> {
    let values = (request.purpose == Purpose::FieldsAndItems).then(|| values.without_hidden())?;
    let (list, position, mut item) = item_of(request, &values, goal.object)?;
    copy_fields(&mut item, &goal.target, std::slice::from_ref(&goal.field));
    let path = join(&list, &format!("[{position}]"));
    let item = item_like(get(&values, &path)?, &item);
    Some(vec![(path, item)])
}

/// Refuses an edit of a listed object that has a text which could be filled in.
pub(super) fn refuse_text(request: &Request, goal: &Goal<'_>) -> Option<Reason> {
    let values =
        (request.purpose == Purpose::FieldsAndItems).then(|| request.values.without_hidden())?;
    let (_, _, item) = item_of(request, &values, goal.object)?;
    let mut edited = item.clone();
    copy_fields(&mut edited, &goal.target, std::slice::from_ref(&goal.field));
    adds_template(&item, &edited).then_some(Reason::Unsupported(HAS_TEMPLATE))
}

/// Returns the values that list, or no longer list, as many of the objects as possible.
pub(super) fn search(program: &mut Renders<'_>, request: &Request) -> Result<Found, Failure> {
    let mut request = request.clone();
    // `sharedFiles: Edit` is no wish to create or delete an object elsewhere too.
    for layer in &mut request.layers {
        if matches!(layer.access, Access::ReadByOthers | Access::LastResort) {
            layer.access = Access::Closed(Obstacle {
                reason: "other deployments may read its values".to_owned(),
                remedy: "give the release a values file of its own as its last layer".to_owned(),
            });
        }
    }
    let mut search = Search {
        program,
        request: &request,
        current: Render::default(),
        random: Random::default(),
        found: Found {
            values: request.values.clone(),
            ..Found::default()
        },
    };
    search.current = search.render(&request.values, false)?;

    for object in &request.edits {
        let again = search.render(&search.found.values.clone(), true)?;
        search.random.learn(&search.current, &again);
        let field = FieldPath::default();
        let outcome = match search.pursue(object, &again.effective_values)? {
            Err(reason) => reason.refuse(object, &field),
            Ok(verdict) => FieldOutcome {
                id: object.id().clone(),
                field,
                verdict,
            },
        };
        search.found.fields.push(outcome);
    }
    search.found.changed.sort();
    search.found.changed.dedup();
    Ok(search.found)
}

struct Search<'a, 'p> {
    program: &'a mut Renders<'p>,
    request: &'a Request,
    /// The render of the values found so far.
    current: Render,
    random: Random,
    found: Found,
}

impl Search<'_, '_> {
    fn render(&mut self, values: &Values, prints_values: bool) -> Result<Render, Failure> {
        self.found.renders += 1;
        Render::parse(&(self.program)(&RenderRequest {
            release: &self.request.release,
            options: self.request.options,
            values,
            prints_values,
            is_as_in_git: *values == self.request.values,
        })?)
    }

    fn pursue(
        &mut self,
        object: &Edit,
        effective: &Value,
    ) -> Result<Result<Verdict, Reason>, Failure> {
        let (request, written) = (self.request, self.found.values.without_hidden());
        let listed = item_of(request, &written, object);
        let old = listed.as_ref().map_or(&Value::Null, |(_, _, item)| item);
        let new = match request.purpose {
            Purpose::RemoveItems => Value::Null,
            _ => self.item(object, old),
        };
        let has_template = old.is_null() && self.proves(&self.current, object, &new);
        if yaml::same(old, &new) || has_template {
            return Ok(Ok(Verdict::InGit));
        }
        if let Some(reason) = self.refuse(object, old, &new) {
            return Ok(Err(reason));
        }

        let lists = match &listed {
            Some((list, ..)) => vec![list.clone()],
            None => self.lists(effective),
        };
        for list in &lists {
            let mut all = items(
                get(&written, list)
                    .or(get(effective, list))
                    .unwrap_or(&Value::Null),
            )
            .to_vec();
            let candidates = match &listed {
                None => with_new_item(&all, &new).into(),
                Some((_, position, _)) => {
                    let old = all.remove(*position);
                    all.splice(
                        *position..*position,
                        (!new.is_null()).then(|| item_like(&old, &new)),
                    );
                    vec![all.into()]
                }
            };

            // A list that we have added goes with its last item.
            let mut layers = request.layers.iter();
            let may_go = new.is_null() && layers.any(|layer| is_ours(list, &layer.marked));
            for value in may_go.then_some(Value::Null).into_iter().chain(candidates) {
                let guess = vec![(list.clone(), value)];
                let change = Change::new(
                    request,
                    &self.found.values,
                    effective,
                    &guess,
                    Removal::Delete,
                );
                match self.render(&change.values, false) {
                    Ok(render) if self.proves(&render, object, &new) => {
                        return Ok(self.accept(change, render));
                    }
                    Err(failure) if failure.output.is_none() => return Err(failure),
                    _ => {}
                }
            }
        }
        Ok(Err(match listed {
            Some(_) => {
                Reason::Unsupported("the change of its item does not change just this object")
            }
            None => Reason::NoList {
                tried: lists.iter().map(|list| dotted(list)).collect(),
            },
        }))
    }

    /// Returns the item for an object. It names the namespace, since that of a release need not be the destination's.
    fn item(&self, object: &Edit, old: &Value) -> Value {
        let defaults = &self.request.defaults;
        let mut item = old.clone();
        match object.is_whole() || old.is_null() {
            true => item = without_defaults(object, defaults),
            false => object.copy_changes(&mut item, &wanted_whole(old, object, defaults)),
        }
        item
    }

    /// Returns why an item is not even rendered.
    fn refuse(&self, object: &Edit, old: &Value, new: &Value) -> Option<Reason> {
        let why = if adds_template(old, new) {
            HAS_TEMPLATE
        } else if self.request.may_lack_values {
            "some values of its release are not known, and they may have the same list"
        } else if old.is_null() && !self.rendered(&self.current, object).is_empty() {
            "the chart renders an object of that name"
        } else {
            return self.request.check.finding(old, new).map(Reason::Text);
        };
        Some(Reason::Unsupported(why))
    }

    /// Returns the lists that may take an object, the likeliest first.
    fn lists(&self, effective: &Value) -> Vec<Path> {
        let known = Known::new(&self.request.chart, effective, &self.found.values);
        let rank = |path: &Path, held: &Value| {
            let name = path.last()?.to_lowercase();
            let has = |words: &[&str]| words.iter().any(|word| name.contains(word));
            let is_named = has(&["object", "manifest", "deploy", "resources", "templates"]);
            let is_extra = is_named && has(&["extra", "additional"]);
            let has_objects = items(held).iter().any(|it| object_of(it).is_some());
            let fits = has_objects || (held.is_array() && is_named) || (held.is_null() && is_extra);
            (fits && keys(path) == path).then_some((!has_objects, !is_extra, path.len()))
        };
        let ranked = known
            .paths
            .iter()
            .filter_map(|(path, held)| Some((rank(path, held)?, path)));
        let mut ranked = Vec::from_iter(ranked);
        ranked.sort();
        ranked
            .into_iter()
            .take(MAX_LISTS)
            .map(|(_, path)| path.clone())
            .collect()
    }

    fn rendered<'r>(&self, render: &'r Render, object: &Edit) -> Vec<&'r Value> {
        let all = render.objects.iter();
        let own = all.filter(|(key, _)| key.is(object, &self.request.release.namespace));
        own.map(|(_, manifest)| &manifest.value).collect()
    }

    /// Whether a render has the item as the object, or lacks the object for a null one, and is otherwise as before.
    fn proves(&self, render: &Render, object: &Edit, item: &Value) -> bool {
        // Some charts give their own labels to each item.
        let labels = FieldPath::of_keys(&["metadata", "labels"]);
        let is_item = |rendered: &Value| {
            let mut bare = rendered.clone();
            copy_fields(&mut bare, item, std::slice::from_ref(&labels));
            let mut own_labels = children(at(item, &labels)).into_iter();
            yaml::same(&bare, item)
                && own_labels.all(|(key, text)| at(rendered, &labels)[key] == *text)
        };
        let has_effect = match self.rendered(render, object)[..] {
            [] => item.is_null(),
            [only] => is_item(only),
            _ => false,
        };
        let mut changes = self.current.changes(render).into_iter();
        has_effect
            && changes.all(|(key, manifest, field)| {
                key.is(object, &self.request.release.namespace)
                    || self.random.explains(key, manifest, &field)
            })
    }

    /// Takes a proven change, or returns what forbids it.
    fn accept(&mut self, change: Change, render: Render) -> Result<Verdict, Reason> {
        let value = change.name();
        if change.is_hidden {
            return Err(Reason::Hidden { value });
        }
        if let Some(obstacle) = change.obstacle {
            return Err(Reason::NoLayer { value, obstacle });
        }
        self.found.notes.extend(change.notes());
        self.found.changed.extend(change.paths());
        self.found.values = change.values;
        self.current = render;
        Ok(Verdict::Written)
    }
}
