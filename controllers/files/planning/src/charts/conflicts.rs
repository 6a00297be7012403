//! Puts the edits of chart output to the rule for conflicts. Git's side is the release as each commit renders it.

use helm::carrier::Stop;
use helm::{ChartSource, Program};
use manifests::text_check::{all_text, scalars};
use model::fields::diff_by_name;
use model::{CommitId, Edit, FieldPath, Refusal, RefusalCode, Timing};
use serde_json::Value;

use super::Work;
use super::earlier::{Earlier, MAX_VERSIONS};
use super::versions::Version;
use crate::conflicts::{
    self, ChainHistory, Committer, FieldDecision, RECENT_COMMITS, Range, Step, Subject,
    steps_changing, with_text,
};
use crate::doubts::refusal;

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
            let chain = self.chain();
            let at_tip = chain.render(self.workspace.tree, Some(&mut *program))?;
            let at_tip = at_tip.find(edit);
            if let Some(live) = self.live.filter(|_| is_listed) {
                // Without a stored manifest, the object was compared with this render.
                let compared = at_tip.unwrap_or(&Value::Null);
                *edit = edit.clone().with_old_values_in(compared);
                edit.timing = Timing::late(live.commits.tip());
            }

            // Only the whole history tells a late rollback from an edit of something that was never deployed.
            let may_roll_back =
                edit.is_watched() && edit.timing.is_late() && !range.steps.is_empty();
            let count = if may_roll_back {
                RECENT_COMMITS
            } else {
                MAX_VERSIONS
            };
            let policy = self.workspace.policy;
            let mut history = ChainHistory {
                chain: &chain,
                commits: self.versions.commits,
                helm: Some(&mut *program),
                live: self.live,
                defaults: &policy.defaults,
                since_base: &|| range.clone(),
                recent: &|helm| helm.map_or_else(Vec::new, |it| self.recent(it, count)),
            };
            let subject = Subject::of(edit, policy.yields_to_commits());
            let change = (subject, history.rendering(at_tip, edit));
            let resolution = conflicts::resolve(vec![change], &mut history)?.remove(0);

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

    /// Returns the steps from one version of the release to the next, newest first.
    fn recent(&self, program: &mut dyn Program, count: usize) -> Vec<Step> {
        let versions = self.all(program).iter().take(count);
        let steps = versions.map(|version| Step {
            from: Some(version.commit.clone()),
            to: version.replaced_in.clone(),
            made_by: match version.is_replaced_by_us {
                true => Committer::Us,
                false => Committer::Other,
            },
        });
        steps.collect()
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
            range.steps =
                steps_changing(live.commits, range.steps, |it| self.group.release.reads(it));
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
}

impl Work<'_> {
    /// Returns the edits with the lines that Git has changed in their texts.
    pub(super) fn merged_edits(&self) -> Vec<Edit> {
        let mut edits = self.edits.clone();
        for (id, field, text) in &self.merged {
            for edit in edits.iter_mut().filter(|edit| edit.id() == id) {
                *edit = with_text(edit, field, text);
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
