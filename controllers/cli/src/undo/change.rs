//! Works out what `undo` and `repeat` do to a live object. Pure.

use crds::views::change::{FieldValues, Spec};
use model::FieldPath;
use model::fields::{Place, put, remove_field};
use serde_json::Value;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Undo,
    Repeat,
}

/// The change of one field.
#[derive(PartialEq)]
pub(super) struct Step {
    pub(super) field: FieldPath,
    pub(super) from: Option<Value>,
    pub(super) to: Option<Value>,
}

/// Changes an object for edits that are given oldest first. Returns the fields that have changed.
pub(super) fn apply(
    object: &mut Value,
    edits: &[&Spec],
    action: Action,
) -> Result<Vec<Step>, String> {
    let mut edits = edits.to_vec();
    if action == Action::Undo {
        edits.reverse();
    }

    let (before, mut fields) = (object.clone(), Vec::new());
    for (position, edit) in edits.iter().enumerate() {
        for field in apply_one(object, edit, &edits[position + 1..], action)? {
            fields.extend((!fields.contains(&field)).then_some(field));
        }
    }

    let is_part_of_another =
        |field: &FieldPath| fields.iter().any(|it| it != field && field.starts_with(it));
    let outermost = fields.iter().filter(|field| !is_part_of_another(field));
    let steps = outermost.map(|field| Step {
        from: field.get(&before).cloned(),
        to: field.get(object).cloned(),
        field: field.clone(),
    });
    Ok(steps.filter(|step| step.from != step.to).collect())
}

/// Returns whether a field already has the value that it would have after the remaining edits.
fn has_final_value(object: &Value, field: &FieldPath, remaining: &[&Spec], action: Action) -> bool {
    let mut last_first = remaining.iter().rev().flat_map(|edit| &edit.values);
    let last = last_first.find_map(|values| {
        let path: FieldPath = values.field.parse().ok()?;
        field.overlaps(&path).then_some((path, values))
    });
    last.is_some_and(|(path, values)| {
        let [old, new] = values.parsed();
        let wanted = match action {
            Action::Undo => old,
            Action::Repeat => new,
        };
        field.starts_with(&path) && path.get(object) == wanted.as_ref()
    })
}

fn place_of(values: &FieldValues) -> Option<Place> {
    let position = values.old_position.map(Place::Position);
    position.or(values.new_parents.map(Place::NewParents))
}

/// Returns the fields that it has set. `remaining` are the edits that are applied after this one.
fn apply_one(
    object: &mut Value,
    edit: &Spec,
    remaining: &[&Spec],
    action: Action,
) -> Result<Vec<FieldPath>, String> {
    let (mut fields, mut places) = (Vec::new(), Vec::new());
    for values in &edit.values {
        let name = &values.field;
        let field: FieldPath = name.parse().map_err(|error| format!("{name}: {error}"))?;
        if has_final_value(object, &field, remaining, action) {
            continue;
        }
        let (live, [old, new]) = (field.get(object), values.parsed());
        let wanted = match action {
            Action::Undo if live == new.as_ref() || live == old.as_ref() => old,
            Action::Undo => return Err(format!("{name} has changed since")),
            Action::Repeat => repeated(live, old, new).ok_or_else(|| {
                format!("{name} has other content here, which the edit would replace")
            })?,
        };

        if let Some(repeated) = later_occurrence(object, edit, &field).filter(|_| wanted.is_none())
        {
            return Err(format!("{repeated} would be removed too"));
        }

        let lacks_item = |item: &FieldPath| item.get(object).is_none();
        match (wanted, field.item_above().filter(lacks_item)) {
            (None, _) => remove_field(object, &field),
            (Some(_), Some(item)) => return Err(format!("the object has no {item}")),
            (Some(value), None) => put(object, &field, value),
        }
        places.extend(place_of(values).map(|it| (it, field.clone())));
        fields.push(field);
    }

    if action == Action::Undo {
        places.sort_by_key(|(place, _)| *place);
        for (place, field) in places {
            place.restore(object, &field);
        }
    }
    Ok(fields)
}

/// Returns an item with the same key as this one that the edit does not name.
fn later_occurrence(object: &Value, edit: &Spec, item: &FieldPath) -> Option<FieldPath> {
    let is_edited = |later: &FieldPath| {
        edit.values
            .iter()
            .any(|values| values.field == later.to_string())
    };
    std::iter::successors(item.next_occurrence(), FieldPath::next_occurrence)
        .take_while(|later| later.get(object).is_some())
        .find(|later| !is_edited(later))
}

/// A single value replaces whatever is there. A text or a list of another environment keeps its own parts.
#[expect(clippy::option_option, reason = "a field may be removed")]
fn repeated(live: Option<&Value>, old: Option<Value>, new: Option<Value>) -> Option<Option<Value>> {
    let has_parts =
        |it: &Value| it.is_array() || it.as_str().is_some_and(|text| text.contains('\n'));
    if live == old.as_ref() || live == new.as_ref() || !live.is_some_and(has_parts) {
        return Some(new);
    }
    let merged = manifests::plan::merge_lines(old?.as_str()?, new?.as_str()?, live?.as_str()?);
    Some(Some(merged?.into()))
}

/// Returns the changed lines below the name of each field.
pub(super) fn preview(steps: &[Step]) -> String {
    let lines = |value: &Option<Value>| match value {
        None => Vec::new(),
        Some(Value::String(text)) if text.is_empty() => vec!["\"\"".to_owned()],
        Some(Value::String(text)) => text.lines().map(str::to_owned).collect(),
        Some(other) => vec![other.to_string()],
    };
    let mut all = Vec::new();
    for Step { field, from, to } in steps {
        let [from, to] = [from, to].map(lines);
        all.push(field.to_string());
        all.extend(
            from.iter()
                .filter(|it| !to.contains(it))
                .map(|it| format!("- {it}")),
        );
        all.extend(
            to.iter()
                .filter(|it| !from.contains(it))
                .map(|it| format!("+ {it}")),
        );
    }
    // Other users choose parts of the text.
    let safe = all
        .iter()
        .map(|line| line.replace(char::is_control, " ") + "\n");
    safe.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const IMAGE: &str = r#".containers[name="web"].image"#;
    const MODE: &str = r#".containers[name="web"].env[name="MODE"]"#;

    fn edit(values: &[(&str, Value, Value)]) -> Spec {
        let text = |it: &Value| (!it.is_null()).then(|| it.to_string());
        let values = values
            .iter()
            .map(|(field, old, new)| json!({"field": field, "old": text(old), "new": text(new)}));
        Spec {
            values: serde_json::from_value(values.collect()).unwrap(),
            has_all_fields: Some(true),
            ..Spec::default()
        }
    }

    fn pod(name: &str, image: &str, env: &Value) -> Value {
        json!({"containers": [{"name": name, "image": image, "env": env}]})
    }

    fn result(mut object: Value, edits: &[&Spec], action: Action) -> Result<Value, String> {
        apply(&mut object, edits, action).map(|_| object)
    }

    #[test]
    fn undo_takes_edits_back_unless_a_field_has_changed_since() {
        let mode = json!({"name": "MODE", "value": "debug"});
        let first = edit(&[
            (IMAGE, json!("web:1"), json!("web:2")),
            (MODE, Value::Null, mode.clone()),
        ]);
        let second = edit(&[(IMAGE, json!("web:2"), json!("web:3"))]);
        let live = pod("web", "web:3", &json!([mode]));

        let both = result(live.clone(), &[&first, &second], Action::Undo);
        assert_eq!(both, Ok(pod("web", "web:1", &json!([]))));
        let only_first = result(live, &[&first], Action::Undo);
        assert_eq!(only_first, Err(format!("{IMAGE} has changed since")));
    }

    #[test]
    fn a_field_of_several_edits_may_already_have_its_final_value() {
        let first = edit(&[(".args", json!(["a"]), json!(["b"]))]);
        let second = edit(&[(".args", json!(["b"]), json!(["c"]))]);
        for (action, live) in [(Action::Undo, "a"), (Action::Repeat, "c")] {
            let live = json!({"args": [live]});
            assert_eq!(result(live.clone(), &[&first, &second], action), Ok(live));
        }
    }

    #[test]
    fn undo_tells_the_occurrences_of_a_variable_apart() {
        let mode = |value: &str| json!({"name": "MODE", "value": value});
        let twice = |last: &str| pod("web", "web:1", &json!([mode("a"), mode(last)]));
        let second = r##".containers[name="web"].env[name="MODE"#2]"##;

        let changed = edit(&[(&format!("{second}.value"), json!("b"), json!("c"))]);
        assert_eq!(
            result(twice("c"), &[&changed], Action::Undo),
            Ok(twice("b"))
        );

        let added = edit(&[(MODE, Value::Null, mode("a"))]);
        assert_eq!(
            result(twice("c"), &[&added], Action::Undo),
            Err(format!("{second} would be removed too"))
        );
    }

    #[test]
    fn repeat_adds_no_container_and_keeps_the_other_lines_of_a_text() {
        let fix = edit(&[(IMAGE, json!("web:1"), json!("web:2"))]);
        let elsewhere = |name| result(pod(name, "web:0", &json!([])), &[&fix], Action::Repeat);
        assert_eq!(elsewhere("web"), Ok(pod("web", "web:2", &json!([]))));
        assert!(elsewhere("api").unwrap_err().contains("has no"));

        let fix = edit(&[(
            ".ini",
            json!("host=test\n\nretries=1\n"),
            json!("host=test\n\nretries=5\n"),
        )]);
        let elsewhere = |text: &str| result(json!({"ini": text}), &[&fix], Action::Repeat);
        assert_eq!(
            elsewhere("host=live\n\nretries=1\n"),
            Ok(json!({"ini": "host=live\n\nretries=5\n"}))
        );
        assert!(
            elsewhere("host=live\n\nretries=2\n")
                .unwrap_err()
                .contains("other content")
        );
    }
}
