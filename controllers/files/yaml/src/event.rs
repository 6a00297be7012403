//! Parser events with byte positions. This is the only module that uses the parser crate.
//!
//! The parser is a port of libyaml, like the one in Kubernetes, so they agree on syntax. This module handles its
//! panics on malformed input and rejects the few constructs that only Kubernetes refuses.

use std::io::{self, BufRead, Read};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use libyaml_safer::{Encoding, EventData, MappingStyle, Parser, ScalarStyle, SequenceStyle};

/// Text that is not YAML as Kubernetes reads it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct SyntaxError {
    /// The line, counted from 1.
    pub line: u32,
    /// A description that never quotes the input.
    pub problem: String,
}

/// A parser event.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Event {
    DocumentStart {
        explicit: bool,
    },
    DocumentEnd,
    Alias(String),
    Scalar {
        properties: Properties,
        text: String,
        style: Style,
    },
    SequenceStart {
        properties: Properties,
        flow: bool,
    },
    SequenceEnd,
    MappingStart {
        properties: Properties,
        flow: bool,
    },
    MappingEnd,
    StreamEnd,
}

/// The anchor and tag of a node.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Properties {
    pub(crate) anchor: Option<String>,
    pub(crate) tag: Option<String>,
}

/// How a scalar is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Style {
    Plain,
    Single,
    Double,
    Literal,
    Folded,
}

impl Style {
    /// Returns whether this is a block scalar style.
    pub fn is_block(self) -> bool {
        matches!(self, Self::Literal | Self::Folded)
    }
}

/// A source of parser events with byte offsets.
pub(crate) trait Events {
    /// Returns the next event and the bytes it covers.
    fn next(&mut self) -> Result<(Event, Range<usize>), SyntaxError>;
}

/// Events from libyaml-safer.
pub(crate) struct LibyamlEvents<'a> {
    parser: Parser<Chunks<'a>>,
    text: &'a str,
    /// The nesting depth of flow collections.
    flow_depth: usize,
    /// Where the last event ended.
    last_end: usize,
}

/// Feeds the input in chunks, because the parser decodes its whole buffer at four bytes per character.
struct Chunks<'a>(&'a [u8]);

impl Chunks<'_> {
    const SIZE: usize = 4096;
}

impl Read for Chunks<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl BufRead for Chunks<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        Ok(&self.0[..self.0.len().min(Self::SIZE)])
    }

    fn consume(&mut self, amount: usize) {
        self.0 = &self.0[amount..];
    }
}

impl<'a> LibyamlEvents<'a> {
    /// Starts to read. The text has no byte order mark and ends with a line break, or is empty.
    pub(crate) fn new(text: &'a str) -> Self {
        let mut parser = Parser::new();
        parser.set_input(Chunks(text.as_bytes()));
        // Otherwise a first character that shares its lead byte with the byte order mark is rejected.
        parser.set_encoding(Encoding::Utf8);
        Self {
            parser,
            text,
            flow_depth: 0,
            last_end: 0,
        }
    }

    fn error(&self, offset: usize, problem: impl Into<String>) -> SyntaxError {
        SyntaxError {
            line: line_of(self.text, offset),
            problem: problem.into(),
        }
    }

    /// Returns the next event, and converts a parser panic into an error. Callers stop at the first error, so the
    /// parser is never used after a panic.
    fn parse(&mut self) -> Result<libyaml_safer::Event, SyntaxError> {
        match catch_unwind(AssertUnwindSafe(|| self.parser.parse())) {
            Ok(Ok(event)) => Ok(event),
            Ok(Err(error)) => Err(SyntaxError {
                line: match error.problem_mark() {
                    Some(mark) => u32::try_from(mark.line + 1).unwrap_or(u32::MAX),
                    // Errors about invalid characters have no position.
                    None => line_of(self.text, self.text.find(is_forbidden).unwrap_or_default()),
                },
                problem: error.problem().to_owned(),
            }),
            Err(_) => Err(self.panic_error()),
        }
    }

    /// Estimates the position of a parser panic. The known cause is a comma directly after a tag.
    fn panic_error(&self) -> SyntaxError {
        let rest = self.text.get(self.last_end..).unwrap_or_default();
        let mut ends = rest
            .split_inclusive([',', ' ', '\t', '\n'])
            .scan(0, |end, word| {
                *end += word.len();
                Some((*end, word))
            });
        match ends.find(|(_, word)| word.contains('!') && word.ends_with(',')) {
            Some((end, _)) => self.error(
                self.last_end + end,
                "an unquoted value inside braces or brackets begins with '!'",
            ),
            None => self.error(self.last_end, "the YAML parser failed"),
        }
    }

    /// Tracks the nesting depth of flow collections.
    fn track_flow_depth(&mut self, event: &EventData) {
        let flow = match event {
            EventData::SequenceStart { style, .. } => *style == SequenceStyle::Flow,
            EventData::MappingStart { style, .. } => *style == MappingStyle::Flow,
            EventData::SequenceEnd | EventData::MappingEnd => {
                self.flow_depth = self.flow_depth.saturating_sub(1);
                false
            }
            _ => false,
        };
        self.flow_depth += usize::from(flow);
    }

    /// Rejects syntax that the parser accepts and Kubernetes does not.
    fn check(&self, event: &EventData, range: &Range<usize>) -> Result<(), SyntaxError> {
        match event {
            EventData::DocumentStart {
                version_directive: Some(version),
                ..
            } if (version.major, version.minor) != (1, 1) => {
                Err(self.error(range.start, "only %YAML 1.1 is supported"))
            }
            EventData::Scalar {
                style: ScalarStyle::DoubleQuoted,
                ..
            } if has_slash_escape(self.text.get(range.clone()).unwrap_or_default()) => {
                Err(self.error(range.start, "the escape \\/ is not supported"))
            }
            EventData::Scalar {
                style: ScalarStyle::Plain,
                value,
                ..
            } if self.flow_depth > 0 && value.contains('?') => Err(self.error(
                range.start,
                "an unquoted question mark appears inside braces or brackets",
            )),
            _ => Ok(()),
        }
    }
}

impl Events for LibyamlEvents<'_> {
    fn next(&mut self) -> Result<(Event, Range<usize>), SyntaxError> {
        loop {
            let event = self.parse()?;
            let offset = |index: u64| usize::try_from(index).unwrap_or(usize::MAX);
            let start = offset(event.start_mark.index).min(self.text.len());
            let range = start..offset(event.end_mark.index).min(self.text.len()).max(start);
            self.check(&event.data, &range)?;
            self.track_flow_depth(&event.data);
            self.last_end = range.end;
            if let Some(event) = convert(event.data) {
                return Ok((event, range));
            }
        }
    }
}

/// Converts a parser event. Returns `None` for the stream start.
fn convert(event: EventData) -> Option<Event> {
    Some(match event {
        EventData::StreamStart { .. } => return None,
        EventData::StreamEnd => Event::StreamEnd,
        EventData::DocumentStart { implicit, .. } => Event::DocumentStart {
            explicit: !implicit,
        },
        EventData::DocumentEnd { .. } => Event::DocumentEnd,
        EventData::Alias { anchor } => Event::Alias(anchor),
        EventData::Scalar {
            anchor,
            tag,
            value,
            style,
            ..
        } => Event::Scalar {
            properties: Properties { anchor, tag },
            text: value,
            style: style_of(style),
        },
        EventData::SequenceStart {
            anchor, tag, style, ..
        } => Event::SequenceStart {
            properties: Properties { anchor, tag },
            flow: style == SequenceStyle::Flow,
        },
        EventData::SequenceEnd => Event::SequenceEnd,
        EventData::MappingStart {
            anchor, tag, style, ..
        } => Event::MappingStart {
            properties: Properties { anchor, tag },
            flow: style == MappingStyle::Flow,
        },
        EventData::MappingEnd => Event::MappingEnd,
    })
}

/// A forward-only line counter.
pub(crate) struct Lines<'a> {
    text: &'a str,
    at: usize,
    line: u32,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        Self {
            text,
            at: 0,
            line: 1,
        }
    }

    /// Advances to an offset and returns its line. Offsets must not decrease.
    pub(crate) fn line_of(&mut self, offset: usize) -> u32 {
        let offset = offset.clamp(self.at, self.text.len());
        self.line += line_of(&self.text[self.at..offset], offset - self.at) - 1;
        self.at = offset;
        self.line
    }

    /// Returns the line of an offset without advancing.
    pub(crate) fn peek_line(&self, offset: usize) -> u32 {
        let offset = offset.clamp(self.at, self.text.len());
        self.line + line_of(&self.text[self.at..offset], offset - self.at) - 1
    }
}

/// Returns the line of a byte, counted from 1.
pub(crate) fn line_of(text: &str, offset: usize) -> u32 {
    let before = &text.as_bytes()[..offset.min(text.len())];
    let breaks = before.iter().filter(|byte| **byte == b'\n').count();
    u32::try_from(breaks + 1).unwrap_or(u32::MAX)
}

/// Returns whether YAML forbids a character, even in quotes.
fn is_forbidden(character: char) -> bool {
    !matches!(character,
        '\t' | '\n' | '\r' | ' '..='~' | '\u{85}' | '\u{a0}'..='\u{d7ff}'
        | '\u{e000}'..='\u{fffd}' | '\u{10000}'..)
}

fn style_of(style: ScalarStyle) -> Style {
    match style {
        ScalarStyle::Any | ScalarStyle::Plain => Style::Plain,
        ScalarStyle::SingleQuoted => Style::Single,
        ScalarStyle::DoubleQuoted => Style::Double,
        ScalarStyle::Literal => Style::Literal,
        ScalarStyle::Folded => Style::Folded,
        _ => Style::Plain,
    }
}

fn has_slash_escape(quoted: &str) -> bool {
    let mut bytes = quoted.bytes();
    while let Some(byte) = bytes.next() {
        if byte == b'\\' && bytes.next() == Some(b'/') {
            return true;
        }
    }
    false
}
