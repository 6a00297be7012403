//! Tries the URL and the token with `git`, before `init --apply` creates anything.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use model::{RepositoryUrl, Scheme, Secret};

use super::configuration::{Configuration, Reference};
use super::credential::TOKEN_USER;
use super::script::Script;
use super::{Arguments, objects, remote};
use crate::Problem;
use crate::cluster::Cluster;
use crate::prompt;

const TIMEOUT: Duration = Duration::from_secs(20);
/// Gives `git` the token from its environment, since arguments show in the process list.
const HELPER: &str = r#"credential.helper=!f() { test "$1" = get && printf 'username=%s\npassword=%s\n' "$LOGIN_USER" "$LOGIN_TOKEN"; }; f"#;
const SSH_KEYS: [&str; 3] = ["ssh-privatekey", "identity", "sshPrivateKey"];

/// What the user gives to reach the Git host.
#[derive(Default)]
pub(super) struct Login {
    token: Option<Secret<String>>,
}

/// Why `git` could not do what the operator has to.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Denial {
    Token,
    Right,
    Repository,
    Certificate,
    /// The operator may still reach what this machine does not.
    Unreachable(String),
}

impl Login {
    pub(super) fn username() -> String {
        let given = std::env::var("GIT_USERNAME")
            .ok()
            .filter(|name| !name.is_empty());
        given.unwrap_or_else(|| TOKEN_USER.to_owned())
    }

    /// Asks once. `rights` completes "a token that may".
    pub(super) fn token(
        &mut self,
        url: &RepositoryUrl,
        rights: &str,
    ) -> Result<&Secret<String>, Problem> {
        let token = match self.token.take() {
            Some(token) => token,
            None => prompt::token(&format!(
                "Access token for {} that may {rights}: ",
                url.id()
            ))?,
        };
        Ok(self.token.insert(token))
    }
}

/// Reads `--ca-file`. A private key in it would be stored too.
pub(super) fn ca_certificates(arguments: &Arguments) -> Result<Option<String>, Problem> {
    let Some(file) = &arguments.ca_file else {
        return Ok(None);
    };
    let text = std::fs::read_to_string(file)
        .map_err(|error| format!("--ca-file: cannot read {}: {error}", file.display()))?;
    match text.contains("-----BEGIN CERTIFICATE-----") && !text.contains("PRIVATE KEY") {
        true => Ok(Some(text)),
        false => Err(format!(
            "--ca-file: {} must have certificates in PEM, and no key",
            file.display()
        )
        .into()),
    }
}

/// Replaces the SSH URL of the clone, over which no token works, unless there is or will be a key.
pub(super) fn choose_url(
    cluster: &Cluster,
    arguments: &Arguments,
    configuration: &mut Configuration,
    login: &mut Login,
    script: &mut Script,
) -> Result<(), Problem> {
    let is_ssh = configuration.url.scheme() == Scheme::Ssh;
    if arguments.ssh && !is_ssh {
        return Err("--ssh needs an SSH URL; pass one with --url"
            .to_owned()
            .into());
    }
    if !is_ssh || arguments.ssh || arguments.url.is_some() {
        return Ok(());
    }
    let secret = |name| {
        objects::get(
            cluster,
            "Secret",
            &Reference {
                namespace: configuration.branch_namespace.clone(),
                name,
            },
        )
    };
    if secret(configuration.git_secret())?
        .is_some_and(|secret| SSH_KEYS.iter().any(|key| !secret["data"][key].is_null()))
    {
        return Ok(());
    }

    let forms = remote::https_forms(&configuration.url);
    let first = forms
        .first()
        .ok_or_else(|| "pass an https:// URL with --url, or --ssh for a deploy key".to_owned())?;
    let has_credential =
        arguments.secret.is_some() || secret(configuration.token_secret())?.is_some();
    configuration.url = match has_credential {
        true => first.clone(),
        false => reachable(
            arguments,
            &forms,
            login.token(first, rights(arguments, first))?,
        )?,
    };
    script.note(&format!(
        "The operator uses {}; --url names another, and --ssh creates a deploy key.",
        configuration.url
    ));
    Ok(())
}

fn reachable(
    arguments: &Arguments,
    forms: &[RepositoryUrl],
    token: &Secret<String>,
) -> Result<RepositoryUrl, Problem> {
    let mut failures = Vec::new();
    for url in forms {
        match try_git(
            arguments,
            url,
            token,
            ca_certificates(arguments)?.as_deref(),
        )? {
            None => return Ok(url.clone()),
            // The address is right, so the others would only hide the remedy.
            Some(denial @ (Denial::Right | Denial::Certificate)) => {
                return Err(anyhow!("nothing was changed: {}", denial.describe(url)).into());
            }
            Some(denial) => failures.push(denial.describe(url)),
        }
    }
    Err(anyhow!(
        "nothing was changed: the clone uses SSH, and its usual HTTPS address does not work: {}. Pass the address with --url, or --ssh for a deploy key",
        failures.join("; ")
    ).into())
}

pub(super) fn rights(arguments: &Arguments, url: &RepositoryUrl) -> &'static str {
    match (url.scheme(), arguments.pull_request) {
        (Scheme::Ssh, _) => "open pull requests",
        _ if arguments.trial => "read",
        (_, true) => "push and open pull requests",
        (_, false) => "push",
    }
}

pub(super) fn may_send_token(url: &RepositoryUrl) -> bool {
    match url.scheme() {
        Scheme::Https => true,
        Scheme::Http => ["127.0.0.1", "localhost"].contains(&url.host()),
        Scheme::Ssh => false,
    }
}

/// Opens a push session and sends nothing, or for a trial only lists the branches.
#[expect(
    clippy::disallowed_methods,
    reason = "only the command line runs git, never the operator"
)]
pub(super) fn try_git(
    arguments: &Arguments,
    url: &RepositoryUrl,
    token: &Secret<String>,
    ca: Option<&str>,
) -> anyhow::Result<Option<Denial>> {
    if !may_send_token(url) {
        return Ok(Some(Denial::Unreachable(
            "this command sends no token without TLS".to_owned(),
        )));
    }
    // The user's settings could rewrite the URL, or log in as the user.
    let directory = tempfile::tempdir().context("cannot create a temporary directory")?;
    let git = || {
        let mut git = Command::new("git");
        git.arg("--git-dir")
            .arg(directory.path())
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        git.envs([
            ("GIT_CONFIG_GLOBAL", "/dev/null"),
            ("GIT_CONFIG_NOSYSTEM", "1"),
            ("GIT_TERMINAL_PROMPT", "0"),
            ("GIT_ASKPASS", ""),
            ("LC_ALL", "C"),
        ]);
        git.env("HOME", directory.path());
        git
    };
    git()
        .args(["init", "--bare", "--quiet"])
        .status()
        .context("cannot run git")?;

    let mut command = git();
    command
        .args(["-c", HELPER, "-c", "http.followRedirects=false"])
        .env(
            "LOGIN_USER",
            model::git_host::username_for_git(url.host(), &Login::username()),
        )
        .env("LOGIN_TOKEN", token.expose());
    if let Some(ca) = ca {
        let file = directory.path().join("ca.crt");
        std::fs::write(&file, ca).context("cannot write the certificates for git")?;
        command.env("GIT_SSL_CAINFO", file);
    }
    match arguments.trial {
        true => command.args(["ls-remote", "--heads", "--", url.as_str()]),
        false => command.args([
            "push",
            "--dry-run",
            "--",
            url.as_str(),
            ":refs/heads/reverser/probe",
        ]),
    };

    let (mut child, started) = (
        command
            .stderr(Stdio::piped())
            .spawn()
            .context("cannot run git")?,
        Instant::now(),
    );
    while child.try_wait()?.is_none() {
        if started.elapsed() > TIMEOUT {
            child.kill().and_then(|()| child.wait())?;
            return Ok(Some(Denial::Unreachable("it does not answer".to_owned())));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    let output = child.wait_with_output()?;
    let errors = String::from_utf8_lossy(&output.stderr).replace(token.expose(), "***");
    Ok((!output.status.success()).then(|| Denial::of(&errors)))
}

impl Denial {
    /// `git` has one exit code for all of these.
    fn of(errors: &str) -> Self {
        let last = errors
            .lines()
            .rfind(|line| line.starts_with("fatal: "))
            .unwrap_or_default();
        let has = |texts: &[&str]| texts.iter().any(|text| last.contains(text));
        match () {
            () if has(&["Authentication failed", "error: 401"]) => Self::Token,
            () if has(&["error: 403"]) => Self::Right,
            () if has(&["not found", "error: 404"]) => Self::Repository,
            () if has(&["certificate", "SSL CA cert"]) => Self::Certificate,
            () => Self::Unreachable(
                last.rsplit("': ")
                    .next()
                    .unwrap_or_default()
                    .replace(char::is_control, " "),
            ),
        }
    }

    pub(super) fn describe(&self, url: &RepositoryUrl) -> String {
        match self {
            Self::Token => format!(
                "{url} does not accept the token; check it, and set GIT_USERNAME if the host needs one"
            ),
            Self::Right => format!(
                "the token may not push to {url}; give it that right, or pass --trial to write nothing"
            ),
            Self::Repository => format!("{url} does not exist, or the token may not see it"),
            Self::Certificate => {
                format!("the certificate of {url} is not trusted; pass its CA with --ca-file")
            }
            Self::Unreachable(cause) => format!("cannot try {url} from here: {cause}"),
        }
    }
}
