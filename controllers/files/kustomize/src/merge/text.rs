//! Access to YAML scalar styles, which affect kustomize's merge in two cases.

use serde_json::Value;

use super::MergeProblem;
use crate::node::{Content, Node, Site, Supplier};
use crate::scalar::resolve;
use yaml::Meaning;

/// Provides the source text of a render's files.
pub trait Texts {
    /// Returns the text of a file from a site on, if the site exists.
    fn text_from(&self, site: Site) -> &[u8];
}

/// Returns a scalar as a string, for comparing keys. `None` for other nodes.
pub(super) fn text(node: &Node) -> String {
    match &node.content {
        Content::Scalar(Value::String(text)) => text.clone(),
        Content::Scalar(Value::Null) | Content::Sequence(_) | Content::Mapping(_) => String::new(),
        Content::Scalar(other) => other.to_string(),
    }
}

/// Whether a null is explicit. Implicit nulls disappear from a patched object.
pub(super) fn is_written_null(node: &Node, texts: &dyn Texts) -> bool {
    let written = written(node, texts);
    let words: [&[u8]; 4] = [b"~", b"null", b"Null", b"NULL"];
    words.iter().any(|word| written.starts_with(word))
}

/// Writes a scalar over another one, which keeps its style: a number over quoted text is text, and text that begins with
/// a tab cannot stand in a block.
pub(super) fn over(base: &Node, patch: &Node, texts: &dyn Texts) -> Result<Node, MergeProblem> {
    let first = written(base, texts).first();
    let is_block = matches!(first, Some(b'|' | b'>'));
    if is_block && patch.as_str().is_some_and(|text| text.starts_with('\t')) {
        return Err(MergeProblem::TabFirst);
    }
    // An earlier merge has passed its quotes on.
    let has_inherited_quotes = matches!(base.supplier, Supplier::Patch(_))
        && base.as_str().is_some_and(|it| {
            matches!(
                resolve(it),
                Meaning::Value(Value::Number(_) | Value::Bool(_))
            )
        });
    let is_quoted = is_block || has_inherited_quotes || matches!(first, Some(b'"' | b'\''));
    match &patch.content {
        Content::Scalar(value @ (Value::Number(_) | Value::Bool(_))) if is_quoted => {
            let text = spelling(patch, texts).unwrap_or_else(|| value.to_string());
            Ok(Node {
                supplier: patch.supplier.clone(),
                content: Content::Scalar(Value::String(text)),
            })
        }
        _ => Ok(patch.clone()),
    }
}

/// Whether a number, boolean or date is written in another notation than it is rendered in.
pub(crate) fn is_respelled(node: &Node, texts: &dyn Texts) -> bool {
    let spelled = spelling(node, texts).filter(|_| node.derived().is_none());
    spelled.zip(node.text()).is_some_and(|(spelled, text)| {
        spelled != text
            && matches!(resolve(&spelled), Meaning::Value(value) if value == node.to_value())
    })
}

/// Returns a plain scalar as it is written.
fn spelling(node: &Node, texts: &dyn Texts) -> Option<String> {
    let written = written(node, texts);
    let ends = |byte: &u8| byte.is_ascii_whitespace() || b",]}".contains(byte);
    let end = written.iter().position(ends).unwrap_or(written.len());
    let text = str::from_utf8(&written[..end]).ok()?;
    (!text.is_empty()).then(|| text.to_owned())
}

/// Returns the text from a value on, where a document or a patch supplied it.
fn written<'t>(node: &Node, texts: &'t dyn Texts) -> &'t [u8] {
    match node.supplier.underlying() {
        Supplier::Document(site) | Supplier::Patch(site) => texts.text_from(*site),
        _ => &[],
    }
}
