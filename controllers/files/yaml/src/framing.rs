//! Appends and removes documents in a multi-document text.

use std::ops::Range;

use super::compose;
use super::edit::EditError;
use super::text::{Prepared, line_start, next_line};
use super::tree::Document;

/// Appends a document after a separator, adding a final newline first if needed.
///
/// # Errors
/// Fails if appending would change an existing document.
pub fn append(text: &str, document: &str) -> Result<String, EditError> {
    let prepared = Prepared::new(text);
    let before = compose::parse(&prepared.body, prepared.padded)?;
    // A separator that ends the text is used for the new document.
    let open = before.last().filter(|last| {
        let rest = last
            .marker
            .as_ref()
            .map(|marker| &prepared.body[marker.start..]);
        rest.is_some_and(|rest| rest.trim_end() == "---")
    });
    let kept = before.len() - usize::from(open.is_some());
    let lines = document.replace('\n', prepared.eol);
    let separator = if before.is_empty() || open.is_some() {
        String::new()
    } else {
        format!("---{}", prepared.eol)
    };
    let padding = if prepared.padded { prepared.eol } else { "" };
    let after = format!("{text}{padding}{separator}{lines}");
    let expected: Vec<usize> = (0..kept).collect();
    if preserves_documents(&prepared.body, &before, &after, &expected, 1) {
        Ok(after)
    } else {
        Err(EditError::NotExpressible)
    }
}

/// Removes the documents at the given indexes. The others keep their bytes, and the file header stays.
///
/// # Errors
/// Fails if the removal would change another document.
pub fn remove(text: &str, indexes: &[usize]) -> Result<String, EditError> {
    let prepared = Prepared::new(text);
    let body: &str = &prepared.body;
    let before = compose::parse(body, prepared.padded)?;
    if let Some(index) = indexes.iter().find(|index| **index >= before.len()) {
        return Err(EditError::NoDocument(*index));
    }
    let kept: Vec<usize> = (0..before.len())
        .filter(|index| !indexes.contains(index))
        .collect();
    let mut after = String::with_capacity(body.len());
    after.push_str(&body[..document_start(body, &before, 0)]);
    for (position, index) in kept.iter().enumerate() {
        let mut start = document_start(body, &before, *index);
        let leads = position == 0 && *index > 0 && before[0].marker.is_none();
        if leads {
            after.push_str(header(body));
            start = after_separator(body, &before[*index]).unwrap_or(start);
        }
        let end = if index + 1 < before.len() {
            document_start(body, &before, index + 1)
        } else {
            body.len()
        };
        after.push_str(&body[start..end]);
    }
    let ends_as_before = kept.last() == Some(&(before.len() - 1));
    let after = if ends_as_before {
        prepared.restore(after)
    } else {
        prepared.mark(after)
    };
    if preserves_documents(body, &before, &after, &kept, 0) {
        Ok(after)
    } else {
        Err(EditError::NotExpressible)
    }
}

/// Returns the file header, followed by a blank line that separates it from the next document.
pub fn only_header(text: &str) -> String {
    let prepared = Prepared::new(text);
    match header(&prepared.body).trim_end() {
        "" => String::new(),
        header => prepared.mark(format!("{header}{0}{0}", prepared.eol)),
    }
}

/// Returns the file header: leading comments that end in a blank line or a separator.
fn header(body: &str) -> &str {
    let (mut at, mut end, mut has_comment) = (0, 0, false);
    for line in body.split_inclusive('\n') {
        at += line.len();
        match line.trim_start().chars().next() {
            Some('#') => has_comment = true,
            Some(_) if has_comment && line.starts_with("---") => return &body[..at - line.len()],
            Some(_) => break,
            None if has_comment => end = at,
            None => {}
        }
    }
    &body[..end]
}

/// Returns where a document begins: at its separator, or at the start of the text.
fn document_start(body: &str, documents: &[Document], index: usize) -> usize {
    match &documents[index].marker {
        Some(marker) => line_start(body, marker.start),
        None => 0,
    }
}

/// Returns the offset of the line after a document's separator, if that is a bare `---`.
fn after_separator(body: &str, document: &Document) -> Option<usize> {
    let Range { start, end } = document.marker.clone()?;
    let next = next_line(body, end);
    let bare = body[start..next].trim_end() == "---";
    bare.then_some(next)
}

/// Returns whether `after` consists of the `kept` documents followed by `added` new ones.
fn preserves_documents(
    body: &str,
    before: &[Document],
    after: &str,
    kept: &[usize],
    added: usize,
) -> bool {
    let prepared = Prepared::new(after);
    let Ok(documents) = compose::parse(&prepared.body, prepared.padded) else {
        return false;
    };
    documents.len() == kept.len() + added
        && kept
            .iter()
            .zip(&documents)
            .all(|(index, document)| same_document(body, &before[*index], &prepared.body, document))
}

/// Compares two documents by bytes and by value, which the following text can change.
fn same_document(body: &str, old: &Document, after: &str, new: &Document) -> bool {
    new.bytes(after) == old.bytes(body) && new.root.to_value() == old.root.to_value()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_is_appended_with_one_separator() {
        assert_eq!(append("a: 1\n", "b: 2\n").unwrap(), "a: 1\n---\nb: 2\n");
        assert_eq!(append("a: 1", "b: 2\n").unwrap(), "a: 1\n---\nb: 2\n");
        assert_eq!(
            append("a: 1\r\n", "b: 2\n").unwrap(),
            "a: 1\r\n---\r\nb: 2\r\n"
        );
        assert_eq!(
            append("# only a comment\n", "b: 2\n").unwrap(),
            "# only a comment\nb: 2\n"
        );
        assert_eq!(
            append("a: 1\n...\n", "b: 2\n").unwrap(),
            "a: 1\n...\n---\nb: 2\n"
        );
    }

    #[test]
    fn append_fails_if_it_would_change_the_last_value() {
        assert!(append("a: |\n  x", "b: 2\n").is_err());
    }

    #[test]
    fn only_header_keeps_the_byte_order_mark_and_line_endings() {
        assert_eq!(
            only_header("\u{feff}# a\r\n---\r\nb: 1"),
            "\u{feff}# a\r\n\r\n"
        );
    }

    #[test]
    fn removing_the_first_document_keeps_the_file_header() {
        let text = "# licence\n\n# about a\na: 1\n\n---\nb: 2\n";
        for eol in ["\n", "\r\n"] {
            let after = remove(&text.replace('\n', eol), &[0]).unwrap();
            assert_eq!(after, "# licence\n\nb: 2\n".replace('\n', eol));
        }
    }

    #[test]
    fn removing_a_document_keeps_the_bytes_of_the_others() {
        let text = "# head\na: 1\n---\n# two\nb: 2\n--- # odd\nc: 3\n";
        assert_eq!(
            remove(text, &[0]).unwrap(),
            "# two\nb: 2\n--- # odd\nc: 3\n"
        );
        assert_eq!(
            remove(text, &[1]).unwrap(),
            "# head\na: 1\n--- # odd\nc: 3\n"
        );
        assert_eq!(
            remove(text, &[2]).unwrap(),
            "# head\na: 1\n---\n# two\nb: 2\n"
        );
        assert_eq!(remove(text, &[0, 1]).unwrap(), "--- # odd\nc: 3\n");
        let framed = "# license\n---\na: 1\n---\nb: 2";
        assert_eq!(remove(framed, &[0]).unwrap(), "# license\n---\nb: 2");
        assert_eq!(remove(framed, &[1]).unwrap(), "# license\n---\na: 1\n");
        assert_eq!(
            remove("\u{feff}a: 1\n---\nb: 2\n", &[0]).unwrap(),
            "\u{feff}b: 2\n"
        );
    }
}
