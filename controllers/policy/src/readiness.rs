//! Computes the conditions of a GitTarget.
//!
//! A target is Ready only once its first replay is in Git. Until then, the conditions report the progress or the
//! problem. Times are passed as strings because they appear only in messages.

use model::{FolderPath, Layout, RenderRoot};

use crate::conditions::{ConditionSet, ConditionStatus, PROGRESSING, SUCCEEDED, Verdict};
use crate::message_format::joined;

mod gates;
mod problem;

pub use gates::{
    EncryptionGate, EncryptionProblem, FirstReplay, Outage, OutageCause, PathGate, ReadyGate,
    RenderGate, SourceGate, StreamGate, StreamTrouble,
};
pub use problem::TargetProblem;

/// The maximum number of render roots listed in a message.
const NAMED_ROOTS: usize = 10;

/// The inputs to a GitTarget's conditions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TargetReadiness {
    /// What is wrong with the configuration; `None` when nothing is.
    pub problem: Option<TargetProblem>,
    /// Whether sensitive objects can be encrypted.
    pub encryption: EncryptionGate,
    /// Whether the GitBranch holds its branch and is Ready.
    pub branch: ReadyGate,
    /// Whether the KubeProvider is Ready.
    pub kube_provider: ReadyGate,
    /// Whether the source cluster answers.
    pub source: SourceGate,
    /// The state of the target's watches.
    pub streams: StreamGate,
    /// Whether the folder can be managed.
    pub path: PathGate,
    /// The folder's kustomize layout; `None` before the first scan.
    pub layout: Option<Layout>,
    /// Whether Git and the cluster agree where they must.
    pub render: RenderGate,
    /// The current push outage, if any.
    pub outage: Option<Outage>,
    /// How far the first replay is.
    pub first_replay: FirstReplay,
    /// Whether `spec.suspend` is set.
    pub suspended: bool,
}

impl TargetReadiness {
    /// Turns the gates into conditions. They are added in the order in which a user should fix them, because the
    /// first supplies the reason.
    pub fn conditions(&self) -> ConditionSet {
        let mut set = ConditionSet::new("changes of the source cluster are written to the folder");
        self.validated(&mut set);
        self.encryption(&mut set);
        self.publication(&mut set);
        self.branch
            .contribute(&mut set, "GitBranchReady", "GitBranchNotReady", "GitBranch");
        self.kube_provider.contribute(
            &mut set,
            "KubeProviderReady",
            "KubeProviderNotReady",
            "KubeProvider",
        );
        if self.encryption == EncryptionGate::NotChecked {
            let message = "the encryption keys are not read yet";
            set.contribute(Verdict::Unknown, "NotChecked", message);
        }
        self.source(&mut set);
        self.path(&mut set);
        self.layout(&mut set);
        self.streams(&mut set);
        self.render(&mut set);
        if self.suspended {
            set.succeed_with(
                "Suspended",
                "spec.suspend is set: the folder is read and nothing is written to it; clear it to resume",
            );
        } else {
            self.first_replay.contribute(&mut set);
        }
        set
    }

    fn validated(&self, set: &mut ConditionSet) {
        match &self.problem {
            None => set.gate(
                "Validated",
                Verdict::Met,
                SUCCEEDED,
                "the configuration is valid",
            ),
            Some(problem) => {
                set.gate(
                    "Validated",
                    Verdict::Stalled,
                    problem.reason(),
                    problem.message(),
                );
            }
        }
    }

    fn encryption(&self, set: &mut ConditionSet) {
        let (verdict, reason, message) = match &self.encryption {
            EncryptionGate::NotRequired => (
                Verdict::Met,
                "NotRequired",
                "encryption is not turned on by spec.encryption.age.enabled; sensitive objects are refused",
            ),
            EncryptionGate::Ready { message } => (Verdict::Met, SUCCEEDED, message.as_str()),
            EncryptionGate::Problem { kind, message } => {
                (Verdict::Stalled, kind.reason(), message.as_str())
            }
            // `Ready` reports the cause instead: a missing grant, or the GitBranch.
            EncryptionGate::NotChecked => {
                let message = "not checked until the target and its GitBranch are admitted";
                let status = ConditionStatus::Unknown;
                return set.note("EncryptionConfigured", status, "Blocked", message);
            }
        };
        set.gate("EncryptionConfigured", verdict, reason, message);
    }

    fn publication(&self, set: &mut ConditionSet) {
        if let Some(outage) = &self.outage {
            let (verdict, reason) = match outage.cause {
                OutageCause::Credential => (Verdict::Stalled, "PushSessionFailed"),
                OutageCause::ParentMissing => (Verdict::Progressing, "GitBranchNotReady"),
                OutageCause::Other => (Verdict::Progressing, PROGRESSING),
            };
            set.contribute(verdict, reason, outage.message());
        }
    }

    fn source(&self, set: &mut ConditionSet) {
        let (verdict, reason, message) = match &self.source {
            SourceGate::LocalCluster => (
                Verdict::Met,
                "LocalCluster",
                "the source is the operator's own cluster",
            ),
            SourceGate::Reachable => (
                Verdict::Met,
                "SourceClusterReachable",
                "the source cluster is reachable",
            ),
            SourceGate::Unreachable { message } => (
                Verdict::Progressing,
                "SourceClusterUnreachable",
                message.as_str(),
            ),
            SourceGate::AuthenticationFailed { message } => (
                Verdict::Progressing,
                "SourceClusterAuthenticationFailed",
                message.as_str(),
            ),
            SourceGate::AccessDenied { message } => (
                Verdict::Progressing,
                "SourceClusterAccessDenied",
                message.as_str(),
            ),
            SourceGate::AwaitingDiscovery => (
                Verdict::Unknown,
                "AwaitingDiscovery",
                "the types of the source cluster are being read",
            ),
            SourceGate::NotChecked => (
                Verdict::Unknown,
                "NotChecked",
                "the source cluster is not used yet",
            ),
        };
        set.gate("SourceClusterReachable", verdict, reason, message);
    }

    fn path(&self, set: &mut ConditionSet) {
        let type_ = "GitPathAccepted";
        match &self.path {
            PathGate::Accepted => {
                set.gate(
                    type_,
                    Verdict::Met,
                    "GitPathAccepted",
                    "the folder can be managed safely",
                );
            }
            PathGate::Refused { first, more } => {
                let message = match more {
                    0 => first.to_string(),
                    more => format!("{first} (and {more} more)"),
                };
                set.gate(type_, Verdict::Stalled, first.code.as_str(), message);
            }
            PathGate::NotChecked => {
                set.gate(
                    type_,
                    Verdict::Unknown,
                    "NotChecked",
                    "the folder is not scanned yet",
                );
            }
        }
    }

    /// Adds `LayoutResolved`, which does not affect `Ready`. With several roots, existing documents are still
    /// written and only new ones are refused.
    fn layout(&self, set: &mut ConditionSet) {
        let (status, reason, message) = match &self.layout {
            None => (
                ConditionStatus::Unknown,
                "NotChecked",
                "the folder is not scanned yet".to_owned(),
            ),
            Some(Layout::Plain) => (
                ConditionStatus::True,
                "None",
                "no kustomization governs the folder".to_owned(),
            ),
            Some(Layout::Kustomized(root)) => (
                ConditionStatus::True,
                "SingleKustomization",
                single_root(root),
            ),
            Some(Layout::Ambiguous { roots }) => {
                (ConditionStatus::False, "Ambiguous", several_roots(roots))
            }
        };
        set.note("LayoutResolved", status, reason, message);
    }

    fn streams(&self, set: &mut ConditionSet) {
        let (verdict, reason, message) = match &self.streams {
            StreamGate::NoRules => (
                Verdict::Progressing,
                "NoResolvedTypes",
                "no admitted rule feeds this target; create a WatchRule or ClusterWatchRule that names it, or check \
                 the conditions of the existing ones"
                    .to_owned(),
            ),
            StreamGate::NothingServed => {
                let message = "the rules select nothing that the source cluster serves; check their \
                               resources and apiGroups, or install the types";
                set.note(
                    "StreamsRunning",
                    ConditionStatus::False,
                    "NoResolvedTypes",
                    message,
                );
                set.succeed_with(SUCCEEDED, format!("nothing is mirrored: {message}"));
                return;
            }
            StreamGate::NotStarted => (
                Verdict::Progressing,
                "NotReady",
                "no watch is open yet".to_owned(),
            ),
            StreamGate::Streams {
                tracked,
                running,
                intake_paused: true,
                ..
            } => (
                Verdict::Progressing,
                "BranchIntakePaused",
                format!(
                    "{running} of {tracked} watches are running but paused: the branch is not accepting changes"
                ),
            ),
            StreamGate::Streams {
                tracked, blocked, ..
            } if !blocked.is_empty() => trouble(*tracked, blocked),
            StreamGate::Streams {
                tracked, running, ..
            } if running < tracked => (
                Verdict::Progressing,
                "InitialReplay",
                format!("{running} of {tracked} watches are past their initial replay"),
            ),
            StreamGate::Streams { tracked, .. } => (
                Verdict::Met,
                "AllStreamsReady",
                format!("all {tracked} watches are running"),
            ),
        };
        set.gate("StreamsRunning", verdict, reason, message);
    }

    fn render(&self, set: &mut ConditionSet) {
        let (verdict, reason, message) = match &self.render {
            RenderGate::Matches => (
                Verdict::Met,
                "RenderMatchesLive",
                "Git and the cluster agree on rendered values",
            ),
            RenderGate::Differs { message } => {
                (Verdict::Stalled, "RenderDoesNotMatchLive", message.as_str())
            }
            RenderGate::Rechecking => (
                Verdict::Unknown,
                "Rechecking",
                "a collection is new or replaying",
            ),
        };
        set.gate("RenderMatchesLive", verdict, reason, message);
    }
}

fn single_root(root: &RenderRoot) -> String {
    let governs = format!("render root \"{}\" governs new files", root.below);
    let bases = &root.read_only_bases;
    match bases.len() {
        0 => governs,
        1 => format!(
            "{governs}; it renders {}, which is read-only input",
            bases[0]
        ),
        _ => format!(
            "{governs}; it renders {}, which are read-only input",
            joined(bases)
        ),
    }
}

fn several_roots(roots: &[FolderPath]) -> String {
    let more = match roots.len().saturating_sub(NAMED_ROOTS) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    format!(
        "the folder covers {} render roots, so a new object is written only if exactly one fits it: {}{more}; \
         point spec.path at one of them and give each other one a GitTarget of its own",
        roots.len(),
        joined(roots.iter().take(NAMED_ROOTS))
    )
}

/// A forbidden watch takes precedence over watches that are being retried.
fn trouble(tracked: usize, blocked: &[StreamTrouble]) -> (Verdict, &'static str, String) {
    let not_permitted =
        |trouble: &&StreamTrouble| matches!(trouble, StreamTrouble::NotPermitted { .. });
    let refused: Vec<_> = blocked.iter().filter(not_permitted).collect();
    let (verdict, reason, shown) = if refused.is_empty() {
        (Verdict::Progressing, "WatchError", blocked.iter().collect())
    } else {
        (Verdict::Stalled, "WatchNotPermitted", refused)
    };
    let messages = shown.iter().map(|trouble| match trouble {
        StreamTrouble::Failing { message } | StreamTrouble::NotPermitted { message } => message,
    });
    let count = blocked.len();
    (
        verdict,
        reason,
        format!(
            "{count} of {tracked} watches cannot run: {}",
            joined(messages)
        ),
    )
}

impl ReadyGate {
    fn contribute(
        &self,
        set: &mut ConditionSet,
        type_: &'static str,
        not_ready: &'static str,
        kind: &str,
    ) {
        match self {
            Self::Ready => set.gate(
                type_,
                Verdict::Met,
                SUCCEEDED,
                format!("the {kind} is Ready"),
            ),
            Self::NotReady { message } => {
                set.gate(type_, Verdict::Progressing, not_ready, message.as_str());
            }
            Self::NotChecked => set.gate(
                type_,
                Verdict::Unknown,
                "NotChecked",
                format!("the {kind} is not checked while the configuration is not valid"),
            ),
        }
    }
}

impl EncryptionProblem {
    fn reason(self) -> &'static str {
        match self {
            Self::MissingSecret => "MissingSecret",
            Self::InvalidConfig => "InvalidConfig",
            Self::SecretCreateDisabled => "SecretCreateDisabled",
            Self::ObjectsRefused => "EncryptionNotConfigured",
        }
    }
}

impl FirstReplay {
    fn contribute(&self, set: &mut ConditionSet) {
        let message = match self {
            Self::InGit => return,
            Self::Reading {
                complete,
                collections,
            } => format!(
                "first replay: {complete} of {collections} collections are read from the source cluster"
            ),
            Self::Committing {
                settled,
                collections,
            } => {
                format!("first replay: {settled} of {collections} collections are committed")
            }
            Self::Pushing => {
                "first replay: everything is committed and waiting to be pushed".to_owned()
            }
        };
        set.contribute(Verdict::Progressing, PROGRESSING, message);
    }
}

#[cfg(test)]
mod tests;
