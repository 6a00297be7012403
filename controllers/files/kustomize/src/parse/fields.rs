//! Parses the top-level fields of a kustomization file.

use model::{Location, RepoPath};

use super::reader::{Field, Reader, as_text, is_null};
use super::{
    Inline, Kustomization, PatchField, entries, generator, output, patch, replacement, transformer,
};
use crate::issue::{Feature, Issue, location};
use crate::names::End;
use crate::path::has_credentials;
use yaml::{Document, Kind, Node};

const API_VERSION: &str = "kustomize.config.k8s.io/v1beta1";
const KIND: &str = "Kustomization";
const COMPONENT_API_VERSION: &str = "kustomize.config.k8s.io/v1alpha1";
const COMPONENT_KIND: &str = "Component";

/// Unsupported kustomize fields, with their types.
const UNMODELLED: [(&str, Shape); 3] = [
    ("crds", Shape::List),
    ("openapi", Shape::Mapping),
    ("validators", Shape::List),
];

/// The documents of a file that kustomize reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Documents {
    All,
    First,
}

/// Reads each document of a file that a kustomization names, with its position.
pub(super) fn documents<T>(
    path: &RepoPath,
    bytes: &[u8],
    which: Documents,
    read: impl for<'a> FnMut(&mut Reader<'a>, &Field<'a>, usize) -> T,
) -> Result<Vec<T>, Vec<Issue>> {
    let text = yaml::encoding::decode(bytes)
        .ok_or_else(|| vec![unparseable(path, 1, "the file is not UTF-8".to_owned())])?;
    documents_at(path, &text, (0, 0), which, read)
}

/// Like [`documents`], for a string in a kustomization.
pub(super) fn inline_documents<T>(
    path: &RepoPath,
    inline: &Inline,
    read: impl for<'a> FnMut(&mut Reader<'a>, &Field<'a>, usize) -> T,
) -> Result<Vec<T>, Vec<Issue>> {
    documents_at(
        path,
        &inline.text,
        (inline.at as usize, inline.line - 1),
        Documents::All,
        read,
    )
}

fn unparseable(path: &RepoPath, line: u32, message: String) -> Issue {
    let at = location(path, line, None);
    Issue::of_author(Feature::Unparseable, at, message, "repair the file")
}

/// Reads the documents of a text that some bytes and lines of its file precede.
fn documents_at<T>(
    path: &RepoPath,
    text: &str,
    (bytes_before, lines_before): (usize, u32),
    which: Documents,
    mut read: impl for<'a> FnMut(&mut Reader<'a>, &Field<'a>, usize) -> T,
) -> Result<Vec<T>, Vec<Issue>> {
    let issue = |line, message| unparseable(path, lines_before + line, message);
    let composed = yaml::compose(text).map_err(|error| {
        vec![issue(
            error.line,
            format!("the file does not parse: {}", error.problem),
        )]
    })?;
    let (mut found, mut issues) = (Vec::new(), Vec::new());
    for (index, document) in composed
        .documents
        .iter()
        .enumerate()
        .take_while(|(index, _)| *index == 0 || which == Documents::All)
        .filter(|(_, it)| !it.is_empty() && !is_null(&it.root))
    {
        issues.extend(
            document
                .problem
                .as_ref()
                .filter(|it| which == Documents::All || !it.kind.is_readable())
                .map(|it| issue(it.line, it.kind.to_string())),
        );
        let mut reader = Reader::new(
            path,
            &composed.body,
            bytes_before + composed.before,
            &document.root,
        );
        reader.lines_before = lines_before;
        let root = Field {
            name: "",
            way: String::new(),
            value: &document.root,
            place: &document.root,
        };
        found.push(read(&mut reader, &root, index));
        issues.append(&mut reader.issues);
    }
    if issues.is_empty() {
        Ok(found)
    } else {
        Err(issues)
    }
}

/// Parses a kustomization file. Problems are collected in the result.
pub(crate) fn parse(path: &RepoPath, bytes: &[u8]) -> Kustomization {
    let unreadable = |line, message: String, remedy: &str| Kustomization {
        issues: vec![Issue::of_author(
            Feature::Unparseable,
            Location {
                path: path.clone(),
                line,
                field: None,
            },
            message,
            remedy,
        )],
        ..Kustomization::default()
    };
    let Some(text) = yaml::encoding::decode(bytes) else {
        let message = "the file is not UTF-8".to_owned();
        return unreadable(None, message, "store the file as UTF-8");
    };
    let composed = match yaml::compose(&text) {
        Ok(composed) => composed,
        Err(error) => {
            let message = format!("the file does not parse: {}", error.problem);
            return unreadable(Some(error.line), message, "repair the file");
        }
    };
    // Kustomize ignores further documents.
    let Some(first) = composed.documents.first() else {
        let message = "the kustomization is empty".to_owned();
        return unreadable(None, message, EMPTY_REMEDY);
    };
    let mut reader = Reader::new(path, &composed.body, composed.before, &first.root);
    if let Some(problem) = first.problem.as_ref().filter(|it| !it.kind.is_readable()) {
        reader
            .issues
            .push(unparseable(path, problem.line, problem.kind.to_string()));
    }
    let mut kustomization = read(&mut reader, first);
    kustomization.has_credentials |= has_credentials(&text)
        || kustomization
            .plugins
            .iter()
            .any(|it| patch::is_inline(&it.value));
    kustomization.issues = reader.issues;
    blame_the_least_able(&mut kustomization.issues);
    kustomization
}

const EMPTY_REMEDY: &str = "list what it builds under resources:, or an empty list";

fn read<'a>(reader: &mut Reader<'a>, document: &'a Document) -> Kustomization {
    let mut kustomization = Kustomization::default();
    let mut says_something = false;
    let (mut bases, mut patches, mut image_tags) = (Vec::new(), Vec::new(), Vec::new());
    let fields = reader.fields(Feature::Unparseable, &document.root, "");
    let is_component = fields
        .iter()
        .any(|field| field.name == "kind" && as_text(field.value) == Some(COMPONENT_KIND));
    kustomization.is_component = is_component;
    for field in fields {
        says_something |= counts(&field);
        match field.name {
            "apiVersion" if is_component => fixed_text(reader, &field, COMPONENT_API_VERSION),
            "apiVersion" => fixed_text(reader, &field, API_VERSION),
            "kind" if is_component => {}
            "kind" => fixed_text(reader, &field, KIND),
            "components" => kustomization.components = reader.texts(&field),
            "metadata" => metadata(reader, &field),
            "namespace" => kustomization.namespace = reader.word(Feature::Unparseable, &field),
            "resources" => kustomization.resources = reader.texts(&field),
            "bases" => bases = reader.texts(&field),
            "patches" => patches.extend(patch::read(reader, &field, PatchField::Patches)),
            "patchesStrategicMerge" => {
                patches.extend(patch::read(reader, &field, PatchField::StrategicMerge));
            }
            "patchesJson6902" => patches.extend(patch::read(reader, &field, PatchField::Json6902)),
            "labels" => kustomization.labels = entries::labels(reader, &field),
            "commonLabels" => kustomization.common_labels = reader.pairs(&field),
            "commonAnnotations" => kustomization.common_annotations = reader.pairs(&field),
            "replicas" => kustomization.replicas = entries::replicas(reader, &field),
            "images" => kustomization.images = entries::images(reader, &field),
            "imageTags" => image_tags = entries::images(reader, &field),
            "sortOptions" => kustomization
                .root_issues
                .extend(output::sort_options(reader, &field)),
            "buildMetadata" => kustomization
                .root_issues
                .extend(output::build_metadata(reader, &field)),
            "configMapGenerator" => kustomization.config_maps = generator::read(reader, &field),
            "secretGenerator" => kustomization.secrets = generator::read(reader, &field),
            "namePrefix" | "nameSuffix" => {
                let end = if field.name == "namePrefix" {
                    End::Prefix
                } else {
                    End::Suffix
                };
                let text = reader.word(Feature::Unparseable, &field);
                kustomization.affixes.extend(text.map(|text| (end, text)));
            }
            "configurations" => kustomization.configurations = reader.texts(&field),
            "transformers" => kustomization.transformers = transformer::entries(reader, &field),
            "generators" => kustomization.plugins = reader.words(&field),
            "replacements" => kustomization.replacements = replacement::entries(reader, &field),
            "vars" => kustomization.vars = replacement::vars(reader, &field),
            "helmCharts" | "helmChartInflationGenerator" => {
                for chart in reader.items(Feature::Unparseable, &field) {
                    kustomization.charts.push(reader.line(chart.value));
                    for field in reader.fields(Feature::Unparseable, chart.value, &chart.way) {
                        kustomization.has_credentials |= ["valuesInline", "valuesLocal"]
                            .iter()
                            .any(|name| name.eq_ignore_ascii_case(field.name));
                        if ["values", "valuesFile", "additionalValuesFiles"].contains(&field.name) {
                            mentions(&field.value.to_value(), &mut kustomization.mentions);
                        }
                    }
                }
            }
            // It only says where charts are kept.
            "helmGlobals" => drop(reader.fields(Feature::Unparseable, field.value, &field.way)),
            "generatorOptions" => {
                kustomization.generator_options = generator::options(reader, &field);
            }
            name => match UNMODELLED.iter().find(|(known, ..)| *known == name) {
                Some((_, shape)) if shape.is_absent(field.value) => {}
                Some((key, _)) => {
                    unmodelled(reader, &field, key);
                    mentions(&field.value.to_value(), &mut kustomization.mentions);
                }
                None => reader.unknown(Feature::Unparseable, &field),
            },
        }
    }
    kustomization.resources.append(&mut bases);
    kustomization.images.append(&mut image_tags);
    patches.sort_by_key(|patch| patch.field);
    kustomization.patches = patches;
    kustomization
        .affixes
        .sort_by_key(|(end, _)| *end == End::Suffix);
    if !says_something {
        reader.report(
            Feature::Unparseable,
            &document.root,
            "",
            "the kustomization is empty",
            EMPTY_REMEDY,
        );
    }
    kustomization
}

/// Collects the strings of a value that could be paths, also those of the form `key=path`.
fn mentions(value: &serde_json::Value, found: &mut Vec<String>) {
    use serde_json::Value;
    match value {
        Value::String(text) if !text.contains('\n') => {
            found.extend(text.splitn(2, '=').map(str::to_owned));
        }
        Value::Array(items) => items.iter().for_each(|item| mentions(item, found)),
        Value::Object(map) => map.values().for_each(|value| mentions(value, found)),
        Value::String(_) | Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Says whether a field keeps the file from being empty to kustomize: an empty list does, an empty text does not.
fn counts(field: &Field<'_>) -> bool {
    match field.name {
        "apiVersion" | "kind" => false,
        "namespace" | "namePrefix" | "nameSuffix" => !Shape::Text.is_absent(field.value),
        // These are moved to other fields first, and nothing is left of an empty list then.
        "bases" | "imageTags" | "helmChartInflationGenerator" => {
            !Shape::List.is_absent(field.value)
        }
        _ => !is_null(field.value),
    }
}

fn fixed_text<'a>(reader: &mut Reader<'a>, field: &Field<'a>, wanted: &str) {
    if let Some(text) = reader.word(Feature::Unparseable, field)
        && text.value != wanted
    {
        reader.report(
            Feature::Unparseable,
            field.value,
            &field.way,
            format!(
                "the {} of a kustomization is not {:?}",
                field.name, text.value
            ),
            format!("write {}: {wanted}", field.name),
        );
    }
}

/// Checks the metadata, which no build shows.
fn metadata<'a>(reader: &mut Reader<'a>, field: &Field<'a>) {
    for field in reader.fields(Feature::Unparseable, field.value, &field.way) {
        match field.name {
            "name" | "namespace" => {
                reader.text(Feature::Unparseable, &field);
            }
            "labels" | "annotations" => {
                reader.pairs(&field);
            }
            _ => reader.unknown(Feature::Unparseable, &field),
        }
    }
}

/// Reports a field that kustomize knows and this module does not, by its own name.
fn unmodelled<'a>(reader: &mut Reader<'a>, field: &Field<'a>, key: &'static str) {
    reader.issues.push(Issue::unsupported(
        Feature::Field(key),
        reader.location(field.value, &field.way),
        format!("{key} is not supported yet"),
        format!("remove {key}, or point spec.path at a folder without it"),
    ));
}

/// The type of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Text,
    List,
    Mapping,
}

impl Shape {
    /// Whether a value is empty, so that its field counts as absent.
    pub(super) fn is_absent(self, node: &Node) -> bool {
        let is_empty = match &node.kind {
            Kind::Scalar { .. } => self == Self::Text && as_text(node) == Some(""),
            Kind::Sequence { items, .. } => self == Self::List && items.is_empty(),
            Kind::Mapping { entries, .. } => self == Self::Mapping && entries.is_empty(),
            Kind::Alias { .. } => false,
        };
        is_empty || is_null(node)
    }
}

/// Assigns the most restrictive actor among a file's issues to all of them.
fn blame_the_least_able(issues: &mut [Issue]) {
    if let Some(actor) = issues.iter().map(|issue| issue.actor).max() {
        issues.iter_mut().for_each(|issue| issue.actor = actor);
    }
}
