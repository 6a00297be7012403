//! Appliers (Flux Kustomizations and Argo CD Applications) and the claims that hold them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::applier_build::ApplierBuild;
use crate::applier_owner::ApplierOwner;
use crate::name::{Namespace, ObjectName};
use crate::{FolderPath, Secret};

/// The field manager of every patch that the operator sends to an applier.
pub const FIELD_MANAGER: &str = "gitops-reverser";
/// The annotation on a held applier. It names the claim and says how to resume by hand.
pub const HELD_BY_ANNOTATION: &str = "configbutler.ai/held-by";

/// The tool that applies a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ApplierKind {
    /// A Flux Kustomization, held by a FluxClaim.
    Flux,
    /// An Argo CD Application, held by an ArgoCDClaim.
    ArgoCd,
}

impl ApplierKind {
    /// Returns the kind of the claim.
    pub fn claim_kind(self) -> &'static str {
        match self {
            Self::Flux => "FluxClaim",
            Self::ArgoCd => "ArgoCDClaim",
        }
    }

    /// Returns the kind of the applier.
    pub fn applier_kind(self) -> &'static str {
        match self {
            Self::Flux => "Kustomization",
            Self::ArgoCd => "Application",
        }
    }
}

/// Identifies a FluxClaim or an ArgoCDClaim.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClaimKey {
    pub kind: ApplierKind,
    pub namespace: Namespace,
    pub name: ObjectName,
}

impl fmt::Display for ClaimKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = self.kind.claim_kind();
        write!(f, "{kind} {}/{}", self.namespace, self.name)
    }
}

/// The Kustomization or Application that applies a folder.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Applier {
    pub kind: ApplierKind,
    pub namespace: String,
    pub name: String,
}

impl Applier {
    /// Parses `KIND/NAMESPACE/NAME`.
    ///
    /// # Errors
    /// Returns a message with the expected format.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let expected = "write Kustomization/NAMESPACE/NAME or Application/NAMESPACE/NAME";
        let [kind, namespace, name] = text.split('/').collect::<Vec<_>>()[..] else {
            return Err(expected);
        };
        let mut kinds = [ApplierKind::Flux, ApplierKind::ArgoCd].into_iter();
        match kinds.find(|known| known.applier_kind() == kind) {
            Some(kind) if !namespace.is_empty() && !name.is_empty() => Ok(Self {
                kind,
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            }),
            _ => Err(expected),
        }
    }

    /// Returns whether an object with this owner mark belongs to the applier. Argo CD writes the name alone, or the
    /// namespace before it where Applications live in several namespaces.
    pub fn owns(&self, owner: &ApplierOwner) -> bool {
        match (self.kind, owner) {
            (ApplierKind::Flux, ApplierOwner::Flux { namespace, name }) => {
                self.namespace == *namespace && self.name == *name
            }
            (ApplierKind::ArgoCd, ApplierOwner::ArgoCd { instance }) => {
                *instance == self.name || *instance == format!("{}_{}", self.namespace, self.name)
            }
            (ApplierKind::Flux | ApplierKind::ArgoCd, _) => false,
        }
    }
}

impl fmt::Display for Applier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = self.kind.applier_kind();
        write!(f, "{kind} {}/{}", self.namespace, self.name)
    }
}

/// What an applier has to do with a target's folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApplierRole {
    /// It applies the folder, or cannot be shown not to.
    Own,
    /// It has applied the folder, and now applies another.
    Former,
    Other,
}

/// What the planner has to know about the appliers of a shared folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sharing {
    /// Whether any applier substitutes `${…}` tokens.
    pub substitutes: bool,
    /// The directories that the appliers build. Those below the target's folder are never removed, like the folder
    /// itself.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<FolderPath>,
    /// The build of each applier that is known to read the folder.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub builds: Vec<ApplierBuild>,
    /// Whether people own the folder although no applier is known, as `capture: Edits` says.
    #[serde(default)]
    pub has_no_applier: bool,
    /// Whether its appliers take only Helm values from the folder, so that none would apply a new document.
    #[serde(default)]
    pub has_only_values: bool,
    /// Whether `spec.appliedBy` vouches for sources that are not the target's branch.
    #[serde(default)]
    pub trusts_other_sources: bool,
    /// Set with `spec.keepLive`. Even a fresh edit then yields to a commit of its field since its base.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_live: bool,
    /// Set with `spec.appliers`. Only the files of `builds` are read then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applications: Option<std::sync::Arc<crate::applications::Applications>>,
}

impl Sharing {
    /// Returns whether an applier that could deploy an object substitutes tokens. `mark` is the one that it names.
    pub fn substitutes_in(&self, id: &crate::ResourceId, mark: Option<&ApplierOwner>) -> bool {
        match self.applications.as_deref() {
            Some(applications) if !applications.substituting.is_empty() => {
                let mut appliers = applications.substituting.iter();
                appliers.any(|applier| applications.could_deploy(applier, id, mark))
            }
            _ => self.substitutes,
        }
    }
}

/// What a Kustomization substitutes from Secrets. It cannot be serialized, so no message or record can have it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SubstitutedSecrets {
    /// The current values, and earlier ones that objects may still have.
    pub values: Vec<Secret<String>>,
    /// The Secrets that cannot be read, in their display form.
    pub unreadable: Vec<String>,
    /// The namespaces that it deploys to, if it lists its objects. The empty name stands for the cluster scope.
    pub namespaces: Option<std::collections::BTreeSet<String>>,
}

/// Who made a change in a shared folder, as far as managed fields show.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Writer {
    /// Anybody but the applier. In a folder that is not shared, everybody.
    #[default]
    User,
    Applier,
    /// The change only removes what the applier had applied. Removals record no field manager.
    Unknown,
    /// Like `Unknown`, for the deletion of an object whose annotations let the applier delete and recreate it.
    UnknownReplaceable,
    /// Like `Unknown`, for the deletion of an Argo CD hook.
    UnknownHook,
    /// A write that may be Argo CD's: one under the field manager of `kubectl apply`, or a new order of a list.
    UnknownMigration,
    /// Anybody who changes or deletes a [paused](crate::pause) object, unless that is known to be the applier.
    Paused,
}

impl Writer {
    /// Returns whether this is [`Writer::User`].
    pub fn is_user(&self) -> bool {
        *self == Self::User
    }
}

/// An object or field that Git no longer has and that an apply did not remove from the cluster, or the mark of a field
/// that must not be written.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Leftover {
    pub object: crate::ResourceId,
    pub field: crate::FieldName,
    pub kept_by: KeptBy,
}

/// What keeps a leftover in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum KeptBy {
    Unknown,
    /// This field manager.
    Manager(String),
    /// It is a value from a pause.
    Pause,
}

impl Leftover {
    pub fn new(id: &crate::ResourceId, field: impl Into<crate::FieldName>) -> Self {
        Self {
            object: id.clone(),
            field: field.into(),
            kept_by: KeptBy::Unknown,
        }
    }

    #[must_use]
    pub fn kept_by(self, manager: Option<&str>) -> Self {
        Self {
            kept_by: manager.map_or(KeptBy::Unknown, |name| KeptBy::Manager(name.to_owned())),
            ..self
        }
    }
}

/// How many leftovers and refused fields of some objects a status has no room for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unlisted {
    pub leftovers: usize,
    pub refused_fields: usize,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_applier_owns_only_objects_with_its_tracking_mark() {
        let flux = Applier::parse("Kustomization/flux-system/apps").unwrap();
        let argo = Applier::parse("Application/argocd/apps").unwrap();
        let of_flux = |name: &str| ApplierOwner::Flux {
            namespace: "flux-system".to_owned(),
            name: name.to_owned(),
        };
        let of_argo = |instance: &str| ApplierOwner::ArgoCd {
            instance: instance.to_owned(),
        };
        assert!(flux.owns(&of_flux("apps")) && !flux.owns(&of_flux("other")));
        assert!(argo.owns(&of_argo("apps")) && argo.owns(&of_argo("argocd_apps")));
        assert!(!argo.owns(&of_argo("other_apps")) && !argo.owns(&of_flux("apps")));
        for wrong in [
            "apps",
            "Kustomization/apps",
            "Helm/a/b",
            "Application//x",
            "Kustomization/a/b/c",
        ] {
            assert!(Applier::parse(wrong).is_err(), "{wrong}");
        }
    }
}
