//! Generates objects from the entries of `configMapGenerator:` and `secretGenerator:`.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::RepoPath;

use super::generator::{
    GeneratorEntry, GeneratorError, GeneratorOptions, Input, Text, generate as generated,
    generate_secret,
};
use super::graph::Reader;
use super::issue::{BuildError, Feature, Issue, location};
use super::lines::offset;
use super::load::Loader;
use super::manifest::too_large;
use super::merge::Texts;
use super::node::{Content, FileId, Node, Site, Supplier};
use super::object::{Object, Origin};
use super::parse::{self, Behavior, Located, Pairs};

/// Generates the objects of a kustomization, each with its behavior towards an object of the same id.
pub(crate) fn generate(
    reader: &Reader,
    loader: &mut Loader<'_>,
) -> Result<Vec<(Object, Behavior)>, BuildError> {
    let kustomization = &reader.kustomization;
    let global = options(&kustomization.generator_options, reader.file);
    let mut objects = Vec::new();
    for (index, entry) in kustomization.generator_entries().enumerate() {
        let files = contents(reader, index, loader)?;
        let file = reader.file;
        let inputs = Entry { entry, file }.with(&files);
        let node = if index < kustomization.config_maps.len() {
            generated(&inputs, &global).map_err(|error| refused(reader, index, &error, loader))?
        } else {
            let secret_type = entry.secret_type.as_ref().map(|it| text(it, file));
            generate_secret(&inputs, &global, secret_type.as_ref()).map_err(|site| {
                Issue::of_author(
                    Feature::RenderFailed,
                    location(loader.path(site.file).unwrap_or(&reader.path), loader.line_of(site), None),
                    "a Secret cannot be generated: an input is not of the form key=value, or its key is invalid or repeated",
                    "correct the input",
                )
            })?
        };
        let origin = Origin {
            file,
            index: offset(index),
            item: None,
            generated: true,
        };
        let mut object = Object::new(node, origin, entry.line);
        object.needs_hash = !(entry.options.disable_name_suffix_hash
            || kustomization.generator_options.disable_name_suffix_hash);
        objects.push((object, entry.behavior));
    }
    Ok(objects)
}

/// Merges a generated object into an existing one, or replaces that. Its identity and history stay.
pub(crate) fn absorb(old: &mut Object, new: Object, behavior: Behavior, texts: &dyn Texts) {
    let mut node = new.node;
    let labels = old
        .node
        .get_mut("metadata")
        .and_then(|it| it.get_mut("labels"));
    for label in labels
        .and_then(Node::fields_mut)
        .into_iter()
        .flat_map(|it| it.values_mut())
    {
        spell_null(label, texts);
    }
    if let (Some(metadata), Some(before)) = (node.get_mut("metadata"), old.node.get("metadata")) {
        inherit(metadata, before, "labels");
        inherit(metadata, before, "annotations");
        for key in ["name", "namespace"] {
            let (Some(fields), value) = (metadata.fields_mut(), before.get(key)) else {
                continue;
            };
            match value.filter(|value| value.as_str().is_some_and(|text| !text.is_empty())) {
                Some(value) => fields.insert(key.to_owned(), value.clone()),
                None => fields.remove(key),
            };
        }
    }
    if behavior == Behavior::Merge {
        inherit(&mut node, &old.node, "data");
        inherit(&mut node, &old.node, "binaryData");
    }
    old.node = node;
    (old.origin, old.line) = (new.origin, new.line);
    old.needs_hash &= new.needs_hash;
    old.is_merged = true;
    old.ties.clear();
}

/// Turns a null into the text that it is written as, which is how kustomize inherits a label.
fn spell_null(node: &mut Node, texts: &dyn Texts) {
    if let (true, Supplier::Document(site) | Supplier::Patch(site)) =
        (node.is_null(), &node.supplier)
    {
        let written = texts.text_from(*site);
        let mut spellings = ["null", "Null", "NULL", "~"].into_iter();
        let text = spellings.find(|it| written.starts_with(it.as_bytes()));
        node.content = Content::Scalar(text.unwrap_or_default().into());
    }
}

/// Adds the keys of a mapping that the new object lacks, as strings. An empty mapping is dropped.
fn inherit(new: &mut Node, old: &Node, key: &str) {
    let Some(fields) = new.fields_mut() else {
        return;
    };
    let mut map = fields
        .remove(key)
        .unwrap_or_else(|| Node::mapping(Supplier::Synthesised));
    let Some(pairs) = map.fields_mut() else {
        return;
    };
    for (name, value) in old.get(key).and_then(Node::fields).into_iter().flatten() {
        pairs.entry(name.clone()).or_insert_with(|| Node {
            supplier: value.supplier.clone(),
            content: Content::Scalar(value.text().unwrap_or_default().into()),
        });
    }
    if !pairs.is_empty() {
        fields.insert(key.to_owned(), map);
    }
}

/// The files that an entry reads, with their content.
#[derive(Default)]
struct Files {
    envs: Vec<(FileId, Arc<[u8]>)>,
    files: Vec<(FileId, Arc<[u8]>)>,
}

fn contents(reader: &Reader, index: usize, loader: &mut Loader<'_>) -> Result<Files, BuildError> {
    let mut files = Files::default();
    let Some(generator) = reader.generators.get(index) else {
        return Ok(files);
    };
    let mut read = |path: &RepoPath| -> Result<(FileId, Arc<[u8]>), BuildError> {
        let bytes = loader.bytes(path)?.ok_or_else(|| too_large(path))?;
        Ok((loader.id(path), bytes))
    };
    for path in &generator.envs {
        files.envs.push(read(path)?);
    }
    for path in &generator.files {
        files.files.push(read(path)?);
    }
    Ok(files)
}

/// An entry and the file that contains it.
struct Entry<'e> {
    entry: &'e parse::ConfigMapEntry,
    file: FileId,
}

impl Entry<'_> {
    fn with<'b>(&self, files: &'b Files) -> GeneratorEntry<'b> {
        let text = |located: &Located<String>| text(located, self.file);
        let inputs = |specs: &[Located<String>], files: &'b [(FileId, Arc<[u8]>)]| {
            let inputs = specs.iter().zip(files);
            inputs
                .map(|(spec, (file, bytes))| Input {
                    spec: text(spec),
                    file: *file,
                    bytes,
                })
                .collect()
        };
        GeneratorEntry {
            site: Site {
                file: self.file,
                at: self.entry.at,
            },
            name: text(&self.entry.name),
            namespace: self.entry.namespace.as_ref().map(text),
            literals: self.entry.literals.iter().map(text).collect(),
            envs: inputs(&self.entry.envs, &files.envs),
            files: inputs(&self.entry.files, &files.files),
            options: options(&self.entry.options, self.file),
        }
    }
}

fn text(located: &Located<String>, file: FileId) -> Text {
    Text {
        value: located.value.clone(),
        site: Site {
            file,
            at: located.at,
        },
    }
}

fn options(options: &parse::GeneratorOptions, file: FileId) -> GeneratorOptions {
    let texts = |pairs: &Pairs| -> BTreeMap<String, Text> {
        let pairs = pairs.iter();
        pairs
            .map(|(key, value)| (key.clone(), text(value, file)))
            .collect()
    };
    GeneratorOptions {
        labels: texts(&options.labels),
        annotations: texts(&options.annotations),
        immutable: options.immutable.as_ref().map(|located| Site {
            file,
            at: located.at,
        }),
    }
}

fn refused(reader: &Reader, index: usize, error: &GeneratorError, loader: &Loader<'_>) -> Issue {
    let path = loader.path(error.site.file).unwrap_or(&reader.path);
    let line = loader.line_of(error.site);
    let is_own = error.site.file == reader.file;
    let field = is_own.then(|| format!("configMapGenerator[{index}]"));
    Issue::of_author(
        Feature::RenderFailed,
        location(path, line, field),
        format!("a ConfigMap cannot be generated: {}", error.problem),
        "correct the input",
    )
}
