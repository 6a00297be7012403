//! Preserves integer notation, so that `0644` stays octal when its value changes.

use serde_json::Value;

use super::event::Style;
use super::scalar::{Meaning, resolve, same};
use super::tree::{Kind, Node};

/// Formats a number in the notation of the old one; `None` if that was decimal or not an integer.
pub(crate) fn follow(node: &Node, wanted: &Value) -> Option<String> {
    let Kind::Scalar {
        style: Style::Plain,
        text,
        value: Some(Value::Number(_)),
    } = &node.kind
    else {
        return None;
    };
    let written = format_like(text, wanted.as_u64()?)?;
    // The same parsing rule must give the new number.
    match resolve(&written) {
        Meaning::Value(read) if same(&read, wanted) && !node.tagged => Some(written),
        _ => None,
    }
}

fn format_like(before: &str, number: u64) -> Option<String> {
    let (prefix, digits) = match before.as_bytes() {
        [b'0', b'x' | b'X' | b'o' | b'O', ..] => before.split_at(2),
        [b'0', _, ..] => before.split_at(1),
        _ => return None,
    };
    let width = digits.len();
    let is_hex = prefix.ends_with(['x', 'X']);
    let radix = if is_hex { 16 } else { 8 };
    if !digits.chars().all(|digit| digit.is_digit(radix)) {
        return None;
    }
    let digits = match is_hex {
        true if digits.contains(|digit: char| digit.is_ascii_uppercase()) => {
            format!("{number:0width$X}")
        }
        true => format!("{number:0width$x}"),
        false => format!("{number:0width$o}"),
    };
    Some(format!("{prefix}{digits}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_number_keeps_its_radix_and_width() {
        for (before, number, expected) in [
            ("0644", 0o600, "0600"),
            ("0644", 0o7, "0007"),
            ("00", 0o12, "012"),
            ("0o400", 0o440, "0o440"),
            ("0x1f", 0xab, "0xab"),
            ("0X1F", 0xab, "0XAB"),
        ] {
            assert_eq!(format_like(before, number).unwrap(), expected);
        }
        for before in ["0", "420", "0b11", "08", "0_7", "-0644", "0.5", "1e3"] {
            assert_eq!(format_like(before, 1), None, "{before}");
        }
    }
}
