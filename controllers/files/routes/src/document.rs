//! Writes a change of an applier's document to the files of its parent.

use std::collections::BTreeSet;

use deployed::{Given, GivenObject, WRITTEN_BY_FLUX, name_of};
use model::{FileTree, RepoPath};
use serde_json::Value;

use crate::guess::{Guess, Subject};
use crate::path::{Change, Step, changes, get, set};
use crate::route::normalize;
use crate::search::{Lines, search};
use crate::source::Source;
use crate::verify::lines::Parents;
use crate::{Files, Helm, Route, Site, Stop, lend};

/// The parts of a source or a Kustomization that an edit may change.
const SETTINGS: [&[&str]; 9] = [
    &["targetRevision"],
    &["helm", "valuesObject"],
    &["helm", "parameters"],
    &["kustomize", "patches"],
    &["kustomize", "images"],
    &["kustomize", "replicas"],
    &["patches"],
    &["images"],
    &["postBuild", "substitute"],
];

/// Whether a line may also change the other Applications of a parent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Siblings {
    Stay,
    /// The line of an image may, because an override would hide its next release. The caller judges that change.
    MayShareImage,
}

/// An applier as Git gives it. Not `Debug`, because values may hold passwords.
#[derive(Clone)]
pub struct Declaration {
    /// Without what the live inline values of the parent give.
    pub document: Value,
    /// The file of its document, set or chart.
    pub file: RepoPath,
    /// Whether a chart or a set gives it.
    pub is_generated: bool,
    /// The files that its document depends on.
    pub inputs: BTreeSet<RepoPath>,
    pub(crate) given: Given,
    pub(crate) position: usize,
    /// The values that are left out of `document`.
    pub(crate) private: Vec<Vec<Step>>,
}

impl Declaration {
    /// Returns the document with what the live inline values of the parent give.
    pub fn whole(&self) -> &Value {
        &self.child().value
    }

    pub(crate) fn child(&self) -> &GivenObject {
        &self.given.objects[self.position]
    }
}

impl Route {
    /// Returns `None` if the parent does not give the child, or not exactly.
    ///
    /// # Errors
    /// Fails if the parent cannot be rendered.
    pub fn declaration(
        &self,
        tree: FileTree<'_>,
        mut helm: Helm<'_, '_>,
    ) -> Result<Option<Declaration>, Stop> {
        let given = self.given(tree, lend(&mut helm))?;
        let Some(position) = given.position(&self.child) else {
            return Ok(None);
        };
        let child = &given.objects[position];
        let set = child.set.map(|at| &given.objects[at]);
        let is_exact = set.is_none_or(|it| !it.is_inexact && updates_sources(&it.value));
        let Some(file) = child.file.clone().filter(|_| is_exact) else {
            return Ok(None);
        };

        let mut private = Vec::new();
        if let Some(bare) = self.parent.without_inline_values() {
            let without = match self.render(&bare, tree, helm) {
                Err(Stop::Refused(_)) => return Ok(None),
                rendered => rendered?,
            };
            let Some(other) = without.position(&self.child) else {
                return Ok(None);
            };
            private = private_settings(&child.value, &without.objects[other].value);
        }

        let mut inputs = self.parent.inputs(tree.files);
        inputs.extend(child.generator_files.iter().cloned());
        Ok(Some(Declaration {
            document: without(&child.value, &private),
            is_generated: child.set.is_some() || self.parent.chart().is_some(),
            file,
            inputs,
            position,
            private,
            given,
        }))
    }

    /// Returns the files with which the parent gives the child this document.
    ///
    /// # Errors
    /// Fails with the reason if there are none that may be written.
    pub fn write_document(
        &self,
        site: Site<'_>,
        helm: Helm<'_, '_>,
        declared: &Declaration,
        (mut wanted, may_change): (Value, Siblings),
    ) -> Result<Files, Stop> {
        if let Some(reason) = site.readers.pending() {
            return Err(Stop::Waits(format!(
                "other environments may read its files, and {reason}"
            )));
        }
        normalize(&mut wanted);
        let all = changes(&declared.document, &wanted);
        if !all.iter().all(is_setting) {
            return Err(Stop::refused(
                "it changes more of an applier than its settings",
            ));
        }

        let others = declared
            .given
            .objects
            .iter()
            .filter(|it| is_applier(&it.value));
        let names = others.filter_map(|it| it.value["metadata"]["name"].as_str());
        let siblings = names
            .filter(|it| *it != name_of(&self.child))
            .map(str::to_owned)
            .collect();
        let lines = ParentOf {
            route: self,
            site,
            declared,
        };
        let mut parents = Parents {
            route: self,
            site,
            helm,
            declared,
            changes: &all,
            siblings: may_change,
        };
        search(
            (&lines, &mut |goal, file, after| {
                parents.verify(goal, file, after)
            }),
            site.tree,
            [&declared.document, &wanted],
            &siblings,
        )
    }

    /// Whether no other deployment reads an input of the parent.
    pub fn is_private(&self, readers: &deployed::Readers, given: &Given, file: &RepoPath) -> bool {
        let others = readers.others_of_input((&self.parent, given), file);
        let names_it = |other: &deployed::Parent| {
            !self.parent.values_files().contains(file) || other.values_files().contains(file)
        };
        others.is_ok_and(|all| !all.iter().any(|(other, _)| names_it(other)))
    }
}

/// Whether a set passes a change of its template on to the sources of its Applications.
fn updates_sources(set: &Value) -> bool {
    let (spec, only_creates) = (&set["spec"], ["create-only", "create-delete"]);
    let rules = spec["ignoreApplicationDifferences"]
        .as_array()
        .into_iter()
        .flatten();
    let lists = rules.flat_map(|it| [&it["jsonPointers"], &it["jqPathExpressions"]]);
    let mut ignored = lists
        .filter_map(Value::as_array)
        .flatten()
        .filter_map(Value::as_str);
    ignored.all(spares_settings)
        && only_creates
            .iter()
            .all(|it| spec["syncPolicy"]["applicationsSync"] != *it)
}

/// Whether a JSON pointer or a jq path is known to end at a field without settings.
pub(crate) fn spares_settings(path: &str) -> bool {
    const OUTER: [&str; 3] = ["spec", "source", "sources"];
    // Parentheses hold conditions, as in `.spec.sources[] | select(.ref == "values")`, or may hide the path.
    let after_conditions = path.rsplit(')').next().unwrap_or_default();
    let keys = after_conditions.split(|it: char| !it.is_ascii_alphabetic());
    let mut inner = keys.filter(|key| !key.is_empty() && !OUTER.contains(key));
    let names_settings = ["helm", "kustomize"].iter().any(|it| path.contains(it));
    inner.next().is_some() && !names_settings
}

fn is_applier(object: &Value) -> bool {
    object["kind"] == "Application" || object["kind"] == "Kustomization"
}

fn is_setting(change: &Change) -> bool {
    let is_outer = |key: &&str| ["spec", "source", "sources"].contains(key);
    let keys = Vec::from_iter(change.keys().skip_while(is_outer));
    // A new or removed map may hold nothing but a setting.
    let whole = change
        .new
        .as_ref()
        .or(change.old.as_ref())
        .and_then(Value::as_object);
    let is_in = |keys: &[&str]| SETTINGS.iter().any(|it| keys.starts_with(it));
    change.keys().next() == Some("spec")
        && (is_in(&keys)
            || whole.is_some_and(|it| it.keys().all(|key| is_in(&[&keys[..], &[key]].concat()))))
}

/// Returns the settings that depend on the inline values of the parent. A list is one value, except for parameters.
fn private_settings(with: &Value, without: &Value) -> Vec<Vec<Step>> {
    let outermost = |change: Change| {
        let is_in_value = |at: &usize| {
            let key = change.path[at - 1].key().unwrap_or_default();
            matches!(change.path[*at], Step::Item(_)) && !["sources", "parameters"].contains(&key)
        };
        let mut path = change.path.clone();
        path.truncate((1..path.len()).find(is_in_value).unwrap_or(path.len()));
        if let Some(at) = path.iter().position(|it| it.key() == Some("parameters")) {
            path.truncate(at + 2);
        }
        path
    };
    let mut paths = Vec::from_iter(
        changes(without, with)
            .into_iter()
            .filter(|it| is_setting(it) && it.keys().last() != Some("targetRevision"))
            .map(outermost),
    );
    paths.dedup();
    paths
}

pub(crate) fn without(document: &Value, paths: &[Vec<Step>]) -> Value {
    let mut document = document.clone();
    for path in paths.iter().rev() {
        match path.split_last() {
            Some((Step::Item(at), list)) => {
                let mut items = get(&document, list)
                    .and_then(|it| it.as_array().cloned())
                    .unwrap_or_default();
                items.drain(*at..items.len().min(at + 1).max(*at));
                set(&mut document, list, Some(&items.into()));
            }
            _ => drop(set(&mut document, path, None)),
        }
    }
    normalize(&mut document);
    document
}

/// The files that give one child its document.
struct ParentOf<'a> {
    route: &'a Route,
    site: Site<'a>,
    declared: &'a Declaration,
}

impl Lines for ParentOf<'_> {
    fn sources(&self, tree: FileTree<'_>, subject: &Subject<'_>) -> Result<Vec<Source>, Stop> {
        let (chart, child) = (self.route.parent.chart(), self.declared.child());
        let values_files = self.route.parent.values_files();
        let mut sources = Vec::new();
        for file in &self.declared.inputs {
            let name = file.file_name();
            let in_chart = chart.and_then(|it| it.strip(file));
            let is_template = in_chart.is_some_and(|it| it.starts_with("templates/"));
            let is_unread = in_chart.is_some_and(|it| {
                let is_other_values = it != "values.yaml" && it.contains("values");
                !values_files.contains(file)
                    && !is_template
                    && (is_other_values || it.starts_with("ci/") || name == "Chart.yaml")
            });
            let is_own = values_files.contains(file)
                || child.generator_files.contains(file)
                || *file == self.declared.file;
            if is_unread || WRITTEN_BY_FLUX.contains(&name) || (!is_own && subject.is_foreign(file))
            {
                continue;
            }
            let source = Source::read(tree, file, is_template)?;
            // A patch of the document names it.
            sources.extend(
                source.filter(|it| {
                    is_own || chart.is_some() || it.contains(name_of(&self.route.child))
                }),
            );
        }
        Ok(sources)
    }

    /// A value of the chart's defaults, or of a lower file that others read, goes to this environment's file.
    fn override_of(&self, guess: &Guess, sources: &[Source]) -> Option<Guess> {
        let parent = &self.route.parent;
        let (own, lower) = parent.values_files().split_last()?;
        let file = &sources[guess.source].file;
        let is_defaults = parent.chart()?.strip(file) == Some("values.yaml");
        let is_lower = file != own && (is_defaults || lower.contains(file));
        let exists = get(
            &sources[guess.source].documents[guess.document].value,
            &guess.path,
        )
        .is_some();
        let is_private = || {
            self.route
                .is_private(self.site.readers, &self.declared.given, file)
        };
        if !is_lower
            || (exists && is_private())
            || guess.new.is_none()
            || guess.path.iter().any(|it| it.key().is_none())
        {
            return None;
        }
        let mut moved = guess.clone();
        (moved.source, moved.document) = (sources.iter().position(|it| it.file == *own)?, 0);
        Some(moved)
    }

    fn marks_keys_in(&self, file: &RepoPath) -> bool {
        self.route.parent.values_files().contains(file)
    }
}
