//! Connects to the cluster of the user's kubeconfig, and discovers its types.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use applier_api::coverage::ClusterNames;
use clap::Args;
use client::user::UserClient;
use kube::api::{PostParams, Request};
use manifests::TypeCatalog;
use model::TypeId;
use model::selector::LabelSelector;
use model::{Namespace, Selector, Sensitivity};
use serde_json::json;
use source::{Connection, Discovery, Settings};
use tokio::runtime::Runtime;

use super::Problem;

/// Shorter than the operator's, because somebody is waiting.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(20);

const REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

/// The API server's answer to a request that it has not carried out.
#[derive(Debug)]
pub(crate) struct Rejection(pub(crate) kube::core::Status);

impl std::fmt::Display for Rejection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.message)
    }
}

impl std::error::Error for Rejection {}

/// Returns the HTTP status of an error that is a [`Rejection`].
pub(crate) fn code_of(error: &anyhow::Error) -> Option<u16> {
    error.downcast_ref().map(|Rejection(status)| status.code)
}

/// The flags that kubectl has too.
#[derive(Debug, Clone, Args)]
pub(crate) struct ClusterFlags {
    #[command(flatten)]
    pub(crate) access: KubeconfigFlags,
    #[command(flatten)]
    pub(crate) appliers: ApplierFlags,
    /// The namespace. Defaults to those of the folder's documents, or else to that of the context.
    #[arg(short, long, value_name = "NAME", value_parser = |name: &str| Namespace::new(name))]
    pub(crate) namespace: Option<Namespace>,
    /// Only objects with these labels, such as app=web,tier!=cache.
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector)]
    pub(crate) selector: Option<Selector>,
}

/// The flags that choose a cluster.
#[derive(Debug, Clone, Args)]
pub(crate) struct KubeconfigFlags {
    /// The kubeconfig to use instead of $KUBECONFIG or ~/.kube/config.
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// The kubeconfig context to use instead of the current one.
    #[arg(long, value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// The user to impersonate.
    #[arg(long = "as", value_name = "USER")]
    pub(crate) as_user: Option<String>,
    /// A group to impersonate. May be repeated.
    #[arg(long, value_name = "GROUP", requires = "as_user")]
    pub(crate) as_group: Vec<String>,
}

/// The flags for appliers that run in a management cluster.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ApplierFlags {
    /// The kubeconfig context of the cluster in which Flux or Argo CD runs, if that is another.
    #[arg(long, value_name = "NAME", requires = "applier_cluster")]
    pub(crate) applier_context: Option<String>,
    /// What the appliers call this cluster: the name or server of an Argo CD destination, or a Flux kubeConfig Secret.
    /// Defaults to what Argo CD's cluster Secrets say, if you may read them. May be repeated.
    #[arg(long, value_name = "NAME")]
    pub(crate) applier_cluster: Vec<String>,
}

pub(crate) fn selector(text: &str) -> Result<Selector, String> {
    LabelSelector::parse(text)?;
    serde_json::from_value(text.into()).map_err(|error| error.to_string())
}

/// Returns the requests for the objects of a type in a namespace.
pub(crate) fn collection(served: &model::ServedType, namespace: &Namespace) -> Request {
    let root = match served.type_id.group.is_empty() {
        true => "api",
        false => "apis",
    };
    let scope = served
        .namespaced
        .then(|| format!("namespaces/{namespace}/"));
    let (version, resource) = (served.api_version(), &served.type_id.resource);
    Request::new(format!(
        "/{root}/{version}/{}{resource}",
        scope.unwrap_or_default()
    ))
}

/// A cluster that has answered discovery.
pub(crate) struct Cluster {
    pub(crate) client: kube::Client,
    /// The URL of its API server.
    pub(crate) server: String,
    /// The cluster of its appliers, and how they name this one.
    pub(crate) applier_client: kube::Client,
    pub(crate) names: ClusterNames,
    pub(crate) connection: Connection,
    pub(crate) settings: Settings,
    pub(crate) discovery: Discovery,
    /// The namespace of the kubeconfig's context.
    pub(crate) default_namespace: Namespace,
    runtime: Runtime,
}

impl KubeconfigFlags {
    /// Connects for a command that reads no folder.
    pub(crate) fn connect(&self, appliers: ApplierFlags) -> Result<Cluster, Problem> {
        let flags = ClusterFlags {
            access: self.clone(),
            appliers,
            namespace: None,
            selector: None,
        };
        flags.connect(Sensitivity::default())
    }

    /// Reads the kubeconfig and runs its credential plugin.
    pub(crate) fn client(&self) -> Result<(Runtime, UserClient), Problem> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .context("cannot start the async runtime")?;
        let user = self
            .as_user
            .as_deref()
            .map(|name| (name, &self.as_group[..]));
        let connecting =
            UserClient::impersonating(self.kubeconfig.as_deref(), self.context.as_deref(), user);
        let client = runtime
            .block_on(connecting)
            .map_err(|problem| format!("cannot use the kubeconfig: {problem}"))?;
        Ok((runtime, client))
    }
}

impl ClusterFlags {
    /// Reads the kubeconfig, runs its credential plugin and discovers the cluster's types.
    pub(crate) fn connect(&self, sensitivity: Sensitivity) -> Result<Cluster, Problem> {
        let (runtime, UserClient { client, server }) = self.access.client()?;
        let default_namespace = Namespace::new(client.default_namespace())
            .map_err(|error| format!("cannot use the kubeconfig: {error}"))?;
        let settings = Settings {
            answer_limit: DISCOVERY_TIMEOUT,
            ..Settings::documented(sensitivity, vec![model::VIEWS_GROUP.to_owned()])
        };
        let connection = Connection::new(client.clone());
        let discovery = runtime.block_on(connection.discover(&settings));
        let discovery = discovery.map_err(|problem| {
            anyhow!(
                "cannot read the cluster at {server}: {problem}; check --kubeconfig and --context"
            )
        })?;

        let hub = self.appliers.applier_context.as_deref();
        let applier_client = match hub {
            Some(context) => {
                let connected = runtime.block_on(UserClient::new(
                    self.access.kubeconfig.as_deref(),
                    Some(context),
                ));
                connected
                    .map_err(|problem| format!("cannot use --applier-context: {problem}"))?
                    .client
            }
            None => client.clone(),
        };
        Ok(Cluster {
            applier_client,
            names: ClusterNames {
                has_hub: hub.is_some(),
                names: self.appliers.applier_cluster.clone(),
            },
            client,
            server,
            connection,
            settings,
            discovery,
            default_namespace,
            runtime,
        })
    }
}

impl Cluster {
    /// Waits for a request.
    pub(crate) fn block_on<T>(&self, request: impl Future<Output = T>) -> T {
        self.runtime.block_on(request)
    }

    /// Sends a request. The API server's refusal is a [`Rejection`].
    pub(crate) fn request(
        &self,
        request: http::Request<Vec<u8>>,
    ) -> anyhow::Result<serde_json::Value> {
        self.request_within(request, REQUEST_TIMEOUT)
    }

    /// The same, with a time limit. The client repeats a request for an unavailable APIService for about a minute.
    pub(crate) fn request_within(
        &self,
        request: http::Request<Vec<u8>>,
        limit: Duration,
    ) -> anyhow::Result<serde_json::Value> {
        let answer = self
            .block_on(async { tokio::time::timeout(limit, self.client.request(request)).await });
        match answer.map_err(|_| anyhow!("the API server did not answer in time"))? {
            Err(kube::Error::Api(status)) => Err(Rejection(*status).into()),
            answer => Ok(answer?),
        }
    }

    /// Returns the name by which the API server knows the user.
    pub(crate) fn username(&self) -> anyhow::Result<String> {
        Ok(self.user_info()?["username"]
            .as_str()
            .unwrap_or_default()
            .to_owned())
    }

    /// Returns all that it knows about her.
    pub(crate) fn user_info(&self) -> anyhow::Result<serde_json::Value> {
        let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});
        let request = Request::new("/apis/authentication.k8s.io/v1/selfsubjectreviews")
            .create(&PostParams::default(), review.to_string().into_bytes())?;
        Ok(self.request(request)?["status"]["userInfo"].take())
    }

    /// Reads a path of the API.
    pub(crate) fn get(&self, path: &str) -> anyhow::Result<serde_json::Value> {
        self.request(http::Request::get(path).body(Vec::new())?)
    }

    /// Gives a deployment the cluster that it has from here: none if it goes to this one.
    pub(crate) fn locate(&self, deployment: &mut deployed::Deployment) {
        deployment.remote_cluster = match self.names.contains(deployment) {
            true => None,
            false => deployment
                .remote_cluster
                .take()
                .or_else(|| Some("in-cluster".to_owned())),
        };
    }

    /// Resolves a resource, a kind or a short name, with or without `.GROUP`, as kubectl does.
    pub(crate) fn types_named(&self, text: &str) -> BTreeSet<TypeId> {
        let (name, group) = text
            .split_once('.')
            .map_or((text, None), |(name, group)| (name, Some(group)));
        let all = self.discovery.catalog.view().types;
        let types = all.iter().filter(|served| {
            group.is_none_or(|group| {
                *served.type_id.group == *group
                    || format!("{}.{}", served.version, served.type_id.group) == group
            })
        });

        let named = types.clone().filter(|served| {
            served.type_id.resource.eq_ignore_ascii_case(name)
                || served.kind.eq_ignore_ascii_case(name)
        });
        let named = BTreeSet::from_iter(named.map(|served| served.type_id.clone()));
        if !named.is_empty() {
            return named;
        }

        // The operator's discovery keeps no short names.
        let groups =
            BTreeSet::from_iter(types.map(|served| (&*served.type_id.group, served.api_version())));
        let lookups = groups.into_iter().map(async |(group, version)| {
            let list = match group {
                "" => self.client.list_core_api_resources(&version).await,
                _ => self.client.list_api_group_resources(&version).await,
            };
            let mut resources = list.ok()?.resources.into_iter();
            let found = resources.find(|resource| {
                resource
                    .short_names
                    .iter()
                    .flatten()
                    .any(|short| short == name)
            })?;
            Some(TypeId::new(group, found.name))
        });
        let limited = lookups
            .map(async |lookup| tokio::time::timeout(DISCOVERY_TIMEOUT, lookup).await.ok()?);
        self.block_on(futures::future::join_all(limited))
            .into_iter()
            .flatten()
            .collect()
    }

    /// Returns the served kinds, for matching documents with objects.
    pub(crate) fn catalog(&self) -> TypeCatalog {
        self.discovery.catalog.view().types.iter().collect()
    }
}
