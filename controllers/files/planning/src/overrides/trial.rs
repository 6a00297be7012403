//! Learns what lines do by rendering the deployment without them, or with other values.

use kustomize::Cache;
use kustomize::overlay::Overlay;
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::deployment::{Deployment, View};
use super::effect::{Effect, is_container_list};
use super::marks::{Marks, Place};
use super::outline::split_comment;
use super::removal::{Contents, Removal};
use super::renumber::Renumbered;

/// How many lines are tried as the source of a version.
const MAX_SOURCES: usize = 30;

/// The renders of one deployment, starting from one version of its files.
pub(super) struct Trial<'t> {
    pub(super) deployment: &'t Deployment<'t>,
    pub(super) marks: &'t Marks,
    tree: FileTree<'t>,
    /// `None` if the files cannot be rendered as they are.
    pub(super) view: Option<View>,
    /// The containers that the API server would reject, and then those that only our patches bring back.
    pub(super) unwanted: Vec<Effect>,
    /// Their names.
    pub(super) gone: Vec<String>,
    /// The last removal and its effects. Nested keys that hold one value all have the same.
    last: Option<(Contents, Option<Vec<Effect>>)>,
}

/// The line that gives a hidden value.
pub(super) struct Source {
    pub(super) file: RepoPath,
    /// Whether Flux's image automation writes it.
    pub(super) is_automated: bool,
    /// Whether it is a default of a chart, which is for every release, also if there is only one.
    pub(super) is_default: bool,
}

impl<'t> Trial<'t> {
    pub(super) fn new(
        deployment: &'t Deployment<'t>,
        marks: &'t Marks,
        tree: FileTree<'t>,
        cache: &mut Cache,
    ) -> Result<Self, ReadError> {
        let mut trial = Self {
            view: deployment.view(tree, cache)?,
            unwanted: Vec::new(),
            gone: Vec::new(),
            deployment,
            marks,
            tree,
            last: None,
        };
        if let Some(view) = &trial.view {
            let revived = trial.revived_containers(view, cache)?;
            trial.unwanted = [deployment.rejected_containers(view), revived].concat();
            trial.gone = Vec::from_iter(trial.unwanted.iter().map(|it| it.setting().to_owned()));
        }
        Ok(trial)
    }

    /// Returns the containers that our merges name in order to change them, and that are not there without these.
    fn revived_containers(&self, view: &View, cache: &mut Cache) -> Result<Vec<Effect>, ReadError> {
        let (marks, candidates) = (self.marks, self.deployment.containers_of_patches(view));
        let is_named = |it: &Place| {
            candidates.iter().any(|container| container.setting() == marks.name(*it))
                && marks.parent(*it).is_some_and(|list| is_container_list(marks.name(list)))
                && marks.is_own(*it)
                // A container that a fix has added has a record.
                && marks.upwards(*it).all(|outer| marks.record_text(outer).is_none())
        };
        let named = Vec::from_iter(marks.places().filter(is_named));
        if named.is_empty() {
            return Ok(Vec::new());
        }

        let operations = marks.places().filter(|it| marks.is_change(*it));
        let removed = Vec::from_iter(named.iter().copied().chain(operations));
        let effects = self.compared_with(&Removal::new(marks, &removed, &[]).contents(), cache)?;
        let mut effects = effects.unwrap_or_default();
        effects.retain(|effect| {
            effect.hidden.is_none()
                && candidates
                    .iter()
                    .any(|it| (it.subject, &it.path) == (effect.subject, &effect.path))
                && named.iter().any(|it| marks.name(*it) == effect.setting())
        });
        Ok(effects)
    }

    /// Returns the indices that our operations need, if the files cannot be rendered as they are.
    pub(super) fn renumbered(&self, cache: &mut Cache) -> Result<Renumbered, ReadError> {
        let marks = self.marks;
        let operations = Vec::from_iter(marks.places().filter(|it| marks.is_change(*it)));
        if self.view.is_some() || operations.is_empty() {
            return Ok(Renumbered::default());
        }
        let without = self.view_of(&Removal::new(marks, &operations, &[]).contents(), cache)?;
        Ok(without
            .map(|it| Renumbered::new(marks, &it))
            .unwrap_or_default())
    }

    pub(super) fn view_of(
        &self,
        files: &Contents,
        cache: &mut Cache,
    ) -> Result<Option<View>, ReadError> {
        self.deployment
            .view(Overlay::new(self.tree, files).tree(), cache)
    }

    /// Returns how the files as they are differ from changed ones. `None` if that is not known.
    pub(super) fn compared_with(
        &self,
        files: &Contents,
        cache: &mut Cache,
    ) -> Result<Option<Vec<Effect>>, ReadError> {
        let Some(with) = &self.view else {
            return Ok(None);
        };
        let without = self.view_of(files, cache)?;
        Ok(without.and_then(|without| self.deployment.effects(with, &without)))
    }

    /// Returns what a node does. `None` if that is not known.
    pub(super) fn effects(
        &mut self,
        place: Place,
        cache: &mut Cache,
    ) -> Result<Option<Vec<Effect>>, ReadError> {
        let files = Removal::new(self.marks, &[place], &self.gone).contents();
        if self.last.as_ref().is_none_or(|(last, _)| *last != files) {
            let effects = self.compared_with(&files, cache)?;
            self.last = Some((files, effects));
        }
        let mut effects = self.last.as_ref().and_then(|(_, effects)| effects.clone());
        let reaches_into_lists =
            self.marks.is_change(place) || self.marks.is_in_list(place, "images");
        if let Some(effects) = effects.as_mut().filter(|_| !reaches_into_lists) {
            *effects = Vec::from_iter(effects.iter().map(|it| it.of_merge().clone()));
            effects.dedup();
        }
        Ok(effects)
    }

    /// Whether a node puts its variable behind one that refers to it. The base may have gained that one since.
    pub(super) fn breaks_reference(
        &self,
        (place, effects): (Place, &[Effect]),
        cache: &mut Cache,
    ) -> Result<bool, ReadError> {
        let is_late_in = |view: &View| {
            let mut all = effects.iter();
            all.any(|it| self.deployment.has_variable_after_its_use(view, it))
        };
        if !self.view.as_ref().is_some_and(is_late_in) {
            return Ok(false);
        }
        let files = Removal::new(self.marks, &[place], &self.gone).contents();
        Ok(self
            .view_of(&files, cache)?
            .is_some_and(|it| !is_late_in(&it)))
    }

    /// Returns the fields that a node would change if it had another value. `None` if it has no value to change.
    pub(super) fn reach(
        &self,
        place: Place,
        cache: &mut Cache,
    ) -> Result<Option<Vec<Effect>>, ReadError> {
        let marks = self.marks;
        let is_added_name =
            |it: &Place| marks.node(*it).is("name") && marks.added_name(place).is_some();
        let is_value = |it: &Place| {
            let key = marks.node(*it).key.as_deref().unwrap_or_default();
            !marks.is_address(*it)
                && !["op", "path", "from", "$patch"].contains(&key)
                && !is_added_name(it)
        };
        let mut values = marks.subtree(place).filter(is_value);
        match values.find_map(|it| Some((it, another(marks, it)?))) {
            Some((it, other)) => self.with_inline(it, &other, cache),
            None => Ok(None),
        }
    }

    /// Returns how the files differ from those in which a node has another inline value.
    pub(super) fn with_inline(
        &self,
        place: Place,
        inline: &str,
        cache: &mut Cache,
    ) -> Result<Option<Vec<Effect>>, ReadError> {
        let (node, line) = (self.marks.node(place), self.marks.line(place));
        let content = split_comment(line).0;
        let start = content
            .strip_suffix(node.inline.as_str())
            .unwrap_or(content);
        let mut lines = self.marks.outline(place).lines.clone();
        lines[node.first_line()] = format!("{start}{inline}\n");
        let file = (
            self.marks.path(place).clone(),
            Some(lines.concat().into_bytes()),
        );
        self.compared_with(&Contents::from([file]), cache)
    }

    /// Finds the line that gives the version which an override hides, by changing each line that has its text.
    pub(super) fn source<'f>(
        &self,
        (place, effect): (Place, &Effect),
        version: &str,
        inputs: impl IntoIterator<Item = &'f RepoPath>,
        cache: &mut Cache,
    ) -> Result<Option<Source>, ReadError> {
        let removed = Removal::new(self.marks, &[place], &[]).contents();
        let without = Overlay::new(self.tree, &removed);
        let mut tried = 0;
        for file in inputs {
            let text = without.tree().utf8_text(file)?.unwrap_or_default();
            let lines = Vec::from_iter(text.split_inclusive('\n'));
            for (at, line) in lines.iter().enumerate() {
                let (content, comment) = split_comment(line);
                let Some((before, after)) =
                    content.rsplit_once(version).filter(|_| tried < MAX_SOURCES)
                else {
                    continue;
                };
                tried += 1;

                let changed = format!("{before}{version}1{after}\n");
                let text = [&lines[..at], &[changed.as_str()], &lines[at + 1..]]
                    .concat()
                    .concat();
                let mut files = removed.clone();
                files.insert(file.clone(), Some(text.into_bytes()));
                let effects = self.compared_with(&files, cache)?.unwrap_or_default();
                if effects
                    .iter()
                    .any(|it| it.is_same_field(effect) && it.hidden != effect.hidden)
                {
                    return Ok(Some(Source {
                        file: file.clone(),
                        is_default: self.is_default_of_chart(file),
                        is_automated: comment.contains("$imagepolicy"),
                    }));
                }
            }
        }
        Ok(None)
    }

    fn is_default_of_chart(&self, file: &RepoPath) -> bool {
        let chart = file.parent().join("Chart.yaml");
        ["values.yaml", "Chart.yaml"].contains(&file.file_name())
            && chart.is_ok_and(|it| self.tree.files.get(&it).is_some())
    }
}

/// Returns another scalar of the same type as a node's.
fn another(marks: &Marks, place: Place) -> Option<String> {
    if marks.node(place).lines.clone().count() > 1 {
        return None;
    }
    let wrapped = marks.outline(place).value(place.node)?;
    let value = match &wrapped {
        Value::Object(fields) => fields.values().next()?,
        other => other.get(0)?,
    };
    let other: Value = match value {
        Value::String(text) => format!("{text}0").into(),
        Value::Bool(flag) => (!flag).into(),
        Value::Number(number) => number.as_i64().map_or(1, |it| it.wrapping_add(1)).into(),
        _ => return None,
    };
    Some(other.to_string())
}
