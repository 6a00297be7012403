//! Builds a Git endpoint from a GitProvider and its Secret, and checks the connection.

use crds::GitProvider;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use model::{Millis, RepositoryUrl, Signature};
use repository::{
    Credential, CredentialError, Endpoint, HostKeyTrust, RemoteError, Retry, SecretData, TlsTrust,
};
use tokio_util::sync::CancellationToken;
use writer::host_limiter::HostPermits;

use crate::context::Context;
use crate::convert::times;
use crate::failure::Failure;
use crate::known_hosts::{self, HostKeys};
use crate::object_key::NamespacedName;
use crate::proof::{self, Proof, ProofError};
use crate::settings::Settings;

const NEEDS_API_CREDENTIAL: &str = "the host's API needs a token or a GitHub App: set spec.pullRequests.secretRef to \
    a Secret that has one, and no SSH key";

/// A Git endpoint that is ready to be checked.
#[derive(Debug, Clone)]
pub(crate) struct Access {
    pub(crate) endpoint: Endpoint,
    /// Identifies the URL and the version of the Secret; changes when either does.
    pub(crate) stamp: String,
}

/// Why no endpoint can be built. Messages contain no secrets.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AccessError {
    #[error("Secret {0} does not exist; create it, and it is picked up automatically")]
    SecretNotFound(NamespacedName),
    #[error("Secret {secret} cannot be used: {problem}")]
    SecretMalformed {
        secret: NamespacedName,
        problem: String,
    },
    #[error("spec.url cannot be used: {0}")]
    Url(String),
    #[error("cannot open an SSH session: {0}")]
    HostKeys(String),
}

/// The kind of connection check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ask {
    /// List the refs. This verifies only read access.
    LsRemote,
    /// Open a push session and close it without pushing.
    PushSession,
}

/// Reads the Secret of a GitProvider and builds its endpoint.
pub(crate) async fn read(
    context: &Context,
    object_key: &NamespacedName,
    provider: &GitProvider,
) -> Result<Result<Access, AccessError>, Failure> {
    let secret_key = secret_of(object_key, provider);
    let secret = match &secret_key {
        Some(secret) => match context.secret(secret).await? {
            Some(found) => Some((secret, found)),
            None => return Ok(Err(AccessError::SecretNotFound(secret.clone()))),
        },
        None => None,
    };
    let secret = secret
        .as_ref()
        .map(|(object_key, secret)| (*object_key, secret));
    let credential = match secret {
        Some((object_key, secret)) => read_credential(object_key, secret).await?,
        None => Ok((Credential::Anonymous, TlsTrust::System)),
    };
    let mut access = match credential
        .and_then(|credential| prepare(provider, secret, credential, &context.settings))
    {
        Ok(access) => access,
        Err(error) => return Ok(Err(error)),
    };
    match known_hosts::read(context, object_key, provider, secret).await? {
        Ok(host_keys) => access.believe(host_keys),
        Err(error) => return Ok(Err(error)),
    }
    Ok(Ok(access))
}

/// Builds the endpoint for the host's API from the named Secret, or else from the GitProvider's own.
pub(crate) async fn read_for_api(
    context: &Context,
    object_key: &NamespacedName,
    provider: &GitProvider,
    secret_name: Option<&str>,
) -> Result<Result<Access, AccessError>, Failure> {
    let git_key = secret_of(object_key, provider);
    let api_key = match secret_name {
        Some(name) => NamespacedName::named(object_key.namespace.as_str(), name),
        None => git_key.clone(),
    };
    let Some(api_key) = api_key else {
        return Ok(Err(AccessError::Url(NEEDS_API_CREDENTIAL.to_owned())));
    };
    let Some(secret) = context.secret(&api_key).await? else {
        return Ok(Err(AccessError::SecretNotFound(api_key)));
    };
    let access = read_credential(&api_key, &secret)
        .await?
        .and_then(|credential| {
            prepare_for_api(provider, (&api_key, &secret), credential, &context.settings)
        });
    let Some(git_key) = git_key.filter(|git_key| *git_key != api_key) else {
        return Ok(access);
    };
    let Some(git_secret) = context.secret(&git_key).await? else {
        return Ok(Err(AccessError::SecretNotFound(git_key)));
    };
    Ok(access.and_then(|access| access.with_tls_fallback(&git_key, &git_secret)))
}

impl Access {
    /// Takes a missing CA or client certificate from another Secret.
    fn with_tls_fallback(
        mut self,
        object_key: &NamespacedName,
        secret: &Secret,
    ) -> Result<Self, AccessError> {
        let trust = TlsTrust::from_secret_data(&data(secret));
        let trust = trust.map_err(|error| malformed(object_key, error))?;
        self.endpoint.trust = self.endpoint.trust.or(&trust);
        self.stamp = format!("{} {}", self.stamp, incarnation(secret));
        Ok(self)
    }

    fn believe(&mut self, host_keys: HostKeys) {
        self.stamp = format!("{} {}", self.stamp, host_keys.stamp);
        self.endpoint.host_keys = host_keys.trust;
    }
}

/// Returns the last check result, or runs a new check if one is due.
pub(crate) async fn prove(
    context: &Context,
    access: &Access,
    what: Ask,
    asked: bool,
    last: &mut Option<Proof>,
) -> Proof {
    let (steady, first) = (context.settings.steady, context.settings.converging);
    let now = context.wall();
    let proof = match last.take() {
        Some(last) if !proof::is_due(&last, &access.stamp, asked, now, steady, first) => last,
        last => {
            warn_about_host_keys(&access.endpoint);
            let host_limiter = context.asking.at_host_of(&access.endpoint.url.id());
            let answer = ask(access.endpoint.clone(), what, host_limiter).await;
            let now = context.wall();
            let result = answer.map_err(|failed| failed.into_proof_error(now));
            let rng = rand::random();
            Proof::after(last.as_ref(), access.stamp.clone(), now, result, rng)
        }
    };
    *last = Some(proof.clone());
    proof
}

/// Reports what weakens the check of a host key each time that it matters.
fn warn_about_host_keys(endpoint: &Endpoint) {
    match &endpoint.host_keys {
        HostKeyTrust::Anybody => tracing::warn!(
            repository = %endpoint.url,
            "host key verification is skipped: no known_hosts is configured and --insecure-allow-missing-known-hosts \
             is set"
        ),
        HostKeyTrust::Known(known) if !known.skipped().is_empty() => tracing::warn!(
            repository = %endpoint.url, origin = known.origin(), lines = ?known.skipped(),
            "lines of known_hosts cannot be read and are skipped"
        ),
        HostKeyTrust::Known(_) | HostKeyTrust::Nobody => {}
    }
}

/// Runs a check on a blocking thread. Dropping the future ends the session.
async fn ask(endpoint: Endpoint, ask: Ask, host_limiter: HostPermits) -> Result<(), Unproven> {
    let permit = host_limiter.wait().await;
    let cancel = CancellationToken::new();
    let _ends_with_us = cancel.clone().drop_guard();
    let runtime = tokio::runtime::Handle::current();
    let check_access = move || -> Result<(), RemoteError> {
        let mut remote = endpoint.remote(runtime, cancel)?;
        match ask {
            Ask::LsRemote => remote.ls_remote()?,
            Ask::PushSession => remote.prove_push()?,
        };
        Ok(())
    };
    match permit
        .during(tokio::task::spawn_blocking(check_access))
        .await
    {
        Ok(Ok(())) => Ok(()),
        Ok(Err(error)) => Err(Unproven::Remote(error)),
        Err(_) => Err(Unproven::Internal),
    }
}

/// Why a connection check failed.
#[derive(Debug)]
enum Unproven {
    Remote(RemoteError),
    Internal,
}

impl Unproven {
    /// Converts the error to a check result at the given time.
    fn into_proof_error(self, now: Millis) -> ProofError {
        let Self::Remote(error) = self else {
            return ProofError {
                needs_change: false,
                message:
                    "internal error in the session with the Git server; see the operator's log"
                        .to_owned(),
                not_before: None,
            };
        };
        let Some(wait) = error.asked_wait() else {
            return ProofError {
                needs_change: error.retry() != Retry::AfterBackoff,
                message: error.to_string(),
                not_before: None,
            };
        };
        let wait = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let until = now.saturating_add(wait);
        ProofError {
            // An error with a retry time is transient.
            needs_change: false,
            message: format!(
                "{error}; the server asked not to retry before {}",
                times::text(until)
            ),
            not_before: Some(until),
        }
    }
}

/// Returns the committer identity of a GitProvider.
pub(crate) fn committer(provider: &GitProvider) -> Signature {
    let default = Signature::default();
    let given = provider
        .spec
        .commit
        .as_ref()
        .and_then(|commit| commit.committer.as_ref());
    let name = given
        .and_then(|given| given.name.as_deref())
        .filter(|name| !name.trim().is_empty());
    let email = given
        .and_then(|given| given.email.as_deref())
        .filter(|email| !Signature::cleaned("", email).email.is_empty());
    Signature::cleaned(
        name.unwrap_or(&default.name),
        email.unwrap_or(&default.email),
    )
}

fn secret_of(object_key: &NamespacedName, provider: &GitProvider) -> Option<NamespacedName> {
    let reference = provider.spec.secret_ref.as_ref()?;
    NamespacedName::named(object_key.namespace.as_str(), &reference.name)
}

/// Parses a Secret on a blocking thread, because decrypting a key is slow by design.
async fn read_credential(
    object_key: &NamespacedName,
    secret: &Secret,
) -> Result<Result<(Credential, TlsTrust), AccessError>, Failure> {
    let (object_key, data) = (object_key.clone(), data(secret));
    let read = tokio::task::spawn_blocking(move || credential(&object_key, &data)).await;
    read.map_err(|_| Failure::Stopped("the task that reads the credential"))
}

fn malformed(secret: &NamespacedName, problem: impl ToString) -> AccessError {
    AccessError::SecretMalformed {
        secret: secret.clone(),
        problem: problem.to_string(),
    }
}

fn credential(
    secret: &NamespacedName,
    data: &SecretData,
) -> Result<(Credential, TlsTrust), AccessError> {
    let malformed = |error: CredentialError| malformed(secret, error);
    let credential = Credential::from_secret_data(data).map_err(malformed)?;
    let trust = TlsTrust::from_secret_data(data).map_err(malformed)?;
    Ok((credential, trust))
}

/// Builds an endpoint for Git, without its host keys.
fn prepare(
    provider: &GitProvider,
    secret: Option<(&NamespacedName, &Secret)>,
    credential: (Credential, TlsTrust),
    settings: &Settings,
) -> Result<Access, AccessError> {
    let access = unchecked(provider, secret, credential, settings)?;
    let endpoint = &access.endpoint;
    repository::check(&endpoint.url, &endpoint.credential, settings.allow_git_http)
        .map_err(|error| AccessError::Url(error.to_string()))?;
    Ok(access)
}

fn prepare_for_api(
    provider: &GitProvider,
    (object_key, secret): (&NamespacedName, &Secret),
    credential: (Credential, TlsTrust),
    settings: &Settings,
) -> Result<Access, AccessError> {
    let access = unchecked(provider, Some((object_key, secret)), credential, settings)?;
    match &access.endpoint.credential {
        Credential::Anonymous | Credential::SshKey(_) => {
            return Err(malformed(object_key, NEEDS_API_CREDENTIAL));
        }
        Credential::GitHubApp(app) => app
            .check(&access.endpoint.url, settings.allow_git_http)
            .map_err(|error| malformed(object_key, error))?,
        Credential::Basic { .. } | Credential::Bearer(_) => {}
    }
    Ok(access)
}

/// Builds an endpoint without checking that its credential fits the URL.
fn unchecked(
    provider: &GitProvider,
    secret: Option<(&NamespacedName, &Secret)>,
    (credential, trust): (Credential, TlsTrust),
    settings: &Settings,
) -> Result<Access, AccessError> {
    let url = RepositoryUrl::new(&provider.spec.url)
        .map_err(|error| AccessError::Url(error.to_string()))?;
    let secret = secret.map(|(_, secret)| incarnation(secret));
    let endpoint = Endpoint {
        url,
        credential,
        trust,
        host_keys: HostKeyTrust::Nobody,
        proxy: settings.git_proxy,
        limits: settings.git_limits,
    };
    Ok(Access {
        endpoint,
        stamp: format!("{} {}", provider.spec.url, secret.unwrap_or_default()),
    })
}

/// Identifies one version of an object.
pub(crate) fn incarnation(object: &impl ResourceExt) -> String {
    let version = object.resource_version().unwrap_or_default();
    format!("{}/{version}", object.uid().unwrap_or_default())
}

fn data(secret: &Secret) -> SecretData {
    let entries = secret.data.iter().flatten();
    entries
        .map(|(key, value)| (key.clone(), value.0.clone()))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use repository::{Limits, ProxyPolicy};
    use serde_json::json;

    use super::*;
    use crate::settings::KubeConfigPolicy;

    fn settings(allow_git_http: bool) -> Settings {
        Settings {
            steady: Duration::from_secs(300),
            converging: Duration::from_secs(10),
            in_cluster: policy::InClusterConsent::default(),
            kubeconfig: KubeConfigPolicy::default(),
            sensitivity: model::Sensitivity::default(),
            allow_git_http,
            receiver_enabled: false,
            helm_enabled: false,
            commit_request_ttl: Duration::ZERO,
            default_known_hosts: None,
            allow_missing_known_hosts: false,
            git_proxy: ProxyPolicy::Direct,
            attribution: None,
            git_limits: Limits::RECOMMENDED,
            namespace: model::Namespace::new("ops").unwrap(),
            lease_prefix: model::ObjectName::new("test").expect("because the name is valid"),
            instance: "test".to_owned(),
            write_fence: client::WriteFence::default(),
        }
    }

    fn provider(url: &str) -> GitProvider {
        serde_json::from_value(json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitProvider",
            "metadata": {"name": "p", "namespace": "ns"},
            "spec": {"url": url, "secretRef": {"name": "git-creds"}, "commit": {"committer": {"name": "Bot"}}},
        }))
        .unwrap()
    }

    fn secret(version: &str, data: &[(&str, &str)]) -> Secret {
        let mut secret: Secret =
            serde_json::from_value(json!({"metadata": {"uid": "u", "resourceVersion": version}}))
                .unwrap();
        let entries = data.iter().map(|(key, value)| {
            (
                (*key).to_owned(),
                k8s_openapi::ByteString(value.as_bytes().to_vec()),
            )
        });
        secret.data = Some(entries.collect());
        secret
    }

    fn access(url: &str, secret: &Secret, allow_git_http: bool) -> Result<Access, AccessError> {
        let object_key = NamespacedName::named("ns", "git-creds").unwrap();
        prepare(
            &provider(url),
            Some((&object_key, secret)),
            credential(&object_key, &data(secret))?,
            &settings(allow_git_http),
        )
    }

    #[test]
    fn a_new_secret_version_changes_the_stamp() {
        let url = "https://git.example.com/o/r.git";
        let stamp = |version| {
            access(url, &secret(version, &[("bearerToken", "t")]), false)
                .unwrap()
                .stamp
        };
        assert_eq!(stamp("1"), stamp("1"));
        assert_ne!(stamp("1"), stamp("2"));
    }

    #[test]
    fn the_api_needs_a_token_and_takes_missing_certificates_from_the_git_secret() {
        let object_key = NamespacedName::named("ns", "api").unwrap();
        let provider = provider("git@git.example.com:o/r");
        let for_api = |secret: &Secret| {
            let credential = credential(&object_key, &data(secret)).unwrap();
            prepare_for_api(
                &provider,
                (&object_key, secret),
                credential,
                &settings(false),
            )
        };
        let authority = testkit::pki::Authority::new("ca").unwrap();
        let (pem, keys) = (
            authority.certificate(),
            authority.issue_client("me", None).unwrap(),
        );
        let ca = ("ca.crt", pem.as_str());
        let certificate = ("tls.crt", keys.certificate.as_str());
        let key = ("tls.key", keys.key.as_str());
        let git = secret("1", &[certificate, key]);
        let error = for_api(&git).unwrap_err().to_string();
        assert!(error.contains("spec.pullRequests.secretRef"), "{error}");

        let alone = for_api(&secret("2", &[("password", "p"), ca])).unwrap();
        let both = alone.clone().with_tls_fallback(&object_key, &git).unwrap();
        assert!(matches!(both.endpoint.trust, TlsTrust::Mutual(Some(_), _)));
        assert_ne!(both.stamp, alone.stamp);
    }

    #[test]
    fn new_host_keys_change_the_stamp() {
        let url = "https://git.example.com/o/r.git";
        let plain = access(url, &secret("1", &[("bearerToken", "t")]), false).unwrap();
        let stamp = |stamp: &str| {
            let mut access = plain.clone();
            access.believe(HostKeys {
                stamp: stamp.to_owned(),
                ..HostKeys::default()
            });
            access.stamp
        };
        assert_eq!(stamp("a/1"), stamp("a/1"));
        assert_ne!(stamp("a/1"), stamp("a/2"));
    }

    #[test]
    fn retry_after_is_kept_and_reported() {
        let failed = |wait: Option<u64>| {
            let retry_after = wait.map(Duration::from_secs);
            let words = "too many requests".to_owned();
            let error = RemoteError::Forbidden { words, retry_after };
            Unproven::Remote(error).into_proof_error(1_761_038_042_000)
        };
        let patient = failed(Some(600));
        assert_eq!(patient.not_before, Some(1_761_038_642_000));
        assert!(!patient.needs_change);
        let until = "; the server asked not to retry before 2025-10-21T09:24:02Z";
        assert!(patient.message.ends_with(until), "{}", patient.message);
        let plain = failed(None);
        assert!(plain.needs_change && plain.not_before.is_none());
    }

    #[test]
    fn an_unusable_credential_is_reported_without_its_content() {
        let user_only = secret("1", &[("username", "hunter2")]);
        let error = access("https://git.example.com/o/r", &user_only, false).unwrap_err();
        assert!(
            matches!(error, AccessError::SecretMalformed { .. }),
            "{error:?}"
        );
        assert!(!error.to_string().contains("hunter2"));
        let token = secret("1", &[("bearerToken", "hunter2")]);
        let plain = access("http://git.example.com/o/r", &token, false).unwrap_err();
        assert!(matches!(plain, AccessError::Url(_)), "{plain:?}");
        assert!(access("http://git.example.com/o/r", &token, true).is_ok());
        assert!(matches!(
            access("nonsense", &token, false),
            Err(AccessError::Url(_))
        ));
        let no_key = access("git@git.example.com:o/r", &token, true).unwrap_err();
        assert!(
            no_key.to_string().contains("needs an SSH private key"),
            "{no_key}"
        );
    }

    #[test]
    fn a_blank_committer_is_the_default_and_any_other_is_sanitized() {
        let of = |name: &str, email: &str| {
            let mut provider = provider("https://git.example.com/o/r");
            provider.spec.commit =
                serde_json::from_value(json!({"committer": {"name": name, "email": email}}))
                    .unwrap();
            let committer = committer(&provider);
            (committer.name, committer.email)
        };
        let default = Signature::default();
        assert_eq!(of(" ", "\t"), (default.name, default.email.clone()));
        assert_eq!(of(" Bot ", " bot@x.io "), ("Bot".into(), "bot@x.io".into()));
        assert_eq!(of("B<o>t", "<>"), ("Bot".into(), default.email));
    }

    #[test]
    fn a_partial_committer_is_completed_with_the_default() {
        let committer = committer(&provider("https://git.example.com/o/r"));
        assert_eq!(
            (committer.name.as_str(), committer.email.as_str()),
            ("Bot", "noreply@configbutler.ai")
        );
    }
}
