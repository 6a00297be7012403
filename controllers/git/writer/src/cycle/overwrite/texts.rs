//! Finds the commits whose lines lose a conflict with an edited text. They may be our own, if an applier reverted them.

use std::collections::BTreeSet;

use manifests::Outcome;
use model::Files;

use super::fields::Fields;
use super::{Fetch, FileHistory, read};
use crate::cycle::decide::tree_edit;
use crate::cycle::order::Cycle;
use crate::message::TargetConfig;
use crate::state::OverwrittenCommit;

impl Cycle<'_> {
    pub(super) fn overwritten_texts(
        &mut self,
        target: &TargetConfig,
        files: &Files,
        outcome: &Outcome,
    ) -> Vec<OverwrittenCommit> {
        let mut found = Vec::new();
        let applied = self.applied_commits(&target.key);
        let git = &mut *self.git;
        let (Some(store), Some(projection)) = (&mut git.store, &git.projection) else {
            return found;
        };
        let (Some(from), Some(to)) = (applied.first().cloned(), projection.root.clone()) else {
            return found;
        };
        let fetch = Fetch {
            sequence: 0,
            from,
            to,
            may_be_applied: false,
        };
        for (id, path) in &outcome.text_conflicts {
            let mut file = FileHistory {
                store: &mut *store,
                folder: &target.folder,
                path,
            };
            let edit = outcome.edits.iter().find(|it| it.path == *path);
            let (Some(base), Some(tip), Some(current), Some(next)) = (
                file.at(&fetch.from),
                file.at(&fetch.to),
                read(files, &projection.attempt, path),
                edit.and_then(|it| Fields::read(&tree_edit(it).content?)),
            ) else {
                continue;
            };
            let (pushed, pending): (BTreeSet<_>, BTreeSet<_>) = current
                .differences(&next)
                .filter(|field| field.is_line() && !base.agree(&current, field))
                .partition(|field| tip.agree(&current, field));
            let mut commits = file.blame(&fetch, &tip, pushed);
            let unpushed = self
                .pending
                .iter()
                .rfind(|it| it.target.key == target.key && it.objects.contains(id));
            commits.extend(
                unpushed
                    .filter(|_| !pending.is_empty())
                    .map(|it| it.commit.clone()),
            );
            found.extend(commits.into_iter().map(|commit| OverwrittenCommit {
                commit,
                path: path.clone(),
            }));
        }
        found
    }
}
