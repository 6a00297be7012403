//! Decides whether an applier deploys to the source cluster. The operator and all commands ask here. Pure.

use deployed::Deployment;
use model::ApplierOwner;

/// How appliers name the source cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterNames {
    /// Whether they run in another cluster.
    pub has_hub: bool,
    /// Names and servers of destinations, and kubeConfig Secrets.
    pub names: Vec<String>,
}

impl ClusterNames {
    /// Returns whether a deployment goes to the source cluster.
    pub fn contains(&self, deployment: &Deployment) -> bool {
        let Some(remote) = deployment.remote_cluster.as_deref() else {
            return !self.has_hub;
        };
        self.names
            .iter()
            .any(|name| name == remote || Some(name.as_str()) == short_name(deployment))
    }

    /// Returns the destination of a deployment if it is not known as the source cluster, but could be it.
    ///
    /// A hub exists to deploy to other clusters, and has one name and one server for each. So there only a spelling
    /// that `names` lacks leaves a doubt.
    pub fn in_doubt<'d>(&self, deployment: &'d Deployment) -> Option<&'d str> {
        let destination = short_name(deployment).filter(|_| !self.contains(deployment))?;
        let is_spelled_alike = |name: &String| is_server(name) == is_server(destination);
        let is_another = self.has_hub && self.names.iter().any(is_spelled_alike);
        (!is_another).then_some(destination)
    }

    /// Adds the names that it lacks.
    pub fn extend(&mut self, names: impl IntoIterator<Item = String>) {
        for name in names {
            if !self.names.contains(&name) {
                self.names.push(name);
            }
        }
    }
}

/// Returns why the appliers of a destination [in doubt](ClusterNames::in_doubt) are left out, and the remedy.
pub fn unknown_destination(destination: &str) -> String {
    // Whoever creates an applier chooses this text, and an administrator may paste the command.
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.:/".contains(letter);
    let word = match destination.chars().all(is_plain) {
        true => destination,
        false => "NAME",
    };
    format!(
        "it deploys to {destination:?}, which is not known as this cluster. Only if it is this cluster, run init --apply --applier-cluster={word} (spec.appliers.cluster)"
    )
}

/// Returns the destination as `--applier-cluster` takes it: a kubeConfig Secret goes without its namespace.
fn short_name(deployment: &Deployment) -> Option<&str> {
    let remote = deployment.remote_cluster.as_deref()?;
    match deployment.owner {
        ApplierOwner::Flux { .. } => remote.split_once('/').map(|(_, name)| name),
        _ => Some(remote),
    }
}

fn is_server(destination: &str) -> bool {
    destination.contains("://")
}
