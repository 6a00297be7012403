//! Why an apply is due.

use status_store::ApplyReason;

/// The causes for an apply.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Reasons(u8);

impl Reasons {
    pub(super) const NONE: Self = Self(0);
    pub(super) const REPAIR: Self = Self(1);
    pub(super) const FOREIGN: Self = Self(2);
    pub(super) const REFUSAL: Self = Self(4);
    /// A new document: applying it marks its object, so that it can be pruned later.
    pub(super) const ADOPT: Self = Self(8);
    /// The only cause that needs no apply if the tip is applied already.
    pub(super) const CONVERGE: Self = Self(16);
    pub(super) const INPUTS: Self = Self(32);
    pub(super) const INTERVAL: Self = Self(64);
    const CATCH_UP: Self =
        Self(Self::ADOPT.0 | Self::CONVERGE.0 | Self::INPUTS.0 | Self::INTERVAL.0);

    pub(super) fn add(&mut self, other: Self) {
        self.0 |= other.0;
    }

    pub(super) fn remove(&mut self, other: Self) {
        self.0 &= !other.0;
    }

    pub(super) fn has(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    pub(super) fn list(self) -> Vec<ApplyReason> {
        let all = [
            (Self::REPAIR, ApplyReason::Repair),
            (Self::FOREIGN, ApplyReason::ForeignCommit),
            (Self::REFUSAL, ApplyReason::Refusal),
            (Self::CATCH_UP, ApplyReason::CatchUp),
        ];
        let due = all.into_iter().filter(|(cause, _)| self.has(*cause));
        due.map(|(_, reason)| reason).collect()
    }
}
