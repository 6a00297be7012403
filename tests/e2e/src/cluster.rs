//! The interface between a test environment and its cluster, local or external.

use std::time::Duration;

use anyhow::Result;
use testkit::{ControlPlane, Kubeconfig, Kubectl, Person};

/// Lifetime of the operator's token; longer than any demo session.
const TOKEN_LIFETIME: Duration = Duration::from_secs(86_400);

/// A cluster that can issue kubeconfigs.
pub trait Cluster {
    /// Returns the administrator's kubeconfig.
    fn administrator(&self) -> &Kubeconfig;

    /// Returns kubectl for the user of that kubeconfig.
    fn kubectl_of(&self, kubeconfig: &Kubeconfig) -> Result<Kubectl>;

    /// Writes a kubeconfig of a ServiceAccount, which has to exist.
    fn service_account_user(&self, namespace: &str, service_account: &str) -> Result<Kubeconfig>;

    /// Writes a kubeconfig of a user without permissions.
    fn unprivileged_user(&self, name: &str) -> Result<Kubeconfig>;
}

impl Cluster for ControlPlane {
    fn administrator(&self) -> &Kubeconfig {
        self.admin()
    }

    fn kubectl_of(&self, kubeconfig: &Kubeconfig) -> Result<Kubectl> {
        self.kubectl(kubeconfig)
    }

    fn service_account_user(&self, namespace: &str, service_account: &str) -> Result<Kubeconfig> {
        self.service_account(namespace, service_account, Some(TOKEN_LIFETIME))
    }

    fn unprivileged_user(&self, name: &str) -> Result<Kubeconfig> {
        self.person(&Person::named(name))
    }
}

impl<C: Cluster> Cluster for &C {
    fn administrator(&self) -> &Kubeconfig {
        (**self).administrator()
    }

    fn kubectl_of(&self, kubeconfig: &Kubeconfig) -> Result<Kubectl> {
        (**self).kubectl_of(kubeconfig)
    }

    fn service_account_user(&self, namespace: &str, service_account: &str) -> Result<Kubeconfig> {
        (**self).service_account_user(namespace, service_account)
    }

    fn unprivileged_user(&self, name: &str) -> Result<Kubeconfig> {
        (**self).unprivileged_user(name)
    }
}
