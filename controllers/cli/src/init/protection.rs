//! Asks the Git host whether a token may push to a branch. A push session does not show that.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::git_host::{HostKind, detect};
use model::{RepositoryUrl, Scheme, Secret};
use serde_json::Value;

use crate::cluster::Cluster;

const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protection {
    /// The host says that the token may not push.
    Refuses,
    /// It may push to no branch, although Gitea lets it open a push session.
    ReadOnly,
    /// The branch has rules, from which the token may be exempt.
    MayRefuse,
}

/// A login for the host's API.
pub(super) struct Token {
    pub(super) username: String,
    pub(super) token: Secret<String>,
    pub(super) ca: Option<String>,
}

impl Token {
    pub(super) fn stored(secret: &Value) -> Option<Self> {
        let entry = |key: &str| {
            String::from_utf8(BASE64_STANDARD.decode(secret["data"][key].as_str()?).ok()?).ok()
        };
        Some(Self {
            username: entry("username")?,
            token: entry("password")?.into(),
            ca: entry("ca.crt"),
        })
    }
}

/// Returns `None` also if the host does not tell.
pub(super) fn of(
    cluster: &Cluster,
    url: &RepositoryUrl,
    branch: &str,
    login: &Token,
) -> Option<Protection> {
    let Token {
        username,
        token,
        ca,
    } = login;
    let kinds = detect(url).map_or(
        vec![HostKind::Gitea, HostKind::GitLab, HostKind::GitHub],
        |kind| vec![kind],
    );
    let answer = kinds.into_iter().find_map(|kind| {
        let authorization = match kind {
            HostKind::GitLab => format!("Bearer {}", token.expose()),
            _ => format!(
                "Basic {}",
                BASE64_STANDARD.encode(format!("{username}:{}", token.expose()))
            ),
        };
        let (origin, path) = address(kind, url, branch)?;
        let answer = cluster.block_on(async {
            tokio::time::timeout(TIMEOUT, get(&origin, &path, &authorization, ca.as_deref())).await
        });
        answer.ok()?.filter(|answer| answer["name"] == branch)
    })?;

    match (
        answer.get("user_can_push").or(answer.get("can_push")),
        answer["protected"] == true,
    ) {
        (Some(Value::Bool(false)), true) => Some(Protection::Refuses),
        (Some(Value::Bool(false)), false) => Some(Protection::ReadOnly),
        (None, true) => Some(Protection::MayRefuse),
        _ => None,
    }
}

/// Returns the origin and the path at which a host describes a branch.
fn address(kind: HostKind, url: &RepositoryUrl, branch: &str) -> Option<(String, String)> {
    let scheme = if url.scheme() == Scheme::Http {
        "http"
    } else {
        "https"
    };
    let port = url
        .port()
        .map(|port| format!(":{port}"))
        .unwrap_or_default();
    let origin = format!("{scheme}://{}{port}", url.host());
    let repository = url.path().trim_matches('/').trim_end_matches(".git");
    let segment = |text: &str| {
        text.replace('%', "%25")
            .replace('/', "%2F")
            .replace('#', "%23")
    };

    Some(match kind {
        HostKind::GitHub if url.host() == "github.com" => (
            "https://api.github.com".to_owned(),
            format!("/repos/{repository}/branches/{}", segment(branch)),
        ),
        HostKind::GitHub => (
            origin,
            format!("/api/v3/repos/{repository}/branches/{}", segment(branch)),
        ),
        HostKind::Gitea => (
            origin,
            format!("/api/v1/repos/{repository}/branches/{}", segment(branch)),
        ),
        HostKind::GitLab => (
            origin,
            format!(
                "/api/v4/projects/{}/repository/branches/{}",
                segment(repository),
                segment(branch)
            ),
        ),
        HostKind::AzureDevOps | HostKind::BitbucketCloud => return None,
    })
}

/// The Kubernetes client is the plugin's only HTTP client. It follows no redirect.
async fn get(origin: &str, path: &str, authorization: &str, ca: Option<&str>) -> Option<Value> {
    let mut config = kube::Config::new(origin.parse().ok()?);
    config.root_cert = ca.map(certificates);
    let request = http::Request::get(path)
        .header("authorization", authorization)
        .header("user-agent", "gitops-reverser");
    let text = kube::Client::try_from(config)
        .ok()?
        .request_text(request.body(Vec::new()).ok()?)
        .await;
    serde_json::from_str(&text.ok()?).ok()
}

fn certificates(pem: &str) -> Vec<Vec<u8>> {
    let blocks = pem
        .split("-----BEGIN CERTIFICATE-----")
        .skip(1)
        .filter_map(|rest| rest.split("-----").next());
    blocks
        .filter_map(|block| {
            BASE64_STANDARD
                .decode(String::from_iter(block.split_whitespace()))
                .ok()
        })
        .collect()
}
