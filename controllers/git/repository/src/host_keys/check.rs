//! Verifies the host key that an SSH server presents.

use russh::keys::ssh_key::certificate::CertType;
use russh::keys::ssh_key::public::KeyData;
use russh::keys::{Algorithm, Certificate, EcdsaCurve, HashAlg, PublicKey};

use super::line::{Line, Role};
use super::{HostAddress, KnownHosts, pattern};
use crate::text;

/// The key or certificate that a host presents. Possession of the private key is already proven.
pub(crate) enum PresentedKey<'a> {
    Key(&'a PublicKey),
    Certificate(&'a Certificate),
}

/// The algorithms to ask a host for, the best first.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Preference {
    pub(crate) keys: Vec<Algorithm>,
    pub(crate) certificates: Vec<Algorithm>,
}

/// A rejected host key. The message is safe to show and includes the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HostKeyError {
    /// No host keys are configured.
    #[error(
        "the host key of {host} cannot be checked: no known_hosts is given; add the host's entry to the Secret's \
         known_hosts or name a ConfigMap in spec.knownHostsRef"
    )]
    NothingKnown { host: String },
    /// No line matches the host and its key type.
    #[error(
        "the host key of {host} is not known: the host presents {shown}, and known_hosts of {origin} {instead}; \
         compare the fingerprint with the one that the host publishes, then add its line"
    )]
    Unknown {
        /// The host, as its line must name it.
        host: String,
        /// The key type and fingerprint.
        shown: String,
        /// The source of the known hosts.
        origin: String,
        /// A description of the keys that are known.
        instead: String,
    },
    /// A different key of this type is known for the host.
    #[error(
        "the host key of {host} does not match: the host presents {shown}, which is not the key in line {line} of \
         known_hosts of {origin}; possible man-in-the-middle attack; if the host changed its key, replace the \
         line"
    )]
    Changed {
        host: String,
        /// The key type and fingerprint.
        shown: String,
        /// The source of the known hosts.
        origin: String,
        /// The line with the other key.
        line: usize,
    },
    /// The key, or the authority that signed it, is revoked.
    #[error(
        "the host key of {host} is revoked: line {line} of known_hosts of {origin} revokes {shown}"
    )]
    Revoked {
        host: String,
        /// The key type and fingerprint.
        shown: String,
        /// The source of the known hosts.
        origin: String,
        /// The line that revokes it.
        line: usize,
    },
    /// The host certificate names a known authority but is invalid.
    #[error("the host certificate of {host} is not accepted: {problem}")]
    Certificate {
        host: String,
        /// What is wrong with it.
        problem: String,
    },
}

/// The accepted host key algorithms. RSA with SHA-1 is excluded.
const ALGORITHMS: [Algorithm; 6] = [
    Algorithm::Ed25519,
    Algorithm::Ecdsa {
        curve: EcdsaCurve::NistP256,
    },
    Algorithm::Ecdsa {
        curve: EcdsaCurve::NistP384,
    },
    Algorithm::Ecdsa {
        curve: EcdsaCurve::NistP521,
    },
    Algorithm::Rsa {
        hash: Some(HashAlg::Sha512),
    },
    Algorithm::Rsa {
        hash: Some(HashAlg::Sha256),
    },
];

impl Preference {
    /// Returns the preference for a host without known keys.
    pub(crate) fn any() -> Self {
        Self {
            keys: ALGORITHMS.to_vec(),
            certificates: Vec::new(),
        }
    }
}

impl KnownHosts {
    /// Returns the algorithms to offer, known key types first. Certificates are offered only if an authority
    /// matches the host.
    pub(crate) fn preference(&self, host: &HostAddress) -> Preference {
        let names = host.names();
        let known: Vec<&KeyData> = self
            .about(&names, Role::Host)
            .map(|line| line.key.key_data())
            .collect();
        let mut keys = ALGORITHMS.to_vec();
        // The stable sort keeps the order of preference within each group.
        keys.sort_by_key(|algorithm| !known.iter().any(|key| is_kind(key, algorithm)));
        let certificates = match self.about(&names, Role::Authority).next() {
            Some(_) => ALGORITHMS.to_vec(),
            None => Vec::new(),
        };
        Preference { keys, certificates }
    }

    /// Verifies a presented key. `now` is a Unix timestamp in seconds.
    pub(crate) fn check(
        &self,
        host: &HostAddress,
        shown: &PresentedKey<'_>,
        now: u64,
    ) -> Result<(), HostKeyError> {
        match shown {
            PresentedKey::Key(key) => {
                self.refuse_revoked(host, &[key.key_data()])?;
                self.check_key(host, key.key_data())
            }
            PresentedKey::Certificate(certificate) => {
                let authority = certificate.signature_key();
                self.refuse_revoked(host, &[certificate.public_key(), authority])?;
                let vouched = self
                    .about(&host.names(), Role::Authority)
                    .any(|line| line.key.key_data() == authority);
                if !vouched {
                    // Fall back to the plain key, which may be known itself.
                    return self.check_key(host, certificate.public_key());
                }
                check_certificate(host, certificate, now).map_err(|problem| {
                    HostKeyError::Certificate {
                        host: host.name(),
                        problem,
                    }
                })
            }
        }
    }

    fn check_key(&self, host: &HostAddress, key: &KeyData) -> Result<(), HostKeyError> {
        let names = host.names();
        let lines: Vec<&Line> = self.about(&names, Role::Host).collect();
        if lines.iter().any(|line| line.key.key_data() == key) {
            return Ok(());
        }
        let (host_name, shown) = (host.name(), describe(key));
        let origin = self.origin.to_string();
        let same_kind = lines
            .iter()
            .find(|line| line.key.key_data().algorithm() == key.algorithm());
        Err(match same_kind {
            Some(line) => HostKeyError::Changed {
                host: host_name,
                shown,
                origin,
                line: line.number,
            },
            None => HostKeyError::Unknown {
                host: host_name,
                shown,
                origin,
                instead: self.known_instead(host, &lines),
            },
        })
    }

    fn refuse_revoked(&self, host: &HostAddress, keys: &[&KeyData]) -> Result<(), HostKeyError> {
        // A revocation without a port applies to every port.
        let mut names = host.names();
        names.push(host.host().to_owned());
        let revoking = self
            .about(&names, Role::Revoked)
            .find(|line| keys.contains(&line.key.key_data()));
        match revoking {
            None => Ok(()),
            Some(line) => Err(HostKeyError::Revoked {
                host: host.name(),
                shown: describe(line.key.key_data()),
                origin: self.origin.to_string(),
                line: line.number,
            }),
        }
    }

    fn about<'a>(&'a self, names: &'a [String], role: Role) -> impl Iterator<Item = &'a Line> {
        self.lines
            .iter()
            .filter(move |line| line.role == role && pattern::matches(&line.hosts, names))
    }

    fn known_instead(&self, host: &HostAddress, lines: &[&Line]) -> String {
        let mut text = if let Some(line) = lines.first() {
            format!("has only its {} key", line.key.algorithm().as_str())
        } else if self
            .about(&[host.host().to_owned()], Role::Host)
            .next()
            .is_some()
        {
            let (host, name) = (host.host(), host.name());
            format!("lists {host} only without the port, but the entry must be for {name}")
        } else if self.about(&host.names(), Role::Authority).next().is_some() {
            "requires a certificate from a known authority".to_owned()
        } else {
            "has no entry for it".to_owned()
        };
        if let Some(line) = self.skipped.first() {
            text.push_str(&format!(" (line {line} cannot be read)"));
        }
        text
    }
}

/// Verifies a certificate that names a known authority. The signature is checked before any other field is trusted.
fn check_certificate(
    host: &HostAddress,
    certificate: &Certificate,
    now: u64,
) -> Result<(), String> {
    if certificate.signature().algorithm() == (Algorithm::Rsa { hash: None }) {
        return Err("its signature uses SHA-1".to_owned());
    }
    let authority = certificate.signature_key().fingerprint(HashAlg::Sha256);
    // Validate at its start time, so that only the signature can fail.
    certificate
        .validate_at(certificate.valid_after(), [&authority])
        .map_err(|_| "its signature is wrong".to_owned())?;
    if certificate.cert_type() != CertType::Host {
        return Err("it is a user certificate".to_owned());
    }
    let principals = certificate.valid_principals();
    if !principals
        .iter()
        .any(|name| pattern::matches_wildcards(&name.to_lowercase(), host.host()))
    {
        let named = text::shown(principals.join(", ").as_bytes());
        return Err(format!("it is not for {}, but for [{named}]", host.host()));
    }
    if let Some((option, _)) = certificate.critical_options().iter().next() {
        let option = text::shown(option.as_bytes());
        return Err(format!("it has the unknown critical option {option:?}"));
    }
    if now < certificate.valid_after() {
        return Err("it is not valid yet".to_owned());
    }
    if now >= certificate.valid_before() {
        return Err("it has expired".to_owned());
    }
    Ok(())
}

/// Returns whether a key signs with an algorithm.
fn is_kind(key: &KeyData, algorithm: &Algorithm) -> bool {
    match algorithm {
        Algorithm::Rsa { .. } => key.is_rsa(),
        _ => key.algorithm() == *algorithm,
    }
}

fn describe(key: &KeyData) -> String {
    let algorithm = key.algorithm();
    format!(
        "{} {}",
        algorithm.as_str(),
        key.fingerprint(HashAlg::Sha256)
    )
}
