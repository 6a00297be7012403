//! The redirect policy: which redirects are followed, and where the credential is sent.

use reqwest::Url;

/// The maximum number of consecutive redirects.
pub(super) const MAX_REDIRECTS: usize = 5;

/// The address of a repository, to which `/info/refs` and the services are appended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BaseUrl(Url);

impl BaseUrl {
    /// Strips the user, query and trailing slash from a repository URL.
    pub(super) fn new(mut url: Url) -> Self {
        // These fail only for URLs without a host, which `RepositoryUrl` does not let through.
        let _ = url.set_username("");
        let _ = url.set_password(None);
        url.set_query(None);
        url.set_fragment(None);
        let path = url.path().trim_end_matches('/').to_owned();
        url.set_path(&path);
        Self(url)
    }

    /// Returns the address of one resource below the repository.
    pub(super) fn join(&self, resource: &str) -> String {
        format!("{}/{resource}", self.0.as_str().trim_end_matches('/'))
    }

    /// Returns whether scheme, host and port are equal, so that the credential may be sent to both.
    pub(super) fn same_origin(&self, other: &Self) -> bool {
        self.0.scheme() == other.0.scheme()
            && self.0.host_str() == other.0.host_str()
            && self.0.port_or_known_default() == other.0.port_or_known_default()
    }

    /// Returns the base that a redirect of `resource` leads to, or the rule that it breaks.
    pub(super) fn redirected(&self, resource: &str, location: &str) -> Result<Self, &'static str> {
        let requested =
            Url::parse(&self.join(resource)).map_err(|_| "the request URL is invalid")?;
        let target = requested
            .join(location)
            .map_err(|_| "its target is not a URL")?;
        match (self.0.scheme(), target.scheme()) {
            (_, "https") | ("http", "http") => {}
            ("https", "http") => return Err("it downgrades from https to http"),
            _ => return Err("its target is neither https nor http"),
        }
        let base = target
            .as_str()
            .strip_suffix(resource)
            .and_then(|base| base.strip_suffix('/'))
            .ok_or("its target is not the same Git endpoint under another repository URL")?;
        let base = Url::parse(base).map_err(|_| "its target is not a URL")?;
        Ok(Self::new(base))
    }
}

/// Returns the target of an API's redirect. Another origin must not get the credential, and without one an API hides
/// what is private, so such a redirect is refused.
pub(super) fn within_origin(from: &Url, location: &str) -> Result<Url, &'static str> {
    let target = from.join(location).map_err(|_| "its target is not a URL")?;
    if target.origin() != from.origin() {
        return Err("the API redirects to another host, port or scheme");
    }
    Ok(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESOURCE: &str = "info/refs?service=git-upload-pack";

    fn base(url: &str) -> BaseUrl {
        BaseUrl::new(Url::parse(url).unwrap())
    }

    #[test]
    fn only_safe_redirects_to_the_same_resource_are_followed() {
        let from = "https://git.example/team/app.git";
        let same = |host: &str| format!("https://{host}/x/app.git/{RESOURCE}");
        let cases: [(&str, String, Result<BaseUrl, &str>); 9] = [
            (
                from,
                same("git.example"),
                Ok(base("https://git.example/x/app.git")),
            ),
            (
                from,
                same("other.example"),
                Ok(base("https://other.example/x/app.git")),
            ),
            (
                from,
                format!("/y/app.git/{RESOURCE}"),
                Ok(base("https://git.example/y/app.git")),
            ),
            (
                from,
                same("me:pw@git.example"),
                Ok(base("https://git.example/x/app.git")),
            ),
            (
                "http://git.example/a",
                same("git.example"),
                Ok(base("https://git.example/x/app.git")),
            ),
            (
                from,
                format!("http://git.example/x/app.git/{RESOURCE}"),
                Err("it downgrades from https to http"),
            ),
            (
                from,
                format!("ftp://git.example/{RESOURCE}"),
                Err("its target is neither https nor http"),
            ),
            (
                from,
                "https://git.example/login?next=x".to_owned(),
                Err("its target is not the same Git endpoint under another repository URL"),
            ),
            (
                from,
                "https://git.example/a/info/refs?service=git-receive-pack".to_owned(),
                Err("its target is not the same Git endpoint under another repository URL"),
            ),
        ];
        for (from, location, expected) in cases {
            assert_eq!(
                base(from).redirected(RESOURCE, &location),
                expected,
                "{location}"
            );
        }
    }

    #[test]
    fn an_origin_is_scheme_host_and_port() {
        let here = base("https://git.example/a");
        assert!(here.same_origin(&base("https://git.example:443/b")));
        assert!(here.same_origin(&base("https://GIT.example/b")));
        for other in [
            "http://git.example/a",
            "https://git.example:8443/a",
            "https://example/a",
        ] {
            assert!(!here.same_origin(&base(other)), "{other}");
        }
    }

    #[test]
    fn the_base_url_drops_user_query_and_trailing_slash() {
        assert_eq!(
            base("https://me@git.example:8443/a%20b/?x#y").join("git-upload-pack"),
            "https://git.example:8443/a%20b/git-upload-pack"
        );
    }
}
