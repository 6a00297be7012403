//! Objects that are left out: neither written nor treated as missing.

use std::fmt;

use model::capture::NoDocumentReason;
use model::{ApplierOwner, DesiredObject, FolderPath, RefusalCode, RepoPath};
use serde::Serialize;

use super::builds::subtree::Subtree;
use super::outcome::Decision;
use super::pass::Pass;
use kustomize::OpaqueInput;
use kustomize::fidelity::matches_template;

/// Why an object is left out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Omission {
    /// An applier manages it, and does not take it from a document of the folder.
    OtherApplier(ApplierOwner),
    /// It has no document, and may come from an input that is not rendered.
    UnknownOrigin {
        /// The kind of that input.
        input: &'static str,
        /// The file that lists it.
        path: RepoPath,
    },
    /// It is a generation of a hashed object, and not the current one.
    OtherGeneration {
        /// The name of the current one.
        current: String,
    },
    /// It matches a document in this file whose name or namespace has a substitution token.
    TokenInName(RepoPath),
    /// This kustomization generates it from encrypted files.
    EncryptedInput(RepoPath),
    /// Its encrypted document is outside the folder, and cannot be compared with it.
    EncryptedBase {
        /// The file of the document.
        path: RepoPath,
        /// What prevents the comparison, unless that is a missing private key.
        problem: Option<String>,
    },
    /// Its encrypted file in a working copy does not open, for this reason.
    KeyUnavailable(String),
    /// It is a Secret that this kustomization generates, and is absent or not selected. No sweep removes its entry.
    NotApplied(RepoPath),
    /// It has no document, and gets none in a folder that people own.
    NoDocument(NoDocumentReason),
    /// No covered applier deploys to its namespace.
    NoApplication,
    /// It is a Secret that this applier needs in order to read the repository.
    ApplierCredential(ApplierOwner),
}

impl Omission {
    /// Returns the machine-readable reason.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::OtherApplier(_) => "OtherApplier",
            Self::UnknownOrigin { .. } => "UnknownOrigin",
            Self::OtherGeneration { .. } => "OtherGeneration",
            Self::TokenInName(_) => "TokenInName",
            Self::EncryptedInput(_) => "EncryptedInput",
            Self::EncryptedBase { .. } => "EncryptedBase",
            Self::KeyUnavailable(_) => "KeyUnavailable",
            Self::NotApplied(_) => "NotApplied",
            Self::NoDocument(_) => "NoDocument",
            Self::NoApplication => "NoApplication",
            Self::ApplierCredential(_) => RefusalCode::ApplierCredential.as_str(),
        }
    }

    /// Says how to get a change of the object into Git.
    pub fn remedy(&self) -> String {
        match self {
            Self::OtherApplier(owner) => format!("change it where {owner} takes it from"),
            Self::UnknownOrigin { input, .. } => format!(
                "add its document to mirror it; if the {input} makes it, change it in Git or leave it out of the rules"
            ),
            Self::OtherGeneration { current } => format!("change {current} instead"),
            Self::TokenInName(path) => {
                format!("make the change in {path}, or undo it in the cluster")
            }
            Self::EncryptedInput(_) => {
                "change those files with sops, or undo the change in the cluster".to_owned()
            }
            Self::EncryptedBase { path, .. } => {
                format!("change {path} with sops, or undo the change in the cluster")
            }
            Self::KeyUnavailable(_) => "give sops access to a key of the file".to_owned(),
            Self::ApplierCredential(_) => "keep a copy outside of Git".to_owned(),
            Self::NoApplication => "add an application for its namespace in Git".to_owned(),
            Self::NoDocument(NoDocumentReason::RunsOnce) => {
                "add its document in Git, if the applier should run it".to_owned()
            }
            Self::NoDocument(NoDocumentReason::Older) => {
                "import it with `kubectl reverser pull --new`".to_owned()
            }
            Self::NoDocument(NoDocumentReason::Unlisted(entry)) => {
                format!("add {entry:?} to spec.editors")
            }
            Self::NoDocument(NoDocumentReason::Controller | NoDocumentReason::Helm) => {
                "change what creates it, or add its document in Git".to_owned()
            }
            Self::NotApplied(path) => {
                format!("apply the folder, or remove its generator from {path}")
            }
        }
    }

    /// Returns the code and the file for a user's change, unless the object is left out on purpose.
    pub(super) fn reported(&self) -> Option<(RefusalCode, &RepoPath)> {
        match self {
            Self::UnknownOrigin { path, .. } => Some((RefusalCode::UnknownOrigin, path)),
            Self::TokenInName(path) => Some((RefusalCode::TokenInName, path)),
            Self::EncryptedInput(path) => Some((RefusalCode::EncryptedInput, path)),
            Self::EncryptedBase { path, .. } => Some((RefusalCode::EncryptedBase, path)),
            Self::OtherApplier(_)
            | Self::OtherGeneration { .. }
            | Self::KeyUnavailable(_)
            | Self::NotApplied(_)
            | Self::NoApplication
            | Self::ApplierCredential(_)
            | Self::NoDocument(_) => None,
        }
    }
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherApplier(owner) => write!(f, "it is applied by {owner}"),
            Self::UnknownOrigin { input, path } => write!(
                f,
                "it has no document and may come from the {input} in {path}"
            ),
            Self::OtherGeneration { current } => write!(f, "it is another generation of {current}"),
            Self::TokenInName(path) => write!(
                f,
                "it matches a document in {path} whose name or namespace has a substitution token"
            ),
            Self::EncryptedInput(path) => write!(
                f,
                "{path} generates it from encrypted files, so it cannot be compared"
            ),
            Self::EncryptedBase { path, problem } => {
                write!(f, "{path} is outside the folder, and cannot be compared")?;
                match problem {
                    Some(problem) => write!(f, ": {problem}"),
                    None => write!(f, " without its private key"),
                }
            }
            Self::KeyUnavailable(why) => write!(
                f,
                "its file cannot be compared without the private key: {why}"
            ),
            Self::NoDocument(cause) => write!(f, "it has no document, and {cause}"),
            Self::ApplierCredential(owner) => write!(
                f,
                "it is a decryption key or a Git credential that {owner} may need to read the repository"
            ),
            Self::NoApplication => write!(f, "no covered application is in its namespace"),
            Self::NotApplied(path) => write!(
                f,
                "{path} generates it, but it is not in the cluster or not selected"
            ),
        }
    }
}

impl<'a> Pass<'a, '_> {
    /// Leaves out an object without a document if the folder may make it in a way that we cannot see.
    pub(super) fn leave_out_unknown(&self, object: &DesiredObject) -> Option<Decision> {
        let (id, kind) = (object.id(), &object.served().kind);
        if self.folder.contains(id) {
            return None;
        }
        if self.policy.kustomize.keep_substitutions {
            let mut templates = self
                .templates
                .get_or_init(|| self.folder.templates())
                .iter();
            let found = templates.find(|template| {
                let mut namespaces = template.namespace.zip(id.namespace.as_ref()).into_iter();
                template.group == &*id.type_id.group
                    && template.kind == kind
                    && matches_template(template.name, id.name.as_str())
                    && namespaces.all(|(template, live)| matches_template(template, live.as_str()))
            });
            if let Some(template) = found {
                let why = Omission::TokenInName(template.path.clone());
                return Some(Decision::LeftOut { why });
            }
        }
        // A document without a namespace is the likelier origin, and its refusal names the remedy.
        let input = self
            .opaque_input_of(object)
            .filter(|_| self.folder.unresolved(id, kind).is_none())?;
        let why = Omission::UnknownOrigin {
            input: input.kind.as_str(),
            path: input.at.path.clone(),
        };
        Some(Decision::LeftOut { why })
    }

    /// Returns an input that is not rendered and could deploy an object. For a mirror, every such input could.
    fn opaque_input_of(&self, object: &DesiredObject) -> Option<&'a OpaqueInput> {
        let (folder, id) = (self.folder, object.id());
        let is_applied_there = |root: &FolderPath| {
            let Some(applications) = self.policy.applications() else {
                return !folder.is_unapplied_build(root);
            };
            let appliers = folder.appliers().of_kustomization(root);
            appliers.iter().any(|(applier, _)| {
                applications.could_deploy(&applier.reach.build.owner, id, object.applier())
            })
        };

        let is_new = self.policy.takes_all_routes() && object.is_new_to_appliers();
        folder.builds().iter().find_map(|(root, build)| {
            let inputs = &build.render.unrendered.inputs;
            let first = inputs.first()?;
            match &id.namespace {
                _ if !self.policy.is_owned() => Some(first),
                _ if is_new && inputs.iter().all(|input| input.kind.is_remote()) => None,
                _ if !is_applied_there(root) => None,
                Some(namespace) if object.applier().is_none() => {
                    Subtree::of(folder, root, namespace, self.policy)?.opaque_input()
                }
                _ => Some(first),
            }
        })
    }
}
