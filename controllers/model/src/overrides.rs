//! The overrides that edits have left in a repository, and what has become of them.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{ApplierOwner, Millis, RepoPath, ResourceId};

/// The message for an editor about a failing applier. The applier's own message can name another tenant.
pub const APPLIER_FAILS: &str = "its Kustomization or Application fails, so commits may not reach the cluster; ask an administrator to read its status";

/// How long a dropped fix is listed: a day, like a lost edit.
pub const DROPPED_TIME: Millis = 24 * 60 * 60 * 1000;

/// What an override hides now, compared with what it hid when it was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OverrideState {
    /// The same value.
    Needed,
    /// Its own value.
    Redundant,
    /// A release.
    Superseded,
    /// Any other value.
    Stale,
    /// Its object, container or list item is gone.
    Orphaned,
    /// Its list item has another index than its operation names.
    Moved,
    /// It names a tag that is no longer deployed.
    Lapsed,
    /// The deployment cannot be rendered.
    Unknown,
    /// A cleanup has removed it, and nothing has replaced its fix.
    Dropped,
}

impl OverrideState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Needed => "Needed",
            Self::Redundant => "Redundant",
            Self::Superseded => "Superseded",
            Self::Stale => "Stale",
            Self::Orphaned => "Orphaned",
            Self::Moved => "Moved",
            Self::Lapsed => "Lapsed",
            Self::Unknown => "Unknown",
            Self::Dropped => "Dropped",
        }
    }
}

/// A part of a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Lines {
    pub file: RepoPath,
    /// The first and the last line, from 1. `None` is the whole file.
    pub range: Option<(u32, u32)>,
}

impl Lines {
    pub fn contains(&self, other: &Self) -> bool {
        let has_range = match (self.range, other.range) {
            (Some((first, last)), Some((start, end))) => first <= start && end <= last,
            (own, _) => own.is_none(),
        };
        self.file == other.file && has_range
    }
}

impl fmt::Display for Lines {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.range {
            None => write!(f, "{}", self.file),
            Some((first, last)) if first == last => write!(f, "line {first} of {}", self.file),
            Some((first, last)) => write!(f, "lines {first} to {last} of {}", self.file),
        }
    }
}

/// A version, a replica count or a resource quantity that an override hides.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Hidden {
    /// As its record spells the value that it hid at first.
    pub recorded: String,
    /// As JSON.
    pub current: String,
    /// The override's own value, as JSON.
    #[serde(default)]
    pub own: String,
}

/// An override of one object's field, or of one release's value. Its messages name no value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Override {
    pub file: RepoPath,
    /// The line with its record, from 1.
    pub line: u32,
    /// What to remove to end it.
    pub lines: Vec<Lines>,
    pub state: OverrideState,
    /// Whether the build or the apply fails because of it.
    pub stops_applier: bool,
    /// Whether it deploys a container or another list item that Git has dropped.
    #[serde(default)]
    pub keeps_item: bool,
    /// Whether the release that supersedes it has a lower version.
    #[serde(default)]
    pub hides_lower_version: bool,
    /// Whether it puts its variable behind another that refers to it.
    #[serde(default)]
    pub breaks_reference: bool,
    #[serde(default)]
    pub hidden: Option<Hidden>,
    /// Such as `spec.template.spec.containers[app].image`.
    pub field: String,
    /// The short name of the field, such as `image` or that of a variable.
    pub setting: String,
    /// The kind of the object, or [`RELEASE`](Self::RELEASE). Empty, like the name, if the object is not known.
    pub kind: String,
    pub namespace: Option<String>,
    pub name: String,
    /// `None` for a release, and for an object that is gone.
    pub object: Option<ResourceId>,
    /// The HelmRelease or Application of a release.
    pub release: Option<ApplierOwner>,
    /// The Kustomization or Application that reads the file, if there is only one.
    pub applier: Option<ApplierOwner>,
}

impl Override {
    pub const RELEASE: &str = "release";

    /// Whether it keeps a later change in Git from being deployed.
    pub fn is_in_the_way(&self) -> bool {
        self.stops_applier
            || self.keeps_item
            || self.breaks_reference
            || matches!(self.state, OverrideState::Stale | OverrideState::Superseded)
    }

    /// Says why its removal takes a fix away that nobody has replaced, if it does.
    pub fn loss(&self) -> Option<&'static str> {
        match self.state {
            OverrideState::Orphaned => Some("Git has removed or renamed what it was written into"),
            OverrideState::Superseded if self.hides_lower_version => {
                Some("a commit has released a lower version")
            }
            _ => None,
        }
    }

    /// Returns its report for the time after its fix is lost.
    pub fn dropped(&self) -> Self {
        Self {
            state: OverrideState::Dropped,
            lines: Vec::new(),
            stops_applier: false,
            keeps_item: false,
            breaks_reference: false,
            hidden: None,
            ..self.clone()
        }
    }

    /// Whether one of some appliers deploys it.
    pub fn is_deployed_by(&self, appliers: &BTreeSet<ApplierOwner>) -> bool {
        let mut own = self.applier.iter().chain(&self.release);
        self.state != OverrideState::Dropped && own.any(|it| appliers.contains(it))
    }

    /// Returns the field and its owner, such as `spec.replicas of Deployment shop/web`.
    pub fn subject(&self) -> String {
        let Self {
            field, kind, name, ..
        } = self;
        let owner = match &self.namespace {
            _ if name.is_empty() => return field.clone(),
            Some(namespace) => format!("{kind} {namespace}/{name}"),
            None => format!("{kind} {name}"),
        };
        match kind.as_str() {
            Self::RELEASE => format!("the Helm value {field} of {owner}"),
            _ => format!("{field} of {owner}"),
        }
    }

    /// Says what has become of it.
    pub fn message(&self) -> String {
        let what = match self.state {
            OverrideState::Moved => {
                "has moved in its list, so the override from an earlier edit makes the build fail"
            }
            _ if self.stops_applier => {
                "is gone from Git, and the override from an earlier edit makes the apply fail"
            }
            _ if self.keeps_item => {
                "is removed or renamed in Git, but the override from an earlier edit still deploys it"
            }
            _ if self.breaks_reference => {
                "has an override from an earlier edit that puts it last, so a later $(NAME) of it in Git does not resolve"
            }
            OverrideState::Needed => "has an override from an earlier edit",
            OverrideState::Redundant => {
                "has the same value without the override from an earlier edit"
            }
            OverrideState::Superseded | OverrideState::Stale => {
                "has changed in Git, but the override from an earlier edit keeps that from being deployed"
            }
            OverrideState::Orphaned => {
                "is removed, renamed or set elsewhere in Git, but still has an override from an earlier edit"
            }
            OverrideState::Lapsed => {
                "has been released since an earlier edit, whose override applies again only after a rollback"
            }
            OverrideState::Unknown => {
                "has an override from an earlier edit, and what that hides cannot be rendered"
            }
            OverrideState::Dropped => {
                "no longer has the fix from an earlier edit, because a cleanup has removed its override"
            }
        };
        format!("{} {what}", self.subject())
    }

    /// Says what to do about it.
    pub fn remedy(&self) -> String {
        let lines = Vec::from_iter(self.lines.iter().map(ToString::to_string)).join(" and ");
        match self.state {
            OverrideState::Moved => format!("correct the indices in {lines}, or remove that"),
            _ if self.stops_applier => format!("remove {lines}"),
            _ if self.breaks_reference => {
                format!("remove {lines}, and make the edit again if it is still needed")
            }
            OverrideState::Needed => format!("to end it, undo the edit or remove {lines}"),
            OverrideState::Dropped => "if the fix is still needed, make the edit again".to_owned(),
            OverrideState::Unknown => {
                format!("check whether it is still needed, or else remove {lines}")
            }
            OverrideState::Superseded | OverrideState::Stale => {
                format!("remove {lines}, or only the comment there to keep the override")
            }
            OverrideState::Redundant | OverrideState::Orphaned | OverrideState::Lapsed => {
                format!("remove {lines}")
            }
        }
    }
}

impl fmt::Display for Override {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.message(), self.remedy())
    }
}

/// Warns an editor whose image is written to a line with the marker of this ImagePolicy.
pub fn automation_warning(policy: &str) -> String {
    format!(
        "Flux's image automation will set this image again from the ImagePolicy {policy}; to keep the edit, narrow that policy or suspend the automation"
    )
}
