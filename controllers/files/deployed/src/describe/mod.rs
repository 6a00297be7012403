//! Turns the spec of an applier into the description of each path that it deploys.

pub(crate) mod argocd;
mod artifact;
mod flux;
mod renderer;

use model::{ApplierBuild, ApplierOwner, FolderPath};

pub use self::flux::FluxSource;
pub use self::renderer::Renderer;
use crate::Source;

/// One source of a Kustomization or an Application.
#[derive(Debug, Clone, PartialEq)]
pub struct Deployment {
    pub owner: ApplierOwner,
    /// `None` unless it is known to read a Git repository.
    pub source: Option<Source>,
    /// The index among an Application's `spec.sources`.
    pub index: Option<usize>,
    /// The build, or why no directory of a repository is known to have its files.
    pub build: Result<ApplierBuild, &'static str>,
    /// The name, server or kubeconfig of its cluster, unless it applies to the one that it runs in.
    pub remote_cluster: Option<String>,
    /// Set if its files are the output of another tool.
    pub renderer: Option<Renderer>,
    /// Whether it substitutes `${…}` tokens.
    pub substitutes: bool,
    /// Whether it decrypts SOPS files, which may be of any kind.
    pub decrypts: bool,
    /// Whether an Argo CD plugin renders it, which may fill in secrets.
    pub has_plugin: bool,
    /// Whether Argo CD reports a directory or a kustomization. It reports no type while it cannot render the source.
    pub has_plain_type: bool,
}

const OUTSIDE: &str = "its path leaves the repository";

fn add_components(build: &mut ApplierBuild, components: &[String]) {
    for component in components {
        let is_remote = component.contains([':', '?', '@']) || component.contains("//");
        match build.path.resolve(component).filter(|_| !is_remote) {
            Some(folder) => build.components.push(folder),
            None => build.unmodelled = Some("a component outside of the repository".to_owned()),
        }
    }
}

fn directory(path: &str) -> Result<FolderPath, &'static str> {
    FolderPath::root().resolve(path).ok_or(OUTSIDE)
}

/// Returns the text that a selector stands for. A pattern may select anything.
fn literal(selector: &str) -> Option<String> {
    let is_literal = selector
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-.:".contains(letter));
    is_literal.then(|| selector.to_owned())
}

/// Returns the keys of a JSON pointer, without its list indexes.
fn pointer_keys(pointer: &str) -> Vec<String> {
    let keys = pointer
        .split('/')
        .skip(1)
        .filter(|key| !key.is_empty() && key.parse::<usize>().is_err());
    keys.map(|key| key.replace("~1", "/").replace("~0", "~"))
        .collect()
}
