//! Adds the source location to log lines from a level on.

use std::fmt;

use tracing::level_filters::LevelFilter;
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::{Format, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use crate::flags::logging::StackLevel;

/// Chooses between a format with and one without the location.
pub(super) struct Located<F> {
    plain: F,
    located: F,
    from: LevelFilter,
}

impl<L: Clone, T: Clone> Located<Format<L, T>> {
    pub(super) fn new(plain: Format<L, T>, from: StackLevel) -> Self {
        Self {
            located: plain.clone().with_file(true).with_line_number(true),
            plain,
            from: match from {
                StackLevel::Info => LevelFilter::INFO,
                StackLevel::Error => LevelFilter::ERROR,
                // A panic prints its location itself.
                StackLevel::Panic => LevelFilter::OFF,
            },
        }
    }
}

impl<S, N, F> FormatEvent<S, N> for Located<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        // More severe levels compare as smaller.
        let format = if *event.metadata().level() <= self.from {
            &self.located
        } else {
            &self.plain
        };
        format.format_event(context, writer, event)
    }
}
