//! Assigns each entry of a folder exactly one role.

use model::FileEntry;

use kustomize::parse::FILE_NAMES;

/// The role of an entry in the folder. The first that matches applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// The folder's `.gittargetignore`.
    IgnoreRules,
    /// A `.gittargetignore` below the folder's root, where it has no effect.
    MisplacedIgnoreRules,
    /// A kustomization.
    Kustomization,
    /// The SOPS configuration.
    SopsConfig,
    /// YAML that may hold managed documents.
    Candidate,
    /// JSON, which is managed if it holds Kubernetes objects and left alone otherwise.
    Json,
    /// A symbolic link where content is expected.
    Link,
    /// A submodule.
    Submodule,
    /// Anything else: left alone, never a reason to refuse.
    Passenger,
}

/// How the folder's builds use a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Part {
    /// Not used: its documents represent objects as written.
    #[default]
    Alone,
    /// A resource: its documents represent the objects rendered from them.
    Built,
    /// A patch or another input that is no manifest. It is not mirrored.
    Input,
}

/// Returns the role of an entry, by its path below the folder.
pub(crate) fn role(below: &str, entry: &FileEntry) -> Role {
    let name = below.rsplit('/').next().unwrap_or(below);
    match entry {
        FileEntry::Submodule => return Role::Submodule,
        FileEntry::Symlink if is_opaque_link(name) => return Role::Link,
        FileEntry::Symlink => return Role::Passenger,
        FileEntry::Regular { .. } => {}
    }
    match name {
        ".gittargetignore" if below == name => Role::IgnoreRules,
        ".gittargetignore" => Role::MisplacedIgnoreRules,
        _ if is_kustomization(name) => Role::Kustomization,
        ".sops.yaml" => Role::SopsConfig,
        _ if is_yaml(name) => Role::Candidate,
        _ if yaml::encoding::is_json_name(name) => Role::Json,
        _ => Role::Passenger,
    }
}

/// Whether no ignore rule can hide a file of this name.
pub(crate) fn cannot_be_hidden(name: &str) -> bool {
    matches!(name, "README.md" | ".sops.yaml") || is_kustomization(name)
}

/// Whether a file name is a kustomization's.
pub(crate) fn is_kustomization(name: &str) -> bool {
    FILE_NAMES.contains(&name)
}

/// Whether a file name has a YAML extension.
pub(crate) fn is_yaml(name: &str) -> bool {
    name.ends_with(".yaml") || name.ends_with(".yml")
}

/// Whether a link may hide manifests: one with a YAML name does, and one without any extension may lead to a folder,
/// which the tree alone does not tell. What people commonly link without an extension is let through.
fn is_opaque_link(name: &str) -> bool {
    const COMMON: [&str; 4] = ["LICENSE", "LICENCE", "COPYING", "NOTICE"];
    is_yaml(name) || (!name.contains('.') && !COMMON.contains(&name))
}
