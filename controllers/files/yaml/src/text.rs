//! Helpers for lines, columns and whitespace.

pub(crate) const BYTE_ORDER_MARK: char = '\u{feff}';

/// Replaces a byte order mark that starts a later document, as in files that were concatenated with `---`. It is put at
/// the end of the separator's line and has the mark's length, so no position moves.
const MARK_PLACEHOLDER: &str = "\t \t";

/// Input normalized for the parser, with the state to undo that.
#[derive(Debug)]
pub(crate) struct Prepared<'a> {
    /// Without byte order mark, ending with a line break of some kind.
    pub(crate) body: std::borrow::Cow<'a, str>,
    /// The line break of the text.
    pub(crate) eol: &'static str,
    /// Whether the final line break was added.
    pub(crate) padded: bool,
    /// How many byte order marks preceded the body.
    marks: usize,
    /// Whether the body has placeholders for further marks.
    has_placeholders: bool,
}

impl<'a> Prepared<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        // Kubernetes strips one mark when it decodes a file, and its parser strips another.
        let marks = text
            .chars()
            .take(2)
            .take_while(|c| *c == BYTE_ORDER_MARK)
            .count();
        let body = &text[marks * BYTE_ORDER_MARK.len_utf8()..];
        let eol = match body.find('\n') {
            Some(at) if body[..at].ends_with('\r') => "\r\n",
            _ => "\n",
        };
        // The parser also treats the Unicode separators as line breaks.
        let padded =
            !body.is_empty() && !body.ends_with(['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}']);
        let replaced = with_placeholders(body);
        let has_placeholders = replaced.is_some();
        let mut body = replaced.map_or(std::borrow::Cow::Borrowed(body), std::borrow::Cow::Owned);
        if padded {
            body.to_mut().push_str(eol);
        }
        Self {
            body,
            eol,
            padded,
            marks,
            has_placeholders,
        }
    }

    /// Returns how many bytes of the text precede the body.
    pub(crate) fn offset(&self) -> usize {
        self.marks * BYTE_ORDER_MARK.len_utf8()
    }

    /// Undoes the normalization.
    pub(crate) fn restore(&self, mut body: String) -> String {
        if self.padded && body.ends_with('\n') {
            body.pop();
            if body.ends_with('\r') && self.eol == "\r\n" {
                body.pop();
            }
        }
        self.mark(body)
    }

    /// Restores only the byte order marks.
    pub(crate) fn mark(&self, mut body: String) -> String {
        if self.has_placeholders {
            let restore = |line: &str| match separator(line) {
                Some((head, eol)) if head.ends_with(MARK_PLACEHOLDER) => {
                    let head = &head[..head.len() - MARK_PLACEHOLDER.len()];
                    format!("{head}{eol}{BYTE_ORDER_MARK}")
                }
                Some(_) | None => line.to_owned(),
            };
            body = body.split_inclusive('\n').map(restore).collect();
        }
        for _ in 0..self.marks {
            body.insert(0, BYTE_ORDER_MARK);
        }
        body
    }
}

/// Splits a document separator line into its content and its line break.
fn separator(line: &str) -> Option<(&str, &str)> {
    let rest = line.strip_prefix("---")?.strip_suffix('\n')?;
    let is_bare = rest.trim().is_empty() || (rest.starts_with(' ') && rest.trim().starts_with('#'));
    is_bare.then(|| line.split_at(line_end(line, 0)))
}

/// Replaces each byte order mark that follows a separator. Returns `None` if there is none, or if the placeholders
/// could not be told from the original text.
fn with_placeholders(body: &str) -> Option<String> {
    if !body.contains(BYTE_ORDER_MARK) {
        return None;
    }
    let mut replaced = String::with_capacity(body.len());
    let mut lines = body.split_inclusive('\n').peekable();
    while let Some(line) = lines.next() {
        let Some((head, eol)) = separator(line) else {
            replaced.push_str(line);
            continue;
        };
        if head.ends_with(MARK_PLACEHOLDER) {
            return None;
        }
        let is_first = replaced.is_empty();
        replaced.push_str(head);
        // Kubernetes does not split at a separator in the first line, so a mark after that one is content.
        if let Some(next) = lines.peek_mut().filter(|_| !is_first)
            && let Some(rest) = next.strip_prefix(BYTE_ORDER_MARK)
        {
            *next = rest;
            replaced.push_str(MARK_PLACEHOLDER);
        }
        replaced.push_str(eol);
    }
    Some(replaced)
}

/// Returns the start of the line that contains this offset.
pub(crate) fn line_start(text: &str, at: usize) -> usize {
    text[..at].rfind('\n').map_or(0, |newline| newline + 1)
}

/// Returns the end of the line that contains this offset, before its line break.
pub(crate) fn line_end(text: &str, at: usize) -> usize {
    let end = text[at..]
        .find('\n')
        .map_or(text.len(), |newline| at + newline);
    if end > at && text.as_bytes()[end - 1] == b'\r' {
        end - 1
    } else {
        end
    }
}

/// Returns the start of the next line.
pub(crate) fn next_line(text: &str, at: usize) -> usize {
    text[at..]
        .find('\n')
        .map_or(text.len(), |newline| at + newline + 1)
}

/// Returns the column of a byte in characters.
pub(crate) fn column(text: &str, at: usize) -> usize {
    text[line_start(text, at)..at].chars().count()
}

/// Returns whether only spaces precede the offset on its line.
pub(crate) fn starts_line(text: &str, at: usize) -> bool {
    text[line_start(text, at)..at]
        .bytes()
        .all(|byte| byte == b' ')
}

/// Returns the next byte that is neither blank nor part of a comment.
pub(crate) fn skip_trivia(text: &str, from: usize) -> usize {
    let bytes = text.as_bytes();
    let mut at = from;
    while let Some(byte) = bytes.get(at) {
        match byte {
            b' ' | b'\t' | b'\n' | b'\r' => at += 1,
            b'#' if at == 0 || bytes[at - 1].is_ascii_whitespace() => at = line_end(text, at),
            _ => break,
        }
    }
    at
}

/// Moves an offset back over spaces and tabs.
pub(crate) fn trim_blanks_before(text: &str, at: usize) -> usize {
    text[..at].trim_end_matches([' ', '\t']).len()
}
