//! Reads the KubeProvider, its kubeconfig, and the providers that may share its audit route.

use std::sync::Arc;

use crds::KubeProvider;
use k8s_openapi::api::core::v1::Secret;
use kube::config::Kubeconfig;
use kube::{Client, ResourceExt};
use model::{KubeProviderKey, Millis};
use status_store::SourceView;

use super::kubeconfig::{self, KubeConfigError};
use crate::context::{Context, fresh_request};
use crate::failure::Failure;
use crate::object_key::NamespacedName;
use client::RateLimit;

/// The input of the decide step.
pub(super) struct Observed {
    pub(super) object_key: NamespacedName,
    pub(super) key: KubeProviderKey,
    pub(super) object: Arc<KubeProvider>,
    /// Every provider of the control cluster: any of them may carry the same route.
    pub(super) providers: Vec<Arc<KubeProvider>>,
    pub(super) connection: Connection,
    /// What the source last published; empty while none runs.
    pub(super) source: Arc<SourceView>,
    pub(super) request: Option<String>,
    pub(super) now: Millis,
}

/// How the cluster is reached.
pub(super) enum Connection {
    /// By the operator's own identity.
    InCluster { stamp: String },
    /// By a kubeconfig that was checked; the client is made from it when the supervisor has none yet.
    KubeConfig {
        stamp: String,
        config: Box<Kubeconfig>,
        client: Option<Client>,
    },
    /// The connection is unusable.
    Unusable(KubeConfigError),
}

impl Connection {
    /// Identifies the connection; the value changes whenever the connection does.
    pub(super) fn stamp(&self) -> Option<&str> {
        match self {
            Self::InCluster { stamp } | Self::KubeConfig { stamp, .. } => Some(stamp),
            Self::Unusable(_) => None,
        }
    }
}

pub(super) async fn observe(
    context: &Context,
    object_key: &NamespacedName,
    object: Arc<KubeProvider>,
) -> Result<Observed, Failure> {
    let handled = object
        .status
        .as_ref()
        .and_then(|status| status.last_handled_reconcile_at.as_deref());
    let directory = context.supervisor.directory().now();
    let source = directory.sources.get(&KubeProviderKey::from(object_key));
    Ok(Observed {
        source: source.map(|entry| entry.view.now()).unwrap_or_default(),
        request: fresh_request(object.as_ref(), handled),
        connection: connection(context, object_key, &object).await?,
        providers: context.stores.kube_providers.state(),
        key: KubeProviderKey::from(object_key),
        object_key: object_key.clone(),
        object,
        now: context.wall(),
    })
}

async fn connection(
    context: &Context,
    object_key: &NamespacedName,
    object: &KubeProvider,
) -> Result<Connection, Failure> {
    // A recreated provider is a new connection, so its UID is included.
    let mut own = object.uid().unwrap_or_default();
    // Watches read the facts of one route, so another route needs new ones.
    if let (Some(_), Ok(route)) = (
        &context.settings.attribution,
        super::route::of(object_key, object),
    ) {
        own = format!("{own} {route}");
    }
    let Some(reference) = &object.spec.secret_ref else {
        return Ok(Connection::InCluster { stamp: own });
    };
    let missing = || Connection::Unusable(KubeConfigError::SecretNotFound(reference.name.clone()));
    let Some(at) = NamespacedName::named(object_key.namespace.as_str(), &reference.name) else {
        return Ok(missing());
    };
    let Some(secret) = context.secret(&at).await? else {
        return Ok(missing());
    };
    let checked = content(&secret, &at, reference.key.as_deref())
        .and_then(|content| kubeconfig::check(content, context.settings.kubeconfig));
    Ok(match checked {
        Err(error) => Connection::Unusable(error),
        Ok(config) => Connection::KubeConfig {
            stamp: format!(
                "{own} {:?} {}/{}",
                RateLimit::of(object),
                secret.uid().unwrap_or_default(),
                secret.resource_version().unwrap_or_default()
            ),
            config: Box::new(config),
            client: None,
        },
    })
}

/// Finds the kubeconfig in the Secret: under the key that is named, else `value`, then `value.yaml`.
fn content<'a>(
    secret: &'a Secret,
    at: &NamespacedName,
    key: Option<&str>,
) -> Result<&'a [u8], KubeConfigError> {
    let keys: Vec<&str> = match key.filter(|key| !key.is_empty()) {
        Some(key) => vec![key],
        None => vec!["value", "value.yaml"],
    };
    let data = secret.data.as_ref();
    let found = keys.iter().find_map(|key| data?.get(*key));
    found
        .map(|content| content.0.as_slice())
        .ok_or_else(|| KubeConfigError::KeyNotFound {
            secret: at.to_string(),
            keys: keys.join(" or "),
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kubeconfig_is_read_from_the_named_key_or_a_default_key() {
        let at = NamespacedName::named("ns", "s").unwrap();
        let mut secret = Secret::default();
        let entries = [("value.yaml", "b"), ("mine", "c")];
        let entries =
            entries.map(|(key, value)| (key.to_owned(), k8s_openapi::ByteString(value.into())));
        secret.data = Some(entries.into_iter().collect());
        assert_eq!(content(&secret, &at, None).unwrap(), b"b");
        assert_eq!(content(&secret, &at, Some("mine")).unwrap(), b"c");
        let error = content(&secret, &at, Some("other")).unwrap_err();
        assert_eq!(
            error.to_string(),
            "Secret ns/s has no key other; put the kubeconfig there"
        );
    }
}
