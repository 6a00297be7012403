//! Flags about the optional Redis. Its password comes from the environment only.

use std::path::PathBuf;

use clap::ArgAction::Set;
use clap::Args;

use super::BOOL;
use super::value::{database_number, go_bool, redis_address, redis_key_prefix, trimmed};

/// The Redis connection and key prefix.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Redis")]
pub struct RedisFlags {
    /// Redis or Valkey for audit facts and for `--journal=redis`.
    #[arg(long, value_name = "HOST:PORT", default_value = "valkey:6379", hide_default_value = true, value_parser = redis_address)]
    pub redis_addr: String,

    /// User to log in as.
    #[arg(long, value_name = "NAME", default_value = "", value_parser = trimmed)]
    pub redis_username: String,

    /// Number of the logical database.
    #[arg(long, value_name = "NUMBER", default_value = "0", value_parser = database_number)]
    pub redis_db: u16,

    /// Key prefix, so that several operators can share one Redis.
    #[arg(long, value_name = "PREFIX", default_value = "gitops-reverser", value_parser = redis_key_prefix)]
    pub redis_key_prefix: String,

    /// PEM file with the CA of Redis's certificate, instead of the system's CAs.
    #[arg(long, value_name = "FILE")]
    pub redis_ca_file: Option<PathBuf>,

    /// Connect to Redis without TLS.
    #[arg(long, value_name = BOOL, default_value = "false", value_parser = go_bool, action = Set)]
    pub redis_insecure: bool,
}
