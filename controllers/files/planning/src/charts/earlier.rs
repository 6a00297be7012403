//! Renders a release as earlier commits have it, since the cluster may be behind Git.

use helm::carrier::{Release, Workspace};
use helm::search::{Manifest, manifests};
use helm::{ChartSource, Failure, Program};
use manifests::plan::wanted_whole;
use manifests::yaml;
use model::{CommitId, DesiredObject, FieldPath, FileTree, Refusal, RefusalCode};
use serde_json::Value;

use super::select::Group;
use super::{Live, Work};
use crate::doubts::refusal;

/// How many versions are rendered, apart from the deployed one.
const MAX_VERSIONS: usize = 5;

/// The history of one release.
pub(super) struct Earlier<'a> {
    pub(super) live: Option<&'a Live<'a>>,
    pub(super) versions: super::versions::Versions<'a>,
    pub(super) workspace: &'a Workspace<'a>,
    pub(super) group: &'a Group,
}

impl Earlier<'_> {
    pub(super) fn is_in_the_way(&self) -> bool {
        self.live.is_some_and(|live| (live.is_in_the_way)())
    }

    /// Returns what the deployed values render, where Git has others.
    pub(super) fn deployed(
        &self,
        program: &mut dyn Program,
        applied: &[Value],
    ) -> Result<Vec<Value>, Failure> {
        let own = &self.group.release;
        let rendered = match self.group.installed.values.current() {
            // The manifest of an Application is such a render.
            Some(_) if own.storage_namespace.is_none() => return Ok(applied.to_vec()),
            Some(values) if *values != own.all_values() => {
                self.render(program, own.as_deployed(values), self.workspace.tree)
            }
            _ => return Ok(Vec::new()),
        };
        match rendered {
            Err(failure) if failure.is_passing => Err(failure),
            rendered => Ok(rendered
                .into_iter()
                .flatten()
                .map(|manifest| manifest.value)
                .collect()),
        }
    }

    fn render(
        &self,
        program: &mut dyn Program,
        mut release: Release,
        tree: FileTree<'_>,
    ) -> Result<Vec<Manifest>, Failure> {
        if let Some(failure) = program.step_aside().filter(|_| self.is_in_the_way()) {
            return Err(failure);
        }

        // Flux serves only the current version of a chart.
        if !matches!(release.chart, ChartSource::Git(_)) {
            release.chart = self.group.release.chart.clone();
        }
        release.options = self.group.release.options;
        manifests(&release.render_as(program, tree, &self.group.name)?)
    }

    fn with_hidden(&self, mut release: Release) -> Release {
        release.hidden = self.group.release.hidden.clone();
        if self.live.is_none() {
            release.keep_defaults();
        }
        release
    }

    /// Returns the manifests of the last versions.
    pub(super) fn manifests(&self, program: &mut dyn Program) -> Result<Vec<Manifest>, Failure> {
        let mut found = Vec::new();
        for (version, commits) in self
            .versions
            .of(self.group)
            .iter()
            .take(MAX_VERSIONS)
            .zip(self.versions.commits.iter().cycle())
        {
            commits.read(&version.commit, &mut |tree| {
                found.push(self.render(program, self.with_hidden(version.release.clone()), tree));
            });
        }

        // Nobody has deployed a version that cannot be rendered.
        found.retain(|it| it.as_ref().err().is_none_or(|it| it.is_passing));
        Ok(found.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// Takes out the edits that may be older than what Git has: those of a snapshot or the watch history. Returns their reports.
    pub(super) fn yield_to_git(
        &self,
        live: &Live<'_>,
        program: &mut dyn Program,
        work: &mut Work<'_>,
    ) -> Result<Vec<Refusal>, Failure> {
        let (mut reports, mut versions) = (Vec::new(), None);
        for edit in &mut work.edits {
            let is_listed = self
                .group
                .objects
                .iter()
                .any(|it| it.id() == edit.id() && it.changed_fields().is_none());
            let steps = live.recovered.get(edit.id()).map_or(&[][..], Vec::as_slice);
            if !is_listed && steps.is_empty() && live.unfetched.is_empty() {
                continue;
            }
            let now = self.manifest_of(
                edit,
                self.render(program, self.group.release.clone(), self.workspace.tree)?,
            );
            let is_live = |it: &Value, field: &FieldPath| {
                it.is_object()
                    && agree(
                        it,
                        &wanted_whole(it, edit, &self.workspace.policy.defaults),
                        field,
                    )
            };
            let mut fields = edit.changed_fields().unwrap_or_default().to_vec();
            fields.retain(|it| !is_live(&now, it));
            let mut held = Vec::new();
            if is_listed && !fields.is_empty() {
                let deployed = work.applied.iter().find(|it| {
                    it["kind"] == now["kind"] && it["metadata"]["name"] == now["metadata"]["name"]
                });
                let all = versions
                    .get_or_insert_with(|| self.manifests(program))
                    .as_ref()
                    .map_err(Failure::clone)?
                    .iter();
                // After a force push, no commit has the deployed version.
                let from_git = deployed.filter(|_| self.group.unknown_values().is_none());
                for old in all
                    .filter(|it| it.is(edit, &self.group.name.namespace))
                    .map(|it| &it.value)
                    .chain(from_git)
                {
                    held.extend(fields.extract_if(.., |it| {
                        !agree(old, &now, it)
                            && (is_live(old, it)
                                || deployed.is_some_and(|deployed| agree(old, deployed, it)))
                    }));
                }
            }
            for [before, after] in self.changes(program, steps, edit)? {
                held.extend(fields.extract_if(.., |it| !agree(&before, &after, it)));
            }
            for [before, after] in self.changes(program, &live.unfetched, edit)? {
                held.extend(fields.extract_if(.., |it| {
                    may_be_newer([&before, &after, &now], it, |version| {
                        was_made_on(edit, version, it)
                    })
                }));
            }
            if let Some(field) = held.first() {
                let message = format!(
                    "a commit has changed the value behind {field}, and may be newer than the edit"
                );
                reports.push(refusal(
                    RefusalCode::GitMayBeAhead,
                    edit.id(),
                    &message,
                    "upgrade the release, or make the edit again",
                ));
                *edit = edit.only(fields);
            } else if fields.is_empty() && edit.changed_fields().is_some() {
                *edit = edit.only(fields);
            }
        }
        work.edits
            .retain(|it| it.changed_fields().is_none_or(|it| !it.is_empty()));
        Ok(reports)
    }

    /// Returns an object before and after each of these commits, which are listed newest first. The commits from one that
    /// breaks the render to its repair count as one.
    fn changes(
        &self,
        program: &mut dyn Program,
        commits: &[(CommitId, Option<CommitId>)],
        object: &DesiredObject,
    ) -> Result<Vec<[Value; 2]>, Failure> {
        let mut at = |commit| match self.at(program, commit, object) {
            Err(failure) if !failure.is_passing => Ok(None),
            rendered => rendered,
        };
        let (mut changes, mut repaired) = (Vec::new(), None);
        for (commit, parent) in commits {
            let after = match repaired.take() {
                Some(after) => after,
                None => at(Some(commit))?.unwrap_or_default(),
            };
            match at(parent.as_ref())? {
                Some(before) => changes.push([before, after]),
                None => repaired = Some(after),
            }
        }
        changes.extend(repaired.map(|after| [Value::Null, after]));
        Ok(changes)
    }

    /// Returns an object as a commit renders it, or null. Returns `None` if the release cannot be read there.
    fn at(
        &self,
        program: &mut dyn Program,
        commit: Option<&CommitId>,
        object: &DesiredObject,
    ) -> Result<Option<Value>, Failure> {
        let mut rendered = None;
        if let Some((commit, commits)) = commit.zip(self.versions.commits) {
            commits.read(commit, &mut |tree| {
                rendered = self
                    .versions
                    .release_in(&self.group.release, &mut self.versions.new_folder(), tree)
                    .filter(Release::is_readable)
                    .map(|release| self.render(program, self.with_hidden(release), tree));
            });
        }
        Ok(rendered.transpose()?.map(|it| self.manifest_of(object, it)))
    }

    fn manifest_of(&self, object: &DesiredObject, all: Vec<Manifest>) -> Value {
        all.into_iter()
            .find(|it| it.is(object, &self.group.name.namespace))
            .map(|it| it.value)
            .unwrap_or_default()
    }
}

/// Returns whether a commit that led from `before` to `after` may have changed a field later than an edit did.
fn may_be_newer(
    [before, after, now]: [&Value; 3],
    field: &FieldPath,
    was_edited: impl Fn(&Value) -> bool,
) -> bool {
    // If Git has another value by now, the commit that set that one decides.
    !agree(before, after, field)
        && (was_edited(before) || (agree(after, now, field) && !was_edited(after)))
}

/// Returns whether an edit is known to have replaced what a version has in a field.
fn was_made_on(edit: &DesiredObject, version: &Value, field: &FieldPath) -> bool {
    if edit.adds(field) {
        return agree(version, &Value::Null, field);
    }
    edit.replaced()
        .iter()
        .any(|it| it.value.is_some() && it.field.overlaps(field))
        && agree(version, &edit.before_edit().value().into(), field)
}

fn agree(a: &Value, b: &Value, field: &FieldPath) -> bool {
    let [a, b] = [a, b].map(|it| field.get(it).unwrap_or(&Value::Null));
    yaml::same(a, b)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_edit_yields_to_unfetched_commits_unless_it_replaced_their_value() {
        let field = FieldPath::of_keys(&["replicas"]);
        for (history, now, replaced, yields) in [
            (&[2, 3][..], 3, Some(3), false),
            (&[2, 4, 3], 3, Some(3), false),
            (&[2, 9], 9, Some(2), true),
            (&[2, 9, 2], 2, Some(2), true),
            (&[2, 2], 2, Some(2), false),
            // A second edit follows the first.
            (&[2, 3], 5, None, false),
            (&[2, 9], 9, None, true),
        ] {
            let found = history.windows(2).any(|step| {
                let versions = [step[0], step[1], now].map(|it| json!({"replicas": it}));
                may_be_newer(versions.each_ref(), &field, |it| {
                    it["replicas"].as_i64() == replaced
                })
            });
            assert_eq!(found, yields, "{history:?}, {replaced:?}");
        }
    }
}
