//! The entries of `transformers:`, as far as they configure built-in transformers.

use model::{Actor, RepoPath};
use serde_json::json;

use super::configuration::field_specs;
use super::fields::{Documents, documents, inline_documents};
use super::reader::{Field, Reader, is_null};
use super::{Inline, Located, Pairs, PatchEntry, PatchField, ReplacementEntry, patch, replacement};
use crate::derived::scalar_text;
use crate::field_spec::FieldSpec;
use crate::issue::{Feature, Issue};
use crate::names::End;
use crate::namespace::{NamespaceOptions, Subjects};

const FEATURE: Feature = Feature::Field("transformers");

/// A step that a transformer configuration adds.
#[derive(Debug, Clone)]
pub(crate) enum Transformer {
    Labels(Pairs, Vec<FieldSpec>),
    Annotations(Pairs, Vec<FieldSpec>),
    Affix(End, Located<String>, Vec<FieldSpec>),
    Namespace(Located<String>, NamespaceOptions, Vec<FieldSpec>),
    Patch(Box<PatchEntry>),
    Replacement(ReplacementEntry),
}

/// An entry of `transformers:`.
#[derive(Debug, Clone)]
pub(crate) enum TransformerEntry {
    Inline(Inline),
    Path(Located<String>),
}

/// Reads the list in the order in which kustomize applies it: inline entries come first.
pub(super) fn entries<'a>(reader: &mut Reader<'a>, field: &Field<'a>) -> Vec<TransformerEntry> {
    let mut entries = Vec::new();
    for item in reader.items(Feature::Unparseable, field) {
        entries.extend(match reader.word(Feature::Unparseable, &item) {
            Some(text) if patch::is_inline(&text.value) => {
                patch::inline(reader, &item, false).map(TransformerEntry::Inline)
            }
            path => path.map(TransformerEntry::Path),
        });
    }
    entries.sort_by_key(|entry| matches!(entry, TransformerEntry::Path(_)));
    entries
}

/// Reads the steps of an inline entry in the kustomization `host`.
pub(crate) fn inline_transformers(
    host: &RepoPath,
    inline: &Inline,
) -> Result<Vec<Transformer>, Vec<Issue>> {
    inline_documents(host, inline, steps).map(|steps| steps.concat())
}

/// Reads the steps of a file, in their order.
pub(crate) fn transformers(path: &RepoPath, bytes: &[u8]) -> Result<Vec<Transformer>, Vec<Issue>> {
    documents(path, bytes, Documents::All, steps).map(|steps| steps.concat())
}

fn steps<'a>(reader: &mut Reader<'a>, root: &Field<'a>, document: usize) -> Vec<Transformer> {
    reader.is_lenient = true;
    let value = root.value.to_value();
    if value == json!({}) || value == json!([]) {
        return Vec::new();
    }
    let kind = value["kind"]
        .as_str()
        .filter(|_| value["apiVersion"] == "builtin");
    if scalar_text(&value["metadata"]["name"]).is_none_or(|name| name.is_empty()) {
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
        Some("NamespaceTransformer") => return Vec::from_iter(namespace(reader, root)),
        Some("LabelTransformer") => &["labels"],
        Some("AnnotationsTransformer") => &["annotations"],
        Some("PrefixTransformer") => &["prefix"],
        Some("SuffixTransformer") => &["suffix"],
        Some("PrefixSuffixTransformer") => &["prefix", "suffix"],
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
    // Kustomize configures these with another YAML library.
    reader.is_case_sensitive = keys.contains(&"prefix") || keys.contains(&"suffix");
    let fields = reader.fields(FEATURE, root.value, "");
    let named = |key: &str| fields.iter().find(|field| field.name == key);
    let specs = named("fieldSpecs")
        .filter(|field| !is_null(field.value))
        .map(|field| field_specs(reader, field));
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

/// Reads a `NamespaceTransformer`, whose own namespace is the one to set.
fn namespace<'a>(reader: &mut Reader<'a>, root: &Field<'a>) -> Option<Transformer> {
    let (mut namespace, mut options, mut fields) = (None, NamespaceOptions::default(), Vec::new());
    for field in reader.fields(FEATURE, root.value, "") {
        match field.name {
            "metadata" => {
                let metadata = reader.fields(FEATURE, field.value, &field.way);
                let field = metadata.iter().find(|field| field.name == "namespace");
                namespace = field.and_then(|field| reader.word(FEATURE, field));
            }
            "fieldSpecs" => fields = field_specs(reader, &field),
            "unsetOnly" => options.unset_only = reader.flag(&field),
            "setRoleBindingSubjects" => match reader.string(&field).as_str() {
                "" | "defaultOnly" => {}
                "allServiceAccounts" => options.subjects = Subjects::ServiceAccounts,
                "none" => options.subjects = Subjects::None,
                _ => reader.report(
                    FEATURE,
                    field.value,
                    &field.way,
                    "setRoleBindingSubjects has an unknown value",
                    "write defaultOnly, allServiceAccounts or none",
                ),
            },
            _ => {}
        }
    }
    Some(Transformer::Namespace(namespace?, options, fields))
}
