//! The settings of a target that affect planning.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use deployed::{ChartRenderer, Index, OwnSources, Permission, Readers};
use kustomize::PatchMode;
use model::applications::{Applications, IndexKey, index_key};
use model::live_appliers::LiveAppliers;
use model::{ApplierBuild, FileTree, ReadError};
use model::{FolderPath, Millis, Namespace, Sharing};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::folder::{TypeCatalog, Usage};
use crate::placement::Placement;
use crate::plan::{Affinity, Defaults, LiveGenerations};

/// A target's write settings. Create it with [`Policy::new`] and then set fields, since new settings may be added.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Policy {
    /// The folder that is written; nothing outside it ever is, apart from `inputs_beside`.
    pub folder: FolderPath,
    /// The files of a working copy that its build reads outside of the folder. They are edited if nobody else reads them.
    pub inputs_beside: BTreeSet<model::RepoPath>,
    /// When documents of deleted objects are removed.
    pub prune: PruneMode,
    /// The wall time of the write. Without it, [`PruneMode::Created`] marks and removes nothing.
    pub now: Option<Millis>,
    /// Whether documents carry their namespace; unset decides for each document.
    pub serialize_namespace: Option<bool>,
    /// The namespace of documents without one, in a folder whose other documents keep theirs.
    pub default_namespace: Option<Namespace>,
    /// The namespaces that feed the folder beside those of the batch; `None` represents all of them. They count where
    /// documents carry none.
    pub source_namespaces: BTreeSet<Option<Namespace>>,
    /// Where documents of new objects go.
    pub placement: Placement,
    /// Set if people own the folder: it is shared with an applier, or only edits are captured.
    pub sharing: Option<Sharing>,
    /// The builds that deploy a working copy, in place of those of `sharing`.
    pub deployed_by: Option<Vec<ApplierBuild>>,
    /// The deployments of the planned commit. Without them, a plan finds those that need no run of Helm.
    pub readers: Option<Readers>,
    /// What has been read of the repository for them.
    pub index: Index,
    /// Which sources in the documents of appliers have the files of this branch.
    pub sources: Arc<OwnSources>,
    /// Whether people own the folder and it has existed, so that its absence is their decision.
    pub must_exist: bool,
    /// Set by `diff` and `pull`: people own the folder, and upserts are listed objects, not events.
    pub is_working_copy: bool,
    /// Whether edits of chart output become values, so that charts and values files do not refuse the folder.
    pub edits_helm_values: bool,
    /// Which changes are captured.
    pub capture: Arc<model::Capture>,
    /// The kinds that documents can be joined with.
    pub catalog: Arc<TypeCatalog>,
    /// The values that the API server fills in by itself.
    pub defaults: Defaults,
    /// Whether a first write into a folder that is missing or empty also brings `README.md` and `.gittargetignore`. An
    /// adopted folder never gets them, and neither does one that people own.
    pub bootstrap: bool,
    /// What may be written in a kustomize folder beyond documents and entries.
    pub kustomize: kustomize::WriteOptions,
    /// What the cluster has of hashed ConfigMaps, beyond the objects of the batch.
    pub live: LiveGenerations,
    /// The public keys in the appliers' decryption Secrets, as far as those were read.
    pub applier_keys: BTreeMap<model::ResourceId, BTreeSet<sops::Recipient>>,
    /// For each new object, the releases in its namespace, and what connects it with their output.
    pub release_affinities: BTreeMap<model::ResourceId, Vec<(model::ApplierOwner, Affinity)>>,
    /// The commits that edits yield to where the rule for conflicts cannot see them.
    pub unseen_commits: super::UnseenCommits,
    /// What the render of an earlier plan of the batch has rejected.
    pub rejected: super::Rejected,
}

impl Policy {
    /// Creates the policy of a target with default settings.
    pub fn new(folder: FolderPath, catalog: impl Into<Arc<TypeCatalog>>) -> Self {
        Self {
            folder,
            inputs_beside: BTreeSet::new(),
            prune: PruneMode::default(),
            now: None,
            serialize_namespace: None,
            default_namespace: None,
            source_namespaces: BTreeSet::new(),
            placement: Placement::default(),
            sharing: None,
            deployed_by: None,
            readers: None,
            index: Index::default(),
            sources: Arc::default(),
            must_exist: false,
            is_working_copy: false,
            edits_helm_values: false,
            capture: Arc::default(),
            catalog: catalog.into(),
            defaults: Defaults::builtin(),
            bootstrap: false,
            kustomize: kustomize::WriteOptions::default(),
            live: LiveGenerations::default(),
            applier_keys: BTreeMap::new(),
            release_affinities: BTreeMap::new(),
            unseen_commits: super::UnseenCommits::default(),
            rejected: super::Rejected::default(),
        }
    }

    /// Returns how the folder is read.
    pub fn usage(&self) -> Usage {
        Usage {
            is_owned: self.is_owned(),
            skips_other_files: self.follows_owner() || self.edits_helm_values,
            accepts_charts: self.edits_helm_values,
            skips_links: self.is_working_copy,
            applied: self.applier_builds().to_vec(),
            applications: self
                .sharing
                .as_ref()
                .and_then(|sharing| sharing.applications.clone()),
        }
    }

    /// Whether an existing file is within the limits of a write.
    pub fn may_edit(&self, file: &model::RepoPath) -> bool {
        self.folder.contains(file) || self.inputs_beside.contains(file)
    }

    /// Returns what a target with `spec.appliers` covers.
    pub fn applications(&self) -> Option<&Applications> {
        self.sharing.as_ref()?.applications.as_deref()
    }

    /// Whether a fresh edit yields to a commit of its field, as a late one does.
    pub fn yields_to_commits(&self) -> bool {
        self.sharing
            .as_ref()
            .is_some_and(|sharing| sharing.keeps_live)
    }

    /// Whether an edit may also go to the settings of its applier, or to a template. A person reviews a working copy.
    pub fn takes_all_routes(&self) -> bool {
        let live = self.applications().and_then(|it| it.live.as_ref());
        self.is_working_copy || live.is_some_and(|it| it.takes_all_routes)
    }

    pub fn index_key(&self) -> IndexKey {
        index_key(&self.folder, self.applications())
    }

    /// Whether people own the folder, as opposed to a mirror.
    pub fn is_owned(&self) -> bool {
        self.sharing.is_some() || self.is_working_copy
    }

    /// Whether `sharedFiles: Edit` opens a base of other deployments only for what no override can hold.
    pub fn edits_base_as_last_resort(&self) -> bool {
        let options = &self.kustomize;
        self.is_owned() && options.edit_shared_files && options.patches == PatchMode::Author
    }

    pub fn permission(&self) -> Permission {
        Permission {
            covers_appliers: self.applications().is_some(),
            edits_shared_files: self.kustomize.edit_shared_files,
            prefers_override: self.edits_base_as_last_resort(),
        }
    }

    /// Whether it matters to a plan who else reads a file.
    pub fn needs_readers(&self) -> bool {
        self.is_owned() || self.edits_helm_values || self.kustomize.patches == PatchMode::Author
    }

    /// Returns the deployments of a commit. `helm` renders the charts that give appliers.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn find_readers(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut dyn ChartRenderer>,
    ) -> Result<Readers, ReadError> {
        if let Some(readers) = &self.readers {
            return Ok(readers.clone());
        }
        let listed = self.applications().and_then(|it| it.live.clone());
        let live = listed.unwrap_or_else(|| {
            let others = self
                .applications()
                .into_iter()
                .flat_map(|it| &it.other_builds);
            Arc::new(LiveAppliers {
                builds: self
                    .applier_builds()
                    .iter()
                    .chain(others)
                    .cloned()
                    .collect(),
                ..LiveAppliers::default()
            })
        });
        self.index.readers(tree, &live, &self.sources, helm)
    }

    /// Whether other files are skipped, and new documents look like those that people write.
    pub(crate) fn follows_owner(&self) -> bool {
        self.capture.edits_only || self.is_working_copy
    }

    pub(crate) fn applier_builds(&self) -> &[ApplierBuild] {
        let shared = self
            .sharing
            .as_ref()
            .map(|sharing| sharing.builds.as_slice());
        self.deployed_by.as_deref().or(shared).unwrap_or_default()
    }

    /// Returns the report for a folder that a commit has removed.
    pub fn removed_folder(&self, files: &model::Files) -> Option<model::Refusal> {
        let is_missing = self
            .folder
            .as_repo_path()
            .is_some_and(|path| !files.is_folder(path));
        (self.must_exist && is_missing).then(|| super::refuse::removed_folder(&self.folder))
    }

    /// Whether the `${…}` tokens of an object are patterns.
    pub(crate) fn keeps_tokens_of(&self, object: &Value) -> bool {
        self.kustomize.keep_substitutions && !super::appliers::substitution::is_exempt(object)
    }

    /// Whether the target's settings or its applier say that tokens are substituted.
    pub(crate) fn is_substituted(&self) -> bool {
        self.kustomize.keep_substitutions || self.sharing.as_ref().is_some_and(|it| it.substitutes)
    }
}

/// When the document of a deleted object is removed. Each mode removes more than the one before it.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub enum PruneMode {
    /// Nothing is removed.
    Never,
    /// An observed removal removes a document that was added in this mode, for seven days.
    Created,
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
            Self::Created => "Created",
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
