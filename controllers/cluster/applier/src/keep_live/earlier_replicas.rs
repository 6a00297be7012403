//! Decides in which format the protections are stored, so that each replica that may run can read them. Pure.

use std::collections::BTreeMap;

use model::Millis;

/// How long a rolling update is assumed to last where the replicas do not list themselves.
const ROLLOUT_TIME: Millis = 600_000;

/// The stored formats, oldest first. A release reads its own and the earlier ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Format {
    /// One text with the values.
    Values,
    /// One text with keyed digests in their place.
    Digests,
    /// A text for each object and each edit, with digests, in layered Secrets.
    #[default]
    Layers,
}

impl Format {
    /// Takes the version with which a replica lists itself.
    pub(super) fn of_version(version: u32) -> Self {
        match version {
            ..=1 => Self::Values,
            2 => Self::Digests,
            _ => Self::Layers,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct EarlierReplicas {
    /// The newest format that all ready replicas on the APIService read. `None` if the operator does not register it.
    pub(super) listed: Option<Format>,
    /// When the store was last found as the release of each earlier format writes it.
    last_led_at: BTreeMap<Format, Millis>,
}

impl EarlierReplicas {
    pub(super) fn note_earlier_leader(&mut self, format: Format, now: Millis) {
        self.last_led_at.insert(format, now);
    }

    pub(super) fn format(&self, now: Millis) -> Format {
        let mut leaders = self.last_led_at.iter();
        let rolling_out = leaders.find(|(_, led)| now < **led + ROLLOUT_TIME);
        self.listed
            .or(rolling_out.map(|(format, _)| *format))
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_replicas_decides_and_otherwise_the_time_since_an_earlier_leader() {
        let mut replicas = EarlierReplicas::default();
        assert_eq!(replicas.format(0), Format::Layers);
        replicas.note_earlier_leader(Format::Values, 0);
        replicas.note_earlier_leader(Format::Digests, 1);
        assert_eq!(
            [1, ROLLOUT_TIME, ROLLOUT_TIME + 1].map(|now| replicas.format(now)),
            [Format::Values, Format::Digests, Format::Layers]
        );

        replicas.listed = Some(Format::Layers);
        assert_eq!(replicas.format(1), Format::Layers);
        replicas.listed = Some(Format::Values);
        assert_eq!(replicas.format(2 * ROLLOUT_TIME), Format::Values);
    }
}
