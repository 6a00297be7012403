//! Shares and renews the installation tokens of GitHub Apps.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use reqwest::Client;

use super::app_token::{Token, TokenRequest};
use crate::credential::Credential;
use crate::error::RemoteError;
use crate::redactor::Redactor;

/// The timeout of a renewal while the old token is still valid.
const EARLY_RENEWAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The least time between two such renewals.
const EARLY_RENEWAL_INTERVAL: Duration = Duration::from_secs(60);

/// Process-wide, because every reconcile builds its endpoint from the Secret again.
static CACHES: Mutex<Vec<Arc<TokenCache>>> = Mutex::new(Vec::new());

/// The token for one App key, repository and purpose.
#[derive(Debug)]
pub(crate) struct TokenCache {
    request: TokenRequest,
    tokens: Mutex<Tokens>,
    /// Held during a renewal, so that concurrent callers cause one request.
    renewal: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct Tokens {
    current: Option<Token>,
    /// Kept for redaction: a running session may have sent it.
    previous: Option<Token>,
}

impl TokenCache {
    /// Returns the cache that all equal requests share.
    pub(super) fn for_request(request: TokenRequest) -> Arc<Self> {
        let mut caches = lock(&CACHES);
        caches.retain(|cache| Arc::strong_count(cache) > 1 || cache.valid().is_some());
        if let Some(cache) = caches.iter().find(|cache| cache.request == request) {
            return Arc::clone(cache);
        }
        let cache = Arc::new(Self {
            request,
            tokens: Mutex::default(),
            renewal: tokio::sync::Mutex::default(),
        });
        caches.push(Arc::clone(&cache));
        cache
    }

    /// Returns a valid token. If an early renewal fails, that is the old one.
    pub(super) async fn get(&self, client: &Client) -> Result<Credential, RemoteError> {
        if let Some(old) = self.valid() {
            if Instant::now() < old.renew_at {
                return Ok(old.credential);
            }
            let Ok(_renewing) = self.renewal.try_lock() else {
                return Ok(old.credential);
            };
            let renewing = tokio::time::timeout(EARLY_RENEWAL_TIMEOUT, self.renew(client));
            let wait = match renewing.await {
                Ok(Ok(new)) => return Ok(new),
                Ok(Err(error)) => error.asked_wait().unwrap_or_default(),
                Err(_) => Duration::ZERO,
            };
            self.postpone_renewal(wait.max(EARLY_RENEWAL_INTERVAL));
            return Ok(old.credential);
        }
        let _renewing = self.renewal.lock().await;
        match self.valid() {
            Some(token) => Ok(token.credential),
            None => self.renew(client).await,
        }
    }

    /// Expires a token, unless it has been replaced already.
    pub(super) fn invalidate(&self, rejected: &Credential) {
        if let Some(token) = &mut lock(&self.tokens).current
            && token.credential == *rejected
        {
            token.expires_at = Instant::now();
        }
    }

    pub(super) fn redactor(&self) -> Redactor {
        let tokens = lock(&self.tokens);
        let sent = tokens.current.iter().chain(&tokens.previous);
        Redactor::over_all(sent.map(|token| &token.credential))
    }

    fn valid(&self) -> Option<Token> {
        let current = lock(&self.tokens).current.clone();
        current.filter(|token| Instant::now() < token.expires_at)
    }

    async fn renew(&self, client: &Client) -> Result<Credential, RemoteError> {
        let token = self.request.send(client).await?;
        let mut tokens = lock(&self.tokens);
        tokens.previous = tokens.current.replace(token.clone());
        Ok(token.credential)
    }

    fn postpone_renewal(&self, wait: Duration) {
        if let Some(token) = &mut lock(&self.tokens).current {
            token.renew_at = Instant::now() + wait;
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use model::RepositoryUrl;
    use testkit::GitServer;
    use testkit::git::GitHubAppStub;

    use super::*;
    use crate::http::Purpose;

    #[tokio::test]
    async fn a_token_is_renewed_early_and_kept_if_that_fails() {
        tls_provider::install();
        let server = GitServer::start().unwrap();
        let stub = server.install_app(GitHubAppStub::new("acme/app").unwrap());
        let Ok(Credential::GitHubApp(app)) = Credential::from_secret_data(&stub.secret_data())
        else {
            panic!("not an App");
        };
        let url = RepositoryUrl::new(&server.url("acme/app")).unwrap();
        let cache = TokenCache::for_request(TokenRequest {
            repository: app.repository(&url).unwrap(),
            app,
            purpose: Purpose::Git,
        });
        let client = Client::builder().no_proxy().build().unwrap();
        let first = cache.get(&client).await.unwrap();
        cache.postpone_renewal(Duration::ZERO);
        let second = cache.get(&client).await.unwrap();
        assert_ne!(first, second);

        cache.postpone_renewal(Duration::ZERO);
        server.stop();
        assert_eq!(cache.get(&client).await.unwrap(), second);
        cache.invalidate(&first);
        assert_eq!(cache.get(&client).await.unwrap(), second);
        cache.invalidate(&second);
        assert!(cache.get(&client).await.is_err());
    }
}
