//! Finds the commits whose lines lose a conflict with an edited text. They may be our own, if an applier reverted them.

use std::collections::BTreeSet;

use manifests::Outcome;
use model::{CommitId, Files};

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
        let shared = self
            .request
            .shared
            .get(&target.key)
            .filter(|_| !outcome.text_conflicts.is_empty());
        // The base commit follows our own commits, so the editor's text may come from an earlier one.
        let applied = shared
            .map(|it| [&it.applied[..], &it.earlier].concat())
            .unwrap_or_default();
        let mut found = applied
            .into_iter()
            .map(|from| self.overwritten_texts_since(from, target, files, outcome));
        found.find(|it| !it.is_empty()).unwrap_or_default()
    }

    fn overwritten_texts_since(
        &mut self,
        from: CommitId,
        target: &TargetConfig,
        files: &Files,
        outcome: &Outcome,
    ) -> Vec<OverwrittenCommit> {
        let mut found = Vec::new();
        let git = &mut *self.git;
        let (Some(store), Some(projection)) = (&mut git.store, &git.projection) else {
            return found;
        };
        let Some(to) = projection.root.clone() else {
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
            let commits = file.blame(&fetch, &tip, pushed).into_iter();
            found.extend(commits.map(|commit| OverwrittenCommit::new(commit, path)));

            let unpushed = self
                .pending
                .iter()
                .rfind(|write| write.target.key == target.key && write.objects.contains(id));
            found.extend(
                unpushed
                    .filter(|_| !pending.is_empty())
                    .map(|write| OverwrittenCommit {
                        unpushed: Some(write.id),
                        ..OverwrittenCommit::new(write.commit.clone(), path)
                    }),
            );
        }
        found
    }
}
