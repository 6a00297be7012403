//! Keeps the comments that sops encrypted. The MAC does not cover them.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use crate::ciphertext::{DataKey, PREFIX, decrypt, encrypt, is_comment};
use crate::document::OpenDocument;
use crate::random::RandomSource;
use crate::reader::{Anchors, read};
use crate::tree::{Node, Path};

const COMMENT_TYPE: &str = ",type:comment]";
const TEXT_TYPE: &str = ",type:str]";

/// Puts the comments of a text's lists, which sops stores as items, into the new encrypted values.
pub(crate) fn restore_items(text: &str, values: &mut Map<String, Value>) {
    if text.contains(COMMENT_TYPE)
        && let Ok(old) = read(text, Anchors::Refused)
    {
        let old = old.to_json();
        for (key, new) in values {
            restore(&old[key], new);
        }
    }
}

fn restore(old: &Value, new: &mut Value) {
    match (old, new) {
        (_, Value::Object(new)) => new
            .iter_mut()
            .for_each(|(key, new)| restore(&old[key], new)),
        (Value::Array(old), Value::Array(new)) => restore_list(old, new),
        _ => {}
    }
}

/// A comment stays above its item if that is unchanged, and otherwise in its position.
fn restore_list(old: &[Value], new: &mut Vec<Value>) {
    let (mut comments, mut above, mut position) = (Vec::new(), Vec::new(), 0);
    for item in old {
        if item.as_str().is_some_and(is_comment) {
            above.push(item);
            continue;
        }
        let at = new
            .iter()
            .position(|it| it == item)
            .unwrap_or(position.min(new.len()));
        comments.extend(above.drain(..).map(|comment| (at, comment)));
        if let Some(new) = new.get_mut(at) {
            restore(item, new);
        }
        position += 1;
    }
    comments.extend(above.into_iter().map(|comment| (new.len(), comment)));
    comments.sort_by_key(|(at, _)| *at);
    for (at, comment) in comments.into_iter().rev() {
        new.insert(at, comment.clone());
    }
}

/// Returns the text of a document with its comments encrypted for another data key.
pub(crate) fn for_key(
    open: &OpenDocument<'_>,
    key: &DataKey,
    random: &mut dyn RandomSource,
) -> String {
    // A comment is bound to the path of its map or list, which the parser does not report. Only the right one decrypts it.
    let mut places = BTreeSet::from([":".to_owned()]);
    add_places(&open.document.root, &mut Path::default(), &mut places);
    let mut convert = |piece: &str| {
        let (before, comment) = piece.split_at(piece.rfind(PREFIX)?);
        let as_text = format!("{}{TEXT_TYPE}", comment.strip_suffix(COMMENT_TYPE)?);
        let (plain, place) = places
            .iter()
            .find_map(|place| Some((decrypt(&open.key, &as_text, place)?, place)))?;
        let comment = encrypt(key, &plain, place, random).replace(TEXT_TYPE, COMMENT_TYPE);
        Some(format!("{before}{comment}"))
    };
    let pieces = open.document.text.split_inclusive(COMMENT_TYPE);
    pieces
        .map(|piece| convert(piece).unwrap_or_else(|| piece.to_owned()))
        .collect()
}

fn add_places(node: &Node, path: &mut Path, places: &mut BTreeSet<String>) {
    match node {
        Node::Null | Node::Scalar(_) => return,
        Node::List(items) => items.iter().for_each(|item| add_places(item, path, places)),
        Node::Mapping(entries) => {
            for (key, value) in entries {
                path.push(key);
                add_places(value, path, places);
                path.pop();
            }
        }
    }
    places.insert(path.additional_data());
}
