//! Downloads from chart repositories and OCI registries. `helm pull` would follow any URL that they name.

use std::io::{BufReader, Read};
use std::net::SocketAddr;
use std::time::Instant;

use helm::Failure;
use helm_runner::Remote;
use reqwest::blocking::Response;
use reqwest::{StatusCode, Url};
use serde_json::Value;

use crate::follow;
use crate::http::{self, ARCHIVE_MIB, CHECK_SERVER, shown};
use crate::index::{DOCUMENT_MIB, entries_with};
use crate::sources::http_url;
use crate::{ChartLogin, ChartPrefix, permanent, text, transient, within_node_limit};

const INDEX_MIB: u64 = 128;
const MAX_REDIRECTS: usize = 5;
const ACCEPT: &str = "application/vnd.oci.image.manifest.v1+json, */*";
const CHART_LAYERS: [&str; 2] = [
    "application/vnd.cncf.helm.chart.content.v1.tar+gzip",
    "application/tar+gzip",
];
const ALLOW_OR_FOLLOW: &str = "ask the administrator to add it to helmValues.chartSources or, if a listed source leads to it, to set helmValues.followSources";
const CHECK_CHART: &str = "check the chart's repository, name and version";

/// The download of one chart.
pub(crate) struct Download<'a> {
    pub(crate) sources: &'a [ChartPrefix],
    pub(crate) follows_sources: bool,
    /// The allowed source with its addresses, while what it names may be followed.
    pub(crate) source: Option<&'a (Url, Vec<SocketAddr>)>,
    pub(crate) login: Option<&'a ChartLogin>,
    pub(crate) deadline: Instant,
}

impl Download<'_> {
    pub(crate) fn pull(&self, remote: &Remote<'_>) -> Result<Vec<u8>, Failure> {
        self.find(remote).map_err(|failure| Failure {
            message: format!("cannot download {remote}: {}", failure.message),
            ..failure
        })
    }

    fn find(&self, remote: &Remote<'_>) -> Result<Vec<u8>, Failure> {
        let Some(version) = remote
            .version
            .filter(|version| helm_runner::is_pinned(version))
        else {
            return Err(permanent(
                "its exact version is not known",
                "pin the version, or commit Chart.lock for a dependency",
            ));
        };
        let repository = match remote.repository {
            address if address.contains("://") || address.starts_with('@') => address.to_owned(),
            // Argo CD names a registry without a scheme.
            address => format!("oci://{address}"),
        };
        let url = http_url(&repository).ok_or_else(|| {
            permanent(
                "its repository is not an http, https or oci URL",
                CHECK_CHART,
            )
        })?;
        let is_registry = repository.starts_with("oci://");
        let url = match is_registry {
            true => self.with_listed_scheme(below(&url, remote.name)),
            false => below(&url, "index.yaml"),
        };

        let source =
            (self.follows_sources && self.allows(&url)).then(|| (url.clone(), resolved(&url)));
        let download = Download {
            source: source.as_ref(),
            ..*self
        };
        match is_registry {
            true => download.of_registry(&url, version),
            false => download.of_index(&url, remote.name, version),
        }
    }

    fn of_index(&self, url: &Url, name: &str, version: &str) -> Result<Vec<u8>, Failure> {
        let version = version.trim_start_matches('v');
        let mut body = http::successful(self.get(url, None)?)?.take(INDEX_MIB << 20);
        let index = entries_with(BufReader::new(&mut body), [name, version])
            .map_err(|error| http::broken(url, &error))?;
        let index = index.ok_or_else(|| http::too_large(url, DOCUMENT_MIB))?;
        if body.limit() == 0 {
            return Err(http::too_large(url, INDEX_MIB));
        }
        let index = yaml::values(&within_node_limit("its index", index)?)
            .unwrap_or_default()
            .pop()
            .unwrap_or_default();
        if index.get("entries").is_none() {
            return Err(transient("the answer is not an index", CHECK_SERVER));
        }
        let mut entries = index["entries"][name].as_array().into_iter().flatten();
        let entry =
            entries.find(|entry| text(&entry["version"]).trim_start_matches('v') == version);
        let entry = entry.ok_or_else(|| permanent("the index does not list it", CHECK_CHART))?;
        let address = text(&entry["urls"][0]);
        if address.starts_with("oci://")
            && let Some((chart, tag)) = address.rsplit_once(':')
            && let Some(chart) = http_url(chart)
        {
            return self.of_registry(&self.with_listed_scheme(chart), tag);
        }
        let digest = entry["digest"].as_str().filter(|digest| !digest.is_empty());
        http::body(
            http::successful(self.get(&joined(url, address)?, None)?)?,
            ARCHIVE_MIB,
            digest,
        )
    }

    /// Returns the address of a registry without TLS, if only that is listed.
    fn with_listed_scheme(&self, chart: Url) -> Url {
        let mut plain = chart.clone();
        let is_plain =
            plain.set_scheme("http").is_ok() && !self.allows(&chart) && self.allows(&plain);
        if is_plain { plain } else { chart }
    }

    fn of_registry(&self, chart: &Url, version: &str) -> Result<Vec<u8>, Failure> {
        let url = below(chart, &format!("manifests/{}", version.replace('+', "_")));
        let (mut response, mut token) = (self.get(&url, None)?, None);
        if response.status() == StatusCode::UNAUTHORIZED
            && let Some(challenge) = header(&response, "www-authenticate").strip_prefix("Bearer ")
        {
            token = Some(self.token(chart, challenge)?);
            response = self.get(&url, token.as_deref())?;
        }
        let manifest = json(response, version.starts_with("sha256:").then_some(version))?;
        let mut layers = manifest["layers"].as_array().into_iter().flatten();
        let layer = layers.find(|layer| CHART_LAYERS.contains(&text(&layer["mediaType"])));
        let digest =
            text(&layer.ok_or_else(|| permanent("it is not a Helm chart", CHECK_CHART))?["digest"]);
        let blob = self.get(&below(chart, &format!("blobs/{digest}")), token.as_deref())?;
        http::body(http::successful(blob)?, ARCHIVE_MIB, Some(digest))
    }

    fn token(&self, chart: &Url, challenge: &str) -> Result<String, Failure> {
        let parameter = |name: &str| {
            challenge
                .split_once(&format!("{name}=\""))?
                .1
                .split('"')
                .next()
        };
        let mut realm = joined(chart, parameter("realm").unwrap_or_default())?;
        let scope = format!(
            "repository:{}:pull",
            chart.path().trim_start_matches("/v2/")
        );
        realm
            .query_pairs_mut()
            .append_pair("scope", &scope)
            .extend_pairs(parameter("service").map(|service| ("service", service)));
        // A registry's login is for its token service too. On another server, only the Secret can vouch for that.
        let is_trusted = |login: &ChartLogin| {
            let mut named = login.token_url.iter();
            realm.origin() == chart.origin() || named.any(|service| service.covers(&realm))
        };
        let login = self
            .login
            .filter(|login| login.url.covers(chart) && is_trusted(login));
        let login = login.map(|login| ChartLogin {
            url: ChartPrefix(realm.clone()),
            ..login.clone()
        });
        let download = Download {
            login: login.as_ref().or(self.login),
            ..*self
        };
        let answer = json(download.get(&realm, None)?, None)?;
        Ok(text(answer.get("token").unwrap_or(&answer["access_token"])).to_owned())
    }

    fn allows(&self, url: &Url) -> bool {
        self.sources.iter().any(|source| source.covers(url))
    }

    /// Returns the addresses that a request must go to; none if its host may be resolved as usual.
    fn admit(&self, redirected_by: Option<&Url>, url: &Url) -> Result<Vec<SocketAddr>, Failure> {
        let denied = |why: String, remedy| {
            Err(transient(
                format!("{} is not an allowed chart source{why}", shown(url)),
                remedy,
            ))
        };
        let Some((source, own)) = self.source else {
            return if self.allows(url) {
                Ok(Vec::new())
            } else {
                denied(String::new(), ALLOW_OR_FOLLOW)
            };
        };
        if url.origin() == source.origin() && (self.allows(url) || url.scheme() == "https") {
            return Ok(own.clone());
        }
        if self.allows(url) {
            return Ok(Vec::new());
        }

        let addresses = resolved(url);
        match follow::objection(own, redirected_by.unwrap_or(source), url, &addresses) {
            Some(why) => denied(
                format!(", and {why}"),
                "ask the administrator to add it to helmValues.chartSources",
            ),
            None => Ok(addresses),
        }
    }

    /// Every request goes through here.
    fn get(&self, first: &Url, token: Option<&str>) -> Result<Response, Failure> {
        let (mut url, mut redirected_by) = (first.clone(), None);
        for _ in 0..=MAX_REDIRECTS {
            let addresses = self.admit(redirected_by.as_ref(), &url)?;
            let mut request =
                http::request(&url, self.deadline, true, &addresses)?.header("accept", ACCEPT);
            if let Some(token) = token.filter(|_| url.origin() == first.origin()) {
                request = request.bearer_auth(token);
            } else if let Some(login) = self.login.filter(|login| login.url.covers(&url)) {
                request = request.basic_auth(&login.username, Some(login.password.expose()));
            }
            let response = http::send(request, &url)?;
            if !response.status().is_redirection() {
                return Ok(response);
            }
            url = joined(redirected_by.insert(url), header(&response, "location"))?;
        }
        Err(permanent(
            format!("{} redirects too often", shown(first)),
            CHECK_SERVER,
        ))
    }
}

fn resolved(url: &Url) -> Vec<SocketAddr> {
    url.socket_addrs(|| None).unwrap_or_default()
}

fn json(response: Response, digest: Option<&str>) -> Result<Value, Failure> {
    let bytes = http::body(http::successful(response)?, DOCUMENT_MIB, digest)?;
    serde_json::from_slice(&bytes)
        .map_err(|_| transient("the registry does not answer with JSON", CHECK_SERVER))
}

fn header<'a>(response: &'a Response, name: &str) -> &'a str {
    response
        .headers()
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

fn below(url: &Url, path: &str) -> Url {
    let mut below = url.clone();
    below.set_path(&format!("{}/{path}", url.path().trim_end_matches('/')));
    below
}

fn joined(url: &Url, reference: &str) -> Result<Url, Failure> {
    url.join(reference)
        .map_err(|_| permanent(format!("{} names an invalid URL", shown(url)), CHECK_SERVER))
}
