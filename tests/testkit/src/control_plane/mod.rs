//! A real Kubernetes control plane on loopback: etcd, the API server and, optionally, the controllers. Pods never run.
//!
//! RBAC and the aggregation layer are on. Each control plane has its own CAs and ports, so several can run at once.

mod audit;
mod front_proxy;
mod pool;
mod processes;
mod store;
mod users;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use self::audit::Audit;
pub use self::audit::AuditWebhook;
pub use self::front_proxy::{ALLOWED_NAME, FrontProxy};
use self::processes::{ApiServer, Etcd};
pub use self::users::Person;
use self::users::Registry;
use crate::kubeconfig::{Endpoint, Kubeconfig, certificate_user, token_user};
use crate::kubectl::Kubectl;
use crate::pki::{self, Authority, CertifiedKey};
use crate::tools::{Tool, Tools};
use crate::workbench::{Process, Workbench};

/// Which controllers run beside the API server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Controllers {
    /// No controllers: the roles `view`, `edit` and `admin` are empty, and namespace deletion never finishes.
    #[default]
    None,
    /// Those of namespaces, garbage collection, quota, service accounts, endpoints and aggregated
    /// roles.
    Cluster,
    /// The same, and those of workloads.
    ClusterAndWorkloads,
}

/// Builder for a [`ControlPlane`].
#[derive(Clone, Debug, Default)]
pub struct ControlPlaneBuilder {
    controllers: Controllers,
    audit: Audit,
    api_server_flags: Vec<String>,
    is_pinned: bool,
    is_shared: bool,
}

impl ControlPlaneBuilder {
    /// Reuses a control plane that an earlier test has released, provided that no other option is set. It may have our
    /// CRDs already. A test that changes them or a built-in object must start its own.
    #[must_use]
    pub fn shared(mut self) -> Self {
        self.is_shared = true;
        self
    }

    /// Runs controllers too.
    #[must_use]
    pub fn controllers(mut self, controllers: Controllers) -> Self {
        self.controllers = controllers;
        self
    }

    /// Records audit events in a file, for [`ControlPlane::audit_events`].
    #[must_use]
    pub fn audit_log(mut self) -> Self {
        self.audit.log = true;
        self
    }

    /// Sends audit events to a receiver.
    #[must_use]
    pub fn audit_webhook(mut self, webhook: AuditWebhook) -> Self {
        self.audit.webhook = Some(webhook);
        self
    }

    /// Replaces the audit policy, which otherwise records the metadata of every request.
    #[must_use]
    pub fn audit_policy(mut self, policy: Value) -> Self {
        self.audit.policy = Some(policy);
        self
    }

    /// Adds a flag to the API server, such as `--event-ttl=1m`.
    #[must_use]
    pub fn api_server_flag(mut self, flag: &str) -> Self {
        self.api_server_flags.push(flag.to_owned());
        self
    }

    /// Builds the pinned Kubernetes from source even if a ready-made one fits, for output that is committed.
    #[must_use]
    pub fn pinned(mut self) -> Self {
        self.is_pinned = true;
        self
    }

    /// Builds the binaries that are missing, starts them, and waits until the API server is ready.
    pub fn start(self) -> Result<ControlPlane> {
        let has_options = self.controllers != Controllers::None
            || self.audit.log
            || self.audit.webhook.is_some()
            || !self.api_server_flags.is_empty()
            || self.is_pinned;
        // The logs of a shared control plane are removed when the process ends.
        let keeps_logs = std::env::var_os(crate::workbench::KEEP).is_some();
        if self.is_shared && !has_options && !keeps_logs {
            return pool::acquire();
        }
        let mut wanted = vec![Tool::Etcd, Tool::KubeApiserver, Tool::Kubectl];
        if self.controllers != Controllers::None {
            wanted.push(Tool::KubeControllerManager);
        }
        let tools = if self.is_pinned {
            Tools::pinned(&wanted)?
        } else {
            Tools::ensure(&wanted)?
        };
        let workbench = Workbench::new("control-plane")?;
        let registry = Registry::start()?;
        let pki = Pki::new(&workbench)?;
        let front_proxy = FrontProxy::new(&workbench)?;

        let mut flags = front_proxy.flags();
        flags.extend(self.audit.flags(&workbench)?);
        flags.extend(users::flags(&workbench, &registry)?);
        flags.extend(self.api_server_flags);

        let etcd = Etcd::start(&tools, &workbench)?;
        let api_server = ApiServer::start(&tools, &workbench, &pki, &etcd, flags)?;
        let controller_manager = match self.controllers {
            Controllers::None => None,
            wanted => {
                let user = pki
                    .client
                    .issue_client("system:kube-controller-manager", None)?;
                let kubeconfig = write_kubeconfig(
                    &workbench,
                    "controller-manager",
                    &api_server,
                    &pki,
                    certificate_user(&user),
                )?;
                Some(processes::start_controllers(
                    &tools,
                    &workbench,
                    &pki,
                    &kubeconfig,
                    wanted,
                )?)
            }
        };
        Ok(ControlPlane(Arc::new(Servers {
            admin: api_server.admin().clone(),
            controller_manager,
            api_server: Mutex::new(api_server),
            etcd: Mutex::new(etcd),
            registry,
            front_proxy,
            pki,
            tools,
            workbench,
        })))
    }
}

/// A running control plane, which is stopped and removed when this value is dropped, unless it is shared.
///
/// When the drop happens because a test failed, the directory with the logs stays and its path is
/// printed; `TESTKIT_KEEP=1` keeps it always.
#[derive(Debug)]
pub struct ControlPlane(Arc<Servers>);

#[derive(Debug)]
struct Servers {
    // The order of the fields is the order in which the processes are stopped.
    controller_manager: Option<Process>,
    api_server: Mutex<ApiServer>,
    etcd: Mutex<Etcd>,
    registry: Registry,
    admin: Kubeconfig,
    front_proxy: FrontProxy,
    pki: Pki,
    tools: Tools,
    workbench: Workbench,
}

impl ControlPlane {
    /// Starts a control plane without controllers and without audit.
    pub fn start() -> Result<Self> {
        Self::builder().start()
    }

    /// Returns a builder with those defaults.
    pub fn builder() -> ControlPlaneBuilder {
        ControlPlaneBuilder::default()
    }

    /// Returns the address of the API server.
    pub fn url(&self) -> String {
        self.lock_api_server().url().to_owned()
    }

    /// Returns the authority of the API server's certificate as PEM.
    pub fn serving_authority(&self) -> String {
        self.0.pki.serving.certificate()
    }

    /// Returns the authority of client certificates, which can issue more of them.
    pub fn client_authority(&self) -> &Authority {
        &self.0.pki.client
    }

    /// Returns the front proxy's CA and client certificate.
    pub fn front_proxy(&self) -> &FrontProxy {
        &self.0.front_proxy
    }

    /// Returns the kubeconfig of a member of `system:masters`.
    pub fn admin(&self) -> &Kubeconfig {
        &self.0.admin
    }

    /// Writes a kubeconfig with a token that authenticates as the person, including `extra`.
    pub fn person(&self, person: &Person) -> Result<Kubeconfig> {
        let token = self.0.registry.issue(person);
        self.write_kubeconfig(person.name(), token_user(&token))
    }

    /// Writes a kubeconfig with any bearer token.
    pub fn bearer(&self, token: &str) -> Result<Kubeconfig> {
        self.write_kubeconfig("bearer", token_user(token))
    }

    /// Writes a kubeconfig in which the administrator impersonates the person.
    pub fn impersonating(&self, person: &Person) -> Result<Kubeconfig> {
        let admin = self.0.pki.issue_admin()?;
        let mut user = certificate_user(&admin);
        person.impersonate(&mut user);
        self.write_kubeconfig(&format!("as-{}", person.name()), user)
    }

    /// Writes a kubeconfig with a client certificate for that user and group.
    pub fn certificate_user(&self, user: &str, group: Option<&str>) -> Result<Kubeconfig> {
        let keys = self.0.pki.client.issue_client(user, group)?;
        self.write_kubeconfig(&format!("certificate-{user}"), certificate_user(&keys))
    }

    /// Writes a kubeconfig with a token of a service account, which has to exist.
    pub fn service_account(
        &self,
        namespace: &str,
        name: &str,
        lifetime: Option<Duration>,
    ) -> Result<Kubeconfig> {
        let token = self.service_account_token(namespace, name, lifetime)?;
        self.write_kubeconfig(&format!("sa-{namespace}-{name}"), token_user(&token))
    }

    /// Requests a token of a service account; without a lifetime it is valid for an hour.
    pub fn service_account_token(
        &self,
        namespace: &str,
        name: &str,
        lifetime: Option<Duration>,
    ) -> Result<String> {
        let path = format!("/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token");
        let request = json!({"spec": {"expirationSeconds": lifetime.map(|it| it.as_secs())}});
        let issued = self.as_admin()?.create_raw(&path, &request)?;
        let token = issued["status"]["token"].as_str();
        Ok(token.context("the API server issued no token")?.to_owned())
    }

    /// Returns kubectl for the user of that kubeconfig.
    pub fn kubectl(&self, kubeconfig: &Kubeconfig) -> Result<Kubectl> {
        let program = self.0.tools.path(Tool::Kubectl)?;
        Ok(Kubectl::new(
            program,
            kubeconfig,
            self.0.workbench.path("home"),
        ))
    }

    /// Returns kubectl for the administrator.
    pub fn as_admin(&self) -> Result<Kubectl> {
        self.kubectl(&self.0.admin)
    }

    /// Returns the audit events recorded so far, if [`ControlPlaneBuilder::audit_log`] was asked
    /// for.
    pub fn audit_events(&self) -> Result<Vec<Value>> {
        audit::read_log(&audit::log_path(&self.0.workbench))
    }

    /// Writes an object directly to etcd, bypassing validation, admission and field management.
    ///
    /// `path` is the key below `/registry`, such as `deployments/default/web`.
    pub fn write_to_etcd(&self, path: &str, object: &Value) -> Result<()> {
        store::put(
            self.lock_etcd().port(),
            &format!("/registry/{path}"),
            object.to_string().as_bytes(),
        )
    }

    /// Kills the API server, which ends every connection to it.
    pub fn stop_api_server(&self) {
        pool::retire(self);
        self.lock_api_server().stop();
    }

    /// Starts the API server again, at the same address, and waits until it is ready.
    pub fn restart_api_server(&self) -> Result<()> {
        self.lock_api_server()
            .restart(&self.0.tools, &self.0.workbench)
    }

    /// Stops the API server and etcd, passes etcd's data directory to `change`, and starts both again.
    pub fn restart_etcd(&mut self, change: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
        self.stop_api_server();
        self.lock_etcd()
            .restart(&self.0.tools, &self.0.workbench, change)?;
        self.restart_api_server()
    }

    /// Returns the directory with the logs, the keys and the kubeconfigs.
    pub fn folder(&self) -> &Path {
        self.0.workbench.folder()
    }

    /// Returns kubectl's home directory, which contains its cache.
    pub fn home(&self) -> PathBuf {
        self.0.workbench.path("home")
    }

    /// Returns the process ids of the processes.
    pub fn process_ids(&self) -> Vec<u32> {
        let mut ids = vec![self.lock_etcd().id(), self.lock_api_server().id()];
        ids.extend(self.0.controller_manager.as_ref().map(Process::id));
        ids
    }

    fn write_kubeconfig(&self, name: &str, user: Value) -> Result<Kubeconfig> {
        write_kubeconfig(
            &self.0.workbench,
            name,
            &self.lock_api_server(),
            &self.0.pki,
            user,
        )
    }

    fn lock_etcd(&self) -> MutexGuard<'_, Etcd> {
        self.0.etcd.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_api_server(&self) -> MutexGuard<'_, ApiServer> {
        self.0
            .api_server
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ControlPlane {
    fn drop(&mut self) {
        if std::thread::panicking() {
            pool::retire(self);
        }
    }
}

fn write_kubeconfig(
    workbench: &Workbench,
    name: &str,
    api_server: &ApiServer,
    pki: &Pki,
    user: Value,
) -> Result<Kubeconfig> {
    let authority = pki.serving.certificate();
    let endpoint = Endpoint {
        url: api_server.url(),
        authority: Some(&authority),
    };
    let file_name = name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '-', "_");
    // Two people may have the same name, and one person two tokens.
    let unique = format!("{file_name}-{:08x}.kubeconfig", rand::random::<u32>());
    Kubeconfig::write(workbench.path("kubeconfigs").join(unique), &endpoint, user)
}

/// The authorities and keys of one control plane, except those of the front proxy.
#[derive(Debug)]
struct Pki {
    serving: Authority,
    serving_path: PathBuf,
    client: Authority,
    client_path: PathBuf,
    certificate_path: PathBuf,
    key_path: PathBuf,
    service_account_key_path: PathBuf,
    service_account_public_key_path: PathBuf,
}

impl Pki {
    fn new(workbench: &Workbench) -> Result<Self> {
        let serving = Authority::new("serving-ca")?;
        let client = Authority::new("client-ca")?;
        let server = serving.issue_server(&[
            "localhost",
            "127.0.0.1",
            "10.0.0.1",
            "kubernetes",
            "kubernetes.default",
            "kubernetes.default.svc",
        ])?;
        let service_account_key = pki::generate_key()?;
        Ok(Self {
            serving_path: workbench.write("serving-ca.crt", serving.certificate())?,
            client_path: workbench.write("client-ca.crt", client.certificate())?,
            certificate_path: workbench.write("api-server.crt", server.certificate)?,
            key_path: workbench.write("api-server.key", server.key)?,
            service_account_key_path: workbench
                .write("service-account.key", service_account_key.serialize_pem())?,
            service_account_public_key_path: workbench
                .write("service-account.pub", service_account_key.public_key_pem())?,
            serving,
            client,
        })
    }

    fn issue_admin(&self) -> Result<CertifiedKey> {
        self.client
            .issue_client("administrator", Some("system:masters"))
            .context("cannot issue the administrator's certificate")
    }
}
