//! File encodings that `kubectl` accepts and the YAML parser does not: UTF-16, invalid UTF-8 and JSON-only syntax.

use std::borrow::Cow;

use serde::de::IgnoredAny;

mod invalid;

const UTF8_MARK: &str = "\u{feff}";
/// Starts each further value of a JSON stream while it is read as YAML.
const SEPARATOR: &str = "--- ";

/// The byte order of a UTF-16 file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Utf16 {
    Little,
    Big,
}

impl Utf16 {
    /// Detects UTF-16 by its byte order mark.
    pub fn of(bytes: &[u8]) -> Option<Self> {
        match bytes {
            [0xff, 0xfe, ..] => Some(Self::Little),
            [0xfe, 0xff, ..] => Some(Self::Big),
            _ => None,
        }
    }

    fn decode(self, bytes: &[u8]) -> Option<String> {
        let (pairs, []) = bytes.as_chunks::<2>() else {
            return None;
        };
        let units = pairs.iter().map(|pair| match self {
            Self::Little => u16::from_le_bytes(*pair),
            Self::Big => u16::from_be_bytes(*pair),
        });
        char::decode_utf16(units).collect::<Result<_, _>>().ok()
    }

    /// Encodes a string, with one byte order mark.
    fn encode(self, text: &str) -> Vec<u8> {
        let text = text.strip_prefix(UTF8_MARK).unwrap_or(text);
        let units = UTF8_MARK.encode_utf16().chain(text.encode_utf16());
        let bytes = units.flat_map(|unit| match self {
            Self::Little => unit.to_le_bytes(),
            Self::Big => unit.to_be_bytes(),
        });
        bytes.collect()
    }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. The mark stays in the text.
pub fn decode(bytes: &[u8]) -> Option<Cow<'_, str>> {
    match Utf16::of(bytes) {
        Some(order) => order.decode(bytes).map(Cow::Owned),
        None => std::str::from_utf8(bytes).ok().map(Cow::Borrowed),
    }
}

/// Converts UTF-16 to UTF-8 and leaves all other bytes as they are.
pub fn as_utf8(bytes: &[u8]) -> Cow<'_, [u8]> {
    match Utf16::of(bytes).and_then(|order| order.decode(bytes)) {
        Some(text) => Cow::Owned(text.into_bytes()),
        None => Cow::Borrowed(bytes),
    }
}

/// Whether a file name has a JSON extension.
pub fn is_json_name(name: &str) -> bool {
    name.ends_with(".json")
}

/// Gives an edited UTF-8 text the encoding of the file's `original` content. Returns `None` if that is UTF-8.
pub fn encode_like(original: &[u8], text: &str) -> Option<Vec<u8>> {
    match Utf16::of(original) {
        Some(order) => Some(order.encode(text)),
        None => str::from_utf8(original)
            .is_err()
            .then(|| invalid::restore(original, text)),
    }
}

/// Decodes a manifest file to the text that the YAML reader takes. Like `kubectl`, it reads invalid UTF-8 as U+FFFD.
pub fn manifest_text<'b>(file_name: &str, bytes: &'b [u8]) -> Option<Cow<'b, str>> {
    // A zero byte means UTF-16 or binary content, which no replacement makes readable.
    let text = decode(bytes).or_else(|| {
        (!bytes.contains(&0) && Utf16::of(bytes).is_none()).then(|| String::from_utf8_lossy(bytes))
    })?;
    let converted = is_json_name(file_name).then(|| json_as_yaml(&text));
    Some(converted.flatten().map_or(text, Cow::Owned))
}

/// Reverses [`manifest_text`] for an edited text, up to the step of [`encode_like`]. Returns `None` if the edit turned JSON into
/// something else.
pub fn file_text(file_name: &str, before: &str, after: String) -> Option<String> {
    if !is_json_name(file_name) || !is_json(&without_separators(before)) {
        return Some(after);
    }
    Some(without_separators(&after)).filter(|after| is_json(after))
}

/// Whether a string is one JSON value or several in a row.
pub fn is_json(text: &str) -> bool {
    json_values(text).is_some()
}

fn without_separators(text: &str) -> String {
    let lines = text.split_inclusive('\n');
    lines
        .map(|line| line.strip_prefix(SEPARATOR).unwrap_or(line))
        .collect()
}

/// Returns where each value of a JSON stream ends.
fn json_values(text: &str) -> Option<Vec<usize>> {
    let body = text.trim_start_matches(UTF8_MARK);
    let mut stream = serde_json::Deserializer::from_str(body).into_iter::<IgnoredAny>();
    let mut ends = Vec::new();
    while let Some(value) = stream.next() {
        value.ok()?;
        ends.push(text.len() - body.len() + stream.byte_offset());
    }
    Some(ends)
}

/// Rewrites what JSON allows and YAML 1.1 does not: several values without separators, `\/`, and surrogate pairs.
fn json_as_yaml(text: &str) -> Option<String> {
    let mut yaml = String::with_capacity(text.len());
    let mut start = 0;
    for end in json_values(text)? {
        let mut value = &text[start..end];
        if start > 0 {
            let content = value.trim_start();
            yaml.push_str(&value[..value.len() - content.len()]);
            if !yaml.ends_with('\n') {
                yaml.push('\n');
            }
            yaml.push_str(SEPARATOR);
            value = content;
        }
        push_unescaped(&mut yaml, value)?;
        start = end;
    }
    yaml.push_str(&text[start..]);
    Some(yaml)
}

fn push_unescaped(yaml: &mut String, mut json: &str) -> Option<()> {
    while let Some(at) = json.find('\\') {
        yaml.push_str(&json[..at]);
        json = &json[at..];
        let length = match json.as_bytes() {
            [_, b'/', ..] => {
                yaml.push('/');
                2
            }
            [
                _,
                b'u',
                b'd' | b'D',
                b'8' | b'9' | b'a' | b'b' | b'A' | b'B',
                ..,
            ] => {
                let pair = format!("\"{}\"", json.get(..12)?);
                yaml.push_str(&serde_json::from_str::<String>(&pair).ok()?);
                12
            }
            _ => {
                yaml.push_str(json.get(..2)?);
                2
            }
        };
        json = &json[length..];
    }
    yaml.push_str(json);
    Some(())
}
