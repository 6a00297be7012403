//! Validation across several flags, or a flag and the environment.

use model::Namespace;

use super::attribution::Transport;
use super::git::JournalStore;
use super::value::Listen;
use super::{Flags, Problem, ValidationError};
use crate::environment::Environment;

/// The flags that a rule reads, and what is wrong with them together.
pub(super) type JointProblem = (&'static [&'static str], ValidationError);

/// Returns every rule that is broken. `given` says whether a flag is on the command line.
pub(super) fn problems(
    flags: &Flags,
    environment: &Environment,
    given: &dyn Fn(&str) -> bool,
) -> Vec<JointProblem> {
    [
        identity(environment),
        pod_ip(environment),
        transport_needs_redis(flags),
        journal_needs_redis(flags, given),
        journal_needs_a_lease(flags),
        replicas_need_a_lease(flags),
        memory_serves_one_replica(flags),
        caps_are_ordered(flags),
        admission_needs_the_extension_api(flags),
        route_annotation_needs_attribution(flags),
        mapping_needs_authors(flags),
        audit_needs_a_certificate(flags, given),
        route_binding_needs_tls(flags),
        timeouts_are_ordered(flags),
        chart_sources_need_helm(flags),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn problem(
    reads: &'static [&'static str],
    value: impl Into<Option<String>>,
    allowed: &str,
) -> Option<JointProblem> {
    let error = ValidationError {
        field: reads[0].to_owned(),
        value: value.into(),
        problem: Problem::Expected(allowed.to_owned()),
    };
    Some((reads, error))
}

fn identity(environment: &Environment) -> Option<JointProblem> {
    let namespace = environment.pod_namespace.clone().unwrap_or_default();
    if Namespace::new(namespace.as_str()).is_ok() {
        return None;
    }
    problem(
        &["POD_NAMESPACE"],
        namespace,
        "the namespace that the operator runs in",
    )
}

fn chart_sources_need_helm(flags: &Flags) -> Option<JointProblem> {
    if flags.helm.helm_program.is_none() && flags.helm.helm_follow_sources {
        return problem(
            &["--helm-follow-sources", "--helm-program"],
            None,
            "false, unless --helm-program is set",
        );
    }
    if flags.helm.helm_program.is_some() || flags.helm.helm_chart_sources.0.is_empty() {
        return None;
    }
    problem(
        &["--helm-chart-sources", "--helm-program"],
        None,
        "an empty list, unless --helm-program is set",
    )
}

fn pod_ip(environment: &Environment) -> Option<JointProblem> {
    let text = environment.pod_ip.as_ref()?;
    if text.parse::<std::net::IpAddr>().is_ok() {
        return None;
    }
    problem(
        &["POD_IP"],
        text.clone(),
        "the IP address of the operator's Pod",
    )
}

fn journal_needs_redis(flags: &Flags, given: &dyn Fn(&str) -> bool) -> Option<JointProblem> {
    let has_redis = given("redis_addr") && !flags.redis.redis_addr.is_empty();
    if flags.git.journal != JournalStore::Redis || has_redis {
        return None;
    }
    problem(
        &["--journal", "--redis-addr"],
        "redis".to_owned(),
        "file, or redis together with --redis-addr",
    )
}

fn journal_needs_a_lease(flags: &Flags) -> Option<JointProblem> {
    let store = match flags.git.journal {
        JournalStore::Secrets if !flags.leader_election.leader_elect => "secrets",
        JournalStore::Redis if !flags.leader_election.leader_elect => "redis",
        _ => return None,
    };
    problem(
        &["--journal", "--leader-elect"],
        store.to_owned(),
        &format!(
            "file, or {store} together with --leader-elect, because the Lease decides who writes it"
        ),
    )
}

fn replicas_need_a_lease(flags: &Flags) -> Option<JointProblem> {
    if flags.servers.replica_count == 1 || flags.leader_election.leader_elect {
        return None;
    }
    problem(
        &["--replica-count", "--leader-elect"],
        flags.servers.replica_count.to_string(),
        "1, or more together with --leader-elect, because only one replica may push",
    )
}

fn transport_needs_redis(flags: &Flags) -> Option<JointProblem> {
    let attribution = &flags.attribution;
    let uses_redis = attribution.author_attribution_transport == Transport::Redis;
    if !attribution.author_attribution || !uses_redis || !flags.redis.redis_addr.is_empty() {
        return None;
    }
    problem(
        &[
            "--redis-addr",
            "--author-attribution",
            "--author-attribution-transport",
        ],
        String::new(),
        "HOST:PORT while attribution is on with the redis transport (or set \
         --author-attribution-transport=memory, or --author-attribution=false)",
    )
}

fn memory_serves_one_replica(flags: &Flags) -> Option<JointProblem> {
    let attribution = &flags.attribution;
    let uses_memory = attribution.author_attribution_transport == Transport::Memory;
    if !attribution.author_attribution || !uses_memory || flags.servers.replica_count == 1 {
        return None;
    }
    problem(
        &[
            "--author-attribution-transport",
            "--author-attribution",
            "--replica-count",
        ],
        "memory".to_owned(),
        "redis with more than one replica, because memory carries facts within one process only",
    )
}

fn admission_needs_the_extension_api(flags: &Flags) -> Option<JointProblem> {
    let name = &flags.attribution.author_admission_webhook;
    if name.is_empty() || flags.api.api_bind_address != Listen::Off {
        return None;
    }
    problem(
        &["--author-admission-webhook", "--api-bind-address"],
        name.clone(),
        "nothing while --api-bind-address=0, because reviews arrive through the extension API",
    )
}

fn caps_are_ordered(flags: &Flags) -> Option<JointProblem> {
    let attribution = &flags.attribution;
    let total = attribution.author_attribution_max_facts;
    if total >= attribution.author_attribution_max_facts_per_type {
        return None;
    }
    problem(
        &[
            "--author-attribution-max-facts",
            "--author-attribution-max-facts-per-type",
        ],
        total.to_string(),
        "at least the value of --author-attribution-max-facts-per-type",
    )
}

fn route_annotation_needs_attribution(flags: &Flags) -> Option<JointProblem> {
    let attribution = &flags.attribution;
    let key = &attribution.author_attribution_audit_route_annotation_key;
    if key.is_empty() || attribution.author_attribution {
        return None;
    }
    problem(
        &[
            "--author-attribution-audit-route-annotation-key",
            "--author-attribution",
        ],
        key.clone(),
        "nothing while --author-attribution=false",
    )
}

fn mapping_needs_authors(flags: &Flags) -> Option<JointProblem> {
    const WEBHOOK: &str = "--author-admission-webhook";
    const AUDIT: &str = "--author-attribution";

    let own = &flags.attribution;
    if own.author_attribution || !own.author_admission_webhook.is_empty() {
        return None;
    }

    let names: &[&str] = if !own.author_mapping.is_empty() {
        &["--author-mapping", WEBHOOK, AUDIT]
    } else if !own.applier_users.is_empty() {
        &["--applier-users", WEBHOOK, AUDIT]
    } else if !own.controller_users.is_empty() {
        &["--controller-users", WEBHOOK, AUDIT]
    } else {
        return None;
    };
    problem(
        names,
        "rules".to_owned(),
        "no rules while neither admission reviews nor audit events name authors",
    )
}

fn route_binding_needs_tls(flags: &Flags) -> Option<JointProblem> {
    if !flags.ingress.audit_bind_routes || !flags.ingress.audit_insecure {
        return None;
    }
    problem(
        &["--audit-bind-routes", "--audit-insecure"],
        "true".to_owned(),
        "false with --audit-insecure, because clients then present no certificate",
    )
}

/// Attribution stays off unless it is asked for, so its listener is checked only then.
fn audit_needs_a_certificate(flags: &Flags, given: &dyn Fn(&str) -> bool) -> Option<JointProblem> {
    let ingress = &flags.ingress;
    let asked = flags.attribution.author_attribution && given("author_attribution");
    let listens = ingress.audit_bind_address != Listen::Off;
    if !asked || !listens || ingress.audit_insecure || ingress.audit_cert_path.is_some() {
        return None;
    }
    problem(
        &[
            "--audit-cert-path",
            "--author-attribution",
            "--audit-insecure",
            "--audit-bind-address",
        ],
        String::new(),
        "the directory of the listener's certificate while attribution is on (or set --audit-insecure)",
    )
}

fn timeouts_are_ordered(flags: &Flags) -> Option<JointProblem> {
    if flags.git.git_cycle_timeout >= flags.git.git_call_timeout {
        return None;
    }
    problem(
        &["--git-cycle-timeout", "--git-call-timeout"],
        format!("{}s", flags.git.git_cycle_timeout.as_secs_f64()),
        "at least the value of --git-call-timeout",
    )
}
