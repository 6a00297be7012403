//! Settings of author attribution.

use serving::TlsFiles;

use super::RedisAccess;
use crate::environment::Environment;
use crate::flags::Flags;
use crate::flags::attribution::Transport;
use crate::flags::value::Listen;

/// Settings of the audit listener and the fact transport.
#[derive(Debug, Clone)]
pub struct AttributionSettings {
    /// The audit endpoint.
    pub endpoint: audit::Settings,
    /// The listen address.
    pub listen: Listen,
    /// Its certificates; `None` for plain HTTP.
    pub tls: Option<TlsFiles>,
    /// Redis; `None` keeps facts in memory.
    pub redis: Option<RedisAccess>,
}

pub(super) fn uses_redis(flags: &Flags) -> bool {
    let own = &flags.attribution;
    own.author_attribution && own.author_attribution_transport == Transport::Redis
}

pub(super) fn limits(flags: &Flags) -> attribution::Settings {
    let own = &flags.attribution;
    attribution::Settings {
        ttl: own.author_attribution_ttl,
        grace: own.author_attribution_grace,
        max_facts_per_type: own.author_attribution_max_facts_per_type as usize,
        max_facts: own.author_attribution_max_facts as usize,
        collection_window: own.author_attribution_collection_window,
    }
}

/// Returns `None` when audit attribution is off.
pub(super) fn settings(flags: &Flags, environment: &Environment) -> Option<AttributionSettings> {
    let (own, ingress) = (&flags.attribution, &flags.ingress);
    let annotation = &own.author_attribution_audit_route_annotation_key;
    let certificates = ingress.audit_cert_path.as_ref();
    own.author_attribution.then(|| AttributionSettings {
        endpoint: audit::Settings {
            max_body_bytes: ingress.audit_max_request_body_bytes,
            read_timeout: ingress.audit_read_timeout,
            write_timeout: ingress.audit_write_timeout,
            idle_timeout: ingress.audit_idle_timeout,
            route_annotation: (!annotation.is_empty()).then(|| annotation.clone()),
            bind_routes: ingress.audit_bind_routes,
            collection_uid_cap: own.author_attribution_collection_uid_cap as usize,
            author_mapping: own.mapping(),
        },
        listen: ingress.audit_bind_address.clone(),
        tls: certificates
            .filter(|_| !ingress.audit_insecure)
            .map(|directory| TlsFiles {
                certificate: directory.join(&ingress.audit_cert_name),
                key: directory.join(&ingress.audit_cert_key),
                client_ca: Some((ingress.audit_client_ca_path).join(&ingress.audit_client_ca_name)),
            }),
        redis: uses_redis(flags).then(|| RedisAccess::new(flags, environment)),
    })
}
