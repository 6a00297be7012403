//! Finds the references that secret injectors replace with a value.

use std::ops::Range;
use std::sync::OnceLock;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use regex::Regex;
use serde_json::Value;

/// The syntaxes that are replaced in the object, while it is rendered or admitted.
const RENDERED: [&str; 4] = [
    // Argo CD Vault Plugin and Argo CD Vault Replacer.
    r"<path:[^<>#\n]+#[^<>\n]+>",
    r"<(secret|vault):[^<>~\n]+~[^<>\n]+>",
    // vals, as used by Helmfile and helm-secrets.
    r#"\b(secret)?ref\+[a-z0-9]+://[^\s+"']+\+?"#,
    // 1Password.
    r"^op://[^/\n]+/.+$|\{\{\s*op://[^{}\n]+\}\}",
];
/// The syntaxes that stay in a workload, whose containers resolve them as they start. An image `vault:1.15` or an
/// address `vault:8200` must not match.
const RESOLVED_AT_START: [&str; 4] = [
    // Bank-Vaults: the whole value is a path and a key, a transit ciphertext, or the login token. Or it has one inline.
    r"^(>>)?(vault|bao):([^\s#]*/[^\s#]*#.+|v\d+:[A-Za-z0-9+/=]{24,}|login)$",
    r"\$\{(>>)?(vault|bao):([^{}\n]|\{[^{}\n]*\})+\}",
    // Berglas and Google Secret Manager.
    r"^(berglas|sm)://[^/\n]+/.+$",
    // Akeyless and Azure Key Vault to Kubernetes.
    r"^akeyless:\S*/\S+$|^[\w.-]+@azurekeyvault(\?\S+)?$",
];
const WORKLOADS: [&str; 6] = [
    "Deployment",
    "StatefulSet",
    "DaemonSet",
    "ReplicaSet",
    "Job",
    "CronJob",
];
/// With this annotation, Argo CD Vault Plugin also replaces a bare `<key>`.
const PATH_ANNOTATION: &str = "avp.kubernetes.io/path";
/// The lengths of a text that may be a reference in base64, as under a Secret's `data`.
const ENCODED_LENGTHS: Range<usize> = 8..2048;

const BARE_KEY: &str = r"<[\w.-]+( *\|[^<>\n]+)?>";

/// The pattern for each value of [`References`], compiled on first use.
static PATTERNS: [OnceLock<Regex>; 4] = [const { OnceLock::new() }; 4];

/// Which references a document can have.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct References {
    has_bare_keys: bool,
    is_workload: bool,
}

impl References {
    pub(super) fn of(document: &Value) -> Self {
        let has_bare_keys = !document["metadata"]["annotations"][PATH_ANNOTATION].is_null();
        let is_workload = WORKLOADS.iter().any(|kind| document["kind"] == *kind);
        Self {
            has_bare_keys,
            is_workload,
        }
    }

    #[expect(clippy::expect_used, reason = "the patterns are constants")]
    fn pattern(self) -> &'static Regex {
        let at = usize::from(self.has_bare_keys) * 2 + usize::from(self.is_workload);
        PATTERNS[at].get_or_init(|| {
            let mut syntaxes = RENDERED.to_vec();
            syntaxes.extend(RESOLVED_AT_START.iter().filter(|_| !self.is_workload));
            syntaxes.extend(self.has_bare_keys.then_some(BARE_KEY));
            Regex::new(&syntaxes.join("|")).expect("a valid pattern")
        })
    }

    /// Returns the references in a text, in order. A text that has one in base64 is a reference as a whole.
    pub(super) fn positions(self, text: &str) -> Vec<Range<usize>> {
        let pattern = self.pattern();
        let decoded = ENCODED_LENGTHS
            .contains(&text.len())
            .then(|| String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok());
        match decoded.flatten() {
            Some(decoded) if pattern.is_match(&decoded) => std::iter::once(0..text.len()).collect(),
            _ => pattern.find_iter(text).map(|it| it.range()).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(references: References, text: &str) -> Vec<&str> {
        let positions = references.positions(text).into_iter();
        positions.map(|range| &text[range]).collect()
    }

    #[test]
    fn the_references_of_common_injectors_are_found() {
        for text in [
            "vault:kv/data/mail#password",
            ">>vault:database/creds/app#${.username}#2",
            "bao:secret/data/a#b",
            "${>>vault:database/creds/app#${.username}}",
            "vault:v1:c29tZSBlbmNyeXB0ZWQgYnl0ZXM=",
            "<path:kv/data/chat#password | base64encode>",
            "<secret:/kv/data/chat~password>",
            "ref+awsssm://shop/db?region=eu-west-1",
            "op://shop/mail server/password",
            "{{ op://shop/mail/password }}",
            "berglas://bucket/key",
            "akeyless:/shop/db",
            "db-password@azurekeyvault",
            &BASE64_STANDARD.encode("vault:kv/data/mail#password"),
        ] {
            assert_eq!(found(References::default(), text), [text]);
        }
        assert_eq!(
            found(References::default(), "<path:a#u>:ref+vault://b#/p+@db"),
            ["<path:a#u>", "ref+vault://b#/p+"]
        );
    }

    #[test]
    fn images_addresses_and_markup_are_no_references() {
        for text in [
            "vault:1.15",
            "hashicorp/vault:1.15",
            "vault:8200/ui",
            "https://vault:8200/ui/#top",
            "<path:name>",
            "<path d=\"M0\" fill=\"#fff\">",
            "<password>",
            "stop://a/b",
        ] {
            assert_eq!(found(References::default(), text), [""; 0], "{text}");
        }
    }

    #[test]
    fn a_bare_key_is_a_reference_where_the_document_names_a_path() {
        let document = json!({"metadata": {"annotations": {PATH_ANNOTATION: "kv/data/a"}}});
        let text = "db://<user>:<password | base64decode>@db";
        assert_eq!(
            found(References::of(&document), text),
            ["<user>", "<password | base64decode>"]
        );
    }
}
