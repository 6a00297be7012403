//! The Secrets for the Git host, and the commands that create them.

use model::{RepositoryUrl, Scheme};
use serde_json::{Value, json};

use super::configuration::Reference;
use super::script::{Script, quote};

/// The label that keeps these Secrets from being mirrored.
pub(crate) const LABEL: &str = "configbutler.ai/git-credential";

/// Bitbucket Cloud requires this user name, and the other hosts take any.
pub(super) const TOKEN_USER: &str = "x-token-auth";

/// A Secret that the GitProvider refers to, and that does not exist yet.
pub(super) struct Credential {
    pub(super) secret: Reference,
    pub(super) login: Login,
}

#[derive(Clone, Copy)]
pub(super) enum Login {
    /// `rights` completes "a token that may".
    Token {
        rights: &'static str,
    },
    SshKey,
}

impl Credential {
    /// Adds the commands that create it.
    pub(super) fn print(&self, url: &RepositoryUrl, script: &mut Script) {
        match self.login {
            Login::Token { rights } => self.create_token(url, rights, script),
            Login::SshKey => self.create_ssh_key(url, script),
        }
    }

    /// Returns its Secret with these entries.
    pub(super) fn with(&self, entries: &Value) -> Value {
        json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": self.secret.name, "namespace": self.secret.namespace, "labels": {LABEL: "true"}},
            "stringData": entries,
        })
    }

    fn create_token(&self, url: &RepositoryUrl, rights: &str, script: &mut Script) {
        script.note(&format!(
            "Set GIT_TOKEN to an access token for {} that may {rights}, then:",
            url.id()
        ));
        if url.scheme() == Scheme::Http {
            script.comment(
                "(The operator sends it over http:// only with --insecure-allow-git-http.)",
            );
        }
        let entries = &format!(
            r#"--from-literal=username="${{GIT_USERNAME:-{TOKEN_USER}}}" --from-file=password=/dev/stdin"#
        );
        // An argument of kubectl would show in the process list. The first check keeps an empty Secret from being made.
        self.create(
            r#": "${GIT_TOKEN:?}" && printf %s "$GIT_TOKEN" | "#,
            entries,
            script,
        );
    }

    fn create_ssh_key(&self, url: &RepositoryUrl, script: &mut Script) {
        let (host, port) = (url.host(), url.port().unwrap_or(22));
        let is_azure = host.ends_with("dev.azure.com") || host.ends_with(".visualstudio.com");
        let algorithm = if is_azure { "rsa" } else { "ed25519" };
        script.note("Create an SSH key for the operator:");
        script.command("keys=$(mktemp -d)".to_owned());
        script.command(format!(
            r#"ssh-keygen -q -t {algorithm} -N '' -C gitops-reverser -f "$keys/key""#
        ));
        script.command(format!(
            r#"ssh-keyscan -p {port} {} > "$keys/known_hosts""#,
            quote(host)
        ));
        self.create(
            "",
            r#"--from-file=ssh-privatekey="$keys/key" --from-file="$keys/known_hosts""#,
            script,
        );
        script.comment(&format!(
            "Compare these fingerprints with those that {host} publishes:"
        ));
        script.command(r#"ssh-keygen -lf "$keys/known_hosts""#.to_owned());
        script.comment(&format!(
            "Give this public key write access to {}:",
            url.id()
        ));
        script.command(r#"cat "$keys/key.pub" && rm "$keys/key""#.to_owned());
    }

    fn create(&self, input: &str, entries: &str, script: &mut Script) {
        let create = script.kubectl(
            &self.secret.namespace,
            &["create", "secret", "generic", &self.secret.name],
        );
        script.command(format!("{input}{create} \\\n  {entries}"));
        let label = format!("{LABEL}=true");
        script.command(script.kubectl(
            &self.secret.namespace,
            &["label", "secret", &self.secret.name, &label],
        ));
    }
}
