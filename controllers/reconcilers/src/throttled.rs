//! A status value that outsiders can change at any rate: the first is published at once, later ones at most once a
//! minute.

use std::time::Duration;

use model::Millis;
use policy::status_floor::FLOOR;

#[derive(Debug)]
pub(crate) struct Throttled<T> {
    pub(crate) latest: T,
    /// The value that the status shows, and since when.
    shown: Option<(T, Millis)>,
}

impl<T: Copy + PartialEq> Throttled<T> {
    pub(crate) fn new(latest: T) -> Self {
        Self {
            latest,
            shown: None,
        }
    }

    /// Returns how long the latest value must wait before the status may show it.
    pub(crate) fn delay(&self, now: Millis) -> Duration {
        let due = self.shown.map_or(0, |(_, since)| since + FLOOR);
        Duration::from_millis(due.saturating_sub(now))
    }

    /// Returns the value to show, and when a newer one is due.
    pub(crate) fn show(&mut self, now: Millis) -> (T, Option<Duration>) {
        match self.shown {
            Some((shown, _)) if shown == self.latest => (shown, None),
            Some((shown, _)) if !self.delay(now).is_zero() => (shown, Some(self.delay(now))),
            _ => {
                self.shown = Some((self.latest, now));
                (self.latest, None)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_value_is_shown_at_once_and_a_later_one_after_a_minute() {
        let mut value = Throttled::new('a');
        assert_eq!(value.show(1_000), ('a', None));
        value.latest = 'b';
        assert_eq!(value.show(21_000), ('a', Some(Duration::from_secs(40))));
        assert_eq!(value.show(61_000), ('b', None));
        assert_eq!(value.show(500_000), ('b', None));
    }
}
