//! Flags for author attribution.
//!
//! The hidden defaults, here and of `--redis-addr`, are provisional: `parse` replaces them according to the other flags.

use std::time::Duration;

use attribution::AuthorMapping;
use clap::ArgAction::Set;
use clap::{Args, ValueEnum};
use model::Usernames;

use super::value::{
    Disallowed, duration, go_bool, name_or_empty, positive_count, positive_duration, trimmed,
};
use super::{BOOL, Flags};

/// Author attribution from admission reviews and audit events.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Attribution")]
pub struct AttributionFlags {
    /// Set commit authors from admission reviews, by filling this existing ValidatingWebhookConfiguration; off if empty.
    /// spec.keepLive also fills the MutatingWebhookConfiguration of this name.
    #[arg(long, value_name = "NAME", default_value = "", value_parser = name_or_empty)]
    pub author_admission_webhook: String,

    /// Rules that give users a name and an email in commits: a list of objects with username, extra, name and email.
    #[arg(long, value_name = "JSON", default_value = "[]", value_parser = author_mapping)]
    pub author_mapping: AuthorMapping,

    /// The usernames of Flux or Argo CD, if they are no service accounts, separated by commas. One may end with `*`.
    #[arg(long, value_name = "LIST", default_value = "", value_parser = usernames)]
    pub applier_users: Usernames,

    /// The usernames of further controllers, in the same form. What they write is no edit.
    #[arg(long, value_name = "LIST", default_value = "", value_parser = usernames)]
    pub controller_users: Usernames,

    /// Set commit authors from audit events; off unless this flag, an audit certificate or `--audit-insecure` is given.
    #[arg(long, value_name = BOOL, default_value = "true", hide_default_value = true, value_parser = go_bool, action = Set)]
    pub author_attribution: bool,

    /// Transport for audit facts; by default redis with `--redis-addr`, and otherwise memory, which loses them on
    /// restart and supports one replica.
    #[arg(
        long,
        value_name = "TRANSPORT",
        default_value = "redis",
        hide_default_value = true
    )]
    pub author_attribution_transport: Transport,

    /// How long an audit fact or an admission attempt is kept for matching with a change.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = positive_duration)]
    pub author_attribution_ttl: Duration,

    /// How long a change waits for its audit fact before it is committed with an unresolved author.
    #[arg(long, value_name = "DURATION", default_value = "3s", value_parser = duration)]
    pub author_attribution_grace: Duration,

    /// Maximum number of facts, and of attempts, kept per type; the oldest are evicted first.
    #[arg(long, value_name = "COUNT", default_value = "4096", value_parser = positive_count)]
    pub author_attribution_max_facts_per_type: u32,

    /// Maximum number of facts, and of attempts, kept in total.
    #[arg(long, value_name = "COUNT", default_value = "65536", value_parser = positive_count)]
    pub author_attribution_max_facts: u32,

    /// How long after a deletecollection request a deletion is attributed to it.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = positive_duration)]
    pub author_attribution_collection_window: Duration,

    /// Maximum number of object UIDs in the fact of a deletecollection request.
    #[arg(long, value_name = "COUNT", default_value = "10000", value_parser = positive_count)]
    pub author_attribution_collection_uid_cap: u32,

    /// Annotation of an audit event that names its route; opens the shared audit endpoint.
    #[arg(long, value_name = "KEY", default_value = "", value_parser = trimmed)]
    pub author_attribution_audit_route_annotation_key: String,
}

/// The transport for audit facts from the listener to the watches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Transport {
    /// Redis streams.
    Redis,
    /// A queue in this process.
    Memory,
}

impl AttributionFlags {
    /// Returns all that the flags say about users.
    pub(crate) fn mapping(&self) -> AuthorMapping {
        let (appliers, controllers) = (self.applier_users.clone(), self.controller_users.clone());
        self.author_mapping
            .clone()
            .with_roles(appliers, controllers)
    }
}

fn usernames(text: &str) -> Result<Usernames, Disallowed> {
    text.parse().map_err(|entry| Disallowed {
        allowed: format!("usernames of letters, digits and ._:/@+=#|- that may end with *, separated by commas; invalid: {entry}"),
    })
}

fn author_mapping(text: &str) -> Result<AuthorMapping, Disallowed> {
    text.parse().map_err(|error| Disallowed {
        allowed: format!("a JSON list of valid rules ({error})"),
    })
}

/// Checks whether attribution or its listener is mentioned. `given` says whether a flag is on the command line.
pub(super) fn is_asked_for(flags: &Flags, given: &dyn Fn(&str) -> bool) -> bool {
    let ingress = &flags.ingress;
    given("author_attribution") || ingress.audit_cert_path.is_some() || ingress.audit_insecure
}

/// Drops the default Redis address, which nobody chose, and with it the default transport.
pub(super) fn drop_default_redis(flags: &mut Flags, given: &dyn Fn(&str) -> bool) {
    if !given("redis_addr") {
        flags.redis.redis_addr.clear();
        if !given("author_attribution_transport") {
            flags.attribution.author_attribution_transport = Transport::Memory;
        }
    }
}
