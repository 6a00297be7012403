//! Condition types and reasons.
//!
//! All kinds share one closed set, so a reason means the same everywhere. `docs/operations/troubleshooting.md` explains
//! each reason, and the reference pages show the doc comments of the condition types.

use crate::words::words;

words! {
    /// The type of a condition.
    pub enum ConditionType {
        /// The object works as specified. Otherwise, the reason names the main obstacle.
        Ready = "Ready",
        /// The operator is making progress or retrying.
        Reconciling = "Reconciling",
        /// The operator cannot continue until somebody fixes the problem.
        Stalled = "Stalled",
        /// The spec and its references are valid.
        Validated = "Validated",
        /// The admission webhook that names authors receives its reviews.
        AdmissionReviewsReceived = "AdmissionReviewsReceived",
        /// Audit events have arrived on the audit route at least once.
        AuditFactsReceived = "AuditFactsReceived",
        /// Only present while false: recent changes got no author.
        AuthorsResolved = "AuthorsResolved",
        /// The CommitRequests of a source cluster are served.
        CommitRequestsServed = "CommitRequestsServed",
        /// Only present while false: the cluster does not serve a type that is configured as sensitive.
        SensitiveTypesServed = "SensitiveTypesServed",
        /// Sensitive resources can be encrypted.
        EncryptionConfigured = "EncryptionConfigured",
        /// Only present while false: the Secret of a generated key has another key than before.
        KeyPreserved = "KeyPreserved",
        /// Every unpushed change is stored in the journal, on disk or in Redis.
        JournalWritten = "JournalWritten",
        /// There is nothing to propose, or a pull request has the commits of the branch. Only with spec.pullRequest.
        PullRequestReady = "PullRequestReady",
        /// The GitBranch owns its branch and is ready.
        GitBranchReady = "GitBranchReady",
        /// The KubeProvider is ready.
        KubeProviderReady = "KubeProviderReady",
        /// The source cluster responds.
        SourceClusterReachable = "SourceClusterReachable",
        /// Every watch has finished its initial replay.
        StreamsRunning = "StreamsRunning",
        /// No change is known to be missing from Git. It does not affect Ready.
        InSync = "InSync",
        /// Only present while false: deletions may have been missed, or a restart would miss them.
        DeletionsObserved = "DeletionsObserved",
        /// The appliers of the watched objects can be read. Present only while false.
        AppliersObserved = "AppliersObserved",
        /// The folder in Git is safe to write.
        GitPathAccepted = "GitPathAccepted",
        /// No substitution token in Git differs from its live value.
        RenderMatchesLive = "RenderMatchesLive",
        /// The folder has at most one render root.
        LayoutResolved = "LayoutResolved",
        /// The applier claim is Ready, and its applier applies this repository and branch. Only with applierClaimRef.
        ApplierClaimReady = "ApplierClaimReady",
        /// Edits can be kept live, and appliers asked to fetch. Only with spec.keepLive; it does not affect Ready.
        KeepLiveReady = "KeepLiveReady",
        /// Only present while false: records of edits are lost, or a restart would lose them. It does not affect Ready.
        EditRecordsStored = "EditRecordsStored",
        /// The rule selects types that can be watched.
        ResourcesResolved = "ResourcesResolved",
        /// The GitTarget is ready.
        GitTargetReady = "GitTargetReady",
        /// The grants allow the source namespaces of the rule.
        SourceNamespaceAuthorized = "SourceNamespaceAuthorized",
        /// An applier claim found an applier that it may hold.
        Configured = "Configured",
        /// An applier claim decides when its applier applies.
        InControl = "InControl",
        /// The commit is on the remote.
        Pushed = "Pushed",
        /// The applier has applied the request's commit or, on a claim, every commit that should be applied. A GitTarget has it only while false.
        Applied = "Applied",
    }
}

words! {
    /// Why a condition has its status.
    pub enum Reason {
        // Of every kind.
        /// All checks passed.
        Succeeded = "Succeeded",
        /// Work is in progress or will be retried automatically.
        Progressing = "Progressing",
        /// A check has not answered yet.
        Checking = "Checking",
        /// A reconcile is under way.
        Reconciling = "Reconciling",
        /// A problem needs user action.
        Stalled = "Stalled",
        /// No grant admits the namespace.
        NamespaceNotAuthorized = "NamespaceNotAuthorized",
        /// A part of the spec that only a reconcile can check is not valid.
        InvalidConfig = "InvalidConfig",
        /// The target asks for Helm values, and the operator may not run Helm.
        HelmNotEnabled = "HelmNotEnabled",
        /// A prerequisite is not met yet.
        Blocked = "Blocked",
        /// A bug in the operator interrupted the reconcile, which is retried.
        InternalError = "InternalError",
        /// This release cannot decode the stored object.
        Unreadable = "Unreadable",
        /// This release cannot decode an object that this one depends on.
        DependencyUnreadable = "DependencyUnreadable",
        // GitProvider and GitReceiver.
        /// The Secret does not exist.
        SecretNotFound = "SecretNotFound",
        /// The Secret lacks a key or holds an unusable one.
        SecretMalformed = "SecretMalformed",
        /// The Git server cannot be reached, or refuses the credential.
        ConnectionFailed = "ConnectionFailed",
        /// The committer or the signing key cannot be used.
        CommitConfigInvalid = "CommitConfigInvalid",
        /// Another key has taken the place of the known one.
        KeyReplaced = "KeyReplaced",
        /// The operator serves no receiver.
        ListenerDisabled = "ListenerDisabled",
        // GitBranch.
        /// The GitProvider does not exist.
        GitProviderNotFound = "GitProviderNotFound",
        /// The GitProvider is not ready.
        GitProviderNotReady = "GitProviderNotReady",
        /// No pattern of the admitting grants matches the branch.
        BranchNotAllowed = "BranchNotAllowed",
        /// The credential cannot open a push session.
        PushSessionFailed = "PushSessionFailed",
        /// The host opened the session and refused the update.
        PushRefused = "PushRefused",
        /// Another GitBranch holds this branch of the repository.
        BranchConflict = "BranchConflict",
        /// Neither the branch nor its parent is on the remote.
        ParentBranchNotFound = "ParentBranchNotFound",
        /// The parent branch exists again, and the pending writes are being published.
        RecoveringParentBranch = "RecoveringParentBranch",
        /// The operator cannot write to its disk.
        StorageUnavailable = "StorageUnavailable",
        /// The branch has no changes that its parent lacks.
        NothingToPropose = "NothingToPropose",
        /// An open pull request has the commits of the branch.
        PullRequestOpen = "PullRequestOpen",
        /// A person closed the pull request without a merge.
        PullRequestClosed = "PullRequestClosed",
        /// The GitProvider has no spec.pullRequests.
        PullRequestsNotEnabled = "PullRequestsNotEnabled",
        /// The GitProvider's spec.pullRequests, or its Secret, cannot be used.
        PullRequestsMisconfigured = "PullRequestsMisconfigured",
        /// The API of the Git host refuses the credential.
        HostUnauthorized = "HostUnauthorized",
        /// The rate limit of the Git host's API is reached.
        RateLimited = "RateLimited",
        /// The API of the Git host is unreachable, or its answer is an error or unusable.
        HostApiFailed = "HostAPIFailed",
        /// The pull request is open, but the host refused a label or a reviewer.
        LabelOrReviewerRefused = "LabelOrReviewerRefused",
        /// The branch cannot be compared with its parent, merged with it or deleted.
        BranchUpdateFailed = "BranchUpdateFailed",
        /// The parent cannot be merged into the branch.
        Conflict = "Conflict",
        // KubeProvider.
        /// The operator's own identity is used.
        InCluster = "InCluster",
        /// The Secret with the kubeconfig does not exist.
        KubeConfigSecretNotFound = "KubeConfigSecretNotFound",
        /// The Secret has no such key.
        KubeConfigKeyNotFound = "KubeConfigKeyNotFound",
        /// The kubeconfig cannot be read.
        KubeConfigInvalid = "KubeConfigInvalid",
        /// The kubeconfig would run a program.
        KubeConfigExecNotAllowed = "KubeConfigExecNotAllowed",
        /// The kubeconfig turns certificate checks off.
        KubeConfigInsecureTlsNotAllowed = "KubeConfigInsecureTLSNotAllowed",
        /// The kubeconfig points to a file of the operator's own.
        KubeConfigFileReferenceNotAllowed = "KubeConfigFileReferenceNotAllowed",
        /// The installation does not list this provider for its own identity.
        InClusterNotAuthorized = "InClusterNotAuthorized",
        /// Another namespace holds the audit route.
        AuditRouteConflict = "AuditRouteConflict",
        /// The route that follows from namespace and name is too long; auditRoute has to be set.
        AuditRouteTooLong = "AuditRouteTooLong",
        /// An audit fact, or the review of the last probe, has arrived.
        Received = "Received",
        /// An entry of --additional-sensitive-resources matches no type.
        SensitiveTypeNotServed = "SensitiveTypeNotServed",
        /// The webhook configuration is not filled.
        NotRegistered = "NotRegistered",
        /// The review of a test request did not arrive.
        ProbeFailed = "ProbeFailed",
        /// Only the operator's own cluster sends admission reviews.
        RemoteCluster = "RemoteCluster",
        /// The fact transport fails, so no route can be checked.
        TransportUnavailable = "TransportUnavailable",
        /// No audit request has reached this operator.
        NoAuditDelivery = "NoAuditDelivery",
        /// Audit arrives, and no fact for this route.
        RouteUnused = "RouteUnused",
        /// CommitRequests are watched.
        Watching = "Watching",
        /// No GitTarget is granted a namespace of this cluster.
        NothingToWatch = "NothingToWatch",
        /// The cluster does not know CommitRequests.
        CrdNotInstalled = "CRDNotInstalled",
        /// The cluster serves another version of CommitRequests.
        VersionNotServed = "VersionNotServed",
        /// The credential lacks a permission.
        Forbidden = "Forbidden",
        /// The cluster's API could not be read.
        Unreachable = "Unreachable",
        // GitTarget.
        /// Writing, or an applier, is stopped on purpose.
        Suspended = "Suspended",
        /// The GitBranch does not exist.
        GitBranchNotFound = "GitBranchNotFound",
        /// The GitBranch does not hold its branch, or is not ready.
        GitBranchNotReady = "GitBranchNotReady",
        /// The KubeProvider does not exist.
        KubeProviderNotFound = "KubeProviderNotFound",
        /// The KubeProvider is not ready.
        KubeProviderNotReady = "KubeProviderNotReady",
        /// An older GitTarget writes the same folder, or one around or below it.
        TargetConflict = "TargetConflict",
        /// Documents have no object, and the API server has no history that shows whether the objects were deleted.
        HistoryUnavailable = "HistoryUnavailable",
        /// Changes are not written; the refusals of the target say why.
        ChangesNotWritten = "ChangesNotWritten",
        /// The folder is refused as a whole.
        FolderRefused = "FolderRefused",
        /// Git has a change of the folder that is neither compared with the cluster nor applied yet.
        GitAhead = "GitAhead",
        /// Some objects cannot be compared with Git, because their build or their applier cannot be read.
        NotCompared = "NotCompared",
        /// An applier that objects name is not found, or reading it is forbidden.
        ApplierUnreadable = "ApplierUnreadable",
        /// The repository has appliers of several clusters for the folder, so a commit changes all of them.
        SharedByClusters = "SharedByClusters",
        /// The operator may not annotate an applier or its source.
        AnnotationForbidden = "AnnotationForbidden",
        /// A user that is not known as an applier has reverted an edit with the field manager of one.
        UnknownApplier = "UnknownApplier",
        /// The edits that are kept live cannot be stored for the next process.
        ProtectionsNotStored = "ProtectionsNotStored",
        /// The edits that the last process kept live could not be read.
        ProtectionsNotRestored = "ProtectionsNotRestored",
        /// The records of edits cannot be stored for the next process.
        RecordsNotStored = "RecordsNotStored",
        /// Some records of edits do not fit into their store.
        RecordStoreFull = "RecordStoreFull",
        /// Some records of edits that the last process stored could not be read.
        RecordsNotRestored = "RecordsNotRestored",
        /// Reading an applier failed, so writes wait.
        ApplierReadFailed = "ApplierReadFailed",
        /// An applier of the folder is deleted, or applies another folder now.
        FolderNotApplied = "FolderNotApplied",
        /// The checkpoint of the target's watches cannot be stored.
        CheckpointNotWritten = "CheckpointNotWritten",
        /// The spec is not valid.
        ValidationFailed = "ValidationFailed",
        /// Encryption is not asked for.
        NotRequired = "NotRequired",
        /// The Secret with the age keys does not exist.
        MissingSecret = "MissingSecret",
        /// The Secret with the age keys may not be created.
        SecretCreateDisabled = "SecretCreateDisabled",
        /// Encryption cannot be used.
        EncryptionNotConfigured = "EncryptionNotConfigured",
        /// The branch writer is not running yet.
        WorkerUnavailable = "WorkerUnavailable",
        /// The source is the operator's own cluster.
        LocalCluster = "LocalCluster",
        /// The source cluster answers.
        SourceClusterReachable = "SourceClusterReachable",
        /// The source cluster does not answer.
        SourceClusterUnreachable = "SourceClusterUnreachable",
        /// The source cluster does not accept the credential.
        SourceClusterAuthenticationFailed = "SourceClusterAuthenticationFailed",
        /// The credential may not read what is needed.
        SourceClusterAccessDenied = "SourceClusterAccessDenied",
        /// The types of the source cluster are not known yet.
        AwaitingDiscovery = "AwaitingDiscovery",
        /// Every watch is past its initial replay.
        AllStreamsReady = "AllStreamsReady",
        /// A first replay is under way.
        InitialReplay = "InitialReplay",
        /// A replay after a pause is under way.
        ResumeReplay = "ResumeReplay",
        /// A replay after lost history is under way.
        ExpiredResourceVersion = "ExpiredResourceVersion",
        /// A watch cannot be opened or kept.
        WatchError = "WatchError",
        /// The credential may not watch a type.
        WatchNotPermitted = "WatchNotPermitted",
        /// The branch accepts no changes until a push succeeds.
        BranchIntakePaused = "BranchIntakePaused",
        /// A watch is not ready.
        NotReady = "NotReady",
        /// No rule selects a type that can be watched.
        NoResolvedTypes = "NoResolvedTypes",
        /// The folder is safe to write.
        GitPathAccepted = "GitPathAccepted",
        /// The folder contains content that the operator cannot maintain.
        UnsupportedContent = "UnsupportedContent",
        /// An ignore file hides a path that is written.
        IgnoreShadowsManagedPath = "IgnoreShadowsManagedPath",
        /// A write would leave what this target may write.
        WriteBoundaryRefused = "WriteBoundaryRefused",
        /// The folder has several render roots, and no single one fits a new object.
        AmbiguousLayout = "AmbiguousLayout",
        /// Documents without a namespace would come from several.
        MultipleSourceNamespaces = "MultipleSourceNamespaces",
        /// A new document would lie outside the render root.
        UnrenderedPlacement = "UnrenderedPlacement",
        /// The folder was not read yet.
        NotChecked = "NotChecked",
        /// The render agrees with the live objects.
        RenderMatchesLive = "RenderMatchesLive",
        /// The render differs from the live objects.
        RenderDoesNotMatchLive = "RenderDoesNotMatchLive",
        /// The render is being compared again.
        Rechecking = "Rechecking",
        /// One kustomization governs the folder.
        SingleKustomization = "SingleKustomization",
        /// No kustomization governs the folder.
        None = "None",
        /// Several kustomizations govern the folder.
        Ambiguous = "Ambiguous",
        /// The applier claim does not exist.
        ApplierClaimNotFound = "ApplierClaimNotFound",
        /// The applier applies another repository or branch.
        SourceMismatch = "SourceMismatch",
        /// The GitTarget names an applier claim, and its GitBranch has spec.pullRequest.
        ClaimWithPullRequest = "ClaimWithPullRequest",
        /// No GitTarget names the applier claim.
        NotReferenced = "NotReferenced",
        // WatchRule and ClusterWatchRule.
        /// Every selected type can be watched.
        Resolved = "Resolved",
        /// A selected name is unknown or ambiguous.
        UnresolvedResources = "UnresolvedResources",
        /// The label selector is not valid.
        InvalidObjectSelector = "InvalidObjectSelector",
        /// An older rule, or another item, watches the same objects.
        CollectionOverlap = "CollectionOverlap",
        /// The grants do not give a cluster-scoped type.
        ClusterResourceNotAllowed = "ClusterResourceNotAllowed",
        /// The grants give every namespace that is named.
        SourceNamespaceAllowed = "SourceNamespaceAllowed",
        /// The grants do not give a namespace that is named.
        SourceNamespaceNotAllowed = "SourceNamespaceNotAllowed",
        /// The GitTarget does not exist.
        GitTargetNotFound = "GitTargetNotFound",
        /// The GitTarget has no Ready condition to repeat yet.
        GitTargetNotReady = "GitTargetNotReady",
        // FluxClaim and ArgoCDClaim.
        /// No GitTarget that names the claim can use it.
        NotBound = "NotBound",
        /// The applier does not exist.
        ApplierNotFound = "ApplierNotFound",
        /// The applier's source follows no branch.
        UnsupportedSource = "UnsupportedSource",
        /// This version of Argo CD cannot be asked.
        ArgoCdVersionNotSupported = "ArgoCDVersionNotSupported",
        /// An ApplicationSet owns the Application.
        OwnedByApplicationSet = "OwnedByApplicationSet",
        /// Somebody else sets the automated sync.
        AutomatedSyncOwnedElsewhere = "AutomatedSyncOwnedElsewhere",
        /// Somebody else sets the suspension.
        SuspendOwnedElsewhere = "SuspendOwnedElsewhere",
        /// The grants do not give the applier's namespace.
        ApplierNamespaceNotAllowed = "ApplierNamespaceNotAllowed",
        /// Another claim holds the applier.
        HeldByAnotherClaim = "HeldByAnotherClaim",
        /// An apply that was asked for is under way.
        Applying = "Applying",
        /// The automated sync is off.
        AutomatedSyncOff = "AutomatedSyncOff",
        /// The applier is being suspended.
        Suspending = "Suspending",
        /// The applier is being handed back.
        Releasing = "Releasing",
        /// The applier is being handed back, because a grant is gone.
        Revoking = "Revoking",
        /// The claim is not configured.
        NotConfigured = "NotConfigured",
        /// An operation did not complete in time.
        OperationUnresolved = "OperationUnresolved",
        /// A person had stopped the applier before the claim.
        ApplierStopped = "ApplierStopped",
        /// The claim has spec.paused.
        Paused = "Paused",
        /// The last apply failed, or could not be requested.
        ApplyFailed = "ApplyFailed",
        /// An apply waits for live edits that cannot be pushed.
        PushFailing = "PushFailing",
        /// The applier's source has a new commit, and the operator cannot read the branch.
        BranchUnreadable = "BranchUnreadable",
        /// The Kustomization waits for one that it depends on.
        DependencyNotReady = "DependencyNotReady",
        // CommitRequest.
        /// The save is under way.
        Saving = "Saving",
        /// A commit was pushed.
        Committed = "Committed",
/// A commit was pushed, but its window was closed early.
CutShort = "CutShort",
        /// No window came in time.
        NoWindow = "NoWindow",
        /// Only another author's window was open.
        WindowMismatch = "WindowMismatch",
        /// Git already contained the changes.
        AlreadyPresent = "AlreadyPresent",
        /// The creator of the request, or the author of a change, is unknown.
        AuthorUnresolved = "AuthorUnresolved",
        /// The GitTarget does not admit the request.
        NotAllowed = "NotAllowed",
        /// An earlier save of the same author is not done.
        SaveInProgress = "SaveInProgress",
        /// The commit could not be made or pushed.
        FinalizeFailed = "FinalizeFailed",
        /// The branch writer is not running yet.
        WaitingForWorker = "WaitingForWorker",
        /// No window is open yet.
        WaitingForWindow = "WaitingForWindow",
        /// The window is open.
        CollectingWindow = "CollectingWindow",
        /// The commit is not on the remote yet.
        WaitingForPush = "WaitingForPush",
        /// The commit is on the remote.
        Pushed = "Pushed",
        /// An apply did not complete and is asked for again.
        Retrying = "Retrying",
        /// The apply was not done in time.
        TimedOut = "TimedOut",
        /// A restart came before the outcome was known.
        Lost = "Lost",
        /// The applier applied the commit.
        Applied = "Applied",
        /// The request pushed no commit.
        NothingToApply = "NothingToApply",
        /// The GitTarget names no applier claim.
        NoApplierClaim = "NoApplierClaim",
        /// The GitTarget stopped naming the claim that was asked.
        ApplierGone = "ApplierGone",
        /// The branch no longer holds the commit.
        CommitDropped = "CommitDropped",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_and_condition_types_round_trip_through_their_names() {
        for reason in Reason::ALL {
            assert_eq!(Reason::from_word(reason.as_str()), Some(*reason));
        }
        for condition in ConditionType::ALL {
            assert_eq!(
                ConditionType::from_word(condition.as_str()),
                Some(*condition)
            );
        }
        assert_eq!(Reason::from_word("Unheard"), None);
    }

    #[test]
    fn every_reason_is_one_that_kubernetes_accepts() {
        for reason in Reason::ALL {
            let word = reason.as_str();
            assert!(word.starts_with(|c: char| c.is_ascii_uppercase()), "{word}");
            assert!(
                word.bytes().all(|byte| byte.is_ascii_alphanumeric()),
                "{word}"
            );
        }
    }
}
