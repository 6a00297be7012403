//! Refusals: decisions not to write, with a reason, location and remedy.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::fields::{FieldName, FieldPath};
use crate::name::CommitId;
use crate::path::RepoPath;
use crate::resource::ResourceId;

/// Declares an enum with the strings used in conditions, metrics and JSON.
macro_rules! vocabulary {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $text:literal),+ $(,)? }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum $name {
            $($(#[$variant_doc])* #[serde(rename = $text)] $variant),+
        }

        impl $name {
            /// Every value, in the order of declaration.
            pub const ALL: &'static [Self] = &[$(Self::$variant),+];

            /// Returns the text that conditions, metrics and JSON use.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text),+ }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}

vocabulary!(
    /// The reason for a refusal. Its string, defined only here, is the condition reason or the metric label.
    RefusalCode {
        /// The folder holds content that cannot be managed safely.
        UnsupportedContent = "UnsupportedContent",
        /// A path about to be written is hidden by `.gittargetignore`.
        IgnoreShadowsManagedPath = "IgnoreShadowsManagedPath",
        /// An edit has no file that it may be written to.
        WriteBoundaryRefused = "WriteBoundaryRefused",
        /// The folder covers several render roots, and no single one fits a new document.
        AmbiguousLayout = "AmbiguousLayout",
        /// A namespace-free folder is fed from several namespaces.
        MultipleSourceNamespaces = "MultipleSourceNamespaces",
        /// A declared path lies outside the folder's render root.
        UnrenderedPlacement = "UnrenderedPlacement",
        /// Git contains a substitution token where the live object has a value.
        RenderDoesNotMatchLive = "RenderDoesNotMatchLive",
        /// The object is sensitive, but encryption is not configured.
        EncryptionNotConfigured = "EncryptionNotConfigured",
        /// The applier could not decrypt the document, and would fail on it.
        ApplierCannotDecrypt = "ApplierCannotDecrypt",
        /// The applier needs the Secret before it can read the repository.
        ApplierCredential = "ApplierCredential",
        /// A user changed an object that an applier does not take from a document of the folder.
        AppliedElsewhere = "AppliedElsewhere",
        /// A user changed a field whose value the applier does not take from the folder.
        SuppliedByApplier = "SuppliedByApplier",
        /// A write to a shared folder would add a `${…}` that the applier substitutes.
        NewSubstitutionToken = "NewSubstitutionToken",
        /// The base of the pull request has changed the object, and that change is not merged into the branch.
        ParentNotMerged = "ParentNotMerged",
        /// An annotation of a sensitive object repeats one of its values, and is not written.
        SecretInAnnotation = "SecretInAnnotation",
        /// The object has no document, and may come from an input that is not rendered.
        UnknownOrigin = "UnknownOrigin",
        /// The document of the object has a substitution token in its name or namespace.
        TokenInName = "TokenInName",
        /// A build takes the object, or a value of it, from an encrypted generator input or patch.
        EncryptedInput = "EncryptedInput",
        /// The encrypted document of the object is outside the folder.
        EncryptedBase = "EncryptedBase",
        /// Git has a token, a reference or a copy from an unknown object in place of a changed value.
        SubstitutedValue = "SubstitutedValue",
        /// A user set a finalizer, and the document has no list of finalizers.
        FirstFinalizer = "FirstFinalizer",
        /// A replica count has no field manager, and the autoscalers cannot be listed.
        AutoscalersUnknown = "AutoscalersUnknown",
        /// A replica count is not added, because an autoscaler targets the workload.
        Autoscaled = "Autoscaled",
        /// The object is back in its generated state, and its document is not.
        ClusterGenerated = "ClusterGenerated",
        /// An edited object has no document, and gets none in a folder that people own.
        NoDocument = "NoDocument",
        /// A skipped file cannot be read, and may hold any object that has no other document.
        UnreadableFile = "UnreadableFile",
        /// A commit has removed a folder that people own.
        FolderRemoved = "FolderRemoved",
        /// Several targets watch a new object, and nothing shows whose application it belongs to.
        AmbiguousTarget = "AmbiguousTarget",
        /// The kind is not known.
        UnknownType = "UnknownType",
        /// A controller owns the object, so its document is not updated.
        ControllerOwned = "ControllerOwned",
        /// The object cannot be read.
        Malformed = "Malformed",
        /// Git no longer has an object or field that is still live.
        Leftover = "Leftover",
        /// An edit is in Git, and applying its commit did not bring it back.
        NotApplied = "NotApplied",
        /// A removal in a shared folder may not be a user's.
        RemovalWithheld = "RemovalWithheld",
        /// The API server has no watch history for a period.
        HistoryUnavailable = "HistoryUnavailable",
        /// The object was changed while the target was suspended.
        Suspended = "Suspended",
        /// The object was changed while it was paused.
        Paused = "Paused",
        /// The appliers of `spec.appliers` have not been listed yet, or a recorded applier has not been read.
        AppliersUnknown = "AppliersUnknown",
        /// The files of the object's application cannot be read or built.
        BuildFailed = "BuildFailed",
        /// Somebody changed the document after its object was deleted.
        DocumentChanged = "DocumentChanged",
        /// More documents would be removed than `spec.prune.limit` allows.
        PruneLimitExceeded = "PruneLimitExceeded",
        /// A previous process had more unwritten changes than the status can name.
        RecordTruncated = "RecordTruncated",
        /// Under `capture: Edits`, the writer of a change is not known to be an editor.
        UnknownEditor = "UnknownEditor",
        /// Such a writer has only added what Git does not set. That is information, and no difference.
        AddedByProgram = "AddedByProgram",
        /// A person made a change that the field managers give to the applier.
        WrittenAsApplier = "WrittenAsApplier",
        /// Git has a field that the object lacks, and no event shows who removed it.
        MissingField = "MissingField",
        /// A live value may be that of an earlier commit.
        GitMayBeAhead = "GitMayBeAhead",
        /// The object has, or may have, a value that its applier takes from a Secret.
        SubstitutedSecret = "SubstitutedSecret",
        /// A new value looks like a credential, and the target withholds those.
        PasswordWithheld = "PasswordWithheld",
        /// An edit of a chart's output cannot be written to its values.
        HelmValues = "HelmValues",
        /// An applier deploys the object, and the target does not watch it.
        NotWatched = "NotWatched",
        /// The Git host refuses the commit of the object, and accepts others.
        PushRefused = "PushRefused",
        /// A placement leaves the folder or is no legal path.
        InvalidPath = "invalid_path",
        /// A sensitive object would join an existing file.
        SensitiveAppend = "sensitive_append",
        /// A plaintext object would join an encrypted file.
        PlaintextOntoEncrypted = "plaintext_onto_encrypted",
        /// Sensitive and plaintext objects meet on one new file.
        MixedSensitivityNewFile = "mixed_sensitivity_new_file",
        /// The file cannot take another document without loss.
        MultiDocumentTarget = "multi_document_target",
        /// No grant allows the namespace.
        NamespaceNotAuthorized = "NamespaceNotAuthorized",
        /// No grant allows the branch.
        BranchNotAllowed = "BranchNotAllowed",
        /// No grant allows the source namespace.
        SourceNamespaceNotAllowed = "SourceNamespaceNotAllowed",
        /// No grant allows the cluster-scoped type.
        ClusterResourceNotAllowed = "ClusterResourceNotAllowed",
        /// No grant allows the applier's namespace.
        ApplierNamespaceNotAllowed = "ApplierNamespaceNotAllowed",
    }
);

vocabulary!(
    /// The specific problem, in more detail than the refusal code.
    IssueKind {
        /// Two documents claim one identity.
        DuplicateIdentity = "duplicate-identity",
        /// A managed file also holds something that is no document.
        ImpureManagedFile = "impure-managed-file",
        /// A YAML file that is no Kubernetes document and has no other role.
        NonKrmYaml = "non-krm-yaml",
        /// YAML that does not parse.
        InvalidYaml = "invalid-yaml",
        /// A Kubernetes object inside a build directive.
        MixedManagedAllowlisted = "mixed-managed-allowlisted",
        /// A kustomization that is not understood.
        UnsupportedKustomize = "unsupported-kustomize",
        /// A file in no recognised role.
        ForeignFile = "foreign-file",
        /// A symbolic link where content is expected.
        ForeignSymlink = "foreign-symlink",
        /// A submodule.
        ForeignSubmodule = "foreign-submodule",
        /// The ignore rules hide a managed path.
        IgnoreShadowsManaged = "ignore-shadows-managed",
        /// A write would leave the folder.
        WriteEscapesScope = "write-escapes-scope",
        /// A file is read by several builds.
        WriteFanIn = "write-fan-in",
        /// With the write applied, the build does not render the desired object.
        KustomizeRenderRefused = "kustomize-render-refused",
        /// A list element has no counterpart in the source.
        UnplaceableEdit = "unplaceable-edit",
        /// A substitution token differs from the live value.
        RenderDoesNotMatchLive = "render-does-not-match-live",
        /// The document cannot be edited without risk.
        NonEditableDocument = "non-editable-document",
        /// A delete would leave a build entry with nothing to match.
        OrphansBuildEntry = "orphans-build-entry",
        /// A sensitive object would be written in plaintext.
        PlaintextSensitive = "plaintext-sensitive",
        /// An unknown kind.
        UnresolvedKrm = "unresolved-krm",
        /// A known type in the wrong namespace.
        OutOfScope = "out-of-scope",
        /// Several generations of a generated object exist, and none is known to be the current one.
        AmbiguousGeneration = "ambiguous-generation",
        /// The name of a new object lacks the prefix or suffix that the kustomization adds.
        NameNotBuildable = "name-not-buildable",
        /// The folder or the file is part of a Helm chart, which is not rendered.
        HelmChart = "helm-chart",
        /// No value of the chart gives the edited field.
        HelmNoValue = "helm-no-value",
        /// The value that gives the edited field changes something else too.
        HelmSideEffects = "helm-side-effects",
        /// The layer of values that would have to change cannot be written.
        HelmValuesNotWritable = "helm-values-not-writable",
        /// The chart, or a dependency of it, cannot be had.
        HelmChartUnavailable = "helm-chart-unavailable",
        /// The values that were deployed cannot be read.
        HelmValuesUnknown = "helm-values-unknown",
        /// The search for a value goes on while other edits are written.
        HelmSearchRunning = "helm-search-running",
        /// Helm is busy with other releases.
        HelmBusy = "helm-busy",
        /// A render, or the work on one release, has exceeded its time limit.
        HelmTimeLimit = "helm-time-limit",
        /// Helm is missing, has failed or has exceeded a limit.
        HelmRenderFailed = "helm-render-failed",
        /// Flux has rolled the release back, and a commit would deploy the failed upgrade again.
        HelmReleaseFailed = "helm-release-failed",
        /// Edits of this kind never become values.
        HelmUnsupportedEdit = "helm-unsupported-edit",
        /// The folder has Jsonnet, which is not evaluated, and no manifests.
        Jsonnet = "jsonnet",
    }
);

vocabulary!(
    /// The scope that a refusal blocks.
    RefusalScope {
        /// Every write into the folder.
        Folder = "folder",
        /// The one object.
        Object = "object",
        /// The placement of one new object.
        Placement = "placement",
        /// The target's configuration.
        Target = "target",
    }
);

vocabulary!(
    /// The role that can resolve a refusal.
    Actor {
        /// Whoever edits the files in Git.
        Author = "author",
        /// Whoever configures targets, grants and encryption.
        Platform = "platform",
        /// Nobody yet: it needs a feature.
        Nobody = "nobody",
    }
);

/// A location in the repository.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Location {
    /// The file, from the root of the repository.
    pub path: RepoPath,
    /// The line, counted from 1.
    pub line: Option<u32>,
    /// The field, such as `spec.replicas`.
    pub field: Option<String>,
}

/// A decision not to write. It is a result, not an error, and its messages never contain object content.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Refusal {
    /// The reason that conditions and metrics use.
    pub code: RefusalCode,
    /// The specific problem.
    pub issue: Option<IssueKind>,
    /// The scope that it blocks.
    pub scope: RefusalScope,
    /// The object that could not be written.
    pub object: Option<ResourceId>,
    /// The location of the cause.
    pub at: Option<Location>,
    /// The role that can resolve it.
    pub actor: Actor,
    /// A human-readable description.
    pub message: String,
    /// A human-readable fix.
    pub remedy: String,
    /// Whether the cause may pass, so that the edit waits and is planned again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits: bool,
    /// The commit of somebody else that stays instead of the edit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub yields_to: Option<CommitId>,
    /// The fields of an edit that it is about. Without any, it is about all that no other refusal names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<RefusedField>,
}

/// One field of an edit that is not written.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RefusedField {
    pub name: FieldName,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub culprit: Option<Culprit>,
}

/// What sets a refused field instead. It has only names that the field's editor may know.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Culprit {
    /// The HorizontalPodAutoscaler of this name, in the object's namespace.
    Autoscaler(String),
    /// A variable that Flux substitutes, and the places that may define it, such as `ConfigMap vars`.
    Variable { name: String, sources: Vec<String> },
    /// The label of this key, which a kustomization or the applier adds.
    Label(String),
}

impl Refusal {
    /// Restricts it to some fields of an edit, unless one of them is the whole object.
    #[must_use]
    pub fn of_fields<'f>(mut self, fields: impl IntoIterator<Item = &'f FieldPath>) -> Self {
        self.fields = Vec::from_iter(fields.into_iter().map(|field| RefusedField {
            name: field.into(),
            culprit: None,
        }));
        if self.fields.iter().any(|field| field.name.is_empty()) {
            self.fields.clear();
        }
        self
    }

    /// The remedy for an edit that has yielded. Until the commit is deployed, a repeated edit may change nothing.
    pub const REPEAT_ONCE_DEPLOYED: &'static str =
        "once that commit is deployed, run kubectl reverser repeat if the edit is still wanted";

    /// Reports that the edit of `what`, a part of an object, yields to a commit.
    pub fn yielded(object: &ResourceId, what: &str, commit: &CommitId) -> Self {
        Self {
            code: RefusalCode::DocumentChanged,
            issue: None,
            scope: RefusalScope::Object,
            object: Some(object.clone()),
            at: None,
            actor: Actor::Author,
            message: format!(
                "commit {:.7} has changed {what} too, and stays in Git",
                commit.as_str()
            ),
            remedy: Self::REPEAT_ONCE_DEPLOYED.to_owned(),
            waits: false,
            yields_to: Some(commit.clone()),
            fields: Vec::new(),
        }
    }
}

impl RefusalCode {
    /// Returns whether a deletion with this reason is withheld on purpose, so that no sweep may carry it out.
    pub fn withholds_deletion(self) -> bool {
        matches!(
            self,
            Self::PruneLimitExceeded
                | Self::RemovalWithheld
                | Self::UnknownEditor
                | Self::Paused
                | Self::DocumentChanged
        )
    }

    /// Returns whether a report with this reason is only listed, and leaves the target in sync.
    pub fn is_information(self) -> bool {
        self == Self::AddedByProgram
    }

    /// Returns whether a change is not written because of a commit that may be newer.
    pub fn is_conflict(self) -> bool {
        matches!(self, Self::DocumentChanged | Self::GitMayBeAhead)
    }
}

impl fmt::Display for Refusal {
    /// Prints one line: issue, object, place, message and remedy.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.issue {
            Some(issue) => write!(f, "{issue}: ")?,
            None => write!(f, "{}: ", self.code)?,
        }
        if let Some(at) = &self.at {
            write!(f, "{}", at.path)?;
            if let Some(line) = at.line {
                write!(f, ":{line}")?;
            }
            f.write_str(": ")?;
        }
        f.write_str(&self.message)?;
        if self.remedy.is_empty() {
            Ok(())
        } else {
            write!(f, "; {}", self.remedy)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_prints_its_cause_location_and_remedy() {
        let refusal = Refusal {
            code: RefusalCode::UnsupportedContent,
            issue: Some(IssueKind::InvalidYaml),
            scope: RefusalScope::Folder,
            object: None,
            at: Some(Location {
                path: RepoPath::new("apps/a.yaml").unwrap(),
                line: Some(3),
                field: None,
            }),
            actor: Actor::Author,
            message: "the file does not parse".to_owned(),
            remedy: "repair it, or list it in .gittargetignore".to_owned(),
            waits: false,
            yields_to: None,
            fields: Vec::new(),
        };
        assert_eq!(
            refusal.to_string(),
            "invalid-yaml: apps/a.yaml:3: the file does not parse; repair it, or list it in .gittargetignore"
        );
        let json = serde_json::to_value(&refusal).unwrap();
        assert_eq!(json["issue"], "invalid-yaml");
        assert_eq!(json["code"], "UnsupportedContent");
    }
}
