//! `sortOptions:` and `buildMetadata:`, which only the root of a build applies to its output.
//!
//! Neither is rendered: the order of objects changes none of them, and origin annotations are bookkeeping that is also
//! dropped from live objects.

use super::reader::{Field, Reader, is_null};
use crate::issue::{Feature, Issue};

/// Checks `sortOptions:`. Returns the issues that only a root has.
pub(super) fn sort_options<'a>(reader: &mut Reader<'a>, options: &Field<'a>) -> Vec<Issue> {
    const FEATURE: Feature = Feature::Field("sortOptions");
    let (mut order, mut has_legacy_options) = (String::new(), false);
    for field in reader.fields(FEATURE, options.value, &options.way) {
        match field.name {
            "order" => order = reader.string(&field),
            "legacySortOptions" => {
                has_legacy_options = !is_null(field.value);
                for field in reader.fields(FEATURE, field.value, &field.way) {
                    match field.name {
                        "orderFirst" | "orderLast" => {
                            for kind in reader.items(FEATURE, &field) {
                                reader.text(FEATURE, &kind);
                            }
                        }
                        _ => reader.unknown(FEATURE, &field),
                    }
                }
            }
            _ => reader.unknown(FEATURE, &field),
        }
    }
    if is_null(options.value) || order == "legacy" || (order == "fifo" && !has_legacy_options) {
        return Vec::new();
    }
    vec![Issue::of_author(
        FEATURE,
        reader.location(options.value, &options.way),
        "sortOptions has no valid order",
        "write order: legacy, or order: fifo without legacySortOptions",
    )]
}

/// Checks `buildMetadata:`. Returns the issues that only a root has.
pub(super) fn build_metadata<'a>(reader: &mut Reader<'a>, list: &Field<'a>) -> Vec<Issue> {
    let mut issues = Vec::new();
    for item in reader.items(Feature::Unparseable, list) {
        if reader.string(&item) == "managedByLabel" {
            issues.push(Issue::unsupported(
                Feature::Field("buildMetadata"),
                reader.location(item.value, &item.way),
                "managedByLabel is not supported: its value is the version of whoever builds the folder",
                "remove it, and set app.kubernetes.io/managed-by under labels",
            ));
        }
    }
    issues
}
