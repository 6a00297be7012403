//! Entries of `patches:`.

use super::Located;
use super::expression::Expression;
use super::reader::{Field, Reader, as_text, is_null};
use crate::issue::{Feature, Issue};
use crate::lines::offset;
use model::selector::LabelSelector;
use yaml::{Kind, Step, Style};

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
    pub(crate) options: PatchOptions,
}

/// The parts of an object's identity that a strategic-merge patch may change.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PatchOptions {
    pub(crate) allow_name_change: bool,
    pub(crate) allow_kind_change: bool,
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

/// A patch or a transformer that is written in the kustomization.
#[derive(Debug, Clone)]
pub struct Inline {
    /// Its text with the indentation that it has there, so that offsets in it are offsets in the file.
    pub(crate) text: String,
    /// The offset and the line at which that text starts.
    pub(crate) at: u32,
    pub(crate) line: u32,
    /// Whether the text is the decoded value of a folded or escaped string instead. Its offsets then still fall within
    /// that string, but the file has other bytes there.
    pub(crate) is_decoded: bool,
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
    pub(crate) labels: LabelSelector,
    pub(crate) annotations: LabelSelector,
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
    if is_inline(&path.value) {
        return inline_entry(reader, item, None, field, index);
    }
    Some(PatchEntry {
        path,
        inline: None,
        target: None,
        field,
        index,
        options: PatchOptions::default(),
    })
}

/// Whether an entry that may be either is YAML and not a path.
pub(super) fn is_inline(entry: &str) -> bool {
    entry.is_empty() || entry.starts_with('{') || entry.contains(": ") || entry.contains('\n')
}

pub(super) fn entry<'a>(
    reader: &mut Reader<'a>,
    item: &Field<'a>,
    list: PatchField,
    index: usize,
) -> Option<PatchEntry> {
    let (mut path, mut inline, mut target) = (None, None, None);
    let mut options = PatchOptions::default();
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
            "options" => options = self::options(reader, &field),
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
                options,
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
        (None, Some(patch)) => {
            let entry = inline_entry(reader, &patch, target, list, index)?;
            return Some(PatchEntry { options, ..entry });
        }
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
    let is_trimmed = matches!(field, PatchField::Patches | PatchField::Transformer);
    Some(PatchEntry {
        path: reader.located(patch.value, String::new()),
        inline: Some(inline(reader, patch, is_trimmed)?),
        target,
        field,
        index,
        options: PatchOptions::default(),
    })
}

/// Reads a string that holds YAML.
pub(super) fn inline<'a>(
    reader: &mut Reader<'a>,
    field: &Field<'a>,
    is_trimmed: bool,
) -> Option<Inline> {
    let node = field.value;
    let decoded = as_text(node).unwrap_or_default();
    let decoded = if is_trimmed { decoded.trim() } else { decoded };
    let inline = locate(reader, node, decoded).or_else(|| {
        (decoded.len() <= node.end - node.start).then(|| Inline {
            text: decoded.to_owned(),
            at: reader.at(node),
            line: reader.line(node),
            is_decoded: true,
        })
    });
    if inline.is_none() {
        reader.issues.push(Issue::unsupported(
            Feature::PatchesInline,
            reader.location(node, &field.way),
            "inline YAML that its escapes make longer is not supported",
            "write it as a literal block (|-), or move it to a file",
        ));
    }
    inline
}

/// Finds inline YAML in the file. Returns `None` unless it means the same there as when decoded.
fn locate(reader: &Reader<'_>, node: &yaml::Node, decoded: &str) -> Option<Inline> {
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
        is_decoded: false,
    })
}

fn options<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> PatchOptions {
    let mut options = PatchOptions::default();
    for field in reader.fields(Feature::Unparseable, field.value, &field.way) {
        match field.name {
            "allowNameChange" => options.allow_name_change = reader.flag(&field),
            "allowKindChange" => options.allow_kind_change = reader.flag(&field),
            _ => reader.unknown(Feature::Unparseable, &field),
        }
    }
    options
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

fn selector<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> LabelSelector {
    let Some(text) = reader.word(Feature::Unparseable, field) else {
        return LabelSelector::default();
    };
    LabelSelector::parse(&text.value).unwrap_or_else(|problem| {
        reader.report(
            Feature::Unparseable,
            field.value,
            &field.way,
            format!("{} is not a valid selector: {problem}", field.way),
            "write it as key=value, separated by commas",
        );
        LabelSelector::default()
    })
}
