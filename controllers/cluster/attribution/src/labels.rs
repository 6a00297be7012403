//! Evaluates the `labelSelector` parameter of a request.

use std::collections::BTreeMap;

use model::selector::is_label_key;

/// Checks whether the selector matches the labels. A selector that cannot be parsed matches nothing.
pub(crate) fn selects(selector: &str, labels: &BTreeMap<String, String>) -> bool {
    let mut in_set = false;
    let between_terms = |c: char| {
        in_set = c == '(' || (in_set && c != ')');
        c == ',' && !in_set
    };
    selector.trim().is_empty()
        || selector
            .split(between_terms)
            .all(|term| term_matches(term.trim(), labels) == Some(true))
}

fn term_matches(term: &str, labels: &BTreeMap<String, String>) -> Option<bool> {
    let value_of = |key: &str| {
        let key = key.trim();
        is_label_key(key).then(|| labels.get(key).map(String::as_str))
    };
    if let Some((head, set)) = term.split_once('(') {
        let (key, operator) = head.trim().rsplit_once(' ')?;
        let value = value_of(key)?;
        let mut set = set.strip_suffix(')')?.split(',');
        let listed = set.any(|member| Some(member.trim()) == value);
        return match operator {
            "in" => Some(listed),
            "notin" => Some(!listed),
            _ => None,
        };
    }
    if let Some((key, value)) = term.split_once("!=") {
        return Some(value_of(key)? != Some(value.trim()));
    }
    if let Some((key, value)) = term.split_once("==").or_else(|| term.split_once('=')) {
        return Some(value_of(key)? == Some(value.trim()));
    }
    match term.strip_prefix('!') {
        Some(key) => Some(value_of(key)?.is_none()),
        None => Some(value_of(term)?.is_some()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_operator_is_evaluated_and_an_unknown_one_matches_nothing() {
        let labels = BTreeMap::from([("a".to_owned(), "1".to_owned())]);
        for matching in ["", "a", "!b", "a=1", "a==1,b!=1", "a in (2, 1),b notin (1)"] {
            assert!(selects(matching, &labels), "{matching}");
        }
        for other in ["b", "!a", "a=2", "a!=1", "a notin (1,2)", "a>0", "a in (1"] {
            assert!(!selects(other, &labels), "{other}");
        }
    }
}
