//! HTTPS for the metrics listener, with a token review and an access review for each request.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use aggregation::authorize::{Attributes, CachedAccess, CachedTokens, Decision};
use aggregation::identity::BearerToken;
use aggregation::{AccessReview, KubeAccess, ServingCertificate, TokenReview};
use anyhow::Context as _;
use apiservice::ServingNames;
use http::StatusCode;
use http::header::AUTHORIZATION;
use http::request::Parts;
use jiff::Timestamp;
use prometheus::IntGauge;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

const RELOAD_INTERVAL: Duration = Duration::from_secs(2);

/// The status code and the text of a refusal.
pub(super) type Refusal = (StatusCode, &'static str);

const UNAUTHORIZED: Refusal = (
    StatusCode::UNAUTHORIZED,
    "a valid bearer token is required\n",
);
const FORBIDDEN: Refusal = (
    StatusCode::FORBIDDEN,
    "the user needs a ClusterRole that allows get on this nonResourceURL\n",
);
const REVIEW_FAILED: Refusal = (
    StatusCode::INTERNAL_SERVER_ERROR,
    "the token or access review failed, try again\n",
);

/// The TLS configuration and the reviewers of a listener.
pub struct Security {
    pub(super) acceptor: TlsAcceptor,
    tokens: CachedTokens<KubeAccess>,
    access: CachedAccess<KubeAccess>,
}

impl Security {
    pub(crate) fn new(
        certificate: Arc<ServingCertificate>,
        http2: bool,
        client: kube::Client,
    ) -> Result<Self, rustls::Error> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(certificate);
        config.alpn_protocols.extend(http2.then(|| b"h2".to_vec()));
        config.alpn_protocols.push(b"http/1.1".to_vec());
        let reviews = KubeAccess::new(client);
        Ok(Self {
            acceptor: TlsAcceptor::from(Arc::new(config)),
            tokens: CachedTokens::new(reviews.clone()),
            access: CachedAccess::new(reviews),
        })
    }

    /// Allows a request whose token belongs to a user that may get its path.
    pub(super) async fn check(&self, request: &Parts) -> Result<(), Refusal> {
        let failed = |error| {
            tracing::warn!(
                error = &error as &dyn std::error::Error,
                "cannot authorize a request for metrics"
            );
            REVIEW_FAILED
        };
        let token = request
            .headers
            .get(AUTHORIZATION)
            .and_then(BearerToken::parse);
        let token = token.ok_or(UNAUTHORIZED)?;
        let user = self.tokens.review(&token).await.map_err(failed)?;
        let user = user.ok_or(UNAUTHORIZED)?.authenticated();
        let attributes = Attributes::Path {
            verb: "get",
            path: request.uri.path().to_owned(),
        };
        match self
            .access
            .review(&user, &attributes)
            .await
            .map_err(failed)?
        {
            Decision::Allowed => Ok(()),
            Decision::Denied(_) => Err(FORBIDDEN),
        }
    }
}

/// Installs a certificate that no client can verify.
pub(crate) fn install_self_signed(certificate: &ServingCertificate) -> anyhow::Result<()> {
    let made =
        apiservice::certificate::make_all(None, &ServingNames::localhost(), Timestamp::now())?;
    Ok(certificate.install(&made.chain, made.key.expose())?)
}

/// A certificate and its key in files that may be replaced at any time.
pub(crate) struct CertificateFiles {
    pub(crate) paths: [PathBuf; 2],
    pub(crate) certificate: Arc<ServingCertificate>,
    pub(crate) expiry: IntGauge,
}

impl CertificateFiles {
    /// Installs what the files contain.
    pub(crate) fn load(&self) -> anyhow::Result<()> {
        let read = |path: &PathBuf| {
            std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
        };
        let [chain_path, key_path] = &self.paths;
        let (chain, key) = (read(chain_path)?, model::Secret::new(read(key_path)?));
        let installed = self.certificate.install(&chain, key.expose());
        installed.with_context(|| {
            format!(
                "cannot use {} with {}",
                chain_path.display(),
                key_path.display()
            )
        })?;
        if let Some(expires) = apiservice::certificate::expiry(&chain) {
            self.expiry.set(expires.as_second());
        }
        Ok(())
    }

    /// Loads the files again until stopped. While they are unusable, the previous certificate stays in use.
    pub(crate) async fn reload(self, stop: CancellationToken) {
        let mut is_failing = false;
        while stop
            .run_until_cancelled(tokio::time::sleep(RELOAD_INTERVAL))
            .await
            .is_some()
        {
            let failure = self.load().err();
            if let Some(error) = failure.as_ref().filter(|_| !is_failing) {
                tracing::warn!("keeping the previous certificate for metrics: {error:#}");
            }
            is_failing = failure.is_some();
        }
    }
}
