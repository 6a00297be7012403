//! Changes names: prefixes, suffixes and content hashes.

use serde_json::{Map, Value};
use sha2::{Digest, Sha256};

use super::field_spec::{FieldSpec, Make, WrongShape};
use super::node::{Content, Derivation, Node, Piece, PieceSource, Site, Supplier};
use super::object::{Object, Trail, TypeOf};
use super::tables::NAME;

/// The length of a content hash.
pub(crate) const HASH_LENGTH: usize = 10;
/// What kustomize writes for each hexadecimal digit, so that a hash spells no word.
const HASH_DIGITS: &[u8; 16] = b"gh2k456789mbcdtf";
/// Kustomize breaks Base64 into lines of this length, and hashes it that way.
const BASE64_LINE: usize = 70;

/// The end of a name that is extended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Prefix,
    Suffix,
}

/// Whether objects of a type get prefixes and suffixes.
pub(crate) fn takes_affixes(what: TypeOf<'_>) -> bool {
    model::Naming::takes_affixes(what.group, what.kind)
}

/// Adds a prefix or suffix to those of some fields that an object's type has.
pub(crate) fn affix(
    object: &mut Object,
    fields: &[FieldSpec],
    end: End,
    (text, site): (&str, Site),
) -> Result<(), WrongShape> {
    if !takes_affixes(object.type_of()) {
        return Ok(());
    }
    let mut visit = |node: &mut Node, trail: Trail<'_>| {
        if node.as_str().is_none() {
            return Err(WrongShape::at(trail, "a string"));
        }
        let mut pieces = node.pieces();
        let at = if end == End::Prefix { 0 } else { pieces.len() };
        pieces.insert(at, Piece::new(text, PieceSource::Fixed));
        node.derive_text(Derivation::Affix(site), pieces);
        Ok(())
    };
    for field in fields {
        if !field.is_for(object.type_of()) {
            continue;
        }
        if field.path == NAME {
            object.previous.push(object.id());
            match end {
                End::Prefix => object.prefixes.push(text.to_owned()),
                End::Suffix => object.suffixes.push(text.to_owned()),
            }
        }
        field.walk(
            &mut object.node,
            &Make::Scalar(&Supplier::Synthesised),
            &mut visit,
        )?;
    }
    Ok(())
}

/// Appends the content hash to the name of a generated object.
pub(crate) fn append_hash(object: &mut Object) {
    let hash = content_hash(&object.node, object.kind());
    object.previous.push(object.id());
    object.stem = Some(object.name().to_owned());
    if let Some(name) = object
        .node
        .get_mut("metadata")
        .and_then(|it| it.get_mut("name"))
    {
        let mut pieces = name.pieces();
        pieces.push(Piece::new("-", PieceSource::Fixed));
        pieces.push(Piece::new(hash, PieceSource::Hash));
        name.derive_text(Derivation::Hash, pieces);
    }
}

fn content_hash(node: &Node, kind: &str) -> String {
    let is_secret = kind == "Secret";
    let field = |key: &str, is_base64: bool| match node.get(key).map(|node| (node, &node.content)) {
        Some((_, Content::Mapping(fields))) => {
            let fields = fields
                .iter()
                .map(|(key, value)| (key.clone(), hashed_form(value, is_base64)));
            Value::Object(fields.collect())
        }
        other => other
            .and_then(|(node, _)| node.text())
            .unwrap_or_default()
            .into(),
    };
    let mut hashed = Map::new();
    hashed.insert("kind".to_owned(), kind.into());
    hashed.insert("name".to_owned(), "".into());
    hashed.insert("data".to_owned(), field("data", is_secret));
    if is_secret {
        hashed.insert("type".to_owned(), field("type", false));
    }
    let other = if is_secret {
        "stringData"
    } else {
        "binaryData"
    };
    if let value @ Value::Object(_) = field(other, !is_secret) {
        hashed.insert(other.to_owned(), value);
    }
    // Go escapes these characters in JSON.
    let escaped = ['<', '>', '&', '\u{2028}', '\u{2029}'];
    let json = escaped
        .into_iter()
        .fold(Value::Object(hashed).to_string(), |json, char| {
            json.replace(char, &format!("\\u{:04x}", u32::from(char)))
        });
    let digest = Sha256::digest(json.as_bytes());
    let digits = digest.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .take(HASH_LENGTH)
        .map(|digit| char::from(HASH_DIGITS[usize::from(digit)]))
        .collect()
}

/// Returns a value as kustomize holds it while it hashes.
fn hashed_form(node: &Node, is_base64: bool) -> Value {
    let is_generated = matches!(
        node.supplier,
        Supplier::Literal(_) | Supplier::EnvLine(_) | Supplier::Content(_)
    );
    match node.as_str() {
        Some(text) if is_base64 && is_generated && text.len() >= BASE64_LINE => {
            let lines = text.as_bytes().chunks(BASE64_LINE);
            lines
                .map(|line| String::from_utf8_lossy(line) + "\n")
                .collect::<String>()
                .into()
        }
        _ => node.to_value(),
    }
}

/// Whether a text can be a content hash.
pub(crate) fn is_hash(text: &[u8]) -> bool {
    text.len() == HASH_LENGTH && text.iter().all(|byte| HASH_DIGITS.contains(byte))
}

/// Returns a name without its content hash, if it ends in one.
pub fn stem_of(name: &str) -> Option<&str> {
    let (stem, hash) = name.rsplit_once('-')?;
    is_hash(hash.as_bytes()).then_some(stem)
}
