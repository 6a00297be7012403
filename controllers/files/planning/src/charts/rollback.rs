//! Has an edit wait if its commit would make Flux deploy an upgrade again that it has rolled back.
//!
//! An edit that replaces that upgrade does not wait. It may overtake the waiting ones, unless they have one of its fields.

#[cfg(test)]
mod tests;

use helm::carrier::FailedUpgrade;
use helm::{Failure, Program, Values};
use manifests::Policy;
use model::{Edit, FieldPath, IssueKind, Refusal};

use super::select::Group;
use super::versions::Versions;
use super::{Live, Work, release_key};
use crate::parents::Parents;

const REMEDY: &str = "fix or revert that upgrade in Git, or commit all the same with kubectl reverser save --retry-failed-release";

/// Why the edits of a release may have to wait.
#[derive(Default)]
pub(super) struct Rollback {
    /// Set while Git has its values.
    upgrade: Option<FailedUpgrade>,
    /// Set if earlier edits wait for such an upgrade, also one that has ended since.
    earlier: Option<Failure>,
}

impl Group {
    /// Returns whether its edits are planned although earlier ones wait for this reason.
    pub(super) fn may_overtake(&self, earlier: &Refusal, live: &Live<'_>) -> bool {
        let whole = [FieldPath::default()];
        let has_waiting_field = |edit: &Edit| {
            let fields = edit.changed_fields().unwrap_or(&whole);
            let mut waiting = live.waiting_fields.get(edit.id()).into_iter().flatten();
            waiting.any(|waiting| fields.iter().any(|field| field.overlaps(waiting)))
        };
        earlier.issue == Some(IssueKind::HelmReleaseFailed)
            && !self.objects.iter().any(|edit| has_waiting_field(edit))
    }

    /// Reads whether its release is rolled back. Its hidden values must be known.
    ///
    /// # Errors
    /// Fails, for a transient reason, if all its edits have to wait.
    pub(super) fn read_rollback(
        &mut self,
        first: &Edit,
        live: &Live<'_>,
        program: &mut dyn Program,
        versions: Versions<'_>,
    ) -> Result<(), Failure> {
        let key = release_key(first);
        let upgrade = match live.overruled_rollbacks.contains(&key) {
            true => None,
            false => program.failed_upgrade(&self.release, &self.name)?,
        };
        let upgrade = upgrade.filter(|upgrade| {
            let mut parents = Parents::new(program, Some(live));
            let earlier = versions.of(self, Some(&mut parents)).iter();
            let earlier = Vec::from_iter(earlier.map(|version| version.release.values_in_git()));
            upgrade.is_in_git(&self.release, &earlier)
        });
        let earlier = live
            .waiting
            .get(&key)
            .map(|refusal| waits(refusal.message.clone()));
        match (upgrade, earlier) {
            // Those go first.
            (None, Some(earlier)) => return Err(earlier),
            (upgrade, earlier) => self.rollback = Rollback { upgrade, earlier },
        }
        Ok(())
    }

    /// Fails, for a transient reason, if a commit with this change of the values would deploy a failed upgrade.
    pub(super) fn check_rollback(&self, before: &Values, after: &Values) -> Result<(), Failure> {
        match &self.rollback.upgrade {
            Some(upgrade) if !upgrade.is_replaced_by(&before.all(), &after.all()) => {
                Err(waits(format!(
                    "Flux has rolled release {}/{} back because revision {} failed, and a commit would deploy that again",
                    self.name.namespace, self.name.name, upgrade.revision
                )))
            }
            _ => Ok(()),
        }
    }
}

impl Work<'_> {
    /// Keeps unwritten edits behind the waiting ones. Without those in Git, a refusal or a match proves nothing.
    pub(super) fn wait_behind_rollback(&mut self, live: Option<&Live<'_>>, policy: &Policy) {
        let group = self.group;
        if let Some(earlier) = group
            .rollback
            .earlier
            .as_ref()
            .filter(|_| self.landed.is_empty())
        {
            self.wait(earlier, live, policy);
        }
    }
}

fn waits(message: String) -> Failure {
    Failure {
        issue: IssueKind::HelmReleaseFailed,
        message,
        remedy: REMEDY.to_owned(),
        output: None,
        is_transient: true,
    }
}
