//! Merges two versions of a file field by field, for changes whose lines conflict.
//!
//! Arrays of three are in the order base, ours, theirs. `None` as a result is a conflict.

use std::collections::{BTreeMap, BTreeSet};

use model::RepoPath;
use serde_json::{Map, Value, json};

use crate::plan::merge_lines;

/// Returns the file with the values and new comments of both sides. It must not be encrypted.
pub fn merge_fields(path: &RepoPath, texts: [&str; 3]) -> Option<String> {
    match path.as_str().rsplit_once('.')?.1 {
        "yaml" | "yml" => merge_yaml(texts),
        "env" | "properties" => merge_lines(texts[0], texts[1], texts[2]),
        _ => None,
    }
}

fn merge_yaml(texts: [&str; 3]) -> Option<String> {
    let [base, ours, theirs] = texts.map(documents);
    let merged = merge_items([&base?, &ours?, &theirs?], &identity)?;
    let wanted = by_key(&merged, &identity)?;
    // With the same values, the versions differ only in comments and layout.
    let [base, ours, theirs] = texts.map(|text| rewrite(text, &wanted));
    let (base, ours, theirs) = (base?, ours?, theirs?);
    let [old, our_comments, their_comments] = texts.map(comments);
    let added = &(&our_comments | &their_comments) - &old;
    let candidates = [merge_lines(&base, &ours, &theirs), Some(theirs), Some(ours)];
    candidates.into_iter().flatten().find(|text| {
        added.is_subset(&comments(text))
            && documents(text).is_some_and(|it| by_key(&it, &identity).as_ref() == Some(&wanted))
    })
}

/// Returns the documents of a text, if all are mappings that can be edited.
fn documents(text: &str) -> Option<Vec<Value>> {
    let read = yaml::read(text).ok()?.into_iter().filter(|it| !it.is_empty);
    read.map(|it| (it.problem.is_none() && it.value.is_object()).then_some(it.value))
        .collect()
}

fn identity(document: &Value) -> String {
    let metadata = &document["metadata"];
    json!([
        document["apiVersion"],
        document["kind"],
        metadata["namespace"],
        metadata["name"]
    ])
    .to_string()
}

/// Returns everything that may be a comment.
fn comments(text: &str) -> BTreeSet<&str> {
    let found = text.lines().filter_map(|line| {
        line.trim_start()
            .strip_prefix('#')
            .or_else(|| Some(line.split_once(" #")?.1))
    });
    found.collect()
}

/// Edits a text to have exactly these documents.
fn rewrite(text: &str, wanted: &BTreeMap<String, &Value>) -> Option<String> {
    let (mut missing, mut edits, mut removed) = (wanted.clone(), Vec::new(), Vec::new());
    let read = yaml::read(text).ok()?;
    for (at, document) in read.iter().enumerate().filter(|(_, it)| !it.is_empty) {
        match missing.remove(&identity(&document.value)) {
            Some(value) => edits.push((at, value)),
            None => removed.push(at),
        }
    }
    let mut text = yaml::edit(text, &edits).ok()?;
    for document in missing.into_values() {
        text = yaml::append(&text, &yaml::canonical(document.as_object()?)).ok()?;
    }
    match removed.is_empty() {
        true => Some(text),
        false => yaml::remove(&text, &removed).ok(),
    }
}

/// Merges the field of that name. The inner `None` is its absence.
fn merge_field(name: &str, [base, ours, theirs]: [Option<&Value>; 3]) -> Option<Option<Value>> {
    if base == ours {
        return Some(theirs.cloned());
    }
    if base == theirs || ours == theirs {
        return Some(ours.cloned());
    }
    Some(Some(match (base, ours?, theirs?) {
        (None | Some(Value::Object(_)), Value::Object(ours), Value::Object(theirs)) => {
            let mut merged = Map::new();
            for key in BTreeSet::from_iter(ours.keys().chain(theirs.keys())) {
                let sides = [
                    base.and_then(|it| it.get(key)),
                    ours.get(key),
                    theirs.get(key),
                ];
                merged.extend(merge_field(key, sides)?.map(|value| (key.clone(), value)));
            }
            merged.into()
        }
        (None, Value::Array(ours), Value::Array(theirs)) => {
            merge_list(name, [&[], ours, theirs])?.into()
        }
        (Some(Value::Array(base)), Value::Array(ours), Value::Array(theirs)) => {
            merge_list(name, [base, ours, theirs])?.into()
        }
        (Some(Value::String(base)), Value::String(ours), Value::String(theirs))
            if base.contains('\n') =>
        {
            merge_lines(base, ours, theirs)?.into()
        }
        _ => return None,
    }))
}

/// A list without merge keys is one value, except for `resources`, to which each new file of a kustomization is added.
fn merge_list(name: &str, lists: [&[Value]; 3]) -> Option<Vec<Value>> {
    if name == "resources" && lists.into_iter().flatten().all(Value::is_string) {
        return merge_items(lists, &Value::to_string);
    }
    let key = yaml::merge_key(lists[1], lists[2])?;
    merge_items(lists, &|item| item[key].to_string())
}

/// Merges the items of the same key. Their order stays, so ours must not have changed it.
fn merge_items(lists: [&[Value]; 3], key: &dyn Fn(&Value) -> String) -> Option<Vec<Value>> {
    let [base, ours, theirs] = lists.map(|items| by_key(items, key));
    let (base, ours, theirs) = (base?, ours?, theirs?);
    let [old_order, our_order, mut order] =
        lists.map(|items| Vec::from_iter(items.iter().map(key)));
    let kept = old_order.iter().filter(|it| ours.contains_key(*it));
    if kept.ne(our_order.iter().filter(|it| base.contains_key(*it))) {
        return None;
    }
    let mut at = order.len();
    for key in our_order.into_iter().rev() {
        match order.iter().position(|it| *it == key) {
            Some(found) => at = found,
            None => order.insert(at, key),
        }
    }
    let mut merged = Vec::new();
    for key in &order {
        match [&base, &ours, &theirs].map(|items| items.get(key).copied()) {
            [None, Some(ours), Some(theirs)] if ours != theirs => return None,
            sides => merged.extend(merge_field("", sides)?),
        }
    }
    Some(merged)
}

/// Returns `None` unless the keys are unique.
fn by_key<'a>(
    items: &'a [Value],
    key: &dyn Fn(&Value) -> String,
) -> Option<BTreeMap<String, &'a Value>> {
    let found = BTreeMap::from_iter(items.iter().map(|item| (key(item), item)));
    (found.len() == items.len()).then_some(found)
}

#[cfg(test)]
mod tests {
    use super::merge_yaml;

    #[test]
    fn different_fields_merge_with_their_comments() {
        #[rustfmt::skip]
        let cases = [
            ["a: 1\nb: 1\n", "a: 2 # ours\nb: 1\n", "a: 1\nb: 3 # theirs\n", "a: 2 # ours\nb: 3 # theirs\n"],
            ["a: 1\nb: 1\n", "b: 1\n", "a: 1\nb: 'x'\n", "b: 'x'\n"],
            ["m: {a: 1, b: 1}\n", "m: {a: 2, b: 1}\n", "m: {a: 1, b: 3}\n", "m: {a: 2, b: 3}\n"],
            ["t: |\n  a\n  b\n", "t: |\n  A\n  b\n", "t: |\n  a\n  B\n", "t: |\n  A\n  B\n"],
            ["l:\n- name: a\n", "l:\n- name: a\n  v: 1\n", "l:\n- name: a\n- name: b\n", "l:\n- name: a\n  v: 1\n- name: b\n"],
            ["resources:\n- a\n", "resources:\n- a\n- c\n", "resources:\n- a\n- b\n", "resources:\n- a\n- b\n- c\n"],
            ["kind: A\n", "kind: A\nv: 1\n", "kind: A\n---\nkind: B\n", "kind: A\nv: 1\n---\nkind: B\n"],
            ["kind: A\n---\nkind: B\n", "kind: A\n", "kind: A\nv: 1\n---\nkind: B\n", "kind: A\nv: 1\n"],
        ];
        for [base, ours, theirs, merged] in cases {
            assert_eq!(merge_yaml([base, ours, theirs]).as_deref(), Some(merged));
        }
    }

    #[test]
    fn changes_of_one_field_or_comment_conflict() {
        #[rustfmt::skip]
        let cases = [
            ["a: 1\n", "a: 2\n", "a: 3\n"],
            ["a: 1\nb: 1\n", "b: 1\n", "a: 3\nb: 1\n"],
            ["a: 1\n", "a: 1 # ours\n", "a: 1 # theirs\n"],
            ["args: [a]\n", "args: [a, b]\n", "args: [a, c]\n"],
            ["l: []\n", "l: [{name: a, value: x}]\n", "l: [{name: a, valueFrom: x}]\n"],
            ["kind: A\nv: 1\n", "kind: A\nv: 2\n", "kind: B\nv: 1\n"],
        ];
        for [base, ours, theirs] in cases {
            assert_eq!(merge_yaml([base, ours, theirs]), None);
            assert_eq!(merge_yaml([base, theirs, ours]), None);
        }
    }
}
