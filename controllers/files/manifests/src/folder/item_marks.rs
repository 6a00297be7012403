//! The removal marks of objects that are items of a list in Helm values. Each ends the line of its item's `apiVersion`.

use kustomize::change::marker::children;
use serde_json::Value;
use yaml::{FieldLines, NodePath, Step};

use super::removal_mark::{BEFORE_OBJECT, RemovalMark};

impl RemovalMark {
    /// Returns the marks in the comments of a text, and the text without them.
    pub fn split_from(text: &str) -> (Vec<Self>, String) {
        let mut lines = Vec::from_iter(text.split_inclusive('\n').map(str::to_owned));
        let (values, mut marks) = (yaml::values(text).ok(), Vec::new());
        for at in 0..lines.len() {
            let line = lines[at].clone();
            let start = line.find(BEFORE_OBJECT);
            let found = start.and_then(|start| Some((start, Self::parse(&line[start..])?)));
            let Some((start, mark)) = found.filter(|(start, _)| !line[..*start].trim().is_empty())
            else {
                continue;
            };
            lines[at] = [line[..start].trim_end(), &line[line.trim_end().len()..]].concat();
            // In a block scalar, it is an editor's text.
            match yaml::values(&lines.concat()).ok() == values {
                true => marks.push(mark),
                false => lines[at] = line,
            }
        }
        (marks, lines.concat())
    }

    /// Returns a text in which the items of these objects have their marks. One that takes no comment gets none.
    pub fn add_to_items(marks: &[Self], text: &str) -> String {
        let mut lines = Vec::from_iter(text.split_inclusive('\n').map(str::to_owned));
        let (Ok(documents), Ok(index)) = (yaml::values(text), FieldLines::read(text)) else {
            return text.to_owned();
        };
        // JSON has no comments.
        if text.trim_start().starts_with('{') {
            return text.to_owned();
        }

        for (document, value) in documents.iter().enumerate() {
            for (path, name) in listed_objects(value, &[]) {
                let field =
                    NodePath::of_steps([path, vec![Step::Key("apiVersion".into())]].concat());
                let number = index.line_of(document, &field);
                let line =
                    number.and_then(|it| lines.get_mut(usize::try_from(it).ok()?.checked_sub(1)?));
                let mark = marks.iter().rfind(|mark| mark.object() == name);
                if let Some((line, mark)) = line.filter(|it| !it.contains('#')).zip(mark) {
                    line.insert_str(line.trim_end().len(), &format!(" {}", mark.comment()));
                }
            }
        }
        let marked = lines.concat();
        match yaml::values(&marked).is_ok_and(|values| values == documents) {
            true => marked,
            false => text.to_owned(),
        }
    }
}

/// Returns the path of each list item that is an object, and its name in a mark.
fn listed_objects(value: &Value, above: &[Step]) -> Vec<(Vec<Step>, String)> {
    let mut found = Vec::new();
    for (step, child) in children(value) {
        let metadata = &child["metadata"];
        let is_item = matches!(step, Step::Item(_));
        let path = [above, &[step]].concat();
        match [&child["kind"], &metadata["namespace"], &metadata["name"]].map(Value::as_str) {
            [Some(kind), Some(namespace), Some(name)] if is_item => {
                found.push((
                    path,
                    format!("{kind} {namespace}/{}", name.escape_default()),
                ));
            }
            _ => found.extend(listed_objects(child, &path)),
        }
    }
    found
}
