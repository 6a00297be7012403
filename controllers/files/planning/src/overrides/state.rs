//! Decides the state of each override of one deployment.

use std::collections::BTreeSet;

use kustomize::{Cache, lapsing};
use model::overrides::OverrideState;
use model::{ReadError, RepoPath};

use super::effect::Effect;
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
    /// Whether it deploys a list item that Git has dropped.
    pub(super) keeps_item: bool,
    /// Whether the release that supersedes it has a lower version.
    pub(super) hides_lower_version: bool,
    /// Whether it puts its variable behind another that refers to it.
    pub(super) breaks_reference: bool,
}

impl Verdict {
    fn new(place: Place, state: OverrideState, effects: Vec<Effect>) -> Self {
        Self {
            place,
            state,
            effects,
            stops_applier: false,
            keeps_item: false,
            hides_lower_version: false,
            breaks_reference: false,
        }
    }

    fn keeping_item(place: Place, effects: Vec<Effect>) -> Self {
        Self {
            keeps_item: true,
            ..Self::new(place, OverrideState::Orphaned, effects)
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

        if self.trial.view.is_none() {
            let places = Vec::from_iter(recorded.into_iter().map(|(place, _)| place));
            verdicts.extend(self.of_failed_build(&places)?);
            return Ok(verdicts);
        }
        let rejected = self.trial.unwanted.clone();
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
        let is_changed = |it: &&Effect| effects.iter().any(|effect| effect.is_same_field(it));
        if let Some(container) = own.into_iter().find(is_changed) {
            // Only a container that the API server accepts has a value.
            return Ok(match container.value {
                Some(_) => Verdict::keeping_item(place, effects),
                None => Verdict::breaking(place, effects),
            });
        }

        let (recorded, changed): (Vec<_>, Vec<_>) =
            effects.into_iter().partition(|it| record.has(it));
        let is_list = |it: &Effect| it.value.as_ref().is_some_and(serde_json::Value::is_array);
        let brings_back = |it: &Effect| it.hidden.is_none() && (is_list(it) || it.is_item());
        // The copy of a list is the fix itself, and no item around it.
        let is_copy = |it: &Effect| is_list(it) && marks.name(place) == it.setting();
        Ok(if changed.is_empty() {
            match self
                .trial
                .breaks_reference((place, &recorded), self.cache)?
            {
                true => Verdict {
                    breaks_reference: true,
                    ..Verdict::new(place, OverrideState::Stale, recorded)
                },
                false => Verdict::new(place, OverrideState::Needed, recorded),
            }
        } else if changed.iter().all(brings_back) {
            Verdict {
                keeps_item: recorded.is_empty() && !changed.iter().any(is_copy),
                ..Verdict::new(place, OverrideState::Orphaned, changed)
            }
        } else if recorded.is_empty() && self.are_releases(place, record, &changed)? {
            let mut versions = changed.iter().filter_map(|it| NewVersion::of(it, record));
            Verdict {
                hides_lower_version: versions.any(|it| it.is_lower()),
                ..Verdict::new(place, OverrideState::Superseded, changed)
            }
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
            let effects = released.into_iter().map(Effect::hiding_itself).collect();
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
                    Some(source) if source.is_automated => Origin::Automation,
                    Some(source) if !source.is_default && (self.is_private)(&source.file)? => {
                        Origin::OwnFile
                    }
                    _ => Origin::FileOfSeveral,
                };
            if !version.is_release(origin) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Blames each override with which the build fails, if it succeeds without all of them. One that only needs another
    /// index has moved.
    fn of_failed_build(&mut self, places: &[Place]) -> Result<Vec<Verdict>, ReadError> {
        let (marks, renumbered) = (self.trial.marks, self.trial.renumbered(self.cache)?);
        let mut builds_without = |removed: &[Place]| {
            let files = Removal::new(marks, removed, &[])
                .with_lines(&renumbered.lines)
                .contents();
            Ok::<_, ReadError>(self.trial.view_of(&files, self.cache)?.is_some())
        };
        if self.trial.deployment.is_built || !builds_without(places)? {
            return Ok(places.iter().copied().map(unknown).collect());
        }

        let mut verdicts = Vec::new();
        for place in places {
            let others = Vec::from_iter(places.iter().copied().filter(|it| it != place));
            let state = match builds_without(&others)? {
                true if renumbered.moved.contains(place) => OverrideState::Moved,
                true => OverrideState::Unknown,
                false if marks.operation(*place) == Some("remove") => OverrideState::Redundant,
                false => OverrideState::Orphaned,
            };
            verdicts.push(Verdict {
                stops_applier: state != OverrideState::Unknown,
                ..Verdict::new(*place, state, Vec::new())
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
        let (dropped, mut verdicts) = (Vec::from_iter(names.filter(is_dropped)), Vec::new());
        for &place in &dropped {
            // An object can have two patches, and each alone would bring the container back.
            let mut all = dropped.clone();
            all.retain(|it| {
                marks.name(*it) == marks.name(place) && marks.have_same_object(*it, place)
            });
            let files = Removal::new(marks, &all, &self.trial.gone).contents();
            let effects = self
                .trial
                .compared_with(&files, self.cache)?
                .unwrap_or_default();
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
