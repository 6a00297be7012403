//! The pull requests of a stub, and the rules that all services share.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use serde_json::Value;

use super::Service;
use crate::Repository;
use crate::pull_requests::{MergeMethod, PullRequest, State};

pub(super) struct Store {
    pub(super) service: Service,
    pub(super) repository: Repository,
    pub(super) web_url: String,
    pub(super) tokens: Vec<String>,
    /// Oldest first, numbered from 1.
    pub(super) entries: Vec<Entry>,
    /// The number of pull requests from forks that follow each new one.
    pub(super) forks: usize,
    pub(super) requests: Vec<(String, u16)>,
}

#[derive(Clone)]
pub(super) struct Entry {
    pub(super) pull: PullRequest,
    /// The head, which follows the branch until the pull request ends.
    pub(super) commit: String,
    pub(super) is_fork: bool,
}

pub(super) enum Rejection {
    /// This pull request is open for the same branches.
    Duplicate(u64),
    Invalid(&'static str),
}

impl Entry {
    pub(super) fn add_label(&mut self, label: &str) {
        if !self.pull.labels.iter().any(|known| known == label) {
            self.pull.labels.push(label.to_owned());
        }
    }
}

impl Store {
    pub(super) fn accepts(&self, token: Option<String>) -> bool {
        token.is_some_and(|token| self.tokens.contains(&token))
    }

    /// Returns the pull request that a path segment names.
    pub(super) fn entry(&mut self, number: &str) -> Option<&mut Entry> {
        self.entries
            .get_mut(number.parse::<usize>().ok()?.checked_sub(1)?)
    }

    pub(super) fn open_entry(&mut self, number: u64) -> Result<&mut Entry> {
        let entry = self.entry(&number.to_string());
        let open = entry.filter(|entry| entry.pull.state == State::Open);
        open.with_context(|| format!("pull request {number} is not open"))
    }

    pub(super) fn is_too_long(&self, description: &Value) -> bool {
        description.as_str().unwrap_or_default().chars().count() > self.service.max_description
    }

    /// Returns whether both branches exist, and the head has no commit of its own.
    pub(super) fn has_no_commits(&self, pull: &PullRequest) -> bool {
        let range = format!("refs/heads/{}..refs/heads/{}", pull.base, pull.head);
        self.repository
            .git(&["rev-list", &range])
            .is_ok_and(|commits| commits.is_empty())
    }

    pub(super) fn follow_branches(&mut self) -> Result<()> {
        let format = "--format=%(refname:strip=2) %(objectname)";
        let refs = self
            .repository
            .git(&["for-each-ref", format, "refs/heads"])?;
        let tips: BTreeMap<&str, &str> = refs
            .lines()
            .filter_map(|line| line.split_once(' '))
            .collect();
        for entry in &mut self.entries {
            if entry.is_fork || entry.pull.state != State::Open {
                continue;
            }
            if let Some(tip) = tips.get(entry.pull.head.as_str()) {
                entry.commit = (*tip).to_owned();
            } else if self.service.closes_with_branch {
                entry.pull.state = State::Closed;
            }
        }
        Ok(())
    }

    pub(super) fn open(&mut self, new: &PullRequest) -> Result<Entry, Rejection> {
        let tips = [&new.head, &new.base].map(|name| self.repository.branch(name));
        let [Some(commit), Some(_)] = tips else {
            return Err(Rejection::Invalid("branch not found"));
        };
        if new.title.is_empty() {
            return Err(Rejection::Invalid("title is missing"));
        }
        for Entry { pull, is_fork, .. } in &self.entries {
            if !*is_fork
                && pull.state == State::Open
                && pull.head == new.head
                && pull.base == new.base
            {
                return Err(Rejection::Duplicate(pull.number));
            }
        }
        let first = self.entries.len();
        for index in first..=first + self.forks {
            let number = index as u64 + 1;
            let url = format!("{}/{}/{number}", self.web_url, self.service.page);
            self.entries.push(Entry {
                pull: PullRequest {
                    number,
                    url,
                    ..new.clone()
                },
                commit: commit.clone(),
                is_fork: index > first,
            });
        }
        Ok(self.entries[first].clone())
    }

    pub(super) fn merge(
        &mut self,
        number: u64,
        method: MergeMethod,
        deletes_branch: bool,
    ) -> Result<()> {
        let repository = self.repository.clone();
        let Entry { pull, commit, .. } = self.open_entry(number)?;
        let (head, base) = (commit.as_str(), format!("refs/heads/{}", pull.base));
        repository
            .git(&["merge-base", "--is-ancestor", &base, head])
            .context("the branch is not up to date")?;
        let commits = match method {
            MergeMethod::Rebase => {
                repository.git(&["rev-list", "--reverse", head, "--not", &base])?
            }
            MergeMethod::Merge | MergeMethod::Squash => head.to_owned(),
        };
        let mut tip = base.clone();
        for commit in commits.lines() {
            let tree = format!("{commit}^{{tree}}");
            let mut arguments = vec!["-c", "user.name=Host", "-c", "user.email=host@example.com"];
            arguments.extend([
                "commit-tree",
                tree.as_str(),
                "-m",
                "Merge",
                "-p",
                tip.as_str(),
            ]);
            if method == MergeMethod::Merge {
                arguments.extend(["-p", head]);
            }
            tip = repository.git(&arguments)?;
        }
        repository.git(&["update-ref", &base, &tip])?;
        if deletes_branch {
            repository.git(&["update-ref", "-d", &format!("refs/heads/{}", pull.head)])?;
        }
        pull.state = State::Merged;
        Ok(())
    }
}
