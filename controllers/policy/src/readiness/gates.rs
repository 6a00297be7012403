//! The states of a GitTarget's gates.

use model::Refusal;

/// Whether an object that the target uses is Ready.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadyGate {
    Ready,
    NotReady {
        /// The message of its own `Ready` condition.
        message: String,
    },
    /// Not checked, because the target's configuration is invalid.
    NotChecked,
}

/// Whether sensitive objects can be encrypted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EncryptionGate {
    /// Encryption is off.
    NotRequired,
    /// The recipients are known.
    Ready {
        /// The recipients, and any action that the user still has to take.
        message: String,
    },
    /// It is configured and does not work.
    Problem {
        kind: EncryptionProblem,
        /// What to do about it.
        message: String,
    },
    /// Not checked, because the target or its GitBranch is not admitted.
    NotChecked,
}

/// Why encryption does not work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EncryptionProblem {
    /// The Secret does not exist.
    MissingSecret,
    /// The Secret or the spec contains an invalid key.
    InvalidConfig,
    /// The Secret does not exist and may not be made.
    SecretCreateDisabled,
    /// Sensitive objects are selected and cannot be encrypted.
    ObjectsRefused,
}

/// Whether the source cluster answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SourceGate {
    /// It is the operator's own cluster.
    LocalCluster,
    Reachable,
    Unreachable {
        /// The connection error.
        message: String,
    },
    /// It refuses the credential.
    AuthenticationFailed {
        /// The server's message.
        message: String,
    },
    /// The credential may not read what it must.
    AccessDenied {
        /// The server's message.
        message: String,
    },
    /// API discovery has not finished.
    AwaitingDiscovery,
    /// Not checked yet.
    NotChecked,
}

/// The state of the target's watches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StreamGate {
    /// No rule names the target, or all that do are refused.
    NoRules,
    /// Rules name it and select nothing that the source cluster serves.
    NothingServed,
    /// There are watches.
    Streams {
        /// How many collections are watched.
        tracked: usize,
        /// How many are past their initial replay.
        running: usize,
        /// The errors of the watches that cannot run.
        blocked: Vec<StreamTrouble>,
        /// Whether the branch has paused its intake.
        intake_paused: bool,
    },
    /// Nothing is watched yet.
    NotStarted,
}

/// Why a watch cannot run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StreamTrouble {
    /// The connection fails; it is tried again.
    Failing {
        /// The watch and the API server's error.
        message: String,
    },
    /// The credential may not watch it; only a person can change that.
    NotPermitted {
        /// The watch and the API server's error.
        message: String,
    },
}

/// Whether the folder can be managed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PathGate {
    /// The last scan accepted it.
    Accepted,
    /// It was refused. The first refusal supplies the reason.
    Refused {
        /// The first refusal.
        first: Box<Refusal>,
        /// How many more there are.
        more: usize,
    },
    /// It is not scanned yet.
    NotChecked,
}

/// Whether the rendered folder agrees with the live objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RenderGate {
    Matches,
    Differs {
        /// Where, and who can change it.
        message: String,
    },
    /// A collection is new or replaying, so it is not known.
    Rechecking,
}

/// A period in which pushes fail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    /// When it began, in RFC 3339.
    pub since: String,
    /// What failed.
    pub failed: String,
    pub cause: OutageCause,
    /// Whether new changes are kept waiting at their source.
    pub intake_paused: bool,
    /// When the next attempt is, in RFC 3339.
    pub retry_at: Option<String>,
}

/// The class of a push failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutageCause {
    /// The host refused the credential, which no retry fixes.
    Credential,
    /// Neither the branch nor its parent exists, which stalls the GitBranch.
    ParentMissing,
    /// Any other; a retry may succeed.
    Other,
}

/// How far the first replay is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FirstReplay {
    /// Collections are being read from the source cluster.
    Reading {
        /// How many are complete.
        complete: usize,
        /// How many there are.
        collections: usize,
    },
    /// Complete collections are being compared and committed.
    Committing {
        /// How many are settled.
        settled: usize,
        /// How many there are.
        collections: usize,
    },
    /// Everything is committed, and the push is not accepted yet.
    Pushing,
    /// It is in Git.
    InGit,
}

impl Outage {
    /// Returns since when, what failed, whether intake is paused, and when the next attempt is.
    pub fn message(&self) -> String {
        let intake = if self.intake_paused {
            "intake of new changes is paused"
        } else {
            "new changes are still accepted"
        };
        let retry = match &self.retry_at {
            Some(at) => format!("; next attempt at {at}"),
            None => String::new(),
        };
        format!(
            "nothing could be published since {}: {}; {intake}{retry}",
            self.since, self.failed
        )
    }
}
