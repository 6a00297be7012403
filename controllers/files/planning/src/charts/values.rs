//! Finds the values for the edits of one release, and writes them on top of the plan's other edits.

use helm::carrier::{HiddenValues, Settings, Stop, Workspace, Written, releases};
use helm::search::{Answers, FieldOutcome, Request, Verdict, dotted};
use helm::{Failure, Program};
use kustomize::overlay::Overlay;
use manifests::text_check::passwords;
use manifests::{FileContent, FileEdit, Mode, Outcome, Policy};
use model::{IssueKind, ReadError, Refusal};

use super::earlier::Earlier;
use super::side_effects::OtherObjects;
use super::verify::Write;
use super::{Helm, Work, failed, versions};
use crate::Planner;
use crate::parents::Parents;

pub(super) fn write(
    planner: &Planner<'_>,
    helm: &mut Helm<'_>,
    work: &mut Work<'_>,
    others: &mut OtherObjects<'_, '_>,
    (policy, settings): (&Policy, &Settings),
    outcome: &mut Outcome,
) -> Result<Option<Write>, ReadError> {
    let overlay = Overlay::new(planner.tree, &outcome.contents());
    let (mut folder, tree) = (planner.folder.clone(), overlay.tree());
    manifests::plan(&mut folder, tree, &[], policy, Mode::Inspect, None)?;
    let mut parents = Parents::new(&mut *helm.program, planner.live);
    let owner = work.group.release.owner.as_ref();
    let current = match settings.at(owner, tree, Some(&mut parents)) {
        Ok(current) => current,
        Err(stop) => return work.stop(stop).map(|()| None),
    };
    let settings = &*current;
    let releases = releases(&folder, tree, settings)?;
    let workspace = Workspace {
        folder: &folder,
        tree,
        policy,
        settings,
        releases: &releases,
    };
    let earlier = Earlier {
        live: planner.live,
        versions: versions(planner, helm.commits, (policy, settings)),
        workspace: &workspace,
        group: work.group,
    };

    let mut written = match work.write(helm.program, &earlier, others, outcome) {
        Ok(written) => written,
        Err(stop) => return work.stop(stop).map(|()| None),
    };
    work.mark_items(&mut written, tree, policy)?;
    let (after, other_readers) = (written.release.take(), written.other_readers.take());
    add_edits(outcome, written, &workspace);

    let names_other_readers = other_readers.is_some();
    work.report.notes.extend(other_readers);
    let file = work.report.values.first().map(|(_, file)| file.clone());
    Ok(after.zip(file).map(|(after, file)| Write {
        name: work.group.name.clone(),
        before: releases,
        after,
        files: outcome.contents(),
        file,
        objects: work.landed.clone(),
        names_other_readers,
    }))
}

impl Work<'_> {
    /// Writes the edits that are not older than Git.
    fn write(
        &mut self,
        program: &mut dyn Program,
        earlier: &Earlier<'_>,
        others: &mut OtherObjects<'_, '_>,
        outcome: &mut Outcome,
    ) -> Result<Written, Stop> {
        if !self.group.has_items() {
            earlier.resolve_conflicts(program, self, &mut outcome.differences)?;
        }
        match self.edits.is_empty() {
            true => Ok(Written::default()),
            false => self.search(program, earlier, others),
        }
    }

    /// Finds the values for the edits, and writes them.
    fn search(
        &mut self,
        program: &mut dyn Program,
        earlier: &Earlier<'_>,
        others: &mut OtherObjects<'_, '_>,
    ) -> Result<Written, Stop> {
        let workspace = earlier.workspace;
        let release = workspace
            .releases
            .iter()
            .find(|release| release.is(&self.group.release))
            .ok_or_else(|| Failure {
                issue: IssueKind::HelmValuesNotWritable,
                is_transient: false,
                message: "the same plan removes its release, or changes its name or chart"
                    .to_owned(),
                remedy: "write that change first".to_owned(),
                output: None,
            })?;

        let is_unknown = self.group.unknown_values().is_some();
        let may_lack_values =
            is_unknown || release.may_lack_values(self.group.installed.values.current());
        let hidden = HiddenValues {
            values: &self.group.release.hidden,
            are_complete: !may_lack_values,
        };
        let target = workspace.target(release, hidden)?;
        let chart = release.load(
            program,
            workspace.tree,
            &self.group.name,
            target.writes_defaults,
        )?;
        self.report.chart = format!("{}-{}", chart.name, chart.version);
        self.report.notes.extend(chart.notes.iter().cloned());
        for public in chart
            .templates
            .iter()
            .map(|template| &template.text)
            .chain([&chart.defaults])
        {
            self.check.allow_hidden_in(public);
        }

        self.check.add_encodings();

        let mut request = Request {
            release: self.group.name.clone(),
            chart,
            options: self.group.release.options,
            values: target.values.clone(),
            layers: target.layers.clone(),
            post_renderers: release.post_renderers.clone(),
            edits: self.merged_edits(),
            applied: self.applied.clone(),
            earlier: earlier.deployed(program, &self.applied)?,
            checks_unchanged: is_unknown && earlier.live.is_some(),
            may_lack_values,
            check: self.check.clone(),
            defaults: workspace.policy.defaults.clone(),
            side_effects: workspace.settings.side_effects,
            answers: Answers::default(),
            purpose: self.group.purpose,
        };

        let is_in_the_way = || earlier.is_in_the_way();
        let mut found = others.search(program, &mut request, &is_in_the_way)?;
        if found.has_unexplained {
            request.earlier.extend(
                earlier
                    .manifests(program)?
                    .into_iter()
                    .map(|manifest| manifest.value),
            );
            if !request.earlier.is_empty() {
                found = others.search(program, &mut request, &is_in_the_way)?;
            }
        }

        self.report.renders = found.renders;
        self.report.output = (!found.errors.is_empty()).then(|| found.errors.join("\n"));
        let paths = Vec::from_iter(found.changed.iter().map(|path| dotted(path)));
        let mut result = match found.values == target.values {
            true => Ok(Written::default()),
            false => {
                let mut parents = Parents::new(program, earlier.live);
                workspace.write(
                    release,
                    &target,
                    (&found.values, routes::Siblings::MayShareImage),
                    Some(&mut parents),
                )
            }
        };
        if let Ok(written) = &result {
            match self.effects_on_siblings(program, (earlier, release), written, others) {
                Ok(effects) => found.side_effects.extend(effects),
                Err(Stop::Refused(failure)) if !failure.is_transient => {
                    result = Err(failure.into());
                }
                Err(stop) => return Err(stop),
            }
        }
        if let Ok(written) = &mut result {
            self.write_templates(program, (workspace, release), &mut found, written)?;
            self.add_templates(program, (workspace, release), &mut found, written)?;
            self.write_post_renderers(program, (earlier, release), &mut found, written)?;
            if !written.files.is_empty()
                && let Err(failure) = self.group.check_rollback(&target.values, &found.values)
            {
                self.report.values.clear();
                return Err(failure.into());
            }
        }

        for FieldOutcome { id, field, verdict } in found.fields {
            match (verdict, &result) {
                (Verdict::InGit, _) => self.report.rendered_fields.push((id, field)),
                (Verdict::Refused(refusal), _) => {
                    self.refusals.push(self.located(*refusal, Some(&field)));
                }
                (Verdict::Written, Err(Stop::Refused(failure))) => {
                    let message = format!(
                        "{field} is not written to {}: {}",
                        paths.join(", "),
                        failure.message
                    );
                    self.refusals.push(self.located(
                        Refusal {
                            message,
                            ..failed(&id, failure)
                        },
                        Some(&field),
                    ));
                }
                (Verdict::Written, _) => {
                    self.report.rendered_fields.push((id.clone(), field));
                    self.landed.push(id);
                }
            }
        }

        let written = match result {
            Err(Stop::Refused(_)) => return Ok(Written::default()),
            result => result?,
        };
        let changed = found.changed.iter();
        self.report.values.extend(
            changed.filter_map(|keys| Some((dotted(keys), written.file_of(keys)?.clone()))),
        );

        if passwords::is_added(
            &target.values.without_hidden(),
            &found.values.without_hidden(),
        ) {
            self.report
                .notes
                .push(format!("its values get {}", passwords::WARNING));
        }
        self.report.side_effects = others.report(&found.side_effects);
        self.report.notes.extend(found.notes);
        Ok(written)
    }
}

fn add_edits(outcome: &mut Outcome, written: Written, workspace: &Workspace<'_>) {
    for (path, bytes) in written.files {
        let earlier = outcome
            .edits
            .extract_if(.., |edit| edit.path == path)
            .next();
        outcome.edits.push(FileEdit {
            held_secret: earlier.is_some_and(|edit| edit.held_secret)
                || workspace
                    .folder
                    .accept()
                    .is_ok_and(|accepted| accepted.holds_secret(&path)),
            content: bytes.map_or(FileContent::Removed, FileContent::Plain),
            path,
        });
        outcome.is_plain_folder = false;
    }
    outcome.edits.sort_by(|a, b| a.path.cmp(&b.path));
    outcome.affected_builds.extend(written.affected_builds);
}
