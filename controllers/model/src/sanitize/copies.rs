//! Finds the annotations of a sensitive object that repeat one of its values. Metadata is not encrypted in Git.

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde_json::{Map, Value};

use crate::resource::ServedType;

/// Shorter values, such as `true` or a port, occur in annotations by chance.
const MIN_LENGTH: usize = 8;
/// Only the start of a value is searched for, which bounds the cost of each comparison.
const MAX_LENGTH: usize = 128;
/// How many layers of escaping and base64 are undone.
const MAX_LAYERS: usize = 3;
/// Holds the command line of `kubectl --record`. Its values may be short, or those of an earlier state.
pub const CHANGE_CAUSE_ANNOTATION: &str = "kubernetes.io/change-cause";
/// In a document, lists the annotations that were taken out, with commas between them.
pub const OMITTED_ANNOTATION: &str = "configbutler.ai/omitted-annotations";

/// Decodes base64 that was cut anywhere.
const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The values of a sensitive object, to search texts for them.
pub(crate) struct SensitiveValues {
    /// Sorted, and none is a prefix of another, so only one can match at a position.
    starts: Vec<Vec<u8>>,
}

impl SensitiveValues {
    /// Collects the texts outside the object's identity and metadata, as they are and decoded from base64.
    pub(crate) fn of(served: &ServedType, object: &Map<String, Value>) -> Self {
        let is_secret = served.type_id.group.is_empty() && served.kind == "Secret";
        let is_public = |key: &str| {
            matches!(key, "apiVersion" | "kind" | "metadata") || (is_secret && key == "type")
        };
        let mut values = Self { starts: Vec::new() };
        for (_, value) in object.iter().filter(|(key, _)| !is_public(key)) {
            values.collect(value);
        }
        if is_secret {
            // A copy of the whole object, whose values may be short, or those of an earlier state.
            values.add(br#""data":{"#);
            values.add(br#""data": {"#);
            values.add(br#""stringData":"#);
        }
        values.starts.sort_unstable();
        let is_covered = |later: &mut Vec<u8>, earlier: &mut Vec<u8>| later.starts_with(earlier);
        values.starts.dedup_by(is_covered);
        values
    }

    fn collect(&mut self, value: &Value) {
        match value {
            Value::String(text) => {
                self.add(text.as_bytes());
                self.add(&LENIENT.decode(text).unwrap_or_default());
            }
            Value::Array(items) => items.iter().for_each(|item| self.collect(item)),
            Value::Object(fields) => fields.values().for_each(|field| self.collect(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    fn add(&mut self, value: &[u8]) {
        // A value from a file ends with a line break that a copy may lack.
        let mut forms = [value.trim_ascii(), value].into_iter();
        let form = forms.find(|form| form.len() >= MIN_LENGTH);
        let start = form.map(|form| form[..form.len().min(MAX_LENGTH)].to_vec());
        self.starts.extend(start);
    }

    /// Returns whether an annotation contains one of the values, or is known to hold such values.
    fn are_in_annotation(&self, key: &str, value: &Value) -> bool {
        key == CHANGE_CAUSE_ANNOTATION
            || self.are_in(key)
            || value.as_str().is_some_and(|text| self.are_in(text))
    }

    pub(crate) fn are_in(&self, text: &str) -> bool {
        self.search(text.as_bytes(), MAX_LAYERS)
    }

    fn search(&self, text: &[u8], layers: usize) -> bool {
        let is_start = |rest: &[u8]| {
            let after = self.starts.partition_point(|start| **start <= *rest);
            after > 0 && rest.starts_with(&self.starts[after - 1])
        };
        if (0..text.len()).any(|at| is_start(&text[at..])) {
            return true;
        }
        let Some(layers) = layers.checked_sub(1) else {
            return false;
        };
        (text.contains(&b'\\') && self.search(&unescaped(text), layers))
            || decodings(text).any(|decoded| self.search(&decoded, layers))
    }
}

/// Undoes the escapes of JSON strings, wherever they are.
fn unescaped(mut text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(text.len());
    while let Some((first, rest)) = text.split_first() {
        // An escape has two bytes, six with a code point, or twelve with a surrogate pair.
        let mut lengths = [2, 6, 12].into_iter().filter(|_| *first == b'\\');
        let escape = lengths.find_map(|length| {
            let quoted = [b"\"", text.get(..length)?, b"\""].concat();
            Some((serde_json::from_slice::<String>(&quoted).ok()?, length))
        });
        if let Some((character, length)) = escape {
            plain.extend(character.bytes());
            text = &text[length..];
        } else {
            plain.push(*first);
            text = rest;
        }
    }
    plain
}

/// Decodes each run of base64 characters, from each of the four offsets at which the encoded part may start.
fn decodings(text: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let runs = text.split(|byte| !byte.is_ascii_alphanumeric() && !b"+/-_\r\n".contains(byte));
    let standard = |byte: &u8| match byte {
        b'\r' | b'\n' => None,
        b'-' => Some(b'+'),
        b'_' => Some(b'/'),
        other => Some(*other),
    };
    runs.filter(|run| run.len() > MIN_LENGTH)
        .flat_map(move |run| {
            let run: Vec<u8> = run.iter().filter_map(standard).collect();
            (0..4).filter_map(move |offset| {
                let run = run.get(offset..)?;
                let length = run.len() - usize::from(run.len() % 4 == 1);
                LENIENT.decode(&run[..length]).ok()
            })
        })
}

/// Removes the annotations that repeat a value, and returns their keys. A key that repeats one itself is returned
/// empty.
pub(crate) fn take_out(served: &ServedType, object: &mut Map<String, Value>) -> Vec<String> {
    let metadata = object.get("metadata");
    if !served.sensitive || metadata.is_none_or(|it| it.get("annotations").is_none()) {
        return Vec::new();
    }
    let values = SensitiveValues::of(served, object);
    let Some(Value::Object(metadata)) = object.get_mut("metadata") else {
        return Vec::new();
    };
    let mut keys = Vec::new();
    super::metadata::strip(metadata, "annotations", |key, value| {
        let is_copy = values.are_in_annotation(key, value);
        if is_copy {
            keys.push(if values.are_in(key) { "" } else { key }.to_owned());
        }
        is_copy
    });
    keys
}

/// Removes the named annotations, and returns the keys of those that the object had.
pub(crate) fn take_out_named(object: &mut Map<String, Value>, names: &[&str]) -> Vec<String> {
    let mut keys = Vec::new();
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        super::metadata::strip(metadata, "annotations", |key, _| {
            let is_named = names.contains(&key);
            keys.extend(is_named.then(|| key.to_owned()));
            is_named
        });
    }
    keys
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
    use serde_json::json;

    use super::*;
    use crate::resource::TypeId;

    const PASSWORD: &str = "o\"tter<52>\n?~>value\u{1f511}";

    fn left_out(kind: &str, mut object: Value, annotations: &Value) -> Vec<String> {
        let served = ServedType {
            type_id: TypeId::new("", "secrets"),
            version: "v1".into(),
            kind: kind.to_owned(),
            namespaced: true,
            sensitive: true,
        };
        object["metadata"] = json!({"annotations": annotations});
        let keys = take_out(&served, object.as_object_mut().unwrap());
        let kept = object["metadata"]["annotations"].as_object();
        assert_eq!(
            kept.map_or(0, Map::len) + keys.len(),
            annotations.as_object().unwrap().len()
        );
        keys
    }

    fn secret() -> Value {
        let encoded = |text: &str| BASE64_STANDARD.encode(text);
        let data =
            json!({"a": encoded(PASSWORD), "b": encoded("from-a-file\n"), "c": encoded("admin")});
        json!({"type": "kubernetes.io/basic-auth", "data": data})
    }

    #[test]
    fn a_value_is_found_plain_escaped_and_in_base64() {
        let escaped = json!({"p": PASSWORD}).to_string();
        let like_go = escaped
            .replace('<', "\\u003c")
            .replace('\u{1f511}', "\\ud83d\\udd11");
        let encoded = BASE64_STANDARD.encode(PASSWORD);
        let mut wrapped = BASE64_STANDARD.encode(format!("p={PASSWORD}"));
        wrapped.insert(9, '\n');
        for text in [
            format!("before {PASSWORD} after"),
            "it is from-a-file.".to_owned(),
            json!(escaped).to_string(),
            BASE64_STANDARD.encode(&like_go),
            like_go,
            format!("x{encoded}"),
            BASE64_STANDARD.encode(format!("p: {encoded}")),
            format!(
                "v1{}",
                BASE64_URL_SAFE_NO_PAD.encode(format!("p{PASSWORD}"))
            ),
            wrapped,
            r#"{"data":{"earlier":"b2xk"}}"#.to_owned(),
        ] {
            let annotations = json!({"copy": text, "owner": "team-red"});
            assert_eq!(
                left_out("Secret", secret(), &annotations),
                ["copy"],
                "{text}"
            );
        }
    }

    #[test]
    fn annotations_that_repeat_a_short_value_or_the_secret_type_are_kept() {
        let annotations =
            json!({"user": "admin", "type": "kubernetes.io/basic-auth", "path": "a\\b"});
        assert_eq!(left_out("Secret", secret(), &annotations), [""; 0]);
    }

    #[test]
    fn a_key_that_repeats_a_value_is_not_reported() {
        let annotations = json!({"seen/from-a-file": "true"});
        assert_eq!(left_out("Secret", secret(), &annotations), [""]);
    }

    #[test]
    fn every_string_of_a_custom_sensitive_type_counts_as_secret() {
        let object = json!({"spec": {"users": [{"password": "heron 41 value"}]}});
        let annotations = json!({"copy": "was heron 41 value", "other": r#"{"data":{}}"#});
        assert_eq!(left_out("Database", object, &annotations), ["copy"]);
    }
}
