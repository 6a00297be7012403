//! Tells the items that a program has added to a list without keys from those of Git and of an editor.
//!
//! Such a list has one field manager, so only a comparison with Git shows that. Only lists of maps count, because an item
//! of a list such as `args` changes what the others mean.

use serde_json::Value;

use crate::Edit;
use crate::fields::{FieldPath, put, remove_field};

/// Returns whether a live value has only what Git does not set, or further items beside those of Git.
pub fn is_addition(in_git: Option<&Value>, live: Option<&Value>) -> bool {
    let (Some(in_git), Some(live)) = (in_git, live) else {
        return live.is_some();
    };

    maps(in_git).zip(maps(live)).is_some_and(|(in_git, live)| {
        let mut rest = live.iter();
        in_git.len() < live.len() && in_git.iter().all(|item| rest.any(|it| it == item))
    })
}

fn maps(value: &Value) -> Option<&[Value]> {
    let items = value.as_array()?;
    items.iter().all(Value::is_object).then_some(items)
}

/// Takes the items out of a wanted list that were there before its edit, and that the document lacks.
pub(super) fn leave_out_added(
    list: &FieldPath,
    before: &[Value],
    document: &Value,
    wanted: &mut Value,
) {
    let Some(after) = list.get(wanted).and_then(maps) else {
        return;
    };
    let in_git = list.get(document).and_then(maps).unwrap_or_default();

    let is_new = document.as_object().is_none_or(serde_json::Map::is_empty);
    // An item that Git spells otherwise than the cluster would look like a program's, and be lost.
    if is_new
        || !in_git
            .iter()
            .all(|it| before.contains(it) || after.contains(it))
    {
        return;
    }

    let own = after
        .iter()
        .filter(|it| in_git.contains(it) || !before.contains(it));
    match Vec::from_iter(own.cloned()) {
        own if own.len() == after.len() => {}
        own if own.is_empty() => remove_field(wanted, list),
        own => put(wanted, list, own.into()),
    }
}

impl Edit {
    /// Has a document get only this edit's part of each list without keys, if a program writes the object too.
    /// Returns `None` if there is no such list.
    pub fn sparing_added_items(&self) -> Option<Self> {
        let has_program = self
            .write
            .as_ref()
            .is_some_and(|it| it.managers.has_program);
        let changed = self
            .changed_fields()
            .filter(|_| has_program && !self.is_whole())?;

        let lists = changed.iter().filter(|it| !self.reorders(it));
        let lists =
            lists.filter_map(|list| Some((list.clone(), maps(self.old_value(list)?)?.to_vec())));
        let lists = Vec::from_iter(lists);
        (!lists.is_empty()).then(|| {
            let mut edit = self.clone();
            edit.object_mut().kept.lists_before = lists;
            edit
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each letter is an item.
    fn object(letters: &str) -> Value {
        match letters {
            "" => json!({"kind": "A"}),
            _ => {
                json!({"kind": "A", "list": Vec::from_iter(letters.chars().map(|it| json!({"name": it})))})
            }
        }
    }

    #[test]
    fn only_the_editors_items_join_those_of_git() {
        let list = FieldPath::of_keys(&["list"]);
        for [in_git, before, after, expected] in [
            ["g", "gc", "gcp", "gp"],
            ["", "c", "cp", "p"],
            ["g", "gc", "c", ""],
            ["g", "gc", "pc", "p"],
            // The commit has the edit already.
            ["gp", "gc", "gcp", "gp"],
            // Git's item has another spelling.
            ["G", "gc", "gcp", "gcp"],
        ] {
            let mut wanted = object(after);
            let before = object(before);
            leave_out_added(
                &list,
                maps(&before["list"]).unwrap(),
                &object(in_git),
                &mut wanted,
            );
            assert_eq!(wanted, object(expected), "{in_git} to {after}");
        }
    }

    #[test]
    fn a_new_document_gets_every_item() {
        let (before, mut wanted) = (object("a"), object("ab"));
        leave_out_added(
            &FieldPath::of_keys(&["list"]),
            maps(&before["list"]).unwrap(),
            &json!({}),
            &mut wanted,
        );
        assert_eq!(wanted, object("ab"));
    }

    #[test]
    fn an_addition_leaves_what_git_sets() {
        let adds = |in_git, live| is_addition(object(in_git).get("list"), object(live).get("list"));
        assert!(adds("", "c") && adds("g", "cg"));
        assert!(!adds("g", "") && !adds("g", "cd") && !adds("gh", "hgc"));
        assert!(!is_addition(
            Some(&json!(["run"])),
            Some(&json!(["run", "--debug"]))
        ));
    }
}
