//! Verifies that written files give the proven values, and that no other source of values overrules them.

use std::collections::BTreeSet;

use kustomize::automation::is_image_key;
use kustomize::change::marker;
use kustomize::overlay::Overlay;
use manifests::Mode;
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::layer::{Layer, Place};
use super::repository::read;
use super::write::{BY_HAND, stop};
use super::{Release, Stop, Target, Workspace, Written, releases, text};
use crate::Values;
use crate::search::dotted;

impl Workspace<'_> {
    pub(super) fn check(
        &self,
        (release, target): (&Release, &Target),
        values: &Values,
        helm: routes::Helm<'_, '_>,
        written: &mut Written,
    ) -> Result<(), Stop> {
        let overlay = Overlay::new(self.tree, &written.files);
        let mut folder = self.folder.clone();
        let outcome = manifests::plan(
            &mut folder,
            overlay.tree(),
            &[],
            self.policy,
            Mode::Inspect,
            None,
        )?;

        let settings = self
            .settings
            .at(release.owner.as_ref(), overlay.tree(), helm)?;
        let after = releases(&folder, overlay.tree(), &settings)?;
        let new = after.iter().find(|candidate| {
            let own = candidate.values(target.writes_defaults);
            candidate.is(release)
                && candidate.problem.is_none()
                && candidate.layers.len() == release.layers.len()
                && own.parameters == values.parameters
                && own
                    .layers
                    .iter()
                    .zip(&values.layers)
                    .all(|(a, b)| yaml::same(a, b))
        });
        let Some(new) = new.filter(|_| outcome.folder.is_accepted()) else {
            return Err(stop(
                "the edited files would not give exactly that value",
                BY_HAND,
            ));
        };

        let changes = changes(&merged(release), &merged(new), &[]);
        let (old_lines, new_lines) = (
            automated_lines(release, self.tree)?,
            automated_lines(new, overlay.tree())?,
        );
        for (keys, old) in &changes {
            let path = dotted(keys);
            if let Some((hidden, by)) = release
                .hidden_paths
                .iter()
                .find(|(hidden, _)| contains(hidden, &path) || contains(&path, hidden))
            {
                return Err(stop(
                    format!("{by} sets {hidden}, and is not read"),
                    "change the value there",
                ));
            }
            let (was, is) = (files_with(&old_lines, old), files_with(&new_lines, old));
            // A cleanup removes the override of an image when the automation has set the next one.
            let ends_with_release = self.policy.kustomize.cleans_overrides
                && keys.last().is_some_and(|it| is_image_key(it));
            if let Some(file) = is
                .first()
                .filter(|_| is.len() >= was.len() && !ends_with_release)
            {
                return Err(stop(
                    format!("it would override a line of {file} that is marked $imagepolicy"),
                    "change that line, or its ImagePolicy",
                ));
            }
        }

        let is_written = |(at, layer): &(usize, &Layer)| {
            values.layers[*at] != target.values.layers[*at]
                && layer
                    .file()
                    .is_some_and(|own| written.files.contains_key(own))
        };
        let mut layers = release.layers.iter().enumerate().filter(is_written);
        written.other_readers = layers.find_map(|(at, _)| target.other_readers[at].clone());
        written.release = Some(new.clone());
        Ok(())
    }
}

impl Release {
    /// Whether both have the same values, all layers merged.
    pub fn has_values_of(&self, other: &Self) -> bool {
        merged(self) == merged(other)
    }

    /// The same, apart from the comments in their YAML texts.
    pub fn says_the_same(&self, other: &Self) -> bool {
        routes::verify::says_the_same(&merged(self), &merged(other))
    }

    /// Whether it has every value that a write has changed, from one state of it to another.
    pub fn has_changes(&self, [before, after]: [&Self; 2]) -> bool {
        let (own, wanted) = (merged(self), merged(after));
        changes(&merged(before), &wanted, &[])
            .iter()
            .all(|(keys, _)| {
                let [own, wanted] =
                    [&own, &wanted].map(|it| keys.iter().fold(it, |map, key| &map[key]));
                routes::verify::says_the_same(own, wanted)
            })
    }

    /// Whether it is the chart that gives another release its Application.
    pub fn is_parent_of(&self, child: &Self) -> bool {
        child.routed().is_some_and(|it| {
            let parent = &it.route.parent;
            let has_chart = matches!(&self.chart, crate::ChartSource::Git(chart) if parent.chart() == Some(chart));
            has_chart && parent.values_files().iter().all(|file| self.files().contains(&file))
        })
    }
}

/// Merges every layer, also the chart's own file, which is the first.
pub(super) fn merged(release: &Release) -> Value {
    Values {
        hidden: Value::Null,
        ..release.values(true)
    }
    .merged()
}

fn contains(outer: &str, inner: &str) -> bool {
    inner
        .strip_prefix(outer)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// Returns the keys of each changed value, with what it was. A list is one value.
pub(super) fn changes(old: &Value, new: &Value, above: &[String]) -> Vec<(Vec<String>, Value)> {
    if old == new {
        return Vec::new();
    }
    let maps = [old, new].into_iter().filter_map(Value::as_object);
    let keys = BTreeSet::from_iter(maps.flat_map(|map| map.keys()));
    if keys.is_empty() {
        return vec![(above.to_vec(), old.clone())];
    }
    keys.into_iter()
        .flat_map(|key| {
            changes(
                &old[key],
                &new[key],
                &[above, std::slice::from_ref(key)].concat(),
            )
        })
        .collect()
}

/// Returns the value of each line that Flux's image automation updates, in the texts that a release is made of. Lines
/// are matched by value, because a patch need not show the path.
fn automated_lines(
    release: &Release,
    tree: FileTree<'_>,
) -> Result<Vec<(RepoPath, Value)>, ReadError> {
    let mut files = BTreeSet::from_iter(release.files().into_iter().chain(&release.file));
    files.extend(release.object.iter().flat_map(|object| &*object.inputs));
    let mut texts = Vec::new();
    for file in files {
        texts.push((file, read(tree, file)?.unwrap_or_default()));
    }
    for layer in &release.layers {
        if let Place::Text(field) = &layer.place {
            texts.extend(
                field
                    .object
                    .file
                    .iter()
                    .map(|file| (file, text(field.get()).to_owned())),
            );
        }
    }
    let mut found = Vec::new();
    for (file, text) in texts {
        for line in text.lines().filter(|line| line.contains("$imagepolicy")) {
            let parsed = Value::from(yaml::values(line).unwrap_or_default());
            found.extend(
                scalars(&parsed)
                    .into_iter()
                    .map(|scalar| (file.clone(), scalar.clone())),
            );
        }
    }
    Ok(found)
}

fn files_with<'l>(lines: &'l [(RepoPath, Value)], value: &Value) -> Vec<&'l RepoPath> {
    let scalars = scalars(value);
    lines
        .iter()
        .filter(|(_, marked)| scalars.contains(&marked))
        .map(|(file, _)| file)
        .collect()
}

fn scalars(value: &Value) -> Vec<&Value> {
    match value {
        Value::String(_) | Value::Number(_) => vec![value],
        _ => marker::children(value)
            .into_iter()
            .flat_map(|(_, child)| scalars(child))
            .collect(),
    }
}
