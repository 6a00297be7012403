//! The commands that create the Secrets for the Git host.

use model::{RepositoryUrl, Scheme};

use super::script::{Script, quote};

/// The label that keeps these Secrets from being mirrored.
pub(crate) const LABEL: &str = "configbutler.ai/git-credential";

/// A Secret that the GitProvider refers to.
pub(super) struct Credential<'a> {
    pub(super) url: &'a RepositoryUrl,
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
}

impl Credential<'_> {
    /// `rights` completes "a token that may".
    pub(super) fn create_token(&self, rights: &str, script: &mut Script) {
        script.note(&format!(
            "Set GIT_TOKEN to an access token for {} that may {rights}, then:",
            self.url.id()
        ));
        if self.url.scheme() == Scheme::Http {
            script.comment(
                "(The operator sends it over http:// only with --insecure-allow-git-http.)",
            );
        }
        // Bitbucket Cloud requires this user name, and the other hosts take any.
        let entries = r#"--from-literal=username="${GIT_USERNAME:-x-token-auth}" --from-file=password=/dev/stdin"#;
        // An argument of kubectl would show in the process list. The first check keeps an empty Secret from being made.
        self.create(
            r#": "${GIT_TOKEN:?}" && printf %s "$GIT_TOKEN" | "#,
            entries,
            script,
        );
    }

    pub(super) fn create_ssh_key(&self, script: &mut Script) {
        let (host, port) = (self.url.host(), self.url.port().unwrap_or(22));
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
            self.url.id()
        ));
        script.command(r#"cat "$keys/key.pub" && rm "$keys/key""#.to_owned());
    }

    fn create(&self, input: &str, entries: &str, script: &mut Script) {
        let create = script.kubectl(self.namespace, &["create", "secret", "generic", self.name]);
        script.command(format!("{input}{create} \\\n  {entries}"));
        let label = format!("{LABEL}=true");
        script.command(script.kubectl(self.namespace, &["label", "secret", self.name, &label]));
    }
}
