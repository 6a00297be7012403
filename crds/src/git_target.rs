//! GitTarget: which cluster is mirrored into which folder of a branch, and how.

use std::collections::BTreeMap;

use kube::CustomResource;
use kube::core::Rule;
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::columns::Column;
use crate::conditions::ConditionType;
use crate::duration::GoDuration;
use crate::grants::CommitRequestGrant;
use crate::references::{NamespacedReference, SecretReference};
use crate::schema;
use crate::words::words;

mod appliers;
mod exclude;
mod helm;
mod keep_live;
mod status;

pub use appliers::{Appliers, GeneratedFile, InventoryWatch, Routes};
pub use exclude::Exclusion;
pub use helm::{Helm, HelmValues, PlainRelease, SideEffects};
pub use keep_live::{Hold, KeepLive};
pub use status::{
    AppliedBuild, ApplierState, DetectedApplier, FolderApplier, GitTargetStatus, LeftOut,
    Placement as PlacementStatus, PlacementMode, Retention, Sharing, StaleOverride, Streams,
    UncoveredObjects, Unlisted, UnobservedDeletions, Unwritten, UnwrittenChange,
};

/// The printer columns of `kubectl get`.
pub(crate) const COLUMNS: &[Column] = &[
    Column::READY,
    Column::REASON,
    Column::text("Branch", ".status.branch"),
    Column::text("Path", ".spec.path"),
    Column::text("Commit", ".status.commit"),
    Column::number("Pending", ".status.pendingWrites"),
    Column::AGE,
    Column::text("AppliedBy", ".status.appliedBy"),
    Column::status("InSync", ConditionType::InSync),
    Column::MESSAGE,
    Column::text("Streams", ".status.streams.summary").wide(),
    Column::status("StreamsRunning", ConditionType::StreamsRunning).wide(),
    Column::status("GitPathAccepted", ConditionType::GitPathAccepted).wide(),
    Column::status("RenderMatchesLive", ConditionType::RenderMatchesLive).wide(),
    Column::reason("SourceReachable", ConditionType::SourceClusterReachable).wide(),
    Column::status("GitBranchReady", ConditionType::GitBranchReady).wide(),
    Column::status("KubeProviderReady", ConditionType::KubeProviderReady).wide(),
    Column::reason("Encryption", ConditionType::EncryptionConfigured).wide(),
    Column::text("GitBranch", ".spec.gitBranchRef.name").wide(),
    Column::text("KubeProvider", ".spec.kubeProviderRef.name").wide(),
];

/// Desired state of a GitTarget.
#[derive(CustomResource, Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "configbutler.ai",
    version = "v1alpha3",
    kind = "GitTarget",
    plural = "gittargets",
    namespaced,
    status = "GitTargetStatus",
    derive = "PartialEq",
    doc = "GitTarget mirrors a source cluster into one folder of a GitBranch."
)]
#[serde(rename_all = "camelCase")]
#[schemars(
    extend("x-kubernetes-validations" = [
        Rule::new("!has(self.onRefusal) || self.onRefusal != 'Reapply' || has(self.applierClaimRef)")
            .message("onRefusal: Reapply needs applierClaimRef: without a claim nothing can be asked to reapply")
            .field_path(".onRefusal"),
        Rule::new("!has(self.appliedBy) || !has(self.applierClaimRef) || self.appliedBy == 'Auto' || self.appliedBy + 'Claim' == self.applierClaimRef.kind")
            .message("appliedBy contradicts applierClaimRef: a claim implies its kind, so use Auto")
            .field_path(".appliedBy"),
        Rule::new("!has(self.appliers) || (has(self.capture) && self.capture == 'Edits')")
            .message("appliers needs capture: Edits")
            .field_path(".appliers"),
        Rule::new("!has(self.appliers) || !(has(self.applierClaimRef) || has(self.serializeNamespace) || (has(self.appliedBy) && self.appliedBy != 'Auto') || (has(self.prune) && has(self.prune.mode) && self.prune.mode == 'Always'))")
            .message("appliers excludes applierClaimRef, appliedBy, serializeNamespace and prune.mode: Always; give the application that needs one a target of its own")
            .field_path(".appliers"),
        Rule::new("!has(self.overrides) || !has(self.overrides.cleanup) || self.overrides.cleanup == 'Never' || (has(self.capture) && self.capture == 'Edits')")
            .message("overrides.cleanup: Auto needs capture: Edits")
            .field_path(".overrides"),
        Rule::new("!has(self.keepLive) || (has(self.capture) && self.capture == 'Edits')")
            .message("keepLive needs capture: Edits")
            .field_path(".keepLive"),
        Rule::new("!has(self.keepLive) || !(has(self.applierClaimRef) || (has(self.appliedBy) && self.appliedBy == 'None'))")
            .message("keepLive excludes applierClaimRef, which holds the applier already, and appliedBy: None")
            .field_path(".keepLive"),
    ]),
    transform = forbid_branch_fields
)]
pub struct GitTargetSpec {
    /// The GitBranch to write to. Its allowedGitTargets must allow this namespace.
    #[schemars(extend("x-kubernetes-validations" = [schema::immutable("gitBranchRef")]))]
    pub git_branch_ref: NamespacedReference,
    /// The KubeProvider to mirror from. Its allowedGitTargets must allow this namespace.
    #[schemars(extend("x-kubernetes-validations" = [schema::immutable("kubeProviderRef")]))]
    pub kube_provider_ref: NamespacedReference,
    /// The folder to write, relative to the root of the repository; . is the root itself.
    #[schemars(length(min = 1, max = 4096), extend("x-kubernetes-validations" = path_rules()))]
    pub path: String,
    /// The name of the source cluster in pull requests. Defaults to that of the KubeProvider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), pattern(r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub cluster_name: Option<String>,
    /// Commit window and commit message settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<CommitSettings>,
    /// Grants that allow CommitRequests for this target. By default, those in this namespace are allowed. An empty
    /// list allows none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 64),
        extend(
            "x-kubernetes-list-type" = "atomic",
            "default" = json!([{"consumerNamespaces": {"from": "Same"}}])
        )
    )]
    pub allowed_commit_requests: Option<Vec<CommitRequestGrant>>,
    /// Where to write an object that has no document yet. Existing documents are never moved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// Whether documents contain metadata.namespace. If omitted, this is decided per document from the folder. With
    /// false, the target can mirror only one source namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serialize_namespace: Option<bool>,
    /// What may be written in a kustomize folder beyond documents and entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kustomize: Option<Kustomize>,
    /// How edits of a Helm chart's output are written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helm: Option<Helm>,
    /// What happens to the overrides that edits have left in overlays and Helm values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overrides: Option<Overrides>,
    /// How to treat a ${VAR} token that the applier substitutes. Refuse stalls a mirror if a token is not in the
    /// live object. Keep leaves the token in place and writes the other fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Refuse"))]
    pub substitutions: Option<Substitutions>,
    /// Which deletions reach Git.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prune: Option<Prune>,
    /// Which changes are written. Everything mirrors the source cluster. Edits is for a folder that people own: it
    /// writes only what editors change, and reports other differences.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Everything"))]
    pub capture: Option<Capture>,
    /// What happens to a new value that looks like a credential and would not be encrypted. Write commits it. Withhold
    /// reports it instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Write"))]
    pub passwords: Option<Passwords>,
    /// Usernames and field managers whose changes count as edits, besides people and their tools. * matches any text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 253)))]
    pub editors: Option<Vec<String>>,
    /// Objects and fields that are not written. Their documents and values in Git stay, in every prune mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub exclude: Option<Vec<Exclusion>>,
    /// The tool that applies this folder to the source cluster. Its writes are not mirrored. Auto finds it from the
    /// labels and annotations of the watched objects. None assumes that there is no applier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Auto"))]
    pub applied_by: Option<AppliedBy>,
    /// Covers every application that these appliers and their descendants deploy from the folder, except in the folders
    /// of other targets. No other file is read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub appliers: Option<Appliers>,
    /// Keeps Flux or Argo CD from reverting an edit until it has the commit, and requests a fetch after the
    /// push. The KubeProvider's allowedApplierClaims must allow the applier's namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_live: Option<KeepLive>,
    /// The FluxClaim or ArgoCDClaim in this namespace for the applier of this folder. If omitted, an
    /// applier follows its own schedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applier_claim_ref: Option<ApplierClaimReference>,
    /// What to do after an edit is refused. Reapply asks the applier to restore the state in Git; it needs an
    /// applier claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Ignore"))]
    pub on_refusal: Option<OnRefusal>,
    /// Encryption of sensitive resources. If omitted, they are refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<Encryption>,
    /// Stops writing to Git. Watches and folder scans continue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = false))]
    pub suspend: Option<bool>,
}

/// What may be written in a kustomize folder beyond documents and entries.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Kustomize {
    /// ReadOnly refuses a value that a patch supplies. Edit changes it in the patch. Author also writes patches that override a base.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "ReadOnly"))]
    pub patches: Option<PatchMode>,
    /// Edit writes a file even if several builds outside the folder change with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Refuse"))]
    pub shared_files: Option<SharedFiles>,
}

/// What happens to the overrides that edits have left in overlays and Helm values.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Overrides {
    /// Auto removes an override, in a commit of its own, when a later commit releases a new version, sets the same
    /// value, or makes the apply fail on it. Never only reports that, and so does Auto with pull requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Never"))]
    pub cleanup: Option<OverrideCleanup>,
}

words! {
    /// Whether the operator removes an override that has ended.
    pub enum OverrideCleanup {
        /// It is reported.
        Never = "Never",
        /// It is removed.
        Auto = "Auto",
    }
}

words! {
    /// How far live changes may go into patches.
    pub enum PatchMode {
        /// Patches are never written.
        ReadOnly = "ReadOnly",
        /// Existing patches are edited.
        Edit = "Edit",
        /// Patches are also created and removed.
        Author = "Author",
    }
}

words! {
    /// What happens to an edit of a file that several builds read.
    pub enum SharedFiles {
        /// It is refused.
        Refuse = "Refuse",
        /// It is written.
        Edit = "Edit",
    }
}

words! {
    /// How to treat a token that the applier substitutes.
    pub enum Substitutions {
        /// Its object is refused, and the target stalls.
        Refuse = "Refuse",
        /// It stays, and matches any live value.
        Keep = "Keep",
    }
}

fn path_rules() -> [Rule; 4] {
    [
        schema::immutable("path"),
        Rule::new("!self.startsWith('/') && !self.endsWith('/')").message(
            "path is relative to the repository and must not start or end with a slash; . is its root",
        ),
        Rule::new(r"self == '.' || !self.matches('(^|/)\\.{1,2}(/|$)|//')")
            .message("path must not have an empty, '.' or '..' segment; . alone is the root of the repository"),
        Rule::new(r"!self.matches('[\\x00-\\x1f\\x7f\\\\]')")
            .message("path must not contain a backslash or a control character"),
    ]
}

/// Rejects the fields that belong to the GitBranch.
fn forbid_branch_fields(schema: &mut Schema) {
    for (field, shape) in [
        ("gitProviderRef", reference_shape()),
        (
            "branch",
            text_shape("Always refused: the branch is named by the GitBranch in gitBranchRef."),
        ),
        (
            "parentBranch",
            text_shape("Always refused: the parent is named by the GitBranch in gitBranchRef."),
        ),
    ] {
        let rule = Rule::new(format!("!has(self.{field})"))
            .message(kube::core::Message::Message(format!(
                "{field} belongs to the GitBranch: name a GitBranch in spec.gitBranchRef"
            )))
            .field_path(format!(".{field}"));
        schema::forbid(schema, field, shape, rule);
    }
}

fn text_shape(description: &str) -> Value {
    json!({ "type": "string", "description": description })
}

fn reference_shape() -> Value {
    json!({
        "type": "object",
        "description": "Always refused: the provider is named by the GitBranch in gitBranchRef.",
        "x-kubernetes-preserve-unknown-fields": true,
    })
}

/// Commit window and commit message settings.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CommitSettings {
    /// When a commit window closes. A change applies from the next window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<Window>,
    /// Go templates for commit messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<MessageTemplates>,
    /// The domain of the email of an author who has none. Defaults to noreply.cluster.local.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128), regex(pattern = r"^([a-z0-9-]+\.)+[a-z]{2,}$"))]
    pub email_domain: Option<String>,
}

/// The two timers of a commit window.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [schema::idle_within_max()]))]
pub struct Window {
    /// Closes a window after this long without a change; 0s commits each change separately. Defaults to 5s or
    /// maxDuration, whichever is shorter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-kubernetes-validations" = [schema::at_most("24h")]))]
    pub idle_timeout: Option<GoDuration>,
    /// Closes a window this long after it opened, even if changes keep arriving.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "1m", "x-kubernetes-validations" = [schema::at_most("24h")]))]
    pub max_duration: Option<GoDuration>,
}

/// Go templates for commit messages, checked when the target is reconciled.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MessageTemplates {
    /// Template for commits of live changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live_template: Option<String>,
    /// Template for commits of a snapshot or resync.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reconcile_template: Option<String>,
    /// Template for commits requested by a CommitRequest; it wraps the request's message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_template: Option<String>,
}

/// Where new documents are written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Placement {
    /// Path templates for exact types. The key is [GROUP/]VERSION/RESOURCE, without a group for core types.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 256))]
    pub by_type: Option<BTreeMap<String, String>>,
    /// Path template for every type that byType does not name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default: Option<String>,
    /// Creates a kustomization.yaml in path if the folder has none. New documents are always added to an existing
    /// kustomization.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub use_kustomize: Option<bool>,
}

/// Which deletions reach Git.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Prune {
    /// Never keeps every document. OnEvent removes a document when its deletion is observed. Always also removes
    /// documents whose objects are missing from a complete snapshot. Created is like OnEvent for seven days after the
    /// operator has added a document, keeps all others, and adds no Job or Pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "OnEvent"))]
    pub mode: Option<PruneMode>,
    /// How many documents may be removed within a minute. Beyond it, removals are reported instead of written, until
    /// a minute has had none. If omitted, there is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub limit: Option<i64>,
}

words! {
    /// What happens to a value that looks like a credential.
    pub enum Passwords {
        /// It is committed like any other.
        Write = "Write",
        /// It is reported and not committed.
        Withhold = "Withhold",
    }
}

words! {
    /// Which changes are written.
    pub enum Capture {
        /// Every change but those of appliers and well-known controllers.
        Everything = "Everything",
        /// Only the changes of editors.
        Edits = "Edits",
    }
}

words! {
    /// Which deletions reach Git.
    pub enum PruneMode {
        /// No deletions.
        Never = "Never",
        /// Observed deletions.
        OnEvent = "OnEvent",
        /// Observed deletions, and objects missing from a snapshot.
        Always = "Always",
        /// Observed deletions of objects whose documents were added in the last seven days.
        Created = "Created",
    }
}

words! {
    /// The tool that applies a folder.
    pub enum AppliedBy {
        /// It is detected.
        Auto = "Auto",
        /// Flux Kustomizations.
        Flux = "Flux",
        /// Argo CD Applications.
        ArgoCd = "ArgoCD",
        /// Nothing applies the folder.
        None = "None",
    }
}

/// Names an applier claim in the same namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplierClaimReference {
    /// Kind of the claim.
    pub kind: ApplierClaimKind,
    /// Name of the claim.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

words! {
    /// The kinds of applier claims.
    pub enum ApplierClaimKind {
        /// Claims a Flux Kustomization.
        FluxClaim = "FluxClaim",
        /// Claims an Argo CD Application.
        ArgoCdClaim = "ArgoCDClaim",
    }
}

words! {
    /// The action after a refused edit.
    pub enum OnRefusal {
        /// It is reported, and nothing else happens.
        Ignore = "Ignore",
        /// The applier is asked to apply Git over it.
        Reapply = "Reapply",
    }
}

/// How sensitive resources are encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Encryption {
    /// The format of encrypted files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "sops"))]
    pub provider: Option<EncryptionProvider>,
    /// Secret in this namespace with age keys, in entries that end in .agekey.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretReference>,
    /// Encryption for age recipients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age: Option<Age>,
}

words! {
    /// Formats of encrypted files.
    pub enum EncryptionProvider {
        /// SOPS.
        Sops = "sops",
    }
}

/// Encryption for age recipients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Age {
    /// Enables age encryption.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = false))]
    pub enabled: Option<bool>,
    /// The recipients that can decrypt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipients: Option<AgeRecipients>,
}

/// The recipients that can decrypt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AgeRecipients {
    /// Age public keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 4096)))]
    pub public_keys: Option<Vec<String>>,
    /// Adds the public keys of the private keys in secretRef.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = false))]
    pub extract_from_secret: Option<bool>,
    /// Generates a key in secretRef if it has none. Requires extractFromSecret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = false))]
    pub generate_when_missing: Option<bool>,
}
