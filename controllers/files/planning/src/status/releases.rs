//! Renders the releases of the edited output of charts, within the time that a comparison has.

use std::collections::{BTreeMap, BTreeSet};

use helm::carrier::Stop;
use manifests::{Folder, Policy};
use model::{CommitId, DesiredObject, FileTree, ReadError};
use serde_json::Value;

use crate::charts::{Candidate, Releases, release_key};
use crate::{Helm, Live};

/// What the releases say about one object.
#[derive(Clone)]
pub(super) enum Output {
    /// None renders it.
    Absent,
    /// One that may render it has values that are not known, or is not rendered exactly.
    Unknown,
    /// One that may render it fails, and will with the same files.
    Fails,
    /// Helm, the chart or the cluster may answer later.
    Waits,
    /// Its release has hidden values, and nothing shows yet which of them a running upgrade keeps.
    Upgrading,
    /// Other releases have used up the time of this comparison.
    Postponed,
    Rendered(Rendered),
}

/// Not `Debug`, because it may have secrets.
#[derive(Clone)]
pub(super) struct Rendered {
    pub(super) at_tip: Value,
    /// Null if its release was deployed without it. `None` if that is not known.
    pub(super) last_deployed: Option<Value>,
    pub(super) has_hidden_values: bool,
}

/// A live object, and the commit of its applier unless that is the tip.
pub(super) type Edited<'a> = (&'a DesiredObject, Option<&'a CommitId>);

/// The folder at the tip.
type Site<'a> = (&'a Folder, FileTree<'a>, &'a Policy);

/// Returns a result for each object.
pub(super) fn render(
    objects: &[Edited<'_>],
    site: Site<'_>,
    helm: &mut Helm<'_>,
    live: &Live<'_>,
) -> Result<Vec<Output>, ReadError> {
    let mut by_release = BTreeMap::<_, Vec<_>>::new();
    for (at, (object, _)) in objects.iter().enumerate() {
        by_release.entry(release_key(object)).or_default().push(at);
    }

    let mut found = vec![Output::Postponed; objects.len()];
    for positions in by_release.into_values() {
        let own = Vec::from_iter(positions.iter().map(|at| objects[*at]));
        let outputs = match render_together(&own, site, helm, live) {
            Ok(outputs) => outputs,
            Err(stop) => vec![Output::after(stop)?; own.len()],
        };
        for (at, output) in positions.into_iter().zip(outputs) {
            found[at] = output;
        }
        // Edits wait for a comparison.
        if helm.program.step_aside().is_some() {
            break;
        }
    }
    Ok(found)
}

/// Takes the objects of one release, or of one applier. An Application may have several charts.
fn render_together(
    objects: &[Edited<'_>],
    site: Site<'_>,
    helm: &mut Helm<'_>,
    live: &Live<'_>,
) -> Result<Vec<Output>, Stop> {
    let appliers = BTreeSet::from_iter(objects.iter().filter_map(|(it, _)| it.applier().cloned()));
    let releases = Releases::read(site, &appliers, helm, live)?;
    let mut by_candidate = BTreeMap::<_, Vec<_>>::new();
    for (at, (object, _)) in objects.iter().enumerate() {
        for candidate in releases.candidates(object) {
            by_candidate.entry(candidate).or_default().push(at);
        }
    }

    let mut found = vec![Output::Absent; objects.len()];
    for (candidate, positions) in by_candidate {
        let own = Vec::from_iter(positions.iter().map(|at| objects[*at]));
        let outputs = match render_one(&releases, &candidate, &own, site.1, (helm, live)) {
            Ok(outputs) => outputs,
            Err(stop) => vec![Output::after(stop)?; own.len()],
        };
        for (at, output) in positions.into_iter().zip(outputs) {
            found[at].add(output);
        }
    }
    Ok(found)
}

fn render_one<'a>(
    releases: &'a Releases<'a>,
    candidate: &Candidate,
    objects: &[Edited<'_>],
    tree: FileTree<'_>,
    (helm, live): (&mut Helm<'_>, &Live<'_>),
) -> Result<Vec<Output>, Stop> {
    let Some(release) = releases.installed(candidate, helm.program)? else {
        return Ok(vec![Output::Unknown; objects.len()]);
    };
    if release.has_hidden_values() && release.is_being_upgraded(helm.program)? {
        return Ok(vec![Output::Upgrading; objects.len()]);
    }
    let chain = release.chain();
    let deployed = chain.render(tree, Some(helm.program))?;
    if !deployed.is_exact() {
        return Ok(vec![Output::Unknown; objects.len()]);
    }

    let (mut outputs, mut earlier) = (Vec::new(), BTreeMap::new());
    for (object, applied) in objects {
        let Some(at_tip) = deployed.find(object) else {
            outputs.push(Output::Absent);
            continue;
        };
        let last_deployed = match (release.last_deployed(object), applied) {
            // Argo CD records no commit that needs no sync, such as that of an edit. After its revert, the history seems to have the tip.
            (Some(recorded), _) if release.is_stored() || recorded != at_tip => {
                Some(recorded.clone())
            }
            (_, None) => Some(at_tip.clone()),
            (_, Some(commit)) => {
                if !earlier.contains_key(commit) {
                    let then = chain.render_at(live.commits, commit, Some(&mut *helm.program))?;
                    earlier.insert(*commit, then);
                }
                let then = earlier[commit].as_ref();
                then.map(|it| it.find(object).cloned().unwrap_or_default())
            }
        };
        outputs.push(Output::Rendered(Rendered {
            at_tip: at_tip.clone(),
            last_deployed,
            has_hidden_values: release.has_hidden_values(),
        }));
    }
    Ok(outputs)
}

impl Output {
    fn after(stop: Stop) -> Result<Self, ReadError> {
        match stop {
            Stop::Read(error) => Err(error),
            Stop::Refused(failure) if failure.is_transient => Ok(Self::Waits),
            Stop::Refused(_) => Ok(Self::Fails),
        }
    }

    /// Takes the result of a further candidate. The one that renders the object decides, if there is only one.
    fn add(&mut self, other: Self) {
        match (&*self, other) {
            (Self::Rendered(_), Self::Rendered(_)) => *self = Self::Unknown,
            (Self::Rendered(_), _)
            | (Self::Waits | Self::Upgrading | Self::Fails, Self::Unknown | Self::Fails)
            | (_, Self::Absent) => {}
            (_, other) => *self = other,
        }
    }
}
