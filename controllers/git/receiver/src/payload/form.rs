//! Form-encoded deliveries, which have their JSON in the field `payload`.

use crate::signature::hex_byte;

const FIELD: &[u8] = b"payload=";

/// Replaces a form with its payload, in place. Any other body stays as it is. The content type is no guide, because
/// `curl` sends JSON as a form by default.
pub(crate) fn unwrap_form(body: &mut Vec<u8>) {
    if body.trim_ascii_start().starts_with(b"{") {
        return;
    }
    let mut read = 0;
    let payload = body.split(|byte| *byte == b'&').find_map(|field| {
        read += field.len() + 1;
        field.strip_prefix(FIELD)
    });
    let Some(length) = payload.map(<[u8]>::len) else {
        return;
    };
    let end = read - 1;
    let (mut read, mut written) = (end - length, 0);
    while read < end {
        let (byte, width) = match body[read..end] {
            [b'+', ..] => (b' ', 1),
            [b'%', high, low, ..] => hex_byte(high, low).map_or((b'%', 1), |byte| (byte, 3)),
            _ => (body[read], 1),
        };
        body[written] = byte;
        read += width;
        written += 1;
    }
    body.truncate(written);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_payload_field_of_a_form_is_decoded() {
        for (body, expected) in [
            (
                "payload=%7B%22a%22%3a+%22Zo%C3%AB%2B%22%7D",
                r#"{"a": "Zoë+"}"#,
            ),
            ("a=1&payload=%2541%26&b=2", "%41&"),
            ("payload=%zz%4", "%zz%4"),
            ("payload=%4&1", "%4"),
            ("payload=", ""),
            (r#" {"a":"&payload=%41"}"#, r#" {"a":"&payload=%41"}"#),
            ("nopayload=%41", "nopayload=%41"),
            ("", ""),
        ] {
            let mut bytes = body.as_bytes().to_vec();
            unwrap_form(&mut bytes);
            assert_eq!(String::from_utf8(bytes).unwrap(), expected, "{body}");
        }
    }
}
