//! Writes the edit of a generated Application to its set, or to the values file that has the value.
//!
//! The set takes the edit back at once. So a new parameter is no override, and stands for a change of that value.

use std::sync::Arc;

use helm::Parameter;
use helm::carrier::{Settings, Stop, Workspace, releases};
use kustomize::overlay::Overlay;
use manifests::{Decision, Mode, Outcome, Policy};
use model::{ApplierOwner, Edit, FileTree, ReadError, Refusal, RefusalCode, RepoPath};
use routes::{ApplierEdit, Files, NewParameter, Route, Siblings, Site};

use crate::conflicts::{Committer, steps_changing};
use crate::doubts::refusal;
use crate::parents::Parents;
use crate::secrets::Secrets;
use crate::settings::add_files;
use crate::{Live, Planner};

const BY_HAND: &str = "make the change in Git";

/// Why nothing is written.
enum Declined {
    Refused(Box<Refusal>),
    Stopped(Stop),
}

impl<T: Into<Stop>> From<T> for Declined {
    fn from(stop: T) -> Self {
        Self::Stopped(stop.into())
    }
}

fn declined(code: RefusalCode, edit: &Edit, why: &str) -> Declined {
    Declined::Refused(unwritten(code, edit, why, BY_HAND).into())
}

fn unwritten(code: RefusalCode, edit: &Edit, why: &str, remedy: &str) -> Refusal {
    let message = format!(
        "an ApplicationSet generates {}, and the change is not written: {why}",
        edit.id()
    );
    refusal(code, edit.id(), &message, remedy)
}

pub(super) fn plan(
    planner: &mut Planner<'_>,
    policy: &Policy,
    secrets: &mut Secrets,
    edit: &Arc<Edit>,
    outcome: &mut Outcome,
) -> Result<Decision, ReadError> {
    let files = match propose(planner, policy, secrets, edit, &outcome.contents()) {
        Ok(files) => files,
        Err(Declined::Refused(refusal)) => return Ok(Decision::Refused(refusal)),
        Err(Declined::Stopped(Stop::Read(error))) => return Err(error),
        Err(Declined::Stopped(Stop::Refused(failure))) => {
            let refusal = unwritten(
                RefusalCode::SuppliedByApplier,
                edit,
                &failure.message,
                &failure.remedy,
            );
            return Ok(Decision::refused(Refusal {
                waits: failure.is_transient,
                ..refusal
            }));
        }
    };

    let Some(path) = files.keys().next().cloned() else {
        return Ok(Decision::NoChange);
    };
    outcome.decided.upserts.push(Arc::clone(edit));
    add_files(files, planner.folder, outcome);
    Ok(Decision::Edited { path })
}

/// Returns the files that change beyond the `earlier` ones of the plan.
fn propose(
    planner: &mut Planner<'_>,
    policy: &Policy,
    secrets: &mut Secrets,
    edit: &Edit,
    earlier: &Files,
) -> Result<Files, Declined> {
    let unsupported = |why| declined(RefusalCode::SuppliedByApplier, edit, why);
    let before = super::before(edit).ok_or_else(|| unsupported("its old values are not known"))?;
    let after = edit.value().into();
    let change = ApplierEdit::between(&before, &after);
    if change.has_more {
        return Err(unsupported(
            "it is no version, no image and no Helm value that Git already sets",
        ));
    }
    if let Some(refusal) = secrets.refuse_change(planner, policy, edit, [&before, &after])? {
        return Err(Declined::Refused(refusal.into()));
    }

    // Anybody who may create an Application in another namespace can give it this mark.
    let namespace = edit
        .id()
        .namespace
        .as_ref()
        .map(ToString::to_string)
        .unwrap_or_default();
    let is_covered = |owner: &&ApplierOwner| {
        policy
            .applications()
            .is_some_and(|it| it.covered.contains(&((*owner).clone(), namespace.clone())))
    };
    let (Some(readers), Some(application)) = (&policy.readers, edit.applier().filter(is_covered))
    else {
        return Err(unsupported("its application is not covered"));
    };
    let mut files = earlier.clone();
    if change.has_settings() {
        let route = Route::of(readers, application).filter(|_| policy.takes_all_routes());
        let mut parents = planner
            .helm
            .as_mut()
            .map(|it| Parents::new(&mut *it.program, planner.live));
        let overlay = Overlay::new(planner.tree, earlier);
        let site = Site {
            tree: overlay.tree(),
            folder: planner.folder,
            policy,
            readers,
        };

        let declared = route
            .as_ref()
            .map(|it| it.declaration(site.tree, parents.as_mut().map(|it| it as _)));
        let Some((route, declared)) = route.as_ref().zip(declared.transpose()?.flatten()) else {
            return Err(unsupported(
                "Git does not give all of that set, or spec.appliers.routes is not All",
            ));
        };
        // After our own commit, the set still gives the old value for a while.
        if change.conflicts_with(&declared) && has_newer_commit(planner.live, edit, |_| true) {
            return Err(declined(
                RefusalCode::GitMayBeAhead,
                edit,
                "Git has another value there than the edit has replaced",
            ));
        }
        files.extend(change.write_settings(
            (route, &declared),
            site,
            parents.as_mut().map(|it| it as _),
        )?);
    }

    if !change.new_parameters.is_empty() {
        let overlay = Overlay::new(planner.tree, &files);
        let parameters = (application, &change.new_parameters[..]);
        files.extend(write_parameters(
            planner,
            (policy, overlay.tree()),
            secrets,
            edit,
            parameters,
        )?);
    }

    files.retain(|file, content| earlier.get(file) != Some(content));
    Ok(files)
}

fn write_parameters(
    planner: &mut Planner<'_>,
    (policy, tree): (&Policy, FileTree<'_>),
    secrets: &Secrets,
    edit: &Edit,
    (application, parameters): (&ApplierOwner, &[NewParameter]),
) -> Result<Files, Declined> {
    let unsupported = |why| declined(RefusalCode::SuppliedByApplier, edit, why);
    let (Some(helm), Some(readers)) = (&mut planner.helm, &policy.readers) else {
        return Err(unsupported("the target does not edit Helm values"));
    };

    let owners = [application.clone()].into();
    let mut settings = Settings {
        cluster_objects: helm.program.cluster_objects(&owners)?,
        ..helm.settings.clone()
    };
    let mut parents = Parents::new(&mut *helm.program, planner.live);
    if policy.takes_all_routes() {
        settings.follow(&owners, readers, tree, Some(&mut parents))?;
    }

    let mut folder = planner.folder.clone();
    manifests::plan(&mut folder, tree, &[], policy, Mode::Inspect, None)?;
    let releases = releases(&folder, tree, &settings)?;
    let [release] = Vec::from_iter(releases.iter().filter(|it| it.may_be_of(application)))[..]
    else {
        return Err(unsupported(
            "it does not have exactly one chart with values in Git",
        ));
    };

    let workspace = Workspace {
        folder: &folder,
        tree,
        policy,
        settings: &settings,
        releases: &releases,
    };
    let parameters = Vec::from_iter(parameters.iter().map(|it| Parameter {
        name: it.name.clone(),
        value: it.value.clone(),
        is_string: it.is_string,
    }));
    let (target, values) = workspace.with_parameters(release, &parameters)?;
    if values == target.values {
        return Ok(Files::new());
    }
    if secrets
        .check
        .finding(&target.values.without_hidden(), &values.without_hidden())
        .is_some()
    {
        return Err(declined(
            RefusalCode::PasswordWithheld,
            edit,
            "it looks like a credential, or repeats one",
        ));
    }

    // A parameter has no old value, so any commit to its file may be the newer one.
    let files = workspace
        .write(
            release,
            &target,
            (&values, Siblings::Stay),
            Some(&mut parents),
        )?
        .files;
    match has_newer_commit(planner.live, edit, |file| files.contains_key(file)) {
        true => Err(declined(
            RefusalCode::GitMayBeAhead,
            edit,
            "a commit has changed its values since",
        )),
        false => Ok(files),
    }
}

/// Whether somebody else may have changed one of some files since an edit.
fn has_newer_commit(
    live: Option<&Live<'_>>,
    edit: &Edit,
    is_among: impl Fn(&RepoPath) -> bool,
) -> bool {
    live.is_none_or(|live| {
        let since = live.commits.since(&edit.timing);
        let steps = steps_changing(live.commits, since.steps, is_among);
        since.has_gap || steps.iter().any(|it| it.made_by != Committer::Us)
    })
}
