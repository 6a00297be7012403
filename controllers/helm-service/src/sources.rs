//! Which URLs may be requested, and which get a login.

use std::str::FromStr;

use model::Secret;
use reqwest::Url;

/// A URL, and everything below it. `oci://HOST/PATH` stands for `https://HOST/v2/PATH`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChartPrefix(pub(crate) Url);

/// The content of the Secret in `spec.helm.secretRef`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChartLogin {
    pub url: ChartPrefix,
    /// The registry's token service, if that is on another server.
    pub token_url: Option<ChartPrefix>,
    pub username: String,
    pub password: Secret<String>,
}

impl FromStr for ChartPrefix {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_bare = |url: &Url| {
            url.username().is_empty()
                && url.password().or(url.query()).or(url.fragment()).is_none()
                && !text.contains('*')
        };
        let url = http_url(text).filter(is_bare);
        url.map(Self).ok_or_else(|| {
            "an http://, https:// or oci:// URL without a login, query or wildcard".to_owned()
        })
    }
}

impl ChartPrefix {
    pub(crate) fn covers(&self, url: &Url) -> bool {
        let below = url.path().strip_prefix(self.0.path().trim_end_matches('/'));
        self.0.origin() == url.origin()
            && below.is_some_and(|rest| {
                // Some servers decode a path before they resolve it.
                (rest.is_empty() || rest.starts_with('/'))
                    && !rest
                        .to_lowercase()
                        .replace("%25", "%")
                        .replace("%2e", ".")
                        .contains("..")
            })
    }
}

pub(crate) fn http_url(text: &str) -> Option<Url> {
    match text.split_once("://")? {
        ("oci", address) => {
            let (host, path) = address.split_once('/').unwrap_or((address, ""));
            let host = match host {
                "" => return None,
                "docker.io" => "registry-1.docker.io",
                other => other,
            };
            Url::parse(&format!("https://{host}/v2/{path}")).ok()
        }
        ("http" | "https", _) => Url::parse(text).ok(),
        _ => None,
    }
}
