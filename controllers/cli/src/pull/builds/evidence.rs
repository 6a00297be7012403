//! Gathers the evidence from which `choice` decides.

use std::collections::{BTreeMap, BTreeSet};

use kustomize::Graph;
use model::{Files, FolderPath, RepoPath};

use super::candidates::Candidate;
use super::choice::{self, Evidence, Fit, identifies_build};
use super::presence::Presence;
use crate::deployments::Applied;
use crate::pull::Run;

/// A candidate, as one of its appliers or nobody deploys it.
pub(super) struct Instance<'a> {
    pub(super) candidate: &'a Candidate,
    pub(super) presence: Presence<'a>,
    /// Whether another candidate includes it, by itself or through its applier's components.
    pub(super) is_base: bool,
    /// The kustomizations among the candidates that include it.
    readers: BTreeSet<&'a FolderPath>,
}

impl Instance<'_> {
    pub(super) fn has_applier(&self) -> bool {
        !self.presence.appliers.is_empty()
    }

    /// Whether an applier builds the candidate itself, and renames nothing.
    pub(super) fn is_applied_as_written(&self) -> bool {
        let mut routes = self
            .presence
            .appliers
            .iter()
            .filter_map(|applied| self.candidate.route(applied));
        routes.any(|route| {
            route.is_direct && route.naming.is_some_and(|naming| !naming.has_affixes())
        })
    }

    fn is_unread(&self) -> bool {
        self.presence.problem.is_some() && self.presence.objects.is_empty()
    }
}

/// Returns the kustomizations that read each file.
pub(super) fn readers_by_file(all: &[Candidate]) -> BTreeMap<&RepoPath, Vec<&Candidate>> {
    let mut readers = BTreeMap::<_, Vec<_>>::new();
    for candidate in all.iter().filter(|candidate| candidate.is_kustomized) {
        for file in &candidate.inputs {
            readers.entry(file).or_default().push(candidate);
        }
    }
    readers
}

pub(super) fn instances<'a>(run: &Run<'a>, all: &'a [Candidate]) -> Vec<Instance<'a>> {
    let (readers_by_file, mut instances) = (readers_by_file(all), Vec::new());
    for candidate in all {
        let readers = candidate
            .own
            .iter()
            .filter_map(|file| readers_by_file.get(file))
            .flatten();
        let readers = Vec::from_iter(
            readers
                .copied()
                .filter(|reader| reader.own != candidate.own),
        );

        // An applier counts for the outermost candidate on its route.
        let is_direct = |candidate: &Candidate, applied: &Applied| {
            candidate
                .route(applied)
                .is_some_and(|route| route.is_direct)
        };
        let is_outermost = |applied: &&Applied| {
            is_direct(candidate, applied)
                || !(readers.iter().any(|reader| reader.route(applied).is_some())
                    || (applied.reach.has_component_input(&candidate.own[0])
                        && all.iter().any(|other| is_direct(other, applied))))
        };
        let reaching = run
            .deployments
            .applied
            .iter()
            .filter(|applied| candidate.route(applied).is_some());
        let (appliers, through_others): (Vec<_>, Vec<_>) = reaching.partition(is_outermost);

        let is_base = !readers.is_empty() || !through_others.is_empty();
        instances.extend(
            Presence::of(run, candidate, &appliers, is_base)
                .into_iter()
                .map(|presence| Instance {
                    candidate,
                    presence,
                    is_base,
                    readers: readers.iter().map(|reader| &reader.folder).collect(),
                }),
        );
    }
    instances
}

/// Returns the files that some of the instances read.
pub(super) fn inputs_of<'a>(
    instances: impl IntoIterator<Item = &'a Instance<'a>>,
) -> BTreeSet<RepoPath> {
    instances
        .into_iter()
        .flat_map(|instance| instance.candidate.inputs.clone())
        .collect()
}

/// `is_sole` says that one candidate includes all others, so that the path names it.
pub(super) fn gather(
    run: &Run<'_>,
    graph: &Graph,
    top: &FolderPath,
    instances: &[Instance<'_>],
    is_sole: bool,
) -> Vec<Evidence> {
    let mut all = Vec::from_iter(
        instances
            .iter()
            .map(|instance| of_instance(run, instance, instances)),
    );
    credit_earlier_commits(run, instances, &mut all);

    let unread = Vec::from_iter(instances.iter().filter(|instance| instance.is_unread()));
    let unread_words = Vec::from_iter(
        unread
            .iter()
            .map(|instance| instance.candidate.words(run.tree, graph)),
    );
    let (applied_inputs, unread_inputs) = (
        inputs_of(instances.iter().filter(|instance| instance.has_applier())),
        inputs_of(unread),
    );

    let is_all_read = unread_inputs.is_empty() && !has_chart(run, top);
    let is_tree = *top != FolderPath::root()
        && instances
            .iter()
            .all(|instance| !instance.candidate.is_kustomized)
        && !has_twins(&all);
    let is_alone_at_top = instances
        .iter()
        .filter(|instance| instance.candidate.folder == *top)
        .count()
        == 1;

    for (evidence, Instance { candidate, .. }) in all.iter_mut().zip(instances) {
        let shares_unread = !candidate.inputs.is_disjoint(&unread_inputs);
        let has_object_in = |words: &BTreeSet<String>| {
            evidence
                .objects
                .iter()
                .any(|id| identifies_build(id) && words.contains(id.name.as_str()))
        };

        evidence.has_unread_rival = shares_unread
            || unread_words
                .iter()
                .any(|words| words.as_ref().is_none_or(has_object_in));
        evidence.is_doubted = !candidate.inputs.is_disjoint(&applied_inputs)
            || (shares_unread && evidence.missing > 0);
        evidence.is_only_source = evidence.is_export
            || (is_all_read
                && (is_sole || is_tree || (candidate.folder == *top && is_alone_at_top)));
    }
    all
}

fn of_instance(run: &Run<'_>, instance: &Instance<'_>, all: &[Instance<'_>]) -> Evidence {
    let Instance {
        candidate,
        presence,
        ..
    } = instance;
    let appliers = || run.deployments.applied.iter();
    let is_for_other_cluster = appliers().any(|applied| {
        applied.has_our_url && !applied.is_ours() && candidate.route(applied).is_some()
    });

    // An applier's object says nothing for a build that this applier is known not to read.
    let counting = presence.existing.iter().filter(|(_, (fit, listed))| {
        let is_of_known = || {
            appliers().any(|applied| {
                applied.deployment.source.is_some() && Some(applied.owner()) == listed.applier()
            })
        };
        instance.has_applier() || !(is_of_known() || (is_for_other_cluster && *fit < Fit::Applied))
    });

    let is_reader = |index: &usize| {
        all[*index].candidate.is_kustomized
            && instance.readers.contains(&all[*index].candidate.folder)
    };
    Evidence {
        is_named: instance.has_applier(),
        is_export: candidate.is_export(),
        objects: presence.objects.clone(),
        existing: counting.map(|(id, (fit, _))| (id.clone(), *fit)).collect(),
        readers: (0..all.len()).filter(is_reader).collect(),
        missing: presence.missing,
        ..Evidence::default()
    }
}

/// Counts an object as applied from a candidate if a recent commit of that had it.
fn credit_earlier_commits(run: &Run<'_>, instances: &[Instance<'_>], all: &mut [Evidence]) {
    let rivals = choice::origins(all, &(0..all.len()).collect());
    let has_history = run
        .checkout
        .git(&["rev-parse", "--is-shallow-repository"])
        .is_ok_and(|answer| answer == "false");

    for (Evidence { existing, .. }, instance) in all
        .iter_mut()
        .zip(instances)
        .filter(|(evidence, _)| !evidence.is_named)
    {
        let doubted = existing.iter().filter(|(id, fit)| {
            identifies_build(id)
                && (**fit == Fit::Different || (**fit == Fit::Pulled && rivals[*id].len() > 1))
        });
        let mut applied = Vec::from_iter(doubted.map(|(id, _)| id.clone()));
        if has_history && !applied.is_empty() {
            applied = instance
                .presence
                .applied_earlier(run, instance.candidate, applied);
        } else {
            applied.retain(|id| existing[id] == Fit::Pulled);
        }
        existing.extend(applied.into_iter().map(|id| (id, Fit::Applied)));
    }
}

fn has_chart(run: &Run<'_>, top: &FolderPath) -> bool {
    let files = run.tree.files.changes_since_below(&Files::default(), top);
    files
        .iter()
        .any(|file| file.path.file_name() == "Chart.yaml")
}

/// Whether two builds that are no bases have an object of the same name, as environments do.
fn has_twins(all: &[Evidence]) -> bool {
    let builds = all
        .iter()
        .filter(|build| build.readers.is_empty() && !build.is_export);
    let (mut objects, mut seen) = (builds.flat_map(|build| &build.objects), BTreeSet::new());
    objects.any(|id| identifies_build(id) && !seen.insert((&id.type_id, &id.name)))
}
