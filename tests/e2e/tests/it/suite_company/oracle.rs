//! Answers the questions from the cluster and Git. It knows nothing of the expected failures, and has no exceptions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use super::action::{Action, Effect, Outcome, Release};
use super::barrier::Appliers;
use super::cluster::{Event, Fields, Objects};
use super::reports::{self, Status};
use super::score::{Question, Score, WHOLE};
use super::site::Site;

/// An action that was played.
pub(super) struct Played {
    pub(super) action: &'static Action,
    /// The resourceVersions before its first step and before its last one.
    pub(super) first_version: u64,
    pub(super) last_version: u64,
    /// The resourceVersions that each step of a person may have written.
    pub(super) steps: Vec<std::ops::Range<u64>>,
    pub(super) printed: String,
}

/// The cluster, Git and the reports, once the operator has processed everything. The maps are by namespace or applier.
pub(super) struct Observation {
    status: Status,
    failing: BTreeMap<String, String>,
    live: BTreeMap<String, Objects>,
    rendered: BTreeMap<&'static str, Result<Objects>>,
    warnings: BTreeMap<&'static str, BTreeSet<(String, String)>>,
}

impl Observation {
    pub(super) fn take(site: &Site, appliers: Appliers) -> Result<Self> {
        let (status, live, failing) = site.read_when_processed(appliers, || {
            Ok((
                Status::read(site)?,
                site.cluster.objects()?,
                site.failing_appliers()?,
            ))
        })?;
        let mut observation = Self {
            status,
            failing,
            live,
            rendered: BTreeMap::new(),
            warnings: BTreeMap::new(),
        };
        site.company.run("git pull --quiet")?;
        for action in &site.actions {
            observation
                .rendered
                .insert(action.name, site.render(action));
            observation.warnings.insert(
                action.name,
                reports::warnings(site, action, action.release.1.object())?,
            );
        }
        Ok(observation)
    }

    /// Question 1.
    pub(super) fn check_edits(
        &self,
        site: &Site,
        played: &[Played],
        score: &mut Score,
    ) -> Result<()> {
        let history = site.cluster.history()?;
        let bystander = history
            .iter()
            .filter(|event| event.namespace == "wiki" && event.object == "Deployment/web");
        let states = BTreeSet::from_iter(bystander.map(|event| &event.fields));
        score.answer(
            WHOLE,
            Question::Git,
            (states.len() != 1).then(|| "wiki has changed, and nobody edited it".to_owned()),
        );

        for one in played {
            let Action {
                name,
                right,
                effect,
                ..
            } = *one.action;
            let events = Vec::from_iter(history.iter().filter(|event| event.namespace == name));
            let (was_live, reverts) = count_reverts(one, &events);
            anyhow::ensure!(
                was_live,
                "the steps of {name} have never had the effect {effect:?}"
            );
            score.count(name, reverts, count_rollouts(one, &events));

            let problem = match &self.rendered[name] {
                Err(error) => Some(format!("the build fails: {error}")),
                Ok(objects) => match (right, one.action.shows_in(objects)) {
                    (Outcome::Kept, false) => Some(format!(
                        "Git lacks it: {}",
                        reports::changes_of(site, one.action)?
                    )),
                    (Outcome::Told | Outcome::Ignored, true) => Some("Git has it".to_owned()),
                    _ => wrong_commit(site, one.action)?,
                },
            };
            score.answer(name, Question::Git, problem);
            let writes = (one.action, one.steps.as_slice());
            let miscounted = super::results::miscounted(site, writes, &history, &self.live[name])?;
            score.answer(name, Question::Rows, miscounted);

            if right == Outcome::Kept {
                let is_live = one.action.shows_in(&self.live[name]);
                let problem = format!(
                    "{reverts} revert(s), and it is {}",
                    if is_live { "back" } else { "gone" }
                );
                score.answer(
                    name,
                    Question::Live,
                    (reverts > 0 || !is_live).then_some(problem),
                );
                score.answer(
                    name,
                    Question::Returns,
                    (!is_live).then(|| "it is gone".to_owned()),
                );
            }
            if right == Outcome::Told || one.action.reverted_by == Some(site.applier) {
                let is_told = reports::is_editor_told(site, one.action, &one.printed)?;
                score.answer(
                    name,
                    Question::Told,
                    (!is_told).then(|| "no warning, Event or status".to_owned()),
                );
            }
        }
        Ok(())
    }

    /// Questions 2 and 4, for every application.
    pub(super) fn check_appliers_and_status(&self, site: &Site, score: &mut Score) {
        let (mut other_appliers, mut other_reports) =
            (self.failing.clone(), self.status.unwritten.clone());
        for action in &site.actions {
            score.answer(
                action.name,
                Question::Applies,
                self.failing.get(action.applier_name()).cloned(),
            );
            score.answer(action.name, Question::Status, self.wrong_status(action));
            other_appliers.remove(action.applier_name());
            other_reports.remove(action.name);
        }
        score.answer(
            WHOLE,
            Question::Applies,
            (!other_appliers.is_empty()).then(|| format!("{other_appliers:?}")),
        );

        // With each application's entries right, this makes the conditions right too.
        let in_sync = self.failing.is_empty() && self.status.unwritten.is_empty();
        let is_right = self.status.is_ready
            && self.status.in_sync == Some(in_sync)
            && other_reports.is_empty();
        score.answer(
            WHOLE,
            Question::Status,
            (!is_right).then(|| format!("{:?}", self.status)),
        );
    }

    /// Question 4, for the editors' own rows.
    pub(super) fn check_rows(
        &self,
        site: &Site,
        actions: &[&'static Action],
        score: &mut Score,
    ) -> Result<()> {
        for action in actions {
            let is_failing = self.failing.contains_key(action.applier_name());
            score.answer(
                action.name,
                Question::Rows,
                super::records::wrong_row(site, action, is_failing)?,
            );
        }
        Ok(())
    }

    /// Question 4, for edits that are not written and not reverted yet.
    pub(super) fn check_status_of(&self, actions: &[&'static Action], score: &mut Score) {
        for action in actions {
            score.answer(action.name, Question::Status, self.wrong_status(action));
        }
    }

    /// Question 3. Only a report that the release has caused counts.
    pub(super) fn check_releases(
        &self,
        before: &Self,
        releases: &[(&'static Action, Release)],
        score: &mut Score,
    ) {
        for &(action, Release(_, effect)) in releases {
            let name = action.name;
            let new_entries = &self.status.of(action) - &before.status.of(action);
            let is_reported = new_entries
                .iter()
                .any(|(object, _)| object.starts_with(effect.object()))
                || !self.warnings[name].is_subset(&before.warnings[name]);
            let is_right = effect.shows_in(&self.live[name]) || is_reported;
            score.answer(
                name,
                Question::Release,
                (!is_right).then(|| "it is neither deployed nor reported".to_owned()),
            );
        }
    }

    fn wrong_status(&self, action: &Action) -> Option<String> {
        let mut differing = match &self.rendered[action.name] {
            Ok(rendered) => {
                differences(rendered, &without_excluded(action, &self.live[action.name]))
            }
            Err(error) => return Some(format!("the build fails: {error}")),
        };
        if self
            .status
            .unwatched
            .contains(&format!("namespaces {}", action.name))
        {
            differing.remove(&format!("Namespace/{}", action.name));
        }
        let reports = self.status.of(action);
        let named = BTreeSet::from_iter(reports.iter().map(|(object, _)| object));
        (!differing.keys().eq(named))
            .then(|| format!("{differing:?} differ, and the status has {reports:?}"))
    }
}

/// The part of question 1 about what must stay out of Git and of all reports.
pub(super) fn check_leaks(site: &Site, score: &mut Score) -> Result<()> {
    let output = reports::all_output(site)?;
    for action in &site.actions {
        let leaked = action.hidden.filter(|text| output.contains(text));
        score.answer(
            action.name,
            Question::Git,
            leaked.map(|text| format!("a commit, view, Event or log has {text:?}")),
        );
    }
    Ok(())
}

/// The part of question 3 about an override that a release has ended.
pub(super) fn check_no_line_is_left(site: &Site, action: &Action) -> Result<()> {
    let paths = paths_of(action).join(" ");
    let left = site.company.run(&format!(
        "git fetch --quiet; git grep 'GitOps Reverser' origin/main -- {paths} || true"
    ))?;
    anyhow::ensure!(left.trim().is_empty(), "our lines are left: {left}");
    Ok(())
}

/// Question 5.
pub(super) fn check_restart(
    site: &Site,
    (before, tip): (Status, String),
    after: &Status,
    score: &mut Score,
) -> Result<()> {
    let commits_in = |paths: &[String]| {
        let subjects = log(site, &["--format=%s", &format!("^{tip}")], paths)?;
        anyhow::Ok(Some(subjects).filter(|subjects| !subjects.is_empty()))
    };
    for action in &site.actions {
        score.answer(
            action.name,
            Question::RestartGit,
            commits_in(&paths_of(action))?,
        );
        let (old, new) = (before.of(action), after.of(action));
        score.answer(
            action.name,
            Question::RestartStatus,
            (old != new).then(|| format!("{old:?} became {new:?}")),
        );
    }

    score.answer(WHOLE, Question::RestartGit, commits_in(&[])?);
    let rest = |status: &Status| {
        let mut rest = status.clone();
        rest.unwritten
            .retain(|namespace, _| site.actions.iter().all(|action| action.name != namespace));
        rest
    };
    let (old, new) = (rest(&before), rest(after));
    score.answer(
        WHOLE,
        Question::RestartStatus,
        (old != new).then(|| format!("{old:?} became {new:?}")),
    );
    Ok(())
}

/// Takes out a field that the row wants neither committed nor reported.
fn without_excluded(action: &Action, live: &Objects) -> Objects {
    let mut live = live.clone();
    if let (true, Effect::Has(object, end)) = (action.is_excluded, action.effect)
        && let Some(fields) = live.get_mut(object)
    {
        fields.retain(|field| !field.ends_with(end));
    }
    live
}

/// Returns the objects that differ, each with its first such field.
fn differences(rendered: &Objects, live: &Objects) -> BTreeMap<String, String> {
    let (none, is_count) = (Fields::new(), |field: &String| {
        field.starts_with(".spec.replicas=")
    });
    let first_field = |object: &String| {
        let [in_git, in_cluster] =
            [rendered, live].map(|objects| objects.get(object).unwrap_or(&none));
        // Git leaves the count to an autoscaler, which never chooses zero.
        let is_autoscaled = |field: &String| {
            is_count(field) && !in_git.iter().any(is_count) && !field.ends_with("=0")
        };
        let field = in_git
            .symmetric_difference(in_cluster)
            .find(|field| !is_autoscaled(field))?;
        Some((object.clone(), field.clone()))
    };
    rendered
        .keys()
        .chain(live.keys())
        .filter_map(first_field)
        .collect()
}

/// Describes a commit that names somebody else, or that changes what another environment deploys.
pub(super) fn wrong_commit(site: &Site, action: &Action) -> Result<Option<String>> {
    let ours = ["--committer=GitOps Reverser", "--format=%an"];
    let author = if action.is_by_admin() {
        "administrator".to_owned()
    } else {
        action.editor()
    };
    let own = log(site, &ours, &paths_of(action))?;
    if let Some(other) = own.lines().find(|name| *name != author) {
        return Ok(Some(format!("a commit names {other}")));
    }
    // Doing nothing would give the right result for an edit and its undo.
    let has_commit = !own.is_empty()
        || log(site, &ours, &["clusters".to_owned()])?
            .lines()
            .any(|name| name == author);
    if action.right == Outcome::Kept && !has_commit {
        return Ok(Some(format!("no commit names {author}")));
    }

    let shared = [
        match action.layout.is_shared {
            true => format!("apps/{}", action.name),
            false => format!("apps/{}/base", action.name),
        },
        "edge".to_owned(),
        format!("apps/{}/staging", action.name),
        "charts".to_owned(),
    ];
    let changes_shared = log(site, &ours, &shared)?
        .lines()
        .any(|name| name == author);
    Ok(changes_shared.then(|| "a commit changes what others deploy".to_owned()))
}

fn paths_of(action: &Action) -> [String; 4] {
    let name = action.name;
    [
        format!("apps/{name}"),
        format!("flux/{name}.yaml"),
        format!("argocd/{name}.yaml"),
        format!("namespaces/{name}.yaml"),
    ]
}

fn log(site: &Site, options: &[&str], paths: &[String]) -> Result<String> {
    let paths = Vec::from_iter(paths.iter().map(String::as_str));
    site.company
        .remote
        .repository
        .git(&[&["log", "main"], options, &["--"], &paths].concat())
}

/// Returns whether the effect was ever live, and how often it has ended since the last step began.
fn count_reverts(played: &Played, events: &[&Event]) -> (bool, usize) {
    let (effect, mut objects) = (played.action.effect, Objects::new());
    let (mut was_live, mut reverts) = (false, 0);
    for event in events
        .iter()
        .filter(|event| event.object.starts_with(effect.object()))
    {
        let before = effect.shows_in(&objects);
        match &event.fields {
            Some(fields) => objects.insert(event.object.clone(), fields.clone()),
            None => objects.remove(&event.object),
        };
        let after = effect.shows_in(&objects);
        was_live |= after && event.version > played.first_version;
        reverts += usize::from(before && !after && event.version > played.last_version);
    }
    (was_live, reverts)
}

fn count_rollouts(played: &Played, events: &[&Event]) -> usize {
    let mut templates = BTreeMap::new();
    let rollouts = events.iter().filter(|event| {
        let before = templates.insert(&event.object, &event.template);
        event.version > played.first_version
            && before.is_some_and(|before| *before != event.template)
    });
    rollouts.count()
}
