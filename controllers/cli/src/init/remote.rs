//! The repository, branch and Git host of a checkout.

use model::{BranchName, RepositoryUrl};
use serde_json::{Value, json};

use super::Arguments;
use crate::Problem;
use crate::checkout::Checkout;

/// Returns the upstream of the current branch, unless the flags name another URL or branch.
pub(super) fn upstream(
    checkout: &Checkout,
    url: Option<&str>,
    branch: Option<&str>,
) -> Result<(RepositoryUrl, String), Problem> {
    if !checkout.is_repository {
        return Err(format!(
            "{} is not in a Git repository; run init in a clone",
            checkout.root.display()
        )
        .into());
    }
    let current = checkout.git(&["branch", "--show-current"])?;
    let setting = |key: &str| {
        checkout
            .git(&["config", "--get", &format!("branch.{current}.{key}")])
            .ok()
    };
    let tracked = setting("merge").unwrap_or_default();
    let branch = branch
        .or(tracked.strip_prefix("refs/heads/"))
        .unwrap_or(&current);
    if branch.is_empty() {
        return Err("no branch is checked out; pass --branch".to_owned().into());
    }
    BranchName::new(branch).map_err(|error| error.to_string())?;
    let url = match url {
        Some(url) => url.to_owned(),
        None => {
            let remote = setting("remote").filter(|name| name != ".");
            let found = checkout.git(&[
                "remote",
                "get-url",
                "--",
                remote.as_deref().unwrap_or("origin"),
            ]);
            // Git's message quotes the remote, which may be a URL with a credential.
            found.map_err(|_| "this branch has no remote; add one, or pass --url".to_owned())?
        }
    };
    let url = without_credential(&url).map_err(|rule| {
        format!("the operator cannot use the repository's URL: {rule}; pass another with --url")
    })?;
    Ok((url, branch.to_owned()))
}

/// Drops the password and the query, and over HTTP the user, which is often a token. An error does not quote the URL.
pub(super) fn without_credential(url: &str) -> Result<RepositoryUrl, &'static str> {
    let Some((scheme, rest)) = url.split_once("://") else {
        return RepositoryUrl::new(url).map_err(|error| error.rule);
    };
    let (login, address) = rest.rsplit_once('@').unwrap_or(("", rest));
    if login.contains(['/', '?', '#']) {
        return Err("it is unclear where its credential ends");
    }
    let address = address.split(['?', '#']).next().unwrap_or_default();
    let user = login.split(':').next().unwrap_or_default();
    let url = if scheme.to_ascii_lowercase().ends_with("ssh") && !user.is_empty() {
        format!("{scheme}://{user}@{address}")
    } else {
        format!("{scheme}://{address}")
    };
    RepositoryUrl::new(&url).map_err(|error| error.rule)
}

/// Returns the HTTPS URLs that hosts are known to have for an SSH URL, the likeliest first.
pub(super) fn https_forms(ssh: &RepositoryUrl) -> Vec<RepositoryUrl> {
    let host = ssh.host().to_lowercase();
    let (host, path) = (
        model::git_host::web_host(&host),
        ssh.path().trim_matches('/'),
    );
    let segments = Vec::from_iter(path.split('/'));

    let forms = match segments[..] {
        ["v3", organization, project, repository] if host == "dev.azure.com" => {
            vec![format!("{organization}/{project}/_git/{repository}")]
        }
        // Bitbucket Data Center.
        [_, _] if model::git_host::detect(ssh).is_none() => {
            vec![path.to_owned(), format!("scm/{path}")]
        }
        _ => vec![path.to_owned()],
    };
    forms
        .iter()
        .filter_map(|path| RepositoryUrl::new(&format!("https://{host}/{path}")).ok())
        .collect()
}

/// Returns the GitProvider's `spec.pullRequests`.
pub(super) fn pull_requests(
    arguments: &Arguments,
    url: &RepositoryUrl,
) -> Result<Option<Value>, String> {
    if !arguments.pull_request {
        return Ok(None);
    }
    let mut settings = json!({});
    if let Some(kind) = &arguments.git_host {
        settings["host"] = json!(kind);
    } else if model::git_host::detect(url).is_none() {
        return Err(format!(
            "cannot detect the pull request API of {}; pass --git-host, such as --git-host=GitLab",
            url.host()
        ));
    }
    if let Some(api) = &arguments.api_url {
        let is_http = api.starts_with("https://") || api.starts_with("http://");
        if !is_http || api.contains(['@', '?', '#']) {
            return Err(
                "--api-url must be an http(s) URL without user, query or fragment".to_owned(),
            );
        }
        settings["apiURL"] = json!(api);
    }
    Ok(Some(settings))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_credential_stays_in_a_url() {
        for (url, expected) in [
            (
                "https://me:to@ken@git.test/a.git",
                Some("https://git.test/a.git"),
            ),
            (
                "https://token@git.test:8443/a",
                Some("https://git.test:8443/a"),
            ),
            (
                "https://git.test/a?access=token",
                Some("https://git.test/a"),
            ),
            ("ssh://me:token@git.test/a", Some("ssh://me@git.test/a")),
            ("git@git.test:a.git", Some("git@git.test:a.git")),
            ("https://to/ken@git.test/a", None),
            ("me:token@git.test:a", None),
            ("/srv/a.git", None),
        ] {
            let found = without_credential(url).ok();
            assert_eq!(found.as_ref().map(RepositoryUrl::as_str), expected, "{url}");
        }
    }

    #[test]
    fn an_ssh_url_gives_the_https_forms_of_its_host() {
        for (ssh, expected) in [
            (
                "ssh://git@ssh.github.com:443/Acme/shop.git",
                "https://github.com/Acme/shop.git",
            ),
            (
                "git@ssh.dev.azure.com:v3/acme/web/shop",
                "https://dev.azure.com/acme/web/_git/shop",
            ),
            (
                "ssh://git@git.test:7999/acme/shop.git",
                "https://git.test/acme/shop.git https://git.test/scm/acme/shop.git",
            ),
        ] {
            let forms = https_forms(&RepositoryUrl::new(ssh).unwrap());
            assert_eq!(
                Vec::from_iter(forms.iter().map(RepositoryUrl::as_str)).join(" "),
                expected
            );
        }
    }

    #[test]
    fn the_upstream_of_the_current_branch_is_used() {
        let root = tempfile::tempdir().unwrap();
        let checkout = Checkout {
            root: root.path().to_owned(),
            folder: model::FolderPath::root(),
            is_repository: true,
        };
        let after = |command: &str| {
            checkout
                .git(&command.split(' ').collect::<Vec<_>>())
                .unwrap();
            upstream(&checkout, None, None).map(|(url, branch)| format!("{url} {branch}"))
        };
        let problem = after("init --initial-branch=work").unwrap_err();
        assert!(format!("{problem:?}").contains("pass --url"), "{problem:?}");
        assert_eq!(
            after("remote add origin https://git.test/fork").unwrap(),
            "https://git.test/fork work"
        );
        after("remote add team https://git.test/team").unwrap();
        after("config branch.work.remote team").unwrap();
        assert_eq!(
            after("config branch.work.merge refs/heads/prod").unwrap(),
            "https://git.test/team prod"
        );
    }
}
