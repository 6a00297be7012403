//! Reads the files and the live objects of one build, and plans it.

use std::collections::BTreeSet;

use manifests::plan::ObjectDecision;
use manifests::{Decision, Folder, Outcome, Policy, PruneMode};
use model::{ApplierOwner, FileTree};

use super::part::{Part, is_other_generation};
use crate::Problem;
use crate::checkout::Checkout;
use crate::pull::builds::{Build, Neighbours, is_locked, stable};
use crate::pull::live::Live;
use crate::pull::planning::Planning;
use crate::pull::releases::{self, Released};
use crate::pull::scope::{self, Guess, Selection};
use crate::pull::sharing::Appliers;
use crate::pull::{Run, changes, keys};

/// Returns `None` for a build that has none of the requested objects.
pub(super) fn plan(
    run: &Run<'_>,
    build: &mut Build,
    neighbours: &Neighbours,
) -> Result<Option<Part>, Problem> {
    let (flags, cluster) = (run.flags, run.cluster);
    run.progress.set(format!("comparing {}", build.folder));
    let checkout = Checkout {
        folder: build.folder.clone(),
        ..run.checkout.clone()
    };
    let tree = FileTree {
        files: &build.files,
        ..run.tree
    };
    let mut policy = policy_of(run, build);

    let mut folder = run.read_folder(tree, &build.folder, &build.deployed_by)?;
    let unreadable = folder
        .unreadable_files()
        .filter_map(|issue| Some(issue.at.as_ref()?.path.clone()));
    let (locked, broken): (Vec<_>, Vec<_>) = unreadable.partition(|file| is_locked(tree, file));
    let is_unreadable = !broken.is_empty() || (flags.strict && !locked.is_empty());
    let mut notes = Vec::from_iter(
        folder
            .unreadable_file()
            .filter(|_| !broken.is_empty())
            .map(|report| report.to_string()),
    );

    let given = flags
        .cluster
        .namespace
        .as_ref()
        .or(build.namespace.as_ref());
    let guess = scope::assume_namespace(&mut folder, tree, &mut policy, given, cluster)?;
    notes.extend(guess.iter().map(Guess::note));

    let releases = select(run, build, &folder)?;
    if releases.is_empty() && has_nothing_to_compare(run, build, &folder) {
        return Ok(None);
    }

    add_files_of_parents(run, build, &releases, &mut policy);
    let tree = FileTree {
        files: &build.files,
        ..run.tree
    };
    let selection = Selection::of(&folder, build, run, !releases.is_empty(), &mut notes)?;
    let skips = selection.skips_kinds;
    let encryption = keys::for_folder(run, &checkout)?;
    let mut planning = Planning {
        run,
        build,
        cluster,
        checkout: &checkout,
        tree,
        folder,
        policy,
        encryption,
        released: Released::default(),
        helm: Vec::new(),
    };

    let mut live = Live::read(selection, &mut planning, neighbours)?;
    if let Some(guess) = guess.filter(|guess| guess.concerns(build)) {
        guess.check(&live, flags)?;
    }
    let appliers = Appliers::find(&live, &mut planning)?;
    planning.released = Released::read(run, releases, &appliers, &mut live);
    let groups = planning
        .released
        .objects
        .keys()
        .map(|id| &*id.type_id.group);
    planning.policy.defaults = run.lists.defaults(groups.collect());
    let outcome = planning.run(&mut live, &appliers)?;

    let is_conclusive = note_gaps(run, build, &live, &outcome, &mut notes);
    let remote_inputs = remote_inputs(&planning.folder);
    let skips = skips || !remote_inputs.is_empty();
    notes.extend(remote_inputs);

    Ok(Some(Part {
        locked,
        is_complete: live.unlisted.is_empty()
            && !live.is_ambiguous
            && !is_unreadable
            && is_conclusive
            && !planning.released.has_failed
            && !(flags.strict
                && (skips || planning.released.has_skipped() || has_skipped(&live, &outcome))),
        changes: changes::describe(&mut planning, &live, &outcome)?,
        outcome,
        live,
        notes,
        appliers,
        released: planning.released,
        helm: planning.helm,
    }))
}

/// Lets the plan see what gives the build's appliers their settings, and write it if that is below the given path.
fn add_files_of_parents(
    run: &Run<'_>,
    build: &mut Build,
    releases: &[helm::carrier::Release],
    policy: &mut Policy,
) {
    let Some(readers) = &run.policy.readers else {
        return;
    };
    // An Application of a chart has no build. A HelmRelease is a document of one.
    let of_releases = releases.iter().filter_map(|it| it.owner.as_ref());
    let applications = of_releases.filter(|it| matches!(it, ApplierOwner::ArgoCd { .. }));
    let appliers = build
        .deployed_by
        .iter()
        .map(|it| &it.owner)
        .chain(applications);

    let parents = appliers.filter_map(|it| readers.parent(it));
    let inputs = BTreeSet::from_iter(parents.flat_map(|it| it.inputs(run.tree.files)));
    for file in inputs.into_iter().filter(|it| !build.folder.contains(it)) {
        if let Some(entry) = run.tree.files.get(&file) {
            build.files.put(&file, entry.clone());
        }
        if run.checkout.folder.contains(&file) {
            policy.inputs_beside.insert(file);
        }
    }
}

fn policy_of(run: &Run<'_>, build: &Build) -> Policy {
    let mut policy = run.policy.clone();
    policy.folder = build.folder.clone();
    policy.prune = if run.flags.prune && build.may_prune {
        PruneMode::Always
    } else {
        PruneMode::Never
    };
    policy.inputs_beside.clone_from(&build.inputs_beside);
    policy.deployed_by = Some(build.deployed_by.clone()).filter(|builds| !builds.is_empty());
    policy
}

/// Whether none of its objects was requested, or other builds have taken all of them.
fn has_nothing_to_compare(run: &Run<'_>, build: &Build, folder: &Folder) -> bool {
    let has_objects = || {
        scope::objects(folder)
            .iter()
            .chain(&build.read_only)
            .any(|id| build.compares(id))
    };
    let is_taken = || !build.taken.is_empty() && !scope::objects(folder).is_empty();
    let is_unrequested = !run.objects.is_empty()
        && build.read_only.is_empty()
        && build.only.as_ref().is_some_and(BTreeSet::is_empty);
    is_unrequested || (is_taken() && !has_objects())
}

/// Adds notes on what the plan does not show. Returns whether the comparison is conclusive despite them.
fn note_gaps(
    run: &Run<'_>,
    build: &Build,
    live: &Live,
    outcome: &Outcome,
    notes: &mut Vec<String>,
) -> bool {
    let is_absent = live.documented.is_empty() && !outcome.retained.is_empty();
    let is_unapplied = is_absent && !build.appliers().is_empty() && !run.is_narrowed();
    if is_unapplied {
        notes.push(format!(
            "the cluster has none of the objects in {}; they were deleted, or are not applied yet",
            build.folder
        ));
    } else if is_absent && run.objects.is_empty() {
        notes.push(format!(
            "the cluster has none of the objects in {}; check --context and -n",
            build.folder
        ));
    }

    if run.flags.prune
        && !build.may_prune
        && !build.deployed_by.is_empty()
        && !outcome.retained.is_empty()
    {
        notes.push(format!(
            "--prune keeps the documents of {}, which is deployed several times",
            build.folder
        ));
    }

    if run.flags.new && build.is_for_values {
        notes.push(format!(
            "--new adds no object to the values in {}",
            build.folder
        ));
    }

    let mut is_contested = false;
    for (id, reason) in &build.contested {
        if run.releases.is_some() && scope::installs_charts(id) && build.compares(id) {
            notes.push(format!("the release of {id} is not compared: {reason}"));
            is_contested = true;
        }
    }

    if let Some(readers) = run
        .policy
        .readers
        .as_ref()
        .filter(|_| !outcome.edits.is_empty())
    {
        if outcome
            .edits
            .iter()
            .any(|it| build.folder.contains(&it.path))
        {
            notes.extend(
                run.deployments
                    .deployed_to_clusters(readers, run.tree, &build.folder),
            );
        }
        notes.extend(readers.unresolved().cloned());
    }
    !is_unapplied && !is_contested
}

/// Names the remote files and bases. Only the operator sees one of their objects before an edit, and can prove a patch.
fn remote_inputs(folder: &Folder) -> BTreeSet<String> {
    let inputs = folder.renders().flat_map(|(_, it)| &it.unrendered.inputs);
    let remote = inputs.filter(|input| input.kind.is_remote());
    BTreeSet::from_iter(remote.map(|input| {
        let (path, kind) = (&input.at.path, input.kind.as_str());
        format!("{path}: the objects of its {kind} are not compared")
    }))
}

/// Narrows a build to the requested files and objects, and returns its releases, whose files it gains.
fn select(
    run: &Run<'_>,
    build: &mut Build,
    folder: &Folder,
) -> Result<Vec<helm::carrier::Release>, Problem> {
    let (mut problem, mut selected) = (None, Vec::new());
    for file in &run.files {
        match scope::objects_of_file(folder, run.tree, file, run.types) {
            Ok(only) => selected.push(only),
            // A values file has no objects.
            Err(error) => problem = Some(error),
        }
    }
    if !run.files.is_empty() {
        build.only = selected
            .into_iter()
            .try_fold(BTreeSet::new(), |all, only| Some(&all | &only?));
    }

    let mut releases = releases::of_build(run, build, folder)?;
    if !run.objects.is_empty() {
        let mut only = build
            .only
            .take()
            .unwrap_or_else(|| scope::objects(folder).iter().map(stable).collect());
        only.retain(|id| run.objects.select(id, run.flags));
        build.only = Some(only);
        build
            .read_only
            .retain(|id| run.objects.select(id, run.flags));
        releases.retain(|_| run.releases.is_some());
    }

    if run.releases.is_some() && !releases.is_empty() {
        build.files = releases::with_inputs(run, build, &releases);
    }
    problem
        .filter(|_| releases.is_empty())
        .map_or(Ok(releases), Err)
}

/// Whether a document or a wanted object was not compared, or a difference is left out.
fn has_skipped(live: &Live, outcome: &Outcome) -> bool {
    let is_skipped = |one: &ObjectDecision| {
        matches!(
            one.decision,
            Decision::LeftOut { .. } | Decision::Retained { .. }
        ) && !is_other_generation(one)
    };
    !live.left_out.is_empty()
        || !outcome.differences.omitted.is_empty()
        || outcome.decisions.iter().any(is_skipped)
}
