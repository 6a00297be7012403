//! Fields that only repeat another field of their object, as a version label does that a replacement takes from the tag.

use serde_json::Value;
use yaml::Step;

use super::delta::{Delta, Difference, deltas};
use super::source::children;
use super::text::find;
use crate::node::{Node, PieceSource, Supplier};

/// Changes the unedited copies of the edited fields too. Returns whether there are any.
pub fn follow_copies(object: &Node, wanted: &mut Value) -> bool {
    let edited = wanted.clone();
    let edits = deltas(object, &edited);
    let mut copies = Vec::new();
    gather(object, &edits, &mut Vec::new(), &mut copies);

    let mut has_any = false;
    for (way, old, new) in copies {
        if let Some(copy) = find(wanted, &way).filter(|it| **it == old) {
            *copy = new.into();
            has_any = true;
        }
    }
    has_any
}

/// Whether a difference follows from that of an image, and so needs no edit of its own.
pub(super) fn repeats_an_image(delta: &Delta<'_>, all: &[Delta<'_>]) -> bool {
    let Difference::Other(node, wanted) = delta.difference else {
        return false;
    };
    let is_image = |it: &&Delta<'_>| matches!(it.difference, Difference::Other(node, _) if matches!(node.supplier, Supplier::Image(_)));
    node.derived().is_some() && {
        let images = Vec::from_iter(all.iter().filter(is_image).cloned());
        text_after(node, &images).is_some_and(|text| *wanted == text)
    }
}

/// Collects the path of each copy, with its old and its new text.
fn gather(
    node: &Node,
    edits: &[Delta<'_>],
    way: &mut Vec<Step>,
    found: &mut Vec<(Vec<Step>, Value, String)>,
) {
    found.extend(text_after(node, edits).map(|text| (way.clone(), node.to_value(), text)));
    // The API server rejects a change of a workload's selector.
    let is_selector = |step: &Step| matches!(step, Step::Key(key) if key == "selector");
    for (step, child) in children(node) {
        if !is_selector(&step) {
            way.push(step);
            gather(child, edits, way, found);
            way.pop();
        }
    }
}

/// Returns the text that a derived value gets from some edits, if that is another.
fn text_after(node: &Node, edits: &[Delta<'_>]) -> Option<String> {
    let mut text = String::new();
    for piece in &node.derived()?.pieces {
        let new = edits
            .iter()
            .find_map(|edit| match (&edit.difference, &piece.source) {
                (Difference::Other(source, new), PieceSource::Input(input))
                    if input.is_copy && input.supplier == source.supplier =>
                {
                    let new = new.as_str()?.strip_prefix(&input.before)?;
                    new.strip_suffix(&input.after)
                }
                _ => None,
            });
        text += new.unwrap_or(&piece.text);
    }
    (node.as_str()? != text).then_some(text)
}
