//! Decides whether a file may be written, given its other readers.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::RepoPath;
use model::live_appliers::GeneratedFile;

use super::graph::{Consent, Graph, Kind};

/// How many roots a message names.
const MAX_NAMED: usize = 3;

/// What a target may do to other deployments.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Permission {
    /// Whether it has `spec.appliers`. A target for one folder writes although others deploy the same build, and warns.
    pub covers_appliers: bool,
    /// Whether `sharedFiles` is `Edit`.
    pub edits_shared_files: bool,
    /// Whether it writes overrides in a folder that people own, and so needs a base only for what none can hold.
    pub prefers_override: bool,
}

/// How an edit may use a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Access {
    /// No other deployment reads it, or only those that may change along.
    Own,
    /// Others read it, and `sharedFiles: Edit` allows that.
    ReadByOthers,
    /// The same, but an override would spare some of them.
    LastResort,
    Closed(Obstacle),
}

/// Why a file is not written. It names no applier, because that may be another tenant's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    pub file: RepoPath,
    /// Continues a sentence about the file.
    pub cause: String,
    pub is_generated: bool,
    pub remedy: String,
    /// The values for `sharedWith` that would remove it; empty if none would.
    pub roots: Vec<String>,
}

impl Obstacle {
    /// Says that a change belongs into the source of a file.
    pub fn of_generated(
        GeneratedFile {
            path,
            source,
            edits_source,
        }: &GeneratedFile,
    ) -> Self {
        let mut remedy = format!("make the change in {source}");
        if !edits_source {
            remedy += &format!(
                "; to let an edit change a tag or a number in both files, run init --apply --edit-source={path}"
            );
        }

        Self {
            file: path.clone(),
            cause: format!("is generated from {source}"),
            is_generated: true,
            remedy,
            roots: Vec::new(),
        }
    }
}

/// The other deployments that read one file.
pub struct Others {
    pub(super) graph: Arc<Graph>,
    pub(super) file: RepoPath,
    pub(super) all: Vec<Other>,
    /// Whether the warning of a target for one folder covers those that deploy the same build.
    pub(super) is_warned_of: bool,
    /// Whether the edited deployment is not known, and so may be among them.
    pub(super) may_have_own: bool,
}

pub(super) struct Other {
    pub(super) kind: Kind,
    pub(super) root: String,
    pub(super) consent: Consent,
    pub(super) has_own_root: bool,
    /// Whether it deploys all of the edited build, so that an override would reach it too.
    pub(super) is_whole: bool,
    /// Whether it gets to that build as the edited deployment does, and not through another overlay.
    pub(super) is_same_build: bool,
    /// Whether it has the same files, as far as this one is concerned.
    pub(super) has_same_files: bool,
}

impl Others {
    pub fn access(&self, permission: Permission) -> Access {
        if let Some(obstacle) = self.obstacle_of_generator() {
            return Access::Closed(obstacle);
        }

        let is_warned_of = self.is_warned_of && !permission.covers_appliers;
        let blocks = |other: &&Other| {
            !other.may_change()
                && !(is_warned_of && other.is_whole && (other.is_same_build || self.may_have_own))
        };
        let blocking = Vec::from_iter(self.all.iter().filter(blocks));
        if blocking.is_empty() {
            Access::Own
        } else if !permission.edits_shared_files {
            Access::Closed(self.obstacle(&blocking, permission))
        } else if permission.prefers_override && !blocking.iter().all(|other| other.is_whole) {
            Access::LastResort
        } else {
            Access::ReadByOthers
        }
    }

    /// Returns the source of the file, if it is known to have one.
    pub fn generated_from(&self) -> Option<&GeneratedFile> {
        self.graph.generated_from(&self.file)
    }

    fn obstacle_of_generator(&self) -> Option<Obstacle> {
        match self.generated_from() {
            Some(generated) => (!generated.edits_source).then(|| Obstacle::of_generated(generated)),
            None => Some(Obstacle {
                file: self.file.clone(),
                cause: format!("is generated: {}", self.graph.facts.generated.mark_of(&self.file)?),
                is_generated: true,
                remedy: "change the input of what generates it; if people edit it, give it -linguist-generated in .gitattributes".to_owned(),
                roots: Vec::new(),
            }),
        }
    }

    /// Whether a deployment reads the file without all of the edited build.
    pub fn has_partial_reader(&self) -> bool {
        self.all
            .iter()
            .any(|other| !other.is_whole && !other.may_change())
    }

    /// Whether a live applier is among them.
    pub fn has_live_reader(&self) -> bool {
        self.all.iter().any(|other| other.kind == Kind::Live)
    }

    /// Says who else changes with the file, whatever the target allows.
    pub fn note(&self) -> Option<String> {
        let others = self.elsewhere();
        (!others.is_empty())
            .then(|| format!("{} {}", self.file, also_read_by(&self.graph, &others)))
    }

    /// Whether every root that reads another file reads this one too.
    pub fn includes(&self, other: &Self) -> bool {
        let mut others = other.elsewhere().into_iter();
        others.all(|other| self.all.iter().any(|it| it.root == other.root))
    }

    fn elsewhere(&self) -> Vec<&Other> {
        let mut others = Vec::from_iter(self.all.iter().filter(|it| it.kind != Kind::Parent));
        if let Some(own) = others
            .iter()
            .position(|it| it.is_whole && self.may_have_own)
        {
            others.remove(own);
        }
        others
    }

    fn obstacle(&self, blocking: &[&Other], permission: Permission) -> Obstacle {
        let has_twin = blocking.iter().any(|it| it.consent == Consent::Impossible);
        let can_consent = !has_twin
            && permission.covers_appliers
            && blocking
                .iter()
                .all(|it| it.has_own_root || it.has_same_files);
        let roots = blocking
            .iter()
            .filter(|_| can_consent)
            .map(|other| other.root.clone());
        let roots = Vec::from_iter(BTreeSet::from_iter(roots));

        let flags = roots
            .iter()
            .take(MAX_NAMED)
            .map(|root| format!(" --shared-with={root}"));
        let more = if roots.len() > MAX_NAMED {
            " and so on"
        } else {
            ""
        };
        let alternative = match roots.is_empty() {
            _ if has_twin => String::new(),
            true => ", or set spec.kustomize.sharedFiles: Edit to change all of them".to_owned(),
            false => format!(
                ", or let them change together with init --apply{}{more} (spec.appliers.sharedWith)",
                String::from_iter(flags)
            ),
        };
        Obstacle {
            file: self.file.clone(),
            cause: also_read_by(&self.graph, blocking),
            is_generated: false,
            remedy: format!("give each deployment its own overlay or values{alternative}"),
            roots,
        }
    }
}

fn also_read_by(graph: &Graph, others: &[&Other]) -> String {
    let roots = BTreeSet::from_iter(
        others
            .iter()
            .map(|other| (other.kind, graph.label(&other.root))),
    );
    let mut names = Vec::from_iter(roots.iter().take(MAX_NAMED).map(|(kind, root)| match kind {
        Kind::Cluster => format!("the root {root}"),
        Kind::Live | Kind::Parent => format!("another deployment, from {root}"),
        Kind::Unknown => format!("the unknown deployments of {root}"),
        Kind::Presumed => format!("{root} (presumed to be deployed)"),
    }));
    if roots.len() > MAX_NAMED {
        names.push(format!("and {} more", roots.len() - MAX_NAMED));
    }
    format!("is also read by {}", names.join(", "))
}

impl Other {
    fn may_change(&self) -> bool {
        match self.consent {
            Consent::All => true,
            Consent::SameFiles => self.has_same_files,
            Consent::None | Consent::Impossible => false,
        }
    }
}
