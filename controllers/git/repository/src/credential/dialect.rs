//! The key names under which Kubernetes, Flux and Argo CD keep a Git credential.

use model::Secret;

use super::{Credential, CredentialError, GitHubApp, KeysFound, SecretData, SshKey, TlsTrust};

const SSH_KEYS: [&str; 3] = ["ssh-privatekey", "identity", "sshPrivateKey"];
/// The passphrase of an SSH key: the native name, then Flux's.
const PASSPHRASES: [&str; 2] = ["ssh-password", "password"];

/// Reads the first of SSH key, password, bearer token and GitHub App. Empty values count as absent.
pub(super) fn read(data: &SecretData) -> Result<Credential, CredentialError> {
    if let Some(key) = first_present(data, &SSH_KEYS) {
        return ssh_key(data, key);
    }
    let username = text(data, "username")?;
    let password = text(data, "password")?;
    match (username, password) {
        (username, Some(password)) => basic(username.unwrap_or_default(), password),
        (Some(_), None) => Err(CredentialError::UsernameWithoutPassword),
        (None, None) => token(data),
    }
}

fn ssh_key(data: &SecretData, key: &'static str) -> Result<Credential, CredentialError> {
    let pem = text(data, key)?.unwrap_or_default();
    let passphrase = match first_present(data, &PASSPHRASES) {
        Some(name) => text(data, name)?,
        None => None,
    };
    SshKey::read(&pem, passphrase.as_deref(), key).map(Credential::SshKey)
}

fn basic(username: String, password: String) -> Result<Credential, CredentialError> {
    if username.contains(':') {
        return Err(CredentialError::ColonInUsername);
    }
    Ok(Credential::Basic {
        username,
        password: Secret::new(password),
    })
}

fn token(data: &SecretData) -> Result<Credential, CredentialError> {
    if let Some(token) = text(data, "bearerToken")? {
        if token.chars().any(|c| !c.is_ascii_graphic()) {
            return Err(CredentialError::NotAHeader { key: "bearerToken" });
        }
        return Ok(Credential::Bearer(Secret::new(token)));
    }
    if let Some(app) = GitHubApp::read(data)? {
        return Ok(Credential::GitHubApp(app));
    }
    // A Secret with only a CA or a client certificate is valid.
    if TlsTrust::from_secret_data(data)? != TlsTrust::System {
        return Ok(Credential::Anonymous);
    }
    Err(CredentialError::NoKnownKey(KeysFound::of(data)))
}

pub(super) fn first_present(data: &SecretData, keys: &[&'static str]) -> Option<&'static str> {
    keys.iter()
        .copied()
        .find(|key| data.get(*key).is_some_and(|value| !value.is_empty()))
}

/// Returns a value without its trailing newline.
pub(super) fn text(
    data: &SecretData,
    key: &'static str,
) -> Result<Option<String>, CredentialError> {
    let Some(value) = data.get(key) else {
        return Ok(None);
    };
    let text = std::str::from_utf8(value).map_err(|_| CredentialError::NotText { key })?;
    let text = text.trim_end_matches(['\r', '\n']);
    Ok(Some(text.to_owned()).filter(|text| !text.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(pairs: &[(&str, &str)]) -> SecretData {
        pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), value.as_bytes().to_vec()))
            .collect()
    }

    fn basic_auth(username: &str, password: &str) -> Result<Credential, CredentialError> {
        Ok(Credential::Basic {
            username: username.to_owned(),
            password: Secret::new(password.to_owned()),
        })
    }

    #[test]
    fn every_secret_format_is_read() {
        type Case<'a> = (
            &'a [(&'a str, &'a str)],
            Result<Credential, CredentialError>,
        );
        let cases: [Case<'_>; 14] = [
            (
                &[("username", "me"), ("password", "p")],
                basic_auth("me", "p"),
            ),
            (&[("password", "p")], basic_auth("", "p")),
            (
                &[("username", "corp\\ann@corp.test"), ("password", "p")],
                basic_auth("corp\\ann@corp.test", "p"),
            ),
            (
                &[("username", ""), ("password", "p\n")],
                basic_auth("", "p"),
            ),
            (
                &[("username", "me")],
                Err(CredentialError::UsernameWithoutPassword),
            ),
            (
                &[("username", "me"), ("password", "")],
                Err(CredentialError::UsernameWithoutPassword),
            ),
            (
                &[("username", "a:b"), ("password", "p")],
                Err(CredentialError::ColonInUsername),
            ),
            (
                &[("bearerToken", "t")],
                Ok(Credential::Bearer(Secret::new("t".to_owned()))),
            ),
            (
                &[("bearerToken", "t"), ("password", "p")],
                basic_auth("", "p"),
            ),
            (
                &[("bearerToken", "t\r\nX-Evil: 1")],
                Err(CredentialError::NotAHeader { key: "bearerToken" }),
            ),
            (
                &[("identity", "k"), ("password", "phrase")],
                Err(CredentialError::UnreadableSshKey { key: "identity" }),
            ),
            (
                &[("tls.crt", "c"), ("tls.key", "k"), ("password", "p")],
                basic_auth("", "p"),
            ),
            (
                &[("githubAppID", "1"), ("password", "p")],
                basic_auth("", "p"),
            ),
            (
                &[("known_hosts", "h"), ("other", "x")],
                Err(CredentialError::NoKnownKey(KeysFound::of(&secret(&[
                    ("known_hosts", ""),
                    ("other", ""),
                ])))),
            ),
        ];
        for (pairs, expected) in cases {
            assert_eq!(read(&secret(pairs)), expected, "{pairs:?}");
        }
    }

    #[test]
    fn a_missing_credential_error_lists_keys_but_no_values() {
        let of = |pairs| read(&secret(pairs)).unwrap_err().to_string();
        let text = of(&[("token", "hunter2"), ("user", "hunter2")]);
        assert!(text.ends_with("; it has token, user"), "{text}");
        assert!(!text.contains("hunter2"), "{text}");
        assert!(of(&[]).ends_with("; it is empty"));
        let many: Vec<String> = (10..30).map(|number| format!("k{number}")).collect();
        let many: Vec<(&str, &str)> = many.iter().map(|key| (key.as_str(), "v")).collect();
        let text = of(&many);
        assert!(text.ends_with("k19 and 10 more"), "{text}");
    }

    #[test]
    fn a_non_utf8_value_is_reported_by_key_without_its_content() {
        let data = SecretData::from([("password".to_owned(), vec![0xff, b'p', b'w'])]);
        assert_eq!(
            read(&data),
            Err(CredentialError::NotText { key: "password" })
        );
    }
}
