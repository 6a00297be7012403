//! The rules that hold after each step.
//!
//! 1. The build works, and the other environment is as it would be without us.
//! 2. A commit for an edit changes only the edited field.
//! 3. A fixed field has the fix, until a commit supersedes it or takes its item away. Every other field has what it would
//!    have without us.
//! 4. No item exists that only our patch supplies, unless the fix has added it.
//! 5. After the revert of the newest commit, what runs is what ran before that commit.
//! 6. A fix that hides a later value is reported, and nothing else is. The editor of a fix that is dropped is warned.

use std::fmt;

use anyhow::{Context as _, Result, ensure};
use model::overrides::Override;
use serde_json::Value;

use super::draw::Step;
use super::facts::{Facts, Field, IMAGE, Setting, differences, facts, tag};
use super::layout::{FIRST, Files, Layout, OVERLAY, Route};
use super::operator::{Cleanup, Operator};
use super::render::Programs;

const MARK: &str = "GitOps Reverser";

#[derive(Debug, Clone)]
struct Fix {
    field: Field,
    number: usize,
    /// What the field had without us when the fix was made.
    below: Option<Value>,
}

/// What the colleagues and the pipeline have written.
#[derive(Clone, PartialEq)]
struct Sources {
    workloads: Vec<Value>,
    /// The tag in production's own file, which an edit may change too.
    tag: String,
}

/// A commit that is not ours.
struct Pushed {
    sources: [Sources; 2],
    fixes_before: Vec<Fix>,
    ran_before: Facts,
    cleanup: Option<Cleanup>,
    /// Whether an edit has been committed since.
    is_overtaken: bool,
}

/// The expected failures. Each has a test that fails without its excuse.
#[derive(Clone, Copy)]
enum Excuse {
    PatchKeepsItsOrder,
    VariableIsThereTwice,
    EntryReachesAnotherWorkload,
}

pub(super) struct History<'p> {
    pub(super) is_excusing: bool,
    pub(super) layout: Layout,
    programs: &'p Programs,
    operator: Operator<'p>,
    files: Files,
    sources: Sources,
    /// Oldest first. That of a retired workload stays, because a revert brings it back.
    fixes: Vec<Fix>,
    commits: Vec<Pushed>,
    running: Vec<Value>,
    steps: Vec<Step>,
}

impl<'p> History<'p> {
    pub(super) fn new(layout: Layout, programs: &'p Programs) -> Result<Self> {
        let workloads = layout.first_workloads();
        let mut files = layout.own_files();
        files.extend(layout.shared_files(&workloads));
        Ok(Self {
            running: programs.workloads(&files, "production")?,
            operator: Operator::new(layout, programs),
            sources: Sources {
                workloads,
                tag: tag(FIRST),
            },
            is_excusing: true,
            fixes: Vec::new(),
            commits: Vec::new(),
            steps: Vec::new(),
            layout,
            programs,
            files,
        })
    }

    pub(super) fn fixed_fields(&self) -> Vec<Field> {
        self.fixes.iter().map(|it| it.field.clone()).collect()
    }

    pub(super) fn number_of_fix(&self, field: &Field) -> Option<usize> {
        Some(self.fixes.iter().find(|it| it.field == *field)?.number)
    }

    pub(super) fn main_container(&self, workload: &'static str) -> &'static str {
        let is_renamed =
            Field::new(workload, "server", Setting::Image).has_owner(&facts(&self.running));
        if is_renamed { "server" } else { "app" }
    }

    /// Takes a step if it fits, and checks the rules.
    pub(super) fn take(&mut self, step: &Step) -> Result<()> {
        if self.is_over() {
            return Ok(());
        }
        self.steps.push(step.clone());
        let mut sources = self.sources.clone();
        match step {
            Step::Fix(field, number) => self.edit(field, Some(*number)),
            Step::Undo(back) => match self.fixes.iter().rev().nth(*back) {
                Some(fix) => self.edit(&fix.field.clone(), None),
                None => Ok(()),
            },
            Step::Commit(commit) => match commit.apply(&mut sources.workloads) {
                Some(()) => self.push(sources, None),
                None => Ok(()),
            },
            Step::Release(number) => {
                sources.tag = tag(*number);
                self.push(sources, None)
            }
            Step::Revert(back) => {
                let position = self.commits.len().checked_sub(back + 1);
                match position.and_then(|at| reverted(&self.commits[at].sources, sources)) {
                    Some(sources) => self.push(sources, position),
                    None => Ok(()),
                }
            }
        }
    }

    /// Returns production's workloads as they would be without us.
    fn without_us(&self) -> Vec<Value> {
        let mut workloads = self.sources.workloads.clone();
        for workload in &mut workloads {
            if self.layout.route == Route::Pipeline {
                super::facts::containers(workload).last_mut().unwrap()["image"] =
                    format!("{IMAGE}:{}", self.sources.tag).into();
            }
            if self.layout.route == Route::TeamPatch && workload["metadata"]["name"] == "web" {
                workload["spec"]["minReadySeconds"] = 5.into();
            }
        }
        workloads
    }

    /// Makes a fix, or `undo` without a number, which gives the field Git's value.
    fn edit(&mut self, field: &Field, number: Option<usize>) -> Result<()> {
        let value = number
            .map(|it| field.value(it))
            .or(field.get(&facts(&self.without_us())));
        let mut edited = self.running.clone();
        if field.set(&mut edited, value.clone()).is_none() || edited == self.running {
            return Ok(());
        }
        let states = [&self.running, &edited].map(|all| {
            all.iter()
                .find(|it| it["metadata"]["name"] == field.workload)
                .unwrap()
        });
        self.operator.commit_edit(&mut self.files, states)?;
        self.operator.follow(&mut self.files, None)?;
        self.running = self
            .programs
            .workloads(&self.files, "production")
            .context("rule 1")?;
        let wrong = differences(&facts(&edited), &facts(&self.running));
        ensure!(wrong.is_empty(), "rule 2: {wrong:?}");

        // The pipeline's line is production's own. An edit may change it, and so changes what other fixes lie on.
        let before = facts(&self.without_us());
        if self.layout.route == Route::Pipeline {
            self.sources.tag = self.own_tag().to_owned();
        }
        let plain = facts(&self.without_us());
        self.fixes.retain(|it| it.field != *field);
        for fix in self
            .fixes
            .iter_mut()
            .filter(|it| it.field.get(&before) != it.field.get(&plain))
        {
            fix.below = fix.field.get(&plain);
        }
        self.fixes.extend(number.map(|number| Fix {
            below: field.get(&plain),
            field: field.clone(),
            number,
        }));
        self.fixes
            .retain(|it| it.field.get(&plain) != Some(it.field.value(it.number)));
        for commit in &mut self.commits {
            commit.is_overtaken = true;
        }
        self.check()
    }

    fn own_tag(&self) -> &str {
        let (_, rest) = self.files[OVERLAY].split_once("newTag: ").unwrap();
        rest.split_whitespace().next().unwrap()
    }

    /// Commits other sources, which may revert an earlier commit.
    fn push(&mut self, sources: Sources, reverted: Option<usize>) -> Result<()> {
        if sources == self.sources {
            return Ok(());
        }
        let (before, is_release) = (facts(&self.without_us()), sources.tag != self.sources.tag);
        if is_release {
            let [old, new] = [&self.sources.tag, &sources.tag].map(|it| format!("newTag: {it}"));
            self.files.insert(
                OVERLAY.to_owned(),
                self.files[OVERLAY].replacen(&old, &new, 1),
            );
        }
        self.files
            .extend(self.layout.shared_files(&sources.workloads));
        let old_sources = std::mem::replace(&mut self.sources, sources.clone());

        let cleanup = reverted.and_then(|at| self.commits[at].cleanup.take());
        let (cleanup, warned) = self.operator.follow(&mut self.files, cleanup.as_ref())?;
        let running = self
            .programs
            .workloads(&self.files, "production")
            .context("rule 1")?;
        let pushed = Pushed {
            sources: [old_sources, sources],
            fixes_before: self.fixes.clone(),
            ran_before: facts(&std::mem::replace(&mut self.running, running)),
            is_overtaken: false,
            cleanup,
        };

        match reverted.filter(|at| at + 1 == self.commits.len() && !self.commits[*at].is_overtaken)
        {
            Some(at) => {
                let wrong = differences(&self.commits[at].ran_before, &facts(&self.running));
                ensure!(wrong.is_empty(), "rule 5: {wrong:?}");
                self.fixes.clone_from(&self.commits[at].fixes_before);
            }
            None => {
                self.end_fixes(&before, is_release, &warned)?;
                if let Some(at) = reverted {
                    self.take_restored_fixes(at, &warned)?;
                }
            }
        }
        self.commits.push(pushed);
        self.check()
    }

    /// Drops the fixes that a commit has superseded, or whose items it has taken away.
    fn end_fixes(&mut self, before: &Facts, is_release: bool, warned: &[Override]) -> Result<()> {
        let (plain, running) = (facts(&self.without_us()), facts(&self.running));
        for mut fix in std::mem::take(&mut self.fixes) {
            let (value, now) = (Some(fix.field.value(fix.number)), fix.field.get(&plain));
            let is_retired =
                !Field::new(fix.field.workload, "", Setting::Replicas).has_owner(&plain);
            let has_lost_item =
                !fix.field.has_owner(&plain) || (now.is_none() && fix.below.is_some());
            let is_higher = |other: &Option<Value>| {
                now.as_ref().and_then(Value::as_str) > other.as_ref().and_then(Value::as_str)
            };
            let is_superseded = fix.field.setting == Setting::Image
                && now != fix.field.get(before)
                && now != fix.below
                && (is_release || (is_higher(&value) && is_higher(&fix.below)));

            if is_retired {
                // A `replicas` entry without its workload fails the build, and an `images` entry may reach the other one.
                if self
                    .operator
                    .reports()
                    .iter()
                    .any(|it| is_about(it, &fix.field) || it.name.is_empty())
                {
                    self.fixes.push(fix);
                }
            } else if has_lost_item {
                // An `images` entry names no container, and follows a renamed one.
                let renamed = Field::new(
                    fix.field.workload,
                    self.main_container(fix.field.workload),
                    fix.field.setting,
                );
                if fix.field.setting == Setting::Image
                    && renamed.get(&running) == value
                    && renamed.get(&plain) != value
                {
                    fix.field = renamed;
                    self.fixes.push(fix);
                } else if fix.field.has_owner(before) {
                    ensure!(
                        warned.iter().any(|it| is_about(it, &fix.field)),
                        "rule 6: {fix:?} is dropped silently"
                    );
                }
            } else if is_superseded {
                let is_warned = warned.iter().any(|it| is_about(it, &fix.field));
                ensure!(
                    is_higher(&value) || now == value || is_warned,
                    "rule 6: {fix:?} is lowered silently"
                );
            } else if now != value {
                self.fixes.push(fix);
            }
        }
        Ok(())
    }

    /// After the revert of an older commit, each fix that it has ended runs again, has been overtaken, or is warned of.
    fn take_restored_fixes(&mut self, commit: usize, warned: &[Override]) -> Result<()> {
        let (plain, running) = (facts(&self.without_us()), facts(&self.running));
        let next = self.commits.get(commit + 1).map(|it| &it.fixes_before);
        for fix in &self.commits[commit].fixes_before {
            let value = Some(fix.field.value(fix.number));
            if self.fixes.iter().any(|it| it.field == fix.field) || fix.field.get(&plain) == value {
                continue;
            }
            if fix.field.get(&running) == value {
                self.fixes.push(fix.clone());
                continue;
            }
            let has_ended_it = next.is_some_and(|it| it.iter().all(|it| it.field != fix.field));
            let is_missed = fix.field.has_owner(&plain) && fix.field.get(&plain) == fix.below;
            let is_certain = has_ended_it && is_missed && !self.commits[commit].is_overtaken;
            let is_warned = warned.iter().any(|it| is_about(it, &fix.field));
            ensure!(
                !is_certain || is_warned,
                "rule 6: {fix:?} is neither restored nor warned of"
            );
        }
        Ok(())
    }

    fn check(&self) -> Result<()> {
        if self.is_over() {
            return Ok(());
        }
        let staging = self
            .programs
            .workloads(&self.files, "staging")
            .context("rule 1")?;
        let mut untouched = self.layout.own_files();
        untouched.extend(self.layout.shared_files(&self.sources.workloads));
        ensure!(
            staging == Programs::Ours.workloads(&untouched, "staging")?,
            "rule 1: staging has changed"
        );

        let mut expected = self.without_us();
        let plain = facts(&expected);
        for fix in &self.fixes {
            fix.field
                .set(&mut expected, Some(fix.field.value(fix.number)));
        }
        let wrong = differences(&facts(&expected), &facts(&self.running));
        ensure!(wrong.is_empty(), "rules 3 and 4: {wrong:?}");

        let hides = |it: &&Fix| it.field.has_owner(&plain) && it.field.get(&plain) != it.below;
        let hiding = Vec::from_iter(self.fixes.iter().filter(hides));
        let mut reported = self.operator.reports();
        let has_overrides = !reported.is_empty();
        reported.retain(|it| it.is_in_the_way());
        for fix in &hiding {
            ensure!(
                reported.iter().any(|it| is_about(it, &fix.field)),
                "rule 6: {fix:?} hides a value silently"
            );
        }
        for report in reported {
            ensure!(
                hiding.iter().any(|it| is_about(report, &it.field)),
                "rule 6: nothing is hidden, but {report}"
            );
        }

        let own = String::from_iter(self.own_files());
        let is_clean = !own.contains(MARK) && !own.contains("{}") && !own.contains("[]");
        let has_retired = self.sources.workloads.len() < self.layout.first_workloads().len();
        let is_excused =
            self.excuses(Excuse::PatchKeepsItsOrder) || self.excuses(Excuse::VariableIsThereTwice);
        ensure!(
            is_clean || is_excused || !self.fixes.is_empty() || (has_retired && has_overrides),
            "lines of ours are left without a fix"
        );
        Ok(())
    }

    /// Whether the model no longer follows the files.
    fn is_over(&self) -> bool {
        self.excuses(Excuse::EntryReachesAnotherWorkload)
    }

    /// Whether the state is one in which an expected failure occurs.
    fn excuses(&self, excuse: Excuse) -> bool {
        let order = |mut workloads: Vec<Value>| {
            let containers = workloads.iter_mut().flat_map(super::facts::containers);
            Vec::from_iter(containers.map(|it| it["name"].take()))
        };
        let applies = match excuse {
            Excuse::PatchKeepsItsOrder => order(self.running.clone()) != order(self.without_us()),
            Excuse::VariableIsThereTwice => {
                self.layout.is_custom
                    && self
                        .running
                        .iter()
                        .any(|it| it.to_string().matches("ZZ_TRACE").count() > 1)
            }
            Excuse::EntryReachesAnotherWorkload => {
                let images = self
                    .fixes
                    .iter()
                    .filter(|it| it.field.setting == Setting::Image);
                let entry = format!("name: {IMAGE} # {MARK}");
                images.count() < self.running.len()
                    && self.own_files().any(|it| it.contains(&entry))
            }
        };
        applies && self.is_excusing
    }

    fn own_files(&self) -> impl Iterator<Item = String> {
        let own = self
            .files
            .iter()
            .filter(|(path, _)| path.starts_with("production/"));
        own.map(|(path, text)| format!("# {path}\n{text}"))
    }
}

fn is_about(report: &Override, field: &Field) -> bool {
    let word = match field.setting {
        Setting::Image => "image",
        Setting::Memory => "memory",
        Setting::Variable(name) => name,
        Setting::Replicas => "replicas",
    };
    let names_container = report.field.ends_with(&format!("[{}]", field.container));
    let names_all_variables =
        matches!(field.setting, Setting::Variable(_)) && report.field.ends_with("env");
    let has_owner = report.name == field.workload
        || (report.name.is_empty() && report.field.contains(field.workload));
    let has_field = report.field.contains(word)
        || names_container
        || names_all_variables
        || report.field.ends_with("resources");
    has_owner && has_field
}

/// Returns the sources without one commit, unless Git would find a conflict or the lines are too close to tell.
fn reverted([before, after]: &[Sources; 2], mut now: Sources) -> Option<Sources> {
    if before.tag != after.tag {
        (now.tag == after.tag).then_some(())?;
        now.tag.clone_from(&before.tag);
    } else if now.workloads == after.workloads {
        now.workloads.clone_from(&before.workloads);
    } else {
        let changed = after
            .workloads
            .iter()
            .zip(&before.workloads)
            .find(|(new, old)| new != old);
        let (new, old) = changed.filter(|_| after.workloads.len() == before.workloads.len())?;
        now.workloads
            .iter_mut()
            .find(|it| *it == new)?
            .clone_from(old);
    }
    Some(now)
}

impl fmt::Display for History<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:?}", self.layout)?;
        self.steps.iter().try_for_each(|it| writeln!(f, "{it:?}"))?;
        self.own_files().try_for_each(|it| f.write_str(&it))
    }
}
