//! When the order of a container's `env` matters: a `$(NAME)` sees only the variables before it.

use std::collections::HashMap;

use serde_json::Value;

/// Returns the names that a variable may refer to.
fn references(variable: &Value) -> impl Iterator<Item = &str> {
    let text = variable["value"].as_str().unwrap_or_default();
    let rests = text.split("$(").skip(1);
    rests.filter_map(|rest| Some(rest.split_once(')')?.0))
}

/// Whether a variable's value has the `$(NAME)` of another.
pub(crate) fn refers_to(variable: &Value, other: &Value) -> bool {
    references(variable).any(|name| other["name"] == name)
}

/// Whether a variable comes after one that refers to it, whose `$(NAME)` therefore stays as it is.
pub fn follows_its_use(variables: &[Value], name: &str) -> bool {
    let at = variables.iter().position(|it| it["name"] == name);
    at.is_some_and(|at| {
        variables[..at]
            .iter()
            .any(|it| refers_to(it, &variables[at]))
    })
}

/// Returns the position of each variable; `None` if a name is missing or repeated.
fn positions(variables: &[Value]) -> Option<HashMap<&str, usize>> {
    let named = variables.iter().enumerate();
    let named = named.map(|(at, variable)| Some((variable["name"].as_str()?, at)));
    let positions: HashMap<&str, usize> = named.collect::<Option<_>>()?;
    (positions.len() == variables.len()).then_some(positions)
}

/// Returns the variables in the order of another list, if that changes no value. A variable that the other list lacks
/// stays behind its predecessor, and the last ones stay last.
pub fn ordered_like(other: &[Value], variables: &[Value]) -> Option<Vec<Value>> {
    let (wanted, before) = (positions(other)?, positions(variables)?);
    let rank_of = |variable: &Value| wanted.get(variable["name"].as_str()?).copied();
    let last = variables.iter().rposition(|it| rank_of(it).is_some())?;
    let mut rank = None;
    let mut ranked = Vec::new();
    for (at, variable) in variables.iter().enumerate() {
        rank = if at > last {
            Some(usize::MAX)
        } else {
            rank_of(variable).or(rank)
        };
        ranked.push((rank, variable));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    let ordered: Vec<Value> = ranked.into_iter().map(|(_, it)| it.clone()).collect();
    let after = positions(&ordered)?;
    let sees_the_same = variables.iter().all(|variable| {
        let name = variable["name"].as_str().unwrap_or_default();
        let mut known = references(variable).filter(|it| before.contains_key(it));
        known.all(|it| (before[it] < before[name]) == (after[it] < after[name]))
    });
    sees_the_same.then_some(ordered)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn list(text: &str) -> Vec<Value> {
        let variables = text
            .split(' ')
            .map(|it| it.split_once('=').unwrap_or((it, "")));
        variables
            .map(|(name, value)| json!({"name": name, "value": value}))
            .collect()
    }

    #[test]
    fn variables_are_reordered_unless_a_value_would_change() {
        for (other, live, expected) in [
            ("B A", "A B", Some("B A")),
            ("C A B", "N A M B C O", Some("N C A M B O")),
            ("C A B", "A B=$(A) C", Some("C A B=$(A)")),
            ("B A", "A B=$(ELSEWHERE)", Some("B=$(ELSEWHERE) A")),
            ("B A", "A B=x$(A)", None),
            ("B A", "A=$(B) B", None),
            ("B A", "A B A", None),
        ] {
            assert_eq!(
                ordered_like(&list(other), &list(live)),
                expected.map(list),
                "{live}"
            );
        }
    }
}
