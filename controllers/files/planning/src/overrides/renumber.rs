//! Gives our operations the indices that their items have now. Each item is found by its `test`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::deployment::View;
use super::marks::{Marks, Place};
use super::operations::{below, item_of};

/// New texts, by the position of their file and their line.
pub(super) type NewLines = BTreeMap<(usize, usize), String>;

#[derive(Default)]
pub(super) struct Renumbered {
    pub(super) lines: NewLines,
    /// The operations with a new line.
    pub(super) moved: BTreeSet<Place>,
}

impl Renumbered {
    /// `view` is the deployment without our operations. One whose item is gone stays as it is.
    pub(super) fn new(marks: &Marks, view: &View) -> Self {
        let mut renumbered = Self::default();
        let is_first = |it: &Place| marks.operation(*it).is_some() && marks.siblings(*it)[0] == *it;
        for first in marks.places().filter(is_first) {
            if let Some(object) = marks.object(first).and_then(|it| view.object(it)) {
                let mut patch = Patch {
                    object,
                    items: BTreeMap::new(),
                };
                for operation in marks.siblings(first) {
                    renumbered.add(marks, operation, &mut patch);
                }
            }
        }
        renumbered
    }

    fn add(&mut self, marks: &Marks, operation: Place, patch: &mut Patch) -> Option<()> {
        let pointer = marks.pointer(operation);
        if marks.operation(operation)? == "test" {
            let test = marks.outline(operation).value(operation.node)?;
            patch.locate(pointer, &test[0]["value"]);
        }
        let is_pointer = |it: &Place| marks.node(*it).is("path") || marks.node(*it).is("from");
        for key in marks.children(operation).filter(is_pointer) {
            let (node, line) = (marks.node(key), marks.line(key));
            let new = patch.current(node.text())?;
            if new != node.text() {
                let line = line.replacen(node.text(), &new, 1);
                self.lines.insert((key.file, node.first_line()), line);
                self.moved.insert(operation);
            }
        }
        if marks.operation(operation)? == "remove" {
            patch.remove_item(pointer);
        }
        Some(())
    }
}

/// One patch on its way through its object.
struct Patch {
    object: Value,
    /// Where each tested item is now; `None` if it is gone.
    items: BTreeMap<String, Option<String>>,
}

impl Patch {
    /// Returns a pointer with today's indices.
    fn current(&self, pointer: &str) -> Option<String> {
        let mut innermost_first = self.items.iter().rev();
        match innermost_first.find_map(|(old, new)| Some((new, below(pointer, old)?))) {
            Some((new, rest)) => Some(format!("{}{rest}", new.as_ref()?)),
            None => Some(pointer.to_owned()),
        }
    }

    fn locate(&mut self, tested: &str, value: &Value) {
        let item = item_of(tested);
        let find = || {
            let list = self.current(item.rsplit_once('/')?.0)?;
            let mut items = self.object.pointer(&list)?.as_array()?.iter();
            let key = below(tested, item)?;
            let position =
                items.position(|it| it.pointer(key).is_some_and(|it| yaml::same(it, value)))?;
            Some(format!("{list}/{position}"))
        };
        self.items.insert(item.to_owned(), find());
    }

    /// The later operations see the list without it.
    fn remove_item(&mut self, pointer: &str) -> Option<()> {
        let current = self.current(pointer)?;
        let (list, index) = current.rsplit_once('/')?;
        let items = self.object.pointer_mut(list)?.as_array_mut()?;
        let index = index.parse().ok().filter(|it| *it < items.len())?;
        items.remove(index);
        Some(())
    }
}
