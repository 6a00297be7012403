//! Entries of `configMapGenerator:` and `secretGenerator:`, and the options that all of them share.

use super::reader::{Field, Reader};
use super::{Located, Pairs};
use crate::issue::Feature;

/// What a generator does about an existing object of its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Behavior {
    /// There must be none.
    Create,
    /// Its keys are kept, unless the generator has them too.
    Merge,
    /// Only its metadata is kept.
    Replace,
}

/// An entry of `configMapGenerator:` or `secretGenerator:`.
#[derive(Debug, Clone)]
pub struct ConfigMapEntry {
    /// Where the entry starts.
    pub at: u32,
    /// Its line.
    pub line: u32,
    /// The name of the object.
    pub name: Located<String>,
    /// The namespace of the object.
    pub namespace: Option<Located<String>>,
    /// Items of the form `key=value`.
    pub literals: Vec<Located<String>>,
    /// Files whose whole content is one value, optionally with a key before the path.
    pub files: Vec<Located<String>>,
    /// Files with a key and a value on each line; a legacy `env:` comes last.
    pub envs: Vec<Located<String>>,
    /// The entry's own options.
    pub options: GeneratorOptions,
    /// Its `behavior`.
    pub behavior: Behavior,
    /// The `type` of a Secret.
    pub secret_type: Option<Located<String>>,
}

/// Options of generated objects.
#[derive(Debug, Clone, Default)]
pub struct GeneratorOptions {
    /// Labels to add to generated objects.
    pub labels: Pairs,
    /// Annotations to add to generated objects.
    pub annotations: Pairs,
    /// Whether the content hash suffix is disabled.
    pub disable_name_suffix_hash: bool,
    /// The position of `immutable: true`, if set.
    pub immutable: Option<Located<bool>>,
}

pub(super) fn read<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> Vec<ConfigMapEntry> {
    let items = reader.items(Feature::Unparseable, field);
    items
        .iter()
        .filter_map(|item| entry(reader, item))
        .collect()
}

fn entry<'a>(reader: &mut Reader<'a>, item: &Field<'a>) -> Option<ConfigMapEntry> {
    let place = reader.located(item.value, ());
    let (mut name, mut namespace, mut env) = (None, None, None);
    let (mut literals, mut files, mut envs) = (Vec::new(), Vec::new(), Vec::new());
    let (mut behavior, mut secret_type) = (Behavior::Create, None);
    let mut own = GeneratorOptions::default();
    for field in reader.fields(Feature::Unparseable, item.value, &item.way) {
        match field.name {
            "name" => name = reader.word(Feature::Unparseable, &field),
            "namespace" => namespace = reader.word(Feature::Unparseable, &field),
            "behavior" => behavior = self::behavior(reader, &field),
            "type" if item.name == "secretGenerator" => {
                secret_type = reader.word(Feature::Unparseable, &field);
            }
            "literals" => literals = reader.texts(&field),
            "files" => files = reader.texts(&field),
            "envs" => envs = reader.texts(&field),
            "env" => env = reader.word(Feature::Unparseable, &field),
            "options" => own = options(reader, &field),
            _ => reader.unknown(Feature::Unparseable, &field),
        }
    }
    envs.extend(env);
    let Some(name) = name else {
        reader.report(
            Feature::Unparseable,
            item.value,
            &item.way,
            format!("{} has no name", item.way),
            "give the generated object a name",
        );
        return None;
    };
    Some(ConfigMapEntry {
        at: place.at,
        line: place.line,
        name,
        namespace,
        literals,
        files,
        envs,
        options: own,
        behavior,
        secret_type,
    })
}

/// Reads a behavior. To kustomize, any unknown word means `create`.
fn behavior<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> Behavior {
    match reader.string(field).as_str() {
        "merge" => Behavior::Merge,
        "replace" => Behavior::Replace,
        _ => Behavior::Create,
    }
}

pub(super) fn options<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> GeneratorOptions {
    let mut options = GeneratorOptions::default();
    for field in reader.fields(Feature::Unparseable, field.value, &field.way) {
        match field.name {
            "labels" => options.labels = reader.pairs(&field),
            "annotations" => options.annotations = reader.pairs(&field),
            "disableNameSuffixHash" => options.disable_name_suffix_hash = reader.flag(&field),
            "immutable" => {
                if reader.flag(&field) {
                    options.immutable = Some(reader.located(field.value, true));
                }
            }
            _ => reader.unknown(Feature::Unparseable, &field),
        }
    }
    options
}
