//! Renders guesses until each goal is met or refused.

use manifests::text_check::all_text;
use model::{DesiredObject, ResourceId};
use serde_json::Value;

use super::allowed::first_denied;
use super::candidates;
use super::change::{Change, Removal, delete, is_ours};
use super::effects::{self, Effect, Effects};
use super::fidelity::edited_list;
use super::goal::{Goal, actions, goals};
use super::known::Known;
use super::listed::{self, Purpose};
use super::path::{Path, children, get, is_empty, set};
use super::reason::Reason;
use super::render::{Random, Render, at};
use super::text::text_of;
use super::{Access, FieldOutcome, Found, Request, Verdict};
use crate::{Failure, RenderRequest, Values};

/// The most guesses that are rendered for one goal.
const MAX_TRIALS: usize = 12;

/// Runs Helm on the chart of a request.
pub(super) type Renders<'a> = dyn FnMut(&RenderRequest<'_>) -> Result<String, Failure> + 'a;

/// Returns the values that give as many of the edited fields as possible.
///
/// # Errors
/// Fails if the unchanged values do not render, or if Helm is missing or exceeds a limit.
pub fn search(program: &mut Renders<'_>, request: &Request) -> Result<Found, Failure> {
    match request.purpose {
        Purpose::WriteItems | Purpose::RemoveItems => listed::search(program, request),
        Purpose::Fields | Purpose::FieldsAndItems => search_except(program, request, &[]),
    }
}

/// Returns whether a removal from an object is refused.
fn keeps_removed_field(found: &Found, object: &DesiredObject) -> bool {
    let live = object.value_with_withheld();
    let mut refused = found.fields.iter().filter(|outcome| {
        outcome.id == *object.id() && matches!(outcome.verdict, Verdict::Refused(_))
    });
    refused.any(|outcome| outcome.field.get(&live).is_none())
}

/// Adds nothing to the `halved` objects, of which a removal is refused. A new field may be the removed one renamed.
fn search_except(
    program: &mut Renders<'_>,
    request: &Request,
    halved: &[&ResourceId],
) -> Result<Found, Failure> {
    let mut search = Search {
        program,
        request,
        goals: &[],
        current: Render::default(),
        effective: Value::Null,
        random: Random::default(),
        found: Found {
            values: request.values.clone(),
            ..Found::default()
        },
    };
    search.current = search.render(&request.values, false)?;
    search.render_again()?;
    let renders = (&search.current, &search.random);
    let (renamed, goals): (Vec<_>, Vec<_>) = request
        .edits
        .iter()
        .flat_map(|edit| goals(request, edit, renders, &mut search.found))
        .partition(|goal| goal.is_addition && halved.contains(&goal.object.id()));
    search.goals = &goals;
    let mut reasons = goals
        .iter()
        .map(|goal| search.pursue(goal))
        .collect::<Result<Vec<_>, _>>()?;
    // What a later goal has written may be what an earlier one lacked.
    let last_met = reasons
        .iter()
        .rposition(Option::is_none)
        .unwrap_or_default();
    for (goal, reason) in goals.iter().zip(&mut reasons).take(last_met) {
        if reason
            .as_ref()
            .is_some_and(Reason::may_depend_on_other_fields)
        {
            *reason = search.pursue(goal)?;
        }
    }
    search.drop_overrides()?;
    let mut found = search.found;
    for (goal, reason) in goals.iter().zip(reasons) {
        if let Some(Reason::SideEffects { effects, .. }) = &reason {
            found
                .refused_effects
                .extend(caused_by(goal, effects.clone()));
        }
        // The value for a later goal may have met this one too.
        found.fields.push(if goal.is_met(&search.current) {
            FieldOutcome {
                id: goal.object.id().clone(),
                field: goal.field.clone(),
                verdict: Verdict::Written,
            }
        } else {
            reason
                .unwrap_or(Reason::Unsupported(
                    "the value for another edited field undoes it",
                ))
                .refuse(goal.object, &goal.field)
        });
    }

    let added = goals
        .iter()
        .filter(|goal| goal.is_addition && goal.is_met(&search.current));
    let more = Vec::from_iter(
        added
            .filter(|goal| keeps_removed_field(&found, goal.object))
            .map(|goal| goal.object.id()),
    );
    if !more.is_empty() {
        return search_except(program, request, &[halved, &more].concat());
    }
    let reason =
        Reason::Unsupported("a removal of the same edit is refused, and this may be its new form");
    found.fields.extend(
        renamed
            .iter()
            .map(|goal| reason.refuse(goal.object, &goal.field)),
    );

    found.changed.sort();
    found.changed.dedup();
    Ok(found)
}

fn caused_by(goal: &Goal<'_>, effects: Vec<Effect>) -> Vec<(ResourceId, Effect)> {
    let with_cause = |effect| (goal.object.id().clone(), effect);
    effects.into_iter().map(with_cause).collect()
}

/// Returns the texts whose keys call them secret.
fn passwords(values: &Value) -> Vec<&str> {
    let mut found = Vec::new();
    for (key, value) in children(values) {
        let is_secret = [
            "password",
            "passwd",
            "pass",
            "pw",
            "token",
            "apikey",
            "secretkey",
            "clientsecret",
        ]
        .iter()
        .any(|suffix| key.to_lowercase().replace('_', "").ends_with(suffix));
        found.extend(value.as_str().filter(|text| is_secret && text.len() > 5));
        found.extend(passwords(value));
    }
    found
}

struct Search<'a> {
    program: &'a mut Renders<'a>,
    request: &'a Request,
    goals: &'a [Goal<'a>],
    /// The render of the values found so far.
    current: Render,
    effective: Value,
    random: Random,
    found: Found,
}

impl Search<'_> {
    fn render(&mut self, values: &Values, prints_values: bool) -> Result<Render, Failure> {
        self.found.renders += 1;
        let request = RenderRequest {
            release: &self.request.release,
            options: self.request.options,
            values,
            prints_values,
            is_as_in_git: *values == self.request.values,
        };
        let output = (self.program)(&request)?;
        Render::parse(&crate::post_render(output, &self.request.post_renderers)?)
    }

    /// Like `render`, but Helm's rejection of the values is the inner error.
    fn attempt(&mut self, values: &Values) -> Result<Result<Render, String>, Failure> {
        match self.render(values, false) {
            Err(Failure {
                output: Some(output),
                ..
            }) => Ok(Err(output)),
            other => other.map(Ok),
        }
    }

    /// Learns the effective values and the random fields.
    fn render_again(&mut self) -> Result<(), Failure> {
        let again = self.render(&self.found.values.clone(), true)?;
        self.random.learn(&self.current, &again);
        self.effective = again.effective_values;
        Ok(())
    }

    fn effects(&self, render: &Render) -> Effects {
        effects::between(
            self.request,
            (&self.current, render),
            self.goals,
            &self.random,
        )
    }

    /// Returns the distinct changes to try, best first.
    fn changes(&self, goal: &Goal<'_>) -> Vec<Change> {
        let values = &self.found.values;
        let known = Known::new(&self.request.chart, &self.effective, values);
        let mut changes: Vec<Change> = Vec::new();
        let guesses = candidates::list(&known, goal, self.current.value(&goal.key), &self.random);
        for guess in listed::guess(self.request, values, goal)
            .into_iter()
            .chain(guesses)
        {
            for removal in [Removal::Delete, Removal::Null] {
                let change = Change::new(self.request, values, &self.effective, &guess, removal);
                if change.values != *values
                    && changes.iter().all(|known| known.values != change.values)
                {
                    changes.push(change);
                }
                if changes.len() == MAX_TRIALS {
                    return changes;
                }
            }
        }
        changes
    }

    /// Changes the values to meet a goal, or returns why not.
    fn pursue(&mut self, goal: &Goal<'_>) -> Result<Option<Reason>, Failure> {
        if goal.is_met(&self.current) {
            return Ok(None);
        }
        if let Some(reason) = listed::refuse_text(self.request, goal) {
            return Ok(Some(reason));
        }
        let defects = |render: &Render| {
            render
                .objects
                .values()
                .map(|manifest| manifest.defects)
                .sum::<usize>()
        };
        let (mut tried, mut with_effects, mut rejected) = (Vec::new(), Vec::new(), None);
        let (written, mut secret) = (self.found.values.without_hidden(), None);
        for change in self.changes(goal) {
            // Before the render, because a parameter would put it on Helm's command line.
            if let Some(finding) = self
                .request
                .check
                .added_secret(&written, &change.values.without_hidden())
            {
                secret = Some(finding);
                continue;
            }

            let name = change.name();
            match self.attempt(&change.values)? {
                Ok(render)
                    if goal.is_met(&render) && defects(&render) <= defects(&self.current) =>
                {
                    if self.effects(&render).list.is_empty() {
                        return Ok(self.accept(goal, change, render));
                    }
                    with_effects.push((change, render));
                }
                // A schema also rejects keys that we made up, which says nothing about the edit.
                Err(output) if tried.is_empty() && self.held_old_value(goal, &change) => {
                    rejected = Some((name.clone(), output));
                }
                _ => {}
            }
            if !tried.contains(&name) {
                tried.push(name);
            }
        }
        if !with_effects.is_empty() {
            // The time may have been the same in the first two renders.
            self.render_again()?;
        }
        let best = with_effects.into_iter().min_by_key(|(_, render)| {
            let effects = self.effects(render);
            let is_denied = first_denied(self.request, goal.object.id(), &effects.list).is_some();
            (effects.is_harmful, is_denied, effects.list.len())
        });
        let template = goal.template.clone();
        Ok(match (best, rejected) {
            (Some((change, render)), _) => self.accept(goal, change, render),
            (None, Some((value, output))) => {
                self.found.errors.push(output);
                Some(Reason::Rejected { template, value })
            }
            (None, None) => Some(secret.map_or(Reason::NoValue { template, tried }, Reason::Text)),
        })
    }

    /// Returns whether the values of a change had what the field had, or a part of that.
    fn held_old_value(&self, goal: &Goal<'_>, change: &Change) -> bool {
        let old = at(self.current.value(&goal.key), &goal.field);
        let is_part =
            |held: &Value| text_of(held).is_some_and(|text| all_text(old).contains(&text));
        change.guess.iter().all(|(path, _)| {
            get(&self.effective, path)
                .is_some_and(|held| !is_empty(held) && (held == old || is_part(held)))
        })
    }

    /// Takes a change that meets its goal, or returns what forbids it.
    fn accept(&mut self, goal: &Goal<'_>, change: Change, render: Render) -> Option<Reason> {
        let (value, effects) = (change.name(), self.effects(&render));
        if change.is_hidden {
            return Some(Reason::Hidden { value });
        }
        if let Some(finding) = self.request.check.finding(
            &self.found.values.without_hidden(),
            &change.values.without_hidden(),
        ) {
            return Some(Reason::Text(finding));
        }
        if let Some(obstacle) = change.obstacle.clone() {
            return Some(Reason::NoLayer { value, obstacle });
        }

        if change
            .guess
            .iter()
            .any(|(path, new)| self.flattens(goal, path, new))
        {
            return Some(Reason::Unsupported(
                "its value would become a copy of text that the chart makes from other values",
            ));
        }
        let is_list_checked = edited_list(&goal.field).is_some()
            || at(self.current.value(&goal.key), &goal.field).is_array();
        if self.request.may_lack_values && !change.copied.is_empty() && !is_list_checked {
            return Some(Reason::Unsupported(
                "its value is in a list, and a copy could replace that list of a Secret",
            ));
        }

        let [old, new, live] = [
            self.current.value(&goal.key),
            render.value(&goal.key),
            &goal.target,
        ]
        .map(manifests::plan::dangling_references);
        if new
            .iter()
            .any(|name| !old.contains(name) && !live.contains(name))
        {
            return Some(Reason::Unsupported(
                "without the rest of the edit, a volume, port or variable would be missing",
            ));
        }
        let denied = first_denied(self.request, goal.object.id(), &effects.list);
        if effects.is_harmful || denied.is_some() {
            return Some(Reason::SideEffects {
                value,
                denied: denied.filter(|_| !effects.is_harmful).map(Box::new),
                effects: effects.list,
            });
        }

        for (path, value) in &change.guess {
            set(
                &mut self.effective,
                path,
                Some(value).filter(|value| !value.is_null()),
            );
        }

        self.found.notes.extend(change.notes());
        self.found.notes.extend(goal.is_git_ahead.then(|| {
            format!(
                "{value} had a change in Git that is not deployed, and the live value replaces it"
            )
        }));

        self.found.changed.extend(change.paths());
        self.found
            .side_effects
            .extend(caused_by(goal, effects.list));
        self.found.values = change.values;
        self.current = render;
        None
    }

    /// Whether a new value has the result of a template in its place. That result may include a password.
    fn flattens(&self, goal: &Goal<'_>, path: &Path, new: &Value) -> bool {
        let held = get(&self.effective, path).unwrap_or(&Value::Null);
        let rendered = at(self.current.value(&goal.key), &goal.field);
        let kept = [actions(new), actions(rendered)].concat();
        let is_generated = is_empty(held)
            && rendered.as_str().is_some_and(|text| text.contains('\n'))
            && new == at(&goal.target, &goal.field);
        let has = |value: &Value, text: &str| value.to_string().contains(text);
        if passwords(&self.effective)
            .into_iter()
            .any(|password| has(rendered, password) && has(new, password) && !has(held, password))
        {
            return true;
        }
        let is_name = |action: &str| {
            matches!(
                action.trim_matches(['{', '-', ' ']),
                ".Release.Name" | ".Release.Namespace"
            )
        };
        // An image has no password, and its tag often defaults to a template.
        new.is_string()
            && goal.field.key() != Some("image")
            && (is_generated
                || actions(held)
                    .iter()
                    .any(|action| !kept.contains(action) && !is_name(action)))
    }

    /// Drops each key of ours, at or above a changed one, without which the release means the same.
    fn drop_overrides(&mut self) -> Result<(), Failure> {
        let request = self.request;
        let changed = self.found.changed.clone();
        let paths = changed
            .iter()
            .flat_map(|path| (1..=path.len()).map(|depth| &path[..depth]));
        let mut tried = Vec::new();
        let writable = request.layers.iter().enumerate().filter(|(_, layer)| {
            !matches!(
                layer.access,
                Access::Closed(_) | Access::Generated { .. } | Access::Absent
            )
        });
        let ours = writable.flat_map(|(at, layer)| {
            let paths = paths.clone().filter(|path| is_ours(path, &layer.marked));
            paths.map(move |path| (at, path))
        });
        for (at, path) in ours {
            let mut values = self.found.values.clone();
            delete(&mut values.layers[at], path, &request.layers[at].marked);
            if values == self.found.values || tried.contains(&values) {
                continue;
            }
            match self.attempt(&values)? {
                Ok(render) if self.means_the_same(&render) => {
                    self.found.values = values;
                    self.current = render;
                }
                _ => tried.push(values),
            }
        }
        Ok(())
    }

    fn means_the_same(&self, render: &Render) -> bool {
        let mut changes = self.current.changes(render).into_iter();
        self.effects(render).list.is_empty()
            && changes.all(|(key, manifest, field)| {
                !manifest.is_hook() || self.random.explains(key, manifest, &field)
            })
    }
}
