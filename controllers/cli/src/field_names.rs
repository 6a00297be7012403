//! Shortens and compares the paths of fields, as a GitChange has them. Pure.

use model::FieldPath;

/// Returns the last name of a path, or that of its variable.
pub(crate) fn short(field: &str) -> String {
    if let Some((_, rest)) = field.split_once(".env[name=") {
        let name = rest.split(']').next().unwrap_or_default();
        return format!("env {}", name.replace('"', ""));
    }
    if let Some((_, resource)) = field.split_once("].resources.") {
        return resource.to_owned();
    }
    let last = match field.strip_suffix("\"]") {
        Some(quoted) => quoted.rsplit('"').next(),
        None => field.rsplit('.').next(),
    };
    last.unwrap_or(field).to_owned()
}

/// Joins the short names of the first fields.
pub(crate) fn listed(fields: &[String]) -> String {
    crate::pull::listed(fields.iter().map(|field| short(field)))
}

/// Returns whether one of the two fields contains the other. A masked name may be no valid path.
pub(crate) fn overlap(one: &str, other: &str) -> bool {
    match (one.parse::<FieldPath>(), other.parse::<FieldPath>()) {
        (Ok(one), Ok(other)) => one.overlaps(&other),
        _ => one == other,
    }
}
