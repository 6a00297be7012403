//! Reads our JSON 6902 operations: the field that one changes, and the item that a move belongs to.

use std::collections::BTreeMap;

use super::effect::Segment;
use super::marks::{Marks, Place};

impl Marks {
    /// Returns the `op` of an operation of ours.
    pub(super) fn operation(&self, place: Place) -> Option<&str> {
        let op = self.outline(place).text_of(place.node, "op");
        op.filter(|_| self.is_top_of_own_patch(place))
    }

    pub(super) fn pointer(&self, operation: Place) -> &str {
        let path = self.outline(operation).text_of(operation.node, "path");
        path.unwrap_or_default()
    }

    /// Whether a node only takes an item of the merge before it to the end of its list.
    pub(super) fn is_move(&self, place: Place) -> bool {
        self.operation(place) == Some("move") && self.pointer(place).ends_with("/-")
    }

    /// Whether a node is an operation that changes a value.
    pub(super) fn is_change(&self, place: Place) -> bool {
        self.operation(place).is_some_and(|it| it != "test") && !self.is_move(place)
    }

    pub(super) fn siblings(&self, place: Place) -> Vec<Place> {
        let nodes = self.outline(place).siblings(place.node).into_iter();
        nodes.map(|it| place.at(it)).collect()
    }

    /// Whether two nodes are in patches for the same object. A target's name is a regular expression.
    pub(super) fn have_same_object(&self, one: Place, other: Place) -> bool {
        let object = |it| {
            self.object(it)
                .map(|(kind, name)| (kind, name.replace('\\', "")))
        };
        object(one) == object(other)
    }

    /// Returns the field that an operation changes, with each item named as its `test` names it.
    pub(super) fn field_of(&self, operation: Place) -> Vec<Segment> {
        let tests = self.siblings(operation);
        let name_of = |item: &str| {
            let is_its_test = |it: &&Place| {
                self.operation(**it) == Some("test") && item_of(self.pointer(**it)) == item
            };
            let test = *tests.iter().find(is_its_test)?;
            let name = self.outline(test).text_of(test.node, "value");
            name.filter(|it| !it.is_empty())
        };

        let mut above = String::new();
        let steps = self.pointer(operation).split('/').skip(1).map(|step| {
            above = format!("{above}/{step}");
            match step {
                "-" => Segment::Item(self.added_name(operation).unwrap_or(step).to_owned()),
                _ if is_index(step) => Segment::Item(name_of(&above).unwrap_or(step).to_owned()),
                _ => Segment::Key(step.replace("~1", "/").replace("~0", "~")),
            }
        });
        steps.collect()
    }

    /// Pairs each moved item with its move. Those items come first in their list.
    pub(super) fn find_moves(&self) -> BTreeMap<Place, Place> {
        let mut pairs = BTreeMap::new();
        for operation in self.places().filter(|it| self.is_move(*it)) {
            let Some(list) = self.pointer(operation).strip_suffix("/-") else {
                continue;
            };
            let is_its_list = |it: &Place| {
                list.rsplit('/').next() == self.node(*it).key.as_deref()
                    && self.pointer_in_merge(*it).is_some_and(|it| it == list)
                    && self.have_same_object(*it, operation)
            };
            let items = self
                .places()
                .filter(is_its_list)
                .flat_map(|it| self.children(it));
            let item = Vec::from_iter(items)
                .into_iter()
                .find(|it| !pairs.contains_key(it));
            pairs.extend(item.map(|it| (it, operation)));
        }
        pairs
    }

    /// Returns where a node of our merge is in the merged object, whose lists start with the items of the merge.
    fn pointer_in_merge(&self, place: Place) -> Option<String> {
        let step = match &self.node(place).key {
            Some(key) => key.clone(),
            None => {
                let earlier = self
                    .siblings(place)
                    .into_iter()
                    .take_while(|it| *it != place);
                let is_kept = |it: &Place| self.outline(*it).child(it.node, "$patch").is_none();
                earlier.filter(is_kept).count().to_string()
            }
        };
        let above = match self.is_top_of_own_patch(place) {
            true => String::new(),
            false => self.pointer_in_merge(self.parent(place)?)?,
        };
        Some(format!("{above}/{step}"))
    }
}

fn is_index(step: &str) -> bool {
    step.parse::<usize>().is_ok()
}

/// Returns a pointer up to its last index.
pub(super) fn item_of(mut pointer: &str) -> &str {
    while let Some((above, last)) = pointer.rsplit_once('/')
        && !is_index(last)
    {
        pointer = above;
    }
    pointer
}

/// Returns what follows another pointer in a pointer that leads through it.
pub(super) fn below<'p>(pointer: &'p str, above: &str) -> Option<&'p str> {
    let rest = pointer.strip_prefix(above)?;
    (rest.is_empty() || rest.starts_with('/')).then_some(rest)
}
