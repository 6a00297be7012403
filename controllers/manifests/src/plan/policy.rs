//! The settings of a target that affect planning.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{ApplierOwner, FolderPath, Namespace};
use serde::{Deserialize, Serialize};

use crate::folder::TypeCatalog;
use crate::placement::Placement;
use crate::plan::Defaults;

/// A target's write settings. Create it with [`Policy::new`] and then set fields, since new settings may be added.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Policy {
    /// The folder that is written; nothing outside it ever is.
    pub folder: FolderPath,
    /// When documents of deleted objects are removed.
    pub prune: PruneMode,
    /// Whether documents carry their namespace; unset decides for each document.
    pub serialize_namespace: Option<bool>,
    /// The namespaces that feed the folder beside those of the batch; `None` represents all of them. They count where
    /// documents carry none.
    pub source_namespaces: BTreeSet<Option<Namespace>>,
    /// Where documents of new objects go.
    pub placement: Placement,
    /// The applier that holds the folder, if one does: objects of another one are left alone.
    pub applier: Option<Applier>,
    /// The kinds that documents can be joined with.
    pub catalog: Arc<TypeCatalog>,
    /// The values that the API server fills in by itself.
    pub defaults: Defaults,
    /// Whether a first write into a folder that is missing or empty also brings `README.md` and `.gittargetignore`. An
    /// adopted folder never gets them.
    pub bootstrap: bool,
    /// What may be written in a kustomize folder beyond documents and entries.
    pub kustomize: crate::kustomize::WriteOptions,
}

impl Policy {
    /// Creates the policy of a target with default settings.
    pub fn new(folder: FolderPath, catalog: impl Into<Arc<TypeCatalog>>) -> Self {
        Self {
            folder,
            prune: PruneMode::default(),
            serialize_namespace: None,
            source_namespaces: BTreeSet::new(),
            placement: Placement::default(),
            applier: None,
            catalog: catalog.into(),
            defaults: Defaults::builtin(),
            bootstrap: false,
            kustomize: crate::kustomize::WriteOptions::default(),
        }
    }
}

/// The Flux or Argo CD object that applies a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Applier {
    /// A Flux `Kustomization`.
    Flux {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// An Argo CD `Application`.
    ArgoCd {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
}

impl Applier {
    /// Parses `KIND/NAMESPACE/NAME`.
    ///
    /// # Errors
    /// Returns a message with the expected format.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let parts: Vec<&str> = text.split('/').collect();
        match parts[..] {
            ["Kustomization", namespace, name] if !namespace.is_empty() && !name.is_empty() => {
                Ok(Self::Flux {
                    namespace: namespace.to_owned(),
                    name: name.to_owned(),
                })
            }
            ["Application", namespace, name] if !namespace.is_empty() && !name.is_empty() => {
                Ok(Self::ArgoCd {
                    namespace: namespace.to_owned(),
                    name: name.to_owned(),
                })
            }
            _ => Err("write Kustomization/NAMESPACE/NAME or Application/NAMESPACE/NAME"),
        }
    }

    /// Whether an object that carries this owner belongs to the applier. Argo CD writes the name alone, or the
    /// namespace before it where applications live in several.
    pub fn owns(&self, owner: &ApplierOwner) -> bool {
        match (self, owner) {
            (
                Self::Flux { namespace, name },
                ApplierOwner::Flux {
                    namespace: of,
                    name: called,
                },
            ) => namespace == of && name == called,
            (Self::ArgoCd { namespace, name }, ApplierOwner::ArgoCd { tracking_id }) => {
                let instance = tracking_id.split(':').next().unwrap_or_default();
                instance == name || instance == format!("{namespace}_{name}")
            }
            (Self::Flux { .. } | Self::ArgoCd { .. }, _) => false,
        }
    }
}

/// When the document of a deleted object is removed.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub enum PruneMode {
    /// Nothing is removed.
    Never,
    /// An observed removal removes the document.
    #[default]
    OnEvent,
    /// Absence from a complete snapshot removes it too.
    Always,
}

impl PruneMode {
    /// Returns the word that the configuration and status use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Never => "Never",
            Self::OnEvent => "OnEvent",
            Self::Always => "Always",
        }
    }
}

/// The purpose of a plan. All modes plan the same way, so a preview matches the real write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// The edits will be committed.
    Apply,
    /// Only the folder is validated; intents are ignored.
    Inspect,
    /// The edits will be shown.
    Preview,
    /// The edits will be shown, with an explanation of each refusal.
    Explain,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_applier_knows_its_objects() {
        let flux = Applier::parse("Kustomization/flux-system/apps").unwrap();
        let argo = Applier::parse("Application/argocd/apps").unwrap();
        let of_flux = |name: &str| ApplierOwner::Flux {
            namespace: "flux-system".to_owned(),
            name: name.to_owned(),
        };
        let of_argo = |instance: &str| ApplierOwner::ArgoCd {
            tracking_id: format!("{instance}:apps/Deployment:team-a/web"),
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
