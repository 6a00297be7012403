//! Entries of `patches:`.

use model::Actor;

use super::Located;
use super::expression::Expression;
use super::reader::{Field, Reader, as_text, is_null};
use crate::kustomize::issue::{Feature, Issue};
use crate::kustomize::lines::offset;
use crate::kustomize::selector::Selector;
use crate::yaml::{self, Kind, Step, Style};

/// An entry of a list of patches.
#[derive(Debug, Clone)]
pub struct PatchEntry {
    /// The file; empty for an inline patch, which is located here.
    pub path: Located<String>,
    /// The patch, if it is written in the kustomization.
    pub inline: Option<Inline>,
    /// The objects to patch; without a target, the patch names its own object.
    pub target: Option<Target>,
    /// The list that has the entry.
    pub field: PatchField,
    /// Its position in that list.
    pub index: usize,
}

/// The lists of patches, in the order in which they are applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PatchField {
    /// The deprecated `patchesStrategicMerge:`.
    StrategicMerge,
    /// `patches:`.
    Patches,
    /// The deprecated `patchesJson6902:`, applied after the namespace, labels and annotations.
    Json6902,
    /// A `PatchTransformer` of `transformers:`. Its position is that of its document.
    Transformer,
}

/// A patch that is written in the kustomization.
#[derive(Debug, Clone)]
pub struct Inline {
    /// Its text with the indentation that it has there, so that offsets in it are offsets in the file.
    pub(crate) text: String,
    /// The offset and the line at which that text starts.
    pub(crate) at: u32,
    pub(crate) line: u32,
}

impl PatchField {
    /// Returns the key of the list.
    pub fn key(self) -> &'static str {
        match self {
            Self::StrategicMerge => "patchesStrategicMerge",
            Self::Patches => "patches",
            Self::Json6902 => "patchesJson6902",
            Self::Transformer => "transformers",
        }
    }
}

impl PatchEntry {
    /// Returns the document that holds an inline patch.
    pub(crate) fn inline_document(&self) -> usize {
        if self.field == PatchField::Transformer {
            self.index
        } else {
            0
        }
    }

    /// Returns the path in that document to the string that holds an inline patch.
    pub(crate) fn inline_path(&self) -> Vec<Step> {
        if self.field == PatchField::Transformer {
            return vec![Step::Key("patch".to_owned())];
        }
        let mut path = vec![
            Step::Key(self.field.key().to_owned()),
            Step::Item(self.index),
        ];
        if self.field != PatchField::StrategicMerge {
            path.push(Step::Key("patch".to_owned()));
        }
        path
    }
}

/// Selects the objects that match all given criteria.
#[derive(Debug, Clone, Default)]
pub struct Target {
    pub(crate) group: Option<Expression>,
    pub(crate) version: Option<Expression>,
    pub(crate) kind: Option<Expression>,
    pub(crate) name: Option<Expression>,
    pub(crate) namespace: Option<Expression>,
    pub(crate) labels: Selector,
    pub(crate) annotations: Selector,
}

pub(super) fn read<'a>(
    reader: &mut Reader<'a>,
    field: &Field<'a>,
    list: PatchField,
) -> Vec<PatchEntry> {
    let items = reader.items(Feature::Unparseable, field);
    let entries = items
        .iter()
        .enumerate()
        .filter_map(|(index, item)| match list {
            PatchField::StrategicMerge => strategic_merge(reader, item, index),
            PatchField::Patches | PatchField::Json6902 | PatchField::Transformer => {
                entry(reader, item, list, index)
            }
        });
    entries.collect()
}

/// Reads an entry of `patchesStrategicMerge:`, which is a path or the patch itself.
fn strategic_merge<'a>(
    reader: &mut Reader<'a>,
    item: &Field<'a>,
    index: usize,
) -> Option<PatchEntry> {
    let path = reader
        .text(Feature::Unparseable, item)
        .unwrap_or_else(|| reader.located(item.value, String::new()));
    let field = PatchField::StrategicMerge;
    if path.value.contains(": ") || path.value.contains('\n') {
        return inline_entry(reader, item, None, field, index);
    }
    Some(PatchEntry {
        path,
        inline: None,
        target: None,
        field,
        index,
    })
}

pub(super) fn entry<'a>(
    reader: &mut Reader<'a>,
    item: &Field<'a>,
    list: PatchField,
    index: usize,
) -> Option<PatchEntry> {
    let (mut path, mut inline, mut target) = (None, None, None);
    let issues_before = reader.issues.len();
    for field in reader.fields(Feature::Unparseable, item.value, &item.way) {
        match field.name {
            "path" => path = reader.word(Feature::Unparseable, &field),
            "patch" => {
                let text = reader.text(Feature::Unparseable, &field);
                inline = text
                    .filter(|text| !text.value.trim().is_empty())
                    .map(|_| field);
            }
            "target" if is_null(field.value) => {}
            "target" => target = Some(self::target(reader, &field)),
            "options" => options(reader, &field),
            "apiVersion" | "kind" | "metadata" if list == PatchField::Transformer => {}
            _ => reader.unknown(Feature::Unparseable, &field),
        }
    }
    match (path, inline) {
        (Some(path), None) => {
            return Some(PatchEntry {
                path,
                inline: None,
                target,
                field: list,
                index,
            });
        }
        (Some(_), Some(_)) => reader.report(
            Feature::Unparseable,
            item.value,
            &item.way,
            format!(
                "{} has both path and patch, but only one is allowed",
                item.way
            ),
            "remove one of them",
        ),
        (None, Some(patch)) => return inline_entry(reader, &patch, target, list, index),
        (None, None) if reader.issues.len() > issues_before => {}
        (None, None) => reader.report(
            Feature::Unparseable,
            item.value,
            &item.way,
            format!("{} has neither path nor patch", item.way),
            "set path to the patch file",
        ),
    }
    None
}

fn inline_entry<'a>(
    reader: &mut Reader<'a>,
    patch: &Field<'a>,
    target: Option<Target>,
    field: PatchField,
    index: usize,
) -> Option<PatchEntry> {
    let inline = locate(reader, patch.value, field);
    if inline.is_none() {
        let at = reader.location(patch.value, &patch.way);
        reader.issues.push(Issue {
            actor: Actor::Nobody,
            ..Issue::of_author(
                Feature::PatchesInline,
                at,
                "an inline patch that is folded or has escapes is not supported",
                "write it as a literal block (patch: |-), or move it to a file",
            )
        });
    }
    let path = reader.located(patch.value, String::new());
    Some(PatchEntry {
        path,
        inline: Some(inline?),
        target,
        field,
        index,
    })
}

/// Finds the text of an inline patch in the file. Returns `None` unless it means the same there as when decoded.
fn locate(reader: &Reader<'_>, node: &yaml::Node, field: PatchField) -> Option<Inline> {
    let decoded = as_text(node)?;
    let decoded = if matches!(field, PatchField::Patches | PatchField::Transformer) {
        decoded.trim()
    } else {
        decoded
    };
    let written = reader.body.get(node.start..node.end)?;
    let (start, text) = if matches!(
        node.kind,
        Kind::Scalar {
            style: Style::Literal,
            ..
        }
    ) {
        let start = written.find('\n')? + 1;
        let lines = &written[start..];
        let first = lines.lines().find(|line| !line.trim().is_empty())?;
        let indent = &first[..first.len() - first.trim_start().len()];
        // A document separator counts only at the start of a line.
        let lines = lines
            .split_inclusive('\n')
            .map(|line| match line.strip_prefix(indent) {
                Some(rest) if rest.trim_end() == "---" => format!("---{indent}{}", &rest[3..]),
                Some(_) | None => line.to_owned(),
            });
        let end = if decoded.ends_with('\n') { "\n" } else { "" };
        (
            start,
            format!("{}{end}", lines.collect::<String>().trim_end()),
        )
    } else {
        (written.find(decoded)?, decoded.to_owned())
    };
    (yaml::values(&text).ok() == yaml::values(decoded).ok()).then(|| Inline {
        text,
        at: reader.at(node) + offset(start),
        line: reader.line(node) + offset(written[..start].matches('\n').count()),
    })
}

/// Refuses options that are switched on.
fn options<'a>(reader: &mut Reader<'a>, field: &Field<'a>) {
    for field in reader.fields(Feature::Unparseable, field.value, &field.way) {
        match field.name {
            "allowNameChange" | "allowKindChange" => {
                if reader.flag(&field) {
                    reader.not_modelled(&field, "patches.options");
                }
            }
            _ => reader.unknown(Feature::Unparseable, &field),
        }
    }
}

pub(super) fn target<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> Target {
    let mut target = Target::default();
    for field in reader.fields(Feature::Unparseable, field.value, &field.way) {
        match field.name {
            "group" => target.group = expression(reader, &field),
            "version" => target.version = expression(reader, &field),
            "kind" => target.kind = expression(reader, &field),
            "name" => target.name = expression(reader, &field),
            "namespace" => target.namespace = expression(reader, &field),
            "labelSelector" => target.labels = selector(reader, &field),
            "annotationSelector" => target.annotations = selector(reader, &field),
            _ => reader.unknown(Feature::Unparseable, &field),
        }
    }
    target
}

fn expression<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> Option<Expression> {
    let text = reader.word(Feature::Unparseable, field)?;
    let expression = Expression::of_whole(&text.value);
    expression
        .map_err(|problem| {
            reader.report(
                Feature::Unparseable,
                field.value,
                &field.way,
                format!("{} is not a valid regular expression: {problem}", field.way),
                "write the name itself, or an expression of letters, dots and stars",
            );
        })
        .ok()
}

fn selector<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> Selector {
    let Some(text) = reader.word(Feature::Unparseable, field) else {
        return Selector::default();
    };
    Selector::parse(&text.value).unwrap_or_else(|problem| {
        reader.report(
            Feature::Unparseable,
            field.value,
            &field.way,
            format!("{} is not a valid selector: {problem}", field.way),
            "write it as key=value, separated by commas",
        );
        Selector::default()
    })
}
