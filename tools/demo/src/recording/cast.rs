//! A terminal session in the format asciicast v2. Pure.
//!
//! The output is what the commands printed. The pace is a reader's: typing is animated, and waits are left out.

use std::time::Duration;

use serde_json::json;

const COLUMNS: usize = 93;
const PROMPT: &str = "\x1b[32m$\x1b[0m ";
const WORD: Duration = Duration::from_millis(130);
const READING: Duration = Duration::from_millis(1500);

#[derive(Default)]
pub(super) struct Cast {
    /// When each text appears.
    events: Vec<(Duration, String)>,
    elapsed: Duration,
}

impl Cast {
    /// Starts a paragraph with a shell comment.
    pub(super) fn caption(&mut self, text: &str) {
        let gap = if self.events.is_empty() { "" } else { "\n" };
        self.print(&format!("{gap}\x1b[33m# {text}\x1b[0m\n"), READING);
    }

    pub(super) fn command(&mut self, command: &str, printed: &str) {
        self.print(PROMPT, WORD);
        for word in command.split_inclusive(' ') {
            self.print(word, WORD);
        }
        self.print(&format!("\n{printed}"), READING);
    }

    /// Returns the file, for a terminal so high that nothing scrolls away.
    pub(super) fn finish(&self) -> String {
        let screen: String = self.events.iter().map(|(_, text)| text.as_str()).collect();
        let rows = |line: &str| line.chars().count() / COLUMNS + 1;
        let height = screen.lines().map(rows).sum::<usize>() + 1;
        let header = json!({"version": 2, "width": COLUMNS, "height": height});
        let events = self
            .events
            .iter()
            .map(|(time, text)| json!([time.as_secs_f64(), "o", text.replace('\n', "\r\n")]));
        let lines = [header].into_iter().chain(events);
        lines.map(|line| format!("{line}\n")).collect()
    }

    fn print(&mut self, text: &str, pause: Duration) {
        self.events.push((self.elapsed, text.to_owned()));
        self.elapsed += pause;
    }
}
