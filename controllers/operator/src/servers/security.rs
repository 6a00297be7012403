//! HTTPS for the metrics listener, with a token review and an access review for each request.

use std::sync::Arc;

use aggregation::authorize::{Attributes, CachedAccess, CachedTokens, Decision};
use aggregation::identity::BearerToken;
use aggregation::{AccessReview, KubeAccess, TokenReview};
use apiservice::ServingNames;
use http::StatusCode;
use http::header::AUTHORIZATION;
use http::request::Parts;
use jiff::Timestamp;
use serving::{Bundle, ServingCertificate};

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

/// The certificate and the reviewers of a listener.
pub struct Security {
    pub(super) certificate: Arc<ServingCertificate>,
    tokens: CachedTokens<KubeAccess>,
    access: CachedAccess<KubeAccess>,
}

impl Security {
    pub(crate) fn new(certificate: Arc<ServingCertificate>, client: kube::Client) -> Self {
        let reviews = KubeAccess::new(client);
        Self {
            certificate,
            tokens: CachedTokens::new(reviews.clone()),
            access: CachedAccess::new(reviews),
        }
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

/// Issues a certificate that no client can verify.
pub(crate) fn self_signed() -> anyhow::Result<Bundle> {
    let made =
        apiservice::certificate::make_all(None, &ServingNames::localhost(), Timestamp::now())?;
    Ok(Bundle::new(&made.chain, made.key.expose()))
}
