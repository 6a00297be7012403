//! Derives `Ready`, `Reconciling` and `Stalled` from the verdicts of individual checks, called gates.
//!
//! Stalled takes precedence over progressing, and that over ready. Among equal verdicts, the first supplies the
//! reason. `Reconciling` and `Stalled` are always present, so that `False` is distinguishable from unchecked.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// The summary: whether the object does what its spec says.
pub const READY: &str = "Ready";
/// Whether the operator is making progress by itself.
pub const RECONCILING: &str = "Reconciling";
/// Whether the operator is blocked until somebody changes something.
pub const STALLED: &str = "Stalled";
/// The default reason for success.
pub const SUCCEEDED: &str = "Succeeded";
/// The default reason for work in progress.
pub const PROGRESSING: &str = "Progressing";

/// The longest message that Kubernetes keeps, in bytes.
const MAX_MESSAGE_BYTES: usize = 32_768;

/// The status of a condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ConditionStatus {
    True,
    False,
    Unknown,
}

impl ConditionStatus {
    /// Returns the word that Kubernetes uses.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        }
    }
}

impl From<bool> for ConditionStatus {
    fn from(holds: bool) -> Self {
        if holds { Self::True } else { Self::False }
    }
}

/// A Kubernetes status condition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    #[serde(rename = "type")]
    pub type_: String,
    pub status: ConditionStatus,
    /// The machine-readable reason.
    pub reason: String,
    /// The human-readable message, with the remedy if there is one.
    pub message: String,
    /// The generation of the spec that was evaluated.
    #[serde(default)]
    pub observed_generation: i64,
    /// When `status` last changed, in RFC 3339.
    pub last_transition_time: String,
}

/// The result of one gate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The check passed.
    Met,
    /// It will pass without intervention.
    Progressing,
    /// A person has to change something first.
    Stalled,
    /// Not checked yet; counts as progressing.
    Unknown,
}

impl Verdict {
    fn shown(self) -> ConditionStatus {
        match self {
            Self::Met => ConditionStatus::True,
            Self::Progressing | Self::Stalled => ConditionStatus::False,
            Self::Unknown => ConditionStatus::Unknown,
        }
    }
}

/// The combined verdict of all gates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Summary {
    /// Every gate passed.
    Ready,
    /// Work is in flight.
    Reconciling,
    /// A person is needed.
    Stalled,
}

/// A builder for the conditions of one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConditionSet {
    shown: Vec<Statement>,
    stall: Option<Explanation>,
    progress: Option<Explanation>,
    success: Explanation,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Statement {
    type_: &'static str,
    status: ConditionStatus,
    explanation: Explanation,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Explanation {
    reason: Cow<'static, str>,
    message: String,
}

impl ConditionSet {
    /// Creates an empty set. `message` is the message of `Ready` if every gate passes.
    pub fn new(message: impl Into<String>) -> Self {
        Self {
            shown: Vec::new(),
            stall: None,
            progress: None,
            success: explanation(SUCCEEDED.into(), message.into()),
        }
    }

    /// Adds a gate that has its own condition and affects `Ready`.
    pub fn gate(
        &mut self,
        type_: &'static str,
        verdict: Verdict,
        reason: impl Into<Cow<'static, str>>,
        message: impl Into<String>,
    ) {
        let (reason, message) = (reason.into(), message.into());
        self.contribute(verdict, reason.clone(), message.clone());
        self.note(type_, verdict.shown(), reason, message);
    }

    /// Adds a gate that affects `Ready` but has no condition of its own.
    pub fn contribute(
        &mut self,
        verdict: Verdict,
        reason: impl Into<Cow<'static, str>>,
        message: impl Into<String>,
    ) {
        let first = match verdict {
            Verdict::Met => return,
            Verdict::Progressing | Verdict::Unknown => &mut self.progress,
            Verdict::Stalled => &mut self.stall,
        };
        first.get_or_insert_with(|| explanation(reason.into(), message.into()));
    }

    /// Adds an informational condition that does not affect `Ready`.
    pub fn note(
        &mut self,
        type_: &'static str,
        status: ConditionStatus,
        reason: impl Into<Cow<'static, str>>,
        message: impl Into<String>,
    ) {
        debug_assert!(
            self.shown.iter().all(|statement| statement.type_ != type_),
            "condition {type_} is set twice"
        );
        let explanation = explanation(reason.into(), message.into());
        self.shown.push(Statement {
            type_,
            status,
            explanation,
        });
    }

    /// Overrides the reason and message of `Ready` for the case that every gate passes.
    pub fn succeed_with(
        &mut self,
        reason: impl Into<Cow<'static, str>>,
        message: impl Into<String>,
    ) {
        self.success = explanation(reason.into(), message.into());
    }

    /// Returns the combined verdict.
    pub fn summary(&self) -> Summary {
        match (&self.stall, &self.progress) {
            (Some(_), _) => Summary::Stalled,
            (None, Some(_)) => Summary::Reconciling,
            (None, None) => Summary::Ready,
        }
    }

    /// Returns the reason that `Ready` will carry.
    pub fn reason(&self) -> &str {
        &self.leading().reason
    }

    /// Returns the message that `Ready` will carry.
    pub fn message(&self) -> &str {
        &self.leading().message
    }

    /// Merges with the previous conditions. A transition time changes only when the status does.
    pub fn finish(&self, previous: &[Condition], generation: i64, now: &str) -> Vec<Condition> {
        let summary = self.summary();
        let leading = self.leading();
        let state = |type_, holds: bool| Statement {
            type_,
            status: holds.into(),
            explanation: leading.clone(),
        };
        let derived = [
            state(READY, summary == Summary::Ready),
            state(RECONCILING, summary == Summary::Reconciling),
            state(STALLED, summary == Summary::Stalled),
        ];
        derived
            .iter()
            .chain(&self.shown)
            .map(|statement| statement.dated(previous, generation, now))
            .collect()
    }

    fn leading(&self) -> &Explanation {
        self.stall
            .as_ref()
            .or(self.progress.as_ref())
            .unwrap_or(&self.success)
    }
}

impl Statement {
    fn dated(&self, previous: &[Condition], generation: i64, now: &str) -> Condition {
        let unchanged = previous
            .iter()
            .find(|before| before.type_ == self.type_ && before.status == self.status);
        Condition {
            type_: self.type_.to_owned(),
            status: self.status,
            reason: self.explanation.reason.clone().into_owned(),
            message: self.explanation.message.clone(),
            observed_generation: generation,
            last_transition_time: unchanged.map_or_else(
                || now.to_owned(),
                |before| before.last_transition_time.clone(),
            ),
        }
    }
}

fn explanation(reason: Cow<'static, str>, mut message: String) -> Explanation {
    debug_assert!(
        is_reason(&reason),
        "{reason:?} is not a valid condition reason"
    );
    if message.len() > MAX_MESSAGE_BYTES {
        let mut end = MAX_MESSAGE_BYTES;
        while !message.is_char_boundary(end) {
            end -= 1;
        }
        message.truncate(end);
    }
    Explanation { reason, message }
}

/// Returns whether the text is a reason that the API server accepts:
/// `^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$`, at most 1024 bytes.
pub fn is_reason(text: &str) -> bool {
    let inner = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ',' || c == ':';
    text.len() <= 1024
        && text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.ends_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && text.chars().all(inner)
}

#[cfg(test)]
mod tests;
