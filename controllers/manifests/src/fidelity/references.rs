//! Finds the references that secret injectors replace with a value.

use std::ops::Range;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use regex::Regex;
use serde_json::Value;

/// The syntax of each injector. An image `vault:1.15` or an address `vault:8200` must not match.
const SYNTAXES: [&str; 7] = [
    // Bank-Vaults: the whole value is a path and a key, a transit ciphertext, or the login token.
    r"^(>>)?(vault|bao):([^\s#]*/[^\s#]*#.+|v\d+:[A-Za-z0-9+/=]{24,}|login)$",
    // Argo CD Vault Plugin and Argo CD Vault Replacer.
    r"<path:[^<>#\n]+#[^<>\n]+>",
    r"<(secret|vault):[^<>~\n]+~[^<>\n]+>",
    // vals, as used by Helmfile and helm-secrets.
    r#"\b(secret)?ref\+[a-z0-9]+://[^\s+"']+\+?"#,
    // 1Password, Berglas and Google Secret Manager.
    r"^(op|berglas|sm)://[^/\n]+/.+$",
    r"\{\{\s*op://[^{}\n]+\}\}",
    // Akeyless and Azure Key Vault to Kubernetes.
    r"^akeyless:\S*/\S+$|^[\w.-]+@azurekeyvault(\?\S+)?$",
];
/// With this annotation, Argo CD Vault Plugin also replaces a bare `<key>`.
const PATH_ANNOTATION: &str = "avp.kubernetes.io/path";
/// The lengths of a text that may be a reference in base64, as under a Secret's `data`.
const ENCODED_LENGTHS: Range<usize> = 8..2048;

static ANYWHERE: LazyLock<Regex> = LazyLock::new(|| compile(""));
static WITH_KEYS: LazyLock<Regex> = LazyLock::new(|| compile(r"|<[\w.-]+( *\|[^<>\n]+)?>"));

#[expect(clippy::expect_used, reason = "the patterns are constants")]
fn compile(more: &str) -> Regex {
    Regex::new(&(SYNTAXES.join("|") + more)).expect("a valid pattern")
}

/// Which references a document can have.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct References {
    has_bare_keys: bool,
}

impl References {
    pub(super) fn of(document: &Value) -> Self {
        let has_bare_keys = !document["metadata"]["annotations"][PATH_ANNOTATION].is_null();
        Self { has_bare_keys }
    }

    /// Returns the references in a text, in order. A text that has one in base64 is a reference as a whole.
    pub(super) fn positions(self, text: &str) -> Vec<Range<usize>> {
        let pattern = match self.has_bare_keys {
            true => &*WITH_KEYS,
            false => &*ANYWHERE,
        };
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
