//! The `replacements:` transformer, which copies a value of one object into fields of others.

use std::ops::Range;

use serde_json::Value;

use super::derived::{joined, slice};
use super::field_path::{Matcher, look_up};
use super::field_spec::node_at;
use super::merge::{Texts, is_respelled};
use super::node::{Content, Derivation, Node, Piece, PieceSource, Site, Supplier};
use super::object::{Home, Id, Object, Step};
use super::opaque::Unrendered;
use super::pairs;
use super::parse::{FieldOptions, Replacement, ReplacementSource, ReplacementTarget, Target};
use super::scalar::resolve;
use yaml::Meaning;

/// Applies a replacement. `open` is given if there are objects that are not rendered. An error holds no value.
pub(crate) fn replace(
    objects: &mut [Object],
    (replacement, site): (&Replacement, Site),
    texts: &dyn Texts,
    open: Option<&mut Unrendered>,
) -> Result<(), String> {
    let by = Derivation::Replacement(site);
    let value = match &replacement.source {
        ReplacementSource::Value(text) => {
            let mut node = Node::scalar("", Supplier::Synthesised);
            node.derive_text(by.clone(), vec![Piece::new(text, PieceSource::Fixed)]);
            Some(node)
        }
        ReplacementSource::Field {
            of,
            name,
            namespace,
            path,
            options,
        } => {
            let is_source = |id: &Id| {
                of.selects(id.type_of())
                    && (name.is_empty() || *name == id.name)
                    && (namespace.is_empty() || Home::named(namespace) == id.namespace)
            };
            // Most objects are ruled out by their type, without computing an id.
            let of_type = objects.iter().filter(|it| of.selects(it.type_of()));
            let mut sources =
                of_type.filter(|it| it.previous.iter().any(is_source) || is_source(&it.id()));
            match (sources.next(), sources.next()) {
                (Some(source), None) => Some(read(source, path, options, &by, texts)?),
                (None, _) if open.is_some() => None,
                (None, _) => return Err("its source matches no object".to_owned()),
                (Some(_), Some(_)) => return Err("its source matches several objects".to_owned()),
            }
        }
    };
    if let Some(open) = open {
        match &value {
            Some(value) => open.expose("the source of a replacement", value.to_value()),
            None => open.assumed += 1,
        }
    }
    for target in &replacement.targets {
        for object in objects.iter_mut().filter(|object| selects(target, object)) {
            for path in &target.paths {
                write(object, path, (value.as_ref(), &by), &target.options, texts).map_err(
                    |problem| format!("{} of {}: {problem}", path.join("."), object.title()),
                )?;
            }
        }
    }
    Ok(())
}

/// Whether what is copied from a path of an object may be secret, or is in an encrypted file.
pub(crate) fn is_secret(source: &Object, path: &[String]) -> bool {
    let is_metadata = path.first().is_some_and(|key| key == "metadata");
    source.node.get("sops").is_some() || (source.kind() == "Secret" && !is_metadata)
}

/// Returns the value to copy, in which everything is derived.
fn read(
    source: &Object,
    path: &[String],
    options: &FieldOptions,
    by: &Derivation,
    texts: &dyn Texts,
) -> Result<Node, String> {
    let place = || format!("{} of {}", path.join("."), source.title());
    let is_empty = |node: &Node| match &node.content {
        Content::Scalar(value) => value.is_null(),
        Content::Sequence(items) => items.is_empty(),
        Content::Mapping(fields) => fields.is_empty(),
    };
    let value = look_up(&source.node, path).filter(|node| !is_empty(node));
    let mut value = value
        .cloned()
        .ok_or_else(|| format!("{} is missing", place()))?;
    if is_respelled(&value, texts) {
        return Err(format!(
            "{} is a number or date in a notation that is not supported",
            place()
        ));
    }
    let is_secret = is_secret(source, path);
    value.each_mut(&mut |node| {
        let pieces = match node.content {
            Content::Scalar(_) => node.copied_pieces(is_secret),
            Content::Sequence(_) | Content::Mapping(_) => node
                .derived()
                .map(|it| it.pieces.clone())
                .unwrap_or_default(),
        };
        node.supplier = Supplier::Synthesised;
        node.derive(by.clone(), pieces);
    });
    if let Some(delimiter) = &options.delimiter
        && !value.has_piece(&PieceSource::Unknown)
    {
        let text = value
            .text()
            .ok_or_else(|| format!("{} is not a scalar", place()))?;
        let range = part(&text, delimiter, options.index);
        let range = range.ok_or_else(|| format!("{} has no part {}", place(), options.index))?;
        value.derive_text(by.clone(), slice(&value.pieces(), range));
    } else if options.delimiter.is_some() {
        value.derive_text(by.clone(), vec![Piece::new("", PieceSource::Unknown)]);
    }
    Ok(value)
}

/// Returns the position of one of the parts between delimiters.
fn part(text: &str, delimiter: &str, index: i64) -> Option<Range<usize>> {
    let mut parts = text.split(delimiter);
    let before = parts.by_ref().take(usize::try_from(index).ok()?);
    let start = before.map(|part| part.len() + delimiter.len()).sum();
    parts.next().map(|part| start..start + part.len())
}

fn selects(target: &ReplacementTarget, object: &Object) -> bool {
    let is_rejected = |reject: &Target| {
        (reject.has_id() && reject.has_any_id_of(object))
            || (reject.has_selector() && reject.has_labels_of(object))
    };
    target.select.has_any_id_of(object)
        && target.select.has_labels_of(object)
        && !target.reject.iter().any(is_rejected)
}

/// Writes a value into the fields at a path; `None` is a value that is not known.
fn write(
    object: &mut Object,
    path: &[String],
    (value, by): (Option<&Node>, &Derivation),
    options: &FieldOptions,
    texts: &dyn Texts,
) -> Result<(), String> {
    let mut matcher = Matcher {
        create: options.create,
        texts,
        found: Vec::new(),
    };
    matcher.find(&mut object.node, path, &mut Vec::new())?;
    if matcher.found.is_empty() {
        return Err("the field is missing".to_owned());
    }
    for way in matcher.found {
        let is_annotation = matches!(&way[..], [Step::Key(top), Step::Key(map), _] if top == "metadata" && map == "annotations");
        if let Some(field) = node_at(&mut object.node, &way) {
            set(field, (value, by), options, is_annotation)?;
        }
        pairs::follow(object, &way);
    }
    let identity = [
        object.metadata("name"),
        object.metadata("namespace").filter(|it| !it.is_null()),
    ];
    if identity
        .into_iter()
        .flatten()
        .any(|node| node.as_str().is_none() || node.has_piece(&PieceSource::Unknown))
    {
        return Err("the name or namespace would not be known".to_owned());
    }
    Ok(())
}

fn set(
    field: &mut Node,
    (value, by): (Option<&Node>, &Derivation),
    options: &FieldOptions,
    is_annotation: bool,
) -> Result<(), &'static str> {
    let is_new = field.is_null() && field.supplier == Supplier::Synthesised;
    let is_scalar = |node: &Node| matches!(node.content, Content::Scalar(_));
    if field.is_null() && !is_new {
        return Err("the field is null, and kustomize keeps its type");
    }
    if let Some(value) = value.filter(|value| !is_scalar(value) || !is_scalar(field)) {
        if options.delimiter.is_some() || (is_scalar(field) && !is_new) {
            return Err("the field and the source are not both scalars");
        }
        *field = value.clone();
        return Ok(());
    }
    let unknown = |text: String| vec![Piece::new(text, PieceSource::Unknown)];
    let mut pieces = value.map_or_else(|| unknown(field.text().unwrap_or_default()), Node::pieces);
    if let Some(delimiter) = &options.delimiter {
        let old = field.text().unwrap_or_default();
        let own = |range| slice(&field.pieces(), range);
        let between = vec![Piece::new(delimiter, PieceSource::Fixed)];
        pieces = match part(&old, delimiter, options.index) {
            _ if field.has_piece(&PieceSource::Unknown) => unknown(old),
            Some(range) => [own(0..range.start), pieces, own(range.end..old.len())].concat(),
            None if options.index < 0 => [pieces, between, own(0..old.len())].concat(),
            None => [own(0..old.len()), between, pieces].concat(),
        };
    }
    let text = joined(&pieces);
    let is_known = pieces
        .iter()
        .all(|piece| piece.source != PieceSource::Unknown);
    if is_known {
        field.content = Content::Scalar(typed(field, text, is_new, is_annotation)?);
    } else if is_new {
        field.content = Content::Scalar(text.into());
    }
    field.derive(by.clone(), pieces);
    Ok(())
}

/// Reads a text as the type that a field has. A new field takes the type of the text.
fn typed(
    field: &Node,
    text: String,
    is_new: bool,
    is_annotation: bool,
) -> Result<Value, &'static str> {
    // What another transformer wrote has lost its type.
    let has_type = !matches!(field.supplier, Supplier::Image(_) | Supplier::Namespace(_));
    match (&field.content, resolve(&text)) {
        _ if is_annotation => Ok(text.into()),
        (Content::Scalar(Value::String(_)), meaning) if has_type || meaning == Meaning::Text => {
            Ok(text.into())
        }
        (_, Meaning::Text) if is_new => Ok(text.into()),
        (_, Meaning::Value(value)) if is_new && !value.is_null() => Ok(value),
        (Content::Scalar(Value::Bool(_)), Meaning::Value(value @ Value::Bool(_))) => Ok(value),
        (Content::Scalar(Value::Number(old)), Meaning::Value(Value::Number(new)))
            if old.is_f64() || !new.is_f64() =>
        {
            Ok(new.into())
        }
        _ => Err("the value does not fit the type of the field"),
    }
}
