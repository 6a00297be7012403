//! Puts the result of an edit into words, for every command. Pure.

use model::RefusalCode;
use serde::Deserialize;

/// The part of a GitChange's status that says where the edit is.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Whereabouts {
    pub(crate) state: String,
    /// Absent for a mirror, and from an older operator.
    pub(crate) result: Option<String>,
    pub(crate) commit: Option<String>,
    #[serde(rename = "pullRequestURL")]
    pub(crate) pull_request_url: Option<String>,
    pub(crate) deployed: bool,
    pub(crate) reverted: bool,
    pub(crate) lost: bool,
}

pub(crate) const NOT_WRITTEN: &str = "NotWritten";

impl Whereabouts {
    pub(crate) fn is(&self, result: &str) -> bool {
        self.result.as_deref() == Some(result)
    }

    /// Returns whether other values have taken its place, so that nothing is left to do about it.
    pub(crate) fn has_ended(&self) -> bool {
        self.is("Undone") || (self.is("Replaced") && !self.lost)
    }

    /// Returns whether a commit of somebody else stays instead of the edit, or of a part of it.
    pub(crate) fn has_yielded(&self, reason: Option<&str>) -> bool {
        let conflicts = [RefusalCode::DocumentChanged, RefusalCode::GitMayBeAhead];
        self.state == NOT_WRITTEN
            && !self.is("Undone")
            && conflicts.iter().any(|code| Some(code.as_str()) == reason)
    }

    /// Returns whether its cause is still of interest. That of an edit that has yielded says what has replaced it.
    pub(crate) fn needs_explanation(&self, reason: Option<&str>) -> bool {
        !self.has_ended() || self.has_yielded(reason)
    }

    /// `reason` says why it waits or is not written.
    pub(crate) fn words(&self, reason: Option<&str>) -> String {
        // An edit of an unwatched object counts as lost too, but may still be live.
        let is_lost = self.lost && reason != Some("NotWatched");
        let in_cluster = match self.result.as_deref() {
            Some("Undone") => "undone, ",
            Some("Replaced") => "replaced, ",
            Some("NotDeployed") => "not deployed, ",
            _ if self.reverted || is_lost => "reverted, ",
            _ => "",
        };

        let commit = format!("{:.7}", self.commit.as_deref().unwrap_or_default());
        let in_git = match (self.state.as_str(), &self.pull_request_url) {
            ("Pending", _) if reason.is_some() => "waits".to_owned(),
            ("Pending", _) => "waits for its push".to_owned(),
            ("Pushed", None) if self.deployed && in_cluster.is_empty() => {
                format!("deployed from {commit}")
            }
            ("Pushed", Some(url)) if self.deployed && in_cluster.is_empty() => {
                format!("deployed, merged: {url}")
            }
            ("Pushed", Some(url)) => format!("merged: {url}"),
            ("Pushed", None) => format!("committed as {commit}"),
            ("Proposed", Some(url)) => format!("waits for review: {url}"),
            ("Proposed", None) => format!("waits for review, as {commit}"),
            ("Withdrawn", _) => "its pull request was not merged".to_owned(),
            ("Unchanged", _) => "Git already had it".to_owned(),
            // The edits of one object in one commit window share their result.
            (NOT_WRITTEN, _) if self.commit.is_some() => format!("partly committed as {commit}"),
            (NOT_WRITTEN, _) => "not committed".to_owned(),
            (other, _) => other.to_owned(),
        };
        format!("{in_cluster}{in_git}")
    }
}
