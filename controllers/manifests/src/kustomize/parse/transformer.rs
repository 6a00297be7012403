//! The files of `transformers:`, as far as they configure built-in transformers.

use model::{Actor, RepoPath};

use super::configuration::field_specs;
use super::fields::documents;
use super::reader::{Field, Reader};
use super::{Located, Pairs, PatchEntry, PatchField, ReplacementEntry, patch, replacement};
use crate::kustomize::field_spec::FieldSpec;
use crate::kustomize::issue::{Feature, Issue};
use crate::kustomize::names::End;

const FEATURE: Feature = Feature::Field("transformers");

/// A step that a transformer configuration adds.
#[derive(Debug, Clone)]
pub(crate) enum Transformer {
    Labels(Pairs, Vec<FieldSpec>),
    Annotations(Pairs, Vec<FieldSpec>),
    Affix(End, Located<String>, Vec<FieldSpec>),
    Patch(Box<PatchEntry>),
    Replacement(ReplacementEntry),
}

/// Reads the steps of a file, in their order.
pub(crate) fn transformers(path: &RepoPath, bytes: &[u8]) -> Result<Vec<Transformer>, Vec<Issue>> {
    documents(path, bytes, steps).map(|steps| steps.concat())
}

fn steps<'a>(reader: &mut Reader<'a>, root: &Field<'a>, document: usize) -> Vec<Transformer> {
    let value = root.value.to_value();
    let kind = value["kind"]
        .as_str()
        .filter(|_| value["apiVersion"] == "builtin");
    if !value["metadata"]["name"].is_string() {
        reader.report(
            FEATURE,
            root.value,
            "metadata.name",
            "the transformer has no name",
            "set metadata.name",
        );
    }
    let keys: &[&str] = match kind {
        Some("PatchTransformer") => {
            let entry = patch::entry(reader, root, PatchField::Transformer, document);
            return Vec::from_iter(entry.map(|entry| Transformer::Patch(Box::new(entry))));
        }
        Some("LabelTransformer") => &["labels", "fieldSpecs"],
        Some("AnnotationsTransformer") => &["annotations", "fieldSpecs"],
        Some("PrefixTransformer") => &["prefix", "fieldSpecs"],
        Some("SuffixTransformer") => &["suffix", "fieldSpecs"],
        Some("PrefixSuffixTransformer") => &["prefix", "suffix", "fieldSpecs"],
        Some("ReplacementTransformer") => &["replacements"],
        _ => {
            let message = format!("the transformer {} is not supported", value["kind"]);
            let remedy = "use the equivalent field of the kustomization, or point spec.path at a folder without it";
            reader.issues.push(Issue {
                actor: Actor::Nobody,
                ..Issue::of_author(
                    FEATURE,
                    reader.location(root.value, "kind"),
                    message,
                    remedy,
                )
            });
            return Vec::new();
        }
    };
    let fields = reader.fields(FEATURE, root.value, "");
    let is_known =
        |name| keys.contains(&name) || ["apiVersion", "kind", "metadata"].contains(&name);
    for field in fields.iter().filter(|field| !is_known(field.name)) {
        reader.unknown(FEATURE, field);
    }
    let named = |key: &str| fields.iter().find(|field| field.name == key);
    let specs = named("fieldSpecs").map(|field| field_specs(reader, field));
    let mut steps = Vec::new();
    for field in keys.iter().filter_map(|key| named(key)) {
        let fields = specs.clone().unwrap_or_default();
        match field.name {
            "labels" => steps.push(Transformer::Labels(reader.pairs(field), fields)),
            "annotations" => steps.push(Transformer::Annotations(reader.pairs(field), fields)),
            "prefix" | "suffix" => {
                if specs.is_none() {
                    reader.report(
                        FEATURE,
                        root.value,
                        "fieldSpecs",
                        "the transformer has no fieldSpecs",
                        "list the fields to extend",
                    );
                }
                let end = if field.name == "prefix" {
                    End::Prefix
                } else {
                    End::Suffix
                };
                steps.extend(
                    reader
                        .word(FEATURE, field)
                        .map(|text| Transformer::Affix(end, text, fields)),
                );
            }
            "replacements" => {
                steps.extend(
                    replacement::entries(reader, field)
                        .into_iter()
                        .map(Transformer::Replacement),
                );
            }
            _ => {}
        }
    }
    steps
}
