//! The fixtures shared by one suite: control plane, Git server, applier and operator.
//!
//! A suite lives in a `static` and is never dropped; its processes are killed when the test process ends.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use anyhow::{Result, ensure};
use e2e::attribution::AuditSetup;
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, TestEnv};
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::json;
use testkit::admission::Admission;
use testkit::{ControlPlane, Controllers, ports, wait};

use super::Applier;
use super::client::{Client, Resource};
use crate::push_receiver;

const RECEIVER: &str = "generic-hmac";

/// The resources whose updates can be paused, besides namespaces.
const PAUSABLE: [&str; 5] = [
    "gitrepositories",
    "kustomizations",
    "applications",
    "fluxclaims/status",
    "argocdclaims/status",
];

pub(super) struct Suite {
    pub(super) applier: Box<dyn Applier>,
    pub(super) client: Client,
    pub(super) admission: Admission,
    /// The user name of the operator.
    pub(super) operator_user: String,
    pub(super) env: Mutex<TestEnv>,
    permits: RwLock<()>,
    receiver_port: u16,
    receiver_path: String,
    _audit: AuditSetup,
}

/// A test's shared or exclusive lock on the suite.
pub(super) enum Permit {
    Shared {
        _guard: RwLockReadGuard<'static, ()>,
    },
    Alone {
        _guard: RwLockWriteGuard<'static, ()>,
    },
}

impl Suite {
    /// Starts everything. `access` is the applier's key in the chart's `applierAccess`.
    ///
    /// Argo CD prunes in the foreground, so `controllers` must include the garbage collector.
    pub(super) fn start(
        access: &str,
        controllers: Controllers,
        install: impl FnOnce(&TestEnv) -> Box<dyn Applier>,
    ) -> Self {
        let receiver_port = ports::free().unwrap();
        let address = format!("127.0.0.1:{receiver_port}");
        let grant = json!({"consumerNamespaces": {"from": "All"}, "applierNamespaces": ["*"]});
        let sources = json!({"consumerNamespaces": {"from": "All"}, "sourceNamespaces": ["*"]});
        let mut options = EnvOptions {
            control_plane: ControlPlane::builder().controllers(controllers),
            values: json!({
                "applierAccess": {access: true},
                "helmValues": {"enabled": true},
                "kubeProvider": {"allowedApplierClaims": [grant], "allowedGitTargets": [sources]},
                "servers": {"receiver": {"enabled": true, "bindAddress": address, "port": receiver_port}},
            }),
            ..EnvOptions::default()
        };
        let audit = AuditSetup::new().unwrap();
        let mut env = audit.prepare(&mut options).unwrap();
        // After a kill, the next process would wait for the Lease to expire.
        env.chart.args.push("--leader-elect=false".to_owned());
        let applier = install(&env);
        let admission = Admission::start(&env.admin, &PAUSABLE).unwrap();
        env.start_operator().unwrap();
        push_receiver::apply_token(&env, &json!({"token": push_receiver::TOKEN}));
        push_receiver::apply_receiver(&env, RECEIVER);
        let account = &env.chart.service_account;
        Self {
            applier,
            admission,
            client: Client::start(&env.control_plane),
            operator_user: format!("system:serviceaccount:{OPERATOR_NAMESPACE}:{account}"),
            receiver_port,
            receiver_path: push_receiver::wait_path(&env, RECEIVER, ""),
            env: Mutex::new(env),
            permits: RwLock::default(),
            _audit: audit,
        }
    }

    pub(super) fn env(&self) -> MutexGuard<'_, TestEnv> {
        self.env.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn permit(&'static self, alone: bool) -> Permit {
        match alone {
            true => Permit::Alone {
                _guard: self.permits.write().unwrap_or_else(PoisonError::into_inner),
            },
            false => Permit::Shared {
                _guard: self.permits.read().unwrap_or_else(PoisonError::into_inner),
            },
        }
    }

    /// Replaces the operator's process, if there is one, and waits until the new one reconciles.
    pub(super) fn start_operator(&self, attribution: bool) -> Result<()> {
        let flag = format!("--author-attribution={attribution}");
        self.env().start_operator_with(&[flag])?;
        let path = Resource::ours("GitReceiver", "gitreceivers").path("default", RECEIVER);
        let annotation = "reconcile.configbutler.ai/requestedAt";
        self.client.request(&path, annotation);
        wait::until_ok("the operator to start", wait::GENEROUS, || {
            self.env().check_operator()?;
            let receiver = self.client.get(&path)?;
            let requested = &receiver["metadata"]["annotations"][annotation];
            ensure!(receiver["status"]["lastHandledReconcileAt"] == *requested);
            Ok(())
        })
    }

    /// Delivers a push notice for `main`, and repeats it until the operator accepts it.
    pub(super) fn notify(&self, url: &str) {
        let body = json!({"branch": "main", "repository": url}).to_string();
        let mac = Hmac::<sha2::Sha256>::new_from_slice(push_receiver::TOKEN.as_bytes()).unwrap();
        let mac = mac.chain_update(&body).finalize().into_bytes();
        let hex: String = mac.iter().map(|byte| format!("{byte:02x}")).collect();
        let request = format!(
            "POST {} HTTP/1.0\r\nX-Signature: sha256={hex}\r\nContent-Length: {}\r\n\r\n{body}",
            self.receiver_path,
            body.len()
        );
        wait::until_ok("the push notice to be accepted", wait::GENEROUS, || {
            let mut stream = TcpStream::connect(("127.0.0.1", self.receiver_port))?;
            stream.write_all(request.as_bytes())?;
            let mut response = String::new();
            stream.read_to_string(&mut response)?;
            ensure!(response.get(9..10) == Some("2"), "{response}");
            Ok(())
        })
        .unwrap();
    }
}
