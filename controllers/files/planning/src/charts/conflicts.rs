//! Puts the edits of chart output to the rule for conflicts. Git's side is the release as each commit renders it.

use helm::carrier::Stop;
use helm::{ChartSource, Failure, Program};
use manifests::plan::wanted_whole;
use manifests::text_check::{all_text, scalars};
use model::fields::{diff_by_name, put};
use model::{CommitId, Edit, FieldPath, Refusal, RefusalCode, Timing};
use serde_json::Value;

use super::Work;
use super::earlier::{Earlier, MAX_VERSIONS};
use super::versions::Version;
use crate::conflicts::{
    self, Committer, FieldDecision, Git, RECENT_COMMITS, Range, Rendering, Step, Subject,
};
use crate::doubts::refusal;

/// One object of a release in the commits of the branch.
struct ReleaseInGit<'a> {
    earlier: &'a Earlier<'a>,
    program: &'a mut dyn Program,
    edit: &'a Edit,
    range: Range,
}

impl Git for ReleaseInGit<'_> {
    type Error = Failure;

    fn render(&mut self, commit: &CommitId) -> Result<Option<Rendering>, Failure> {
        let rendered = self.earlier.at(self.program, commit, self.edit)?;
        Ok(rendered.map(|manifest| self.earlier.rendering(manifest, self.edit)))
    }

    fn since_base(&mut self) -> Result<Range, Failure> {
        Ok(self.range.clone())
    }

    fn recent(&mut self) -> Result<Vec<Step>, Failure> {
        let versions = self.earlier.all(self.program).iter();
        // Only the whole history tells a late rollback from an edit of something that was never deployed.
        let may_roll_back =
            self.edit.is_watched() && self.edit.timing.is_late() && !self.range.steps.is_empty();
        let count = if may_roll_back {
            RECENT_COMMITS
        } else {
            MAX_VERSIONS
        };
        let steps = versions.take(count).map(|version| Step {
            from: Some(version.commit.clone()),
            to: version.replaced_in.clone(),
            made_by: match version.is_replaced_by_us {
                true => Committer::Us,
                false => Committer::Other,
            },
        });
        Ok(steps.collect())
    }

    fn follows_waiting_edit(&self, field: &FieldPath) -> bool {
        let key = (self.edit.id().clone(), field.clone());
        let live = self.earlier.live;
        live.is_some_and(|live| live.unchanged.contains(&key))
    }

    fn parent(&mut self, commit: &CommitId) -> Result<Option<CommitId>, Failure> {
        Ok(self
            .earlier
            .versions
            .commits
            .and_then(|commits| commits.parent(commit)))
    }
}

impl Earlier<'_> {
    /// Takes the fields that Git keeps out of the edits, and notes the merged texts.
    pub(super) fn resolve_conflicts(
        &self,
        program: &mut dyn Program,
        work: &mut Work<'_>,
        differences: &mut manifests::plan::Differences,
    ) -> Result<(), Stop> {
        for edit in &mut work.edits {
            if edit.changed_fields().is_none() {
                continue;
            }
            let is_listed = self.is_listed(edit);
            let deployed = is_listed
                .then(|| self.deployed_manifest(edit, &work.applied))
                .flatten();
            if let Some(deployed) = deployed {
                *edit = edit.clone().with_old_values_in(deployed);
            }

            let range = self.range_of(program, edit, is_listed);
            let has_moved = !range.steps.is_empty() || range.has_gap;
            if !has_moved && self.is_deployed() && edit.replaced_texts().next().is_none() {
                continue;
            }
            let now = self.in_tree(program, self.workspace.tree, edit)?;
            if let Some(live) = self.live.filter(|_| is_listed) {
                // Without a stored manifest, the object was compared with this render.
                *edit = edit.clone().with_old_values_in(&now);
                edit.timing = Timing::late(live.commits.tip());
            }

            let subject = Subject {
                edit: Some(edit),
                timing: &edit.timing,
                is_applied_by_hand: false,
                yields_to_commits: self.workspace.policy.yields_to_commits(),
            };
            let mut git = ReleaseInGit {
                earlier: self,
                program,
                edit,
                range,
            };
            let resolution = conflicts::resolve(subject, self.rendering(now, edit), &mut git)?;

            let id = edit.id().clone();
            differences.overwritten.extend(
                resolution
                    .overwritten()
                    .map(|commit| (id.clone(), commit.clone())),
            );
            let mut rest = Vec::new();
            for (field, verdict) in resolution.verdicts() {
                if matches!(verdict, FieldDecision::Unchanged(_)) && !is_listed {
                    differences.unchanged.insert((id.clone(), field.clone()));
                }
                match verdict {
                    _ if verdict.keeps_git() => {
                        let report =
                            may_be_ahead(edit, field, resolution.yields_to()).of_fields([field]);
                        differences.of_fields.push(report.clone());
                        differences.omitted.entry(id.clone()).or_insert(report);
                        continue;
                    }
                    FieldDecision::Superseded => continue,
                    FieldDecision::Unchanged(_) if is_listed && self.live.is_some() => continue,
                    FieldDecision::Merged(text) | FieldDecision::Unchanged(Some(text)) => {
                        work.merged.push((id.clone(), field.clone(), text.clone()));
                    }
                    _ => {}
                }
                rest.push(field.clone());
            }
            if rest.len() < resolution.verdicts().len() {
                // The search takes a live list item that no commit has for one from elsewhere.
                *edit = edit.undoing_all_but(rest);
            }
        }

        work.edits.retain(|edit| {
            edit.changed_fields()
                .is_none_or(|fields| !fields.is_empty())
        });
        Ok(())
    }

    /// Returns whether the release is known to run with the values of the tip. A chart in Git has some of its own.
    fn is_deployed(&self) -> bool {
        let (own, deployed) = (&self.group.release, self.group.installed.values.current());
        !matches!(own.chart, ChartSource::Git(_))
            && deployed.is_some_and(|values| *values == own.all_values())
    }

    /// Returns whether a comparison has found the edit.
    fn is_listed(&self, edit: &Edit) -> bool {
        let mut objects = self.group.objects.iter();
        objects.any(|object| object.id() == edit.id() && object.changed_fields().is_none())
    }

    /// Returns the commits that may be newer than an edit. No commit is known to be older than that of a snapshot.
    fn range_of(&self, program: &mut dyn Program, edit: &Edit, is_listed: bool) -> Range {
        let Some(live) = self.live else {
            return Range::default();
        };
        if !is_listed {
            let mut range = live.commits.since(&edit.timing);
            range.steps.retain(|step| self.may_change_release(step));
            return range;
        }

        // An edit stays live after its revert, however many commits follow.
        let all = self.all(program);
        let pairs = all.windows(2).skip(MAX_VERSIONS - 1);
        let reverted = pairs
            .filter(|pair| may_revert(&pair[1], &pair[0], edit))
            .map(|pair| &pair[1]);

        let versions = all
            .iter()
            .take(MAX_VERSIONS)
            .chain(reverted.take(MAX_VERSIONS));
        let steps = versions.map(|version| Step {
            from: Some(version.commit.clone()),
            to: None,
            made_by: Committer::Other,
        });
        Range {
            steps: live.commits.overruled().into_iter().chain(steps).collect(),
            has_gap: true,
        }
    }

    fn may_change_release(&self, step: &Step) -> bool {
        let files = |commit: &Option<CommitId>| {
            let mut files = None;
            let commits = self.versions.commits?;
            commits.read(commit.as_ref()?, &mut |tree| {
                files = Some(tree.files.clone());
            });
            files
        };
        files(&step.from)
            .zip(files(&step.to))
            .is_none_or(|(before, after)| {
                let changes = after.changes_since(&before);
                changes
                    .iter()
                    .any(|change| self.group.release.reads(&change.path))
            })
    }

    fn rendering(&self, manifest: Value, edit: &Edit) -> Rendering {
        let defaults = &self.workspace.policy.defaults;
        Rendering::new(
            manifest.is_object().then_some(manifest),
            Some(edit),
            |rendered, state| wanted_whole(rendered, state, defaults),
        )
    }
}

impl Work<'_> {
    /// Returns the edits with the lines that Git has changed in their texts.
    pub(super) fn merged_edits(&self) -> Vec<Edit> {
        let mut edits = self.edits.clone();
        for (id, field, text) in &self.merged {
            for edit in edits.iter_mut().filter(|edit| edit.id() == id) {
                let mut value = Value::Object(edit.value());
                put(&mut value, field, text.as_str().into());
                *edit = edit.map_object(|object| {
                    object.with_fields_of(&value, std::slice::from_ref(field))
                });
            }
        }
        edits
    }
}

/// Returns whether somebody else has replaced a value that may have rendered a field of the edit. Renders nothing.
fn may_revert(before: &Version, after: &Version, edit: &Edit) -> bool {
    if before.is_replaced_by_us {
        return false;
    }
    let (old, new) = (
        before.release.values_in_git(),
        after.release.values_in_git(),
    );
    let (live, fields) = (
        Value::from(edit.value()),
        edit.changed_fields().unwrap_or_default(),
    );
    let edited = String::from_iter(
        fields
            .iter()
            .filter_map(|field| field.get(&live))
            .map(all_text),
    );

    let replaced = diff_by_name(&old, &new);
    replaced
        .iter()
        .filter_map(|path| path.get(&old))
        .any(|value| {
            let texts = scalars(value);
            texts.is_empty()
                || texts
                    .iter()
                    .flat_map(|text| text.lines())
                    .any(|line| edited.contains(line))
        })
}

fn may_be_ahead(edit: &Edit, field: &FieldPath, commit: Option<&CommitId>) -> Refusal {
    if let Some(commit) = commit {
        return Refusal {
            code: RefusalCode::GitMayBeAhead,
            ..Refusal::yielded(edit.id(), &format!("the value behind {field}"), commit)
        };
    }
    refusal(
        RefusalCode::GitMayBeAhead,
        edit.id(),
        &format!("a commit has changed the value behind {field}, and may be newer than the edit"),
        "upgrade the release, or make the edit again",
    )
}
