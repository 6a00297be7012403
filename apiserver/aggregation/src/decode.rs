//! Parses a request body within limits, so that a small body cannot take much memory.

use std::collections::{HashMap, HashSet};
use std::fmt;

use libyaml_safer::{EventData, Parser};
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use crate::create::MAX_BODY;
use crate::status::Status;
use crate::validate::{Findings, joined};

/// The most keys and values in a body. An alias counts as what it stands for.
const MAX_NODES: usize = 100_000;
/// The deepest nesting that the parsers accept.
const MAX_DEPTH: usize = 128;
/// The most bytes that indent the object when it is written as YAML.
const MAX_INDENTATION: usize = 8 << 20;
/// The parser compares each `%TAG` directive with all earlier ones before it reports any.
const MAX_TAG_MENTIONS: usize = 1000;

/// Parses a JSON or YAML object, and notes the fields that occur twice.
pub(crate) fn decode(
    media_type: &str,
    body: &[u8],
) -> Result<(Map<String, Value>, Findings), Status> {
    let mut scan = Scan::default();
    let root = Node {
        path: "",
        depth: 0,
        scan: &mut scan,
    };
    let parsed = match media_type {
        "" | "application/json" => root
            .deserialize(&mut serde_json::Deserializer::from_slice(body))
            .and_then(|()| serde_json::from_slice(body))
            .map_err(|error| error.to_string()),
        "application/yaml" => {
            let text = str::from_utf8(body).map_err(|error| unreadable(&error))?;
            // The parser panics on some malformed input.
            std::panic::catch_unwind(|| count_events(text))
                .unwrap_or_else(|_| Err(unreadable(&"it is not valid YAML")))?;
            root.deserialize(serde_yaml::Deserializer::from_slice(body))
                .and_then(|()| serde_yaml::from_slice(body))
                .map_err(|error| error.to_string())
        }
        other => return Err(Status::unsupported_media_type(other)),
    };
    match parsed {
        Ok(object) => Ok((object, scan.findings)),
        Err(_) if scan.is_exhausted() => Err(too_large()),
        Err(error) => Err(unreadable(&error)),
    }
}

fn too_large() -> Status {
    Status::too_large(format!(
        "the request body has more than {MAX_NODES} keys and values, more than {MAX_BODY} bytes of text once its \
         aliases are expanded, or more than {MAX_INDENTATION} bytes of indentation as YAML; submit a smaller object"
    ))
}

fn unreadable(error: &dyn fmt::Display) -> Status {
    Status::bad_request(format!("the request body is not an object: {error}"))
}

/// Streams through YAML first, because `serde_yaml` holds all events of a document before it shows any.
fn count_events(body: &str) -> Result<(), Status> {
    let has_tags = || unreadable(&"%TAG directives are not supported");
    if body.matches("%TAG").count() > MAX_TAG_MENTIONS {
        return Err(has_tags());
    }
    let mut parser = Parser::new();
    parser.set_input(body.as_bytes());
    let (mut nodes, mut bytes) = (0, 0);
    // The anchor of each open collection with the bytes before it, and the bytes that each anchor stands for.
    let (mut open, mut anchors) = (Vec::new(), HashMap::new());
    for event in parser {
        match event.map_err(|error| unreadable(&error))?.data {
            // A directive's prefix is copied into every tag that uses it.
            EventData::DocumentStart { tag_directives, .. } if !tag_directives.is_empty() => {
                return Err(has_tags());
            }
            EventData::SequenceStart { anchor, .. } | EventData::MappingStart { anchor, .. } => {
                open.push((anchor, bytes));
            }
            EventData::SequenceEnd | EventData::MappingEnd => {
                if let Some((Some(anchor), before)) = open.pop() {
                    anchors.insert(anchor, bytes - before);
                }
                continue;
            }
            EventData::Scalar { anchor, value, .. } => {
                bytes += value.len();
                anchors.extend(anchor.map(|anchor| (anchor, value.len())));
            }
            EventData::Alias { anchor } => bytes += anchors.get(&anchor).unwrap_or(&0),
            _ => continue,
        }
        nodes += 1;
        if nodes > MAX_NODES || bytes > MAX_BODY {
            return Err(too_large());
        }
        if open.len() > MAX_DEPTH {
            let problem = format!("it is nested more than {MAX_DEPTH} levels deep");
            return Err(unreadable(&problem));
        }
    }
    Ok(())
}

/// What a pass over the body has seen so far. It keeps no value.
#[derive(Default)]
struct Scan {
    nodes: usize,
    bytes: usize,
    indentation: usize,
    findings: Findings,
}

impl Scan {
    fn is_exhausted(&self) -> bool {
        self.nodes > MAX_NODES || self.bytes > MAX_BODY || self.indentation > MAX_INDENTATION
    }

    fn count<E: Error>(&mut self, text: &str, depth: usize) -> Result<(), E> {
        self.nodes += 1;
        self.bytes += text.len();
        self.indentation += 2 * depth * text.split('\n').count();
        match self.is_exhausted() {
            true => Err(E::custom("too large")),
            false => Ok(()),
        }
    }
}

struct Node<'a> {
    path: &'a str,
    depth: usize,
    scan: &'a mut Scan,
}

impl<'de> DeserializeSeed<'de> for Node<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, text: D) -> Result<(), D::Error> {
        text.deserialize_any(self)
    }
}

macro_rules! count_scalars {
    ($($method:ident($($scalar:ty)?)),+) => {
        $(fn $method<E: Error>(self $(, _: $scalar)?) -> Result<(), E> { self.scan.count("", self.depth) })+
    };
}

impl<'de> Visitor<'de> for Node<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    count_scalars!(
        visit_unit(),
        visit_bool(bool),
        visit_i64(i64),
        visit_u64(u64),
        visit_f64(f64)
    );

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        self.scan.count(text, self.depth)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let (path, depth, scan) = (self.path, self.depth + 1, self.scan);
        scan.count("", 0)?;
        while items
            .next_element_seed(Node { path, depth, scan })?
            .is_some()
        {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let (depth, scan) = (self.depth + 1, self.scan);
        scan.count("", 0)?;
        let mut seen = HashSet::new();
        while let Some(name) = fields.next_key::<String>()? {
            scan.count(&name, depth)?;
            let path = joined(self.path, &name);
            if !seen.insert(name) {
                scan.findings.ignore(format!("duplicate field {path:?}"));
            }
            fields.next_value_seed(Node {
                path: &path,
                depth,
                scan,
            })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn code(media_type: &str, body: &str) -> u16 {
        decode(media_type, body.as_bytes()).map_or_else(|status| status.code(), |_| 201)
    }

    #[test]
    fn the_number_of_values_is_limited() {
        for media_type in ["application/json", "application/yaml"] {
            // The object, its key and the list are nodes too.
            let list = |nodes: usize| format!("{{\"a\": [{}0]}}", "0,".repeat(nodes - 4));
            assert_eq!(code(media_type, &list(MAX_NODES)), 201);
            assert_eq!(code(media_type, &list(MAX_NODES + 1)), 413);
            assert_eq!(code(media_type, &"[".repeat(MAX_BODY)), 400);
        }
    }

    #[test]
    fn each_line_counts_with_its_indentation() {
        let lines = "\\n".repeat(100_000);
        let nested = |depth| {
            format!(
                "{}\"{lines}\"{}",
                "{\"a\":".repeat(depth),
                "}".repeat(depth)
            )
        };
        assert_eq!([4, 60].map(|depth| code("", &nested(depth))), [201, 413]);
    }

    #[test]
    fn a_yaml_alias_counts_at_its_expanded_size() {
        let repeated = |value: &str, times: usize| {
            let body = format!("a: &a {value}\nb: [{}0]\n", "*a,".repeat(times));
            code("application/yaml", &body)
        };
        let (text, list) = ("x".repeat(200_000), format!("[{}0]", "0,".repeat(999)));
        assert_eq!(repeated(&text, 3), 201);
        assert_eq!(repeated(&text, 1500), 413);
        assert_eq!(repeated(&format!("\n  ? {text}\n  : 0"), 1500), 413);
        assert_eq!(repeated(&list, 1500), 413);
        assert_eq!(repeated(&format!("[0.{}]", "1".repeat(9999)), 1500), 413);
        assert_eq!(
            code("application/yaml", "%TAG !a! long\n---\na: !a!b c"),
            400
        );
    }
}
