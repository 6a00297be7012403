//! Decides which changes become Events, and words them. Pure.

use crds::GitBranch;
use crds::conditions::Reason;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::Resource;
use model::{CommitId, GitBranchKey, Uid};
use writer::{DropReason, Dropped, Occurrence};

use super::PendingEvent;
use crate::convert::conditions;

const COMMIT_OVERWRITTEN: &str = "CommitOverwritten";

/// Builds the Event for a change of `Ready` or a new failure in it.
pub(super) fn ready_event<K: Resource<DynamicType = ()>>(
    object: &K,
    before: &[Condition],
    after: &[Condition],
) -> Option<PendingEvent> {
    let now = conditions::ready(after)?;
    let before = conditions::ready(before);
    let warning = is_failure(now, before);
    let is_new_failure = warning && before.is_some_and(|before| before.reason != now.reason);
    if before.is_some_and(|before| before.status == now.status) && !is_new_failure {
        return None;
    }
    Some(PendingEvent {
        about: object.object_ref(&()),
        warning,
        reason: now.reason.clone(),
        message: now.message.clone(),
    })
}

/// Builds a Warning for each new condition that puts data at risk and leaves `Ready` true.
pub(super) fn condition_warnings<K: Resource<DynamicType = ()>>(
    object: &K,
    before: &[Condition],
    after: &[Condition],
) -> impl Iterator<Item = PendingEvent> {
    let is_due = |now: &&Condition| {
        matches!(
            Reason::from_word(&now.reason),
            Some(Reason::KeyReplaced | Reason::SensitiveTypeNotServed)
        ) && !before.iter().any(|old| old.type_ == now.type_)
    };
    after.iter().filter(is_due).map(|now| PendingEvent {
        about: object.object_ref(&()),
        warning: true,
        reason: now.reason.clone(),
        message: now.message.clone(),
    })
}

/// Returns whether `Ready` reports a failure, as opposed to progress or a wait for another object, which reports its
/// own.
fn is_failure(now: &Condition, before: Option<&Condition>) -> bool {
    match Reason::from_word(&now.reason) {
        _ if now.status == "True" => false,
        Some(
            Reason::Progressing
            | Reason::Checking
            | Reason::Reconciling
            | Reason::NotChecked
            | Reason::NotReady
            | Reason::Rechecking
            | Reason::AwaitingDiscovery
            | Reason::InitialReplay
            | Reason::ResumeReplay
            | Reason::GitProviderNotReady
            | Reason::GitBranchNotReady
            | Reason::KubeProviderNotReady
            | Reason::GitTargetNotReady
            | Reason::NotReferenced
            | Reason::Suspending
            | Reason::Releasing,
        ) => false,
        // Objects that are applied together arrive in any order.
        Some(
            Reason::GitProviderNotFound
            | Reason::GitBranchNotFound
            | Reason::KubeProviderNotFound
            | Reason::GitTargetNotFound
            | Reason::NoResolvedTypes
            | Reason::ApplierClaimNotFound
            | Reason::ApplierNotFound
            | Reason::NotBound,
        ) => before.is_some_and(|before| before.status == "True"),
        _ => true,
    }
}

/// Builds the Event for an edited object whose commit has overwritten another. Whoever may read its namespace reads
/// that, so it names no file.
pub(super) fn overwrite_event(
    commit: &CommitId,
    overwritten: &CommitId,
    about: ObjectReference,
) -> PendingEvent {
    PendingEvent {
        about,
        warning: true,
        reason: COMMIT_OVERWRITTEN.to_owned(),
        message: format!(
            "the edit in commit {} replaced a value that commit {} had set and that may never have been deployed; \
             if that value is still wanted, set it again",
            commit.short(),
            overwritten.short()
        ),
    }
}

/// Builds the Event for a report from a branch writer or from the cleanup after one.
pub(super) fn occurrence_event(occurrence: &Occurrence, about: ObjectReference) -> PendingEvent {
    match occurrence {
        Occurrence::Published {
            commit,
            branch,
            subject,
            objects,
            count,
            ..
        } => {
            let mut shown: Vec<String> = objects.iter().take(5).map(ToString::to_string).collect();
            if *count == 0 {
                shown.push("no changes".to_owned());
            } else if *count > shown.len() {
                shown.push(format!("and {} more", count - shown.len()));
            }
            PendingEvent {
                about,
                warning: false,
                reason: "Committed".to_owned(),
                message: format!(
                    "commit {} on {branch} ({subject}): {}",
                    commit.short(),
                    shown.join(", ")
                ),
            }
        }
        Occurrence::Overwritten {
            commit,
            overwritten,
            ..
        } => PendingEvent {
            about,
            warning: true,
            reason: COMMIT_OVERWRITTEN.to_owned(),
            message: format!(
                "commit {} replaced changes that commit {} made to {} and that the cluster may not have had; \
                 the live object wins, so apply them again if they are still wanted",
                commit.short(),
                overwritten.commit.short(),
                overwritten.path
            ),
        },
        Occurrence::Unobserved { documents, .. } => PendingEvent {
            about,
            warning: true,
            reason: Reason::HistoryUnavailable.as_str().to_owned(),
            message: crate::git_target::deletions::describe(documents),
        },
        Occurrence::ControllerOwned { objects, .. } => PendingEvent {
            about,
            warning: true,
            reason: "ControllerOwned".to_owned(),
            message: crate::git_target::controller_owned::describe(objects.iter(), objects.len()),
        },
        Occurrence::RemovalWithheld {
            object,
            is_deletion,
            cause,
            ..
        } => {
            let what = match is_deletion {
                true => "was deleted, and its document is kept",
                false => "lost fields, and its document keeps them",
            };
            PendingEvent {
                about,
                warning: true,
                reason: "RemovalWithheld".to_owned(),
                message: format!(
                    "{object} {what}, because {cause}; if that was intended, make the same change in Git"
                ),
            }
        }
        Occurrence::Lost { refusal, .. } => PendingEvent {
            about,
            warning: true,
            reason: "EditLost".to_owned(),
            message: match &refusal.object {
                Some(object) => format!("{object}: {refusal}"),
                None => refusal.to_string(),
            },
        },
        Occurrence::PauseEnded { object, .. } => PendingEvent {
            about,
            warning: true,
            reason: "PauseEnded".to_owned(),
            message: format!(
                "{object} was deleted or replaced, which is not committed and has ended its pause; pause it again, or its next edits are committed"
            ),
        },
        Occurrence::ForEditor {
            notice, message, ..
        } => PendingEvent {
            about,
            warning: notice.is_warning(),
            reason: format!("{notice:?}"),
            message: message.clone(),
        },
        Occurrence::Cleanup(cleanup) => {
            let (reason, message) = describe_cleanup(cleanup);
            PendingEvent {
                about,
                warning: cleanup.result.is_err(),
                reason: reason.to_owned(),
                message,
            }
        }
        Occurrence::MissingReference { message, .. } => PendingEvent {
            about,
            warning: true,
            reason: "MissingReference".to_owned(),
            message: message.clone(),
        },
        Occurrence::AutoscalerConflict { message, .. } => PendingEvent {
            about,
            warning: true,
            reason: "AutoscalerConflict".to_owned(),
            message: message.clone(),
        },
        Occurrence::MassRemoval {
            removed,
            left,
            commits,
            ..
        } => PendingEvent {
            about,
            warning: true,
            reason: "MassRemoval".to_owned(),
            message: describe_mass_removal(*removed, *left, commits),
        },
        Occurrence::Refused { refusal, target } => {
            let hint = crate::git_target::refusal_hint::of(target);
            let object = refusal
                .object
                .as_ref()
                .map(|id| format!("{id}: "))
                .unwrap_or_default();
            PendingEvent {
                about,
                warning: true,
                reason: refusal.code.as_str().to_owned(),
                message: format!("{object}{refusal}{hint}"),
            }
        }
        Occurrence::Dropped { dropped, .. } => PendingEvent {
            about,
            warning: true,
            reason: "WritesDropped".to_owned(),
            message: describe_dropped(dropped),
        },
        Occurrence::UnmergedCommitsLost { commit, .. } => PendingEvent {
            about,
            warning: true,
            reason: "UnmergedCommitsLost".to_owned(),
            message: format!(
                "the branch was deleted at commit {commit}, which is not known to be merged and cannot be pushed \
                 again; a resync proposes what is still in the cluster, without its authors"
            ),
        },
        Occurrence::JournalLost { cause, .. } => PendingEvent {
            about,
            warning: true,
            reason: "JournalNotRecovered".to_owned(),
            message: format!("the previous process's journal was not fully recovered: {cause}"),
        },
        Occurrence::GivenUp { count, .. } => PendingEvent {
            about,
            warning: true,
            reason: "WritesDropped".to_owned(),
            message: format!(
                "{count} accepted changes were not published before the GitBranch was deleted; they are still in the cluster, and a target on another GitBranch will mirror them again, without their authors"
            ),
        },
    }
}

fn describe_cleanup(cleanup: &writer::cycle::CleanupOutcome) -> (&'static str, String) {
    let all = &cleanup.overrides;
    let count = all
        .iter()
        .filter(|it| it.state != model::overrides::OverrideState::Moved)
        .count();
    match (
        cleanup.result.as_ref().map(model::CommitId::short),
        cleanup.is_restoration,
    ) {
        (Ok(commit), true) => (
            "OverrideRestored",
            format!("restored {count} override(s) after a revert, in commit {commit}"),
        ),
        (Ok(commit), false) if count == 0 => (
            "OverrideMoved",
            format!(
                "gave {} override(s) new indices, in commit {commit}",
                all.len()
            ),
        ),
        (Ok(commit), false) => (
            "OverrideRemoved",
            format!("removed {count} override(s) that had ended, in commit {commit}"),
        ),
        (Err(words), true) => (
            "CleanupRefused",
            format!(
                "the Git host refuses to have {count} override(s) restored after a revert: {words}"
            ),
        ),
        (Err(words), false) => (
            "CleanupRefused",
            format!(
                "the Git host refuses the cleanup of {} override(s), so change the lines that kubectl reverser status names: {words}",
                all.len()
            ),
        ),
    }
}

fn describe_mass_removal(removed: usize, left: usize, commits: &[model::CommitId]) -> String {
    /// More would not fit into an Event.
    const NAMED_COMMITS: usize = 50;
    let ids: Vec<_> = commits.iter().rev().map(model::CommitId::short).collect();
    let commits = match ids.as_slice() {
        [last, .., first] if ids.len() > NAMED_COMMITS => {
            format!(
                "the {} commits from {first} to {last} that remove them",
                ids.len()
            )
        }
        ids => ids.join(" "),
    };
    format!(
        "removed {removed} of {} documents within a minute; if that was not intended, set spec.prune.limit and revert {commits}",
        removed + left
    )
}

fn describe_dropped(Dropped { target, why, count }: &Dropped) -> String {
    let cause = match why {
        DropReason::PushRefused => {
            "the host refused the push, and the GitTarget was deleted or lost its grant"
        }
        DropReason::FolderChanged => "the GitTarget's folder changed across the restart",
        DropReason::TargetMissing => "the GitTarget was not mirrored within an hour of the restart",
        DropReason::TargetGone => "they were refused or still waiting when the GitTarget stopped",
        DropReason::Suspended | DropReason::BranchGivenUp => "the GitTarget is no longer mirrored",
    };
    format!(
        "dropped {count} unpublished change(s) of GitTarget {target}, because {cause}; another target can mirror \
         the edits that the cluster still has, without their authors; remove deleted objects from Git yourself"
    )
}

/// A GitBranch that is gone can still be named.
pub(super) fn branch_reference(branch: &GitBranchKey, uid: &Uid) -> ObjectReference {
    ObjectReference {
        api_version: Some(GitBranch::api_version(&()).into_owned()),
        kind: Some(GitBranch::kind(&()).into_owned()),
        namespace: Some(branch.namespace.as_str().to_owned()),
        name: Some(branch.name.as_str().to_owned()),
        uid: Some(uid.as_str().to_owned()),
        ..ObjectReference::default()
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use model::{
        Actor, BranchName, CommitId, IssueKind, Location, Refusal, RefusalCode, RefusalScope,
        RepoPath, ResourceId, TargetKey, TypeId,
    };

    use super::*;
    use crate::object_key::NamespacedName;

    fn target() -> TargetKey {
        TargetKey::from(&NamespacedName::named("team-a", "apps").unwrap())
    }

    fn config_map(name: &str) -> ResourceId {
        ResourceId {
            type_id: TypeId::new("", "configmaps"),
            namespace: Some(target().namespace),
            name: model::ObjectName::new(name).unwrap(),
        }
    }

    #[test]
    fn changes_dropped_with_a_branch_are_counted_in_a_warning_event() {
        let branch = GitBranchKey::from(&NamespacedName::named("team-a", "live").unwrap());
        let occurrence = Occurrence::GivenUp {
            branch: branch.clone(),
            uid: Uid::new("u").unwrap(),
            count: 3,
        };
        let about = branch_reference(&branch, &Uid::new("u").unwrap());
        assert_eq!(about.kind.as_deref(), Some("GitBranch"));
        assert_eq!(
            about.api_version.as_deref(),
            Some("configbutler.ai/v1alpha3")
        );
        let pending = occurrence_event(&occurrence, about);
        assert!(pending.warning && pending.message.starts_with("3 accepted changes"));
    }

    #[test]
    fn a_commit_event_names_the_commit_its_branch_and_its_objects() {
        let pending = occurrence_event(
            &Occurrence::Published {
                target: target(),
                commit: CommitId::new("0123456789abcdef0123456789abcdef01234567").unwrap(),
                branch: BranchName::new("main").unwrap(),
                subject: "chore: sync 7 resources".to_owned(),
                objects: (0..6)
                    .map(|number| config_map(&format!("c{number}")))
                    .collect(),
                count: 7,
            },
            ObjectReference::default(),
        );
        assert!(!pending.warning);
        assert_eq!(
            pending.message,
            "commit 0123456789ab on main (chore: sync 7 resources): configmaps team-a/c0, configmaps \
             team-a/c1, configmaps team-a/c2, configmaps team-a/c3, configmaps team-a/c4, and 2 more"
        );
    }

    #[test]
    fn a_refusal_names_the_object_the_reason_and_the_remedy() {
        let refusal = Refusal {
            code: RefusalCode::EncryptionNotConfigured,
            issue: None,
            scope: RefusalScope::Object,
            object: Some(config_map("x")),
            at: None,
            actor: Actor::Platform,
            message: "a sensitive object needs encryption".to_owned(),
            remedy: "set spec.encryption".to_owned(),
            waits: false,
            yields_to: None,
            fields: Vec::new(),
        };
        let pending = occurrence_event(
            &Occurrence::Refused {
                target: target(),
                refusal,
            },
            ObjectReference::default(),
        );
        assert_eq!(
            (pending.warning, pending.reason.as_str()),
            (true, "EncryptionNotConfigured")
        );
        assert!(
            pending.message.starts_with("configmaps team-a/x: "),
            "{}",
            pending.message
        );
        assert!(
            pending
                .message
                .contains("set spec.encryption; see kubectl get refusal"),
            "{}",
            pending.message
        );
    }

    #[test]
    fn a_refused_folder_names_the_issue_the_file_and_the_remedy() {
        let refusal = Refusal {
            code: RefusalCode::UnsupportedContent,
            issue: Some(IssueKind::InvalidYaml),
            scope: RefusalScope::Folder,
            object: None,
            at: Some(Location {
                path: RepoPath::new("apps/broken.yaml").unwrap(),
                line: Some(3),
                field: None,
            }),
            actor: Actor::Author,
            message: "the file does not parse".to_owned(),
            remedy: "mend the file, or list it in .gittargetignore".to_owned(),
            waits: false,
            yields_to: None,
            fields: Vec::new(),
        };
        let about = ObjectReference {
            kind: Some("GitTarget".to_owned()),
            ..ObjectReference::default()
        };
        let pending = occurrence_event(
            &Occurrence::Refused {
                target: target(),
                refusal,
            },
            about.clone(),
        );
        assert_eq!(
            (pending.about, pending.warning, pending.reason.as_str()),
            (about, true, "UnsupportedContent")
        );
        assert_eq!(
            pending.message,
            "invalid-yaml: apps/broken.yaml:3: the file does not parse; mend the file, or list it in \
             .gittargetignore; see kubectl get refusal -n team-a --field-selector spec.gitTarget=apps -o yaml"
        );
    }

    #[test]
    fn a_flip_of_ready_or_a_new_failure_is_an_event_and_only_failures_warn() {
        let condition = |status: &str, reason: &str| Condition {
            type_: "Ready".to_owned(),
            status: status.to_owned(),
            reason: reason.to_owned(),
            message: String::new(),
            observed_generation: None,
            last_transition_time: Time(jiff::Timestamp::UNIX_EPOCH),
        };
        let object = k8s_openapi::api::core::v1::ConfigMap::default();
        let pending = |before: &[Condition], after: Condition| {
            ready_event(&object, before, &[after]).map(|pending| (pending.warning, pending.reason))
        };
        assert_eq!(
            pending(&[], condition("True", "Succeeded")),
            Some((false, "Succeeded".to_owned()))
        );
        let failing = [condition("False", "A")];
        assert_eq!(pending(&failing, condition("False", "A")), None);
        assert_eq!(pending(&failing, condition("False", "Progressing")), None);
        for reason in ["Progressing", "GitBranchNotReady", "GitBranchNotFound"] {
            let starting = condition("False", reason);
            assert_eq!(
                pending(&[], starting.clone()),
                Some((false, reason.to_owned()))
            );
            assert_eq!(
                pending(&[starting], condition("False", "B")),
                Some((true, "B".to_owned()))
            );
        }
        assert_eq!(
            pending(&failing, condition("True", "Succeeded")),
            Some((false, "Succeeded".to_owned()))
        );
        let fine = [condition("True", "Succeeded")];
        assert_eq!(
            pending(&fine, condition("False", "A")),
            Some((true, "A".to_owned()))
        );
    }
}
