//! Proxies for the command line, chosen as kubectl does.

use std::error::Error;
use std::net::IpAddr;
use std::{io, iter};

use http::Uri;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tower::ServiceExt;

use super::ClientError;
use super::connector::{Connector, Dialer};

const UNSUPPORTED: &str = "its proxy must be an http://, https:// or socks5:// URL";

/// Returns the kubeconfig's proxy, or else that of the environment, which never applies to a loopback address.
pub(super) fn choose(
    server: &Uri,
    proxy_url: Option<&str>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Intercept>, ClientError> {
    if let Some(url) = proxy_url.filter(|url| !url.is_empty()) {
        let proxy = Matcher::builder()
            .all(url.to_owned())
            .build_lossy()
            .intercept(server);
        return proxy.map(Some).ok_or(ClientError::Config(UNSUPPORTED));
    }
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    if host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback()) {
        return Ok(None);
    }
    let read = |name: &str| {
        let upper = variable(name).filter(|value| !value.is_empty());
        upper
            .or_else(|| variable(&name.to_lowercase()))
            .unwrap_or_default()
    };
    let matcher = Matcher::builder()
        .http(read("HTTP_PROXY"))
        .https(read("HTTPS_PROXY"))
        .no(read("NO_PROXY"));
    Ok(matcher.build_lossy().intercept(server))
}

/// Returns a dialer that tunnels through the proxy.
pub(super) fn through(proxy: &Intercept, direct: &Connector) -> Result<Dialer, ClientError> {
    match proxy.uri().scheme_str() {
        Some("http" | "https") => {
            let mut tunnel = Tunnel::new(proxy.uri().clone(), direct.proxy_dialer());
            if let Some(header) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(header.clone());
            }
            Ok(Dialer::new(tunnel.map_err(failed)))
        }
        Some("socks5" | "socks5h") => {
            let mut socks = SocksV5::new(proxy.uri().clone(), direct.tcp.clone());
            if let Some((user, password)) = proxy.raw_auth() {
                socks = socks.with_auth(user.to_owned(), password.to_owned());
            }
            Ok(Dialer::new(socks.map_err(failed)))
        }
        _ => Err(ClientError::Config(UNSUPPORTED)),
    }
}

fn failed(error: impl Error) -> io::Error {
    let causes = iter::successors(error.source(), |&cause| cause.source());
    let cause = causes
        .last()
        .map_or_else(|| error.to_string(), ToString::to_string);
    io::Error::other(format!("the proxy failed: {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kubeconfig_overrides_the_environment_and_its_exceptions() {
        let variable = |name: &str| match name {
            "https_proxy" => Some("office.test:3128".to_owned()),
            "NO_PROXY" => Some(".inside.test".to_owned()),
            _ => None,
        };
        for (server, proxy_url, expected) in [
            ("https://api.test", None, Some("office.test")),
            ("https://api.inside.test", None, None),
            ("https://[::1]:6443", None, None),
            (
                "https://api.inside.test",
                Some("socks5://own.test:1080"),
                Some("own.test"),
            ),
        ] {
            let proxy = choose(&Uri::from_static(server), proxy_url, variable).unwrap();
            assert_eq!(
                proxy.as_ref().and_then(|it| it.uri().host()),
                expected,
                "{server}"
            );
        }
    }
}
