//! An override of ours that keeps a later change in Git from being deployed.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::RepoPath;

/// An override of an image or a list whose overridden value has changed since it was written.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StaleOverride {
    pub file: RepoPath,
    /// The first of the lines to remove, from 1.
    pub first_line: u32,
    pub last_line: u32,
    /// The value and its owner, such as `image.tag of HelmRelease shop/web`.
    pub subject: String,
}

impl fmt::Display for StaleOverride {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = match self.first_line == self.last_line {
            true => format!("line {}", self.first_line),
            false => format!("lines {} to {}", self.first_line, self.last_line),
        };
        write!(
            f,
            "{} has changed in Git, but the override from an earlier edit keeps that from being deployed; \
             remove {lines} of {}, or only the comment there to keep the override",
            self.subject, self.file
        )
    }
}
