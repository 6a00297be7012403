//! The files of `configurations:`, and field specs.

use model::RepoPath;

use super::fields::{Documents, documents};
use super::reader::{Field, Reader};
use crate::field_spec::{FieldSpec, Gvk};
use crate::issue::{Feature, Issue};
use crate::tables::{Table, Tables};

const FEATURE: Feature = Feature::Field("configurations");

/// Reads a configuration file. Like kustomize, it takes the first document.
pub(crate) fn configuration(path: &RepoPath, bytes: &[u8]) -> Result<Tables, Vec<Issue>> {
    let found = documents(path, bytes, Documents::First, |reader, root, _| {
        tables(reader, root)
    })?;
    Ok(found.into_iter().next().unwrap_or_default())
}

fn tables<'a>(reader: &mut Reader<'a>, root: &Field<'a>) -> Tables {
    let mut tables = Tables::default();
    for field in reader.fields(FEATURE, root.value, "") {
        let table = match field.name {
            "namePrefix" => Table::Prefix,
            "nameSuffix" => Table::Suffix,
            "namespace" => Table::Namespace,
            "commonLabels" => Table::CommonLabels,
            "labels" => Table::Labels,
            "templateLabels" => Table::TemplateLabels,
            "commonAnnotations" => Table::Annotations,
            "varReference" => Table::Vars,
            "images" => Table::Images,
            "replicas" => Table::Replicas,
            "nameReference" => {
                let items = reader.items(FEATURE, &field);
                tables.references = items.iter().map(|item| references(reader, item)).collect();
                continue;
            }
            _ => {
                reader.unknown(FEATURE, &field);
                continue;
            }
        };
        tables.set(table, field_specs(reader, &field));
    }
    tables
}

fn references<'a>(reader: &mut Reader<'a>, item: &Field<'a>) -> (Gvk, Vec<FieldSpec>) {
    let (mut target, mut fields) = (Gvk::default(), Vec::new());
    for field in reader.fields(FEATURE, item.value, &item.way) {
        match field.name {
            "fieldSpecs" => fields = field_specs(reader, &field),
            _ => type_part(reader, &field, &mut target),
        }
    }
    (target, fields)
}

/// Reads a list of field specs.
pub(super) fn field_specs<'a>(reader: &mut Reader<'a>, list: &Field<'a>) -> Vec<FieldSpec> {
    let mut specs = Vec::new();
    for item in reader.items(Feature::Unparseable, list) {
        let mut spec = FieldSpec::default();
        for field in reader.fields(Feature::Unparseable, item.value, &item.way) {
            match field.name {
                "path" => spec.path = reader.string(&field),
                "create" => spec.create = reader.flag(&field),
                _ => type_part(reader, &field, &mut spec.of),
            }
        }
        if spec.path.is_empty() {
            let message = format!("{} has no path", item.way);
            reader.report(
                Feature::Unparseable,
                item.value,
                &item.way,
                message,
                "set the path of the field",
            );
        }
        specs.push(spec);
    }
    specs
}

/// Reads `group`, `version` or `kind`, and reports any other field.
pub(super) fn type_part<'a>(reader: &mut Reader<'a>, field: &Field<'a>, of: &mut Gvk) {
    match field.name {
        "group" => of.group = reader.string(field),
        "version" => of.version = reader.string(field),
        "kind" => of.kind = reader.string(field),
        _ => reader.unknown(Feature::Unparseable, field),
    }
}
