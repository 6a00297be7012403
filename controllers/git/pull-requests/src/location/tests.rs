use super::*;
use crate::HostKind::{AzureDevOps, BitbucketCloud, GitHub, GitLab, Gitea};

/// Takes a repository URL and, after a space, an optional API URL.
fn locate(kind: Option<HostKind>, urls: &str) -> Result<Location, String> {
    let mut urls = urls.split(' ');
    let url = RepositoryUrl::new(urls.next().unwrap()).unwrap();
    let settings = HostSettings {
        kind,
        api_url: urls.next().map(str::to_owned),
        ..HostSettings::default()
    };
    Location::new(&url, &settings)
}

#[test]
fn the_api_owner_and_name_derive_from_the_url() {
    #[rustfmt::skip]
    let cases = [
        (None, "https://GitHub.com/Acme/App.git/", "https://api.github.com/ Acme App"),
        (None, "ssh://git@ssh.github.com:443/o/r", "https://api.github.com/ o r"),
        (None, "acme@acme.ghe.com:o/r.git", "https://api.acme.ghe.com/ o r"),
        (Some(GitHub), "https://git.test:8443/o/r", "https://git.test:8443/api/v3 o r"),
        (None, "git@gitlab.com:g/sub/r.git", "https://gitlab.com/api/v4 g/sub r"),
        (Some(GitLab), "https://git.test/x/g/r https://git.test/x/api/v4/", "https://git.test/x/api/v4/ g r"),
        (Some(GitLab), "git@git.test:x/g/r https://git.test/x/api/v4", "https://git.test/x/api/v4 x/g r"),
        (None, "https://codeberg.org/o/r", "https://codeberg.org/api/v1 o r"),
        (Some(Gitea), "https://git.test/x/o/r.git", "https://git.test/x/api/v1 o r"),
        (Some(Gitea), "ssh://git@[2001:db8::1]:2222/o/r", "https://[2001:db8::1]/api/v1 o r"),
        (None, "https://me@bitbucket.org/o/r.git", "https://api.bitbucket.org/2.0 o r"),
        (None, "git@ssh.bitbucket.org:o/r.git", "https://api.bitbucket.org/2.0 o r"),
        (None, "https://o@dev.azure.com/o/My%20Shop/_git/r", "https://dev.azure.com/o My Shop r"),
        (None, "https://dev.azure.com/o/_git/r", "https://dev.azure.com/o r r"),
        (None, "git@ssh.dev.azure.com:v3/o/p/r", "https://dev.azure.com/o p r"),
        (None, "https://o.visualstudio.com/p/_git/r", "https://o.visualstudio.com/ p r"),
        (None, "https://o.visualstudio.com/DefaultCollection/_git/r", "https://o.visualstudio.com/DefaultCollection r r"),
        (Some(AzureDevOps), "ssh://git.test:22/tfs/c/p/_git/r", "https://git.test/tfs/c p r"),
    ];
    for (kind, urls, expected) in cases {
        let found = locate(kind, urls).unwrap();
        let found = format!("{} {} {}", found.api, found.owner, found.name);
        assert_eq!(found, expected, "{urls}");
    }
}

#[test]
fn an_error_names_the_field_to_fix() {
    #[rustfmt::skip]
    let cases = [
        (None, "https://github.com.test/o/r", "spec.pullRequests.host"),
        (None, "https://github.com/r", "spec.url"),
        (None, "https://github.com/%2e%2e/r", "spec.url"),
        (None, "https://gitlab.com/g/.git", "spec.url"),
        (None, "https://dev.azure.com/o/p/r", "spec.url"),
        (Some(BitbucketCloud), "https://git.test/scm/o/r", "Data Center"),
        (Some(Gitea), "http://git.test/o/r", "without TLS"),
        (None, "https://github.com/o/r http://git.test", "without TLS"),
        (None, "https://github.com/o/r git.test/api", "apiURL"),
        (None, "https://github.com/o/r https://me:hunter2@git.test", "apiURL"),
        (None, "https://github.com/o/r https://git.test?token=hunter2", "apiURL"),
    ];
    for (kind, urls, expected) in cases {
        let error = locate(kind, urls).unwrap_err();
        assert!(error.contains(expected), "{urls}: {error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
}
