//! Why a client cannot be created or cannot authenticate.

use std::io;
use std::process::ExitStatus;
use std::time::Duration;

/// A problem with a kubeconfig or its credential. The messages reach statuses and logs, so they quote no value of the
/// kubeconfig and no output of a plugin.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// A setting other than the credential is invalid.
    #[error("{0}")]
    Config(&'static str),
    /// The file that this field names cannot be read.
    #[error("cannot read the file in {0}: {1}")]
    File(&'static str, io::ErrorKind),
    /// The inline form of this field is unusable.
    #[error("{0}-data is missing or not Base64")]
    Data(&'static str),
    /// The token cannot be sent in a header.
    #[error("the token is empty, or contains a line break or another control character")]
    Token,
    /// The client certificate cannot be parsed.
    #[error("the client certificate is not a PEM-encoded X.509 certificate")]
    Certificate,
    /// The client key cannot be parsed or has an unsupported type.
    #[error(
        "the client key is not an unencrypted PEM key of a supported type: RSA with 2048 to 4096 bits, ECDSA P-256 or \
         P-384 with its public part, or Ed25519"
    )]
    Key,
    /// The key belongs to another certificate.
    #[error("the client key does not match the client certificate")]
    KeyMismatch,
    /// The plugin's command cannot be run.
    #[error("cannot run the credential plugin: {0}")]
    PluginStart(io::ErrorKind),
    /// The plugin exited with an error.
    #[error("the credential plugin failed ({0}); run it by hand to see its output")]
    PluginFailed(ExitStatus),
    /// The plugin was killed at its deadline.
    #[error("the credential plugin did not finish within {} s", .0.as_secs())]
    PluginTimeout(Duration),
    /// The plugin printed no credential.
    #[error("the credential plugin did not print an ExecCredential with a token or a certificate")]
    PluginOutput,
}
