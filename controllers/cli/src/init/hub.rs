//! Prints the role that the operator needs in a management cluster.

use super::configuration::Configuration;
use super::script::{Script, quote};

const ROLE: &str = "gitops-reverser";

/// These are comments, because they are for another cluster.
pub(super) fn note_role(configuration: &Configuration, script: &mut Script) {
    let Some(hub) = configuration.hub.as_ref().filter(|hub| hub.has_argocd) else {
        return;
    };

    script.note(&format!(
        "In the management cluster, the USER of KubeProvider {} needs this role:",
        hub.provider
    ));
    for namespace in hub.namespaces.iter().map(|name| quote(name)) {
        script.comment(&format!("  kubectl -n {namespace} create role {ROLE} --verb=get,list --resource=applications.argoproj.io,applicationsets.argoproj.io"));
        script.comment(&format!(
            "  kubectl -n {namespace} create rolebinding {ROLE} --role={ROLE} --user=USER"
        ));
    }
    script.comment("With the verb patch on Applications, a commit is deployed at once instead of at Argo CD's next poll. That is optional, because it also lets the operator redirect any Application there.");
}
