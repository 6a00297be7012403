//! Matches the items of an old and a new list, so that comments stay with their items.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use serde_json::Value;

use super::scalar::{Meaning, resolve, same};

/// The keys that identify list items in Kubernetes, most specific first.
const MERGE_KEYS: [&str; 9] = [
    "name",
    "mountPath",
    "containerPort",
    "port",
    "key",
    "ip",
    "devicePath",
    "topologyKey",
    "id",
];

/// The maximum number of pairs to compare. Larger lists are matched from both ends.
const MAX_PAIRS: usize = 4_000_000;

/// The maximum number of similarity checks.
const MAX_SIMILAR: usize = 10_000;

/// The alignment scores for equal items, items with the same key, and similar items. Similarity never outweighs a
/// certain match.
const SAME: u32 = 3_000;
const SAME_KEY: u32 = 2_000;
const SIMILAR: u32 = 1;

/// One step of the edit script from the old list to the new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// The old item at the first index becomes the new one at the second.
    Keep(usize, usize),
    /// The old item is deleted.
    Delete(usize),
    /// The new item is inserted.
    Insert(usize),
}

/// Aligns two lists.
pub(crate) fn align(old: &[Value], new: &[Value]) -> Vec<Step> {
    Alignment::new(old, new, &|i, j| is_similar(&old[i], &new[j])).steps()
}

/// Returns the old index of each new item. Items are matched by merge key if they have one, by equality if the list
/// was reordered, and otherwise by alignment.
pub fn counterparts(old: &[Value], new: &[Value]) -> Vec<Option<usize>> {
    Alignment::new(old, new, &|i, j| is_similar(&old[i], &new[j])).counterparts()
}

/// Like [`counterparts`], but also pairs items whose key changed, using the caller's similarity test.
pub fn pairs(
    old: &[Value],
    new: &[Value],
    similar: &dyn Fn(usize, usize) -> bool,
) -> Vec<Option<usize>> {
    let alignment = Alignment::new(old, new, similar);
    let mut found = alignment.counterparts();
    if alignment.key.is_none() {
        return found;
    }
    let taken: HashSet<usize> = found.iter().flatten().copied().collect();
    for step in alignment.steps() {
        if let Step::Keep(i, j) = step
            && found[j].is_none()
            && !taken.contains(&i)
        {
            found[j] = Some(i);
        }
    }
    found
}

/// Returns whether the items common to both lists changed their order.
pub(crate) fn is_reordered(sources: &[Option<usize>]) -> bool {
    !sources.iter().flatten().is_sorted()
}

/// Returns a merge key that is present and unique in all items of both lists.
pub fn merge_key(old: &[Value], new: &[Value]) -> Option<&'static str> {
    let is_unique = |items: &[Value], key: &str| {
        let mut seen = HashSet::new();
        items.iter().all(|item| {
            let value = item
                .get(key)
                .filter(|value| value.is_string() || value.is_number() || value.is_boolean());
            value.is_some_and(|value| seen.insert(value.to_string()))
        })
    };
    MERGE_KEYS
        .into_iter()
        .find(|key| is_unique(old, key) && is_unique(new, key))
}

/// Returns whether two mappings are probably the same item: they share at least half of their fields, have the same
/// single field, or the new one keeps all keys and values of the old one (a port whose number became its
/// `targetPort`).
pub fn is_similar(old: &Value, new: &Value) -> bool {
    let (Value::Object(old), Value::Object(new)) = (old, new) else {
        return false;
    };
    let longer = old.len().max(new.len());
    let equal = old
        .iter()
        .filter(|(key, value)| new.get(*key).is_some_and(|other| reads_alike(value, other)))
        .count();
    let is_kept =
        |(key, value)| new.contains_key(key) && new.values().any(|other| same(value, other));
    let grew = || (1..new.len()).contains(&old.len()) && old.iter().all(is_kept);
    equal * 2 >= longer || (longer == 1 && old.keys().eq(new.keys())) || grew()
}

/// Returns whether a value is unchanged, or only needs quotes, like a plain `on` that is meant as a string.
fn reads_alike(old: &Value, new: &Value) -> bool {
    same(old, new)
        || matches!(new.as_str().map(resolve), Some(Meaning::Value(plain)) if same(old, &plain))
}

/// Two lists and the key that identifies their items.
struct Alignment<'a> {
    old: &'a [Value],
    new: &'a [Value],
    key: Option<&'static str>,
    similar: &'a dyn Fn(usize, usize) -> bool,
    /// Per item, whether the other list lacks its key. All `true` without a merge key.
    old_is_free: Vec<bool>,
    new_is_free: Vec<bool>,
}

impl<'a> Alignment<'a> {
    fn new(old: &'a [Value], new: &'a [Value], similar: &'a dyn Fn(usize, usize) -> bool) -> Self {
        let key = merge_key(old, new);
        let free = |items: &[Value], others: &[Value]| match key {
            None => vec![true; items.len()],
            Some(key) => {
                let others: HashSet<String> =
                    others.iter().map(|item| item[key].to_string()).collect();
                let is_free = |item: &Value| !others.contains(&item[key].to_string());
                items.iter().map(is_free).collect()
            }
        };
        Self {
            old,
            new,
            key,
            similar,
            old_is_free: free(old, new),
            new_is_free: free(new, old),
        }
    }

    fn steps(&self) -> Vec<Step> {
        let (old, new) = (self.old, self.new);
        let shorter = old.len().min(new.len());
        let head = (0..shorter)
            .take_while(|i| same(&old[*i], &new[*i]))
            .count();
        let tail = (0..shorter - head)
            .take_while(|i| same(&old[old.len() - 1 - i], &new[new.len() - 1 - i]))
            .count();
        let (old_end, new_end) = (old.len() - tail, new.len() - tail);
        let mut steps: Vec<Step> = (0..head).map(|i| Step::Keep(i, i)).collect();
        let (mut i, mut j) = (head, head);
        let pairs = self.common_subsequence(head..old_end, head..new_end);
        for (a, b) in pairs.into_iter().chain([(old_end, new_end)]) {
            self.fill_gap(&mut steps, i..a, j..b);
            if a < old_end {
                steps.push(Step::Keep(a, b));
            }
            (i, j) = (a + 1, b + 1);
        }
        steps.extend((0..tail).map(|i| Step::Keep(old_end + i, new_end + i)));
        steps
    }

    fn counterparts(&self) -> Vec<Option<usize>> {
        if let Some(key) = self.key {
            let old = self.old.iter().enumerate();
            let positions: HashMap<String, usize> = old
                .map(|(index, item)| (item[key].to_string(), index))
                .collect();
            let position = |item: &Value| positions.get(&item[key].to_string()).copied();
            return self.new.iter().map(position).collect();
        }
        if let Some(found) = self.match_reordered() {
            return found;
        }
        let mut found = vec![None; self.new.len()];
        for step in self.steps() {
            if let Step::Keep(i, j) = step {
                found[j] = Some(i);
            }
        }
        found
    }

    /// Matches unique items by value and the rest in order. Returns `None` if the unique items kept their order.
    fn match_reordered(&self) -> Option<Vec<Option<usize>>> {
        let (known, wanted) = (positions(self.old), positions(self.new));
        let mut found: Vec<Option<usize>> = vec![None; self.new.len()];
        for (item, position) in &wanted {
            if let (Some(at), Some(Some(from))) = (position, known.get(item)) {
                found[*at] = Some(*from);
            }
        }
        if !is_reordered(&found) {
            return None;
        }
        let taken: HashSet<usize> = found.iter().flatten().copied().collect();
        let mut free = (0..self.old.len()).filter(|index| !taken.contains(index));
        for (j, slot) in found.iter_mut().enumerate() {
            if slot.is_none() {
                *slot = free.next().filter(|i| self.is_compatible(*i, j));
            }
        }
        Some(found)
    }

    /// Pairs compatible items between two matches by position. If both gaps have the same length, an incompatible pair
    /// is replaced and pairing continues after it.
    fn fill_gap(&self, steps: &mut Vec<Step>, old: Range<usize>, new: Range<usize>) {
        let same_length = old.len() == new.len();
        let (mut i, mut j) = (old.start, new.start);
        while i < old.end && j < new.end {
            if self.is_compatible(i, j) {
                steps.push(Step::Keep(i, j));
            } else if same_length {
                steps.extend([Step::Delete(i), Step::Insert(j)]);
            } else {
                break;
            }
            (i, j) = (i + 1, j + 1);
        }
        steps.extend((i..old.end).map(Step::Delete));
        steps.extend((j..new.end).map(Step::Insert));
    }

    /// Returns whether the old item can be edited into the new one at the same position.
    fn is_compatible(&self, i: usize, j: usize) -> bool {
        match (&self.old[i], &self.new[j]) {
            (Value::Object(_), Value::Object(_)) => self.key.is_none() || self.is_renamed(i, j),
            (Value::Array(_), Value::Array(_)) => true,
            (Value::Object(_) | Value::Array(_), _) | (_, Value::Object(_) | Value::Array(_)) => {
                false
            }
            _ => true,
        }
    }

    /// Returns whether the items are similar and neither matches another item by key.
    fn is_renamed(&self, i: usize, j: usize) -> bool {
        self.old_is_free[i] && self.new_is_free[j] && (self.similar)(i, j)
    }

    fn score(&self, i: usize, j: usize, use_similarity: bool) -> u32 {
        let (old, new) = (&self.old[i], &self.new[j]);
        if same(old, new) {
            return SAME;
        }
        let keyed = self
            .key
            .is_some_and(|key| match (old.get(key), new.get(key)) {
                (Some(a), Some(b)) => same(a, b),
                _ => false,
            });
        if keyed {
            SAME_KEY
        } else if use_similarity && self.is_renamed(i, j) {
            SIMILAR
        } else {
            0
        }
    }

    /// Returns the highest-scoring common subsequence. Similarity counts only if the lengths differ.
    fn common_subsequence(&self, old: Range<usize>, new: Range<usize>) -> Vec<(usize, usize)> {
        let (rows, columns) = (old.len(), new.len());
        if rows == 0 || columns == 0 || rows * columns > MAX_PAIRS {
            return Vec::new();
        }
        let use_similarity = rows != columns && rows * columns <= MAX_SIMILAR;
        let width = columns + 1;
        let mut best = vec![0_u32; (rows + 1) * width];
        let score = |i, j| self.score(old.start + i, new.start + j, use_similarity);
        for i in (0..rows).rev() {
            for j in (0..columns).rev() {
                let skip = best[(i + 1) * width + j].max(best[i * width + j + 1]);
                let paired = match score(i, j) {
                    0 => 0,
                    score => best[(i + 1) * width + j + 1] + score,
                };
                best[i * width + j] = skip.max(paired);
            }
        }
        let (mut i, mut j) = (0, 0);
        let mut pairs = Vec::new();
        while i < rows && j < columns {
            let here = best[i * width + j];
            let score = score(i, j);
            if score > 0 && here == best[(i + 1) * width + j + 1] + score {
                pairs.push((old.start + i, new.start + j));
                (i, j) = (i + 1, j + 1);
            } else if here == best[(i + 1) * width + j] {
                i += 1;
            } else {
                j += 1;
            }
        }
        pairs
    }
}

/// Returns the index of each item, or `None` for a duplicate.
fn positions(items: &[Value]) -> HashMap<String, Option<usize>> {
    let mut positions = HashMap::new();
    for (index, item) in items.iter().enumerate() {
        positions
            .entry(item.to_string())
            .and_modify(|position| *position = None)
            .or_insert(Some(index));
    }
    positions
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn steps(old: Value, new: Value) -> Vec<Step> {
        align(old.as_array().unwrap(), new.as_array().unwrap())
    }

    #[test]
    fn items_are_matched_by_value_then_by_key() {
        use Step::{Delete, Insert, Keep};
        assert_eq!(
            steps(json!(["b", "c"]), json!(["a", "b", "c"])),
            [Insert(0), Keep(0, 1), Keep(1, 2)]
        );
        assert_eq!(
            steps(json!(["a", "b"]), json!(["a", "x"])),
            [Keep(0, 0), Keep(1, 1)]
        );
        assert_eq!(
            steps(
                json!([{"name": "a", "v": 1}, {"name": "b", "v": 1}]),
                json!([{"name": "new", "v": 9}, {"name": "b", "v": 2}])
            ),
            [Delete(0), Insert(0), Keep(1, 1)]
        );
        assert_eq!(
            steps(
                json!([{"name": "a", "v": 1, "w": 2, "x": 3}]),
                json!([{"name": "b", "v": 1, "w": 2, "x": 3}])
            ),
            [Keep(0, 0)]
        );
        assert_eq!(
            steps(json!([1, 2, 3]), json!([])),
            [Delete(0), Delete(1), Delete(2)]
        );
    }

    #[test]
    fn a_name_that_reads_as_a_boolean_still_identifies_its_item() {
        let old = json!([{"name": true, "port": 80}]);
        let new = json!([{"name": "y", "port": 81}]);
        assert_eq!(steps(old, new), [Step::Keep(0, 0)]);
        let old = [json!({"name": "a"}), json!({"name": false})];
        let new = [json!({"name": false}), json!({"name": "a", "b": 1})];
        assert_eq!(counterparts(&old, &new), [Some(1), Some(0)]);
    }

    #[test]
    fn replacing_an_item_keeps_later_items_paired() {
        let old = json!([{"name": "a", "weight": 1}, {"name": "b", "weight": 1}]);
        let new = json!(["text", {"name": "b", "weight": 2}]);
        let steps = steps(old, new);
        assert_eq!(steps, [Step::Delete(0), Step::Insert(0), Step::Keep(1, 1)]);
    }

    #[test]
    fn reordered_items_without_a_key_are_matched_by_value() {
        let found =
            |old: Value, new: Value| counterparts(old.as_array().unwrap(), new.as_array().unwrap());
        let (a, b, c) = (
            json!({"host": "a"}),
            json!({"host": "b"}),
            json!({"host": "c"}),
        );
        assert_eq!(found(json!([a, b]), json!([b, a])), [Some(1), Some(0)]);
        assert_eq!(
            found(json!([a, b, c]), json!([c, {"host": "d"}, a])),
            [Some(2), Some(1), Some(0)]
        );
        assert_eq!(
            found(json!([1, 1, 2]), json!([2, 1, 1])),
            [None, Some(0), Some(1)]
        );
        assert_eq!(
            found(json!([a, b]), json!([c, a, b])),
            [None, Some(0), Some(1)]
        );
    }
}
