//! Verifies a proposed fix: with it the refusal is gone, and no build of the repository breaks or loses an object.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{FileTree, IssueKind, ReadError, Refusal, RepoPath};
use sops::{FingerprintKey, NewIdentity};

use super::super::encryption::encrypt::{Encryption, EncryptionContext};
use super::super::intent::Intent;
use super::super::outcome::Decision;
use super::super::policy::{Mode, Policy};
use super::PlanContext;
use super::preserved::{FileTrial, RepositoryBuilds};
use crate::folder::Folder;
use kustomize::overlay::Overlay;

/// A change that may resolve a refusal.
pub(super) enum Proposal<'a> {
    /// New text for a file, or its removal.
    File(&'a RepoPath, Option<&'a str>),
    /// Other settings of the target.
    Policy(&'a Policy),
    /// Encrypting the object. The user's keys may not exist yet, so a refusal that depends on them does not count.
    Encryption,
}

/// The result that a proposal must have.
#[derive(Clone, Copy)]
pub(super) enum Goal<'a> {
    /// The intent is carried out.
    Written(&'a Intent),
    /// One of the folder's issues is gone, and none is new.
    Resolved {
        issue: &'a Refusal,
        all: &'a [Refusal],
    },
}

/// Tries proposals in memory.
pub(super) struct Trial<'a> {
    context: PlanContext<'a>,
    /// A copy of the planned folder, which goes from one changed tree to the next at the cost of the change.
    folder: Folder,
    /// Read for the first proposal that changes a file and reaches its goal.
    builds: Option<RepositoryBuilds>,
}

impl<'a> Trial<'a> {
    pub(super) fn new(context: PlanContext<'a>) -> Self {
        Self {
            context,
            folder: context.folder.clone(),
            builds: None,
        }
    }

    /// Whether a proposal reaches its goal and preserves every build.
    pub(super) fn passes(
        &mut self,
        proposal: &Proposal<'_>,
        goal: Goal<'_>,
    ) -> Result<bool, ReadError> {
        let context = self.context;
        let Proposal::File(path, text) = *proposal else {
            return self.reaches(context.tree, proposal, goal);
        };
        let bytes = text.map(|text| text.as_bytes().to_vec());
        let changed = Overlay::new(context.tree, &BTreeMap::from([(path.clone(), bytes)]));
        if !self.reaches(changed.tree(), proposal, goal)? {
            return Ok(false);
        }
        self.folder
            .update(changed.tree(), context.folder.joining())?;
        let builds = match &mut self.builds {
            Some(builds) => builds,
            unread => unread.insert(RepositoryBuilds::read(context.tree)?),
        };
        builds.are_preserved(&FileTrial {
            path,
            before: (context.tree, context.folder),
            after: (changed.tree(), &self.folder),
        })
    }

    fn reaches(
        &mut self,
        tree: FileTree<'_>,
        proposal: &Proposal<'_>,
        goal: Goal<'_>,
    ) -> Result<bool, ReadError> {
        match goal {
            Goal::Written(intent) => self.writes(tree, proposal, intent),
            Goal::Resolved { issue, all } => {
                self.folder.update(tree, self.context.folder.joining())?;
                let left = self.folder.accept().err().unwrap_or_default();
                let (before, after) = (tally(all), tally(&left));
                let is_none_new = after.iter().all(|(key, n)| Some(n) <= before.get(key));
                Ok(is_none_new && after.get(&key(issue)) < before.get(&key(issue)))
            }
        }
    }

    fn writes(
        &mut self,
        tree: FileTree<'_>,
        proposal: &Proposal<'_>,
        intent: &Intent,
    ) -> Result<bool, ReadError> {
        let mut policy = match proposal {
            Proposal::Policy(policy) => Policy::clone(policy),
            Proposal::File(..) | Proposal::Encryption => self.context.policy.clone(),
        };
        policy.source_namespaces.clone_from(self.context.namespaces);
        let needs_keys = matches!(proposal, Proposal::Encryption);
        let stand_in = needs_keys.then(stand_in_keys);
        // The ciphertext is dropped unseen, so it needs no randomness.
        let mut random = |bytes: &mut [u8]| bytes.fill(1);
        let encryption = self.context.encryption.or(stand_in.as_ref());
        let encryption = encryption.map(|encryption| EncryptionContext {
            encryption,
            random: &mut random,
            now: 0,
        });
        let (folder, intents) = (&mut self.folder, std::slice::from_ref(intent));
        let outcome = crate::plan(folder, tree, intents, &policy, Mode::Preview, encryption)?;
        let is_about_keys =
            |it: &Refusal| needs_keys && it.issue == Some(IssueKind::PlaintextSensitive);
        let mut decisions = outcome.decisions.iter();
        Ok(outcome.folder.is_accepted()
            && outcome.refusals().all(is_about_keys)
            && !decisions.any(|it| matches!(it.decision, Decision::LeftOut { .. })))
    }
}

/// Returns temporary keys for a target that has none configured yet.
fn stand_in_keys() -> Encryption {
    Encryption {
        recipients: BTreeSet::from([NewIdentity::generate().recipient()]),
        identities: Arc::default(),
        fingerprint_key: FingerprintKey::new(&[0; FingerprintKey::BYTES]),
        key_service: None,
    }
}

/// An issue's kind and file. Its line may move with a fix.
type IssueKey<'a> = (Option<IssueKind>, Option<&'a RepoPath>);

fn key(issue: &Refusal) -> IssueKey<'_> {
    (issue.issue, issue.at.as_ref().map(|at| &at.path))
}

fn tally(issues: &[Refusal]) -> BTreeMap<IssueKey<'_>, usize> {
    let mut counts = BTreeMap::new();
    for issue in issues {
        *counts.entry(key(issue)).or_default() += 1;
    }
    counts
}
