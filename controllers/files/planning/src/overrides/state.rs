//! Decides the state of each override of one deployment.

use std::collections::BTreeSet;

use kustomize::{Cache, lapsing};
use model::overrides::OverrideState;
use model::{ReadError, RepoPath};

use super::effect::{Effect, Segment};
use super::marks::{Marks, Place};
use super::new_version::{NewVersion, Origin};
use super::record::Record;
use super::removal::Removal;
use super::trial::Trial;

/// How many overrides of one deployment are rendered. The others are unknown.
const MAX_OVERRIDES: usize = 200;

/// Says whether no other environment reads a file.
pub(super) type IsPrivate<'p> = &'p mut dyn FnMut(&RepoPath) -> Result<bool, ReadError>;

/// The state of one override.
pub(super) struct Verdict {
    pub(super) place: Place,
    pub(super) state: OverrideState,
    /// What it changes. If that is nothing, the fields that it reaches.
    pub(super) effects: Vec<Effect>,
    /// Whether the build or the apply fails because of it.
    pub(super) stops_applier: bool,
}

impl Verdict {
    fn new(place: Place, state: OverrideState, effects: Vec<Effect>) -> Self {
        Self {
            place,
            state,
            effects,
            stops_applier: false,
        }
    }

    fn breaking(place: Place, effects: Vec<Effect>) -> Self {
        Self {
            stops_applier: true,
            ..Self::new(place, OverrideState::Orphaned, effects)
        }
    }
}

/// Finds the overrides of a deployment, and their states.
pub(super) struct Judge<'j, 't> {
    pub(super) trial: &'j mut Trial<'t>,
    pub(super) inputs: &'j BTreeSet<RepoPath>,
    pub(super) is_private: IsPrivate<'j>,
    pub(super) cache: &'j mut Cache,
}

impl Judge<'_, '_> {
    pub(super) fn verdicts(&mut self) -> Result<Vec<Verdict>, ReadError> {
        let marks = self.trial.marks;
        let mut recorded = Vec::from_iter(
            marks
                .places()
                .filter_map(|it| Some((it, marks.record(it)?))),
        );
        let excess = recorded.split_off(recorded.len().min(MAX_OVERRIDES));
        let mut verdicts = Vec::from_iter(excess.into_iter().map(|(place, _)| unknown(place)));

        let Some(view) = &self.trial.view else {
            let places = Vec::from_iter(recorded.into_iter().map(|(place, _)| place));
            verdicts.extend(self.of_failed_build(&places)?);
            return Ok(verdicts);
        };
        let rejected = self.trial.deployment.rejected_containers(view);
        for (place, record) in recorded {
            verdicts.push(self.verdict(place, &record, &rejected)?);
        }
        verdicts.extend(self.of_dropped_names(&rejected)?);
        Ok(verdicts)
    }

    fn verdict(
        &mut self,
        place: Place,
        record: &Record,
        rejected: &[Effect],
    ) -> Result<Verdict, ReadError> {
        let Some(mut effects) = self.trial.effects(place, self.cache)? else {
            return Ok(unknown(place));
        };
        // The last override of a patch also takes along the containers that the patch names for their order.
        let marks = self.trial.marks;
        let is_added = |it: &Effect| marks.added_name(place) == Some(it.setting());
        let parts = [vec![place], marks.companions(place)].concat();
        let names = Vec::from_iter(
            parts
                .iter()
                .flat_map(|it| marks.upwards(*it))
                .map(|it| marks.name(it)),
        );
        let is_around = |it: &&Effect| is_added(it) || names.contains(&it.setting());
        let (own, others): (Vec<_>, Vec<_>) = rejected.iter().partition(is_around);
        effects.retain(|effect| others.iter().all(|it| !effect.is_same_field(it)));
        if effects.is_empty() {
            // The base has the same container by now, so that it is there twice.
            if let Some(twice) = rejected.iter().find(|it| is_added(it)) {
                return Ok(Verdict {
                    stops_applier: true,
                    ..Verdict::new(place, OverrideState::Redundant, vec![twice.clone()])
                });
            }
            return self.without_effect(place);
        }
        if effects
            .iter()
            .any(|effect| own.iter().any(|it| effect.is_same_field(it)))
        {
            return Ok(Verdict::breaking(place, effects));
        }

        let (recorded, changed): (Vec<_>, Vec<_>) =
            effects.into_iter().partition(|it| record.has(it));
        let brings_back_item = |it: &Effect| {
            let is_list = it.value.as_ref().is_some_and(serde_json::Value::is_array);
            it.hidden.is_none() && (is_list || matches!(it.path.last(), Some(Segment::Item(_))))
        };
        Ok(if changed.is_empty() {
            Verdict::new(place, OverrideState::Needed, recorded)
        } else if changed.iter().all(brings_back_item) {
            Verdict::new(place, OverrideState::Orphaned, changed)
        } else if recorded.is_empty() && self.are_releases(place, record, &changed)? {
            Verdict::new(place, OverrideState::Superseded, changed)
        } else {
            Verdict::new(place, OverrideState::Stale, changed)
        })
    }

    /// Either the value below is the same, or nothing is there to override.
    fn without_effect(&mut self, place: Place) -> Result<Verdict, ReadError> {
        let marks = self.trial.marks;
        let has_remote_input = self
            .trial
            .view
            .as_ref()
            .is_some_and(|it| it.has_remote_input());
        let name = marks.children(place).find(|it| marks.node(*it).is("name"));
        let image = name.filter(|_| marks.is_in_list(place, "images"));
        if let Some((name, image)) =
            image.and_then(|it| Some((it, lapsing::image_of(marks.node(it).text())?)))
        {
            // An entry for all tags shows which one is deployed now.
            let released = self
                .trial
                .with_inline(name, &image, self.cache)?
                .unwrap_or_default();
            let as_effect = |it: Effect| Effect {
                hidden: it.value.clone(),
                ..it
            };
            let effects = released.into_iter().map(as_effect).collect();
            return Ok(Verdict::new(place, OverrideState::Lapsed, effects));
        }

        Ok(match self.trial.reach(place, self.cache)? {
            Some(fields) if !fields.is_empty() => {
                Verdict::new(place, OverrideState::Redundant, fields)
            }
            _ if has_remote_input => unknown(place),
            Some(_) => Verdict::new(place, OverrideState::Orphaned, Vec::new()),
            None if self.has_lost_its_object(place) => {
                Verdict::new(place, OverrideState::Orphaned, Vec::new())
            }
            None => Verdict::new(place, OverrideState::Redundant, Vec::new()),
        })
    }

    fn has_lost_its_object(&self, place: Place) -> bool {
        let deployment = self.trial.deployment;
        let object = self
            .trial
            .marks
            .object(place)
            .filter(|_| deployment.is_built);
        object.is_some_and(|(kind, name)| {
            let mut members = deployment.members.iter();
            !members.any(|it| it.kind == kind && it.name.contains(name))
        })
    }

    fn are_releases(
        &mut self,
        place: Place,
        record: &Record,
        changed: &[Effect],
    ) -> Result<bool, ReadError> {
        if has_other_repository(self.trial.marks, place) {
            return Ok(false);
        }
        for effect in changed {
            let Some(version) = NewVersion::of(effect, record) else {
                return Ok(false);
            };
            if version.is_above_both() {
                continue;
            }
            let origin =
                match self
                    .trial
                    .source((place, effect), &version.text, self.inputs, self.cache)?
                {
                    Some(source) if !source.is_default && (self.is_private)(&source.file)? => {
                        Origin::OwnFile
                    }
                    Some(source) if source.is_automated => Origin::Automation,
                    _ => Origin::FileOfSeveral,
                };
            if !version.is_release(origin) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Blames each override with which the build fails, if it succeeds without all of them.
    fn of_failed_build(&mut self, places: &[Place]) -> Result<Vec<Verdict>, ReadError> {
        let mut builds_without = |removed: &[Place]| {
            let files = Removal::new(self.trial.marks, removed, &[]).contents();
            Ok::<_, ReadError>(self.trial.view_of(&files, self.cache)?.is_some())
        };
        let may_be_ours = !self.trial.deployment.is_built && builds_without(places)?;
        let mut verdicts = Vec::new();
        for place in places {
            let others = Vec::from_iter(places.iter().copied().filter(|it| it != place));
            verdicts.push(match may_be_ours && !builds_without(&others)? {
                true => Verdict::breaking(*place, Vec::new()),
                false => unknown(*place),
            });
        }
        Ok(verdicts)
    }

    /// Finds the containers that a patch names only for their order, and that the base has dropped.
    fn of_dropped_names(&mut self, rejected: &[Effect]) -> Result<Vec<Verdict>, ReadError> {
        let marks = self.trial.marks;
        let is_dropped = |it: &Place| {
            rejected
                .iter()
                .any(|container| container.setting() == marks.name(*it))
        };
        let names = marks
            .places()
            .filter(|it| marks.keeps_order(*it) && marks.is_own(*it));
        let mut verdicts = Vec::new();
        for place in names.filter(is_dropped) {
            let effects = self.trial.effects(place, self.cache)?.unwrap_or_default();
            if !effects.is_empty() {
                verdicts.push(Verdict::breaking(place, effects));
            }
        }
        Ok(verdicts)
    }
}

fn unknown(place: Place) -> Verdict {
    Verdict::new(place, OverrideState::Unknown, Vec::new())
}

/// Whether the same fix has moved the image elsewhere, where the released tag may not exist.
fn has_other_repository(marks: &Marks, place: Place) -> bool {
    let siblings = marks.outline(place).siblings(place.node).into_iter();
    siblings.map(|it| place.at(it)).any(|it| {
        ["repository", "registry", "repo", "newName"]
            .iter()
            .any(|key| marks.node(it).is(key))
            && marks.is_own(it)
    })
}
