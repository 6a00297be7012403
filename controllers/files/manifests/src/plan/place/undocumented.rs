//! Objects without a document in a folder that people own: whether they get one, and in which directory.

use std::collections::BTreeSet;

use model::capture::{NoDocumentReason, unknown_editor};
use model::{Edit, FolderPath, RepoPath, ResourceId};

use crate::placement::Neighbours;
use crate::plan::appliers::applied::{edited_fields, is_edit};
use crate::plan::omission::Omission;
use crate::plan::outcome::Decision;
use crate::plan::pass::Pass;
use crate::plan::refuse;

impl Pass<'_, '_> {
    /// Refuses a change of an object whose document may be in a file that cannot be read.
    pub(in crate::plan) fn refuse_unreadable(&self, id: &ResourceId) -> Option<Decision> {
        if self.folder.contains(id) {
            return None;
        }
        let file = self.folder.unreadable_file()?;
        Some(Decision::refused(refuse::unreadable_file(id, file)))
    }

    /// Leaves out an object that must not get a new document, and reports an edit of it.
    pub(in crate::plan) fn leave_out_barred(
        &mut self,
        id: &ResourceId,
        object: &Edit,
    ) -> Option<Decision> {
        if self.folder.contains(id) {
            return None;
        }
        let runs_once = self.policy.would_run_again(id);
        let cause = self.policy.capture.no_document_reason(object);
        let cause = cause.or(runs_once.then_some(NoDocumentReason::RunsOnce))?;
        // A person has asked for this import, and reviews it.
        if self.policy.is_working_copy && matches!(cause, NoDocumentReason::Unlisted(_)) {
            return None;
        }
        // These may be its document, and have their own remedies.
        // Under `spec.appliers`, what a template has given has an applier's mark.
        let may_be_deployed = object.applier().is_some() || self.policy.applications().is_none();
        let has_template = may_be_deployed
            && matches!(
                self.leave_out_unknown(object),
                Some(Decision::LeftOut {
                    why: Omission::TokenInName(_)
                })
            );
        if has_template || self.folder.unresolved(id, &object.served().kind).is_some() {
            return None;
        }
        let why = Omission::NoDocument(cause.clone());
        let report = match cause {
            NoDocumentReason::Unlisted(entry) => Some(unknown_editor(id, &entry)),
            NoDocumentReason::RunsOnce => None,
            NoDocumentReason::Controller | NoDocumentReason::Helm | NoDocumentReason::Older => {
                is_edit(object).then(|| refuse::no_document(id, &why))
            }
        };
        if let Some(report) = report {
            let fields = edited_fields(object).cloned().collect();
            self.differences
                .of(object, self.policy)
                .add_fields(fields, &[&object.value().into()]);
            self.differences.omitted.insert(id.clone(), report);
        }
        Some(Decision::LeftOut { why })
    }

    /// Refuses a new document from which the appliers would not make this object.
    pub(in crate::plan) fn refuse_unapplied(
        &self,
        id: &ResourceId,
        path: &RepoPath,
        is_built: bool,
    ) -> Option<Decision> {
        let appliers = self.folder.appliers();
        let mut namings = appliers
            .of_file(path)
            .into_iter()
            .filter_map(|(_, route)| route.naming);
        let namespace = id.namespace.as_ref().map(|namespace| namespace.as_str());

        let cause = if self
            .policy
            .sharing
            .as_ref()
            .is_some_and(|sharing| sharing.has_only_values)
        {
            "its applier takes only Helm values from the folder".to_owned()
        } else if is_built {
            return None;
        } else if appliers.exclude(path) {
            "its applier excludes that file".to_owned()
        } else if namespace.is_some()
            && let Some(naming) = namings.find(|naming| naming.namespace_of(namespace) != namespace)
        {
            format!(
                "its applier would move it to the namespace {}",
                naming.namespace
            )
        } else {
            return None;
        };
        Some(Decision::refused(refuse::unapplied(id, path, &cause)))
    }

    /// Returns the directories of a plain folder that suit a new document better than its built-in path does.
    pub(in crate::plan) fn better_directories<'s>(
        &'s self,
        id: &'s ResourceId,
        builtin: &RepoPath,
    ) -> Vec<&'s FolderPath> {
        let policy = self.policy;
        let (folder, builds) = (&policy.folder, policy.applier_builds());
        let is_read = |directory: &FolderPath| {
            directory
                .join(builtin.file_name())
                .is_ok_and(|file| !self.folder.appliers().of_file(&file).is_empty())
        };
        if policy.follows_owner()
            && let Some(directory) = self
                .neighbours
                .get_or_init(|| Neighbours::of(self.folder, folder))
                .directory(id)
            && (builds.is_empty() || is_read(directory))
        {
            return vec![directory];
        }
        if is_read(&builtin.parent()) {
            return Vec::new();
        }
        let paths: BTreeSet<&FolderPath> = builds.iter().map(|it| &it.path).collect();
        if paths.contains(folder) {
            return vec![folder];
        }
        paths
            .into_iter()
            .filter(|it| it.as_repo_path().is_some_and(|it| folder.contains(it)))
            .collect()
    }
}
