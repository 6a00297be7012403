//! Records what a new override of an image or a list hides, so that a later change of that value is reported.

use manifests::helm_overrides::{Outline, Record};
use manifests::kustomize::change::record::{is_image_key, split_record};
use manifests::yaml::{self, encoding};
use model::{ReadError, RepoPath};
use serde_json::Value;

use super::check::merged;
use super::repository::read;
use super::write::encoded;
use super::{Release, Workspace, Written};
use crate::ChartSource;
use crate::search::get;

impl Workspace<'_> {
    /// Records what each new override of an image or a list hides.
    pub(super) fn record_overrides(
        &self,
        release: &Release,
        written: &mut Written,
    ) -> Result<(), ReadError> {
        let in_git = merged(release);
        for (keys, file) in &written.values {
            let Some(Some(bytes)) = written.files.get(file) else {
                continue;
            };
            let before = read(self.tree, file)?.unwrap_or_default();
            let after = encoding::decode(bytes).unwrap_or_default();
            let is_json =
                encoding::is_json_name(file.file_name()) || after.trim_start().starts_with('{');
            // JSON and the flow style have no place for a comment.
            let Some((at, old_line)) = changed_line(keys, &before, &after).filter(|_| !is_json)
            else {
                continue;
            };
            let mut lines = Vec::from_iter(after.split_inclusive('\n').map(str::to_owned));

            let record = match old_line {
                _ if is_first_tag(keys, &in_git) => self.record_of_app_version(release)?,
                // The planner records what a patch hides of its base.
                None if split_record(&lines[at]).1.is_some() => None,
                None => match hidden_by(keys, &in_git, &written.values) {
                    Some((keys, value)) => self.record_of(release, &keys, value)?,
                    None => None,
                },
                // A new image is chosen over the one that is below it now. An edited list still lacks what has changed.
                Some(old) => match Record::parse(old).filter(|_| is_image_key(keys)) {
                    Some(record) => record.renewed(self.tree)?,
                    None => None,
                },
            };
            if let Some(record) = record {
                lines[at] = record.added_to(&lines[at]);
                let bytes = encoded(bytes, lines.concat());
                written.files.insert(file.clone(), Some(bytes));
            }
        }
        Ok(())
    }

    /// Without a tag, a chart runs the image of its `appVersion`.
    fn record_of_app_version(&self, release: &Release) -> Result<Option<Record>, ReadError> {
        let ChartSource::Git(chart) = &release.chart else {
            return Ok(None);
        };
        let Ok(file) = chart.join("Chart.yaml") else {
            return Ok(None);
        };
        let documents = yaml::values(&read(self.tree, &file)?.unwrap_or_default());
        let keys = ["appVersion".to_owned()];
        let documents = documents.unwrap_or_default();
        let version = documents.first().and_then(|chart| get(chart, &keys));
        Ok(version.map(|version| Record::new(&keys, version, file)))
    }

    /// Finds the file that gives a release a value. Only plain text in Git is found.
    fn record_of(
        &self,
        release: &Release,
        keys: &[String],
        value: &Value,
    ) -> Result<Option<Record>, ReadError> {
        for layer in release.layers.iter().rev() {
            for part in layer.parts(self.tree)?.into_iter().rev() {
                let record = Record::new(keys, value, part.file);
                if record.is_current(self.tree)? {
                    return Ok(Some(record));
                }
            }
        }
        Ok(None)
    }
}

/// Returns the index of the line that starts a changed value, and what that line was, unless the key is new.
fn changed_line<'t>(
    keys: &[String],
    before: &'t str,
    after: &str,
) -> Option<(usize, Option<&'t str>)> {
    let [old, new] = [before, after].map(|text| Outline::new(text).lines_of(keys));
    // A file may have the same keys for several releases.
    let pairs = before.lines().zip(after.lines());
    let first_change = pairs.take_while(|(old, new)| old == new).count();
    let position = match new.len() {
        1 => 0,
        _ => new.iter().position(|at| *at >= first_change)?,
    };
    let old_line = old.get(position).filter(|_| old.len() >= new.len());
    Some((
        new[position],
        old_line.and_then(|at| before.lines().nth(*at)),
    ))
}

fn is_first_tag(keys: &[String], in_git: &Value) -> bool {
    keys.last().is_some_and(|key| key == "tag") && is_unset(get(in_git, keys))
}

fn is_unset(value: Option<&Value>) -> bool {
    value.is_none_or(|value| value.is_null() || value == "")
}

/// Returns the keys of the image or list that a new key hides, and its value.
fn hidden_by<'v>(
    keys: &[String],
    in_git: &'v Value,
    changed: &[(Vec<String>, RepoPath)],
) -> Option<(Vec<String>, &'v Value)> {
    let (key, above) = keys.split_last()?;
    let old = get(in_git, keys);
    let tag = [above, &["tag".to_owned()]].concat();
    // The first digest makes the tag meaningless.
    let hides_tag =
        key == "digest" && is_unset(old) && changed.iter().all(|(other, _)| *other != tag);
    let keys = if hides_tag { &tag } else { keys };

    let value = get(in_git, keys).filter(|value| value.is_array() || is_image_key(keys))?;
    let fits_a_comment = keys.iter().all(|key| !key.contains(char::is_whitespace));
    fits_a_comment.then(|| (keys.to_vec(), value))
}
