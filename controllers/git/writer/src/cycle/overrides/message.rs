//! Reads from the history what the message of a cleanup names.

use model::CommitId;
use planning::overrides::Found;

use super::Purpose;
use crate::commit_message::cleanup::{self, Named, Removed};
use crate::cycle::CycleError;
use crate::cycle::order::Cycle;
use crate::message::TargetConfig;

/// For how many overrides of one cleanup the fix is searched.
const MAX_SEARCHED: usize = 10;

impl Cycle<'_> {
    pub(super) fn cleanup_message(
        &mut self,
        target: &TargetConfig,
        purpose: Purpose<'_>,
        overrides: &[Found],
    ) -> Result<String, CycleError> {
        let cause = match purpose {
            Purpose::Cleanup { cause } => cause,
            Purpose::Restoration { cleanup, revert } => {
                let reports = Vec::from_iter(overrides.iter().flat_map(|it| it.reports.clone()));
                let commits = (cleanup, &self.named(revert)?);
                return Ok(cleanup::restoration(
                    &target.wording,
                    &target.key.name,
                    commits,
                    &reports,
                ));
            }
        };
        let mut removed = Vec::new();
        for (at, found) in overrides.iter().enumerate() {
            let fix = (at < MAX_SEARCHED).then(|| self.fix_of(found, cause));
            let fix = fix
                .transpose()?
                .flatten()
                .map(|it| self.named(&it))
                .transpose()?;
            removed.extend(found.reports.iter().map(|report| Removed {
                report,
                fix: fix.clone(),
            }));
        }
        Ok(cleanup::message(
            &target.wording,
            &target.key.name,
            &self.named(cause)?,
            &removed,
        ))
    }

    fn named(&mut self, commit: &CommitId) -> Result<Named, CycleError> {
        let header = self.header(commit)?;
        Ok(Named {
            commit: commit.clone(),
            author: header.author.map(|it| it.name).unwrap_or_default(),
            subject: header.message.lines().take(1).collect(),
        })
    }
}
