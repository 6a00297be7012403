//! Entries of `replacements:` and `vars:`.

use model::RepoPath;

use super::configuration::type_part;
use super::fields::{Documents, Shape, documents};
use super::reader::{Field, Reader, is_null};
use super::{Located, Target, patch};
use crate::field_path::split;
use crate::field_spec::Gvk;
use crate::issue::{Feature, Issue};
use crate::object::group_version;
use yaml::Kind;

const FEATURE: Feature = Feature::Field("replacements");
const DEFAULT_PATH: &str = "metadata.name";

/// An entry of `replacements:`.
#[derive(Debug, Clone)]
pub(crate) enum ReplacementEntry {
    Inline(Box<Replacement>),
    /// A file with one replacement or a list of them.
    Path(Located<String>),
}

/// Copies a value into fields.
#[derive(Debug, Clone)]
pub(crate) struct Replacement {
    /// Its file, and its position there.
    pub(crate) place: Located<RepoPath>,
    pub(crate) source: ReplacementSource,
    pub(crate) targets: Vec<ReplacementTarget>,
}

/// The value that a replacement copies.
#[derive(Debug, Clone)]
pub(crate) enum ReplacementSource {
    /// `sourceValue`.
    Value(String),
    /// A field of the one object that matches; an empty name or namespace matches all.
    Field {
        of: Gvk,
        name: String,
        namespace: String,
        path: Vec<String>,
        options: FieldOptions,
    },
}

/// The fields that a replacement writes.
#[derive(Debug, Clone)]
pub(crate) struct ReplacementTarget {
    pub(crate) select: Target,
    pub(crate) reject: Vec<Target>,
    pub(crate) paths: Vec<Vec<String>>,
    pub(crate) options: FieldOptions,
}

/// Which part of a field is meant.
#[derive(Debug, Clone, Default)]
pub(crate) struct FieldOptions {
    pub(crate) delimiter: Option<String>,
    pub(crate) index: i64,
    pub(crate) create: bool,
}

/// An entry of `vars:`.
#[derive(Debug, Clone)]
pub(crate) struct Var {
    pub(crate) name: Located<String>,
    /// The type, name and namespace of the object that holds the value.
    pub(crate) of: Gvk,
    pub(crate) object: String,
    pub(crate) namespace: String,
    pub(crate) path: Vec<String>,
}

pub(super) fn entries<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> Vec<ReplacementEntry> {
    let items = reader.items(FEATURE, field);
    let entry = |item: &Field<'a>| {
        let mut fields = reader.fields(FEATURE, item.value, &item.way);
        let is_unset =
            |it: &Field<'_>| ["source", "targets"].contains(&it.name) && is_null(it.value);
        fields.retain(|field| !is_unset(field));
        match &fields[..] {
            [only] if only.name == "path" => reader.text(FEATURE, only).map(ReplacementEntry::Path),
            _ => replacement(reader, item).map(|it| ReplacementEntry::Inline(Box::new(it))),
        }
    };
    items.iter().filter_map(entry).collect()
}

/// Reads a file of replacements. Like kustomize, it takes the first document.
pub(crate) fn replacement_file(
    path: &RepoPath,
    bytes: &[u8],
) -> Result<Vec<Replacement>, Vec<Issue>> {
    let found = documents(path, bytes, Documents::First, |reader, root, _| {
        reader.is_lenient = true;
        match root.value.kind {
            Kind::Sequence { .. } => {
                let items = reader.items(FEATURE, root);
                items
                    .iter()
                    .filter_map(|item| replacement(reader, item))
                    .collect()
            }
            _ => Vec::from_iter(replacement(reader, root)),
        }
    })?;
    Ok(found.into_iter().next().unwrap_or_default())
}

fn replacement<'a>(reader: &mut Reader<'a>, item: &Field<'a>) -> Option<Replacement> {
    let (mut sources, mut targets) = (Vec::new(), None);
    for field in reader.fields(FEATURE, item.value, &item.way) {
        match field.name {
            "source" | "sourceValue" | "targets" if is_null(field.value) => {}
            "path" if Shape::Text.is_absent(field.value) => {}
            "source" => sources.push(source(reader, &field)),
            "sourceValue" => sources.push(ReplacementSource::Value(reader.string(&field))),
            "targets" => {
                let items = reader.items(FEATURE, &field);
                targets = Some(items.iter().map(|item| target(reader, item)).collect());
            }
            _ => reader.unknown(FEATURE, &field),
        }
    }
    let (Some(source), true, Some(targets)) = (sources.pop(), sources.is_empty(), targets) else {
        let message = "a replacement needs targets, and either source or sourceValue";
        reader.report(
            FEATURE,
            item.value,
            &item.way,
            message,
            "complete the entry",
        );
        return None;
    };
    Some(Replacement {
        place: reader.located(item.value, reader.path.clone()),
        source,
        targets,
    })
}

fn source<'a>(reader: &mut Reader<'a>, source: &Field<'a>) -> ReplacementSource {
    let (mut of, mut options) = (Gvk::default(), FieldOptions::default());
    let [mut name, mut namespace, mut path] = [const { String::new() }; 3];
    for field in reader.fields(FEATURE, source.value, &source.way) {
        match field.name {
            "name" => name = reader.string(&field),
            "namespace" => namespace = reader.string(&field),
            "fieldPath" => path = reader.string(&field),
            "options" => options = self::options(reader, &field),
            _ => type_part(reader, &field, &mut of),
        }
    }
    let path = split(if path.is_empty() { DEFAULT_PATH } else { &path });
    ReplacementSource::Field {
        of,
        name,
        namespace,
        path,
        options,
    }
}

fn target<'a>(reader: &mut Reader<'a>, item: &Field<'a>) -> ReplacementTarget {
    let (mut select, mut reject, mut paths) = (None, Vec::new(), Vec::new());
    let mut options = FieldOptions::default();
    for field in reader.fields(FEATURE, item.value, &item.way) {
        match field.name {
            "select" if is_null(field.value) => {}
            "select" => select = Some(patch::target(reader, &field)),
            "reject" => {
                let items = reader.items(FEATURE, &field);
                reject = items
                    .iter()
                    .map(|item| patch::target(reader, item))
                    .collect();
            }
            "fieldPaths" => {
                paths = reader
                    .texts(&field)
                    .iter()
                    .map(|path| split(&path.value))
                    .collect();
            }
            "options" => options = self::options(reader, &field),
            _ => reader.unknown(FEATURE, &field),
        }
    }
    if select.is_none() {
        let message = format!("{} has no select", item.way);
        reader.report(
            FEATURE,
            item.value,
            &item.way,
            message,
            "select the objects to write into",
        );
    }
    if paths.is_empty() {
        paths.push(split(DEFAULT_PATH));
    }
    ReplacementTarget {
        select: select.unwrap_or_default(),
        reject,
        paths,
        options,
    }
}

fn options<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> FieldOptions {
    let mut options = FieldOptions::default();
    for field in reader.fields(FEATURE, field.value, &field.way) {
        match field.name {
            "delimiter" => options.delimiter = reader.word(FEATURE, &field).map(|text| text.value),
            "create" => options.create = reader.flag(&field),
            "encoding" => drop(reader.string(&field)),
            "index" if is_null(field.value) => {}
            "index" => match field.value.to_value().as_i64() {
                Some(index) => options.index = index,
                None => {
                    let message = format!("{} is not an integer", field.way);
                    reader.report(
                        FEATURE,
                        field.value,
                        &field.way,
                        message,
                        "write the position of the part",
                    );
                }
            },
            _ => reader.unknown(FEATURE, &field),
        }
    }
    options
}

pub(super) fn vars<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> Vec<Var> {
    let items = reader.items(Feature::Unparseable, field);
    items.iter().map(|item| var(reader, item)).collect()
}

fn var<'a>(reader: &mut Reader<'a>, item: &Field<'a>) -> Var {
    let mut var = Var {
        name: reader.located(item.value, String::new()),
        of: Gvk::default(),
        object: String::new(),
        namespace: String::new(),
        path: split(DEFAULT_PATH),
    };
    let mut api_version = String::new();
    for outer in reader.fields(Feature::Unparseable, item.value, &item.way) {
        let key = outer.name;
        if key == "name" {
            var.name.value = reader.string(&outer);
            continue;
        }
        if key != "objref" && key != "fieldref" {
            reader.unknown(Feature::Unparseable, &outer);
            continue;
        }
        for field in reader.fields(Feature::Unparseable, outer.value, &outer.way) {
            match (key, field.name) {
                ("objref", "apiVersion") => api_version = reader.string(&field),
                ("objref", "name") => var.object = reader.string(&field),
                ("objref", "namespace") => var.namespace = reader.string(&field),
                ("objref", _) => type_part(reader, &field, &mut var.of),
                (_, "fieldPath") => {
                    if let Some(path) = reader.word(Feature::Unparseable, &field) {
                        var.path = split(&path.value)
                            .iter()
                            .flat_map(|part| with_index(part))
                            .collect();
                    }
                }
                _ => reader.unknown(Feature::Unparseable, &field),
            }
        }
    }
    if !api_version.is_empty() {
        let (group, version) = group_version(&api_version);
        version.clone_into(&mut var.of.version);
        if !group.is_empty() {
            group.clone_into(&mut var.of.group);
        }
    }
    var
}

/// Splits `ports[0]` into a key and an index.
fn with_index(part: &str) -> Vec<String> {
    let split = part
        .strip_suffix(']')
        .and_then(|part| part.rsplit_once('['));
    match split.filter(|(_, index)| index.parse::<usize>().is_ok()) {
        Some(("", index)) => vec![index.to_owned()],
        Some((key, index)) => vec![key.to_owned(), index.to_owned()],
        None => vec![part.to_owned()],
    }
}
