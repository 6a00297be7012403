//! The SSH host keys that a GitProvider trusts, from the first source that has any.
//!
//! The order is `known_hosts` in the credential Secret, `spec.knownHostsRef`, then the default ConfigMap in the
//! operator's namespace. An unreadable source is an error and is not skipped, so that corrupting a provider's own keys
//! cannot switch it to other keys.

use std::collections::BTreeMap;

use crds::GitProvider;
use crds::references::KnownHostsKind;
use k8s_openapi::api::core::v1::Secret;
use model::{RepositoryUrl, Scheme};
use repository::{HostKeyTrust, KnownHosts, KnownHostsError};

use crate::context::Context;
use crate::failure::Failure;
use crate::object_key::NamespacedName;
use crate::remote_access::{AccessError, incarnation};
use crate::settings::Settings;

/// The trusted host keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct HostKeys {
    pub(crate) trust: HostKeyTrust,
    /// Identifies the version of their source.
    pub(crate) stamp: String,
}

impl Default for HostKeys {
    /// No keys, for a provider that does not use SSH.
    fn default() -> Self {
        Self {
            trust: HostKeyTrust::Nobody,
            stamp: String::new(),
        }
    }
}

/// The keys of a ConfigMap or Secret with host keys; the second is Argo CD's.
const KEYS: [&str; 2] = ["known_hosts", "ssh_known_hosts"];

/// An object that may contain host keys.
#[derive(Debug)]
struct Source {
    origin: String,
    stamp: String,
    text: Vec<u8>,
}

/// Finds the host keys of a GitProvider with an SSH URL; others need none.
pub(crate) async fn read(
    context: &Context,
    object_key: &NamespacedName,
    provider: &GitProvider,
    secret: Option<(&NamespacedName, &Secret)>,
) -> Result<Result<HostKeys, AccessError>, Failure> {
    let is_ssh =
        RepositoryUrl::new(&provider.spec.url).is_ok_and(|url| url.scheme() == Scheme::Ssh);
    if !is_ssh {
        return Ok(Ok(HostKeys::default()));
    }
    if let Some((object_key, secret)) = secret
        && let Some(source) = of_secret(object_key, secret, &KEYS[..1])
    {
        return Ok(source
            .believe()
            .map_err(|error| AccessError::SecretMalformed {
                secret: object_key.clone(),
                problem: error.to_string(),
            }));
    }
    let referenced = match referenced(context, object_key, provider).await? {
        Ok(referenced) => referenced,
        Err(error) => return Ok(Err(error)),
    };
    let found = match referenced {
        Some(source) => Some(source),
        None => default_source(context).await?,
    };
    Ok(match found {
        Some(source) => source
            .believe()
            .map_err(|error| AccessError::HostKeys(error.to_string())),
        None => nothing_known(&context.settings),
    })
}

/// Reads what `spec.knownHostsRef` names; `None` when it names nothing or what it names has no host keys.
async fn referenced(
    context: &Context,
    object_key: &NamespacedName,
    provider: &GitProvider,
) -> Result<Result<Option<Source>, AccessError>, Failure> {
    let Some(reference) = &provider.spec.known_hosts_ref else {
        return Ok(Ok(None));
    };
    let kind = reference.kind.unwrap_or(KnownHostsKind::ConfigMap);
    let missing = || {
        let kind = kind.as_str();
        AccessError::HostKeys(format!(
            "spec.knownHostsRef names {kind} {}, which does not exist",
            reference.name
        ))
    };
    let Some(named) = NamespacedName::named(object_key.namespace.as_str(), &reference.name) else {
        return Ok(Err(missing()));
    };
    Ok(match kind {
        KnownHostsKind::Secret => match context.secret(&named).await? {
            Some(secret) => Ok(of_secret(&named, &secret, &KEYS)),
            None => Err(missing()),
        },
        KnownHostsKind::ConfigMap => match context.config_map(&named).await? {
            Some(map) => Ok(of_config_map(&named, &map)),
            None => Err(missing()),
        },
    })
}

/// Reads the default ConfigMap. A missing one is not an error, so it can be created later.
async fn default_source(context: &Context) -> Result<Option<Source>, Failure> {
    let Some(name) = &context.settings.default_known_hosts else {
        return Ok(None);
    };
    let Some(object_key) =
        NamespacedName::named(context.settings.namespace.as_str(), name.as_str())
    else {
        return Ok(None);
    };
    let map = context.config_map(&object_key).await?;
    Ok(map.and_then(|map| of_config_map(&object_key, &map)))
}

fn of_secret(object_key: &NamespacedName, secret: &Secret, keys: &[&str]) -> Option<Source> {
    let data = secret.data.as_ref()?;
    let texts = data
        .iter()
        .map(|(key, value)| (key.as_str(), value.0.as_slice()));
    Some(Source {
        origin: format!("Secret {object_key}"),
        stamp: incarnation(secret),
        text: first_text(&texts.collect(), keys)?,
    })
}

fn of_config_map(
    object_key: &NamespacedName,
    map: &k8s_openapi::api::core::v1::ConfigMap,
) -> Option<Source> {
    let data = map.data.as_ref()?;
    let texts = data
        .iter()
        .map(|(key, value)| (key.as_str(), value.as_bytes()));
    Some(Source {
        origin: format!("ConfigMap {object_key}"),
        stamp: incarnation(map),
        text: first_text(&texts.collect(), &KEYS)?,
    })
}

/// Returns the first text that is more than blank: an empty value counts as absent.
fn first_text(texts: &BTreeMap<&str, &[u8]>, keys: &[&str]) -> Option<Vec<u8>> {
    keys.iter()
        .filter_map(|key| texts.get(key))
        .find(|text| !text.trim_ascii().is_empty())
        .map(|text| text.to_vec())
}

impl Source {
    fn believe(&self) -> Result<HostKeys, KnownHostsError> {
        let known = KnownHosts::parse(&self.text, &self.origin)?;
        Ok(HostKeys {
            trust: HostKeyTrust::Known(known),
            stamp: self.stamp.clone(),
        })
    }
}

fn nothing_known(settings: &Settings) -> Result<HostKeys, AccessError> {
    if settings.allow_missing_known_hosts {
        return Ok(HostKeys {
            trust: HostKeyTrust::Anybody,
            stamp: "unchecked".to_owned(),
        });
    }
    let for_all = match &settings.default_known_hosts {
        Some(name) => format!("in ConfigMap {}/{name}", settings.namespace),
        None => "in --default-known-hosts-configmap (not set)".to_owned(),
    };
    Err(AccessError::HostKeys(format!(
        "no host key is known: none found in known_hosts of the credential Secret, in spec.knownHostsRef, or \
         {for_all}; verify the output of ssh-keyscan against the host's published keys and add it to one of them"
    )))
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;

    use super::*;

    fn secret(entries: &[(&str, &str)]) -> Secret {
        let data = entries.iter().map(|(key, value)| {
            let value = ByteString(value.as_bytes().to_vec());
            ((*key).to_owned(), value)
        });
        Secret {
            data: Some(data.collect()),
            ..Secret::default()
        }
    }

    #[test]
    fn the_first_key_that_is_not_blank_is_read() {
        let object_key = NamespacedName::named("ns", "s").unwrap();
        type Case<'a> = (&'a [(&'a str, &'a str)], Option<&'a str>);
        let cases: [Case<'_>; 5] = [
            (&[("known_hosts", "a"), ("ssh_known_hosts", "b")], Some("a")),
            (
                &[("known_hosts", " \n"), ("ssh_known_hosts", "b")],
                Some("b"),
            ),
            (&[("ssh_known_hosts", "b")], Some("b")),
            (&[("known_hosts", "")], None),
            (&[("other", "x")], None),
        ];
        for (entries, expected) in cases {
            let source = of_secret(&object_key, &secret(entries), &KEYS);
            let text = source.map(|source| String::from_utf8(source.text).unwrap());
            assert_eq!(text.as_deref(), expected, "{entries:?}");
        }
    }

    #[test]
    fn ssh_without_a_host_key_is_allowed_only_by_the_flag() {
        let mut settings = crate::fixtures::settings();
        for (default, named) in [
            (None, "--default-known-hosts-configmap"),
            (Some("hosts"), "ConfigMap ops/hosts"),
        ] {
            settings.default_known_hosts =
                default.map(|name| model::ObjectName::new(name).unwrap());
            let refused = nothing_known(&settings).unwrap_err().to_string();
            for object_key in [
                "known_hosts of the credential Secret",
                "spec.knownHostsRef",
                named,
            ] {
                assert!(refused.contains(object_key), "{refused}");
            }
        }
        settings.allow_missing_known_hosts = true;
        assert_eq!(
            nothing_known(&settings).unwrap().trust,
            HostKeyTrust::Anybody
        );
    }
}
