//! Writes into the comment of each new or changed override what it hides.

use std::collections::{BTreeMap, BTreeSet};

use deployed::Readers;
use helm::Program;
use helm::carrier::{Release, Settings, releases};
use kustomize::change::marker::{has_mark, with_record};
use kustomize::overlay::Overlay;
use kustomize::{Cache, FILE_NAMES};
use manifests::{FileContent, FileEdit, Folder, Outcome};
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::children::Children;
use super::deployment::{Deployment, View, keys_of};
use super::effect::Effect;
use super::marks::{Marks, Place};
use super::record::Record;
use super::site::LentHelm;
use super::trial::Trial;

/// Updates the records in the files that a plan writes.
pub(crate) fn annotate(
    folder: &mut Folder,
    tree: FileTree<'_>,
    readers: Option<&Readers>,
    helm: Option<(&mut dyn Program, &Settings)>,
    outcome: &mut Outcome,
) -> Result<(), ReadError> {
    let helm = helm.map(|(program, settings)| LentHelm::new(program, settings));
    let may_have_override = |edit: &&FileEdit| match &edit.content {
        // A first tag is recorded in a person's line too.
        FileContent::Plain(bytes) => {
            let text = String::from_utf8_lossy(bytes);
            has_mark(&text) || (helm.is_some() && text.contains("tag:"))
        }
        FileContent::Encrypted(_) | FileContent::Removed => false,
    };
    if !outcome.edits.iter().any(|edit| may_have_override(&edit)) {
        return Ok(());
    }
    // A new patch is found through the kustomization that has got its entry.
    let is_kustomization = |edit: &FileEdit| FILE_NAMES.contains(&edit.path.file_name());
    let edited = outcome
        .edits
        .iter()
        .filter(|edit| may_have_override(edit) || is_kustomization(edit));
    let mut all_releases = None;
    for (key, files) in keys_of(folder, edited.map(|edit| &edit.path)) {
        let mut deployment = Deployment::new(key, folder);
        let after = Overlay::new(tree, &outcome.contents());
        if let Some(readers) = readers {
            let render_parent = helm.as_ref().map(LentHelm::parent_renderer);
            let children = Children::of(readers, &files, &[tree, after.tree()], render_parent)?;
            deployment.add_children(children, folder, after.tree())?;
        }
        if let Some(helm) = helm
            .as_ref()
            .filter(|_| deployment.may_have_values(folder, &files))
        {
            let routes = deployment.children.applications(after.tree());
            if all_releases.is_none() || !routes.is_empty() {
                let settings = Settings {
                    routes,
                    ..helm.settings().clone()
                };
                all_releases = Some(releases(folder, tree, &settings)?);
            }
            deployment.add_releases(all_releases.as_deref().unwrap_or_default(), &files);
            all_releases.take_if(|all| all.iter().any(Release::is_generated));
            deployment.add_post_rendered(&helm.program, folder, (after.tree(), &files))?;
        }

        let mut cache = folder.take_cache();
        let texts = annotated(&deployment, [tree, after.tree()], &files, &mut cache);
        folder.give_cache(cache);
        let (texts, notes) = texts?;
        outcome.differences.override_notes.extend(notes);
        for (path, text) in texts {
            let earlier = outcome
                .edits
                .extract_if(.., |edit| edit.path == path)
                .next();
            outcome.edits.push(FileEdit {
                held_secret: earlier.is_some_and(|edit| edit.held_secret),
                content: FileContent::Plain(text.into_bytes()),
                path,
            });
            // A record depends on the render of other files, so this edit no longer follows from its own file alone.
            outcome.is_plain_folder = false;
        }
    }
    outcome
        .edits
        .sort_by(|one, other| one.path.cmp(&other.path));
    Ok(())
}

/// The new text of some files.
type Texts = Vec<(RepoPath, String)>;

/// Returns the files whose records change, and the notes for the message of the commit.
fn annotated(
    deployment: &Deployment<'_>,
    [before, after]: [FileTree<'_>; 2],
    files: &BTreeSet<RepoPath>,
    cache: &mut Cache,
) -> Result<(Texts, Vec<String>), ReadError> {
    let old = super::read_marks(&deployment.key, before, files, cache)?;
    let new = super::read_marks(&deployment.key, after, files, cache)?;
    let mut earlier: BTreeMap<String, Vec<Place>> = BTreeMap::new();
    let is_of_interest = |it: &Place| old.is_own(*it) || old.node(*it).is("tag");
    for place in old.places().filter(is_of_interest) {
        earlier.entry(old.label(place)).or_default().push(place);
    }

    let trial = Trial::new(deployment, &new, after, cache)?;
    if trial.view.is_none() {
        return Ok(Default::default());
    }
    let mut annotator = Annotator {
        trial,
        before,
        old: &old,
        earlier,
        records: BTreeMap::new(),
        notes: Vec::new(),
        cache,
    };
    for place in new.places() {
        let is_nested = new.parent(place).is_some_and(|it| new.is_own(it));
        let is_outermost_override = new.starts_override(place) && !is_nested;
        if is_outermost_override || annotator.is_first_tag(place) {
            annotator.visit(place, false)?;
        }
    }

    let mut changed = Vec::new();
    for (file, (path, outline)) in new.files.iter().enumerate() {
        let mut lines = outline.lines.clone();
        for (place, record) in annotator.records.iter().filter(|(it, _)| it.file == file) {
            let line = &mut lines[new.node(*place).first_line()];
            *line = with_record(line, record.as_deref());
        }
        if lines != outline.lines {
            changed.push((path.clone(), lines.concat()));
        }
    }
    annotator.note_removed()?;
    Ok((changed, annotator.notes))
}

struct Annotator<'a> {
    trial: Trial<'a>,
    before: FileTree<'a>,
    /// The files before the edit.
    old: &'a Marks,
    /// Our nodes in them, by label.
    earlier: BTreeMap<String, Vec<Place>>,
    /// The record that each visited line gets.
    records: BTreeMap<Place, Option<String>>,
    notes: Vec<String>,
    cache: &'a mut Cache,
}

impl Annotator<'_> {
    fn versions_of(&self, place: Place) -> &[Place] {
        let found = self.earlier.get(&self.trial.marks.label(place));
        found.map_or(&[], Vec::as_slice)
    }

    /// Whether a person's line has a tag in place of the chart's `appVersion`, since this edit or an earlier one.
    fn is_first_tag(&self, place: Place) -> bool {
        let marks = self.trial.marks;
        let was_unset = |old: &Place| {
            let node = self.old.node(*old);
            (node.text().is_empty() && node.children.is_empty()) || self.old.record(*old).is_some()
        };
        marks.node(place).is("tag")
            && !marks.is_own(place)
            && !self.trial.deployment.releases.is_empty()
            && self.versions_of(place).iter().any(was_unset)
    }

    /// Finds the overrides in a node. With `renews`, those that are unchanged get a new record too.
    fn visit(&mut self, place: Place, renews: bool) -> Result<(), ReadError> {
        let marks = self.trial.marks;
        let only_serves_others = marks.is_address(place)
            || marks.is_companion(place)
            || marks.keeps_order(place)
            || marks.is_move(place);
        if only_serves_others {
            return Ok(());
        }
        let checksum = marks.checksum(place);
        let versions = self.versions_of(place).to_vec();
        let unchanged = versions
            .iter()
            .find(|old| self.old.checksum(**old) == checksum);
        if let Some(old) = unchanged.filter(|_| !renews) {
            return self.keep_records(place, *old);
        }

        let old = versions
            .first()
            .and_then(|old| Some((*old, self.old.record(*old)?)));
        let effects = self.effects_to_record(place)?;
        if let Some((old, record)) = &old
            && self.stays_stale((*old, record), &effects)?
        {
            let hidden = record.hidden.clone();
            self.set(place, Some(&Record { hidden, checksum }));
            return Ok(());
        }

        if marks.is_atomic(place) || is_whole_value(marks, place, &effects) {
            let is_remote = self.trial.view.as_ref().is_some_and(View::has_remote_input);
            let record = match effects.is_empty() {
                true => is_remote.then(|| Record::of_remote_value(checksum)),
                false => Some(Record::new(&effects, checksum)),
            };
            if let Some(copy) = effects
                .iter()
                .find(|it| is_copy(it))
                .filter(|_| old.is_none())
            {
                self.notes.push(format!(
                    "All of {} is copied, because it cannot be merged. Later changes of the original are reported, and not deployed.",
                    copy.setting()
                ));
            }
            for inner in marks.subtree(place) {
                self.set(inner, None);
            }
            self.set(place, record.as_ref());
            return Ok(());
        }
        self.set(place, None);
        for child in marks.children(place) {
            self.visit(child, renews || old.is_some())?;
        }
        Ok(())
    }

    /// An operation that adds a variable which the base has too changes nothing yet, and would hide its next value.
    fn effects_to_record(&mut self, place: Place) -> Result<Vec<Effect>, ReadError> {
        let effects = self.trial.effects(place, self.cache)?.unwrap_or_default();
        if !effects.is_empty() || self.trial.marks.operation(place) != Some("add") {
            return Ok(effects);
        }
        let reached = self.trial.reach(place, self.cache)?.unwrap_or_default();
        Ok(reached.into_iter().map(Effect::hiding_itself).collect())
    }

    /// Names the overrides that had no effect, and that have gone with this edit of another field.
    fn note_removed(&mut self) -> Result<(), ReadError> {
        let (old, new) = (self.old, self.trial.marks);
        let kept = BTreeSet::from_iter(
            new.places()
                .filter(|it| new.is_own(*it))
                .map(|it| new.label(it)),
        );
        let is_removed = |it: &Place| {
            old.is_own(*it) && old.record(*it).is_some() && !kept.contains(&old.label(*it))
        };
        for place in old.places().filter(is_removed) {
            let mut trial = Trial::new(self.trial.deployment, old, self.before, self.cache)?;
            if trial
                .effects(place, self.cache)?
                .is_some_and(|it| it.is_empty())
            {
                let mut names = old.upwards(place).map(|it| old.name(it));
                let name = names
                    .find(|it| !["", "value", "valueFrom"].contains(it))
                    .unwrap_or("a list item");
                self.notes.push(format!(
                    "The override of {name} is removed too, because it no longer has an effect."
                ));
            }
        }
        Ok(())
    }

    /// A patch is written anew with each edit, without its comments.
    fn keep_records(&mut self, place: Place, old: Place) -> Result<(), ReadError> {
        let (marks, earlier) = (self.trial.marks, self.old);
        let by_label = BTreeMap::from_iter(earlier.subtree(old).map(|it| (earlier.label(it), it)));
        for inner in marks.subtree(place) {
            let old = by_label.get(&marks.label(inner));
            let Some((old, text)) = old.and_then(|it| Some((*it, earlier.record_text(*it)?)))
            else {
                continue;
            };
            if let Some(renewed) = self.renewed(inner, old, Record::parse(text))? {
                self.set(inner, Some(&renewed));
            } else if marks.record_text(inner).is_none() {
                self.records.insert(inner, Some(text.to_owned()));
            }
        }
        Ok(())
    }

    /// Returns a new record if this edit, which is of another field, changes what an override hides. Otherwise a cleanup
    /// would take our own commit for a release.
    fn renewed(
        &mut self,
        place: Place,
        old: Place,
        record: Record,
    ) -> Result<Option<Record>, ReadError> {
        let effects = self.trial.effects(place, self.cache)?.unwrap_or_default();
        if effects.iter().all(|it| record.has(it)) {
            return Ok(None);
        }
        let mut trial = Trial::new(self.trial.deployment, self.old, self.before, self.cache)?;
        let earlier = trial.effects(old, self.cache)?.unwrap_or_default();
        let has_changed = |it: &Effect| {
            earlier.iter().any(|old| {
                (old.subject, &old.path) == (it.subject, &it.path) && old.hidden != it.hidden
            })
        };
        Ok(effects
            .iter()
            .any(has_changed)
            .then(|| Record::new(&effects, record.checksum)))
    }

    /// An editor chooses a single value over the one below it. But an edit of a list or a text starts from our copy,
    /// which still lacks what the base has gained, and an edit of one key leaves the others as they are.
    fn stays_stale(
        &mut self,
        (old, record): (Place, &Record),
        effects: &[Effect],
    ) -> Result<bool, ReadError> {
        let node = self.old.node(old);
        let is_entry = self.old.is_in_list(old, "images") || self.old.is_in_list(old, "replicas");
        if is_entry || (node.lines.clone().count() == 1 && !node.inline.starts_with(['[', '{'])) {
            return Ok(false);
        }
        let mut trial = Trial::new(self.trial.deployment, self.old, self.before, self.cache)?;
        let earlier = trial.effects(old, self.cache)?.unwrap_or_default();
        let is_unedited = |old: &Effect| {
            effects
                .iter()
                .any(|it| (&it.path, &it.value) == (&old.path, &old.value))
        };
        Ok(earlier
            .iter()
            .any(|it| !record.has(it) && (is_copy(it) || is_unedited(it))))
    }

    fn set(&mut self, place: Place, record: Option<&Record>) {
        let (marks, node) = (self.trial.marks, self.trial.marks.node(place));
        // A comment would become part of a scalar that goes on in the next line.
        let is_continued =
            !node.inline.is_empty() && !node.is_block_scalar() && node.lines.clone().count() > 1;
        if marks.outline(place).starts_line(place.node) && !is_continued {
            if record.is_some() || marks.record_text(place).is_some() {
                self.records.insert(place, record.map(Record::to_string));
            } else {
                self.records.remove(&place);
            }
        }
    }
}

/// Whether a node adds or replaces one value as a whole, such as a container or a list without a merge key.
fn is_whole_value(marks: &Marks, place: Place, effects: &[Effect]) -> bool {
    let [only] = effects else {
        return false;
    };
    let name = only.path.last().map(|it| it.name());
    marks.upwards(place).any(|it| Some(marks.name(it)) == name)
}

/// Whether an override repeats a list or a text of which an edit changes only a part.
fn is_copy(effect: &Effect) -> bool {
    match effect.value.as_ref().and(effect.hidden.as_ref()) {
        Some(Value::Array(items)) => !items.is_empty(),
        Some(Value::String(text)) => text.trim_end().contains('\n'),
        _ => false,
    }
}
