//! Creates an SSH key in memory, and finds the keys of its host.

use std::process::{Command, Stdio};

use anyhow::{Context as _, anyhow, ensure};
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD, Engine as _};
use model::git_host::{HostKind, detect};
use model::{RepositoryUrl, Secret};
use rand::Rng as _;
use ring::signature::{Ed25519KeyPair, KeyPair as _};

/// What precedes the seed of an Ed25519 key in PKCS #8 (RFC 8410).
const PKCS8_PREFIX: [u8; 16] = [
    0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20,
];
/// What precedes the public key in SSH's encoding (RFC 8709).
const SSH_PREFIX: &[u8] = b"\0\0\0\x0bssh-ed25519\0\0\0\x20";

pub(super) struct DeployKey {
    pub(super) private: Secret<String>,
    pub(super) public: String,
    pub(super) known_hosts: String,
    /// The host's keys, if the user's `known_hosts` has none, so that they have to be compared.
    pub(super) unverified: Vec<String>,
}

impl DeployKey {
    pub(super) fn new(url: &RepositoryUrl) -> anyhow::Result<Self> {
        ensure!(
            detect(url) != Some(HostKind::AzureDevOps),
            "Azure DevOps takes only RSA keys; use a token, or the commands that init prints without --apply"
        );
        let mut seed = [0; 32];
        rand::rng().fill_bytes(&mut seed);
        let pair = Ed25519KeyPair::from_seed_unchecked(&seed)
            .map_err(|_| anyhow!("cannot create a key"))?;
        let encoded = |prefix: &[u8], key: &[u8]| BASE64_STANDARD.encode([prefix, key].concat());

        let (host, port) = (url.host(), url.port().unwrap_or(22));
        let pattern = if port == 22 {
            host.to_owned()
        } else {
            format!("[{host}]:{port}")
        };
        let (mut keys, mut unverified) = (host_keys("ssh-keygen", &["-F", &pattern])?, Vec::new());
        if keys.is_empty() {
            keys = host_keys("ssh-keyscan", &["-p", &port.to_string(), "--", host])?;
            unverified = keys
                .iter()
                .map(|(kind, key)| format!("{kind} {}", fingerprint(key)))
                .collect();
        }
        ensure!(
            !keys.is_empty(),
            "cannot read the SSH keys of {pattern}; check the URL"
        );

        Ok(Self {
            private: format!(
                "-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----\n",
                encoded(&PKCS8_PREFIX, &seed)
            )
            .into(),
            public: format!(
                "ssh-ed25519 {} gitops-reverser",
                encoded(SSH_PREFIX, pair.public_key().as_ref())
            ),
            known_hosts: keys
                .iter()
                .map(|(kind, key)| format!("{pattern} {kind} {key}\n"))
                .collect(),
            unverified,
        })
    }
}

/// Returns the type and the text of each key that a program prints, without revoked keys and authorities.
#[expect(
    clippy::disallowed_methods,
    reason = "only the command line runs OpenSSH, never the operator"
)]
fn host_keys(program: &str, arguments: &[&str]) -> anyhow::Result<Vec<(String, String)>> {
    let output = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .output();
    let output = output.with_context(|| format!("cannot run {program}"))?;
    let text = String::from_utf8_lossy(&output.stdout);

    let keys = text
        .lines()
        .filter(|line| !line.starts_with(['#', '@']))
        .filter_map(|line| {
            let mut words = line.split_whitespace().skip(1).map(str::to_owned);
            words.next().zip(words.next())
        });
    Ok(keys.collect())
}

fn fingerprint(key: &str) -> String {
    let digest = ring::digest::digest(
        &ring::digest::SHA256,
        &BASE64_STANDARD.decode(key).unwrap_or_default(),
    );
    format!("SHA256:{}", BASE64_STANDARD_NO_PAD.encode(digest))
}
